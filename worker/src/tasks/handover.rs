//! Takes over an output of a worker that leaves: its files, and its report for later leaders. Edge.
//!
//! The files are fetched like any blocks, so no peer can write to this worker's disk.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;

use datafusion::common::runtime::SpawnedTask;
use lake_engine_base::{EngineError, ErrorCode};
use lake_proto::v1::shuffle_block::Kind;
use lake_proto::v1::{CopyOutput, CopyStatus, HeldOutput, Holder, OutputsMoved, ShuffleBlock, TaskDone, TaskRef};
use lake_proto::{ErrorClass, Fault, QueryId};
use prost::Message;
use uuid::Uuid;

use super::query::Query;
use super::{Tasks, held};
use crate::host;
use crate::shuffle::blocks::StageFiles;
use crate::shuffle::fetch::{Fetch, Sources};

/// A copy leaves so much of the disk to this worker's own tasks.
const MIN_FREE_BYTES: u64 = 64 << 20;
const WRITE_BYTES: usize = 1 << 20;

impl Tasks {
    /// Copies an output, and reports the end unless the query is dropped before. A repeat keeps the files that are here.
    pub fn copy_output(self: &Arc<Self>, message: CopyOutput) {
        let (task, source) = (message.task.unwrap_or_default(), message.source.unwrap_or_default());
        let Some(query) = self.find_query(&task.query_id) else {
            let unknown =
                Fault::new(ErrorClass::Unavailable, "query-unknown", "the query was not prepared on this worker");
            return self.report_copy(task, Err(unknown));
        };
        let files = StageFiles { shuffle: self.work.shuffle(), query: query.id.clone(), stage: task.stage_id };
        let sources = Sources { files, peers: Arc::clone(&self.peers), moves: Arc::default() };
        let (tasks, attempts) = (Arc::clone(self), query.attempts.clone());
        let copying = async move {
            let copy = Box::pin(copy(&query, &sources, &source, task.attempt));
            let Some(copied) = query.token.run_until_cancelled(copy).await else { return };
            tasks.report_copy(task, copied.map_err(Fault::from));
        };
        attempts.spawn_on(copying, &self.service);
    }

    /// Readers of these outputs, running or not, turn to the new holders.
    pub fn outputs_moved(&self, message: OutputsMoved) {
        if let Some(query) = self.find_query(&message.query_id) {
            query.moves.extend(message.outputs);
        }
    }

    /// What this worker would tell a new leader of an output.
    pub fn held_output(&self, query: &QueryId, attempt: u64) -> Option<HeldOutput> {
        self.find_query(query.as_str())?.outputs().get(attempt).cloned()
    }

    fn find_query(&self, id: &str) -> Option<Arc<Query>> {
        self.queries.lock().get(&id.parse::<QueryId>().ok()?).cloned()
    }

    fn report_copy(&self, task: TaskRef, copied: Result<(), Fault>) {
        if copied.is_ok() {
            self.tally.outputs_taken_over.add_one();
        }
        self.outbox.copy(CopyStatus { seq: 0, task: Some(task), failure: copied.err().map(Into::into) });
    }
}

async fn copy(query: &Query, sources: &Sources, source: &Holder, attempt: u64) -> Result<(), EngineError> {
    let fetch = |block: ShuffleBlock| Fetch::new(sources.clone(), source.clone(), vec![block]);
    let report = next_bytes(&mut fetch(ShuffleBlock { attempt, partition: 0, kind: Kind::Report.into() })).await?;
    let report = HeldOutput::decode(report.as_slice()).unwrap_or_default();
    let (Some(status), Some(done)) = (&report.status, held::done(&report)) else {
        return Err(EngineError::internal(format!(
            "worker {} reports no output of attempt {attempt}",
            source.worker_id
        )));
    };
    let mut missing = files(done, attempt);
    // Workers may share their directory.
    missing.retain(|file| !sources.files.has(file));
    let (free, needed) = (host::disk(&sources.files.shuffle).free_bytes, held::shuffle_bytes(&report));
    if !missing.is_empty() && free < needed.saturating_add(MIN_FREE_BYTES) {
        let message = format!("no room for a copy of {needed} bytes: {free} bytes are free in the work directory");
        return Err(EngineError::new(ErrorClass::Resource, ErrorCode::DiskFull, message));
    }
    for file in missing {
        // Local readers take any file that exists for a whole one.
        let path = sources.files.path(&file)?;
        let partial = path.with_file_name(format!("{}.partial", Uuid::new_v4()));
        if let Err(error) = download(fetch(file), &partial).await {
            let _ = fs::remove_file(&partial);
            return Err(error);
        }
        fs::rename(&partial, &path)?;
    }
    let mut outputs = query.outputs();
    outputs.forget(attempt);
    outputs.keep(status, report.lineage);
    Ok(())
}

/// The files of an output. An index comes before its data, by which readers know that both are here.
fn files(done: &TaskDone, attempt: u64) -> Vec<ShuffleBlock> {
    let file = |kind: Kind, partition: u64| ShuffleBlock { attempt, partition, kind: kind.into() };
    if !done.ticket.is_empty() {
        return vec![file(Kind::ResultRows, 0)];
    }
    if done.outputs.iter().any(|output| output.is_sort_shuffle) {
        return vec![file(Kind::SortedIndex, 0), file(Kind::SortedData, 0)];
    }
    done.outputs.iter().map(|output| file(Kind::Passthrough, output.partition_id)).collect()
}

async fn download(mut fetch: Fetch, path: &Path) -> Result<(), EngineError> {
    // On a file thread these could run after the query's directory is removed, and make it again.
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    let mut file = File::create(path)?;
    loop {
        let bytes = next_bytes(&mut fetch).await?;
        if bytes.is_empty() {
            return Ok(());
        }
        lake_proto::point::fails("handover-write")?;
        let written = SpawnedTask::spawn_blocking(move || file.write_all(&bytes).map(|()| file));
        file = written.join().await.map_err(io::Error::other)??;
    }
}

/// Enough for one write; none at the end.
async fn next_bytes(fetch: &mut Fetch) -> Result<Vec<u8>, EngineError> {
    let mut bytes = Vec::new();
    while bytes.len() < WRITE_BYTES {
        match fetch.next_chunk().await {
            Ok(Some(chunk)) => bytes.extend_from_slice(&chunk.bytes),
            Ok(None) => break,
            Err(error) => return Err(error.cause),
        }
    }
    Ok(bytes)
}

//! The staged commits of a step, kept beside its table for the next driver of the run and for `--continue`. Edge.
//!
//! A document is only a shortcut: without it, or when anything differs, the step runs again.

use std::collections::BTreeMap;

use lake_engine_base::{EngineError, Result};
use lake_engine_delta::publication::{self, relabel, staged_log};
use lake_engine_stores::{StagedLog, if_there, parse_url};
use lake_job::{Read, Table};
use lake_proto::v1::StepRecord;
use object_store::ObjectStoreExt;
use object_store::path::Path;
use prost::Message;
use serde::{Deserialize, Serialize};
use url::Url;

use crate::inputs::{digest, followed_source};
use crate::made_from::{mode_marker, plain};
use crate::run::{Run, transaction};

/// A step whose commits are staged.
pub(super) struct StagedStep {
    pub(super) record: StepRecord,
    /// The digest of what it has read.
    pub(super) inputs: String,
    pub(super) commit_id: String,
}

#[derive(Serialize, Deserialize)]
struct Document {
    run_number: i64,
    key: String,
    /// The encoded [`StepRecord`].
    record: Vec<u8>,
    inputs: String,
    commit_id: String,
    /// Of the table, and of its quarantine if it has one.
    logs: Vec<Option<StagedLog>>,
}

/// The digest of the step's definition, and of the staged commits that it reads. `None` for a step that always runs: one of a
/// round, and one that follows a database, whose other tables would be read to a later position.
pub(super) fn key(run: &Run, index: usize, commit_ids: &BTreeMap<usize, String>) -> Option<String> {
    let (pipeline, table) = (&run.pipeline, run.pipeline.tables.get(index)?);
    if pipeline.trigger.keeps_running() || followed_source(pipeline, table).is_some() {
        return None;
    }
    let is_read = |name: &str| table.reads.iter().any(|read| matches!(read, Read::Source(source) if source == name));
    let sources: Vec<_> =
        pipeline.sources.iter().filter(|source| is_read(&source.name)).map(|source| &source.input).collect();
    let upstream: Vec<_> = pipeline.dependencies().get(index)?.iter().map(|index| commit_ids.get(index)).collect();
    let settings = (env!("CARGO_PKG_VERSION"), pipeline.version, &pipeline.time_zone, mode_marker(pipeline));
    let text = serde_json::to_string(&(settings, plain(pipeline, table)?, sources, upstream)).ok()?;
    Some(digest([text.as_str()]))
}

/// Another one for each attempt: every entry has a random id.
pub(super) fn commit_id(run: &Run, table: &Table) -> Result<String> {
    let log = staged_log(&run.stores, &parse_url(&table.location)?);
    Ok(digest(log.iter().flat_map(|log| &log.entries).map(String::as_str)))
}

pub(super) async fn save(run: &Run, table: &Table, key: String, step: StagedStep) -> Result<()> {
    let StagedStep { record, inputs, commit_id } = step;
    let logs = locations(table)?.iter().map(|location| staged_log(&run.stores, location)).collect();
    let (run_number, record) = (run.identity.run_number, record.encode_to_vec());
    let body = serde_json::to_vec(&Document { run_number, key, record, inputs, commit_id, logs });
    let body = body.map_err(|error| EngineError::internal(error.to_string()))?;
    run.stores.rooted(&parse_url(&table.location)?)?.put(&path(run), body.into()).await?;
    Ok(())
}

/// Stages the saved commits as those of this run, if they were made by the same `key` and their tables have not moved.
pub(super) async fn restore(run: &Run, table: &Table, key: &str) -> Result<Option<StagedStep>> {
    let root = run.stores.rooted(&parse_url(&table.location)?)?;
    let Some(found) = if_there(root.get(&path(run)).await)? else { return Ok(None) };
    let Ok(saved) = serde_json::from_slice::<Document>(&found.bytes().await?) else { return Ok(None) };
    let is_wanted = saved.key == key && (run.pipeline.continues || saved.run_number == run.identity.run_number);
    let Some(record) = StepRecord::decode(saved.record.as_slice()).ok().filter(|_| is_wanted) else { return Ok(None) };
    let txn = transaction(&run.pipeline, table, run.identity.run_number);
    let mut logs = Vec::new();
    // The job says where its tables are, not a file that others may have written.
    for (location, log) in locations(table)?.into_iter().zip(saved.logs) {
        let Some(StagedLog { first_version, entries, .. }) = log else { continue };
        let entries = entries.iter().map(|entry| relabel(entry, &txn, &run.identity.run_id)).collect::<Result<_>>()?;
        logs.push(StagedLog { location, first_version, entries });
    }
    let is_restored = Box::pin(publication::restore(&run.stores, logs)).await?;
    Ok(is_restored.then_some(StagedStep { record, inputs: saved.inputs, commit_id: saved.commit_id }))
}

/// Nothing waits for it: a document that stays is of a version that the table has left, and goes with the next clean-up.
pub(super) fn remove(run: &Run, table: &Table) {
    let Ok(root) = parse_url(&table.location).and_then(|location| run.stores.rooted(&location)) else { return };
    let path = path(run);
    run.stores.beside(async move {
        if let Err(error) = if_there(root.delete(&path).await) {
            tracing::warn!(%path, %error, "staged commits were not removed");
        }
    });
}

fn locations(table: &Table) -> Result<Vec<Url>> {
    let quarantine = table.quarantine.iter().map(|quarantine| &quarantine.location);
    std::iter::once(&table.location).chain(quarantine).map(|location| parse_url(location)).collect()
}

fn path(run: &Run) -> Path {
    Path::from(format!("_lake/staged/job-{}.json", run.pipeline.name))
}

//! The staged commits of a step, kept beside its table for the next driver of the run and for `--continue`. Edge.
//!
//! A document is only a shortcut: without it, or when anything differs, the step runs again.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::DeltaTable;
use lake_engine_delta::transaction::publication::{self, relabel, staged_log};
use lake_engine_stores::{StagedLog, if_there, parse_url};
use lake_job::{Read, Table};
use lake_proto::v1::StepRecord;
use object_store::ObjectStoreExt;
use object_store::path::Path;
use prost::Message;
use serde::{Deserialize, Serialize};
use url::Url;

use crate::inputs::{digest, followed_source, mode_marker, transaction};
use crate::run::Run;
use crate::step::made_from::plain;

const NOTHING_STAGED: &str = "the last run has published its tables, or has staged none: run the job without the option, or an \
                              export that has failed with --only";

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
    /// What `now()` gave, in microseconds since the epoch.
    timestamp_us: i64,
    params: BTreeMap<String, String>,
    is_full_refresh: bool,
    /// `None` for a step that always runs.
    key: Option<String>,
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
    let settings = (
        env!("CARGO_PKG_VERSION"),
        pipeline.version,
        &pipeline.time_zone,
        mode_marker(pipeline),
        run.identity.moment.timestamp_micros(),
    );
    let text = serde_json::to_string(&(settings, plain(pipeline, table)?, sources, upstream)).ok()?;
    Some(digest([text.as_str()]))
}

/// Another one for each attempt: every entry has a random id.
pub(super) fn commit_id(run: &Run, table: &Table) -> Result<String> {
    let log = staged_log(&run.stores, &parse_url(&table.location)?);
    Ok(digest(log.iter().flat_map(|log| &log.entries).map(String::as_str)))
}

pub(super) async fn save(run: &Run, table: &Table, key: Option<String>, step: StagedStep) -> Result<()> {
    let StagedStep { record, inputs, commit_id } = step;
    let logs = locations(table)?.iter().map(|location| staged_log(&run.stores, location)).collect();
    let (run_number, record) = (run.identity.run_number, record.encode_to_vec());
    let (params, is_full_refresh) = (run.pipeline.params.clone(), run.pipeline.runs_unchanged);
    let timestamp_us = run.identity.moment.timestamp_micros();
    let body = serde_json::to_vec(&Document {
        run_number,
        timestamp_us,
        params,
        is_full_refresh,
        key,
        record,
        inputs,
        commit_id,
        logs,
    });
    let body = body.map_err(|error| EngineError::internal(error.to_string()))?;
    run.stores.rooted(&parse_url(&table.location)?)?.put(&path(run), body.into()).await?;
    Ok(())
}

/// Stages the saved commits as those of this run, if they were made by the same `key` and their tables have not moved.
pub(super) async fn restore(run: &Run, table: &Table, key: &str) -> Result<Option<StagedStep>> {
    let Some(saved) = read(run, table).await? else { return Ok(None) };
    let is_wanted =
        saved.key.as_deref() == Some(key) && (run.pipeline.continues || saved.run_number == run.identity.run_number);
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

/// What `now()` gave in the run that `--continue` goes on with: its staged rows and the new ones must agree on it.
///
/// # Errors
/// `invalid-job` (code `continue`) when the last run has left nothing, or had other options.
pub(super) async fn continued_timestamp(run: &Run) -> Result<DateTime<Utc>> {
    let refused = |why: &str| Err(EngineError::invalid("continue", format!("--continue cannot go on, because {why}")));
    let mut newest: Option<(&Table, Document)> = None;
    for table in &run.pipeline.tables {
        let found = read(run, table).await?.map(|saved| (table, saved));
        newest = newest.into_iter().chain(found).max_by_key(|(_, saved)| saved.run_number);
    }
    let Some((table, saved)) = newest else { return refused(NOTHING_STAGED) };
    if let Some(found) = DeltaTable::open(&run.stores, &parse_url(&table.location)?).await?
        && found
            .txn_version(&transaction(&run.pipeline, table, 0).0)
            .await?
            .is_some_and(|last| last >= saved.run_number)
    {
        return refused(NOTHING_STAGED);
    }
    if saved.is_full_refresh != run.pipeline.runs_unchanged {
        let had = if saved.is_full_refresh { "had" } else { "did not have" };
        return refused(&format!("the run that failed {had} --full-refresh: repeat its options"));
    }
    if let Some((name, value)) =
        saved.params.iter().find(|(name, value)| run.pipeline.params.get(*name).is_some_and(|now| now != *value))
    {
        return refused(&format!("the run that failed had --param {name}={value}: repeat its options"));
    }
    Ok(DateTime::from_timestamp_micros(saved.timestamp_us).unwrap_or(run.identity.moment))
}

async fn read(run: &Run, table: &Table) -> Result<Option<Document>> {
    let root = run.stores.rooted(&parse_url(&table.location)?)?;
    let Some(found) = if_there(root.get(&path(run)).await)? else { return Ok(None) };
    Ok(serde_json::from_slice(&found.bytes().await?).ok())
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
    let branch = run.stores.branch().map(|branch| format!(".{}", branch.record().id)).unwrap_or_default();
    Path::from(format!("_lake/staged/job-{}{branch}.json", run.pipeline.name))
}

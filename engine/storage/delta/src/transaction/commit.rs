//! The only way into the log of an existing table. Edge.
//!
//! A commit is one object created under the next version if nothing is there. Whatever comes back but plain success
//! is doubt, and doubt is settled by reading: our transaction in an entry means that this run's rows are in the
//! table. So every commit carries a transaction, and repeating one never adds rows twice.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use arrow::datatypes::Schema;
use deltalake_core::kernel::{Add, CommitInfo, Transaction};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::Stores;
use lake_proto::ErrorClass;
use object_store::ObjectStore;
use serde_json::{Value, json};

use super::change::{COMPACTION, Change, Reads, Removes};
use super::conflict::{Conflict, Intent, Winner, check};
use super::newest::outdated;
use super::publication::{self, Lock};
use super::{iceberg, receipts, run};
use crate::log::entry::{COMMIT_ID, Draft, ENGINE, Entry, Put, RESTORE, put_or_stage, read};
use crate::log::files::{LiveFile, Removal, Return};
use crate::log::{clustering, partition_zone, short_lived, stats};
use crate::schema::columns::Mapping;
use crate::schema::protocol::{COMMIT_TIMESTAMPS, TRACKS_ROWS};
use crate::snapshot::branching::{self, BranchWrite};
use crate::snapshot::table::Snapshot;

/// Characters that Spark allows in names of columns only with column mapping, which fewer programs can read.
const SPARK_REFUSES: [char; 10] = [' ', ',', ';', '{', '}', '(', ')', '\n', '\t', '='];

/// Doubtful writes of one version before the error is given back.
const DOUBTS: u32 = 4;
/// Entries of others before we give up: a table so busy needs its writers ordered.
const LOST_RACES: u32 = 1000;
const BACKOFF: Duration = Duration::from_millis(100);

/// How far ahead states are dated. Not further, because some readers count the time in nanoseconds.
const HUNDRED_YEARS_MS: i64 = 100 * 365 * 24 * 60 * 60 * 1000;

/// Asked right before each write of a log entry, which only happens when the answer is `Ok`.
pub type MayWrite<'a> = &'a (dyn Fn() -> Result<()> + Send + Sync);

/// What to commit.
#[derive(Debug, Clone)]
pub struct CommitRequest {
    /// What becomes of the rows that are there.
    pub change: Change,
    /// Files that tasks have written.
    pub adds: Vec<Add>,
    /// Application id and version of the transaction: `lake/<job>/<table>` and the run number.
    pub txn: (String, i64),
    /// Further transactions: what is remembered of the table from run to run, by its id and number.
    pub states: Vec<(String, i64)>,
    /// Metrics for the table's history, besides those computed here.
    pub metrics: BTreeMap<String, String>,
    /// The run, for the table's history.
    pub user_metadata: Option<String>,
}

/// What became of a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommitOutcome {
    /// This call committed, as this version.
    Committed(i64),
    /// The same run had committed before, at the latest as this version: nothing was added.
    AlreadyCommitted(i64),
}

impl CommitOutcome {
    /// The version in which the run's rows are visible.
    pub fn version(self) -> i64 {
        match self {
            Self::Committed(version) | Self::AlreadyCommitted(version) => version,
        }
    }
}

/// Commits `request` on top of `snapshot`. A repeat with the same transaction commits nothing.
///
/// # Errors
/// `conflict` (code `delta-conflict`) when another commit got in that this one cannot follow: plan the step again; also
/// (code `delta-overtaken`) when a later run of the same job has written the table;
/// `invalid-job` for a table that may not be written so; else the store's class: the commit may or may not be there,
/// and repeating the step settles it.
pub async fn commit(stores: &Arc<Stores>, snapshot: &Snapshot, request: CommitRequest) -> Result<CommitOutcome> {
    commit_while(stores, snapshot, request, &|| Ok(())).await
}

/// As [`commit`], as long as it may.
///
/// # Errors
/// As [`commit`]; that of `may_write`, after which the commit is not there, unless an earlier write of it is in doubt.
pub async fn commit_while(
    stores: &Arc<Stores>,
    snapshot: &Snapshot,
    request: CommitRequest,
    may_write: MayWrite<'_>,
) -> Result<CommitOutcome> {
    snapshot.check_writable()?;
    let on_branch = Box::pin(BranchWrite::begin(stores, snapshot.location())).await?;
    let (why_outdated, is_committed) =
        tokio::join!(Box::pin(outdated(snapshot)), Box::pin(snapshot.has_committed(&request.txn)));
    // This comes first, because the log of an outdated snapshot may not be readable any more.
    if let Some(what) = why_outdated? {
        let (location, version) = (snapshot.location(), snapshot.version());
        let message = format!("table '{location}' {what} after version {version} was read; run the step again");
        return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::DeltaConflict, message));
    }
    if is_committed? {
        Box::pin(iceberg::after_commit(stores, snapshot, snapshot.version())).await;
        return Ok(CommitOutcome::AlreadyCommitted(snapshot.version()));
    }
    stores.probe(snapshot.location()).await?;
    Box::pin(iceberg::before_commit(stores, snapshot, &request.change)).await?;
    let attempt = Attempt::new(snapshot, request).await?;
    let outcome = Box::pin(attempt.run(stores, on_branch, may_write)).await?;
    Box::pin(branching::confirm(stores)).await?;
    Box::pin(iceberg::after_commit(stores, snapshot, outcome.version())).await;
    Ok(outcome)
}

/// One commit on its way into the log.
struct Attempt<'a> {
    snapshot: &'a Snapshot,
    request: CommitRequest,
    intent: Intent,
    id: String,
    draft: Draft,
}

impl<'a> Attempt<'a> {
    async fn new(snapshot: &'a Snapshot, mut request: CommitRequest) -> Result<Self> {
        let removed = match &request.change.removes {
            Removes::Nothing => Vec::new(),
            Removes::Everything => snapshot.live_files().await?.to_vec(),
            Removes::Files(files) => files.clone(),
        };
        let loses_rows = !removed.is_empty() && request.change.changes_rows();
        if loses_rows && crate::schema::protocol::is_true(snapshot.properties(), "delta.appendOnly") {
            return Err(EngineError::invalid(
                "delta-append-only",
                format!("table '{}' is append-only: its rows cannot be replaced", snapshot.location()),
            ));
        }
        if snapshot.reshaping().is_some() && snapshot.columns().mapping == Mapping::None {
            warn_of_names(snapshot.schema(), snapshot.location().as_str());
        }
        run::check_enabled_directly(snapshot.stores(), |key| snapshot.enables(key))?;
        let mut backfilled = Vec::new();
        if snapshot.enables(TRACKS_ROWS) {
            backfilled = files_without_row_ids(snapshot, &removed).await?;
            // A file that comes in between would have no ids.
            request.change.reads = Reads::Everything;
        }
        let named = std::iter::once(&request.txn).chain(&request.states).map(|(id, _)| id);
        let intent = Intent {
            removes: removed.iter().chain(&backfilled).map(LiveFile::key).collect(),
            is_blind: request.change.is_blind(),
            app_ids: named.chain(&request.change.states).cloned().collect(),
        };
        let id = uuid::Uuid::new_v4().to_string();
        // The operation decides, because a write with `dataChange=false` may have new values too.
        let has_new_rows = request.change.operation != RESTORE && request.change.operation != COMPACTION;
        let marked = if has_new_rows { snapshot.with_high_water_marks(&request.adds)? } else { None };
        let mut draft = draft(marked.as_ref().unwrap_or(snapshot), &request, &removed, &id)?;
        draft.returns.extend(backfilled.iter().map(|file| Return { data_change: false, ..file.back() }));
        clustering::move_to_domain(&mut draft, snapshot.next_protocol())?;
        run::check_publishable(snapshot.stores(), snapshot.location(), |key| {
            snapshot.properties().get(key).map(String::as_str)
        })?;
        run::label(snapshot.stores(), snapshot.location(), &mut draft)?;
        Ok(Self { snapshot, request, intent, id, draft })
    }

    async fn run(
        &self,
        stores: &Arc<Stores>,
        mut on_branch: BranchWrite,
        may_write: MayWrite<'_>,
    ) -> Result<CommitOutcome> {
        let location = self.snapshot.location();
        let root = stores.rooted(location)?;
        let root = root.as_ref();
        let mut lock = Box::pin(Lock::find(self.snapshot)).await?;
        let mut version = self.snapshot.version() + 1;
        let mut position = self.snapshot.position().await?;
        let mut doubts = 0;
        for _ in 0..LOST_RACES {
            while let Some(entry) = read(root, version).await? {
                if let Some(outcome) = self.recognise(version, &entry) {
                    return Ok(outcome);
                }
                self.follow(version, &entry)?;
                position.follow(&entry);
                lock.follow(&entry);
                version += 1;
                doubts = 0;
            }
            if !Box::pin(lock.wait()).await?
                || Box::pin(publication::reserve(stores, self.snapshot, version, position)).await?
            {
                continue;
            }
            Box::pin(on_branch.before_put(version, Some(self.snapshot.id()))).await?;
            lake_proto::point::reached("commit-before-put");
            may_write()?;
            let mut entry = position.next(&self.draft, version, chrono::Utc::now().timestamp_millis())?;
            // Staged, it would free the table in the middle of its own publication.
            entry.txns.extend(lock.release().filter(|_| stores.staged().is_none()));
            let body = entry.encode()?;
            match put_or_stage(stores, location, version, body.clone()).await? {
                Put::Written if stores.staged().is_some() => {
                    publication::keep_condition(stores, &self.id, self.snapshot, &self.request.change.reads);
                    return Ok(CommitOutcome::Committed(version));
                }
                Put::Written => {
                    receipts::issue(self.snapshot, version, body.len(), &self.id);
                    return Ok(CommitOutcome::Committed(version));
                }
                Put::Exists => {}
                Put::Doubtful(error) => {
                    doubts += 1;
                    // The write may still arrive: reading decides, and the same version is tried again, where only
                    // one of the two can win.
                    if doubts >= DOUBTS || !error.is_transient() {
                        return self.settle(root, version, error).await;
                    }
                    tracing::warn!(table = %self.snapshot.location(), version, %error, "commit in doubt");
                    tokio::time::sleep(BACKOFF * 2_u32.pow(doubts)).await;
                }
            }
        }
        Err(self.conflict(version, "too many other writers"))
    }

    /// Our transaction in an entry means that the rows are in, unless it is a fence, which is there to keep them out.
    fn recognise(&self, version: i64, entry: &Entry) -> Option<CommitOutcome> {
        if entry.commit_id.as_deref() == Some(self.id.as_str()) {
            // Without its size, a check reads the entry.
            receipts::issue(self.snapshot, version, 0, &self.id);
            return Some(CommitOutcome::Committed(version));
        }
        let is_done = entry.has(&self.request.txn) && !entry.is_fence;
        is_done.then_some(CommitOutcome::AlreadyCommitted(version))
    }

    fn follow(&self, version: i64, entry: &Entry) -> Result<()> {
        let winner = Winner {
            adds_what_we_read: self.reads_any(&entry.adds)?,
            removes: entry.removed().collect(),
            changes_metadata: entry.metadata.is_some(),
            changes_protocol: entry.changes_protocol,
            app_ids: entry.txns.iter().map(|txn| txn.app_id.clone()).collect(),
        };
        check(&self.intent, &winner).map_err(|conflict: Conflict| self.conflict(version, &conflict.to_string()))?;
        if entry.restore.is_some() && !self.request.states.is_empty() {
            return Err(self.conflict(version, "the table was restored"));
        }
        let change = &self.request.change;
        // A commit that removes no file has no other way to notice a DELETE. A RESTORE is repeated in that case.
        let is_insert = self.intent.removes.is_empty() && change.operation != RESTORE;
        let reads_all = change.is_serializable() || (is_insert && matches!(change.reads, Reads::Everything));
        if reads_all && entry.changes_rows() {
            return Err(self.conflict(version, "rows that it has read were deleted"));
        }
        Ok(())
    }

    fn reads_any(&self, adds: &[Add]) -> Result<bool> {
        match &self.request.change.reads {
            Reads::Nothing => Ok(false),
            Reads::Everything => Ok(!adds.is_empty()),
            Reads::Matching(condition) => {
                let files = adds.iter().map(LiveFile::of_add).collect::<Result<Vec<_>>>()?;
                partition_zone::any_may_match(self.snapshot.columns(), condition, &files)
            }
        }
    }

    /// The last look before an error is given back.
    async fn settle(&self, root: &dyn ObjectStore, version: i64, error: EngineError) -> Result<CommitOutcome> {
        if let Ok(Some(entry)) = read(root, version).await
            && let Some(outcome) = self.recognise(version, &entry)
        {
            return Ok(outcome);
        }
        Err(error.within(format!("cannot commit version {version} of table '{}'", self.snapshot.location())))
    }

    fn conflict(&self, version: i64, why: &str) -> EngineError {
        EngineError::new(
            ErrorClass::Conflict,
            ErrorCode::DeltaConflict,
            format!(
                "table '{}' was written by others while this step ran: version {version} came after version {}, on \
                 which the step is based, and {why}; run the step again",
                self.snapshot.location(),
                self.snapshot.version()
            ),
        )
    }
}

fn draft(snapshot: &Snapshot, request: &CommitRequest, removed: &[LiveFile], id: &str) -> Result<Draft> {
    let now_ms = chrono::Utc::now().timestamp_millis();
    let change = &request.change;
    let partition_by = serde_json::to_string(snapshot.partition_columns())
        .map_err(|error| EngineError::internal(error.to_string()))?;
    let mut parameters: BTreeMap<String, Value> = [("partitionBy".to_owned(), json!(partition_by))].into();
    parameters.extend(change.parameters.iter().map(|(name, value)| ((*name).to_owned(), json!(value))));
    let mut info = CommitInfo {
        timestamp: Some(now_ms),
        operation: Some(change.operation.to_owned()),
        operation_parameters: Some(parameters.into_iter().collect()),
        read_version: u64::try_from(snapshot.version()).ok(),
        is_blind_append: Some(change.is_blind()),
        engine_info: Some(ENGINE.to_owned()),
        user_name: lake_engine_base::author::current(),
        user_metadata: request.user_metadata.clone(),
        info: [("operationMetrics".to_owned(), metrics(request, removed)), (COMMIT_ID.to_owned(), json!(id))].into(),
        ..CommitInfo::default()
    };
    if snapshot.numbers_rows() {
        let is_preserved = !change.renumbers_rows && (removed.is_empty() || snapshot.tracks_rows());
        info.info.insert("tags".to_owned(), json!({ "delta.rowTracking.preserved": is_preserved.to_string() }));
    }
    let reshaping = snapshot.reshaping();
    let removal = |file: &LiveFile| Removal {
        data_change: change.changes_rows(),
        tags: short_lived::tags(file, snapshot.version(), snapshot.keeps_removed_files(), now_ms),
        ..file.remove(now_ms)
    };
    Ok(Draft {
        info,
        protocol: reshaping.and_then(|reshaping| reshaping.protocol.clone()),
        metadata: reshaping.map(|reshaping| reshaping.metadata.clone()),
        highest_row_id: None,
        clustering: None,
        enables_timestamps: snapshot.enables(COMMIT_TIMESTAMPS),
        txns: transactions(request, now_ms),
        removes: removed.iter().map(removal).collect(),
        adds: request.adds.clone(),
        returns: change
            .returns
            .iter()
            .map(|file| Return { data_change: change.changes_rows(), ..file.back() })
            .collect(),
        feed: change.feed.clone(),
    })
}

/// The files that stay in a table which gets row tracking. The commit adds them again, with ids.
async fn files_without_row_ids(snapshot: &Snapshot, removed: &[LiveFile]) -> Result<Vec<LiveFile>> {
    let removed: BTreeSet<_> = removed.iter().map(LiveFile::key).collect();
    let mut files = snapshot.live_files().await?.to_vec();
    files.retain(|file| file.base_row_id.is_none() && !removed.contains(&file.key()));
    if let Some(file) = files.iter().find(|file| stats::rows(file.stats.as_deref()).is_none()) {
        let message =
            format!("'{TRACKS_ROWS}' needs the row count of data file '{}': write the table anew first", file.path);
        return Err(EngineError::invalid("delta-property", message));
    }
    Ok(files)
}

pub(crate) fn transactions(request: &CommitRequest, now_ms: i64) -> Vec<Transaction> {
    let transaction =
        |(id, version): &(String, i64), at_ms| Transaction::new_with_last_update(id, *version, Some(at_ms));
    // A table may forget transactions after a time (`delta.setTransactionRetentionDuration`), which would also be the end of
    // what it remembers of its rows.
    let states = request.states.iter().map(|state| transaction(state, now_ms.saturating_add(HUNDRED_YEARS_MS)));
    std::iter::once(transaction(&request.txn, now_ms)).chain(states).collect()
}

/// Spark's names, values as text.
pub(crate) fn metrics(request: &CommitRequest, removed: &[LiveFile]) -> Value {
    let Change { returns, feed, .. } = &request.change;
    let stays: BTreeSet<&str> = returns.iter().map(|file| file.path.as_str()).collect();
    let removed: Vec<&LiveFile> = removed.iter().filter(|file| !stays.contains(file.path.as_str())).collect();
    let added_bytes: i64 = request.adds.iter().map(|add| add.size).sum();
    let removed_bytes: u64 = removed.iter().map(|file| file.size).sum();
    let mut metrics: BTreeMap<String, String> = [
        ("numFiles".to_owned(), request.adds.len().to_string()),
        ("numOutputBytes".to_owned(), added_bytes.to_string()),
        ("numRemovedFiles".to_owned(), removed.len().to_string()),
        ("numRemovedBytes".to_owned(), removed_bytes.to_string()),
    ]
    .into();
    for (name, files) in [("numTargetDeletionVectorsAdded", returns.len()), ("numAddedChangeFiles", feed.len())] {
        if files > 0 {
            metrics.insert(name.to_owned(), files.to_string());
        }
    }
    metrics.extend(request.metrics.clone());
    json!(metrics)
}

/// Warns of names of columns that Spark only puts up with, in a table whose files have them too.
pub(crate) fn warn_of_names(schema: &Schema, table: &str) {
    if let Some(name) = schema.fields().iter().map(|field| field.name()).find(|name| name.contains(SPARK_REFUSES)) {
        tracing::warn!(
            table,
            column = name,
            "Spark reads a table with such a column name and refuses to change its columns or properties; name it \
             otherwise, with AS, if Spark is to do that"
        );
    }
}

#[cfg(test)]
mod tests;

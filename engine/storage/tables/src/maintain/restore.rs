//! RESTORE: a table gets back the rows, the columns and the properties of an earlier version, as a new version. Edge.
//!
//! What steps remember in the table's log goes back too: which new rows they have read, and which keys were deleted. So the
//! next run reads again what the restored version did not have. Numbers of runs stay: none of them is committed twice.

use std::fmt;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::snapshot::ledger::describe;
use lake_engine_delta::{
    Back, CommitOutcome, Size, Snapshot, Wanted, checkpoint_if_due, commit, version_of, written_since,
};
use lake_job::AsOf;
use lake_proto::quantity::{count, counted, noun};
use lake_proto::{ErrorClass, Fault};
use serde::Serialize;

use super::figures::{known, time};
use super::{TRANSACTION, Warehouse, next_number};

/// What going back has changed, or would.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Restored {
    /// The table's root.
    pub location: String,
    /// Whether everything is as it was.
    pub dry_run: bool,
    /// The version whose rows the table has.
    pub restored_version: i64,
    /// When that was committed, in milliseconds since the epoch.
    pub committed_at_ms: Option<i64>,
    /// The new version; null when the table was as it is to be.
    pub version: Option<i64>,
    /// Rows before; null when they are not counted.
    pub rows_before: Option<u64>,
    /// Rows after.
    pub rows_after: Option<u64>,
    /// Data files that come back.
    pub files_added: u64,
    /// Data files that go.
    pub files_removed: u64,
    /// Whether columns, partitions or properties change.
    pub reshaped: bool,
    /// Transactions that say what steps have read or deleted, and go back.
    pub remembered: Vec<String>,
    /// The metrics of Delta Lake, in the order of its answer.
    #[serde(skip)]
    pub metrics: Vec<(&'static str, u64)>,
}

/// Gives a table the rows that it had. A time without an offset is in UTC.
///
/// # Errors
/// `not-found`: there is no such table (code `table`), it has no such version, or not any more (code `table-version`), or files
/// of the version were removed (code `files-gone`); `invalid-job` for a table that cannot go back; `conflict` when others write
/// it meanwhile; else the store's class.
pub async fn restore(warehouse: &Warehouse, name: &str, as_of: AsOf, dry_run: bool) -> Result<Restored, Fault> {
    let table = warehouse.open(name).await?;
    Ok(Box::pin(settle(table, Wanted::of(as_of, None)?, dry_run)).await?)
}

/// Gives a table what it had then, for a person who has seen it as it was in its version `seen`.
///
/// # Errors
/// As [`restore`]; `conflict` when it was written since.
pub async fn restore_seen(warehouse: &Warehouse, name: &str, then: AsOf, seen: i64, dry_run: bool) -> Result<Restored> {
    let table = warehouse.open(name).await?;
    if let Some(later) = written_since(&table, seen, 1).await?.first() {
        let message = format!("table '{name}' was to go back, and version {later} has come since: look at it again");
        return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::DeltaConflict, message));
    }
    Box::pin(settle(table, Wanted::of(then, None)?, dry_run)).await
}

/// Goes back until nothing was committed in between: others may have removed files that both versions have, which no commit of
/// ours mentions.
async fn settle(mut table: Snapshot, wanted: Wanted, dry_run: bool) -> Result<Restored> {
    let mut done = Box::pin(go_back(&table, wanted, dry_run)).await?;
    let mut newest = done.version;
    while let Some(version) = newest
        && version > table.version() + 1
    {
        // Not the newest one: rows that others have added since are none of those that go.
        table = Box::pin(table.as_of(version)).await?;
        newest = Box::pin(go_back(&table, Wanted::Version(done.restored_version), false)).await?.version;
        done.version = newest.or(done.version);
    }
    Ok(done)
}

pub(super) async fn go_back(table: &Snapshot, wanted: Wanted, dry_run: bool) -> Result<Restored> {
    let version = version_of(table, wanted).await?;
    let way = Box::pin(Back { to: version, from: table.version() }.way(table)).await?;
    let (after, (added_bytes, removed_bytes)) = (way.before.count(Size::default(), |_| true).await?, way.bytes());
    let mut done = Restored {
        location: table.location().to_string(),
        dry_run,
        restored_version: version,
        committed_at_ms: describe(table, version).await?.map(|commit| commit.committed_at_ms),
        version: None,
        rows_before: table.count(Size::default(), |_| true).await?.rows(),
        rows_after: after.rows(),
        files_added: way.added() as u64,
        files_removed: way.removed as u64,
        reshaped: way.is_reshaped(),
        remembered: way.states.iter().map(|(id, _)| id.clone()).collect(),
        metrics: vec![
            ("tableSizeAfterRestore", after.bytes),
            ("numOfFilesAfterRestore", after.files),
            ("numRemovedFiles", way.removed as u64),
            ("numRestoredFiles", way.added() as u64),
            ("removedFilesSize", removed_bytes),
            ("restoredFilesSize", added_bytes),
        ],
    };
    if dry_run || !way.has_changes() {
        return Ok(done);
    }
    let (base, mut request) = way.request((TRANSACTION.to_owned(), next_number(table).await?), Vec::new(), None);
    request.metrics.extend(done.metrics.iter().map(|(name, number)| ((*name).to_owned(), number.to_string())));
    let outcome = Box::pin(commit(table.stores(), &base, request)).await?;
    if let CommitOutcome::Committed(version) = outcome {
        checkpoint_if_due(table, version).await;
    }
    done.version = Some(outcome.version());
    Ok(done)
}

impl fmt::Display for Restored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (version, at) = (self.restored_version, known(self.committed_at_ms, time));
        let has_changes = self.files_added + self.files_removed > 0 || self.reshaped || !self.remembered.is_empty();
        if !has_changes {
            return writeln!(f, "the table is as it was in version {version} of {at}");
        }
        match self.version {
            Some(new) => writeln!(f, "version {new} is as version {version} of {at} was")?,
            None => writeln!(f, "would go back to version {version} of {at}")?,
        }
        let rows = known(self.rows_after, |rows| counted(rows, "row"));
        writeln!(f, "  {rows} instead of {}", known(self.rows_before, count))?;
        let (back, gone) = (self.files_added, self.files_removed);
        let (comes, goes) = (noun(back, "comes", "come"), noun(gone, "goes", "go"));
        writeln!(f, "  {} {comes} back, {} {goes}", counted(back, "file"), count(gone))?;
        if self.reshaped {
            writeln!(f, "  columns or properties change, too")?;
        }
        if !self.remembered.is_empty() {
            writeln!(f, "  the next run reads again what was read since")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::{DataType, Field, Schema};
    use lake_engine_delta::{Change, CommitRequest, Memory, Removes, Shape};
    use serde_json::json;

    use super::*;
    use crate::maintain::{VacuumOptions, vacuum};
    use crate::tests::{Lake, lake, request};

    const COLUMNS: [(&str, DataType); 1] = [("n", DataType::Int64)];

    fn rows(last: i64) -> String {
        format!("SELECT value AS n FROM generate_series(1, {last})")
    }

    async fn count(lake: &Lake) -> String {
        lake.query(&lake.open("t").await, "SELECT count(n) FROM t").await.remove(0)
    }

    #[tokio::test]
    async fn a_table_gets_back_what_it_had_and_can_go_forward_again() {
        let lake = lake(1);
        lake.create("t", &COLUMNS, &[]).await;
        lake.append("t", 1, &rows(10)).await;
        lake.append("t", 2, &rows(5)).await;
        let newest = lake.put("t", Change::overwrite(), 3, &rows(3)).await;
        let trial = go_back(&newest, Wanted::Version(2), true).await.unwrap();
        assert_eq!(
            (trial.rows_before, trial.rows_after, trial.files_added, trial.files_removed),
            (Some(3), Some(15), 2, 1)
        );
        assert_eq!((trial.version, count(&lake).await.as_str()), (None, "3"));
        for (then, expected) in [(2, "15"), (1, "10"), (3, "3"), (0, "0")] {
            let table = lake.open("t").await;
            let done = go_back(&table, Wanted::Version(then), false).await.unwrap();
            assert_eq!((done.version, count(&lake).await.as_str()), (Some(table.version() + 1), expected));
        }
        let table = lake.open("t").await;
        let same = go_back(&table, Wanted::Version(0), false).await.unwrap();
        assert_eq!((same.version, lake.open("t").await.version()), (None, table.version()));
        let error = go_back(&table, Wanted::Version(99), false).await.unwrap_err();
        assert!(error.code() == "table-version" && error.to_string().contains("expected one from 0 to"), "{error}");
    }

    #[tokio::test]
    async fn a_file_that_others_remove_meanwhile_comes_back_too() {
        let lake = lake(1);
        lake.create("t", &COLUMNS, &[]).await;
        let first = lake.append("t", 1, &rows(10)).await.live_files().await.unwrap().to_vec();
        lake.append("t", 2, &rows(5)).await;
        let base = lake.append("t", 3, &rows(3)).await;
        let change = Change { removes: Removes::Files(first), ..Change::append() };
        commit(&lake.stores, &base, request(change, Vec::new(), 4)).await.unwrap();
        assert_eq!(count(&lake).await, "8");
        let done = Box::pin(settle(base, Wanted::Version(2), false)).await.unwrap();
        assert_eq!((done.version, count(&lake).await.as_str()), (Some(6), "15"));
    }

    #[tokio::test]
    async fn rows_that_others_add_meanwhile_stay() {
        let lake = lake(1);
        lake.create("t", &COLUMNS, &[]).await;
        lake.append("t", 1, &rows(10)).await;
        let base = lake.append("t", 2, &rows(5)).await;
        lake.append("t", 3, &rows(3)).await;
        let error = go_back(&base, Wanted::Version(1), false).await.unwrap_err();
        assert_eq!((error.class(), count(&lake).await.as_str()), (lake_proto::ErrorClass::Conflict, "18"), "{error}");
    }

    #[tokio::test]
    async fn files_that_are_gone_are_named_and_nothing_changes() {
        let lake = lake(1);
        lake.create("t", &COLUMNS, &[]).await;
        let first = lake.append("t", 1, &rows(10)).await;
        let file = first.live_files().await.unwrap()[0].path.clone();
        let table = lake.put("t", Change::overwrite(), 2, &rows(3)).await;
        let warehouse = Warehouse::at(lake.location("").as_str()).unwrap();
        let now =
            VacuumOptions { retain: Some(std::time::Duration::ZERO), allow_loss: true, ..VacuumOptions::default() };
        assert_eq!(vacuum(&warehouse, "t", now).await.unwrap().files, 1);
        for dry_run in [true, false] {
            let error = restore(&warehouse, "t", AsOf::Version(1), dry_run).await.unwrap_err();
            assert!(error.code == "files-gone" && error.message.contains(&file), "{error}");
        }
        assert_eq!(lake.open("t").await.version(), table.version());
    }

    #[tokio::test]
    async fn a_table_with_a_newer_protocol_does_not_go_back() {
        for (protocol, words) in [
            (json!({"minReaderVersion": 1, "minWriterVersion": 7, "writerFeatures": ["later"]}), "feature 'later'"),
            (json!({"minReaderVersion": 1, "minWriterVersion": 8}), "writer version 8"),
        ] {
            let lake = lake(1);
            lake.create("t", &COLUMNS, &[]).await;
            lake.append("t", 1, &rows(10)).await;
            lake.append("t", 2, &rows(5)).await;
            let entry = |version: i64| lake.path("t").join(format!("_delta_log/{version:020}.json"));
            std::fs::write(entry(3), json!({ "protocol": protocol }).to_string()).unwrap();
            let warehouse = Warehouse::at(lake.location("").as_str()).unwrap();
            for dry_run in [true, false] {
                let error = restore(&warehouse, "t", AsOf::Version(1), dry_run).await.unwrap_err();
                assert!(error.code == "delta-protocol" && error.message.contains(words), "{error}");
            }
            assert!(!entry(4).exists());
        }
    }

    #[tokio::test]
    async fn a_version_that_the_log_has_lost_is_refused_with_those_that_are_there() {
        let lake = lake(1);
        lake.create("t", &COLUMNS, &[]).await;
        for run in 1..=11 {
            checkpoint_if_due(&lake.append("t", run, &rows(1)).await, run).await;
        }
        for version in 0..10 {
            std::fs::remove_file(lake.path("t").join(format!("_delta_log/{version:020}.json"))).unwrap();
        }
        let warehouse = Warehouse::at(lake.location("").as_str()).unwrap();
        for dry_run in [true, false] {
            let error = restore(&warehouse, "t", AsOf::Version(9), dry_run).await.unwrap_err();
            let words = "has no version 9: expected one from 10 to 11";
            assert!(error.code == "table-version" && error.message.contains(words), "{error}");
        }
        let done = restore(&warehouse, "t", AsOf::Version(10), false).await.unwrap();
        assert_eq!((done.version, count(&lake).await.as_str()), (Some(12), "10"));
    }

    #[tokio::test]
    async fn columns_and_what_steps_remember_go_back_with_the_rows() {
        let lake = lake(1);
        let table = lake.create("t", &COLUMNS, &[]).await;
        let memory = Memory::of_reader("lake/job/table", "files.landing");
        let cursor = "lake/job/table/from/a/1".to_owned();
        let mut numbers = Vec::new();
        for run in 1..=2 {
            let named = memory.keep(&lake.stores, table.location(), run, &json!({})).await.unwrap();
            numbers.push(named.1);
            let table = lake.open("t").await;
            let adds = lake.write(&table, &rows(10)).await.adds;
            let states = if run == 1 { vec![named] } else { vec![named, (cursor.clone(), 7)] };
            let read = CommitRequest { states, ..request(Change::append(), adds, run) };
            commit(&lake.stores, &table, read).await.unwrap();
        }
        let table = lake.open("t").await;
        let fields = vec![Field::new("n", DataType::Int64, true), Field::new("new", DataType::Int64, true)];
        let shape = Shape {
            schema: std::sync::Arc::new(Schema::new(fields)),
            partition_by: Vec::new(),
            properties: Vec::new(),
        };
        let wider = table.reshaped(&shape).unwrap();
        commit(&lake.stores, &wider, request(Change::append(), Vec::new(), 3)).await.unwrap();
        let table = lake.open("t").await;
        assert_eq!(table.schema().fields().len(), 2);

        let done = go_back(&table, Wanted::Version(1), false).await.unwrap();
        assert!(done.reshaped && done.remembered.len() == 2, "{done:?}");
        let after = lake.open("t").await;
        assert_eq!((after.schema().fields().len(), count(&lake).await.as_str()), (1, "10"));
        assert_eq!(memory.number(&after).await.unwrap(), Some(numbers[0]));
        assert_eq!(after.txn_version(&cursor).await.unwrap(), None, "nothing was read of it then");
        // No run is committed twice.
        assert_eq!(after.txn_version("lake/job/table").await.unwrap(), Some(3));
    }
}

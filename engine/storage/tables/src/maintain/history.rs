//! The commits of a table, the newest first. Edge.

use std::collections::BTreeMap;
use std::fmt;

use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::Result;
use lake_engine_delta::Snapshot;
use lake_engine_delta::snapshot::ledger::{Description, describe, describe_in_full, log_of};
use lake_proto::Fault;
use lake_proto::quantity::count;
use lake_proto::visible::{aligned, one_line};
use serde::Serialize;
use serde_json::Value;

use super::figures::{known, time};
use super::{UNDO, Warehouse};

/// Entries that are read at once.
const AT_ONCE: usize = 16;
/// What writers call the files that a commit adds and removes.
const ADDED: [&str; 3] = ["numFiles", "numAddedFiles", "numTargetFilesAdded"];
const REMOVED: [&str; 3] = ["numRemovedFiles", "numDeletedFiles", "numTargetFilesRemoved"];
/// What they call the rows that it deletes.
const DELETED: [&str; 2] = ["numTargetRowsDeleted", "numDeletedRows"];

/// What has become of a table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct History {
    /// Its root.
    pub location: String,
    /// The newest first.
    pub commits: Vec<Commit>,
    /// Whether the log has older ones.
    pub has_more: bool,
}

/// A commit to a table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Commit {
    /// The version that it made.
    pub version: i64,
    /// In milliseconds since the epoch.
    pub committed_at_ms: i64,
    /// Delta's name for what it did: `WRITE`, `MERGE`, `OPTIMIZE`.
    pub operation: Option<String>,
    /// The job that wrote it; null for other writers.
    pub job: Option<String>,
    /// The run of the job, by its application id; `undo <run>` where one was taken back.
    pub run: Option<String>,
    /// The program that wrote it.
    pub engine: Option<String>,
    /// Rows that it wrote, when it says so.
    pub rows: Option<u64>,
    /// Rows that it deleted, when it says so.
    pub rows_deleted: Option<u64>,
    /// Data files that it added, when that is known.
    pub files_added: Option<u64>,
    /// Data files that it removed, when that is known.
    pub files_removed: Option<u64>,
}

/// The last commits of a table, `limit` at most, as far as its log has them.
///
/// # Errors
/// `not-found` (code `table`) when there is no such table; else the store's class.
pub async fn history(warehouse: &Warehouse, name: &str, limit: usize) -> Result<History, Fault> {
    let table = warehouse.open(name).await?;
    let location = table.location().to_string();
    // One more says whether there are more.
    let mut commits = commits(&table, limit.saturating_add(1)).await?;
    let has_more = commits.len() > limit;
    commits.truncate(limit);
    Ok(History { location, commits, has_more })
}

/// The last commits of an open table, the newest first, `most` of them, as far as its log has them.
///
/// # Errors
/// The store's class.
pub async fn commits(table: &Snapshot, most: usize) -> Result<Vec<Commit>> {
    let found: Vec<Option<Description>> = newest(table, most).try_collect().await?;
    Ok(found.into_iter().map_while(|found| found.map(Commit::of)).collect())
}

/// The same, each with its `commitInfo`, and with the time by which time travel finds it.
///
/// # Errors
/// The store's class.
pub async fn commits_in_full(table: &Snapshot, most: usize) -> Result<Vec<(Commit, Value)>> {
    let times: BTreeMap<i64, i64> = log_of(table).await?.times(0..table.version() + 1).collect();
    let looks: Vec<_> = times.keys().rev().take(most).map(|version| describe_in_full(table, *version)).collect();
    let (mut entries, mut commits) = (stream::iter(looks).buffered(AT_ONCE), Vec::new());
    while let Some(Some((mut description, commit_info))) = entries.try_next().await? {
        if commit_info.get("inCommitTimestamp").is_none_or(Value::is_null)
            && let Some(at_ms) = times.get(&description.version)
        {
            description.committed_at_ms = *at_ms;
        }
        commits.push((Commit::of(description), commit_info));
    }
    Ok(commits)
}

/// The last commits of a table, the newest first, `most` of them; `None` for one that the log has no entry of any more.
pub fn newest(table: &Snapshot, most: usize) -> BoxStream<'static, Result<Option<Description>>> {
    let (table, versions) = (table.clone(), (0..=table.version()).rev().take(most));
    let look = move |version: i64| {
        let table = table.clone();
        async move { describe(&table, version).await }
    };
    stream::iter(versions).map(look).buffered(AT_ONCE).boxed()
}

impl Commit {
    pub(super) fn of(found: Description) -> Self {
        let metric = |names: [&str; 3]| names.iter().find_map(|name| found.metrics.get(*name).copied());
        let (added, removed) = match found.files {
            Some((added, removed)) => (Some(added), Some(removed)),
            None => (metric(ADDED), metric(REMOVED)),
        };
        let is_undo = found.note.as_deref().is_some_and(|note| note.starts_with(UNDO));
        let job = found.transactions.iter().find_map(|(id, _)| job(id)).filter(|_| !is_undo);
        let (run, job) = match found.program.filter(|_| !is_undo) {
            Some(label) => (Some(label.run), Some(label.job)),
            None => (found.note.filter(|_| is_undo || job.is_some()), job),
        };
        Self {
            version: found.version,
            committed_at_ms: found.committed_at_ms,
            rows: found.metrics.get("numOutputRows").copied(),
            rows_deleted: DELETED.iter().find_map(|name| found.metrics.get(*name).copied()),
            files_added: added,
            files_removed: removed,
            run,
            job,
            operation: found.operation,
            engine: found.engine,
        }
    }
}

/// The job of a step's transaction, `lake/<job>/<table>`.
fn job(transaction: &str) -> Option<String> {
    let (job, table) = transaction.strip_prefix("lake/")?.split_once('/')?;
    // What belongs to the table is below `lake/state`.
    // A publication names tables by their ids.
    let is_table = !table.contains('/') && uuid::Uuid::parse_str(table).is_err();
    (is_table && job != "state").then(|| job.to_owned())
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rows = vec![["VERSION", "COMMITTED", "OPERATION", "JOB", "RUN", "ROWS", "FILES"].map(str::to_owned)];
        let text = |text: &Option<String>| known(text.as_deref(), one_line);
        rows.extend(self.commits.iter().map(|commit| {
            [
                commit.version.to_string(),
                time(commit.committed_at_ms),
                text(&commit.operation),
                text(&commit.job),
                text(&commit.run),
                changed_rows(commit.rows, commit.rows_deleted),
                files(commit.files_added, commit.files_removed),
            ]
        }));
        f.write_str(&aligned(&rows))?;
        if self.has_more {
            writeln!(f, "the log has older commits: --limit shows more")?;
        }
        Ok(())
    }
}

/// `12`, `-10`, `12 -10`
fn changed_rows(written: Option<u64>, deleted: Option<u64>) -> String {
    match (written, deleted) {
        (_, None | Some(0)) => known(written, count),
        (None | Some(0), Some(deleted)) => format!("-{}", count(deleted)),
        (Some(written), Some(deleted)) => format!("{} -{}", count(written), count(deleted)),
    }
}

/// `+3 -2`
fn files(added: Option<u64>, removed: Option<u64>) -> String {
    let part =
        |sign, files: Option<u64>| files.filter(|files| *files > 0).map(|files| format!("{sign}{}", count(files)));
    let parts: Vec<String> = [part('+', added), part('-', removed)].into_iter().flatten().collect();
    if parts.is_empty() { "-".to_owned() } else { parts.join(" ") }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;
    use lake_engine_delta::{Change, commit};

    use super::*;
    use crate::tests::lake;

    #[test]
    fn the_job_of_a_commit_is_in_its_transaction() {
        for (id, expected) in [
            ("lake/daily/silver.orders", Some("daily")),
            ("lake/daily/silver.orders/files.landing", None),
            ("lake/state/deleted", None),
            ("lake/maintain", None),
            ("lake/published/67e55044-10b1-426f-9247-bb680e5fe0c8", None),
            ("spark/daily/x", None),
        ] {
            assert_eq!(job(id).as_deref(), expected, "{id}");
        }
    }

    #[tokio::test]
    async fn deleted_rows_are_shown_with_a_minus() {
        let lake = lake(1);
        lake.create("orders", &[("n", DataType::Int64)], &[]).await;
        let table = lake.open("orders").await;
        let metrics = [("numOutputRows", "0"), ("numTargetRowsDeleted", "10")];
        let deleting = lake_engine_delta::CommitRequest {
            metrics: metrics.map(|(name, rows)| (name.to_owned(), rows.to_owned())).into(),
            ..crate::tests::request(Change::append(), Vec::new(), 1)
        };
        commit(&lake.stores, &table, deleting).await.unwrap();
        let warehouse = Warehouse::at(lake.location("").as_str()).unwrap();
        let text = history(&warehouse, "orders", 1).await.unwrap().to_string();
        assert!(text.split_whitespace().any(|word| word == "-10"), "{text}");
        assert_eq!([changed_rows(Some(2), Some(3)), changed_rows(Some(2), Some(0))], ["2 -3", "2"]);
    }

    #[tokio::test]
    async fn the_newest_commits_come_first_and_older_ones_are_mentioned() {
        let lake = lake(1);
        lake.create("orders", &[("n", DataType::Int64)], &[]).await;
        lake.append("orders", 1, "SELECT value AS n FROM generate_series(1, 10)").await;
        let table = lake.put("orders", Change::overwrite(), 2, "SELECT CAST(1 AS BIGINT) AS n").await;
        let noted = lake_engine_delta::CommitRequest {
            user_metadata: Some("app-3".to_owned()),
            metrics: [("numOutputRows".to_owned(), "0".to_owned())].into(),
            ..crate::tests::request(Change::append(), Vec::new(), 3)
        };
        commit(&lake.stores, &table, noted).await.unwrap();
        let warehouse = Warehouse::at(lake.location("").as_str()).unwrap();
        let found = history(&warehouse, "orders", 3).await.unwrap();
        assert!(found.has_more);
        let shown: Vec<_> = found.commits.iter().map(|c| (c.version, c.files_added, c.files_removed)).collect();
        assert_eq!(shown, [(3, Some(0), Some(0)), (2, Some(1), Some(1)), (1, Some(1), Some(0))]);
        let newest = &found.commits[0];
        assert_eq!((newest.job.as_deref(), newest.run.as_deref(), newest.rows), (Some("job"), Some("app-3"), Some(0)));
        let text = found.to_string();
        assert!(text.contains("+1 -1") && text.ends_with("--limit shows more\n"), "{text}");
        let whole = history(&warehouse, "orders", 20).await.unwrap();
        assert_eq!((whole.commits.len(), whole.has_more), (4, false));
    }
}

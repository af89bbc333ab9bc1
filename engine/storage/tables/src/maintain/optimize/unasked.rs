//! Small files that statements have left are merged without a request: on one core, in one commit. Edge.

use std::sync::Arc;
use std::time::{Duration, Instant};

use datafusion::execution::runtime_env::RuntimeEnv;
use futures::TryStreamExt;
use lake_engine_base::Result;
use lake_engine_delta::{DeltaTable, Snapshot, checkpoint_if_due};
use lake_engine_session::runner::QueryRunner;
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::session;
use lake_proto::ErrorClass;
use tokio::sync::{RwLock, RwLockWriteGuard};

use super::{Place, Wanted, chosen, count, discard, replace, write};
use crate::maintain::{Commit, newest};

/// The property of a table that switches it off, as in Spark.
pub const AUTO_COMPACT: &str = "delta.autoOptimize.autoCompact";
/// Versions between two looks at a table.
const LOOK_EVERY: i64 = 10;
/// Of these commits none may be a job's or another program's.
const LAST_COMMITS: usize = 50;
/// Fewer small files of one partition disturb no query.
const MANY_FILES: usize = 16;
/// A process that ends waits for the merge.
const MOST_BYTES: u64 = 256 << 20;
/// How long the commit waits for statements that hold the table, and how often it looks.
const LONGEST_WAIT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(2);

/// Whether the table is looked at after the commit of `version`.
pub fn wants_merge(table: &Snapshot, version: i64) -> bool {
    let is_off = table.properties().get(AUTO_COMPACT).is_some_and(|value| value.eq_ignore_ascii_case("false"));
    version % LOOK_EVERY == 0 && !is_off
}

/// Merges the small files that the table has now; their number. Nothing is committed while others read `holds`, and they wait
/// for nothing but the commit.
///
/// # Errors
/// Those of the query; the store's class. A conflict is none: the files stay as they are.
pub async fn merge_unasked(older: &Snapshot, runtime: Arc<RuntimeEnv>, holds: &RwLock<()>) -> Result<u64> {
    let Some(table) = Box::pin(DeltaTable::open(older.stores(), older.location())).await? else { return Ok(0) };
    let wanted = Wanted {
        condition: None,
        condition_text: None,
        clusters_all: false,
        target_bytes: table.target_file_bytes().min(MOST_BYTES),
        cluster_by: Vec::new(),
        least_files: MANY_FILES,
        most_bytes: MOST_BYTES,
        dry_run: false,
        report: None,
    };
    let group = Box::pin(chosen(&table, &wanted, None)).await?;
    if group.is_empty() || has_other_writers(&table).await? {
        return Ok(0);
    }
    let runner = LocalRunner::new(1, runtime.clone());
    let session = session::session(runner.session_config(), runtime, table.stores().clone());
    let place =
        Place { runner: &runner, session: &session, label: table.location().to_string(), may_write: &|| Ok(()) };
    let written = Box::pin(write(&table, &group, wanted.target_bytes, None, &place)).await?;
    let Some(held) = alone(holds).await else {
        discard(&table, &written).await;
        return Ok(0);
    };
    let outcome = Box::pin(replace(&table, &group, &written, vec![("auto", "true".to_owned())], &place)).await;
    drop(held);
    match outcome {
        Ok(version) => {
            Box::pin(checkpoint_if_due(&table, version)).await;
            Ok(count(&group))
        }
        Err(error) if error.class() == ErrorClass::Conflict => {
            discard(&table, &written).await;
            Ok(0)
        }
        Err(error) => Err(error),
    }
}

/// A job says itself whether its tables are merged. Some versions of delta-rs do not notice that files were merged under them.
async fn has_other_writers(table: &Snapshot) -> Result<bool> {
    let mut commits = newest(table, LAST_COMMITS);
    // The log may have been cleaned up.
    while let Some(Some(commit)) = commits.try_next().await? {
        if !commit.is_ours() || Commit::of(commit).job.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Waits for a moment without readers. It takes no place in the queue of the lock, because later readers would wait behind it.
async fn alone(holds: &RwLock<()>) -> Option<RwLockWriteGuard<'_, ()>> {
    let began = Instant::now();
    while began.elapsed() < LONGEST_WAIT {
        if let Ok(held) = holds.try_write() {
            return Some(held);
        }
        tokio::time::sleep(PAUSE).await;
    }
    None
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;

    use super::*;
    use crate::tests::lake;

    #[tokio::test]
    async fn the_files_of_a_job_are_left_to_the_job() {
        let lake = lake(1);
        let table = lake.create("t", &[("n", DataType::Int64)], &[]).await;
        for run in 1..=16 {
            lake.append("t", run, "SELECT CAST(1 AS BIGINT) AS n").await;
        }
        let merged = Box::pin(merge_unasked(&table, lake.session.runtime_env(), &RwLock::new(()))).await.unwrap();
        assert_eq!((merged, lake.open("t").await.version()), (0, 16));
    }
}

//! Before a table is written: has another writer overwritten a commit of ours, or could one? Edge.

use std::collections::BTreeMap;
use std::time::Instant;

use chrono::Utc;
use futures::future::try_join_all;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::snapshot::ledger::{Description, describe};
use lake_engine_delta::transaction::receipts::{Receipt, has_receipts, lost_commits};
use lake_engine_delta::{Snapshot, remove_objects};
use lake_proto::ErrorClass;
use lake_proto::store_url::Cloud;
use parking_lot::Mutex;

/// The pause after an audit, in multiples of its duration.
const PAUSE_FACTOR: u32 = 100;
const RECENT_COMMITS: i64 = 10;
const RECENT_MS: i64 = 7 * 24 * 60 * 60 * 1000;
const REMEDY: &str =
    "let only one program write the table at a time, or on S3 have the bucket demand If-None-Match below _delta_log";

/// The audits of one process.
#[derive(Debug, Default)]
pub struct LogAudit {
    /// By the id of the table: when its next audit is due, and the version at its last one.
    tables: Mutex<BTreeMap<String, (Instant, i64)>>,
}

impl LogAudit {
    /// Audits the table if that is due, and returns a warning when Spark has written it lately.
    ///
    /// # Errors
    /// `data-quality` (code `commit-lost`), once for each loss; else the store's class.
    pub async fn check(&self, table: &Snapshot) -> Result<Option<String>> {
        let (started, last) = (Instant::now(), self.tables.lock().get(table.id()).copied());
        if !has_receipts(table) || last.is_some_and(|(due, _)| started < due) {
            return Ok(None);
        }
        let first = last.map_or(0, |(_, version)| version + 1).max(table.version() - RECENT_COMMITS + 1);
        let recent: Vec<_> = (first..=table.version()).map(|version| describe(table, version)).collect();
        let (lost, recent) = tokio::try_join!(Box::pin(lost_commits(table)), try_join_all(recent))?;
        if !lost.is_empty() {
            return Err(report(table, lost).await?);
        }
        self.tables.lock().insert(table.id().to_owned(), (started + started.elapsed() * PAUSE_FACTOR, table.version()));
        // Spark's log stores for Azure and Google create an entry only where there is none.
        let may_overwrite = Cloud::from_scheme(table.location().scheme()) == Some(Cloud::S3);
        Ok(recent.into_iter().flatten().rfind(is_recent_spark).filter(|_| may_overwrite).map(|commit| {
            format!(
                "Spark has written version {} of table '{}', and its log stores for S3 can overwrite a commit that Lake makes at \
                 the same moment: {REMEDY}",
                commit.version, table.location()
            )
        }))
    }
}

fn is_recent_spark(commit: &Description) -> bool {
    let is_spark = |engine: &str| engine.contains("Spark") || engine.contains("Databricks");
    commit.engine.as_deref().is_some_and(is_spark) && commit.committed_at_ms > Utc::now().timestamp_millis() - RECENT_MS
}

/// The error for these commits. Their receipts go, because nothing could put them back into the log.
async fn report(table: &Snapshot, lost: Vec<Receipt>) -> Result<EngineError> {
    let name = |lost: &Receipt| format!("version {} of {}", lost.version, lost.object.last_modified.format("%FT%TZ"));
    let named = lost.iter().map(name).collect::<Vec<_>>().join(", ");
    let (root, paths) =
        (table.stores().rooted(table.location())?, lost.into_iter().map(|lost| lost.object.location).collect());
    let next = match remove_objects(root.as_ref(), paths).await {
        Ok(_) => "the next write goes on",
        Err(_) => "writes go on once its folder _lake/receipts is removed",
    };
    let message = format!(
        "table '{}' has lost what Lake committed as {named}, because another program has overwritten or removed the entry: write \
         those rows again, or run the job with --full-refresh; {next}. To prevent it, {REMEDY}",
        table.location()
    );
    Ok(EngineError::new(ErrorClass::DataQuality, ErrorCode::CommitLost, message))
}

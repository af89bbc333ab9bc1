//! Which versions of tables the rows of a commit were made from: its metrics say it, so that it can be found out later who has
//! read rows that turn out to be wrong. Pure.

use std::collections::BTreeMap;

use super::table::Snapshot;

/// Its name among the metrics of a commit.
pub(crate) const READS: &str = "lakeCommitReads";

/// The metric of a commit whose rows were made from these tables; `None` when there are none.
pub fn reads_metric<'a>(tables: impl Iterator<Item = &'a Snapshot>) -> Option<(String, String)> {
    let reads: Vec<(&str, i64)> = tables.map(|table| (table.location().as_str(), table.version())).collect();
    let text = serde_json::to_string(&reads).ok().filter(|_| !reads.is_empty())?;
    Some((READS.to_owned(), text))
}

/// The roots of the tables that a commit was made from, each with its version; none when its metrics do not say.
pub fn reads_of(metrics: &BTreeMap<String, String>) -> Vec<(String, i64)> {
    metrics.get(READS).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

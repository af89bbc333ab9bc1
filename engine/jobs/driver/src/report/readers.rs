//! Which tables are made of which columns of others, so that a dry run can name those that a change of columns breaks. Edge: reads
//! the logs of a warehouse.
//!
//! The commit of a step says it in its metrics (docs/design/incremental-state.md#readers-of-a-column).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::Result;
use lake_engine_delta::{Snapshot, history};
use lake_engine_session::column_lineage;
use lake_engine_stores::Stores;
use lake_engine_tables::catalog::{self, Found, Tables};
use lake_engine_tables::write::{Difference, Loss};
use lake_job::{Pipeline, Table, TableInput};
use serde::{Deserialize, Serialize};

use crate::inputs::Pinned;

/// Its name among the metrics of a commit.
pub(crate) const METRIC: &str = "lakeCommitColumns";
/// The newest entries of a table's log that are looked at. Compactions and other jobs have some of them.
const ENTRIES: i64 = 20;

/// A table that is made of a column which a step takes away or changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Broken {
    /// The job that fills the table.
    pub job: String,
    /// The table.
    pub table: String,
    /// The column that it reads.
    pub column: String,
    /// What becomes of that column: `removed`, `retyped` or `unfilled`.
    change: Loss,
}

/// What a commit says of the tables that its rows were made from.
#[derive(Debug, Serialize, Deserialize)]
struct Read {
    job: String,
    /// The columns that its query needs, by the roots of their tables.
    columns: BTreeMap<String, BTreeSet<String>>,
}

/// The tables of a warehouse that are made of others, each with what it reads; a table once for each job that fills it.
pub(crate) struct Readers(Vec<(String, Read)>);

/// The metric for the commit of a step with this query; `None` when it reads no table.
pub(crate) fn metric(
    pipeline: &Pipeline,
    table: &Table,
    inputs: &Pinned,
    query: &LogicalPlan,
) -> Option<(String, String)> {
    // A replay would hide what the query of its table reads.
    if inputs.tables().next().is_none() || matches!(table.input, TableInput::Replay(_)) {
        return None;
    }
    let mut read = Read { job: pipeline.name.clone(), columns: BTreeMap::new() };
    for source in column_lineage::needed(query) {
        let shown = inputs.shown.iter().find(|shown| !shown.is_older && shown.read.name.to_lowercase() == source.table);
        if let Some(table) = shown.and_then(|shown| shown.table.as_ref()) {
            read.columns.entry(root(table)).or_default().insert(source.column);
        }
    }
    Some((METRIC.to_owned(), serde_json::to_string(&read).ok()?))
}

impl Readers {
    /// Those in the warehouse of the job, without its own steps: they are planned with the columns to come.
    ///
    /// # Errors
    /// The store's class when the warehouse cannot be listed.
    pub(crate) async fn of(pipeline: &Pipeline, stores: &Arc<Stores>) -> Result<Self> {
        let tables = Arc::new(Tables::of(stores.clone(), pipeline)?);
        Box::pin(catalog::follow(&tables)).await?;
        let (found, _schemas) = Box::pin(tables.list()).await?;
        let mut readers = Vec::new();
        for Found { name, table } in found {
            // No step fills a table that we cannot open.
            let Ok(table) = table else { continue };
            let is_planned = pipeline.tables.iter().any(|step| step.name == name);
            let others = reads(&table).await.into_iter().filter(|read| !is_planned || read.job != pipeline.name);
            readers.extend(others.map(|read| (name.to_string(), read)));
        }
        Ok(Self(readers))
    }

    /// Those that read a column which `table` loses by these differences.
    pub(crate) fn broken_by(&self, table: &Snapshot, differences: &[Difference]) -> Vec<Broken> {
        let (root, mut broken) = (root(table), Vec::new());
        for (name, read) in &self.0 {
            for column in read.columns.get(&root).into_iter().flatten() {
                let mut losses = differences.iter().filter_map(Difference::loss);
                if let Some((_, change)) = losses.find(|(lost, _)| lost.eq_ignore_ascii_case(column)) {
                    broken.push(Broken { job: read.job.clone(), table: name.clone(), column: column.clone(), change });
                }
            }
        }
        broken
    }
}

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let change = match self.change {
            Loss::Removed => "is removed",
            Loss::Retyped => "gets another type",
            Loss::Unfilled => "is NULL in new rows",
        };
        write!(f, "table {} of job {} reads column {}, which {change}", self.table, self.job, self.column)
    }
}

/// What the newest commit of each job says that fills the table.
async fn reads(table: &Snapshot) -> Vec<Read> {
    let mut found: Vec<Read> = Vec::new();
    for version in ((table.version() - ENTRIES + 1).max(0)..=table.version()).rev() {
        // Other programs write entries that say nothing of themselves, and older ones are cleaned up.
        let Ok(entry) = history(table, version).await else { continue };
        let read = entry.metrics.get(METRIC).and_then(|text| serde_json::from_str::<Read>(text).ok());
        if let Some(read) = read.filter(|read| found.iter().all(|newer| newer.job != read.job)) {
            found.push(read);
        }
    }
    found
}

fn root(table: &Snapshot) -> String {
    table.location().as_str().trim_end_matches('/').to_owned()
}

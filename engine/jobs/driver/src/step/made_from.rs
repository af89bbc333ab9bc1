//! What the rows of a step are made from. A step that would put the rows into its table that are there has nothing to do.
//! Edge: reads logs.
//!
//! A commit that overwrites a table names what its rows were made from: in its metrics is a digest of the step, of the files
//! of its sources, and of the last change of each table that it read. The step is unchanged when its table's newest entry
//! names the same (docs/design/commit-protocol.md#unchanged-steps).

use datafusion::prelude::SessionContext;
use lake_engine_base::sql_type;
use lake_engine_delta::transaction::change::COMPACTION;
use lake_engine_delta::{Snapshot, Written, history, last_change, reads_metric};
use lake_engine_sql::spark_sql;
use lake_job::{Origin, Pipeline, Read, SourceInput, Table, TableInput, WriteMode};
use lake_job_sql::tokens;

use crate::inputs::{Pinned, digest, mode_marker};
use crate::run::Run;

/// Its name among the metrics of a commit.
const RECIPE: &str = "lakeRecipe";

/// What the rows of a step are made from.
pub(crate) struct MadeFrom {
    /// Digest of what was read, which the permission to commit is bound to.
    pub(crate) inputs: String,
    /// Digest of all that decides which rows there are; `None` for steps that run each time.
    recipe: Option<String>,
    /// The versions of the tables among them, as a metric.
    pub(crate) reads: Option<(String, String)>,
    /// The columns that its query needs of them, as a metric; known once the query is planned.
    pub(crate) columns: Option<(String, String)>,
}

impl MadeFrom {
    /// Of a step that reads `inputs`, with its query in this session.
    pub(crate) async fn of(run: &Run, table: &Table, inputs: &Pinned, session: &SessionContext) -> Self {
        let recipe = match is_settled(&run.pipeline, table, session) {
            true => recipe(&run.pipeline, table, inputs).await,
            false => None,
        };
        Self { inputs: inputs.digest(), recipe, reads: reads_metric(inputs.tables()), columns: None }
    }

    /// What the commit of rows says of it. Nothing when there was something to report of them, which would not be seen again.
    pub(crate) fn metric(&self, written: &Written) -> Option<(String, String)> {
        let recipe = self.recipe.clone().filter(|_| !has_violations(written))?;
        Some((RECIPE.to_owned(), recipe))
    }

    /// Whether the table has these rows, and no one has changed it since.
    pub(crate) async fn is_in(&self, table: &Snapshot) -> bool {
        let Some(recipe) = &self.recipe else { return false };
        for version in (0..=table.version()).rev() {
            let Ok(entry) = history(table, version).await else { return false };
            // The same rows in other files: the table was clustered after the step.
            if entry.operation != COMPACTION {
                return entry.metrics.get(RECIPE) == Some(recipe);
            }
        }
        false
    }
}

/// Whether rows or records were left out, flagged or counted.
fn has_violations(written: &Written) -> bool {
    written.quarantined_rows > 0
        || written.expectations.iter().any(|found| found.violations > 0)
        || written.malformed.iter().any(|source| source.records() > 0)
}

/// Whether the same inputs give the table the same rows at any time. Jobs of version 1 overwrite their tables each time, as
/// they always did. What a step has read of inputs that it reads only once has to be committed.
fn is_settled(pipeline: &Pipeline, table: &Table, session: &SessionContext) -> bool {
    if pipeline.version == Pipeline::FIRST_VERSION
        || table.mode != WriteMode::Overwrite
        || table.audit
        || table.script.is_some()
        || !table.streams.reads.is_empty()
    {
        return false;
    }
    let state = session.state();
    let is_settled = match &table.input {
        TableInput::Sql { text, .. } => spark_sql::is_settled_query(&state, text),
        TableInput::From(_) => true,
        TableInput::Replay(_) => false,
    };
    is_settled
        && table.expectations.iter().all(|expectation| spark_sql::is_settled_expression(&state, &expectation.check))
}

/// Digest of what decides which rows the step gives. `None` when something that it reads does not say what it holds.
async fn recipe(pipeline: &Pipeline, table: &Table, inputs: &Pinned) -> Option<String> {
    let time_zone = pipeline.time_zone.clone().unwrap_or_default();
    let step = serde_json::to_string(&plain(pipeline, table)?).ok()?;
    let mut texts = vec![env!("CARGO_PKG_VERSION").to_owned(), pipeline.version.to_string(), time_zone, step];
    texts.extend(mode_marker(pipeline).map(str::to_owned));
    texts.extend(sources(pipeline, table, inputs)?);
    for shown in &inputs.shown {
        let Some(table) = &shown.table else { continue };
        let (version, changed_at_ms) = last_change(table).await.ok()??;
        let columns = sql_type::columns(table.schema().fields().iter().map(AsRef::as_ref));
        texts.extend([shown.read.name.clone(), table.location().to_string(), columns]);
        texts.extend([version.to_string(), changed_at_ms.to_string()]);
    }
    Some(digest(texts.iter().map(String::as_str)))
}

/// The sources that the step reads, with their files. `None` when one is neither files nor a table: others do not say
/// when their rows changed.
fn sources(pipeline: &Pipeline, table: &Table, inputs: &Pinned) -> Option<Vec<String>> {
    let mut found = Vec::new();
    for read in &table.reads {
        let Read::Source(name) = read else { continue };
        let source = pipeline.sources.iter().find(|source| source.name == *name)?;
        let position = match &source.input {
            SourceInput::Files(_) | SourceInput::Iceberg(_) => inputs.of_source(name)?,
            // Its last change is among those of tables.
            SourceInput::Delta(_) => "",
            _ => return None,
        };
        found.extend([name.clone(), serde_json::to_string(&source.input).ok()?, position.to_owned()]);
    }
    Some(found)
}

/// The step without what changes none of its rows: where it is written, and how its SQL is laid out.
pub(crate) fn plain(pipeline: &Pipeline, table: &Table) -> Option<Table> {
    let nowhere = Origin { file: String::new(), line: 0 };
    let mut table = Table { origin: nowhere.clone(), cluster_by: Vec::new(), ..table.clone() };
    if let TableInput::Sql { text, origin, column } = &mut table.input {
        *text = tokens(pipeline.language(), text)?.join("\n");
        (*origin, *column) = (nowhere.clone(), 1);
    }
    for expectation in &mut table.expectations {
        expectation.origin = None;
    }
    for older in &mut table.older {
        older.origin = nowhere.clone();
    }
    for column in &mut table.contract {
        column.origin = nowhere.clone();
    }
    Some(table)
}

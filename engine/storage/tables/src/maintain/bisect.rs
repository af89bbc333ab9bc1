//! Which commit broke a condition: a search over the versions of a table, of which few are read. Edge.
//!
//! Each step halves the versions between one that meets the condition and a later one that does not. So it ends at a commit
//! that broke it, also where that has happened more than once.

use std::fmt;
use std::sync::Arc;

use arrow::array::AsArray;
use arrow::datatypes::{DataType, Int64Type};
use chrono::{DateTime, Utc};
use datafusion::common::DataFusionError;
use datafusion::common::tree_node::TreeNode;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::functions_aggregate::expr_fn::count;
use datafusion::logical_expr::{Expr, LogicalPlan, ident, lit};
use datafusion::prelude::DataFrame;
use futures::TryStreamExt;
use lake_engine_base::missing_columns::is_unresolved;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::snapshot::ledger::describe;
use lake_engine_delta::transaction::replace::gives_other_answers;
use lake_engine_delta::{DeltaTableProvider, Snapshot, Wanted, as_it_was, opens_since, version_of};
use lake_engine_session::session::{local_config, spark_at};
use lake_engine_sql::resolver::resolve_query;
use lake_job::AsOf;
use lake_proto::quantity::counted;
use lake_proto::visible::one_line;
use lake_proto::{AppId, Fault};
use lake_syntax as ast;
use serde::Serialize;

use super::figures::{known, time};
use super::{Commit, Limits, Warehouse};

/// The name of a version in the query over it.
const TABLE: &str = "this";
/// The answer: whether the condition is met.
const IS_MET: &str = "is_met";
/// How the ids of applications begin. A run in one process has another id, and no page.
const APPLICATION: &str = "app-";

/// What is searched for.
#[derive(Debug, Clone)]
pub struct BisectOptions {
    /// What is to be true, in Spark's SQL: for each row, or of all together when it has aggregate functions. NULL counts as
    /// false, as in expectations, but for an aggregate over a version without rows when `to` has some.
    pub condition: String,
    /// A version that meets it; `None` = the oldest one that can be read. A time without an offset is in UTC.
    pub from: Option<AsOf>,
    /// A later one that does not; `None` = the newest.
    pub to: Option<AsOf>,
    /// Where the masters serve their pages, for a link to the run.
    pub pages: Option<String>,
    /// Gets each version that was read, and whether it meets the condition.
    pub report: fn(i64, bool),
    /// For the queries.
    pub limits: Limits,
}

/// Where a condition broke.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Bisected {
    /// The table's root.
    pub location: String,
    /// The condition.
    pub condition: String,
    /// The version that the search began with.
    pub from: i64,
    /// The one that it ended with.
    pub to: i64,
    /// Whether `to` does not meet the condition.
    pub is_broken: bool,
    /// The commit that broke it; null when `to` meets it, and when `from` did not meet it either.
    pub broken_by: Option<Commit>,
    /// Rows that do not meet it after this commit; null for a condition over all rows together.
    pub rows: Option<u64>,
    /// The page of the run; null when it has none, or it is not known where pages are.
    pub page: Option<String>,
}

/// Searches for the commit that broke a condition.
///
/// # Errors
/// `not-found` when there is no such table (code `table`), or a version cannot be read any more (codes `table-version` and
/// `files-gone`); `invalid-job` for a condition that does not fit the table (code `predicate` or those of SQL), and when `from` is
/// later than `to` (code `usage`); those of its queries.
pub async fn bisect(warehouse: &Warehouse, name: &str, wanted: &BisectOptions) -> Result<Bisected, Fault> {
    let table = warehouse.open(name).await?;
    Ok(Box::pin(search(&table, wanted)).await?)
}

async fn search(table: &Snapshot, wanted: &BisectOptions) -> Result<Bisected> {
    let to = match wanted.to {
        Some(to) => version_of(table, Wanted::of(to, None)?).await?,
        None => table.version(),
    };
    let from = match wanted.from {
        Some(from) => version_of(table, Wanted::of(from, None)?).await?,
        None => Box::pin(opens_since(table)).await?.min(to),
    };
    if from > to {
        let message = format!("the search goes from version {from} to {to}: expected a later one at its end");
        return Err(EngineError::invalid("usage", message));
    }
    let trial = Trial::new(table, wanted, to)?;
    let (location, condition) = (table.location().to_string(), wanted.condition.clone());
    let mut found = Bisected { location, condition, from, to, ..Bisected::default() };
    let mut last = Box::pin(trial.of(to, false)).await?;
    if last.is_met() {
        return Ok(found);
    }
    found.is_broken = true;
    // A table begins without rows. When it ends so too, the commit that took them away is searched for.
    let is_empty_met = !last.is_null_without_rows;
    let (mut met, mut broken) = (from, to);
    if from < to {
        let first = Box::pin(trial.of(from, is_empty_met)).await?;
        if !first.is_met() {
            (broken, last) = (from, first);
        }
    }
    while met + 1 < broken {
        let middle = met + (broken - met) / 2;
        let looked_at = Box::pin(trial.of(middle, is_empty_met)).await?;
        if looked_at.is_met() {
            met = middle;
        } else {
            (broken, last) = (middle, looked_at);
        }
    }
    found.rows = (!last.is_of_all).then_some(last.against);
    if met < broken {
        let commit = describe(table, broken).await?.map(Commit::of);
        let commit = commit.unwrap_or_else(|| Commit { version: broken, ..Commit::default() });
        found.page = wanted.pages.as_deref().and_then(|pages| page(pages, &commit));
        found.broken_by = Some(commit);
    }
    Ok(found)
}

/// What versions are tried with.
struct Trial<'a> {
    table: &'a Snapshot,
    wanted: &'a BisectOptions,
    /// Has the condition in it.
    query: ast::Query,
    /// The version whose columns the condition has to fit.
    to: i64,
    runtime: Arc<RuntimeEnv>,
    /// What `now()` gives for all versions.
    moment: DateTime<Utc>,
}

/// What a version answers.
#[derive(Debug, Clone, Copy, Default)]
struct Answer {
    /// How often the condition is not met.
    against: u64,
    /// Whether there is one answer for all rows together.
    is_of_all: bool,
    /// Whether that answer is NULL, and the version has no rows.
    is_null_without_rows: bool,
}

impl Answer {
    fn is_met(self) -> bool {
        self.against == 0
    }
}

impl<'a> Trial<'a> {
    fn new(table: &'a Snapshot, wanted: &'a BisectOptions, to: i64) -> Result<Self> {
        let within = |error: EngineError| error.within(format!("condition '{}'", wanted.condition));
        let parsed = lake_job_sql::spark_expression(&wanted.condition);
        let ast::Expression { mut tree, root: value } =
            parsed.map_err(|error| within(DataFusionError::from(error).into()))?;
        let rows = ast::Plan::Table { name: vec![TABLE.to_owned()], version: None, is_stream: false };
        let is_met = ast::Expr::Alias { value, names: vec![IS_MET.to_owned()], metadata: None };
        let items = vec![tree.add_expr(is_met, ast::Origin::Unknown)];
        let select = ast::Select::new(tree.add_plan(rows, ast::Origin::Unknown), items);
        let query = ast::Query { root: tree.add_plan(ast::Plan::Select(Box::new(select)), ast::Origin::Unknown), tree };
        let runtime = wanted.limits.runtime()?;
        Ok(Self { table, wanted, query, to, runtime, moment: Utc::now() })
    }

    /// Reads a version. With `is_empty_met`, one without rows meets a condition that is NULL over it.
    async fn of(&self, version: i64, is_empty_met: bool) -> Result<Answer> {
        let was = Box::pin(as_it_was(self.table, Wanted::Version(version))).await?;
        let asked = Box::pin(self.ask(was)).await;
        let answer = asked
            .map_err(|error| error.within(format!("condition '{}' over version {version}", self.wanted.condition)))?;
        let answer = if is_empty_met && answer.is_null_without_rows { Answer { against: 0, ..answer } } else { answer };
        (self.wanted.report)(version, answer.is_met());
        Ok(answer)
    }

    async fn ask(&self, was: Snapshot) -> Result<Answer> {
        let (config, version) = (local_config(self.wanted.limits.cores()), was.version());
        let session = spark_at(config, self.runtime.clone(), was.stores().clone(), self.moment, None)?;
        session.register_table(TABLE, Arc::new(DeltaTableProvider::new(was)))?;
        let plan = match Box::pin(resolve_query(&session.state(), &self.query)).await {
            Ok(plan) => plan,
            // Nothing was wrong with a column before the table had it.
            Err(error) if version != self.to && is_unresolved(&error) => return Ok(Answer::default()),
            Err(error) => return Err(error.into()),
        };
        if let Some(field) = plan.schema().fields().iter().find(|field| *field.data_type() != DataType::Boolean) {
            let message = format!("it is of type {}: expected a condition", sql_type(field.data_type()));
            return Err(EngineError::invalid("predicate", message));
        }
        if plan.exists(|node| Ok(node.expressions().iter().any(Expr::is_volatile)))? {
            return Err(gives_other_answers());
        }
        let is_of_all = plan.exists(|node| Ok(matches!(node, LogicalPlan::Aggregate(_))))?;
        let answers = session.execute_logical_plan(plan).await?;
        let against = Box::pin(self.count_rows(answers.clone().filter(ident(IS_MET).is_not_true())?, version)).await?;
        let mut is_null_without_rows = false;
        if is_of_all && against > 0 {
            let rows = Box::pin(session.table(TABLE)).await?;
            if Box::pin(self.count_rows(rows, version)).await? == 0 {
                let nulls = answers.filter(ident(IS_MET).is_null())?;
                is_null_without_rows = Box::pin(self.count_rows(nulls, version)).await? > 0;
            }
        }
        Ok(Answer { against, is_of_all, is_null_without_rows })
    }

    async fn count_rows(&self, rows: DataFrame, version: i64) -> Result<u64> {
        let query = rows.aggregate(Vec::new(), vec![count(lit(1_i64))])?;
        let mut batches = Box::pin(self.wanted.limits.rows(query, format!("bisect of version {version}"))).await?;
        let mut all = 0;
        while let Some(batch) = batches.try_next().await? {
            let counts = batch.columns().first().and_then(|column| column.as_primitive_opt::<Int64Type>());
            let counts = counts.ok_or_else(|| EngineError::internal("a count of rows is no whole number"))?;
            all += counts.iter().flatten().map(i64::unsigned_abs).sum::<u64>();
        }
        Ok(all)
    }
}

/// The page of the run that made a commit. Other programs may have noted anything.
fn page(pages: &str, commit: &Commit) -> Option<String> {
    let run: AppId = commit.run.as_deref().filter(|run| run.starts_with(APPLICATION))?.parse().ok()?;
    Some(format!("{}/applications/{run}", pages.trim_end_matches('/')))
}

impl fmt::Display for Bisected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (condition, from, to) = (one_line(&self.condition), self.from, self.to);
        let rows = self.rows.map(|rows| format!(" in {}", counted(rows, "row"))).unwrap_or_default();
        if !self.is_broken {
            return writeln!(f, "version {to} meets '{condition}': name one that does not with --to");
        }
        let Some(commit) = &self.broken_by else {
            return writeln!(
                f,
                "version {from} breaks '{condition}'{rows} already: name one that meets it with --from"
            );
        };
        let at = Some(commit.committed_at_ms).filter(|at| *at > 0);
        writeln!(f, "version {} of {} broke '{condition}'{rows}", commit.version, known(at, time))?;
        let text = |text: &Option<String>| known(text.as_deref(), one_line);
        let operation = text(&commit.operation);
        match &commit.job {
            Some(job) => writeln!(f, "  {operation} of job {}, run {}", one_line(job), text(&commit.run))?,
            None => writeln!(f, "  {operation} by {}", text(&commit.engine))?,
        }
        self.page.iter().try_for_each(|page| writeln!(f, "  {page}"))
    }
}

#[cfg(test)]
mod tests;

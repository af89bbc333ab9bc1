//! Finds the column and the row of a string that a cast has failed on. Edge: reads the inputs of the step again.
//!
//! A kernel knows only the value, and a step that succeeds must not pay for more.

use std::time::Duration;

use arrow::array::RecordBatch;
use arrow::util::display::array_value_to_string;
use datafusion::common::tree_node::{TreeNode as _, TreeNodeRecursion};
use datafusion::logical_expr::expr_rewriter::unnormalize_col;
use datafusion::logical_expr::{Expr, ExprSchemable as _, LogicalPlan, ident, lit};
use datafusion::prelude::DataFrame;
use lake_engine_base::redaction::Redaction;
use lake_engine_base::{EngineError, ErrorCode, Result, new_rows};
use lake_engine_session::planning::{estimated_scan_bytes, physical_plan};
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::runner::{Query, QueryRunner as _, fresh_query_id};
use lake_engine_session::session::local_config;
use lake_job::{Pipeline, Read, SourceInput, Table};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::inputs::Planned;
use crate::run::Run;

/// How long the failure of a step waits for the search.
const TIME_LIMIT: Duration = Duration::from_secs(5);
/// Characters of a value that identifies the row.
const MAX_VALUE_LENGTH: usize = 60;

/// A string that a query casts, computed from the columns of one input.
#[derive(PartialEq)]
struct Candidate {
    scan: LogicalPlan,
    input: String,
    operand: Expr,
    /// Those of the operand, sorted.
    columns: Vec<String>,
}

/// The error of running `query`, with a column and a row that have its value, if they are found in time.
pub(crate) async fn locate(run: &Run, table: &Table, query: &LogicalPlan, error: EngineError) -> EngineError {
    if error.kind() != ErrorCode::SqlRuntime || Redaction::current().is_enabled() || !can_reread(&run.pipeline, table) {
        return error;
    }
    let Some(value) = failed_value(&error.0.message).map(str::to_owned) else { return error };
    let candidates = candidates(query).unwrap_or_default();
    let search = async {
        for candidate in &candidates {
            match Box::pin(find_row(run, table, candidate, &row_keys(table, query, candidate), &value)).await {
                Ok(Some(place)) => return Some(place),
                Ok(None) => {}
                Err(cause) => tracing::debug!("an input was not searched for the value of a failed cast: {cause}"),
            }
        }
        None
    };
    match timeout(TIME_LIMIT, search).await {
        Ok(Some(place)) => error.within(place),
        Ok(None) | Err(_) => error,
    }
}

impl Candidate {
    fn describe(&self) -> String {
        let noun = if self.columns.len() == 1 { "column" } else { "columns" };
        format!("{noun} '{}' of {}", self.columns.join("', '"), self.input)
    }
}

/// Databases, topics and web servers are not asked a second time.
fn can_reread(pipeline: &Pipeline, table: &Table) -> bool {
    let mut sources = pipeline.sources.iter().filter(|source| table.reads.contains(&Read::Source(source.name.clone())));
    sources
        .all(|source| matches!(source.input, SourceInput::Files(_) | SourceInput::Delta(_) | SourceInput::Iceberg(_)))
}

fn failed_value(message: &str) -> Option<&str> {
    [("cannot cast string '", "' to "), ("cannot read '", "' as ")].into_iter().find_map(|(before, after)| {
        let (_, rest) = message.split_once(before)?;
        rest.rsplit_once(after).map(|(value, _)| value)
    })
}

/// Columns are matched by name, so that joins and aggregations between the scan and the cast need not run again.
fn candidates(query: &LogicalPlan) -> Result<Vec<Candidate>> {
    let mut scans: Vec<(LogicalPlan, String)> = Vec::new();
    let mut operands: Vec<Expr> = Vec::new();
    query.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            scans.push((node.clone(), new_rows::plain_name(&scan.table_name)));
        }
        node.apply_expressions(|root| {
            root.apply(|expression| {
                operands.extend(cast_operand(expression).cloned().map(unnormalize_col));
                Ok(TreeNodeRecursion::Continue)
            })
        })
    })?;
    let mut found = Vec::new();
    // The search reads rows that the query leaves out. A function with effects must not see them.
    for operand in operands.into_iter().filter(|operand| !operand.is_volatile()) {
        let mut columns: Vec<String> = operand.column_refs().into_iter().map(|column| column.name.clone()).collect();
        columns.sort();
        for (scan, input) in &scans {
            let schema = scan.schema();
            let has_columns = columns.iter().all(|name| schema.has_column_with_unqualified_name(name));
            if columns.is_empty()
                || !has_columns
                || !operand.get_type(schema.as_ref()).is_ok_and(|kind| kind.is_string())
            {
                continue;
            }
            let candidate = Candidate {
                scan: scan.clone(),
                input: input.clone(),
                operand: operand.clone(),
                columns: columns.clone(),
            };
            if !found.contains(&candidate) {
                found.push(candidate);
            }
        }
    }
    Ok(found)
}

fn cast_operand(expression: &Expr) -> Option<&Expr> {
    match expression {
        Expr::Cast(cast) if !cast.field.data_type().is_string() => Some(cast.expr.as_ref()),
        Expr::ScalarFunction(call) if call.name() == "spark_converted" => call.args.first(),
        _ => None,
    }
}

/// Where the candidate has the value, in words; `None` when it has it nowhere.
async fn find_row(
    run: &Run,
    table: &Table,
    candidate: &Candidate,
    keys: &[String],
    value: &str,
) -> Result<Option<String>> {
    let session = run.planning(&Planned::new()).session(local_config(1))?;
    let selected: Vec<Expr> = keys.iter().chain(&candidate.columns).map(|name| ident(name.as_str())).collect();
    let rows = DataFrame::new(session.state(), candidate.scan.clone());
    let rows = rows.filter(candidate.operand.clone().eq(lit(value)))?.select(selected)?.limit(0, Some(1))?;
    let plan = Box::pin(physical_plan(&session, rows.logical_plan())).await?;
    let (label, config) = (table.name.to_string(), session.copied_config());
    let estimated_scan_bytes = estimated_scan_bytes(&plan);
    let query = Query { id: fresh_query_id()?, label, plan, config, estimated_scan_bytes };
    let (progress, _stages) = watch::channel(Vec::new());
    let runner = LocalRunner::new(1, session.runtime_env());
    let batches = runner.run(query, progress).await?;
    let Some(row) = batches.iter().find(|batch| batch.num_rows() > 0) else { return Ok(None) };
    let place = candidate.describe();
    Ok(Some(if keys.is_empty() {
        place
    } else {
        format!("{place}, for example in the row with {}", describe_row(keys, row)?)
    }))
}

/// The columns that identify a row: the keys of the step where the input has them, else its first other column that the query
/// gives out. More people may see an error than the input, so it shows no column that the job leaves behind.
fn row_keys(table: &Table, query: &LogicalPlan, candidate: &Candidate) -> Vec<String> {
    let names = candidate.scan.schema().fields().iter().map(|field| field.name().clone());
    let others: Vec<String> = names.filter(|name| !candidate.columns.contains(name)).collect();
    let is_key = |name: &&String| {
        table.mode.keyed().is_some_and(|keyed| keyed.keys.iter().any(|key| key.eq_ignore_ascii_case(name)))
    };
    let keys: Vec<String> = others.iter().filter(is_key).cloned().collect();
    let is_selected = |name: &String| query.schema().has_column_with_unqualified_name(name);
    if keys.is_empty() { others.into_iter().filter(is_selected).take(1).collect() } else { keys }
}

/// `keys` are the first columns of `row`.
fn describe_row(keys: &[String], row: &RecordBatch) -> Result<String> {
    let mut parts = Vec::new();
    for (name, column) in keys.iter().zip(row.columns()) {
        let value: String = array_value_to_string(column, 0)?.chars().take(MAX_VALUE_LENGTH).collect();
        parts.push(if column.is_null(0) { format!("{name} IS NULL") } else { format!("{name} = '{value}'") });
    }
    Ok(parts.join(" and "))
}

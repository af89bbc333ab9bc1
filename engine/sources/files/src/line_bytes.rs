//! Finds where the lines of a text file are decoded as Latin-1. Pure.
//!
//! Spark's strings may hold any bytes, so programs read such a file with `decode(value, 'ISO-8859-1')`. Arrow's strings are UTF-8, in
//! which its letters are lost. So the function gets the bytes of the file instead:
//!
//! ```text
//! Projection: decode_latin1(value)      Projection: decode_latin1(line_bytes())
//!   TableScan: text files                 TableScan: text files
//! ```
//!
//! [`file_names`](crate::file_names) then replaces the call by a column of the scan. In any other place the function fails for a
//! string that has lost bytes.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, internal_err};
use datafusion::datasource::source_as_provider;
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{ColumnarValue, Expr, LogicalPlan, Volatility, create_udf};
use lake_engine_base::dialect::STREAM_BATCH;

use crate::file_names::calls;
use crate::spark::FileTable;

/// The name of the call. No session has such a function.
pub(crate) const LINE_BYTES: &str = "line_bytes";
const DECODE: &str = "spark_decode_latin1";

/// The step with that call in place of each line that it decodes.
pub(crate) fn mark_lines(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    let input = match &plan {
        LogicalPlan::Projection(step) => step.input.clone(),
        LogicalPlan::Filter(step) => step.input.clone(),
        LogicalPlan::Aggregate(step) => step.input.clone(),
        _ => return Ok(Transformed::no(plan)),
    };
    // The walk to the scan from every step would take quadratic time.
    if !calls(&plan, DECODE)? || !reads_text(&input) {
        return Ok(Transformed::no(plan));
    }
    let names = NamePreserver::new(&plan);
    plan.map_expressions(|expression| {
        let name = names.save(&expression);
        let marked = expression.transform_up(|node| match node {
            Expr::ScalarFunction(decode)
                if decode.name() == DECODE && decode.args.iter().all(|value| is_line(&input, value)) =>
            {
                Ok(Transformed::yes(decode.func.call(vec![call()])))
            }
            other => Ok(Transformed::no(other)),
        })?;
        Ok(marked.update_data(|expression| name.restore(expression)))
    })
}

fn call() -> Expr {
    let unanswered = Arc::new(|_: &[ColumnarValue]| internal_err!("{LINE_BYTES} has not become a column"));
    create_udf(LINE_BYTES, Vec::new(), DataType::BinaryView, Volatility::Volatile, unanswered).call(Vec::new())
}

/// The input of a step that can pass one more column on.
fn input_of(plan: &LogicalPlan) -> Option<&LogicalPlan> {
    match plan {
        LogicalPlan::Extension(shared) if shared.node.name() == "SharedRows" => plan.inputs().pop(),
        LogicalPlan::Projection(_)
        | LogicalPlan::Filter(_)
        | LogicalPlan::Repartition(_)
        | LogicalPlan::Limit(_)
        | LogicalPlan::Sort(_)
        | LogicalPlan::SubqueryAlias(_)
        | LogicalPlan::Window(_) => plan.inputs().pop(),
        _ => None,
    }
}

fn reads_text(plan: &LogicalPlan) -> bool {
    let Some(LogicalPlan::TableScan(scan)) = std::iter::successors(Some(plan), |step| input_of(step)).last() else {
        return false;
    };
    let is_whole = scan.projection.is_none() && scan.filters.is_empty() && scan.fetch.is_none();
    let is_text = source_as_provider(&scan.source)
        .is_ok_and(|rows| rows.downcast_ref::<FileTable>().is_some_and(FileTable::is_text));
    is_whole && is_text && !scan.table_name.table().starts_with(STREAM_BATCH)
}

/// Whether a value is the first column of the scan below `plan`, unchanged.
fn is_line(plan: &LogicalPlan, value: &Expr) -> bool {
    let mut index = column_of(value).and_then(|column| plan.schema().maybe_index_of_column(column));
    for step in std::iter::successors(Some(plan), |step| input_of(step)) {
        if let LogicalPlan::Projection(step) = step {
            index = index.and_then(|at| step.input.schema().maybe_index_of_column(column_of(step.expr.get(at)?)?));
        }
    }
    index == Some(0)
}

fn column_of(value: &Expr) -> Option<&Column> {
    match value {
        Expr::Alias(alias) => column_of(&alias.expr),
        _ => value.try_as_col(),
    }
}

//! Windows over plain text. Pure.
//!
//! A window keeps rows of the past as slices of concatenated batches. A slice or concatenation of a view array holds
//! every buffer that its parts came from, so a window over views would hold, outside the memory pool, all text it has
//! ever seen. The text and bytes that its calls read are therefore plain arrays, which are copied when they are concatenated.
//! Other columns stay views, and `spilling_windows` leads them around DataFusion's operator.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, DFSchema, TableReference};
use datafusion::error::Result;
use datafusion::logical_expr::{Aggregate, Expr, LogicalPlan, Projection, Window, cast};
use datafusion::optimizer::AnalyzerRule;

/// Casts the view columns that windows read to plain ones, and back above them: nothing else of a plan sees another type,
/// so that neither outer references nor schemas elsewhere have to change. Windows that stand on each other are
/// between one pair of casts. A plan that has been through it stays as it is.
#[derive(Debug)]
pub struct PlainText;

impl AnalyzerRule for PlainText {
    fn analyze(&self, plan: LogicalPlan, _: &ConfigOptions) -> Result<LogicalPlan> {
        let rewritten = plan.transform_down_with_subqueries(|node| match node {
            LogicalPlan::Window(window) if reads_views(&window) => over_plain_text(window).map(Transformed::yes),
            other => Ok(Transformed::no(other)),
        })?;
        Ok(rewritten.data)
    }

    fn name(&self) -> &'static str {
        "plain_text"
    }
}

fn reads_views(window: &Window) -> bool {
    let read = read_names(window);
    let mut fields = window.input.schema().fields().iter().filter(|field| read.contains(field.name()));
    fields.any(|field| plain_type(field.data_type()) != *field.data_type())
}

/// Of the columns that its calls read, and those of the windows that it stands on.
fn read_names(window: &Window) -> BTreeSet<String> {
    let is_filtered = |node: &Expr| Ok(matches!(node, Expr::WindowFunction(call) if call.params.filter.is_some()));
    // The operator does not show which columns a `FILTER` reads.
    if window.window_expr.iter().any(|call| call.exists(is_filtered).unwrap_or(true)) {
        return window.input.schema().fields().iter().map(|field| field.name().clone()).collect();
    }
    let own = window.window_expr.iter().flat_map(Expr::column_refs).map(|column| column.name.clone());
    let below =
        if let LogicalPlan::Window(below) = window.input.as_ref() { read_names(below) } else { BTreeSet::new() };
    own.chain(below).collect()
}

pub fn plain_type(kind: &DataType) -> DataType {
    match kind {
        DataType::Utf8View => DataType::Utf8,
        DataType::BinaryView => DataType::Binary,
        other => other.clone(),
    }
}

/// The same rows with the same types.
fn over_plain_text(window: Window) -> Result<LogicalPlan> {
    let types: Vec<DataType> = named(&window.schema).map(|(_, field)| field.data_type().clone()).collect();
    let read = read_names(&window);
    retyped(with_plain_input(window, &read)?, &types)
}

fn with_plain_input(window: Window, read: &BTreeSet<String>) -> Result<LogicalPlan> {
    let input = match Arc::unwrap_or_clone(window.input) {
        LogicalPlan::Window(below) => with_plain_input(below, read)?,
        other => other,
    };
    let kind = |field: &FieldRef| match read.contains(field.name()) {
        true => plain_type(field.data_type()),
        false => field.data_type().clone(),
    };
    let types: Vec<DataType> = named(input.schema()).map(|(_, field)| kind(field)).collect();
    let input = retyped(input, &types)?;
    Ok(LogicalPlan::Window(Window::try_new(window.window_expr, Arc::new(input))?))
}

/// The columns that a query can name. `ROLLUP` has another one until `grouping(…)` is resolved, by a rule after this one.
fn named(schema: &DFSchema) -> impl Iterator<Item = (Option<&TableReference>, &FieldRef)> {
    schema.iter().filter(|(_, field)| field.name() != Aggregate::INTERNAL_GROUPING_ID)
}

/// The plan with these types of columns, one for each that has a name; their qualifiers and names stay.
fn retyped(plan: LogicalPlan, types: &[DataType]) -> Result<LogicalPlan> {
    let are_all = plan.schema().fields().len() == types.len();
    if are_all && named(plan.schema()).map(|(_, field)| field.data_type()).eq(types) {
        return Ok(plan);
    }
    let column = |((table, field), wanted): ((Option<&TableReference>, &FieldRef), &DataType)| {
        let column = Expr::Column(Column::from((table, field)));
        if field.data_type() == wanted {
            return column;
        }
        cast(column, wanted.clone()).alias_qualified(table.cloned(), field.name())
    };
    let columns: Vec<Expr> = named(plan.schema()).zip(types).map(column).collect();
    Ok(LogicalPlan::Projection(Projection::try_new(columns, Arc::new(plan))?))
}

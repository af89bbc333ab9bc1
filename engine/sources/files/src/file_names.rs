//! `input_file_name()` and `_metadata`: the file that a row was read from. Pure.
//!
//! The scan gets one more column, and each step between it and the call passes that column on. It is in no result.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, JoinType, plan_err};
use datafusion::datasource::empty::EmptyTable;
use datafusion::datasource::{MemTable, TableType, provider_as_source, source_as_provider};
use datafusion::error::Result;
use datafusion::functions_table::generate_series::GenerateSeriesTable;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{
    ColumnarValue, Expr, LogicalPlan, LogicalPlanBuilder, Projection, TableScan, Union, Volatility, create_udf, lit,
};
use datafusion::optimizer::AnalyzerRule;
use datafusion::prelude::SessionContext;
pub use lake_engine_base::dialect::FILE_METADATA;
use lake_engine_base::dialect::{self, FILE_NAME};

use super::line_bytes::{LINE_BYTES, mark_lines};
use super::provider::FilesProvider;
use super::spark::{FileTable, metadata_type};

/// What a query asks about the file of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Question {
    Name,
    Metadata,
    LineBytes,
}

/// Makes the scan of a whole table anew, with this column about each row's file; `None` for a table that it does not know.
pub type TableFiles = fn(&TableScan, &Field) -> Result<Option<LogicalPlan>>;

#[derive(Debug, Clone, Copy)]
struct FileCall {
    question: Question,
    tables: TableFiles,
}

impl FileCall {
    fn function(self) -> &'static str {
        match self.question {
            Question::Name => FILE_NAME,
            Question::Metadata => FILE_METADATA,
            Question::LineBytes => LINE_BYTES,
        }
    }

    fn column(self) -> String {
        format!("__{}", self.function())
    }
}

/// The session, whose queries can call the function if their SQL is Spark's.
pub fn with_file_names(session: SessionContext) -> SessionContext {
    with_table_files(session, |_, _| Ok(None))
}

/// The same for a session that knows the files of tables, too.
pub fn with_table_files(session: SessionContext, tables: TableFiles) -> SessionContext {
    let is_spark = dialect::is_spoken(&session.state_ref().read());
    if is_spark {
        session.add_analyzer_rule(Arc::new(FileNames(tables)));
        let unanswered = Arc::new(|_: &[ColumnarValue]| refused::<ColumnarValue>());
        session.register_udf(create_udf(FILE_METADATA, Vec::new(), metadata_type(), Volatility::Volatile, unanswered));
    }
    session
}

#[derive(Debug)]
struct FileNames(TableFiles);

impl AnalyzerRule for FileNames {
    /// By this name a session is known to have the function.
    fn name(&self) -> &str {
        FILE_NAME
    }

    fn analyze(&self, plan: LogicalPlan, _: &ConfigOptions) -> Result<LogicalPlan> {
        let [bytes, name, metadata] = [Question::LineBytes, Question::Name, Question::Metadata]
            .map(|question| FileCall { question, tables: self.0 });
        let read_bytes = |step| match mark_lines(step)? {
            marked if marked.transformed => answered(marked.data, bytes),
            unchanged => Ok(unchanged),
        };
        let plan = plan.transform_up_with_subqueries(read_bytes)?.data;
        let plan = plan.transform_up_with_subqueries(|step| answered(step, name))?.data;
        Ok(plan.transform_up_with_subqueries(|step| answered(step, metadata))?.data)
    }
}

/// A step that reads the column in place of its calls. It gives the columns that it gave.
fn answered(plan: LogicalPlan, call: FileCall) -> Result<Transformed<LogicalPlan>> {
    if !calls(&plan, call.function())? {
        return Ok(Transformed::no(plan));
    }
    if plan.inputs().len() != 1 {
        return refused();
    }
    let (columns, names) = (all_columns(&plan), NamePreserver::new(&plan));
    let plan = over_names(plan, call)?;
    let Some(column) = plan.inputs().into_iter().find_map(|input| name_in(input, call)) else { return refused() };
    let plan = plan.map_expressions(|expression| {
        let name = names.save(&expression);
        let replaced = expression.transform_up(|node| {
            Ok(if is_call(&node, call.function()) { Transformed::yes(column.clone()) } else { Transformed::no(node) })
        })?;
        Ok(replaced.update_data(|expression| name.restore(expression)))
    })?;
    let plan = plan.data.recompute_schema()?;
    Ok(Transformed::yes(if plan.schema().fields().len() == columns.len() { plan } else { selected(columns, plan)? }))
}

/// The same rows with the column.
fn with_name(plan: LogicalPlan, call: FileCall) -> Result<LogicalPlan> {
    // A call further down has brought it this far.
    if name_in(&plan, call).is_some() {
        return Ok(plan);
    }
    match plan {
        LogicalPlan::TableScan(scan) => scanned(scan, call),
        LogicalPlan::Values(_) | LogicalPlan::EmptyRelation(_) => without_file(plan, call),
        LogicalPlan::Projection(Projection { mut expr, input, .. }) => {
            let input = with_name(Arc::unwrap_or_clone(input), call)?;
            expr.extend(name_in(&input, call));
            selected(expr, input)
        }
        LogicalPlan::Union(union) => {
            let inputs =
                union.inputs.into_iter().map(|input| with_name(Arc::unwrap_or_clone(input), call).map(Arc::new));
            Ok(LogicalPlan::Union(Union::try_new_with_loose_types(inputs.collect::<Result<Vec<_>>>()?)?))
        }
        // With one more column, these are no longer the rows that the other uses of a CTE or DataFrame read.
        LogicalPlan::Extension(shared) if shared.node.name() == "SharedRows" => {
            shared.node.inputs().pop().map_or_else(refused, |input| with_name(input.clone(), call))
        }
        // Subqueries have become such joins.
        LogicalPlan::Join(mut join)
            if matches!(
                join.join_type,
                JoinType::Left | JoinType::LeftSemi | JoinType::LeftAnti | JoinType::LeftMark
            ) =>
        {
            join.left = Arc::new(with_name(Arc::unwrap_or_clone(join.left), call)?);
            LogicalPlan::Join(join).recompute_schema()
        }
        LogicalPlan::Filter(_)
        | LogicalPlan::Repartition(_)
        | LogicalPlan::Limit(_)
        | LogicalPlan::Sort(_)
        | LogicalPlan::SubqueryAlias(_)
        | LogicalPlan::Unnest(_)
        | LogicalPlan::Window(_) => over_names(plan, call)?.recompute_schema(),
        _ => refused(),
    }
}

/// A step whose input has the column. Its own schema is still the old one.
fn over_names(plan: LogicalPlan, call: FileCall) -> Result<LogicalPlan> {
    Ok(plan.map_children(|input| with_name(input, call).map(Transformed::yes))?.data)
}

fn scanned(scan: TableScan, call: FileCall) -> Result<LogicalPlan> {
    let Ok(rows) = source_as_provider(&scan.source) else { return refused() };
    if scan.table_name.table().starts_with(dialect::STREAM_BATCH) {
        return refused();
    }
    let is_whole = scan.projection.is_none() && scan.filters.is_empty() && scan.fetch.is_none();
    let kind = match call.question {
        Question::Name => DataType::Utf8,
        Question::Metadata => metadata_type(),
        Question::LineBytes => DataType::BinaryView,
    };
    let column = Field::new(call.column(), kind, true);
    if is_whole && let Some(plan) = (call.tables)(&scan, &column)? {
        return Ok(plan);
    }
    // An empty table stands for a source in a dry run, and for one without new files. A temporary one has cached rows.
    let is_in_memory = rows.is::<EmptyTable>() || rows.is::<MemTable>() || rows.is::<GenerateSeriesTable>();
    if is_in_memory || rows.table_type() == TableType::Temporary {
        return without_file(LogicalPlan::TableScan(scan), call);
    }
    if let Some(files) = rows.downcast_ref::<FileTable>().filter(|_| is_whole) {
        let files = files.with_file_column(column);
        return LogicalPlanBuilder::scan(scan.table_name, provider_as_source(Arc::new(files)), None)?.build();
    }
    match rows.downcast_ref::<FilesProvider>().and_then(|files| files.with_file_name(&call.column())) {
        Some(files) if is_whole && call.question == Question::Name => {
            LogicalPlanBuilder::scan(scan.table_name, provider_as_source(Arc::new(files)), None)?.build()
        }
        _ => refused(),
    }
}

/// Rows that come from no file have an empty name, as in Spark.
fn without_file(plan: LogicalPlan, call: FileCall) -> Result<LogicalPlan> {
    if call.question == Question::Metadata {
        return refused();
    }
    let mut columns = all_columns(&plan);
    columns.push(lit("").alias(call.column()));
    selected(columns, plan)
}

/// Whether the step itself calls the function.
pub(crate) fn calls(plan: &LogicalPlan, function: &str) -> Result<bool> {
    let mut has_call = false;
    plan.apply_expressions(|expression| {
        has_call |= expression.exists(|node| Ok(is_call(node, function)))?;
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(has_call)
}

fn is_call(expression: &Expr, function: &str) -> bool {
    matches!(expression, Expr::ScalarFunction(call) if call.name() == function)
}

fn name_in(plan: &LogicalPlan, call: FileCall) -> Option<Expr> {
    let column = call.column();
    let found = plan.schema().iter().find(|(_, field)| *field.name() == column);
    found.map(|(table, _)| Expr::Column(Column::new(table.cloned(), &column)))
}

fn all_columns(plan: &LogicalPlan) -> Vec<Expr> {
    plan.schema().columns().into_iter().map(Expr::Column).collect()
}

fn selected(columns: Vec<Expr>, input: LogicalPlan) -> Result<LogicalPlan> {
    Projection::try_new(columns, Arc::new(input)).map(LogicalPlan::Projection)
}

fn refused<T>() -> Result<T> {
    plan_err!(
        "input_file_name() and _metadata know only rows that come straight from a source of files: make a column where the \
         files are read, before a join, a group, a view of tables or foreachBatch()"
    )
}

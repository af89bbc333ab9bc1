//! `input_file_name()` and `_metadata` for the rows of a Delta table, and of a view over files. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field};
use datafusion::datasource::{provider_as_source, source_as_provider};
use datafusion::error::Result;
use datafusion::execution::FunctionRegistry as _;
use datafusion::functions::core::expr_fn::named_struct;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, TableScan, cast, ident, lit};
use lake_engine_base::dialect::{FILE_METADATA, FILE_NAME};
use lake_engine_delta::DeltaTableProvider;
use lake_engine_delta::scan::file_columns::{MODIFIED, NAME, PATH, SIZE, URL};
use lake_engine_operators::python;
use lake_engine_session::planning::view::PlannedView;

use crate::warehouse::cached_rows::CachedTable;

/// The scan of a whole table with one more column: `_metadata` if it is a struct, or else the URL. `None` for other scans.
pub(crate) fn scan_with_file(scan: &TableScan, column: &Field) -> Result<Option<LogicalPlan>> {
    let rows = source_as_provider(&scan.source)?;
    let rows = rows.downcast_ref::<CachedTable>().and_then(|cached| cached.file_scan.clone()).unwrap_or(rows);
    let mut columns: Vec<Expr> = scan.projected_schema.columns().into_iter().map(Expr::Column).collect();
    // The rows of a Python function come from no file.
    if python::is_table(rows.as_ref()) && !column.data_type().is_nested() {
        columns.push(lit("").alias(column.name()));
        return LogicalPlanBuilder::from(LogicalPlan::TableScan(scan.clone())).project(columns)?.build().map(Some);
    }
    // The names of files have partition values, which a view over stored tables may hide.
    if let Some(view) =
        rows.downcast_ref::<PlannedView>().filter(|view| view.inputs.is_empty() && view.comparable.is_none())
    {
        let function = view.context.udf(if column.data_type().is_nested() { FILE_METADATA } else { FILE_NAME })?;
        let own = view.plan.schema().columns().into_iter().map(Expr::Column);
        let plan = LogicalPlanBuilder::from(view.plan.clone())
            .project(own.chain([function.call(Vec::new()).alias(column.name())]))?;
        let wider = PlannedView::new(&view.name, view.language, view.context.clone(), plan.build()?)?.nullable();
        let source = provider_as_source(Arc::new(PlannedView { has_time: view.has_time, ..wider }));
        return LogicalPlanBuilder::scan(scan.table_name.clone(), source, None)?.build().map(Some);
    }
    let source = match rows.downcast_ref::<DeltaTableProvider>().and_then(DeltaTableProvider::table) {
        Some(table) => provider_as_source(Arc::new(DeltaTableProvider::with_file_columns(table)?)),
        // The query asks for both.
        None if scan.projected_schema.has_column_with_unqualified_name(URL) => scan.source.clone(),
        None => return Ok(None),
    };
    let value = match column.data_type() {
        DataType::Struct(fields) => {
            named_struct(fields.iter().flat_map(|field| [lit(field.name().as_str()), metadata(field)]).collect())
        }
        kind => cast(ident(URL), kind.clone()),
    };
    columns.push(value.alias(column.name()));
    LogicalPlanBuilder::scan(scan.table_name.clone(), source, None)?.project(columns)?.build().map(Some)
}

/// A field of `_metadata`. The block is the whole file.
fn metadata(field: &Field) -> Expr {
    let value = match field.name().as_str() {
        "file_path" => ident(PATH),
        "file_name" => ident(NAME),
        "file_size" | "file_block_length" => ident(SIZE),
        "file_modification_time" => ident(MODIFIED),
        _ => lit(0_i64),
    };
    cast(value, field.data_type().clone())
}

//! Finds the metadata of the columns that a query takes unchanged from Delta tables and views. Pure.
//!
//! Scans carry no metadata, because DataFusion compares it between the sides of a union and between its plans.

use std::sync::Arc;

use arrow::datatypes::{FieldRef, Schema, SchemaRef};
use datafusion::common::tree_node::TreeNode;
use datafusion::datasource::source_as_provider;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::StreamExt as _;
use lake_engine_base::batches::shaped;
use lake_engine_base::field_metadata::replace_own;
use lake_engine_delta::scan::column_origin::column_origin;
use lake_engine_delta::{COLUMN_METADATA, DeltaTableProvider};
use lake_engine_sql::interval_units::{Units, qualified_type_name};

use super::view::PlannedView;

/// The `columns` of `plan` with their metadata: what is `given` by position, their own, or else that of their tables.
pub(crate) fn annotated(columns: &Schema, plan: &LogicalPlan, given: &[Option<String>]) -> SchemaRef {
    let has_metadata =
        |node: &LogicalPlan| node.schema().fields().iter().any(|field| scanned(node, field.name()).is_some());
    let is_worth_tracing = plan.exists(|node| Ok(has_metadata(node))).unwrap_or(false);
    let mut fields: Vec<FieldRef> = columns.fields().iter().cloned().collect();
    for (index, field) in fields.iter_mut().enumerate() {
        let own = given.get(index).cloned().flatten().or_else(|| field.metadata().get(COLUMN_METADATA).cloned());
        let may_inherit = is_worth_tracing && (own.is_none() || field.data_type().is_nested());
        let inherited = may_inherit.then(|| trace(plan, index)).flatten();
        if let Some(json) = own.map(|own| replace_own(inherited.as_deref(), &own)).or(inherited) {
            Arc::make_mut(field).metadata_mut().insert(COLUMN_METADATA.to_owned(), json);
        }
    }
    Arc::new(Schema::new_with_metadata(fields, columns.metadata().clone()))
}

/// Gives intervals the fields, and times the precision, that `declared` has. The optimizer does not keep them.
pub(crate) fn with_declared_types(rows: SendableRecordBatchStream, declared: &Schema) -> SendableRecordBatchStream {
    let mut fields: Vec<FieldRef> = rows.schema().fields().to_vec();
    for (field, wanted) in fields.iter_mut().zip(declared.fields()) {
        let differs = qualified_type_name(field) != qualified_type_name(wanted)
            || Units::within_field(field) != Units::within_field(wanted);
        if differs && field.data_type() == wanted.data_type() {
            Arc::make_mut(field).set_metadata(wanted.metadata().clone());
        }
    }
    let columns = Arc::new(Schema::new_with_metadata(fields, rows.schema().metadata().clone()));
    if columns == rows.schema() {
        return rows;
    }
    let schema = columns.clone();
    let batches = rows.map(move |batch| batch.and_then(|batch| Ok(shaped(&batch, &columns)?)));
    Box::pin(RecordBatchStreamAdapter::new(schema, batches))
}

fn trace(plan: &LogicalPlan, index: usize) -> Option<String> {
    column_origin(plan, index).and_then(|(scan, column)| scanned(scan, column))
}

/// The metadata of a column that this node scans.
fn scanned(node: &LogicalPlan, column: &str) -> Option<String> {
    let LogicalPlan::TableScan(scan) = node else { return None };
    let rows = source_as_provider(&scan.source).ok()?;
    let Some(view) = rows.downcast_ref::<PlannedView>() else {
        return rows.downcast_ref::<DeltaTableProvider>()?.table()?.column_metadata(column);
    };
    let (_, field) = view.declared.as_ref()?.column_with_name(column)?;
    let inherited = || trace(&view.plan, view.plan.schema().index_of_column_by_name(None, column)?);
    field.metadata().get(COLUMN_METADATA).cloned().or_else(inherited)
}

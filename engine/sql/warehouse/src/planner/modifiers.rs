//! What new columns do to later values, where their type in Delta Lake does not say it. Pure.
//!
//! A `timestamp(p)` rounds. A computed `numeric` is stored with the scale of its values, which keeps queries fast. PostgreSQL would
//! take any later value, so such a column refuses those that it would round.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use datafusion::datasource::source_as_provider;
use datafusion::logical_expr::{Expr, LogicalPlan};
use lake_engine_delta::DeltaTableProvider;
use lake_engine_delta::scan::column_origin::{ColumnSource, column_source};
use lake_engine_pg_functions::{Conversion, PG_MODIFIER, UNCONSTRAINED_NUMERIC, cast_modifier, column_modifier};
use lake_job::Language;
use lake_pg_values::Modifier;

use super::view::PlannedView;

/// The `columns` of a new table with their modifiers. `plan` gives its first rows.
pub(crate) fn with_modifiers(columns: SchemaRef, plan: &LogicalPlan, language: Language) -> SchemaRef {
    if language != Language::Postgres {
        return columns;
    }
    let mut fields = columns.fields().to_vec();
    for (index, field) in fields.iter_mut().enumerate() {
        if let Some(modifier) = query_modifier(field, plan, index) {
            let encoded = Conversion::from(Some(modifier)).encode();
            Arc::make_mut(field).metadata_mut().insert(PG_MODIFIER.to_owned(), encoded);
        }
    }
    Arc::new(Schema::new_with_metadata(fields, columns.metadata().clone()))
}

fn query_modifier(field: &Field, plan: &LogicalPlan, index: usize) -> Option<Modifier> {
    let computed = match field.data_type() {
        DataType::Timestamp(..) => None,
        own @ DataType::Decimal128(_, scale) if *own != UNCONSTRAINED_NUMERIC => {
            Some(Modifier::MaxScale(u32::try_from(*scale).ok()?))
        }
        _ => return None,
    };
    match column_source(plan, index) {
        Some(ColumnSource::Scan(LogicalPlan::TableScan(scan), name)) => {
            let rows = source_as_provider(&scan.source).ok()?;
            if let Some(view) = rows.downcast_ref::<PlannedView>() {
                return query_modifier(field, &view.plan, view.plan.schema().index_of_column_by_name(None, name)?);
            }
            column_modifier(rows.downcast_ref::<DeltaTableProvider>()?.logical_schema().field_with_name(name).ok()?)
        }
        // A constant has a decimal type only if it was cast to one.
        Some(ColumnSource::Computed(Expr::Literal(..))) => None,
        Some(ColumnSource::Computed(value)) => match cast_modifier(value) {
            Some(Modifier::Numeric { .. }) => None,
            written => written.or(computed),
        },
        _ => computed,
    }
}

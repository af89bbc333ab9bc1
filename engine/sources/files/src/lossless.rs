//! Refuses a Parquet column whose values would change when they are cast to the type that another file has given it. Pure.
//!
//! As in Spark, only a query fails that reads the column from such a file.

use std::sync::Arc;

use arrow::datatypes::{DataType, SchemaRef};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_expr_adapter::{
    DefaultPhysicalExprAdapterFactory, PhysicalExprAdapter, PhysicalExprAdapterFactory,
};
use lake_engine_base::EngineError;
use lake_engine_base::sql_type::sql_type;

use crate::exact_numbers::{checked, may_round};
use crate::schema::readable;
use crate::union::widened;

/// Where the types of a scan come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TypeOrigin {
    /// No user has asked for a cast to them.
    OtherFiles,
    /// The user has asked for the cast, so only a rounded number is refused.
    Declared,
}

#[derive(Debug)]
pub(crate) struct LosslessAdapterFactory {
    pub(crate) origin: TypeOrigin,
    pub(crate) file_name: String,
}

impl PhysicalExprAdapterFactory for LosslessAdapterFactory {
    fn create(&self, table: SchemaRef, file: SchemaRef) -> Result<Arc<dyn PhysicalExprAdapter>> {
        let inner = DefaultPhysicalExprAdapterFactory.create(table.clone(), file.clone())?;
        Ok(Arc::new(LosslessAdapter { inner, table, file, origin: self.origin, file_name: self.file_name.clone() }))
    }
}

#[derive(Debug)]
struct LosslessAdapter {
    inner: Arc<dyn PhysicalExprAdapter>,
    table: SchemaRef,
    file: SchemaRef,
    origin: TypeOrigin,
    file_name: String,
}

impl PhysicalExprAdapter for LosslessAdapter {
    fn rewrite(&self, expression: Arc<dyn PhysicalExpr>) -> Result<Arc<dyn PhysicalExpr>> {
        for column in collect_columns(&expression) {
            let type_in = |schema: &SchemaRef| Some(readable(schema.fields().find(column.name())?.1.data_type()));
            if let Some((stored, wanted)) = type_in(&self.file).zip(type_in(&self.table))
                && self.origin == TypeOrigin::OtherFiles
                && !is_lossless(&stored, &wanted)
            {
                let message = format!(
                    "[PARQUET_COLUMN_DATA_TYPE_MISMATCH] column '{}' is {} in '{}', and {} in the first file: set mergeSchema, or \
                     declare a type that holds both",
                    column.name(),
                    sql_type(&stored),
                    self.file_name,
                    sql_type(&wanted)
                );
                return Err(EngineError::invalid("schema-conflict", message).into());
            }
        }
        let adapted = self.inner.rewrite(expression)?.transform_up(|node| {
            let column = node.downcast_ref::<Column>();
            let fields = column
                .and_then(|column| self.file.fields().find(column.name()).zip(self.table.fields().find(column.name())));
            Ok(match fields {
                Some(((_, stored), (_, wanted))) if may_round(stored.data_type(), wanted.data_type()) => {
                    Transformed::yes(checked(node, stored, wanted.data_type(), &self.file_name))
                }
                _ => Transformed::no(node),
            })
        });
        adapted.data()
    }
}

/// A cast that fails for each value that it cannot keep, as from `bigint` to `int`, loses none.
fn is_lossless(stored: &DataType, wanted: &DataType) -> bool {
    use DataType::{Binary, BinaryView, Decimal128, List, Map, Struct, Timestamp, Utf8, Utf8View};
    match (stored, wanted) {
        (List(stored), List(wanted)) => is_lossless(stored.data_type(), wanted.data_type()),
        (Map(stored, _), Map(wanted, _)) => match (stored.data_type(), wanted.data_type()) {
            (Struct(stored), Struct(wanted)) => {
                stored.iter().zip(wanted).all(|(a, b)| is_lossless(a.data_type(), b.data_type()))
            }
            _ => false,
        },
        (Struct(stored), Struct(wanted)) => stored.iter().all(|field| {
            let same = wanted.iter().find(|other| other.name().eq_ignore_ascii_case(field.name()));
            same.is_none_or(|other| is_lossless(field.data_type(), other.data_type()))
        }),
        (_, Utf8 | Utf8View)
        | (Utf8 | Utf8View | Binary | BinaryView, Binary | BinaryView)
        | (Timestamp(..), Timestamp(..)) => true,
        (DataType::Int8 | DataType::Int16, DataType::Float32) => true,
        (Decimal128(_, stored), Decimal128(_, wanted)) => stored <= wanted,
        _ if stored.is_integer() && (wanted.is_integer() || matches!(wanted, Decimal128(..))) => true,
        _ => widened(stored, wanted).is_some_and(|both| both.equals_datatype(wanted)),
    }
}

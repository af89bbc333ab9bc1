//! Columns of variants in plain Parquet files, which are read as structs and then decoded. Pure.

use std::sync::Arc;

use arrow::array::{Array, AsArray, RecordBatch, StructArray};
use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, SchemaRef};
use arrow::error::ArrowError;
use lake_engine_base::nested::{contains_type, replace_types, replace_values};
use lake_engine_base::variant::{decode, from_json, variant_type};
use lake_engine_base::{EngineError, ErrorCode, Result};

use super::rows;
use crate::schema::column_of;

/// Has the parts of a shredded variant that are columns of their own.
const SHREDDED: &str = "typed_value";

/// Whether a struct of a file may be a variant.
pub(super) fn is_encoded(parts: &Fields) -> bool {
    let is_binary = |name: &str| parts.find(name).is_some_and(|(_, part)| *part.data_type() == DataType::Binary);
    is_binary("metadata") && parts.iter().all(|part| ["metadata", "value", SHREDDED].contains(&part.name().as_str()))
}

/// A variant as any file may have it. Those of release 0.2.0 have its JSON.
fn stored_type() -> DataType {
    let parts = [("value", DataType::Binary), ("metadata", DataType::Binary), ("json", DataType::Utf8)];
    DataType::Struct(parts.into_iter().map(|(name, kind)| Field::new(name, kind, true)).collect())
}

/// The columns as files have them; `None` when they have no variants.
pub(super) fn stored_columns(columns: &Schema) -> Option<SchemaRef> {
    let stored = |field: &FieldRef| {
        field
            .as_ref()
            .clone()
            .with_data_type(replace_types(field.data_type(), &|kind| (*kind == variant_type()).then(stored_type)))
    };
    let fields: Fields = columns.fields().iter().map(stored).collect();
    (fields != *columns.fields()).then(|| Arc::new(Schema::new(fields)))
}

/// Rows with the [`stored_columns`] of `output`, as those.
pub(super) fn decoded(batch: &RecordBatch, output: &SchemaRef) -> Result<RecordBatch> {
    let mut columns = batch.columns().to_vec();
    for (values, field) in
        columns.iter_mut().zip(output.fields()).filter(|(values, field)| values.data_type() != field.data_type())
    {
        *values = replace_values(values, &|part| {
            let Some(parts) = part.as_struct_opt().filter(|_| *part.data_type() == stored_type()) else {
                return Ok(None);
            };
            let json = parts.column(2).as_string::<i32>();
            Ok(Some(if json.null_count() < json.len() {
                from_json(json.clone())?
            } else {
                decode(&without_json(parts)?, field.name())?
            }))
        })?;
    }
    rows::batch(output, columns, batch.num_rows())
}

fn without_json(parts: &StructArray) -> Result<StructArray, ArrowError> {
    let (fields, columns) =
        (parts.fields().iter().take(2).cloned().collect(), parts.columns().iter().take(2).cloned().collect());
    StructArray::try_new(fields, columns, parts.nulls().cloned())
}

/// Refuses a file that has shredded what is a variant among the `columns`. Its values would be read in part.
pub(super) fn check_unshredded(columns: &Schema, file: &Schema, file_name: &str) -> Result<()> {
    let is_shredded = |kind: &DataType| matches!(kind, DataType::Struct(parts) if is_encoded(parts) && parts.find(SHREDDED).is_some());
    for field in
        columns.fields().iter().filter(|field| contains_type(field.data_type(), &|kind| *kind == variant_type()))
    {
        if column_of(file, field.name()).is_some_and(|index| contains_type(file.field(index).data_type(), &is_shredded))
        {
            let message = format!(
                "the variants of column '{}' are shredded in '{file_name}': declare a schema without it, or write the file with \
                 spark.sql.variant.writeShredding.enabled = false",
                field.name()
            );
            return Err(EngineError::invalid(ErrorCode::FileType, message));
        }
    }
    Ok(())
}

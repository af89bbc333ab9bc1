//! Replaces types and values at any depth of structs, lists and maps. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, ListArray, MapArray, RecordBatch, RecordBatchOptions, StructArray};
use arrow::datatypes::{DataType, FieldRef, Fields, Schema};
use datafusion::error::Result;

/// Gives other values for those that it is about, and `None` for all others.
pub type Replace<'a> = &'a dyn Fn(&ArrayRef) -> Result<Option<ArrayRef>>;

/// The type with the outermost parts replaced for which `replace` has an answer.
pub fn replace_types(data_type: &DataType, replace: &dyn Fn(&DataType) -> Option<DataType>) -> DataType {
    let child = |field: &FieldRef| with_type(field, &replace_types(field.data_type(), replace));
    replace(data_type).unwrap_or_else(|| match data_type {
        DataType::Struct(fields) => DataType::Struct(fields.iter().map(child).collect()),
        DataType::List(item) => DataType::List(child(item)),
        DataType::Map(entries, is_sorted) => DataType::Map(child(entries), *is_sorted),
        other => other.clone(),
    })
}

/// Whether the type, or any part of it, is wanted.
pub fn contains_type(data_type: &DataType, is_wanted: &dyn Fn(&DataType) -> bool) -> bool {
    is_wanted(data_type)
        || match data_type {
            DataType::Struct(fields) => fields.iter().any(|field| contains_type(field.data_type(), is_wanted)),
            DataType::List(child) | DataType::LargeList(child) | DataType::Map(child, _) => {
                contains_type(child.data_type(), is_wanted)
            }
            _ => false,
        }
}

/// The values with the outermost parts replaced for which `replace` has an answer.
///
/// # Errors
/// Those of `replace`.
pub fn replace_values(values: &ArrayRef, replace: Replace<'_>) -> Result<ArrayRef> {
    if let Some(replaced) = replace(values)? {
        return Ok(replaced);
    }
    let nulls = values.nulls().cloned();
    Ok(match values.data_type() {
        DataType::Struct(fields) => {
            let (fields, columns) = replace_columns(fields, values.as_struct().columns(), replace)?;
            Arc::new(StructArray::try_new_with_length(fields, columns, nulls, values.len())?)
        }
        DataType::List(item) => {
            let list = values.as_list::<i32>();
            let items = replace_values(list.values(), replace)?;
            Arc::new(ListArray::try_new(with_type(item, items.data_type()), list.offsets().clone(), items, nulls)?)
        }
        DataType::Map(field, is_sorted) => {
            let map = values.as_map();
            let (fields, sides) = replace_columns(map.entries().fields(), map.entries().columns(), replace)?;
            let entries = StructArray::try_new(fields, sides, None)?;
            Arc::new(MapArray::try_new(
                with_type(field, entries.data_type()),
                map.offsets().clone(),
                entries,
                nulls,
                *is_sorted,
            )?)
        }
        _ => values.clone(),
    })
}

/// As [`replace_values`], for each column.
///
/// # Errors
/// Those of `replace`.
pub fn replace_in_batch(batch: &RecordBatch, replace: Replace<'_>) -> Result<RecordBatch> {
    let (fields, columns) = replace_columns(batch.schema_ref().fields(), batch.columns(), replace)?;
    let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
    Ok(RecordBatch::try_new_with_options(Arc::new(Schema::new(fields)), columns, &options)?)
}

fn replace_columns(fields: &Fields, columns: &[ArrayRef], replace: Replace<'_>) -> Result<(Fields, Vec<ArrayRef>)> {
    let columns = columns.iter().map(|column| replace_values(column, replace)).collect::<Result<Vec<_>>>()?;
    Ok((fields.iter().zip(&columns).map(|(field, column)| with_type(field, column.data_type())).collect(), columns))
}

fn with_type(field: &FieldRef, data_type: &DataType) -> FieldRef {
    Arc::new(field.as_ref().clone().with_data_type(data_type.clone()))
}

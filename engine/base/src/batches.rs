//! Batches of rows in other types, such as those of Spark, and as the bytes that clients of Arrow read. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, RecordBatchOptions};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, SchemaRef, TimeUnit};
use arrow::error::ArrowError;
use arrow::ipc::writer::StreamWriter;
use bytes::Bytes;
pub use lake_kernels::views::{compact, split};

/// The same rows in columns of these names and types.
///
/// # Errors
/// When there are more or fewer columns, or a value does not fit.
pub fn shaped(batch: &RecordBatch, columns: &SchemaRef) -> Result<RecordBatch, ArrowError> {
    let (found, expected) = (batch.num_columns(), columns.fields().len());
    if found != expected {
        return Err(ArrowError::SchemaError(format!("expected {expected} columns, found {found}")));
    }
    let column = |(column, field): (&ArrayRef, &FieldRef)| {
        if column.data_type() == field.data_type() { Ok(column.clone()) } else { cast(column, field.data_type()) }
    };
    let arrays = batch.columns().iter().zip(columns.fields()).map(column).collect::<Result<Vec<_>, _>>()?;
    let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
    RecordBatch::try_new_with_options(columns.clone(), arrays, &options)
}

/// The same rows with texts as the keys of all maps, because JSON has no others.
///
/// # Errors
/// When a key has no text.
pub fn with_text_keys(batch: &RecordBatch) -> Result<RecordBatch, ArrowError> {
    let fields: Fields = batch.schema_ref().fields().iter().map(keyed_by_texts).collect();
    shaped(batch, &Arc::new(Schema::new(fields)))
}

fn keyed_by_texts(field: &FieldRef) -> FieldRef {
    let typed = |field: &Field, kind: DataType| Arc::new(field.clone().with_data_type(kind));
    let kind = match field.data_type() {
        DataType::List(item) => DataType::List(keyed_by_texts(item)),
        DataType::LargeList(item) => DataType::LargeList(keyed_by_texts(item)),
        DataType::Struct(members) => DataType::Struct(members.iter().map(keyed_by_texts).collect()),
        DataType::Map(entries, is_sorted) => {
            let DataType::Struct(pair) = entries.data_type() else { return field.clone() };
            let [key, value] = pair.as_ref() else { return field.clone() };
            let pair = Fields::from(vec![typed(key, DataType::Utf8), keyed_by_texts(value)]);
            DataType::Map(typed(entries, DataType::Struct(pair)), *is_sorted)
        }
        _ => return field.clone(),
    };
    typed(field, kind)
}

/// All of them as one stream.
///
/// # Errors
/// When they cannot be written.
pub fn stream(columns: &Schema, batches: &[RecordBatch]) -> Result<Bytes, ArrowError> {
    let mut writer = StreamWriter::try_new(Vec::new(), columns)?;
    for batch in batches {
        writer.write(batch)?;
    }
    Ok(writer.into_inner()?.into())
}

/// A stream begins with a mark and the length of its schema, for which the reader makes room before it reads.
pub fn begins_well(bytes: &[u8]) -> bool {
    let length = bytes.strip_prefix(&[0xff; 4]).and_then(|rest| rest.first_chunk::<4>());
    let length = length.and_then(|length| usize::try_from(i32::from_le_bytes(*length)).ok());
    length.is_some_and(|length| length <= bytes.len())
}

/// What Spark has as the type of a column: others become the one that holds all their values.
pub fn plain(kind: &DataType) -> DataType {
    match kind {
        DataType::Timestamp(_, zone) => DataType::Timestamp(TimeUnit::Microsecond, zone.clone()),
        DataType::Duration(_) => DataType::Duration(TimeUnit::Microsecond),
        DataType::Dictionary(_, value) => plain(value),
        DataType::RunEndEncoded(_, values) => plain(values.data_type()),
        DataType::List(item)
        | DataType::LargeList(item)
        | DataType::ListView(item)
        | DataType::LargeListView(item)
        | DataType::FixedSizeList(item, _) => DataType::List(plain_field(item)),
        DataType::Struct(fields) => DataType::Struct(fields.iter().map(plain_field).collect()),
        DataType::Map(entries, is_sorted) => DataType::Map(plain_field(entries), *is_sorted),
        other => plain_value(other),
    }
}

/// Texts, bytes, numbers and dates in the types that Spark and Delta Lake have for them. Other types stay, because results,
/// files and tables each have their own rules for times and nested values.
pub fn plain_value(kind: &DataType) -> DataType {
    match kind {
        DataType::LargeUtf8 | DataType::Utf8View => DataType::Utf8,
        DataType::LargeBinary | DataType::BinaryView | DataType::FixedSizeBinary(_) => DataType::Binary,
        DataType::UInt8 => DataType::Int16,
        DataType::UInt16 => DataType::Int32,
        DataType::UInt32 => DataType::Int64,
        DataType::UInt64 => DataType::Decimal128(20, 0),
        DataType::Float16 => DataType::Float32,
        DataType::Date64 => DataType::Date32,
        DataType::Decimal32(precision, scale) | DataType::Decimal64(precision, scale) => {
            DataType::Decimal128(*precision, *scale)
        }
        other => other.clone(),
    }
}

fn plain_field(field: &FieldRef) -> FieldRef {
    Arc::new(Field::new(field.name(), plain(field.data_type()), field.is_nullable()))
}

/// The columns with the types that Spark has for them.
pub fn plain_columns(columns: &Schema) -> SchemaRef {
    Arc::new(Schema::new(columns.fields().iter().map(plain_field).collect::<Fields>()))
}

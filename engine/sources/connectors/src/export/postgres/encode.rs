//! Rows in the binary format of `COPY`. Pure.
//!
//! PostgreSQL manual: COPY, "Binary Format"; the values as the types' `receive` functions read them.

use arrow::array::{
    Array, ArrayRef, AsArray, BinaryArray, BooleanArray, Date32Array, Decimal128Array, Float32Array, Float64Array,
    Int16Array, Int32Array, Int64Array, ListArray, RecordBatch, StringArray, TimestampMicrosecondArray,
};
use arrow::compute::{CastOptions, cast_with_options};
use arrow::datatypes::{
    Date32Type, Decimal128Type, Float32Type, Float64Type, Int16Type, Int32Type, Int64Type, TimestampMicrosecondType,
};
use lake_engine_base::{EngineError, Result};
use lake_pg_values::binary::{EPOCH_DAYS, EPOCH_MICROS, NULL_LENGTH, numeric, set_length, write_array_header};
use lake_proto::ErrorClass;

use super::types::Wire;

/// Appends the rows of a batch, whose columns travel as `wires`.
///
/// # Errors
/// `data-quality` for a value that the type has no room for.
pub(super) fn encode(batch: &RecordBatch, wires: &[Wire], out: &mut Vec<u8>) -> Result<()> {
    let mut arrays = Vec::with_capacity(wires.len());
    for (array, wire) in batch.columns().iter().zip(wires) {
        arrays.push(plain(array, wire)?);
    }
    let columns: Option<Vec<Column<'_>>> =
        arrays.iter().zip(wires).map(|(array, wire)| Column::of(array.as_ref(), wire)).collect();
    let columns = columns.ok_or_else(|| EngineError::internal("a column has another type than was planned"))?;
    let count = i16::try_from(columns.len()).map_err(|_| EngineError::internal("a row has too many columns"))?;
    for row in 0..batch.num_rows() {
        out.extend_from_slice(&count.to_be_bytes());
        for (column, field) in columns.iter().zip(batch.schema_ref().fields().iter()) {
            column.put(row, out).map_err(|error| error.within(format!("column '{}'", field.name())))?;
        }
    }
    Ok(())
}

/// The array with the type that is encoded.
fn plain(array: &ArrayRef, wire: &Wire) -> Result<ArrayRef> {
    let wanted = wire.arrow();
    if *array.data_type() == wanted {
        return Ok(array.clone());
    }
    Ok(cast_with_options(array, &wanted, &CastOptions { safe: false, ..CastOptions::default() })?)
}

/// A column of a batch.
struct Column<'a> {
    array: &'a dyn Array,
    values: Values<'a>,
}

/// The same array by its type.
enum Values<'a> {
    Bool(&'a BooleanArray),
    Int2(&'a Int16Array),
    Int4(&'a Int32Array),
    Int8(&'a Int64Array),
    Float4(&'a Float32Array),
    Float8(&'a Float64Array),
    Numeric(&'a Decimal128Array, u8),
    Text(&'a StringArray),
    Bytea(&'a BinaryArray),
    Date(&'a Date32Array),
    Time(&'a TimestampMicrosecondArray),
    List(&'a ListArray, &'a Wire),
}

impl<'a> Values<'a> {
    fn of(array: &'a dyn Array, wire: &'a Wire) -> Option<Self> {
        Some(match wire {
            Wire::Bool => Self::Bool(array.as_boolean_opt()?),
            Wire::Int2 => Self::Int2(array.as_primitive_opt::<Int16Type>()?),
            Wire::Int4 => Self::Int4(array.as_primitive_opt::<Int32Type>()?),
            Wire::Int8 => Self::Int8(array.as_primitive_opt::<Int64Type>()?),
            Wire::Float4 => Self::Float4(array.as_primitive_opt::<Float32Type>()?),
            Wire::Float8 => Self::Float8(array.as_primitive_opt::<Float64Type>()?),
            Wire::Numeric { scale, .. } => Self::Numeric(array.as_primitive_opt::<Decimal128Type>()?, *scale),
            Wire::Text => Self::Text(array.as_string_opt::<i32>()?),
            Wire::Bytea => Self::Bytea(array.as_binary_opt::<i32>()?),
            Wire::Date => Self::Date(array.as_primitive_opt::<Date32Type>()?),
            Wire::Timestamp | Wire::TimestampTz => Self::Time(array.as_primitive_opt::<TimestampMicrosecondType>()?),
            Wire::List(element) => Self::List(array.as_list_opt::<i32>()?, element),
        })
    }
}

impl<'a> Column<'a> {
    /// `None` when the array has another type than [`Wire::arrow`].
    fn of(array: &'a dyn Array, wire: &'a Wire) -> Option<Self> {
        Some(Self { array, values: Values::of(array, wire)? })
    }

    /// Appends the value with its length before it; NULL has the length -1.
    fn put(&self, row: usize, out: &mut Vec<u8>) -> Result<()> {
        if self.array.is_null(row) {
            out.extend_from_slice(&NULL_LENGTH.to_be_bytes());
            return Ok(());
        }
        let start = out.len();
        out.extend_from_slice(&[0; 4]);
        match &self.values {
            Values::Bool(values) => out.push(u8::from(values.value(row))),
            Values::Int2(values) => out.extend_from_slice(&values.value(row).to_be_bytes()),
            Values::Int4(values) => out.extend_from_slice(&values.value(row).to_be_bytes()),
            Values::Int8(values) => out.extend_from_slice(&values.value(row).to_be_bytes()),
            Values::Float4(values) => out.extend_from_slice(&values.value(row).to_be_bytes()),
            Values::Float8(values) => out.extend_from_slice(&values.value(row).to_be_bytes()),
            Values::Numeric(values, scale) => numeric::write_scaled(values.value(row), *scale, out),
            Values::Text(values) => put_text(values.value(row), out)?,
            Values::Bytea(values) => out.extend_from_slice(values.value(row)),
            // The least number stands for -infinity.
            Values::Date(values) => {
                let days = values
                    .value(row)
                    .checked_sub(EPOCH_DAYS)
                    .filter(|days| *days > i32::MIN)
                    .ok_or_else(out_of_range)?;
                out.extend_from_slice(&days.to_be_bytes());
            }
            Values::Time(values) => {
                let micros = values
                    .value(row)
                    .checked_sub(EPOCH_MICROS)
                    .filter(|micros| *micros > i64::MIN)
                    .ok_or_else(out_of_range)?;
                out.extend_from_slice(&micros.to_be_bytes());
            }
            Values::List(values, element) => put_list(values.value(row).as_ref(), element, out)?,
        }
        out.get_mut(start..).and_then(set_length).ok_or_else(|| {
            let message = "a value has more than 2 GiB, and PostgreSQL takes at most 1 GiB: leave it out or shorten it";
            EngineError::new(ErrorClass::DataQuality, super::REFUSED_VALUE, message)
        })
    }
}

fn out_of_range() -> EngineError {
    let message = "a date or time lies before those that PostgreSQL knows: filter or correct it";
    EngineError::new(ErrorClass::DataQuality, super::REFUSED_VALUE, message)
}

/// The server refuses the character 0 too, but names no column of the rows.
fn put_text(text: &str, out: &mut Vec<u8>) -> Result<()> {
    if text.contains('\0') {
        let message = "a text has the character 0, which PostgreSQL does not store: remove it in the query of the export, \
                       with replace(…, chr(0), '')";
        return Err(EngineError::new(ErrorClass::DataQuality, super::REFUSED_VALUE, message));
    }
    out.extend_from_slice(text.as_bytes());
    Ok(())
}

fn put_list(values: &dyn Array, element: &Wire, out: &mut Vec<u8>) -> Result<()> {
    let column = Column::of(values, element).ok_or_else(|| EngineError::internal("a list has other elements"))?;
    write_array_header(&[values.len()], values.null_count() > 0, element.oid(), out)
        .ok_or_else(|| EngineError::internal("a list is too long"))?;
    for row in 0..values.len() {
        column.put(row, out)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_null_has_no_bytes_and_a_list_says_its_length() {
        let mut out = Vec::new();
        let list = ListArray::from_iter_primitive::<Int32Type, _, _>([Some(vec![Some(7), None]), Some(vec![]), None]);
        let wire = Wire::List(Box::new(Wire::Int4));
        let batch = RecordBatch::try_from_iter([("l", std::sync::Arc::new(list) as ArrayRef)]).unwrap();
        encode(&batch, &[wire], &mut out).unwrap();
        let words = |numbers: &[i32]| numbers.iter().flat_map(|number| number.to_be_bytes()).collect::<Vec<u8>>();
        let one_column = [0, 1];
        let expected = [
            one_column.to_vec(),
            words(&[32, 1, 1, 23, 2, 1, 4, 7, -1]),
            one_column.to_vec(),
            words(&[12, 0, 0, 23]),
            one_column.to_vec(),
            words(&[-1]),
        ];
        assert_eq!(out, expected.concat());
    }
}

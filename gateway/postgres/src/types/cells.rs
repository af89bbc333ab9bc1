//! One column of a batch, ready to be written: as text, in binary, as a part of JSON. Pure.

use std::fmt::Write as _;
use std::ops::Range;

use arrow::array::timezone::Tz;
use arrow::array::{
    Array, ArrayRef, AsArray, BinaryViewArray, BooleanArray, Date32Array, Decimal128Array, Decimal256Array,
    Float32Array, Float64Array, Int16Array, Int32Array, Int64Array, IntervalMonthDayNanoArray, ListArray, MapArray,
    StringViewArray, Time64MicrosecondArray, TimestampMicrosecondArray,
};
use arrow::buffer::NullBuffer;
use arrow::compute::{CastOptions, cast_with_options};
use arrow::datatypes::{DataType, IntervalMonthDayNano, IntervalUnit, TimeUnit};
use arrow::error::ArrowError;
use bytes::{BufMut, BytesMut};
use lake_engine_base::EngineError;
use lake_gateway_base::problem::Problem;
use pgwire::api::Type;

use super::{json, kinds, numeric, scalars};

/// PostgreSQL counts from 2000.
const DAYS_TO_2000: i32 = 10_957;
const MICROS_TO_2000: i64 = 946_684_800 * scalars::MICROS_PER_SECOND;
const NANOS_PER_MICRO: i64 = 1_000;
/// The only version of `jsonb` in binary.
const JSONB_VERSION: u8 = 1;
/// What stands in place of a value's length when there is none.
pub(super) const NULL_LENGTH: i32 = -1;
/// Arrays begin at 1.
const FIRST_INDEX: i32 = 1;

/// A column.
#[derive(Debug)]
pub struct Cells {
    pub(super) nulls: Option<NullBuffer>,
    pub(super) values: Values,
}

#[derive(Debug)]
pub(super) enum Values {
    Nothing,
    Boolean(BooleanArray),
    Int2(Int16Array),
    Int4(Int32Array),
    Int8(Int64Array),
    Float4(Float32Array),
    Float8(Float64Array),
    Numeric(Decimal128Array),
    WideNumeric(Decimal256Array),
    Text(StringViewArray),
    Bytes(BinaryViewArray),
    Date(Date32Array),
    Time(Time64MicrosecondArray),
    /// What a clock shows.
    Timestamp(TimestampMicrosecondArray),
    /// A moment.
    Instant(TimestampMicrosecondArray),
    Interval(IntervalMonthDayNanoArray),
    /// `element` is none where PostgreSQL has no array of such items: they are JSON.
    List {
        list: ListArray,
        items: Box<Cells>,
        element: Option<Type>,
    },
    Struct {
        names: Vec<String>,
        fields: Vec<Cells>,
    },
    Map {
        map: MapArray,
        keys: Box<Cells>,
        values: Box<Cells>,
    },
}

impl Cells {
    /// # Errors
    /// When a value does not fit the type that clients know, and for types that they cannot have.
    pub fn of(column: &ArrayRef) -> Result<Self, Problem> {
        let kind = kinds::of(column.data_type());
        let options = CastOptions { safe: false, ..CastOptions::default() };
        let column = cast_with_options(column, &kind.arrow, &options).map_err(failed)?;
        let values = match column.data_type() {
            DataType::Null => Values::Nothing,
            DataType::Boolean => Values::Boolean(column.as_boolean().clone()),
            DataType::Int16 => Values::Int2(column.as_primitive().clone()),
            DataType::Int32 => Values::Int4(column.as_primitive().clone()),
            DataType::Int64 => Values::Int8(column.as_primitive().clone()),
            DataType::Float32 => Values::Float4(column.as_primitive().clone()),
            DataType::Float64 => Values::Float8(column.as_primitive().clone()),
            DataType::Decimal128(..) => Values::Numeric(column.as_primitive().clone()),
            DataType::Decimal256(..) => Values::WideNumeric(column.as_primitive().clone()),
            DataType::Utf8View => Values::Text(column.as_string_view().clone()),
            DataType::BinaryView => Values::Bytes(column.as_binary_view().clone()),
            DataType::Date32 => Values::Date(column.as_primitive().clone()),
            DataType::Time64(TimeUnit::Microsecond) => Values::Time(column.as_primitive().clone()),
            DataType::Timestamp(TimeUnit::Microsecond, None) => Values::Timestamp(column.as_primitive().clone()),
            DataType::Timestamp(TimeUnit::Microsecond, Some(_)) => Values::Instant(column.as_primitive().clone()),
            DataType::Interval(IntervalUnit::MonthDayNano) => Values::Interval(column.as_primitive().clone()),
            DataType::List(item) => {
                let list = column.as_list::<i32>().clone();
                let items = Box::new(Self::of(list.values())?);
                let element = (kind.wire != Type::JSONB).then(|| kinds::of(item.data_type()).wire);
                Values::List { list, items, element }
            }
            DataType::Struct(fields) => Values::Struct {
                names: fields.iter().map(|field| field.name().clone()).collect(),
                fields: column.as_struct().columns().iter().map(Self::of).collect::<Result<_, _>>()?,
            },
            DataType::Map(..) => {
                let map = column.as_map().clone();
                let (keys, values) = (Box::new(Self::of(map.keys())?), Box::new(Self::of(map.values())?));
                Values::Map { map, keys, values }
            }
            other => {
                return Err(Problem::unsupported(format!("a column of type {other} cannot be sent: cast it to text")));
            }
        };
        Ok(Self { nulls: column.logical_nulls(), values })
    }

    pub fn is_null(&self, row: usize) -> bool {
        matches!(self.values, Values::Nothing) || self.nulls.as_ref().is_some_and(|nulls| nulls.is_null(row))
    }

    /// Writes a value that is not null as text. Moments are shown in `zone`.
    ///
    /// # Errors
    /// When the value is too long.
    pub fn text(&self, row: usize, zone: &Tz, out: &mut BytesMut) -> Result<(), Problem> {
        match &self.values {
            Values::Nothing => {}
            Values::Boolean(values) => out.put_u8(if values.value(row) { b't' } else { b'f' }),
            Values::Int2(values) => write!(out, "{}", values.value(row))?,
            Values::Int4(values) => write!(out, "{}", values.value(row))?,
            Values::Int8(values) => write!(out, "{}", values.value(row))?,
            Values::Float4(values) => scalars::float4(values.value(row), out)?,
            Values::Float8(values) => scalars::float8(values.value(row), out)?,
            Values::Numeric(values) => out.write_str(&values.value_as_string(row))?,
            Values::WideNumeric(values) => out.write_str(&values.value_as_string(row))?,
            Values::Text(values) => out.write_str(values.value(row))?,
            Values::Bytes(values) => scalars::bytes(values.value(row), out)?,
            Values::Date(values) => scalars::date(i64::from(values.value(row)), out)?,
            Values::Time(values) => scalars::time(values.value(row), out)?,
            Values::Timestamp(values) => scalars::timestamp(values.value(row), ' ', out)?,
            Values::Instant(values) => scalars::instant(values.value(row), zone, ' ', out)?,
            Values::Interval(values) => {
                let IntervalMonthDayNano { months, days, nanoseconds } = values.value(row);
                scalars::interval(months, days, nanoseconds / NANOS_PER_MICRO, out)?;
            }
            Values::List { list, items, element: Some(_) } => {
                array(items, range(list.value_offsets(), row), zone, out)?
            }
            Values::List { element: None, .. } | Values::Struct { .. } | Values::Map { .. } => {
                json::write(self, row, zone, out)?;
            }
        }
        Ok(())
    }

    /// Writes a value that is not null in binary.
    ///
    /// # Errors
    /// When the format cannot say the value.
    pub(crate) fn binary(&self, row: usize, zone: &Tz, out: &mut BytesMut) -> Result<(), Problem> {
        let early = || Problem::new("22008", "a date or time is out of the range that can be sent in binary");
        match &self.values {
            Values::Nothing => {}
            Values::Boolean(values) => out.put_u8(u8::from(values.value(row))),
            Values::Int2(values) => out.put_i16(values.value(row)),
            Values::Int4(values) => out.put_i32(values.value(row)),
            Values::Int8(values) => out.put_i64(values.value(row)),
            Values::Float4(values) => out.put_f32(values.value(row)),
            Values::Float8(values) => out.put_f64(values.value(row)),
            Values::Numeric(values) => numeric::binary(&values.value_as_string(row), out)?,
            Values::WideNumeric(values) => numeric::binary(&values.value_as_string(row), out)?,
            Values::Text(values) => out.put_slice(values.value(row).as_bytes()),
            Values::Bytes(values) => out.put_slice(values.value(row)),
            Values::Date(values) => out.put_i32(values.value(row).checked_sub(DAYS_TO_2000).ok_or_else(early)?),
            Values::Time(values) => out.put_i64(values.value(row)),
            Values::Timestamp(values) | Values::Instant(values) => {
                out.put_i64(values.value(row).checked_sub(MICROS_TO_2000).ok_or_else(early)?);
            }
            Values::Interval(values) => {
                let IntervalMonthDayNano { months, days, nanoseconds } = values.value(row);
                out.put_i64(nanoseconds / NANOS_PER_MICRO);
                out.put_i32(days);
                out.put_i32(months);
            }
            Values::List { list, items, element: Some(element) } => {
                binary_array(items, range(list.value_offsets(), row), element, zone, out)?;
            }
            Values::List { element: None, .. } | Values::Struct { .. } | Values::Map { .. } => {
                out.put_u8(JSONB_VERSION);
                json::write(self, row, zone, out)?;
            }
        }
        Ok(())
    }
}

/// The items of a list.
pub(super) fn range(offsets: &[i32], row: usize) -> Range<usize> {
    let at = |row: usize| offsets.get(row).and_then(|offset| usize::try_from(*offset).ok()).unwrap_or_default();
    at(row)..at(row + 1)
}

/// `{1,NULL,"a b"}`
fn array(items: &Cells, range: Range<usize>, zone: &Tz, out: &mut BytesMut) -> Result<(), Problem> {
    let mut item = BytesMut::new();
    out.put_u8(b'{');
    for (place, row) in range.enumerate() {
        if place > 0 {
            out.put_u8(b',');
        }
        if items.is_null(row) {
            out.put_slice(b"NULL");
            continue;
        }
        item.clear();
        items.text(row, zone, &mut item)?;
        if needs_quotes(&item) {
            quote(&item, out);
        } else {
            out.put_slice(&item);
        }
    }
    out.put_u8(b'}');
    Ok(())
}

fn needs_quotes(item: &[u8]) -> bool {
    let is_special = |byte: &u8| matches!(byte, b'"' | b'\\' | b'{' | b'}' | b',' | b' ' | b'\t'..=b'\r');
    item.is_empty() || item.eq_ignore_ascii_case(b"null") || item.iter().any(is_special)
}

fn quote(item: &[u8], out: &mut BytesMut) {
    out.put_u8(b'"');
    for byte in item {
        if matches!(byte, b'"' | b'\\') {
            out.put_u8(b'\\');
        }
        out.put_u8(*byte);
    }
    out.put_u8(b'"');
}

fn binary_array(
    items: &Cells,
    range: Range<usize>,
    element: &Type,
    zone: &Tz,
    out: &mut BytesMut,
) -> Result<(), Problem> {
    let length = i32::try_from(range.len()).map_err(|_| too_large())?;
    out.put_i32(i32::from(length > 0));
    out.put_i32(i32::from(range.clone().any(|row| items.is_null(row))));
    out.put_u32(element.oid());
    if length > 0 {
        out.put_i32(length);
        out.put_i32(FIRST_INDEX);
    }
    for row in range {
        if items.is_null(row) {
            out.put_i32(NULL_LENGTH);
        } else {
            sized(out, |out| items.binary(row, zone, out))?;
        }
    }
    Ok(())
}

/// Writes a value behind its length.
pub(super) fn sized(
    out: &mut BytesMut,
    write: impl FnOnce(&mut BytesMut) -> Result<(), Problem>,
) -> Result<(), Problem> {
    let begin = out.len();
    out.put_i32(0);
    let end = out.len();
    write(out)?;
    let length = i32::try_from(out.len() - end).map_err(|_| too_large())?;
    if let Some(place) = out.get_mut(begin..end) {
        place.copy_from_slice(&length.to_be_bytes());
    }
    Ok(())
}

fn too_large() -> Problem {
    Problem::new("54000", "a value is larger than 2 GiB, which clients cannot take")
}

fn failed(error: ArrowError) -> Problem {
    EngineError::from(error).into()
}

#[cfg(test)]
mod tests;

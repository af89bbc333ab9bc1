//! One column of a batch, ready to be written: as text, in binary, as a part of JSON. Pure.

use std::fmt::Write as _;
use std::ops::Range;

use arrow::array::{
    Array, ArrayRef, AsArray, BinaryViewArray, BooleanArray, Date32Array, Decimal128Array, Decimal256Array,
    Float32Array, Float64Array, Int16Array, Int32Array, Int64Array, IntervalMonthDayNanoArray, ListArray, MapArray,
    RecordBatch, StringViewArray, StructArray, Time64MicrosecondArray, TimestampMicrosecondArray,
};
use arrow::buffer::NullBuffer;
use arrow::compute::{CastOptions, cast_with_options};
use arrow::datatypes::{DataType, IntervalMonthDayNano, IntervalUnit, Schema, TimeUnit};
use bytes::{BufMut, BytesMut};
use lake_engine_base::EngineError;
use lake_engine_pg_functions::{UNCONSTRAINED_NUMERIC, is_wrapped};
use lake_gateway_base::problem::Problem;
use lake_pg_values::binary::{
    EPOCH_DAYS, EPOCH_MICROS, JSONB_VERSION, NULL_LENGTH, numeric, set_length, write_array_header,
};
use lake_pg_values::{Interval, Value, Zone};
use pgwire::api::Type;

use super::scalars::problem;
use super::{json, kinds, scalars};

const NANOS_PER_MICRO: i64 = 1_000;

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
    /// Shown without zeros at the end.
    UnconstrainedNumeric(Decimal128Array),
    WideNumeric(Decimal256Array),
    Text(StringViewArray),
    /// Values of a type that Arrow lacks.
    TextForm {
        texts: StringViewArray,
        wire: Type,
    },
    /// Of `regclass` and the like. An id without a name is shown as it is.
    Object {
        ids: Int32Array,
        names: Option<StringViewArray>,
    },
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
    /// `record` has the types of the fields, unless the struct is JSON.
    Struct {
        names: Vec<String>,
        fields: Vec<Cells>,
        record: Option<Vec<Type>>,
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
        let column = converted(column, &kind.arrow)?;
        let values = match column.data_type() {
            DataType::Null => Values::Nothing,
            DataType::Boolean => Values::Boolean(column.as_boolean().clone()),
            DataType::Int16 => Values::Int2(column.as_primitive().clone()),
            DataType::Int32 => Values::Int4(column.as_primitive().clone()),
            DataType::Int64 => Values::Int8(column.as_primitive().clone()),
            DataType::Float32 => Values::Float4(column.as_primitive().clone()),
            DataType::Float64 => Values::Float8(column.as_primitive().clone()),
            decimal if *decimal == UNCONSTRAINED_NUMERIC => Values::UnconstrainedNumeric(column.as_primitive().clone()),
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
            wrapped if is_wrapped(wrapped) => {
                return Self::from_wrapped(column.as_struct(), kind.wire);
            }
            DataType::Struct(fields) => Values::Struct {
                names: fields.iter().map(|field| field.name().clone()).collect(),
                fields: column.as_struct().columns().iter().map(Self::of).collect::<Result<_, _>>()?,
                record: (kind.wire == Type::RECORD)
                    .then(|| fields.iter().map(|field| kinds::of(field.data_type()).wire).collect()),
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

    /// The columns of a batch, with the types that the fields of `schema` declare.
    ///
    /// # Errors
    /// As [`Self::of`].
    pub fn from_batch(batch: &RecordBatch, schema: &Schema) -> Result<Vec<Self>, Problem> {
        let columns = batch.columns().iter().zip(schema.fields());
        columns.map(|(column, field)| Ok(Self::of(column)?.declared(kinds::of_field(field).wire))).collect()
    }

    fn from_wrapped(column: &StructArray, wire: Type) -> Result<Self, Problem> {
        let texts =
            |texts: &ArrayRef| converted(texts, &DataType::Utf8View).map(|texts| texts.as_string_view().clone());
        let (inner, names) =
            column.columns().split_first().ok_or_else(|| Problem::new("XX000", "a struct is empty"))?;
        let values = match inner.as_primitive_opt() {
            Some(ids) => Values::Object { ids: Int32Array::clone(ids), names: names.first().map(texts).transpose()? },
            None => Values::TextForm { texts: texts(inner)?, wire },
        };
        Ok(Self { nulls: NullBuffer::union(column.nulls(), inner.nulls()), values })
    }

    /// Strings and nested lists as values of the type that their column declares.
    pub(super) fn declared(self, wire: Type) -> Self {
        let values = match (self.values, kinds::element_of(&wire)) {
            (Values::Text(texts), None) if wire != Type::TEXT => Values::TextForm { texts, wire },
            (Values::List { list, items, .. }, Some(element)) => {
                let inner = if matches!(items.values, Values::List { .. }) { wire } else { element.clone() };
                Values::List { list, items: Box::new(items.declared(inner)), element: Some(element) }
            }
            (values, _) => values,
        };
        Self { values, ..self }
    }

    pub fn is_null(&self, row: usize) -> bool {
        matches!(self.values, Values::Nothing) || self.nulls.as_ref().is_some_and(|nulls| nulls.is_null(row))
    }

    /// Writes a value that is not null as text. Moments are shown in `zone`.
    ///
    /// # Errors
    /// When the value is too long.
    pub fn text(&self, row: usize, zone: &Zone, out: &mut BytesMut) -> Result<(), Problem> {
        match &self.values {
            Values::Int2(values) => write!(out, "{}", values.value(row))?,
            Values::Int4(values) => write!(out, "{}", values.value(row))?,
            Values::Int8(values) => write!(out, "{}", values.value(row))?,
            Values::Numeric(values) => out.write_str(&values.value_as_string(row))?,
            Values::UnconstrainedNumeric(values) => out.write_str(trimmed(&values.value_as_string(row)))?,
            Values::WideNumeric(values) => out.write_str(&values.value_as_string(row))?,
            Values::Text(texts) | Values::TextForm { texts, .. } => out.write_str(texts.value(row))?,
            Values::Object { names: Some(names), .. } if names.is_valid(row) => out.write_str(names.value(row))?,
            Values::Object { ids, .. } => write!(out, "{}", ids.value(row))?,
            Values::List { element: None, .. } | Values::Struct { record: None, .. } | Values::Map { .. } => {
                json::write(self, row, zone, out)?;
            }
            Values::Nothing
            | Values::Boolean(_)
            | Values::Float4(_)
            | Values::Float8(_)
            | Values::Bytes(_)
            | Values::Date(_)
            | Values::Time(_)
            | Values::Timestamp(_)
            | Values::Instant(_)
            | Values::Interval(_)
            | Values::List { .. }
            | Values::Struct { .. } => scalars::write(&self.value(row, zone)?, *zone, out)?,
        }
        Ok(())
    }

    /// A value with the same text form. It is a string where [`Self::text`] needs no value.
    pub(super) fn value(&self, row: usize, zone: &Zone) -> Result<Value, Problem> {
        Ok(match &self.values {
            _ if self.is_null(row) => Value::Null,
            Values::Boolean(values) => Value::Bool(values.value(row)),
            Values::Float4(values) => Value::Float4(values.value(row)),
            Values::Float8(values) => Value::Float8(values.value(row)),
            Values::Bytes(values) => Value::Bytea(values.value(row).to_vec()),
            Values::Date(values) => Value::Date(values.value(row)),
            Values::Time(values) => Value::Time(values.value(row)),
            Values::Timestamp(values) => Value::Timestamp(values.value(row)),
            Values::Instant(values) => Value::TimestampTz(values.value(row)),
            Values::Interval(values) => {
                let IntervalMonthDayNano { months, days, nanoseconds } = values.value(row);
                Value::Interval(Interval { months, days, micros: nanoseconds / NANOS_PER_MICRO })
            }
            Values::List { list, items, element: Some(_) } => {
                let items = range(list.value_offsets(), row).map(|item| items.value(item, zone));
                Value::Array(items.collect::<Result<_, _>>()?)
            }
            Values::Struct { fields, record: Some(_), .. } => {
                let fields = fields.iter().map(|field| Ok((String::new(), field.value(row, zone)?)));
                Value::Record(fields.collect::<Result<_, Problem>>()?)
            }
            _ => {
                let mut text = BytesMut::new();
                self.text(row, zone, &mut text)?;
                Value::Text(String::from_utf8_lossy(&text).into_owned())
            }
        })
    }

    /// Writes a value that is not null in binary.
    ///
    /// # Errors
    /// When the format cannot say the value.
    pub(crate) fn binary(&self, row: usize, zone: &Zone, out: &mut BytesMut) -> Result<(), Problem> {
        let early = || Problem::new("22008", "a date or time is out of the range that can be sent in binary");
        match &self.values {
            Values::Nothing => {}
            Values::Boolean(values) => out.put_u8(u8::from(values.value(row))),
            Values::Int2(values) => out.put_i16(values.value(row)),
            Values::Int4(values) => out.put_i32(values.value(row)),
            Values::Int8(values) => out.put_i64(values.value(row)),
            Values::Float4(values) => out.put_f32(values.value(row)),
            Values::Float8(values) => out.put_f64(values.value(row)),
            Values::Numeric(values) => numeric::write(&values.value_as_string(row), out).map_err(problem)?,
            Values::UnconstrainedNumeric(values) => {
                numeric::write(trimmed(&values.value_as_string(row)), out).map_err(problem)?
            }
            Values::TextForm { texts, wire } => binary_of_text(texts.value(row), wire, out)?,
            Values::Object { ids, .. } => out.put_i32(ids.value(row)),
            Values::WideNumeric(values) => numeric::write(&values.value_as_string(row), out).map_err(problem)?,
            Values::Text(values) => out.put_slice(values.value(row).as_bytes()),
            Values::Bytes(values) => out.put_slice(values.value(row)),
            Values::Date(values) => out.put_i32(match values.value(row) {
                infinity @ (i32::MIN | i32::MAX) => infinity,
                days => days.checked_sub(EPOCH_DAYS).ok_or_else(early)?,
            }),
            Values::Time(values) => out.put_i64(values.value(row)),
            Values::Timestamp(values) | Values::Instant(values) => out.put_i64(match values.value(row) {
                infinity @ (i64::MIN | i64::MAX) => infinity,
                micros => micros.checked_sub(EPOCH_MICROS).ok_or_else(early)?,
            }),
            Values::Interval(values) => {
                let IntervalMonthDayNano { months, days, nanoseconds } = values.value(row);
                out.put_i64(nanoseconds / NANOS_PER_MICRO);
                out.put_i32(days);
                out.put_i32(months);
            }
            Values::List { list, items, element: Some(element) } => {
                binary_array(items, range(list.value_offsets(), row), element, zone, out)?;
            }
            Values::Struct { fields, record: Some(types), .. } => {
                out.put_i32(i32::try_from(fields.len()).map_err(|_| too_large())?);
                for (field, wire) in fields.iter().zip(types) {
                    out.put_u32(wire.oid());
                    field.sized_binary(row, zone, out)?;
                }
            }
            Values::List { element: None, .. } | Values::Struct { record: None, .. } | Values::Map { .. } => {
                out.put_u8(JSONB_VERSION);
                json::write(self, row, zone, out)?;
            }
        }
        Ok(())
    }

    /// Writes a value in binary behind its length, also when there is none.
    pub(crate) fn sized_binary(&self, row: usize, zone: &Zone, out: &mut BytesMut) -> Result<(), Problem> {
        if self.is_null(row) {
            out.put_i32(NULL_LENGTH);
            return Ok(());
        }
        sized(out, |out| self.binary(row, zone, out))
    }
}

/// The items of a list.
pub(super) fn range(offsets: &[i32], row: usize) -> Range<usize> {
    let at = |row: usize| offsets.get(row).and_then(|offset| usize::try_from(*offset).ok()).unwrap_or_default();
    at(row)..at(row + 1)
}

/// A decimal that has a point, without the zeros at its end.
fn trimmed(decimal: &str) -> &str {
    decimal.trim_end_matches('0').trim_end_matches('.')
}

fn binary_of_text(text: &str, wire: &Type, out: &mut BytesMut) -> Result<(), Problem> {
    match *wire {
        Type::NUMERIC => numeric::write(text, out).map_err(problem)?,
        Type::UUID => {
            let wrong = |_| Problem::new("22P02", format!("invalid input syntax for type uuid: \"{text}\""));
            out.put_slice(uuid::Uuid::try_parse(text).map_err(wrong)?.as_bytes());
        }
        Type::JSONB => {
            out.put_u8(JSONB_VERSION);
            out.put_slice(text.as_bytes());
        }
        _ => out.put_slice(text.as_bytes()),
    }
    Ok(())
}

fn binary_array(
    mut items: &Cells,
    mut rows: Range<usize>,
    element: &Type,
    zone: &Zone,
    out: &mut BytesMut,
) -> Result<(), Problem> {
    let mut lengths = vec![rows.len()];
    while let Values::List { list, items: inner, .. } = &items.values {
        let (offsets, first) = (list.value_offsets(), range(list.value_offsets(), rows.start));
        if rows.clone().any(|row| items.is_null(row) || range(offsets, row).len() != first.len()) {
            let message = "multidimensional arrays must have sub-arrays with matching dimensions";
            return Err(Problem::new("2202E", message).with_hint("use to_jsonb"));
        }
        lengths.push(first.len());
        (items, rows) = (inner.as_ref(), first.start..first.start + first.len() * rows.len());
    }
    write_array_header(&lengths, rows.clone().any(|row| items.is_null(row)), element.oid(), out)
        .ok_or_else(too_large)?;
    rows.try_for_each(|row| items.sized_binary(row, zone, out))
}

/// Writes a value behind its length.
pub(super) fn sized(
    out: &mut BytesMut,
    write: impl FnOnce(&mut BytesMut) -> Result<(), Problem>,
) -> Result<(), Problem> {
    let begin = out.len();
    out.put_i32(0);
    write(out)?;
    out.get_mut(begin..).and_then(set_length).ok_or_else(too_large)
}

fn too_large() -> Problem {
    Problem::new("54000", "a value is larger than 2 GiB, which clients cannot take")
}

fn converted(column: &ArrayRef, to: &DataType) -> Result<ArrayRef, Problem> {
    let options = CastOptions { safe: false, ..CastOptions::default() };
    cast_with_options(column, to, &options).map_err(|error| EngineError::from(error).into())
}

#[cfg(test)]
mod tests;

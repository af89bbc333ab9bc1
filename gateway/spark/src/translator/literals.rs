//! Values in data frames. Pure.

use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::expression::Literal as Message;
use lake_spark_proto::expression::literal::specialized_array::ValueType;
use lake_spark_proto::expression::literal::{Decimal, LiteralType};
use lake_syntax::{Expr, ExprId, IntervalField, IntervalFields, Literal};

use super::{INSTEAD, Translator};
use crate::messages::decode;
use crate::problem::unsupported;

const MAX_DEPTH: usize = 50;

impl Translator<'_> {
    pub(super) fn literal(&mut self, bytes: &Bytes) -> Result<ExprId, Fault> {
        self.nested_literal(bytes, 0)
    }

    pub(super) fn literals(&mut self, list: &[Bytes]) -> Result<Vec<ExprId>, Fault> {
        list.iter().map(|bytes| self.literal(bytes)).collect()
    }

    fn nested_literal(&mut self, bytes: &Bytes, depth: usize) -> Result<ExprId, Fault> {
        let refusal = || unsupported("this value in a DataFrame", INSTEAD);
        let kind = decode::<Message>(bytes)?.literal_type.filter(|_| depth < MAX_DEPTH).ok_or_else(refusal)?;
        let (function, parts): (&str, Vec<Bytes>) = match kind {
            LiteralType::Array(array) => ("array", array.elements),
            LiteralType::Map(map) => {
                ("map", map.keys.into_iter().zip(map.values).flat_map(|(key, value)| [key, value]).collect())
            }
            LiteralType::SpecializedArray(array) => {
                let elements =
                    array.value_type.into_iter().flat_map(elements).map(|value| self.constant(value)).collect();
                return Ok(self.call("array", elements));
            }
            other => return Ok(self.constant(scalar(other).ok_or_else(refusal)?)),
        };
        let parts = parts.iter().map(|part| self.nested_literal(part, depth + 1)).collect::<Result<_, _>>()?;
        Ok(self.call(function, parts))
    }
}

fn scalar(kind: LiteralType) -> Option<Literal> {
    let fields = |start, end| Some(IntervalFields { start, end });
    Some(match kind {
        LiteralType::Null(_) => Literal::Null,
        LiteralType::Boolean(value) => Literal::Boolean(value),
        LiteralType::Byte(value) => Literal::TinyInt(value.try_into().ok()?),
        LiteralType::Short(value) => Literal::SmallInt(value.try_into().ok()?),
        LiteralType::Integer(value) => Literal::Int(value),
        LiteralType::Long(value) => Literal::BigInt(value),
        LiteralType::Float(value) => Literal::Float(value.to_bits()),
        LiteralType::Double(value) => Literal::Double(value.to_bits()),
        LiteralType::Decimal(number) => decimal(&number)?,
        LiteralType::String(value) => Literal::String(value),
        LiteralType::Binary(value) => Literal::Binary(value.to_vec()),
        LiteralType::Date(days) => Literal::Date(days),
        LiteralType::Timestamp(micros) => Literal::Timestamp(micros),
        LiteralType::TimestampNtz(micros) => Literal::TimestampNtz(micros),
        LiteralType::Time(time) => {
            Literal::Time { nanos: time.nano, precision: time.precision.unwrap_or(6).try_into().ok()? }
        }
        LiteralType::DayTimeInterval(micros) => {
            Literal::Interval { months: 0, days: 0, micros, fields: fields(IntervalField::Day, IntervalField::Second) }
        }
        LiteralType::YearMonthInterval(months) => {
            Literal::Interval { months, days: 0, micros: 0, fields: fields(IntervalField::Year, IntervalField::Month) }
        }
        LiteralType::CalendarInterval(own) => {
            Literal::Interval { months: own.months, days: own.days, micros: own.microseconds, fields: None }
        }
        _ => return None,
    })
}

/// Python says `decimal(10, 0)` for every value, so the type is widened until the value fits.
fn decimal(number: &Decimal) -> Option<Literal> {
    let parsed = lake_syntax::parse_expression(&format!("{}BD", number.value)).ok()?;
    let Expr::Literal(Literal::Decimal { unscaled, precision, scale }) = &parsed.tree[parsed.root] else { return None };
    let wider_scale = i8::try_from(number.scale.unwrap_or(0)).ok()?.max(*scale);
    let zeros = wider_scale.abs_diff(*scale);
    Some(Literal::Decimal {
        unscaled: format!("{unscaled}{}", "0".repeat(zeros.into())),
        precision: u8::try_from(number.precision.unwrap_or(0)).ok()?.max(precision.checked_add(zeros)?),
        scale: wider_scale,
    })
}

fn elements(array: ValueType) -> Vec<Literal> {
    match array {
        ValueType::Bools(list) => list.values.into_iter().map(Literal::Boolean).collect(),
        ValueType::Ints(list) => list.values.into_iter().map(Literal::Int).collect(),
        ValueType::Longs(list) => list.values.into_iter().map(Literal::BigInt).collect(),
        ValueType::Floats(list) => list.values.into_iter().map(f32::to_bits).map(Literal::Float).collect(),
        ValueType::Doubles(list) => list.values.into_iter().map(f64::to_bits).map(Literal::Double).collect(),
        ValueType::Strings(list) => list.values.into_iter().map(Literal::String).collect(),
    }
}

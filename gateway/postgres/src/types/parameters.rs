//! Values that clients send: for `$1`, `$2`, …, and in the rows of a binary COPY. Pure.

use datafusion::common::ScalarValue;
use lake_engine_base::EngineError;
use lake_engine_pg_functions::{arrow_type, to_scalar};
use lake_gateway_base::problem::Problem;
use lake_pg_values::binary::{
    EPOCH_DAYS, EPOCH_MICROS, JSONB_VERSION, numeric, read_array_header, read_bytes, read_field, read_int4,
};
use lake_pg_values::{Interval, Settings, Type as ValueType, Value};
use pgwire::api::Type;
use pgwire::api::results::FieldFormat;

use super::kinds::element_of;
use super::scalars::problem;

const MICROS_PER_DAY: i64 = 86_400_000_000;

/// The value of a parameter of the type that client and gateway have agreed on. One in the text format stays a string, which
/// the statement reads as a value of its type.
///
/// # Errors
/// When the bytes are no text, or no value of that type in binary.
pub(crate) fn value(bytes: Option<&[u8]>, format: FieldFormat, wire: &Type) -> Result<ScalarValue, Problem> {
    let bytes = match (bytes, format) {
        (None, _) => return Ok(ScalarValue::Utf8(None)),
        (Some(bytes), FieldFormat::Text) => return text(bytes).map(ScalarValue::from),
        (Some(bytes), FieldFormat::Binary) => bytes,
    };
    let value = binary_value(bytes, wire)?;
    let (mut of, mut inner) = (value_type(wire)?.innermost().clone(), Some(&value));
    while let Some(Value::Array(items)) = inner {
        (of, inner) = (of.array(), items.first());
    }
    to_scalar(value, &arrow_type(&of)).map_err(|error| EngineError::from(error).into())
}

/// Reads the binary form of a type.
///
/// # Errors
/// When the bytes are no value of that type.
pub(crate) fn binary_value(bytes: &[u8], wire: &Type) -> Result<Value, Problem> {
    if let Some(element) = element_of(wire) {
        return array(bytes, &element);
    }
    let of = value_type(wire)?;
    let parse = |text: &str| Value::parse(text, &of, &Settings::default()).map_err(problem);
    match of {
        ValueType::Numeric => parse(&numeric::read_text(bytes).map_err(problem)?),
        ValueType::Jsonb => parse(text(bytes.strip_prefix(&[JSONB_VERSION]).ok_or_else(|| wrong_bytes(wire))?)?),
        ValueType::Text | ValueType::Char | ValueType::Json | ValueType::Unknown => parse(text(bytes)?),
        ValueType::Bytea => Ok(Value::Bytea(bytes.to_vec())),
        _ => of_fixed_size(bytes, &of).ok_or_else(|| wrong_bytes(wire)),
    }
}

fn value_type(wire: &Type) -> Result<ValueType, Problem> {
    ValueType::from_name(wire.name()).ok_or_else(|| {
        Problem::unsupported(format!("values of type {} are not supported: send text and cast it", wire.name()))
    })
}

fn of_fixed_size(mut bytes: &[u8], of: &ValueType) -> Option<Value> {
    let rest = &mut bytes;
    let since_1970 = |micros: i64| match micros {
        i64::MIN | i64::MAX => Some(micros),
        _ => micros.checked_add(EPOCH_MICROS),
    };
    let value = match of {
        ValueType::Bool => Value::Bool(read_bytes::<1>(rest)? != [0]),
        ValueType::Int2 => Value::Int(i16::from_be_bytes(read_bytes(rest)?).into()),
        ValueType::Int4 | ValueType::Object(_) => Value::Int(read_int4(rest)?.into()),
        ValueType::Int8 => Value::Int(read_int8(rest)?),
        ValueType::Float4 => Value::Float4(f32::from_be_bytes(read_bytes(rest)?)),
        ValueType::Float8 => Value::Float8(f64::from_be_bytes(read_bytes(rest)?)),
        ValueType::Date => Value::Date(match read_int4(rest)? {
            infinity @ (i32::MIN | i32::MAX) => infinity,
            days => days.checked_add(EPOCH_DAYS)?,
        }),
        ValueType::Time => Value::Time(read_int8(rest).filter(|micros| (0..=MICROS_PER_DAY).contains(micros))?),
        ValueType::Timestamp => Value::Timestamp(since_1970(read_int8(rest)?)?),
        ValueType::TimestampTz => Value::TimestampTz(since_1970(read_int8(rest)?)?),
        ValueType::Interval => {
            Value::Interval(Interval { micros: read_int8(rest)?, days: read_int4(rest)?, months: read_int4(rest)? })
        }
        ValueType::Uuid => Value::Uuid(u128::from_be_bytes(read_bytes(rest)?)),
        _ => return None,
    };
    rest.is_empty().then_some(value)
}

fn array(mut bytes: &[u8], element: &Type) -> Result<Value, Problem> {
    let lengths = read_array_header(&mut bytes).ok_or_else(|| wrong_bytes(element))?;
    let is_empty = lengths.is_empty() || lengths.contains(&0);
    let value = if is_empty { Value::Array(Vec::new()) } else { items(&mut bytes, &lengths, element)? };
    if bytes.is_empty() { Ok(value) } else { Err(wrong_bytes(element)) }
}

/// No length is 0, so each value takes bytes of the message.
fn items(rest: &mut &[u8], lengths: &[usize], element: &Type) -> Result<Value, Problem> {
    if let Some((length, inner)) = lengths.split_first() {
        return (0..*length).map(|_| items(rest, inner, element)).collect::<Result<_, _>>().map(Value::Array);
    }
    read_field(rest).ok_or_else(|| wrong_bytes(element))?.map_or(Ok(Value::Null), |item| binary_value(item, element))
}

fn read_int8(rest: &mut &[u8]) -> Option<i64> {
    read_bytes(rest).map(i64::from_be_bytes)
}

fn text(bytes: &[u8]) -> Result<&str, Problem> {
    std::str::from_utf8(bytes).map_err(|_| Problem::new("22021", "a value is not valid UTF-8"))
}

fn wrong_bytes(wire: &Type) -> Problem {
    Problem::new("22P03", format!("incorrect binary data format for a value of type {}", wire.name()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent(hex: &str, wire: &Type) -> Result<Value, Problem> {
        let bytes: Vec<u8> =
            (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect();
        value(Some(&bytes), FieldFormat::Binary, wire)?;
        binary_value(&bytes, wire)
    }

    #[test]
    fn a_value_is_the_same_as_text_and_in_binary() {
        for (wire, text, hex) in [
            (Type::BOOL, "t", "01"),
            (Type::INT8, "7", "0000000000000007"),
            (Type::FLOAT8, "0.1", "3fb999999999999a"),
            (Type::NUMERIC, "-1.50", "000200004000000200011388"),
            (Type::NUMERIC, "NaN", "00000000c0000000"),
            (Type::DATE, "1969-12-31", "ffffd532"),
            (Type::DATE, "infinity", "7fffffff"),
            (Type::TIMESTAMP, "2024-02-29 12:34:56.789", "0002b58341728608"),
            (Type::TIMESTAMPTZ, "2024-07-01 12:00:00+00", "0002bf2d1af33000"),
            (Type::INTERVAL, "1 year 2 mons 3 days 04:05:06.5", "000000036c9361a0000000030000000e"),
            (Type::BYTEA, "\\x00ff10", "00ff10"),
            (Type::VARCHAR, "ab", "6162"),
            (Type::JSONB, "[]", "015b205d"),
            (Type::INT2_ARRAY, "{{7}}", "00000002000000000000001500000001000000010000000100000001000000020007"),
            (
                Type::INT4_ARRAY,
                "{1,NULL,3}",
                "00000001000000010000001700000003000000010000000400000001ffffffff0000000400000003",
            ),
        ] {
            assert_eq!(sent(hex, &wire).unwrap().to_text(&Settings::default()).unwrap(), text, "{wire}");
        }
    }

    #[test]
    fn wrong_values_are_refused() {
        assert_eq!(sent("00", &Type::INT4).unwrap_err().state, "22P03");
        assert_eq!(sent("00", &Type::POINT).unwrap_err().state, "0A000");
        assert_eq!(value(Some(&[0xff]), FieldFormat::Text, &Type::TEXT).unwrap_err().state, "22021");
        // A length that the bytes do not have.
        assert_eq!(sent("0000000100000000000000177fffffff00000001", &Type::INT4_ARRAY).unwrap_err().state, "22P03");
    }
}

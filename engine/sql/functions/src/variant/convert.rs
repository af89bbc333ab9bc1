//! A JSON value as another type, as Spark casts a variant. Pure.

use arrow::datatypes::{DataType, Decimal128Type, DecimalType};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lake_engine_base::variant::{TypedScalar, local_time, printed};
use lake_engine_base::zone::{MICROS_PER_SECOND, Zone};

use super::variant_type;
use crate::csv::double;
use crate::legacy_casts::numerals;
use crate::records::json::tape::{Kind, Value};
use crate::records::json::variant::{decimal_digits, json};

/// The one field of the struct that stands for a variant within another type. It has its JSON as a string, with the marks of types.
pub(super) const VARIANT_FIELD: &str = "lake.variant";

/// The JSON that a column of the type is read from; `None` for what is no value of the type.
pub(super) fn to(value: Value<'_>, kind: &DataType, zone: &Zone) -> Option<String> {
    let text = value.text();
    match (kind, value.token.kind) {
        (DataType::Struct(_), _) if *kind == variant_type() => {
            Some(format!("{{{}:{}}}", quoted(VARIANT_FIELD), quoted(&json(value))))
        }
        (DataType::Timestamp(_, Some(_)), Kind::Integer | Kind::Float) => timestamp_from_seconds(text),
        _ if let Some(scalar) = value.typed_scalar() => typed(&scalar, value, kind, zone),
        (_, Kind::Null) | (DataType::Boolean, Kind::Boolean) => Some(text.to_owned()),
        (DataType::Utf8 | DataType::Date32 | DataType::Timestamp(..), Kind::String) => Some(quoted(text)),
        (DataType::Utf8, _) => Some(quoted(&printed(text, zone))),
        (DataType::Boolean, Kind::String) => match text.trim().to_ascii_lowercase().as_str() {
            "true" | "t" | "yes" | "y" | "1" => Some(true.to_string()),
            "false" | "f" | "no" | "n" | "0" => Some(false.to_string()),
            _ => None,
        },
        (DataType::Boolean, Kind::Integer | Kind::Float) => Some((double(text)? != 0.0).to_string()),
        (DataType::Binary, Kind::String) => Some(quoted(&STANDARD.encode(text))),
        (DataType::List(item), Kind::Array) => {
            let items = value.children().map(|inner| to(inner, item.data_type(), zone)).collect::<Option<Vec<_>>>()?;
            Some(format!("[{}]", items.join(",")))
        }
        (DataType::Struct(fields), Kind::Object) => object(
            value.children().filter_map(|member| Some((member, fields.find(member.name())?.1.data_type()))),
            zone,
        ),
        (DataType::Map(entries, _), Kind::Object) => {
            let DataType::Struct(sides) = entries.data_type() else { return None };
            let side = sides.get(1)?.data_type();
            object(value.children().map(|member| (member, side)), zone)
        }
        (kind, _) if kind.is_numeric() => number(value, kind),
        _ => None,
    }
}

fn typed(scalar: &TypedScalar, value: Value<'_>, kind: &DataType, zone: &Zone) -> Option<String> {
    use DataType::{Boolean, Date32, Timestamp, Utf8};
    let text = value.text();
    match (scalar, kind) {
        (TypedScalar::Binary(bytes), Utf8) => Some(quoted(&String::from_utf8_lossy(bytes))),
        (TypedScalar::Timestamp(micros), Utf8 | Date32 | Timestamp(_, None)) => {
            Some(quoted(&local_time(zone.local(*micros))?))
        }
        (TypedScalar::Timestamp(micros), _) if kind.is_integer() => {
            Some(micros.div_euclid(MICROS_PER_SECOND).to_string())
        }
        (TypedScalar::Timestamp(micros), _) if kind.is_numeric() => {
            let seconds = Decimal128Type::format_decimal(i128::from(*micros), u8::MAX, 6);
            Some(if kind.is_decimal() { quoted(&seconds) } else { seconds })
        }
        (_, Utf8)
        | (TypedScalar::Binary(_), DataType::Binary)
        | (TypedScalar::Date(_) | TypedScalar::TimestampNtz(_) | TypedScalar::Timestamp(_), Date32 | Timestamp(..)) => {
            Some(quoted(text))
        }
        (TypedScalar::Float(float), DataType::Float64) if float.is_finite() => Some(format!("{:e}", f64::from(*float))),
        (TypedScalar::Float(_) | TypedScalar::NonFinite(_), Boolean) => Some((double(text)? != 0.0).to_string()),
        (TypedScalar::Float(_) | TypedScalar::NonFinite(_), _) if kind.is_numeric() => number(value, kind),
        _ => None,
    }
}

fn timestamp_from_seconds(seconds: &str) -> Option<String> {
    let micros = match decimal_digits(seconds) {
        Some(_) => i64::try_from(numerals::decimal(seconds, 38, 18)? / 10_i128.pow(12)).ok()?,
        None => whole_part(double(seconds)? * 1e6)?,
    };
    Some(quoted(&format!("{}Z", local_time(micros)?)))
}

fn object<'a>(members: impl Iterator<Item = (Value<'a>, &'a DataType)>, zone: &Zone) -> Option<String> {
    let members = members.map(|(member, kind)| Some(format!("{}:{}", quoted(member.name()), to(member, kind, zone)?)));
    Some(format!("{{{}}}", members.collect::<Option<Vec<_>>>()?.join(",")))
}

/// An integer loses what is after the point.
fn number(value: Value<'_>, kind: &DataType) -> Option<String> {
    let text = match value.token.kind {
        Kind::Boolean => ["0", "1"].get(usize::from(value.text() == "true"))?,
        Kind::Integer | Kind::Float | Kind::String => value.text().trim(),
        _ => return None,
    };
    if kind.is_decimal() {
        return double(text).map(|_| quoted(text));
    }
    if kind.is_floating() {
        return double(text).map(|number| if number.is_finite() { format!("{number:e}") } else { quoted(text) });
    }
    let whole = match value.token.kind {
        Kind::Float if decimal_digits(text).is_some() => text.split('.').next()?.parse().ok(),
        Kind::Float => whole_part(double(text)?),
        _ => text.parse().ok(),
    };
    whole.as_ref().map(i64::to_string)
}

#[expect(clippy::cast_possible_truncation, reason = "it is in range")]
fn whole_part(number: f64) -> Option<i64> {
    (number.abs() < 9e18).then_some(number as i64)
}

fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

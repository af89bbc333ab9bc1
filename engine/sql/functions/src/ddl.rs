//! Types as texts have them, for functions that take a schema: `a INT, b ARRAY<STRING>`. Pure.

use std::sync::Arc;

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType, Field, Fields};
use datafusion::common::plan_datafusion_err;
use datafusion::error::Result;
use lake_engine_base::sql_type::sql_type;
use lake_syntax as ast;

use super::arguments::time_of_day;
use super::times::{timestamp, wall_clock};
use crate::interval_units::{CALENDAR, MAX_TIME_PRECISION, Units};
use crate::variant_type;

/// The type that a text means. Columns without a type around them are a struct.
///
/// # Errors
/// With what is expected instead.
pub fn read(text: &str) -> Result<DataType> {
    let refusal =
        || plan_datafusion_err!("'{text}' is no schema; write one as 'id BIGINT, tags ARRAY<STRING>, at TIMESTAMP'");
    let written = ast::parse_schema(text).map_err(|_| refusal())?;
    arrow_type(&written, &DataType::Utf8, &mut |part| if is_readable(part) { Ok(()) } else { Err(refusal()) })
}

/// Whether the readers of JSON, CSV and XML honour all that the type says.
fn is_readable(written: &ast::DataType) -> bool {
    use ast::DataType::{Char, Decimal, Interval, Time, Unsigned, Varchar, Void};
    match written {
        Char(_) | Interval(_) | Unsigned { .. } | Varchar(_) | Void => false,
        Decimal { precision, .. } => *precision <= DECIMAL128_MAX_PRECISION,
        Time { precision } => *precision == MAX_TIME_PRECISION,
        ast::DataType::String { collation } => collation.is_none(),
        _ => true,
    }
}

/// Arrow's type for a written one, with `string` for strings. Every field may be NULL.
///
/// # Errors
/// Those of `visit`, which sees each type in the order of the text.
pub fn arrow_type(
    written: &ast::DataType,
    string: &DataType,
    visit: &mut dyn FnMut(&ast::DataType) -> Result<()>,
) -> Result<DataType> {
    visit(written)?;
    let mut field = |name: &str, inner: &ast::DataType| -> Result<Field> {
        Ok(Field::new(name, arrow_type(inner, string, visit)?, true))
    };
    Ok(match written {
        ast::DataType::Void => DataType::Null,
        ast::DataType::Boolean => DataType::Boolean,
        ast::DataType::TinyInt => DataType::Int8,
        ast::DataType::SmallInt => DataType::Int16,
        ast::DataType::Int => DataType::Int32,
        ast::DataType::BigInt => DataType::Int64,
        ast::DataType::Unsigned { bits: 8 } => DataType::UInt8,
        ast::DataType::Unsigned { bits: 16 } => DataType::UInt16,
        ast::DataType::Unsigned { bits: 32 } => DataType::UInt32,
        ast::DataType::Unsigned { .. } => DataType::UInt64,
        ast::DataType::Float => DataType::Float32,
        ast::DataType::Double => DataType::Float64,
        ast::DataType::Decimal { precision, scale } if *precision > DECIMAL128_MAX_PRECISION => {
            DataType::Decimal256(*precision, *scale)
        }
        ast::DataType::Decimal { precision, scale } => DataType::Decimal128(*precision, *scale),
        ast::DataType::String { .. } | ast::DataType::Char(_) | ast::DataType::Varchar(_) => string.clone(),
        ast::DataType::Binary => DataType::Binary,
        ast::DataType::Date => DataType::Date32,
        ast::DataType::Time { .. } => time_of_day(),
        ast::DataType::Timestamp => timestamp(),
        ast::DataType::TimestampNtz => wall_clock(),
        ast::DataType::Interval(fields) => fields.map_or(CALENDAR, |fields| Units::from(fields).data_type()),
        ast::DataType::Variant => variant_type(),
        ast::DataType::Geometry(_) | ast::DataType::Geography(_) => {
            return Err(plan_datafusion_err!("GEOMETRY and GEOGRAPHY are not supported as types"));
        }
        ast::DataType::Named(named) => return Err(plan_datafusion_err!("type \"{}\" does not exist", named.name)),
        ast::DataType::Array(item) => DataType::List(Arc::new(field(Field::LIST_FIELD_DEFAULT_NAME, item)?)),
        ast::DataType::Map(key, value) => {
            let sides = vec![field("key", key)?.with_nullable(false), field("value", value)?];
            DataType::Map(Arc::new(Field::new_struct("entries", sides, false)), false)
        }
        ast::DataType::Struct(fields) => {
            DataType::Struct(fields.iter().map(|own| field(&own.name, &own.data_type)).collect::<Result<Fields>>()?)
        }
    })
}

/// `STRUCT<a: BIGINT, b: ARRAY<STRING>>`
pub fn write(kind: &DataType) -> String {
    match kind {
        _ if *kind == variant_type() => "VARIANT".to_owned(),
        DataType::List(item) => format!("ARRAY<{}>", write(item.data_type())),
        DataType::Struct(fields) => {
            let fields: Vec<String> =
                fields.iter().map(|field| format!("{}: {}", quoted(field.name()), write(field.data_type()))).collect();
            format!("STRUCT<{}>", fields.join(", "))
        }
        DataType::Map(entries, _) => match entries.data_type() {
            DataType::Struct(sides) => {
                let sides: Vec<String> = sides.iter().map(|side| write(side.data_type())).collect();
                format!("MAP<{}>", sides.join(", "))
            }
            other => write(other),
        },
        plain => sql_type(plain).to_uppercase(),
    }
}

/// A name as a schema has it, in quotes where it could not be read without them.
fn quoted(name: &str) -> String {
    let has_only = |is_known: fn(&u8) -> bool| name.as_bytes().iter().all(is_known);
    let is_plain = has_only(|byte| byte.is_ascii_alphanumeric() || *byte == b'_') && !has_only(u8::is_ascii_digit);
    if is_plain { name.to_owned() } else { lake_syntax::quote_name(name) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_type_is_read_as_it_was_written() {
        for text in ["STRUCT<`user-id`: BIGINT, tags: ARRAY<STRING>>", "MAP<STRING, STRUCT<a: INT>>"] {
            assert_eq!(write(&read(text).unwrap()), text);
        }
        assert!(read(&"ARRAY<".repeat(1_000_000)).is_err());
    }
}

//! Types as texts have them, for functions that take a schema: `a INT, b ARRAY<STRING>`. Pure.

use std::sync::Arc;

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType, Field, Fields};
use datafusion::common::plan_datafusion_err;
use datafusion::error::Result;
use lake_engine_base::sql_type::sql_type;

use super::arguments::time_of_day;
use super::times::{timestamp, wall_clock};
use crate::variant_type;

/// How many types may be within each other.
const MOST_DEEP: usize = 200;

/// The type that a text means. Columns without a type around them are a struct.
///
/// # Errors
/// With what is expected instead.
pub fn read(text: &str) -> Result<DataType> {
    let whole = |read: fn(&mut &str) -> Option<DataType>| {
        let mut rest = text;
        read(&mut rest).filter(|_| rest.trim().is_empty())
    };
    let columns = |rest: &mut &str| Some(DataType::Struct(columns(rest)?));
    let found = if is_too_deep(text) { None } else { whole(kind).or_else(|| whole(columns)) };
    found.ok_or_else(|| {
        plan_datafusion_err!("'{text}' is no schema; write one as 'id BIGINT, tags ARRAY<STRING>, at TIMESTAMP'")
    })
}

/// Types are read, and used, by recursion.
fn is_too_deep(text: &str) -> bool {
    let mut depth = 0_usize;
    text.bytes().any(|byte| {
        match byte {
            b'<' => depth += 1,
            b'>' => depth = depth.saturating_sub(1),
            _ => {}
        }
        depth > MOST_DEEP
    })
}

fn kind(rest: &mut &str) -> Option<DataType> {
    let name = word(rest)?;
    Some(match name.to_ascii_lowercase().as_str() {
        "boolean" => DataType::Boolean,
        "tinyint" | "byte" => DataType::Int8,
        "smallint" | "short" => DataType::Int16,
        "int" | "integer" => DataType::Int32,
        "bigint" | "long" => DataType::Int64,
        "float" | "real" => DataType::Float32,
        "double" => DataType::Float64,
        "string" => DataType::Utf8,
        "binary" => DataType::Binary,
        "date" => DataType::Date32,
        "timestamp" | "timestamp_ltz" => timestamp(),
        "timestamp_ntz" => wall_clock(),
        "time" => {
            *rest = rest.trim_start().trim_start_matches("(6)");
            time_of_day()
        }
        "variant" => variant_type(),
        "decimal" | "dec" | "numeric" => decimal(rest)?,
        "array" => {
            let item = inside(rest, kind)?;
            DataType::new_list(item, true)
        }
        "struct" => {
            DataType::Struct(inside(
                rest,
                |rest| if rest.starts_with('>') { Some(Fields::empty()) } else { columns(rest) },
            )?)
        }
        "map" => {
            let (key, value) = inside(rest, |rest| {
                let key = kind(rest)?;
                skip(rest, ',')?;
                Some((key, kind(rest)?))
            })?;
            let sides = Fields::from(vec![Field::new("key", key, false), Field::new("value", value, true)]);
            DataType::Map(Arc::new(Field::new("entries", DataType::Struct(sides), false)), false)
        }
        _ => return None,
    })
}

fn decimal(rest: &mut &str) -> Option<DataType> {
    if skip(rest, '(').is_none() {
        return Some(DataType::Decimal128(10, 0));
    }
    let precision =
        word(rest)?.parse::<u8>().ok().filter(|precision| (1..=DECIMAL128_MAX_PRECISION).contains(precision))?;
    let scale = if skip(rest, ',').is_some() { word(rest)?.parse().ok()? } else { 0 };
    skip(rest, ')')?;
    Some(DataType::Decimal128(precision, scale))
}

/// Names and types with commas between them, as in `a INT NOT NULL, b: STRING`.
fn columns(rest: &mut &str) -> Option<Fields> {
    let mut fields = Vec::new();
    loop {
        let name = match skip(rest, '`') {
            Some(()) => {
                let (name, after) = rest.split_once('`')?;
                *rest = after;
                name
            }
            None => word(rest)?,
        };
        let _ = skip(rest, ':');
        // What a text says is never known to be there.
        fields.push(Field::new(name, kind(rest)?, true));
        for unused in ["NOT", "NULL"] {
            let mut after = *rest;
            if word(&mut after).is_some_and(|word| word.eq_ignore_ascii_case(unused)) {
                *rest = after;
            }
        }
        if skip(rest, ',').is_none() {
            return Some(fields.into());
        }
    }
}

/// What is between `<` and `>`.
fn inside<T>(rest: &mut &str, read: impl Fn(&mut &str) -> Option<T>) -> Option<T> {
    skip(rest, '<')?;
    let found = read(rest)?;
    skip(rest, '>')?;
    Some(found)
}

fn word<'a>(rest: &mut &'a str) -> Option<&'a str> {
    let text = rest.trim_start();
    let length = text.find(|character: char| !character.is_alphanumeric() && character != '_').unwrap_or(text.len());
    let (word, after) = text.split_at_checked(length).filter(|_| length > 0)?;
    *rest = after;
    Some(word)
}

fn skip(rest: &mut &str, character: char) -> Option<()> {
    *rest = rest.trim_start().strip_prefix(character)?;
    Some(())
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
    if is_plain { name.to_owned() } else { format!("`{name}`") }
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

//! Makes `json` and `jsonb` of SQL's values, with the white space that each function of PostgreSQL writes. Pure.

use super::parser::validate;
use super::print::{self, write_list, write_string};
use crate::datetime;
use crate::error::{Error, Result};
use crate::function::{Call, Function, Settings};
use crate::types::Type;
use crate::value::Value;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("to_json(any) -> json", |call| json(call, to_json)),
        Function::new("to_jsonb(any) -> jsonb", |call| jsonb(call, to_json)),
        Function::new("row_to_json(any, bool = false) -> json", |call| match call.value(0) {
            Value::Record(_) => json(call, to_json_lines),
            _ => Err(Error::new("42883", "row_to_json takes a row: use to_json for other values")),
        }),
        Function::new("array_to_json(any, bool = false) -> json", |call| match call.value(0) {
            Value::Array(_) => json(call, to_json_lines),
            _ => Err(Error::new("42883", "array_to_json takes an array: use to_json for other values")),
        }),
        Function::new("json_build_array(variadic any) -> json", |call| json(call, build_array)).with_nulls(),
        Function::new("jsonb_build_array(variadic any) -> jsonb", |call| jsonb(call, build_array)).with_nulls(),
        Function::new("json_build_object(variadic any) -> json", |call| json(call, build_object)).with_nulls(),
        Function::new("jsonb_build_object(variadic any) -> jsonb", |call| jsonb(call, build_object)).with_nulls(),
        Function::new("json_object(any) -> json", |call| json(call, object_of_list)),
        Function::new("jsonb_object(any) -> jsonb", |call| jsonb(call, object_of_list)),
        Function::new("json_object(text[], text[]) -> json", |call| json(call, object_of_two_lists)),
        Function::new("jsonb_object(text[], text[]) -> jsonb", |call| jsonb(call, object_of_two_lists)),
        Function::new("_json_agg(any) -> json", |call| json(call, aggregate_array)),
        Function::new("_jsonb_agg(any) -> jsonb", |call| jsonb(call, aggregate_array)),
        Function::new("_json_object_agg(any) -> json", |call| json(call, aggregate_object)),
        Function::new("_jsonb_object_agg(any) -> jsonb", |call| jsonb(call, aggregate_object)),
    ]
}

/// Writes a document, or nothing for NULL.
type Builder = fn(&Call<'_>, &mut String) -> Result<()>;

fn json(call: &Call<'_>, build: Builder) -> Result<Value> {
    let mut out = String::new();
    build(call, &mut out)?;
    // The check is for the depth.
    if out.is_empty() { Ok(Value::Null) } else { validate(&out).map(|()| Value::Json(out)) }
}

fn jsonb(call: &Call<'_>, build: Builder) -> Result<Value> {
    let mut out = String::new();
    build(call, &mut out)?;
    if out.is_empty() { Ok(Value::Null) } else { print::normalize(&out).map(Value::Jsonb) }
}

fn to_json(call: &Call<'_>, out: &mut String) -> Result<()> {
    write_value(call.value(0), ",", call.settings, out)
}

fn to_json_lines(call: &Call<'_>, out: &mut String) -> Result<()> {
    write_value(call.value(0), if call.bool(1)? { ",\n " } else { "," }, call.settings, out)
}

fn build_array(call: &Call<'_>, out: &mut String) -> Result<()> {
    write_list(["[", ", ", "]"], call.arguments, out, |value, out| write_value(value, ",", call.settings, out))
}

fn build_object(call: &Call<'_>, out: &mut String) -> Result<()> {
    let (pairs, []) = call.arguments.as_chunks::<2>() else {
        return Err(Error::invalid_parameter("argument list must have even number of elements: keys and values"));
    };
    write_object(["{", ", ", "}"], pairs.iter().map(|[key, value]| (key, value)), call.settings, out)
}

/// The array has keys and values in turn, or pairs of them. Only the text of an untyped one shows which.
fn object_of_list(call: &Call<'_>, out: &mut String) -> Result<()> {
    let parse = |text, of: Type| Value::parse(text, &of.array(), call.settings);
    let list = match call.value(0) {
        Value::Text(text) => parse(text, Type::Text).or_else(|_| parse(text, Type::Text.array()))?,
        other => other.clone(),
    };
    let Value::Array(items) = list else { return Err(Error::new("42883", "json_object takes an array of texts")) };
    let mut texts = Vec::new();
    for item in items {
        match item {
            Value::Array(pair) if pair.len() == 2 => texts.extend(pair),
            Value::Array(_) => return Err(Error::new("2202E", "array must have two columns")),
            text => texts.push(text),
        }
    }
    let (pairs, []) = texts.as_chunks::<2>() else {
        return Err(Error::new("2202E", "array must have even number of elements"));
    };
    write_texts(pairs.iter().map(|[key, value]| (key, value)).collect(), call.settings, out)
}

fn object_of_two_lists(call: &Call<'_>, out: &mut String) -> Result<()> {
    let (keys, values) = (call.array(0)?, call.array(1)?);
    if keys.len() != values.len() {
        return Err(Error::new("2202E", "mismatched array dimensions"));
    }
    write_texts(keys.iter().zip(values).collect(), call.settings, out)
}

fn write_texts(pairs: Vec<(&Value, &Value)>, settings: &Settings, out: &mut String) -> Result<()> {
    for pair in &pairs {
        match pair {
            (Value::Null, _) => return Err(Error::new("22004", "null value not allowed for object key")),
            (Value::Text(_), Value::Text(_) | Value::Null) => {}
            _ => return Err(Error::new("42883", "json_object takes arrays of texts: cast them to text[]")),
        }
    }
    write_object(["{", ", ", "}"], pairs, settings, out)
}

fn aggregate_array(call: &Call<'_>, out: &mut String) -> Result<()> {
    let values = call.array(0)?;
    if values.is_empty() {
        return Ok(());
    }
    write_list(["[", ", ", "]"], values.iter().enumerate(), out, |(at, value), out| {
        if at > 0 && matches!(value, Value::Array(_) | Value::Record(_)) {
            out.push_str("\n ");
        }
        write_value(value, ",", call.settings, out)
    })
}

fn aggregate_object(call: &Call<'_>, out: &mut String) -> Result<()> {
    let mut pairs = Vec::new();
    for row in call.array(0)? {
        if let Value::Record(fields) = row
            && let [(_, key), (_, value)] = fields.as_slice()
        {
            pairs.push((key, value));
        } else {
            return Err(Error::new("XX000", "a row of an object is no key with a value"));
        }
    }
    if pairs.is_empty() { Ok(()) } else { write_object(["{ ", ", ", " }"], pairs, call.settings, out) }
}

fn write_object<'a>(
    punctuation: [&str; 3],
    pairs: impl IntoIterator<Item = (&'a Value, &'a Value)>,
    settings: &Settings,
    out: &mut String,
) -> Result<()> {
    write_list(punctuation, pairs, out, |(key, value), out| {
        match key {
            Value::Null => return Err(Error::invalid_parameter("the key of an object must not be null")),
            Value::Array(_) | Value::Record(_) | Value::Json(_) | Value::Jsonb(_) => {
                return Err(Error::invalid_parameter("key value must be scalar, not array, composite, or json"));
            }
            _ => print::write_key(&scalar_text(key, settings)?, " : ", out),
        }
        write_value(value, ",", settings, out)
    })
}

/// `separator` is that of the outermost level.
fn write_value(value: &Value, separator: &str, settings: &Settings, out: &mut String) -> Result<()> {
    match value {
        Value::Null => out.push_str("null"),
        Value::Json(text) | Value::Jsonb(text) => out.push_str(text),
        Value::Text(text) | Value::Char(text) => write_string(text, out),
        Value::Array(items) => {
            write_list(["[", separator, "]"], items, out, |item, out| write_value(item, ",", settings, out))?;
        }
        Value::Record(fields) => write_list(["{", separator, "}"], fields, out, |(name, field), out| {
            print::write_key(name, ":", out);
            write_value(field, ",", settings, out)
        })?,
        Value::Bool(_) | Value::Int(_) | Value::Float4(_) | Value::Float8(_) | Value::Numeric(_) => {
            match scalar_text(value, settings)?.as_str() {
                special @ ("NaN" | "Infinity" | "-Infinity") => write_string(special, out),
                plain => out.push_str(plain),
            }
        }
        _ => write_string(&scalar_text(value, settings)?, out),
    }
    Ok(())
}

fn scalar_text(value: &Value, settings: &Settings) -> Result<String> {
    match value {
        Value::Bool(value) => Ok(value.to_string()),
        Value::Date(_) | Value::Timestamp(_) | Value::TimestampTz(_) => {
            let mut text = String::new();
            datetime::write_iso(value, settings.zone, &mut text);
            Ok(text)
        }
        _ => value.to_text(settings),
    }
}

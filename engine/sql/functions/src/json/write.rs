//! Structs, arrays and maps as JSON. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, RecordBatch, StringArray, StructArray};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use datafusion::common::cast::{as_list_array, as_map_array, as_struct_array};
use datafusion::common::{exec_datafusion_err, exec_err};
use datafusion::error::Result;
use lake_engine_base::zone::Zone;

use crate::call::{Call, range};
use crate::formats::call_options;
use crate::records::{Options, TimeWriter, cast_strings};
use crate::user_types::unwrap_user_type;
use crate::variant::{Variants, variant_type};

struct Formats {
    times: TimeWriter,
    /// Fields that are NULL are written, too.
    keeps_nulls: bool,
    /// Variants keep the marks of their types, and small decimals have no exponent, by which they would become doubles.
    is_for_variant: bool,
}

/// Writes the value of a row, which is there.
type Write<'a> = Box<dyn Fn(usize, &mut String) -> Result<()> + 'a>;

/// Values as JSON with all of their fields.
pub(crate) fn all_of(values: &ArrayRef, call: &Call<'_>) -> Result<StringArray> {
    let formats = Formats {
        times: TimeWriter::new(&call_options(call, call.len(), "")?)?,
        keeps_nulls: true,
        is_for_variant: true,
    };
    let write = writer(values, &formats)?;
    let texts =
        call.write_texts(|row, text| if values.is_null(row) { Ok(None) } else { write(row, text).map(Some) })?;
    Ok(texts.as_string::<i32>().clone())
}

/// One JSON object for each row, followed by `line_end`. With `keeps_nulls`, fields that are NULL are written, too.
///
/// # Errors
/// For an invalid pattern, or a timestamp out of range.
pub fn json_lines(rows: &RecordBatch, options: &Options, keeps_nulls: bool, line_end: &str) -> Result<String> {
    let rows: ArrayRef = Arc::new(StructArray::from(rows.clone()));
    let formats = Formats { times: TimeWriter::new(options)?, keeps_nulls, is_for_variant: false };
    let (write, mut text) = (writer(&rows, &formats)?, String::new());
    for row in 0..rows.len() {
        write(row, &mut text)?;
        text.push_str(line_end);
    }
    Ok(text)
}

pub(super) fn to_json(call: &Call<'_>) -> Result<ArrayRef> {
    let values = call.array(0)?;
    if *values.data_type() == variant_type() {
        let (variants, zone) = (Variants::new(&values)?, call.zone()?);
        return call.write_texts(|row, text| Ok(variants.json(row, &zone).map(|json| text.push_str(&json))));
    }
    if !values.data_type().is_nested() {
        return exec_err!("to_json takes a struct, an array or a map, not {}", values.data_type());
    }
    let options = call_options(call, 1, "dateFormat ignoreNullFields pretty timestampFormat")?;
    let formats = Formats {
        times: TimeWriter::new(&options)?,
        keeps_nulls: options.get("ignoreNullFields").is_some_and(|value| value.eq_ignore_ascii_case("false")),
        is_for_variant: false,
    };
    let mut write = writer(&values, &formats)?;
    if options.get("pretty").is_some_and(|value| value.eq_ignore_ascii_case("true")) {
        write = pretty(write);
    }
    call.write_texts(|row, text| if values.is_null(row) { Ok(None) } else { write(row, text).map(Some) })
}

/// Each member of an object has a line, and the items of an array share one.
fn pretty(write: Write<'_>) -> Write<'_> {
    Box::new(move |row, text| {
        let mut compact = String::new();
        write(row, &mut compact)?;
        let (mut open, mut is_quoted, mut letters) = (Vec::<char>::new(), false, compact.chars());
        let gap = |open: &[char], bracket: Option<char>| match bracket {
            Some('{') => format!("\n{}", "  ".repeat(open.iter().filter(|outer| **outer == '{').count())),
            _ => " ".to_owned(),
        };
        while let Some(letter) = letters.next() {
            is_quoted ^= letter == '"';
            match letter {
                '\\' => text.extend([letter].into_iter().chain(letters.next())),
                _ if is_quoted => text.push(letter),
                ':' => text.push_str(" : "),
                '{' | '[' if letters.as_str().starts_with(['}', ']']) => {
                    text.extend([letter, ' '].into_iter().chain(letters.next()));
                }
                '{' | '[' | ',' => {
                    open.extend((letter != ',').then_some(letter));
                    text.push(letter);
                    text.push_str(&gap(&open, open.last().copied()));
                }
                '}' | ']' => {
                    let bracket = open.pop();
                    text.push_str(&gap(&open, bracket));
                    text.push(letter);
                }
                _ => text.push(letter),
            }
        }
        Ok(())
    })
}

fn writer<'a>(values: &'a ArrayRef, formats: &'a Formats) -> Result<Write<'a>> {
    Ok(match values.data_type() {
        kind if *kind == variant_type() => {
            let variants = Variants::new(values)?;
            Box::new(move |row, text| {
                let json = if formats.is_for_variant {
                    variants.stored(row).map(Into::into)
                } else {
                    variants.json(row, formats.times.zone())
                };
                text.push_str(json.as_deref().unwrap_or("null"));
                Ok(())
            })
        }
        _ if let Some(inner) = unwrap_user_type(values.as_ref()) => writer_or_null(inner, formats)?,
        DataType::Struct(fields) => {
            let mut members = Vec::new();
            for (field, column) in fields.iter().zip(as_struct_array(values)?.columns()) {
                members.push((quoted(field.name())?, column, writer_or_null(column, formats)?));
            }
            Box::new(move |row, text| {
                let mut separator = '{';
                for (name, column, write) in &members {
                    if is_there(column, row) || formats.keeps_nulls {
                        text.push(separator);
                        text.push_str(name);
                        text.push(':');
                        write(row, text)?;
                        separator = ',';
                    }
                }
                text.push_str(if separator == '{' { "{}" } else { "}" });
                Ok(())
            })
        }
        DataType::List(_) => {
            let lists = as_list_array(values)?;
            let write = writer_or_null(lists.values(), formats)?;
            Box::new(move |row, text| {
                text.push('[');
                for (at, item) in range(lists.value_offsets(), row).unwrap_or_default().enumerate() {
                    text.push_str(if at > 0 { "," } else { "" });
                    write(item, text)?;
                }
                text.push(']');
                Ok(())
            })
        }
        DataType::Map(..) => {
            let maps = as_map_array(values)?;
            let keys = key_names(maps.keys(), formats)?;
            let write = writer_or_null(maps.values(), formats)?;
            Box::new(move |row, text| {
                text.push('{');
                for (at, entry) in range(maps.value_offsets(), row).unwrap_or_default().enumerate() {
                    text.push_str(if at > 0 { "," } else { "" });
                    text.push_str(&quoted(keys.value(entry))?);
                    text.push(':');
                    write(entry, text)?;
                }
                text.push('}');
                Ok(())
            })
        }
        kind if kind.is_binary() => {
            let values = cast(values, &DataType::Binary)?.as_binary::<i32>().clone();
            Box::new(move |row, text| {
                text.push('"');
                STANDARD.encode_string(values.value(row), text);
                text.push('"');
                Ok(())
            })
        }
        kind => {
            let is_bare = kind.is_numeric() || *kind == DataType::Boolean;
            let is_plain = formats.is_for_variant && kind.is_decimal();
            let texts = if is_plain { cast_strings(values, Zone::UTC)? } else { formats.times.texts(values)? };
            Box::new(move |row, text| {
                let plain = texts.value(row);
                // What JSON has no number for, as NaN and Infinity, is a string.
                if is_bare && !plain.ends_with(['N', 'y']) {
                    text.push_str(plain);
                } else {
                    text.push_str(&quoted(plain)?);
                }
                Ok(())
            })
        }
    })
}

/// The keys of a map as the names of members. Both a struct and an array are written as `[1,a]`.
fn key_names(keys: &ArrayRef, formats: &Formats) -> Result<StringArray> {
    fn join<'a>(parts: impl Iterator<Item = (&'a StringArray, usize)>) -> String {
        let parts: Vec<&str> =
            parts.map(|(names, at)| if names.is_valid(at) { names.value(at) } else { "null" }).collect();
        format!("[{}]", parts.join(","))
    }
    let rows = (0..keys.len()).map(|row| keys.is_valid(row).then_some(row));
    if let Some(structs) = keys.as_struct_opt() {
        let fields = structs.columns().iter().map(|field| key_names(field, formats)).collect::<Result<Vec<_>>>()?;
        return Ok(rows.map(|row| row.map(|row| join(fields.iter().map(|field| (field, row))))).collect());
    }
    let Some(lists) = keys.as_list_opt::<i32>() else {
        // Spark writes the days or microseconds since 1970.
        let is_time = matches!(keys.data_type(), DataType::Date32 | DataType::Timestamp(..));
        return formats.times.texts(&if is_time { cast(keys, &DataType::Int64)? } else { keys.clone() });
    };
    let items = key_names(lists.values(), formats)?;
    Ok(rows.map(|row| Some(join(range(lists.value_offsets(), row?)?.map(|at| (&items, at))))).collect())
}

fn writer_or_null<'a>(values: &'a ArrayRef, formats: &'a Formats) -> Result<Write<'a>> {
    let write = writer(values, formats)?;
    Ok(Box::new(move |row, text| {
        if is_there(values, row) {
            return write(row, text);
        }
        text.push_str("null");
        Ok(())
    }))
}

/// A column of nothing but NULL says of none that it is.
fn is_there(values: &dyn Array, row: usize) -> bool {
    values.is_valid(row) && !values.data_type().is_null()
}

fn quoted(plain: &str) -> Result<String> {
    let mut json = serde_json::to_string(plain).map_err(|error| exec_datafusion_err!("{error}"))?;
    // Jackson has hexadecimal digits in upper case.
    let mut start = 0;
    while let Some(escape) = json.get_mut(start..).and_then(|rest| rest.find('\\')).map(|at| start + at) {
        if json.as_bytes().get(escape + 1) == Some(&b'u')
            && let Some(digits) = json.get_mut(escape + 2..escape + 6)
        {
            digits.make_ascii_uppercase();
        }
        start = escape + 2;
    }
    Ok(json)
}

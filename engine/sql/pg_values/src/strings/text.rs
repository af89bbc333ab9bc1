//! Measuring, cutting, filling and splitting strings. Pure.

use super::positions::{from_count, kept_range, overlay_bounds, position_of, split_after, to_count};
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::value::Value;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("length(text) -> int4", length),
        Function::new("length(bpchar) -> int4", length),
        Function::new("char_length(text) -> int4", length),
        Function::new("char_length(bpchar) -> int4", length),
        Function::new("character_length(text) -> int4", length),
        Function::new("character_length(bpchar) -> int4", length),
        Function::new("octet_length(text) -> int4", |call| Ok(from_count(call.text(0)?.len()))),
        Function::new("octet_length(bpchar) -> int4", |call| Ok(from_count(call.text(0)?.len()))),
        Function::new("bit_length(text) -> int4", |call| Ok(from_count(call.text(0)?.len().saturating_mul(8)))),
        Function::new("substr(text, int4) -> text", substring),
        Function::new("substr(text, int4, int4) -> text", substring),
        Function::new("substring(text, int4) -> text", substring),
        Function::new("substring(text, int4, int4) -> text", substring),
        Function::new("position(text, text) -> int4", position),
        Function::new("strpos(text, text) -> int4", position),
        Function::new("overlay(text, text, int4) -> text", overlay),
        Function::new("overlay(text, text, int4, int4) -> text", overlay),
        Function::new("btrim(text) -> text", |call| Ok(call.text(0)?.trim_matches(' ').into())),
        Function::new("ltrim(text) -> text", |call| Ok(call.text(0)?.trim_start_matches(' ').into())),
        Function::new("rtrim(text) -> text", |call| Ok(call.text(0)?.trim_end_matches(' ').into())),
        Function::new("btrim(text, text) -> text", |call| Ok(call.text(0)?.trim_matches(among(call.text(1)?)).into())),
        Function::new("ltrim(text, text) -> text", |call| {
            Ok(call.text(0)?.trim_start_matches(among(call.text(1)?)).into())
        }),
        Function::new("rtrim(text, text) -> text", |call| {
            Ok(call.text(0)?.trim_end_matches(among(call.text(1)?)).into())
        }),
        Function::new("left(text, int4) -> text", |call| Ok(cut(call.text(0)?, call.int(1)?).0.into())),
        Function::new("right(text, int4) -> text", |call| match call.int(1)? {
            0 => Ok("".into()),
            count => Ok(cut(call.text(0)?, count.saturating_neg()).1.into()),
        }),
        Function::new("lpad(text, int4) -> text", |call| pad(call, " ", |text, filling| filling + text)),
        Function::new("lpad(text, int4, text) -> text", |call| {
            pad(call, call.text(2)?, |text, filling| filling + text)
        }),
        Function::new("rpad(text, int4) -> text", |call| pad(call, " ", |text, filling| [text, &filling].concat())),
        Function::new("rpad(text, int4, text) -> text", |call| {
            pad(call, call.text(2)?, |text, filling| [text, &filling].concat())
        }),
        Function::new("repeat(text, int4) -> text", |call| {
            repeat(call.text(0)?, to_count(call.int(1)?)).map(Value::Text)
        }),
        Function::new("replace(text, text, text) -> text", replace),
        Function::new("reverse(text) -> text", |call| Ok(Value::Text(call.text(0)?.chars().rev().collect()))),
        Function::new("translate(text, text, text) -> text", translate),
        Function::new("split_part(text, text, int4) -> text", split_part),
        Function::new("starts_with(text, text) -> bool", starts_with),
        Function::new("^@(text, text) -> bool", starts_with),
        Function::new("ascii(text) -> int4", |call| {
            Ok(Value::Int(call.text(0)?.chars().next().map_or(0, |first| u32::from(first).into())))
        }),
        Function::new("chr(int4) -> text", chr),
        Function::new("string_to_array(text, text) -> text[]", split).with_nulls(),
        Function::new("string_to_array(text, text, text) -> text[]", split).with_nulls(),
        Function::new("string_to_table(text, text) -> setof text", split).with_nulls(),
        Function::new("string_to_table(text, text, text) -> setof text", split).with_nulls(),
    ]
}

fn length(call: &Call<'_>) -> Result<Value> {
    let text = if let Value::Char(padded) = call.value(0) { padded.trim_end_matches(' ') } else { call.text(0)? };
    Ok(from_count(text.chars().count()))
}

fn substring(call: &Call<'_>) -> Result<Value> {
    let range = kept_range(call)?;
    Ok(split_after(split_after(call.text(0)?, range.start).1, range.len()).0.into())
}

fn position(call: &Call<'_>) -> Result<Value> {
    let text = call.text(0)?;
    Ok(from_count(text.find(call.text(1)?).map_or(0, |offset| position_of(text, offset))))
}

fn overlay(call: &Call<'_>) -> Result<Value> {
    let (text, new) = (call.text(0)?, call.text(1)?);
    let (start, end) = overlay_bounds(call, new.chars().count())?;
    Error::check_size(text.len() + new.len())?;
    Ok([split_after(text, start).0, new, split_after(text, end).1].concat().into())
}

fn among(characters: &str) -> impl Fn(char) -> bool {
    move |character| characters.contains(character)
}

/// A negative count is from the end.
fn cut(text: &str, count: i64) -> (&str, &str) {
    let from_end = || text.chars().count().saturating_sub(to_count(count.saturating_neg()));
    split_after(text, if count < 0 { from_end() } else { to_count(count) })
}

fn pad(call: &Call<'_>, filler: &str, join: fn(&str, String) -> String) -> Result<Value> {
    let length = to_count(call.int(1)?);
    let text = split_after(call.text(0)?, length).0;
    let (missing, unit) = (length - text.chars().count(), filler.chars().count().max(1));
    Ok(join(text, repeat(filler, missing / unit)? + split_after(filler, missing % unit).0).into())
}

fn repeat(text: &str, count: usize) -> Result<String> {
    Error::check_size(text.len().saturating_mul(count)).map(|()| text.repeat(count))
}

fn replace(call: &Call<'_>) -> Result<Value> {
    let (text, old, new) = (call.text(0)?, call.text(1)?, call.text(2)?);
    if old.is_empty() {
        return Ok(text.into());
    }
    if let Some(growth @ 1..) = new.len().checked_sub(old.len()) {
        Error::check_size(text.matches(old).count().saturating_mul(growth).saturating_add(text.len()))?;
    }
    Ok(text.replace(old, new).into())
}

fn translate(call: &Call<'_>) -> Result<Value> {
    let (old, new) = (call.text(1)?, call.text(2)?);
    let translated = |own: char| old.chars().position(|known| known == own).map_or(Some(own), |at| new.chars().nth(at));
    Ok(Value::Text(call.text(0)?.chars().filter_map(translated).collect()))
}

fn split_part(call: &Call<'_>) -> Result<Value> {
    let (text, separator) = (call.text(0)?, call.text(1)?);
    let part = match call.int(2)? {
        0 => return Err(Error::invalid_parameter("field position must not be zero")),
        field if separator.is_empty() => matches!(field, 1 | -1).then_some(text),
        field @ 1.. => text.split(separator).nth(to_count(field - 1)),
        // Separators that overlap are found from the start, also for a field that is counted from the end.
        field => {
            let index = text.split(separator).count().checked_sub(to_count(field.saturating_neg()));
            index.and_then(|index| text.split(separator).nth(index))
        }
    };
    Ok(part.unwrap_or_default().into())
}

fn starts_with(call: &Call<'_>) -> Result<Value> {
    Ok(call.text(0)?.starts_with(call.text(1)?).into())
}

fn chr(call: &Call<'_>) -> Result<Value> {
    let code =
        u32::try_from(call.int(0)?).map_err(|_| Error::invalid_parameter("character number must be positive"))?;
    let character = char::from_u32(code).filter(|character| *character != '\0');
    let invalid = || Error::new("54000", format!("requested character not valid for encoding: {code}"));
    Ok(character.ok_or_else(invalid)?.to_string().into())
}

/// A separator of NULL splits into characters, and a part that equals the third argument becomes NULL.
fn split(call: &Call<'_>) -> Result<Value> {
    let given = |at: usize| if let Value::Text(text) = call.value(at) { Some(text.as_str()) } else { None };
    let parts: &mut dyn Iterator<Item = &str> = match (given(0), given(1)) {
        (None, _) => return Ok(Value::Null),
        (Some(""), _) => &mut std::iter::empty(),
        (Some(text), None) => &mut text.split_inclusive(|_| true),
        (Some(text), Some("")) => &mut std::iter::once(text),
        (Some(text), Some(separator)) => &mut text.split(separator),
    };
    let mut items = Vec::new();
    for part in parts {
        Error::check_size(items.len() * size_of::<Value>())?;
        items.push((Some(part) != given(2)).then_some(part).into());
    }
    Ok(Value::Array(items))
}

//! Names and strings as SQL writes them. Pure.

use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::value::Value;

/// The key words that cannot be a name in every place.
const KEY_WORDS: &str = "\
    all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean both case \
    cast char character check coalesce collate collation column concurrently constraint create cross \
    current_catalog current_date current_role current_schema current_time current_timestamp current_user dec \
    decimal default deferrable desc distinct do else end except exists extract false fetch float for foreign freeze \
    from full grant greatest group grouping having ilike in initially inner inout int integer intersect interval \
    into is isnull join lateral leading least left like limit localtime localtimestamp national natural nchar none \
    normalize not notnull null nullif numeric offset on only or order out outer overlaps overlay placing position \
    precision primary real references returning right row select session_user setof similar smallint some substring \
    symmetric table tablesample then time timestamp to trailing treat trim true union unique user using values \
    varchar variadic verbose when where window with xmlattributes xmlconcat xmlelement xmlexists xmlforest \
    xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable";
const SPACES: [char; 5] = [' ', '\t', '\n', '\r', '\x0c'];

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("quote_ident(text) -> text", |call| Ok(quote_identifier(call.text(0)?).into())),
        Function::new("parse_ident(str text, strict bool = true) -> text[]", parse_ident),
        Function::new("unistr(text) -> text", unistr),
    ]
}

pub(crate) fn quote_identifier(name: &str) -> String {
    let is_plain = name.starts_with(|first| matches!(first, 'a'..='z' | '_'))
        && name.chars().all(|own| matches!(own, 'a'..='z' | '0'..='9' | '_'))
        && !KEY_WORDS.split(' ').any(|word| word == name);
    if is_plain { name.to_owned() } else { format!("\"{}\"", name.replace('"', "\"\"")) }
}

pub(crate) fn quote_literal(text: &str) -> String {
    let prefix = if text.contains('\\') { "E" } else { "" };
    format!("{prefix}'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

fn parse_ident(call: &Call<'_>) -> Result<Value> {
    let text = call.text(0)?;
    let invalid = || Error::invalid_parameter(format!("string is not a valid identifier: \"{text}\""));
    let (mut names, mut rest) = (Vec::new(), text);
    loop {
        let (name, after) = read_name(rest.trim_start_matches(SPACES)).ok_or_else(invalid)?;
        Error::check_size(names.len() * size_of::<Value>())?;
        names.push(Value::Text(name));
        let after = after.trim_start_matches(SPACES);
        match after.strip_prefix('.') {
            Some(next) => rest = next,
            None if after.is_empty() || !call.bool(1)? => return Ok(names.into()),
            None => return Err(invalid()),
        }
    }
}

fn read_name(text: &str) -> Option<(String, &str)> {
    if !text.starts_with('"') {
        let is_letter = |own: char| own.is_ascii_alphabetic() || own == '_' || !own.is_ascii();
        let end = text.find(|own| !is_letter(own) && !matches!(own, '0'..='9' | '$'));
        let (name, rest) = text.split_at(end.unwrap_or(text.len()));
        return name.starts_with(is_letter).then(|| (name.to_ascii_lowercase(), rest));
    }
    let (mut pieces, mut rest) = (Vec::new(), text);
    while let Some(quoted) = rest.strip_prefix('"') {
        let (piece, after) = quoted.split_once('"')?;
        pieces.push(piece);
        rest = after;
    }
    Some((pieces.join("\""), rest)).filter(|(name, _)| !name.is_empty())
}

fn unistr(call: &Call<'_>) -> Result<Value> {
    // In UTF-16 the halves of a surrogate pair find each other.
    let (mut units, mut rest) = (Vec::<u16>::new(), call.text(0)?);
    while let Some((before, escape)) = rest.split_once('\\') {
        let (code, after) = read_escape(escape).ok_or_else(|| {
            Error::new("42601", r"invalid Unicode escape: expected \XXXX, \+XXXXXX, \uXXXX or \UXXXXXXXX")
        })?;
        units.extend(before.encode_utf16());
        match (u16::try_from(code), char::from_u32(code)) {
            (Ok(unit @ 1..), _) => units.push(unit),
            (Err(_), Some(character)) => units.extend_from_slice(character.encode_utf16(&mut [0; 2])),
            _ => return Err(Error::invalid_parameter(format!("invalid Unicode code point: {code:04X}"))),
        }
        rest = after;
    }
    let text = String::from_utf16(&units).map_err(|_| Error::new("42601", "invalid Unicode surrogate pair"))?;
    Ok((text + rest).into())
}

fn read_escape(text: &str) -> Option<(u32, &str)> {
    let (length, digits) = match text.split_at_checked(1)? {
        ("\\", rest) => return Some(('\\'.into(), rest)),
        ("u", digits) => (4, digits),
        ("+", digits) => (6, digits),
        ("U", digits) => (8, digits),
        _ => (4, text),
    };
    let (digits, rest) = digits.split_at_checked(length)?;
    Some((digits.chars().try_fold(0, |code, digit| Some((code << 4) | digit.to_digit(16)?))?, rest))
}

//! The text forms of arrays and records. Pure.

use super::shape::{dimensions, rectangular};
use crate::error::{Error, Result};
use crate::function::Settings;
use crate::types::Type;
use crate::value::Value;

const MAX_DIMENSIONS: usize = 6;
const SPACE: [char; 6] = [' ', '\t', '\n', '\r', '\u{b}', '\u{c}'];

/// The text of an array must have as many dimensions as the type, or be empty.
pub(crate) fn parse(text: &str, of: &Type, settings: &Settings) -> Result<Value> {
    match of {
        Type::Record(fields) => parse_record(text, fields, settings),
        _ => parse_array(text, of, settings),
    }
}

pub(crate) fn write(value: &Value, settings: &Settings, out: &mut String) -> Result<()> {
    let start = out.len();
    match value {
        Value::Array(items) => {
            out.push('{');
            for (at, item) in items.iter().enumerate() {
                out.extend((at > 0).then_some(','));
                match item {
                    Value::Null => out.push_str("NULL"),
                    Value::Array(_) => write(item, settings, out)?,
                    _ => write_element(&item.to_text(settings)?, out),
                }
                Error::check_size(out.len() - start)?;
            }
            out.push('}');
        }
        Value::Record(fields) => {
            out.push('(');
            for (at, (_, field)) in fields.iter().enumerate() {
                out.extend((at > 0).then_some(','));
                if !field.is_null() {
                    write_field(&field.to_text(settings)?, out);
                }
                // Each level of nested records doubles the quotes.
                Error::check_size(out.len() - start)?;
            }
            out.push(')');
        }
        _ => value.write(settings, out)?,
    }
    Ok(())
}

fn write_element(text: &str, out: &mut String) {
    if text.eq_ignore_ascii_case("null") || needs_quotes(text, ['{', '}']) {
        write_quoted(text, '\\', out);
    } else {
        out.push_str(text);
    }
}

fn write_field(text: &str, out: &mut String) {
    if needs_quotes(text, ['(', ')']) { write_quoted(text, '"', out) } else { out.push_str(text) }
}

fn needs_quotes(text: &str, brackets: [char; 2]) -> bool {
    text.is_empty() || text.contains(['"', '\\', ',']) || text.contains(brackets) || text.contains(SPACE)
}

fn write_quoted(text: &str, before_quote: char, out: &mut String) {
    out.push('"');
    for character in text.chars() {
        match character {
            '"' => out.extend([before_quote, '"']),
            '\\' => out.push_str("\\\\"),
            _ => out.push(character),
        }
    }
    out.push('"');
}

fn parse_array(text: &str, of: &Type, settings: &Settings) -> Result<Value> {
    let malformed = || Error::new("22P02", format!("malformed array literal: \"{text}\""));
    let mut reader = Reader { rest: text };
    let bounds = reader.bounds().ok_or_else(malformed)?;
    let items = reader.list(1).filter(|_| reader.is_at_end()).ok_or_else(malformed)?;
    let items = rectangular(items).map_err(|_| malformed())?;
    let found = dimensions(&items);
    if bounds.iter().any(|(lower, upper)| upper < lower) {
        return Err(Error::new("2202E", "upper bound cannot be less than lower bound"));
    }
    let declared = bounds.iter().map(|(lower, upper)| usize::try_from(upper - lower + 1).unwrap_or_default());
    if !bounds.is_empty() && !declared.eq(found.iter().copied()) {
        return Err(malformed());
    }
    if bounds.iter().any(|(lower, _)| *lower != 1) {
        return Err(Error::unsupported("arrays start at 1: leave out the bounds before \"=\""));
    }
    let wanted = std::iter::successors(of.element(), |inner| inner.element()).count();
    if !found.is_empty() && found.len() != wanted {
        let cast = format!("{}{}", of.innermost(), "[]".repeat(found.len()));
        return Err(Error::unsupported(format!(
            "an array has {} dimensions and its type has {wanted}: cast it to {cast}",
            found.len()
        )));
    }
    parse_elements(Value::Array(items), of.innermost(), settings)
}

fn parse_elements(value: Value, of: &Type, settings: &Settings) -> Result<Value> {
    match value {
        Value::Array(items) => {
            items.into_iter().map(|item| parse_elements(item, of, settings)).collect::<Result<_>>().map(Value::Array)
        }
        Value::Text(text) => Value::parse(&text, of, settings),
        other => Ok(other),
    }
}

fn parse_record(text: &str, fields: &[(String, Type)], settings: &Settings) -> Result<Value> {
    let malformed = || Error::new("22P02", format!("malformed record literal: \"{text}\""));
    let mut reader = Reader { rest: text };
    reader.accept('(').ok_or_else(malformed)?;
    let mut values = Vec::new();
    for (at, (name, of)) in fields.iter().enumerate() {
        if at > 0 {
            reader.accept(',').ok_or_else(malformed)?;
        }
        let value = if reader.rest.starts_with([',', ')']) {
            Value::Null
        } else {
            Value::parse(&reader.field().ok_or_else(malformed)?, of, settings)?
        };
        values.push((name.clone(), value));
    }
    reader.accept(')').filter(|()| reader.is_at_end()).map(|()| Value::Record(values)).ok_or_else(malformed)
}

/// Its methods give `None` for a malformed text.
struct Reader<'a> {
    rest: &'a str,
}

impl Reader<'_> {
    /// Reads `[1:2][3]=`, if it is there.
    fn bounds(&mut self) -> Option<Vec<(i64, i64)>> {
        let mut bounds = Vec::new();
        while self.accept('[').is_some() {
            let (range, rest) = self.rest.split_once(']')?;
            let (lower, upper) = range.split_once(':').unwrap_or(("1", range));
            bounds.push((lower.parse::<i32>().ok()?.into(), upper.parse::<i32>().ok()?.into()));
            self.rest = rest;
        }
        if !bounds.is_empty() {
            self.accept('=')?;
        }
        Some(bounds)
    }

    /// Elements are texts. They do not stand beside lists.
    fn list(&mut self, dimension: usize) -> Option<Vec<Value>> {
        self.accept('{').filter(|()| dimension <= MAX_DIMENSIONS)?;
        let mut items = Vec::new();
        if self.accept('}').is_some() {
            return (dimension == 1).then_some(items);
        }
        let has_lists = self.rest.starts_with('{');
        loop {
            items.push(if has_lists { Value::Array(self.list(dimension + 1)?) } else { self.element()? });
            if self.accept('}').is_some() {
                return Some(items);
            }
            self.accept(',')?;
        }
    }

    fn element(&mut self) -> Option<Value> {
        let mut text = String::new();
        if self.accept('"').is_some() {
            loop {
                match self.take()? {
                    '"' => return Some(text.into()),
                    '\\' => text.push(self.take()?),
                    other => text.push(other),
                }
            }
        }
        // White space at the end counts only where it is escaped.
        let (mut length, mut has_escape) = (0, false);
        while !self.rest.starts_with([',', '}']) {
            let character = self.take().filter(|next| !matches!(next, '"' | '{'))?;
            has_escape |= character == '\\';
            text.push(if character == '\\' { self.take()? } else { character });
            if !SPACE.contains(&character) {
                length = text.len();
            }
        }
        text.truncate(length);
        (length > 0).then(|| if !has_escape && text.eq_ignore_ascii_case("null") { Value::Null } else { text.into() })
    }

    /// A field of a record keeps its white space, and any part of it may be quoted.
    fn field(&mut self) -> Option<String> {
        let (mut text, mut is_quoted) = (String::new(), false);
        while is_quoted || !self.rest.starts_with([',', ')']) {
            match self.take()? {
                '\\' => text.push(self.take()?),
                '"' if is_quoted && self.rest.starts_with('"') => text.push(self.take()?),
                '"' => is_quoted = !is_quoted,
                other => text.push(other),
            }
        }
        Some(text)
    }

    /// Passes over white space in any case.
    fn accept(&mut self, symbol: char) -> Option<()> {
        self.rest = self.rest.trim_start_matches(SPACE);
        self.rest.strip_prefix(symbol).map(|rest| self.rest = rest)
    }

    fn take(&mut self) -> Option<char> {
        let mut characters = self.rest.chars();
        characters.next().inspect(|_| self.rest = characters.as_str())
    }

    fn is_at_end(&self) -> bool {
        self.rest.trim_start_matches(SPACE).is_empty()
    }
}

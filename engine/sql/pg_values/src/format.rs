//! Strings that are put together from values of any type. Pure.

use crate::cast::cast;
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::strings::{from_count, quote_identifier, quote_literal, to_count};
use crate::types::Type;
use crate::value::Value;

pub(crate) fn functions() -> Vec<Function> {
    vec![
        Function::new("||(text, text) -> text", |call| join(call.text(0)?, call.text(1)?)),
        Function::new("||(text, any) -> text", |call| join(call.text(0)?, &cast_to_text(call, 1)?)),
        Function::new("||(any, text) -> text", |call| join(&cast_to_text(call, 0)?, call.text(1)?)),
        Function::new("concat(any, variadic any) -> text", |call| concat(call, "", call.rest(0))).with_nulls(),
        Function::new("concat_ws(text, variadic any) -> text", |call| concat(call, call.text(0)?, call.rest(1))),
        Function::new("format(text, variadic any) -> text", format),
        Function::new("quote_literal(text) -> text", literal),
        Function::new("quote_literal(any) -> text", literal),
        Function::new("quote_nullable(text) -> text", literal).with_nulls(),
        Function::new("quote_nullable(any) -> text", literal).with_nulls(),
        Function::new("num_nulls(variadic any) -> int4", |call| {
            Ok(from_count(call.arguments.iter().filter(|value| value.is_null()).count()))
        }),
        Function::new("num_nonnulls(variadic any) -> int4", |call| {
            Ok(from_count(call.arguments.iter().filter(|value| !value.is_null()).count()))
        }),
    ]
}

/// Unlike the text form, it spells booleans out and drops the blanks of `character`.
fn cast_to_text(call: &Call<'_>, at: usize) -> Result<String> {
    cast(call.value(at), &Type::Text, None, call.settings)?.to_text(call.settings)
}

fn join(first: &str, second: &str) -> Result<Value> {
    Error::check_size(first.len() + second.len()).map(|()| [first, second].concat().into())
}

fn literal(call: &Call<'_>) -> Result<Value> {
    Ok(if call.value(0).is_null() { "NULL".into() } else { quote_literal(&cast_to_text(call, 0)?).into() })
}

fn concat(call: &Call<'_>, separator: &str, values: &[Value]) -> Result<Value> {
    let mut out = String::new();
    for (index, value) in values.iter().filter(|value| !value.is_null()).enumerate() {
        out.extend((index > 0).then_some(separator));
        value.write(call.settings, &mut out)?;
        Error::check_size(out.len())?;
    }
    Ok(out.into())
}

fn format(call: &Call<'_>) -> Result<Value> {
    let (mut reader, mut out) = (Specifiers { call, rest: call.text(0)?, last_argument: 0 }, String::new());
    while let Some((before, after)) = reader.rest.split_once('%') {
        out.push_str(before);
        reader.rest = after;
        if reader.eat('%') { out.push('%') } else { reader.write_next(&mut out)? }
    }
    Ok((out + reader.rest).into())
}

struct Specifiers<'a> {
    call: &'a Call<'a>,
    rest: &'a str,
    last_argument: usize,
}

impl<'a> Specifiers<'a> {
    /// Reads `[position$][-][width | * | *position$]type`.
    fn write_next(&mut self, out: &mut String) -> Result<()> {
        let position = self.position()?;
        let is_left = self.eat('-');
        self.rest = self.rest.trim_start_matches('-');
        let width = if self.eat('*') { self.width_argument()? } else { self.number()?.unwrap_or_default() };
        let Some(kind) = ['s', 'I', 'L'].into_iter().find(|kind| self.eat(*kind)) else {
            return Err(Error::invalid_parameter("unrecognized format() type specifier: expected %s, %I, %L or %%"));
        };
        let value = self.argument(position)?;
        let text = match (kind, value.to_text(self.call.settings)?) {
            ('I', _) if value.is_null() => {
                return Err(Error::new("22004", "null values cannot be formatted as an SQL identifier"));
            }
            ('L', _) if value.is_null() => "NULL".to_owned(),
            ('I', text) => quote_identifier(&text),
            ('L', text) => quote_literal(&text),
            (_, text) => text,
        };
        let missing = to_count(width.saturating_abs()).saturating_sub(text.chars().count());
        Error::check_size(missing.saturating_add(out.len() + text.len()))?;
        out.extend(if is_left || width < 0 { [text, " ".repeat(missing)] } else { [" ".repeat(missing), text] });
        Ok(())
    }

    fn width_argument(&mut self) -> Result<i64> {
        let position = self.position()?;
        match cast(self.argument(position)?, &Type::Text, None, self.call.settings)? {
            Value::Text(text) => match Value::parse(&text, &Type::Int4, self.call.settings)? {
                Value::Int(width) if width != i64::from(i32::MIN) => Ok(width),
                _ => Err(out_of_range()),
            },
            _ => Ok(0),
        }
    }

    /// Without a position it is the one after the last.
    fn argument(&mut self, position: Option<usize>) -> Result<&'a Value> {
        self.last_argument = position.unwrap_or(self.last_argument + 1);
        self.call
            .arguments
            .get(self.last_argument)
            .ok_or_else(|| Error::invalid_parameter("too few arguments for format()"))
    }

    fn position(&mut self) -> Result<Option<usize>> {
        let start = self.rest;
        let position = self.number()?.filter(|_| self.eat('$'));
        match position {
            Some(0) => {
                return Err(Error::invalid_parameter("format specifies argument 0, but arguments are numbered from 1"));
            }
            None => self.rest = start,
            Some(_) => {}
        }
        Ok(position.map(to_count))
    }

    fn number(&mut self) -> Result<Option<i64>> {
        let (digits, rest) = self.rest.split_at(self.rest.bytes().take_while(u8::is_ascii_digit).count());
        self.rest = rest;
        (!digits.is_empty()).then(|| digits.parse::<i32>().map(i64::from).map_err(|_| out_of_range())).transpose()
    }

    fn eat(&mut self, wanted: char) -> bool {
        self.rest.strip_prefix(wanted).inspect(|rest| self.rest = rest).is_some()
    }
}

fn out_of_range() -> Error {
    Error::new("22003", "number is out of range")
}

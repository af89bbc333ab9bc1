//! What a path finds, by `serde_json`, which reads the text again for each step.

use std::collections::HashMap;
use std::fmt::{self, Formatter};

use lake_kernels::java_numbers::write_number;
use lake_kernels::json::Step;
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::records::JsonSyntax;
use crate::records::json::standard::to_standard;

fn standard(json: &str) -> Option<String> {
    match serde_json::from_str::<&RawValue>(json) {
        Ok(value) => Some(value.get().to_owned()),
        Err(_) => to_standard(json, JsonSyntax::WITHOUT_OPTIONS, None),
    }
}

/// The last member with this key.
pub(super) fn member(json: &str, key: &str) -> Option<String> {
    let (json, mut text) = (standard(json)?, String::new());
    let members: HashMap<String, &RawValue> = serde_json::from_str(&json).ok()?;
    write_found(members.get(key).map(|value| value.get()).filter(|value| *value != "null")?, &[], &mut text)?;
    Some(text)
}

/// Writes what is at the end of a path: a string without its quotes, all that a `[*]` finds as an array.
pub(super) fn write_found(json: &str, steps: &[Step], text: &mut String) -> Option<()> {
    let json = standard(json)?;
    let found = find(serde_json::from_str(&json).ok()?, steps, Style::Raw);
    found.is_any.then(|| text.push_str(&found.values.join(",")))
}

/// How Spark writes values at a place of the path.
#[derive(Clone, Copy, PartialEq)]
enum Style {
    Raw,
    Quoted,
    Flattened,
}

#[derive(Default)]
struct Found {
    values: Vec<String>,
    /// Arrays without a value in them do not count.
    is_any: bool,
}

fn find(json: &RawValue, steps: &[Step], style: Style) -> Found {
    let is_array = json.get().starts_with('[');
    let each = |step: &Step, rest: &[Step], style: Style| {
        let is_wanted = |part: &&RawValue| !matches!(step, Step::Key(_)) || part.get() != "null";
        let found: Vec<Found> =
            parts(json, step).into_iter().filter(is_wanted).map(|part| find(part, rest, style)).collect();
        let count = found.iter().filter(|found| found.is_any).count();
        (Found { values: found.into_iter().flat_map(|found| found.values).collect(), is_any: count > 0 }, count)
    };
    let wrapped = |found: Found| Found { values: vec![format!("[{}]", found.values.join(","))], ..found };
    match steps {
        [] if is_array && style == Style::Flattened => each(&Step::AllItems, &[], style).0,
        [] => {
            let mut text = String::new();
            match serde_json::from_str::<String>(json.get()) {
                Ok(string) if style == Style::Raw => text = string,
                _ => write_compact(json.get(), &mut text),
            }
            Found { values: vec![text], is_any: true }
        }
        [Step::AllItems, ..] if !is_array => Found::default(),
        [step @ Step::AllItems, Step::AllItems, rest @ ..] => wrapped(each(step, rest, Style::Flattened).0),
        [step @ Step::AllItems, rest @ ..] if style == Style::Quoted => wrapped(each(step, rest, style).0),
        [step @ Step::AllItems, rest @ ..] => {
            match each(step, rest, if style == Style::Raw { Style::Quoted } else { style }) {
                (_, 0) => Found::default(),
                (found, 1) => found,
                (found, _) => wrapped(found),
            }
        }
        [step @ Step::Item(_), rest @ ..] if rest.first() == Some(&Step::AllItems) => each(step, rest, Style::Quoted).0,
        [step, rest @ ..] => each(step, rest, style).0,
    }
}

/// What is no object or array has no parts.
fn parts<'a>(json: &'a RawValue, step: &Step) -> Vec<&'a RawValue> {
    let mut parts = Vec::new();
    let mut reader = serde_json::Deserializer::from_str(json.get());
    if (&mut reader).deserialize_any(Parts { step, parts: &mut parts }).is_err() {
        parts.clear();
    }
    parts
}

/// Takes the parts that a step goes to.
struct Parts<'a, 'p> {
    step: &'a Step,
    parts: &'a mut Vec<&'p RawValue>,
}

impl<'p> Visitor<'p> for Parts<'_, 'p> {
    type Value = ();

    fn expecting(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object or an array")
    }

    fn visit_map<M: MapAccess<'p>>(self, mut members: M) -> Result<(), M::Error> {
        let Step::Key(wanted) = self.step else {
            while members.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
            return Ok(());
        };
        while let Some(is_wanted) = members.next_key_seed(IsKey(wanted))? {
            // The first one of several.
            if is_wanted && self.parts.is_empty() {
                self.parts.push(members.next_value()?);
            } else {
                members.next_value::<IgnoredAny>()?;
            }
        }
        Ok(())
    }

    fn visit_seq<S: SeqAccess<'p>>(self, mut items: S) -> Result<(), S::Error> {
        let mut at = 0;
        while let Some(item) = items.next_element::<&RawValue>()? {
            let is_wanted = match self.step {
                Step::Item(wanted) => *wanted == at,
                Step::AllItems => true,
                Step::Key(_) => false,
            };
            if is_wanted {
                self.parts.push(item);
            }
            at += 1;
        }
        Ok(())
    }
}

/// Whether a key is this one.
struct IsKey<'a>(&'a str);

impl<'p> DeserializeSeed<'p> for IsKey<'_> {
    type Value = bool;

    fn deserialize<D: Deserializer<'p>>(self, deserializer: D) -> Result<bool, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for IsKey<'_> {
    type Value = bool;

    fn expecting(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        formatter.write_str("a key")
    }

    fn visit_str<E>(self, key: &str) -> Result<bool, E> {
        Ok(key == self.0)
    }
}

/// JSON as Spark writes it again: without blanks between its parts, and with numbers as Java has them.
pub(super) fn write_compact(json: &str, text: &mut String) {
    let is_of_number = |character: char| character.is_ascii_digit() || "+-.eE".contains(character);
    let mut rest = json;
    while let Some(first) = rest.chars().next() {
        let is_number = first == '-' || first.is_ascii_digit();
        let length = match first {
            '"' => string_length(rest),
            _ if is_number => rest.find(|character: char| !is_of_number(character)).unwrap_or(rest.len()),
            other => other.len_utf8(),
        };
        let (part, after) = rest.split_at_checked(length).unwrap_or((rest, ""));
        match part.parse::<f64>() {
            Ok(number) if is_number && part.contains(['.', 'e', 'E']) => {
                let _ = write_number(number, text);
            }
            _ if first.is_ascii_whitespace() => {}
            _ if let Ok(string) = serde_json::from_str::<String>(part) => {
                text.push('"');
                for unit in string.encode_utf16() {
                    match char::from_u32(unit.into()).map(|character| serde_json::to_string(&character).unwrap()) {
                        Some(quoted) if !quoted.starts_with("\"\\u") => text.push_str(&quoted[1..quoted.len() - 1]),
                        _ => text.push_str(&format!("\\u{unit:04X}")),
                    }
                }
                text.push('"');
            }
            _ => text.push_str(part),
        }
        rest = after;
    }
}

/// How long the string is that a text begins with, with its quotes.
fn string_length(json: &str) -> usize {
    let mut is_escaped = false;
    let mut inside = json.char_indices().skip(1);
    let end = inside.find(|(_, character)| {
        let is_end = *character == '"' && !is_escaped;
        is_escaped = *character == '\\' && !is_escaped;
        is_end
    });
    end.map_or(json.len(), |(place, _)| place + 1)
}

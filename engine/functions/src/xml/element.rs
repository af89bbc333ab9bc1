//! An element of XML, and the JSON value that it is for a type. Pure.

use arrow::datatypes::DataType;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use datafusion::common::{exec_datafusion_err, exec_err};
use datafusion::error::Result;
use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};
use serde_json::{Map, Number, Value};

use super::{ATTRIBUTE, TEXT};
use crate::csv::double;
use crate::xpath::{characters, damaged};

/// How many elements may be within each other: they are walked and freed by recursion.
const MOST_DEEP: usize = 200;

#[derive(Debug, Default)]
pub(super) struct Element {
    pub(super) name: String,
    pub(super) attributes: Vec<(String, String)>,
    pub(super) children: Vec<Element>,
    pub(super) text: String,
}

impl Element {
    /// The outermost element of a text.
    ///
    /// # Errors
    /// For a text that is no XML.
    pub(super) fn read(xml: &str) -> Result<Self> {
        let mut reader = Reader::from_str(xml);
        reader.config_mut().expand_empty_elements = true;
        // The elements that are open, within one that has no name.
        let mut open = vec![Self::default()];
        loop {
            let event = reader.read_event().map_err(|error| damaged(&error))?;
            match &event {
                Event::Eof => break,
                Event::Start(_) if open.len() > MOST_DEEP => {
                    return exec_err!("a text has more than {MOST_DEEP} elements of XML within each other");
                }
                Event::Start(start) => open.push(Self::start(start)?),
                Event::End(_) => {
                    if let (Some(element), Some(parent)) = (open.pop(), open.last_mut()) {
                        parent.children.push(element);
                    }
                }
                _ => {
                    if let (Some(part), Some(element)) = (characters(&event)?, open.last_mut()) {
                        element.text.push_str(&part);
                    }
                }
            }
        }
        let outer = open.pop().filter(|_| open.is_empty());
        let first = outer.and_then(|outer| outer.children.into_iter().next());
        first.ok_or_else(|| exec_datafusion_err!("a text is no XML: it has no element that is closed"))
    }

    fn start(start: &BytesStart<'_>) -> Result<Self> {
        let mut attributes = Vec::new();
        for attribute in start.attributes() {
            let attribute = attribute.map_err(|error| damaged(&error))?;
            let name = String::from_utf8_lossy(attribute.key.as_ref()).into_owned();
            attributes.push((name, attribute.unescape_value().map_err(|error| damaged(&error))?.into_owned()));
        }
        let name = String::from_utf8_lossy(start.name().as_ref()).into_owned();
        Ok(Self { name, attributes, ..Self::default() })
    }

    /// What it is for a type. An element of which there is one is an array of one where an array is wanted.
    pub(super) fn value(&self, kind: &DataType, has_attributes: bool) -> Value {
        match kind {
            DataType::Struct(fields) => {
                let member = |name: &String, kind| (name.clone(), self.member(name, kind, has_attributes));
                Value::Object(fields.iter().map(|field| member(field.name(), field.data_type())).collect())
            }
            DataType::Map(entries, _) => match entries.data_type() {
                DataType::Struct(sides) => match &**sides {
                    [_, side] => {
                        let member = |child: &Self| (child.name.clone(), child.value(side.data_type(), has_attributes));
                        let mut members = Map::new();
                        for (name, value) in self.attributes.iter().filter(|_| has_attributes) {
                            members.insert(format!("{ATTRIBUTE}{name}"), scalar(value, side.data_type()));
                        }
                        members.extend(self.children.iter().map(member));
                        Value::Object(members)
                    }
                    _ => Value::Null,
                },
                _ => Value::Null,
            },
            DataType::List(item) => Value::Array(vec![self.value(item.data_type(), has_attributes)]),
            plain => scalar(&self.text, plain),
        }
    }

    /// The attribute, the text or the elements that a field means.
    fn member(&self, name: &str, kind: &DataType, has_attributes: bool) -> Value {
        if name == TEXT {
            return if self.text.trim().is_empty() { Value::Null } else { scalar(&self.text, kind) };
        }
        let attribute = name.strip_prefix(ATTRIBUTE).filter(|_| has_attributes);
        let attribute = attribute.and_then(|name| self.attributes.iter().find(|(known, _)| known == name));
        if let Some((_, value)) = attribute {
            return scalar(value, kind);
        }
        let mut children = self.children.iter().filter(|child| child.name == name).peekable();
        if children.peek().is_none() {
            return Value::Null;
        }
        match kind {
            DataType::List(item) => {
                // An item that does not fit is left out.
                let read = |child: &Self| {
                    Some(child.value(item.data_type(), has_attributes))
                        .filter(|value| !value.is_null() || child.text.trim().is_empty())
                };
                Value::Array(children.filter_map(read).collect())
            }
            // The last one of several.
            _ => children.next_back().map_or(Value::Null, |child| child.value(kind, has_attributes)),
        }
    }
}

/// A text as JSON has its type. Dates, times and decimals are texts there. An empty one is only a string.
fn scalar(text: &str, kind: &DataType) -> Value {
    let text = text.trim();
    match kind {
        kind if text.is_empty() && *kind != DataType::Utf8 => Value::Null,
        DataType::Boolean => match text {
            "true" | "1" => Value::Bool(true),
            "false" | "0" => Value::Bool(false),
            _ => Value::Null,
        },
        kind if kind.is_integer() => text.parse::<i64>().map_or(Value::Null, Value::from),
        DataType::Float32 | DataType::Float64 => match double(text).map(Number::from_f64) {
            Some(Some(number)) => Value::Number(number),
            // What JSON has no number for, as NaN.
            Some(None) => Value::String(text.to_owned()),
            None => Value::Null,
        },
        DataType::Binary => Value::String(STANDARD.encode(text)),
        _ => Value::String(text.to_owned()),
    }
}

//! An element of XML, and the JSON value that it is for a type. Pure.

use std::cell::LazyCell;

use arrow::datatypes::{DataType, Field, Fields};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use datafusion::common::{exec_datafusion_err, exec_err};
use datafusion::error::Result;
use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, XmlVersion};
use serde_json::{Map, Number, Value};

use super::events::{characters, malformed};
use super::{ATTRIBUTE, TEXT};
use crate::csv::double;

/// How many elements may be within each other: they are walked and freed by recursion.
const MOST_DEEP: usize = 200;

#[derive(Debug, Default)]
pub(super) struct Element {
    pub(super) name: String,
    pub(super) attributes: Vec<(String, String)>,
    pub(super) children: Vec<Element>,
    /// The text nodes before each child, and after the last: that child's index, and the characters.
    texts: Vec<(usize, String)>,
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
        let mut is_in_text = false;
        loop {
            let event = reader.read_event().map_err(|error| malformed(&error))?;
            if let (Some(part), Some(element)) = (characters(&event)?, open.last_mut()) {
                match element.texts.last_mut().filter(|_| is_in_text) {
                    Some((_, text)) => text.push_str(&part),
                    None => element.texts.push((element.children.len(), part)),
                }
                is_in_text = true;
                continue;
            }
            is_in_text = false;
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
                _ => {}
            }
        }
        let outer = open.pop().filter(|_| open.is_empty());
        let first = outer.and_then(|outer| outer.children.into_iter().next());
        first.ok_or_else(|| exec_datafusion_err!("a text is no XML: it has no element that is closed"))
    }

    fn start(start: &BytesStart<'_>) -> Result<Self> {
        let mut attributes = Vec::new();
        for attribute in start.attributes() {
            let attribute = attribute.map_err(|error| malformed(&error))?;
            let name = attribute.key.as_ref().to_owned();
            let value = attribute.normalized_value(XmlVersion::Implicit1_0).map_err(|error| malformed(&error))?;
            attributes.push((name, value.into_owned()));
        }
        let name = start.name().as_ref().to_owned();
        Ok(Self { name, attributes, ..Self::default() })
    }

    /// The text nodes that are not blank.
    pub(super) fn text_nodes(&self) -> impl Iterator<Item = &str> {
        self.texts.iter().map(|(_, text)| text.as_str()).filter(|text| !text.trim().is_empty())
    }

    /// Everything between its tags. As in Spark, the tags of children are written again and nothing is escaped.
    pub(super) fn content(&self) -> String {
        let mut content = String::new();
        self.write_content(&mut content);
        content
    }

    fn write_content(&self, content: &mut String) {
        let mut texts = self.texts.iter().peekable();
        for (index, child) in self.children.iter().enumerate() {
            while let Some((_, text)) = texts.next_if(|(before, _)| *before == index) {
                content.push_str(text);
            }
            content.extend(["<", &child.name]);
            content.extend(child.attributes.iter().flat_map(|(name, value)| [" ", name, "=\"", value, "\""]));
            content.push('>');
            child.write_content(content);
            content.extend(["</", &child.name, ">"]);
        }
        content.extend(texts.map(|(_, text)| text.as_str()));
    }

    /// What it is for a type. An element of which there is one is an array of one where an array is wanted.
    pub(super) fn value(&self, kind: &DataType, has_attributes: bool) -> Value {
        match kind {
            DataType::Struct(fields) => {
                let member = |field: &Field| (field.name().clone(), self.member(field, fields, has_attributes));
                Value::Object(fields.iter().map(|field| member(field)).collect())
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
            plain => scalar(&self.content(), plain),
        }
    }

    /// The attribute, the text or the elements that a field means.
    fn member(&self, field: &Field, fields: &Fields, has_attributes: bool) -> Value {
        let (name, kind) = (field.name().as_str(), field.data_type());
        if name == TEXT {
            return match (self.text_nodes().last(), kind) {
                (None, _) => Value::Null,
                (_, DataType::List(item)) => self.text_nodes().map(|text| scalar(text, item.data_type())).collect(),
                (Some(last), _) => scalar(last, kind),
            };
        }
        // Case counts only where it tells two fields apart.
        let is_unique =
            LazyCell::new(|| fields.iter().filter(|other| equal_ignoring_case(other.name(), name)).count() == 1);
        let matches = |found: &str, wanted: &str| found == wanted || (equal_ignoring_case(found, wanted) && *is_unique);
        let attribute = name.strip_prefix(ATTRIBUTE).filter(|_| has_attributes);
        let attribute = attribute.and_then(|name| self.attributes.iter().find(|(found, _)| matches(found, name)));
        if let Some((_, value)) = attribute {
            return scalar(value, kind);
        }
        let mut children = self.children.iter().filter(|child| matches(&child.name, name)).peekable();
        if children.peek().is_none() {
            return Value::Null;
        }
        match kind {
            DataType::List(item) => {
                // An item that does not fit is left out.
                let read = |child: &Self| {
                    Some(child.value(item.data_type(), has_attributes))
                        .filter(|value| !value.is_null() || child.content().trim().is_empty())
                };
                Value::Array(children.filter_map(read).collect())
            }
            // The last one of several.
            _ => children.next_back().map_or(Value::Null, |child| child.value(kind, has_attributes)),
        }
    }
}

fn equal_ignoring_case(left: &str, right: &str) -> bool {
    if left.is_ascii() && right.is_ascii() {
        return left.eq_ignore_ascii_case(right);
    }
    left.chars().flat_map(char::to_lowercase).eq(right.chars().flat_map(char::to_lowercase))
}

/// A text as JSON has its type. Dates, times and decimals are texts there. An empty one is only a string.
fn scalar(text: &str, kind: &DataType) -> Value {
    let text = text.trim();
    match kind {
        kind if text.is_empty() && !kind.is_string() => Value::Null,
        DataType::Boolean => match text.to_ascii_lowercase().as_str() {
            "true" | "1" => Value::Bool(true),
            "false" | "0" => Value::Bool(false),
            _ => Value::Null,
        },
        kind if kind.is_integer() => text.parse::<i64>().map_or(Value::Null, Value::from),
        // Spark takes every comma for a separator of thousands, but not in integers.
        DataType::Decimal128(..) => Value::String(text.replace(',', "")),
        DataType::Float32 | DataType::Float64 => match double(&text.replace(',', "")).map(Number::from_f64) {
            Some(Some(number)) => Value::Number(number),
            // What JSON has no number for, as NaN.
            Some(None) => Value::String(text.to_owned()),
            None => Value::Null,
        },
        DataType::Binary => Value::String(STANDARD.encode(text)),
        _ => Value::String(text.to_owned()),
    }
}

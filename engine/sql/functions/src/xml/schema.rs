//! The schema that an example of XML has, as Spark infers it. Pure.

use std::collections::BTreeMap;

use arrow::datatypes::{DataType, Field, FieldRef, Fields};
use datafusion::error::Result;

use super::element::Element;
use super::{ATTRIBUTE, TEXT, has_attributes};
use crate::csv::double;
use crate::records::Options;
use crate::times::timestamp;
use crate::{ddl, written};

/// How long a date is: `2026-01-05`.
const DATE: usize = 10;

/// Finds the columns that the records of files have together.
#[derive(Debug)]
pub struct XmlInference {
    found: DataType,
    has_attributes: bool,
    infers_types: bool,
}

impl XmlInference {
    /// # Errors
    /// For an invalid option.
    pub fn new(options: &Options) -> Result<Self> {
        let infers_types = options.flag("inferSchema", true)?;
        Ok(Self { found: DataType::Null, has_attributes: has_attributes(options), infers_types })
    }

    /// # Errors
    /// For a record that is no XML.
    pub fn add(&mut self, record: &str) -> Result<()> {
        let own = kind(&Element::read(record)?, self.has_attributes);
        self.found = common(std::mem::replace(&mut self.found, DataType::Null), own);
        Ok(())
    }

    pub fn finish(self) -> Fields {
        let leaf = |kind: DataType| if self.infers_types { kind } else { DataType::Utf8 };
        if self.found.is_null() { Fields::empty() } else { fields(settled(self.found, &leaf)) }
    }
}

/// As `STRUCT<a: BIGINT>`.
pub(super) fn of(element: &Element, has_attributes: bool) -> String {
    ddl::write(&DataType::Struct(fields(settled(kind(element, has_attributes), &|kind| kind))))
}

/// An element with nothing but a text has that as its one field.
fn fields(kind: DataType) -> Fields {
    match kind {
        DataType::Struct(fields) => fields,
        plain => vec![Field::new(TEXT, plain, true)].into(),
    }
}

fn kind(element: &Element, has_attributes: bool) -> DataType {
    // By each name in lower case: its first spelling, and the types of the nodes that have it.
    let mut found: BTreeMap<String, (String, Vec<DataType>)> = BTreeMap::new();
    let mut add = |name: String, kind| found.entry(name.to_lowercase()).or_insert((name, Vec::new())).1.push(kind);
    for (name, value) in element.attributes.iter().filter(|_| has_attributes) {
        add(format!("{ATTRIBUTE}{name}"), plain(value));
    }
    for child in &element.children {
        add(child.name.clone(), kind(child, has_attributes));
    }
    if found.is_empty() {
        return plain(&element.content());
    }
    let mut found: BTreeMap<_, _> = found.into_values().collect();
    for text in element.text_nodes() {
        found.entry(TEXT.to_owned()).or_default().push(plain(text));
    }
    let field = |(name, kinds): (String, Vec<DataType>)| {
        let is_array = kinds.len() > 1;
        let kind = kinds.into_iter().reduce(common).unwrap_or(DataType::Null);
        Field::new(name, if is_array { DataType::new_list(kind, true) } else { kind }, true)
    };
    DataType::Struct(found.into_iter().map(field).collect())
}

/// The type that an example of a text has; none without one.
fn plain(text: &str) -> DataType {
    match text.trim() {
        "" => DataType::Null,
        text if text.parse::<i64>().is_ok() => DataType::Int64,
        text if double(text).is_some() => DataType::Float64,
        text if text.eq_ignore_ascii_case("true") || text.eq_ignore_ascii_case("false") => DataType::Boolean,
        text if text.len() == DATE && written::date(text).is_some() => DataType::Date32,
        text if text.len() > DATE && written::wall_clock(text).is_some() => timestamp(),
        _ => DataType::Utf8,
    }
}

/// The type for values of both; what has nothing in common is a string.
fn common(left: DataType, right: DataType) -> DataType {
    match (left, right) {
        (left, right) if left == right => left,
        (DataType::Null, known) | (known, DataType::Null) => known,
        (left, right) if left.is_numeric() && right.is_numeric() => {
            crate::conditions::common_type(&left, &right).unwrap_or(DataType::Float64)
        }
        (DataType::List(left), DataType::List(right)) => {
            DataType::new_list(common(left.data_type().clone(), right.data_type().clone()), true)
        }
        (DataType::List(item), one) | (one, DataType::List(item)) => {
            DataType::new_list(common(item.data_type().clone(), one), true)
        }
        (DataType::Date32, time @ DataType::Timestamp(..)) | (time @ DataType::Timestamp(..), DataType::Date32) => time,
        // Beside a plain text, only an element that has had a text stays a struct.
        (DataType::Struct(left), right) | (right, DataType::Struct(left))
            if right.is_nested() || left.find(TEXT).is_some() =>
        {
            let right = fields(right);
            let mut fields: BTreeMap<&String, DataType> = BTreeMap::new();
            for field in left.iter().chain(right.iter()) {
                let known = fields.remove(field.name()).unwrap_or(DataType::Null);
                fields.insert(field.name(), common(known, field.data_type().clone()));
            }
            DataType::Struct(fields.into_iter().map(|(name, data_type)| Field::new(name, data_type, true)).collect())
        }
        _ => DataType::Utf8,
    }
}

/// What has no example is a string.
fn settled(kind: DataType, leaf: &dyn Fn(DataType) -> DataType) -> DataType {
    match kind {
        DataType::Null => DataType::Utf8,
        DataType::List(item) => DataType::new_list(settled(item.data_type().clone(), leaf), true),
        DataType::Struct(fields) => {
            let settle =
                |field: &FieldRef| field.as_ref().clone().with_data_type(settled(field.data_type().clone(), leaf));
            DataType::Struct(fields.iter().map(settle).collect())
        }
        other => leaf(other),
    }
}

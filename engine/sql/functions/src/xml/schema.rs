//! The schema that an example of XML has, as Spark infers it. Pure.

use std::collections::BTreeMap;

use arrow::datatypes::{DataType, Field};

use super::element::Element;
use super::{ATTRIBUTE, TEXT};
use crate::csv::double;
use crate::json::schema::{common, settled};
use crate::times::timestamp;
use crate::{ddl, written};

/// How long a date is: `2026-01-05`.
const DATE: usize = 10;

/// As `STRUCT<a: BIGINT>`.
pub(super) fn of(element: &Element, has_attributes: bool) -> String {
    let kind = match kind(element, has_attributes) {
        fields @ DataType::Struct(_) => fields,
        plain => DataType::Struct(vec![Field::new(TEXT, plain, true)].into()),
    };
    ddl::write(&settled(kind))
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
        text if text.len() > DATE && written::local(text).is_some() => timestamp(),
        _ => DataType::Utf8,
    }
}

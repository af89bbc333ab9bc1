//! Structs as XML. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, ListArray, MapArray, RecordBatch, StringArray, StructArray};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::{exec_err, not_impl_err};
use datafusion::error::Result;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::variant::variant_type;

use super::{ATTRIBUTE, TEXT};
use crate::call::{Call, range};
use crate::formats::call_options;
use crate::records::{Options, TimeWriter};

const DEFAULT_TAG: &str = "ROW";
const INDENT: &str = "    ";

pub(super) fn to_xml(call: &Call<'_>) -> Result<ArrayRef> {
    let rows = call.array(0)?;
    if !matches!(rows.data_type(), DataType::Struct(_)) {
        return exec_err!("to_xml takes a struct, not {}", sql_type(rows.data_type()));
    }
    let options = call_options(call, 1, "dateFormat indent rowTag timestampFormat")?;
    let (times, tag) = (TimeWriter::new(&options)?, options.get("rowTag").unwrap_or(DEFAULT_TAG));
    let column = Column::new(&rows, &times)?;
    call.write_texts(|row, text| {
        if rows.is_null(row) {
            return Ok(None);
        }
        column.write(tag, row, Depth { level: 0, indent: options.get("indent").unwrap_or(INDENT) }, text);
        Ok(Some(()))
    })
}

/// Appends the rows as elements within the root of a file.
///
/// # Errors
/// For a type that XML cannot hold, and for a field or key that is no name in XML.
pub fn write_xml_rows(rows: &RecordBatch, row_tag: &str, options: &Options, text: &mut String) -> Result<()> {
    let column = Column::new(&(Arc::new(StructArray::from(rows.clone())) as ArrayRef), &TimeWriter::new(options)?)?;
    if let Some(name) = column.invalid_name() {
        return exec_err!("'{name}' is no name in XML: rename it with letters, digits, '_', '-' and '.'");
    }
    for row in 0..rows.num_rows() {
        column.write(row_tag, row, Depth { level: 1, indent: INDENT }, text);
    }
    Ok(())
}

/// Whether an element or attribute may have this name.
pub fn is_xml_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_alphabetic() || first == '_')
        && name.chars().all(|character| character.is_alphanumeric() || "_-.:".contains(character))
}

#[derive(Clone, Copy)]
struct Depth<'a> {
    level: usize,
    /// Without one, all is on one line.
    indent: &'a str,
}

/// A column whose values are elements.
enum Column {
    Texts(StringArray),
    /// Its fields with their names.
    Structs(StructArray, Vec<(String, Column)>),
    Lists(ListArray, Box<Column>),
    /// With its keys as texts, and its values.
    Maps(Box<(MapArray, StringArray, Column)>),
}

impl Column {
    fn new(values: &ArrayRef, times: &TimeWriter) -> Result<Self> {
        Ok(match values.data_type() {
            kind if *kind == variant_type() => return not_impl_err!("a variant as XML: cast it to a struct"),
            DataType::Struct(fields) => {
                let structs = values.as_struct().clone();
                let field = |(name, column): (&String, &ArrayRef)| -> Result<(String, Self)> {
                    Ok((name.clone(), Self::new(column, times)?))
                };
                let names = fields.iter().map(|field| field.name());
                let columns = names.zip(structs.columns()).map(field).collect::<Result<Vec<_>>>()?;
                Self::Structs(structs, columns)
            }
            DataType::List(_) => {
                let lists = values.as_list::<i32>().clone();
                let items = Self::new(lists.values(), times)?;
                Self::Lists(lists, Box::new(items))
            }
            DataType::Map(..) => {
                let maps = values.as_map().clone();
                let keys = cast(maps.keys(), &DataType::Utf8)?.as_string::<i32>().clone();
                let items = Self::new(maps.values(), times)?;
                Self::Maps(Box::new((maps, keys, items)))
            }
            kind if kind.is_binary() => return not_impl_err!("{} as XML", sql_type(kind)),
            _ => Self::Texts(times.texts(values)?),
        })
    }

    fn invalid_name(&self) -> Option<&str> {
        match self {
            Self::Texts(_) => None,
            Self::Lists(_, items) => items.invalid_name(),
            Self::Maps(entries) => {
                entries.1.iter().flatten().find(|key| !is_xml_name(key)).or_else(|| entries.2.invalid_name())
            }
            Self::Structs(_, fields) => fields.iter().find_map(|(name, column)| {
                if is_xml_name(name.strip_prefix(ATTRIBUTE).unwrap_or(name)) {
                    column.invalid_name()
                } else {
                    Some(name.as_str())
                }
            }),
        }
    }

    /// Writes the elements of a row, which have this name. NULL has none.
    fn write(&self, name: &str, row: usize, depth: Depth<'_>, text: &mut String) {
        match self {
            Self::Texts(values) => {
                if values.is_valid(row) {
                    begin(name, depth, text);
                    text.push('>');
                    write_content(values.value(row), text);
                    end(name, text);
                }
            }
            Self::Lists(lists, items) if lists.is_valid(row) => {
                for item in range(lists.value_offsets(), row).unwrap_or_default() {
                    items.write_item(name, item, depth, text);
                }
            }
            Self::Maps(entries) if entries.0.is_valid(row) => {
                let (maps, keys, values) = &**entries;
                begin(name, depth, text);
                text.push('>');
                let start = text.len();
                for entry in range(maps.value_offsets(), row).unwrap_or_default() {
                    values.write(keys.value(entry), entry, Depth { level: depth.level + 1, ..depth }, text);
                }
                close(name, text.len() > start, depth, text);
            }
            Self::Structs(structs, fields) if structs.is_valid(row) => write_struct(fields, name, row, depth, text),
            Self::Lists(..) | Self::Maps(..) | Self::Structs(..) => {}
        }
    }

    /// An array within an array is one element, with an `item` for each of its values.
    fn write_item(&self, name: &str, row: usize, depth: Depth<'_>, text: &mut String) {
        if !matches!(self, Self::Lists(lists, _) if lists.is_valid(row)) {
            return self.write(name, row, depth, text);
        }
        begin(name, depth, text);
        text.push('>');
        let start = text.len();
        self.write("item", row, Depth { level: depth.level + 1, ..depth }, text);
        close(name, text.len() > start, depth, text);
    }

    /// The text of a row that may be an attribute.
    fn text(&self, row: usize) -> Option<&str> {
        match self {
            Self::Texts(values) => values.is_valid(row).then(|| values.value(row)),
            _ => None,
        }
    }
}

fn write_struct(fields: &[(String, Column)], name: &str, row: usize, depth: Depth<'_>, text: &mut String) {
    begin(name, depth, text);
    let is_attribute = |field: &str| field != TEXT && field.starts_with(ATTRIBUTE);
    for (field, column) in fields.iter().filter(|(field, _)| is_attribute(field)) {
        if let Some(value) = column.text(row) {
            text.push(' ');
            text.push_str(field.strip_prefix(ATTRIBUTE).unwrap_or(field));
            text.push_str("=\"");
            write_attribute_value(value, text);
            text.push('"');
        }
    }
    text.push('>');
    let (mut has_children, mut has_text) = (false, false);
    for (field, column) in fields.iter().filter(|(field, _)| !is_attribute(field)) {
        if field == TEXT {
            has_text |= column.text(row).is_some();
            write_content(column.text(row).unwrap_or_default(), text);
        } else {
            let start = text.len();
            column.write(field, row, Depth { level: depth.level + 1, ..depth }, text);
            has_children |= text.len() > start;
        }
    }
    if has_text && !has_children { end(name, text) } else { close(name, has_children, depth, text) }
}

/// Ends an element that has other elements, or is empty.
fn close(name: &str, has_children: bool, depth: Depth<'_>, text: &mut String) {
    if has_children {
        indent(depth, text);
        end(name, text);
    } else {
        text.insert(text.len().saturating_sub(1), '/');
    }
}

/// Each element but the first one stands on a line of its own.
fn begin(name: &str, depth: Depth<'_>, text: &mut String) {
    if depth.level > 0 {
        indent(depth, text);
    }
    text.push('<');
    text.push_str(name);
}

fn indent(depth: Depth<'_>, text: &mut String) {
    text.extend((!depth.indent.is_empty()).then_some('\n'));
    text.extend(std::iter::repeat_n(depth.indent, depth.level));
}

fn end(name: &str, text: &mut String) {
    text.push_str("</");
    text.push_str(name);
    text.push('>');
}

/// Escapes what Spark escapes. A parser would read a plain carriage return as a line feed.
fn write_content(value: &str, text: &mut String) {
    for (at, character) in value.char_indices() {
        match character {
            '&' => text.push_str("&amp;"),
            '<' => text.push_str("&lt;"),
            // Only `]]>` is forbidden.
            '>' if at == 0 || text.ends_with(']') => text.push_str("&gt;"),
            '\r' => text.push_str("&#xd;"),
            _ => text.push(character),
        }
    }
}

/// Escapes what Spark escapes. A parser would read plain tabs and line breaks as spaces.
fn write_attribute_value(value: &str, text: &mut String) {
    for character in value.chars() {
        match character {
            '&' => text.push_str("&amp;"),
            '<' => text.push_str("&lt;"),
            '"' => text.push_str("&quot;"),
            '\t' => text.push_str("&#x9;"),
            '\n' => text.push_str("&#xa;"),
            '\r' => text.push_str("&#xd;"),
            _ => text.push(character),
        }
    }
}

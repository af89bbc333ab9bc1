//! `from_xml`, `to_xml` and `schema_of_xml`: rows as XML in texts, and back. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, StringViewArray};
use arrow::datatypes::DataType;
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use serde_json::Value;

use self::element::Element;
pub use self::schema::XmlInference;
pub use self::write::{is_xml_name, write_xml_rows};
use super::arguments::{Kind, takes};
use super::call::Call;
use super::formats::call_options;
use super::function::{function, gives};
use super::json::{gives_schema, read, takes_schema};
use super::records::Options;

mod element;
pub(crate) mod events;
mod schema;
mod write;

/// The option by which attributes are left out.
const NO_ATTRIBUTES: &str = "excludeAttribute";
/// What the name of an attribute begins with, as a field.
const ATTRIBUTE: &str = "_";
/// The field with the text of an element that has attributes, too.
const TEXT: &str = "_VALUE";

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let text = || gives(DataType::Utf8);
    vec![
        function("from_xml", takes_schema, gives_schema, from_xml),
        function("to_xml", takes(1, &[Kind::Any, Kind::Any]), text(), write::to_xml),
        function("schema_of_xml", takes(1, &[Kind::Text, Kind::Any]), text(), |call| {
            let options = call_options(call, 1, NO_ATTRIBUTES)?;
            let (texts, has_attributes) = (call.texts(0)?, has_attributes(&options));
            call.write_texts(|row, text| {
                let Some(xml) = texts.get(row) else { return Ok(None) };
                text.push_str(&schema::of(&Element::read(xml)?, has_attributes));
                Ok(Some(()))
            })
        }),
    ]
}

fn has_attributes(options: &Options) -> bool {
    !options.get(NO_ATTRIBUTES).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// A text that is no XML is a row of NULLs, and so is what a type does not hold.
fn from_xml(call: &Call<'_>) -> Result<ArrayRef> {
    let kind = call.gives();
    if !matches!(kind, DataType::Struct(_)) {
        return exec_err!("the schema of from_xml has columns, as in 'a INT, b STRING'");
    }
    let options = call_options(call, 2, &format!("dateFormat {NO_ATTRIBUTES} timestampFormat"))?;
    let (texts, has_attributes) = (call.texts(0)?, has_attributes(&options));
    let nothing = || Value::Object(serde_json::Map::new());
    let parse = |xml| Element::read(xml).map_or_else(|_| nothing(), |element| element.value(kind, has_attributes));
    let rows: Vec<Option<String>> = (0..call.rows).map(|row| Some(parse(texts.get(row)?).to_string())).collect();
    read::from_records(&rows, kind, &options)
}

/// The records of a file as structs. What a type does not hold is NULL.
///
/// # Errors
/// For a record that is no XML.
pub fn xml_rows(records: &StringViewArray, row_type: &DataType, options: &Options) -> Result<ArrayRef> {
    let parse = |xml: &str| Ok(Element::read(xml)?.value(row_type, has_attributes(options)).to_string());
    let rows = records.iter().map(|xml| xml.map(parse).transpose()).collect::<Result<Vec<_>>>()?;
    read::from_records(&rows, row_type, options)
}

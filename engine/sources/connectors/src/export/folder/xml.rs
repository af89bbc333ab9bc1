//! Rows as one document of XML. Pure.

use arrow::array::RecordBatch;
use lake_engine_base::Result;
use lake_engine_files::spark::Options;
use lake_engine_functions::{is_xml_name, write_xml_rows};

const DECLARATION: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\" standalone=\"yes\"?>";

pub(super) struct XmlEncoder {
    root_tag: String,
    row_tag: String,
    /// As in Spark, a file without rows is empty.
    has_rows: bool,
}

impl XmlEncoder {
    pub(super) fn new(options: &Options) -> Result<Self> {
        let tag = |option: &str, default: &str| match options.get(option).unwrap_or(default) {
            name if is_xml_name(name) => Ok(name.to_owned()),
            _ => Err(options.invalid_value(option, "the name of an element, such as book")),
        };
        Ok(Self { root_tag: tag("rootTag", "ROWS")?, row_tag: tag("rowTag", "")?, has_rows: false })
    }

    pub(super) fn write(&mut self, rows: &RecordBatch, options: &Options, text: &mut String) -> Result<()> {
        if !self.has_rows && rows.num_rows() > 0 {
            self.has_rows = true;
            text.push_str(&format!("{DECLARATION}\n<{}>", self.root_tag));
        }
        Ok(write_xml_rows(rows, &self.row_tag, options, text)?)
    }

    pub(super) fn finish(&self, text: &mut String) {
        if self.has_rows {
            text.push_str(&format!("\n</{}>", self.root_tag));
        }
    }
}

//! Files of XML, whose elements with the name `rowTag` are the rows. Edge.

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, RecordBatch, StringViewArray};
use arrow::datatypes::{DataType, Schema, SchemaRef};
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_functions::{XmlInference, xml_rows};
use lake_proto::ErrorClass;
use quick_xml::Reader;
use quick_xml::events::Event;

use super::listing::ListedFile;
use super::scan::is_ignored;
use super::text::{self, BATCH_ROWS, Batches};
use super::{Options, rows, types};
use crate::input::OpenFile;
use crate::lines::{Decoded, RecordDecoder, Window};
use crate::pieces::Part;
use crate::text::Place;

/// The columns that all records have together.
pub(super) async fn schema(files: &[ListedFile], options: &Options) -> Result<Schema> {
    let mut inference = XmlInference::new(options)?;
    for file in files {
        match add_records(&mut inference, &file.open, options).await {
            Err(error) if !is_ignored(&error, options) => return Err(error),
            _ => {}
        }
    }
    Ok(Schema::new(inference.finish().iter().map(types::declared).collect::<Vec<_>>()))
}

async fn add_records(inference: &mut XmlInference, file: &OpenFile, options: &Options) -> Result<()> {
    let mut batches = read_records(file.clone(), options).await?;
    while let Some(batch) = batches.try_next().await? {
        let mut records = text::lines_in(&batch)?.iter().flatten();
        records.try_for_each(|record| inference.add(record)).map_err(|error| file.bad(EngineError::from(error)))?;
    }
    Ok(())
}

pub(super) fn check(data: &Schema, options: &Options) -> Result<()> {
    if data.column_with_name(options.corrupt_column()).is_some() {
        let message = "XML has no column for corrupt records: declare strings, and convert them with try_cast";
        return Err(EngineError::invalid(ErrorCode::FileType, message));
    }
    row_tag(options).map(drop)
}

pub(super) async fn read(file: OpenFile, output: SchemaRef, options: &Options) -> Result<Batches> {
    let (records, options) = (read_records(file.clone(), options).await?, options.clone());
    let decode = move |batch: Result<RecordBatch>| {
        let (batch, row_type) = (batch?, DataType::Struct(output.fields().clone()));
        let values = xml_rows(text::lines_in(&batch)?, &row_type, &options)
            .map_err(|error| file.bad(EngineError::from(error)))?;
        rows::batch(&output, values.as_struct().columns().to_vec(), batch.num_rows())
    };
    Ok(records.map(decode).boxed())
}

fn row_tag(options: &Options) -> Result<&str> {
    let tag = options.get("rowTag").map(str::trim).filter(|tag| !tag.is_empty() && !tag.starts_with('<'));
    tag.ok_or_else(|| options.invalid_value("rowTag", "the name of the elements that are rows"))
}

async fn read_records(file: OpenFile, options: &Options) -> Result<Batches> {
    text::decode(file, &Part::Whole, options, ElementDecoder { tag: row_tag(options)?.to_owned() }).await
}

/// A character that is cut off at the end does not count.
fn has_invalid_utf8(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_err_and(|error| error.error_len().is_some())
}

struct ElementDecoder {
    tag: String,
}

impl RecordDecoder for ElementDecoder {
    fn decode(&mut self, window: Window<'_>, place: &Place<'_>) -> Result<Decoded> {
        let mark = window.bytes.len() - window.bytes.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(window.bytes).len();
        let mut reader = Reader::from_reader(window.bytes.get(mark..).unwrap_or_default());
        // A window begins within the elements around the rows.
        reader.config_mut().check_end_names = false;
        reader.config_mut().allow_unmatched_ends = true;
        let (mut records, mut consumed, mut depth, tag) = (Vec::new(), mark, 0_usize, self.tag.as_str());
        while records.len() < BATCH_ROWS {
            let ends_record = match reader.read_event() {
                Ok(Event::Eof) if depth == 0 => break,
                Err(quick_xml::Error::Encoding(_)) if has_invalid_utf8(window.bytes) => {
                    let message =
                        format!("'{}' is not in UTF-8: name its encoding with the option 'encoding'", place.file);
                    return Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::BadFile, message));
                }
                Ok(Event::Eof) | Err(_) if !window.is_last => break,
                Ok(Event::Eof) | Err(_) => {
                    let offset = window.offset + consumed as u64;
                    let message = format!("'{}' is no XML, or is cut off, after byte {offset}", place.file);
                    return Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::BadFile, message));
                }
                Ok(Event::Start(element)) if element.name().as_ref() == tag => {
                    depth += 1;
                    false
                }
                Ok(Event::End(element)) if element.name().as_ref() == tag && depth > 0 => {
                    depth -= 1;
                    true
                }
                Ok(event) => matches!(event, Event::Empty(element) if element.name().as_ref() == tag),
            };
            if depth == 0 {
                let end = mark + usize::try_from(reader.buffer_position()).unwrap_or_default();
                records.extend(window.bytes.get(consumed..end).filter(|_| ends_record).map(String::from_utf8_lossy));
                consumed = end;
            }
        }
        let column: ArrayRef = Arc::new(StringViewArray::from_iter_values(records));
        Ok(Decoded { consumed, batch: Some(RecordBatch::try_from_iter([("value", column)])?), reached_end: false })
    }
}

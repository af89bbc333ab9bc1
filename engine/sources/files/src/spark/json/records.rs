//! The records of a JSON file: its lines, or with `multiLine` the whole document. Edge.

use arrow::array::RecordBatch;
use futures::StreamExt as _;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::ErrorClass;

use crate::input::OpenFile;
use crate::json::framing::Framing;
use crate::lines::{Decoded, RecordDecoder, Window};
use crate::pieces::Part;
use crate::spark::text::{self, BATCH_ROWS, Batches};
use crate::spark::{Options, declared_encoding};
use crate::text::{Place, mark_length};

/// A longer array is read element by element, so that memory does not grow with it.
const MAX_ARRAY_BYTES: usize = 32 << 20;

/// The records of a piece as batches of [`text::line_batch`].
pub(in crate::spark) async fn read_records(file: OpenFile, part: &Part, options: &Options) -> Result<Batches> {
    let is_multiline = options.flag("multiLine", false)?;
    let batches = match is_multiline {
        true => text::decode(file, part, options, DocumentDecoder { elements: None }).await?,
        false => text::read_lines(file, part, options).await?,
    };
    // Spark replaces invalid bytes only in a document whose encoding is named.
    if options.is_lenient() || (is_multiline && declared_encoding(options)?.is_some()) {
        return Ok(batches.map(|batch| Ok(batch?.project(&[0])?)).boxed());
    }
    Ok(batches)
}

/// Each record of such a batch, and whether it is parsed. One that is not UTF-8 is corrupt.
pub(in crate::spark) fn records_in(batch: &RecordBatch) -> Result<impl Iterator<Item = (&str, bool)>> {
    let records = text::lines_in(batch)?.iter().enumerate();
    Ok(records.filter_map(move |(row, record)| Some((record?, text::is_utf8(batch, row)))))
}

struct DocumentDecoder {
    /// Set once the document is known to be a long array.
    elements: Option<Framing>,
}

impl RecordDecoder for DocumentDecoder {
    fn decode(&mut self, window: Window<'_>, place: &Place<'_>) -> Result<Decoded> {
        let start = if window.offset == 0 { mark_length(window.bytes) } else { 0 };
        let rest = window.bytes.get(start..).unwrap_or_default();
        if self.elements.is_none() && rest.len() > MAX_ARRAY_BYTES && rest.trim_ascii_start().starts_with(b"[") {
            self.elements = Some(Framing::Values { in_array: false });
        }
        let (records, consumed) = match &mut self.elements {
            Some(framing) => {
                let found = framing.records(&window, start, BATCH_ROWS).map_err(|why| {
                    EngineError::new(ErrorClass::DataQuality, ErrorCode::BadFile, format!("'{}': {why}", place.file))
                })?;
                (found.spans.into_iter().filter_map(|span| window.bytes.get(span)).collect(), found.consumed)
            }
            None if window.is_last => (vec![rest], window.bytes.len()),
            None => (Vec::new(), 0),
        };
        let batch = text::line_batch(records.into_iter().filter(|record| !record.is_empty()))?;
        Ok(Decoded { consumed, batch: Some(batch), reached_end: false })
    }
}

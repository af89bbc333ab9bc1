//! Files of text as lines, as Hadoop divides them. Edge.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{Array as _, ArrayRef, AsArray, BinaryViewArray, RecordBatch, StringViewArray, StringViewBuilder};
use arrow::compute::is_not_null;
use arrow::compute::kernels::zip::zip;
use arrow::datatypes::{DataType, SchemaRef};
use futures::stream::{self, BoxStream, StreamExt};
use lake_engine_base::{EngineError, Result};
use lake_engine_functions::records::LineEnd;

use super::scan::IGNORE_CORRUPT;
use super::{Options, rows};
use crate::input::{self, Blocks, Input, OpenFile};
use crate::lines::{self, Decoded, RecordDecoder, Window};
use crate::pieces::Part;
use crate::spark::declared_encoding;
use crate::text::{Place, mark_length};

/// Records of a batch at most.
pub(super) const BATCH_ROWS: usize = 8_192;

pub(super) type Batches = BoxStream<'static, Result<RecordBatch>>;

/// The place of a decoder in its window.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Cursor {
    pub(super) at: usize,
    /// Pieces are cut at line feeds, so a line behind a lone carriage return belongs to the piece of the line before it.
    follows_return: bool,
}

impl Cursor {
    pub(super) fn rewind(&mut self, window: &Window<'_>) {
        self.at = if window.offset == 0 { mark_length(window.bytes) } else { 0 };
    }

    pub(super) fn advance(&mut self, window: &Window<'_>, length: usize) {
        self.at += length;
        self.follows_return = window.bytes.get(..self.at).is_some_and(|passed| passed.ends_with(b"\r"));
    }

    pub(super) fn is_past_piece(&self, window: &Window<'_>) -> bool {
        self.at >= window.owned_until && !self.follows_return
    }

    /// The bytes from here on, if a record of this piece may begin with them.
    pub(super) fn rest<'a>(&self, window: &Window<'a>) -> Option<&'a [u8]> {
        window.bytes.get(self.at..).filter(|rest| !rest.is_empty() && !self.is_past_piece(window))
    }
}

/// Whether a line feed always ends a record, so that files can be cut there.
pub(super) fn can_split(options: &Options) -> Result<bool> {
    Ok(matches!(options.line_separator()?, None | Some("\n")) && !is_whole(options)?)
}

fn is_whole(options: &Options) -> Result<bool> {
    Ok(options.flag("multiLine", false)? || options.flag("wholetext", false)?)
}

/// The lines of a piece as batches of [`line_batch`], or the whole file as one row.
pub(super) async fn read_lines(file: OpenFile, part: &Part, options: &Options) -> Result<Batches> {
    let line_end = if is_whole(options)? { LineEnd::EndOfFile } else { LineEnd::new(options)? };
    decode(file, part, options, LineDecoder { line_end, cursor: Cursor::default() }).await
}

/// The column of a batch from [`read_lines`].
pub(super) fn lines_in(batch: &RecordBatch) -> Result<&StringViewArray> {
    let lines = batch.columns().first().and_then(|column| column.as_string_view_opt());
    lines.ok_or_else(|| EngineError::internal("lines are no strings"))
}

/// The lines as strings. If some are not UTF-8, a second column has the bytes of these.
pub(super) fn line_batch<'a>(lines: impl Iterator<Item = &'a [u8]>) -> Result<RecordBatch> {
    let (mut strings, mut invalid) = (StringViewBuilder::new(), BTreeMap::new());
    for (row, line) in lines.enumerate() {
        let string = String::from_utf8_lossy(line);
        if matches!(string, Cow::Owned(_)) {
            invalid.insert(row, line);
        }
        strings.append_value(string);
    }
    let strings: ArrayRef = Arc::new(strings.finish());
    let bytes = || (0..strings.len()).map(|row| invalid.get(&row).copied()).collect::<BinaryViewArray>();
    let bytes = (!invalid.is_empty()).then(|| ("invalid", Arc::new(bytes()) as ArrayRef));
    Ok(RecordBatch::try_from_iter(std::iter::once(("value", strings)).chain(bytes))?)
}

/// Whether a line of such a batch is UTF-8 in its file.
pub(super) fn is_utf8(batch: &RecordBatch, row: usize) -> bool {
    batch.columns().get(1).is_none_or(|invalid| invalid.is_null(row))
}

/// Such a batch with the columns of a scan, of which a binary one has the bytes of the lines.
pub(super) fn text_rows(batch: &RecordBatch, output: &SchemaRef) -> Result<RecordBatch> {
    let (lines, mut columns) = (lines_in(batch)?, Vec::new());
    for field in output.fields() {
        let bytes = || lines.clone().to_binary_view();
        columns.push(match (field.data_type(), batch.columns().get(1)) {
            (DataType::BinaryView, Some(invalid)) => zip(&is_not_null(invalid)?, invalid, &bytes())?,
            (DataType::BinaryView, None) => Arc::new(bytes()),
            _ => Arc::new(lines.clone()),
        });
    }
    rows::batch(output, columns, batch.num_rows())
}

/// Feeds a decoder with a piece. A file that must be decompressed or converted is read whole with its first piece.
pub(super) async fn decode<D: RecordDecoder>(
    file: OpenFile,
    part: &Part,
    options: &Options,
    decoder: D,
) -> Result<Batches> {
    let (start, end) = crate::exec::range(part, &file);
    let (input, is_plain) =
        input::open_text(&file, if start == 0 { end } else { 0 }, declared_encoding(options)?).await?;
    // Spark goes by the name. Without this option such a file is read as what it is.
    if is_plain && input::compression(&file.file.key).is_compressed() && options.flag(IGNORE_CORRUPT, false)? {
        return Err(file.bad("it is not compressed as its name says"));
    }
    Ok(match (start, is_plain) {
        (0, true) => lines::batches(input, file, (0, 0), end, false, decoder),
        (0, false) => lines::batches(input, file, (0, 0), u64::MAX, false, decoder),
        (_, false) => stream::empty().boxed(),
        (_, true) => {
            let input = Input::new(Blocks::stored(&file, start - 1, end), start - 1);
            lines::batches(input, file, (start, 0), end, true, decoder)
        }
    })
}

struct LineDecoder {
    line_end: LineEnd,
    cursor: Cursor,
}

impl RecordDecoder for LineDecoder {
    fn decode(&mut self, window: Window<'_>, _: &Place<'_>) -> Result<Decoded> {
        let mut lines = Vec::new();
        self.cursor.rewind(&window);
        for _ in 0..BATCH_ROWS {
            let Some(rest) = self.cursor.rest(&window) else { break };
            let Some((end, next)) = self.line_end.first_line(rest, window.is_last) else { break };
            lines.push(rest.get(..end).unwrap_or_default());
            self.cursor.advance(&window, next);
        }
        let batch = Some(line_batch(lines.into_iter())?);
        Ok(Decoded { consumed: self.cursor.at, batch, reached_end: self.cursor.is_past_piece(&window) })
    }
}

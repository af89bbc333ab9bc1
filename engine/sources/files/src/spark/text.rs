//! Files of text as lines, as Hadoop divides them. Edge.

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, RecordBatch, StringViewArray, StringViewBuilder};
use futures::stream::{self, BoxStream, StreamExt};
use lake_engine_base::{EngineError, Result};
use lake_engine_functions::records::LineEnd;

use super::Options;
use super::scan::IGNORE_CORRUPT;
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

/// The lines of a piece as one column, or the whole file as one row.
pub(super) async fn read_lines(file: OpenFile, part: &Part, options: &Options) -> Result<Batches> {
    let line_end = if is_whole(options)? { LineEnd::EndOfFile } else { LineEnd::new(options)? };
    decode(file, part, options, LineDecoder { line_end, cursor: Cursor::default() }).await
}

/// The column of a batch from [`read_lines`].
pub(super) fn lines_in(batch: &RecordBatch) -> Result<&StringViewArray> {
    let lines = batch.columns().first().and_then(|column| column.as_string_view_opt());
    lines.ok_or_else(|| EngineError::internal("lines are no strings"))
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
        let mut lines = StringViewBuilder::new();
        self.cursor.rewind(&window);
        for _ in 0..BATCH_ROWS {
            let Some(rest) = self.cursor.rest(&window) else { break };
            let Some((end, next)) = self.line_end.first_line(rest, window.is_last) else { break };
            lines.append_value(String::from_utf8_lossy(rest.get(..end).unwrap_or_default()));
            self.cursor.advance(&window, next);
        }
        let lines: ArrayRef = Arc::new(lines.finish());
        let batch = Some(RecordBatch::try_from_iter([("value", lines)])?);
        Ok(Decoded { consumed: self.cursor.at, batch, reached_end: self.cursor.is_past_piece(&window) })
    }
}

//! Where the records of a piece begin, when a line may be the rest of a quoted value. Edge (reads).
//!
//! A task finds its first record by reading from a little before its piece. That is a guess, because the text there may be inside
//! quotes, too. The task of the piece before knows where its own records end, and fails if the guess is another place.

use std::ops::RangeInclusive;

use lake_engine_base::{EngineError, Result};
use memchr::{memchr, memrchr};

use super::dialect::Dialect;
use super::tokenize::{Limits, Records, tokenize_joining};
use crate::input::{Blocks, Input, OpenFile};

const LOOKBACK_BYTES: u64 = 256 * 1024;
const RECORDS_AT_ONCE: usize = 1024;

/// How far the decoder of a piece has come.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Progress {
    /// Where the next record begins in the file.
    pub offset: u64,
    /// A record had several lines.
    pub has_joined: bool,
}

/// The boundaries between the records of one file.
pub(super) struct Boundaries {
    pub file: OpenFile,
    pub dialect: Dialect,
    /// Fields of a sound record.
    pub widths: RangeInclusive<usize>,
    /// Where the first record of the file begins.
    pub data_start: u64,
}

impl Boundaries {
    /// The file from the first record that starts at `start` or later, for a reader that expects to stop at `end`.
    ///
    /// # Errors
    /// The store's class.
    pub(super) async fn seek(&self, start: u64, end: u64) -> Result<Input> {
        let from = self.lookback(start);
        let mut input = Input::new(Blocks::stored(&self.file, from, end), from);
        if from > self.data_start {
            input.skip_line(&self.file).await?;
        }
        let mut records = Records::default();
        while input.offset < start && !(input.is_last && input.window.is_empty()) {
            let owned_until = usize::try_from(start - input.offset).unwrap_or(usize::MAX);
            let text: &[u8] = &input.window;
            let before = text.get(..owned_until).unwrap_or(text);
            let passed = match memrchr(b'\n', before) {
                Some(line_end) if memchr(self.dialect.quote, before).is_none() => line_end + 1,
                _ => {
                    let limits = Limits { records: RECORDS_AT_ONCE, owned_until, is_last: input.is_last };
                    tokenize_joining(text, &self.dialect, &self.widths, limits, &mut records);
                    records.consumed
                }
            };
            input.consume(passed);
            if passed == 0 {
                input.grow(&self.file).await?;
            }
        }
        Ok(input)
    }

    /// Makes sure that the piece behind `end` goes on where this one has stopped, whose first record began at `first`.
    ///
    /// # Errors
    /// `invalid-job` (code `csv-options`) when it does not; the store's class.
    pub(super) async fn verify(&self, first: u64, end: u64, progress: Progress) -> Result<()> {
        let are_lines_records = !progress.has_joined && first <= self.lookback(end);
        if end >= self.file.file.size || are_lines_records || self.seek(end, end).await?.offset == progress.offset {
            return Ok(());
        }
        let message = format!(
            "'{}' cannot be divided among tasks, because of a quoted value with line breaks around byte {end}; set \
             csv = {{ multiline = true }}",
            self.file.name
        );
        Err(EngineError::invalid("csv-options", message))
    }

    fn lookback(&self, start: u64) -> u64 {
        start.saturating_sub(LOOKBACK_BYTES).max(self.data_start)
    }
}

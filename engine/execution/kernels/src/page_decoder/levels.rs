//! Decodes the definition levels of a page. Pure.

use arrow::buffer::{BooleanBuffer, Buffer, NullBuffer};
use arrow::error::Result;

use super::hybrid::HybridDecoder;

/// The levels of the rows that have not been read yet.
#[derive(Clone)]
pub struct LevelDecoder {
    decoder: HybridDecoder,
    /// That of a row with a value.
    max: u32,
    /// `None` for a column that is in no struct.
    last: Option<Vec<u32>>,
}

impl LevelDecoder {
    /// For a nullable column. `bytes` lack their length.
    pub fn for_column(bytes: Buffer) -> Self {
        Self { decoder: HybridDecoder::new(bytes, 1), max: 1, last: None }
    }

    /// For a field of structs. `max` is at least 1.
    #[expect(clippy::cast_possible_truncation, reason = "a level has at most eight bits")]
    pub fn for_field(bytes: Buffer, max: u8) -> Self {
        let width = (u8::BITS - max.leading_zeros()) as u8;
        Self { decoder: HybridDecoder::new(bytes, width), max: u32::from(max), last: Some(Vec::new()) }
    }

    /// Which of the next rows have a value; `None` when all have one.
    pub fn read(&mut self, rows: usize) -> Result<Option<NullBuffer>> {
        if let Some(last) = &mut self.last {
            last.clear();
        }
        if self.decoder.skip_run_of(self.max, rows)? {
            return Ok(None);
        }
        let present = match &mut self.last {
            Some(last) => {
                last.resize(rows, 0);
                self.decoder.read(last)?;
                BooleanBuffer::collect_bool(rows, |row| last.get(row) == Some(&self.max))
            }
            None => self.decoder.read_bits(rows)?,
        };
        Ok(Some(NullBuffer::new(present)).filter(|nulls| nulls.null_count() > 0))
    }

    /// For a field of structs, the levels of the rows that were read last. They may be left out when all rows have a value.
    pub fn last_levels(&self) -> &[u32] {
        self.last.as_deref().unwrap_or_default()
    }
}

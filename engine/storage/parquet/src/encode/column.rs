//! One column of the open row group, with a chunk for each of its leaves. Pure.

use arrow::array::RecordBatch;
use arrow::datatypes::FieldRef;
use lake_kernels::nans::has_nan;
use parquet::arrow::arrow_writer::{ArrowColumnWriter, compute_leaves};
use parquet::errors::{ParquetError, Result};

use super::chunk::Chunk;
use super::leaves::Leaf;

/// Columns are independent, so each may be encoded on another thread.
pub struct ColumnEncoder {
    pub(super) position: usize,
    pub(super) field: FieldRef,
    pub(super) chunks: Vec<ChunkWriter>,
    pub(super) has_nan: bool,
}

pub(super) enum ChunkWriter {
    /// Texts, doubles and what is stored as whole numbers, with Snappy.
    Own(Leaf, Box<Chunk>),
    /// Parquet's writer has the other types and compressions, and what is in lists and maps.
    Other(Box<ArrowColumnWriter>),
}

impl ColumnEncoder {
    /// Takes its column of rows that have those of the file.
    ///
    /// # Errors
    /// For other columns.
    pub fn write(&mut self, rows: &RecordBatch) -> Result<()> {
        let values = rows.columns().get(self.position).ok_or_else(other_columns)?;
        let needs_levels = self.chunks.iter().any(|chunk| matches!(chunk, ChunkWriter::Other(_)));
        let mut levels = if needs_levels { compute_leaves(&self.field, values)? } else { Vec::new() }.into_iter();
        for chunk in &mut self.chunks {
            match (chunk, levels.next()) {
                (ChunkWriter::Own(leaf, chunk), _) => {
                    let (values, parents) = leaf.values(rows).ok_or_else(other_columns)?;
                    chunk.write(values, &parents)?;
                }
                (ChunkWriter::Other(writer), levels) => writer.write(&levels.ok_or_else(other_columns)?)?,
            }
        }
        self.has_nan |= has_nan(values.as_ref());
        Ok(())
    }

    /// About how large its chunks will be in the file.
    pub(super) fn bytes(&self) -> usize {
        let bytes = |chunk: &ChunkWriter| match chunk {
            ChunkWriter::Own(_, chunk) => chunk.bytes(),
            ChunkWriter::Other(writer) => writer.get_estimated_total_bytes(),
        };
        self.chunks.iter().map(bytes).sum()
    }
}

pub(super) fn other_columns() -> ParquetError {
    ParquetError::General("the rows have other columns than their file".to_owned())
}

//! Row groups as blocks. A page is decompressed only when one of its rows is wanted. Pure.

mod byte_arrays;
mod chunk;
mod column;
mod stored;
#[cfg(test)]
mod tests;

use std::ops::Range;

use arrow::array::new_null_array;
use arrow::datatypes::{DataType, Fields, SchemaRef};
use bytes::Bytes;
use datafusion::common::internal_err;
use datafusion::error::Result;
use lake_kernels::blocks::{Block, Marks};
use parquet::arrow::arrow_reader::RowSelection;
use parquet::arrow::parquet_to_arrow_schema;
use parquet::file::metadata::ParquetMetaData;

use self::chunk::ChunkRequest;
use self::column::ColumnDecoder;
pub(crate) use self::column::PhysicalType;
pub(crate) use self::stored::ColumnLocation;
use self::stored::Group;
use crate::selection::BlockSource;

/// Where and how one file has the columns of a scan.
pub struct FileColumns {
    pub(crate) schema: SchemaRef,
    /// For each column.
    pub(crate) stored: Vec<ColumnLocation>,
}

/// Whether the decoder can give such a column: it has no list and no map. The rows that it skips are NULL, so all fields of
/// structs must be nullable.
pub fn is_decodable(kind: &DataType) -> bool {
    match kind {
        DataType::Struct(fields) => fields.iter().all(|field| field.is_nullable() && is_decodable(field.data_type())),
        other => !other.is_nested(),
    }
}

impl FileColumns {
    /// Finds the columns, which are [decodable](is_decodable), and their fields by name. `None` when one of them is spelled in
    /// another case, would need a cast, or has a type or an encoding that only the reader of `parquet` knows.
    pub fn find(footer: &ParquetMetaData, schema: SchemaRef) -> Option<Self> {
        let descriptor = footer.file_metadata().schema_descr();
        let (nodes, file) = (descriptor.root_schema().get_fields(), parquet_to_arrow_schema(descriptor, None).ok()?);
        let stored = Group { footer, nodes, fields: file.fields(), first_leaf: 0, level: 0 }.find(schema.fields())?;
        Some(Self { schema, stored })
    }

    /// What to fetch of a row group. With a `selection` and an offset index, these are only the pages that have one of its rows.
    ///
    /// # Errors
    /// `ParquetError` for a damaged footer.
    pub fn request<'a>(
        &'a self,
        footer: &'a ParquetMetaData,
        group: usize,
        selection: Option<&RowSelection>,
    ) -> Result<RowGroupRequest<'a>> {
        let mut chunks = Vec::with_capacity(self.stored.len());
        for leaf in self.stored.iter().flat_map(ColumnLocation::leaves) {
            chunks.push(ChunkRequest::new(footer, group, leaf, selection)?);
        }
        Ok(RowGroupRequest { columns: self, chunks })
    }
}

/// A row group whose bytes are still to be fetched.
pub struct RowGroupRequest<'a> {
    columns: &'a FileColumns,
    /// For each leaf.
    chunks: Vec<ChunkRequest<'a>>,
}

impl RowGroupRequest<'_> {
    /// The parts of the file that it needs.
    pub fn ranges(&self) -> Vec<Range<u64>> {
        self.chunks.iter().flat_map(|chunk| chunk.ranges.clone()).collect()
    }

    /// `parts` are the bytes of [`Self::ranges`].
    ///
    /// # Errors
    /// `ParquetError` for an unknown compression.
    pub fn into_decoder(self, parts: Vec<Bytes>) -> Result<RowGroupDecoder> {
        let (mut chunks, mut parts) = (self.chunks.into_iter(), parts.into_iter());
        let mut open = |physical: PhysicalType, kind: &DataType| {
            let Some(chunk) = chunks.next() else { return internal_err!("a leaf has no chunk") };
            let (column, rows) = (chunk.metadata.column_descr_ptr(), chunk.rows);
            Ok(ColumnDecoder::new(chunk.into_pages(&mut parts)?, rows, &column, physical, kind))
        };
        let decoders = Decoder::for_fields(&self.columns.stored, self.columns.schema.fields(), &mut open)?;
        Ok(RowGroupDecoder { columns: decoders.into_iter().map(|decoder| (decoder, None)).collect(), rows: 0..0 })
    }
}

/// The blocks of a row group whose bytes are in memory.
pub struct RowGroupDecoder {
    /// Each with its block of `rows`, once that was asked for.
    columns: Vec<(Decoder, Option<Block>)>,
    rows: Range<usize>,
}

impl BlockSource for RowGroupDecoder {
    fn advance(&mut self, rows: Range<usize>) -> bool {
        self.columns.iter_mut().for_each(|(_, block)| *block = None);
        self.rows = rows;
        true
    }

    fn block(&mut self, column: usize, wanted: &Marks) -> Result<&Block> {
        let Some((decoder, slot)) = self.columns.get_mut(column) else {
            return internal_err!("a scan has no column {column}");
        };
        let block = slot.take().map_or_else(|| decoder.read(&self.rows, wanted), Ok)?;
        Ok(slot.insert(block))
    }

    fn finish(&mut self) -> Result<()> {
        self.columns.iter_mut().try_for_each(|(decoder, _)| decoder.finish())
    }
}

/// Has the shape of a [`ColumnLocation`].
enum Decoder {
    Missing(DataType),
    Leaf(Box<ColumnDecoder>),
    Struct(u32, Fields, Vec<Decoder>),
}

impl Decoder {
    /// `open` is called for each leaf in turn.
    fn for_fields(
        stored: &[ColumnLocation],
        fields: &Fields,
        open: &mut dyn FnMut(PhysicalType, &DataType) -> Result<ColumnDecoder>,
    ) -> Result<Vec<Self>> {
        let mut decoders = Vec::with_capacity(stored.len());
        for (stored, field) in stored.iter().zip(fields) {
            decoders.push(match (stored, field.data_type()) {
                (ColumnLocation::Leaf(_, physical), kind) => Self::Leaf(Box::new(open(*physical, kind)?)),
                (ColumnLocation::Struct(level, stored), DataType::Struct(fields)) => {
                    Self::Struct(*level, fields.clone(), Self::for_fields(stored, fields, open)?)
                }
                (ColumnLocation::Missing | ColumnLocation::Struct(..), kind) => Self::Missing(kind.clone()),
            });
        }
        Ok(decoders)
    }

    fn read(&mut self, rows: &Range<usize>, wanted: &Marks) -> Result<Block> {
        match self {
            Self::Missing(kind) => Ok(Block::from_array(new_null_array(kind, rows.len()))),
            Self::Leaf(leaf) => leaf.read(rows.clone(), wanted),
            Self::Struct(level, fields, decoders) => {
                let blocks = decoders.iter_mut().map(|decoder| decoder.read(rows, wanted)).collect::<Result<_>>()?;
                let nulls = decoders.iter().find_map(Self::first_leaf).and_then(|leaf| leaf.struct_nulls(*level));
                Ok(Block::from_fields(fields.clone(), blocks, nulls, rows.len()))
            }
        }
    }

    fn first_leaf(&self) -> Option<&ColumnDecoder> {
        match self {
            Self::Missing(_) => None,
            Self::Leaf(leaf) => Some(leaf),
            Self::Struct(_, _, decoders) => decoders.iter().find_map(Self::first_leaf),
        }
    }

    fn finish(&mut self) -> Result<()> {
        match self {
            Self::Missing(_) => Ok(()),
            Self::Leaf(leaf) => leaf.finish(),
            Self::Struct(_, _, decoders) => decoders.iter_mut().try_for_each(Self::finish),
        }
    }
}

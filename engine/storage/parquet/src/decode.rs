//! Row groups as blocks. A page is decompressed only when one of its rows is wanted. Pure.

mod byte_arrays;
mod chunk;
mod column;
#[cfg(test)]
mod tests;

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use arrow::array::new_null_array;
use arrow::datatypes::{DataType, SchemaRef, TimeUnit};
use bytes::Bytes;
use datafusion::common::internal_err;
use datafusion::error::Result;
use lake_kernels::blocks::{Block, Marks};
use lake_kernels::page_decoder::FixedType;
use parquet::arrow::arrow_reader::RowSelection;
use parquet::arrow::parquet_to_arrow_schema;
use parquet::basic::{Encoding, Type};
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaData};
use parquet::schema::types::ColumnDescriptor;

use self::chunk::ChunkRequest;
use self::column::ColumnDecoder;
pub(crate) use self::column::PhysicalType;
use crate::selection::BlockSource;

/// Where and how one file has the columns of a scan.
pub struct FileColumns {
    pub(crate) schema: SchemaRef,
    /// For each column, its position among the leaves of the file. One that the file lacks is NULL.
    pub(crate) leaves: Vec<Option<(usize, PhysicalType)>>,
}

impl FileColumns {
    /// Finds the columns by name. `None` when one of them is spelled in another case, would need a cast, or has a type or an
    /// encoding that only the reader of `parquet` knows.
    pub fn find(footer: &ParquetMetaData, schema: SchemaRef) -> Option<Self> {
        let descriptor = footer.file_metadata().schema_descr();
        let stored = parquet_to_arrow_schema(descriptor, None).ok()?;
        let mut by_name = BTreeMap::new();
        for leaf in (0..descriptor.num_columns()).rev() {
            by_name.insert(descriptor.get_column_root(leaf).name(), leaf);
        }
        let lower_case_names =
            LazyCell::new(|| by_name.keys().map(|name| name.to_lowercase()).collect::<BTreeSet<_>>());
        let mut leaves = Vec::with_capacity(schema.fields().len());
        for field in schema.fields() {
            let Some(leaf) = by_name.get(field.name().as_str()).copied() else {
                if lower_case_names.contains(&field.name().to_lowercase()) {
                    return None;
                }
                leaves.push(None);
                continue;
            };
            let found = stored.fields().get(descriptor.get_column_root_idx(leaf))?;
            let mut chunks = footer.row_groups().iter().map(|group| group.columns().get(leaf));
            if found.name() != field.name() || !chunks.all(|chunk| chunk.is_some_and(has_known_encodings)) {
                return None;
            }
            leaves.push(Some((leaf, physical_type(&descriptor.column(leaf), found.data_type(), field.data_type())?)));
        }
        Some(Self { schema, leaves })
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
        let mut chunks = Vec::with_capacity(self.leaves.len());
        for leaf in &self.leaves {
            chunks.push(leaf.map(|(leaf, _)| ChunkRequest::new(footer, group, leaf, selection)).transpose()?);
        }
        Ok(RowGroupRequest { columns: self, chunks })
    }
}

/// A row group whose bytes are still to be fetched.
pub struct RowGroupRequest<'a> {
    columns: &'a FileColumns,
    chunks: Vec<Option<ChunkRequest<'a>>>,
}

impl RowGroupRequest<'_> {
    /// The parts of the file that it needs.
    pub fn ranges(&self) -> Vec<Range<u64>> {
        self.chunks.iter().flatten().flat_map(|chunk| chunk.ranges.clone()).collect()
    }

    /// `parts` are the bytes of [`Self::ranges`].
    ///
    /// # Errors
    /// `ParquetError` for an unknown compression.
    pub fn into_decoder(self, parts: Vec<Bytes>) -> Result<RowGroupDecoder> {
        let (FileColumns { schema, leaves }, mut parts) = (self.columns, parts.into_iter());
        let mut columns = Vec::with_capacity(leaves.len());
        for ((chunk, leaf), field) in self.chunks.into_iter().zip(leaves).zip(schema.fields()) {
            let decoder = match chunk.zip(*leaf) {
                Some((chunk, (_, physical))) => {
                    let (column, rows) = (chunk.metadata.column_descr_ptr(), chunk.rows);
                    Some(ColumnDecoder::new(chunk.into_pages(&mut parts)?, rows, &column, physical, field.data_type()))
                }
                None => None,
            };
            columns.push((decoder, None));
        }
        Ok(RowGroupDecoder { schema: Arc::clone(schema), columns, rows: 0..0 })
    }
}

/// The blocks of a row group whose bytes are in memory.
pub struct RowGroupDecoder {
    schema: SchemaRef,
    /// Each with its block of `rows`, once that was asked for.
    columns: Vec<(Option<ColumnDecoder>, Option<Block>)>,
    rows: Range<usize>,
}

impl BlockSource for RowGroupDecoder {
    fn advance(&mut self, rows: Range<usize>) -> bool {
        self.columns.iter_mut().for_each(|(_, block)| *block = None);
        self.rows = rows;
        true
    }

    fn block(&mut self, column: usize, wanted: &Marks) -> Result<&Block> {
        let Some(((decoder, slot), field)) = self.columns.get_mut(column).zip(self.schema.fields().get(column)) else {
            return internal_err!("a scan has no column {column}");
        };
        let block = match (slot.take(), decoder) {
            (Some(block), _) => block,
            (None, Some(decoder)) => decoder.read(self.rows.clone(), wanted)?,
            (None, None) => Block::from_array(new_null_array(field.data_type(), self.rows.len())),
        };
        Ok(slot.insert(block))
    }

    fn finish(&mut self) -> Result<()> {
        self.columns.iter_mut().filter_map(|(decoder, _)| decoder.as_mut()).try_for_each(ColumnDecoder::finish)
    }
}

/// `stored` is the type that the file gives the column.
fn physical_type(column: &ColumnDescriptor, stored: &DataType, wanted: &DataType) -> Option<PhysicalType> {
    use DataType as T;
    let fixed = match (column.physical_type(), stored, wanted) {
        (Type::BYTE_ARRAY, T::Utf8, T::Utf8View) | (Type::BYTE_ARRAY, T::Binary, T::BinaryView) => {
            return Some(PhysicalType::ByteArray);
        }
        (Type::INT96, T::Timestamp(..), T::Timestamp(TimeUnit::Microsecond, zone)) => {
            zone.as_deref().is_none_or(|zone| zone == "UTC").then_some(FixedType::Int96)
        }
        _ if stored != wanted => None,
        (Type::BOOLEAN, T::Boolean, _) => Some(FixedType::Boolean),
        (Type::INT32, T::Int8 | T::Int16 | T::Int32 | T::Date32 | T::Decimal128(..), _)
        | (Type::FLOAT, T::Float32, _) => Some(FixedType::Bits32),
        (Type::INT64, T::Int64 | T::Timestamp(..) | T::Decimal128(..), _) | (Type::DOUBLE, T::Float64, _) => {
            Some(FixedType::Bits64)
        }
        (Type::FIXED_LEN_BYTE_ARRAY, T::Decimal128(..), _) => {
            let width = usize::try_from(column.type_length()).ok()?;
            (1..=size_of::<i128>()).contains(&width).then_some(FixedType::Bytes(width))
        }
        _ => None,
    };
    fixed.map(PhysicalType::Fixed)
}

#[expect(deprecated, reason = "Spark names BIT_PACKED for the levels that a column does not have")]
fn has_known_encodings(chunk: &ColumnChunkMetaData) -> bool {
    let has_known_levels =
        || chunk.column_descr().max_def_level() == 0 || chunk.encodings().any(|encoding| encoding == Encoding::RLE);
    let is_known = |encoding| match encoding {
        Encoding::PLAIN | Encoding::PLAIN_DICTIONARY | Encoding::RLE | Encoding::RLE_DICTIONARY => true,
        Encoding::BIT_PACKED => has_known_levels(),
        _ => false,
    };
    chunk.encodings().next().is_some() && chunk.encodings().all(is_known)
}

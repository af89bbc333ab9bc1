//! The bytes of one Parquet file. Pure.

mod chunk;
mod column;
pub mod leaves;
mod segments;

use std::io::{self, Write};
use std::mem;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, FieldRef, SchemaRef, TimeUnit};
use bytes::Bytes;
use lake_engine_base::parquet_file::take_float_bounds;
use lake_kernels::pages::{PageEncoder, Physical};
use parquet::arrow::ArrowWriter;
use parquet::arrow::arrow_writer::ArrowRowGroupWriterFactory;
use parquet::basic::{Compression, Type};
use parquet::column::writer::ColumnCloseResult;
use parquet::errors::Result;
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaData};
use parquet::file::properties::WriterProperties;
use parquet::file::statistics::Statistics;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::{ColumnDescPtr, TypePtr};

use self::chunk::Chunk;
pub use self::column::ColumnEncoder;
use self::column::{ChunkWriter, other_columns};
use self::leaves::{Leaf, leaves};
use self::segments::Segments;

/// Encodes rows, and hands out the bytes of each row group that is full.
pub struct FileEncoder {
    schema: SchemaRef,
    file: SerializedFileWriter<Segments>,
    factory: ArrowRowGroupWriterFactory,
    leaves: Vec<Leaf>,
    /// Of the open row group; none while it has no rows.
    columns: Vec<ColumnEncoder>,
    rows: usize,
    /// The bounds that the footer lacks because of NaN, by the position of their chunk in a row group.
    pub omitted_bounds: Vec<(usize, Statistics)>,
}

impl FileEncoder {
    /// # Errors
    /// For a type that Parquet does not have.
    pub fn new(schema: SchemaRef, properties: WriterProperties) -> Result<Self> {
        let writer = ArrowWriter::try_new(Segments::default(), schema.clone(), Some(properties))?;
        let (file, factory) = writer.into_serialized_writer()?;
        Ok(Self::over(schema, file, factory))
    }

    /// For a file whose schema is `stored`. Its values are encoded as those of `encoded`, which differs only in physical types
    /// with the same bytes.
    ///
    /// # Errors
    /// For a schema that is no group.
    pub fn with_types(
        schema: SchemaRef,
        properties: WriterProperties,
        encoded: TypePtr,
        stored: TypePtr,
    ) -> Result<Self> {
        let properties = Arc::new(properties);
        let encoder = SerializedFileWriter::new(io::sink(), encoded, Arc::clone(&properties))?;
        let factory = ArrowRowGroupWriterFactory::new(&encoder, Arc::clone(&schema));
        Ok(Self::over(schema, SerializedFileWriter::new(Segments::default(), stored, properties)?, factory))
    }

    fn over(schema: SchemaRef, file: SerializedFileWriter<Segments>, factory: ArrowRowGroupWriterFactory) -> Self {
        Self {
            leaves: leaves(&schema),
            schema,
            file,
            factory,
            columns: Vec::new(),
            rows: 0,
            omitted_bounds: Vec::new(),
        }
    }

    /// Takes rows on this thread. Strings may be views.
    pub fn write(&mut self, rows: &RecordBatch) -> Result<()> {
        let mut start = 0;
        while start < rows.num_rows() {
            let (part, mut columns) = self.begin_write(&rows.slice(start, rows.num_rows() - start))?;
            columns.iter_mut().try_for_each(|column| column.write(&part))?;
            self.end_write(columns)?;
            start += part.num_rows();
        }
        Ok(())
    }

    /// Begins to take rows, of which there is at least one. Answers with as many of the first ones as the open row group takes, and
    /// with its columns. Each of these must get the rows, and then go to [`Self::end_write`]. Strings may be views.
    pub fn begin_write(&mut self, rows: &RecordBatch) -> Result<(RecordBatch, Vec<ColumnEncoder>)> {
        if self.rows == 0 {
            self.columns = self.new_columns()?;
        }
        let taken = rows.slice(0, self.room().max(1).min(rows.num_rows()));
        self.rows += taken.num_rows();
        Ok((taken, mem::take(&mut self.columns)))
    }

    /// Takes the columns back, in any order.
    pub fn end_write(&mut self, columns: Vec<ColumnEncoder>) -> Result<()> {
        self.columns = columns;
        self.columns.sort_by_key(|column| column.position);
        if self.room() == 0 { self.end_row_group() } else { Ok(()) }
    }

    /// About how large the file would be if it ended here. After [`Self::finish`] it is exact.
    pub fn bytes(&self) -> usize {
        self.file.bytes_written() + self.open_bytes()
    }

    /// The next bytes of the file, as far as they are final.
    pub fn take(&mut self) -> Vec<Bytes> {
        self.file.inner_mut().take().into()
    }

    /// Writes what [`Self::take`] would give.
    pub fn drain(&mut self, out: &mut dyn Write) -> io::Result<()> {
        self.take().iter().try_for_each(|bytes| out.write_all(bytes))
    }

    /// Ends the file, whose last bytes are then to be taken.
    pub fn finish(&mut self) -> Result<ParquetMetaData> {
        if self.rows > 0 {
            self.end_row_group()?;
        }
        self.file.finish()
    }

    fn new_columns(&self) -> Result<Vec<ColumnEncoder>> {
        let column = |(position, field): (usize, &FieldRef)| ColumnEncoder {
            position,
            field: field.clone(),
            chunks: Vec::new(),
            has_nan: false,
        };
        let mut columns: Vec<ColumnEncoder> = self.schema.fields().iter().enumerate().map(column).collect();
        let (stored, mut leaves) = (self.file.schema_descr(), self.leaves.iter().peekable());
        let own_writer =
            |index: usize| leaves.next_if(|leaf| leaf.chunk == index).and_then(|leaf| self.own_writer(leaf));
        let own: Vec<Option<ChunkWriter>> = (0..stored.num_columns()).map(own_writer).collect();
        // Parquet's writers allocate their dictionaries at once, which a file of a few rows notices.
        let mut others = match own.iter().all(Option::is_some) {
            true => Vec::new().into_iter(),
            false => self.factory.create_column_writers(self.file.flushed_row_groups().len())?.into_iter(),
        };
        for (index, own) in own.into_iter().enumerate() {
            let other = others.next().map(|writer| ChunkWriter::Other(Box::new(writer)));
            let column = columns.get_mut(stored.get_column_root_idx(index)).ok_or_else(other_columns)?;
            column.chunks.push(own.or(other).ok_or_else(other_columns)?);
        }
        Ok(columns)
    }

    fn own_writer(&self, leaf: &Leaf) -> Option<ChunkWriter> {
        let (column, properties) = (self.file.schema_descr().columns().get(leaf.chunk)?, self.file.properties());
        let physical = match (leaf.data_type(), column.physical_type()) {
            _ if properties.compression(column.path()) != Compression::SNAPPY => return None,
            (DataType::Utf8 | DataType::Utf8View, _) => Physical::Text,
            (DataType::Int32 | DataType::Date32 | DataType::Decimal128(..), Type::INT32) => Physical::Int32,
            (
                DataType::Int64 | DataType::Timestamp(TimeUnit::Microsecond, _) | DataType::Decimal128(..),
                Type::INT64,
            ) => Physical::Int64,
            (DataType::Float64, _) => Physical::Double,
            _ => return None,
        };
        let mut encoder = PageEncoder::new(physical, u8::try_from(column.max_def_level()).ok()?);
        if !properties.dictionary_enabled(column.path()) {
            encoder = encoder.without_dictionary();
        }
        Some(ChunkWriter::Own(leaf.clone(), Box::new(Chunk::new(column.clone(), encoder))))
    }

    fn open_bytes(&self) -> usize {
        self.columns.iter().map(ColumnEncoder::bytes).sum()
    }

    /// Rows that the open row group still takes, if they are as large as its earlier ones.
    fn room(&self) -> usize {
        let (properties, bytes) = (self.file.properties(), self.open_bytes());
        let rows_left = properties.max_row_group_row_count().unwrap_or(usize::MAX).saturating_sub(self.rows);
        let bytes_left = properties.max_row_group_bytes().unwrap_or(usize::MAX).saturating_sub(bytes);
        rows_left.min(bytes_left / bytes.checked_div(self.rows).unwrap_or(1).max(1))
    }

    fn end_row_group(&mut self) -> Result<()> {
        self.rows = 0;
        let stored = self.file.schema_descr().columns().to_vec();
        let mut group = self.file.next_row_group()?;
        let columns = mem::take(&mut self.columns).into_iter();
        let chunks = columns.flat_map(|column| column.chunks.into_iter().map(move |chunk| (chunk, column.has_nan)));
        for (index, (chunk, has_nan)) in chunks.enumerate() {
            let mut omit_bounds = |closed: &mut ColumnCloseResult| -> Result<()> {
                if has_nan {
                    self.omitted_bounds.extend(take_float_bounds(closed)?.map(|bounds| (index, bounds)));
                }
                Ok(())
            };
            match chunk {
                ChunkWriter::Own(_, chunk) => {
                    let (bytes, mut closed) = chunk.close()?;
                    omit_bounds(&mut closed)?;
                    group.append_column(&bytes, closed)?;
                }
                ChunkWriter::Other(writer) => {
                    let mut chunk = writer.close()?;
                    let encoded = chunk.close().metadata.column_type();
                    if let Some(column) = stored.get(index).filter(|column| column.physical_type() != encoded) {
                        relabel(chunk.close_mut(), Arc::clone(column))?;
                    }
                    omit_bounds(chunk.close_mut())?;
                    chunk.append_to_row_group(&mut group)?;
                }
            }
        }
        group.close()?;
        Ok(())
    }
}

/// Makes a chunk one of another column. Its bounds go, because that type has another order.
fn relabel(closed: &mut ColumnCloseResult, column: ColumnDescPtr) -> Result<()> {
    let chunk = &closed.metadata;
    closed.metadata = ColumnChunkMetaData::builder(column)
        .set_compression_codec(chunk.compression_codec())
        .set_encodings_mask(*chunk.encodings_mask())
        .set_num_values(chunk.num_values())
        .set_total_compressed_size(chunk.compressed_size())
        .set_total_uncompressed_size(chunk.uncompressed_size())
        .set_data_page_offset(chunk.data_page_offset())
        .set_dictionary_page_offset(chunk.dictionary_page_offset())
        .build()?;
    closed.column_index = None;
    Ok(())
}

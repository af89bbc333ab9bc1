//! The bytes of one Parquet file whose columns are not nested. Pure.

mod chunk;
mod segments;

use std::mem;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, SchemaRef};
use bytes::Bytes;
use lake_engine_base::parquet_file::{has_nan, take_float_bounds};
use lake_kernels::pages::{PageEncoder, Physical};
use parquet::arrow::ArrowWriter;
use parquet::arrow::arrow_writer::{ArrowColumnWriter, ArrowRowGroupWriterFactory, compute_leaves};
use parquet::basic::Type;
use parquet::column::writer::ColumnCloseResult;
use parquet::errors::Result;
use parquet::file::metadata::ParquetMetaData;
use parquet::file::properties::WriterProperties;
use parquet::file::statistics::Statistics;
use parquet::file::writer::SerializedFileWriter;

use self::chunk::Chunk;
use self::segments::Segments;

/// Encodes rows, and hands out the bytes of each row group that is full.
pub struct FileEncoder {
    schema: SchemaRef,
    file: SerializedFileWriter<Segments>,
    factory: ArrowRowGroupWriterFactory,
    /// Of the open row group; none while it has no rows.
    columns: Vec<Column>,
    /// For each of them.
    has_nan: Vec<bool>,
    rows: usize,
    /// The bounds that the footer lacks because of NaN, by the position of their column.
    pub omitted_bounds: Vec<(usize, Statistics)>,
}

enum Column {
    /// Texts, doubles and what is stored as whole numbers.
    Own(Box<Chunk>),
    /// Parquet's writer has the other types.
    Other(Box<ArrowColumnWriter>),
}

impl FileEncoder {
    /// The compression of the properties is Snappy.
    pub fn new(schema: SchemaRef, properties: WriterProperties) -> Result<Self> {
        let writer = ArrowWriter::try_new(Segments::default(), schema.clone(), Some(properties))?;
        let (file, factory) = writer.into_serialized_writer()?;
        Ok(Self {
            schema,
            file,
            factory,
            columns: Vec::new(),
            has_nan: Vec::new(),
            rows: 0,
            omitted_bounds: Vec::new(),
        })
    }

    /// Takes rows with the file's columns. Their texts may be views.
    pub fn write(&mut self, rows: &RecordBatch) -> Result<()> {
        let mut start = 0;
        while start < rows.num_rows() {
            if self.rows == 0 {
                self.columns = self.new_columns()?;
                self.has_nan = vec![false; self.columns.len()];
            }
            let part = rows.slice(start, self.room().clamp(1, rows.num_rows() - start));
            for ((column, field), values) in self.columns.iter_mut().zip(self.schema.fields()).zip(part.columns()) {
                match column {
                    Column::Own(chunk) => chunk.write(values.as_ref())?,
                    Column::Other(writer) => {
                        compute_leaves(field, values)?.iter().try_for_each(|leaf| writer.write(leaf))?;
                    }
                }
            }
            for (found, values) in self.has_nan.iter_mut().zip(part.columns()) {
                *found |= has_nan(values.as_ref());
            }
            start += part.num_rows();
            self.rows += part.num_rows();
            if self.room() == 0 {
                self.end_row_group()?;
            }
        }
        Ok(())
    }

    /// About how large the file would be if it ended here. After [`Self::finish`] it is exact.
    pub fn bytes(&self) -> usize {
        self.file.bytes_written() + self.open_bytes()
    }

    /// The next bytes of the file, as far as they are final.
    pub fn take(&mut self) -> Vec<Bytes> {
        self.file.inner_mut().take().into()
    }

    /// Ends the file, whose last bytes are then to be taken.
    pub fn finish(&mut self) -> Result<ParquetMetaData> {
        if self.rows > 0 {
            self.end_row_group()?;
        }
        self.file.finish()
    }

    fn new_columns(&self) -> Result<Vec<Column>> {
        let writers = self.factory.create_column_writers(self.file.flushed_row_groups().len())?;
        let stored = self.schema.fields().iter().zip(self.file.schema_descr().columns());
        let columns = stored.zip(writers).map(|((field, column), writer)| {
            let physical = match (field.data_type(), column.physical_type()) {
                (DataType::Utf8, _) => Physical::Text,
                (DataType::Int32 | DataType::Date32 | DataType::Decimal128(..), Type::INT32) => Physical::Int32,
                (DataType::Int64 | DataType::Timestamp(..) | DataType::Decimal128(..), Type::INT64) => Physical::Int64,
                (DataType::Float64, _) => Physical::Double,
                _ => return Column::Other(Box::new(writer)),
            };
            let mut encoder = PageEncoder::new(physical, column.max_def_level() > 0);
            if !self.file.properties().dictionary_enabled(column.path()) {
                encoder = encoder.without_dictionary();
            }
            Column::Own(Box::new(Chunk::new(column.clone(), encoder)))
        });
        Ok(columns.collect())
    }

    fn open_bytes(&self) -> usize {
        let bytes = |column: &Column| match column {
            Column::Own(chunk) => chunk.bytes(),
            Column::Other(writer) => writer.get_estimated_total_bytes(),
        };
        self.columns.iter().map(bytes).sum()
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
        let mut group = self.file.next_row_group()?;
        for (index, (column, has_nan)) in mem::take(&mut self.columns).into_iter().zip(&self.has_nan).enumerate() {
            let mut omit_bounds = |closed: &mut ColumnCloseResult| -> Result<()> {
                if *has_nan {
                    self.omitted_bounds.extend(take_float_bounds(closed)?.map(|bounds| (index, bounds)));
                }
                Ok(())
            };
            match column {
                Column::Own(chunk) => {
                    let (bytes, mut closed) = chunk.close()?;
                    omit_bounds(&mut closed)?;
                    group.append_column(&bytes, closed)?;
                }
                Column::Other(writer) => {
                    let mut chunk = writer.close()?;
                    omit_bounds(chunk.close_mut())?;
                    chunk.append_to_row_group(&mut group)?;
                }
            }
        }
        group.close()?;
        Ok(())
    }
}

//! Parquet files whose footers do not mislead other readers. Pure.
//!
//! `parquet` leaves NaN out of the bounds of a column chunk. For Spark and DuckDB it is the largest number, so they would skip rows
//! that match. A chunk with NaN therefore gets no bounds, as in Spark's own files.

use std::io::Write;
use std::sync::Arc;

use arrow::array::{Array, AsArray, RecordBatch, make_array};
use arrow::datatypes::{DataType, Float32Type, Float64Type, SchemaRef};
use datafusion::parquet::arrow::ArrowWriter;
use datafusion::parquet::arrow::arrow_writer::{ArrowColumnWriter, ArrowRowGroupWriterFactory, compute_leaves};
use datafusion::parquet::column::writer::ColumnCloseResult;
use datafusion::parquet::errors::Result;
use datafusion::parquet::file::metadata::{ColumnChunkMetaData, KeyValue};
use datafusion::parquet::file::properties::{WriterProperties, WriterPropertiesBuilder};
use datafusion::parquet::file::statistics::Statistics;
use datafusion::parquet::file::writer::SerializedFileWriter;
use datafusion::parquet::schema::types::{ColumnDescPtr, TypePtr};

/// The key of a footer with the columns in Spark's JSON, of which only their metadata says more than the file.
pub const SPARK_SCHEMA: &str = "org.apache.spark.sql.parquet.row.metadata";

/// Writes one plain file. Row groups end by their number of rows.
pub struct ParquetWriter<W: Write + Send> {
    schema: SchemaRef,
    file: SerializedFileWriter<W>,
    factory: ArrowRowGroupWriterFactory,
    /// The leaves of the open row group, each with whether its column has NaN.
    leaves: Vec<(ArrowColumnWriter, bool)>,
    rows: usize,
}

impl<W: Write + Send> ParquetWriter<W> {
    /// # Errors
    /// For a type that Parquet does not have.
    pub fn try_new(out: W, schema: SchemaRef, properties: WriterPropertiesBuilder) -> Result<Self> {
        let writer = ArrowWriter::try_new(out, schema.clone(), Some(mark_gregorian(properties).build()))?;
        let (file, factory) = writer.into_serialized_writer()?;
        Ok(Self { schema, file, factory, leaves: Vec::new(), rows: 0 })
    }

    /// For a file whose schema is `stored`. Its values are encoded as those of `encoded`, which differs only in physical types
    /// with the same bytes.
    ///
    /// # Errors
    /// For a schema that is no group.
    pub fn try_with_types(
        out: W,
        schema: SchemaRef,
        properties: WriterProperties,
        encoded: TypePtr,
        stored: TypePtr,
    ) -> Result<Self> {
        let properties = Arc::new(properties);
        let encoder = SerializedFileWriter::new(std::io::sink(), encoded, properties.clone())?;
        let factory = ArrowRowGroupWriterFactory::new(&encoder, schema.clone());
        Ok(Self {
            schema,
            file: SerializedFileWriter::new(out, stored, properties)?,
            factory,
            leaves: Vec::new(),
            rows: 0,
        })
    }

    /// # Errors
    /// For rows with other columns than the file; those of the output.
    pub fn write(&mut self, rows: &RecordBatch) -> Result<()> {
        let max_rows = self.file.properties().max_row_group_row_count().unwrap_or(usize::MAX);
        let mut start = 0;
        while start < rows.num_rows() {
            if self.rows == 0 {
                let writers = self.factory.create_column_writers(self.file.flushed_row_groups().len())?;
                self.leaves = writers.into_iter().map(|writer| (writer, false)).collect();
            }
            let part = rows.slice(start, (max_rows - self.rows).min(rows.num_rows() - start));
            let mut leaves = self.leaves.iter_mut();
            for (field, column) in self.schema.fields().iter().zip(part.columns()) {
                let found = has_nan(column.as_ref());
                for (values, (writer, with_nan)) in compute_leaves(field, column)?.iter().zip(&mut leaves) {
                    writer.write(values)?;
                    *with_nan |= found;
                }
            }
            start += part.num_rows();
            self.rows += part.num_rows();
            if self.rows == max_rows {
                self.end_row_group()?;
            }
        }
        Ok(())
    }

    /// Writes the last rows and the footer.
    ///
    /// # Errors
    /// Those of the output.
    pub fn finish(&mut self) -> Result<()> {
        if self.rows > 0 {
            self.end_row_group()?;
        }
        self.file.finish().map(|_| ())
    }

    /// The output. Bytes that have reached it are final.
    pub fn inner_mut(&mut self) -> &mut W {
        self.file.inner_mut()
    }

    fn end_row_group(&mut self) -> Result<()> {
        self.rows = 0;
        let columns = self.file.schema_descr().columns().to_vec();
        let mut group = self.file.next_row_group()?;
        for ((writer, with_nan), column) in std::mem::take(&mut self.leaves).into_iter().zip(columns) {
            let mut chunk = writer.close()?;
            if chunk.close().metadata.column_type() != column.physical_type() {
                relabel(chunk.close_mut(), column)?;
            }
            if with_nan {
                take_float_bounds(chunk.close_mut())?;
            }
            chunk.append_to_row_group(&mut group)?;
        }
        group.close().map(|_| ())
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

/// Says that dates count in the proleptic Gregorian calendar, by the only key that Spark has for it. Without the key, Spark 3
/// refuses dates before 1582 and timestamps before 1900 (SPARK-31405).
pub fn mark_gregorian(properties: WriterPropertiesBuilder) -> WriterPropertiesBuilder {
    let version = KeyValue::new("org.apache.spark.version".to_owned(), "3.5.0".to_owned());
    properties.set_key_value_metadata(Some(vec![version]))
}

/// Whether the column may have NaN at any depth. Values under a NULL count too.
pub fn has_nan(column: &dyn Array) -> bool {
    match column.data_type() {
        DataType::Float32 => column.as_primitive::<Float32Type>().values().iter().any(|value| value.is_nan()),
        DataType::Float64 => column.as_primitive::<Float64Type>().values().iter().any(|value| value.is_nan()),
        kind if kind.is_nested() || matches!(kind, DataType::Dictionary(..) | DataType::RunEndEncoded(..)) => {
            column.to_data().child_data().iter().any(|child| has_nan(make_array(child.clone()).as_ref()))
        }
        _ => false,
    }
}

/// Takes the bounds of a chunk of floats out of footer and page index, and returns them. Other chunks stay as they are.
///
/// # Errors
/// When its metadata cannot be built again.
pub fn take_float_bounds(closed: &mut ColumnCloseResult) -> Result<Option<Statistics>> {
    let bounded = closed.metadata.statistics().cloned();
    let unbounded = match &bounded {
        Some(known @ Statistics::Float(_)) => Statistics::float(None, None, None, known.null_count_opt(), false),
        Some(known @ Statistics::Double(_)) => Statistics::double(None, None, None, known.null_count_opt(), false),
        _ => return Ok(None),
    };
    closed.metadata = closed.metadata.clone().into_builder().set_statistics(unbounded).build()?;
    closed.column_index = None;
    Ok(bounded)
}

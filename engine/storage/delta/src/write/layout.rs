//! How the rows of a table lie in its data files: by partition, under which paths, in row groups of which size. Pure,
//! but for random names.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch};
use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use chrono::DateTime;
use datafusion::execution::memory_pool::{MemoryLimit, MemoryPool};
use delta_kernel::expressions::Scalar;
use deltalake_core::kernel::scalars::ScalarExt;
use lake_engine_base::nested::{contains_type, replace_types, replace_values};
use lake_engine_base::parquet_file::mark_gregorian;
use lake_engine_base::variant::{self, encoded_type, variant_type};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_iceberg::partition::PARTITION_TAG;
use lake_kernels::java_numbers::{scientific_decimal, write_number};
use object_store::ObjectStore;
use object_store::path::Path;
use parquet::basic::{Compression, GzipLevel, ZstdLevel};
use parquet::file::properties::{WriterProperties, WriterPropertiesBuilder};

use super::align::with_views;
use super::hidden_partitions::HiddenPartitions;
use super::partitions::Partitions;
use super::statistics::{NaNs, trimmed};
use super::writer::{DataFileWriter, Series};
use super::{Codec, PREFIX_LENGTH, Target, dictionaries};
use crate::schema::rename::retype;

/// A row group ends at this size at the latest, which bounds what an open file holds in memory.
const ROW_GROUP_BYTES: usize = 64 << 20;
/// As [`ROW_GROUP_BYTES`], when many files are open.
const PARTITIONED_ROW_GROUP_BYTES: usize = 32 << 20;
/// However little memory there is: smaller row groups cost every reader more than they save here.
const LEAST_ROW_GROUP_BYTES: usize = 8 << 20;
/// The part of the memory pool that one row group may have: other tasks and what feeds this one need the rest.
const POOL_PER_ROW_GROUP: usize = 16;
/// A page of a column without a dictionary ends at this size: a reader unpacks all of it for one row.
const PLAIN_PAGE_BYTES: usize = 128 << 10;
/// File systems take no longer name.
const LONGEST_FOLDER_BYTES: usize = 255;

/// How the rows of one write become files.
pub(super) struct Layout {
    pub(super) target: Target,
    /// Columns of the data files.
    file: SchemaRef,
    file_columns: Vec<usize>,
    partition_columns: Vec<usize>,
    hidden: HiddenPartitions,
    properties: WriterPropertiesBuilder,
    /// A row group ends at this size.
    pub(super) row_group_bytes: usize,
    /// How many may encode the columns of a file at once.
    pub(super) threads: usize,
}

impl Layout {
    /// # Errors
    /// `invalid-job` for a compression that cannot be.
    pub(super) fn new(target: Target, pool: &dyn MemoryPool) -> Result<Self> {
        let position = |name: &String| target.schema.index_of(name);
        let partition_columns = target.partition_by.iter().map(position).collect::<Result<Vec<_>, _>>()?;
        // Columns of type void are not in files, says the protocol.
        let is_in_files =
            |(index, field): &(usize, &FieldRef)| !partition_columns.contains(index) && !field.data_type().is_null();
        let columns = target.schema.fields().iter().enumerate();
        let mut file_columns: Vec<usize> = columns.filter(is_in_files).map(|(index, _)| index).collect();
        file_columns.extend(partition_columns.iter().filter(|_| target.stores_partition_columns));
        let hidden = HiddenPartitions::new(&target)?;
        let is_whole = partition_columns.is_empty() && target.hidden_partitioning.is_empty();
        let encoded = |field: &FieldRef| {
            let stored = replace_types(field.data_type(), &|kind| (*kind == variant_type()).then(encoded_type));
            field.as_ref().clone().with_data_type(stored)
        };
        let file = Arc::new(Schema::new(
            target.physical.project(&file_columns)?.fields().iter().map(encoded).collect::<Vec<_>>(),
        ));
        let most = if is_whole { ROW_GROUP_BYTES } else { PARTITIONED_ROW_GROUP_BYTES };
        let row_group_bytes = row_group_bytes(pool).min(most);
        let properties = mark_gregorian(WriterProperties::builder())
            // In the shape that the format asks for: readers such as Spark skip nothing by the texts in files of a writer
            // that they cannot parse.
            .set_created_by(concat!("lake version ", env!("CARGO_PKG_VERSION"), " (build release)").to_owned())
            .set_compression(compression(target.compression)?)
            .set_max_row_group_bytes(Some(row_group_bytes));
        Ok(Self { target, file, file_columns, partition_columns, hidden, properties, row_group_bytes, threads: 1 })
    }

    /// The rows of `batch` as a data file holds them: as a rule without partition columns. Texts that are views stay views.
    pub(super) fn rows(&self, batch: &RecordBatch) -> Result<RecordBatch> {
        let given = self.file_columns.iter().map(|index| Some(batch.schema_ref().field(*index).data_type()));
        let schema = with_views(&self.file, given);
        let columns = self.file_columns.iter().zip(schema.fields());
        let columns = columns.map(|(index, field)| {
            let mut values = batch.column(*index).clone();
            if contains_type(values.data_type(), &|kind| *kind == variant_type()) {
                values = replace_values(&values, &variant::encode)?;
            }
            Ok(retype(&values, field.data_type())?)
        });
        Ok(RecordBatch::try_new(schema.clone(), columns.collect::<Result<Vec<_>>>()?)?)
    }

    /// The partition columns of `batch`, and then the hidden ones; none for a table without partitions.
    pub(super) fn keys(&self, batch: &RecordBatch) -> Result<Vec<ArrayRef>> {
        let columns = self.partition_columns.iter().map(|index| batch.column(*index).clone());
        Ok(columns.chain(self.hidden.keys(batch)?).collect())
    }

    /// Tells the rows of different partitions apart; `None` for a table without partitions.
    pub(super) fn partitions(&self) -> Result<Option<Partitions>> {
        let keys = self.keys(&RecordBatch::new_empty(self.target.schema.clone()))?;
        let fields: Vec<Field> = keys.iter().map(|key| Field::new("key", key.data_type().clone(), true)).collect();
        (!fields.is_empty()).then(|| Partitions::new(&Schema::new(fields))).transpose()
    }

    /// Partition values of one row under physical names, as the log has them.
    pub(super) fn values(&self, keys: &[ArrayRef], row: usize) -> Result<Vec<(String, Scalar)>> {
        let mut values = Vec::with_capacity(keys.len());
        for (index, key) in self.partition_columns.iter().zip(keys) {
            let name = self.target.physical.field(*index).name();
            let value = Scalar::from_array(key.as_ref(), row).ok_or_else(|| {
                EngineError::internal(format!("partition column '{name}' of type {} has no scalar", key.data_type()))
            })?;
            let value = match value {
                Scalar::Timestamp(micros) => Scalar::String(instant(micros)?),
                Scalar::String(string) if string.is_empty() && self.target.stores_partition_columns => {
                    return Err(empty_partition(self.target.schema.field(*index).name()));
                }
                other => spark_spelling(&other).map_or(other, Scalar::String),
            };
            values.push((name.clone(), value));
        }
        values.extend(self.hidden.value(keys.get(values.len()..).unwrap_or_default(), row)?);
        Ok(values)
    }

    /// A new file of the partition with these values; nothing is stored yet of its first rows, `rows`.
    ///
    /// # Errors
    /// `invalid-job` (code `object-path`) when a value cannot be part of a path, and (code `delta-type`) for a struct without fields.
    pub(super) fn open_file(
        &self,
        store: Arc<dyn ObjectStore>,
        values: Vec<(String, Scalar)>,
        rows: &RecordBatch,
    ) -> Result<DataFileWriter> {
        let is_empty = |kind: &DataType| matches!(kind, DataType::Struct(fields) if fields.is_empty());
        let mut columns = self.file_columns.iter().map(|index| self.target.schema.field(*index));
        if let Some(column) = columns.find(|column| contains_type(column.data_type(), &is_empty)) {
            let message = format!(
                "column '{}' has a struct without fields, which Parquet cannot hold; give it one",
                column.name()
            );
            return Err(EngineError::invalid("delta-type", message));
        }
        let folders = hive_path(&values);
        let prefix = match self.target.prefix_length {
            Some(length) => random_prefix(length),
            // The log has the values. Encoded, a text of 43 umlauts is too long already.
            None if folders.split('/').any(|folder| folder.len() > LONGEST_FOLDER_BYTES) => {
                random_prefix(PREFIX_LENGTH)
            }
            None => folders,
        };
        let prefix = Path::parse(&prefix).map_err(|error| {
            EngineError::invalid("object-path", format!("'{prefix}' is not an object path: {error}"))
        })?;
        let mut properties = self.properties.clone();
        for path in dictionaries::useless(rows)? {
            properties = properties.set_column_dictionary_enabled(path.clone(), false);
            properties = properties.set_column_data_page_size_limit(path, PLAIN_PAGE_BYTES);
        }
        // The statistics of columns that are not wanted go afterwards.
        let indexed = usize::try_from(self.target.indexed_columns).ok().filter(|_| self.target.stats_columns.is_none());
        let logged = |(name, value): (String, Scalar)| (name, (!value.is_null()).then(|| value.serialize()));
        Ok(DataFileWriter::new(Series {
            store,
            folder: prefix,
            partition_values: values.into_iter().map(logged).collect(),
            schema: self.file.clone(),
            properties: properties.build(),
            extension: extension(self.target.compression),
            file_bytes: self.target.file_bytes.get(),
            indexed_columns: indexed.unwrap_or(usize::MAX),
            threads: self.threads,
        }))
    }

    /// The statistics of a file as the log may have them; `nans` are of all rows that were written with it.
    ///
    /// # Errors
    /// As [`trimmed`].
    pub(super) fn statistics(&self, text: &str, nans: &NaNs) -> Result<String> {
        trimmed(text, &self.file, nans, self.target.stats_columns.as_deref())
    }
}

fn empty_partition(column: &str) -> EngineError {
    lake_engine_iceberg::unsupported(format!(
        "the partition column '{column}' has an empty string, which readers of Delta Lake would take for NULL and those of Iceberg \
         would not: write nullif({column}, ''), or partition by identity({column})"
    ))
}

/// What one row group may hold of the pool's memory.
fn row_group_bytes(pool: &dyn MemoryPool) -> usize {
    match pool.memory_limit() {
        MemoryLimit::Finite(bytes) => (bytes / POOL_PER_ROW_GROUP).clamp(LEAST_ROW_GROUP_BYTES, ROW_GROUP_BYTES),
        MemoryLimit::Infinite | MemoryLimit::Unknown => ROW_GROUP_BYTES,
    }
}

/// An instant of a partition. Without a zone Spark would take it for the time of its session's.
fn instant(micros: i64) -> Result<String> {
    let instant = DateTime::from_timestamp_micros(micros).ok_or_else(|| {
        EngineError::invalid(ErrorCode::WriteCast, format!("{micros} µs since 1970 is no date that can be written"))
    })?;
    Ok(instant.format("%Y-%m-%dT%H:%M:%S%.6fZ").to_string())
}

/// A partition value as Spark writes it, where the kernel spells it otherwise. A dynamic overwrite of Delta Lake 3 compares the
/// strings, and would keep the old rows beside the new ones.
fn spark_spelling(value: &Scalar) -> Option<String> {
    let mut string = String::new();
    match value {
        Scalar::Float(number) => write_number(*number, &mut string).ok().map(|()| string),
        Scalar::Double(number) => write_number(*number, &mut string).ok().map(|()| string),
        Scalar::Decimal(number) => scientific_decimal(number.bits(), number.scale()),
        Scalar::TimestampNtz(micros) => {
            let padded = DateTime::from_timestamp_micros(*micros)?.format("%F %T%.6f").to_string();
            Some(padded.trim_end_matches('0').trim_end_matches('.').to_owned())
        }
        _ => None,
    }
}

/// `a=1/b=x%20y`, names and values percent-encoded.
fn hive_path(values: &[(String, Scalar)]) -> String {
    let name = |name: &String| Scalar::String(name.clone()).serialize_encoded();
    let values = values.iter().filter(|(column, _)| column != PARTITION_TAG);
    let parts = values.map(|(column, value)| format!("{}={}", name(column), value.serialize_encoded()));
    parts.collect::<Vec<_>>().join("/")
}

fn random_prefix(length: usize) -> String {
    uuid::Uuid::new_v4().simple().to_string().chars().take(length).collect()
}

fn compression(codec: Codec) -> Result<Compression> {
    Ok(match codec {
        Codec::Snappy => Compression::SNAPPY,
        Codec::Zstd => Compression::ZSTD(ZstdLevel::try_new(3)?),
        Codec::Gzip => Compression::GZIP(GzipLevel::default()),
        Codec::Lz4 => Compression::LZ4_RAW,
        Codec::None => Compression::UNCOMPRESSED,
    })
}

/// As Spark names its files.
const fn extension(codec: Codec) -> &'static str {
    match codec {
        Codec::Snappy => ".snappy.parquet",
        Codec::Zstd => ".zstd.parquet",
        Codec::Gzip => ".gz.parquet",
        Codec::Lz4 => ".lz4raw.parquet",
        Codec::None => ".parquet",
    }
}

//! Rows as a Parquet file with the physical types that Spark's settings ask for. Pure, though other threads help.

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, FixedSizeBinaryArray, RecordBatch};
use arrow::datatypes::{
    DataType, Field, FieldRef, Schema, SchemaRef, TimeUnit, TimestampMicrosecondType, TimestampMillisecondType,
};
use lake_engine_base::batches::{plain, shaped};
use lake_engine_base::dialect::{COLUMN_METADATA, WRITTEN_USER_TYPE};
use lake_engine_base::nested::{contains_type, replace_in_batch};
use lake_engine_base::parquet_file::{SPARK_SCHEMA, mark_gregorian};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::variant::{self, variant_type};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::schema::definition::TableDefinition;
use lake_engine_delta::write::encode_in_parallel;
use lake_engine_files::spark::Options;
use lake_engine_parquet::encode::FileEncoder;
use parquet::arrow::{ArrowSchemaConverter, add_encoded_arrow_schema_to_metadata};
use parquet::basic::{Compression, ConvertedType, GzipLevel, Repetition, Type as PhysicalType, ZstdLevel};
use parquet::errors::{ParquetError, Result as ParquetResult};
use parquet::file::metadata::KeyValue;
use parquet::file::properties::WriterProperties;
use parquet::schema::types::{Type, TypePtr};
use serde_json::Value;

const INT96_BYTES: i32 = 12;
/// The Julian day number of 1970-01-01.
const EPOCH_DAY: i64 = 2_440_588;
const DAY_MICROS: i64 = 86_400_000_000;

pub(super) struct ParquetEncoder {
    pub(super) extension: &'static str,
    writer: FileEncoder,
    columns: SchemaRef,
    timestamps: TimestampType,
}

/// How timestamps with a time zone are stored.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TimestampType {
    Micros,
    Millis,
    Int96,
}

impl ParquetEncoder {
    /// `declared` has the metadata and the nullability that the program sees.
    pub(super) fn new(columns: &SchemaRef, declared: Option<&Schema>, options: &Options) -> Result<Self> {
        let (timestamps, is_legacy) = (TimestampType::parse(options)?, options.flag("writeLegacyFormat", false)?);
        let column = |field: &FieldRef| {
            let Some((_, declared)) = declared.and_then(|declared| declared.fields().find(field.name())) else {
                return field.clone();
            };
            // The legacy format has another layout for arrays without NULL.
            let is_retyped = is_legacy && sql_type(declared.data_type()) == sql_type(field.data_type());
            let data_type = if is_retyped { plain(declared.data_type()) } else { field.data_type().clone() };
            let metadata =
                declared.metadata().get_key_value(COLUMN_METADATA).map(|(key, json)| (key.clone(), json.clone()));
            Arc::new(
                Field::new(field.name(), data_type, field.is_nullable()).with_metadata(metadata.into_iter().collect()),
            )
        };
        let annotated = Schema::new(columns.fields().iter().map(column).collect::<Vec<_>>());
        let bare = annotated.fields().iter().map(|field| field.as_ref().clone().with_metadata(Default::default()));
        let columns = Arc::new(Schema::new(bare.collect::<Vec<_>>()));
        let empty = replace_in_batch(&RecordBatch::new_empty(columns.clone()), &variant::encode)?;
        let rows = timestamps.convert(&empty)?.schema();

        let (codec, extension) = codec(options)?;
        let builder = mark_gregorian(WriterProperties::builder().set_compression(codec));
        let mut pairs = builder.clone().build().key_value_metadata().cloned().unwrap_or_default();
        pairs.extend(spark_schema(&annotated).map(|json| KeyValue::new(SPARK_SCHEMA.to_owned(), json)));
        let mut properties = builder.set_key_value_metadata(Some(pairs)).build();
        add_encoded_arrow_schema_to_metadata(
            if timestamps == TimestampType::Int96 { empty.schema_ref() } else { &rows },
            &mut properties,
        );

        // Coercion gives lists and maps the names that the format prescribes.
        let mut encoded = ArrowSchemaConverter::new().with_coerce_types(true).convert(&rows)?.root_schema_ptr();
        if is_legacy {
            encoded = rewrite(&encoded, &legacy_type)?;
        }
        let stored = rewrite(&encoded, &int96_type)?;
        let writer = FileEncoder::with_types(rows, properties, encoded, stored)?;
        Ok(Self { extension, writer, columns, timestamps })
    }

    pub(super) async fn write(&mut self, rows: &RecordBatch, threads: usize, out: &mut Vec<u8>) -> Result<()> {
        let rows = replace_in_batch(&shaped(rows, &self.columns)?, &variant::encode)?;
        encode_in_parallel(&mut self.writer, self.timestamps.convert(&rows)?, threads).await.map_err(unwritable)?;
        Ok(self.writer.drain(out)?)
    }

    pub(super) fn finish(&mut self, out: &mut Vec<u8>) -> Result<()> {
        self.writer.finish().map_err(unwritable)?;
        Ok(self.writer.drain(out)?)
    }
}

/// The usual conversion would blame a file that is read.
fn unwritable(error: ParquetError) -> EngineError {
    EngineError::internal(format!("cannot encode a Parquet file: {error}"))
}

impl TimestampType {
    fn parse(options: &Options) -> Result<Self> {
        match options.get("outputTimestampType").map(str::to_uppercase).as_deref() {
            None | Some("TIMESTAMP_MICROS") => Ok(Self::Micros),
            Some("TIMESTAMP_MILLIS") => Ok(Self::Millis),
            Some("INT96") => Ok(Self::Int96),
            Some(_) => Err(options.invalid_value("outputTimestampType", "INT96, TIMESTAMP_MICROS or TIMESTAMP_MILLIS")),
        }
    }

    /// `parquet` has no writer of INT96 for Arrow, so these become binary values with the same bytes.
    fn convert(self, rows: &RecordBatch) -> Result<RecordBatch> {
        if self == Self::Micros {
            return Ok(rows.clone());
        }
        Ok(replace_in_batch(rows, &|values| {
            let DataType::Timestamp(TimeUnit::Microsecond, zone @ Some(_)) = values.data_type() else {
                return Ok(None);
            };
            let micros = values.as_primitive::<TimestampMicrosecondType>();
            let converted: ArrayRef = if self == Self::Millis {
                let millis = micros.unary::<_, TimestampMillisecondType>(|micros| micros.div_euclid(1_000));
                Arc::new(millis.with_timezone_opt(zone.clone()))
            } else {
                Arc::new(FixedSizeBinaryArray::try_from_sparse_iter_with_size(
                    micros.iter().map(|micros| micros.map(int96)),
                    INT96_BYTES,
                )?)
            };
            Ok(Some(converted))
        })?)
    }
}

/// Nanoseconds of the day, then the Julian day.
fn int96(micros: i64) -> [u8; 12] {
    let (day, nanos) = (micros.div_euclid(DAY_MICROS) + EPOCH_DAY, micros.rem_euclid(DAY_MICROS) * 1_000);
    let [bytes @ .., _, _, _, _] = ((i128::from(day) << 64) | i128::from(nanos)).to_le_bytes();
    bytes
}

/// Only for columns with metadata, and for variants, which the file would show as structs.
fn spark_schema(columns: &Schema) -> Option<String> {
    let is_needed = |field: &FieldRef| {
        field.metadata().get(COLUMN_METADATA).is_some_and(|json| json != "{}")
            || contains_type(field.data_type(), &|kind| *kind == variant_type())
    };
    let definition = columns.fields().iter().any(is_needed).then(|| TableDefinition::new(columns).ok())??;
    let mut schema = definition.schema_json();
    let user_type = |column: &FieldRef| {
        let mut metadata: Value = serde_json::from_str(column.metadata().get(COLUMN_METADATA)?).ok()?;
        metadata.get_mut(WRITTEN_USER_TYPE).map(Value::take)
    };
    for (field, column) in schema.get_mut("fields")?.as_array_mut()?.iter_mut().zip(columns.fields()) {
        field.as_object_mut()?.extend(user_type(column).map(|user_type| ("type".to_owned(), user_type)));
    }
    Some(schema.to_string())
}

/// Applies `change` to each part of a schema, the innermost first.
fn rewrite(node: &TypePtr, change: &dyn Fn(&Type) -> ParquetResult<Option<Type>>) -> ParquetResult<TypePtr> {
    let mut node = node.as_ref().clone();
    if let Type::GroupType { fields, .. } = &mut node {
        *fields = fields.iter().map(|field| rewrite(field, change)).collect::<ParquetResult<_>>()?;
    }
    Ok(Arc::new(change(&node)?.unwrap_or(node)))
}

fn int96_type(node: &Type) -> ParquetResult<Option<Type>> {
    let Type::PrimitiveType { basic_info, type_length: INT96_BYTES, .. } = node else { return Ok(None) };
    if basic_info.converted_type() != ConvertedType::NONE || node.get_precision() > 0 {
        return Ok(None);
    }
    Type::primitive_type_builder(node.name(), PhysicalType::INT96)
        .with_repetition(basic_info.repetition())
        .build()
        .map(Some)
}

/// As Spark 1.4 wrote it, and old releases of Hive and Impala read it: decimals as bytes, and lists with an `array`.
fn legacy_type(node: &Type) -> ParquetResult<Option<Type>> {
    let info = node.get_basic_info();
    match (info.converted_type(), node) {
        (ConvertedType::DECIMAL, Type::PrimitiveType { precision, scale, .. }) => {
            let largest = 10_u128.saturating_pow(precision.unsigned_abs());
            let length = (1..16).find(|bytes| largest <= 1_u128 << (8 * bytes - 1)).unwrap_or(16);
            let decimal =
                Type::primitive_type_builder(node.name(), PhysicalType::FIXED_LEN_BYTE_ARRAY).with_length(length);
            let decimal = decimal
                .with_logical_type(info.logical_type_ref().cloned())
                .with_precision(*precision)
                .with_scale(*scale);
            decimal.with_repetition(info.repetition()).build().map(Some)
        }
        (ConvertedType::LIST, Type::GroupType { basic_info, fields }) => {
            let Some(element) = fields.first().and_then(|list| list.get_fields().first()) else { return Ok(None) };
            // `parquet` does not read a repeated map as a list.
            let repeated = if element.is_optional() || element.get_basic_info().converted_type() == ConvertedType::MAP {
                let bag = Type::group_type_builder("bag").with_repetition(Repetition::REPEATED);
                Arc::new(
                    bag.with_fields(vec![legacy_element(element, element.get_basic_info().repetition())?]).build()?,
                )
            } else {
                legacy_element(element, Repetition::REPEATED)?
            };
            Ok(Some(Type::GroupType { basic_info: basic_info.clone(), fields: vec![repeated] }))
        }
        _ => Ok(None),
    }
}

fn legacy_element(element: &Type, repetition: Repetition) -> ParquetResult<TypePtr> {
    let (converted, logical) =
        (element.get_basic_info().converted_type(), element.get_basic_info().logical_type_ref().cloned());
    let renamed = match element {
        Type::GroupType { fields, .. } => {
            let group = Type::group_type_builder("array").with_repetition(repetition).with_fields(fields.clone());
            group.with_converted_type(converted).with_logical_type(logical).build()
        }
        Type::PrimitiveType { physical_type, type_length, scale, precision, .. } => {
            let leaf = Type::primitive_type_builder("array", *physical_type).with_repetition(repetition);
            let leaf = leaf.with_length(*type_length).with_precision(*precision).with_scale(*scale);
            leaf.with_converted_type(converted).with_logical_type(logical).build()
        }
    };
    renamed.map(Arc::new)
}

fn codec(options: &Options) -> Result<(Compression, &'static str)> {
    let name = if options.get("compression").is_some() { "compression" } else { "parquet.compression" };
    match options.get(name).unwrap_or("snappy").to_lowercase().as_str() {
        "none" | "uncompressed" => Ok((Compression::UNCOMPRESSED, "parquet")),
        "snappy" => Ok((Compression::SNAPPY, "snappy.parquet")),
        "gzip" => Ok((Compression::GZIP(GzipLevel::default()), "gz.parquet")),
        "zstd" => Ok((Compression::ZSTD(ZstdLevel::default()), "zstd.parquet")),
        "lz4" => Ok((Compression::LZ4, "lz4hadoop.parquet")),
        "lz4_raw" => Ok((Compression::LZ4_RAW, "lz4raw.parquet")),
        _ => Err(options.invalid_value(name, "none, snappy, gzip, zstd, lz4 or lz4_raw")),
    }
}

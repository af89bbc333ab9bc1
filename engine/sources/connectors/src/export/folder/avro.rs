//! Rows as an object container file of Avro. Pure.

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Fields, SchemaRef};
use arrow_avro::compression::CompressionCodec;
use arrow_avro::errors::AvroError;
use arrow_avro::writer::format::AvroOcfFormat;
use arrow_avro::writer::{AvroWriter, WriterBuilder};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_files::spark::Options;

use crate::export::shared_buffer::SharedBuffer;

const MAGIC_BYTES: usize = 4;
/// A block of the header's map with one entry; counts and lengths are doubled. Without it, Spark 3 refuses dates before 1582.
const SPARK_VERSION: &[u8] = b"\x02\x30org.apache.spark.version\x0a3.5.0";

pub(super) struct AvroEncoder {
    writer: AvroWriter<SharedBuffer>,
    buffer: SharedBuffer,
    /// Until it is drained.
    header: Vec<u8>,
}

impl AvroEncoder {
    pub(super) fn new(columns: &SchemaRef, options: &Options) -> Result<Self> {
        // The writer would change such a name silently.
        if let Some(name) = invalid_name(columns.fields()) {
            let message = format!("'{name}' is no name in Avro: rename it with letters, digits and '_'");
            return Err(EngineError::invalid(ErrorCode::FileType, message));
        }
        let name = if options.get("compression").is_some() { "compression" } else { "avro.codec" };
        let codec = match options.get(name).unwrap_or("snappy").to_lowercase().as_str() {
            "uncompressed" | "none" => None,
            "snappy" => Some(CompressionCodec::Snappy),
            "deflate" => Some(CompressionCodec::Deflate),
            "zstandard" => Some(CompressionCodec::ZStandard),
            "bzip2" => Some(CompressionCodec::Bzip2),
            "xz" => Some(CompressionCodec::Xz),
            _ => {
                return Err(options.invalid_value(name, "uncompressed, snappy, deflate, zstandard, bzip2 or xz"));
            }
        };
        let (builder, buffer) = (WriterBuilder::new(columns.as_ref().clone()), SharedBuffer::default());
        let writer = builder.with_compression(codec).build::<_, AvroOcfFormat>(buffer.clone()).map_err(type_error)?;
        let mut header = Vec::new();
        buffer.drain_into(&mut header);
        header.splice(MAGIC_BYTES..MAGIC_BYTES, SPARK_VERSION.iter().copied());
        Ok(Self { writer, buffer, header })
    }

    pub(super) fn write(&mut self, rows: &RecordBatch) -> Result<()> {
        // Some readers take an empty block for the end of the file.
        if rows.num_rows() == 0 { Ok(()) } else { self.writer.write(rows).map_err(type_error) }
    }

    /// Each batch is a whole block, so nothing is held back.
    pub(super) fn drain(&mut self, out: &mut Vec<u8>) {
        out.append(&mut self.header);
        self.buffer.drain_into(out);
    }
}

fn invalid_name(fields: &Fields) -> Option<&str> {
    fields.iter().find_map(|field| {
        let mut inner = field.data_type();
        while let DataType::List(element) | DataType::Map(element, _) = inner {
            inner = element.data_type();
        }
        match inner {
            _ if !is_avro_name(field.name()) => Some(field.name().as_str()),
            DataType::Struct(fields) => invalid_name(fields),
            _ => None,
        }
    })
}

fn is_avro_name(name: &str) -> bool {
    name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        && name.starts_with(|first: char| !first.is_ascii_digit())
}

fn type_error(error: AvroError) -> EngineError {
    EngineError::invalid(ErrorCode::FileType, format!("Avro files cannot hold these rows ({error}): cast the column"))
}

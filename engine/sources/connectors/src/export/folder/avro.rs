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

pub(super) struct AvroEncoder {
    writer: AvroWriter<SharedBuffer>,
    buffer: SharedBuffer,
}

impl AvroEncoder {
    pub(super) fn new(columns: &SchemaRef, options: &Options) -> Result<Self> {
        // The writer would change such a name silently.
        if let Some(name) = invalid_name(columns.fields()) {
            let message = format!("'{name}' is no name in Avro: rename it with letters, digits and '_'");
            return Err(EngineError::invalid(ErrorCode::FileType, message));
        }
        let codec = match options.get("compression").unwrap_or("snappy").to_lowercase().as_str() {
            "uncompressed" | "none" => None,
            "snappy" => Some(CompressionCodec::Snappy),
            "deflate" => Some(CompressionCodec::Deflate),
            "zstandard" => Some(CompressionCodec::ZStandard),
            "bzip2" => Some(CompressionCodec::Bzip2),
            "xz" => Some(CompressionCodec::Xz),
            _ => {
                return Err(
                    options.invalid_value("compression", "uncompressed, snappy, deflate, zstandard, bzip2 or xz")
                );
            }
        };
        let (builder, buffer) = (WriterBuilder::new(columns.as_ref().clone()), SharedBuffer::default());
        let writer = builder.with_compression(codec).build::<_, AvroOcfFormat>(buffer.clone()).map_err(type_error)?;
        Ok(Self { writer, buffer })
    }

    pub(super) fn write(&mut self, rows: &RecordBatch) -> Result<()> {
        // Some readers take an empty block for the end of the file.
        if rows.num_rows() == 0 { Ok(()) } else { self.writer.write(rows).map_err(type_error) }
    }

    /// Each batch is a whole block, so nothing is held back.
    pub(super) fn drain(&mut self, out: &mut Vec<u8>) {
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

//! Rows as the bytes of one file, by the options of `df.write`. Pure, though DataFusion's compression is a stream.

use std::mem;

use arrow::array::{Array, AsArray, RecordBatch};
use arrow::datatypes::{Schema, SchemaRef};
use bytes::Bytes;
use datafusion::datasource::file_format::file_compression_type::FileCompressionType;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_files::spark::{Format, Options, declared_encoding};
use lake_engine_functions::json_lines;
use lake_engine_functions::records::{CsvWriter, csv_strings};

use super::avro::AvroEncoder;
use super::orc::OrcEncoder;
use super::parquet::ParquetEncoder;
use super::xml::XmlEncoder;

/// Text is compressed in members of about this size, which readers take for one stream.
const MEMBER_BYTES: usize = 8 << 20;

/// One file under way.
pub(super) struct Encoder {
    /// The end of its name, such as `csv.gz`.
    pub(super) extension: String,
    body: Body,
    options: Options,
    compression: FileCompressionType,
    /// What is not yet encoded and compressed.
    text: String,
}

enum Body {
    Csv(CsvWriter),
    Json,
    Text,
    Xml(XmlEncoder),
    Parquet(Box<ParquetEncoder>),
    Orc(Box<OrcEncoder>),
    Avro(Box<AvroEncoder>),
}

impl Encoder {
    /// For rows whose columns have Spark's plain types. `declared` has them as the program sees them.
    ///
    /// # Errors
    /// `invalid-job` for options and columns that the format does not have.
    pub(super) fn new(
        format: Format,
        options: &Options,
        columns: &SchemaRef,
        declared: Option<&Schema>,
    ) -> Result<Self> {
        format.check_columns(columns)?;
        if declared_encoding(options)?.is_some_and(|encoding| encoding.output_encoding() != encoding) {
            return Err(options.invalid_value("encoding", "UTF-8, or another one that extends ASCII"));
        }
        let mut text = String::new();
        let (body, extension) = match format {
            Format::Json => (Body::Json, "json"),
            Format::Text => (Body::Text, "txt"),
            Format::Csv => {
                let writer = CsvWriter::new(options)?;
                if options.flag("header", false)? {
                    writer.write_record(columns.fields().iter().map(|field| Some(field.name().as_str())), &mut text);
                }
                let extension = options.get("extension").unwrap_or("csv");
                if !extension.bytes().all(|byte| byte.is_ascii_alphabetic()) {
                    return Err(options.invalid_value("extension", "letters"));
                }
                (Body::Csv(writer), extension)
            }
            Format::Parquet => {
                let encoder = ParquetEncoder::new(columns, declared, options)?;
                let extension = encoder.extension;
                (Body::Parquet(Box::new(encoder)), extension)
            }
            Format::Orc => {
                let encoder = OrcEncoder::new(columns, options)?;
                let extension = encoder.extension;
                (Body::Orc(Box::new(encoder)), extension)
            }
            Format::Avro => (Body::Avro(Box::new(AvroEncoder::new(columns, options)?)), "avro"),
            Format::Xml => (Body::Xml(XmlEncoder::new(options)?), "xml"),
            Format::BinaryFile => {
                let message = "the format binaryFile is only read: write Parquet";
                return Err(EngineError::invalid(ErrorCode::FileType, message));
            }
        };
        let (compression, suffix) = if matches!(format, Format::Avro | Format::Orc | Format::Parquet) {
            (FileCompressionType::UNCOMPRESSED, "")
        } else {
            text_codec(options)?
        };
        Ok(Self { extension: format!("{extension}{suffix}"), body, options: options.clone(), compression, text })
    }

    /// Appends what the rows give by now to `out`. Parquet is encoded on so many threads.
    pub(super) async fn write(&mut self, rows: &RecordBatch, threads: usize, out: &mut Vec<u8>) -> Result<()> {
        self.add(rows, threads, out).await?;
        if self.text.len() >= MEMBER_BYTES { self.flush_text(out).await } else { Ok(()) }
    }

    /// Appends the end of the file.
    pub(super) async fn finish(&mut self, out: &mut Vec<u8>) -> Result<()> {
        match &mut self.body {
            Body::Parquet(encoder) => encoder.finish(out)?,
            Body::Orc(encoder) => encoder.finish(out)?,
            Body::Avro(encoder) => encoder.drain(out),
            Body::Xml(encoder) => {
                encoder.finish(&mut self.text);
                self.flush_text(out).await?;
            }
            Body::Csv(_) | Body::Json | Body::Text => self.flush_text(out).await?,
        }
        Ok(())
    }

    async fn add(&mut self, rows: &RecordBatch, threads: usize, out: &mut Vec<u8>) -> Result<()> {
        let line_end = self.options.line_separator()?.unwrap_or("\n");
        match &mut self.body {
            Body::Csv(writer) => {
                let mut columns = Vec::with_capacity(rows.num_columns());
                for column in rows.columns() {
                    columns.push(csv_strings(column, &self.options)?);
                }
                for row in 0..rows.num_rows() {
                    let values = columns.iter().map(|column| column.is_valid(row).then(|| column.value(row)));
                    writer.write_record(values, &mut self.text);
                }
            }
            Body::Json => {
                let keeps_nulls = !self.options.flag("ignoreNullFields", true)?;
                self.text.push_str(&json_lines(rows, &self.options, keeps_nulls, line_end)?);
            }
            Body::Avro(encoder) => {
                encoder.write(rows)?;
                encoder.drain(out);
            }
            Body::Text => {
                for line in rows.columns().iter().filter_map(|column| column.as_string_opt::<i32>()).flatten() {
                    self.text.push_str(line.unwrap_or_default());
                    self.text.push_str(line_end);
                }
            }
            Body::Xml(encoder) => encoder.write(rows, &self.options, &mut self.text)?,
            Body::Parquet(encoder) => encoder.write(rows, threads, out).await?,
            Body::Orc(encoder) => encoder.write(rows, out)?,
        }
        Ok(())
    }

    async fn flush_text(&mut self, out: &mut Vec<u8>) -> Result<()> {
        let bytes = Bytes::from(encode(mem::take(&mut self.text), &self.options)?);
        let mut member = self.compression.convert_to_compress_stream(stream::iter([Ok(bytes)]).boxed())?;
        while let Some(chunk) = member.try_next().await? {
            out.extend_from_slice(&chunk);
        }
        Ok(())
    }
}

/// As in Java, a character that the encoding lacks becomes `?`.
fn encode(text: String, options: &Options) -> Result<Vec<u8>> {
    let Some(encoding) = declared_encoding(options)? else { return Ok(text.into_bytes()) };
    let (bytes, _, lacks_some) = encoding.encode(&text);
    if !lacks_some {
        return Ok(bytes.into_owned());
    }
    let is_lacking = |character: char| !character.is_ascii() && encoding.encode(&character.to_string()).2;
    let replaced = text.replace(is_lacking, "?");
    Ok(encoding.encode(&replaced).0.into_owned())
}

fn text_codec(options: &Options) -> Result<(FileCompressionType, &'static str)> {
    let name = options.get("compression").or(options.get("codec")).unwrap_or("none").to_lowercase();
    match name.trim_start_matches("org.apache.hadoop.io.compress.").trim_end_matches("codec") {
        "none" | "uncompressed" => Ok((FileCompressionType::UNCOMPRESSED, "")),
        "gzip" => Ok((FileCompressionType::GZIP, ".gz")),
        "bzip2" => Ok((FileCompressionType::BZIP2, ".bz2")),
        "zstd" | "zstandard" => Ok((FileCompressionType::ZSTD, ".zst")),
        _ => Err(options.invalid_value("compression", "none, gzip, bzip2 or zstd")),
    }
}

//! Rows as an ORC file: stripes, compression and the footer. Pure.
//!
//! The writer of `orc-rust` 0.9 panics at integers with an outlier, and has neither decimals nor nested types.

mod columns;

use std::io::Write as _;
use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, StructArray};
use arrow::datatypes::{DataType, SchemaRef};
use flate2::write::DeflateEncoder;
use lake_engine_base::{EngineError, Result};
use lake_engine_files::spark::{Options, jvm_zone};
use orc_prost::Message as _;
use orc_rust::proto::{
    CalendarKind, ColumnEncoding, CompressionKind, Footer, PostScript, Stream, StripeFooter, StripeInformation,
};

use self::columns::Columns;

const MAGIC: &str = "ORC";
const STRIPE_BYTES: usize = 64 << 20;
const CHUNK_BYTES: usize = 256 << 10;
/// Readers take it for a writer and a version without known faults.
const UNREGISTERED: u32 = u32::MAX;

pub(super) struct OrcEncoder {
    pub(super) extension: &'static str,
    codec: CompressionKind,
    columns: Columns,
    /// Of the open stripe.
    rows: u64,
    stripes: Vec<StripeInformation>,
    /// Bytes of the file so far.
    length: u64,
}

impl OrcEncoder {
    pub(super) fn new(columns: &SchemaRef, options: &Options) -> Result<Self> {
        let (codec, extension) = codec(options)?;
        let columns = Columns::new(&DataType::Struct(columns.fields().clone()), jvm_zone(options)?)?;
        Ok(Self { extension, codec, columns, rows: 0, stripes: Vec::new(), length: 0 })
    }

    pub(super) fn write(&mut self, rows: &RecordBatch, out: &mut Vec<u8>) -> Result<()> {
        self.columns.append(&(Arc::new(StructArray::from(rows.clone())) as ArrayRef))?;
        self.rows += rows.num_rows() as u64;
        if self.columns.bytes() >= STRIPE_BYTES { self.end_stripe(out) } else { Ok(()) }
    }

    pub(super) fn finish(&mut self, out: &mut Vec<u8>) -> Result<()> {
        self.end_stripe(out)?;
        let footer = Footer {
            header_length: Some(MAGIC.len() as u64),
            content_length: Some(self.length),
            number_of_rows: Some(self.stripes.iter().map(StripeInformation::number_of_rows).sum()),
            stripes: std::mem::take(&mut self.stripes),
            types: self.columns.types.clone(),
            writer: Some(UNREGISTERED),
            calendar: Some(CalendarKind::ProlepticGregorian.into()),
            ..Footer::default()
        };
        let script = PostScript {
            footer_length: Some(self.compress(&footer.encode_to_vec(), out)?),
            compression: Some(self.codec.into()),
            compression_block_size: Some(CHUNK_BYTES as u64),
            version: vec![0, 12],
            metadata_length: Some(0),
            writer_version: Some(UNREGISTERED),
            magic: Some(MAGIC.to_owned()),
            ..PostScript::default()
        };
        let script = script.encode_to_vec();
        out.extend(&script);
        out.extend(script.len().to_le_bytes().first());
        Ok(())
    }

    fn end_stripe(&mut self, out: &mut Vec<u8>) -> Result<()> {
        if self.length == 0 {
            out.extend(MAGIC.bytes());
            self.length = MAGIC.len() as u64;
        }
        if self.rows == 0 {
            return Ok(());
        }
        let (offset, mut streams) = (self.length, Vec::new());
        for (column, kind, bytes) in self.columns.take_streams() {
            streams.push(Stream {
                kind: Some(kind.into()),
                column: Some(column),
                length: Some(self.compress(&bytes, out)?),
            });
        }
        let data_length = Some(self.length - offset);
        // All columns have the first encoding, `DIRECT`.
        let columns = vec![ColumnEncoding { kind: Some(0), ..ColumnEncoding::default() }; self.columns.types.len()];
        let footer = StripeFooter { streams, columns, writer_timezone: Some("UTC".to_owned()), encryption: Vec::new() };
        let stripe = StripeInformation {
            offset: Some(offset),
            index_length: Some(0),
            data_length,
            footer_length: Some(self.compress(&footer.encode_to_vec(), out)?),
            number_of_rows: Some(std::mem::take(&mut self.rows)),
            ..StripeInformation::default()
        };
        self.stripes.push(stripe);
        Ok(())
    }

    /// Appends the bytes in chunks, and returns the length of these.
    fn compress(&mut self, bytes: &[u8], out: &mut Vec<u8>) -> Result<u64> {
        let start = out.len();
        for chunk in bytes.chunks(CHUNK_BYTES) {
            let packed = match self.codec {
                CompressionKind::Snappy => snap::raw::Encoder::new()
                    .compress_vec(chunk)
                    .map_err(|error| EngineError::internal(error.to_string()))?,
                CompressionKind::Zstd => zstd::bulk::compress(chunk, 0)?,
                CompressionKind::Lz4 => lz4_flex::block::compress(chunk),
                CompressionKind::Zlib => {
                    let mut encoder = DeflateEncoder::new(Vec::new(), flate2::Compression::default());
                    encoder.write_all(chunk)?;
                    encoder.finish()?
                }
                CompressionKind::None | CompressionKind::Lzo => {
                    out.extend(chunk);
                    continue;
                }
            };
            let (stored, is_original) = if packed.len() < chunk.len() { (packed.as_slice(), 0) } else { (chunk, 1) };
            out.extend(((stored.len() << 1) | is_original).to_le_bytes().iter().take(3));
            out.extend(stored);
        }
        let length = (out.len() - start) as u64;
        self.length += length;
        Ok(length)
    }
}

fn codec(options: &Options) -> Result<(CompressionKind, &'static str)> {
    let name = if options.get("compression").is_some() { "compression" } else { "orc.compress" };
    match options.get(name).unwrap_or("snappy").to_lowercase().as_str() {
        "none" | "uncompressed" => Ok((CompressionKind::None, "orc")),
        "snappy" => Ok((CompressionKind::Snappy, "snappy.orc")),
        "zlib" => Ok((CompressionKind::Zlib, "zlib.orc")),
        "zstd" => Ok((CompressionKind::Zstd, "zstd.orc")),
        "lz4" => Ok((CompressionKind::Lz4, "lz4.orc")),
        _ => Err(options.invalid_value(name, "none, snappy, zlib, zstd or lz4")),
    }
}

//! The bytes of an ORC file for `orc-rust`, and the parts of its footers that this library does not give. Edge.

use std::io::{self, Read as _};
use std::sync::{Arc, OnceLock};

use bytes::{Buf as _, Bytes};
use lake_engine_base::zone::Zone;
use orc_prost::Message;
use orc_rust::ArrowReaderBuilder;
use orc_rust::compression::{Compression, Decompressor};
use orc_rust::proto::r#type::Kind;
use orc_rust::proto::{Footer, PostScript, StripeFooter};
use orc_rust::reader::ChunkReader;
use orc_rust::stripe::StripeMetadata;
use tokio::runtime::Handle;

use crate::input::OpenFile;

/// The length of a chunk has 23 bits.
const MAX_CHUNK_BYTES: usize = 1 << 22;

/// Reads ranges of a file for a thread that may block.
#[derive(Clone)]
pub(super) struct RangeReader {
    pub(super) file: OpenFile,
    runtime: Handle,
    zoned: Arc<OnceLock<ZonedStripes>>,
}

/// The stripes whose footers are read without their time zone.
struct ZonedStripes {
    zone: String,
    /// Ascending.
    footer_offsets: Vec<u64>,
    compression: Option<Compression>,
}

impl RangeReader {
    pub(super) fn new(file: OpenFile) -> Self {
        Self { file, runtime: Handle::current(), zoned: Arc::default() }
    }

    /// `orc-rust` keeps neither the attributes of types nor the calendar.
    pub(super) fn footer(&self, opened: &ArrowReaderBuilder<Self>) -> io::Result<Footer> {
        let before = |end: u64, length: u64| self.range(end.saturating_sub(length), length);
        let end = self.len().saturating_sub(1);
        let script_length = u64::from(self.range(end, 1)?.first().copied().unwrap_or(0));
        let script = PostScript::decode(before(end, script_length)?)?;
        let stored = before(end.saturating_sub(script_length), script.footer_length())?;
        decode_message(stored, opened.file_metadata().compression())
    }

    /// The time zone of the stripes, if Java has written the file. From now on their footers are read without it: with a zone,
    /// `orc-rust` gives what clocks show, which is the same for both passes of a repeated hour.
    pub(super) fn take_java_zone(
        &self,
        opened: &ArrowReaderBuilder<Self>,
        footer: &Footer,
    ) -> io::Result<Option<Zone>> {
        let (stripes, compression) = (opened.file_metadata().stripe_metadatas(), opened.file_metadata().compression());
        let has_timestamps = footer.types.iter().any(|stored| stored.kind() == Kind::Timestamp);
        let Some(first) = stripes.first().filter(|_| has_timestamps && footer.writer() == 0) else { return Ok(None) };
        let first: StripeFooter =
            decode_message(self.range(first.footer_offset(), first.footer_length())?, compression)?;
        let zone = Zone::find(first.writer_timezone()).filter(|zone| !zone.is_utc());
        if zone.is_some() {
            let footer_offsets = stripes.iter().map(StripeMetadata::footer_offset).collect();
            let zone = first.writer_timezone().to_owned();
            self.zoned.get_or_init(|| ZonedStripes { zone, footer_offsets, compression });
        }
        Ok(zone)
    }

    fn range(&self, start: u64, length: u64) -> io::Result<Bytes> {
        match start.checked_add(length).filter(|end| *end <= self.len()) {
            Some(_) if length == 0 => Ok(Bytes::new()),
            Some(end) => self.runtime.block_on(self.file.range(start..end)).map_err(io::Error::other),
            None => Err(io::Error::other("its footer names bytes beyond its end")),
        }
    }
}

impl ChunkReader for RangeReader {
    type T = bytes::buf::Reader<Bytes>;

    fn len(&self) -> u64 {
        self.file.file.size
    }

    fn get_read(&self, start: u64) -> io::Result<Self::T> {
        self.range(start, self.len().saturating_sub(start)).map(Bytes::reader)
    }

    fn get_bytes(&self, start: u64, length: u64) -> io::Result<Bytes> {
        let stored = self.range(start, length)?;
        // An empty stream may begin where the footer does.
        match self.zoned.get().filter(|stripes| length > 0 && stripes.footer_offsets.binary_search(&start).is_ok()) {
            Some(stripes) => stripes.without_zone(stored),
            None => Ok(stored),
        }
    }
}

impl ZonedStripes {
    fn without_zone(&self, stored: Bytes) -> io::Result<Bytes> {
        let mut footer: StripeFooter = decode_message(stored, self.compression)?;
        if footer.writer_timezone.take().is_none_or(|zone| zone != self.zone) {
            return Err(io::Error::other("its stripes were written in different time zones"));
        }
        let encoded = footer.encode_to_vec();
        if self.compression.is_none() {
            return Ok(encoded.into());
        }
        let mut chunks = Vec::new();
        for chunk in encoded.chunks(MAX_CHUNK_BYTES) {
            // The lowest bit says that the chunk is not compressed.
            chunks.extend(((chunk.len() << 1) | 1).to_le_bytes().iter().take(3));
            chunks.extend(chunk);
        }
        Ok(chunks.into())
    }
}

fn decode_message<M: Message + Default>(stored: Bytes, compression: Option<Compression>) -> io::Result<M> {
    let mut bytes = Vec::new();
    Decompressor::new(stored, compression, Vec::new()).read_to_end(&mut bytes)?;
    Ok(M::decode(bytes.as_slice())?)
}

//! The codecs of record batches. Pure.

use std::io::{self, Read, Write as _};

use bytes::{Buf as _, Bytes};
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use lz4_flex::frame::{BlockSize, FrameDecoder, FrameEncoder, FrameInfo};

const MAX_UNPACKED_BYTES: usize = 128 << 20;

/// By their numbers in the attributes of a batch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Compression {
    #[default]
    None = 0,
    Gzip = 1,
    Snappy = 2,
    Lz4 = 3,
    Zstd = 4,
}

impl Compression {
    const ALL: [Self; 5] = [Self::None, Self::Gzip, Self::Snappy, Self::Lz4, Self::Zstd];

    /// A value of `compression.type`.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|codec| format!("{codec:?}").eq_ignore_ascii_case(name))
    }

    pub(super) fn from_attributes(attributes: u8) -> Option<Self> {
        Self::ALL.get(usize::from(attributes & 7)).copied()
    }

    pub(super) fn compress(self, plain: Vec<u8>) -> io::Result<Vec<u8>> {
        match self {
            Self::None => Ok(plain),
            Self::Gzip => {
                let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::default());
                encoder.write_all(&plain)?;
                encoder.finish()
            }
            Self::Snappy => Ok(snap::raw::Encoder::new().compress_vec(&plain)?),
            Self::Lz4 => {
                let mut encoder =
                    FrameEncoder::with_frame_info(FrameInfo::new().block_size(BlockSize::Max64KB), Vec::new());
                encoder.write_all(&plain)?;
                encoder.finish().map_err(io::Error::other)
            }
            Self::Zstd => zstd::bulk::compress(&plain, zstd::DEFAULT_COMPRESSION_LEVEL),
        }
    }

    /// `None` for what is damaged or too large.
    pub(super) fn decompress(self, packed: Bytes) -> Option<Bytes> {
        let plain = match self {
            Self::None => return Some(packed),
            Self::Gzip => read_limited(MultiGzDecoder::new(packed.reader())),
            Self::Snappy => unsnap(&packed),
            Self::Lz4 => read_limited(FrameDecoder::new(packed.reader())),
            Self::Zstd => read_limited(zstd::Decoder::with_buffer(packed.reader()).ok()?),
        };
        plain.map(Bytes::from)
    }
}

fn read_limited(decoder: impl Read) -> Option<Vec<u8>> {
    let mut plain = Vec::new();
    decoder.take(MAX_UNPACKED_BYTES as u64).read_to_end(&mut plain).ok()?;
    (plain.len() < MAX_UNPACKED_BYTES).then_some(plain)
}

/// Clients in Java write a head and then blocks with their lengths, others a single block.
fn unsnap(packed: &[u8]) -> Option<Vec<u8>> {
    let unpack = |block: &[u8], room: usize| {
        snap::raw::decompress_len(block).ok().filter(|length| *length <= room)?;
        snap::raw::Decoder::new().decompress_vec(block).ok()
    };
    if !packed.starts_with(b"\x82SNAPPY\0") {
        return unpack(packed, MAX_UNPACKED_BYTES);
    }
    let (mut rest, mut plain) = (packed.get(16..)?, Vec::new());
    while !rest.is_empty() {
        let length = usize::try_from(rest.try_get_u32().ok()?).ok()?;
        let (block, behind) = rest.split_at_checked(length)?;
        plain.extend(unpack(block, MAX_UNPACKED_BYTES - plain.len())?);
        rest = behind;
    }
    Some(plain)
}

//! A ZIP archive that grows while its parts are written, one after the other. Pure.

use std::io::Write;

use crc32fast::Hasher;
use flate2::Compression;
use flate2::write::DeflateEncoder;
use lake_engine_base::{EngineError, Result};

const LOCAL_HEADER: &[u8] = b"PK\x03\x04";
const SIZES: &[u8] = b"PK\x07\x08";
const ENTRY: &[u8] = b"PK\x01\x02";
const END_RECORD: &[u8] = b"PK\x05\x06";
/// Version 2.0, sizes behind the part, deflated, and 1980-01-01 as its time: the same parts always give the same bytes.
const KIND: &[u8] = &[20, 0, 8, 0, 8, 0, 0, 0, 0x21, 0];
/// Checksum and sizes where they are not known yet.
const LATER: &[u8] = &[0; 12];

/// The parts that are complete.
#[derive(Default)]
pub(super) struct Archive {
    /// The list at the end of the archive, by which readers find them.
    list: Vec<u8>,
    parts: u16,
    bytes: u64,
}

/// A part under way.
pub(super) struct Part {
    name: &'static str,
    packed: DeflateEncoder<Vec<u8>>,
    checksum: Hasher,
}

impl Part {
    /// `name` is in ASCII.
    pub(super) fn new(name: &'static str) -> Self {
        let length = u16::try_from(name.len()).unwrap_or(u16::MAX).to_le_bytes();
        let header = [LOCAL_HEADER, KIND, LATER, &length, &[0; 2], name.as_bytes()].concat();
        Self { name, packed: DeflateEncoder::new(header, Compression::fast()), checksum: Hasher::new() }
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<()> {
        self.checksum.update(bytes);
        Ok(self.packed.write_all(bytes)?)
    }

    /// Moves to `out` what is packed by now.
    pub(super) fn take(&mut self, out: &mut Vec<u8>) {
        out.append(self.packed.get_mut());
    }
}

impl Archive {
    /// Ends a part, whose last bytes go to `out`. The next one may be written then.
    ///
    /// # Errors
    /// `invalid-job` (code `export-files`) for a part that is too large.
    pub(super) fn end(&mut self, mut part: Part, out: &mut Vec<u8>) -> Result<()> {
        part.packed.try_finish()?;
        part.take(out);
        let Part { name, packed, checksum } = part;
        let (packed_bytes, bytes) = (packed.total_out(), packed.total_in());
        let sizes = [checksum.finalize().to_le_bytes(), size(packed_bytes)?, size(bytes)?].concat();
        out.extend([SIZES, &sizes].concat());
        let length = u16::try_from(name.len()).unwrap_or(u16::MAX).to_le_bytes();
        let begins_at = size(self.bytes)?;
        self.list.extend([ENTRY, &[20, 0], KIND, &sizes, &length, &[0; 12], &begins_at, name.as_bytes()].concat());
        self.parts += 1;
        let around = [LOCAL_HEADER, KIND, LATER, &[0; 4], name.as_bytes(), SIZES, &sizes].map(<[u8]>::len);
        self.bytes += packed_bytes + around.into_iter().map(|length| length as u64).sum::<u64>();
        Ok(())
    }

    /// Appends the list of the parts.
    ///
    /// # Errors
    /// As [`Self::end`].
    pub(super) fn finish(self, out: &mut Vec<u8>) -> Result<()> {
        let (parts, begins_at, length) = (self.parts.to_le_bytes(), size(self.bytes)?, size(self.list.len() as u64)?);
        out.extend(self.list);
        out.extend([END_RECORD, &[0; 4], &parts, &parts, &length, &begins_at, &[0; 2]].concat());
        Ok(())
    }
}

/// Four bytes have a size. Larger ones would need a form that some readers do not know.
fn size(bytes: u64) -> Result<[u8; 4]> {
    let size = u32::try_from(bytes).map(u32::to_le_bytes);
    size.map_err(|_| {
        let message = "a file of Excel would have more than 4 GiB: export fewer rows, or choose another format";
        EngineError::invalid("export-files", message)
    })
}

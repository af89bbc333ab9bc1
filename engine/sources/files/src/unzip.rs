//! Reads ZIP archives: as a stream from their start, or in memory by their central directory. Edge (reads).
//!
//! The `zip` crate, which writes our archives, fits neither. It streams no file whose size follows its bytes, as Finder and Java
//! write them. It refuses harmless faults of a directory, and takes a truncated archive for one that is embedded in it.

mod directory;
mod stream;

pub(crate) use self::directory::Archive;
#[cfg(test)]
pub(crate) use self::directory::tests::archive as archive_of;
pub(crate) use self::stream::Unzipped;

const LOCAL_HEADER: &[u8] = b"PK\x03\x04";
const ENTRY: &[u8] = b"PK\x01\x02";
const END_RECORD: &[u8] = b"PK\x05\x06";

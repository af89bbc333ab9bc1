//! Parts of a ZIP archive that is in memory. Pure.

use std::io::{BufReader, Cursor, Read};

use bytes::Bytes;
use flate2::bufread::DeflateDecoder;
use zip::{CompressionMethod, ZipArchive};

/// A part may not be larger when it is unpacked: the memory of a task has an end, and some archives are made to burst it.
const PART_LIMIT_BYTES: u64 = 1024 * 1024 * 1024;

/// An archive and where its parts are.
#[derive(Debug)]
pub(super) struct Archive {
    bytes: Bytes,
    directory: ZipArchive<Cursor<Bytes>>,
}

impl Archive {
    /// The parts that the archive lists at its end; `None` where that is not there.
    pub(super) fn open(bytes: Bytes) -> Option<Self> {
        Some(Self { directory: ZipArchive::new(Cursor::new(bytes.clone())).ok()?, bytes })
    }

    /// A part by its name, unpacked while it is read; `None` where there is none.
    ///
    /// # Errors
    /// What is wrong with the archive.
    pub(super) fn part(&self, name: &str) -> Result<Option<BufReader<Box<dyn Read>>>, String> {
        let name = name.trim_start_matches('/');
        // Some writers spell their parts in another case than they refer to them.
        let is_named = |found: &str| found.replace('\\', "/").eq_ignore_ascii_case(name);
        let Some(index) = self.directory.file_names().position(|found| found.is_ok_and(|found| is_named(&found)))
        else {
            return Ok(None);
        };
        let (method, packed) = self.packed(index).ok_or_else(|| format!("its part '{name}' is cut off"))?;
        let unpacked: Box<dyn Read> = match method {
            CompressionMethod::Deflated => Box::new(DeflateDecoder::new(Cursor::new(packed))),
            CompressionMethod::Stored => Box::new(Cursor::new(packed)),
            _ => return Err(format!("its part '{name}' has a compression that is not read; save it again in Excel")),
        };
        Ok(Some(BufReader::new(Box::new(Limited { unpacked, left: PART_LIMIT_BYTES }))))
    }

    /// The library's own reader borrows the archive, and a sheet outlives the call that opens it.
    fn packed(&self, index: usize) -> Option<(CompressionMethod, Bytes)> {
        let mut directory = self.directory.clone();
        let entry = directory.by_index_raw(index).ok()?;
        let start = usize::try_from(entry.data_start()?).ok()?;
        let end = start.checked_add(usize::try_from(entry.compressed_size()).ok()?)?;
        (end <= self.bytes.len()).then(|| (entry.compression(), self.bytes.slice(start..end)))
    }
}

struct Limited {
    unpacked: Box<dyn Read>,
    left: u64,
}

impl Read for Limited {
    fn read(&mut self, target: &mut [u8]) -> std::io::Result<usize> {
        let length = self.unpacked.read(target)?;
        self.left = self.left.checked_sub(length as u64).ok_or_else(|| {
            let limit = PART_LIMIT_BYTES >> 20;
            std::io::Error::other(format!("a part of it has more than {limit} MiB when it is unpacked; save it as csv"))
        })?;
        Ok(length)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::io::Write;

    use super::*;

    /// An archive of these parts, every second one packed.
    pub(crate) fn archive(parts: &[(&str, &str)]) -> Vec<u8> {
        let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
        for (at, (name, text)) in parts.iter().enumerate() {
            let method = if at % 2 == 0 { CompressionMethod::Deflated } else { CompressionMethod::Stored };
            archive.start_file(*name, zip::write::SimpleFileOptions::default().compression_method(method)).unwrap();
            archive.write_all(text.as_bytes()).unwrap();
        }
        archive.finish().unwrap().into_inner()
    }

    #[test]
    fn parts_are_unpacked_by_name_and_what_is_no_archive_is_refused() {
        let bytes = archive(&[("a/b.xml", &"packed".repeat(99)), ("c.xml", "stored")]);
        let archive = Archive::open(bytes.clone().into()).unwrap();
        let read = |name: &str| {
            let mut text = String::new();
            archive.part(name).unwrap().map(|mut part| part.read_to_string(&mut text).unwrap()).map(|_| text)
        };
        assert_eq!(read("/A/b.xml").unwrap(), "packed".repeat(99));
        assert_eq!(read("c.xml").unwrap(), "stored");
        assert_eq!(read("d.xml"), None);
        assert!(Archive::open(bytes[..bytes.len() - 30].to_vec().into()).is_none());
        assert!(Archive::open("hello".into()).is_none());
    }
}

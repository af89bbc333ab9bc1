//! Parts of a ZIP archive that is in memory. Pure.

use std::io::{BufReader, Read};

use bytes::Bytes;
use crc32fast::Hasher;
use flate2::bufread::DeflateDecoder;

use super::{END_RECORD, ENTRY, LOCAL_HEADER};

/// A part may not be larger when it is unpacked: the memory of a task has an end, and some archives are made to burst it.
const PART_LIMIT_BYTES: u64 = 1024 * 1024 * 1024;
const END_RECORD_BYTES: usize = 22;
const ENTRY_BYTES: usize = 46;
const LOCAL_HEADER_BYTES: usize = 30;
/// Stands for a size or place that is in the extra field with this number.
const IN_EXTRA: u64 = u32::MAX as u64;
const ZIP64_EXTRA: u64 = 1;

/// An archive and where its parts are.
#[derive(Debug)]
pub(crate) struct Archive {
    bytes: Bytes,
    entries: Vec<Entry>,
}

#[derive(Debug)]
struct Entry {
    name: String,
    is_deflated: bool,
    compressed_bytes: u64,
    header_at: u64,
    checksum: u64,
}

impl Archive {
    /// The parts that the archive lists at its end; `None` where that is not there.
    pub(crate) fn open(bytes: Bytes) -> Option<Self> {
        let earliest = bytes.len().saturating_sub(END_RECORD_BYTES + usize::from(u16::MAX));
        let tail = bytes.get(earliest..).unwrap_or_default();
        let end = memchr::memmem::rfind(tail, END_RECORD)?;
        let end = tail.get(end..).unwrap_or_default();
        let count = number(end, 10, 2)?;
        let mut at = number(end, 16, 4)?;
        let mut entries = Vec::new();
        for _ in 0..count {
            let header = usize::try_from(at).ok().and_then(|at| bytes.get(at..)).unwrap_or_default();
            let (entry, length) = entry(header)?;
            entries.push(entry);
            at += length;
        }
        Some(Self { bytes, entries })
    }

    /// A part by its name, unpacked while it is read; `None` where there is none.
    ///
    /// # Errors
    /// What is wrong with the archive.
    pub(crate) fn part(&self, name: &str) -> Result<Option<BufReader<Box<dyn Read>>>, String> {
        let name = name.trim_start_matches('/');
        // Some writers spell their parts in another case than they refer to them.
        let Some(entry) = self.entries.iter().find(|entry| entry.name.eq_ignore_ascii_case(name)) else {
            return Ok(None);
        };
        let packed = self.packed(entry).ok_or_else(|| format!("its part '{name}' is cut off"))?;
        let unpacked: Box<dyn Read> = if entry.is_deflated {
            Box::new(DeflateDecoder::new(std::io::Cursor::new(packed)))
        } else {
            Box::new(std::io::Cursor::new(packed))
        };
        let part = CheckedPart { unpacked, left: PART_LIMIT_BYTES, checksum: Hasher::new(), expected: entry.checksum };
        Ok(Some(BufReader::new(Box::new(part))))
    }

    fn packed(&self, entry: &Entry) -> Option<Bytes> {
        let header = usize::try_from(entry.header_at).ok()?;
        let local = self.bytes.get(header..)?;
        if !local.starts_with(LOCAL_HEADER) {
            return None;
        }
        // Its name and extra field may be other ones than in the list.
        let skipped = usize::try_from(number(local, 26, 2)? + number(local, 28, 2)?).ok()?;
        let start = header + LOCAL_HEADER_BYTES + skipped;
        let end = start.checked_add(usize::try_from(entry.compressed_bytes).ok()?)?;
        (end <= self.bytes.len()).then(|| self.bytes.slice(start..end))
    }
}

/// An entry of the list, and its length.
fn entry(header: &[u8]) -> Option<(Entry, u64)> {
    if !header.starts_with(ENTRY) {
        return None;
    }
    let lengths = (number(header, 28, 2)?, number(header, 30, 2)?, number(header, 32, 2)?);
    let name_end = ENTRY_BYTES + usize::try_from(lengths.0).ok()?;
    let name = String::from_utf8_lossy(header.get(ENTRY_BYTES..name_end)?).replace('\\', "/");
    let extra = header.get(name_end..name_end + usize::try_from(lengths.1).ok()?)?;
    let (mut compressed_bytes, mut header_at) = (number(header, 20, 4)?, number(header, 42, 4)?);
    let mut large = large_numbers(extra).into_iter();
    // They stand there in this order, each only where its place holds the sign for it.
    for place in [&mut number(header, 24, 4)?, &mut compressed_bytes, &mut header_at] {
        if *place == IN_EXTRA {
            *place = large.next()?;
        }
    }
    let is_deflated = match number(header, 10, 2)? {
        0 => false,
        8 => true,
        _ => return None,
    };
    let length = ENTRY_BYTES as u64 + lengths.0 + lengths.1 + lengths.2;
    Some((Entry { name, is_deflated, compressed_bytes, header_at, checksum: number(header, 16, 4)? }, length))
}

fn large_numbers(mut extra: &[u8]) -> Vec<u64> {
    while let (Some(kind), Some(length)) = (number(extra, 0, 2), number(extra, 2, 2)) {
        let end = 4 + usize::try_from(length).unwrap_or(usize::MAX - 4);
        if kind == ZIP64_EXTRA {
            let numbers = extra.get(4..end).unwrap_or_default();
            return numbers.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect();
        }
        extra = extra.get(end..).unwrap_or_default();
    }
    Vec::new()
}

/// The little-endian number of so many bytes at a place.
fn number(bytes: &[u8], at: usize, length: usize) -> Option<u64> {
    let bytes = bytes.get(at..at + length)?;
    Some(bytes.iter().rev().fold(0, |number, byte| (number << 8) | u64::from(*byte)))
}

/// Fails when a part grows past its limit, or ends with a wrong checksum.
struct CheckedPart {
    unpacked: Box<dyn Read>,
    left: u64,
    checksum: Hasher,
    expected: u64,
}

impl Read for CheckedPart {
    fn read(&mut self, target: &mut [u8]) -> std::io::Result<usize> {
        let length = self.unpacked.read(target)?;
        self.left = self.left.checked_sub(length as u64).ok_or_else(|| {
            let limit = PART_LIMIT_BYTES >> 20;
            std::io::Error::other(format!("a part of it has more than {limit} MiB when it is unpacked; save it as csv"))
        })?;
        self.checksum.update(target.get(..length).unwrap_or_default());
        if length == 0 && !target.is_empty() && u64::from(self.checksum.clone().finalize()) != self.expected {
            return Err(std::io::Error::other("a part of it has a wrong checksum; get the file again"));
        }
        Ok(length)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::io::Write;

    use super::*;

    /// An archive of these parts, every second one packed.
    pub(crate) fn archive(parts: &[(&str, &str)]) -> Vec<u8> {
        let (mut bytes, mut list) = (Vec::new(), Vec::new());
        for (at, (name, text)) in parts.iter().enumerate() {
            let header_at = u32::try_from(bytes.len()).unwrap();
            let (method, packed) = if at % 2 == 0 {
                let mut encoder = flate2::write::DeflateEncoder::new(Vec::new(), flate2::Compression::fast());
                encoder.write_all(text.as_bytes()).unwrap();
                (8_u16, encoder.finish().unwrap())
            } else {
                (0, text.as_bytes().to_vec())
            };
            let size = |length: usize| u32::try_from(length).unwrap().to_le_bytes();
            let mut common = vec![20, 0, 0, 0];
            common.extend(method.to_le_bytes());
            common.extend([0; 4]);
            common.extend(crc32fast::hash(text.as_bytes()).to_le_bytes());
            common.extend([size(packed.len()), size(text.len())].concat());
            common.extend(u16::try_from(name.len()).unwrap().to_le_bytes());
            common.extend([0, 0]);
            bytes.extend([LOCAL_HEADER, &common, name.as_bytes(), &packed].concat());
            list.extend([ENTRY, &[20, 0], &common, &[0; 10], &header_at.to_le_bytes(), name.as_bytes()].concat());
        }
        let (count, list_at) = (u16::try_from(parts.len()).unwrap().to_le_bytes(), u32::try_from(bytes.len()).unwrap());
        let list_size = u32::try_from(list.len()).unwrap().to_le_bytes();
        bytes.extend(list);
        bytes.extend([END_RECORD, &[0; 4], &count, &count, &list_size, &list_at.to_le_bytes(), &[0, 0]].concat());
        bytes
    }

    #[test]
    fn a_part_with_a_changed_digit_is_refused() {
        let mut bytes = archive(&[("a.xml", ""), ("b.xml", "777")]);
        let digit = memchr::memmem::find(&bytes, b"777").unwrap();
        bytes[digit] = b'8';
        let part = Archive::open(bytes.into()).unwrap().part("b.xml").unwrap().unwrap();
        assert!(std::io::read_to_string(part).unwrap_err().to_string().contains("checksum"));
    }

    #[test]
    fn a_truncated_archive_is_not_taken_for_one_inside_it() {
        let mut outer = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
        let stored = zip::write::SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
        outer.start_file("embedded.xlsx", stored).unwrap();
        outer.write_all(&archive(&[("a.xml", "555")])).unwrap();
        let bytes = Bytes::from(outer.finish().unwrap().into_inner());
        assert!(Archive::open(bytes.clone()).is_some());
        assert!(Archive::open(bytes.slice(..bytes.len() - 30)).is_none());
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

//! The one file of a ZIP archive as a stream, read from its start. What archivers of Macs add beside it is passed over.
//! Edge (reads).

use std::io::{self, BufRead, BufReader, Read};

use crc32fast::Hasher;
use flate2::bufread::DeflateDecoder;

use super::{END_RECORD, ENTRY, LOCAL_HEADER};

const DESCRIPTOR: [u8; 4] = *b"PK\x07\x08";

/// Reads the only file of an archive.
pub(crate) struct Unzipped<R> {
    entry: Entry<R>,
    /// Name of the file that was given out.
    name: Option<String>,
    /// The checksum of what was read of the current file.
    checksum: Hasher,
}

enum Entry<R> {
    /// At the mark of the next part.
    Between(BufReader<R>),
    Deflated(DeflateDecoder<BufReader<R>>, Header),
    Stored(io::Take<BufReader<R>>, Header),
    Over,
}

struct Header {
    name: String,
    /// Size and checksum follow the bytes.
    has_descriptor: bool,
    checksum: u32,
}

impl Header {
    /// Folders, and what Finder puts beside each file.
    fn is_passed_over(&self) -> bool {
        self.name.ends_with('/') || self.name.starts_with("__MACOSX/") || self.name.ends_with(".DS_Store")
    }
}

impl<R: Read> Unzipped<R> {
    /// A reader over an archive from its first byte.
    pub(crate) fn new(archive: R) -> Self {
        Self {
            entry: Entry::Between(BufReader::with_capacity(64 * 1024, archive)),
            name: None,
            checksum: Hasher::new(),
        }
    }

    /// Opens the next file, or finds the end.
    fn next(&mut self, mut archive: BufReader<R>) -> io::Result<()> {
        let mark = read::<4>(&mut archive)?;
        if mark != LOCAL_HEADER {
            return match (mark == ENTRY || mark == END_RECORD, &self.name) {
                (true, Some(_)) => Ok(()),
                (true, None) => Err(refused("the archive holds no file")),
                (false, _) => Err(refused("the archive is damaged")),
            };
        }
        let head = read::<26>(&mut archive)?;
        let short =
            |at: usize| u16::from_le_bytes([head.get(at), head.get(at + 1)].map(|byte| byte.copied().unwrap_or(0)));
        let (flags, method) = (short(2), short(4));
        let size = u64::from(short(14)) | u64::from(short(16)) << 16;
        let mut name = vec![0; short(22).into()];
        archive.read_exact(&mut name)?;
        io::copy(&mut (&mut archive).take(short(24).into()), &mut io::sink())?;
        let checksum = u32::from(short(10)) | u32::from(short(12)) << 16;
        let header =
            Header { name: String::from_utf8_lossy(&name).into_owned(), has_descriptor: flags & 8 != 0, checksum };
        if !header.is_passed_over() {
            let of_office = ["[Content_Types].xml", "docProps/", "xl/"];
            if of_office.iter().any(|begin| header.name.starts_with(begin)) {
                return Err(refused("it is an Excel workbook; set format = \"xlsx\""));
            }
            if let Some(first) = &self.name {
                let second = &header.name;
                return Err(refused(format!("the archive holds several files ('{first}', '{second}'); unpack it")));
            }
            self.name = Some(header.name.clone());
        }
        self.entry = match method {
            _ if flags & 1 != 0 => return Err(refused("the archive is encrypted; unpack it")),
            8 => Entry::Deflated(DeflateDecoder::new(archive), header),
            // Its size is behind it, or in a field for large files.
            0 if header.has_descriptor || size == u64::from(u32::MAX) => {
                return Err(refused("the archive does not say how long its file is; unpack it"));
            }
            0 => Entry::Stored(archive.take(size), header),
            _ => return Err(refused(format!("the archive is compressed by method {method}, which is not read"))),
        };
        Ok(())
    }
}

impl<R: Read> Read for Unzipped<R> {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        loop {
            let (read, is_passed_over) = match &mut self.entry {
                Entry::Deflated(file, header) => (file.read(target)?, header.is_passed_over()),
                Entry::Stored(file, header) => (file.read(target)?, header.is_passed_over()),
                Entry::Between(_) => (0, false),
                Entry::Over => return Ok(0),
            };
            self.checksum.update(target.get(..read).unwrap_or_default());
            if read > 0 && !is_passed_over {
                return Ok(read);
            }
            if read > 0 {
                continue;
            }
            let (mut archive, header) = match std::mem::replace(&mut self.entry, Entry::Over) {
                Entry::Deflated(file, header) => (file.into_inner(), Some(header)),
                Entry::Stored(file, header) => (file.into_inner(), Some(header)),
                Entry::Between(archive) => (archive, None),
                Entry::Over => return Ok(0),
            };
            if let Some(header) = header {
                let expected = if header.has_descriptor { read_descriptor(&mut archive)? } else { header.checksum };
                if std::mem::take(&mut self.checksum).finalize() != expected && !header.is_passed_over() {
                    return Err(refused("the archive is damaged: its file has a wrong checksum; get it again"));
                }
            }
            self.next(archive)?;
        }
    }
}

/// Size and checksum behind a file: with or without a mark, in 12 bytes or, of files beyond 4 GiB, in 20.
/// Returns the checksum.
fn read_descriptor(archive: &mut impl BufRead) -> io::Result<u32> {
    let mut checksum = read::<4>(archive)?;
    if checksum == DESCRIPTOR {
        checksum = read::<4>(archive)?;
    }
    read::<8>(archive)?;
    if !archive.fill_buf()?.starts_with(b"PK") {
        read::<8>(archive)?;
    }
    Ok(u32::from_le_bytes(checksum))
}

fn read<const N: usize>(archive: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    archive.read_exact(&mut bytes)?;
    Ok(bytes)
}

/// An error that says it all: it is shown as the end of a sentence about the file.
fn refused(what: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, what.into())
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::DeflateEncoder;

    use super::*;

    fn entry(name: &str, content: &str, is_streamed: bool) -> Vec<u8> {
        let mut deflated = DeflateEncoder::new(Vec::new(), Compression::fast());
        deflated.write_all(content.as_bytes()).unwrap();
        let deflated = deflated.finish().unwrap();
        let size = u32::try_from(deflated.len()).unwrap().to_le_bytes();
        let mut bytes = LOCAL_HEADER.to_vec();
        bytes.extend([20, 0, if is_streamed { 8 } else { 0 }, 0, 8, 0, 0, 0, 0, 0]);
        let checksum = crc32fast::hash(content.as_bytes()).to_le_bytes();
        bytes.extend(if is_streamed { [0; 4] } else { checksum });
        bytes.extend(if is_streamed { [0; 4] } else { size });
        bytes.extend([0; 4]);
        bytes.extend(u16::try_from(name.len()).unwrap().to_le_bytes());
        bytes.extend([0, 0]);
        bytes.extend(name.as_bytes());
        bytes.extend(deflated);
        if is_streamed {
            bytes.extend(DESCRIPTOR.into_iter().chain(checksum).chain(size).chain([0; 4]));
        }
        bytes
    }

    fn unzipped(entries: &[(&str, &str)]) -> io::Result<String> {
        let streamed = [true, false].map(|is_streamed| {
            let mut archive: Vec<u8> =
                entries.iter().flat_map(|(name, content)| entry(name, content, is_streamed)).collect();
            archive.extend(ENTRY);
            let mut text = String::new();
            Unzipped::new(archive.as_slice()).read_to_string(&mut text).map(|_| text)
        });
        let [first, second] = streamed;
        assert_eq!(first.as_ref().ok(), second.as_ref().ok());
        first
    }

    #[test]
    fn one_file_is_read_and_what_finder_adds_is_not() {
        let long = "a,b\n1,2\n".repeat(20_000);
        assert_eq!(unzipped(&[("d/", ""), ("d/a.csv", &long), ("__MACOSX/._a.csv", "x")]).unwrap(), long);
    }

    #[test]
    fn a_file_with_a_changed_digit_is_refused() {
        let mut archive = zip::ZipWriter::new(io::Cursor::new(Vec::new()));
        let stored = zip::write::SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
        archive.start_file("a.csv", stored).unwrap();
        archive.write_all(b"amount\n1000\n").unwrap();
        let mut bytes = archive.finish().unwrap().into_inner();
        assert_eq!(io::read_to_string(Unzipped::new(bytes.as_slice())).unwrap(), "amount\n1000\n");
        let digit = memchr::memmem::find(&bytes, b"1000").unwrap();
        bytes[digit] = b'9';
        let error = io::read_to_string(Unzipped::new(bytes.as_slice())).unwrap_err().to_string();
        assert!(error.contains("checksum"), "{error}");
    }

    #[test]
    fn a_file_without_compression_and_size_is_refused() {
        let mut archive = LOCAL_HEADER.to_vec();
        archive.extend([0; 14].into_iter().chain([0xff; 8]).chain([5, 0, 0, 0]));
        archive.extend(b"a.csva,b\n1,2\n");
        let error = Unzipped::new(archive.as_slice()).read_to_string(&mut String::new()).unwrap_err().to_string();
        assert!(error.contains("how long its file is"), "{error}");
    }

    #[test]
    fn several_files_a_workbook_and_nothing_are_refused_by_name() {
        let error = unzipped(&[("a.csv", "a\n"), ("b.csv", "b\n")]).unwrap_err().to_string();
        assert!(error.contains("'a.csv', 'b.csv'"), "{error}");
        for first in ["[Content_Types].xml", "docProps/app.xml"] {
            assert!(unzipped(&[(first, "<x/>")]).unwrap_err().to_string().contains("xlsx"));
        }
        assert!(unzipped(&[("d/", "")]).unwrap_err().to_string().contains("no file"));
    }
}

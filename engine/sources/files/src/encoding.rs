//! What the first bytes of a text file say about the rest (compression, encoding, line ends), and the way to UTF-8 with
//! line feeds. A file's name decides nothing: downloads and mail rename files. Pure.

use datafusion::datasource::file_format::file_compression_type::FileCompressionType;
use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use lake_engine_base::{EngineError, Result};

/// Bytes that are looked at, of every file and for every piece of it.
pub(super) const HEAD_BYTES: usize = 64 * 1024;

/// How a file is compressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Packing {
    /// Not at all.
    None,
    /// gzip, bzip2, zstd or xz.
    Stream(FileCompressionType),
    /// zlib, as Hadoop's `.deflate`.
    Zlib,
    /// A ZIP archive, which may hold one file.
    Zip,
}

/// Beginnings of compressed files.
const PACKED: [(&[u8], Packing); 8] = [
    (b"\x1f\x8b", Packing::Stream(FileCompressionType::GZIP)),
    (b"\x28\xb5\x2f\xfd", Packing::Stream(FileCompressionType::ZSTD)),
    (b"\xfd7zXZ\0", Packing::Stream(FileCompressionType::XZ)),
    (b"PK\x03\x04", Packing::Zip),
    // No text begins so: control characters, or bytes that do not begin a character of UTF-8.
    (b"\x78\x01", Packing::Zlib),
    (b"\x78\x9c", Packing::Zlib),
    (b"\x78\xda", Packing::Zlib),
    (b"PK\x05\x06", Packing::Zip),
];

/// Beginnings of files that are no text of ours, and what to do with them.
const FOREIGN: [(&[u8], &str); 11] = [
    (b"PAR1", "it is a Parquet file; set format = \"parquet\""),
    (b"Obj\x01", "it is an Avro file; set format = \"avro\""),
    (b"ORC", "it is an ORC file, which is not read; write it as Parquet"),
    (
        b"\xd0\xcf\x11\xe0",
        "it is a workbook of Excel 97 to 2003; save it as .xlsx and set format = \"xlsx\", or as CSV",
    ),
    (b"\x04\x22\x4d\x18", "it is compressed with LZ4, which is not read; compress it with gzip or zstd"),
    (b"\xff\x06\0\0sNaPpY", "it is compressed with Snappy, which is not read; compress it with gzip or zstd"),
    (b"7z\xbc\xaf\x27\x1c", "it is a 7-Zip archive; unpack it"),
    (b"Rar!\x1a\x07", "it is a RAR archive; unpack it"),
    (b"%PDF-", "it is a PDF document"),
    (b"\xff\xfe\0\0", "it is in UTF-32; save it as UTF-8"),
    (b"\0\0\xfe\xff", "it is in UTF-32; save it as UTF-8"),
];

/// Where the header of a tar archive has its mark, behind the name of the first file.
const TAR_MARK_AT: usize = 257;

/// Endings of compressed files that their first bytes do not show.
const UNREADABLE_ENDINGS: [(&str, &str); 4] =
    [(".snappy", "Snappy"), (".lz4", "LZ4"), (".lzo", "LZO"), (".br", "Brotli")];

/// How the file with these first bytes is compressed.
///
/// # Errors
/// What it is instead of text, and what to do: an end for a sentence about the file.
pub(super) fn packing(head: &[u8], key: &str) -> Result<Packing, String> {
    if let Some((_, what)) = FOREIGN.iter().find(|(begin, _)| head.starts_with(begin) && is_binary(begin, head)) {
        return Err((*what).to_owned());
    }
    if head.get(TAR_MARK_AT..).is_some_and(|rest| rest.starts_with(b"ustar")) {
        return Err("it is a tar archive; unpack it".to_owned());
    }
    // The size of the first block, then the mark of a block or of the end.
    if let Some([b'1'..=b'9', mark @ ..]) = head.strip_prefix(b"BZh")
        && (mark.starts_with(b"1AY&SY") || mark.starts_with(b"\x17\x72\x45\x38\x50\x90"))
    {
        return Ok(Packing::Stream(FileCompressionType::BZIP2));
    }
    // A frame that decoders skip: pzstd puts one before each of its parts.
    if matches!(head, [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..]) {
        return Ok(Packing::Stream(FileCompressionType::ZSTD));
    }
    let packed = PACKED.iter().find(|(begin, _)| head.starts_with(begin)).map(|(_, packing)| *packing);
    let key = key.to_ascii_lowercase();
    match UNREADABLE_ENDINGS.iter().find(|(ending, _)| key.ends_with(ending)) {
        Some((_, name)) if packed.is_none() && head.iter().take(512).any(|byte| *byte < 9) => {
            Err(format!("it is compressed with {name}, which is not read; compress it with gzip or zstd"))
        }
        _ => Ok(packed.unwrap_or(Packing::None)),
    }
}

/// A mark of letters alone may also begin a text: a column can be called `ORC`.
fn is_binary(mark: &[u8], head: &[u8]) -> bool {
    !mark.iter().all(u8::is_ascii_graphic) || mark == b"%PDF-" || head.iter().take(512).any(|byte| *byte < 9)
}

/// The encoding of this name.
///
/// # Errors
/// `invalid-job` (code `source-encoding`) for a name that nothing has.
pub(super) fn named(name: &str) -> Result<&'static Encoding> {
    let spelled = name.trim().replace('_', "-").to_ascii_lowercase();
    let found = match spelled.as_str() {
        "ansi" => Some(WINDOWS_1252),
        "utf-8-sig" | "utf8-sig" => Some(UTF_8),
        "utf-16-le" => Some(UTF_16LE),
        "utf-16-be" => Some(UTF_16BE),
        "mac-roman" | "macroman" => Encoding::for_label(b"macintosh"),
        label => Encoding::for_label(label.as_bytes())
            .or_else(|| Encoding::for_label(label.replace("iso8859", "iso-8859").as_bytes())),
    };
    found.ok_or_else(|| {
        let message = format!(
            "encoding '{name}' is not known; expected one such as utf-8, utf-16le, windows-1252, windows-1250, \
             iso-8859-15, shift_jis, gbk"
        );
        EngineError::invalid("source-encoding", message)
    })
}

/// The encoding that a file's first bytes say: a byte order mark, or that every second byte is zero; else the declared
/// one, else UTF-8.
fn found(head: &[u8], declared: Option<&'static Encoding>) -> &'static Encoding {
    if let Some((encoding, _)) = Encoding::for_bom(head) {
        return encoding;
    }
    let zeros = |at: usize| head.iter().take(256).skip(at).step_by(2).filter(|byte| **byte == 0).count();
    let pairs = head.len().min(256) / 2;
    if pairs >= 4 {
        // Not all of them: names and places have letters beyond Latin ones.
        match (zeros(0) * 4 >= pairs * 3, zeros(1) * 4 >= pairs * 3) {
            (false, true) => return UTF_16LE,
            (true, false) => return UTF_16BE,
            _ => {}
        }
    }
    declared.unwrap_or(UTF_8)
}

/// Whether lines end with a carriage return alone, as old Macs write. Quoted values may have line feeds then.
/// `is_whole`: nothing follows.
fn ends_with_carriage_returns(text: &[u8], is_whole: bool) -> bool {
    // The last one may have its line feed in the next bytes.
    let seen = if is_whole { text } else { text.get(..text.len().saturating_sub(1)).unwrap_or_default() };
    let has_returns = memchr::memchr(b'\r', seen).is_some();
    if !has_returns || memchr::memchr(b'\n', text).is_none() {
        return has_returns;
    }
    let (mut is_quoted, mut ends_lines) = (false, false);
    for (at, byte) in seen.iter().enumerate() {
        match byte {
            b'"' => is_quoted = !is_quoted,
            b'\n' if !is_quoted => return false,
            b'\r' if !is_quoted => ends_lines |= text.get(at + 1) != Some(&b'\n'),
            _ => {}
        }
    }
    ends_lines
}

/// Whether a file that is not compressed can be read as it is, in pieces: UTF-8 with line feeds.
pub(super) fn is_plain(head: &[u8], declared: Option<&'static Encoding>, is_whole: bool) -> bool {
    found(head, declared) == UTF_8 && !ends_with_carriage_returns(head, is_whole)
}

/// Turns a file's bytes, given in order, into UTF-8 with line feeds.
pub(super) struct Converter {
    encoding: &'static Encoding,
    /// `None`: it is UTF-8 already, and its reader finds the bytes that are not.
    decoder: Option<Decoder>,
    has_carriage_returns: Option<bool>,
    converted: u64,
}

impl Converter {
    /// A converter for the file that begins with `head`.
    pub(super) fn new(head: &[u8], declared: Option<&'static Encoding>) -> Self {
        let encoding = found(head, declared);
        let decoder = (encoding != UTF_8).then(|| encoding.new_decoder_with_bom_removal());
        Self { encoding, decoder, has_carriage_returns: None, converted: 0 }
    }

    /// The next bytes as text. The first ones should be [`HEAD_BYTES`] or the whole file.
    ///
    /// # Errors
    /// What is wrong with them, as the end of a sentence about the file.
    pub(super) fn convert(&mut self, bytes: &[u8], is_last: bool) -> Result<Vec<u8>, String> {
        let mut text = match &mut self.decoder {
            None => bytes.to_vec(),
            Some(decoder) => decoded(decoder, bytes, is_last).map_err(|at| {
                let (byte, name) = (self.converted + at as u64, self.encoding.name());
                format!("its bytes before byte {byte} are not {name}; declare its encoding, or save it as UTF-8")
            })?,
        };
        self.converted += bytes.len() as u64;
        if *self.has_carriage_returns.get_or_insert_with(|| ends_with_carriage_returns(&text, is_last)) {
            text.iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
        }
        Ok(text)
    }
}

/// The text of `bytes`, or how many of them were read until one that the encoding does not have.
fn decoded(decoder: &mut Decoder, bytes: &[u8], is_last: bool) -> Result<Vec<u8>, usize> {
    let room = decoder.max_utf8_buffer_length_without_replacement(bytes.len()).unwrap_or(bytes.len().saturating_mul(4));
    let mut text = vec![0; room];
    let (result, read, written) = decoder.decode_to_utf8_without_replacement(bytes, &mut text, is_last);
    text.truncate(written);
    match result {
        DecoderResult::InputEmpty => Ok(text),
        // There is room for the worst case.
        DecoderResult::OutputFull | DecoderResult::Malformed(..) => Err(read),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converted(parts: &[&[u8]], declared: Option<&str>) -> Result<String, String> {
        let declared = declared.map(|name| named(name).unwrap());
        let mut converter = Converter::new(parts[0], declared);
        let mut text = Vec::new();
        for (at, part) in parts.iter().enumerate() {
            text.extend(converter.convert(part, at + 1 == parts.len())?);
        }
        Ok(String::from_utf8(text).unwrap())
    }

    fn utf16(text: &str, mark: bool) -> Vec<u8> {
        let mark = mark.then_some(0xfeff);
        mark.into_iter().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect()
    }

    #[test]
    fn utf16_is_known_by_its_mark_or_its_zeros_and_may_be_cut_anywhere() {
        for mark in [true, false] {
            let bytes = utf16("name;city\r\nZoë;Köln 😀\r\n", mark);
            assert!(!is_plain(&bytes, None, true));
            for cut in 2..bytes.len() {
                // Without a mark the first part alone says what it is.
                let head = if mark { cut } else { cut.max(12) };
                let (first, rest) = bytes.split_at(head);
                assert_eq!(converted(&[first, rest], None).unwrap(), "name;city\r\nZoë;Köln 😀\r\n", "{cut}");
            }
        }
        assert!(converted(&[&utf16("abcdef", true)[..9]], None).unwrap_err().contains("UTF-16LE"));
    }

    #[test]
    fn a_declared_encoding_counts_unless_a_mark_says_another() {
        assert_eq!(converted(&[b"Zo\xeb \x80"], Some("windows-1252")).unwrap(), "Zoë €");
        assert_eq!(converted(&["\u{feff}Zoë".as_bytes()], Some("Cp1252")).unwrap(), "\u{feff}Zoë");
        for name in ["latin1", "ISO8859-15", "ISO_8859_1", "utf-16", "ansi", "Shift_JIS"] {
            named(name).unwrap();
        }
        assert_eq!(named("latein").unwrap_err().code(), "source-encoding");
    }

    #[test]
    fn carriage_returns_alone_end_lines() {
        assert_eq!(converted(&[b"a,b\r1,", b"2\r3,4"], None).unwrap(), "a,b\n1,2\n3,4");
        assert_eq!(converted(&[b"a,b\r", b"\n1,2\r\n"], None).unwrap(), "a,b\r\n1,2\r\n");
        assert_eq!(converted(&[b"a,b\r1,\"x\ny\"\r"], None).unwrap(), "a,b\n1,\"x\ny\"\n");
        assert_eq!(converted(&[b"a,\"b\nc\"\r\n1,2\r\n"], None).unwrap(), "a,\"b\nc\"\r\n1,2\r\n");
        assert!(is_plain(b"a,b\r", None, false));
        assert!(!is_plain(b"a,b\r", None, true));
        assert!(is_plain(b"a,b\r\n1,x\ry\n", None, true));
    }

    #[test]
    fn content_says_what_a_file_is_whatever_its_name() {
        assert_eq!(packing(b"\x1f\x8b\x08", "a.csv"), Ok(Packing::Stream(FileCompressionType::GZIP)));
        assert_eq!(packing(b"id,name\n", "a.csv.gz"), Ok(Packing::None));
        assert_eq!(packing(b"BZh,a\n", "a.csv"), Ok(Packing::None));
        assert_eq!(packing(b"PARTY,a\n", "a.csv"), Ok(Packing::None));
        assert_eq!(packing(b"ORC,a\n", "a.csv"), Ok(Packing::None));
        assert!(packing(b"PAR1\x15\x04", "a.csv").unwrap_err().contains("parquet"));
        let tar = [b"a.csv".as_slice(), &[0; 252], b"ustar\x0000"].concat();
        assert!(packing(&tar, "a.tar").unwrap_err().contains("tar archive"));
        assert!(packing(b"\x04\x22\x4d\x18", "a.csv.lz4").unwrap_err().contains("LZ4"));
        assert!(packing(b"\0\0\0\x0a\0", "a.csv.snappy").unwrap_err().contains("Snappy"));
    }
}

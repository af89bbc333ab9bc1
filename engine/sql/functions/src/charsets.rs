//! Strings as the bytes of a charset, and back: `encode` and `decode`. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef};
use arrow::datatypes::DataType;
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use memchr::memmem;

use super::arguments::{Kind, takes};
use super::bytes::bytes;
use super::call::Call;
use super::function::{function, gives};
use super::last::Last;

const REPLACEMENT: char = char::REPLACEMENT_CHARACTER;

/// DataFusion's functions of the plain names write hexadecimal digits and Base64, and stay.
pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let encoder = |name, malformed| {
        function(name, takes(2, &[Kind::Text, Kind::Text]), gives(DataType::Binary), move |call| {
            encode(call, malformed)
        })
    };
    let decoder = |name, malformed| {
        function(name, takes(2, &[Kind::Binary, Kind::Text]), gives(DataType::Utf8), move |call| {
            decode(call, malformed)
        })
    };
    vec![
        encoder("encode_charset", Malformed::Fail),
        encoder("encode_charset_lossy", Malformed::Replace),
        decoder("decode_charset", Malformed::Fail),
        decoder("decode_charset_lossy", Malformed::Replace),
        function("decode_latin1", takes(1, &[Kind::Any]), gives(DataType::Utf8), decode_latin1),
    ]
}

/// What becomes of a character that a charset lacks, and of bytes that are none.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Malformed {
    Fail,
    Replace,
}

fn encode(call: &Call<'_>, malformed: Malformed) -> Result<ArrayRef> {
    let (strings, names, mut last) = (call.texts(0)?, call.texts(1)?, Last::new());
    call.write_bytes(|row| {
        let (Some(string), Some(name)) = (strings.get(row), names.get(row)) else { return Ok(None) };
        let charset = *last.get(name, Charset::parse)?;
        match charset.encode(string) {
            None if malformed == Malformed::Replace => Ok(Some(charset.encode_lossy(string))),
            None => exec_err!("'{string}' cannot be written in {name} [MALFORMED_CHARACTER_CODING]"),
            encoded => Ok(encoded),
        }
    })
}

fn decode(call: &Call<'_>, malformed: Malformed) -> Result<ArrayRef> {
    let (values, names, mut last) = (bytes(call, 0)?, call.texts(1)?, Last::new());
    call.write_texts(|row, result| {
        let Some(name) = names.get(row).filter(|_| values.is_valid(row)) else { return Ok(None) };
        let charset = *last.get(name, Charset::parse)?;
        *result = match charset.decode(values.value(row)) {
            Some(string) => string,
            None if malformed == Malformed::Replace => charset.decode_lossy(values.value(row)),
            None => return exec_err!("the bytes are not valid in {name} [MALFORMED_CHARACTER_CODING]"),
        };
        Ok(Some(()))
    })
}

/// `decode(string, 'ISO-8859-1')`, by which programs get the letters of a file that was read as UTF-8. A plan passes the bytes of the
/// file where it can. A string has lost them.
fn decode_latin1(call: &Call<'_>) -> Result<ArrayRef> {
    let (values, is_string) = (bytes(call, 0)?, call.array(0)?.data_type().is_string());
    call.write_texts(|row, result| {
        if values.is_null(row) {
            return Ok(None);
        }
        if is_string && memmem::find(values.value(row), "\u{fffd}".as_bytes()).is_some() {
            return exec_err!(
                "the string has lost its bytes that are not UTF-8: call decode() right after spark.read.text(), or read the file \
                 as csv with the option encoding [MALFORMED_CHARACTER_CODING]"
            );
        }
        *result = values.value(row).iter().copied().map(char::from).collect();
        Ok(Some(()))
    })
}

#[derive(Debug, Clone, Copy)]
enum Charset {
    Ascii,
    Latin1,
    Utf8,
    /// With a byte order mark.
    Utf16,
    Utf16Be,
    Utf16Le,
    Utf32,
}

impl Charset {
    fn parse(name: &str) -> Result<Self> {
        Ok(match name.to_ascii_uppercase().as_str() {
            "US-ASCII" => Self::Ascii,
            "ISO-8859-1" => Self::Latin1,
            "UTF-8" | "UTF8" => Self::Utf8,
            "UTF-16" => Self::Utf16,
            "UTF-16BE" => Self::Utf16Be,
            "UTF-16LE" => Self::Utf16Le,
            "UTF-32" => Self::Utf32,
            _ => {
                let known = "US-ASCII, ISO-8859-1, UTF-8, UTF-16, UTF-16BE, UTF-16LE or UTF-32";
                return exec_err!("'{name}' is no charset: expected {known} [INVALID_PARAMETER_VALUE.CHARSET]");
            }
        })
    }

    fn encode(self, string: &str) -> Option<Vec<u8>> {
        match self {
            Self::Ascii if !string.is_ascii() => None,
            Self::Ascii | Self::Utf8 => Some(string.as_bytes().to_vec()),
            Self::Latin1 => string.chars().map(|character| u8::try_from(character).ok()).collect(),
            Self::Utf16 if !string.is_empty() => Self::Utf16Be.encode(&format!("\u{feff}{string}")),
            Self::Utf16 | Self::Utf16Be => Some(string.encode_utf16().flat_map(u16::to_be_bytes).collect()),
            Self::Utf16Le => Some(string.encode_utf16().flat_map(u16::to_le_bytes).collect()),
            Self::Utf32 => Some(string.chars().map(u32::from).flat_map(u32::to_be_bytes).collect()),
        }
    }

    /// Only charsets of single bytes lack characters.
    fn encode_lossy(self, string: &str) -> Vec<u8> {
        let byte = |character: char| self.encode(character.encode_utf8(&mut [0; 4])).unwrap_or_else(|| vec![b'?']);
        string.chars().flat_map(byte).collect()
    }

    fn decode_lossy(self, bytes: &[u8]) -> String {
        let (mut string, width) = match (self, bytes) {
            (Self::Utf8, _) => return String::from_utf8_lossy(bytes).into_owned(),
            (Self::Ascii | Self::Latin1, _) => {
                return bytes
                    .iter()
                    .map(|byte| if byte.is_ascii() { char::from(*byte) } else { REPLACEMENT })
                    .collect();
            }
            (Self::Utf16, [0xff, 0xfe, rest @ ..]) | (Self::Utf16Le, rest) => {
                (lossy_utf16(rest, u16::from_le_bytes), 2)
            }
            (Self::Utf16, [0xfe, 0xff, rest @ ..]) | (Self::Utf16 | Self::Utf16Be, rest) => {
                (lossy_utf16(rest, u16::from_be_bytes), 2)
            }
            (Self::Utf32, [0xff, 0xfe, 0, 0, rest @ ..]) => (lossy_utf32(rest, u32::from_le_bytes), 4),
            (Self::Utf32, [0, 0, 0xfe, 0xff, rest @ ..] | rest) => (lossy_utf32(rest, u32::from_be_bytes), 4),
        };
        string.extend((!bytes.len().is_multiple_of(width)).then_some(REPLACEMENT));
        string
    }

    fn decode(self, bytes: &[u8]) -> Option<String> {
        match (self, bytes) {
            (Self::Ascii, _) if !bytes.is_ascii() => None,
            (Self::Ascii | Self::Utf8, _) => String::from_utf8(bytes.to_vec()).ok(),
            (Self::Latin1, _) => Some(bytes.iter().copied().map(char::from).collect()),
            (Self::Utf16, [0xff, 0xfe, rest @ ..]) | (Self::Utf16Le, rest) => {
                String::from_utf16(&units(rest, u16::from_le_bytes)?).ok()
            }
            (Self::Utf16, [0xfe, 0xff, rest @ ..]) | (Self::Utf16 | Self::Utf16Be, rest) => {
                String::from_utf16(&units(rest, u16::from_be_bytes)?).ok()
            }
            (Self::Utf32, [0xff, 0xfe, 0, 0, rest @ ..]) => {
                units(rest, u32::from_le_bytes)?.into_iter().map(char::from_u32).collect()
            }
            (Self::Utf32, [0, 0, 0xfe, 0xff, rest @ ..] | rest) => {
                units(rest, u32::from_be_bytes)?.into_iter().map(char::from_u32).collect()
            }
        }
    }
}

fn units<const WIDTH: usize, T>(bytes: &[u8], read: fn([u8; WIDTH]) -> T) -> Option<Vec<T>> {
    let (whole, rest) = bytes.as_chunks::<WIDTH>();
    rest.is_empty().then(|| whole.iter().copied().map(read).collect())
}

fn lossy_utf16(bytes: &[u8], read: fn([u8; 2]) -> u16) -> String {
    char::decode_utf16(bytes.as_chunks().0.iter().copied().map(read)).map(|unit| unit.unwrap_or(REPLACEMENT)).collect()
}

fn lossy_utf32(bytes: &[u8], read: fn([u8; 4]) -> u32) -> String {
    bytes.as_chunks().0.iter().map(|unit| char::from_u32(read(*unit)).unwrap_or(REPLACEMENT)).collect()
}

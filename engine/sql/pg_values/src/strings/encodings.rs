//! Bytes as text: the forms of `bytea`, base64, and character sets. Pure.

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};

use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::value::Value;

const BASE64: GeneralPurpose =
    GeneralPurpose::new(&STANDARD, GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true));
/// They give a line of 76 characters.
const BASE64_LINE_BYTES: usize = 57;
const SPACES: [char; 4] = [' ', '\t', '\n', '\r'];

enum Charset {
    Utf8,
    Latin1,
}

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("encode(bytea, text) -> text", encode),
        Function::new("decode(text, text) -> bytea", decode),
        Function::new("convert_from(bytea, text) -> text", |call| read(call.bytea(0)?, call.text(1)?).map(Value::Text)),
        Function::new("convert_to(text, text) -> bytea", |call| write(call.text(0)?, call.text(1)?)),
        Function::new("convert(bytea, text, text) -> bytea", |call| {
            write(&read(call.bytea(0)?, call.text(1)?)?, call.text(2)?)
        }),
    ]
}

pub(crate) fn parse_bytea(text: &str) -> Result<Vec<u8>> {
    text.strip_prefix("\\x").map_or_else(|| from_escapes(text), from_hex)
}

pub(crate) fn write_bytea(bytes: &[u8], out: &mut String) {
    out.push_str("\\x");
    out.extend(to_hex(bytes));
}

pub(super) fn to_hex(bytes: &[u8]) -> impl Iterator<Item = char> {
    bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]).filter_map(|half| char::from_digit(half.into(), 16))
}

fn encode(call: &Call<'_>) -> Result<Value> {
    let (bytes, mut out) = (call.bytea(0)?, String::new());
    let is_octal = |byte: u8| byte == 0 || !byte.is_ascii();
    match call.text(1)?.to_ascii_lowercase().as_str() {
        "hex" => {
            Error::check_size(bytes.len().saturating_mul(2))?;
            out.extend(to_hex(bytes));
        }
        "base64" => {
            Error::check_size(bytes.len() / BASE64_LINE_BYTES * 77)?;
            for line in bytes.chunks(BASE64_LINE_BYTES) {
                BASE64.encode_string(line, &mut out);
                out.extend((line.len() == BASE64_LINE_BYTES).then_some('\n'));
            }
        }
        "escape" => {
            Error::check_size(
                bytes.iter().map(|byte| if is_octal(*byte) { 4 } else { 1 + usize::from(*byte == b'\\') }).sum(),
            )?;
            for byte in bytes.iter().copied() {
                match byte {
                    b'\\' => out.push_str("\\\\"),
                    _ if is_octal(byte) => out.push_str(&format!("\\{byte:03o}")),
                    _ => out.push(byte.into()),
                }
            }
        }
        other => return Err(unknown_encoding(other)),
    }
    Ok(out.into())
}

fn decode(call: &Call<'_>) -> Result<Value> {
    let text = call.text(0)?;
    let invalid = |error| Error::invalid_parameter(format!("invalid base64 sequence: {error}"));
    Ok(Value::Bytea(match call.text(1)?.to_ascii_lowercase().as_str() {
        "hex" => from_hex(text)?,
        "base64" => BASE64.decode(text.replace(SPACES, "")).map_err(invalid)?,
        "escape" => from_escapes(text)?,
        other => return Err(unknown_encoding(other)),
    }))
}

fn unknown_encoding(name: &str) -> Error {
    Error::invalid_parameter(format!("unrecognized encoding: \"{name}\": expected base64, escape or hex"))
}

/// White space may stand between bytes.
fn from_hex(text: &str) -> Result<Vec<u8>> {
    let half = |digit: char| {
        let value = digit.to_digit(16).and_then(|value| u8::try_from(value).ok());
        value.ok_or_else(|| Error::invalid_parameter(format!("invalid hexadecimal digit: \"{digit}\"")))
    };
    let (mut bytes, mut rest) = (Vec::with_capacity(text.len() / 2), text.chars());
    while let Some(high) = rest.find(|next| !SPACES.contains(next)) {
        let odd = || Error::invalid_parameter("invalid hexadecimal data: odd number of digits");
        bytes.push((half(high)? << 4) | half(rest.next().ok_or_else(odd)?)?);
    }
    Ok(bytes)
}

fn from_escapes(text: &str) -> Result<Vec<u8>> {
    let (mut bytes, mut rest) = (Vec::with_capacity(text.len()), text.as_bytes());
    loop {
        let (byte, after) = match rest {
            [] => return Ok(bytes),
            [b'\\', b'\\', after @ ..] => (b'\\', after),
            [b'\\', high @ b'0'..=b'3', middle @ b'0'..=b'7', low @ b'0'..=b'7', after @ ..] => {
                (((high & 7) << 6) | ((middle & 7) << 3) | (low & 7), after)
            }
            [b'\\', ..] => return Err(Error::new("22P02", "invalid input syntax for type bytea")),
            [byte, after @ ..] => (*byte, after),
        };
        bytes.push(byte);
        rest = after;
    }
}

fn charset(name: &str) -> Result<Charset> {
    match name.replace(|character: char| !character.is_ascii_alphanumeric(), "").to_ascii_lowercase().as_str() {
        "utf8" | "unicode" | "sqlascii" => Ok(Charset::Utf8),
        "latin1" | "iso88591" => Ok(Charset::Latin1),
        _ => Err(Error::unsupported(format!("the encoding \"{name}\" is not supported: use UTF8 or LATIN1"))),
    }
}

fn read(bytes: &[u8], encoding: &str) -> Result<String> {
    let text = match charset(encoding)? {
        Charset::Utf8 => String::from_utf8(bytes.to_vec()).ok(),
        Charset::Latin1 => Some(bytes.iter().copied().map(char::from).collect()),
    };
    let invalid = || Error::new("22021", format!("invalid byte sequence for encoding \"{encoding}\""));
    text.filter(|text| !text.contains('\0')).ok_or_else(invalid)
}

fn write(text: &str, encoding: &str) -> Result<Value> {
    let missing =
        |own: char| Error::new("22P05", format!("character \"{own}\" has no equivalent in encoding \"LATIN1\""));
    Ok(Value::Bytea(match charset(encoding)? {
        Charset::Utf8 => text.into(),
        Charset::Latin1 => {
            text.chars().map(|own| u8::try_from(own).map_err(|_| missing(own))).collect::<Result<_>>()?
        }
    }))
}

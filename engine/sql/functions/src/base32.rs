//! Binary values as texts of 32 characters, and back (RFC 4648). `base64` is DataFusion's. Pure.

use std::sync::Arc;

use arrow::array::Array;
use arrow::datatypes::DataType;
use datafusion::common::exec_err;
use datafusion::logical_expr::ScalarUDF;

use super::arguments::{Kind, takes};
use super::bytes::bytes;
use super::function::{function, gives};

const CHARACTERS: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
/// So many bytes become eight characters.
const GROUP: usize = 5;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        function("to_base32", takes(1, &[Kind::Binary]), gives(DataType::Utf8), |call| {
            let values = bytes(call, 0)?;
            call.write_texts(|row, text| Ok(values.is_valid(row).then(|| write(values.value(row), text))))
        }),
        function("from_base32", takes(1, &[Kind::Text]), gives(DataType::Binary), |call| {
            let texts = call.texts(0)?;
            call.write_bytes(|row| match texts.get(row).map(|text| (text, read(text))) {
                Some((text, None)) => exec_err!("'{text}' is no text in base 32"),
                read => Ok(read.and_then(|(_, value)| value)),
            })
        }),
    ]
}

fn write(value: &[u8], text: &mut String) {
    for group in value.chunks(GROUP) {
        let bits =
            (0..GROUP).fold(0_u64, |bits, at| (bits << 8) | u64::from(group.get(at).copied().unwrap_or_default()));
        let used = (group.len() * 8).div_ceil(5);
        for at in 0..8 {
            let place = usize::try_from((bits >> (35 - 5 * at)) & 31).unwrap_or_default();
            text.push(CHARACTERS.get(place).filter(|_| at < used).map_or('=', |character| char::from(*character)));
        }
    }
}

/// Small letters count as capital ones; what fills the text up at its end may be missing.
fn read(text: &str) -> Option<Vec<u8>> {
    let (mut value, mut bits, mut count) = (Vec::with_capacity(text.len() * 5 / 8), 0_u32, 0_u32);
    for character in text.trim_end_matches('=').bytes() {
        let wanted = character.to_ascii_uppercase();
        let digit = CHARACTERS.iter().position(|known| *known == wanted)?;
        bits = ((bits << 5) | u32::try_from(digit).ok()?) & 0xfff;
        count += 5;
        if count >= 8 {
            count -= 8;
            value.push(u8::try_from((bits >> count) & 0xff).ok()?);
        }
    }
    Some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_those_of_the_standard() {
        for (value, expected) in [
            ("", ""),
            ("f", "MY======"),
            ("fo", "MZXQ===="),
            ("foo", "MZXW6==="),
            ("foob", "MZXW6YQ="),
            ("fooba", "MZXW6YTB"),
            ("foobar", "MZXW6YTBOI======"),
        ] {
            let mut text = String::new();
            write(value.as_bytes(), &mut text);
            assert_eq!(text, expected);
            assert_eq!(read(&text.to_lowercase()).as_deref(), Some(value.as_bytes()), "{text}");
        }
        assert_eq!(read("M1======"), None);
    }
}

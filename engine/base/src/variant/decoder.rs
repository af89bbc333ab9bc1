//! From Parquet's binary encoding of a variant to its JSON. Pure.
//!
//! The reader of `parquet-variant` refuses Spark's dictionaries with an empty key, and has no limit for depth.

use arrow::datatypes::{Decimal128Type, DecimalType};
use lake_kernels::java_numbers::write_number;

use super::TypedScalar;

/// Ends a double that Java writes without an exponent. Java's own exponents have a capital letter.
pub(super) const ZERO_EXPONENT: &str = "e0";
/// As in Spark's parser.
const MAX_DEPTH: usize = 1_000;
const MAX_SCALE: u8 = 38;
const DAMAGED: &str = "is damaged";

/// An error says what is wrong with the variant, as the end of a sentence.
type Result<T> = std::result::Result<T, &'static str>;

pub(super) fn write_json(dictionary: &[u8], value: &[u8], json: &mut String) -> Result<()> {
    let header = dictionary.first().filter(|header| *header & 0xf == 1).ok_or(DAMAGED)?;
    let width = usize::from(header >> 6) + 1;
    let count = unsigned(dictionary, 1, width)?;
    let key = |id: usize| {
        let [start, end] = [id, id + 1].map(|id| unsigned(dictionary, 1 + (id + 1) * width, width));
        string(dictionary.get(1 + (count + 2) * width..).filter(|_| id < count).ok_or(DAMAGED)?, start?, end?)
    };
    let keys = (0..count).map(key).collect::<Result<Vec<_>>>()?;
    Decoder { keys, json, parts_left: value.len() }.value(value, 0)
}

/// Appends a finite double to the JSON of a variant.
pub fn write_double(number: f64, json: &mut String) {
    let start = json.len();
    if write_number(number, json).is_ok() && !json.get(start..).is_some_and(|written| written.contains('E')) {
        json.push_str(ZERO_EXPONENT);
    }
}

struct Decoder<'a> {
    keys: Vec<&'a str>,
    json: &'a mut String,
    /// Each part has a byte of its own. Offsets that lead to one part twice could make the JSON endless.
    parts_left: usize,
}

impl Decoder<'_> {
    fn value(&mut self, bytes: &[u8], depth: usize) -> Result<()> {
        let (first, body) = bytes.split_first().filter(|_| depth <= MAX_DEPTH).ok_or(DAMAGED)?;
        self.parts_left = self.parts_left.checked_sub(1).ok_or(DAMAGED)?;
        let header = usize::from(first >> 2);
        match first & 3 {
            0 => self.scalar(header, body),
            1 => string(body, 0, header).map(|string| self.quote(string)),
            2 => self.container(body, header & 16 != 0, (header >> 2 & 3) + 1, (header & 3) + 1, depth),
            _ => self.container(body, header & 4 != 0, 0, (header & 3) + 1, depth),
        }
    }

    /// The count, the ids of keys, the offsets, and then the values. An array has no ids.
    fn container(
        &mut self,
        body: &[u8],
        is_large: bool,
        id_width: usize,
        offset_width: usize,
        depth: usize,
    ) -> Result<()> {
        let ids = if is_large { 4 } else { 1 };
        let count = unsigned(body, 0, ids)?;
        let offsets = ids + count * id_width;
        let values = body.get(offsets + (count + 1) * offset_width..).ok_or(DAMAGED)?;
        self.json.push(if id_width == 0 { '[' } else { '{' });
        for index in 0..count {
            self.json.extend((index > 0).then_some(','));
            if id_width > 0 {
                let key = *self.keys.get(unsigned(body, ids + index * id_width, id_width)?).ok_or(DAMAGED)?;
                self.quote(key);
                self.json.push(':');
            }
            let offset = unsigned(body, offsets + index * offset_width, offset_width)?;
            self.value(values.get(offset..).ok_or(DAMAGED)?, depth + 1)?;
        }
        self.json.push(if id_width == 0 { ']' } else { '}' });
        Ok(())
    }

    /// What plans have no type for is refused: as a string, it would be stored anew with another type.
    fn scalar(&mut self, type_id: usize, body: &[u8]) -> Result<()> {
        match type_id {
            0 => self.json.push_str("null"),
            1 => self.json.push_str("true"),
            2 => self.json.push_str("false"),
            3..=6 => self.json.push_str(&signed(body, 1 << (type_id - 3))?.to_string()),
            7 => match f64::from_le_bytes(*body.first_chunk().ok_or(DAMAGED)?) {
                number if number.is_finite() => write_double(number, self.json),
                number => self.typed(&TypedScalar::NonFinite(number))?,
            },
            8..=10 => {
                let (scale, digits) = body.split_first().filter(|(scale, _)| **scale <= MAX_SCALE).ok_or(DAMAGED)?;
                self.decimal(signed(digits, 4 << (type_id - 8))?, *scale);
            }
            16 => self.quote(string(body, 4, 4 + unsigned(body, 0, 4)?)?),
            11 => self.typed(&TypedScalar::Date(i32::from_le_bytes(*body.first_chunk().ok_or(DAMAGED)?)))?,
            12 => self.typed(&TypedScalar::Timestamp(i64::from_le_bytes(*body.first_chunk().ok_or(DAMAGED)?)))?,
            13 => self.typed(&TypedScalar::TimestampNtz(i64::from_le_bytes(*body.first_chunk().ok_or(DAMAGED)?)))?,
            14 => self.typed(&TypedScalar::Float(f32::from_le_bytes(*body.first_chunk().ok_or(DAMAGED)?)))?,
            15 => self.typed(&TypedScalar::Binary(body.get(4..4 + unsigned(body, 0, 4)?).ok_or(DAMAGED)?.to_vec()))?,
            17..=20 => return Err("has a time of day, nanoseconds or a UUID, which are not read: store a string"),
            _ => return Err(DAMAGED),
        }
        Ok(())
    }

    fn typed(&mut self, scalar: &TypedScalar) -> Result<()> {
        scalar.write(self.json).ok_or("has a date beyond the year 262,142, which is not read: store a string")
    }

    fn decimal(&mut self, unscaled: i128, scale: u8) {
        let digits = Decimal128Type::format_decimal(unscaled, u8::MAX, scale.cast_signed());
        self.json.push_str(if scale > 0 { digits.trim_end_matches('0') } else { &digits });
        // The point keeps it a decimal.
        if scale == 0 && i64::try_from(unscaled).is_ok() {
            self.json.push('.');
        }
        if self.json.ends_with('.') {
            self.json.push('0');
        }
    }

    fn quote(&mut self, string: &str) {
        self.json.push_str(&serde_json::Value::from(string).to_string());
    }
}

fn string(bytes: &[u8], start: usize, end: usize) -> Result<&str> {
    str::from_utf8(bytes.get(start..end).ok_or(DAMAGED)?).map_err(|_| DAMAGED)
}

fn unsigned(bytes: &[u8], start: usize, width: usize) -> Result<usize> {
    Ok(bytes.get(start..start + width).ok_or(DAMAGED)?.iter().rfold(0, |number, byte| number << 8 | usize::from(*byte)))
}

fn signed(bytes: &[u8], width: usize) -> Result<i128> {
    let (high, low) = bytes.get(..width).and_then(<[u8]>::split_last).ok_or(DAMAGED)?;
    Ok(low.iter().rfold(i128::from(high.cast_signed()), |number, byte| number << 8 | i128::from(*byte)))
}

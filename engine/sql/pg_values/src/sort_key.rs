//! SQL's order and equality of values, as bytes. Pure.

use crate::error::Result;
use crate::json;
use crate::value::Value;

const SIGN: u64 = 1 << 63;

impl Value {
    /// Bytes that compare as values of one type do: `1.0` equals `1.00`, and 24 hours equal a day. NULL is the greatest.
    pub fn sort_key(&self) -> Result<Vec<u8>> {
        let mut key = Vec::new();
        self.write_key(&mut key).map(|()| key)
    }

    /// No key is the beginning of another one.
    pub(crate) fn write_key(&self, key: &mut Vec<u8>) -> Result<()> {
        key.push(if self.is_null() { 2 } else { 1 });
        match self {
            Self::Null => {}
            Self::Bool(value) => key.push(u8::from(*value)),
            Self::Date(days) => write_integer(i64::from(*days), key),
            Self::Int(value) | Self::Time(value) | Self::Timestamp(value) | Self::TimestampTz(value) => {
                write_integer(*value, key);
            }
            Self::Float4(value) => write_float(f64::from(*value), key),
            Self::Float8(value) => write_float(*value, key),
            Self::Numeric(number) => number.write_key(key),
            Self::Text(text) => write_bytes(text.as_bytes(), key),
            Self::Char(text) => write_bytes(text.trim_end_matches(' ').as_bytes(), key),
            Self::Bytea(bytes) => write_bytes(bytes, key),
            Self::Interval(interval) => key.extend((interval.total_micros() ^ i128::MIN).to_be_bytes()),
            Self::Json(text) | Self::Jsonb(text) => json::write_key(text, key)?,
            Self::Uuid(id) => key.extend(id.to_be_bytes()),
            Self::Array(items) => {
                items.iter().try_for_each(|item| item.write_key(key))?;
                key.push(0);
            }
            Self::Record(fields) => fields.iter().try_for_each(|(_, value)| value.write_key(key))?,
        }
        Ok(())
    }
}

pub(crate) fn write_bytes(bytes: &[u8], key: &mut Vec<u8>) {
    for byte in bytes {
        key.push(*byte);
        key.extend((*byte == 0).then_some(u8::MAX));
    }
    key.extend([0, 0]);
}

fn write_integer(value: i64, key: &mut Vec<u8>) {
    key.extend((value ^ i64::MIN).to_be_bytes());
}

fn write_float(value: f64, key: &mut Vec<u8>) {
    let bits = if value.is_nan() { f64::NAN } else { value + 0.0 }.to_bits();
    key.extend(if bits & SIGN == 0 { bits | SIGN } else { !bits }.to_be_bytes());
}

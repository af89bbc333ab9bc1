//! Functions of `bytea`, and digests. Pure.

use md5::Md5;
use sha2::{Sha224, Sha256, Sha384, Sha512};

use super::encodings::to_hex;
use super::positions::{from_count, kept_range, overlay_bounds};
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::value::Value;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("||(bytea, bytea) -> bytea", |call| join(&[call.bytea(0)?, call.bytea(1)?])),
        Function::new("length(bytea) -> int4", |call| Ok(from_count(call.bytea(0)?.len()))),
        Function::new("octet_length(bytea) -> int4", |call| Ok(from_count(call.bytea(0)?.len()))),
        Function::new("bit_length(bytea) -> int4", |call| Ok(from_count(call.bytea(0)?.len().saturating_mul(8)))),
        Function::new("bit_count(bytea) -> int8", |call| {
            Ok(Value::Int(call.bytea(0)?.iter().map(|byte| i64::from(byte.count_ones())).sum()))
        }),
        Function::new("substr(bytea, int4) -> bytea", substring),
        Function::new("substr(bytea, int4, int4) -> bytea", substring),
        Function::new("substring(bytea, int4) -> bytea", substring),
        Function::new("substring(bytea, int4, int4) -> bytea", substring),
        Function::new("position(bytea, bytea) -> int4", position),
        Function::new("overlay(bytea, bytea, int4) -> bytea", overlay),
        Function::new("overlay(bytea, bytea, int4, int4) -> bytea", overlay),
        Function::new("btrim(bytea, bytea) -> bytea", |call| {
            join(&[trim_end(trim_start(call.bytea(0)?, call.bytea(1)?), call.bytea(1)?)])
        }),
        Function::new("ltrim(bytea, bytea) -> bytea", |call| join(&[trim_start(call.bytea(0)?, call.bytea(1)?)])),
        Function::new("rtrim(bytea, bytea) -> bytea", |call| join(&[trim_end(call.bytea(0)?, call.bytea(1)?)])),
        Function::new("get_byte(bytea, int4) -> int4", |call| get(call, 8)),
        Function::new("get_bit(bytea, int8) -> int4", |call| get(call, 1)),
        Function::new("set_byte(bytea, int4, int4) -> bytea", |call| set(call, 8)),
        Function::new("set_bit(bytea, int8, int4) -> bytea", |call| set(call, 1)),
        Function::new("md5(text) -> text", |call| Ok(md5(call.text(0)?.as_bytes()))),
        Function::new("md5(bytea) -> text", |call| Ok(md5(call.bytea(0)?))),
        Function::new("sha224(bytea) -> bytea", sha::<Sha224>),
        Function::new("sha256(bytea) -> bytea", sha::<Sha256>),
        Function::new("sha384(bytea) -> bytea", sha::<Sha384>),
        Function::new("sha512(bytea) -> bytea", sha::<Sha512>),
    ]
}

fn join(parts: &[&[u8]]) -> Result<Value> {
    Error::check_size(parts.iter().map(|part| part.len()).sum()).map(|()| Value::Bytea(parts.concat()))
}

fn split_after(bytes: &[u8], count: usize) -> (&[u8], &[u8]) {
    bytes.split_at(count.min(bytes.len()))
}

fn substring(call: &Call<'_>) -> Result<Value> {
    let range = kept_range(call)?;
    join(&[split_after(split_after(call.bytea(0)?, range.start).1, range.len()).0])
}

fn position(call: &Call<'_>) -> Result<Value> {
    let (bytes, sought) = (call.bytea(0)?, call.bytea(1)?);
    let found = if sought.is_empty() { Some(0) } else { bytes.windows(sought.len()).position(|part| part == sought) };
    Ok(from_count(found.map_or(0, |offset| offset + 1)))
}

fn overlay(call: &Call<'_>) -> Result<Value> {
    let (bytes, new) = (call.bytea(0)?, call.bytea(1)?);
    let (start, end) = overlay_bounds(call, new.len())?;
    join(&[split_after(bytes, start).0, new, split_after(bytes, end).1])
}

fn trim_start<'a>(bytes: &'a [u8], unwanted: &[u8]) -> &'a [u8] {
    split_after(bytes, bytes.iter().take_while(|byte| unwanted.contains(byte)).count()).1
}

fn trim_end<'a>(bytes: &'a [u8], unwanted: &[u8]) -> &'a [u8] {
    split_after(bytes, bytes.iter().rposition(|byte| !unwanted.contains(byte)).map_or(0, |last| last + 1)).0
}

/// The byte that holds a field of so many bits, and the field's lowest bit in it.
fn locate(call: &Call<'_>, bits: usize) -> Result<(usize, usize)> {
    let (index, per_byte) = (call.int(1)?, 8 / bits);
    let count = call.bytea(0)?.len().saturating_mul(per_byte);
    let found = usize::try_from(index).ok().filter(|index| *index < count);
    let missing = || Error::new("2202E", format!("index {index} out of valid range: expected one below {count}"));
    found.map(|index| (index / per_byte, index % per_byte)).ok_or_else(missing)
}

fn get(call: &Call<'_>, bits: usize) -> Result<Value> {
    let (at, shift) = locate(call, bits)?;
    Ok(call.bytea(0)?.get(at).map(|byte| i64::from((byte >> shift) & (u8::MAX >> (8 - bits)))).into())
}

fn set(call: &Call<'_>, bits: usize) -> Result<Value> {
    let ((at, shift), new) = (locate(call, bits)?, call.int(2)?);
    if bits == 1 && !matches!(new, 0 | 1) {
        return Err(Error::invalid_parameter("new bit must be 0 or 1"));
    }
    let (mut bytes, [low, ..]) = (call.bytea(0)?.to_vec(), new.to_le_bytes());
    if let Some(byte) = bytes.get_mut(at) {
        *byte = (*byte & !((u8::MAX >> (8 - bits)) << shift)) | (low << shift);
    }
    Ok(Value::Bytea(bytes))
}

fn md5(bytes: &[u8]) -> Value {
    Value::Text(to_hex(&<Md5 as md5::Digest>::digest(bytes)).collect())
}

fn sha<D: sha2::Digest>(call: &Call<'_>) -> Result<Value> {
    Ok(Value::Bytea(D::digest(call.bytea(0)?).to_vec()))
}

//! The binary format of the protocol and of COPY, for sources, exports and the gateway: PostgreSQL manual, "COPY, Binary
//! Format". Pure.
//!
//! A reader advances its slice. It gives `None` when the bytes end too early, and the slice is then of no further use.

pub mod numeric;

use bytes::BufMut;

use crate::error::{Error, Result};

/// Dates count from the year 2000, which is so many days after 1970.
pub const EPOCH_DAYS: i32 = 10_957;
/// The same for timestamps.
pub const EPOCH_MICROS: i64 = 946_684_800_000_000;
/// The only version of `jsonb`.
pub const JSONB_VERSION: u8 = 1;
/// What stands in place of the length of a NULL.
pub const NULL_LENGTH: i32 = -1;
/// What stands before the first row: signature, flags and the length of an extension.
pub const COPY_HEADER: &[u8] = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0";
/// What stands behind the last row.
pub const COPY_TRAILER: &[u8] = &[0xff, 0xff];

const SIGNATURE_BYTES: usize = 11;
/// As in PostgreSQL.
const MAX_DIMENSIONS: usize = 6;

/// Passes the header of a COPY. An error when it is none.
pub fn read_copy_header(rest: &mut &[u8]) -> Result<Option<()>> {
    if rest.iter().zip(COPY_HEADER).take(SIGNATURE_BYTES).any(|(found, expected)| found != expected) {
        return Err(bad_copy("COPY file signature not recognized"));
    }
    let (Some(_), Some(flags), Some(extension)) = (rest.split_off(..SIGNATURE_BYTES), read_int4(rest), read_int4(rest))
    else {
        return Ok(None);
    };
    // A reader may ignore the lower half.
    if flags >> 16 != 0 {
        return Err(bad_copy("unrecognized critical flags in COPY file header"));
    }
    let extension = usize::try_from(extension).map_err(|_| bad_copy("invalid COPY file header"))?;
    Ok(rest.split_off(..extension).map(|_| ()))
}

/// The fields of a whole row of a COPY, for [`read_field`]. An error when it has not so many `columns`.
#[inline]
pub fn read_tuple<'a>(rest: &mut &'a [u8], columns: usize) -> Result<Option<&'a [u8]>> {
    let Some(count) = read_bytes(rest).map(i16::from_be_bytes) else { return Ok(None) };
    if usize::try_from(count) != Ok(columns) {
        return Err(bad_copy(&format!("row field count is {count}, expected {columns}")));
    }
    let fields = *rest;
    for _ in 0..columns {
        let mut start = *rest;
        if read_field(rest).is_none() {
            let is_invalid = read_int4(&mut start).is_some_and(i32::is_negative);
            return if is_invalid { Err(bad_copy("invalid field size")) } else { Ok(None) };
        }
    }
    Ok(fields.get(..fields.len() - rest.len()))
}

/// A value behind its length, as rows and arrays have it. The inner `None` is NULL.
#[inline]
pub fn read_field<'a>(rest: &mut &'a [u8]) -> Option<Option<&'a [u8]>> {
    match read_int4(rest)? {
        NULL_LENGTH => Some(None),
        length => rest.split_off(..usize::try_from(length).ok()?).map(Some),
    }
}

/// The length of each dimension of an array, whose elements follow as fields. The lower bounds have no counterpart.
pub fn read_array_header(rest: &mut &[u8]) -> Option<Vec<usize>> {
    let count = usize::try_from(read_int4(rest)?).ok().filter(|count| *count <= MAX_DIMENSIONS)?;
    let _flags_and_type = read_bytes::<8>(rest)?;
    let length = |_| {
        let length = read_int4(rest)?;
        let _lower_bound = read_int4(rest)?;
        usize::try_from(length).ok()
    };
    (0..count).map(length).collect()
}

/// The next bytes.
#[inline]
pub fn read_bytes<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

/// The next `int4`.
#[inline]
pub fn read_int4(rest: &mut &[u8]) -> Option<i32> {
    read_bytes(rest).map(i32::from_be_bytes)
}

/// Writes the header of an array that begins at 1; one without elements has no dimension. `None` when it is too long.
pub fn write_array_header(lengths: &[usize], has_nulls: bool, element_oid: u32, out: &mut impl BufMut) -> Option<()> {
    let lengths = if lengths.contains(&0) { &[] } else { lengths };
    out.put_i32(lengths.len().try_into().ok()?);
    out.put_i32(has_nulls.into());
    out.put_u32(element_oid);
    for length in lengths {
        out.put_i32((*length).try_into().ok()?);
        out.put_i32(1);
    }
    Some(())
}

/// Fills the first four bytes of a field with the length of the others. `None` when it is too long.
#[inline]
pub fn set_length(field: &mut [u8]) -> Option<()> {
    let (length, value) = field.split_first_chunk_mut()?;
    *length = i32::try_from(value.len()).ok()?.to_be_bytes();
    Some(())
}

fn bad_copy(message: &str) -> Error {
    Error::new("22P04", message)
}

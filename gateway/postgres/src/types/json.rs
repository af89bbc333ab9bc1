//! Structs, maps and nested lists as JSON, in the form of PostgreSQL's `jsonb`. Pure.

use std::fmt::Write as _;
use std::ops::Range;

use arrow::array::timezone::Tz;
use bytes::{BufMut, BytesMut};
use lake_gateway_base::problem::Problem;

use super::cells::{Cells, Values, range};
use super::scalars;

/// Writes the value of a row, which may be null.
///
/// # Errors
/// When it is too long.
pub fn write(cells: &Cells, row: usize, zone: &Tz, out: &mut BytesMut) -> Result<(), Problem> {
    if cells.is_null(row) {
        out.put_slice(b"null");
        return Ok(());
    }
    match &cells.values {
        Values::Boolean(values) => write!(out, "{}", values.value(row))?,
        Values::Int2(_) | Values::Int4(_) | Values::Int8(_) | Values::Numeric(_) | Values::WideNumeric(_) => {
            cells.text(row, zone, out)?;
        }
        Values::Float4(values) if values.value(row).is_finite() => cells.text(row, zone, out)?,
        Values::Float8(values) if values.value(row).is_finite() => cells.text(row, zone, out)?,
        Values::Text(values) => string(values.value(row), out)?,
        Values::Timestamp(values) => {
            out.put_u8(b'"');
            scalars::timestamp(values.value(row), 'T', out)?;
            out.put_u8(b'"');
        }
        Values::Instant(values) => {
            out.put_u8(b'"');
            scalars::instant(values.value(row), zone, 'T', out)?;
            out.put_u8(b'"');
        }
        Values::List { list, items, .. } => {
            out.put_u8(b'[');
            each(range(list.value_offsets(), row), out, |item, out| write(items, item, zone, out))?;
            out.put_u8(b']');
        }
        Values::Struct { names, fields } => {
            out.put_u8(b'{');
            each(0..names.len(), out, |at, out| {
                let (Some(name), Some(field)) = (names.get(at), fields.get(at)) else { return Ok(()) };
                string(name, out)?;
                out.put_slice(b": ");
                write(field, row, zone, out)
            })?;
            out.put_u8(b'}');
        }
        Values::Map { map, keys, values } => {
            out.put_u8(b'{');
            each(range(map.value_offsets(), row), out, |entry, out| {
                quoted(keys, entry, zone, out)?;
                out.put_slice(b": ");
                write(values, entry, zone, out)
            })?;
            out.put_u8(b'}');
        }
        Values::Nothing
        | Values::Float4(_)
        | Values::Float8(_)
        | Values::Bytes(_)
        | Values::Date(_)
        | Values::Time(_)
        | Values::Interval(_) => quoted(cells, row, zone, out)?,
    }
    Ok(())
}

/// Writes an object of keys and values that take turns.
///
/// # Errors
/// When a key has no value, or is null.
pub(crate) fn object(pairs: &[Cells], row: usize, zone: &Tz, out: &mut BytesMut) -> Result<(), Problem> {
    out.put_u8(b'{');
    each(0..pairs.len().div_ceil(2), out, |at, out| match pairs.get(2 * at..2 * at + 2) {
        Some([key, value]) if !key.is_null(row) => {
            quoted(key, row, zone, out)?;
            out.put_slice(b": ");
            write(value, row, zone, out)
        }
        Some(_) => Err(Problem::new("22023", "a key is null")),
        None => Err(Problem::new("22023", "expected a value for each key")),
    })?;
    out.put_u8(b'}');
    Ok(())
}

fn each(
    range: Range<usize>,
    out: &mut BytesMut,
    mut write: impl FnMut(usize, &mut BytesMut) -> Result<(), Problem>,
) -> Result<(), Problem> {
    for (place, at) in range.enumerate() {
        if place > 0 {
            out.put_slice(b", ");
        }
        write(at, out)?;
    }
    Ok(())
}

/// The value's text as a string, as keys and dates are.
fn quoted(cells: &Cells, row: usize, zone: &Tz, out: &mut BytesMut) -> Result<(), Problem> {
    let mut text = BytesMut::new();
    cells.text(row, zone, &mut text)?;
    string(&String::from_utf8_lossy(&text), out)
}

fn string(text: &str, out: &mut BytesMut) -> Result<(), Problem> {
    Ok(serde_json::to_writer(out.writer(), text).map_err(|_| std::fmt::Error)?)
}

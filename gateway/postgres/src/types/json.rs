//! Structs, maps and nested lists as JSON, in the form of PostgreSQL's `jsonb`. Pure.

use std::fmt::Write as _;
use std::ops::Range;

use bytes::{BufMut, BytesMut};
use lake_gateway_base::problem::Problem;
use lake_pg_values::Zone;
use pgwire::api::Type;

use super::cells::{Cells, Values, range};

/// Writes the value of a row, which may be null.
///
/// # Errors
/// When it is too long.
pub fn write(cells: &Cells, row: usize, zone: &Zone, out: &mut BytesMut) -> Result<(), Problem> {
    if cells.is_null(row) {
        out.put_slice(b"null");
        return Ok(());
    }
    match &cells.values {
        Values::Boolean(values) => write!(out, "{}", values.value(row))?,
        Values::Int2(_) | Values::Int4(_) | Values::Int8(_) | Values::WideNumeric(_) => cells.text(row, zone, out)?,
        Values::Numeric(values) | Values::UnconstrainedNumeric(values) => {
            out.write_str(&values.value_as_string(row))?
        }
        Values::TextForm { texts, wire } if is_json(texts.value(row), wire) => out.write_str(texts.value(row))?,
        Values::Float4(values) if values.value(row).is_finite() => cells.text(row, zone, out)?,
        Values::Float8(values) if values.value(row).is_finite() => cells.text(row, zone, out)?,
        Values::Text(values) => string(values.value(row), out)?,
        Values::Timestamp(_) | Values::Instant(_) => {
            let mut text = String::new();
            cells.value(row, zone)?.write_iso(*zone, &mut text);
            string(&text, out)?;
        }
        Values::List { list, items, .. } => {
            out.put_u8(b'[');
            each(range(list.value_offsets(), row), out, |item, out| write(items, item, zone, out))?;
            out.put_u8(b']');
        }
        Values::Struct { names, fields, .. } => {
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
        | Values::TextForm { .. }
        | Values::Object { .. }
        | Values::Bytes(_)
        | Values::Date(_)
        | Values::Time(_)
        | Values::Interval(_) => quoted(cells, row, zone, out)?,
    }
    Ok(())
}

/// Whether the text form of a value is valid JSON.
fn is_json(text: &str, wire: &Type) -> bool {
    match *wire {
        Type::JSON | Type::JSONB => true,
        Type::NUMERIC => text.ends_with(|last: char| last.is_ascii_digit()),
        _ => false,
    }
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
fn quoted(cells: &Cells, row: usize, zone: &Zone, out: &mut BytesMut) -> Result<(), Problem> {
    let mut text = BytesMut::new();
    cells.text(row, zone, &mut text)?;
    string(&String::from_utf8_lossy(&text), out)
}

fn string(text: &str, out: &mut BytesMut) -> Result<(), Problem> {
    Ok(serde_json::to_writer(out.writer(), text).map_err(|_| std::fmt::Error)?)
}

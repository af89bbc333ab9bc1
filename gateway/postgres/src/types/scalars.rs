//! Single values in a buffer for the wire, and where their binary forms begin to count. Pure.

use bytes::{BufMut as _, BytesMut};
use lake_gateway_base::problem::Problem;
use lake_pg_values::{Error, Settings, Value, Zone};

/// In binary, dates and timestamps count from the year 2000.
pub(super) const DAYS_TO_2000: i32 = 10_957;
pub(super) const MICROS_TO_2000: i64 = 946_684_800_000_000;
/// The only version of `jsonb` in binary.
pub(super) const JSONB_VERSION: u8 = 1;
/// Room for any number or timestamp.
const USUAL_BYTES: usize = 48;

/// Appends the text form.
///
/// # Errors
/// When the value is too long.
pub(super) fn write(value: &Value, zone: Zone, out: &mut BytesMut) -> Result<(), Problem> {
    let mut text = String::with_capacity(USUAL_BYTES);
    value.write(&Settings { zone, ..Settings::default() }, &mut text).map_err(problem)?;
    out.put_slice(text.as_bytes());
    Ok(())
}

/// An error of a value as clients get it.
pub(crate) fn problem(error: Error) -> Problem {
    Problem::new(error.state, error.message)
}

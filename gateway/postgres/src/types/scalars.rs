//! Single values in a buffer for the wire. Pure.

use bytes::{BufMut as _, BytesMut};
use lake_gateway_base::problem::Problem;
use lake_pg_values::{Error, Settings, Value, Zone};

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

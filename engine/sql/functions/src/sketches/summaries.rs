//! What a tuple sketch keeps for each key, and how such sketches are stored. Pure.
//!
//! A theta sketch is a tuple sketch whose summaries have no bytes: stored, the two differ in their family alone. So one
//! code does the work of all, and `BYTES` says which it is.

use datafusion::common::exec_err;
use datafusion::error::Result;
use datasketches::codec::{BytesReader, BytesWriter, Value};
use datasketches::error::{Error, ErrorKind};
use datasketches::theta::CompactThetaSketch;
use datasketches::tuple::CompactTupleSketch;

use super::inputs::{MODES, Mode};
use super::unreadable;

/// The bytes of a summary: those of its number, and one for its mode.
pub(super) const THETA: usize = 0;
pub(super) const INTEGER: usize = 5;
pub(super) const DOUBLE: usize = 9;

/// The third and fourth byte of a stored sketch.
const THETA_FAMILY: [u8; 2] = [3, 0];
const TUPLE_FAMILY: [u8; 2] = [9, 1];

pub(super) type Stored<const BYTES: usize> = CompactTupleSketch<Summary<BYTES>>;

#[derive(Debug, Clone, Copy)]
pub(super) struct Summary<const BYTES: usize> {
    /// A double holds every `int`.
    pub(super) value: f64,
    mode: Mode,
}

pub(super) fn read<const BYTES: usize>(bytes: &[u8]) -> Result<Stored<BYTES>> {
    if BYTES == THETA {
        return Stored::<BYTES>::deserialize(&from_theta::<BYTES>(bytes, Mode::Sum)?).map_err(unreadable);
    }
    let (sketch, _) = Stored::<BYTES>::deserialize_frame(bytes).map_err(unreadable)?;
    // Nothing else says which type the summaries have.
    let head = bytes.first().map_or(0, |longs| usize::from(*longs) * size_of::<u64>());
    if bytes.len() != head + sketch.num_retained() * (size_of::<u64>() + BYTES) {
        return exec_err!("the summaries of the sketch have another type than the function takes");
    }
    Ok(sketch)
}

/// What is stored, of the bytes of a tuple sketch.
pub(super) fn written<const BYTES: usize>(bytes: Vec<u8>) -> Vec<u8> {
    if BYTES == THETA { with_family(bytes, THETA_FAMILY) } else { bytes }
}

/// The bytes of a tuple sketch with the keys of a theta sketch, and summaries that change no other.
pub(super) fn from_theta<const BYTES: usize>(bytes: &[u8], mode: Mode) -> Result<Vec<u8>> {
    let sketch = CompactThetaSketch::deserialize(bytes).map_err(unreadable)?;
    let mut head = sketch.serialize();
    head.truncate(head.len().saturating_sub(sketch.num_retained() * size_of::<u64>()));
    let mut tuple = BytesWriter::with_capacity(head.len() + sketch.num_retained() * (size_of::<u64>() + BYTES));
    tuple.write_slice(&with_family(head, TUPLE_FAMILY));
    let summary = Summary::<BYTES>::new(mode);
    for entry in sketch.iter() {
        tuple.write_u64_le(entry.hash());
        summary.encode(&mut tuple);
    }
    Ok(tuple.into_bytes())
}

pub(super) fn combined(mode: Mode, one: f64, other: f64) -> f64 {
    match mode {
        Mode::Sum => one + other,
        Mode::Min => one.min(other),
        Mode::Max => one.max(other),
        Mode::AlwaysOne => 1.0,
    }
}

impl<const BYTES: usize> Summary<BYTES> {
    /// Of no value.
    pub(super) fn new(mode: Mode) -> Self {
        let (least, most) = match BYTES {
            INTEGER => (f64::from(i32::MIN), f64::from(i32::MAX)),
            _ => (f64::NEG_INFINITY, f64::INFINITY),
        };
        let value = match mode {
            Mode::Sum => 0.0,
            Mode::Min => most,
            Mode::Max => least,
            Mode::AlwaysOne => 1.0,
        };
        Self { value, mode }
    }

    pub(super) fn update(&mut self, mode: Mode, value: f64) {
        let value = combined(mode, self.value, value);
        *self = Self { value: if BYTES == INTEGER { f64::from(wrapped(value)) } else { value }, mode };
    }
}

impl<const BYTES: usize> Value for Summary<BYTES> {
    fn encode(&self, bytes: &mut BytesWriter) {
        match BYTES {
            THETA => return,
            INTEGER => bytes.write_i32_le(wrapped(self.value)),
            _ => bytes.write_f64_le(self.value),
        }
        bytes.write_u8(self.mode as u8);
    }

    fn decode(cursor: &mut BytesReader<'_>) -> Result<Self, Error> {
        let value = match BYTES {
            THETA => return Ok(Self { value: 0.0, mode: Mode::Sum }),
            INTEGER => f64::from(i32::decode(cursor)?),
            _ => f64::decode(cursor)?,
        };
        match cursor.read_u8().ok().and_then(|number| MODES.get(usize::from(number)).copied()) {
            Some((_, mode)) => Ok(Self { value, mode }),
            None => Err(Error::new(ErrorKind::InvalidData, "a summary has no mode")),
        }
    }
}

#[expect(clippy::cast_possible_truncation, reason = "sums of summaries wrap around, as Spark's do")]
fn wrapped(number: f64) -> i32 {
    number as i64 as i32
}

fn with_family(mut bytes: Vec<u8>, family: [u8; 2]) -> Vec<u8> {
    if let Some(place) = bytes.get_mut(2..4) {
        place.copy_from_slice(&family);
    }
    bytes
}

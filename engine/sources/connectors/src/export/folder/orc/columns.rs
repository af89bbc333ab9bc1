//! The streams of the columns of one stripe. Runs are not looked for: compression finds them. Pure.
//!
//! Source: "Column Encodings" and "Run Length Encoding", version 1, in the ORC specification.

use std::mem;
use std::ops::Range;

use arrow::array::{Array, ArrayRef, AsArray};
use arrow::buffer::OffsetBuffer;
use arrow::compute::{cast, filter, is_not_null};
use arrow::datatypes::{DataType, Decimal128Type, Float32Type, Float64Type, Int8Type, Int64Type};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::variant::variant_type;
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_files::spark::ORC_SPARK_TYPE;
use orc_rust::proto::stream::Kind as StreamKind;
use orc_rust::proto::r#type::Kind;
use orc_rust::proto::{StringPair, Type};

/// Timestamps count from 2015.
const EPOCH_SECONDS: i64 = 1_420_070_400;
const MAX_LITERALS: usize = 128;

/// A struct and all its parts, in the order of their ids.
pub(super) struct Columns {
    pub(super) types: Vec<Type>,
    streams: Vec<Streams>,
    /// A `timestamp` of ORC is what the clocks of this zone show.
    zone: Zone,
}

/// Only `present` has an entry for NULL.
#[derive(Default)]
struct Streams {
    present: Vec<bool>,
    booleans: Vec<bool>,
    data: Vec<u8>,
    /// Lengths, or the second numbers of decimals and timestamps.
    secondary: Vec<u8>,
}

impl Columns {
    pub(super) fn new(row: &DataType, zone: Zone) -> Result<Self> {
        let mut types = Vec::new();
        add_type(row, &mut types)?;
        Ok(Self { streams: types.iter().map(|_| Streams::default()).collect(), types, zone })
    }

    pub(super) fn append(&mut self, rows: &ArrayRef) -> Result<()> {
        append(rows, &mut self.streams.iter_mut(), self.zone)
    }

    pub(super) fn bytes(&self) -> usize {
        self.streams
            .iter()
            .map(|own| own.present.len() + own.booleans.len() + own.data.len() + own.secondary.len())
            .sum()
    }

    /// Each with the id of its column.
    pub(super) fn take_streams(&mut self) -> Vec<(u32, StreamKind, Vec<u8>)> {
        let mut all = Vec::new();
        for ((id, own), stored) in (0..).zip(self.streams.iter_mut().map(mem::take)).zip(&self.types) {
            all.extend(own.present.contains(&false).then(|| (id, StreamKind::Present, bits(&own.present))));
            let (has_data, secondary) = match stored.kind() {
                Kind::Struct => (false, None),
                Kind::List | Kind::Map => (false, Some(StreamKind::Length)),
                Kind::String | Kind::Binary => (true, Some(StreamKind::Length)),
                Kind::Decimal | Kind::Timestamp => (true, Some(StreamKind::Secondary)),
                _ => (true, None),
            };
            let data = if stored.kind() == Kind::Boolean { bits(&own.booleans) } else { own.data };
            all.extend(has_data.then_some((id, StreamKind::Data, data)));
            all.extend(secondary.map(|kind| (id, kind, own.secondary)));
        }
        all
    }
}

fn add_type(data_type: &DataType, types: &mut Vec<Type>) -> Result<()> {
    let mut own = Type::default();
    let mut children = Vec::new();
    own.set_kind(match data_type {
        DataType::Boolean => Kind::Boolean,
        DataType::Int8 => Kind::Byte,
        DataType::Int16 => Kind::Short,
        DataType::Int32 => Kind::Int,
        DataType::Int64 | DataType::Timestamp(_, None) => Kind::Long,
        DataType::Float32 => Kind::Float,
        DataType::Float64 => Kind::Double,
        DataType::Utf8 => Kind::String,
        DataType::Binary => Kind::Binary,
        DataType::Date32 => Kind::Date,
        DataType::Timestamp(..) => Kind::Timestamp,
        DataType::Decimal128(_, 0..) => Kind::Decimal,
        DataType::List(_) => Kind::List,
        DataType::Map(..) => Kind::Map,
        DataType::Struct(_) if *data_type != variant_type() => Kind::Struct,
        other => return Err(unwritable(&format!("a value of type {}", sql_type(other)))),
    });
    match data_type {
        DataType::Timestamp(_, None) => {
            own.attributes
                .push(StringPair { key: Some(ORC_SPARK_TYPE.to_owned()), value: Some("timestamp_ntz".to_owned()) });
        }
        DataType::Decimal128(precision, scale) => {
            (own.precision, own.scale) = (Some((*precision).into()), Some(scale.unsigned_abs().into()))
        }
        DataType::List(item) => children.push(item),
        DataType::Map(entries, _) if let DataType::Struct(sides) = entries.data_type() => children.extend(sides),
        DataType::Struct(fields) => {
            own.field_names = fields.iter().map(|field| field.name().clone()).collect();
            children.extend(fields);
        }
        _ => {}
    }
    let id = types.len();
    types.push(Type::default());
    for child in children {
        own.subtypes.extend(u32::try_from(types.len()));
        add_type(child.data_type(), types)?;
    }
    types.splice(id..=id, [own]);
    Ok(())
}

/// `streams` gives those of the values, and then those of their parts.
fn append(values: &ArrayRef, streams: &mut dyn Iterator<Item = &mut Streams>, zone: Zone) -> Result<()> {
    let own = streams.next().ok_or_else(|| EngineError::internal("rows have more columns than their ORC file"))?;
    let present = is_not_null(values)?;
    own.present.extend(present.values());
    let values = filter(values, &present)?;
    let longs = || cast(&values, &DataType::Int64).map(|longs| longs.as_primitive::<Int64Type>().values().clone());
    let mut children = Vec::new();
    match values.data_type() {
        DataType::Boolean => own.booleans.extend(values.as_boolean().values()),
        DataType::Int8 => literals(values.as_primitive::<Int8Type>().values(), &mut own.data, |byte, out| {
            out.push(byte.cast_unsigned())
        }),
        DataType::Float32 => {
            own.data.extend(values.as_primitive::<Float32Type>().values().iter().flat_map(|value| value.to_le_bytes()))
        }
        DataType::Float64 => {
            own.data.extend(values.as_primitive::<Float64Type>().values().iter().flat_map(|value| value.to_le_bytes()))
        }
        DataType::Utf8 | DataType::Binary => {
            let bytes = cast(&values, &DataType::Binary)?;
            own.data.extend(bytes.as_binary::<i32>().iter().flatten().flatten());
            lengths(bytes.as_binary::<i32>().offsets(), &mut own.secondary);
        }
        DataType::Decimal128(_, scale) => {
            values.as_primitive::<Decimal128Type>().values().iter().for_each(|digits| signed(*digits, &mut own.data));
            literals(&vec![*scale; values.len()], &mut own.secondary, signed);
        }
        DataType::Timestamp(_, Some(_)) => {
            let parts = longs()?.iter().map(|instant| seconds_and_nanos(*instant, zone)).collect::<Result<Vec<_>>>()?;
            literals(&parts, &mut own.data, |(seconds, _), out| signed(seconds, out));
            // The last three bits would count zeros that are left out.
            literals(&parts, &mut own.secondary, |(_, nanos), out| unsigned(u128::from(nanos) << 3, out));
        }
        DataType::List(_) => {
            let lists = values.as_list::<i32>();
            let items = lengths(lists.offsets(), &mut own.secondary);
            children.push(lists.values().slice(items.start, items.len()));
        }
        DataType::Map(..) => {
            let entries = lengths(values.as_map().offsets(), &mut own.secondary);
            children.extend_from_slice(values.as_map().entries().slice(entries.start, entries.len()).columns());
        }
        DataType::Struct(_) => children.extend_from_slice(values.as_struct().columns()),
        _ => literals(&longs()?, &mut own.data, signed),
    }
    children.iter().try_for_each(|child| append(child, streams, zone))
}

/// Readers take a second off a time before 1970 with a millisecond or more, so the last second before it has no encoding.
fn seconds_and_nanos(instant: i64, zone: Zone) -> Result<(i64, u64)> {
    let micros = zone.local(instant);
    if zone.instant(micros) != instant {
        return Err(unwritable("a timestamp in the second pass of an hour that the clocks of this host show twice"));
    }
    let (seconds, nanos) = (micros.div_euclid(1_000_000), micros.rem_euclid(1_000_000).unsigned_abs() * 1_000);
    let is_shifted = seconds < 0 && nanos > 999_999;
    if is_shifted && seconds == -1 {
        return Err(unwritable("a timestamp within the last second of 1969"));
    }
    Ok((seconds + i64::from(is_shifted) - EPOCH_SECONDS, nanos))
}

/// Writes the lengths, and returns the positions that the offsets cover.
fn lengths(offsets: &OffsetBuffer<i32>, out: &mut Vec<u8>) -> Range<usize> {
    literals(&offsets.lengths().collect::<Vec<_>>(), out, |length, out| unsigned(length as u128, out));
    let start = usize::try_from(offsets.iter().next().copied().unwrap_or(0)).unwrap_or(0);
    start..start + offsets.lengths().sum::<usize>()
}

fn bits(booleans: &[bool]) -> Vec<u8> {
    let byte = |bits: &[bool]| bits.iter().zip((0..8).rev()).map(|(bit, shift)| u8::from(*bit) << shift).sum::<u8>();
    let mut out = Vec::new();
    literals(&booleans.chunks(8).map(byte).collect::<Vec<_>>(), &mut out, |byte, out| out.push(byte));
    out
}

/// In groups, each behind its negative count.
fn literals<T: Copy>(values: &[T], out: &mut Vec<u8>, write: impl Fn(T, &mut Vec<u8>)) {
    for group in values.chunks(MAX_LITERALS) {
        out.extend(group.len().wrapping_neg().to_le_bytes().first());
        group.iter().for_each(|value| write(*value, out));
    }
}

fn signed(number: impl Into<i128>, out: &mut Vec<u8>) {
    let number: i128 = number.into();
    unsigned(((number << 1) ^ (number >> 127)).cast_unsigned(), out);
}

fn unsigned(mut number: u128, out: &mut Vec<u8>) {
    loop {
        let [low, ..] = number.to_le_bytes();
        number >>= 7;
        out.push(if number == 0 { low } else { low | 0x80 });
        if number == 0 {
            return;
        }
    }
}

fn unwritable(what: &str) -> EngineError {
    EngineError::invalid(ErrorCode::FileType, format!("ORC files cannot hold {what}: write Parquet"))
}

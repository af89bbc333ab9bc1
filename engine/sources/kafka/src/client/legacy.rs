//! Messages in the formats 0 and 1, from before Kafka 0.11. Compacted topics keep them. Pure.

use bytes::{Buf, Bytes};

use super::compression::Compression;
use crate::record::Record;

const LOG_APPEND_TIME: u8 = 8;
const DAMAGED: &str = "a message is damaged";

/// Takes the first entry of a log, unless it is cut. In all formats it begins with an offset and the length of its rest.
pub(super) fn split_entry(log: &mut Bytes) -> Option<Bytes> {
    let length = usize::try_from(log.get(8..)?.try_get_u32().ok()?).ok()?.checked_add(12)?;
    (length <= log.len()).then(|| log.split_to(length))
}

/// The records of an entry, and the offset behind them.
///
/// # Errors
/// What is wrong with it.
pub(super) fn decode(partition: i32, entry: Bytes) -> Result<(Vec<Record>, i64), &'static str> {
    let (outer, attributes) = message(partition, entry).ok_or(DAMAGED)?;
    let (end, packed) = (outer.offset.saturating_add(1), outer.value.clone().unwrap_or_default());
    let mut inner = match Compression::from_attributes(attributes) {
        Some(Compression::None) => return Ok((vec![outer], end)),
        Some(codec @ (Compression::Gzip | Compression::Snappy)) => codec.decompress(packed).ok_or(DAMAGED)?,
        _ => return Err("they are compressed with LZ4 in a format from before Kafka 0.11"),
    };
    let mut records = Vec::new();
    while !inner.is_empty() {
        let (record, _) = split_entry(&mut inner).and_then(|entry| message(partition, entry)).ok_or(DAMAGED)?;
        records.push(record);
    }
    // The outer offset is that of the last record. In format 1 the inner ones are relative.
    let base = records.last().map_or(0, |last| outer.offset.saturating_sub(last.offset));
    for record in &mut records {
        record.offset = record.offset.saturating_add(base);
        if attributes & LOG_APPEND_TIME != 0 {
            (record.timestamp_ms, record.is_append_time) = (outer.timestamp_ms, true);
        }
    }
    Ok((records, end))
}

/// With its attributes.
fn message(partition: i32, mut entry: Bytes) -> Option<(Record, u8)> {
    let (offset, _length) = (entry.try_get_i64().ok()?, entry.try_get_u32().ok()?);
    if entry.try_get_u32().ok()? != crc32fast::hash(&entry) {
        return None;
    }
    let (magic, attributes) = (entry.try_get_u8().ok()?, entry.try_get_u8().ok()?);
    let timestamp_ms = if magic == 0 { -1 } else { entry.try_get_i64().ok()? };
    let mut field = || -> Option<Option<Bytes>> {
        let Ok(length) = usize::try_from(entry.try_get_i32().ok()?) else { return Some(None) };
        (length <= entry.len()).then(|| Some(entry.split_to(length)))
    };
    let (key, value) = (field()?, field()?);
    let is_append_time = attributes & LOG_APPEND_TIME != 0;
    Some((Record { partition, offset, timestamp_ms, is_append_time, key, value, headers: Vec::new() }, attributes))
}

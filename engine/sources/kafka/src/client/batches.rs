//! Record batches, by "Message Format" in Kafka's documentation. Pure.

use std::collections::BTreeSet;
use std::io;

use bytes::{Buf as _, BufMut as _, Bytes};

use super::compression::Compression;
use super::{Message, legacy};
use crate::record::Record;

/// Where all formats have their number.
const MAGIC_AT: usize = 16;
const MAGIC: u8 = 2;
const LOG_APPEND_TIME: u8 = 0x08;
const TRANSACTIONAL: u8 = 0x10;
const CONTROL: u8 = 0x20;
/// The leader's epoch, the format's number and the checksum.
const UNCHECKED_BYTES: usize = 9;

/// What is left of an answer. It is decoded batch by batch, because it may be compressed.
#[derive(Default)]
pub(super) struct Batches {
    partition: i32,
    bytes: Bytes,
    /// Producer and first offset of the aborted transactions whose marks are still to come.
    aborted: BTreeSet<(i64, i64)>,
}

pub(super) struct Batch {
    /// Without those of the aborted transactions that the broker has named.
    pub(super) records: Vec<Record>,
    /// Behind its last offset, whose record may be compacted.
    pub(super) end: i64,
    pub(super) epoch: Option<i32>,
}

/// What lets a broker recognize a batch that is sent again.
#[derive(Clone, Copy)]
pub(super) struct Sequence {
    pub(super) producer_id: i64,
    pub(super) producer_epoch: i16,
    pub(super) first: i32,
}

impl Batches {
    pub(super) fn new(partition: i32, bytes: Bytes, aborted: BTreeSet<(i64, i64)>) -> Self {
        Self { partition, bytes, aborted }
    }

    /// The next batch; `None` after the last whole one.
    ///
    /// # Errors
    /// What is wrong with it.
    pub(super) fn pop(&mut self) -> Result<Option<Batch>, &'static str> {
        let Some(entry) = legacy::split_entry(&mut self.bytes) else { return Ok(None) };
        match entry.get(MAGIC_AT) {
            Some(0 | 1) => {
                let (records, end) = legacy::decode(self.partition, entry)?;
                Ok(Some(Batch { records, end, epoch: None }))
            }
            Some(&MAGIC) => self.decode(entry).map(Some).ok_or("a batch is damaged, or larger than 128 MiB"),
            _ => Err("a batch has an unknown format"),
        }
    }

    fn decode(&mut self, mut entry: Bytes) -> Option<Batch> {
        let (base_offset, _length) = (entry.try_get_i64().ok()?, entry.try_get_i32().ok()?);
        let (epoch, _magic) = (entry.try_get_i32().ok()?, entry.try_get_u8().ok()?);
        if entry.try_get_u32().ok()? != crc32c::crc32c(&entry) {
            return None;
        }
        let [_, attributes] = entry.try_get_u16().ok()?.to_be_bytes();
        let last = base_offset.saturating_add(entry.try_get_i32().ok()?.into());
        let (base_timestamp, max_timestamp) = (entry.try_get_i64().ok()?, entry.try_get_i64().ok()?);
        let producer_id = entry.try_get_i64().ok()?;
        let (_producer_epoch, _sequence) = (entry.try_get_i16().ok()?, entry.try_get_i32().ok()?);
        let count = usize::try_from(entry.try_get_i32().ok()?).ok()?;

        let mut body = Compression::from_attributes(attributes)?.decompress(entry)?;
        let mut records = Vec::with_capacity(count.min(body.len() / 7));
        for _ in 0..count {
            let mut record = decode_record(self.partition, &mut get_field(&mut body)??)?;
            record.offset = base_offset.saturating_add(record.offset);
            record.is_append_time = attributes & LOG_APPEND_TIME != 0;
            record.timestamp_ms =
                if record.is_append_time { max_timestamp } else { base_timestamp.saturating_add(record.timestamp_ms) };
            records.push(record);
        }
        let (begun, is_control) = ((producer_id, i64::MIN)..=(producer_id, last), attributes & CONTROL != 0);
        // The key of a control record has a version and then a type, which is 0 for an abort.
        if is_control && matches!(records.first().and_then(|record| record.key.as_deref()), Some([_, _, 0, 0, ..])) {
            self.aborted.retain(|transaction| !begun.contains(transaction));
        }
        if is_control || (attributes & TRANSACTIONAL != 0 && self.aborted.range(begun).next().is_some()) {
            records.clear();
        }
        Some(Batch { records, end: last.saturating_add(1), epoch: Some(epoch) })
    }
}

/// One batch with these messages, which all have the same timestamp.
pub(super) fn encode(
    messages: &[Message],
    codec: Compression,
    sequence: Sequence,
    timestamp_ms: i64,
) -> io::Result<Bytes> {
    let count = i32::try_from(messages.len()).map_err(io::Error::other)?;
    let (mut body, mut record) = (Vec::new(), Vec::new());
    for (offset, message) in (0..).zip(messages) {
        // Its attributes, and the distance of its timestamp.
        record.extend([0, 0]);
        put_varint(&mut record, offset);
        put_field(&mut record, message.key.as_deref());
        put_field(&mut record, message.value.as_deref());
        put_varint(&mut record, message.headers.len() as i64);
        for (name, value) in &message.headers {
            put_field(&mut record, Some(name.as_bytes()));
            put_field(&mut record, value.as_deref());
        }
        put_field(&mut body, Some(&record));
        record.clear();
    }
    let mut checked = Vec::new();
    checked.put_i16(codec as i16);
    checked.put_i32(count - 1);
    checked.put_i64(timestamp_ms);
    checked.put_i64(timestamp_ms);
    checked.put_i64(sequence.producer_id);
    checked.put_i16(sequence.producer_epoch);
    checked.put_i32(sequence.first);
    checked.put_i32(count);
    checked.extend(codec.compress(body)?);

    // The broker sets the base offset and the leader's epoch.
    let mut batch = vec![0; 8];
    batch.put_i32(i32::try_from(UNCHECKED_BYTES + checked.len()).map_err(io::Error::other)?);
    batch.put_i32(-1);
    batch.put_u8(MAGIC);
    batch.put_u32(crc32c::crc32c(&checked));
    batch.extend(checked);
    Ok(batch.into())
}

/// Its offset and timestamp are relative to those of its batch.
fn decode_record(partition: i32, bytes: &mut Bytes) -> Option<Record> {
    let _attributes = bytes.try_get_u8().ok()?;
    let (timestamp_ms, offset) = (get_varint(bytes)?, get_varint(bytes)?);
    let (key, value, mut headers) = (get_field(bytes)?, get_field(bytes)?, Vec::new());
    for _ in 0..get_varint(bytes)? {
        headers.push((String::from_utf8_lossy(&get_field(bytes)??).into_owned(), get_field(bytes)?));
    }
    Some(Record { partition, offset, timestamp_ms, is_append_time: false, key, value, headers })
}

/// Bytes behind their length, which is -1 for null.
fn get_field(bytes: &mut Bytes) -> Option<Option<Bytes>> {
    let Ok(length) = usize::try_from(get_varint(bytes)?) else { return Some(None) };
    (length <= bytes.len()).then(|| Some(bytes.split_to(length)))
}

fn put_field(out: &mut Vec<u8>, field: Option<&[u8]>) {
    put_varint(out, field.map_or(-1, |bytes| bytes.len() as i64));
    out.extend_from_slice(field.unwrap_or_default());
}

/// In zigzag encoding, with seven bits in a byte.
fn get_varint(bytes: &mut Bytes) -> Option<i64> {
    let length = bytes.iter().take(10).position(|byte| byte & 0x80 == 0)? + 1;
    let zigzag = bytes.get(..length)?.iter().rev().fold(0_u64, |value, byte| value << 7 | u64::from(byte & 0x7f));
    bytes.advance(length);
    Some((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
}

fn put_varint(out: &mut Vec<u8>, value: i64) {
    let mut zigzag = ((value << 1) ^ (value >> 63)).cast_unsigned();
    while zigzag >= 0x80 {
        out.push(zigzag.to_le_bytes()[0] | 0x80);
        zigzag >>= 7;
    }
    out.push(zigzag.to_le_bytes()[0]);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(codec: &str) -> Bytes {
        let message = |value: Option<Bytes>| Message {
            topic: String::new(),
            partition: None,
            key: Some(Bytes::new()),
            value,
            headers: vec![("h".to_owned(), None)],
        };
        let messages = [message(Some(vec![7; 300].into())), message(None)];
        let sequence = Sequence { producer_id: 1, producer_epoch: 0, first: 0 };
        encode(&messages, Compression::parse(codec).unwrap(), sequence, 5).unwrap()
    }

    #[test]
    fn a_damaged_batch_gives_no_records_and_no_panic() {
        for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
            let whole = batch(codec);
            let pop = |bytes: Vec<u8>| Batches::new(0, bytes.into(), BTreeSet::new()).pop();
            let records = pop(whole.to_vec()).unwrap().unwrap().records;
            assert_eq!(
                records.iter().map(|record| record.value.as_ref().map(Bytes::len)).collect::<Vec<_>>(),
                [Some(300), None]
            );
            for at in MAGIC_AT + 5..whole.len() {
                let mut damaged = whole.to_vec();
                damaged[at] ^= 0xff;
                assert!(pop(damaged.clone()).is_err(), "{codec} at {at}");
                let checksum = crc32c::crc32c(&damaged[MAGIC_AT + 5..]);
                damaged[MAGIC_AT + 1..MAGIC_AT + 5].copy_from_slice(&checksum.to_be_bytes());
                assert!(!pop(damaged).is_ok_and(|batch| batch.is_some_and(|batch| batch.records.len() > 2)));
            }
        }
    }
}

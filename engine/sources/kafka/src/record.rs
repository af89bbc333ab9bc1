//! What a topic has, before anything is made of it. Pure.

use bytes::Bytes;

/// A record of a topic, as the broker keeps it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Record {
    pub partition: i32,
    pub offset: i64,
    /// Since 1970 in UTC, by the clock that the topic is set to: of the producer or of the broker.
    pub timestamp_ms: i64,
    /// Whether that is the clock of the broker.
    pub is_append_time: bool,
    pub key: Option<Bytes>,
    /// None is a tombstone: the record says that its key is gone.
    pub value: Option<Bytes>,
    /// In the order of the producer, who may have used a name twice.
    pub headers: Vec<(String, Option<Bytes>)>,
}

impl Record {
    /// FNV-1a of time, key and value. Tables store it, so it never changes.
    pub(super) fn digest(&self) -> u32 {
        let time = self.timestamp_ms.to_be_bytes();
        let parts =
            [time.as_slice(), self.key.as_deref().unwrap_or_default(), self.value.as_deref().unwrap_or_default()];
        parts
            .into_iter()
            .flatten()
            .fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
    }
}

//! The choice between zstd and a symbol table for the strings of one column, from frame to frame. Pure.

use super::symbols::SymbolTable;

/// Fewer bytes are not worth the table that their frame would carry.
const MIN_FRAME_BYTES: usize = 32 << 10;
/// A table is trained when zstd has seen so much of a column.
const PROBE_BYTES: usize = 256 << 10;
/// Where zstd leaves more than this, it has found few repeats, and is as fast as a table.
const MAX_ZSTD_PERCENT: usize = 45;

pub(super) enum StringCodec {
    Probing {
        bytes: usize,
        zstd_bytes: usize,
    },
    /// While it leaves at most a third more than zstd did.
    Symbols {
        table: SymbolTable,
        max_percent: usize,
    },
    Zstd,
}

impl StringCodec {
    pub(super) const fn new() -> Self {
        Self::Probing { bytes: 0, zstd_bytes: 0 }
    }

    /// The strings as symbols. `None` when they are left to zstd.
    pub(super) fn encode(&mut self, strings: &[u8]) -> Option<Vec<u8>> {
        if strings.len() < MIN_FRAME_BYTES {
            return None;
        }
        if let Self::Probing { bytes: bytes @ PROBE_BYTES.., zstd_bytes } = *self {
            *self = match zstd_bytes * 100 / bytes {
                percent @ ..=MAX_ZSTD_PERCENT => {
                    Self::Symbols { table: SymbolTable::train(strings), max_percent: (percent + 1) * 4 / 3 }
                }
                _ => Self::Zstd,
            };
        }
        let Self::Symbols { table, max_percent } = self else { return None };
        let encoded = table.encode(strings);
        if encoded.len() * 100 <= strings.len() * *max_percent {
            return Some(encoded);
        }
        *self = Self::Zstd;
        None
    }

    /// Notes that zstd has made `after` bytes of `before`.
    pub(super) const fn record_zstd(&mut self, before: usize, after: usize) {
        if let Self::Probing { bytes, zstd_bytes } = self {
            *bytes += before;
            *zstd_bytes += after;
        }
    }
}

//! Copies of drivers' logs in the history: their names, how much of a log they have, and which are kept. Pure.

use std::collections::{BTreeSet, VecDeque};
use std::fmt;

use lake_proto::{AppId, WorkerId};

/// Of one stream of one driver on one worker, the end is kept.
pub const MAX_LOG_BYTES: usize = 1 << 20;
/// Of all copies. They may be on the disk of the replicated log, which must not fill up.
const MAX_TOTAL_BYTES: u64 = 256 << 20;
const TRUNCATED: &[u8] = b"... the start of this log was not kept ...\n";

/// The name of a copy, `<app>.<worker>.<stream>.<start>-<end>`. Files never change, so a longer copy has another name, which
/// sorts behind.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogName {
    /// Whose driver has printed it.
    pub app: AppId,
    /// Where the driver ran.
    pub worker: WorkerId,
    /// `stdout` or `stderr`.
    pub stream: &'static str,
    /// Offset in the log behind the last byte of the copy.
    pub end: u64,
    /// Offset of its first byte.
    pub start: u64,
}

impl LogName {
    /// `None` for the name of any other file.
    pub fn parse(name: &str) -> Option<Self> {
        let (app, rest) = name.split_once('.')?;
        let (rest, range) = rest.rsplit_once('.')?;
        let (worker, stream) = rest.rsplit_once('.')?;
        let (start, end) = range.split_once('-')?;
        Some(Self {
            app: app.parse().ok()?,
            worker: worker.parse().ok()?,
            stream: ["stdout", "stderr"].into_iter().find(|known| *known == stream)?,
            end: end.parse().ok()?,
            start: start.parse().ok()?,
        })
    }
}

impl fmt::Display for LogName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}.{}-{}", self.app, self.worker, self.stream, self.start, self.end)
    }
}

/// The copies to delete: those of which there is a longer one, those that are not wanted, and the oldest beyond the bound.
pub fn expired(copies: &BTreeSet<LogName>, is_wanted: impl Fn(&AppId) -> bool) -> Vec<LogName> {
    let (mut seen, mut total, mut expired) = (BTreeSet::new(), 0_u64, Vec::new());
    for copy in copies.iter().rev() {
        let counts = seen.insert((&copy.app, &copy.worker, copy.stream)) && is_wanted(&copy.app);
        if counts {
            total = total.saturating_add(copy.end.saturating_sub(copy.start));
        }
        if !counts || total > MAX_TOTAL_BYTES {
            expired.push(copy.clone());
        }
    }
    expired
}

/// The last [`MAX_LOG_BYTES`] of a log that is being read.
#[derive(Debug, Default)]
pub struct LogBuffer {
    bytes: VecDeque<u8>,
    end: u64,
}

impl LogBuffer {
    /// Adds the bytes at this offset. What is before a gap is dropped.
    pub fn push(&mut self, offset: u64, bytes: &[u8]) {
        if offset != self.end {
            self.bytes.clear();
        }
        self.bytes.extend(bytes);
        self.bytes.drain(..self.bytes.len().saturating_sub(MAX_LOG_BYTES));
        self.end = offset.saturating_add(bytes.len() as u64);
    }

    /// Offset of the first byte.
    pub fn start(&self) -> u64 {
        self.end.saturating_sub(self.bytes.len() as u64)
    }

    /// Offset behind the last byte.
    pub const fn end(&self) -> u64 {
        self.end
    }

    /// The content of the copy. Where the start is missing, a line that says so replaces the first bytes, so offsets stay.
    pub fn to_vec(&self) -> Vec<u8> {
        let mut bytes: Vec<u8> = self.bytes.iter().copied().collect();
        if let Some(first) = bytes.get_mut(..TRUNCATED.len()).filter(|_| self.start() > 0) {
            first.copy_from_slice(TRUNCATED);
        }
        bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_have_ids_and_never_paths() {
        let name = "app-1.worker-1-10.0.0.1-7078.stderr.5-90";
        assert_eq!(LogName::parse(name).unwrap().to_string(), name);
        for other in ["app-1.jsonl.zst", "app-1.w/x.stderr.0-1", "../a.w.stderr.0-1", "app-1.w.other.0-1"] {
            assert_eq!(LogName::parse(other), None, "{other}");
        }
    }

    #[test]
    fn shorter_unwanted_and_the_oldest_copies_expire() {
        let kept = ["app-3.w.stderr.0-10", "app-3.w.stdout.0-1", "app-2.w.stderr.0-200000000"];
        let gone = ["app-4.w.stderr.0-200000000", "app-3.w.stderr.0-9", "app-1.w.stderr.0-200000000"];
        let copies: BTreeSet<LogName> = kept.into_iter().chain(gone).filter_map(LogName::parse).collect();
        let found = expired(&copies, |app| app.as_str() != "app-4");
        assert_eq!(found.iter().map(ToString::to_string).collect::<Vec<_>>(), gone);
    }

    #[test]
    fn a_long_log_keeps_its_end_and_says_so() {
        let mut buffer = LogBuffer::default();
        buffer.push(0, &vec![b'a'; MAX_LOG_BYTES]);
        assert!(buffer.to_vec().starts_with(b"aaa"));
        buffer.push(buffer.end(), b"end");
        let copy = buffer.to_vec();
        assert_eq!((buffer.start(), copy.len()), (3, MAX_LOG_BYTES));
        assert!(copy.starts_with(TRUNCATED) && copy.ends_with(b"aend"));
    }
}

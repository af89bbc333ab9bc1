//! Bytes in small buffers, each of which is freed when it has been read. Pure.
//!
//! A row group is copied twice on its way into a file. With these it is in memory about once.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::mem;
use std::sync::{Mutex, PoisonError};

use bytes::{Buf, Bytes};
use parquet::errors::{ParquetError, Result};
use parquet::file::reader::{ChunkReader, Length};

const SEGMENT_BYTES: usize = 256 << 10;

#[derive(Default)]
pub(super) struct Segments {
    full: VecDeque<Bytes>,
    last: Vec<u8>,
}

impl Segments {
    /// All that was written since the last call.
    pub(super) fn take(&mut self) -> VecDeque<Bytes> {
        let Self { mut full, last } = mem::take(self);
        full.extend(Some(Bytes::from(last)).filter(|last| !last.is_empty()));
        full
    }
}

impl Write for Segments {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.last.len() == SEGMENT_BYTES {
            self.full.push_back(mem::replace(&mut self.last, Vec::with_capacity(SEGMENT_BYTES)).into());
        }
        self.last.write(bytes.get(..SEGMENT_BYTES - self.last.len()).unwrap_or(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A column chunk for `append_column`, which reads it once from its start.
pub(super) struct ChunkBytes {
    segments: Mutex<VecDeque<Bytes>>,
    length: u64,
}

impl From<Segments> for ChunkBytes {
    fn from(mut segments: Segments) -> Self {
        let segments = segments.take();
        Self { length: segments.iter().map(|bytes| bytes.len() as u64).sum(), segments: Mutex::new(segments) }
    }
}

impl Length for ChunkBytes {
    fn len(&self) -> u64 {
        self.length
    }
}

impl ChunkReader for ChunkBytes {
    type T = SegmentReader;

    fn get_read(&self, start: u64) -> Result<SegmentReader> {
        let segments = mem::take(&mut *self.segments.lock().unwrap_or_else(PoisonError::into_inner));
        if start > 0 || segments.is_empty() { Err(read_again()) } else { Ok(SegmentReader(segments)) }
    }

    fn get_bytes(&self, _: u64, _: usize) -> Result<Bytes> {
        Err(read_again())
    }
}

/// None of its segments is empty.
pub(super) struct SegmentReader(VecDeque<Bytes>);

impl Read for SegmentReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.front_mut().map_or(Ok(0), |first| first.reader().read(buffer))?;
        self.0.pop_front_if(|first| first.is_empty());
        Ok(count)
    }
}

fn read_again() -> ParquetError {
    ParquetError::General("a column chunk can be read only once, from its start".to_owned())
}

//! Rows that a sort or a join holds for long, in chunks of several batches. Pure.
//!
//! The allocator rounds a column of one batch up by half or more, and Arrow's coalescer leaves most of a buffer of strings empty.
//! With huge pages, all of that is resident. And `interleave` visits each of its arrays for each batch that it makes.

use std::collections::HashSet;
use std::mem;
use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, AsArray, GenericByteViewArray, RecordBatch, RecordBatchOptions, UInt32Array, new_null_array,
};
use arrow::buffer::Buffer;
use arrow::compute::{concat_batches, take};
use arrow::datatypes::{ByteViewType, DataType};
use datafusion::common::utils::memory::{RecordBatchMemoryCounter, get_record_batch_memory_size};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::execution::memory_pool::MemoryLimit;
use lake_kernels::gather::interleave;
use lake_kernels::views::deduplicate;

use crate::spill_files::value_bytes;

const CHUNK_BATCHES: usize = 8;
const MAX_CHUNK_BYTES: usize = 16 << 20;
/// The copy that makes a chunk is not reserved, so it takes at most one of so many parts of the memory pool.
const POOL_PARTS: usize = 64;
/// [`ChunkedRows`] knows the chunk of every so many rows.
const STRIDE: usize = 1024;

/// Puts batches together. Their rows keep their order.
pub(crate) struct Chunker {
    max_rows: usize,
    max_bytes: usize,
    pending: Vec<RecordBatch>,
    rows: usize,
    bytes: usize,
}

impl Chunker {
    pub(crate) fn new(context: &TaskContext) -> Self {
        let max_bytes = match context.memory_pool().memory_limit() {
            MemoryLimit::Finite(bytes) => MAX_CHUNK_BYTES.min(bytes / POOL_PARTS),
            MemoryLimit::Infinite | MemoryLimit::Unknown => MAX_CHUNK_BYTES,
        };
        let max_rows = CHUNK_BATCHES * context.session_config().batch_size();
        Self { max_rows, max_bytes, pending: Vec::new(), rows: 0, bytes: 0 }
    }

    /// The chunks that are complete with this batch. If there are any, no rows are left waiting.
    pub(crate) fn push(&mut self, batch: RecordBatch) -> Vec<RecordBatch> {
        let (rows, bytes) = (batch.num_rows(), value_bytes(&batch));
        // The slices of a large batch would be held twice until the last one has come.
        let is_slice = get_record_batch_memory_size(&batch) > CHUNK_BATCHES * bytes;
        if is_slice || 2 * rows > self.max_rows || 2 * bytes > self.max_bytes {
            return self.flush().into_iter().chain([batch]).collect();
        }
        self.pending.push(batch);
        (self.rows, self.bytes) = (self.rows + rows, self.bytes + bytes);
        let has_room_for_another = self.rows + rows <= self.max_rows && self.bytes + bytes <= self.max_bytes;
        if has_room_for_another { Vec::new() } else { self.flush() }
    }

    /// The rows that are waiting.
    pub(crate) fn flush(&mut self) -> Vec<RecordBatch> {
        (self.rows, self.bytes) = (0, 0);
        let batches = mem::take(&mut self.pending);
        // Dictionaries may have too many values together.
        concat(&batches).map_or(batches, |chunk| vec![chunk])
    }
}

fn concat(batches: &[RecordBatch]) -> Option<RecordBatch> {
    let [first, .., last] = batches else { return None };
    let chunk = concat_batches(first.schema_ref(), batches).ok()?;
    let columns = chunk.columns().iter().enumerate().map(|(at, column)| {
        let trimmed = match column.data_type() {
            // Those of a dictionary, or of the other side of a join, would be copied again for each chunk.
            DataType::Utf8View | DataType::BinaryView if share_strings(first.column(at), last.column(at)) => None,
            DataType::Utf8View => deduplicate(column).or_else(|| without_spare_bytes(column.as_string_view())),
            DataType::BinaryView => without_spare_bytes(column.as_binary_view()),
            _ => None,
        };
        trimmed.unwrap_or_else(|| Arc::clone(column))
    });
    let options = RecordBatchOptions::new().with_row_count(Some(chunk.num_rows()));
    RecordBatch::try_new_with_options(chunk.schema(), columns.collect(), &options).ok()
}

fn share_strings(one: &ArrayRef, other: &ArrayRef) -> bool {
    let (one, other) = (one.to_data(), other.to_data());
    // The first buffer has the views.
    let addresses: HashSet<_> = one.buffers().iter().skip(1).map(Buffer::data_ptr).collect();
    other.buffers().iter().skip(1).any(|buffer| addresses.contains(&buffer.data_ptr()))
}

/// `None` when a copy would save little.
fn without_spare_bytes<T: ByteViewType>(strings: &GenericByteViewArray<T>) -> Option<ArrayRef> {
    let mut buffers: Vec<_> =
        strings.data_buffers().iter().map(|buffer| (buffer.data_ptr(), buffer.capacity())).collect();
    buffers.sort_unstable();
    buffers.dedup();
    let held: usize = buffers.iter().map(|(_, capacity)| capacity).sum();
    (held > 0 && held - held / 8 > strings.total_buffer_bytes_used()).then(|| Arc::new(strings.gc()) as ArrayRef)
}

/// Collects chunks, and counts each of their buffers once.
pub(crate) struct HeldChunks {
    chunker: Chunker,
    chunks: Vec<RecordBatch>,
    complete: RecordBatchMemoryCounter,
    /// A counter knows a buffer by its address. Those of waiting batches are freed, and others get them.
    waiting: RecordBatchMemoryCounter,
}

impl HeldChunks {
    pub(crate) fn new(context: &TaskContext) -> Self {
        let (complete, waiting) = (RecordBatchMemoryCounter::new(), RecordBatchMemoryCounter::new());
        Self { chunker: Chunker::new(context), chunks: Vec::new(), complete, waiting }
    }

    pub(crate) fn push(&mut self, batch: RecordBatch) {
        self.waiting.count_batch(&batch);
        let complete = self.chunker.push(batch);
        self.add(complete);
    }

    fn add(&mut self, complete: Vec<RecordBatch>) {
        for chunk in complete {
            self.waiting = RecordBatchMemoryCounter::new();
            self.complete.count_batch(&chunk);
            self.chunks.push(chunk);
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.complete.memory_usage() + self.waiting.memory_usage()
    }

    /// With their bytes.
    pub(crate) fn finish(mut self) -> (Vec<RecordBatch>, usize) {
        let last = self.chunker.flush();
        self.add(last);
        (self.chunks, self.complete.memory_usage())
    }
}

/// At least one chunk, whose rows are numbered through.
#[derive(Debug)]
pub(crate) struct ChunkedRows {
    chunks: Vec<RecordBatch>,
    /// The first row of each chunk, and the count of all rows.
    offsets: Vec<usize>,
    /// The chunk of each [`STRIDE`]th row.
    strides: Vec<usize>,
}

impl ChunkedRows {
    pub(crate) fn new(chunks: Vec<RecordBatch>) -> Self {
        let (mut offsets, mut strides, mut rows) = (vec![0], Vec::new(), 0);
        for (number, chunk) in chunks.iter().enumerate() {
            rows += chunk.num_rows();
            offsets.push(rows);
            strides.resize(rows.div_ceil(STRIDE), number);
        }
        Self { chunks, offsets, strides }
    }

    pub(crate) fn len(&self) -> usize {
        self.offsets.last().copied().unwrap_or(0)
    }

    pub(crate) fn chunks(&self) -> &[RecordBatch] {
        &self.chunks
    }

    /// The rows with these numbers. For NULL, all columns are NULL.
    pub(crate) fn select<'a>(&'a self, numbers: &'a UInt32Array) -> Selection<'a> {
        let positions = match (self.chunks.len(), numbers.null_count()) {
            (1, _) => Vec::new(),
            (_, 0) => numbers.values().iter().map(|row| self.locate(*row as usize)).collect(),
            (last, _) => numbers.iter().map(|row| row.map_or((last, 0), |row| self.locate(row as usize))).collect(),
        };
        Selection { chunks: &self.chunks, numbers, positions }
    }

    fn locate(&self, row: usize) -> (usize, usize) {
        let mut chunk = self.strides.get(row / STRIDE).copied().unwrap_or(0);
        while self.offsets.get(chunk + 1).is_some_and(|end| row >= *end) {
            chunk += 1;
        }
        (chunk, row - self.offsets[chunk])
    }
}

pub(crate) struct Selection<'a> {
    chunks: &'a [RecordBatch],
    numbers: &'a UInt32Array,
    /// Chunk and row, if there are several chunks. The chunk after the last one is a row of NULL.
    positions: Vec<(usize, usize)>,
}

impl Selection<'_> {
    pub(crate) fn column(&self, at: usize) -> Result<ArrayRef> {
        let mut parts: Vec<&dyn Array> = self.chunks.iter().map(|chunk| chunk.column(at).as_ref()).collect();
        if let [only] = parts.as_slice() {
            return Ok(take(*only, self.numbers, None)?);
        }
        let first = parts.first().filter(|_| self.numbers.null_count() > 0);
        let null = first.map(|part| new_null_array(part.data_type(), 1));
        parts.extend(null.as_deref());
        Ok(interleave(&parts, &self.positions)?)
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::{Int64Array, StringViewArray, StringViewBuilder};

    use super::*;

    fn batch(strings: StringViewArray) -> RecordBatch {
        RecordBatch::try_from_iter([("text", Arc::new(strings) as ArrayRef)]).unwrap()
    }

    #[test]
    fn a_chunk_drops_spare_bytes_and_keeps_shared_strings_shared() {
        let roomy = |number: usize| {
            let mut strings = StringViewBuilder::new().with_fixed_block_size(1 << 20);
            (0..8192).for_each(|row| strings.append_value(format!("{number:08}{row:08}")));
            batch(strings.finish())
        };
        // One chunk has fewer bytes of them than they take, and all chunks have more.
        let dimension = StringViewArray::from_iter_values((0..100_000).map(|row| format!("{row:020}"))).gc();
        let joined = take(&dimension, &UInt32Array::from_iter_values(0..8192), None).unwrap();
        let shared = batch(joined.as_string_view().clone());
        for batches in [(0..16).map(roomy).collect(), vec![shared; 16]] {
            let (batches, mut held): (Vec<RecordBatch>, _) = (batches, HeldChunks::new(&TaskContext::default()));
            batches.iter().for_each(|batch| held.push(batch.clone()));
            let ((chunks, bytes), schema) = (held.finish(), batches[0].schema());
            assert!(bytes <= 16 * 8192 * 33, "{bytes}");
            assert_eq!(chunks.len(), 2);
            assert_eq!(concat_batches(&schema, &chunks).unwrap(), concat_batches(&schema, &batches).unwrap());
        }
    }

    #[test]
    fn a_chunk_stores_each_of_few_strings_once() {
        let segment = |row: usize| (!row.is_multiple_of(7)).then(|| format!("customers of segment {}", row % 5));
        let batches: Vec<RecordBatch> = (0..8).map(|_| batch((0..8192).map(segment).collect())).collect();
        let chunk = concat(&batches).unwrap();
        assert_eq!(chunk, concat_batches(&chunk.schema(), &batches).unwrap());
        let buffers = chunk.column(0).as_string_view().data_buffers();
        assert_eq!(buffers.iter().map(Buffer::len).sum::<usize>(), 5 * "customers of segment 0".len());
    }

    #[test]
    fn the_slices_of_a_large_batch_are_counted_once() {
        let numbers: ArrayRef = Arc::new(Int64Array::from(vec![7; 3_000_000]));
        let whole = RecordBatch::try_from_iter([("number", numbers)]).unwrap();
        let mut held = HeldChunks::new(&TaskContext::default());
        (0..300).for_each(|slice| held.push(whole.slice(slice * 10_000, 10_000)));
        assert_eq!((held.bytes(), held.finish().1), (24_000_000, 24_000_000));
    }

    #[test]
    fn rows_are_found_by_their_number_in_chunks_of_any_size() {
        let chunk = |rows: &[i64]| {
            let numbers: ArrayRef = Arc::new(Int64Array::from_iter_values(rows[0]..rows[1]));
            RecordBatch::try_from_iter([("number", numbers)]).unwrap()
        };
        let rows = ChunkedRows::new([0, 0, 3, 1024, 1024, 1025, 4000, 4001].windows(2).map(chunk).collect());
        let numbers: UInt32Array = (0..4001).rev().map(Some).chain([None]).collect();
        let expected: Int64Array = numbers.iter().map(|number| number.map(i64::from)).collect();
        assert_eq!(rows.select(&numbers).column(0).unwrap().as_ref(), &expected as &dyn Array);
    }
}

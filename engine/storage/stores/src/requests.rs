//! Requests for the bytes of files in an object store, many at once. Edge.

use std::ops::Range;
use std::sync::Arc;
use std::thread::available_parallelism;

use bytes::Bytes;
use datafusion::common::runtime::SpawnedTask;
use futures::future::{BoxFuture, try_join_all};
use lake_engine_base::{EngineError, ErrorCode, Result};
use tokio::sync::Semaphore;

/// A file of at most this size is read whole: a second request would take longer than its unused bytes.
pub const MAX_SMALL_FILE_BYTES: u64 = 1 << 20;
/// Requests on their way to one store, on a host with few cores.
const MIN_REQUESTS: usize = 64;
const REQUESTS_PER_CORE: usize = 4;
/// Ranges this close are one request. What lies between them stays in memory with them.
const MAX_GAP_BYTES: u64 = 256 << 10;
/// Ranges are not joined beyond this size, because one connection is slower than several.
const MAX_JOINED_BYTES: u64 = 4 << 20;

/// The limit on the requests that scans have on their way to one store. Clones share it.
#[derive(Debug, Clone)]
pub struct Requests(Arc<Semaphore>);

impl Requests {
    pub(crate) fn new() -> Self {
        let cores = available_parallelism().map_or(1, usize::from);
        Self(Arc::new(Semaphore::new(MIN_REQUESTS.max(cores * REQUESTS_PER_CORE))))
    }

    /// Runs `request` when it is its turn, in a task that ends with the returned future. So a caller that is not polled holds up
    /// neither its answer nor others. `request` must not wait for another turn itself.
    ///
    /// # Errors
    /// Those of `request`.
    pub async fn send<T: Send + 'static>(self, request: BoxFuture<'static, Result<T>>) -> Result<T> {
        let task = SpawnedTask::spawn(async move {
            // The semaphore is never closed.
            let _turn = self.0.acquire().await;
            request.await
        });
        task.join_unwind().await.map_err(|error| EngineError::internal(format!("a request was lost: {error}")))?
    }

    /// The bytes of each of the ranges of one file, of which `get` requests one.
    ///
    /// # Errors
    /// Those of `get`; as [`slice_of`].
    pub async fn ranges(
        &self,
        ranges: &[Range<u64>],
        get: &(dyn Fn(Range<u64>) -> BoxFuture<'static, Result<Bytes>> + Sync),
    ) -> Result<Vec<Bytes>> {
        let spans = coalesce_ranges(ranges);
        let requests: Vec<_> = spans.iter().map(|span| self.clone().send(get(span.clone()))).collect();
        let answers = try_join_all(requests).await?;
        let cut = |range: &Range<u64>| {
            let index = spans.partition_point(|span| span.start <= range.start).saturating_sub(1);
            match spans.get(index).zip(answers.get(index)).filter(|_| !range.is_empty()) {
                Some((span, bytes)) => slice_of(bytes, span.start, range),
                None => Ok(Bytes::new()),
            }
        };
        ranges.iter().map(cut).collect()
    }
}

/// A range of a file, out of its `bytes` from `start` on.
///
/// # Errors
/// `unavailable` when they do not hold it, as a store answers a read beyond the end of a file.
pub fn slice_of(bytes: &Bytes, start: u64, range: &Range<u64>) -> Result<Bytes> {
    let within = |position: u64| usize::try_from(position.checked_sub(start)?).ok();
    match within(range.start).zip(within(range.end)) {
        Some((from, to)) if from <= to && to <= bytes.len() => Ok(bytes.slice(from..to)),
        _ => Err(EngineError::unavailable(
            ErrorCode::Store,
            format!("the answer of the store lacks the bytes {range:?}"),
        )),
    }
}

/// Ascending ranges that do not overlap. Each of `ranges` that is not empty lies within one of them.
fn coalesce_ranges(ranges: &[Range<u64>]) -> Vec<Range<u64>> {
    let mut sorted: Vec<Range<u64>> = ranges.iter().filter(|range| !range.is_empty()).cloned().collect();
    sorted.sort_unstable_by_key(|range| range.start);
    let mut spans: Vec<Range<u64>> = Vec::new();
    for range in sorted {
        let belongs_to = |span: &Range<u64>| {
            range.start < span.end
                || (range.start - span.end <= MAX_GAP_BYTES && range.end - span.start <= MAX_JOINED_BYTES)
        };
        match spans.last_mut() {
            Some(span) if belongs_to(span) => span.end = span.end.max(range.end),
            _ => spans.push(range),
        }
    }
    spans
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn near_ranges_are_joined_while_the_request_stays_small() {
        let mib = 1 << 20;
        let ranges = [20..30, 0..10, 7..7, mib..4 * mib, 4 * mib..6 * mib, 5 * mib..9 * mib];
        assert_eq!(coalesce_ranges(&ranges), [0..30, mib..4 * mib, 4 * mib..9 * mib]);
    }

    #[tokio::test]
    async fn each_range_gets_its_own_bytes_and_a_short_answer_is_an_error() {
        let file: Bytes = (0..=250_u8).cycle().take(1 << 20).collect();
        let get = |range: Range<u64>| {
            let end = range.end.min(file.len() as u64);
            futures::future::ready(slice_of(&file, 0, &(range.start..end))).boxed()
        };
        let ranges = [900_000..900_010, 5..300, 0..10, 400_000..400_000];
        let expected = [file.slice(900_000..900_010), file.slice(5..300), file.slice(0..10), Bytes::new()];
        assert_eq!(Requests::new().ranges(&ranges, &get).await.unwrap(), expected);
        assert!(Requests::new().ranges(&[0..1, 1_000_000..2_000_000], &get).await.is_err());
    }
}

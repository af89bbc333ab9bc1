//! What happens at which part of the limit, and which query is killed. Pure: all figures are bytes.

/// A smaller setting only makes the pool smaller: no query runs in a few megabytes.
const MIN_LIMIT_BYTES: usize = 256 << 20;
/// A huge page is resident as a whole once a byte of it is used, which small limits cannot afford.
pub(super) const MIN_BYTES_FOR_HUGE_PAGES: usize = 1 << 30;
pub(super) const BYTES_PER_PARTITION: usize = 64 << 20;

/// Leaves a host or container room for the program's code, and for what a query takes before it can be stopped.
pub(super) fn effective_limit(asked: usize, host: usize) -> usize {
    let spare = (host / 5).min(1 << 30).max(host / 16);
    asked.max(MIN_LIMIT_BYTES).min(host - spare)
}

/// What operators may reserve. The rest is for decoders, batches between operators, plans and the allocator.
pub(super) const fn pool(limit: usize) -> usize {
    limit / 5 * 3
}

/// Above it, freed pages go back to the system and caches shrink.
pub(super) const fn reclaim_mark(limit: usize) -> usize {
    limit / 4 * 3
}

/// Above it, operators spill.
pub(super) const fn spill_mark(limit: usize) -> usize {
    limit / 16 * 13
}

/// What must be free beside an operator that holds so much: a table doubles before it reports that.
pub(super) fn headroom(limit: usize, held: usize) -> usize {
    held.min(limit / 8)
}

/// Less than this is not worth a measurement or a spill.
pub(super) const fn step(limit: usize) -> usize {
    limit / 64
}

/// What each of so many running queries is sure of. Together they are sure of at most half of the limit.
pub(super) fn minimum(limit: usize, queries: usize) -> usize {
    limit / queries.saturating_mul(2).max(16)
}

/// The queries of a process at one moment.
pub(super) struct Load {
    /// Of each one that was not killed.
    pub(super) sizes: Vec<usize>,
    /// A killed one may still hold its memory.
    pub(super) is_freeing: bool,
}

/// Above it, a query or a child must end. While the last victim frees its memory, the excess may be all its own.
pub(super) const fn tolerated(limit: usize, is_freeing: bool) -> usize {
    if is_freeing { limit + limit / 8 } else { limit }
}

/// The place in `load.sizes` of the query that must end.
pub(super) fn victim(limit: usize, used: usize, load: &Load) -> Option<usize> {
    let spared = if load.is_freeing { limit / 4 } else { minimum(limit, load.sizes.len()) };
    let (place, largest) = load.sizes.iter().enumerate().max_by_key(|(_, bytes)| **bytes)?;
    (used > tolerated(limit, load.is_freeing) && *largest > spared).then_some(place)
}

//! The limit on the resident memory of this process
//! ([design](../../../docs/design/query-operators.md#the-memory-limit)). Edge: one limit for the process; `policy` decides.
//!
//! ```text
//! resident ─► limit ─► purge ─► caches shrink ─► operators spill ─► the largest account is killed
//! ```
//!
//! Only programs call [`set_limit`]. Without it, as in tests that share a process, memory pools alone bound queries.

mod account;
mod children;
mod limit;
mod policy;
mod query_pool;
mod quota;
mod resident;
#[cfg(test)]
mod tests;

use std::sync::{Arc, LazyLock, OnceLock};

use datafusion::error::{DataFusionError, Result};
use lake_proto::{heap, host, quantity};

pub use self::account::{Account, charge};
pub(crate) use self::account::{discharge, unaccounted};
pub use self::children::LimitedChild;
pub(crate) use self::limit::{Cache, Limit};
pub use self::query_pool::QueryPool;
pub use self::quota::Quota;
pub use self::resident::ChildMemory;
use crate::EngineError;

static LIMIT: OnceLock<Arc<Limit>> = OnceLock::new();
/// Of the host, or of the control group if that has less.
static HOST_BYTES: LazyLock<usize> =
    LazyLock::new(|| host::memory_bytes().and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(usize::MAX));

/// The memory of this process. All zeros without a limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Usage {
    /// The limit in force.
    pub limit_bytes: usize,
    /// Resident memory that counts against it.
    pub used_bytes: usize,
    /// Queries and tasks that were ended to hold it.
    pub kills: u64,
}

/// Limits what this process takes from now on to `bytes`, or to what its host or container can give if that is less. Only the
/// first call counts.
///
/// # Errors
/// `unavailable` when the host gives no thread.
pub fn set_limit(bytes: usize) -> crate::Result<()> {
    // Without /proc nothing can be measured.
    let Some(resident) = resident::Resident::open() else { return Ok(()) };
    let bytes = policy::effective_limit(bytes, *HOST_BYTES);
    let limit =
        Limit::new(bytes, Box::new(move || resident.bytes() + resident::children_bytes()), Box::new(heap::purge));
    if LIMIT.set(limit.clone()).is_err() {
        return Ok(());
    }
    if bytes < policy::MIN_BYTES_FOR_HUGE_PAGES {
        host::refuse_huge_pages();
    }
    account::follow_tasks();
    let started = std::thread::Builder::new().name("memory".to_owned()).spawn(move || limit.monitor());
    started.map(drop).map_err(|error| EngineError::unavailable("threads", format!("cannot watch memory: {error}")))
}

/// A point at which the query on this thread can end. Cheap enough for every batch.
///
/// # Errors
/// `ResourcesExhausted` when the query was killed.
pub fn check() -> Result<()> {
    account::check()
}

/// To be called before `bytes` are allocated at once. `what` is the subject of the message: "the result of repeat".
///
/// # Errors
/// `ResourcesExhausted` when they do not fit; as [`check`].
pub fn ensure_room(bytes: usize, what: &str) -> Result<()> {
    check()?;
    let available = match limit() {
        Some(limit) if bytes <= policy::step(limit.bytes) => return Ok(()),
        Some(limit) => account::promise(&limit, bytes),
        None => *HOST_BYTES,
    };
    if bytes <= available {
        return Ok(());
    }
    Err(exhausted(&format!("{what} needs {} of memory, with {} available", size(bytes), size(available))))
}

/// Whether an operator that could spill may keep `bytes` more.
pub fn has_room(bytes: usize) -> bool {
    limit().is_none_or(|limit| limit.has_room(bytes))
}

/// The size of a memory pool for which `bytes` were asked: no more than operators may reserve under the limit.
pub fn pool_bytes(bytes: usize) -> usize {
    limit().map_or(bytes, |limit| bytes.min(policy::pool(limit.bytes)))
}

/// The size of a cache that cannot shrink, for which `bytes` were asked.
pub fn cache_bytes(bytes: usize) -> usize {
    limit().map_or(bytes, |limit| bytes.min(limit.bytes / 16))
}

/// How many partitions of a plan may run in this process at once. Each has buffers that no pool counts.
pub(crate) fn partitions(cores: usize) -> usize {
    limit().map_or(cores, |limit| cores.min(limit.bytes / policy::BYTES_PER_PARTITION))
}

/// The current figures.
pub fn usage() -> Usage {
    limit().map(|limit| limit.usage()).unwrap_or_default()
}

pub(crate) fn limit() -> Option<Arc<Limit>> {
    account::limit().or_else(|| LIMIT.get().cloned())
}

fn exhausted(problem: &str) -> DataFusionError {
    DataFusionError::ResourcesExhausted(format!(
        "{problem}; let it work on fewer rows or smaller values, or raise --memory of the worker or gateway, or --driver-memory"
    ))
}

fn size(bytes: usize) -> String {
    quantity::bytes(u64::try_from(bytes).unwrap_or(u64::MAX))
}

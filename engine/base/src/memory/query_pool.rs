//! The memory that one query is sure of, whatever others have reserved. Edge: finds the account of its thread.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryLimit, MemoryPool, MemoryReservation};

use super::{account, policy};

/// Each partition of a sort reserves this for a merge, however few rows it has, and allocates it only after a spill.
const MERGE_HEADROOM_BYTES: usize = 10 << 20;

/// One query's access to a shared pool. Its first bytes are granted even when that pool is full: they come out of the memory
/// beside the pool, and larger queries spill or end for them.
#[derive(Debug)]
pub struct QueryPool {
    whole: Arc<dyn MemoryPool>,
    minimum: usize,
    /// Without the headroom of sorts.
    reserved: Arc<AtomicUsize>,
}

impl QueryPool {
    /// For the query on this thread.
    pub fn over(whole: Arc<dyn MemoryPool>) -> Arc<dyn MemoryPool> {
        let minimum = match whole.memory_limit() {
            MemoryLimit::Finite(bytes) => policy::minimum(bytes, 1),
            MemoryLimit::Infinite | MemoryLimit::Unknown => 0,
        };
        let reserved = account::current().map(|balance| balance.reserved.clone()).unwrap_or_default();
        Arc::new(Self { whole, minimum, reserved })
    }

    pub(crate) fn whole(&self) -> &dyn MemoryPool {
        self.whole.as_ref()
    }

    fn is_guaranteed(&self, reservation: &MemoryReservation, additional: usize) -> bool {
        let wanted = self.reserved.load(Relaxed).saturating_add(counted(reservation, additional));
        wanted <= self.minimum
            && reservation.size().saturating_add(additional) <= self.minimum.max(MERGE_HEADROOM_BYTES)
    }
}

impl fmt::Display for QueryPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.whole)
    }
}

impl MemoryPool for QueryPool {
    fn name(&self) -> &str {
        self.whole.name()
    }

    fn register(&self, consumer: &MemoryConsumer) {
        self.whole.register(consumer);
    }

    fn unregister(&self, consumer: &MemoryConsumer) {
        self.whole.unregister(consumer);
    }

    fn grow(&self, reservation: &MemoryReservation, additional: usize) {
        self.whole.grow(reservation, additional);
        self.reserved.fetch_add(counted(reservation, additional), Relaxed);
    }

    fn shrink(&self, reservation: &MemoryReservation, shrink: usize) {
        self.whole.shrink(reservation, shrink);
        self.reserved.fetch_sub(counted(reservation, shrink), Relaxed);
    }

    fn try_grow(&self, reservation: &MemoryReservation, additional: usize) -> Result<()> {
        if self.is_guaranteed(reservation, additional) {
            self.whole.grow(reservation, additional);
        } else {
            self.whole.try_grow(reservation, additional)?;
        }
        self.reserved.fetch_add(counted(reservation, additional), Relaxed);
        Ok(())
    }

    fn reserved(&self) -> usize {
        self.whole.reserved()
    }

    fn memory_limit(&self) -> MemoryLimit {
        self.whole.memory_limit()
    }
}

fn counted(reservation: &MemoryReservation, bytes: usize) -> usize {
    if reservation.consumer().name().starts_with("ExternalSorterMerge") { 0 } else { bytes }
}

//! The part of a process's memory that one query may have. Pure.

use std::fmt;
use std::sync::Arc;

use datafusion::error::Result;
use datafusion::execution::memory_pool::{FairSpillPool, MemoryConsumer, MemoryLimit, MemoryPool, MemoryReservation};

/// Memory of a query. It must fit into the query's part and into what all queries have.
#[derive(Debug)]
pub struct Share {
    part: FairSpillPool,
    whole: Arc<dyn MemoryPool>,
}

impl Share {
    pub fn new(bytes: usize, whole: Arc<dyn MemoryPool>) -> Self {
        Self { part: FairSpillPool::new(bytes), whole }
    }

    /// The pool of all queries.
    pub fn whole(&self) -> &dyn MemoryPool {
        self.whole.as_ref()
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.part, self.whole)
    }
}

impl MemoryPool for Share {
    fn name(&self) -> &str {
        "share"
    }

    fn register(&self, consumer: &MemoryConsumer) {
        self.part.register(consumer);
        self.whole.register(consumer);
    }

    fn unregister(&self, consumer: &MemoryConsumer) {
        self.part.unregister(consumer);
        self.whole.unregister(consumer);
    }

    fn grow(&self, reservation: &MemoryReservation, additional: usize) {
        self.part.grow(reservation, additional);
        self.whole.grow(reservation, additional);
    }

    fn shrink(&self, reservation: &MemoryReservation, shrink: usize) {
        self.part.shrink(reservation, shrink);
        self.whole.shrink(reservation, shrink);
    }

    fn try_grow(&self, reservation: &MemoryReservation, additional: usize) -> Result<()> {
        self.part.try_grow(reservation, additional)?;
        self.whole.try_grow(reservation, additional).inspect_err(|_| self.part.shrink(reservation, additional))
    }

    fn reserved(&self) -> usize {
        self.part.reserved()
    }

    fn memory_limit(&self) -> MemoryLimit {
        self.part.memory_limit()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_gets_no_more_than_its_part_and_what_others_leave() {
        let whole: Arc<dyn MemoryPool> = Arc::new(FairSpillPool::new(100));
        let query = || -> Arc<dyn MemoryPool> { Arc::new(Share::new(60, whole.clone())) };
        let (first, second) = (query(), query());
        let one = MemoryConsumer::new("one").register(&first);
        let other = MemoryConsumer::new("other").register(&second);
        assert!(one.try_grow(61).is_err());
        one.try_grow(60).unwrap();
        assert!(other.try_grow(41).is_err());
        other.try_grow(40).unwrap();
        assert_eq!((first.reserved(), second.reserved(), whole.reserved()), (60, 40, 100));
        drop(one);
        other.try_grow(20).unwrap();
        assert_eq!((first.reserved(), whole.reserved()), (0, 60));
    }
}

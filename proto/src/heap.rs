//! Makes the allocator return freed memory to the system. Edge.
//!
//! Each thread owns some of mimalloc's pages. What other threads free in them stays resident until the owner purges.

use std::cell::Cell;
use std::hint::black_box;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

static PURGES: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// The last of [`PURGES`] that this thread took part in.
    static JOINED: Cell<u64> = const { Cell::new(0) };
}

/// Returns the free pages that this thread owns, or none does. Other threads follow at their next [`join_purge`].
pub fn purge() {
    PURGES.fetch_add(1, Relaxed);
    join_purge();
}

/// Returns the free pages of this thread, if there was a [`purge`] since it last did.
pub fn join_purge() {
    let purges = PURGES.load(Relaxed);
    if JOINED.replace(purges) == purges {
        return;
    }
    // mimalloc has no safe call for this, but does it before it lets an allocation fail.
    let mut impossible: Vec<u8> = Vec::new();
    let _ = impossible.try_reserve_exact(black_box(usize::MAX / 4));
    black_box(&impossible);
}

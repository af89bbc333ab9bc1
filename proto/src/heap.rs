//! Makes the allocator return freed memory to the system. Edge.
//!
//! Each thread owns some of mimalloc's pages. What other threads free in them stays resident until the owner purges.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use mimalloc::sys::{mi_option_arena_purge_min_size, mi_option_arena_purge_mult};

static PURGES: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// The last of [`PURGES`] that this thread took part in.
    static JOINED: Cell<u64> = const { Cell::new(0) };
}

/// By default mimalloc returns only whole huge pages, each of which one live buffer keeps resident, and waits four times its
/// [delay](crate::program::PURGE_DELAY).
pub fn configure() {
    const MIN_PURGE_KIB: std::ffi::c_long = 64;
    mimalloc::option_set(mi_option_arena_purge_min_size, MIN_PURGE_KIB);
    mimalloc::option_set(mi_option_arena_purge_mult, 1);
}

/// Returns the free pages that this thread owns, or none does. Other threads follow at their next [`join_purge`].
pub fn purge() {
    PURGES.fetch_add(1, Relaxed);
    join_purge();
}

/// Returns the free pages of this thread, if there was a [`purge`] since it last did.
pub fn join_purge() {
    let purges = PURGES.load(Relaxed);
    if JOINED.replace(purges) != purges {
        mimalloc::collect(true);
    }
}

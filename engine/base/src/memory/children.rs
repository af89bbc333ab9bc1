//! Child processes that the limit may end, as it ends queries. Edge: locks and the clock.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::resident::ChildMemory;

const MEASURE_INTERVAL: Duration = Duration::from_millis(50);
/// A child is also idle between two batches of a task, and would start again at once.
const MIN_IDLE: Duration = Duration::from_secs(2);

/// Those that were not ended, by their pids.
static CHILDREN: Mutex<BTreeMap<u32, Child>> = Mutex::new(BTreeMap::new());

struct Child {
    memory: ChildMemory,
    measured_at: Instant,
    idle_since: Option<Instant>,
    kill: fn(u32),
}

/// A child whose memory counts against the limit. Drop this before the child is waited for, which frees its pid.
#[derive(Debug)]
pub struct LimitedChild(u32);

impl LimitedChild {
    /// `kill` gets the pid, and must not block.
    pub fn new(pid: u32, kill: fn(u32)) -> Self {
        let child = Child { memory: ChildMemory::new(pid), measured_at: Instant::now(), idle_since: None, kill };
        CHILDREN.lock().insert(pid, child);
        Self(pid)
    }

    /// It waits for work from now on.
    pub fn mark_idle(&self) {
        CHILDREN.lock().entry(self.0).and_modify(|child| child.idle_since = Some(Instant::now()));
    }

    /// It works again. Returns false when the limit has ended it.
    pub fn claim(&self) -> bool {
        CHILDREN.lock().get_mut(&self.0).map(|child| child.idle_since = None).is_some()
    }
}

impl Drop for LimitedChild {
    fn drop(&mut self) {
        CHILDREN.lock().remove(&self.0);
    }
}

pub(super) fn measure() {
    for child in CHILDREN.lock().values_mut().filter(|child| child.measured_at.elapsed() > MEASURE_INTERVAL) {
        child.memory.measure();
        child.measured_at = Instant::now();
    }
}

/// Ends the largest child that no task uses. False without one.
pub(super) fn end_unused() -> bool {
    end_largest(|child| child.idle_since.is_some_and(|since| since.elapsed() > MIN_IDLE))
}

/// Ends the largest child, if it has more than so many bytes.
pub(super) fn end_larger_than(bytes: usize) -> bool {
    end_largest(|child| child.memory.bytes > bytes)
}

fn end_largest(may_end: impl Fn(&Child) -> bool) -> bool {
    let mut children = CHILDREN.lock();
    let largest = children.iter().filter(|(_, child)| may_end(child)).max_by_key(|(_, child)| child.memory.bytes);
    let pid = largest.map(|(pid, _)| *pid);
    pid.and_then(|pid| children.remove_entry(&pid)).map(|(pid, child)| (child.kill)(pid)).is_some()
}

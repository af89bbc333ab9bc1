//! Carries the keys of a hash join to the scans below it, within one process. Pure.

use std::sync::{Arc, Weak};

use lake_kernels::key_set::KeySet;
use parking_lot::Mutex;

/// A scan that takes this by `ExecutionPlan::with_new_state` may leave out the rows whose value is not among the keys.
#[derive(Debug, Clone)]
pub struct KeyFilter {
    /// A position in the output of the scan.
    pub column: usize,
    /// Filled in before the join first asks for rows.
    pub keys: SharedKeys,
}

/// The keys of one column of a join, while it has a table of all of them.
pub type SharedKeys = Arc<Mutex<Weak<KeySet>>>;

//! The outputs of one query that were handed over, and who has them now. Pure but for the lock.

use std::collections::BTreeMap;

use lake_proto::v1::{Holder, MovedOutput};
use parking_lot::Mutex;

/// By attempt.
#[derive(Debug, Default)]
pub(crate) struct Moves(Mutex<BTreeMap<u64, Holder>>);

impl Moves {
    /// A later move of an output replaces an earlier one.
    pub(crate) fn extend(&self, outputs: Vec<MovedOutput>) {
        self.0.lock().extend(outputs.into_iter().filter_map(|output| Some((output.attempt, output.holder?))));
    }

    /// Who has the output that a plan expects on `planned`.
    pub(crate) fn holder(&self, attempt: u64, planned: &Holder) -> Holder {
        self.0.lock().get(&attempt).unwrap_or(planned).clone()
    }

    /// The holder has failed, so the next attempt goes by its plan. A new leader may know another copy of these outputs.
    pub(crate) fn forget(&self, failed: &Holder) {
        self.0.lock().retain(|_, holder| *holder != *failed);
    }
}

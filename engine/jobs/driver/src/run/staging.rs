//! What a run keeps of its staged steps. Edge.
//!
//! The masters hear of a staged commit only at the publication: a step on record counts as done for every later driver.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_engine_base::read_set::ReadSet;
use lake_engine_base::{EngineError, Result};
use lake_macros::async_impl;
use lake_proto::ErrorClass;
use lake_proto::v1::StepRecord;
use parking_lot::Mutex;

use crate::run::Commits;

/// What the steps have staged, besides the entries in their stores.
pub(crate) struct Staging {
    masters: Arc<dyn Commits>,
    /// The digest of what each step has read, by its table.
    pub(crate) permits: Mutex<BTreeMap<String, String>>,
    /// What tells the commits of each step from those of any other attempt, by its position.
    pub(crate) commit_ids: Mutex<BTreeMap<usize, String>>,
}

impl Staging {
    pub(crate) fn new(masters: Arc<dyn Commits>) -> Self {
        Self { masters, permits: Mutex::default(), commit_ids: Mutex::default() }
    }

    /// What the masters have to permit before the publication.
    pub(crate) fn permits(&self) -> BTreeMap<String, String> {
        self.permits.lock().clone()
    }

    /// The error of a step, with what it means for the run.
    pub(crate) fn explain(&self, mut error: EngineError) -> EngineError {
        if error.class() != ErrorClass::Cancelled && !self.commit_ids.lock().is_empty() {
            error.0.message.push_str("\nno table was published; --continue goes on with the steps that are staged");
        }
        error
    }
}

#[async_impl]
impl Commits for Staging {
    async fn permit(&self, table: &str, inputs: &str) -> Result<u64> {
        self.permits.lock().insert(table.to_owned(), inputs.to_owned());
        Ok(0)
    }

    fn check(&self) -> Result<()> {
        self.masters.check()
    }

    async fn record(&self, _step: StepRecord) -> Result<()> {
        Ok(())
    }

    fn read_set(&self, table: &str) -> ReadSet {
        self.masters.read_set(table)
    }

    fn keeps_records(&self) -> bool {
        self.masters.keeps_records()
    }

    /// A first copy lacks the run's transaction, by which a later driver finds out whether it was published.
    fn is_unsettled(&self, table: &str) -> bool {
        self.masters.is_unsettled(table) || self.permits.lock().contains_key(table)
    }

    fn has_read(&self, table: &str, inputs: &str) -> bool {
        self.masters.has_read(table, inputs)
    }
}

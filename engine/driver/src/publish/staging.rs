//! The steps of a run while their commits are staged. Edge.
//!
//! The masters hear of a staged commit only at the publication: a step on record counts as done for every later driver.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_engine_base::read_set::ReadSet;
use lake_engine_base::{EngineError, Result};
use lake_macros::async_impl;
use lake_proto::v1::StepRecord;
use lake_proto::{ErrorClass, StepState};
use parking_lot::Mutex;

use super::saved_steps::{self, StagedStep};
use crate::report::StepEvent;
use crate::run::{Commits, Run};
use crate::step;

/// What the steps have staged, besides the entries in their stores.
pub(crate) struct Staging {
    masters: Arc<dyn Commits>,
    /// The digest of what each step has read, by its table.
    permits: Mutex<BTreeMap<String, String>>,
    /// What tells the commits of each step from those of any other attempt, by its position.
    commit_ids: Mutex<BTreeMap<usize, String>>,
}

impl Staging {
    pub(super) fn new(masters: Arc<dyn Commits>) -> Self {
        Self { masters, permits: Mutex::default(), commit_ids: Mutex::default() }
    }

    /// What the masters have to permit before the publication.
    pub(super) fn permits(&self) -> BTreeMap<String, String> {
        self.permits.lock().clone()
    }

    /// Runs the step at `index`, or takes over what it has staged before.
    ///
    /// # Errors
    /// As [`step::execute`].
    pub(crate) async fn execute_step(&self, run: &Run, index: usize) -> Result<StepRecord> {
        let Some(table) = run.pipeline.tables.get(index) else { return Box::pin(step::execute(run, index)).await };
        let (name, key) = (table.name.to_string(), saved_steps::key(run, index, &self.commit_ids.lock()));
        if let Some(key) = &key
            && let Some(StagedStep { record, inputs, commit_id }) =
                Box::pin(saved_steps::restore(run, table, key)).await?
        {
            run.report(
                index,
                StepEvent::Noted { text: "its rows were staged before: it does not run again", is_warning: false },
            );
            self.permits.lock().insert(name, inputs);
            self.commit_ids.lock().insert(index, commit_id);
            return Ok(record);
        }
        let record = Box::pin(step::execute(run, index)).await?;
        if record.outcome == StepState::Committed.name() && !run.pipeline.trigger.keeps_running() {
            let (inputs, commit_id) = (self.permits.lock().get(&name).cloned(), saved_steps::commit_id(run, table)?);
            self.commit_ids.lock().insert(index, commit_id.clone());
            let step = StagedStep { record: record.clone(), inputs: inputs.unwrap_or_default(), commit_id };
            Box::pin(saved_steps::save(run, table, key, step)).await?;
        }
        Ok(record)
    }

    /// The error of a step, with what it means for the run.
    pub(super) fn explain(&self, mut error: EngineError) -> EngineError {
        if error.class() != ErrorClass::Cancelled && !self.commit_ids.lock().is_empty() {
            error.0.message.push_str("\nno table was published; --continue goes on with the steps that are staged");
        }
        error
    }

    /// After the publication nothing is left to go on with.
    pub(super) fn remove_saved_steps(&self, run: &Run) {
        for table in self.commit_ids.lock().keys().filter_map(|index| run.pipeline.tables.get(*index)) {
            saved_steps::remove(run, table);
        }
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

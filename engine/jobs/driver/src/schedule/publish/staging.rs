//! Runs the steps of a run while their commits are staged. Edge.

use lake_engine_base::Result;
use lake_proto::StepState;
use lake_proto::v1::StepRecord;

use super::saved_steps::{self, StagedStep};
use crate::report::event::StepEvent;
use crate::run::Run;
use crate::run::staging::Staging;
use crate::step::attempts;

impl Staging {
    /// Runs the step at `index`, or takes over what it has staged before.
    ///
    /// # Errors
    /// As [`attempts::execute`].
    pub(crate) async fn execute_step(&self, run: &Run, index: usize) -> Result<StepRecord> {
        let Some(table) = run.pipeline.tables.get(index) else { return Box::pin(attempts::execute(run, index)).await };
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
        let record = Box::pin(attempts::execute(run, index)).await?;
        if record.outcome == StepState::Committed.name() && !run.pipeline.trigger.keeps_running() {
            let (inputs, commit_id) = (self.permits.lock().get(&name).cloned(), saved_steps::commit_id(run, table)?);
            self.commit_ids.lock().insert(index, commit_id.clone());
            let step = StagedStep { record: record.clone(), inputs: inputs.unwrap_or_default(), commit_id };
            Box::pin(saved_steps::save(run, table, key, step)).await?;
        }
        Ok(record)
    }

    /// After the publication nothing is left to go on with.
    pub(super) fn remove_saved_steps(&self, run: &Run) {
        for table in self.commit_ids.lock().keys().filter_map(|index| run.pipeline.tables.get(*index)) {
            saved_steps::remove(run, table);
        }
    }
}

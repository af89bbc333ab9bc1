//! Which step next: every step starts when the steps it reads have ended, independent ones at once. Edge.

use std::sync::Arc;

use lake_engine_base::{EngineError, Result, author, cancellation};
use lake_proto::StepState;
use lake_proto::v1::StepRecord;
use tokio::task::JoinSet;
use tracing::Instrument;

use super::connection_limits::ConnectionLimits;
use crate::report::event::StepEvent;
use crate::report::spans;
use crate::run::Run;
use crate::step::{attempts, unchanged};

impl Run {
    /// Checks stores and plans, and returns the steps that need not run: `recorded` ones, and those with nothing to do.
    ///
    /// # Errors
    /// The first mistake in any step.
    pub(crate) async fn begin(self: &Arc<Self>, recorded: &[StepRecord]) -> Result<Vec<StepRecord>> {
        let unchanged = Box::pin(unchanged::steps(self, recorded)).await;
        if !self.is_further {
            self.preflight(&unchanged).await?;
        }
        let mut done = Vec::new();
        for (index, table) in self.pipeline.steps().enumerate() {
            let name = table.name.to_string();
            if let Some(earlier) = recorded.iter().find(|step| step.table == name) {
                self.report(index, StepEvent::Recorded(earlier));
                done.push(earlier.clone());
            } else if let Some(step) = unchanged.get(&index) {
                self.commits.record(step.clone()).await?;
                self.report(index, StepEvent::Ended(step));
                done.push(step.clone());
            }
        }
        Ok(done)
    }

    /// Runs the `selected` steps that are not `done`, and returns all that are done then.
    ///
    /// # Errors
    /// The first failure, when the steps that were under way have ended.
    pub(crate) async fn schedule(
        self: &Arc<Self>,
        selected: &[usize],
        mut done: Vec<StepRecord>,
    ) -> Result<Vec<StepRecord>> {
        let (mut waits, mut left) = (self.pipeline.dependencies(), selected.to_vec());
        for index in done.iter().filter_map(|step| self.index_of(step)) {
            mark_ended(&mut waits, index);
            left.retain(|other| *other != index);
        }
        let mut running: JoinSet<(usize, Result<StepRecord>)> = JoinSet::new();
        let limits = Arc::new(ConnectionLimits::new(&self.pipeline));
        let mut failure: Option<EngineError> = None;
        loop {
            for index in left.extract_if(.., |index| failure.is_none() && waits.get(*index).is_some_and(Vec::is_empty))
            {
                let step = cancellation::inherit(self.clone().execute_step(index, limits.clone()));
                running.spawn(
                    author::scope(author::current(), Box::pin(step)).instrument(spans::step(&self.pipeline, index)),
                );
            }
            let Some(joined) = running.join_next().await else { break };
            let (index, outcome) =
                joined.map_err(|error| EngineError::internal(format!("a step panicked: {error}")))?;
            let outcome = match outcome {
                Ok(step) => self.commits.record(step.clone()).await.map(|()| step),
                Err(error) => Err(error),
            };
            match outcome {
                Ok(step) => {
                    let is_staged = self.staging.is_some() && step.outcome == StepState::Committed.name();
                    self.report(index, if is_staged { StepEvent::Staged(&step) } else { StepEvent::Ended(&step) });
                    done.push(step);
                    mark_ended(&mut waits, index);
                }
                Err(error) => {
                    self.report(index, StepEvent::Failed(&error));
                    let table = self.pipeline.step(index);
                    let kind = if self.pipeline.export(index).is_some() { "step" } else { "table" };
                    let place = table.map(|table| format!("{kind} {} ({})", table.name, table.origin));
                    failure.get_or_insert(error.within(place.unwrap_or_default()));
                }
            }
        }
        failure.map_or(Ok(done), Err)
    }

    /// A step that waits for its limit has started: the failure of another one does not keep it from its table.
    async fn execute_step(self: Arc<Self>, index: usize, limits: Arc<ConnectionLimits>) -> (usize, Result<StepRecord>) {
        let _permits = limits.acquire(&self.pipeline, index).await;
        let outcome = match &self.staging {
            Some(staging) => Box::pin(staging.execute_step(&self, index)).await,
            None => Box::pin(attempts::execute(&self, index)).await,
        };
        spans::ended(&outcome, |record| Some(record.version));
        (index, outcome)
    }
}

fn mark_ended(waits: &mut [Vec<usize>], ended: usize) {
    for wait in waits {
        wait.retain(|index| *index != ended);
    }
}

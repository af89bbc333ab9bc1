//! A run from its start to its end, within its timeout. Edge.

use std::sync::Arc;
use std::time::{Duration, Instant};

use lake_engine_base::{EngineError, ErrorCode, Result, cancellation};
use lake_job::Publish;
use lake_proto::ErrorClass;
use lake_proto::v1::StepRecord;
use tokio_util::sync::CancellationToken;

use super::{acknowledge, publish};
use crate::report::lineage::UnderWay;
use crate::run::Run;

impl Run {
    /// Runs every step that is not in `recorded`; each result is recorded before steps that read it start.
    /// After a failure no further step starts; those that run are finished.
    ///
    /// # Errors
    /// The first failure.
    pub(crate) async fn execute(self, recorded: Vec<StepRecord>) -> Result<Vec<StepRecord>> {
        let timeout = self.pipeline.timeout_ms;
        let name = self.pipeline.name.clone();
        let steps = self.execute_steps(recorded);
        let Some(limit) = timeout.map(Duration::from_millis) else { return steps.await };
        let began = Instant::now();
        let is_late = move || began.elapsed() >= limit;
        match tokio::time::timeout(limit, cancellation::scope(is_late, steps)).await {
            Ok(Err(error)) if error.class() == ErrorClass::Cancelled && is_late() => {}
            Ok(outcome) => return outcome,
            Err(_) => {}
        }
        let message = format!("job '{name}' did not end within its timeout of {} s", limit.as_secs());
        Err(EngineError::new(ErrorClass::Resource, ErrorCode::Timeout, message))
    }

    async fn execute_steps(self, recorded: Vec<StepRecord>) -> Result<Vec<StepRecord>> {
        let lineage = self.lineage.clone();
        lineage.run_started();
        let _under_way = UnderWay(lineage.clone());
        let outcome = match Box::pin(self.placed()).await {
            Ok(run) => {
                // A run is killed by dropping it, which alone does not end a task that is planning.
                let dropped = CancellationToken::new();
                let _guard = dropped.clone().drop_guard();
                cancellation::scope(move || dropped.is_cancelled(), Arc::new(run).execute_planned(recorded)).await
            }
            Err(error) => Err(error),
        };
        lineage.run_ended(outcome.as_ref().err());
        outcome
    }

    async fn execute_planned(self: Arc<Self>, recorded: Vec<StepRecord>) -> Result<Vec<StepRecord>> {
        let outcome = match self.pipeline.publish {
            Publish::Each => {
                let done = Box::pin(self.begin(&recorded)).await?;
                self.schedule(&Vec::from_iter(0..self.pipeline.steps().count()), done).await
            }
            Publish::Together => Box::pin(publish::execute(&self, &recorded)).await,
        };
        // A job that keeps running does both for several rounds at once.
        if !self.is_further {
            self.progress.settled().await;
            Box::pin(acknowledge::acknowledge(&self, outcome.as_ref().err())).await;
        }
        outcome
    }
}

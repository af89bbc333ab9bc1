//! One submission, with everything that was seen of it. Pure.

use lake_job::Pipeline;
use lake_master_core::Launch;
use lake_master_core::view::ApplicationSummary;
use lake_proto::v1::ProgramActivity;
use lake_proto::written::Written;
use lake_proto::{Fault, StepState};
use serde::{Deserialize, Serialize};

use crate::query::QueryRecord;
use crate::step::StepRecord;
use crate::stream::StreamRecord;
use crate::time::StepTime;

/// One launch of the driver.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct DriverAttempt {
    /// From 1.
    pub number: u32,
    /// Log index of its assignment.
    pub epoch: u64,
    /// Where; empty in client mode.
    pub worker_id: String,
    /// When it was placed.
    pub launched_at_ms: u64,
    /// When its end was known; 0 = it runs.
    pub ended_at_ms: u64,
    /// As the worker saw it; `None` when it runs, when a signal ended it, or when its worker was lost.
    pub exit_code: Option<i32>,
    /// What ended it; 0 = none.
    pub signal: i32,
    /// Why it ended, when it was not success.
    pub failure: Option<Fault>,
}

/// Where a record comes from, and so how much it can tell.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Origin {
    /// Put together by the leader from what it knows now.
    #[default]
    Live,
    /// Read from a history file, whole.
    History,
    /// Read from a history file that is cut off or damaged: what could be read.
    Damaged,
}

/// Everything that is known of one application.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ApplicationRecord {
    /// As lists show it.
    pub summary: ApplicationSummary,
    /// Where this record comes from.
    pub origin: Origin,
    /// Another master led while it ran: queries of that time are not among [`Self::queries`].
    pub is_partial: bool,
    /// What was submitted: secrets are references, never values.
    pub pipeline: Option<Pipeline>,
    /// What holds where the job does not set `speculation`. False in the files of release 0.1.0.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub speculates_by_default: bool,
    /// Every launch of its driver, the first one first.
    pub attempts: Vec<DriverAttempt>,
    /// In the order of the pipeline.
    pub steps: Vec<StepRecord>,
    /// In the order in which they were accepted.
    pub queries: Vec<QueryRecord>,
    /// Some of the rows that violate expectations.
    pub violating: Vec<ViolatingRows>,
    /// The job before its parameters were filled in, where its client has sent that. Only history files have it, no answer.
    #[serde(skip)]
    pub written: Option<Written>,
    /// What a PySpark program has done, without its streams. Only history files and pages have it.
    #[serde(skip)]
    pub program: Option<ProgramActivity>,
    /// The one of a job that keeps running, or the streaming queries of a program. Only history files and pages have them.
    #[serde(skip)]
    pub streams: Vec<StreamRecord>,
}

/// The job as it is written, from the JSON of a submitted pipeline.
pub fn written_in(pipeline: &str) -> Option<Written> {
    #[derive(Deserialize)]
    struct Submitted {
        written: Option<Written>,
    }
    serde_json::from_str::<Submitted>(pipeline).ok()?.written
}

/// Some of the rows that violate one expectation, without columns that a job calls sensitive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ViolatingRows {
    /// The table of the step.
    pub table: String,
    /// Its name in job.toml.
    pub expectation: String,
    /// Names of columns.
    pub columns: Vec<String>,
    /// The beginning of a value for each column; `None` is NULL.
    pub rows: Vec<Vec<Option<String>>>,
}

impl From<Launch> for DriverAttempt {
    fn from(launch: Launch) -> Self {
        Self {
            number: launch.number,
            epoch: launch.epoch,
            worker_id: launch.worker.map(String::from).unwrap_or_default(),
            launched_at_ms: launch.launched_at_ms,
            ended_at_ms: launch.ended_at_ms.unwrap_or(0),
            exit_code: launch.exit.and_then(|end| end.code),
            signal: launch.exit.map_or(0, |end| end.signal),
            failure: launch.fault,
        }
    }
}

impl ApplicationRecord {
    /// The step that writes this table.
    pub fn step(&self, table: &str) -> Option<&StepRecord> {
        self.steps.iter().find(|step| step.table == table)
    }

    /// The query with this id.
    pub fn query(&self, id: &str) -> Option<&QueryRecord> {
        self.queries.iter().find(|query| query.query_id == id)
    }

    /// The queries of one step, in the order in which they were accepted.
    pub fn queries_of<'a>(&'a self, table: &'a str) -> impl Iterator<Item = &'a QueryRecord> {
        self.queries.iter().filter(move |query| query.step == table)
    }

    /// Notes in each step where the time of its queries went, as it is known at `now_ms`.
    pub fn time_steps(&mut self, now_ms: u64) {
        for step in &mut self.steps {
            let queries: Vec<&QueryRecord> = self.queries.iter().filter(|query| query.step == step.table).collect();
            let Some(time) = StepTime::of(queries.iter().copied(), now_ms) else { continue };
            let last_ms = queries.iter().map(|query| query.ended_at_ms).max().unwrap_or(0);
            let committed_ms = match step.commit_ms {
                _ if step.state == StepState::Committing && last_ms > 0 => now_ms.saturating_sub(last_ms),
                _ if step.state != StepState::Committed || last_ms == 0 => 0,
                // Its driver did not report it. Upkeep of the table is a part of this time.
                0 => step.ended_at_ms.saturating_sub(last_ms),
                measured_ms => measured_ms,
            };
            step.time = Some(StepTime { committed_ms, ..time });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_took_what_its_driver_measured_or_else_the_time_after_the_last_query() {
        let query = QueryRecord { step: "a.b".to_owned(), accepted_at_ms: 100, ended_at_ms: 900, ..Default::default() };
        for (state, commit_ms, expected) in [
            (StepState::Committed, 40, 40),
            (StepState::Committed, 0, 600),
            (StepState::Committing, 0, 1_100),
            (StepState::Failed, 40, 0),
            (StepState::Failed, 0, 0),
        ] {
            let step =
                StepRecord { table: "a.b".to_owned(), state, commit_ms, ended_at_ms: 1_500, ..StepRecord::default() };
            let (queries, steps) = (vec![query.clone()], vec![step]);
            let mut record = ApplicationRecord { queries, steps, ..ApplicationRecord::default() };
            record.time_steps(2_000);
            assert_eq!(record.steps[0].time.map(|time| (time.waited_ms, time.committed_ms)), Some((800, expected)));
        }
    }
}

//! What follows from records, for programs: a job with its runs, and where the time of a run went. Pure.

use lake_proto::ApplicationState;
use lake_record::table_history::Runs;
use lake_record::{ApplicationRecord, ApplicationSummary, StepRecord};
use schemars::JsonSchema;
use serde::Serialize;

use crate::Window;
use crate::findings::{Comparison, RunTime, compare, rows_out, took_ms, usual_ms, why};

/// A job, by its runs.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct JobRuns {
    /// Its name.
    pub job_name: String,
    /// The median time of its last successful runs, from submission to end; null when there is none.
    pub usual_ms: Option<u64>,
    /// The newest first.
    pub runs: Vec<JobRun>,
}

/// A run beside the others of its job.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct JobRun {
    /// `app-…`.
    pub app_id: String,
    /// SUBMITTED RUNNING RELAUNCHING FINISHED FAILED KILLED ERROR.
    #[schemars(with = "String")]
    pub state: ApplicationState,
    /// When it was submitted.
    pub submitted_at_ms: u64,
    /// When it ended; 0 = not yet.
    pub ended_at_ms: u64,
    /// From its submission to its end, or to now.
    pub took_ms: u64,
    /// Rows that its steps wrote.
    pub rows_out: u64,
    /// Where its time went.
    pub time: RunTime,
    /// What is different in it.
    pub comparison: Comparison,
}

/// Where the time of a run went, and why.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct TimeOfRun {
    /// From its submission to its end, or to now.
    pub took_ms: u64,
    /// The median time of earlier successful runs; null when there is none.
    pub usual_ms: Option<u64>,
    /// Its parts.
    pub time: RunTime,
    /// What is different in it.
    pub comparison: Comparison,
    /// Why it took so long, in sentences, the most important one first; empty when it was quick.
    pub why: Vec<String>,
}

impl JobRuns {
    /// Of runs, the newest first; those behind the window are only compared with.
    pub fn new(job_name: &str, runs: &Runs, window: Window, now_ms: u64) -> Self {
        let mut shown = Vec::new();
        for (place, (summary, steps)) in runs.iter().enumerate().skip(window.offset).take(window.limit) {
            shown.push(JobRun::new(summary, steps, runs.get(place + 1..).unwrap_or_default(), now_ms));
        }
        Self { job_name: job_name.to_owned(), usual_ms: usual_ms(runs), runs: shown }
    }
}

impl JobRun {
    fn new(summary: &ApplicationSummary, steps: &[StepRecord], earlier: &Runs, now_ms: u64) -> Self {
        Self {
            app_id: summary.app_id.clone(),
            state: summary.state.clone(),
            submitted_at_ms: summary.submitted_at_ms,
            ended_at_ms: summary.ended_at_ms,
            took_ms: took_ms(summary, now_ms),
            rows_out: rows_out(steps),
            time: RunTime::of(summary, steps, earlier, now_ms),
            comparison: compare(summary, steps, earlier, now_ms),
        }
    }
}

impl TimeOfRun {
    /// Of a run with those of its job before it, the newest first.
    pub fn new(record: &ApplicationRecord, earlier: &Runs, now_ms: u64) -> Self {
        Self {
            took_ms: took_ms(&record.summary, now_ms),
            usual_ms: usual_ms(earlier),
            time: RunTime::of(&record.summary, &record.steps, earlier, now_ms),
            comparison: compare(&record.summary, &record.steps, earlier, now_ms),
            why: why(record, earlier, now_ms),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::api::example;

    #[test]
    fn a_job_has_the_runs_of_the_window_each_compared_with_those_before_it() {
        let run = |number: u64| -> (Arc<ApplicationSummary>, Arc<[StepRecord]>) {
            let summary = ApplicationSummary {
                app_id: format!("app-{number}"),
                state: ApplicationState::Finished,
                submitted_at_ms: number * 100_000,
                started_at_ms: number * 100_000 + 10,
                ended_at_ms: number * 100_000 + 30_000,
                ..example::summary()
            };
            (Arc::new(summary), Arc::from([example::bronze()]))
        };
        let runs = [run(3), run(2), run(1)];
        let job = JobRuns::new("orders", &runs, Window { offset: 0, limit: 2 }, 900_000);
        let json = serde_json::to_value(&job).unwrap();
        assert_eq!((&json["usual_ms"], json["runs"].as_array().unwrap().len()), (&30_000.into(), 2));
        let last = &json["runs"][1];
        assert_eq!((&last["app_id"], &last["comparison"]["verdict"]), (&"app-2".into(), &"usual".into()));
        assert_eq!((&last["rows_out"], &last["time"]["driver_ms"]), (&90.into(), &10.into()));
    }

    #[test]
    fn a_run_alone_has_nothing_usual() {
        let time = TimeOfRun::new(&example::record(), &[], 9_000);
        assert_eq!((time.took_ms, time.usual_ms, time.time.driver_ms), (8_000, None, 1_000));
        assert!(time.why.iter().any(|words| words.starts_with("silver.orders took 3.9 s")), "{:?}", time.why);
    }
}

//! What the master knows when somebody asks whether all is well. Edge; the answer is in `lake_web::findings`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use lake_master_core::Schedule;
use lake_master_core::view::{self, ApplicationView};
use lake_proto::AppId;
use lake_proto::host::now_ms;
use lake_record::Alert;
use lake_web::findings::{self, EARLIER, Health, Observed, StreamStatus};

use crate::history::Ended;
use crate::master::Master;
use crate::records::of_state;

const DAY_MS: u64 = 86_400_000;
/// Runs that have not ended and are compared with earlier ones.
const MOST_OPEN: usize = 100;

/// The last runs of every job in production.
pub(crate) struct Seen {
    ended: Vec<Ended>,
    open: Vec<Ended>,
    open_jobs: BTreeSet<String>,
    deadlines: BTreeMap<String, u64>,
    streams: Vec<StreamStatus>,
    now_ms: u64,
}

impl Seen {
    pub(crate) fn by(master: &Master) -> Self {
        let now_ms = now_ms();
        let mut ended = master.lately(EARLIER, now_ms.saturating_sub(DAY_MS));
        ended.retain(|(run, _)| !run.is_on_branch());
        let jobs: BTreeSet<&str> = ended.iter().map(|(run, _)| run.job_name.as_str()).collect();
        let (open, open_jobs, deadlines) = master.raft.read(|state| {
            let is_open = |job: &&str| state.runs_of(job).next().is_some();
            let open_jobs: BTreeSet<String> = jobs.into_iter().filter(is_open).map(str::to_owned).collect();
            let deadline =
                |schedule: &Schedule| Some((schedule.plan.job_name().to_owned(), schedule.pressing(now_ms)?));
            (view::active(state, MOST_OPEN), open_jobs, state.schedules().filter_map(deadline).collect())
        });
        let mut streams = Vec::new();
        let with_steps = |ApplicationView { summary, .. }: ApplicationView| -> Ended {
            // One that waits has no steps yet: its job.toml is not read for them.
            let app = summary.app_id.parse::<AppId>().ok().filter(|_| summary.attempt > 0);
            match app.and_then(|app| of_state(master, &app)) {
                Some(record) => {
                    streams
                        .extend(record.streams.iter().map(|stream| StreamStatus::new(&record.summary, stream, now_ms)));
                    (Arc::new(record.summary), record.steps.into())
                }
                None => (Arc::new(summary), Arc::default()),
            }
        };
        let open = open.into_iter().filter(|run| !run.summary.is_on_branch()).map(with_steps).collect();
        Self { ended, open, open_jobs, deadlines, streams, now_ms }
    }

    pub(super) fn health(&self) -> Health {
        findings::health(&self.observed())
    }

    /// Messages that are due. `open` has the last one about each problem that is not over.
    pub(crate) fn alerts(&self, open: &[Alert]) -> Vec<Alert> {
        findings::alerts(&self.observed(), open)
    }

    pub(super) fn observed(&self) -> Observed<'_> {
        let Self { ended, open, open_jobs, deadlines, streams, now_ms } = self;
        Observed { ended, open, open_jobs, deadlines, streams, now_ms: *now_ms }
    }
}

//! What a master knows only while it leads: streams of workers, running queries, live progress. Edge.
//!
//! It ends with the leadership: every stream of it is closed, so that workers, drivers and clients look for the next
//! leader, and nothing that a deposed leader started or heard can be taken for news of a later one.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use lake_master_core::Timeouts;
use lake_metrics::Tally;
use lake_proto::AppId;
use lake_scheduler::{Scheduler, SchedulerSettings};
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;

use crate::liveness::Fleet;
use crate::pipelines::Pipelines;
use crate::program_store::ProgramStore;
use crate::progress::Progress;
use crate::query_streams::QueryStreams;

/// Shared by reference; every part guards itself.
pub(crate) struct Leadership {
    pub(crate) scheduler: Scheduler,
    pub(crate) fleet: Fleet,
    /// Held while a worker's stream goes to the scheduler and the fleet, so that both end up with the same one.
    pub(crate) attaching: Mutex<()>,
    pub(crate) query_streams: QueryStreams,
    pub(crate) progress: Progress,
    pub(crate) pipelines: Pipelines,
    pub(crate) programs: ProgramStore,
    /// Applications that had a driver before it began.
    inherited: OnceLock<BTreeSet<AppId>>,
    /// Ends every stream and loop of this leadership; also when the master stops.
    pub(crate) stop: CancellationToken,
}

impl Leadership {
    /// `kept_cores` of each worker are for queries of people.
    pub(crate) fn new(stop: CancellationToken, tally: Arc<Tally>, kept_cores: u32, timeouts: Timeouts) -> Self {
        let usual = SchedulerSettings::default();
        // What workers have of a query is kept for as long as its driver may come.
        let attach_grace = usual.attach_grace.max(Duration::from_millis(timeouts.silence_ms));
        Self {
            scheduler: Scheduler::start(SchedulerSettings { tally, kept_cores, attach_grace, ..usual }),
            fleet: Fleet::new(timeouts),
            attaching: Mutex::new(()),
            query_streams: QueryStreams::new(Duration::from_millis(timeouts.silence_ms)),
            progress: Progress::new(),
            pipelines: Pipelines::default(),
            programs: ProgramStore::default(),
            inherited: OnceLock::new(),
            stop,
        }
    }

    /// Takes note, once, of the applications that had a driver before.
    pub(crate) fn inherit(&self, apps: BTreeSet<AppId>) {
        // A leadership begins once.
        let _ = self.inherited.set(apps);
    }

    /// Whether something of this application may not be known here.
    pub(crate) fn has_inherited(&self, app: &AppId) -> bool {
        self.inherited.get().is_some_and(|apps| apps.contains(app))
    }

    /// Closes the streams, then ends the queries.
    pub(crate) async fn end(&self) {
        self.stop.cancel();
        self.scheduler.shutdown().await;
    }
}

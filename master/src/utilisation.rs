//! Measures on the leader how the cluster is used. Edge.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use lake_master_core::view;
use lake_proto::host::now_ms;
use lake_raft::Role;
use lake_web::pages::Sample;
use tokio::time::{Instant, MissedTickBehavior};

use crate::master::Master;

/// The file in the data directory that has the samples while the master is stopped.
pub(crate) const FILE: &str = "usage.json";

/// An hour of samples is kept, by their number (`samples.rs`).
const EVERY: Duration = Duration::from_secs(10);
/// While applications run, a sample is the peak of looks so far apart. Otherwise short runs would fall between two samples.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// Measures until the master stops. A file that cannot be read or written only leaves a gap in a chart.
pub(crate) async fn watch(master: Arc<Master>, file: PathBuf) {
    if let Err(error) = master.samples.load(&file)
        && error.kind() != ErrorKind::NotFound
    {
        tracing::warn!(file = %file.display(), "usage before the restart not read: {error}");
    }
    master.stop.run_until_cancelled(measure(&master)).await;
    if let Err(error) = master.samples.save(&file) {
        tracing::warn!(file = %file.display(), "usage not saved: {error}");
    }
}

async fn measure(master: &Master) {
    let mut clock = tokio::time::interval(LOOK_EVERY);
    clock.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut peak, mut due) = (Sample::default(), Instant::now());
    loop {
        clock.tick().await;
        if master.raft.status().role != Role::Leader {
            peak = Sample::default();
            continue;
        }
        let is_due = Instant::now() >= due;
        if is_due || master.raft.read(|state| state.running().next().is_some()) {
            let (live, _) = master.live().await;
            let workers = master.raft.read(|state| view::workers(state, &live));
            peak = peak.with_later(Sample::of(&workers, now_ms()));
        }
        if is_due {
            master.samples.push(std::mem::take(&mut peak));
            due = Instant::now() + EVERY;
        }
    }
}

//! The tasks that keep the history: one writes the records of applications that have ended, one lists and reads what other
//! masters have written, and deletes what was kept long enough. Edge.
//!
//! Neither holds anybody up. A directory that cannot be reached is tried again with growing pauses; a panic here ends the
//! keeping, which its log says, and nothing else.

use std::sync::Arc;
use std::time::Duration;

use lake_master_core::view;
use lake_proto::AppId;
use lake_proto::host::now_ms;
use lake_raft::{Role, Status};
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior};

use crate::master::Master;
use crate::records;

/// What waits is looked at so often.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Other masters write too.
const LIST_EVERY: Duration = Duration::from_secs(30);
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// What is not written when this master stops is written by the next leader, without queries.
const LAST_WRITES: Duration = Duration::from_secs(3);
/// The leader that sees the end of an application writes its record. When the record is still missing after this time,
/// the current leader writes one from the replicated state.
const MISSING_AFTER_MS: u64 = 60_000;

/// Writes records until the master stops.
pub(crate) async fn write(master: Arc<Master>) {
    let history = &master.history;
    let mut looks = tokio::time::interval(LOOK_EVERY);
    looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut pause = SHORTEST_PAUSE;
    let mut not_before = Instant::now();
    loop {
        tokio::select! {
            () = master.stop.cancelled() => break,
            () = history.added() => {}
            _ = looks.tick(), if history.has_waiting() => {}
        }
        while Instant::now() >= not_before
            && let Some((app, record)) = history.due(|app| has_exited(&master, app))
        {
            match history.write(&app, record, records::attempts(&master, &app)).await {
                Ok(()) => pause = SHORTEST_PAUSE,
                Err(fault) => {
                    tracing::warn!(app_id = %app, error.class = %fault.class, error.code = fault.code,
                        "the history cannot be written: {fault}; it is tried again in {} s", pause.as_secs());
                    not_before = Instant::now() + pause;
                    pause = (2 * pause).min(LONGEST_PAUSE);
                }
            }
        }
    }
    let last = async {
        while let Some((app, record)) = history.due(|_| true) {
            if history.write(&app, record, records::attempts(&master, &app)).await.is_err() {
                return;
            }
        }
    };
    // The next leader writes what was not.
    let _ = tokio::time::timeout(LAST_WRITES, last).await;
}

/// Lists the directory, now and then, until the master stops. Deletes what was kept long enough, and as the leader
/// writes what no leader has written.
pub(crate) async fn refresh(master: Arc<Master>) {
    master.stop.run_until_cancelled(list_again_and_again(&master)).await;
}

async fn list_again_and_again(master: &Master) {
    let history = &master.history;
    let mut ticks = tokio::time::interval(LIST_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut status = master.raft.watch();
    let (mut is_logged, mut has_led) = (false, false);
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = begins_to_lead(&mut status, has_led) => {}
        }
        has_led = status.borrow().role == Role::Leader;
        if let Err(fault) = history.refresh().await {
            if !is_logged {
                tracing::warn!(error.class = %fault.class, error.code = fault.code,
                    "the history cannot be listed: {fault}; it is tried again every {} s", LIST_EVERY.as_secs());
            }
            is_logged = true;
            continue;
        }
        is_logged = false;
        if has_led {
            add_missing(master);
        }
        history.expire(now_ms()).await;
        // A master without a leader may not know yet which applications there are.
        if master.raft.status().role != Role::NoQuorum {
            history.expire_logs(|app| awaits_record(master, app)).await;
        }
    }
}

/// Waits until this master leads: anew, when it `has_led`.
async fn begins_to_lead(status: &mut watch::Receiver<Status>, has_led: bool) {
    let is_closed = has_led && status.wait_for(|status| status.role != Role::Leader).await.is_err();
    if is_closed || status.wait_for(|status| status.role == Role::Leader).await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Records of applications that have ended under a leader which has not written them: what the masters agree on.
fn add_missing(master: &Master) {
    let now_ms = now_ms();
    let ended: Vec<(AppId, u64)> = master.raft.read(|state| {
        let at = |application: &lake_master_core::Application| application.phase.ended().map_or(0, |ended| ended.at_ms);
        state.latest_ended().map(|application| (application.id.clone(), at(application))).collect()
    });
    for (app, at_ms) in ended {
        let is_old = now_ms.saturating_sub(at_ms) >= MISSING_AFTER_MS;
        let is_missing = is_old && !master.history.has(&app) && master.history.would_keep(at_ms, now_ms);
        if is_missing && let Some(record) = records::of_state(master, &app) {
            tracing::info!(app_id = %app, "an application is written into the history with what the masters know");
            master.history.add(app, record);
        }
    }
}

/// Whether the application has not ended, or a record of it would be kept.
fn awaits_record(master: &Master, app: &AppId) -> bool {
    let known = master.raft.read(|state| state.application(app).map(|app| app.phase.ended().map(|ended| ended.at_ms)));
    known.is_some_and(|ended_at_ms| ended_at_ms.is_none_or(|at_ms| master.history.would_keep(at_ms, now_ms())))
}

/// Whether the process of its last driver has ended, or there is none on a worker.
fn has_exited(master: &Master, app: &AppId) -> bool {
    let launches = master.raft.read(|state| view::launches(state, app));
    launches.last().is_none_or(|launch| launch.exit.is_some() || launch.worker.is_none())
}

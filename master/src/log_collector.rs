//! The task with which a leader copies the logs of drivers into the history. Edge.
//!
//! It follows each log while its driver runs, because a worker that is lost can no longer be asked. Nothing waits for it, and a
//! failure loses only the copy.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use lake_master_core::State;
use lake_proto::host::now_ms;
use lake_proto::{AppId, DriverId, Fault, WorkerId, v1};
use lake_record::history::logs::{LogBuffer, LogName, MAX_LOG_BYTES};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::master::Master;
use crate::worker_logs;

const MIN_PAUSE: Duration = Duration::from_millis(20);
const MAX_PAUSE: Duration = Duration::from_secs(5);
/// A new leader also copies the logs of drivers that ended so recently: the one before it may not have.
const RECENT_MS: u64 = 60_000;

/// One launch of a driver on a worker.
#[derive(Clone)]
struct Launch {
    app: AppId,
    driver: DriverId,
    worker: WorkerId,
    epoch: u64,
}

/// Runs until the master stops, and then writes what it has read.
pub(crate) async fn collect(master: Arc<Master>) {
    let mut status = master.raft.watch();
    let mut copies = JoinSet::new();
    let mut known: BTreeSet<(AppId, u64)> = BTreeSet::new();
    let mut stop = master.leadership().stop.clone();
    while let Some(Ok(())) = master.stop.run_until_cancelled(status.changed()).await {
        while copies.try_join_next().is_some() {}
        if stop.is_cancelled() {
            known.clear();
            stop = master.leadership().stop.clone();
        }
        if master.raft.check_leader().is_err() {
            continue;
        }
        // A worker needs a moment to start its driver, and commands that come in it share a look.
        sleep(MIN_PAUSE).await;
        let before = std::mem::take(&mut known);
        for launch in master.raft.read(recent_launches) {
            let key = (launch.app.clone(), launch.epoch);
            if !before.contains(&key) {
                for stream in lake_web::api::logs::STREAMS {
                    copies.spawn(copy(Arc::clone(&master), launch.clone(), stream, stop.clone()));
                }
            }
            known.insert(key);
        }
    }
    while copies.join_next().await.is_some() {}
}

fn recent_launches(state: &State) -> Vec<Launch> {
    let since_ms = now_ms().saturating_sub(RECENT_MS);
    let ended = state.latest_ended().take_while(|app| app.phase.ended().is_some_and(|ended| ended.at_ms >= since_ms));
    let mut launches = Vec::new();
    for app in state.running().chain(ended) {
        for launch in app.launches.iter().filter(|launch| launch.ended_at_ms.is_none_or(|at_ms| at_ms >= since_ms)) {
            if let Some(worker) = launch.worker.clone() {
                launches.push(Launch { app: app.id.clone(), driver: app.driver.clone(), worker, epoch: launch.epoch });
            }
        }
    }
    launches
}

/// Writes a copy whenever the worker's stream ends or breaks, until the launch or the leadership is over.
async fn copy(master: Arc<Master>, launch: Launch, stream: &'static str, stop: CancellationToken) {
    let mut buffer = LogBuffer::default();
    let (mut written, mut pause) = (0, MIN_PAUSE);
    loop {
        // Asked before reading, so that the last read has all of the log.
        let (address, is_running) = master.raft.read(|state| {
            let attempt = state.application(&launch.app).and_then(|app| app.running());
            let worker = state.worker(&launch.worker).filter(|worker| worker.is_alive());
            (worker.map(worker_logs::address), attempt.is_some_and(|attempt| attempt.epoch == launch.epoch))
        });
        let Some(address) = address else { return };
        let read = stop.run_until_cancelled(follow(&master, &address, &launch.driver, stream, &mut buffer)).await;
        if let Some(Err(fault)) = read {
            tracing::debug!(app_id = %launch.app, error.code = fault.code, "a driver's log is not read now: {fault}");
        }
        if buffer.end() > written {
            let (app, worker) = (launch.app.clone(), launch.worker.clone());
            let name = LogName { app, worker, stream, start: buffer.start(), end: buffer.end() };
            match master.history.write_log(name, buffer.to_vec()).await {
                Ok(()) => written = buffer.end(),
                Err(fault) => tracing::warn!(app_id = %launch.app, "a driver's log was not copied: {fault}"),
            }
        }
        if !is_running || stop.run_until_cancelled(sleep(pause)).await.is_none() {
            return;
        }
        pause = (2 * pause).min(MAX_PAUSE);
    }
}

async fn follow(
    master: &Master,
    address: &str,
    driver: &DriverId,
    stream: &str,
    buffer: &mut LogBuffer,
) -> Result<(), Fault> {
    let request = v1::ReadLogRequest {
        driver_id: driver.to_string(),
        stream: stream.to_owned(),
        offset: buffer.end(),
        follow: true,
        tail_bytes: MAX_LOG_BYTES as u64,
    };
    let mut chunks = worker_logs::ask(master, address, request).await?;
    while let Some(chunk) = chunks.message().await? {
        buffer.push(chunk.offset, &chunk.data);
    }
    Ok(())
}

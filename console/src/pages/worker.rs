//! One worker, as its master knows it. Pure.

use lake_proto::quantity::bytes;
use lake_record::{ApplicationRecord, ApplicationSummary, AttemptRecord, AttemptState, WorkerView};

use crate::pages::application::{linked, logs_of, short, shown_name, state};
use crate::pages::cluster::{is_here, last_sign, standing, worker_cores, worker_memory};
use crate::pages::frame::{Freshness, Page, Place};
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{
    Html, badge, dash, duration, element, facts, instant, link, moment, nowrap, number, quantity_of_bytes, section,
    table, text, under,
};
use crate::pages::link as to;

/// More are not listed.
const MOST_ATTEMPTS: usize = 500;

/// What the page of a worker shows.
#[derive(Debug, Clone, Copy)]
pub struct Worker<'a> {
    /// Its figures.
    pub worker: &'a WorkerView,
    /// Attempts that run on it.
    pub running: &'a [RunningAttempt],
    /// Applications whose driver is on it.
    pub drivers: &'a [ApplicationSummary],
    /// Whether the cluster requires tokens. A browser then cannot open the worker's own page, which has no sign-in.
    pub is_protected: bool,
    /// Now.
    pub now_ms: u64,
}

/// An attempt that runs, and what it is of.
#[derive(Debug, Clone, PartialEq)]
pub struct RunningAttempt {
    app_id: String,
    app_name: String,
    query_id: String,
    step: String,
    stage_id: u32,
    cores: u32,
    attempt: AttemptRecord,
    /// Its application has ended, so it was asked to stop.
    is_left_over: bool,
}

/// The attempts of an application that run on a worker.
pub fn running_on<'a>(
    record: &'a ApplicationRecord,
    worker_id: &'a str,
) -> impl Iterator<Item = RunningAttempt> + use<'a> {
    let stages = record.queries.iter().flat_map(|query| query.stages.iter().map(move |stage| (query, stage)));
    let attempts = stages.flat_map(|(query, stage)| stage.attempts.iter().map(move |attempt| (query, stage, attempt)));
    let is_running =
        move |attempt: &AttemptRecord| attempt.state == AttemptState::Running && attempt.worker_id == worker_id;
    attempts.filter(move |(_, _, attempt)| is_running(attempt)).map(|(query, stage, attempt)| RunningAttempt {
        app_id: record.summary.app_id.clone(),
        app_name: shown_name(&record.summary).to_owned(),
        query_id: query.query_id.clone(),
        step: query.step.clone(),
        stage_id: stage.stage_id,
        cores: stage.cores_per_task,
        attempt: attempt.clone(),
        is_left_over: record.summary.is_over(),
    })
}

/// The page.
pub fn worker(shown: &Worker<'_>) -> Page {
    let worker = shown.worker;
    let body = [shown.head(), shown.facts(), shown.attempts(), shown.drivers()];
    let title = format!("Worker {}:{}", worker.host, worker.grpc_port);
    Page::below(Place::Cluster, &title, if is_here(worker) { Freshness::Live } else { Freshness::Still }, body)
}

impl Worker<'_> {
    fn head(&self) -> Html {
        let name = format!("Worker {}:{} ", self.worker.host, self.worker.grpc_port);
        let (state, mark) = standing(self.worker);
        let title = element("h1", &[], &[text(name), badge(state, mark)]);
        element("div", &[("class", "title")], &[title])
    }

    fn facts(&self) -> Html {
        let worker = self.worker;
        let own_page = if worker.http_port > 0 && is_here(worker) {
            let address = format!("{}:{}", worker.host, worker.http_port);
            let scheme = if worker.http_is_encrypted { "https" } else { "http" };
            if self.is_protected {
                text(format!("{address}, for programs with a token"))
            } else {
                link(&format!("{scheme}://{address}/"), address)
            }
        } else {
            dash()
        };
        let list = facts(vec![
            ("Worker", text(&worker.worker_id)),
            ("Last heartbeat", text(last_sign(worker, self.now_ms))),
            ("Registered", moment(worker.registered_at_ms)),
            ("Cores", worker_cores(worker)),
            ("Memory", worker_memory(worker)),
            ("Shuffle files", text(bytes(worker.shuffle_bytes))),
            ("Disk free", text(bytes(worker.disk_free_bytes))),
            ("Ports", text(format!("gRPC {} · Flight {}", worker.grpc_port, worker.flight_port))),
            ("Its own page, with logs", own_page),
        ]);
        element("section", &[("id", "summary")], &[list])
    }

    fn attempts(&self) -> Html {
        let mut rows = Vec::new();
        for running in self.running.iter().take(MOST_ATTEMPTS) {
            let attempt = &running.attempt;
            let query = to::query(&running.app_id, &running.query_id);
            let mut name = nowrap(format!("stage {}, task {}", running.stage_id, attempt.task));
            if attempt.is_speculative {
                name.push(&under("soft small", text("copy of a slow task")));
            }
            if running.is_left_over {
                name.push(&under("soft small", text("stopping: its run has ended")));
            }
            rows.push(vec![
                (Text("Task"), name),
                (Text("Run"), link(&to::application(&running.app_id), &running.app_name)),
                (Text("Step"), text(&running.step)),
                (Text("Query"), link(&format!("{query}#stage-{}", running.stage_id), short(&running.query_id))),
                (Number("Cores"), number(running.cores)),
                (Number("Time"), nowrap(duration(attempt.elapsed_ms(self.now_ms)))),
                (Number("Rows"), number(attempt.totals.rows)),
                (Number("Bytes"), quantity_of_bytes(attempt.totals.bytes)),
                (Number("Spilled"), quantity_of_bytes(attempt.totals.spilled_bytes)),
            ]);
        }
        let remark = match self.running.len() {
            many if many > MOST_ATTEMPTS => format!("the first {MOST_ATTEMPTS} of {many}"),
            few => few.to_string(),
        };
        section("tasks", "Running tasks", remark, &[table("Running tasks", rows, "None.")])
    }

    fn drivers(&self) -> Html {
        let mut rows = Vec::new();
        for summary in self.drivers {
            let mut name = linked(summary);
            name.push(&under("mono soft nowrap", text(&summary.driver_id)));
            rows.push(vec![
                (Text("Run"), name),
                (Text("State"), state(summary)),
                (Text("Attempt"), text(summary.attempt_label())),
                (Number("Memory"), quantity_of_bytes(summary.driver_memory_bytes)),
                (Instant("Started"), instant(summary.started_at_ms)),
                (Number("Duration"), nowrap(duration(summary.elapsed_ms(self.now_ms)))),
                (Text("Logs"), logs_of(summary)),
            ]);
        }
        let remark = self.drivers.len().to_string();
        section("drivers", "Drivers", remark, &[table("Drivers", rows, "None.")])
    }
}

#[cfg(test)]
mod tests;

//! The pages: values are fetched here, and `lake_web::pages` draws them. Edge.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Path, Query, State};
use axum::http::{StatusCode, Uri};
use axum::response::{Html, IntoResponse, Response};
use lake_master_core::view;
use lake_proto::host::now_ms;
use lake_proto::{AppId, ApplicationState, v1};
use lake_raft::Group;
use lake_record::ApplicationSummary;
use lake_web::findings::EARLIER;
use lake_web::pages::{self, Active, Asked, Bad, GatewayPart, MasterLine, Page, PageHeader, RunningAttempt};

use super::health::Seen;
use super::{kill_token, logs};
use crate::master::Master;
use crate::records::SummaryFilter;
use crate::rpc::Relayed;

/// Applications whose tasks are looked for on the page of a worker.
const MOST_LOOKED_AT: usize = 200;

/// What stands behind the `?`.
pub(super) type Pairs = Query<Vec<(String, String)>>;

/// Set when another master asks for its visitor.
pub(super) type Relay = Option<Extension<Relayed>>;

pub(super) async fn overview(State(master): State<Arc<Master>>, relayed: Relay) -> Response {
    render_cluster_page(master, relayed, pages::overview).await
}

pub(super) async fn cluster(State(master): State<Arc<Master>>, relayed: Relay) -> Response {
    render_cluster_page(master, relayed, pages::cluster).await
}

async fn render_cluster_page(master: Arc<Master>, relayed: Relay, draw: fn(&pages::Cluster<'_>) -> Page) -> Response {
    let page_header = page_header(&master, relayed);
    let (live, queries) = master.live().await;
    let (alerts, workers, in_states, active, completed) = master.raft.read(|state| {
        (
            state.alerts().latest().take(pages::ALERTS_SHOWN).cloned().collect::<Vec<_>>(),
            view::workers(state, &live),
            view::in_states(state),
            master.with_pools(state, view::active(state, pages::SHOWN)),
            view::ended(state, pages::ENDED_SHOWN),
        )
    });
    let leadership = master.leadership();
    let progress = |app_id: &str| -> Vec<v1::StepProgress> {
        app_id.parse::<AppId>().map(|app| leadership.progress.since(&app, 0).1).unwrap_or_default()
    };
    let active: Vec<Active> = active
        .into_iter()
        .map(|application| Active { steps: progress(&application.summary.app_id), application })
        .collect();
    // A master that is stopping knows of none.
    let group = master.raft.group().await.unwrap_or_default();
    let masters = lines(&group);
    let seen = Seen::by(&master);
    let open_callers = master.security.open_callers();
    let (running_queries, samples) = (queries.values().map(Vec::len).sum(), master.samples.all());
    drawn(page_header, move |page_header| {
        let health = seen.health();
        let shown = pages::Cluster {
            health: &health,
            alerts: &alerts,
            masters: &masters,
            term: group.term,
            workers: &workers,
            in_states: &in_states,
            active: &active,
            completed: &completed,
            running_queries,
            samples: &samples,
            open_callers: open_callers.as_deref(),
            now_ms: page_header.now_ms,
        };
        Ok(draw(&shown))
    })
    .await
}

fn lines(group: &Group) -> Vec<MasterLine> {
    let mut lines = Vec::new();
    for member in &group.members {
        let is_leader = member.member.id == group.leader;
        lines.push(MasterLine {
            id: member.member.id,
            address: member.member.address.clone(),
            role: member.role(group.leader),
            lag: (!is_leader).then(|| group.commit.saturating_sub(member.matched)),
            is_active: member.is_active,
        });
    }
    lines
}

pub(super) async fn application(
    State(master): State<Arc<Master>>,
    relayed: Relay,
    Path(id): Path<String>,
    Query(pairs): Pairs,
) -> Response {
    let page_header = page_header(&master, relayed);
    let wanted = match pages::WantedSteps::of(&Asked::new(pairs)) {
        Ok(wanted) => wanted,
        Err(why) => return bad(&page_header, &why),
    };
    let Some(record) = master.record(&id).await else { return unknown_application(&page_header, &id) };
    let summary = &record.summary;
    let earlier = master.runs_of(&summary.job_name, summary.submitted_at_ms, EARLIER).await;
    let token = kill_token(&master, &summary.app_id);
    let output = logs::program_output(&master, summary, "stdout").await;
    let stderr = if summary.failure.is_some() { logs::program_output(&master, summary, "stderr").await } else { None };
    drawn(page_header, move |page_header| {
        let (kill_token, output, now_ms) = (token.as_deref(), output.as_deref(), page_header.now_ms);
        let shown = pages::Application {
            record: &record,
            earlier: &earlier,
            wanted: &wanted,
            output,
            stderr: stderr.as_deref(),
            kill_token,
            now_ms,
        };
        Ok(pages::application(&shown))
    })
    .await
}

pub(super) async fn query(
    State(master): State<Arc<Master>>,
    relayed: Relay,
    Path((id, query)): Path<(String, String)>,
    Query(pairs): Pairs,
) -> Response {
    let page_header = page_header(&master, relayed);
    let wanted = match pages::WantedAttempts::of(&Asked::new(pairs)) {
        Ok(wanted) => wanted,
        Err(why) => return bad(&page_header, &why),
    };
    let Some(record) = master.record(&id).await else { return unknown_application(&page_header, &id) };
    drawn(page_header, move |page_header| {
        let Some(query) = record.query(&query) else {
            return Err(format!("'{query}' is not a known query of {}.", record.summary.app_id));
        };
        let shown = pages::Query { record: &record, query, wanted: &wanted, now_ms: page_header.now_ms };
        Ok(pages::query(&shown))
    })
    .await
}

pub(super) async fn worker(State(master): State<Arc<Master>>, relayed: Relay, Path(id): Path<String>) -> Response {
    let page_header = page_header(&master, relayed);
    let (live, queries) = master.live().await;
    let workers = master.raft.read(|state| view::workers(state, &live));
    let Some(worker) = workers.into_iter().find(|worker| worker.worker_id == id) else {
        let message = format!("'{id}' is not a worker that the masters keep.");
        return not_found(&page_header, &message);
    };
    let filter = SummaryFilter { states: vec![ApplicationState::Running], ..SummaryFilter::default() };
    let (mut drivers, _) = master.summaries(&filter, 0, usize::MAX).await;
    drivers.retain(|summary: &ApplicationSummary| summary.worker_id == id);
    let mut records = Vec::new();
    for app in queries.keys().take(MOST_LOOKED_AT) {
        records.extend(master.record(app.as_str()).await);
    }
    let is_protected = master.security.is_required;
    drawn(page_header, move |page_header| {
        let running: Vec<RunningAttempt> =
            records.iter().flat_map(|record| pages::running_on(record, &worker.worker_id)).collect();
        let now_ms = page_header.now_ms;
        Ok(pages::worker(&pages::Worker {
            worker: &worker,
            running: &running,
            drivers: &drivers,
            is_protected,
            now_ms,
        }))
    })
    .await
}

pub(super) async fn history(State(master): State<Arc<Master>>, relayed: Relay, Query(pairs): Pairs) -> Response {
    let page_header = page_header(&master, relayed);
    let wanted = match pages::WantedHistory::of(&Asked::new(pairs)) {
        Ok(wanted) => wanted,
        Err(why) => return bad(&page_header, &why),
    };
    let (applications, total) = master.summaries(&wanted.filter, wanted.window.offset, wanted.window.limit).await;
    let unreadable = master.history.unreadable();
    drawn(page_header, move |page_header| {
        Ok(pages::history(&pages::History {
            wanted: &wanted,
            applications: &applications,
            total,
            unreadable: &unreadable,
            now_ms: page_header.now_ms,
        }))
    })
    .await
}

/// Every path that is none of ours.
pub(super) async fn missing(State(master): State<Arc<Master>>, relayed: Relay, uri: Uri) -> Response {
    let path: String = uri.path().chars().take(200).collect();
    not_found(&page_header(&master, relayed), &format!("There is no page at '{path}'."))
}

pub(super) const fn gateway_part(master: &Master) -> GatewayPart {
    if master.gateway.is_some() { GatewayPart::Embedded } else { GatewayPart::Absent }
}

pub(super) fn page_header(master: &Master, relayed: Relay) -> PageHeader {
    let status = master.raft.status();
    PageHeader {
        id: master.id,
        role: status.role,
        term: status.term,
        relay_id: relayed.map(|Extension(Relayed { by })| by),
        leader: master.raft.leader_address(),
        now_ms: now_ms(),
    }
}

/// Draws on a blocking thread, because a page of thousands of tasks takes long. When `draw` does not find its subject,
/// the answer is a page that says so.
pub(super) async fn drawn(
    page_header: PageHeader,
    draw: impl FnOnce(&PageHeader) -> Result<Page, String> + Send + 'static,
) -> Response {
    let document = tokio::task::spawn_blocking(move || match draw(&page_header) {
        Ok(page) => (StatusCode::OK, page.document(&page_header)),
        Err(message) => (StatusCode::NOT_FOUND, pages::missing(&message).document(&page_header)),
    });
    match document.await {
        Ok((status, document)) => (status, Html(document)).into_response(),
        Err(error) => {
            tracing::error!("a page could not be drawn: {error}");
            StatusCode::INTERNAL_SERVER_ERROR.into_response()
        }
    }
}

pub(super) fn bad(page_header: &PageHeader, why: &Bad) -> Response {
    (StatusCode::BAD_REQUEST, Html(pages::bad(why).document(page_header))).into_response()
}

pub(super) fn unknown_application(page_header: &PageHeader, id: &str) -> Response {
    let id: String = id.chars().take(200).collect();
    not_found(page_header, &format!("'{id}' is not the id of a known run, driver or submission."))
}

fn not_found(page_header: &PageHeader, message: &str) -> Response {
    (StatusCode::NOT_FOUND, Html(pages::missing(message).document(page_header))).into_response()
}

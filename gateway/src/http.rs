//! The gateway's health and metrics over HTTP, with the pages, the endpoints of jobs and the catalogue for clients of Iceberg.
//! Edge.

use std::sync::Arc;
use std::time::Instant;

use axum::Router;
use axum::extract::State as Extract;
use axum::http::header;
use axum::response::IntoResponse;
use axum::routing::get;
use datafusion::execution::runtime_env::RuntimeEnv;
use lake_engine_base::memory;
use lake_engine_warehouse::{AnswerCounts, Warehouse};
use lake_gateway_base::held::Held;
use lake_http::{Certificate, Guard, Hosts, Limits, harden, own_host_name, refusal_in_text};
use lake_metrics::{CONTENT_TYPE, Page, gateway, process};
use lake_telemetry::trace;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::iceberg::{self, Catalog};
use crate::pages::{self, Pages};

/// Asked for under whatever name a scheduler or a scraper has for this gateway.
const PROBES: [&str; 2] = ["/healthz", "/metrics"];

/// What the port shows.
pub(crate) struct View {
    /// Those of jobs.
    pub(crate) endpoints: Router,
    /// Names that it is asked for by, besides that of the host.
    pub(crate) hosts: Vec<String>,
    pub(crate) started: Instant,
    /// One for each client that may still connect.
    pub(crate) places: Arc<Semaphore>,
    pub(crate) most_connections: usize,
    /// What all queries run in.
    pub(crate) runtime: Arc<RuntimeEnv>,
    pub(crate) memory_bytes: usize,
    pub(crate) warehouse: Held<Arc<Warehouse>>,
    pub(crate) tally: Arc<gateway::Tally>,
}

/// Answers requests until the gateway stops.
pub(crate) async fn serve(
    listener: TcpListener,
    view: View,
    catalog: Catalog,
    pages: Pages,
    certificate: Option<Certificate>,
    stopping: CancellationToken,
) {
    lake_http::serve(listener, router(view, catalog, pages), Limits::default(), certificate, stopping).await;
}

fn router(view: View, catalog: Catalog, pages: Pages) -> Router {
    let endpoints = view.endpoints.clone();
    let hosts = Hosts::new(view.hosts.iter().cloned().chain(own_host_name()), |_| false);
    let routes = Router::new()
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/metrics", get(show_metrics))
        .with_state(Arc::new(view))
        .merge(iceberg::router(catalog))
        .merge(pages::router(pages))
        .merge(endpoints);
    harden(routes, Guard { hosts, any_host: &PROBES, limits: Limits::default(), refusal: refusal_in_text })
}

async fn show_metrics(Extract(view): Extract<Arc<View>>) -> impl IntoResponse {
    let (running_queries, waiting_queries) = view.warehouse.queue_counts();
    let AnswerCounts { bytes, found, missed } = view.warehouse.answer_counts();
    let usage = memory::usage();
    let figures = gateway::Figures {
        uptime: view.started.elapsed(),
        connections: view.most_connections.saturating_sub(view.places.available_permits()),
        most_connections: view.most_connections,
        limit_bytes: usage.limit_bytes,
        used_bytes: usage.used_bytes,
        memory_kills: usage.kills,
        pool_bytes: memory::pool_bytes(view.memory_bytes),
        reserved_bytes: view.runtime.memory_pool.reserved(),
        running_queries,
        waiting_queries,
        pools: view.warehouse.pool_usage(),
        result_cache_bytes: bytes,
        result_cache_hits: found,
        result_cache_misses: missed,
    };
    let mut page = Page::new();
    gateway::write(&mut page, &figures, &view.tally);
    let trace::Counts { exported, dropped } = trace::counts();
    let own = lake_proto::host::process_figures();
    process::write(&mut page, env!("CARGO_PKG_VERSION"), &own, None, exported, dropped);
    ([(header::CONTENT_TYPE, CONTENT_TYPE)], page.into_text())
}

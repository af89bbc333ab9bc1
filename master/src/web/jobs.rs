//! The pages of all jobs and of one. Edge.

use std::sync::Arc;

use axum::extract::{Path, Query, State};
use axum::response::Response;
use lake_web::pages::{self, Asked, WantedJob, WantedTables};

use super::health::Seen;
use super::pages::{Pairs, Relay, bad, drawn, page_header, unknown_application};
use super::{kill_token, schedules};
use crate::master::Master;

pub(super) async fn all(State(master): State<Arc<Master>>, relayed: Relay, Query(pairs): Pairs) -> Response {
    let page_header = page_header(&master, relayed);
    let wanted = match WantedTables::of(&Asked::new(pairs)) {
        Ok(wanted) => wanted,
        Err(why) => return bad(&page_header, &why),
    };
    let (seen, schedules) = (Seen::by(&master), schedules::all(&master));
    drawn(page_header, move |_| {
        let (observed, health) = (seen.observed(), seen.health());
        Ok(pages::jobs(&pages::Jobs { observed, health: &health, schedules: &schedules, wanted: &wanted }))
    })
    .await
}

pub(super) async fn page(
    State(master): State<Arc<Master>>,
    relayed: Relay,
    Path(name): Path<String>,
    Query(pairs): Pairs,
) -> Response {
    let page_header = page_header(&master, relayed);
    let wanted = match WantedJob::of(&Asked::new(pairs)) {
        Ok(wanted) => wanted,
        Err(why) => return bad(&page_header, &why),
    };
    let mut compared = Vec::new();
    for id in wanted.compared().into_iter().flatten() {
        let Some(record) = master.record(id).await else { return unknown_application(&page_header, id) };
        compared.push(record);
    }
    let runs = master.runs_of(&name, u64::MAX, pages::RUNS).await;
    let last = match runs.first().filter(|(run, _)| run.is_over()) {
        Some((run, _)) => master.record(&run.app_id).await.zip(kill_token(&master, &run.app_id)),
        None => None,
    };
    drawn(page_header, move |page_header| {
        if runs.is_empty() {
            return Err(no_such_job(&name));
        }
        let compared = match compared.as_slice() {
            [before, after] => Some([before.as_ref(), after.as_ref()]),
            _ => None,
        };
        let again = last.as_ref().map(|(record, token)| (record.as_ref(), token.as_str()));
        Ok(pages::job(&pages::Job { name: &name, runs: &runs, compared, again, now_ms: page_header.now_ms }))
    })
    .await
}

fn no_such_job(name: &str) -> String {
    let name: String = name.chars().take(200).collect();
    format!("There is no run of a job named '{name}'.")
}

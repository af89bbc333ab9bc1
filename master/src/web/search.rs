//! The page of the search. Edge.

use std::sync::Arc;

use axum::extract::{Query, State};
use axum::response::Response;
use lake_web::pages::{self, Asked, MAX_RUNS_FOUND, Search};

use super::pages::{Pairs, Relay, bad, drawn, gateway_part, page_header};
use crate::master::Master;
use crate::records::SummaryFilter;

pub(super) async fn page(State(master): State<Arc<Master>>, relayed: Relay, Query(pairs): Pairs) -> Response {
    let (page_header, gateway) = (page_header(&master, relayed), gateway_part(&master));
    let text = match pages::search_text(&Asked::new(pairs)) {
        Ok(text) => text,
        Err(why) => return bad(&page_header, &why),
    };
    let filter = SummaryFilter { text: text.clone(), ..SummaryFilter::default() };
    let ((runs, total), all) = (master.summaries(&filter, 0, MAX_RUNS_FOUND).await, master.steps().await);
    drawn(page_header, move |_| Ok(pages::search(&Search { text: &text, all: &all, runs: (&runs, total), gateway })))
        .await
}

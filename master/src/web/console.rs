//! The pages of the gateway at the master's address. Each master asks the gateway itself, because only it knows its visitor. Edge.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Query, State};
use axum::http::request::Parts;
use axum::http::{HeaderName, Method, StatusCode, header};
use axum::response::{Html, IntoResponse, Response};
use axum::routing::{get, post};
use futures::stream;
use lake_http::{CSRF_HEADER, Caller, caller, status_of};
use lake_proto::{ErrorClass, Fault};
use lake_web::pages::gateway::{Catalog, route as gateway};
use lake_web::pages::{self, Asked, route};

use super::pages::{Pairs, bad, drawn, page_header};
use crate::gateway::Gateway;
use crate::master::Master;

/// What a visitor gets of the gateway's headers. Cookies are the master's alone.
const ANSWER_HEADERS: [HeaderName; 3] = [header::CONTENT_TYPE, header::CONTENT_DISPOSITION, header::LOCATION];
const CATALOG_LIMIT: Duration = Duration::from_secs(60);

pub(super) fn router(master: Arc<Master>) -> Router {
    Router::new()
        .route(route::WAREHOUSE, get(warehouse))
        .route(gateway::EDITOR, get(relay_or_explain))
        .route(gateway::EDITOR, post(relay))
        .route(gateway::RUN, post(relay))
        .route(gateway::CATALOG, get(relay))
        .route(gateway::DOWNLOAD, post(relay))
        .route(gateway::TABLE, get(relay))
        .route(gateway::VERSIONS, get(relay))
        .route(gateway::VERSIONS, post(relay))
        .route(gateway::OLDER, get(relay))
        .route(gateway::BRANCHES, get(relay_or_explain))
        .route(gateway::BRANCH, get(relay))
        .route(gateway::QUERIES, get(relay_or_explain))
        .route(gateway::QUERY, get(relay))
        .route(gateway::CANCEL, post(relay))
        .with_state(master)
}

/// A page of the navigation is there without a gateway, too, and says how to get one.
async fn relay_or_explain(State(master): State<Arc<Master>>, visitor: Parts) -> Response {
    match gateway_of(&master) {
        Ok(_) => relay(State(master), visitor, Bytes::new()).await,
        Err(fault) => (StatusCode::OK, error_page(&master, &fault)).into_response(),
    }
}

/// A visitor who leaves drops the request to the gateway, which ends its statement then.
async fn relay(State(master): State<Arc<Master>>, visitor: Parts, body: Bytes) -> Response {
    match send(&master, &visitor, body).await {
        Ok(answer) => stream_response(answer),
        Err(fault) => error_page(&master, &fault),
    }
}

async fn send(master: &Master, visitor: &Parts, body: Bytes) -> Result<reqwest::Response, Fault> {
    let gateway = gateway_of(master)?;
    let path = visitor.uri.path_and_query().map_or("/", |path| path.as_str());
    let mut request = gateway.request(&master.security, visitor, visitor.method.clone(), path).await?;
    if visitor.method == Method::POST {
        let host = visitor.headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
        // The gateway then demands the token of its form, as from a page of its own.
        if caller(&visitor.headers, host)? == Caller::Page {
            request = request.header(header::ORIGIN, gateway.origin());
        }
        for name in [header::CONTENT_TYPE, CSRF_HEADER] {
            if let Some(value) = visitor.headers.get(&name) {
                request = request.header(name, value);
            }
        }
        request = request.body(body);
    }
    request.send().await.map_err(|error| gateway.unreachable(&error))
}

/// An answer that breaks off at the gateway breaks off here, too.
fn stream_response(answer: reqwest::Response) -> Response {
    let (status, headers) = (answer.status(), answer.headers().clone());
    let chunks = stream::try_unfold(answer, |mut answer| async move {
        answer.chunk().await.map(|chunk| chunk.map(|chunk| (chunk, answer)))
    });
    let mut response = (status, Body::from_stream(chunks)).into_response();
    response
        .headers_mut()
        .extend(ANSWER_HEADERS.into_iter().filter_map(|name| headers.get(&name).cloned().map(|value| (name, value))));
    response
}

/// The tables of the gateway that no run knows, for the list of tables and for the search.
async fn warehouse(State(master): State<Arc<Master>>, Query(pairs): Pairs, visitor: Parts) -> Response {
    let page_header = page_header(&master, None);
    let text = match pages::search_text(&Asked::new(pairs)) {
        Ok(text) => text,
        Err(why) => return bad(&page_header, &why),
    };
    let catalog = match catalog(&master, &visitor, &text).await {
        Ok(Ok(catalog)) => catalog,
        Ok(Err(refusal)) => return stream_response(refusal),
        Err(fault) => return error_page(&master, &fault),
    };
    let runs = master.steps().await;
    drawn(page_header, move |_| Ok(pages::warehouse(&runs, &catalog.tables, &text))).await
}

/// The names that the visitor sees, or the gateway's page that says why there are none.
async fn catalog(master: &Master, visitor: &Parts, text: &str) -> Result<Result<Catalog, reqwest::Response>, Fault> {
    let gateway = gateway_of(master)?;
    let request = gateway.request(&master.security, visitor, Method::GET, gateway::CATALOG).await?;
    let answer = request.query(&[("text", text)]).timeout(CATALOG_LIMIT).send().await;
    let answer = answer.map_err(|error| gateway.unreachable(&error))?;
    if answer.status() != StatusCode::OK {
        return Ok(Err(answer));
    }
    let bytes = answer.bytes().await.map_err(|error| gateway.unreachable(&error))?;
    serde_json::from_slice(&bytes).map(Ok).map_err(|_| {
        let message = format!("what answers at {} is no gateway of this release: correct --gateway", gateway.origin());
        Fault::new(ErrorClass::Unavailable, "gateway", message)
    })
}

fn gateway_of(master: &Master) -> Result<&Gateway, Fault> {
    let message = "SQL and the rows of tables need a gateway: start lake gateway, and give the master --gateway with the URL of its \
                   pages; lake up does both";
    master.gateway.as_ref().ok_or_else(|| Fault::new(ErrorClass::NotFound, "gateway", message))
}

fn error_page(master: &Master, fault: &Fault) -> Response {
    let page = if fault.class == ErrorClass::Denied { pages::refused } else { pages::without_gateway };
    (status_of(fault.class), Html(page(&fault.message).document(&page_header(master, None)))).into_response()
}

//! What drivers printed: as a page, and as text. Edge. Ids and names of streams come in, never paths.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use futures::TryStreamExt;
use lake_http::status_of;
use lake_proto::{ErrorClass, Fault, v1};
use lake_record::ApplicationSummary;
use lake_web::pages::{self, Asked, TAIL_BYTES, Tail};
use tokio::time::timeout;

use super::pages::{Pairs, Relay, bad, drawn, page_header, unknown_application};
use crate::master::Master;
use crate::worker_logs::{self, Chunks};

/// A worker that does not answer for longer is not waited for.
const TIME_LIMIT: Duration = Duration::from_secs(3);
/// The page of a run has more to show than the output.
const OUTPUT_LIMIT: Duration = Duration::from_millis(500);
/// Bytes of one answer to who follows a log.
const MOST_BYTES: usize = 1 << 20;
const TEXT: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");

pub(super) async fn page(
    State(master): State<Arc<Master>>,
    relayed: Relay,
    Path(id): Path<String>,
    Query(pairs): Pairs,
) -> Response {
    let page_header = page_header(&master, relayed);
    let stream = match pages::stream_of(&Asked::new(pairs)) {
        Ok(stream) => stream,
        Err(why) => return bad(&page_header, &why),
    };
    let Some(record) = master.record(&id).await else { return unknown_application(&page_header, &id) };
    let tail = tail(&master, &record.summary, stream, TAIL_BYTES).await;
    drawn(page_header, move |_| Ok(pages::logs(&pages::Logs { summary: &record.summary, stream, tail: tail.as_ref() })))
        .await
}

/// A part of a log from `offset` on, or with `download` all of it.
pub(super) async fn text(
    State(master): State<Arc<Master>>,
    relayed: Relay,
    Path(id): Path<String>,
    Query(pairs): Pairs,
) -> Response {
    let page_header = page_header(&master, relayed);
    let asked = Asked::new(pairs);
    let (stream, offset) = match (pages::stream_of(&asked), pages::offset_of(&asked)) {
        (Ok(stream), Ok(offset)) => (stream, offset),
        (Err(why), _) | (_, Err(why)) => return bad(&page_header, &why),
    };
    let Some(record) = master.record(&id).await else { return unknown_application(&page_header, &id) };
    let (master, summary) = (master.as_ref(), &record.summary);
    let answer = match asked.has("download") {
        true => open(master, summary, stream, 0, 0).await.map(|chunks| download(summary, stream, chunks)),
        false => part(master, summary, stream, offset).await.map(IntoResponse::into_response),
    };
    let mut response = answer.unwrap_or_else(|fault| (status_of(fault.class), format!("{fault}\n")).into_response());
    response.headers_mut().insert(header::CONTENT_TYPE, TEXT);
    response
}

/// The whole log as a file, passed on as it comes.
fn download(summary: &ApplicationSummary, stream: &str, chunks: Chunks) -> Response {
    let mut response = Body::from_stream(chunks.map_ok(|chunk| chunk.data)).into_response();
    let name = format!("attachment; filename=\"{}.{stream}.log\"", summary.driver_id);
    if let Ok(name) = HeaderValue::from_str(&name) {
        response.headers_mut().insert(header::CONTENT_DISPOSITION, name);
    }
    response
}

/// The end of what a program in cluster mode has printed, if its worker answers quickly.
pub(super) async fn program_output(master: &Master, summary: &ApplicationSummary, stream: &str) -> Option<String> {
    if !summary.is_program() || summary.deploy_mode != "cluster" {
        return None;
    }
    let tail = tokio::time::timeout(OUTPUT_LIMIT, tail(master, summary, stream, pages::OUTPUT_BYTES)).await;
    Some(tail.ok()?.ok()?.content)
}

/// The last `length` bytes of a log.
async fn tail(master: &Master, summary: &ApplicationSummary, stream: &str, length: u64) -> Result<Tail, Fault> {
    let mut chunks = open(master, summary, stream, 0, length).await?;
    let mut bytes = Vec::new();
    let mut begins = None;
    while let Some(chunk) = next(&mut chunks).await? {
        begins.get_or_insert(chunk.offset);
        bytes.extend_from_slice(&chunk.data);
        // It grows while it is read; the script goes on from there.
        if bytes.len() >= MOST_BYTES {
            break;
        }
    }
    let offset = begins.unwrap_or(0);
    let end = offset.saturating_add(u64::try_from(bytes.len()).unwrap_or(u64::MAX));
    Ok(Tail { content: String::from_utf8_lossy(&bytes).into_owned(), offset, end })
}

async fn part(master: &Master, summary: &ApplicationSummary, stream: &str, offset: u64) -> Result<Vec<u8>, Fault> {
    let mut chunks = open(master, summary, stream, offset, 0).await?;
    let mut bytes = Vec::new();
    while let Some(chunk) = next(&mut chunks).await? {
        bytes.extend_from_slice(&chunk.data);
        if bytes.len() >= MOST_BYTES {
            break;
        }
    }
    Ok(bytes)
}

async fn next(chunks: &mut Chunks) -> Result<Option<v1::LogChunk>, Fault> {
    match timeout(TIME_LIMIT, chunks.try_next()).await {
        Ok(chunk) => Ok(chunk?),
        Err(_) => Err(silent()),
    }
}

/// Begins to read a log where the last attempt of the driver ran: at `offset`, and of its end no more than `tail_bytes`
/// unless that is 0.
async fn open(
    master: &Master,
    summary: &ApplicationSummary,
    stream: &str,
    offset: u64,
    tail_bytes: u64,
) -> Result<Chunks, Fault> {
    let request = v1::ReadLogRequest {
        driver_id: summary.driver_id.clone(),
        stream: stream.to_owned(),
        offset,
        follow: false,
        tail_bytes,
    };
    worker_logs::open(master, summary, request).await
}

fn silent() -> Fault {
    let message = format!("the driver's worker sends no log: it did not go on within {} s", TIME_LIMIT.as_secs());
    Fault::new(ErrorClass::Unavailable, "no-log", message)
}

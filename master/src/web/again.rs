//! Running an ended application once more, by a form of its page. Edge; what is submitted is decided in `lake_web::api`.

use std::sync::Arc;

use axum::Extension;
use axum::body::Bytes;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{Html, IntoResponse, Redirect, Response};
use lake_http::status_of;
use lake_proto::{ErrorClass, Fault};
use lake_web::api::csrf;
use lake_web::api::submission::{BACKFILL_FIELD, Steps, VALUES_FIELD, again, backfill, params_of_form, with_params};
use lake_web::pages::{TOKEN_FIELD, path_of_job, refused};
use uuid::Uuid;

use super::kill::admitted;
use super::pages::{Relay, page_header};
use crate::at_leader;
use crate::master::Master;
use crate::security::Admitted;

/// Leads to the page of the new run, or after a backfill to that of the job.
pub(super) async fn by_form(
    State(master): State<Arc<Master>>,
    relayed: Relay,
    admitted: Option<Extension<Admitted>>,
    path: Result<Path<String>, PathRejection>,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let Ok(Path(id)) = path else { return StatusCode::BAD_REQUEST.into_response() };
    match submit(&master, &id, &headers, &body, admitted.as_deref()).await {
        Ok(page) => Redirect::to(&page).into_response(),
        Err(fault) => (status_of(fault.class), Html(refused(&fault.message).document(&page_header(&master, relayed))))
            .into_response(),
    }
}

/// # Errors
/// As [`admitted`]; `invalid-job` for a run that cannot be repeated, and for wrong parameters; as a submission by a client.
async fn submit(
    master: &Arc<Master>,
    id: &str,
    headers: &HeaderMap,
    body: &[u8],
    by: Option<&Admitted>,
) -> Result<String, Fault> {
    let record = admitted(master, id, headers, csrf::token_of_form(body, TOKEN_FIELD).as_deref()).await?;
    let (params, today, new_id) =
        (params_of_form(body), chrono::Utc::now().date_naive(), || Uuid::now_v7().to_string());
    let field = |name: &str| csrf::token_of_form(body, name);
    if let Some(parameter) = field(BACKFILL_FIELD) {
        let values = field(VALUES_FIELD).unwrap_or_default();
        let requests = read_job(move || backfill(&record, (&parameter, &values), today, new_id)).await?;
        let (count, mut job) = (requests.len(), String::new());
        for (done, request) in requests.into_iter().enumerate() {
            job = request.options.as_ref().map(|options| options.job_name.clone()).unwrap_or_default();
            let submitted = at_leader::submit(master, request, by).await;
            submitted.map_err(|fault| fault.within(format!("{done} of {count} values are submitted")))?;
        }
        return Ok(path_of_job(&job));
    }
    let request = if params.is_empty() {
        let unknown = || Fault::new(ErrorClass::InvalidJob, "request", "expected steps=all or steps=left");
        again(&record, field("steps").and_then(|steps| Steps::named(&steps)).ok_or_else(unknown)?, new_id())?
    } else {
        read_job(move || with_params(&record, params, today, new_id())).await?
    };
    Ok(format!("/applications/{}", at_leader::submit(master, request, by).await?.app_id))
}

/// Reading a job parses all its SQL.
async fn read_job<T: Send + 'static>(read: impl FnOnce() -> Result<T, Fault> + Send + 'static) -> Result<T, Fault> {
    let read = tokio::task::spawn_blocking(read).await;
    read.map_err(|error| Fault::internal(format!("the job was not read: {error}")))?
}

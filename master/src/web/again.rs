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
use lake_web::api::submission::{Steps, again, params_of_form, with_params};
use lake_web::pages::{TOKEN_FIELD, refused};
use uuid::Uuid;

use super::kill::admitted;
use super::pages::{Relay, page_header};
use crate::at_leader;
use crate::master::Master;
use crate::security::Admitted;

/// Leads to the page of the new run.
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
        Ok(app_id) => Redirect::to(&format!("/applications/{app_id}")).into_response(),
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
    let params = params_of_form(body);
    if !params.is_empty() {
        let today = chrono::Utc::now().date_naive();
        // Reading a job parses all its SQL.
        let read = move || with_params(&record, params, today, Uuid::now_v7().to_string());
        let read = tokio::task::spawn_blocking(read).await;
        let request = read.map_err(|error| Fault::internal(format!("the job was not read: {error}")))??;
        return Ok(at_leader::submit(master, request, by).await?.app_id);
    }
    let steps = csrf::token_of_form(body, "steps").and_then(|steps| Steps::named(&steps));
    let steps =
        steps.ok_or_else(|| Fault::new(ErrorClass::InvalidJob, "request", "expected steps=all or steps=left"))?;
    let request = again(&record, steps, Uuid::now_v7().to_string())?;
    Ok(at_leader::submit(master, request, by).await?.app_id)
}

//! Rows to a web server, in batches. Edge.
//!
//! Nothing can be taken back there, so the permission of the run comes first. Each batch has a key by which the server knows it
//! when it is sent again. It follows from the rows: an attempt whose inputs have changed has others, which a server that knew
//! their keys would leave out. The rows come in one order, whatever gave them, so that the same ones are in the same batch.

use arrow::array::RecordBatch;
use arrow::datatypes::Schema;
use arrow::json::writer::{JsonArray, WriterBuilder};
use bytes::Bytes;
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::StreamExt;
use lake_engine_base::batches::with_text_keys;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use lake_engine_stores::http::client::{asked_pause, is_retryable};
use lake_engine_stores::http::retry;
use lake_job::HttpTarget;
use lake_proto::ErrorClass;
use lake_proto::quantity::counted;
use reqwest::StatusCode;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use serde_json::Value;
use sha2::{Digest, Sha256};
use tokio::time::sleep;

use super::files::format::has_non_finite;
use super::web::{Reply, Server};
use super::{Permission, Run, Sent};

/// Of the digest of a batch, what its key has.
const DIGEST_BYTES: usize = 8;

/// Whether the server could be asked. It is not, because each request counts.
///
/// # Errors
/// As [`Server::new`].
pub(super) fn check(stores: &Stores, to: &HttpTarget) -> Result<()> {
    server(stores, to).map(drop)
}

/// All columns that are no lists or parts of others.
pub(super) fn order(columns: &Schema) -> Vec<String> {
    let fields = columns.fields().iter().filter(|field| !field.data_type().is_nested());
    fields.map(|field| field.name().clone()).collect()
}

/// Sends the rows, which are in their [`order`].
///
/// # Errors
/// See [`super::send`]. Batches that the server has taken stay there.
pub(super) async fn send(
    stores: &Stores,
    to: &HttpTarget,
    run: &Run,
    mut rows: SendableRecordBatchStream,
    permission: Permission<'_>,
) -> Result<Sent> {
    let server = server(stores, to)?;
    let mut batches = Batches { server, run, sent: Sent::default(), number: 0 };
    permission.await?;
    let (mut waiting, mut count) = (Vec::new(), 0);
    while let Some(batch) = rows.next().await.transpose()? {
        for (field, values) in batch.schema_ref().fields().iter().zip(batch.columns()) {
            if has_non_finite(values.as_ref()) {
                batches
                    .sent
                    .warnings
                    .insert(format!("column '{}' has NaN or infinity, which is sent as null", field.name()));
            }
        }
        let mut begin = 0;
        while begin < batch.num_rows() {
            let length = (to.batch_rows - count).min(batch.num_rows() - begin);
            waiting.push(batch.slice(begin, length));
            begin += length;
            count += length;
            if count == to.batch_rows {
                batches.send(&waiting).await?;
                (waiting, count) = (Vec::new(), 0);
            }
        }
    }
    if count > 0 {
        batches.send(&waiting).await?;
    }
    Ok(batches.sent)
}

fn server(stores: &Stores, to: &HttpTarget) -> Result<Server> {
    let headers: Vec<_> = to.headers.iter().map(|(name, value)| (name.as_str(), value)).collect();
    Server::new(stores, &to.url, &headers)
}

struct Batches<'a> {
    server: Server,
    run: &'a Run,
    sent: Sent,
    number: u32,
}

impl Batches<'_> {
    /// Sends one batch, again and again until the server has taken it or says that it never will.
    async fn send(&mut self, rows: &[RecordBatch]) -> Result<()> {
        let mut body = Vec::new();
        let mut writer = WriterBuilder::new().with_explicit_nulls(true).build::<_, JsonArray>(&mut body);
        for batch in rows {
            writer.write(&with_text_keys(batch)?)?;
        }
        writer.finish()?;
        self.number += 1;
        let Run { job, export, number, .. } = self.run;
        let digest: String =
            Sha256::digest(&body).iter().take(DIGEST_BYTES).map(|byte| format!("{byte:02x}")).collect();
        let key = HeaderValue::try_from(format!("{job}/{export}/{number}/{}/{digest}", self.number));
        let key = key.map_err(|_| EngineError::internal("the name of a job is no header"))?;
        let headers: HeaderMap = [
            (HeaderName::from_static("idempotency-key"), key),
            (CONTENT_TYPE, HeaderValue::from_static("application/json")),
        ]
        .into_iter()
        .collect();
        let (body, mut tries) = (Bytes::from(body), 0);
        loop {
            tries += 1;
            let (error, asked) = match self.server.post(&[], headers.clone(), body.clone()).await {
                Ok(reply) if is_taken(&reply) => break,
                // 409 may say that an earlier request with this key is still in work.
                Ok(reply)
                    if reply.status == StatusCode::CONFLICT || is_retryable(reply.status.as_u16(), &reply.headers) =>
                {
                    (self.refused(&reply), asked_pause(&reply.headers))
                }
                Ok(reply) => return Err(self.refused(&reply)),
                Err(error) if error.is_transient() => (error, None),
                Err(error) => return Err(error),
            };
            let Some(pause) = retry::pause(tries, asked) else { return Err(error) };
            tracing::warn!(pause_s = pause.as_secs_f64(), "a batch is sent again after a pause: {error}");
            sleep(pause).await;
        }
        self.sent.rows += rows.iter().map(|batch| u64::try_from(batch.num_rows()).unwrap_or(0)).sum::<u64>();
        self.sent.bytes += u64::try_from(body.len()).unwrap_or(0);
        Ok(())
    }

    fn refused(&self, reply: &Reply) -> EngineError {
        let (class, code) = match reply.status.as_u16() {
            status if is_retryable(status, &reply.headers) => (ErrorClass::Unavailable, "http-unavailable"),
            401 | 403 | 407 => (ErrorClass::Denied, "http-denied"),
            404 | 410 => (ErrorClass::NotFound, "http-not-found"),
            300..=399 | 405 | 501 | 505 => (ErrorClass::InvalidJob, "http-refused"),
            _ => (ErrorClass::DataQuality, "export-value"),
        };
        let (server, said) = (self.server.shown(), self.server.said(reply));
        let taken = counted(self.sent.rows, "row");
        let hint = match reply.status.as_u16() {
            207 => "; that does not show that it has taken all rows of the batch",
            300..=399 => "; write the address that it redirects to into 'url'",
            _ => "",
        };
        let message = format!("after {taken}, {server} answered {} to batch {}{said}{hint}", reply.status, self.number);
        EngineError::new(class, code, message)
    }
}

/// Whether the server has all rows of a batch. With 207 only the body says so.
fn is_taken(reply: &Reply) -> bool {
    if reply.status != StatusCode::MULTI_STATUS {
        return reply.status.is_success();
    }
    let outcomes = outcomes("", &serde_json::from_slice::<Value>(&reply.body).unwrap_or_default());
    !outcomes.is_empty() && !outcomes.contains(&false)
}

/// For each field at any depth that reports an outcome, whether that is a success.
fn outcomes(name: &str, value: &Value) -> Vec<bool> {
    match (name, value) {
        ("status" | "statusCode" | "status_code", Value::Number(status)) => match status.as_u64() {
            Some(207) => Vec::new(),
            status => vec![matches!(status, Some(200..=299))],
        },
        ("success" | "ok", Value::Bool(is_success)) => vec![*is_success],
        ("error" | "errors" | "failed", _) => vec![matches!(value.to_string().as_str(), "null" | "false" | "0" | "[]")],
        (_, Value::Array(items)) => items.iter().flat_map(|item| outcomes("", item)).collect(),
        (_, Value::Object(members)) => members.iter().flat_map(|(name, member)| outcomes(name, member)).collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests;

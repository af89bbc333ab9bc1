//! The calls by which `lake_spark` runs `foreachBatch` and listeners in the program's own process. Edge: they wait.
//!
//! Each is a `Command.extension` with JSON, and is answered in the same way.

use bytes::Bytes;
use lake_proto::Fault;
use prost_types::Any;
use serde::Deserialize;
use serde_json::{Value, json};

use super::handle::wait;
use crate::client::Client;
use crate::columns::unreadable;
use crate::messages::{decode, encode};

const TYPE_URL: &str = "type.googleapis.com/lake.StreamCall";

#[derive(Deserialize)]
#[serde(tag = "call", rename_all = "snake_case")]
enum Call {
    /// Reports on the batch `done`, and waits for the next: its number and relation, or `null` when the query has ended.
    NextBatch { run_id: String, done: Option<u64>, error: Option<String> },
    /// Stops a query without waiting, as its own function must.
    RequestStop { run_id: String },
    /// Has events kept from now on.
    Listen,
    /// Waits for events. It gives `null` after the last one.
    Events,
    /// There are no events after those so far.
    EndEvents,
}

/// `None` for another extension.
pub(super) async fn answer(client: &Client, extension: &Bytes) -> Result<Option<Bytes>, Fault> {
    let Any { type_url, value } = decode(extension)?;
    if type_url != TYPE_URL {
        return Ok(None);
    }
    let call = serde_json::from_slice(&value).map_err(|error| unreadable(format!("a call about a stream: {error}")))?;
    let events = &client.queries.events;
    let answer = match call {
        Call::NextBatch { run_id, done, error } => next_batch(client, &run_id, done, error).await,
        Call::RequestStop { run_id } => {
            client.queries.find(&run_id).inspect(|handle| handle.stopping.cancel());
            Value::Null
        }
        Call::Listen | Call::EndEvents => {
            events.send_modify(|events| events.is_open = matches!(call, Call::Listen));
            Value::Null
        }
        Call::Events => {
            wait(events, |events| (!events.is_open || !events.waiting.is_empty()).then_some(())).await;
            let mut taken = Vec::new();
            events.send_modify(|events| taken = std::mem::take(&mut events.waiting));
            if taken.is_empty() { Value::Null } else { taken.into() }
        }
    };
    Ok(Some(encode(&Any { type_url, value: answer.to_string().into_bytes() })))
}

async fn next_batch(client: &Client, run_id: &str, done: Option<u64>, error: Option<String>) -> Value {
    let Some(handle) = client.queries.find(run_id) else { return Value::Null };
    handle.status.send_modify(|status| {
        if status.offered.take_if(|(batch, _)| Some(*batch) == done).is_some() {
            status.outcome = Some(error.map_or(Ok(()), Err));
        }
    });
    let offer = |(batch, relation): &(u64, String)| json!({"batch": batch, "relation": relation});
    handle.wait(|status| status.offered.as_ref().map(offer).or_else(|| status.end.as_ref().map(|_| Value::Null))).await
}

//! `observe` of a stream: the queries of its metrics, and their values in the progress of a batch. Edge: resolves them.

use arrow::array::RecordBatch;
use chrono::Utc;
use lake_engine_base::EngineError;
use lake_engine_streaming::check_observed_metrics;
use lake_engine_warehouse::PinnedQuery;
use lake_proto::Fault;
use serde_json::{Value, json};

use crate::client::Client;
use crate::observed::literal;
use crate::part::Observed;

/// The query of each name. The session must have the stream's sources.
pub(super) async fn pin(client: &Client, observed: &[Observed]) -> Result<Vec<(String, PinnedQuery)>, Fault> {
    let mut pinned = Vec::new();
    for (index, Observed { name, query, description }) in observed.iter().enumerate() {
        match observed.iter().take(index).find(|earlier| earlier.name == *name) {
            // A union or a join may have one DataFrame twice.
            Some(earlier) if earlier.description == *description => continue,
            Some(_) => {
                let message = format!("two observations have the name '{name}': rename one [DUPLICATED_METRICS_NAME]");
                return Err(EngineError::invalid("stream-query", message).into());
            }
            None => {}
        }
        let query = client.session.pin(query.clone());
        check_observed_metrics(name, &Box::pin(client.session.resolve(&query, Utc::now())).await?.1)?;
        pinned.push((name.clone(), query));
    }
    Ok(pinned)
}

/// Adds the metrics as encoded literals, which `lake_spark.observed_metrics` reads. JSON would lose their types and their order.
pub(super) fn add_to_progress(progress: &mut Value, metrics: &[(String, RecordBatch)]) -> Result<(), EngineError> {
    let mut encoded = Vec::new();
    for (name, row) in metrics {
        let values = row.columns().iter().map(|column| Ok(literal(column)?.to_vec()));
        let values = values.collect::<Result<Vec<_>, EngineError>>()?;
        let keys: Vec<&String> = row.schema_ref().fields().iter().map(|field| field.name()).collect();
        encoded.push(json!({"name": name, "keys": keys, "values": values}));
    }
    if let Some(progress) = progress.as_object_mut().filter(|_| !encoded.is_empty()) {
        progress.insert("encodedMetrics".to_owned(), encoded.into());
    }
    Ok(())
}

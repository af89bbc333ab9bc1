//! Reports a model that a step has trained to the tracking server that the environment names. Edge.
//!
//! It never fails a run. A version whose driver was lost right after its commit is only in the table.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_binary_array, as_float64_array, as_string_array};
use datafusion::logical_expr::{ident, lit};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{DeltaTable, DeltaTableProvider};
use lake_engine_models::{MODEL, ONNX};
use lake_engine_session::session::{local_config, session};
use lake_job::{Model, Table};
use lake_telemetry::mlflow::Trained;
use serde_json::Value;
use url::Url;

use crate::run::Run;

/// Hands over what the run has added to the table of a model.
pub(crate) async fn report(run: &Run, table: &Table, location: &Url) {
    let (Some(tracking), Some(model)) = (&run.tracking, &table.model) else { return };
    match Box::pin(trained(run, table, model, location)).await {
        Ok(trained) => tracking.report(trained),
        Err(error) => tracing::warn!(table = %table.name, "a trained model could not be read to be logged: {error}"),
    }
}

async fn trained(run: &Run, table: &Table, model: &Model, location: &Url) -> Result<Trained> {
    let missing = || EngineError::internal("a step has trained no model");
    let written = DeltaTable::open(&run.stores, location).await?.ok_or_else(missing)?;
    let session = session(local_config(1), run.runtime.clone(), run.stores.clone());
    let versions = session.read_table(Arc::new(DeltaTableProvider::new(written)))?;
    let versions = versions.filter(ident("run_id").eq(lit(run.identity.run_id.as_str())))?.collect().await?;
    let version = versions.iter().find(|batch| batch.num_rows() > 0).ok_or_else(missing)?;
    let mut measures = Vec::new();
    for name in ["learned_rows", "held_out_rows"].into_iter().chain(Model::MEASURES) {
        measures.extend(number(version, name)?.map(|measure| (name.to_owned(), measure)));
    }
    Ok(Trained {
        job: run.pipeline.name.clone(),
        model: table.name.table.clone(),
        run_id: run.identity.run_id.clone(),
        table: table.location.clone(),
        trained_at_ms: run.identity.moment.timestamp_millis(),
        parameters: parameters(model),
        measures,
        document: text(version, MODEL)?.ok_or_else(missing)?,
        onnx: binary(version, ONNX)?.ok_or_else(missing)?,
    })
}

/// The keys of a model, as job.toml and the plans have them.
fn parameters(model: &Model) -> Vec<(String, String)> {
    let Ok(Value::Object(keys)) = serde_json::to_value(model) else { return Vec::new() };
    let shown = |value: Value| match value {
        Value::String(text) => text,
        other => other.to_string(),
    };
    keys.into_iter().map(|(key, value)| (key, shown(value))).collect()
}

/// The number in the first row of a column; `None` for NULL, and where an older table has no such column.
fn number(rows: &RecordBatch, name: &str) -> Result<Option<f64>> {
    let Some(column) = rows.column_by_name(name) else { return Ok(None) };
    let numbers = cast(column, &DataType::Float64)?;
    Ok(as_float64_array(&numbers)?.iter().next().flatten())
}

fn text(rows: &RecordBatch, name: &str) -> Result<Option<String>> {
    let Some(column) = rows.column_by_name(name) else { return Ok(None) };
    let texts = cast(column, &DataType::Utf8)?;
    Ok(as_string_array(&texts)?.iter().next().flatten().map(str::to_owned))
}

fn binary(rows: &RecordBatch, name: &str) -> Result<Option<Vec<u8>>> {
    let Some(column) = rows.column_by_name(name) else { return Ok(None) };
    let values = cast(column, &DataType::Binary)?;
    Ok(as_binary_array(&values)?.iter().next().flatten().map(<[u8]>::to_vec))
}

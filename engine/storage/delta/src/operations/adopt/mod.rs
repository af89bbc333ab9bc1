//! Tables that are made of data files which exist already: `convert` takes a folder of Parquet files, `clone` the files of another
//! table. Edge.

mod clone;
mod convert;

use std::collections::BTreeMap;
use std::sync::Arc;

use deltalake_core::kernel::CommitInfo;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::Stores;
use lake_proto::ErrorClass;
use serde_json::json;
use url::Url;

pub use self::clone::{CloneDepth, CloneMetrics, TableClone};
pub use self::convert::convert;
use crate::log::entry::{COMMIT_ID, Draft, ENGINE, Put, put, read};
use crate::snapshot::branching;

/// How the history describes a first commit.
fn commit_info(operation: &str, parameters: &[(&str, String)], metrics: &BTreeMap<String, String>) -> CommitInfo {
    CommitInfo {
        timestamp: Some(chrono::Utc::now().timestamp_millis()),
        operation: Some(operation.to_owned()),
        operation_parameters: Some(parameters.iter().map(|(name, value)| ((*name).to_owned(), json!(value))).collect()),
        is_blind_append: Some(false),
        engine_info: Some(ENGINE.to_owned()),
        user_name: lake_engine_base::author::current(),
        info: [("operationMetrics".to_owned(), json!(metrics))].into(),
        ..CommitInfo::default()
    }
}

/// Writes version 0 of a table. After any doubt the log decides.
async fn put_first(stores: &Arc<Stores>, location: &Url, mut draft: Draft) -> Result<()> {
    crate::transaction::run::label(stores, location, &mut draft)?;
    stores.probe(location).await?;
    let (root, id) = (stores.rooted(location)?, uuid::Uuid::new_v4().to_string());
    draft.info.info.insert(COMMIT_ID.to_owned(), json!(id));
    Box::pin(branching::fork_new(stores, location)).await?;
    let body = draft.encode()?;
    let error = match put(root.as_ref(), 0, body.clone()).await {
        Put::Written => {
            crate::transaction::iceberg::after_entries(
                stores,
                location,
                &[String::from_utf8_lossy(&body).into_owned()],
            )
            .await;
            return Box::pin(branching::confirm(stores)).await;
        }
        Put::Doubtful(error) => error.within(format!("cannot create table '{location}'")),
        Put::Exists => {
            let message =
                format!("another program has created table '{location}' meanwhile: look at it, or name another place");
            EngineError::new(ErrorClass::Conflict, ErrorCode::TableExists, message)
        }
    };
    let is_ours = read(root.as_ref(), 0).await?.is_some_and(|entry| entry.commit_id == Some(id));
    if is_ours { Box::pin(branching::confirm(stores)).await } else { Err(error) }
}

fn unwritable(error: serde_json::Error) -> EngineError {
    EngineError::internal(format!("the metadata of a table cannot be written: {error}"))
}

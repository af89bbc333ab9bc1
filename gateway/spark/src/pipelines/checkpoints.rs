//! Refuses a stream whose checkpoint folder Spark has written. Edge: lists the folder.
//!
//! Lake keeps what a stream has read in its table. It would not know what Spark has read, and add those rows again.

use std::sync::Arc;

use futures::TryStreamExt as _;
use lake_engine_base::EngineError;
use lake_engine_stores::Stores;
use lake_gateway_base::apart::apart;
use lake_job::resolve_location;
use lake_proto::places::Right;
use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::WriteStreamOperationStart;

use crate::client::Client;
use crate::problem::unsupported;

/// A query with a name and without a folder has its checkpoint below this one.
const DEFAULT_FOLDER: &str = "spark.sql.streaming.checkpointLocation";

/// # Errors
/// `invalid-job` (code `spark-unsupported`) for a folder with Spark's offsets; `unavailable` when its store does not answer.
pub(super) async fn refuse_spark_checkpoint(client: &Client, query: &WriteStreamOperationStart) -> Result<(), Fault> {
    let Some(folder) = folder(client, query) else { return Ok(()) };
    match Box::pin(has_offsets(client, &folder)).await {
        Ok(false) => Ok(()),
        Ok(true) => Err(unsupported(
            "a checkpointLocation that Spark has written, on a shared gateway,",
            "start the program with spark-submit, which goes on from there",
        )),
        Err(fault) if fault.class == ErrorClass::Unavailable => Err(fault),
        // The folder is only the name of the query, so it may be one that the gateway cannot open.
        Err(_) => {
            let warning =
                "a checkpointLocation cannot be read: if Spark has written it, the stream reads all input again";
            client.warn(warning.to_owned());
            Ok(())
        }
    }
}

fn folder(client: &Client, query: &WriteStreamOperationStart) -> Option<String> {
    if let Some((_, folder)) = query.options.iter().find(|(key, _)| key.eq_ignore_ascii_case("checkpointLocation")) {
        return Some(folder.clone());
    }
    let parent = client.settings().get(DEFAULT_FOLDER)?.to_owned();
    (!query.query_name.is_empty()).then(|| format!("{}/{}", parent.trim_end_matches('/'), query.query_name))
}

async fn has_offsets(client: &Client, folder: &str) -> Result<bool, Fault> {
    let invalid = || EngineError::invalid("source-path", "the checkpointLocation is no path");
    let here = std::env::current_dir().unwrap_or_default();
    let offsets = format!("{}/offsets", folder.trim_end_matches('/'));
    let offsets = resolve_location(&offsets, &here).map_err(|_| invalid())?;
    let url = offsets.parse().map_err(|_| invalid())?;
    let path = Stores::path(&url)?;
    let is_in_warehouse = url.as_str().starts_with(&format!("{}/", client.warehouse.root().trim_end_matches('/')));
    let stores: Arc<Stores> = if is_in_warehouse {
        client.warehouse.stores().clone()
    } else {
        client.files.stores_for(url.as_str(), Right::Read)?.clone()
    };
    let listing = move || async move {
        let first = stores.store(&url)?.list(Some(&path)).try_next().await?;
        Ok::<_, EngineError>(first.is_some())
    };
    Ok(apart(listing).await?)
}

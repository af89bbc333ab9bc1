//! Whether a run is done that has a job name of its own, for those that no master remembers. Edge.
//!
//! The tables say it: a commit has a transaction that is named after the job.

use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_delta::DeltaTable;
use lake_engine_stores::{RetryLimit, Stores, parse_url};
use lake_engine_tables::catalog;
use lake_job::Pipeline;
use lake_proto::Fault;

use crate::inputs::{profiles, transaction};

/// Whether a run of a job with this name has committed all of its tables, and sent what it exports.
///
/// # Errors
/// As opening its tables; one that is not there is not committed.
pub async fn is_done(pipeline: &Pipeline) -> Result<bool, Fault> {
    let stores = Arc::new(Stores::new(profiles(pipeline)).with_retry_limit(RetryLimit::Short));
    let pipeline = &catalog::resolved(pipeline.clone(), &stores).await?;
    for table in &pipeline.tables {
        let Some(found) = DeltaTable::open(&stores, &parse_url(&table.location)?).await? else { return Ok(false) };
        if found.txn_version(&transaction(pipeline, table, 0).0).await?.is_none() {
            return Ok(false);
        }
    }
    for export in &pipeline.exports {
        if !lake_engine_connectors::export::is_done(
            &stores,
            export,
            &lake_engine_connectors::export::Run::of(pipeline, export, 0, ""),
        )
        .await?
        {
            return Ok(false);
        }
    }
    Ok(true)
}

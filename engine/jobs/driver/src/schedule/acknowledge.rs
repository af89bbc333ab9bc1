//! Lets databases forget the changes that all tables of a job have. Edge: reads tables, and speaks to databases.
//!
//! That is the last thing in a run, and nothing depends on it: a run that is cut before leaves a longer log, and the next one
//! begins behind what its tables remember.

use std::collections::{BTreeMap, BTreeSet};

use lake_engine_base::{EngineError, Result};
use lake_engine_connectors::source::stream::{position_id, started_id};
use lake_engine_delta::DeltaTable;
use lake_engine_postgres::wal;
use lake_engine_stores::parse_url;
use lake_job::{DatabaseSource, Follower, SourceInput};

use crate::inputs::slot_name;
use crate::run::Run;

/// For each connection over which the job follows changes. `failure` is why the run has ended early.
pub(crate) async fn acknowledge(run: &Run, failure: Option<&EngineError>) {
    let mut connections: BTreeMap<&str, &[Follower]> = BTreeMap::new();
    for source in &run.pipeline.sources {
        if let SourceInput::Postgres(DatabaseSource { connection, changes: Some(followers), .. }) = &source.input {
            connections.insert(connection, followers);
        }
    }
    for (connection, followers) in connections {
        // After a passing failure a commit may still be on its way.
        let is_settled = !failure.is_some_and(EngineError::is_transient);
        if let Err(error) = Box::pin(of_connection(run, connection, followers, is_settled)).await {
            tracing::warn!(
                connection,
                error.code = error.code(),
                "the database keeps its log until the next run: {error}"
            );
        }
    }
}

async fn of_connection(run: &Run, connection: &str, followers: &[Follower], is_settled: bool) -> Result<()> {
    let mut least: Option<i64> = None;
    let mut starts: BTreeSet<i64> = BTreeSet::new();
    for follower in followers {
        let Some(table) = DeltaTable::open(&run.stores, &parse_url(&follower.location)?).await? else { continue };
        let id = position_id(&format!("lake/{}/{}", run.pipeline.name, follower.table), &follower.source);
        // One that has no position begins with a copy, which needs nothing of what is there now.
        let Some(position) = table.txn_version(&id).await? else { continue };
        least = Some(least.map_or(position, |least| least.min(position)));
        starts.extend(table.txn_version(&started_id(&id)).await?);
    }
    // The server was started again, and a table has yet to compare its position with the log before it.
    if starts.len() > 1 {
        return Ok(());
    }
    let position = least.and_then(|least| u64::try_from(least).ok());
    // When none has one, the slot that a failed step has left would only fill the disk of the server.
    if position.is_none() && !is_settled {
        return Ok(());
    }
    let slot = slot_name(&run.pipeline, connection);
    if run.logs.acknowledge(&slot, position) {
        return Ok(());
    }
    wal::acknowledge(&run.stores, connection, &slot, position, starts.pop_first()).await
}

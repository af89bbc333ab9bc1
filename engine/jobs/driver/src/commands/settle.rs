//! The last driver of an application that ended while an attempt of it may have been committing: it runs no step, it
//! finds out what became of them. Edge.

use std::sync::Arc;
use std::time::Instant;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::{DeltaTable, Settled, committed, settle};
use lake_engine_stores::{Stores, parse_url};
use lake_engine_tables::{catalog, pending_commits};
use lake_job::{Pipeline, Table};
use lake_proto::v1::StepRecord;
use lake_proto::{ErrorClass, StepState};

use crate::inputs::transaction;
use crate::report::record;
use crate::run::{Commits, Identity};
use crate::step::export;

/// Settles and records the steps of `tables`, each whether or not the others can be settled.
///
/// # Errors
/// The first failure: `not-found` when a table is gone, else the store's class.
pub(crate) async fn execute(
    pipeline: &Pipeline,
    identity: &Identity,
    stores: &Arc<Stores>,
    commits: &dyn Commits,
    tables: &[String],
) -> Result<()> {
    let pipeline = &catalog::resolved(pipeline.clone(), stores).await?;
    let mut failure = None;
    for name in tables {
        let table = pipeline.tables.iter().find(|table| table.name.to_string() == *name);
        let settled = match table {
            Some(table) => step(pipeline, table, identity, stores, commits).await,
            None => Box::pin(export::settle(pipeline, name, identity, stores)).await,
        };
        let recorded = match settled {
            Ok(record) => {
                tracing::info!(table = name, outcome = record.outcome, version = record.version, "settled");
                commits.record(record).await
            }
            Err(error) => Err(error.within(format!("settling table {name}"))),
        };
        if let Err(error) = recorded {
            failure.get_or_insert(error);
        }
    }
    failure.map_or(Ok(()), Err)
}

async fn step(
    pipeline: &Pipeline,
    table: &Table,
    identity: &Identity,
    stores: &Arc<Stores>,
    commits: &dyn Commits,
) -> Result<StepRecord> {
    let started = Instant::now();
    let location = parse_url(&table.location)?;
    let Some(snapshot) = DeltaTable::open(stores, &location).await? else {
        // It was there when the commit was permitted.
        let message = format!("there is no Delta table at {location} any more");
        return Err(EngineError::new(ErrorClass::NotFound, ErrorCode::Table, message));
    };
    let mut transaction = transaction(pipeline, table, identity.run_number);
    let mut last_round = None;
    if pipeline.trigger.keeps_running() {
        // Each round has a transaction of its own. The next one keeps out what is still on its way, whatever its number is.
        let last = snapshot.txn_version(&transaction.0).await?.filter(|last| *last >= identity.run_number);
        if let Some(last) = last {
            last_round = committed(&snapshot, snapshot.version(), &(transaction.0.clone(), last)).await?;
            transaction.1 = last.saturating_add(1);
        }
    }
    let settled = settle(stores, &snapshot, transaction.clone(), &identity.run_id).await?;
    let may_write = || commits.check();
    if let Err(error) = Box::pin(pending_commits::finish(stores, &location, &transaction.0, &may_write)).await {
        // What became of the table is known all the same. The next step on it tries again.
        tracing::warn!(table = %table.name, error.code = error.code(), "quarantined rows wait: {error}");
    }
    Ok(match (settled, last_round) {
        (Settled::Committed(committed), _) | (Settled::Fenced { .. }, Some(committed)) => {
            record::with(record::ended(table, StepState::Committed, committed.version, started), &committed)
        }
        (Settled::Fenced { version }, None) => record::ended(table, StepState::Fenced, version, started),
    })
}

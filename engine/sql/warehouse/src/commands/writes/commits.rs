//! Commits what statements have written: one table by its log, several by a publication. Edge.

use std::sync::Arc;

use chrono::Utc;
use lake_engine_base::Result;
use lake_engine_delta::transaction::publication::Publication;
use lake_engine_delta::{CommitRequest, DeltaTable, Snapshot, commit};
use lake_engine_stores::Stores;
use lake_engine_tables::unique_keys::has_keys;
use lake_engine_tables::write::Uncommitted;
use lake_proto::ErrorCode;

use super::{ATTEMPTS, TRANSACTION, history, is_applied};
use crate::session::{Session, write_settings};

/// Commits what was written on top of `base`.
///
/// # Errors
/// As [`commit`].
pub(crate) async fn commit_rows(session: &Session, base: Snapshot, rows: &Uncommitted) -> Result<()> {
    let (warehouse, began) = (&session.warehouse, Utc::now());
    let Some((base, version)) = put_rows(session, &warehouse.stores, base, rows).await? else { return Ok(()) };
    warehouse.commits.record(&base, version, began);
    warehouse.record_commit(base.location().as_str(), version, &rows.written);
    warehouse.after_commit(&base, version);
    Ok(())
}

/// Commits to all tables, or to none.
///
/// # Errors
/// As [`commit`] and [`Publication::publish`].
pub(crate) async fn commit_tables(session: &Session, tables: &[(Snapshot, Uncommitted)]) -> Result<()> {
    if let [(base, rows)] = tables {
        return Box::pin(commit_rows(session, base.clone(), rows)).await;
    }
    let (warehouse, began, mut attempt) = (&session.warehouse, Utc::now(), 1);
    let published = loop {
        let staging = warehouse.stores.staging();
        for (base, rows) in tables {
            Box::pin(put_rows(session, &staging, base.clone(), rows)).await?;
        }
        let publishing = async { Publication::check(&staging).await?.publish(&|| Ok(())).await };
        match Box::pin(publishing).await {
            // Staging knows what the statements have read, and says whether the conflict is a real one.
            Err(error) if error.kind() == ErrorCode::DeltaConflict && attempt < ATTEMPTS => attempt += 1,
            // The client must not repeat it.
            Err(error) if error.kind() == ErrorCode::PublishPending => {
                *session.warning.lock() = Some(error.0.message);
                return Ok(());
            }
            outcome => break outcome?,
        }
    };
    for (table, (_, rows)) in published.iter().zip(tables) {
        warehouse.record_commit(table.base.location().as_str(), *table.versions.end(), &rows.written);
        for version in table.versions.clone() {
            warehouse.commits.record(&table.base, version, began);
            warehouse.after_commit(&table.base, version);
        }
    }
    Ok(())
}

/// The new version, and what it is on top of: a blind append goes behind whatever others have added meanwhile. `None` when they
/// have committed the same batch.
async fn put_rows(
    session: &Session,
    stores: &Arc<Stores>,
    mut base: Snapshot,
    rows: &Uncommitted,
) -> Result<Option<(Snapshot, i64)>> {
    if let Some(warning) = Box::pin(session.warehouse.audit.check(&base)).await? {
        *session.warning.lock() = Some(warning);
    }
    // A newer version of the table would not have its new shape.
    let (is_added, mut attempt) = (rows.change.is_blind() && !base.is_reshaped(), 1);
    loop {
        let last = base.txn_version(TRANSACTION).await?.unwrap_or(0);
        match Box::pin(commit(stores, &base, commit_request(session, rows, last))).await {
            Err(error) if error.kind() == ErrorCode::DeltaConflict && is_added && attempt < ATTEMPTS => {
                base = match DeltaTable::open(stores, base.location()).await? {
                    Some(newer) if takes_same_files(&newer, &base) => newer,
                    _ => return Err(error),
                };
                if is_applied(&base, rows.states.first()).await? {
                    return Ok(None);
                }
                attempt += 1;
            }
            outcome => return Ok(Some((base, outcome?.version()))),
        }
    }
}

/// Whether files that were written and checked for one version of a table fit another.
fn takes_same_files(one: &Snapshot, other: &Snapshot) -> bool {
    one.id() == other.id()
        && one.schema() == other.schema()
        && one.columns().physical == other.columns().physical
        && one.partition_columns() == other.partition_columns()
        && one.constraints() == other.constraints()
        && one.identity_columns().eq(other.identity_columns())
        && !has_keys(one)
}

/// `last` is the version that the table has of [`TRANSACTION`].
pub(super) fn commit_request(session: &Session, rows: &Uncommitted, last: i64) -> CommitRequest {
    CommitRequest {
        change: rows.change.clone(),
        adds: rows.adds().cloned().collect(),
        txn: (TRANSACTION.to_owned(), last + 1 + i64::from(uuid::Uuid::new_v4().as_fields().0)),
        states: rows.states.clone(),
        metrics: history::metrics(rows),
        user_metadata: rows.user_metadata.clone().or_else(|| session.spark_setting(write_settings::USER_METADATA)),
    }
}

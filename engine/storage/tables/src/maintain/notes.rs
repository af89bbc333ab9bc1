//! Commits that neither add nor remove files: they note an operation in the history, or change the protocol. Edge.

use lake_engine_base::Result;
use lake_engine_delta::{Change, CommitRequest, Snapshot, checkpoint_if_due, commit};

use super::{TRANSACTION, next_number};

/// Commits an operation with its parameters and metrics on top of `table`, with the protocol and metadata that this has.
///
/// # Errors
/// As [`commit()`].
pub async fn commit_operation(
    table: &Snapshot,
    operation: &'static str,
    parameters: Vec<(&'static str, String)>,
    metrics: &[(&str, u64)],
) -> Result<()> {
    let request = CommitRequest {
        change: Change { operation, parameters, ..Change::append() },
        adds: Vec::new(),
        txn: next_transaction(table).await?,
        states: Vec::new(),
        metrics: metrics.iter().map(|(name, number)| ((*name).to_owned(), number.to_string())).collect(),
        user_metadata: None,
    };
    let outcome = Box::pin(commit(table.stores(), table, request)).await?;
    Box::pin(checkpoint_if_due(table, outcome.version())).await;
    Ok(())
}

/// The transaction of the next commit that keeps the table in order.
///
/// # Errors
/// The store's class.
pub async fn next_transaction(table: &Snapshot) -> Result<(String, i64)> {
    Ok((TRANSACTION.to_owned(), next_number(table).await?))
}

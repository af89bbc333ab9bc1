//! The rows that an Iceberg table has got since a step last read it. Edge.
//!
//! The step's commit remembers the id of the snapshot. Ids are random: only their parents give snapshots an order.

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_iceberg::metadata::{Snapshot, TableMetadata};
use lake_job::{OnChange, Start, TableName};
use lake_proto::ErrorClass;

use super::tables::replaced;
use super::{Begin, Cursor, Reader};
use crate::source::Opened;
use crate::source::iceberg::{IcebergTable, Selection};

/// The position in a table that was never written.
const NO_SNAPSHOT: i64 = 0;

/// The rows of `table`, called `name`, that the reader has not read, and what its commit has to remember.
///
/// # Errors
/// As [`super::new_rows`].
pub async fn new_snapshots(name: &TableName, table: &IcebergTable, reader: &Reader<'_>) -> Result<(Opened, Cursor)> {
    let (metadata, start) = (&table.metadata, reader.streams.start);
    let (of_source, of_table) = transaction_ids(name, table, reader);
    let after = if start == Start::Anew { None } else { reader.position(&of_table).await? };
    if after.is_none() && start == Start::Last && reader.position(&of_source).await?.is_some() {
        return Err(replaced(name));
    }
    let current = metadata.current_snapshot()?;
    let later = after.and_then(|after| metadata.snapshots_between(after, current));
    // `None` stands for all rows.
    let appends = match (after, later) {
        (Some(NO_SNAPSHOT), _) => None,
        (_, Some(later)) => Some(appends(name, later, reader.streams.on_change)?),
        (Some(after), None) if start == Start::Last => return Err(unreachable_snapshot(name, metadata, after)),
        (_, None) => (reader.begin(&name.to_string()).await? == Begin::Later).then(Vec::new),
    };
    let opened = match appends {
        None => table.open_snapshot(&Selection::Current).await?,
        Some(appends) => {
            let schema = metadata.schema(metadata.current_schema_id)?;
            let opened = table.open_files(schema, current, table.added_files(&appends).await?).await?;
            Opened { position: format!("{} after {}", opened.position, after.unwrap_or(NO_SNAPSHOT)), ..opened }
        }
    };
    let position = position(metadata)?;
    Ok((opened, Cursor::Table(vec![(of_table, position), (of_source, position)])))
}

/// Whether the table has another snapshot than the one that the reader has read.
///
/// # Errors
/// The store's class.
pub async fn has_new_snapshots(name: &TableName, table: &IcebergTable, reader: &Reader<'_>) -> Result<bool> {
    let (_, of_table) = transaction_ids(name, table, reader);
    Ok(reader.position(&of_table).await? != Some(position(&table.metadata)?))
}

/// The first says, also after the table was replaced, that the source was read before.
fn transaction_ids(name: &TableName, table: &IcebergTable, reader: &Reader<'_>) -> (String, String) {
    let of_source = format!("{}/from/{name}", reader.id);
    let of_table = format!("{of_source}/iceberg/{}", table.id());
    (of_source, of_table)
}

fn position(metadata: &TableMetadata) -> Result<i64> {
    let id = metadata.current_snapshot()?.map_or(NO_SNAPSHOT, |snapshot| snapshot.snapshot_id);
    // Delta Lake takes a transaction with a negative version for one that was removed.
    if id < 0 {
        let message =
            format!("stream() cannot keep its position at the negative snapshot id {id}: read the table whole");
        return Err(EngineError::new(ErrorClass::InvalidJob, "iceberg", message));
    }
    Ok(id)
}

/// Those of the later snapshots that have new rows.
fn appends<'a>(name: &TableName, mut later: Vec<&'a Snapshot>, on_change: OnChange) -> Result<Vec<&'a Snapshot>> {
    let change = later.iter().rfind(|snapshot| !snapshot.is_append() && !snapshot.is_compaction());
    if let Some(change) = change.filter(|_| on_change != OnChange::Skip) {
        let message = format!(
            "table {name} has changed or deleted rows in snapshot {} ({}): run the job with --full-refresh to read all of it \
             again, or pass over such snapshots with on_change = \"skip\"",
            change.snapshot_id,
            change.operation()
        );
        return Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::RowsChanged, message));
    }
    later.retain(|snapshot| snapshot.is_append());
    Ok(later)
}

fn unreachable_snapshot(name: &TableName, metadata: &TableMetadata, after: i64) -> EngineError {
    let cause =
        if metadata.snapshot(after).is_some() { "the table was rolled back, or later ones" } else { "snapshots" };
    let message = format!(
        "table {name} was read up to snapshot {after}, from which no line of snapshots leads to the current one: {cause} have \
         expired; run the job with --full-refresh to read all of it again, or with --start-at now to go on with what arrives \
         from now on"
    );
    EngineError::not_found(ErrorCode::HistoryGone, message)
}

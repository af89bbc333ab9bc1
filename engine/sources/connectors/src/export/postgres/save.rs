//! `df.write.jdbc`: rows into a table in one transaction. No run repeats it, so it leaves no mark. Edge.

use arrow::datatypes::Schema;
use datafusion::physical_plan::SendableRecordBatchStream;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_postgres::{JdbcSettings, connected, identifier, release_snapshots};
use lake_engine_stores::Stores;
use lake_job::DatabaseTarget;
use lake_proto::ErrorClass;
use serde::{Deserialize, Serialize};

use super::{Prepared, Transfer, columns, insert, target};
use crate::export::{Found, Run};

/// A table that a program writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseTable {
    /// Its connection, and its names in their exact case. Mode and keys have no meaning here.
    pub target: DatabaseTarget,
    /// How its rows are replaced.
    pub replacement: Replacement,
    /// Columns of a new table with their types in the server's SQL, where these are not the usual ones.
    pub column_types: Vec<(String, String)>,
    /// How values are converted to the types of a table that is there.
    pub settings: JdbcSettings,
}

/// What the mode `overwrite` does with a table that is there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Replacement {
    /// Drops it, and makes it with the columns of the rows.
    Recreate,
    /// Empties it.
    Truncate,
    /// Empties it, and the tables that refer to it.
    TruncateCascade,
}

/// Writes the rows, and makes the table where it is missing. After an error the table is as it was.
///
/// # Errors
/// `conflict` (code `table-exists`) for a table that is refused; `invalid-job` for columns that do not fit; the server's class.
pub async fn save_table(
    stores: &Stores,
    to: &DatabaseTable,
    found: Found,
    rows: SendableRecordBatchStream,
) -> Result<()> {
    let session = connected(stores, &to.target.connection).await?;

    let transfer = Transfer { session: &session, to: &to.target, run: &no_run(), advance: None };
    transfer.begin().await?;
    if let Some((prepared, statements)) = Box::pin(prepare(&transfer, to, found, &rows.schema())).await? {
        transfer
            .run(&format!("CREATE TEMPORARY TABLE lake_rows ({}) ON COMMIT DROP", insert::staged(&prepared.assigned)))
            .await?;
        // The table is locked only after the last row has arrived.
        Box::pin(transfer.stage(insert::STAGED, &prepared, rows)).await?;
        unlock_target(&transfer, &prepared, found).await?;
        transfer.run(&statements).await?;
    }
    transfer.run("COMMIT").await?;
    session.close().await;
    Ok(())
}

/// The program may have read the table that it replaces. TRUNCATE and DROP would wait for the lock of that read.
pub(super) async fn unlock_target(transfer: &Transfer<'_>, prepared: &Prepared, found: Found) -> Result<()> {
    match found {
        Found::Replace => Box::pin(release_snapshots(transfer.session, &prepared.target.name)).await,
        Found::Keep | Found::Leave | Found::Refuse => Ok(()),
    }
}

pub(super) const fn no_run() -> Run {
    Run { job: String::new(), export: String::new(), number: 0, id: String::new() }
}

/// The target, and the statements that bring the staged rows into it. `None` when it is left as it is.
pub(super) async fn prepare(
    transfer: &Transfer<'_>,
    to: &DatabaseTable,
    found: Found,
    rows: &Schema,
) -> Result<Option<(Prepared, String)>> {
    let mut target = target::find_folded(transfer.session, &to.target, str::to_owned).await?;
    let name = target.name.clone();
    let mut statements = match (found, to.replacement) {
        _ if target.columns.is_none() => Vec::new(),
        (Found::Keep, _) => Vec::new(),
        (Found::Leave, _) => return Ok(None),
        (Found::Refuse, _) => {
            let message = format!("table {} already exists: write mode('append') or mode('overwrite')", target.shown);
            return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::TableExists, message));
        }
        (Found::Replace, Replacement::Truncate) => vec![format!("TRUNCATE ONLY {name}")],
        (Found::Replace, Replacement::TruncateCascade) => vec![format!("TRUNCATE ONLY {name} CASCADE")],
        (Found::Replace, Replacement::Recreate) => {
            target.columns = None;
            vec![format!("DROP TABLE {name}")]
        }
    };
    let assigned = match &target.columns {
        Some(there) => columns::assign_jdbc(rows, &target.shown, there, &to.settings)?,
        None => columns::of_new_table(rows)?,
    };
    statements.push(to.settings.set_time_zone());
    if target.columns.is_none() {
        statements.push(format!("CREATE TABLE {name} ({})", columns::definitions(&assigned, &[])));
        for (column, kind) in &to.column_types {
            let own = assigned.iter().map(|given| &given.column).find(|own| own.eq_ignore_ascii_case(column));
            statements.push(format!("ALTER TABLE {name} ALTER {} TYPE {kind}", identifier(own.unwrap_or(column))));
        }
    }
    let insert = insert::insert(&name, &assigned, &[]);
    statements.push(insert.clone());
    Ok(Some((Prepared { target, assigned, keys: Vec::new(), insert, changes: None }, statements.join("; "))))
}

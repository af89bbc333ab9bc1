//! Rows into a table of a PostgreSQL database. Edge.
//!
//! One transaction of one session does it. Its rows come by binary COPY into a table that only the session sees. Then the run
//! leaves its mark (`marks`), by which a repeat finds out that its rows are there, and the target gets them. Until the commit,
//! readers see the target as it was. A server removes all that a lost session had. How far streams were read is in the same
//! transaction (`positions`; docs/design/external-systems.md#exports-to-postgresql).
//!
//! Rooms: `target`, `save`, `tasks`, `marks` and `positions` (edge: they talk to the server); `columns`, `types`, `encode`, `insert`, `changes`,
//! `losses`, `errors` (pure).

mod changes;
mod columns;
mod encode;
mod errors;
mod insert;
mod losses;
mod marks;
mod positions;
pub(super) mod save;
mod target;
pub(super) mod tasks;
#[cfg(test)]
mod tests;
mod types;

use std::pin::pin;

use arrow::datatypes::Schema;
use bytes::Bytes;
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::{SinkExt, StreamExt};
use lake_engine_base::{EngineError, Result};
use lake_engine_postgres::{Session, connected, get};
use lake_engine_stores::Stores;
use lake_job::{DatabaseTarget, ExportMode};
use lake_pg_values::binary::{COPY_HEADER, COPY_TRAILER};
use lake_proto::{ErrorClass, point};

use self::changes::Changes;
use self::columns::Assigned;
use self::errors::REFUSED_VALUE;
use self::insert::STAGED;
use self::marks::Marks;
use self::positions::Kept;
use self::target::Target;
use self::types::Wire;
use super::marks::{Claim, overtaken};
use super::{Advance, Known, Permission, Run, Sent};

/// Settings hold for the transaction alone, because a pooler may give the connection to others. Text is read the same way
/// whatever the defaults of the user are, and long transfers are not cut off. When this host is lost, the server ends the
/// session after a minute.
const BEGIN: &str = "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE; SET LOCAL lock_timeout = '60s'; \
                     SET LOCAL statement_timeout = 0; SET LOCAL idle_in_transaction_session_timeout = 0; \
                     SET LOCAL tcp_keepalives_idle = 30; SET LOCAL tcp_keepalives_interval = 10; \
                     SET LOCAL tcp_keepalives_count = 3; SET LOCAL TimeZone = 'UTC'; SET LOCAL DateStyle = 'ISO, YMD'; \
                     SET LOCAL standard_conforming_strings = on";
/// Bytes of one message.
const MESSAGE_BYTES: usize = 1 << 20;

/// Looks whether the target takes rows with these columns: in a transaction that is taken back.
///
/// # Errors
/// As [`send`], before its first row.
pub(super) async fn check(
    stores: &Stores,
    to: &DatabaseTarget,
    run: &Run,
    advance: Option<&Advance>,
    columns: &Schema,
) -> Result<()> {
    let session = connected(stores, &to.connection).await?;
    let transfer = Transfer { session: &session, to, run, advance };
    transfer.begin().await?;
    let prepared = transfer.prepare(columns).await?;
    transfer.make_beside(&prepared.target).await?;
    transfer.make_target(&prepared).await?;
    transfer.run("ROLLBACK").await?;
    session.close().await;
    Ok(())
}

/// Sends the rows, unless this run has done so before.
///
/// # Errors
/// See [`super::send`].
pub(super) async fn send(
    stores: &Stores,
    to: &DatabaseTarget,
    run: &Run,
    advance: Option<&Advance>,
    rows: SendableRecordBatchStream,
    permission: Permission<'_>,
) -> Result<Sent> {
    let session = connected(stores, &to.connection).await?;
    let transfer = Transfer { session: &session, to, run, advance };
    transfer.make_marks().await?;
    transfer.begin().await?;
    // On an error the session ends, and with it the transaction.
    let sent = Box::pin(transfer.fill(rows, permission)).await?;
    if !sent.is_repeat {
        point::reached("export-before-commit");
        if let Err(error) = transfer.run("COMMIT").await {
            // When the answer is lost, the mark says what came of it.
            let is_unclear = error.class() == ErrorClass::Unavailable;
            if !is_unclear || Box::pin(last_run(stores, to, run)).await.unwrap_or_default() != Some(run.number) {
                return Err(error);
            }
        }
        point::reached("export-after-commit");
    }
    session.close().await;
    Ok(sent)
}

/// How far the streams of the export were sent.
///
/// # Errors
/// The server's class.
pub(super) async fn recall(stores: &Stores, to: &DatabaseTarget, run: &Run) -> Result<Known> {
    let session = connected(stores, &to.connection).await?;
    let transfer = Transfer { session: &session, to, run, advance: None };
    transfer.begin().await?;
    let target = target::find(&session, to).await?;
    let last = Marks::beside(&target, &session, run).last().await?;
    let known = Kept::beside(&target, &session, run).recall(last).await?;
    transfer.run("ROLLBACK").await?;
    session.close().await;
    Ok(known)
}

/// Whether this run has sent its rows; when it has not, it never will.
///
/// # Errors
/// The server's class.
pub(super) async fn settle(stores: &Stores, to: &DatabaseTarget, run: &Run) -> Result<bool> {
    let session = connected(stores, &to.connection).await?;
    let transfer = Transfer { session: &session, to, run, advance: None };
    transfer.make_marks().await?;
    transfer.begin().await?;
    let target = target::find(&session, to).await?;
    let claim = Marks::beside(&target, &session, run).fence(&target, to).await?;
    transfer.run("COMMIT").await?;
    session.close().await;
    Ok(claim == Claim::Done)
}

/// Whether some run of the export has sent its rows.
///
/// # Errors
/// The server's class.
pub(super) async fn is_done(stores: &Stores, to: &DatabaseTarget, run: &Run) -> Result<bool> {
    Ok(last_run(stores, to, run).await?.is_some())
}

/// The number of the last run of the export, if it has sent its rows.
async fn last_run(stores: &Stores, to: &DatabaseTarget, run: &Run) -> Result<Option<i64>> {
    let session = connected(stores, &to.connection).await?;
    let transfer = Transfer { session: &session, to, run, advance: None };
    transfer.begin().await?;
    let target = target::find(&session, to).await?;
    let last = Marks::beside(&target, &session, run).last().await?;
    transfer.run("ROLLBACK").await?;
    session.close().await;
    Ok(last)
}

/// The way of the rows of one run into their target.
struct Transfer<'a> {
    session: &'a Session,
    to: &'a DatabaseTarget,
    run: &'a Run,
    /// `None` when the export reads no stream.
    advance: Option<&'a Advance>,
}

/// A target that takes the rows.
struct Prepared {
    target: Target,
    assigned: Vec<Assigned>,
    /// Names of the target's columns that identify a row.
    keys: Vec<String>,
    insert: String,
    /// `None` when the rows are no changes.
    changes: Option<Changes>,
}

impl Transfer<'_> {
    async fn run(&self, statements: &str) -> Result<()> {
        let run = self.session.client().batch_execute(statements).await;
        run.map_err(|error| errors::of(self.session, &error))
    }

    async fn begin(&self) -> Result<()> {
        self.run(BEGIN).await?;
        self.session.wish().await
    }

    /// In a transaction of its own: other exports are not to wait for the rows of this one.
    async fn make_marks(&self) -> Result<()> {
        self.begin().await?;
        let target = target::find(self.session, self.to).await?;
        self.make_beside(&target).await?;
        self.run("COMMIT").await
    }

    /// Makes the tables that remember the export, where they are missing.
    async fn make_beside(&self, target: &Target) -> Result<()> {
        Marks::beside(target, self.session, self.run).make().await?;
        if self.advance.is_some() {
            Kept::beside(target, self.session, self.run).make().await?;
        }
        Ok(())
    }

    /// Makes the table for the rows on their way. The server plans the statements that will bring them into a target that is
    /// there, so that types, keys and rights are looked at before the first row.
    async fn prepare(&self, rows: &Schema) -> Result<Prepared> {
        let target = target::find(self.session, self.to).await?;
        let has_changes = self.advance.is_some_and(|advance| advance.has_changes);
        let rows = if has_changes { changes::own_columns(rows) } else { rows.clone() };
        let assigned = match &target.columns {
            Some(columns) => columns::assign(&rows, &target.shown, columns)?,
            None => columns::of_new_table(&rows)?,
        };
        let keys = columns::keys(&assigned, &self.to.keys)?;
        let changes = has_changes.then(|| Changes::of(&target.name, &assigned, &keys));
        let staged = changes.as_ref().map_or_else(|| insert::staged(&assigned), |changes| changes.staged.clone());
        self.run(&format!("CREATE TEMPORARY TABLE lake_rows ({staged}) ON COMMIT DROP")).await?;
        let insert = insert::insert(&target.name, &assigned, &keys);
        if target.columns.is_some() {
            // The locks of this look end with it. The rows may take hours: a change of the table would wait for them, and all
            // readers for that change.
            self.run("SAVEPOINT look").await?;
            Marks::beside(&target, self.session, self.run).check_owner(&target, self.to).await?;
            self.run(&format!("EXPLAIN {insert}")).await?;
            if self.to.mode == ExportMode::Replace {
                self.run(&format!("EXPLAIN DELETE FROM {}", target.name)).await?;
            }
            if let Some(changes) = &changes {
                self.run(&format!("EXPLAIN {}", changes.delete)).await?;
            }
            self.run("ROLLBACK TO SAVEPOINT look; RELEASE SAVEPOINT look").await?;
        }
        Ok(Prepared { target, assigned, keys, insert, changes })
    }

    /// Makes the target where it is missing. It comes late, because others wait for its name.
    async fn make_target(&self, prepared: &Prepared) -> Result<()> {
        if prepared.target.columns.is_some() {
            return Ok(());
        }
        let definitions = columns::definitions(&prepared.assigned, &prepared.keys);
        self.run(&format!("CREATE TABLE {} ({definitions})", prepared.target.name)).await
    }

    /// All but the commit.
    async fn fill(&self, rows: SendableRecordBatchStream, permission: Permission<'_>) -> Result<Sent> {
        let repeat = Sent { is_repeat: true, ..Sent::default() };
        let found = target::find(self.session, self.to).await?;
        if Marks::beside(&found, self.session, self.run).has_run().await? {
            return Ok(repeat);
        }
        let prepared = self.prepare(&rows.schema()).await?;
        let mut sent = Box::pin(self.stage(STAGED, &prepared, rows)).await?;
        if let Some(changes) = &prepared.changes {
            self.run(&changes.keep_latest).await?;
        }
        Box::pin(self.check_keys(&prepared)).await?;
        sent.warnings.extend(Box::pin(self.check_values(&prepared)).await?);
        permission.await?;
        let target = &prepared.target;
        // From here on others may wait for this session: the server ends it when this process hangs.
        self.run("SET LOCAL idle_in_transaction_session_timeout = '60s'").await?;
        match Marks::beside(target, self.session, self.run).claim(target, self.to, sent.rows).await? {
            Claim::Granted => {}
            Claim::Done => return Ok(repeat),
            Claim::Overtaken => return Err(overtaken(&target.shown)),
        }
        // The mark is locked now, so no other run moves the positions.
        let kept = Kept::beside(target, self.session, self.run);
        match self.advance {
            Some(advance) => kept.advance(advance).await?,
            None => kept.forget().await?,
        }
        self.make_target(&prepared).await?;
        if let Some(changes) = &prepared.changes {
            self.run(&changes.delete).await?;
        }
        if self.to.mode == ExportMode::Replace {
            // Readers go on, and writers wait. TRUNCATE would make readers wait, and show some of them an empty table.
            let name = &target.name;
            self.run(&format!("LOCK TABLE {name} IN SHARE ROW EXCLUSIVE MODE; DELETE FROM {name}")).await?;
        }
        self.run(&prepared.insert).await?;
        Ok(sent)
    }

    /// Refuses staged rows that the next upsert would not find.
    async fn check_keys(&self, prepared: &Prepared) -> Result<()> {
        if prepared.keys.is_empty() {
            return Ok(());
        }
        let sql = insert::has_null_keys(&prepared.assigned, &prepared.keys);
        let row = self.session.client().query_one(&sql, &[&prepared.target.name]).await;
        let has_null: bool = get(&row.map_err(|error| errors::of(self.session, &error))?, 0)?;
        if !has_null {
            return Ok(());
        }
        let message = format!(
            "rows have NULL in 'keys' ({}), so each run would add them to table {} again: filter them, give them a value with \
             coalesce, or make the unique index with NULLS NOT DISTINCT",
            prepared.keys.join(", "),
            prepared.target.shown
        );
        Err(EngineError::new(ErrorClass::DataQuality, "export-keys", message))
    }

    /// Refuses staged values that the target would store as others, and gives warnings about those that it rounds.
    async fn check_values(&self, prepared: &Prepared) -> Result<Vec<String>> {
        let mut warnings = Vec::new();
        let columns = prepared.target.columns.as_deref().unwrap_or_default();
        for (index, given) in prepared.assigned.iter().enumerate() {
            let Some(column) = columns.iter().find(|column| column.name == given.column) else { continue };
            let Some((loss, sql)) = losses::query(index, given, column) else { continue };
            let row = self.session.client().query_one(&sql, &[]).await;
            let is_changed: bool = get(&row.map_err(|error| errors::of(self.session, &error))?, 0)?;
            if !is_changed {
                continue;
            }
            let message = format!(
                "column '{}' has a value that {} in table {} rounds or cuts: do that in the query of the export, or widen the \
                 column",
                column.name, column.type_name, prepared.target.shown
            );
            match loss {
                losses::Loss::Precision => warnings.push(message),
                losses::Loss::Value => return Err(EngineError::new(ErrorClass::DataQuality, REFUSED_VALUE, message)),
            }
        }
        Ok(warnings)
    }

    /// Brings the rows into a table of the server, where they wait.
    async fn stage(&self, table: &str, prepared: &Prepared, mut rows: SendableRecordBatchStream) -> Result<Sent> {
        let failed = |error: tokio_postgres::Error| errors::of(self.session, &error);
        let mut wires: Vec<Wire> = prepared.assigned.iter().map(|given| given.wire.clone()).collect();
        if prepared.changes.is_some() {
            wires.extend(changes::WIRES);
        }
        let copy = format!("COPY {table} FROM STDIN (FORMAT binary)");
        let sink = self.session.client().copy_in::<str, Bytes>(&copy).await.map_err(failed)?;
        let mut sink = pin!(sink);
        let mut sent = Sent::default();
        let mut buffer = COPY_HEADER.to_vec();
        loop {
            let batch = rows.next().await.transpose()?;
            match &batch {
                Some(batch) => encode::encode(batch, &wires, &mut buffer)?,
                None => buffer.extend_from_slice(COPY_TRAILER),
            }
            if batch.is_some() && buffer.len() < MESSAGE_BYTES {
                continue;
            }
            let mut bytes = Bytes::from(std::mem::take(&mut buffer));
            sent.bytes += u64::try_from(bytes.len()).unwrap_or(0);
            while !bytes.is_empty() {
                let message = bytes.split_to(bytes.len().min(MESSAGE_BYTES));
                sink.send(message).await.map_err(failed)?;
            }
            if batch.is_none() {
                break;
            }
        }
        sent.rows = sink.as_mut().finish().await.map_err(failed)?;
        Ok(sent)
    }
}

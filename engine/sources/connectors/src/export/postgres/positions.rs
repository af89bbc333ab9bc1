//! How far the streams of an export were sent to a target, in the table `lake_export_positions` beside it. They move in the
//! transaction that shows the rows. Edge.

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_postgres::{Session, get, identifier};
use lake_proto::ErrorClass;
use tokio_postgres::Error;

use super::errors;
use super::marks::MAKING;
use super::target::Target;
use crate::export::{Advance, Known, Run};

const TABLE: &str = "lake_export_positions";
const OWN: &str = "job = $1 AND export = $2 AND target = $3";

/// The positions of one export for one target.
pub(super) struct Kept<'a> {
    target: &'a Target,
    session: &'a Session,
    run: &'a Run,
    /// With quotes.
    table: String,
}

impl<'a> Kept<'a> {
    pub(super) fn beside(target: &'a Target, session: &'a Session, run: &'a Run) -> Self {
        Self { target, session, run, table: format!("{}.{}", identifier(&target.schema), identifier(TABLE)) }
    }

    /// Makes the table where it is missing.
    ///
    /// # Errors
    /// `denied` when the user may make none.
    pub(super) async fn make(&self) -> Result<()> {
        if self.exists().await? {
            return Ok(());
        }
        let sql = format!(
            "{MAKING}; CREATE TABLE IF NOT EXISTS {} (job text NOT NULL, export text NOT NULL, target text NOT NULL, \
             input text NOT NULL, read_until bigint NOT NULL, run_number bigint NOT NULL, \
             PRIMARY KEY (job, export, target, input))",
            self.table
        );
        self.session.client().batch_execute(&sql).await.map_err(|error| self.failed(&error))
    }

    /// What is known of the target. `last` is the last run of the export that has sent rows, looked up before this.
    ///
    /// # Errors
    /// The server's class.
    pub(super) async fn recall(&self, last: Option<i64>) -> Result<Known> {
        let mut known = self.read().await?;
        // A later run has filled another table, or has read no stream and could not remove the positions: they may not say what
        // this table has.
        if last > known.run_number {
            known.positions.by_id.clear();
        }
        if self.target.columns.is_some() {
            let sql = format!("SELECT EXISTS (SELECT FROM {})", self.target.name);
            let row = self.session.client().query_one(&sql, &[]).await.map_err(|error| self.failed(&error))?;
            known.positions.has_rows = get(&row, 0)?;
        }
        Ok(known)
    }

    /// Moves the positions. The transaction must have left the mark of the run, which keeps other runs of the export waiting.
    ///
    /// # Errors
    /// `conflict` (code `export-raced`) when they are not those behind which the rows were read; the server's class.
    pub(super) async fn advance(&self, advance: &Advance) -> Result<()> {
        let (client, target) = (self.session.client(), &self.target.shown);
        if self.read().await?.run_number != advance.after_run {
            let message = format!(
                "another run of the job has exported to table {target} while this one read the new rows: none of them is \
                 sent; run the job again"
            );
            return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::ExportRaced, message));
        }
        let Run { job, export, number, .. } = self.run;
        self.delete().await?;
        let sql = format!(
            "INSERT INTO {} (job, export, target, input, read_until, run_number) VALUES ($1, $2, $3, $4, $5, $6)",
            self.table
        );
        for (input, position) in &advance.positions {
            let inserted = client.execute(&sql, &[job, export, target, input, position, number]).await;
            inserted.map_err(|error| self.failed(&error))?;
        }
        Ok(())
    }

    /// Removes the positions, in the transaction of a run that reads no stream. Its mark alone would not do, because the fence of
    /// a later run takes the place of that.
    ///
    /// # Errors
    /// The server's class.
    pub(super) async fn forget(&self) -> Result<()> {
        // The table may be that of another user, and an export without streams needs no rights in it.
        let sql = "SELECT coalesce(has_table_privilege(t, 'SELECT') AND has_table_privilege(t, 'DELETE'), false) \
                   FROM (SELECT to_regclass($1)::oid AS t) AS positions";
        let row = self.session.client().query_one(sql, &[&self.table]).await.map_err(|error| self.failed(&error))?;
        let may_delete: bool = get(&row, 0)?;
        if may_delete { self.delete().await } else { Ok(()) }
    }

    async fn delete(&self) -> Result<()> {
        let sql = format!("DELETE FROM {} WHERE {OWN}", self.table);
        let deleted = self.session.client().execute(&sql, &[&self.run.job, &self.run.export, &self.target.shown]).await;
        deleted.map(drop).map_err(|error| self.failed(&error))
    }

    /// The positions and their run. A target that is missing has none: it gets all rows again.
    async fn read(&self) -> Result<Known> {
        let mut known = Known::default();
        if self.target.columns.is_none() || !self.exists().await? {
            return Ok(known);
        }
        let sql = format!("SELECT input, read_until, run_number FROM {} WHERE {OWN}", self.table);
        let rows = self.session.client().query(&sql, &[&self.run.job, &self.run.export, &self.target.shown]).await;
        for row in rows.map_err(|error| self.failed(&error))? {
            known.positions.by_id.insert(get(&row, 0)?, get(&row, 1)?);
            known.run_number = Some(get(&row, 2)?);
        }
        Ok(known)
    }

    async fn exists(&self) -> Result<bool> {
        let row = self.session.client().query_one("SELECT to_regclass($1) IS NOT NULL", &[&self.table]).await;
        get(&row.map_err(|error| self.failed(&error))?, 0)
    }

    fn failed(&self, error: &Error) -> EngineError {
        errors::of(self.session, error)
    }
}

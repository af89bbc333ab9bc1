//! What the schema of a target remembers: for each export of each job the last run that has sent its rows, in the table
//! `lake_exports`. The mark is in the transaction that shows the rows. Edge.

use lake_engine_base::{EngineError, Result};
use lake_engine_postgres::{Session, get, identifier};
use lake_job::{DatabaseTarget, ExportMode};
use tokio_postgres::Row;

use super::errors;
use super::target::Target;
use crate::export::Run;
use crate::export::marks::{Claim, FENCED, Mark, TABLE, is_same, owner};

/// Keeps sessions from making the table at once. The number means nothing.
pub(super) const MAKING: &str = "SELECT pg_advisory_xact_lock(7301957134)";

/// The table of marks beside a target.
pub(super) struct Marks<'a> {
    session: &'a Session,
    run: &'a Run,
    /// With quotes.
    table: String,
}

fn mark(row: &Row) -> Result<Mark> {
    Ok(Mark {
        job: get(row, 0)?,
        export: get(row, 1)?,
        mode: get(row, 2)?,
        number: get(row, 3)?,
        rows: get(row, 4)?,
        is_here: get(row, 5)?,
    })
}

impl<'a> Marks<'a> {
    pub(super) fn beside(target: &Target, session: &'a Session, run: &'a Run) -> Self {
        Self { session, run, table: format!("{}.{}", identifier(&target.schema), identifier(TABLE)) }
    }

    async fn exists(&self) -> Result<bool> {
        let row = self.session.client().query_one("SELECT to_regclass($1) IS NOT NULL", &[&self.table]).await;
        get(&row.map_err(|error| errors::of(self.session, &error))?, 0)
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
             mode text NOT NULL, run_number bigint NOT NULL, run_id text NOT NULL, row_count bigint NOT NULL, \
             exported_at timestamp with time zone NOT NULL DEFAULT clock_timestamp(), PRIMARY KEY (job, export))",
            self.table
        );
        let made = self.session.client().batch_execute(&sql).await;
        made.map_err(|error| errors::of(self.session, &error))
    }

    /// The marks of this export and of all that send rows to `target`; none without a table.
    async fn read(&self, target: &str) -> Result<Vec<Mark>> {
        if !self.exists().await? {
            return Ok(Vec::new());
        }
        let sql = format!(
            "SELECT job, export, mode, run_number, row_count, target = $3 FROM {} \
             WHERE (job = $1 AND export = $2) OR target = $3",
            self.table
        );
        let rows = self.session.client().query(&sql, &[&self.run.job, &self.run.export, &target]).await;
        let rows = rows.map_err(|error| errors::of(self.session, &error))?;
        rows.iter().map(mark).collect()
    }

    /// The number of the last run of this export, if it has sent its rows.
    ///
    /// # Errors
    /// The server's class.
    pub(super) async fn last(&self) -> Result<Option<i64>> {
        // No table has such a name.
        let own = self.read("").await?.into_iter().next();
        Ok(own.filter(|mark| mark.rows != FENCED).map(|mark| mark.number))
    }

    /// Whether this run has sent its rows.
    ///
    /// # Errors
    /// The server's class.
    pub(super) async fn has_run(&self) -> Result<bool> {
        Ok(self.last().await? == Some(self.run.number))
    }

    /// Refuses a target that others fill, where one export would delete the rows of the other.
    ///
    /// # Errors
    /// `invalid-job` (code `export-owner`).
    pub(super) async fn check_owner(&self, target: &Target, to: &DatabaseTarget) -> Result<()> {
        let marks = self.read(&target.shown).await?;
        let is_ours = marks.iter().any(|mark| mark.is_here && is_same(mark, self.run));
        let has_rows = if to.mode == ExportMode::Replace && !is_ours {
            let sql = format!("SELECT EXISTS (SELECT FROM {})", target.name);
            let row = self.session.client().query_one(&sql, &[]).await;
            get(&row.map_err(|error| errors::of(self.session, &error))?, 0)?
        } else {
            false
        };
        match owner(&marks, self.run, to.mode, has_rows) {
            None => Ok(()),
            Some(why) => Err(EngineError::invalid("export-owner", format!("table {} {why}", target.shown))),
        }
    }

    /// Leaves the mark of the run, unless it is there or a later one is. Waits for another driver of the run that is about to
    /// commit.
    ///
    /// # Errors
    /// The server's class.
    pub(super) async fn claim(&self, target: &Target, to: &DatabaseTarget, rows: u64) -> Result<Claim> {
        self.leave(target, to, i64::try_from(rows).unwrap_or(i64::MAX)).await
    }

    /// Keeps the rows of the run away, unless they are there.
    ///
    /// # Errors
    /// The server's class.
    pub(super) async fn fence(&self, target: &Target, to: &DatabaseTarget) -> Result<Claim> {
        self.leave(target, to, FENCED).await
    }

    async fn leave(&self, target: &Target, to: &DatabaseTarget, rows: i64) -> Result<Claim> {
        let sql = format!(
            "INSERT INTO {} AS m (job, export, target, mode, run_number, run_id, row_count) \
             VALUES ($1, $2, $3, $4, $5, $6, $7) ON CONFLICT (job, export) DO UPDATE SET target = EXCLUDED.target, \
             mode = EXCLUDED.mode, run_number = EXCLUDED.run_number, run_id = EXCLUDED.run_id, \
             row_count = EXCLUDED.row_count, exported_at = clock_timestamp() WHERE m.run_number < EXCLUDED.run_number",
            self.table
        );
        let Run { job, export, number, id } = self.run;
        let left = self
            .session
            .client()
            .execute(&sql, &[job, export, &target.shown, &to.mode.name(), number, id, &rows])
            .await
            .map_err(|error| errors::of(self.session, &error))?;
        if left > 0 {
            return Ok(Claim::Granted);
        }
        Ok(if self.has_run().await? { Claim::Done } else { Claim::Overtaken })
    }
}

//! What the schema of a target remembers: for each export of each job the last run that has sent its rows, in the table
//! `lake_exports`. The mark is in the transaction that shows the rows. Edge, but [`owner`].

use lake_engine_base::{EngineError, Result};
use lake_engine_postgres::{Session, get, identifier};
use lake_job::{ExportMode, PostgresTarget};
use tokio_postgres::Row;

use super::errors;
use super::target::Target;
use crate::export::Run;

const TABLE: &str = "lake_exports";
/// Rows of a run that was lost before it has sent them: it never will.
const FENCED: i64 = -1;
/// Keeps sessions from making the table at once. The number means nothing.
pub(super) const MAKING: &str = "SELECT pg_advisory_xact_lock(7301957134)";

/// The table of marks beside a target.
pub(super) struct Marks<'a> {
    session: &'a Session,
    run: &'a Run,
    /// With quotes.
    table: String,
}

/// One row of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Mark {
    job: String,
    export: String,
    mode: String,
    number: i64,
    rows: i64,
    /// Its rows went to the target that was asked for.
    is_here: bool,
}

impl Mark {
    fn of(row: &Row) -> Result<Self> {
        Ok(Self {
            job: get(row, 0)?,
            export: get(row, 1)?,
            mode: get(row, 2)?,
            number: get(row, 3)?,
            rows: get(row, 4)?,
            is_here: get(row, 5)?,
        })
    }
}

/// What became of the wish to leave the mark of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Claim {
    /// It is there when the transaction is committed.
    Granted,
    /// The run has sent its rows before.
    Done,
    /// A later run has, or this one was given up: its rows must not appear any more.
    Overtaken,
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
        rows.iter().map(Mark::of).collect()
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
    pub(super) async fn check_owner(&self, target: &Target, to: &PostgresTarget) -> Result<()> {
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
    pub(super) async fn claim(&self, target: &Target, to: &PostgresTarget, rows: u64) -> Result<Claim> {
        self.leave(target, to, i64::try_from(rows).unwrap_or(i64::MAX)).await
    }

    /// Keeps the rows of the run away, unless they are there.
    ///
    /// # Errors
    /// The server's class.
    pub(super) async fn fence(&self, target: &Target, to: &PostgresTarget) -> Result<Claim> {
        self.leave(target, to, FENCED).await
    }

    async fn leave(&self, target: &Target, to: &PostgresTarget, rows: i64) -> Result<Claim> {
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

/// Why the export must not send rows to a table with these marks; `has_rows` says that it has some and no mark of ours.
fn owner(marks: &[Mark], run: &Run, mode: ExportMode, has_rows: bool) -> Option<String> {
    let forget = format!("when that is over, delete its row in {TABLE}");
    let replaces = |mark: &&Mark| mode == ExportMode::Replace || mark.mode == ExportMode::Replace.name();
    if let Some(other) = marks.iter().filter(|mark| !is_same(mark, run)).find(replaces) {
        return Some(format!(
            "also gets the rows of export '{}' of job {}, and one would delete those of the other: export to a table of \
             its own; {forget}",
            other.export, other.job
        ));
    }
    has_rows.then(|| {
        "has rows that this export has not sent, and mode = \"replace\" would delete them: empty the table once, or name \
         another one"
            .to_owned()
    })
}

/// Whether the mark is of the same export. Runs of one backfill are jobs with names of their own.
fn is_same(mark: &Mark, run: &Run) -> bool {
    mark.export == run.export && family(&mark.job) == family(&run.job)
}

/// The name of a job without what a backfill puts behind it: a point and 16 hexadecimal digits.
fn family(job: &str) -> &str {
    let is_identity = |text: &str| text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    job.rsplit_once('.').filter(|(_, last)| is_identity(last)).map_or(job, |(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(job: &str, export: &str, mode: ExportMode) -> Mark {
        let (job, export, mode) = (job.to_owned(), export.to_owned(), mode.name().to_owned());
        Mark { job, export, mode, number: 1, rows: 1, is_here: true }
    }

    #[test]
    fn a_table_has_one_export_when_its_rows_are_replaced() {
        use ExportMode::{Append, Replace, Upsert};
        let run = Run { job: "daily".to_owned(), export: "crm".to_owned(), number: 2, id: String::new() };
        for (marks, mode, has_rows, words) in [
            (vec![], Replace, false, None),
            (vec![], Replace, true, Some("has rows that this export has not sent")),
            (vec![mark("daily", "crm", Append)], Replace, false, None),
            (vec![mark("daily.0123456789abcdef", "crm", Replace)], Replace, false, None),
            (vec![mark("daily", "other", Append)], Replace, false, Some("export 'other' of job daily")),
            (vec![mark("weekly", "crm", Replace)], Append, false, Some("export 'crm' of job weekly")),
            (vec![mark("weekly", "crm", Append)], Upsert, false, None),
        ] {
            let found = owner(&marks, &run, mode, has_rows);
            match words {
                Some(words) => assert!(found.as_ref().is_some_and(|found| found.contains(words)), "{found:?}"),
                None => assert_eq!(found, None, "{marks:?}"),
            }
        }
    }
}

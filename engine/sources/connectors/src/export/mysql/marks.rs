//! The table of marks in the database of a target. A mark is in the transaction that shows its rows. Edge.

use lake_engine_base::{EngineError, Result};
use lake_engine_mysql::{Session, literal};
use lake_job::ExportMode;

use super::target::Target;
use crate::export::Run;
use crate::export::marks::{Claim, FENCED, Mark, TABLE, is_same, owner};

pub(super) struct Marks<'a> {
    target: &'a Target,
    run: &'a Run,
    table: String,
    /// The condition that finds the mark of this export.
    own: String,
}

impl<'a> Marks<'a> {
    pub(super) fn beside(target: &'a Target, run: &'a Run) -> Self {
        let own = format!("job = {} AND `export` = {}", literal(&run.job), literal(&run.export));
        Self { target, run, table: target.qualify(TABLE), own }
    }

    /// Only where the table is missing, so that the user needs no right to create one otherwise.
    pub(super) async fn create(&self, session: &mut Session) -> Result<()> {
        if self.exists(session).await? {
            return Ok(());
        }
        let columns = "job VARCHAR(255) NOT NULL, `export` VARCHAR(255) NOT NULL, target VARCHAR(255) NOT NULL, \
                       mode VARCHAR(16) NOT NULL, run_number BIGINT NOT NULL, run_id VARCHAR(255) NOT NULL, \
                       row_count BIGINT NOT NULL, exported_at DATETIME(6) NOT NULL, PRIMARY KEY (job, `export`)";
        let options = "ENGINE = InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin";
        session.run(&format!("CREATE TABLE IF NOT EXISTS {} ({columns}) {options}", self.table)).await
    }

    /// The number of the last run of this export, if it has sent its rows.
    pub(super) async fn last(&self, session: &mut Session) -> Result<Option<i64>> {
        Ok(self.read(session, &self.own).await?.pop().filter(|mark| mark.rows != FENCED).map(|mark| mark.number))
    }

    /// Refuses a target that others fill, where one export would delete the rows of the other.
    pub(super) async fn check_owner(&self, session: &mut Session, mode: ExportMode) -> Result<()> {
        let marks = self.read(session, &format!("target = {}", literal(&self.target.shown))).await?;
        let has_rows = mode == ExportMode::Replace
            && !marks.iter().any(|mark| is_same(mark, self.run))
            && !session.strings(&format!("SELECT 1 FROM {} LIMIT 1", self.target.name)).await?.is_empty();
        match owner(&marks, self.run, mode, has_rows) {
            None => Ok(()),
            Some(why) => Err(EngineError::invalid("export-owner", format!("table {} {why}", self.target.shown))),
        }
    }

    /// Leaves the mark of the run in the open transaction, unless it is there or a later one is. Waits for another driver of the
    /// run that is about to commit.
    pub(super) async fn leave(&self, session: &mut Session, mode: ExportMode, rows: i64) -> Result<Claim> {
        let (Run { job, export, number, id }, table, own) = (self.run, &self.table, &self.own);
        let (job, export, id, target) = (literal(job), literal(export), literal(id), literal(&self.target.shown));
        // The row is locked from here on, whether it was there or not.
        let lock = format!(
            "INSERT INTO {table} VALUES ({job}, {export}, '', '', {}, '', {FENCED}, NOW(6)) ON DUPLICATE KEY UPDATE job = job",
            i64::MIN
        );
        session.run(&lock).await?;
        match self.read(session, &format!("{own} FOR UPDATE")).await?.pop() {
            Some(mark) if mark.number == *number && mark.rows != FENCED => return Ok(Claim::Done),
            Some(mark) if mark.number >= *number => return Ok(Claim::Overtaken),
            _ => {}
        }
        let update = format!(
            "UPDATE {table} SET target = {target}, mode = '{}', run_number = {number}, run_id = {id}, row_count = {rows}, \
             exported_at = NOW(6) WHERE {own}",
            mode.name()
        );
        session.run(&update).await.map(|()| Claim::Granted)
    }

    async fn exists(&self, session: &mut Session) -> Result<bool> {
        let query = format!("SELECT 1 FROM information_schema.tables WHERE {}", self.target.condition(TABLE));
        Ok(!session.strings(&query).await?.is_empty())
    }

    async fn read(&self, session: &mut Session, condition: &str) -> Result<Vec<Mark>> {
        if !self.exists(session).await? {
            return Ok(Vec::new());
        }
        let query =
            format!("SELECT job, `export`, mode, run_number, row_count, target FROM {} WHERE {condition}", self.table);
        let parse = |row: Vec<String>| {
            let [job, export, mode, number, rows, target] = row.try_into().ok()?;
            Some(Mark {
                job,
                export,
                mode,
                number: number.parse().ok()?,
                rows: rows.parse().ok()?,
                is_here: target == self.target.shown,
            })
        };
        let marks: Option<Vec<Mark>> = session.strings(&query).await?.into_iter().map(parse).collect();
        marks.ok_or_else(|| {
            EngineError::invalid("export-table", format!("{TABLE} has other columns than those of marks: rename it"))
        })
    }
}

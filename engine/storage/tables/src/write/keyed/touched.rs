//! Files of the table with rows that do not stay as they are: few such rows are hidden by a deletion vector, where the table
//! takes them, else the other rows are written again. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use datafusion::logical_expr::{Expr, ident, lit, when};
use datafusion::prelude::{DataFrame, JoinType, SessionContext};
use deltalake_core::kernel::AddCDCFile;
use lake_engine_base::Result;
use lake_engine_base::switches::Switches;
use lake_engine_delta::{DeltaTableProvider, FILE, LiveFile, ROW_NUMBER, Snapshot, Written, numbered_rows_to_copy};
use lake_engine_keyed::decision::{OUTCOME, Outcome};
use lake_engine_session::planning::physical_plan;
use lake_job::NullKeys;

use super::queries::{GONE, KeyEquality, NEW, became, joined, joined_with, planned};
use crate::write::hiding::{self, Gone, MOST_HIDDEN};
use crate::write::staged::Staged;
use crate::write::{Rows, Writer, feed};

/// The files, with what was decided about their rows.
pub(super) struct Touched<'a> {
    table: &'a Snapshot,
    writer: &'a Writer<'a>,
    decided: &'a Staged,
    /// By the numbers that decisions have for them.
    files: BTreeMap<usize, LiveFile>,
    gone: &'a BTreeMap<usize, Gone>,
    /// Columns that say which row of the table a decision is about.
    identity: Vec<String>,
    equality: KeyEquality,
}

/// What became of the files.
#[derive(Default)]
pub(super) struct Reworked {
    /// New files with rows that stay.
    pub(super) copied: Written,
    /// All files that the commit takes out.
    pub(super) removed: Vec<LiveFile>,
    /// Of them those that stay with fewer rows.
    pub(super) returns: Vec<LiveFile>,
    /// What becomes of each row, for a table with a change data feed.
    pub(super) feed: Vec<AddCDCFile>,
}

impl<'a> Touched<'a> {
    /// `files` are those that were looked at, and `gone` says how many rows each of them loses. `keys` identify a row where
    /// decisions do not know all rows by their places.
    pub(super) fn new(
        table: &'a Snapshot,
        writer: &'a Writer<'a>,
        decided: &'a Staged,
        files: &[LiveFile],
        gone: &'a BTreeMap<usize, Gone>,
        keys: Vec<String>,
        nulls: NullKeys,
    ) -> Self {
        let file = |number: &usize| Some((*number, files.get(*number)?.clone()));
        let files = gone.keys().filter_map(file).collect();
        let has_places = gone.values().all(|gone| gone.numbered == gone.rows);
        let identity = if has_places { vec![FILE.to_owned(), ROW_NUMBER.to_owned()] } else { keys };
        Self { table, writer, decided, files, gone, identity, equality: KeyEquality::new(nulls, Some(table)) }
    }

    /// Takes the rows out that are gone.
    ///
    /// # Errors
    /// Those of its queries, and of [`hiding::hide`].
    pub(super) async fn rework(self) -> Result<Reworked> {
        let stays = match self.table.takes_deletion_vectors() {
            true => hiding::staying(&self.files, self.gone, MOST_HIDDEN),
            false => BTreeSet::new(),
        };
        let copied = Box::pin(self.copy(&stays)).await?;
        let returns =
            Box::pin(hiding::hide(self.table, &self.files, self.gone, &stays, self.gone()?, self.writer)).await?;
        let feed = match self.table.has_change_feed() {
            true => Box::pin(self.feed()).await?,
            false => Vec::new(),
        };
        Ok(Reworked { copied, removed: self.files.into_values().collect(), returns, feed })
    }

    /// Writes the rows again that stay of files which do not.
    async fn copy(&self, stays: &BTreeSet<usize>) -> Result<Written> {
        let mut files = self.numbered();
        files.retain(|(number, _)| !stays.contains(number));
        if files.is_empty() {
            return Ok(Written::default());
        }
        let spec = self.writer.spec.clone().keeping_row_ids(self.table);
        let rows = self.writer.session.read_table(numbered_rows_to_copy(self.table, files.iter().copied())?)?;
        let rows = joined(rows, self.gone()?, JoinType::LeftAnti, &self.identity, &self.equality)?;
        let rows = rows.select(spec.schema().fields().iter().map(|field| ident(field.name())).collect::<Vec<_>>())?;
        let plan = planned(self.writer.session, rows.logical_plan(), bytes(&files), self.decided).await?;
        let session = without_column_cache(self.writer.session);
        let writer = Writer { table: self.writer.table.clone(), spec, session: &session, ..*self.writer };
        writer.write(Rows { query: rows.logical_plan(), plan, checks: Vec::new() }).await
    }

    /// Writes each change as the table's change data feed has it.
    async fn feed(&self) -> Result<Vec<AddCDCFile>> {
        let new = self.decided.read(self.writer.session)?.filter(became(NEW))?;
        let change = either(&[Outcome::Inserted], feed::INSERT, feed::AFTER)?;
        let new = feed::changed(self.writer, new, change)?;
        let plan = physical_plan(self.writer.session, new.logical_plan()).await?;
        let rows = Rows { query: new.logical_plan(), plan, checks: Vec::new() };
        let mut written = feed::write(self.writer, rows).await?;

        let files = self.numbered();
        let outcome = vec![ident(OUTCOME).alias(OUTCOME)];
        let old =
            joined_with(self.rows(&files)?, self.gone()?, JoinType::Inner, &self.identity, &self.equality, outcome)?;
        let old = feed::changed(self.writer, old, either(&[Outcome::Deleted], feed::DELETE, feed::BEFORE)?)?;
        let plan = planned(self.writer.session, old.logical_plan(), bytes(&files), self.decided).await?;
        let rows = Rows { query: old.logical_plan(), plan, checks: Vec::new() };
        written.extend(feed::write(self.writer, rows).await?);
        Ok(written)
    }

    fn numbered(&self) -> Vec<(usize, &LiveFile)> {
        self.files.iter().map(|(number, file)| (*number, file)).collect()
    }

    /// All rows of these files, with their places.
    fn rows(&self, files: &[(usize, &LiveFile)]) -> Result<DataFrame> {
        let provider = DeltaTableProvider::numbered(self.table, files.iter().copied())?;
        Ok(self.writer.session.read_table(Arc::new(provider))?)
    }

    /// The decisions about rows that do not stay as they are.
    fn gone(&self) -> Result<DataFrame> {
        Ok(self.decided.read(self.writer.session)?.filter(became(GONE))?)
    }
}

/// The second scan of a file would load it into the cache, just before the commit removes it from its table.
fn without_column_cache(session: &SessionContext) -> SessionContext {
    let mut state = session.state();
    let options = state.config_mut().options_mut();
    let switches = Switches { cached_columns: false, ..Switches::of(options) };
    options.extensions.insert(switches);
    SessionContext::new_with_state(state)
}

fn bytes(files: &[(usize, &LiveFile)]) -> u64 {
    files.iter().map(|(_, file)| file.size).sum()
}

/// One text for decisions with these outcomes, and the other for the rest.
fn either(outcomes: &[Outcome], text: &str, other: &str) -> Result<Expr> {
    Ok(when(became(outcomes), lit(text)).otherwise(lit(other))?)
}

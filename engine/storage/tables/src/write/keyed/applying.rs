//! The rows of a query on their way into a table that knows rows by their keys. Edge.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, SchemaRef};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::functions::core::expr_fn::nullif;
use datafusion::logical_expr::{Expr, ident, lit};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::filter::FilterExecBuilder;
use datafusion::prelude::{DataFrame, JoinType};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::log::partition_zone::with_offsets;
use lake_engine_delta::log::stats;
use lake_engine_delta::{
    Change, Check, DeltaTableProvider, FILE, LiveFile, ROW_NUMBER, Reads, Removes, Snapshot, Written, table_schema,
};
use lake_engine_keyed::decision::{self, ABSENT, IS_DELETE, LEFT_OUT, ORIGIN, Origin, Outcome, Plan};
use lake_engine_keyed::exec::DecideExec;
use lake_engine_session::session;
use lake_engine_sql::spark_sql;
use lake_job::change;
use lake_proto::ErrorClass;
use lake_proto::v1::RowChanges;

use super::deleted::{self, Deletions};
use super::new_rows::write_new;
use super::queries::{KeyEquality, became, joined, planned};
use super::tally::{Tally, tally};
use super::touched::{Reworked, Touched};
use super::{ByKeys, Rule, named};
use crate::write::staged::Staged;
use crate::write::{Rows, Uncommitted, Writer, hiding};

/// The rows of a query that are being compared with those of the table.
pub(super) struct Applying<'a, R> {
    pub(super) mode: &'a ByKeys<'a, R>,
    pub(super) writer: &'a Writer<'a>,
    /// The rows of the query.
    pub(super) input: Staged,
    /// Their columns, under the table's names.
    pub(super) checked: SchemaRef,
    /// What is written into; `None` when all its rows are new.
    pub(super) table: Option<&'a Snapshot>,
    /// The table whose rows all go; `None` when there is none, or its rows stay.
    pub(super) replaced: Option<&'a Snapshot>,
}

/// What was done with the rows of a query.
struct Applied {
    /// The files with new rows.
    written: Written,
    changes: RowChanges,
    /// What became of files whose rows do not all stay as they are.
    reworked: Reworked,
    /// The transaction that names deletions of this run.
    deletions: Option<(String, i64)>,
    /// As [`Uncommitted::hint`].
    hint: Option<String>,
}

impl<R: Rule> Applying<'_, R> {
    pub(super) async fn write(&self, taken: Written, constraints: Vec<Check>) -> Result<Uncommitted> {
        let keys = self.names(&self.mode.keyed.keys);
        let (files, reads) = self.candidates(&self.char_and_exact_keys().1).await?;
        if self.mode.is_whole() && taken.output_rows == 0 && (!files.is_empty() || self.replaces_rows().await?) {
            let (effect, remedy) = R::EMPTY;
            let (missing, name) = (self.mode.rule.missing().name(), &self.mode.table.name);
            let found = match taken.input_rows {
                0 => "the input has no rows",
                _ => "the expectations leave no row of the input",
            };
            let message = format!(
                "{found}, and missing = \"{missing}\" would {effect} table {name}; this step committed nothing; {remedy}"
            );
            return Err(self.mode.located(EngineError::new(
                ErrorClass::DataQuality,
                ErrorCode::EmptySnapshot,
                message,
            )));
        }
        let deletions = self.deletions().await?;
        let remembered: Vec<String> = deletions.iter().map(|_| deleted::id()).collect();
        let applied = if self.table.is_none() && !self.has_deletes().await? {
            Box::pin(self.fill(constraints)).await?
        } else {
            Box::pin(self.compare(&keys, &files, taken.output_rows, deletions, constraints)).await?
        };
        let Applied { written, changes, reworked, deletions, hint } = applied;
        let Reworked { copied, removed, returns, feed } = reworked;
        let mut states: Vec<(String, i64)> = deletions.into_iter().collect();
        if let Some(replaced) = self.replaced.filter(|_| states.is_empty()) {
            // Deletions of rows that the table had before, perhaps by other keys, would keep new ones out.
            states.extend(deleted::forgotten(replaced, self.writer.run_number).await?);
        }
        let removes = match (self.table, self.mode.table.full_refresh) {
            (None, true) => Removes::Everything,
            _ => Removes::Files(removed),
        };
        let change = Change::merge(removes, reads, &self.mode.keyed.keys);
        let change = Change { states: remembered, returns, feed, ..change };
        let output_rows = changes.inserted + changes.updated;
        let output_bytes = written.output_bytes + copied.output_bytes;
        let adds = written.adds.into_iter().chain(copied.adds).collect();
        let written = Written { adds, output_bytes, output_rows, ..taken };
        Ok(Uncommitted { changes: Some(changes), states, hint, ..Uncommitted::new(written, change) })
    }

    /// Whether the input deletes keys.
    async fn has_deletes(&self) -> Result<bool> {
        if self.mode.keyed.delete_when.is_none() {
            return Ok(false);
        }
        let deletes = self.changes()?.filter(ident(IS_DELETE))?.select(vec![ident(IS_DELETE)])?.limit(0, Some(1))?;
        Ok(self.writer.rows(&deletes).await?.iter().any(|batch| batch.num_rows() > 0))
    }

    /// Writes an input without deletes where no rows stay. Nothing but new rows can come of it, so they are written at once,
    /// and not staged and counted first.
    async fn fill(&self, constraints: Vec<Check>) -> Result<Applied> {
        let rows = self.changes()?;
        let plan = inserted(self.writer, self.deciding(&rows, &[]).await?)?;
        let written = self.writer.write(Rows { query: rows.logical_plan(), plan, checks: constraints }).await?;
        let changes = RowChanges { inserted: written.output_rows, ..RowChanges::default() };
        Ok(Applied { written, changes, reworked: Reworked::default(), deletions: None, hint: None })
    }

    /// Compares the input, which has `input_rows`, with the rows of `files`, and writes what that changes.
    async fn compare(
        &self,
        keys: &[String],
        files: &[LiveFile],
        input_rows: u64,
        deletions: Option<Deletions>,
        constraints: Vec<Check>,
    ) -> Result<Applied> {
        let decided = self.decide(keys, files, input_rows, deletions.as_ref()).await?;
        let tally = Tally::of(&self.writer.rows(&tally(decided.read(self.writer.session)?)?).await?)?;
        let deletes_keys = R::REMEMBERED.iter().any(|outcome| tally.outcomes.contains(outcome));
        let deletions = match deletions.filter(|_| deletes_keys) {
            Some(deletions) => {
                let gone = decided.read(self.writer.session)?.filter(became(R::REMEMBERED))?;
                Some(deletions.with(gone, self.writer).await?)
            }
            None => None,
        };
        let (mut written, mut reworked) = (Written::default(), Reworked::default());
        if tally.changes_rows() {
            written =
                Box::pin(write_new(self.writer, &decided, self.table.map(|table| (table, files)), &tally, constraints))
                    .await?;
        }
        if let Some(table) = self.table.filter(|_| !tally.files.is_empty()) {
            let further = R::IDENTITY.iter().map(|name| named(self.writer.spec.schema(), name));
            let identity = keys.iter().cloned().chain(further).collect();
            let touched =
                Touched::new(table, self.writer, &decided, files, &tally.files, identity, self.mode.keyed.null_keys);
            reworked = Box::pin(touched.rework()).await?;
        }
        let hint = self.table.and_then(|table| hiding::hint(table, &self.writer.table, files, &tally.files));
        Ok(Applied { written, changes: tally.changes, reworked, deletions, hint })
    }

    /// Whether a table is filled anew that has rows.
    async fn replaces_rows(&self) -> Result<bool> {
        Ok(match self.replaced {
            Some(replaced) => !replaced.live_files().await?.is_empty(),
            None => false,
        })
    }

    /// The files that can hold rows with a key of the input, and the condition that such rows fulfil.
    async fn candidates(&self, keys: &[String]) -> Result<(Vec<LiveFile>, Reads)> {
        let Some(table) = self.table else { return Ok((Vec::new(), Reads::Everything)) };
        if self.input.is_empty() && !self.mode.is_whole() {
            return Ok((Vec::new(), Reads::Nothing));
        }
        let files = table.live_files().await?;
        let Some(range) = self.input.range(keys).filter(|_| !self.mode.is_whole()) else {
            return Ok((files.to_vec(), Reads::Everything));
        };
        let state = session::state_at(self.writer.session, self.writer.moment);
        let schema = DFSchema::try_from(table.scan_schema().as_ref().clone())?;
        let condition = state.create_physical_expr(range, &schema)?;
        let files = with_offsets(files, table.columns(), state.config())?;
        let matches = stats::may_match(table.columns(), &condition, files.iter())?;
        let files = files.iter().zip(matches).filter(|(_, matches)| *matches).map(|(file, _)| file.clone());
        Ok((files.collect(), Reads::Matching(condition)))
    }

    /// What is remembered of deleted keys, by this job and others: only where something says which change is newer. An input
    /// that is the whole truth needs it only if it names deleted keys itself.
    async fn deletions(&self) -> Result<Option<Deletions>> {
        let keyed = self.mode.keyed;
        if keyed.sequence_by.is_empty() || (self.mode.is_whole() && keyed.delete_when.is_none()) {
            return Ok(None);
        }
        let schema = self.writer.spec.schema();
        let mut columns: Vec<Field> = Vec::new();
        for name in self.names(&keyed.keys).iter().chain(&self.names(&keyed.sequence_by)) {
            let field = schema.field_with_name(name)?;
            if !columns.contains(field) {
                columns.push(field.clone());
            }
        }
        Deletions::of(self.table, columns, self.writer.moment, keyed.late_within_ms).await.map(Some)
    }

    /// Looks at all rows of each key of the input, and stages what becomes of them.
    async fn decide(
        &self,
        keys: &[String],
        files: &[LiveFile],
        input_rows: u64,
        deletions: Option<&Deletions>,
    ) -> Result<Staged> {
        let session = self.writer.session;
        let mut rows = self.changes()?;
        if let Some(table) = self.table.filter(|_| !files.is_empty()) {
            let numbered = DeltaTableProvider::numbered(table, files.iter().enumerate())?;
            let there = session.read_table(Arc::new(numbered))?;
            let is_all_read = self.mode.is_whole() || is_much(input_rows, files);
            let there = if is_all_read { there } else { self.with_keys_of_input(there, keys)? };
            // Only what is done with them justifies their way through the shuffle.
            let is_row_known = table.takes_deletion_vectors() || table.has_change_feed() || table.tracks_rows();
            let [_, no_row] = nowhere();
            let place = [ident(FILE), if is_row_known { ident(ROW_NUMBER) } else { no_row }];
            rows = self.marked(there, Origin::Table, lit(false), place)?.union(rows)?;
        }
        if let Some(gone) = deletions.map(|deletions| deletions.read(self.writer)).transpose()?.flatten() {
            let gone = self.with_keys_of_input(gone, keys)?;
            rows = self.marked(gone, Origin::Deletion, lit(false), nowhere())?.union(rows)?;
        }
        let plan = self.deciding(&rows, files).await?;
        let answer = table_schema(&plan.schema())?;
        let rows = Rows { query: rows.logical_plan(), plan, checks: Vec::new() };
        Ok(Staged::write(self.writer, answer, rows).await?.0)
    }

    /// The plan that answers what becomes of these rows, of which some are in `files` of the table.
    async fn deciding(&self, rows: &DataFrame, files: &[LiveFile]) -> Result<Arc<dyn ExecutionPlan>> {
        let bytes = files.iter().map(|file| file.size).sum();
        let plan = planned(self.writer.session, rows.logical_plan(), bytes, &self.input).await?;
        DecideExec::over(plan, self.plan()?, self.writer.runner.cores())
    }

    /// The rows of the query.
    fn changes(&self) -> Result<DataFrame> {
        let is_delete = match &self.mode.keyed.delete_when {
            Some(condition) => {
                let state = session::state_at(self.writer.session, self.writer.moment);
                let schema = DFSchema::try_from(self.checked.as_ref().clone())?;
                spark_sql::expression(&state, &condition.text, &schema)?.is_true()
            }
            None => lit(false),
        };
        self.marked(self.input.read(self.writer.session)?, Origin::Change, is_delete, nowhere())
    }

    /// The column of the input that names values which its changes leave out.
    fn left_out(&self) -> Option<&Field> {
        let mut fields = self.checked.fields().iter();
        let found: &Field =
            fields.find(|field| field.name().eq_ignore_ascii_case(change::UNCHANGED) || field.name() == ABSENT)?;
        matches!(found.data_type(), DataType::List(_)).then_some(found)
    }

    /// The rows as `decision` has them: the table's columns, NULL where there is none, and the further ones. `place` is the file
    /// of a row and its number there.
    fn marked(&self, rows: DataFrame, origin: Origin, is_delete: Expr, place: [Expr; 2]) -> Result<DataFrame> {
        let sequence = self.names(&self.mode.keyed.sequence_by);
        let mut columns = Vec::new();
        for field in self.writer.spec.schema().fields() {
            let is_given = rows.schema().fields().iter().any(|given| given.name() == field.name());
            let value = match self.mode.rule.value(field.name(), &sequence, self.writer.moment) {
                // Otherwise the row would differ from the table's in every run.
                _ if is_given && matches!(origin, Origin::Change) && self.has_null_for_empty(field) => {
                    nullif(ident(field.name().clone()), lit("")).alias(field.name().clone())
                }
                _ if is_given => ident(field.name().clone()),
                Some(value) => value.alias(field.name().clone()),
                None => lit(ScalarValue::try_from(field.data_type())?).alias(field.name().clone()),
            };
            columns.push(value);
        }
        columns.push(lit(origin.code()).alias(ORIGIN));
        columns.push(is_delete.alias(IS_DELETE));
        let [file, row] = place;
        columns.push(file.alias(FILE));
        columns.push(row.alias(ROW_NUMBER));
        if let Some(field) = self.left_out() {
            let names = match origin {
                Origin::Change => ident(field.name().clone()),
                Origin::Table | Origin::Deletion => lit(ScalarValue::try_from(field.data_type())?),
            };
            columns.push(names.alias(if field.name() == ABSENT { ABSENT } else { LEFT_OUT }));
        }
        Ok(rows.select(columns)?)
    }

    /// Whether the table has NULL in the place of an empty text in this column.
    fn has_null_for_empty(&self, column: &Field) -> bool {
        *column.data_type() == DataType::Utf8 && self.writer.spec.partition_by().contains(column.name())
    }

    fn with_keys_of_input(&self, rows: DataFrame, keys: &[String]) -> Result<DataFrame> {
        joined(rows, self.input.read(self.writer.session)?, JoinType::LeftSemi, keys, &self.equality())
    }

    fn equality(&self) -> KeyEquality {
        KeyEquality::new(self.mode.keyed.null_keys, self.table.or(self.replaced))
    }

    /// The keys that are a `CHAR`, and the others.
    fn char_and_exact_keys(&self) -> (Vec<String>, Vec<String>) {
        let padded = self.equality().char_columns;
        self.names(&self.mode.keyed.keys).into_iter().partition(|key| padded.contains(key))
    }

    fn plan(&self) -> Result<R::Plan> {
        let schema = self.writer.spec.schema();
        let positions = |names: &[String]| {
            names.iter().map(|name| schema.index_of(name).map_err(EngineError::from)).collect::<Result<Vec<_>>>()
        };
        let is_given = |name: &str| self.checked.fields().iter().any(|field| field.name() == name);
        let names = schema.fields().iter().map(|field| field.name().as_str()).enumerate();
        let (given, kept): (Vec<_>, Vec<_>) = names.partition(|(_, name)| is_given(name));
        let sequence = positions(&self.names(&self.mode.keyed.sequence_by))?;
        // The audit columns say when a row came, not what it is. What orders rows has to be the newest, whatever it is called:
        // by the one before it, a late row would count as news.
        let is_compared = |(column, name): &(usize, &str)| !name.starts_with('_') || sequence.contains(column);
        let compared: Vec<usize> = given.into_iter().filter(is_compared).map(|(column, _)| column).collect();
        let common = Plan {
            table: self.mode.table.name.to_string(),
            keys: positions(&self.names(&self.mode.keyed.keys))?,
            char_keys: positions(&self.char_and_exact_keys().0)?,
            sequence,
            compared,
            kept: kept.into_iter().map(|(column, _)| column).collect(),
            is_whole: self.mode.is_whole(),
        };
        self.mode.rule.plan(common, schema, self.table, self.writer.moment)
    }

    fn names(&self, names: &[String]) -> Vec<String> {
        names.iter().map(|name| named(self.writer.spec.schema(), name)).collect()
    }
}

/// The place of a row that is in no file of the table.
fn nowhere() -> [Expr; 2] {
    [lit(ScalarValue::Int32(None)), lit(ScalarValue::Int64(None))]
}

/// Whether so many rows of an input have the keys of most rows in `files`, as those of a full extract do. Looking for these
/// keys would then cost more than it saves: a join has all keys in memory, and both sides go through a shuffle for it.
fn is_much(input_rows: u64, files: &[LiveFile]) -> bool {
    let there: Option<u64> = files.iter().map(stats::live_rows).sum();
    there.is_some_and(|there| input_rows >= there / 2)
}

/// The new rows of an answer, with the table's columns alone.
fn inserted(writer: &Writer<'_>, answer: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let state = session::state_at(writer.session, writer.moment);
    let schema = answer.schema();
    let is_inserted =
        state.create_physical_expr(became(&[Outcome::Inserted]), &DFSchema::try_from(schema.as_ref().clone())?)?;
    let columns = (0..decision::width(&schema)).collect();
    Ok(Arc::new(FilterExecBuilder::new(is_inserted, answer).apply_projection(Some(columns))?.build()?))
}

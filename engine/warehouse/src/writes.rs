//! How statements write tables, over the modes that jobs have. Edge.
//!
//! Columns are taken by their place in the query, as SQL has it, and get the names that a mode looks for.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use datafusion::sql::sqlparser::ast::Query;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::constraints::CONSTRAINT;
use lake_engine_delta::{
    CONFLICT, Change, CommitRequest, DeltaTable, LiveFile, NewTable, Reads, Removes, Shape, Snapshot, WriteSpec,
    Written, commit, table_schema, without_null,
};
use lake_engine_session::planning::{self, physical_plan};
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_tables::catalog::{Edit, Otherwise, name_taken};
use lake_engine_tables::write::target::{self, Destination, Target};
use lake_engine_tables::write::{self, Placed, Rows, Staged, Uncommitted, Writer};
use lake_job::{Evolution, Language, Origin, Table, TableInput, TableName, WriteMode, unnamed_columns};
use url::Url;

use super::changing::placed;
use super::inserts::Partition;
use super::rounding::rounded;
use super::session::Session;
use super::statement::refused;
use super::transaction::Sight;
use super::warehouse::Warehouse;
use super::{Answer, mistakes};

/// Others that write a table while a statement does.
pub(super) const ATTEMPTS: usize = 50;
/// The transaction by which a statement knows its own commit.
const TRANSACTION: &str = "lake/sql";
/// Where the rows of temporary tables are, below the root.
const TEMPORARY: &str = ".lake/temporary";

/// Refuses columns whose names would come from how an expression is written: a table keeps them.
///
/// # Errors
/// `invalid-job` (code `delta-column`).
pub(super) fn check_names(language: Language, query: &Query, table: &TableName, plan: &LogicalPlan) -> Result<()> {
    let is_column = |name: &String| plan.schema().fields().iter().any(|field| field.name().eq_ignore_ascii_case(name));
    let unnamed = unnamed_columns(language, &query.to_string());
    match unnamed.iter().find(|found| !found.column.as_ref().is_some_and(is_column)) {
        Some(found) => {
            let expression = &found.expression;
            let message = format!("a column of table {table} has no name: write {expression} AS …");
            Err(EngineError::invalid("delta-column", message))
        }
        None => Ok(()),
    }
}

/// The table that a statement writes, as its client sees it.
///
/// # Errors
/// `not-found` when there is none, with what was probably meant; `invalid-job` (code `sql-unsupported`) for a view.
pub(super) async fn open(warehouse: &Warehouse, sight: &Sight, name: &TableName) -> Result<Snapshot> {
    if let Some(found) = sight.open(&warehouse.tables, name).await? {
        return Ok(found);
    }
    if sight.objects.views.contains_key(name) {
        return Err(is_view(name));
    }
    let entries = warehouse.entries().await?;
    Err(EngineError::not_found("table", mistakes::no_table(&name.to_string(), &entries)))
}

/// The error of a statement that would write a view.
pub(super) fn is_view(name: &TableName) -> EngineError {
    EngineError::invalid("sql-unsupported", format!("{name} is a view: rows go into the tables that it reads"))
}

/// Refuses names that other programs could not write.
///
/// # Errors
/// `invalid-job` (code `sql-plan`).
pub(super) fn check_name(name: &TableName) -> Result<()> {
    let is_plain = |part: &str| {
        part.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
            && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    if is_plain(&name.table) && (name.schema.is_empty() || is_plain(&name.schema)) {
        return Ok(());
    }
    let message = format!("'{name}' is no name for a table: expected letters, digits and '_'");
    Err(EngineError::invalid("sql-plan", message))
}

/// A statement that writes one table.
pub(super) struct Writing<'a> {
    pub(super) session: &'a Session,
    /// What the rows are planned in.
    pub(super) context: &'a SessionContext,
    pub(super) name: &'a TableName,
    /// What the client sees.
    pub(super) sight: &'a Sight,
}

impl Writing<'_> {
    /// Makes the table of the rows that `plan` gives; their number, or `None` when there was one that is left as it is. A new
    /// one takes no NULL in the columns `required`.
    ///
    /// # Errors
    /// `conflict` (code `table-exists`) when there is one already; as a step of a job that overwrites its table.
    pub(super) async fn create(
        &self,
        plan: LogicalPlan,
        partition_by: &[String],
        required: &[String],
        otherwise: Otherwise,
    ) -> Result<Option<u64>> {
        check_name(self.name)?;
        let found = self.sight.open(&self.session.warehouse.tables, self.name).await?;
        if found.is_none() && self.sight.objects.views.contains_key(self.name) {
            return Err(name_taken("view", self.name));
        }
        match otherwise {
            Otherwise::Leave if found.is_some() => return Ok(None),
            Otherwise::Fail if found.is_some() => return Err(name_taken("table", self.name)),
            _ => {}
        }
        let evolve = if found.is_some() { Evolution::Overwrite } else { Evolution::None };
        let (tables, objects, is_hidden) =
            (&self.session.warehouse.tables, &self.sight.objects, self.session.transaction().is_some());
        let path = if found.is_none() { tables.path_apart(objects, self.name, is_hidden) } else { None };
        let location = match &path {
            Some(path) => tables.at(path),
            None => tables.location_by(objects, self.name),
        };
        let location = location.ok_or_else(|| EngineError::internal("a new table has no place"))?;
        let mut step = self.step(&location, WriteMode::Overwrite, evolve);
        step.partition_by = partition_by.to_vec();
        let rows = self.write(&step, &location, found, &plan, required).await?;
        if let Some(path) = path {
            let edit = Edit::PlaceTable { name: self.name.clone(), path };
            self.session.edit(edit).await?;
        }
        self.session.warehouse.forget_names().await;
        Ok(Some(rows))
    }

    /// Adds the rows that `plan` gives, or puts them in the place of all others, or of those of `partition`.
    ///
    /// # Errors
    /// `not-found` when there is no such table; as a step of a job that appends to its table.
    pub(super) async fn insert(
        &self,
        plan: LogicalPlan,
        columns: &[String],
        partition: Option<&Partition>,
        is_overwrite: bool,
    ) -> Result<Answer> {
        let found = open(&self.session.warehouse, self.sight, self.name).await?;
        let location = found.location().clone();
        let is_in_transaction = self.session.transaction().is_some();
        let mode = match partition {
            _ if !is_overwrite => WriteMode::Append,
            // The mode looks into the log, which lacks the files of the transaction.
            Some(_) if is_in_transaction => return Err(refused("a transaction replaces no partition: COMMIT first")),
            Some(partition) => partition.replacing(&found)?,
            None => WriteMode::Overwrite,
        };
        let fixed = match partition {
            Some(partition) => partition.values(&found, &self.context.state())?,
            None => Vec::new(),
        };
        let plan = rounded(placed(plan, &found, columns, &fixed, self.session.language)?, &self.context.state())?;
        let step = self.step(&location, mode, Evolution::None);
        let rows = self.write(&step, &location, Some(found), &plan, &[]).await?;
        Ok(Answer::Done { command: "INSERT 0".to_owned(), rows: Some(rows) })
    }

    /// Changes rows of `table`, whose live `files` are, as `decisions` say; their number.
    ///
    /// # Errors
    /// `conflict` when others have written the table since; `data-quality` when new rows break its constraints.
    pub(super) async fn change(
        &self,
        table: Snapshot,
        files: &[LiveFile],
        decisions: &LogicalPlan,
        operation: &'static str,
    ) -> Result<u64> {
        let (moment, location, columns) = (Utc::now(), table.location().clone(), table.schema().clone());
        let step = self.step(&location, WriteMode::Append, Evolution::None);
        let destination = target::plan(&step, &location, Some(table.clone()), &columns, self.context, moment)?;
        let runner = LocalRunner::new(self.session.warehouse.cores, self.session.warehouse.share());
        let writer = self.writer(destination.spec, moment, &runner);
        let placed = Placed { table: &table, files, decisions, checks: destination.checks, operation };
        let rows = Box::pin(placed.write(&writer)).await?;
        let changed = rows.changes.as_ref().map_or(0, |changes| changes.inserted + changes.updated + changes.deleted);
        if changed > 0 {
            Box::pin(self.finish(table, &rows)).await?;
        }
        Ok(changed)
    }

    /// Removes all rows of `table`.
    ///
    /// # Errors
    /// `conflict` when others have written the table since.
    pub(super) async fn remove_all(&self, table: Snapshot, operation: &'static str) -> Result<()> {
        if self.sight.files(&table).await?.is_empty() {
            return Ok(());
        }
        let change = Change { operation, parameters: Vec::new(), ..Change::overwrite() };
        Box::pin(self.finish(table, &Uncommitted::new(Written::default(), change))).await
    }

    /// Gives the table another shape: further columns, or other properties.
    ///
    /// # Errors
    /// As [`Snapshot::reshaped`]; `conflict` when others have written the table since.
    pub(super) async fn reshape(&self, table: &Snapshot, shape: &Shape, operation: &'static str) -> Result<()> {
        // Rows that others add meanwhile were not compared with a new constraint.
        let is_checked = shape.properties.iter().any(|(key, _)| key.starts_with(CONSTRAINT));
        let reads = if is_checked { Reads::Everything } else { Reads::Nothing };
        let change = Change { operation, reads, parameters: Vec::new(), ..Change::append() };
        let nothing = Uncommitted::new(Written::default(), change);
        Box::pin(self.finish(table.reshaped(shape)?, &nothing)).await?;
        self.session.warehouse.forget_names().await;
        Ok(())
    }

    /// Commits what was written, or keeps it for the end of the transaction.
    async fn finish(&self, base: Snapshot, rows: &Uncommitted) -> Result<()> {
        let is_kept = self.session.transaction().as_ref().is_some_and(|transaction| !transaction.has_made(&base));
        if !is_kept {
            return Box::pin(commit_rows(&self.session.warehouse, base, rows)).await;
        }
        let live = base.live_files().await?;
        match self.session.transaction().as_mut() {
            Some(transaction) => transaction.take(base, &live, rows),
            None => Err(EngineError::internal("a transaction has ended while its statement ran")),
        }
    }

    /// Keeps the rows that `plan` gives below the root of the warehouse until they are dropped; with their number.
    ///
    /// # Errors
    /// Those of the query; `invalid-job` for columns that a table cannot have.
    pub(super) async fn stage(&self, plan: &LogicalPlan) -> Result<(Staged, u64)> {
        let moment = Utc::now();
        let physical = Box::pin(physical_plan(self.context, plan)).await?;
        let schema = table_schema(planning::columns(self.context, plan)?.as_ref())?;
        let location = self.session.warehouse.tables.at(TEMPORARY);
        let location = location.ok_or_else(|| EngineError::internal("the warehouse has no folder"))?;
        let like = NewTable {
            name: self.name.to_string(),
            schema: schema.clone(),
            partition_by: Vec::new(),
            properties: BTreeMap::new(),
        };
        let runner = LocalRunner::new(self.session.warehouse.cores, self.session.warehouse.share());
        let writer = self.writer(WriteSpec::create(&location, &like, Table::DEFAULT_FILE_SIZE)?, moment, &runner);
        let rows = Rows { query: plan, plan: physical, checks: Vec::new() };
        let (staged, written) = Box::pin(Staged::write(&writer, schema, rows)).await?;
        Ok((staged, written.output_rows))
    }

    /// What a job would say of it.
    fn step(&self, location: &Url, mode: WriteMode, evolve: Evolution) -> Table {
        // The query is planned already.
        let input = TableInput::From(String::new());
        let origin = Origin { file: "statement".to_owned(), line: 1 };
        Table { evolve, ..Table::plain(self.name.clone(), location.to_string(), input, mode, origin) }
    }

    fn writer<'b>(&'b self, spec: WriteSpec, moment: DateTime<Utc>, runner: &'b LocalRunner) -> Writer<'b> {
        Writer {
            table: self.name.to_string(),
            spec,
            session: self.context,
            moment,
            run_number: moment.timestamp_millis(),
            runner,
            // The stages of a statement are not shown.
            progress: &|_| {},
            written: &|_, _| {},
        }
    }

    /// Writes and commits the rows; their number.
    async fn write(
        &self,
        step: &Table,
        location: &Url,
        found: Option<Snapshot>,
        plan: &LogicalPlan,
        required: &[String],
    ) -> Result<u64> {
        let moment = Utc::now();
        let physical = Box::pin(physical_plan(self.context, plan)).await?;
        let columns = without_null(planning::columns(self.context, plan)?.as_ref(), required);
        let destination = target::plan(step, location, found, &columns, self.context, moment)?;
        let Destination { target, spec, checks, .. } = destination;
        let runner = LocalRunner::new(self.session.warehouse.cores, self.session.warehouse.share());
        let writer = self.writer(spec, moment, &runner);
        let rows = Rows { query: plan, plan: physical, checks };
        let rows = Box::pin(write::mode(step).write(rows, &target, &writer)).await?;
        let base = match target {
            Target::Exists(snapshot) => snapshot,
            Target::New(new) => {
                let made = Box::pin(DeltaTable::create(&self.session.warehouse.stores, location, &new)).await?;
                if made.version() > 0 {
                    return Err(name_taken("table", self.name));
                }
                if let Some(transaction) = self.session.transaction().as_mut() {
                    transaction.make(&made);
                }
                made
            }
        };
        Box::pin(self.finish(base, &rows)).await?;
        self.session.warehouse.forget_names().await;
        Ok(rows.written.output_rows)
    }
}

/// Commits what was written on top of `base`. Rows that are only added go on top of whatever others have added meanwhile.
///
/// # Errors
/// As [`commit`].
pub(super) async fn commit_rows(warehouse: &Warehouse, mut base: Snapshot, rows: &Uncommitted) -> Result<()> {
    let (stores, columns) = (&warehouse.stores, base.schema().clone());
    // A newer version of the table would not have its new shape.
    let is_added = matches!(rows.change.removes, Removes::Nothing) && !base.is_reshaped();
    for attempt in 1.. {
        let last = base.txn_version(TRANSACTION).await?.unwrap_or(0);
        let number = last + 1 + i64::from(uuid::Uuid::new_v4().as_fields().0);
        let request = CommitRequest {
            change: rows.change.clone(),
            adds: rows.adds().cloned().collect(),
            txn: (TRANSACTION.to_owned(), number),
            states: rows.states.clone(),
            metrics: metrics(rows),
            user_metadata: None,
        };
        match commit(stores, &base, request).await {
            Ok(outcome) => {
                warehouse.after_commit(&base, outcome.version());
                return Ok(());
            }
            Err(error) if error.code() == CONFLICT && is_added && attempt < ATTEMPTS => {
                base = match DeltaTable::open(stores, base.location()).await? {
                    Some(newer) if newer.id() == base.id() && *newer.schema() == columns => newer,
                    _ => return Err(error),
                };
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// What the table's history says of the commit.
fn metrics(rows: &Uncommitted) -> BTreeMap<String, String> {
    let mut metrics = vec![("numOutputRows", rows.written.output_rows)];
    if let Some(changes) = &rows.changes {
        metrics.push(("numTargetRowsInserted", changes.inserted));
        metrics.push(("numTargetRowsUpdated", changes.updated));
        metrics.push(("numTargetRowsDeleted", changes.deleted));
    }
    metrics.into_iter().map(|(name, rows)| (name.to_owned(), rows.to_string())).collect()
}

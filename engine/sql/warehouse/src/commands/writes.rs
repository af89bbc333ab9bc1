//! How statements write tables, over the modes that jobs have. Edge.
//!
//! `statement::write` says what a data frame or an INSERT wants, and `save` does it. `conform` fits rows and table to each
//! other, `session::write_settings` has what the session adds, and `history` what the commit says of itself.
//! `hidden` makes a table without a name, and `commits` puts rows into logs.

mod commits;
mod conform;
mod hidden;
pub(crate) mod history;
pub(crate) mod partition_columns;
pub(crate) mod save;

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::AsArray;
use arrow::datatypes::{Int64Type, Schema};
use chrono::{DateTime, Utc};
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::partitioning::RequestedPartitioning;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::schema::definition::TableDefinition;
use lake_engine_delta::{Change, DeltaTable, LiveFile, NewTable, Reads, Snapshot, WriteSpec, Written, table_schema};
use lake_engine_session::planning::{self, physical_plan};
use lake_engine_tables::catalog::{CreateMode, Edit, Outside, check_spark_folder, name_taken};
use lake_engine_tables::unique_keys::{self, has_keys};
use lake_engine_tables::write::target::{self, Destination, Target};
use lake_engine_tables::write::{self, Placed, Rows, Staged, Uncommitted, Writer};
use lake_job::{Evolution, Language, Origin, Table, TableInput, TableName, WriteMode};
use lake_job_sql::{Unnamed, unnamed_columns};
use url::Url;

use self::commits::commit_request;
pub(crate) use self::commits::{commit_rows, commit_tables};
pub(crate) use self::conform::spelled;
pub(crate) use self::save::inserted;
use crate::planner::own_reads::reads_target;
use crate::planner::transaction::Sight;
use crate::session::Session;
use crate::session::write_settings::is_applied;
use crate::statement::column_types::with_types;
use crate::statement::query::Query;
use crate::statement::write::TableWrite;
use crate::warehouse::cached_rows::source_plan;
use crate::warehouse::placement::Placement;

/// Others that write a table while a statement does.
pub(crate) const ATTEMPTS: usize = 50;
/// One process has all files of a `repartition(n).write` open at once. Larger numbers are left to the engine there.
const MAX_LOCAL_FILES: usize = 32;
/// The transaction by which a statement knows its own commit.
const TRANSACTION: &str = "lake/sql";

/// Refuses columns whose names would come from how an expression is written: a table keeps them. In Spark's SQL they are
/// the `unnamed` ones.
///
/// # Errors
/// `invalid-job` (code `delta-column`).
pub(crate) fn check_names(query: &Query, unnamed: &[Unnamed], table: &TableName, plan: &LogicalPlan) -> Result<()> {
    let is_column = |name: &String| plan.schema().fields().iter().any(|field| field.name().eq_ignore_ascii_case(name));
    let unnamed = match query {
        Query::Version1(query) => unnamed_columns(Language::DataFusion, &query.to_string()),
        Query::Tree(_) => unnamed.to_vec(),
    };
    match unnamed.iter().find(|found| !found.column.as_ref().is_some_and(is_column)) {
        Some(found) => {
            let expression = &found.expression;
            let message = format!("a column of table {table} has no name: write {expression} AS …");
            Err(EngineError::invalid("delta-column", message))
        }
        None => Ok(()),
    }
}

/// Refuses names that other programs could not write.
///
/// # Errors
/// `invalid-job` (code `sql-plan`).
pub(crate) fn check_name(name: &TableName) -> Result<()> {
    let is_plain = |part: &str| {
        // A name is that of a folder, and the catalogue compares paths with URLs, which would encode other characters.
        !part.is_empty()
            && !part.starts_with('-')
            && part != "_delta_log"
            && part.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c))
    };
    if lake_engine_tables::catalog::is_audit_table(name) {
        return Err(EngineError::invalid(
            ErrorCode::SqlPlan,
            format!("{name} is the audit of the warehouse: use another name"),
        ));
    }
    if is_plain(&name.table) && (name.schema.is_empty() || is_plain(&name.schema)) {
        return Ok(());
    }
    let message = format!("'{name}' is no name for a table: expected ASCII letters, digits, '_' and '-'");
    Err(EngineError::invalid(ErrorCode::SqlPlan, message))
}

/// A statement that writes one table.
pub(crate) struct Writing<'a> {
    pub(crate) session: &'a Session,
    /// What the rows are planned in.
    pub(crate) context: &'a SessionContext,
    pub(crate) name: &'a TableName,
    /// What the client sees.
    pub(crate) sight: &'a Sight,
    /// Those of a data frame's writer.
    pub(crate) options: Option<&'a TableWrite>,
}

impl Writing<'_> {
    /// Makes the table of the rows that `plan` gives, in the place of the one that was `found`; their number, or `None` when another
    /// client has made it meanwhile, and it is left as it is.
    ///
    /// # Errors
    /// `conflict` (code `table-exists`) when there is one by now; as a step of a job that overwrites its table.
    pub(crate) async fn create(
        &self,
        plan: LogicalPlan,
        definition: &TableDefinition,
        found: Option<Snapshot>,
        mode: CreateMode,
        operation: &'static str,
    ) -> Result<Option<u64>> {
        let (location, path) = match &found {
            Some(table) => (table.location().clone(), None),
            None => self.new_location().await?,
        };
        let step = Table {
            partition_by: definition.partition_by.clone(),
            properties: definition.properties.clone(),
            ..self.step(&location, WriteMode::Overwrite, Evolution::None)
        };
        let found = match found {
            // Metadata in a commit conflicts with all other writers, and stops readers of new rows.
            Some(table) if table.definition()? != *definition => Some(table.redefined(definition.clone())?),
            found => found,
        };
        let columns = planning::columns(self.context, &plan)?;
        let (target, mut rows) = Box::pin(self.write_files(step, &location, found, &plan, &columns)).await?;
        history::describe_definition(&mut rows, operation, &target);
        match (Box::pin(self.publish(target, &location, Some(definition), &rows)).await, mode) {
            (Err(error), CreateMode::IfNotExists) if error.kind() == ErrorCode::DeltaConflict => return Ok(None),
            (Err(error), CreateMode::Create) if error.kind() == ErrorCode::DeltaConflict => {
                return Err(name_taken("table", self.name));
            }
            (published, _) => published?,
        }
        if let Some(path) = path {
            let edit = Edit::PlaceTable { name: self.name.clone(), path };
            self.session.edit(edit).await?;
        }
        self.session.warehouse.forget_names().await;
        Ok(Some(rows.written.output_rows))
    }

    /// Where a new table goes; with the path that the catalogue has to note, when that is not the folder of its name.
    async fn new_location(&self) -> Result<(Url, Option<String>)> {
        let (tables, objects) = (&self.session.warehouse.tables, &self.sight.objects);
        Box::pin(check_spark_folder(&self.session.warehouse.stores, tables, objects, self.name)).await?;
        let is_hidden = self.session.transaction().is_some();
        let path = tables.path_apart(objects, self.name, is_hidden);
        let location = match &path {
            Some(path) => tables.at(path),
            None => tables.location_by(objects, self.name),
        };
        let location = location.ok_or_else(|| EngineError::internal("a new table has no place"))?;
        self.session.warehouse.check_persistent(self.name, &location)?;
        Ok((location, path))
    }

    /// Writes the files that change rows of `table`, whose live `files` are, as `decisions` say. `source_rows` counts the source of a
    /// MERGE for the history.
    ///
    /// # Errors
    /// `data-quality` when new rows break its constraints.
    pub(crate) async fn change(
        &self,
        table: &Snapshot,
        files: &[LiveFile],
        decisions: &LogicalPlan,
        source_rows: Option<LogicalPlan>,
        operation: &'static str,
    ) -> Result<Uncommitted> {
        self.session.warehouse.stores.probe(table.location()).await?;
        let (moment, location, columns) = (Utc::now(), table.location().clone(), table.schema().clone());
        let step = self.step(&location, WriteMode::Append, Evolution::None);
        let destination = target::plan(&step, &location, Some(table.clone()), &columns, self.context, moment)?;
        let runner = Box::pin(self.session.placer().place_query(self.context, decisions)).await?;
        let writer = self.writer(self.session.with_file_options(destination.spec, self.options)?, moment, &runner);
        let placed = Placed { table, files, decisions, checks: destination.checks, operation };
        let mut rows = Box::pin(placed.write(&writer)).await?;
        self.session.warehouse.record_columns(&location, decisions, source_plan);
        if has_keys(table) {
            rows.change.reads = Reads::Everything;
        }
        if let Some(plan) = source_rows {
            let batches = Box::pin(writer.rows(&DataFrame::new(self.context.state(), plan))).await?;
            let counts = batches.iter().filter_map(|batch| batch.columns().first()?.as_primitive_opt::<Int64Type>());
            rows.metrics.insert(history::SOURCE_ROWS, counts.flatten().flatten().map(i64::unsigned_abs).sum());
        }
        Ok(rows)
    }

    /// Removes all rows of `table`.
    ///
    /// # Errors
    /// `conflict` when others have written the table since.
    pub(crate) async fn remove_all(&self, table: Snapshot, operation: &'static str) -> Result<()> {
        if self.sight.files(&table).await?.is_empty() {
            return Ok(());
        }
        let change = Change { operation, parameters: Vec::new(), ..Change::overwrite() };
        Box::pin(self.finish(table, &Uncommitted::new(Written::default(), change))).await
    }

    /// Commits what was written, or keeps it for the end of the transaction.
    pub(crate) async fn finish(&self, base: Snapshot, rows: &Uncommitted) -> Result<()> {
        if has_keys(&base) && rows.adds().next().is_some() {
            let mut files = self.sight.files(&base).await?.to_vec();
            rows.apply_to(&mut files)?;
            Box::pin(unique_keys::check(&self.session.context, &base, files)).await?;
        }
        if let Some(own) = self.sight.temporary_at(&base) {
            return self.session.change_temporary(self.name, own, base, rows);
        }
        let is_kept = self.session.transaction().as_ref().is_some_and(|transaction| !transaction.has_made(&base));
        if !is_kept {
            return Box::pin(commit_rows(self.session, base, rows)).await;
        }
        let live = base.live_files().await?;
        match self.session.transaction().as_mut() {
            Some(transaction) => transaction.take(base, &live, rows),
            None => Err(EngineError::internal("a transaction has ended while its statement ran")),
        }
    }

    /// Keeps the rows that `plan` gives in temporary files until they are dropped; with their number.
    ///
    /// # Errors
    /// Those of the query; `invalid-job` for columns that a table cannot have.
    pub(crate) async fn stage(&self, plan: &LogicalPlan) -> Result<(Staged, u64)> {
        let moment = Utc::now();
        let runner = Box::pin(self.session.placer().place_query(self.context, plan)).await?;
        let physical = Box::pin(physical_plan(&runner.context, plan)).await?;
        let columns = planning::columns(self.context, plan)?;
        let schema = table_schema(&columns)?;
        let location = self.session.warehouse.temporary_location();
        let location = location.ok_or_else(|| EngineError::internal("the warehouse has no folder"))?;
        let like = NewTable {
            name: self.name.to_string(),
            schema: schema.clone(),
            partition_by: Vec::new(),
            properties: BTreeMap::new(),
        };
        let writer = self.writer(WriteSpec::create(&location, &like, Table::DEFAULT_FILE_SIZE)?, moment, &runner);
        let rows = Rows { query: plan, plan: physical, checks: Vec::new() };
        let schema = Arc::new(with_types(&schema, &columns));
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

    fn writer<'b>(&'b self, spec: WriteSpec, moment: DateTime<Utc>, runner: &'b Placement) -> Writer<'b> {
        Writer {
            table: Outside::location(self.name).map_or_else(|| self.name.to_string(), String::from),
            spec,
            session: &runner.context,
            moment,
            run_number: moment.timestamp_millis(),
            runner,
            // The stages of a statement are not shown.
            progress: &|_| {},
            written: &|_, _| {},
        }
    }

    /// Writes the rows of `plan`, which has these `columns`, into files that no log names yet.
    async fn write_files(
        &self,
        mut step: Table,
        location: &Url,
        found: Option<Snapshot>,
        plan: &LogicalPlan,
        columns: &Schema,
    ) -> Result<(Target, Uncommitted)> {
        // The check of keys reads all rows.
        let is_read = found.as_ref().is_some_and(has_keys)
            || found.as_ref().map_or(Ok(false), |table| reads_target(plan, table))?;
        self.session.warehouse.stores.probe(location).await?;
        if found.is_none() {
            for (key, value) in self.session.default_properties()? {
                step.properties.entry(key).or_insert(value);
            }
        }
        let moment = Utc::now();
        let runner = Box::pin(self.session.placer().place_query(self.context, plan)).await?;
        let physical = Box::pin(physical_plan(&runner.context, plan)).await?;
        let destination = target::plan(&step, location, found, columns, self.context, moment)?;
        let Destination { target, spec, mut checks, .. } = destination;
        let is_spread = self.session.warehouse.policy().follows_spark && spec.partition_by().is_empty();
        let physical =
            match self.options.and_then(|write| Some((write.file_count?, &write.file_keys))).filter(|_| is_spread) {
                Some((count, keys)) if count <= MAX_LOCAL_FILES || runner.has_workers() => {
                    RequestedPartitioning::Hash { count: Some(count), keys: keys.clone() }.apply(physical, count)?
                }
                _ => physical,
            };
        if !self.session.checks_replacing_rows() {
            checks.retain(|check| !check.name.starts_with("replace_where ("));
        }
        let writer = self.writer(self.session.with_file_options(spec, self.options)?, moment, &runner);
        let rows = Rows { query: plan, plan: physical, checks };
        let mut rows = Box::pin(write::mode(&step).write(rows, &target, &writer)).await?;
        self.session.warehouse.record_columns(location, plan, source_plan);
        if is_read {
            rows.change.reads = Reads::Everything;
        }
        Ok((target, rows))
    }

    /// Commits the rows. A new table has them in its version 0.
    async fn publish(
        &self,
        target: Target,
        location: &Url,
        declared: Option<&TableDefinition>,
        rows: &Uncommitted,
    ) -> Result<()> {
        match target {
            Target::Exists(table) => Box::pin(self.finish(table, rows)).await?,
            Target::New(mut table) => {
                if Outside::location(self.name).is_some() || self.sight.objects.is_external(self.name) {
                    table.name.clear();
                }
                let (stores, request) = (&self.session.warehouse.stores, commit_request(self.session, rows, 0));
                let began = Utc::now();
                let made = DeltaTable::create_with_rows(stores, location, &table, declared, &request).await?;
                self.session.warehouse.commits.record(&made, 0, began);
                self.session.warehouse.record_commit(location.as_str(), 0, &rows.written);
                if let Some(transaction) = self.session.transaction().as_mut() {
                    transaction.make(&made);
                }
            }
        }
        self.session.warehouse.forget_names().await;
        Ok(())
    }
}

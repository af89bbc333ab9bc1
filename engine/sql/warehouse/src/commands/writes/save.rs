//! Carries out a [`TableWrite`]: the rows of a data frame or of an INSERT, in one commit. Edge.

use arrow::datatypes::Schema;
use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::log::partition_zone::with_offsets;
use lake_engine_delta::schema::definition::{TableDefinition, is_protocol_property};
use lake_engine_delta::transaction::iceberg::check_folder;
use lake_engine_delta::{Change, Removes, Snapshot};
use lake_engine_iceberg::partition::HIDDEN_PARTITIONING;
use lake_engine_session::sensitive;
use lake_engine_tables::catalog::{CreateMode, Edit, Outside, Right, Scope, name_taken};
use lake_engine_tables::properties;
use lake_engine_tables::schema_merge::find;
use lake_engine_tables::write::Uncommitted;
use lake_engine_tables::write::dynamic_overwrite::in_same_partitions;
use lake_engine_tables::write::target::Target;
use lake_job::{Evolution, Language, Table, TableName, WriteMode};
use lake_proto::ErrorClass;

use super::conform::{Input, LOSSY_CAST, declare, spelled};
use super::{ATTEMPTS, Writing, check_name, history, is_applied};
use crate::Answer;
use crate::commands::buckets;
use crate::commands::ddl::locations::{name_table, place_table};
use crate::commands::dml::{check_not_temporary, table_writer};
use crate::commands::file_tables::create::save_file_table;
use crate::conditions::MISMATCH;
use crate::planner::target::open;
use crate::session::Session;
use crate::statement::bound::{BoundStatement, refused};
use crate::statement::inserts::Partition;
use crate::statement::query::Query;
use crate::statement::write::{Creation, Matching, SaveMode, TableWrite};
use crate::warehouse::cached_rows::source_plan;

/// The rows that make room for the new ones.
#[derive(Debug, PartialEq, Eq)]
enum Overwritten {
    Nothing,
    Everything,
    /// Those in the partitions of the new rows.
    Partitions,
    Matching(String),
}

/// Writes the rows of `query`. When others have written or created the table meanwhile, it is done again on what they have left.
pub(crate) async fn save_rows(
    session: &Session,
    statement: &BoundStatement,
    name: &TableName,
    query: &Query,
    write: &TableWrite,
) -> Result<Answer> {
    if write.creation == Creation::Never {
        check_not_temporary(session, name)?;
    }
    if write.creation != Creation::AtPath
        && let Some(answer) = Box::pin(save_file_table(session, name, query, write)).await?
    {
        return Ok(answer);
    }
    let write = &TableWrite { properties: properties::normalize(&write.properties)?, ..write.clone() };
    let mode = match write.mode {
        SaveMode::ErrorIfExists => CreateMode::Create,
        SaveMode::Ignore => CreateMode::IfNotExists,
        SaveMode::Append | SaveMode::Overwrite | SaveMode::Replace => CreateMode::OrReplace,
    };
    let mut attempt = 0;
    loop {
        attempt += 1;
        // The table is opened first, so that a query which reads it sees no older version than the commit is checked against.
        let placement = Box::pin(place_table(session, name, write.location.as_deref(), mode)).await?;
        let sight = placement.sight.clone();
        let found = match write.creation {
            Creation::Never => Some(open(&session.warehouse, &sight, name).await?),
            Creation::AtPath | Creation::InCatalog => sight.open(&session.warehouse.tables, name).await?,
        };
        let planned = Box::pin(session.planned(query)).await?;
        let writing = Writing { options: Some(write), ..table_writer(session, name, &planned.context, &sight) };
        // Rights were checked for a name without a table, so one that another client has made since is not written.
        if found.is_some() && placement.is_new && placement.edits.is_empty() && attempt < ATTEMPTS {
            Box::pin(session.permit(statement)).await?;
            continue;
        }
        let written = match found {
            Some(table) => Box::pin(writing.save_into(table, planned.plan, write, None)).await,
            None => Box::pin(writing.save_new(planned.plan, write)).await,
        };
        match written {
            Err(error) if error.kind() == ErrorCode::DeltaConflict && attempt < ATTEMPTS => {}
            Err(error) if error.kind() == ErrorCode::SqlRuntime && error.to_string().contains(LOSSY_CAST) => {
                return Err(EngineError::invalid(ErrorCode::WriteCast, error.to_string()));
            }
            Err(error) => return Err(error),
            Ok(rows) => return Box::pin(name_table(session, name, placement)).await.map(|()| inserted(rows)),
        }
    }
}

/// The answer of a statement that has written so many rows.
pub(crate) fn inserted(rows: u64) -> Answer {
    Answer::Done { command: "INSERT 0".to_owned(), rows: Some(rows), changes: None }
}

impl Writing<'_> {
    /// Creates the table with the rows in its version 0; their number.
    async fn save_new(&self, plan: LogicalPlan, write: &TableWrite) -> Result<u64> {
        check_name(self.name)?;
        if self.sight.objects.views.contains_key(self.name) {
            return Err(name_taken("view", self.name));
        }
        self.require(Right::Create, &Scope::Schema(self.name.schema.clone()))?;
        if write.is_rearranging {
            return Err(changes_data());
        }
        let transaction = self.transaction_of(write)?;
        let Input { plan, columns } = self.input(plan, write, None)?;
        let (location, path) = self.new_location().await?;
        let mut definition = TableDefinition::new(&Schema::new(columns.clone()))?;
        definition.partition_by = spelled(&write.partition_by, &columns);
        declare(&mut definition, write)?;
        super::partition_columns::record_order(&mut definition, self.has_partitions_last(write));
        buckets::record_in_definition(&mut definition, &write.bucket_by)?;
        Box::pin(check_folder(&self.session.warehouse.stores, &location, &definition.properties)).await?;
        sensitive::mark(&mut definition.properties, sensitive::output_columns(&plan, source_plan));
        let step = Table {
            partition_by: definition.partition_by.clone(),
            properties: definition.properties.clone(),
            ..self.step(&location, WriteMode::Overwrite, Evolution::None)
        };
        let (target, mut rows) =
            Box::pin(self.write_files(step, &location, None, &plan, &Schema::new(columns))).await?;
        history::describe_save(&mut rows, write, &target);
        rows.states.extend(transaction);
        Box::pin(self.publish(target, &location, Some(&definition), &rows)).await?;
        if let Some(path) = path {
            let placed = Box::pin(self.session.edit(Edit::PlaceTable { name: self.name.clone(), path })).await;
            placed.map_err(|error| match error.kind() {
                ErrorCode::TableExists => {
                    EngineError::new(ErrorClass::Conflict, ErrorCode::DeltaConflict, error.to_string())
                }
                _ => error,
            })?;
        }
        Ok(rows.written.output_rows)
    }

    /// Writes the rows into a table that exists; their number. `partition` is the clause of an INSERT.
    ///
    /// # Errors
    /// `conflict` when the mode wants a new table (code `table-exists`), or others have written this one; `invalid-job` for rows
    /// or options that do not fit it.
    pub(crate) async fn save_into(
        &self,
        table: Snapshot,
        plan: LogicalPlan,
        write: &TableWrite,
        partition: Option<&Partition>,
    ) -> Result<u64> {
        let transaction = self.transaction_of(write)?;
        if write.mode == SaveMode::Ignore || is_applied(&table, transaction.as_ref()).await? {
            return Ok(0);
        }
        if write.mode == SaveMode::ErrorIfExists {
            let message = format!("table {} already exists: write it with the mode append or overwrite", self.name);
            return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::TableExists, message));
        }
        let overwritten = self.overwritten(&table, write, partition)?;
        let was_reshaped = table.is_reshaped();
        let (table, input) = self.conform(table, plan, write, partition, &overwritten)?;
        if table.is_reshaped() && !was_reshaped {
            self.require(Right::Own, &Scope::Table(self.name.clone()))?;
        }
        if write.is_rearranging && (table.is_reshaped() || overwritten == Overwritten::Nothing) {
            return Err(changes_data());
        }
        if let Some((key, _)) = write.properties.iter().find(|(key, value)| {
            key.starts_with("delta.") && !is_protocol_property(key) && table.properties().get(*key) != Some(*value)
        }) {
            *self.session.warning.lock() =
                Some(format!("only a new table gets {key} from an option: use ALTER TABLE … SET TBLPROPERTIES"));
        }
        let table = sensitive::with_marks(table, &input.plan, source_plan)?;
        let written = Box::pin(self.write_over(&table, input, &overwritten)).await;
        let (target, mut rows) = written.map_err(|error| match &write.replace_where {
            Some(condition)
                if error.kind() == ErrorCode::Constraint && error.to_string().contains("replace_where (") =>
            {
                let remedy = "leave it out, or replace more rows; nothing was written";
                EngineError::invalid(ErrorCode::SqlRuntime, format!("{MISMATCH}, {condition}: {remedy}"))
            }
            _ => error,
        })?;
        history::describe_save(&mut rows, write, &target);
        rows.states.extend(transaction);
        if write.is_rearranging {
            rows.mark_rearranged();
        }
        // Delta Lake records no write that changes nothing.
        if self.session.language != Language::Spark || table.is_reshaped() || has_actions(&rows) {
            Box::pin(self.publish(target, table.location(), None, &rows)).await?;
        }
        Ok(rows.written.output_rows)
    }

    /// Refuses a change that turns out to need a further right. Outside the warehouse the folder has decided.
    pub(crate) fn require(&self, right: Right, scope: &Scope) -> Result<()> {
        if Outside::location(self.name).is_some() {
            return Ok(());
        }
        self.sight.objects.grants.check(&self.session.user(), right, scope)
    }

    fn transaction_of(&self, write: &TableWrite) -> Result<Option<(String, i64)>> {
        match &write.transaction {
            Some(transaction) => Ok(Some(transaction.clone())),
            None => self.session.write_transaction(),
        }
    }

    fn overwritten(&self, table: &Snapshot, write: &TableWrite, partition: Option<&Partition>) -> Result<Overwritten> {
        match write.mode {
            SaveMode::Overwrite => {}
            SaveMode::Replace => return Ok(Overwritten::Everything),
            SaveMode::Append | SaveMode::ErrorIfExists | SaveMode::Ignore => return Ok(Overwritten::Nothing),
        }
        let is_dynamic = write.is_dynamic.unwrap_or_else(|| self.session.overwrites_dynamically())
            && (!table.partition_columns().is_empty() || table.properties().contains_key(HIDDEN_PARTITIONING));
        let is_asked_dynamic = is_dynamic && write.is_dynamic.is_some();
        let excluded = |option: &str| {
            let message =
                format!("{option} excludes a dynamic overwrite: set the option partitionOverwriteMode to static");
            EngineError::invalid("write-option", message)
        };
        if let Some(condition) = &write.replace_where {
            if is_asked_dynamic {
                self.session.tolerate(excluded("replaceWhere"), "replaceWhere decides")?;
            }
            return Ok(Overwritten::Matching(table.ignore_padding(condition)));
        }
        if let Some(partition) = partition {
            // The mode looks into the log, which lacks the files of the transaction.
            if self.session.transaction().is_some() {
                return Err(refused("a transaction replaces no partition: COMMIT first"));
            }
            let conditions = partition.conditions(table)?;
            let is_whole = conditions.len() == table.partition_columns().len()
                && !table.properties().contains_key(HIDDEN_PARTITIONING);
            if !conditions.is_empty() && (!is_dynamic || is_whole) {
                return Ok(Overwritten::Matching(table.ignore_padding(&conditions.join(" AND "))));
            }
        }
        if is_dynamic && write.overwrite_schema && write.creation != Creation::Never {
            if !is_asked_dynamic {
                // Without partitionBy the new table has no partitions, and Delta Lake ignores the setting.
                let has_partitions = !write.partition_by.is_empty();
                return if has_partitions { Err(excluded("overwriteSchema")) } else { Ok(Overwritten::Everything) };
            }
            self.session.tolerate(excluded("overwriteSchema"), "keeps the columns and the other partitions")?;
        }
        if is_dynamic && write.matching == Matching::LikeParquet && write.creation == Creation::InCatalog {
            // Databricks, whose default format is Delta, keeps the other partitions. So neither answer is safe.
            let message = "saveAsTable() without format(\"delta\") replaces the whole table in Spark, even in a dynamic overwrite: \
                           add that format to keep the other partitions, or set the option partitionOverwriteMode to static";
            self.session.tolerate(EngineError::invalid("write-option", message), "keeps the other partitions")?;
        }
        Ok(if is_dynamic { Overwritten::Partitions } else { Overwritten::Everything })
    }

    /// The table as the write leaves it, and the rows in its columns.
    fn conform(
        &self,
        table: Snapshot,
        plan: LogicalPlan,
        write: &TableWrite,
        partition: Option<&Partition>,
        overwritten: &Overwritten,
    ) -> Result<(Snapshot, Input)> {
        let input = self.input(plan, write, Some(&table))?;
        if let Matching::ByPosition(names) = &write.matching {
            let fixed = partition
                .map(|partition| partition.values(table.schema(), table.partition_columns(), &self.context.state()))
                .transpose()?;
            return self.match_by_position(table, input, write, names, &fixed.unwrap_or_default());
        }
        if *overwritten != Overwritten::Everything {
            return self.match_by_name(table, input, write);
        }
        let is_like_parquet = write.matching == Matching::LikeParquet && !self.evolves(write);
        if write.mode == SaveMode::Replace || write.overwrite_schema || is_like_parquet {
            return Ok((self.redefine(table, &input, write)?, input));
        }
        let objection = self.objections(&table, &input, write)?.into_iter().next();
        let Some(objection) = objection.filter(|_| write.creation != Creation::Never) else {
            return self.match_by_name(table, input, write);
        };
        self.session.tolerate(objection, "replaces the columns of the table")?;
        let (mut write, stored) = (write.clone(), table.partition_columns());
        let has_partitions = stored.iter().all(|name| find(&input.columns, name).is_some());
        if write.partition_by.is_empty() && has_partitions && input.columns.len() > stored.len() {
            write.partition_by = stored.to_vec();
        }
        Ok((self.redefine(table, &input, &write)?, input))
    }

    async fn write_over(
        &self,
        table: &Snapshot,
        input: Input,
        overwritten: &Overwritten,
    ) -> Result<(Target, Uncommitted)> {
        let mode = match overwritten {
            Overwritten::Nothing | Overwritten::Partitions => WriteMode::Append,
            Overwritten::Everything => WriteMode::Overwrite,
            Overwritten::Matching(predicate) => WriteMode::ReplaceWhere { predicate: predicate.clone(), origin: None },
        };
        let (location, columns) = (table.location(), Schema::new(input.columns));
        let step = self.step(location, mode, Evolution::None);
        let (target, mut rows) =
            Box::pin(self.write_files(step, location, Some(table.clone()), &input.plan, &columns)).await?;
        if *overwritten == Overwritten::Partitions {
            let files = with_offsets(self.sight.files(table).await?, table.columns(), &self.context.copied_config())?;
            let replaced = in_same_partitions(table, &files, rows.adds())?;
            rows.change = Change { removes: Removes::Files(replaced), ..Change::overwrite() };
        }
        Ok((target, rows))
    }
}

fn has_actions(rows: &Uncommitted) -> bool {
    let removes = match &rows.change.removes {
        Removes::Nothing => false,
        Removes::Everything => true,
        Removes::Files(files) => !files.is_empty(),
    };
    removes || rows.adds().next().is_some() || !rows.states.is_empty()
}

fn changes_data() -> EngineError {
    let message = "dataChange can be false only in an overwrite that keeps rows and columns: leave the option out";
    EngineError::invalid("write-option", message)
}

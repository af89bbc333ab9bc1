//! Writes rows into a table of plain files, as `df.write` writes a folder. Edge.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, Operator, binary_expr, cast, ident, lit};
use datafusion::physical_plan::{EmptyRecordBatchStream, SendableRecordBatchStream, execute_stream};
use lake_engine_base::partitioning::RequestedPartitioning;
use lake_engine_base::{EngineError, Result};
use lake_engine_connectors::export::{FolderTarget, Found, has_delta_table, save};
use lake_engine_files::spark::WRITE_DEFAULTS;
use lake_engine_session::operators;
use lake_engine_session::planning::physical_plan;
use lake_engine_tables::nested_casts::{FieldOrder, cast_nested};

use crate::commands::strict_assignment::check_assignment;
use crate::commands::writes::spelled;
use crate::planner::view::Planned;
use crate::session::Session;
use crate::statement::bound::refused;
use crate::statement::inserts::Partition;
use crate::statement::write::{Matching, SaveMode, TableWrite};
use lake_engine_tables::catalog::FileStorage;

const OVERWRITE_MODE: &str = "partitionOverwriteMode";

/// Returns the number of rows.
pub(crate) async fn write_files(
    session: &Session,
    storage: &FileStorage,
    columns: &SchemaRef,
    planned: Planned,
    write: &TableWrite,
    partition: Option<&Partition>,
) -> Result<u64> {
    let context = &planned.context;
    let fixed = partition.map(|partition| partition.values(columns, &storage.partition_by, &context.state()));
    let fixed = fixed.transpose()?.unwrap_or_default();
    let found = if write.mode == SaveMode::Overwrite { Found::Replace } else { Found::Keep };
    let of_table = storage.options.get(OVERWRITE_MODE).map(|mode| mode.eq_ignore_ascii_case("dynamic"));
    let is_dynamic = write.is_dynamic.or(of_table).unwrap_or_else(|| session.overwrites_dynamically());
    let is_partial = found == Found::Replace && !fixed.is_empty();
    let is_static = is_partial && (!is_dynamic || fixed.len() == storage.partition_by.len());
    let is_fixed = |name: &String| fixed.iter().any(|(column, _)| column == name);
    if write.replace_where.is_some() || (is_static && !storage.partition_by.iter().take(fixed.len()).all(is_fixed)) {
        return Err(refused(
            "plain files are not replaced by a condition: give the first partition columns a value, or overwrite dynamically",
        ));
    }
    let plan = conform(session, &planned, columns, &write.matching, &fixed)?;
    let mode = if is_dynamic || is_partial { "dynamic" } else { "static" };
    let mut target = folder_target(session, storage, found, mode).await?;
    if is_static {
        target.replaced_folders = Box::pin(partition_folders(session, storage, columns, &fixed)).await?;
    }
    let before = Box::pin(session.warehouse.tables.files_before_write(storage, columns)).await?;
    let (planned, label) = (Planned { plan, ..planned }, format!("write {}", storage.location));
    let partitioning = write.file_count.map_or(RequestedPartitioning::Any, |count| RequestedPartitioning::Hash {
        count: Some(count),
        keys: write.file_keys.clone(),
    });
    let count =
        match Box::pin(session.export_planned(&planned.context, &planned.plan, &partitioning, &target, found, &label))
            .await?
        {
            Some(files) => files.rows,
            None => Box::pin(write_here(session, planned, &target, found, &label)).await?,
        };
    Box::pin(session.warehouse.tables.list_written_partitions(storage, columns, before)).await?;
    Ok(count)
}

/// The keys of the folders whose partitions have these values.
pub(super) async fn partition_folders(
    session: &Session,
    storage: &FileStorage,
    columns: &SchemaRef,
    values: &[(String, Expr)],
) -> Result<BTreeSet<String>> {
    let files = storage.open(&session.warehouse.tables, Some(columns.clone())).await?;
    let Some(files) = files.filter(|files| files.keys().next().is_some()) else { return Ok(BTreeSet::new()) };
    storage.check_partitions(&files)?;
    let is_equal =
        |(name, value): &(String, Expr)| binary_expr(ident(name), Operator::IsNotDistinctFrom, value.clone());
    files.partition_folders(&session.context.state(), &values.iter().map(is_equal).collect::<Vec<_>>())
}

pub(super) async fn remove_partitions(
    session: &Session,
    storage: &FileStorage,
    columns: &SchemaRef,
    folders: BTreeSet<String>,
) -> Result<()> {
    let tables = &session.warehouse.tables;
    let target = folder_target(session, storage, Found::Replace, "dynamic").await?;
    let before = Box::pin(tables.files_before_write(storage, columns)).await?;
    Box::pin(clear(session, storage, columns, &FolderTarget { replaced_folders: folders, ..target })).await?;
    Box::pin(tables.list_written_partitions(storage, columns, before)).await
}

pub(crate) async fn truncate_files(session: &Session, storage: &FileStorage, columns: &SchemaRef) -> Result<()> {
    if !storage.is_managed {
        return Err(refused("TRUNCATE TABLE is not allowed for plain files at a LOCATION: write INSERT OVERWRITE"));
    }
    clear(session, storage, columns, &folder_target(session, storage, Found::Replace, "static").await?).await
}

/// Replaces the files of the target by none.
async fn clear(session: &Session, storage: &FileStorage, columns: &SchemaRef, target: &FolderTarget) -> Result<()> {
    if let Some(metastore) = session.warehouse.tables.metastore() {
        Box::pin(metastore.check_all_listed(&session.warehouse.tables, storage, columns)).await?;
    }
    let rows: SendableRecordBatchStream = Box::pin(EmptyRecordBatchStream::new(Arc::clone(columns)));
    Box::pin(save(&session.warehouse.stores, target, Found::Replace, rows, 1)).await.map(drop)
}

async fn write_here(
    session: &Session,
    planned: Planned,
    target: &FolderTarget,
    found: Found,
    label: &str,
) -> Result<u64> {
    let Planned { context, mut plan, .. } = planned;
    if !target.partition_by.is_empty() {
        plan = LogicalPlanBuilder::from(plan).sort_by(target.partition_by.iter().map(ident))?.build()?;
    }
    let here = Box::pin(physical_plan(&context, &plan)).await?;
    let rows = match Box::pin(session.placer().rows(&context, &plan, (&here, None), label)).await? {
        Some(rows) => rows,
        None => execute_stream(operators::substitute(here)?, session.task_context(&context))?,
    };
    session.warehouse.record_origin(&target.url, label);
    let count = Box::pin(save(&session.warehouse.stores, target, found, rows, session.warehouse.cores())).await? as u64;
    session.warehouse.record_files(&target.url, count);
    Ok(count)
}

async fn folder_target(
    session: &Session,
    storage: &FileStorage,
    found: Found,
    overwrite_mode: &str,
) -> Result<FolderTarget> {
    let FileStorage { format, location: url, partition_by, mut options, .. } = storage.clone();
    session.warehouse.stores.check_outside_write("a write to a table of plain files", &[&url])?;
    if session.resolve_options.get().is_none() {
        return Err(refused("only a PySpark program writes a table of plain files: run it with spark-submit"));
    }
    if has_delta_table(&session.warehouse.stores, &url, found).await? {
        return Err(refused(&format!(
            "plain files are not written into '{url}', where a Delta table is: use another folder"
        )));
    }
    options.set(OVERWRITE_MODE, overwrite_mode);
    for (name, key) in WRITE_DEFAULTS {
        if let Some(value) = session.spark_setting(key) {
            options.set_default(name, &value);
        }
    }
    Ok(FolderTarget { url, format, options, partition_by, declared: None, replaced_folders: BTreeSet::new() })
}

/// The rows in the columns and types of the table. `fixed` has the values of a PARTITION clause.
fn conform(
    session: &Session,
    planned: &Planned,
    columns: &SchemaRef,
    matching: &Matching,
    fixed: &[(String, Expr)],
) -> Result<LogicalPlan> {
    let given = planned.plan.schema().columns();
    let mut free: Vec<String> = columns.fields().iter().map(|field| field.name().clone()).collect();
    free.retain(|name| fixed.iter().all(|(column, _)| column != name));
    let (names, expected) = match matching {
        Matching::ByPosition(names) if names.is_empty() => (free.clone(), free.len()),
        Matching::ByPosition(names) => (names.clone(), names.len()),
        Matching::ByName | Matching::LikeParquet => {
            (given.iter().map(|column| column.name.clone()).collect(), free.len())
        }
    };
    let names = spelled(&names, columns.fields());
    if given.len() != expected || free.iter().filter(|name| names.contains(name)).count() != expected {
        let message =
            format!("the {} columns of the rows do not fit the table: expected {}", given.len(), free.join(", "));
        return Err(EngineError::invalid("write-columns", message));
    }
    let is_positional = matches!(matching, Matching::ByPosition(names) if names.is_empty());
    let order = if is_positional { FieldOrder::Position } else { FieldOrder::Name };
    for (name, given) in names.iter().zip(planned.plan.schema().fields()) {
        if let Ok(column) = columns.field_with_name(name) {
            check_assignment(session, given.data_type(), column, order)?;
        }
    }
    let mut sources: Vec<(String, Expr)> = names.into_iter().zip(given.into_iter().map(Expr::Column)).collect();
    sources.extend_from_slice(fixed);
    let mut values = Vec::with_capacity(columns.fields().len());
    for field in columns.fields() {
        let source = sources.iter().find(|(name, _)| name == field.name());
        values.push(source.map_or_else(|| lit(ScalarValue::Null), |(_, value)| value.clone()).alias(field.name()));
    }
    let plan = LogicalPlanBuilder::from(planned.plan.clone()).project(values)?.build()?;
    let plan = cast_nested(&planned.context, plan, columns.fields(), order)?;
    let typed =
        columns.fields().iter().map(|field| cast(ident(field.name()), field.data_type().clone()).alias(field.name()));
    Ok(LogicalPlanBuilder::from(plan).project(typed)?.build()?)
}

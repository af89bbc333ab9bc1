//! `CREATE TABLE … USING csv LOCATION` and `saveAsTable` for tables of plain files. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::{Field, Schema, SchemaRef};
use datafusion::catalog::TableProvider as _;
use lake_engine_base::batches::plain;
use lake_engine_base::{EngineError, Result};
use lake_engine_connectors::export::{Found, has_delta_table};
use lake_engine_files::spark::Format;
use lake_engine_functions::has_user_type;
use lake_engine_session::planning;
use lake_engine_stores::parse_url;
use lake_engine_tables::catalog::{CreateMode, Edit, Objects, View, name_taken};
use lake_engine_tables::schema_merge::find;
use lake_job::TableName;
use url::Url;

use super::write::write_files;
use crate::Answer;
use crate::commands::buckets;
use crate::commands::ddl::create_table::comment_edits;
use crate::commands::ddl::drop::remove_folders;
use crate::commands::ddl::locations::{check_database, not_empty, table_location};
use crate::commands::ddl::{creator, edit_catalog};
use crate::commands::done;
use crate::commands::writes::{check_name, inserted, spelled};
use crate::planner::view::Planned;
use crate::session::Session;
use crate::statement::bound::{TableClauses, refused};
use crate::statement::query::Query;
use crate::statement::write::{Creation, Matching, SaveMode, TableWrite};
use crate::warehouse::Warehouse;
use lake_engine_tables::catalog::FileStorage;

/// `planned` has the declared columns or the query. Without it the files give the columns.
pub(crate) async fn create_file_table(
    session: &Session,
    name: &TableName,
    planned: Option<Planned>,
    clauses: &TableClauses,
    mode: CreateMode,
) -> Result<Answer> {
    check_clauses(clauses, mode)?;
    let sight = session.sight().await?;
    if sight.objects.views.contains_key(name) || sight.open(&session.warehouse.tables, name).await?.is_some() {
        return if mode == CreateMode::IfNotExists { Ok(done("CREATE TABLE")) } else { Err(name_taken("table", name)) };
    }
    Box::pin(check_database(session, &sight.objects, name)).await?;
    let url = table_location(&session.warehouse, clauses.location.as_deref().unwrap_or_default()).await?;
    let mut storage =
        file_storage(session, name, clauses.file_format.as_deref().unwrap_or_default(), &url, &clauses.options)?;
    storage.partition_by.clone_from(&clauses.partition_by);
    if has_delta_table(&session.warehouse.stores, url.as_str(), Found::Keep).await? {
        return Err(refused(&format!("'{url}' has a Delta table: write USING delta")));
    }
    let mut columns = match planned {
        Some(planned) if clauses.columns.is_empty() => {
            session.warehouse.check_persistent(name, &url)?;
            if session.warehouse.tables.has_files(&url).await? {
                return Err(not_empty(name, &url));
            }
            Box::pin(fill_folder(session, &mut storage, planned, SaveMode::Append)).await?
        }
        declared => Box::pin(discover_columns(&session.warehouse, &mut storage, declared)).await?,
    };
    buckets::record_in_schema(&mut columns, &clauses.bucket_by);
    let mut edits = vec![catalog_edit(session, name, &storage, columns, clauses.comment.clone(), mode).await?];
    let comments = comment_edits(name, clauses, |comment| Some(comment.to_owned()));
    edits.extend(comments.into_iter().filter(|edit| matches!(edit, Edit::CommentOnColumn { .. })));
    Box::pin(session.edit_all(edits)).await?;
    session.warehouse.forget_names().await;
    Ok(done("CREATE TABLE"))
}

/// Writes a data frame into a table of plain files; `None` when it goes into a Delta table.
pub(crate) async fn save_file_table(
    session: &Session,
    name: &TableName,
    query: &Query,
    write: &TableWrite,
) -> Result<Option<Answer>> {
    let sight = session.sight().await?;
    let found = FileStorage::find(&sight.objects, name);
    let is_for_files = write.matching == Matching::LikeParquet;
    let format = write.file_format.as_deref().or(found.as_ref().map(|(old, _)| old.format.name())).unwrap_or("parquet");
    if found.is_none() {
        if !is_for_files || (write.file_format.is_none() && write.location.is_none()) {
            return Ok(None);
        }
        let is_taken =
            sight.objects.views.contains_key(name) || sight.open(&session.warehouse.tables, name).await?.is_some();
        // A table of Avro or ORC without a location takes UPDATE and DELETE, so it has to be a Delta table.
        let is_plain = Format::parse(format)
            .is_some_and(|format| !matches!(format, Format::Avro | Format::Orc) || write.location.is_some());
        let can_create = !is_taken && session.resolve_options.get().is_some() && is_plain;
        if !can_create && write.location.is_none() {
            warn_of_delta(session, name, format);
            return Ok(None);
        }
        if is_taken {
            return Err(name_taken("table", name));
        }
    }
    let planned = Box::pin(session.planned(query)).await?;
    match (&found, write.mode) {
        (Some(_), SaveMode::Ignore) => {}
        (Some(_), SaveMode::ErrorIfExists) => return Err(name_taken("table", name)),
        (Some(_), mode) if mode == SaveMode::Replace || (write.creation != Creation::Never && !is_for_files) => {
            return Err(refused(&format!("{name} is a table of plain files, and no Delta table: DROP TABLE first")));
        }
        (Some((storage, columns)), mode) if mode == SaveMode::Append || write.creation == Creation::Never => {
            check_append(&session.warehouse, name, storage, format, write).await?;
            Box::pin(write_files(session, storage, columns, planned, write, None)).await?;
        }
        _ => Box::pin(replace_file_table(session, &sight.objects, name, format, planned, write)).await?,
    }
    Ok(Some(inserted(0)))
}

pub(crate) fn warn_of_delta(session: &Session, name: &TableName, format: &str) {
    let message = format!("{name} is a Delta table, and not one of {format} files: read it by its name, or as Delta");
    *session.warning.lock() = Some(message);
}

async fn check_append(
    warehouse: &Warehouse,
    name: &TableName,
    storage: &FileStorage,
    format: &str,
    write: &TableWrite,
) -> Result<()> {
    let (stored, given) = (storage.partition_by.join(", "), write.partition_by.join(", "));
    let mut fits = format == storage.format.name() && (given.is_empty() || given.eq_ignore_ascii_case(&stored));
    if let Some(location) = &write.location {
        fits &= table_location(warehouse, location).await?.as_str() == storage.location;
    }
    if fits {
        return Ok(());
    }
    let (format, location) = (storage.format.name(), &storage.location);
    let message =
        format!("{name} has {format} files at '{location}', partitioned by ({stored}): append in the same way");
    Err(EngineError::invalid("table-location", message))
}

/// Makes the table of a data frame, perhaps in the place of an older one.
async fn replace_file_table(
    session: &Session,
    objects: &Objects,
    name: &TableName,
    format: &str,
    planned: Planned,
    write: &TableWrite,
) -> Result<()> {
    Box::pin(check_database(session, objects, name)).await?;
    let old_folder = FileStorage::find(objects, name).and_then(|(old, _)| old.managed_folder());
    let url = match (&write.location, &old_folder) {
        (Some(location), _) => table_location(&session.warehouse, location).await?,
        (None, Some(folder)) => folder.clone(),
        (None, None) => new_folder(&session.warehouse, objects, name)?,
    };
    session.warehouse.check_persistent(name, &url)?;
    let mut storage = file_storage(session, name, format, &url, &write.file_options)?;
    (storage.partition_by, storage.is_managed) = (write.partition_by.clone(), write.location.is_none());
    let replaces = write.mode == SaveMode::Overwrite && (write.location.is_some() || old_folder.is_some());
    if !replaces && session.warehouse.tables.has_files(&url).await? {
        return Err(not_empty(name, &url));
    }
    let mode = if replaces { SaveMode::Overwrite } else { SaveMode::Append };
    let mut columns = Box::pin(fill_folder(session, &mut storage, planned, mode)).await?;
    buckets::record_in_schema(&mut columns, &write.bucket_by);
    let edit = catalog_edit(session, name, &storage, columns, None, CreateMode::OrReplace).await?;
    Box::pin(edit_catalog(session, &edit, "CREATE TABLE")).await?;
    let is_left = |old: &Url| !format!("{url}/").starts_with(&format!("{old}/"));
    Box::pin(remove_folders(&session.warehouse, old_folder.filter(is_left).as_slice())).await
}

/// The folder that Spark gives a managed table.
fn new_folder(warehouse: &Warehouse, objects: &Objects, name: &TableName) -> Result<Url> {
    let (TableName { schema, table }, root) = (name, warehouse.root().trim_end_matches('/'));
    let url = parse_url(&match objects.schema_options.get(schema).and_then(|options| options.location.as_ref()) {
        Some(folder) => format!("{folder}/{table}"),
        None if schema.is_empty() => format!("{root}/{table}"),
        None => format!("{root}/{schema}.db/{table}"),
    })?;
    // A table that was renamed keeps its folder.
    let mut tables = objects.views.values().filter_map(|view| FileStorage::parse(&view.definition));
    if tables.any(|other| other.location == url.as_str()) {
        return parse_url(&format!("{url}-{}", uuid::Uuid::new_v4()));
    }
    Ok(url)
}

fn file_storage(
    session: &Session,
    name: &TableName,
    format: &str,
    url: &Url,
    given: &BTreeMap<String, String>,
) -> Result<FileStorage> {
    check_name(name)?;
    let Some((format, resolve)) = Format::parse(format).zip(session.resolve_options.get()) else {
        return Err(refused(&format!(
            "a table over {format} files at a LOCATION is not supported here: write USING delta, or use csv, json, parquet, \
             avro, orc or text in a program that spark-submit runs"
        )));
    };
    let (mut options, warnings) = resolve(format, given, &session.spark_settings_below("").into_iter().collect())?;
    if !warnings.is_empty() {
        *session.warning.lock() = Some(warnings.join("; "));
    }
    let zone = session.context.copied_config().options().execution.time_zone.clone();
    options.set_default("timeZone", zone.as_deref().unwrap_or("UTC"));
    Ok(FileStorage {
        format,
        location: url.to_string(),
        partition_by: Vec::new(),
        is_managed: false,
        options,
        partitions_in: None,
    })
}

/// Writes the first rows, and returns the table's columns.
async fn fill_folder(
    session: &Session,
    storage: &mut FileStorage,
    planned: Planned,
    mode: SaveMode,
) -> Result<SchemaRef> {
    let columns = arrange(storage, planning::columns(&planned.context, &planned.plan)?.as_ref())?;
    if let Some(field) = columns.fields().iter().find(|field| has_user_type(field.data_type())) {
        let name = field.name();
        return Err(refused(&format!(
            "column '{name}' has a user-defined type, which is not written: take the value apart in a UDF"
        )));
    }
    // Spark drops a table that it overwrites, and so all partitions of a managed one.
    let write = TableWrite { mode, is_dynamic: storage.is_managed.then_some(false), ..TableWrite::default() };
    Box::pin(write_files(session, storage, &columns, planned, &write, None)).await?;
    Ok(columns)
}

/// Takes from the files what the statement does not declare, and returns the table's columns.
async fn discover_columns(
    warehouse: &Warehouse,
    storage: &mut FileStorage,
    declared: Option<Planned>,
) -> Result<SchemaRef> {
    let declared = declared.map(|planned| planning::columns(&planned.context, &planned.plan)).transpose()?;
    let declared = declared.map(|columns| arrange(storage, &columns)).transpose()?;
    let Some(files) = storage.open(&warehouse.tables, declared.clone()).await? else {
        let message =
            format!("Unable to infer schema, because nothing is at '{}': declare the columns", storage.location);
        return declared.ok_or_else(|| EngineError::invalid("file-schema", message));
    };
    if storage.partition_by.is_empty() {
        storage.partition_by = files.partition_columns();
    }
    storage.check_partitions(&files)?;
    arrange(storage, &files.schema())
}

pub(super) async fn catalog_edit(
    session: &Session,
    name: &TableName,
    storage: &FileStorage,
    columns: SchemaRef,
    comment: Option<String>,
    mode: CreateMode,
) -> Result<Edit> {
    let view = View { definition: storage.definition()?, language: session.language, columns, comment };
    Ok(Edit::CreateView { name: name.clone(), view, mode, owner: creator(session, &session.sight().await?) })
}

/// The columns with those of partitions at the end, which get their spelling.
pub(super) fn arrange(storage: &mut FileStorage, columns: &Schema) -> Result<SchemaRef> {
    storage.partition_by = spelled(&storage.partition_by, columns.fields());
    let mut fields: Vec<_> =
        columns.fields().iter().filter(|field| !storage.partition_by.contains(field.name())).collect();
    for name in &storage.partition_by {
        let missing = || EngineError::invalid("write-columns", format!("there is no column '{name}' to partition by"));
        fields.push(find(columns.fields(), name).ok_or_else(missing)?);
    }
    let fields: Vec<Field> =
        fields.iter().map(|field| Field::new(field.name(), plain(field.data_type()), true)).collect();
    Ok(Arc::new(Schema::new(fields)))
}

fn check_clauses(clauses: &TableClauses, mode: CreateMode) -> Result<()> {
    let has_formula = clauses
        .columns
        .iter()
        .any(|column| column.default.is_some() || column.generated.is_some() || column.identity.is_some());
    if mode == CreateMode::OrReplace || has_formula || !clauses.properties.is_empty() {
        return Err(refused(
            "a table of plain files takes no REPLACE, TBLPROPERTIES, constraints, defaults or generated columns: write USING delta",
        ));
    }
    Ok(())
}

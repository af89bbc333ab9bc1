//! SHOW and DESCRIBE with the columns that Spark gives them, and the look-ups that `spark.catalog` shares with them. Edge.

mod detail;
mod history;
mod schema_tree;
mod table;

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, RecordBatch, StringArray};
use arrow::datatypes::SchemaRef;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_tables::catalog::{Objects, User};
use lake_engine_tables::maintain::commits_in_full;
use lake_job::TableName;
use lake_syntax::GLOBAL_TEMP;
use lake_syntax::{Statement, quote_parts};

use self::history::History;
pub use self::schema_tree::{element, spark_type, tree};
pub use self::table::{TableDescription, column_type, comment, table_type};
use super::output::{SPARK_CATALOG, matches_pattern, rows};
use super::{measure, show_create_table};
use crate::session::Session;
pub use crate::statement::bound::SparkNames;
use crate::statement::bound::{TableAspect, TableList, in_names};
use crate::warehouse::Warehouse;
use crate::{Entry, EntryKind};

/// What Spark calls the schema of tables without one.
pub const DEFAULT: &str = "default";
/// Tables belong to no one.
const OWNER: &str = "unknown";

/// A table as lists have it.
pub struct ListedTable {
    /// Without its schema.
    pub name: String,
    /// `None` for a temporary view.
    pub entry: Option<Entry>,
    /// Whether it is a view of `global_temp`.
    pub is_global: bool,
}

impl ListedTable {
    /// Empty for a temporary view that is not global.
    pub fn namespace(&self) -> &str {
        self.entry
            .as_ref()
            .map_or(if self.is_global { GLOBAL_TEMP } else { "" }, |entry| schema_name(&entry.name.schema))
    }
}

/// Every schema, with the one of tables that have none.
///
/// # Errors
/// Those of the store.
pub async fn schemas(warehouse: &Warehouse) -> Result<Vec<String>> {
    let mut names: Vec<String> = warehouse.schemas().await?.iter().map(|name| schema_name(name).to_owned()).collect();
    names.push(DEFAULT.to_owned());
    names.sort_unstable();
    names.dedup();
    Ok(names)
}

/// The tables and views of a schema and the temporary `views` that fit a pattern. Global ones have `global_temp.` before them.
///
/// # Errors
/// `not-found` (code `schema`) when there is no such schema.
pub async fn list(
    warehouse: &Warehouse,
    schema: &str,
    pattern: Option<&str>,
    views: &[String],
) -> Result<Vec<ListedTable>> {
    let is_global = schema.eq_ignore_ascii_case(GLOBAL_TEMP);
    if !is_global {
        check_schema(warehouse, schema_name(schema)).await?;
    }
    let entries = warehouse.entries().await?;
    let stored = entries.iter().filter(|entry| entry.name.schema == folder_name(schema));
    let stored = stored.map(|entry| ListedTable {
        name: entry.name.table.clone(),
        entry: Some(entry.clone()),
        is_global: false,
    });
    let temporary = views.iter().filter_map(|name| match name.split_once('.') {
        Some((GLOBAL_TEMP, name)) => is_global.then(|| ListedTable { name: name.to_owned(), entry: None, is_global }),
        _ => Some(ListedTable { name: name.clone(), entry: None, is_global: false }),
    });
    Ok(stored.chain(temporary).filter(|table| matches_pattern(&table.name, pattern)).collect())
}

/// Whatever has this name for the session.
///
/// # Errors
/// Those of a query that reads it.
pub async fn describe(session: &Session, name: &TableName, names: &SparkNames) -> Result<TableDescription> {
    let read = Box::pin(session.prepare_statement(table_query(names)?)).await?.columns;
    look_up(session, name, names, read).await
}

fn table_query(names: &SparkNames) -> Result<Statement> {
    names.query.clone().ok_or_else(|| EngineError::internal("a described table has no query"))
}

async fn look_up(session: &Session, name: &TableName, names: &SparkNames, read: SchemaRef) -> Result<TableDescription> {
    let is_temporary = matches!(names.written.as_slice(), [view] if names.views.contains(&view.to_lowercase()));
    let entry = if is_temporary { None } else { session.warehouse.entry(name).await? };
    let snapshot = match entry.as_ref().filter(|entry| entry.kind == EntryKind::Table) {
        Some(entry) => session.warehouse.table_definition(&entry.name, &session.user()).await?,
        None => None,
    };
    // Only entries have the comments of columns.
    let field_names =
        |columns: &SchemaRef| columns.fields().iter().map(|field| field.name().clone()).collect::<Vec<_>>();
    let listed =
        entry.as_ref().map(|entry| entry.columns.clone()).filter(|listed| field_names(listed) == field_names(&read));
    Ok(TableDescription { columns: listed.unwrap_or(read), entry, snapshot })
}

/// The URL of the folder in which the tables of a schema are made.
pub fn schema_location(warehouse: &Warehouse, catalog: &Objects, schema: &str) -> String {
    let own = catalog.schema_options.get(schema).and_then(|options| options.location.clone());
    own.unwrap_or_else(|| format!("{}/{}", warehouse.root(), folder_name(schema)).trim_end_matches('/').to_owned())
}

/// The error for a schema that is not there.
pub fn no_schema(name: &str) -> EngineError {
    let message = format!("there is no schema {name}: SHOW SCHEMAS lists them; tables without one are in {DEFAULT}");
    EngineError::not_found(ErrorCode::Schema, message)
}

/// Columns beside each other.
///
/// # Errors
/// `internal` when they are not of one length.
pub fn batch<'a>(columns: impl IntoIterator<Item = (&'a str, ArrayRef)>) -> Result<RecordBatch> {
    Ok(RecordBatch::try_from_iter_with_nullable(columns.into_iter().map(|(name, column)| (name, column, true)))?)
}

/// A column of strings.
pub fn texts(values: impl Iterator<Item = Option<String>>) -> ArrayRef {
    Arc::new(values.collect::<StringArray>())
}

/// A column of booleans.
pub fn flags(values: impl Iterator<Item = bool>) -> ArrayRef {
    Arc::new(values.map(Some).collect::<BooleanArray>())
}

pub(super) async fn show_tables(
    warehouse: &Warehouse,
    user: &User,
    kind: TableList,
    mut tables: Vec<ListedTable>,
) -> Result<RecordBatch> {
    tables.retain(|table| match kind {
        TableList::All => true,
        TableList::Views => {
            table.entry.as_ref().is_none_or(|entry| entry.kind == EntryKind::View && entry.file_storage().is_none())
        }
        TableList::Extended => table.entry.is_some(),
    });
    let mut columns = vec![
        ("namespace", texts(tables.iter().map(|table| Some(table.namespace().to_owned())))),
        (
            if kind == TableList::Views { "viewName" } else { "tableName" },
            texts(tables.iter().map(|table| Some(table.name.clone()))),
        ),
        ("isTemporary", flags(tables.iter().map(|table| table.entry.is_none()))),
    ];
    if kind == TableList::Extended {
        let catalog = warehouse.catalog().await?;
        let mut details = Vec::with_capacity(tables.len());
        for entry in tables.into_iter().filter_map(|table| table.entry) {
            // A table that cannot be opened is listed all the same.
            let snapshot = match entry.kind {
                EntryKind::Table => warehouse.table_definition(&entry.name, user).await.ok().flatten(),
                EntryKind::View => None,
            };
            details.push(Some(table::information(&entry, &catalog, snapshot.as_ref())));
        }
        columns.push(("information", texts(details.into_iter())));
    }
    batch(columns)
}

pub(super) async fn show_table(
    session: &Session,
    name: &TableName,
    aspect: &TableAspect,
    names: &SparkNames,
) -> Result<RecordBatch> {
    let warehouse = &session.warehouse;
    // The audit has this statement, so a refusal of the query is not recorded again.
    let table = || {
        Box::pin(async move {
            let read = Box::pin(session.plan_bound(Arc::new(session.bind(table_query(names)?)?), "")).await?.columns;
            look_up(session, name, names, read).await
        })
    };
    // Commits and sizes say something about all rows.
    let unrestricted = |wanted: &'static str| {
        Box::pin(async move {
            let what = format!(
                "asking for the {wanted} of {}, which is a view or has plain files,",
                quote_parts(&names.written)
            );
            let snapshot = table().await?.snapshot.ok_or_else(|| unsupported(&what, "name a Delta table"))?;
            warehouse.check_reader(name, &session.user()).await.map(|()| snapshot)
        })
    };
    match aspect {
        TableAspect::ColumnNames => {
            batch([("col_name", texts(table().await?.columns.fields().iter().map(|field| Some(field.name().clone()))))])
        }
        TableAspect::Columns { is_extended: false } => table().await?.describe(None),
        TableAspect::Columns { is_extended: true } => table().await?.describe(Some(&*warehouse.catalog().await?)),
        TableAspect::Column { path, is_extended } => table().await?.describe_column(path, *is_extended),
        TableAspect::CreateTable => table().await?.definition(&names.written, &*warehouse.catalog().await?),
        TableAspect::CreateView => Box::pin(show_create_table(session, name)).await,
        TableAspect::Properties(key) => table().await?.properties(&names.written, key.as_deref(), warehouse.policy()),
        TableAspect::History(limit) => {
            let history =
                History(Box::pin(commits_in_full(&unrestricted("history").await?, limit.unwrap_or(usize::MAX))).await?);
            if warehouse.policy().follows_spark { history.private_rows() } else { history.shared_rows() }
        }
        TableAspect::Detail => {
            let snapshot = unrestricted("details").await?;
            let is_unnamed = warehouse.policy().follows_spark && names.is_path;
            detail::detail((!is_unnamed).then(|| names.written.join(".")), &snapshot, measure(&snapshot).await?)
        }
    }
}

pub(super) async fn describe_schema(warehouse: &Warehouse, schema: &str) -> Result<RecordBatch> {
    check_schema(warehouse, schema).await?;
    let catalog = warehouse.catalog().await?;
    let properties = catalog.schema_options.get(schema).into_iter().flat_map(|options| &options.properties);
    let properties: Vec<String> = properties.map(|(key, value)| format!("({key},{value})")).collect();
    let mut facts = vec![
        ("Catalog Name", SPARK_CATALOG.to_owned()),
        ("Namespace Name", schema.to_owned()),
        ("Comment", catalog.schemas.get(schema).cloned().flatten().unwrap_or_default()),
        ("Location", schema_location(warehouse, &catalog, schema)),
        ("Owner", OWNER.to_owned()),
    ];
    facts.extend((!properties.is_empty()).then(|| ("Properties", format!("({})", properties.join(", ")))));
    pairs(facts)
}

async fn check_schema(warehouse: &Warehouse, schema: &str) -> Result<()> {
    schemas(warehouse).await?.iter().any(|known| known == schema).then_some(()).ok_or_else(|| no_schema(schema))
}

fn schema_name(schema: &str) -> &str {
    if in_names(schema).is_empty() { DEFAULT } else { schema }
}

fn folder_name(schema: &str) -> &str {
    if schema == DEFAULT { "" } else { in_names(schema) }
}

fn pairs(facts: Vec<(&str, String)>) -> Result<RecordBatch> {
    let facts: Vec<_> = facts.into_iter().map(|(name, value)| vec![Some(name.to_owned()), Some(value)]).collect();
    rows(&["info_name", "info_value"], &facts)
}

fn unsupported(what: &str, instead: &str) -> EngineError {
    EngineError::invalid(ErrorCode::SparkUnsupported, format!("{what} is not supported here: {instead}"))
}

//! The answers of SHOW and DESCRIBE as rows, for all clients but those of Spark. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, Int64Array, RecordBatch, StringArray, TimestampMicrosecondArray};
use arrow::datatypes::FieldRef;
use arrow::datatypes::{DataType, Field, Schema, SchemaRef, TimeUnit};
use lake_engine_base::Result;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_delta::Snapshot;
use lake_engine_tables::maintain::Commit;
use lake_job::Language;
use lake_job::TableName;

use crate::commands::char_types::string_type;
use crate::commands::roles::GRANT_COLUMNS;
use crate::statement::bound::{Show, TableAspect, refused};
use crate::{Entry, EntryKind};

/// Columns of SHOW TABLES.
pub(crate) const TABLES: &[&str] = &["schema", "name", "kind", "comment"];
/// Of SHOW SCHEMAS.
pub(crate) const SCHEMAS: &[&str] = &["schema"];
/// Of SHOW CATALOGS.
pub(crate) const CATALOGS: &[&str] = &["catalog"];
/// What Spark calls the warehouse.
pub const SPARK_CATALOG: &str = "spark_catalog";
/// Of DESCRIBE.
pub(crate) const COLUMNS: &[&str] = &["column", "type", "null"];
/// Of SHOW CREATE TABLE.
pub(crate) const DEFINITION: &[&str] = &["statement"];
/// Of a DRY RUN.
pub(crate) const TRIAL: &[&str] = &["result"];

/// The columns of an answer.
pub(crate) fn schema(show: &Show) -> SchemaRef {
    texts(match show {
        Show::Catalogs(_) => CATALOGS,
        Show::Schemas(_) => SCHEMAS,
        Show::Tables { .. } => TABLES,
        Show::Grants { .. } => GRANT_COLUMNS,
        Show::Table(_, TableAspect::ColumnNames | TableAspect::Columns { .. } | TableAspect::Column { .. }) => COLUMNS,
        Show::Table(_, TableAspect::CreateTable | TableAspect::CreateView) => DEFINITION,
        Show::Table(_, TableAspect::History(_)) => return history_columns(),
        Show::Table(_, TableAspect::Detail) => return detail_columns(),
        Show::Schema(_) | Show::Table(_, TableAspect::Properties(_)) => &[],
    })
}

/// One column with the names that fit a pattern.
pub(crate) fn names(column: &[&str], names: &[String], pattern: Option<&str>) -> Result<RecordBatch> {
    let wanted = names.iter().filter(|name| matches_pattern(name, pattern));
    rows(column, &wanted.map(|name| vec![Some(name.clone())]).collect::<Vec<_>>())
}

pub(crate) fn tables<'a>(wanted: impl Iterator<Item = &'a Entry>) -> Result<RecordBatch> {
    let row = |entry: &Entry| {
        let kind = match entry.kind {
            EntryKind::Table => "table",
            EntryKind::View => "view",
        };
        vec![
            Some(entry.name.schema.clone()),
            Some(entry.name.table.clone()),
            Some(kind.to_owned()),
            entry.comment.clone(),
        ]
    };
    rows(TABLES, &wanted.map(row).collect::<Vec<_>>())
}

pub(crate) fn definition(statement: String) -> Result<RecordBatch> {
    rows(DEFINITION, &[vec![Some(statement)]])
}

/// Columns of DESCRIBE DETAIL.
pub(crate) fn detail_columns() -> SchemaRef {
    let time = DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into()));
    let fields = [
        ("format", DataType::Utf8),
        ("id", DataType::Utf8),
        ("name", DataType::Utf8),
        ("location", DataType::Utf8),
        ("partition_columns", DataType::Utf8),
        ("version", DataType::Int64),
        ("files", DataType::Int64),
        ("bytes", DataType::Int64),
        ("properties", DataType::Utf8),
        ("created_at", time.clone()),
        ("last_modified", time),
        ("min_reader_version", DataType::Int64),
        ("min_writer_version", DataType::Int64),
        ("features", DataType::Utf8),
    ];
    Arc::new(Schema::new(fields.map(|(name, kind)| Field::new(name, kind, true)).to_vec()))
}

/// The live files of a table, and the timestamp of its last commit.
pub(crate) struct TableSize {
    pub(crate) files: usize,
    pub(crate) bytes: u64,
    pub(crate) modified_ms: Option<i64>,
}

pub(crate) fn detail(
    name: &TableName,
    table: &Snapshot,
    TableSize { files, bytes, modified_ms }: TableSize,
) -> Result<RecordBatch> {
    let time = |ms: Option<i64>| -> ArrayRef {
        Arc::new(TimestampMicrosecondArray::from(vec![ms.map(|ms| ms.saturating_mul(1_000))]).with_timezone("UTC"))
    };
    let (reader, writer) = table.protocol_versions();
    let text = |text: &str| -> ArrayRef { Arc::new(StringArray::from(vec![text])) };
    let number = |number: Option<i64>| -> ArrayRef { Arc::new(Int64Array::from(vec![number])) };
    let properties: Vec<String> = table.properties().iter().map(|(key, value)| format!("{key}={value}")).collect();
    let columns = vec![
        text("delta"),
        text(table.id()),
        text(&name.to_string()),
        text(table.location().as_str()),
        text(&table.partition_columns().join(", ")),
        number(Some(table.version())),
        number(i64::try_from(files).ok()),
        number(i64::try_from(bytes).ok()),
        text(&properties.join(", ")),
        time(table.created_at_ms()),
        time(modified_ms),
        number(Some(i64::from(reader))),
        number(Some(i64::from(writer))),
        text(&table.features().join(", ")),
    ];
    Ok(RecordBatch::try_new(detail_columns(), columns)?)
}

/// Whether a name fits a pattern of SHOW: `*` is any text, `|` separates patterns, and case does not count.
pub fn matches_pattern(text: &str, pattern: Option<&str>) -> bool {
    let text = text.to_lowercase();
    pattern.is_none_or(|pattern| pattern.to_lowercase().split('|').any(|pattern| is_like(&text, pattern.trim())))
}

fn is_like(text: &str, pattern: &str) -> bool {
    let Some((head, rest)) = pattern.split_once('*') else { return text == pattern };
    let (middle, tail) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = text.strip_prefix(head).and_then(|text| text.strip_suffix(tail));
    let Some(mut inner) = inner else { return false };
    for piece in middle.split('*') {
        let Some(at) = inner.find(piece) else { return false };
        inner = inner.get(at + piece.len()..).unwrap_or_default();
    }
    true
}

/// The columns of a table.
pub(crate) fn columns(table: &Schema) -> Result<RecordBatch> {
    let row = |field: &Arc<Field>| {
        let null = if field.is_nullable() { "" } else { "not null" };
        let data_type = string_type(field, None).unwrap_or_else(|| sql_type(field.data_type()));
        vec![Some(field.name().clone()), Some(data_type), Some(null.to_owned())]
    };
    rows(COLUMNS, &table.fields().iter().map(row).collect::<Vec<_>>())
}

/// The column after the table in DESCRIBE.
///
/// # Errors
/// `invalid-job` for one that is not there, and for a field of a struct, which Spark refuses too.
pub(crate) fn find_column(table: &Schema, path: &[String]) -> Result<FieldRef> {
    let [name] = path else { return Err(refused("DESCRIBE takes a whole column, and no field or qualifier")) };
    let missing = || {
        EngineError::invalid(
            ErrorCode::SqlPlan,
            format!("there is no column '{name}': DESCRIBE lists all [UNRESOLVED_COLUMN.WITH_SUGGESTION]"),
        )
    };
    table.fields().iter().find(|field| field.name().to_lowercase() == name.to_lowercase()).cloned().ok_or_else(missing)
}

/// The name of the only catalogue.
pub(crate) fn catalog_name(language: Language) -> &'static str {
    if language == Language::Spark { SPARK_CATALOG } else { "lake" }
}

/// What would be done, line by line: clients of some protocols get nothing of a command but its end.
pub(crate) fn trial(words: &str) -> Result<RecordBatch> {
    rows(TRIAL, &words.lines().map(|line| vec![Some(line.to_owned())]).collect::<Vec<_>>())
}

/// Columns of DESCRIBE HISTORY.
pub(crate) fn history_columns() -> SchemaRef {
    let time = DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into()));
    let fields = [
        ("version", DataType::Int64),
        ("timestamp", time),
        ("operation", DataType::Utf8),
        ("job", DataType::Utf8),
        ("run", DataType::Utf8),
        ("rows", DataType::Int64),
        ("files_added", DataType::Int64),
        ("files_removed", DataType::Int64),
    ];
    Arc::new(Schema::new(fields.map(|(name, kind)| Field::new(name, kind, true)).to_vec()))
}

/// The commits of a table.
pub(crate) fn history(commits: &[Commit]) -> Result<RecordBatch> {
    let numbers = |number: fn(&Commit) -> Option<u64>| -> ArrayRef {
        let known = |commit: &Commit| number(commit).and_then(|number| i64::try_from(number).ok());
        Arc::new(commits.iter().map(known).collect::<Int64Array>())
    };
    let texts = |text: fn(&Commit) -> Option<&String>| -> ArrayRef {
        Arc::new(commits.iter().map(text).collect::<StringArray>())
    };
    let versions = commits.iter().map(|commit| Some(commit.version)).collect::<Int64Array>();
    let times = commits.iter().map(|commit| Some(commit.committed_at_ms.saturating_mul(1_000)));
    let columns: Vec<ArrayRef> = vec![
        Arc::new(versions),
        Arc::new(times.collect::<TimestampMicrosecondArray>().with_timezone("UTC")),
        texts(|commit| commit.operation.as_ref()),
        texts(|commit| commit.job.as_ref()),
        texts(|commit| commit.run.as_ref()),
        numbers(|commit| commit.rows),
        numbers(|commit| commit.files_added),
        numbers(|commit| commit.files_removed),
    ];
    Ok(RecordBatch::try_new(history_columns(), columns)?)
}

/// Columns with these names.
pub(crate) fn texts(names: &[&str]) -> SchemaRef {
    Arc::new(Schema::new(names.iter().map(|name| Field::new(*name, DataType::Utf8, true)).collect::<Vec<_>>()))
}

pub(crate) fn rows(columns: &[&str], rows: &[Vec<Option<String>>]) -> Result<RecordBatch> {
    let column = |at: usize| -> ArrayRef {
        Arc::new(rows.iter().map(|row| row.get(at).cloned().flatten()).collect::<StringArray>())
    };
    Ok(RecordBatch::try_new(texts(columns), (0..columns.len()).map(column).collect())?)
}

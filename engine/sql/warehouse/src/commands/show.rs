//! SHOW CREATE TABLE and DESCRIBE. Edge.

pub(crate) mod output;

use arrow::array::RecordBatch;
use arrow::datatypes::{FieldRef, Schema, SchemaRef};
use datafusion::sql::sqlparser::ast::{Ident, ObjectName, Statement};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::Snapshot;
use lake_engine_delta::snapshot::ledger::describe;
use lake_engine_tables::catalog::View;
use lake_job::{Language, TableName};

use super::char_types::string_type;
use super::maintenance::check_table;
use crate::commands::ddl::table_not_found;
use crate::commands::dml::check_not_temporary;
use crate::planner::{target, view};
use crate::session::Session;
use crate::statement::bind::Binder;
use crate::statement::bound::PUBLIC;

pub(crate) async fn columns_of(session: &Session, name: &TableName) -> Result<SchemaRef> {
    match session.names().await?.find(name).await? {
        Some(table) => Ok(table.schema()),
        None => Err(table_not_found(session, name).await),
    }
}

/// The statement that makes a table or view.
pub(crate) async fn show_create_table(session: &Session, name: &TableName) -> Result<RecordBatch> {
    let temporary = session.views.lock().get(name).cloned();
    if let Some(view) = temporary {
        return output::definition(of_view(name, &view));
    }
    let names = session.names().await?;
    if names.is_own(name)
        && let Some(rows) = names.find(name).await?
    {
        return output::definition(of_table("TEMPORARY TABLE", name, &rows.schema(), None));
    }
    let text = match (names.sight.open(&session.warehouse.tables, name).await?, names.sight.objects.views.get(name)) {
        (Some(table), _) => {
            let text = of_table("TABLE", name, table.schema(), Some(&table));
            let url = table.location().as_str().replace('\'', "%27");
            if names.sight.objects.is_external(name) { format!("{text} LOCATION '{url}'") } else { text }
        }
        (None, Some(view)) => of_view(name, view),
        (None, None) => return Err(table_not_found(session, name).await),
    };
    names.check(name)?;
    output::definition(text)
}

/// Where a table is, and what it consists of.
pub(crate) async fn describe_detail(session: &Session, name: &TableName) -> Result<RecordBatch> {
    check_not_temporary(session, name)?;
    let names = session.names().await?;
    if names.sight.objects.views.contains_key(name) {
        let message = format!("{name} is a view, and has no files: use DESCRIBE, or SHOW CREATE VIEW");
        return Err(EngineError::invalid(ErrorCode::SqlUnsupported, message));
    }
    let table = target::open(&session.warehouse, &names.sight, name).await?;
    names.check(name)?;
    let files = Box::pin(table.live_files()).await?;
    let modified_ms = Box::pin(describe(&table, table.version())).await?.map(|commit| commit.committed_at_ms);
    output::detail(name, &table, files.len(), files.iter().map(|file| file.size).sum(), modified_ms)
}

/// In Spark's SQL, which has a name for each type of a table.
fn of_table(kind: &str, name: &TableName, columns: &Schema, stored: Option<&Snapshot>) -> String {
    let partition_by = stored.map(Snapshot::partition_columns).unwrap_or_default();
    let column = |field: &FieldRef| {
        let required = if field.is_nullable() { "" } else { " NOT NULL" };
        let data_type = string_type(field, stored).unwrap_or_else(|| sql_type(field.data_type()));
        format!("{} {data_type}{required}", quoted(field.name()))
    };
    let columns: Vec<String> = columns.fields().iter().map(column).collect();
    let table: Vec<String> = parts(name).map(quoted).collect();
    let text = format!("CREATE {kind} {} ({})", table.join("."), columns.join(", "));
    if partition_by.is_empty() {
        return text;
    }
    let partition_by: Vec<String> = partition_by.iter().map(|column| quoted(column)).collect();
    format!("{text} PARTITIONED BY ({})", partition_by.join(", "))
}

/// As it was written, but with the name that the view has now.
fn of_view(name: &TableName, view: &View) -> String {
    let binder = Binder { language: view.language, schema: PUBLIC };
    if view.language != Language::DataFusion {
        let mut text = view.definition.clone();
        if let Some((first, bytes, _)) = view::written_parts(view.language, &text)
            && binder.table(&first).is_ok_and(|first| first != *name)
        {
            let written = |part: &str| match view.language {
                _ if !part.starts_with(char::is_numeric)
                    && part.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_')) =>
                {
                    part.to_owned()
                }
                Language::Postgres => format!("\"{}\"", part.replace('"', "\"\"")),
                Language::Spark | Language::DataFusion => quoted(part),
            };
            text.replace_range(bytes, &format!("{} ", parts(name).map(written).collect::<Vec<_>>().join(".")));
        }
        return text;
    }
    match lake_job_sql::parse_statement(&view.definition) {
        Ok(Statement::CreateView(mut parsed))
            if binder.object_table(&parsed.name).is_ok_and(|first| first != *name) =>
        {
            parsed.name = ObjectName::from(parts(name).map(Ident::new).collect::<Vec<_>>());
            Statement::CreateView(parsed).to_string()
        }
        _ => view.definition.clone(),
    }
}

fn parts(name: &TableName) -> impl Iterator<Item = &str> {
    [name.schema.as_str(), name.table.as_str()].into_iter().filter(|part| !part.is_empty())
}

pub(crate) fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// The last commits of a table.
pub(crate) async fn describe_history(session: &Session, table: &TableName, most: usize) -> Result<RecordBatch> {
    check_table(session, table).await?;
    output::history(&Box::pin(session.warehouse.history(table, &session.user(), most)).await?.commits)
}

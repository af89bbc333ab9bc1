//! SHOW and DESCRIBE. `spark` has the columns for clients of Spark, and `output` those for all others. Edge.

pub(crate) mod output;
pub mod spark;

use arrow::array::RecordBatch;
use arrow::datatypes::{FieldRef, Schema, SchemaRef};
use datafusion::sql::sqlparser::ast::{Ident, ObjectName, Statement};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::Snapshot;
use lake_engine_delta::snapshot::ledger::describe;
use lake_engine_session::planning;
use lake_engine_tables::catalog::View;
use lake_job::{Language, TableName};

use super::char_types::string_type;
use super::maintenance::check_table;
use crate::commands::ddl::{check_scopes, table_not_found};
use crate::commands::dml::check_not_temporary;
use crate::commands::roles::show_grants;
use crate::planner::column_metadata::annotated;
use crate::planner::view::{Planned, as_stored};
use crate::planner::{target, view};
use crate::session::Session;
use crate::statement::bind::{Binder, needs_spark};
use crate::statement::bound::{PUBLIC, Show, SparkNames, TableAspect, TableList, in_names, refused};
use crate::{Entry, EntryKind};

/// Each commit is a file of the log.
const MAX_HISTORY_COMMITS: usize = 1_000;

pub(crate) async fn run(session: &Session, show: &Show, names: Option<&SparkNames>) -> Result<RecordBatch> {
    let warehouse = &session.warehouse;
    match (show, names) {
        (Show::Catalogs(pattern), _) => {
            output::names(output::CATALOGS, &[output::catalog_name(session.language).to_owned()], pattern.as_deref())
        }
        (Show::Grants { grantee, scopes }, _) => {
            let sight = session.sight().await?;
            Box::pin(check_scopes(&session.warehouse, &sight, scopes)).await?;
            show_grants(&sight.objects.grants, &session.user(), grantee.as_ref(), scopes)
        }
        (Show::Schemas(None), None) => output::names(output::SCHEMAS, &warehouse.schemas().await?, None),
        (Show::Schemas(pattern), Some(_)) => {
            output::names(&["namespace"], &spark::schemas(warehouse).await?, pattern.as_deref())
        }
        (Show::Schema(_), None) => Err(needs_spark("DESCRIBE SCHEMA")),
        (Show::Schema(name), Some(_)) => spark::describe_schema(warehouse, name).await,
        (Show::Tables { kind: TableList::Extended, schema: _, pattern: _ }, None) => {
            Err(needs_spark("SHOW TABLE EXTENDED"))
        }
        (Show::Schemas(Some(_)) | Show::Tables { kind: _, schema: _, pattern: Some(_) }, None) => {
            Err(refused("SHOW takes IN and a schema, and no pattern"))
        }
        (Show::Tables { kind, schema, pattern: None }, None) => {
            let is_wanted = |entry: &&Entry| {
                schema.as_deref().is_none_or(|schema| entry.name.schema == in_names(schema))
                    && (*kind == TableList::All || entry.kind == EntryKind::View)
            };
            output::tables(session.entries().await?.iter().filter(is_wanted))
        }
        (Show::Tables { kind, schema, pattern }, Some(names)) => {
            let schema = schema.clone().unwrap_or_else(|| session.schema());
            let tables = spark::list(warehouse, &schema, pattern.as_deref(), &names.views).await?;
            Box::pin(spark::show_tables(warehouse, &session.user(), *kind, tables)).await
        }
        (Show::Table(name, aspect), None) => Box::pin(show_table(session, name, aspect)).await,
        (Show::Table(name, aspect), Some(names)) => Box::pin(spark::show_table(session, name, aspect, names)).await,
    }
}

pub(crate) fn describe_query(session: &Session, Planned { context, plan, .. }: Planned) -> Result<RecordBatch> {
    if session.answers_as_delta() {
        let columns = annotated(planning::columns(&context, &plan)?.as_ref(), &plan, &[]);
        return spark::TableDescription { columns, entry: None, snapshot: None }.describe(None);
    }
    output::columns(planning::columns(&context, &as_stored(plan, session.language)?)?.as_ref())
}

async fn show_table(session: &Session, name: &TableName, aspect: &TableAspect) -> Result<RecordBatch> {
    match aspect {
        TableAspect::ColumnNames | TableAspect::Columns { is_extended: _ } => {
            output::columns(&*columns_of(session, name).await?)
        }
        TableAspect::Column { path, is_extended: _ } => {
            output::columns(&Schema::new([output::find_column(&*columns_of(session, name).await?, path)?]))
        }
        TableAspect::CreateTable | TableAspect::CreateView => Box::pin(show_create_table(session, name)).await,
        TableAspect::Properties(_) => Err(needs_spark("SHOW TBLPROPERTIES")),
        TableAspect::History(limit) => {
            check_table(session, name).await?;
            let limit = limit.unwrap_or(usize::MAX).min(MAX_HISTORY_COMMITS);
            output::history(&Box::pin(session.warehouse.history(name, &session.user(), limit)).await?.commits)
        }
        TableAspect::Detail => {
            let table = Box::pin(open_table(session, name)).await?;
            output::detail(name, &table, measure(&table).await?)
        }
    }
}

async fn columns_of(session: &Session, name: &TableName) -> Result<SchemaRef> {
    match session.names().await?.find(name).await? {
        Some(table) => Ok(table.schema()),
        None => Err(table_not_found(&session.warehouse, name).await),
    }
}

/// The statement that makes a table or view.
async fn show_create_table(session: &Session, name: &TableName) -> Result<RecordBatch> {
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
        (None, None) => return Err(table_not_found(&session.warehouse, name).await),
    };
    names.check(name)?;
    output::definition(text)
}

async fn open_table(session: &Session, name: &TableName) -> Result<Snapshot> {
    check_not_temporary(session, name)?;
    let names = session.names().await?;
    if names.sight.objects.views.contains_key(name) {
        let message = format!("{name} is a view, and has no files: use DESCRIBE, or SHOW CREATE VIEW");
        return Err(EngineError::invalid(ErrorCode::SqlUnsupported, message));
    }
    let table = target::open(&session.warehouse, &names.sight, name).await?;
    names.check(name)?;
    Ok(table)
}

async fn measure(table: &Snapshot) -> Result<output::TableSize> {
    let files = Box::pin(table.live_files()).await?;
    let modified_ms = Box::pin(describe(table, table.version())).await?.map(|commit| commit.committed_at_ms);
    Ok(output::TableSize { files: files.len(), bytes: files.iter().map(|file| file.size).sum(), modified_ms })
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

//! What the server says about the table that gets the rows. Edge.

use lake_engine_base::{EngineError, Result};
use lake_engine_postgres::{Session, get, identifier};
use lake_job::DatabaseTarget;
use tokio_postgres::Row;

use super::columns::Column;
use super::errors;
use super::types::Kind;

/// A table that gets rows.
pub(super) struct Target {
    /// Its schema, which also has the marks of exports.
    pub(super) schema: String,
    /// `schema.table`, for people.
    pub(super) shown: String,
    /// The same with quotes.
    pub(super) name: String,
    /// `None` when it is not there yet.
    pub(super) columns: Option<Vec<Column>>,
}

impl Target {
    fn new(schema: String, table: &str, columns: Option<Vec<Column>>) -> Self {
        let name = format!("{}.{}", identifier(&schema), identifier(table));
        Self { shown: format!("{schema}.{table}"), name, schema, columns }
    }
}

/// Finds the table by its name as PostgreSQL reads it, or else with the letters exactly as they are written.
///
/// # Errors
/// `invalid-job` for something that is no table; `not-found` for a missing schema.
pub(super) async fn find(session: &Session, to: &DatabaseTarget) -> Result<Target> {
    find_folded(session, to, str::to_lowercase).await
}

/// As [`find`], where `fold` gives the names that are tried first, and that of a new table.
pub(super) async fn find_folded(session: &Session, to: &DatabaseTarget, fold: fn(&str) -> String) -> Result<Target> {
    let quoted = |schema: Option<String>, table: &str| match schema {
        Some(schema) => format!("{}.{}", identifier(&schema), identifier(table)),
        None => identifier(table),
    };
    let folded = quoted(to.schema.as_deref().map(fold), &fold(&to.table));
    let exact = quoted(to.schema.clone(), &to.table);
    let sql = "SELECT c.oid, n.nspname::text, c.relname::text, c.relkind::text FROM pg_catalog.pg_class c \
               JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
               WHERE c.oid = coalesce(to_regclass($1), to_regclass($2))::oid";
    let row = session.client().query_opt(sql, &[&folded, &exact]).await;
    let Some(row) = row.map_err(|error| errors::of(session, &error))? else {
        return Ok(Target::new(schema(session, to).await?, &fold(&to.table), None));
    };
    let (oid, schema, table, kind): (u32, String, String, String) =
        (get(&row, 0)?, get(&row, 1)?, get(&row, 2)?, get(&row, 3)?);
    if !matches!(kind.as_str(), "r" | "p") {
        let message = format!(
            "{schema}.{table} is no table of its own (PostgreSQL's relkind '{kind}'): name a table, which views may read"
        );
        return Err(EngineError::invalid("export-table", message));
    }
    let columns = columns(session, oid).await?;
    Ok(Target::new(schema, &table, Some(columns)))
}

/// The schema in which a new table is made.
async fn schema(session: &Session, to: &DatabaseTarget) -> Result<String> {
    let (sql, wanted) = match &to.schema {
        Some(schema) => ("SELECT nspname::text FROM pg_catalog.pg_namespace WHERE nspname::text = $1", schema.clone()),
        // The parameter has no part in it.
        None => ("SELECT current_schema()::text WHERE $1::text IS NOT NULL", String::new()),
    };
    for name in [wanted.to_lowercase(), wanted.clone()] {
        let row = session.client().query_opt(sql, &[&name]).await.map_err(|error| errors::of(session, &error))?;
        let found: Option<String> = row.as_ref().map_or(Ok(None), |row| get(row, 0))?;
        if let Some(found) = found {
            return Ok(found);
        }
    }
    let message = match &to.schema {
        Some(schema) => format!("there is no schema '{schema}' in the database: CREATE SCHEMA makes it"),
        None => "the user of the connection has no schema in which tables are made: write schema.table".to_owned(),
    };
    Err(EngineError::not_found("export-schema", message))
}

async fn columns(session: &Session, oid: u32) -> Result<Vec<Column>> {
    // Of a domain, the type below it says what fits. That may be a domain again, and so may the elements of an array.
    let sql = "WITH RECURSIVE domains AS ( \
                 SELECT d.oid, d.typbasetype AS base, d.typtypmod AS modifier FROM pg_catalog.pg_type d \
                 JOIN pg_catalog.pg_type b ON b.oid = d.typbasetype WHERE b.typtype <> 'd' \
                 UNION ALL SELECT d.oid, below.base, below.modifier FROM pg_catalog.pg_type d \
                 JOIN domains below ON below.oid = d.typbasetype) \
               SELECT a.attname::text, format_type(a.atttypid, a.atttypmod), b.typname::text, \
                 coalesce(ed.modifier, d.modifier, a.atttypmod), b.typcategory = 'S', \
                 e.typname::text, coalesce(e.typcategory = 'S', false), \
                 (a.attnotnull OR t.typnotnull) AND NOT a.atthasdef AND a.attidentity = '' AND t.typdefault IS NULL, \
                 a.attgenerated <> '' OR a.attidentity = 'a' \
               FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = a.atttypid \
               LEFT JOIN domains d ON d.oid = t.oid JOIN pg_catalog.pg_type b ON b.oid = coalesce(d.base, t.oid) \
               LEFT JOIN domains ed ON b.typcategory = 'A' AND ed.oid = b.typelem \
               LEFT JOIN pg_catalog.pg_type e ON b.typcategory = 'A' AND e.oid = coalesce(ed.base, b.typelem) \
               WHERE a.attrelid = $1 AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum";
    let rows = session.client().query(sql, &[&oid]).await.map_err(|error| errors::of(session, &error))?;
    rows.iter().map(column).collect()
}

fn column(row: &Row) -> Result<Column> {
    let modifier: i32 = get(row, 3)?;
    let element: Option<String> = get(row, 5)?;
    let is_text = get(row, 6)?;
    let element = element.map(|base| Box::new(Kind { base, modifier, is_text, element: None }));
    Ok(Column {
        name: get(row, 0)?,
        type_name: get(row, 1)?,
        kind: Kind { base: get(row, 2)?, modifier, is_text: get(row, 4)?, element },
        is_required: get(row, 7)?,
        is_generated: get(row, 8)?,
    })
}

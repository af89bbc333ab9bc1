//! What the server says about a relation: its columns, its kind, how large it is. Edge.

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::Relation;
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use super::jdbc::JdbcSettings;
use super::policies::{self, Visible};
use super::session::Session;
use super::sql;
use super::types::{self, Column};

/// A table with its partitions, and those that inherit from it.
pub(super) const FAMILY: &str = "WITH RECURSIVE family AS ( \
                                   SELECT $1::oid AS oid \
                                   UNION SELECT i.inhrelid FROM pg_inherits i JOIN family f ON i.inhparent = f.oid) ";

/// A relation that can be read.
#[derive(Debug, Clone)]
pub(super) struct Described {
    /// What stands after FROM; it ends in the alias `src`.
    pub(super) from: String,
    /// Columns as they are selected.
    pub(super) columns: Vec<Column>,
    /// PostgreSQL's types of the columns.
    pub(super) types: Vec<Type>,
    /// Known of tables only: neither of views nor of queries.
    pub(super) table: Option<Table>,
    /// The planner's estimate.
    pub(super) rows: u64,
    /// The planner's estimate of one row's width times rows.
    pub(super) bytes: u64,
}

/// A relation with storage.
#[derive(Debug, Clone)]
pub(super) struct Table {
    pub(super) oid: u32,
    /// Pages on disk, of the largest leaf when there are several.
    pub(super) pages: u64,
    /// Pages when statistics were made last; 0 = never.
    pub(super) analyzed_pages: u64,
    /// It has partitions or children.
    pub(super) has_children: bool,
    /// All its storage is of PostgreSQL's own kind, where row addresses order pages.
    pub(super) is_heap: bool,
}

/// Reads the catalog about a relation.
///
/// # Errors
/// `not-found` for a missing table, `invalid-job` for a query that does not plan or a type without counterpart,
/// `denied` for a relation that may not be read.
pub(super) async fn describe(session: &Session, relation: &Relation, jdbc: Option<&JdbcSettings>) -> Result<Described> {
    let (from, table, required) = match relation {
        Relation::Table(name) => {
            let (from, table) = find_table(session, name).await?;
            let required = match &table {
                Some(table) => {
                    // A table that only seems empty would empty the one that it overwrites.
                    policies::require(session, table.oid, name, Visible::Part).await?;
                    required(session, table).await?
                }
                None => Vec::new(),
            };
            (from, table, required)
        }
        Relation::Query(query) => (check_query(session, query).await?, None, Vec::new()),
    };
    let statement = format!("SELECT * FROM {from}");
    let prepared = session.client().prepare(&statement).await.map_err(|error| session.explain(&error, None))?;
    let mut columns: Vec<Column> = Vec::with_capacity(prepared.columns().len());
    let mut types = Vec::with_capacity(prepared.columns().len());
    for found in prepared.columns() {
        let not_null = required.iter().any(|name| name == found.name());
        if columns.iter().any(|column| column.name == found.name()) {
            return Err(EngineError::invalid(
                "source-column",
                format!("the query has two columns named '{}': rename one with AS", found.name()),
            ));
        }
        columns.push(match jdbc {
            Some(jdbc) => jdbc.column(found.name(), found.type_(), found.type_modifier(), !not_null)?,
            None => types::column(found.name(), found.type_(), found.type_modifier(), !not_null)?,
        });
        types.push(found.type_().clone());
    }
    let (rows, bytes) = estimate(session, &statement).await?;
    Ok(Described { from, columns, types, table, rows, bytes })
}

/// The collation of a table's column, quoted; `None` when it has none.
pub(super) async fn collation(session: &Session, table: &Table, column: &str) -> Result<Option<String>> {
    let sql = "SELECT format('%I.%I', n.nspname, c.collname) FROM pg_attribute a \
               JOIN pg_collation c ON c.oid = a.attcollation JOIN pg_namespace n ON n.oid = c.collnamespace \
               WHERE a.attrelid = $1 AND a.attname = $2";
    let row = session.client().query_opt(sql, &[&table.oid, &column]).await;
    match row.map_err(|error| session.explain(&error, None))? {
        Some(row) => Ok(Some(get(&row, 0)?)),
        None => Ok(None),
    }
}

/// A column of a catalog row.
///
/// # Errors
/// `internal` when it has another type.
pub fn get<'a, T: tokio_postgres::types::FromSql<'a>>(row: &'a Row, index: usize) -> Result<T> {
    row.try_get(index).map_err(|error| EngineError::internal(format!("catalog column {index}: {error}")))
}

/// FROM item of a table or view, and what is known of its storage.
async fn find_table(session: &Session, name: &str) -> Result<(String, Option<Table>)> {
    let missing = || {
        EngineError::not_found(
            "source-table",
            format!(
                "there is no table or view '{name}' in the database, or the connection's user may not see its schema"
            ),
        )
    };
    let mut found = find_oid(session, name).await?.ok_or_else(missing)?;
    loop {
        let sql = "SELECT n.nspname::text, c.relname::text, c.relkind::text FROM pg_class c \
                   JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = $1";
        let query = session.prepared(sql).await?;
        let row = session.client().query_opt(&query, &[&found]).await.map_err(|error| session.explain(&error, None))?;
        let row = row.ok_or_else(missing)?;
        let (schema, relation, kind): (String, String, String) = (get(&row, 0)?, get(&row, 1)?, get(&row, 2)?);
        if !matches!(kind.as_str(), "r" | "m" | "p" | "v" | "f") {
            return Err(EngineError::invalid(
                "source-table",
                format!("'{name}' is not a table or view (PostgreSQL's relkind '{kind}')"),
            ));
        }
        let from = format!("{}.{} AS src", sql::identifier(&schema), sql::identifier(&relation));
        // Waits for a session that reloads or exchanges the table right now.
        session.lock(&from).await?;
        let now = find_oid(session, name).await?.ok_or_else(missing)?;
        if now == found {
            let table = if matches!(kind.as_str(), "v" | "f") { None } else { Some(storage(session, found).await?) };
            return Ok((from, table));
        }
        found = now;
    }
}

/// The relation of a name as PostgreSQL reads it, or else with the letters exactly as they are written.
async fn find_oid(session: &Session, name: &str) -> Result<Option<u32>> {
    let exact = name.split_once('.').map_or_else(
        || sql::identifier(name),
        |(schema, table)| format!("{}.{}", sql::identifier(schema), sql::identifier(table)),
    );
    // PostgreSQL does not look up a name with a space outside of quotes: it fails.
    let folded = if name.contains('"') || !name.contains(char::is_whitespace) { name } else { exact.as_str() };
    let query = session.prepared("SELECT coalesce(to_regclass($1), to_regclass($2))::oid").await?;
    let row = session.client().query_one(&query, &[&folded, &exact]).await;
    get(&row.map_err(|error| session.explain(&error, None))?, 0)
}

async fn storage(session: &Session, oid: u32) -> Result<Table> {
    let sql = format!(
        "{FAMILY} SELECT coalesce(max(CASE WHEN c.relkind IN ('r', 'm') THEN pg_relation_size(c.oid) END), 0) \
                         / current_setting('block_size')::bigint, \
                  max(CASE WHEN c.oid = $1 THEN c.relpages END)::bigint, count(*) > 1, \
                  bool_and(c.relkind = 'p' OR (c.relkind IN ('r', 'm') AND coalesce(am.amname = 'heap', false))) \
                FROM family f JOIN pg_class c ON c.oid = f.oid LEFT JOIN pg_am am ON am.oid = c.relam"
    );
    let query = session.prepared(&sql).await?;
    let row = session.client().query_one(&query, &[&oid]).await.map_err(|error| session.explain(&error, None))?;
    let (pages, analyzed_pages): (i64, i64) = (get(&row, 0)?, get(&row, 1)?);
    Ok(Table {
        oid,
        pages: u64::try_from(pages).unwrap_or(0),
        analyzed_pages: u64::try_from(analyzed_pages).unwrap_or(0),
        has_children: get(&row, 2)?,
        is_heap: get(&row, 3)?,
    })
}

/// FROM item of a query that is one statement with rows.
async fn check_query(session: &Session, query: &str) -> Result<String> {
    let query = sql::without_end(query.trim().trim_end_matches(';')).trim_end();
    // Alone first: the server's positions then point into what the user wrote, and two statements are refused.
    let prepared = session.client().prepare(query).await;
    let prepared = prepared.map_err(|error| session.explain(&error, Some(query)))?;
    if prepared.columns().is_empty() || !prepared.params().is_empty() {
        return Err(EngineError::invalid(
            ErrorCode::SourceQuery,
            "the query must be a SELECT with at least one column and without parameters",
        ));
    }
    // The line break ends a trailing comment.
    Ok(format!("({query}\n) AS src"))
}

/// Columns of a table in which the server warrants that no row is NULL: not so where a child of the table allows it, where the
/// table is elsewhere, and where rows from before the constraint were never checked (`NOT VALID`, since version 18).
async fn required(session: &Session, table: &Table) -> Result<Vec<String>> {
    let sql = format!(
        "{FAMILY} SELECT a.attname::text \
                  FROM family f JOIN pg_class c ON c.oid = f.oid JOIN pg_attribute a ON a.attrelid = f.oid \
                  WHERE a.attnum > 0 AND NOT a.attisdropped GROUP BY a.attname \
                  HAVING bool_and(a.attnotnull AND c.relkind <> 'f' AND NOT EXISTS ( \
                    SELECT FROM pg_constraint n WHERE n.conrelid = a.attrelid AND n.contype = 'n' \
                      AND a.attnum = ANY (n.conkey) AND NOT n.convalidated))"
    );
    let query = session.prepared(&sql).await?;
    let rows = session.client().query(&query, &[&table.oid]).await.map_err(|error| session.explain(&error, None))?;
    rows.iter().map(|row| get(row, 0)).collect()
}

/// The planner's rows and bytes. Uses current file sizes, so that it holds for tables that were never analyzed.
async fn estimate(session: &Session, statement: &str) -> Result<(u64, u64)> {
    let text = session.value(&format!("EXPLAIN (FORMAT JSON) {statement}")).await?;
    let plan: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
    let number = |key: &str| plan.pointer(&format!("/0/Plan/{key}")).and_then(serde_json::Value::as_u64).unwrap_or(0);
    let rows = number("Plan Rows");
    Ok((rows, rows.saturating_mul(number("Plan Width").max(1))))
}

//! Whether the log has all changes of a table, and says which rows they are about. Edge.
//!
//! This is asked before a table is published: from then on the database refuses updates and deletes of rows that it cannot
//! identify.

use lake_engine_base::{EngineError, Result};

use crate::describe::{FAMILY, Table, get};
use crate::policies::{self, Visible};
use crate::session::Session;
use crate::sql;

/// A generated column among those that identify a row. The log does not have it, and from version 18 on the database refuses
/// updates and deletes of a published table for that, also where all columns identify a row.
const GENERATED_KEY: &str = "SELECT min(a.attname::text) FROM family f JOIN pg_class c ON c.oid = f.oid \
    JOIN pg_attribute a ON a.attrelid = c.oid \
    WHERE c.relkind <> 'p' AND a.attgenerated <> '' AND NOT a.attisdropped AND CASE \
        WHEN c.relreplident = 'f' THEN current_setting('server_version_num')::int >= 180000 \
        ELSE EXISTS ( \
            SELECT FROM pg_index x WHERE x.indrelid = c.oid AND a.attnum = ANY((x.indkey::int2[])[0:x.indnkeyatts - 1]) \
            AND CASE WHEN c.relreplident = 'd' THEN x.indisprimary ELSE x.indisreplident END) END";

/// Checks the table `name` with its partitions.
///
/// # Errors
/// `invalid-job`: it is no table whose changes are logged (code `source-table`), or nothing identifies its rows (code
/// `source-no-key`); as [`policies::require`], because policies hide rows from the copy and not from the log.
pub(super) async fn check(session: &Session, table: &Table, name: &str) -> Result<()> {
    // A key that is DEFERRABLE identifies no row, and the index of REPLICA IDENTITY USING INDEX may have been dropped.
    let query = format!(
        "{FAMILY} SELECT max(CASE WHEN c.oid = $1 THEN c.relkind::text END), \
                    min(CASE WHEN c.relkind <> 'p' AND c.relpersistence <> 'p' THEN c.oid::regclass::text END), \
                    min(CASE WHEN c.relkind <> 'p' AND c.relreplident <> 'f' AND NOT EXISTS ( \
                      SELECT FROM pg_index x WHERE x.indrelid = c.oid AND x.indisvalid AND x.indimmediate AND \
                        ((c.relreplident = 'd' AND x.indisprimary) OR (c.relreplident = 'i' AND x.indisreplident))) \
                      THEN c.oid::regclass::text END), \
                    min(CASE WHEN c.relkind <> 'p' AND c.relreplident <> 'f' \
                      AND (SELECT relreplident FROM pg_class WHERE oid = $1) = 'f' THEN c.oid::regclass::text END) \
         FROM family f JOIN pg_class c ON c.oid = f.oid"
    );
    let query = session.prepared(&query).await?;
    let row = session.client().query_one(&query, &[&table.oid]).await.map_err(|error| session.explain(&error, None))?;
    let kind: String = get(&row, 0)?;
    let (unlogged, keyless): (Option<String>, Option<String>) = (get(&row, 1)?, get(&row, 2)?);
    // Rows of tables that inherit from another one are logged as their own.
    if kind == "r" && table.has_children {
        let message = format!(
            "other tables inherit from table '{name}' (INHERITS), and the log has their rows under their own names: follow \
             those tables, or read '{name}' without changes = true"
        );
        return Err(EngineError::invalid("source-table", message));
    }
    if kind != "r" && kind != "p" {
        return Err(no_table(name));
    }
    if let Some(unlogged) = unlogged {
        let message = format!(
            "table '{unlogged}' is UNLOGGED, so the log does not have its changes: run ALTER TABLE {unlogged} SET LOGGED, or \
             read '{name}' without changes = true"
        );
        return Err(EngineError::invalid("source-table", message));
    }
    if let Some(keyless) = keyless {
        let message = format!(
            "table '{keyless}' has no primary key that is its replica identity, so that its changes would not say which rows \
             they are about, and the database would refuse them: give it one that is not DEFERRABLE, or run ALTER TABLE \
             {keyless} REPLICA IDENTITY FULL"
        );
        return Err(EngineError::invalid("source-no-key", message));
    }
    let partial: Option<String> = get(&row, 3)?;
    if let Some(partial) = partial {
        let message = format!(
            "table '{name}' has REPLICA IDENTITY FULL and a partition of it has not, so that the log would pass keys off as \
             whole rows: run ALTER TABLE {partial} REPLICA IDENTITY FULL, or ALTER TABLE {name} REPLICA IDENTITY DEFAULT"
        );
        return Err(EngineError::invalid("source-no-key", message));
    }
    Box::pin(check_generated(session, table.oid, name)).await?;
    policies::require(session, table.oid, name, Visible::All).await
}

async fn check_generated(session: &Session, table: u32, name: &str) -> Result<()> {
    let query = session.prepared(&format!("{FAMILY} {GENERATED_KEY}")).await?;
    let row = session.client().query_one(&query, &[&table]).await.map_err(|error| session.explain(&error, None))?;
    let generated: Option<String> = get(&row, 0)?;
    let Some(column) = generated else { return Ok(()) };
    let message = format!(
        "the replica identity of table '{name}' has the generated column '{column}', which is not in the log, so that \
         PostgreSQL 18 and later would refuse its updates and deletes: make a key without generated columns its identity, \
         with ALTER TABLE {name} REPLICA IDENTITY DEFAULT, or USING INDEX"
    );
    Err(EngineError::invalid("source-no-key", message))
}

/// Refuses a publication that somebody has made to leave out changes, rows or columns: the copy of the table has them all, and
/// would keep them as they were or get NULL for them.
///
/// # Errors
/// `invalid-job` (code `source-table`) for such a publication; the server's class.
pub(super) async fn check_publication(session: &Session, publication: &str, table: u32, name: &str) -> Result<()> {
    // Version 14 has neither `prqual` nor `prattrs`.
    let query = format!(
        "SELECT count(*) FROM pg_publication p LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = {table} \
         WHERE p.pubname = {} AND (NOT (p.pubinsert AND p.pubupdate AND p.pubdelete AND p.pubtruncate) \
         OR to_jsonb(r) ->> 'prqual' IS NOT NULL OR to_jsonb(r) ->> 'prattrs' IS NOT NULL)",
        sql::literal(publication)
    );
    if session.value(&query).await? == "0" {
        return Ok(());
    }
    let message = format!(
        "publication '{publication}' leaves out changes of table '{name}': let its owner publish insert, update, delete and \
         truncate, without WHERE and without a list of columns, and then run the job again"
    );
    Err(EngineError::invalid("source-table", message))
}

/// For a view or a foreign table.
pub(super) fn no_table(name: &str) -> EngineError {
    let message = format!("'{name}' is no table with rows of its own, and only such tables have changes");
    EngineError::invalid("source-table", message)
}

//! Reads what the system catalogue says about a followed table. Edge: `fingerprint` compares it.

use std::collections::BTreeSet;

use lake_engine_base::{EngineError, Result};

use super::fingerprint::{Additions, Catalog};
use crate::describe::{FAMILY, get};
use crate::session::Session;
use crate::sql;

/// Columns that have a value in rows which are older than they are. Only partitions say so, not their root.
const WITH_DEFAULT: &str =
    "SELECT DISTINCT a.attname::text FROM family f JOIN pg_attribute a ON a.attrelid = f.oid WHERE a.atthasmissing";

/// Partitions that may have brought rows. ATTACH PARTITION writes the entries of all columns again, but not that of `ctid`.
/// CREATE TABLE … PARTITION OF writes both with one command.
const FILLED: &str = "SELECT c.oid FROM pg_class c WHERE c.oid = ANY($1::oid[]) AND CASE WHEN EXISTS ( \
      SELECT FROM pg_attribute a JOIN pg_attribute s ON s.attrelid = a.attrelid AND s.attname = 'ctid' \
      WHERE a.attrelid = c.oid AND a.attnum > 0 AND a.xmin = s.xmin AND a.cmin = s.cmin) \
    THEN false ELSE c.relkind <> 'r' OR pg_relation_size(c.oid) > 0 END";

/// The table as it is now; `None` when it was dropped.
///
/// # Errors
/// The server's class.
pub(super) async fn read(session: &Session, table: u32, publication: &str) -> Result<Option<Catalog>> {
    let query = session.prepared(include_str!("catalog.sql")).await?;
    let rows = session.client().query(&query, &[&table, &publication]).await;
    let rows = rows.map_err(|error| session.explain(&error, None))?;
    let Some(row) = rows.first() else { return Ok(None) };
    let text: String = get(row, 0)?;
    let mut catalog: Catalog = serde_json::from_str(&text)
        .map_err(|error| EngineError::internal(format!("the catalog of the database is not understood: {error}")))?;
    // From version 15 on a table may be published with its schema.
    if let Some(found) = catalog.publication.as_mut().filter(|found| found.entry.is_none())
        && session.server_version >= 15
    {
        let query = format!(
            "SELECT n.oid || '/' || d.xmin::text FROM pg_publication p JOIN pg_publication_namespace n ON n.pnpubid = p.oid \
             JOIN pg_depend d ON d.refclassid = 'pg_namespace'::regclass AND d.refobjid = n.pnnspid \
             WHERE p.pubname = {} AND d.classid = 'pg_class'::regclass AND d.objid = {table}",
            sql::literal(publication)
        );
        found.schema_entry = session.value(&query).await?;
    }
    Ok(Some(catalog))
}

/// What came with the columns and partitions that are new since `before`.
///
/// # Errors
/// The server's class.
pub(super) async fn additions(session: &Session, before: &Catalog, now: &Catalog) -> Result<Additions> {
    let rows = session.client().query(&format!("{FAMILY}{WITH_DEFAULT}"), &[&now.table]).await;
    let rows = rows.map_err(|error| session.explain(&error, None))?;
    let with_default = rows.iter().map(|row| get(row, 0)).collect::<Result<Vec<String>>>()?;
    let new: Vec<u32> = now.members.iter().map(|member| member.id).filter(|id| before.member(*id).is_none()).collect();
    let rows = session.client().query(FILLED, &[&new]).await.map_err(|error| session.explain(&error, None))?;
    let filled = rows.iter().map(|row| get(row, 0)).collect::<Result<Vec<u32>>>()?;
    Ok(Additions { with_default, filled })
}

/// The transactions that were the last to alter the table, a partition, a column or a label.
///
/// # Errors
/// The server's class.
pub(super) async fn writers(session: &Session, catalog: &Catalog) -> Result<BTreeSet<u32>> {
    let query = format!("{FAMILY}SELECT c.xmin::text::oid FROM family f JOIN pg_class c ON c.oid = f.oid");
    let rows =
        session.client().query(&query, &[&catalog.table]).await.map_err(|error| session.explain(&error, None))?;
    let mut writers = rows.iter().map(|row| get(row, 0)).collect::<Result<BTreeSet<u32>>>()?;
    writers.extend(catalog.columns.iter().map(|column| column.written_by));
    writers.extend(catalog.labels.iter().map(|label| label.written_by));
    Ok(writers)
}

/// How many rows of transaction `xid` a partition of the table `from` has. It is read through its root, which has the grants.
///
/// # Errors
/// The server's class.
pub(super) async fn rows_written_by(session: &Session, from: &str, partition: u32, xid: u32) -> Result<u64> {
    let bounds =
        session.value(&format!("SELECT coalesce(pg_get_partition_constraintdef({partition}), 'true')")).await?;
    let query = format!("SELECT count(*) FROM {from} WHERE ({bounds}) AND tableoid = {partition} AND xmin = '{xid}'");
    Ok(session.value(&query).await?.parse().unwrap_or_default())
}

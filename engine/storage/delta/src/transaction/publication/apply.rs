//! Puts the entries of a committed publication into their logs. Any number of processes may do that at once. Edge.

use std::sync::Arc;

use bytes::Bytes;
use futures::TryStreamExt;
use lake_engine_base::commit_gate::CommitGate;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::Stores;
use lake_proto::{ErrorClass, point};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore};
use url::Url;

use super::decision::{BACKOFF, Decision, MAX_DOUBTS, PreparedTable, RECORDS, damaged};
use super::entries::{closing, digest, rebased};
use super::rebase::{Placement, late_obstacle};
use super::relocation::relocate;
use crate::log::entry::{Entry, Put, parse, put, read};
use crate::log::file_objects::objects;
use crate::log::marker::PublicationId;
use crate::log::mentions::Mention;
use crate::snapshot::table::Snapshot;
use crate::snapshot::versions::gone_at;

/// Missing files that a message names.
const MAX_NAMED_FILES: usize = 5;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Applier {
    /// It has just looked for the files.
    Publisher,
    /// It may come days later, after the `VACUUM` of another program.
    Other,
}

/// Finishes the publications whose records are at this table, before a clean-up removes them.
///
/// # Errors
/// The store's class.
pub async fn finish_all(table: &Snapshot) -> Result<()> {
    let (stores, location) = (table.stores(), table.location());
    let records: Vec<ObjectMeta> = stores.rooted(location)?.list(Some(&Path::from(RECORDS))).try_collect().await?;
    for record in records {
        let Some(name) = record.location.filename().and_then(|name| name.strip_suffix(".json")) else { continue };
        let publication = PublicationId { location: location.clone(), name: name.to_owned() };
        if let Some(Decision::Committed { tables }) = publication.read(stores).await? {
            finish(stores, &publication, tables).await?;
        }
    }
    Ok(())
}

/// As [`apply`], for another process than the publisher. It writes only where the table's own log asks for these very entries: a
/// table may have been made anew, and a record is no proof of a right to its tables.
pub(super) async fn finish(
    stores: &Arc<Stores>,
    publication: &PublicationId,
    mut tables: Vec<PreparedTable>,
) -> Result<()> {
    let named = Box::pin(relocate(stores, publication, &mut tables)).await?;
    for table in &mut tables {
        let marker =
            read(stores.rooted(&table.location)?.as_ref(), table.prepared).await?.and_then(|entry| entry.marker);
        if !marker.is_some_and(|marker| marker.publication == named && marker.digest == digest(&table.entries)) {
            table.entries.clear();
        }
    }
    match Box::pin(apply(stores, publication, &tables, Applier::Other)).await {
        Err(error) if error.kind() == ErrorCode::PublishIncomplete => {
            tracing::error!(error.code = ErrorCode::PublishIncomplete.name(), "{error}")
        }
        outcome => drop(outcome?),
    }
    for table in &tables {
        crate::transaction::iceberg::after_entries(stores, &table.location, &table.entries).await;
    }
    Ok(())
}

/// Brings the tables up to date one after the other. It stops at the first that cannot follow: then the tables are as after a
/// run that has committed them in this order and failed there, from which the next run goes on without a lost or doubled row.
///
/// # Errors
/// `data-quality` (code `publish-incomplete`); else the store's class, and the next reader of a table that is left goes on.
pub(super) async fn apply(
    stores: &Arc<Stores>,
    publication: &PublicationId,
    tables: &[PreparedTable],
    applier: Applier,
) -> Result<Vec<Placement>> {
    let (closing, mut placements) = (closing(tables), Vec::with_capacity(tables.len()));
    for (index, table) in tables.iter().enumerate() {
        match Box::pin(apply_table(stores, table, &placements, &closing, applier)).await? {
            Ok(placement) => placements.push(placement),
            Err(obstacle) => {
                let left: Vec<&str> = tables.iter().skip(index).map(|table| table.location.as_str()).collect();
                let message = format!(
                    "{index} of {} tables were published, and {} were not: another program has come in between, and \
                     the first of these cannot follow, because {obstacle}; run the job again, or repair the tables by hand",
                    tables.len(),
                    left.join(", ")
                );
                publication.give_up(stores, message.clone()).await?;
                return Err(incomplete(message));
            }
        }
        point::reached("publish-after-table");
    }
    Ok(placements)
}

pub(super) fn incomplete(message: String) -> EngineError {
    EngineError::new(ErrorClass::DataQuality, ErrorCode::PublishIncomplete, message)
}

/// The inner error says why the table cannot follow.
async fn apply_table(
    stores: &Arc<Stores>,
    table: &PreparedTable,
    earlier: &[Placement],
    closing: &str,
    applier: Applier,
) -> Result<Result<Placement, String>> {
    let root = stores.rooted(&table.location)?;
    let ours = table.entries.iter().map(|entry| parse(entry.as_bytes())).collect::<Result<Vec<Entry>>>()?;
    if let Some(obstacle) = earlier.iter().find_map(|read| ours.iter().find_map(|entry| read.obstacle(entry))) {
        return Ok(Err(obstacle));
    }
    let PreparedTable { location, table_id, reserved, has_foreign_rows, .. } = table;
    let (location, table_id) = (location.clone(), table_id.clone());
    let mut placement = Placement {
        location,
        table_id,
        reserved: *reserved,
        versions: Vec::new(),
        has_foreign_rows: *has_foreign_rows,
    };
    let mut version = table.prepared + 1;
    for (index, (text, entry)) in table.entries.iter().zip(&ours).enumerate() {
        let is_last = index + 1 == ours.len();
        let body = Bytes::from(rebased(text, earlier)? + if is_last { closing } else { "" });
        loop {
            if applier == Applier::Other && read(root.as_ref(), version).await?.is_none() {
                let missing =
                    missing_files(stores, &table.location, table.entries.get(index..).unwrap_or_default()).await?;
                if !missing.is_empty() {
                    return Ok(Err(format!("its staged files are gone, as after a VACUUM: {}", missing.join(", "))));
                }
            }
            let Some(theirs) = put_ungated(root.as_ref(), version, body.clone()).await? else { break };
            if theirs.commit_id.is_some() && theirs.commit_id == entry.commit_id {
                break;
            }
            let moved = table.is_positioned.then(|| "its entries are bound to their versions".to_owned());
            if let Some(obstacle) = moved.or_else(|| late_obstacle(ours.get(index..).unwrap_or_default(), &theirs)) {
                return Ok(Err(obstacle));
            }
            placement.has_foreign_rows |= theirs.changes_rows();
            version += 1;
        }
        placement.versions.push(version);
        version += 1;
    }
    Ok(Ok(placement))
}

/// The first files that these entries add and that are not there. No log names them, so a `VACUUM` takes them for rubbish.
pub(super) async fn missing_files(stores: &Arc<Stores>, location: &Url, entries: &[String]) -> Result<Vec<String>> {
    let mut files = Vec::new();
    for line in entries.iter().flat_map(|entry| entry.lines()) {
        let mention: Mention = serde_json::from_str(line).map_err(damaged)?;
        for file in mention.add.iter().chain(&mention.cdc) {
            files.extend(objects(location, &file.path, file.deletion_vector.as_ref())?);
        }
    }
    gone_at(stores, location, files, MAX_NAMED_FILES).await
}

/// As [`put_or_read`], for an entry that decides nothing: a statement that is cancelled meanwhile has not committed by it.
pub(super) async fn put_ungated(root: &dyn ObjectStore, version: i64, body: Bytes) -> Result<Option<Entry>> {
    CommitGate::default().scope(put_or_read(root, version, body)).await
}

/// Creates an entry, or returns the one that is there. After a doubt that may be the same one.
pub(super) async fn put_or_read(root: &dyn ObjectStore, version: i64, body: Bytes) -> Result<Option<Entry>> {
    let mut doubts = 0;
    loop {
        let error = match put(root, version, body.clone()).await {
            Put::Written => return Ok(None),
            Put::Exists => EngineError::unavailable(ErrorCode::Store, "the store neither takes an entry nor has one"),
            Put::Doubtful(error) => error,
        };
        if let Some(entry) = read(root, version).await? {
            return Ok(Some(entry));
        }
        doubts += 1;
        if doubts >= MAX_DOUBTS || !error.is_transient() {
            return Err(error);
        }
        tokio::time::sleep(BACKOFF * 2_u32.pow(doubts)).await;
    }
}

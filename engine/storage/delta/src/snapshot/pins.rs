//! Versions of a table that are kept under a name. Edge.
//!
//! A pin is a document below `<table>/_lake/pins/<id of the table>/`, and no commit. So other programs do not see it, going
//! back to an older version leaves it as it is, and a new table in the same folder has none of the old one's.

use futures::TryStreamExt;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::if_there;
use lake_job::PinName;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutOptions};
use serde::{Deserialize, Serialize};

use super::difference::difference;
use super::readable::WINDOW;
use super::table::Snapshot;
use super::versions::{gone, opened};
use crate::log::file_objects::objects;

/// The file beside the pins that has the end of the gap behind them.
const GAP: &str = "gap";

/// What is stored of a pin.
#[derive(Serialize, Deserialize)]
struct Document {
    version: i64,
}

/// The pins of the table, each with its version, the oldest version first.
///
/// # Errors
/// The store's class; `internal` for a damaged pin, because it is not known what that one keeps.
pub async fn all(table: &Snapshot) -> Result<Vec<(PinName, i64)>> {
    let root = table.stores().rooted(table.location())?;
    let folder = Path::from_iter(["_lake", "pins", table.id()]);
    let listed: Vec<ObjectMeta> = root.list(Some(&folder)).try_collect().await?;
    let mut pins = Vec::new();
    for file in listed {
        let name = file.location.filename().and_then(|name| name.strip_suffix(".json")?.parse::<PinName>().ok());
        let Some(name) = name else { continue };
        if let Some(version) = read(table, name).await? {
            pins.push((name, version));
        }
    }
    pins.sort_by_key(|(name, version)| (*version, *name));
    Ok(pins)
}

/// The version that has this name.
///
/// # Errors
/// `not-found` (code `table-version`) when there is no such pin; else as [`all`].
pub(crate) async fn version(table: &Snapshot, name: PinName) -> Result<i64> {
    let version = read(table, name).await?.ok_or_else(|| no_pin(table, name))?;
    if let Some(branch) = table.stores().branch()
        && branch.first_version(table.location()).await?.is_some_and(|first| first <= version)
    {
        let message =
            format!("pin '{name}' names a version of production that the branch does not have: read it there");
        return Err(EngineError::not_found(ErrorCode::TableVersion, message));
    }
    Ok(version)
}

/// Keeps a version under a name. A repeat does nothing.
///
/// # Errors
/// `invalid-job` (code `pin-taken`) when another version has the name; `not-found` (codes `table-version` and `files-gone`)
/// when the version cannot be read any more; else the store's class.
pub async fn add(table: &Snapshot, name: PinName, version: i64) -> Result<()> {
    let root = table.stores().rooted(table.location())?;
    let body = serde_json::to_vec(&Document { version }).map_err(|error| EngineError::internal(error.to_string()))?;
    table.stores().probe(table.location()).await?;
    let (path, options) = (path_of(table, name), PutOptions { mode: PutMode::Create, ..PutOptions::default() });
    match root.put_opts(&path, body.into(), options).await {
        Ok(_) => {}
        Err(object_store::Error::AlreadyExists { .. } | object_store::Error::Precondition { .. }) => {
            let pinned = self::version(table, name).await?;
            if pinned == version {
                return Box::pin(check_whole(table, version)).await;
            }
            let message = format!(
                "table '{}' has version {pinned} under the name '{name}': take another name, or run lake table unpin first",
                table.location()
            );
            return Err(EngineError::invalid("pin-taken", message));
        }
        Err(error) => return Err(error.into()),
    }
    // The pin is written first, so that a clean-up that begins during the check finds it.
    let checked = Box::pin(check_whole(table, version)).await;
    if checked.is_err() {
        if_there(root.delete(&path).await)?;
    }
    checked
}

/// Removes a pin, also a damaged one.
///
/// # Errors
/// `not-found` (code `table-version`) when there is none; else the store's class.
pub async fn remove(table: &Snapshot, name: PinName) -> Result<()> {
    let (root, path) = (table.stores().rooted(table.location())?, path_of(table, name));
    // Some stores report nothing when they are to delete what is not there.
    if_there(root.head(&path).await)?.ok_or_else(|| no_pin(table, name))?;
    if_there(root.delete(&path).await).map(drop)
}

/// The table at a pinned version; `None` when another program has cleaned up that part of the log.
///
/// # Errors
/// As opening a table.
pub async fn open(table: &Snapshot, version: i64) -> Result<Option<Snapshot>> {
    match opened(table, version).await {
        Ok(then) => Ok(Some(then)),
        Err(error) if error.kind() == ErrorCode::TableVersion => Ok(None),
        Err(error) => Err(error),
    }
}

/// Notes that versions before `end` have lost files, if a pinned one among them has kept its own, or the table has many. A look
/// at some versions may miss such a gap.
///
/// # Errors
/// As [`all`].
pub async fn note_gap(table: &Snapshot, end: i64) -> Result<()> {
    if table.version() > WINDOW || all(table).await?.iter().any(|(_, version)| *version < end) {
        let root = table.stores().rooted(table.location())?;
        root.put(&beside_pins(table, GAP), end.to_string().into_bytes().into()).await?;
    }
    Ok(())
}

/// What [`note_gap`] has noted last; 0 without a note.
///
/// # Errors
/// The store's class.
pub(crate) async fn gap_end(table: &Snapshot) -> Result<i64> {
    let root = table.stores().rooted(table.location())?;
    let Some(found) = if_there(root.get(&beside_pins(table, GAP)).await)? else { return Ok(0) };
    Ok(serde_json::from_slice::<i64>(&found.bytes().await?).unwrap_or(0))
}

/// Refuses a version that has lost any of its data files.
async fn check_whole(table: &Snapshot, version: i64) -> Result<()> {
    if version == table.version() {
        return Ok(());
    }
    let then = opened(table, version).await?;
    let (replaced, _) = Box::pin(difference(table, &then)).await?;
    let mut needed = Vec::new();
    for file in &replaced {
        needed.extend(objects(table.location(), &file.path, file.deletion_vector.as_ref())?);
    }
    let Some(file) = gone(table, needed, 1).await?.pop() else { return Ok(()) };
    let message = format!(
        "version {version} of table '{}' cannot be kept: its data file '{file}' was cleaned up, as VACUUM does",
        table.location()
    );
    Err(EngineError::not_found(ErrorCode::FilesGone, message))
}

async fn read(table: &Snapshot, name: PinName) -> Result<Option<i64>> {
    let root = table.stores().rooted(table.location())?;
    let Some(found) = if_there(root.get(&path_of(table, name)).await)? else { return Ok(None) };
    let document: Document = serde_json::from_slice(&found.bytes().await?).map_err(|error| {
        let location = table.location();
        EngineError::internal(format!("pin '{name}' of table '{location}' is damaged: {error}; run lake table unpin"))
    })?;
    Ok(Some(document.version))
}

fn no_pin(table: &Snapshot, name: PinName) -> EngineError {
    let message = format!("table '{}' has no pin '{name}': lake table pins lists them", table.location());
    EngineError::not_found(ErrorCode::TableVersion, message)
}

fn path_of(table: &Snapshot, name: PinName) -> Path {
    beside_pins(table, &format!("{name}.json"))
}

fn beside_pins(table: &Snapshot, file: &str) -> Path {
    Path::from_iter(["_lake", "pins", table.id(), file])
}

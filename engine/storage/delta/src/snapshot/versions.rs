//! Older versions of a table: which of them can be read, and which one it had at a moment. Edge: reads the log.
//!
//! A commit's time is what its entry says in tables with in-commit timestamps. In others it is the time of the entry's file,
//! and later than that of the commit before it, as Spark has it.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;

use chrono::{DateTime, SecondsFormat, Utc};
use futures::{StreamExt, TryStreamExt, stream};
pub use lake_engine_base::as_of::Wanted;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_iceberg::export::FIRST_SNAPSHOT_ID;
use lake_engine_iceberg::properties::{OLDEST_VERSION, has_metadata};
use lake_engine_stores::{Stores, if_there};
use object_store::ObjectStoreExt;
use object_store::path::Path;
use url::Url;

use super::ledger::{history, log_of};
use super::pins;
use super::readable::readable_since;
use super::table::Snapshot;
use crate::log::file_objects::objects;
use crate::log::files::{FileKey, LiveFile};
use crate::log::listing::Log;
use crate::schema::protocol::is_true;

/// Files that are looked for at once.
const FILES_AT_ONCE: usize = 32;
/// Files that are looked for before an older version is read. If others are gone, reading them says so.
const FILES_LOOKED_FOR: usize = 1000;

/// The table as it was, on top of its newest version `table`.
///
/// # Errors
/// As [`version_of`] and [`opened`]; `not-found` (code `files-gone`) when its data files were cleaned up.
pub async fn as_it_was(table: &Snapshot, wanted: Wanted) -> Result<Snapshot> {
    let version = version_of(table, wanted).await?;
    if version == table.version() {
        return Ok(table.clone());
    }
    let was = opened(table, version).await?;
    // They are kept for the query that reads the version.
    was.live_files().await?;
    check_files(table, &live_keys(table).await?, &was).await?;
    Ok(was)
}

async fn live_keys(table: &Snapshot) -> Result<HashSet<FileKey>> {
    let mut keys = HashSet::new();
    let add = |file: &LiveFile| {
        keys.insert(file.key());
        Ok(())
    };
    table.each_file(add).await?;
    Ok(keys)
}

/// Refuses a version that has lost data files. Those that `table` has `now`, too, are there.
async fn check_files(table: &Snapshot, now: &HashSet<FileKey>, was: &Snapshot) -> Result<()> {
    let (mut replaced, mut count) = (Vec::new(), 0);
    let look = |file: &LiveFile| {
        if count < FILES_LOOKED_FOR && !now.contains(&file.key()) {
            count += 1;
            replaced.extend(objects(table.location(), &file.path, file.deletion_vector.as_ref())?);
        }
        Ok(())
    };
    was.each_file(look).await?;
    if let Some(gone) = gone(table, replaced, 1).await?.first() {
        let message = format!(
            "version {} of table '{}' cannot be read any more: its data file '{gone}' was cleaned up, as VACUUM does; \
             the newest version is {}",
            was.version(),
            table.location(),
            table.version()
        );
        return Err(EngineError::not_found(ErrorCode::FilesGone, message));
    }
    Ok(())
}

/// As [`readable_since`], and made sure by opening some of the versions, for those who are about to open several anyway.
///
/// # Errors
/// The store's class.
pub async fn opens_since(table: &Snapshot) -> Result<i64> {
    let (mut first, mut readable) = (Box::pin(readable_since(table)).await?, table.version());
    if first == readable {
        return Ok(readable);
    }
    let now = live_keys(table).await?;
    // It begins at the newest versions: a table that was restored may have the files of a very old one.
    let mut stride = 1;
    while first < readable {
        let looked_at = (readable - stride).max(first);
        let looked = async { check_files(table, &now, &opened(table, looked_at).await?).await };
        match Box::pin(looked).await {
            Ok(()) => {
                readable = looked_at;
                stride *= 2;
            }
            Err(error) if error.is_transient() => return Err(error),
            Err(_) => {
                first = looked_at + 1;
                stride = ((readable - first) / 2).max(1);
            }
        }
    }
    Ok(readable)
}

/// The number of the version that is meant. It may have been cleaned up since.
///
/// # Errors
/// `not-found` (code `table-version`), with the versions that there are, when the table never had it, or its log does not
/// reach back to the moment; the same when it has no such pin; else the store's class.
pub async fn version_of(table: &Snapshot, wanted: Wanted) -> Result<i64> {
    match wanted {
        Wanted::Version(version) if (0..=table.version()).contains(&version) => Ok(version),
        Wanted::Version(id) if id >= FIRST_SNAPSHOT_ID && has_metadata(table.properties()) => {
            let oldest = table.properties().get(OLDEST_VERSION).and_then(|oldest| oldest.parse().ok()).unwrap_or(0);
            let message =
                || format!("table '{}' has no snapshot {id}: its table `snapshots` lists them", table.location());
            let version = Some(id - FIRST_SNAPSHOT_ID).filter(|version| (oldest..=table.version()).contains(version));
            version.ok_or_else(|| EngineError::not_found(ErrorCode::TableVersion, message()))
        }
        Wanted::Version(version) => Err(no_version(table, version, &log_of(table).await?)),
        Wanted::At(moment_ms) => version_at(table, moment_ms).await,
        Wanted::Pin(name) => Box::pin(pins::version(table, name)).await,
    }
}

/// The table at one of its versions. Its data files may be gone.
///
/// # Errors
/// `not-found` (code `table-version`), with the versions that there are, when the log does not have it any more; else as
/// opening a table.
pub(crate) async fn opened(table: &Snapshot, version: i64) -> Result<Snapshot> {
    match Box::pin(table.as_of(version)).await {
        Err(error) if !error.is_transient() => {
            let log = log_of(table).await?;
            Err(if version < oldest(table, &log) { no_version(table, version, &log) } else { error })
        }
        found => found,
    }
}

/// Some of these objects, `most` at most, which their stores do not have any more. Those of the table have their paths below
/// its root.
///
/// # Errors
/// The store's class.
pub(crate) async fn gone(table: &Snapshot, objects: Vec<(Url, Path)>, most: usize) -> Result<Vec<String>> {
    gone_at(table.stores(), table.location(), objects, most).await
}

/// As [`gone`], for a table that need not be there.
pub(crate) async fn gone_at(
    stores: &Arc<Stores>,
    table: &Url,
    objects: Vec<(Url, Path)>,
    most: usize,
) -> Result<Vec<String>> {
    let look = |(root, path): (Url, Path)| {
        let stores = stores.clone();
        async move {
            let found = if_there(stores.store(&root)?.head(&path).await)?;
            Ok::<_, EngineError>(found.is_none().then_some(path))
        }
    };
    let root = Stores::path(table)?;
    let shown = |path: Path| {
        let (path, root): (&str, &str) = (path.as_ref(), root.as_ref());
        let below = path.strip_prefix(root).and_then(|rest| rest.strip_prefix('/'));
        below.unwrap_or(path).to_owned()
    };
    let mut looked = stream::iter(objects).map(look).buffered(FILES_AT_ONCE);
    let mut gone = Vec::new();
    while gone.len() < most
        && let Some(found) = looked.try_next().await?
    {
        gone.extend(found.map(shown));
    }
    Ok(gone)
}

/// The oldest version that can be read; all later ones can be, too.
pub(crate) fn oldest(table: &Snapshot, log: &Log) -> i64 {
    log.oldest().unwrap_or(table.version()).min(table.version())
}

fn no_version(table: &Snapshot, version: i64, log: &Log) -> EngineError {
    let (oldest, newest) = (oldest(table, log), table.version());
    let message = format!(
        "table '{}' has no version {version}: expected one from {oldest} to {newest}; older ones are cleaned up after some time",
        table.location()
    );
    EngineError::not_found(ErrorCode::TableVersion, message)
}

/// The newest version that the table had at this moment, in milliseconds since the epoch.
///
/// # Errors
/// As [`version_of`].
async fn version_at(table: &Snapshot, moment_ms: i64) -> Result<i64> {
    let shown = |ms: i64| {
        let time = DateTime::from_timestamp_millis(ms);
        time.map_or_else(|| ms.to_string(), |time| time.to_rfc3339_opts(SecondsFormat::Secs, true))
    };
    if moment_ms > Utc::now().timestamp_millis() {
        let message = format!(
            "it is not known yet which version table '{}' will have at {}: expected a time that has passed",
            table.location(),
            shown(moment_ms)
        );
        return Err(EngineError::not_found(ErrorCode::TableVersion, message));
    }
    let (log, newest) = (log_of(table).await?, table.version());
    let first = log.times(oldest(table, &log)..newest + 1).next().map_or(newest, |(version, _)| version);
    let own = |key: &str| table.properties().get(key).and_then(|text| text.parse::<i64>().ok());
    let mut by_file = first..newest + 1;
    if is_true(table.properties(), "delta.enableInCommitTimestamps") {
        // Without these properties each entry says its time.
        let since = own("delta.inCommitTimestampEnablementVersion").unwrap_or(0).clamp(first, newest);
        let since_ms = own("delta.inCommitTimestampEnablementTimestamp").unwrap_or(i64::MIN);
        if since == first || moment_ms >= since_ms {
            if let Some(version) = newest_said(table, since..newest + 1, moment_ms).await? {
                return Ok(version);
            }
            by_file = first..first;
        } else {
            by_file = first..since;
        }
    }
    let times: Vec<(i64, i64)> = log.times(by_file).collect();
    if let Some((version, _)) = times.iter().take_while(|(_, at_ms)| *at_ms <= moment_ms).last() {
        return Ok(*version);
    }
    let first_ms = match times.first() {
        Some((_, at_ms)) => *at_ms,
        None => said(table, first).await?,
    };
    let message = format!(
        "it is not known which version table '{}' had at {}: the oldest one that can be read is version {first} of {}",
        table.location(),
        shown(moment_ms),
        shown(first_ms)
    );
    Err(EngineError::not_found(ErrorCode::TableVersion, message))
}

/// The newest of the versions whose entry says that it was made until this moment. Later entries say later times.
async fn newest_said(table: &Snapshot, versions: Range<i64>, moment_ms: i64) -> Result<Option<i64>> {
    let (mut low, mut high) = (versions.start, versions.end);
    while low < high {
        let middle = low + (high - low) / 2;
        if said(table, middle).await? <= moment_ms {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok((low > versions.start).then_some(low - 1))
}

/// When the commit of this version was made, as its entry says.
async fn said(table: &Snapshot, version: i64) -> Result<i64> {
    history(table, version).await?.in_commit_ms.ok_or_else(|| {
        let message = format!("entry {version} of table '{}' does not say when it was made", table.location());
        EngineError::internal(message)
    })
}

#[cfg(test)]
mod tests;

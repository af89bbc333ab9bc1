//! Whether a table is still as a snapshot has it, for readers that keep snapshots from one query to the next. Edge.
//!
//! Two short requests take the place of reading the log: the entry that the snapshot ends with is the same object, and there
//! is none after it. A table that was made anew has another entry under that number.

use chrono::{DateTime, Utc};
use lake_engine_base::Result;

use super::publication;
use crate::log::entry::{Mark, find};
use crate::snapshot::table::{DeltaTable, Snapshot};

/// The mark of the entry that the snapshot ends with; `None` when that was cleaned up, and the log must be read.
///
/// # Errors
/// The store's class.
pub async fn mark(snapshot: &Snapshot) -> Result<Option<Mark>> {
    let root = snapshot.stores().rooted(snapshot.location())?;
    find(root.as_ref(), snapshot.version()).await
}

/// When the entry of a version was written, by the clock of the store; `None` when it was cleaned up.
///
/// # Errors
/// The store's class.
pub async fn written_at(table: &Snapshot, version: i64) -> Result<Option<DateTime<Utc>>> {
    let root = table.stores().rooted(table.location())?;
    Ok(find(root.as_ref(), version).await?.map(|mark| mark.written))
}

/// Whether the table has no other rows than those of the snapshot, whose [`mark`] this is.
///
/// # Errors
/// The store's class.
pub async fn is_newest(snapshot: &Snapshot, mark: &Mark) -> Result<bool> {
    if snapshot.may_be_prepared() && Box::pin(publication::is_decided(snapshot)).await? {
        return Ok(false);
    }
    let root = snapshot.stores().rooted(snapshot.location())?;
    let (last, next) =
        tokio::join!(find(root.as_ref(), snapshot.version()), find(root.as_ref(), snapshot.version() + 1));
    Ok(last?.as_ref() == Some(mark) && next?.is_none())
}

/// Why no entry can follow the snapshot any more; `None` when one can. The next number may be free all the same, and an entry
/// under it would be lost, or damage another table.
///
/// # Errors
/// As [`DeltaTable::open`].
pub(crate) async fn outdated(snapshot: &Snapshot) -> Result<Option<&'static str>> {
    let found = mark(snapshot).await?;
    // Object stores list milliseconds, and give whole seconds for one object.
    let unit_ms = if snapshot.location().scheme() == "file" { 1 } else { 1000 };
    if let (Some(now), Some(then)) = (&found, snapshot.last_entry())
        && now.size == then.size
        && now.written.timestamp_millis() / unit_ms == then.last_modified / unit_ms
    {
        return Ok(None);
    }
    Ok(match Box::pin(DeltaTable::open(snapshot.stores(), snapshot.location())).await? {
        None => Some("was removed"),
        Some(newest) if newest.id() != snapshot.id() => Some("was made anew"),
        Some(newest) if newest.version() < snapshot.version() => Some("has lost the end of its log"),
        Some(newest) if newest.version() > snapshot.version() && found.is_none() => Some("had its log cleaned up"),
        // The entry that it ends with is production's, and hidden by now.
        Some(_) if snapshot.stores().branch().is_some() && found.is_some() && snapshot.last_entry().is_some() => {
            Some("was forked by another writer of the branch")
        }
        Some(_) => None,
    })
}

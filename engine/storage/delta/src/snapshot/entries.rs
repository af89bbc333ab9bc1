//! Reads entries from the log of a snapshot. Edge.

use std::ops::RangeInclusive;

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt, stream};
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::if_there;
use object_store::{GetOptions, GetRange, ObjectMeta, ObjectStore, ObjectStoreExt};

use super::table::Snapshot;
use crate::log::entry::{Entry, entry_path, read};
use crate::log::mentions::{Mention, each_at};

/// Enough for what nearly every entry says before it names its files.
const HEAD_BYTES: u64 = 64 << 10;

/// Entries that are read at once.
const ENTRIES_AT_ONCE: usize = 16;

/// The file of an entry and what it begins with: all of its first line, which is its `commitInfo`. `None` when there is none.
pub(crate) async fn beginning(table: &Snapshot, version: i64) -> Result<Option<(ObjectMeta, Bytes)>> {
    let (root, path) = (table.stores().rooted(table.location())?, entry_path(version));
    let options = GetOptions { range: Some(GetRange::Bounded(0..HEAD_BYTES)), ..GetOptions::default() };
    let Some(found) = if_there(root.get_opts(&path, options).await)? else { return Ok(None) };
    let (file, head) = (found.meta.clone(), found.bytes().await?);
    if file.size <= HEAD_BYTES || head.contains(&b'\n') {
        return Ok(Some((file, head)));
    }
    // It names the condition of a DELETE, for example, and that may be long.
    Ok(Some((file, root.get(&path).await?.bytes().await?)))
}

/// The entries of these versions of a table, in their order; `None` for one that is not there.
pub(crate) fn entries(
    table: &Snapshot,
    versions: RangeInclusive<i64>,
) -> BoxStream<'static, Result<(i64, Option<Entry>)>> {
    let table = table.clone();
    let look = move |version: i64| {
        let table = table.clone();
        async move {
            let root = table.stores().rooted(table.location())?;
            Ok::<_, EngineError>((version, read(root.as_ref(), version).await?))
        }
    };
    stream::iter(versions).map(look).buffered(ENTRIES_AT_ONCE).boxed()
}

/// The last of the entries of `versions` that is wanted, by its version; they are read down to one that is not there.
pub(crate) async fn last(
    table: &Snapshot,
    versions: RangeInclusive<i64>,
    is_wanted: impl Fn(i64, &Entry) -> bool,
) -> Result<Option<(i64, Entry)>> {
    let root = table.stores().rooted(table.location())?;
    last_in(root.as_ref(), versions, is_wanted).await
}

/// As [`last`], through this store at the table's root.
pub(super) async fn last_in(
    root: &dyn ObjectStore,
    versions: RangeInclusive<i64>,
    is_wanted: impl Fn(i64, &Entry) -> bool,
) -> Result<Option<(i64, Entry)>> {
    for version in versions.rev() {
        let Some(entry) = read(root, version).await? else { break };
        if is_wanted(version, &entry) {
            return Ok(Some((version, entry)));
        }
    }
    Ok(None)
}

/// Gives each line of the commit `version` to `take`, without keeping it. Returns whether the log has this entry.
///
/// # Errors
/// The store's class; `internal` (code `delta-log`) for a damaged entry; those of `take`.
pub async fn each(table: &Snapshot, version: i64, take: impl FnMut(Mention) -> Result<()>) -> Result<bool> {
    each_at(&*table.stores().rooted(table.location())?, &entry_path(version), take).await
}

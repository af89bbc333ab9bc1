//! What commits have done to single rows of a table since one of its versions. Edge: reads the log.
//!
//! A commit with files of the change data feed says there what became of each row. By any other, the rows of files that it
//! has added are new, and those of files that it has taken out are gone. That is also true of rows that were only written
//! again: they go and come back in one commit. Compactions change no row.

mod range;
mod schemas;

use std::collections::{BTreeMap, BTreeSet};

use arrow::datatypes::FieldRef;
use delta_kernel::schema::StructType;
use deltalake_core::kernel::{AddCDCFile, Remove};
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use serde_json::Value;

pub use self::schemas::schemas_since;
use super::ancestry::{Ancestry, ancestry};
use super::changed::changed_at_ms;
use super::news::{entries, size_in_store};
use super::table::Snapshot;
use crate::log::entry::Entry;
use crate::log::files::{FileKey, LiveFile};
use crate::log::paths::encoded;
use crate::log::stats::times;
use crate::schema::columns::Columns;
use crate::schema::protocol::is_true;
use crate::schema::variants::arrow_schema;
use crate::schema::widening::is_read_as;

/// The column of a change data feed that has what became of a row.
pub const CHANGE_TYPE: &str = "_change_type";

/// How a row was changed, as [`CHANGE_TYPE`] says it.
pub(crate) const INSERT: &str = "insert";
pub(crate) const DELETE: &str = "delete";
/// A row before it was changed.
pub(crate) const BEFORE: &str = "update_preimage";
/// The same row after that.
pub(crate) const AFTER: &str = "update_postimage";
/// When a row was changed, in milliseconds since the epoch: a partition column of our own.
pub(crate) const COMMITTED: &str = "_lake_committed_ms";
/// The version that changed a row: a partition column of the feeds of [`Feed::between`].
pub(crate) const COMMIT_VERSION: &str = "_commit_version";
/// The property of tables with a change data feed.
const ENABLED: &str = "delta.enableChangeDataFeed";
/// Files that are looked for at once.
const FILES_AT_ONCE: usize = 16;

/// Rows of a table that were inserted, updated and deleted.
#[derive(Debug, Clone, Default)]
pub struct Feed {
    /// Files whose rows were all changed in the same way. [`CHANGE_TYPE`] is among their partition values, as is [`COMMITTED`].
    pub(crate) alike: Vec<LiveFile>,
    /// Files of the change data feed, in which [`CHANGE_TYPE`] is a column.
    pub(crate) listed: Vec<LiveFile>,
    /// When the last of these commits was made. Each counts as later than the one before it, whatever clocks say.
    pub until_ms: i64,
}

/// Why it is not known what became of single rows.
#[derive(Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// The log was cleaned up, or files that it names were.
    Gone,
    /// This version has changed rows while the table had no change data feed.
    NoFeed { version: i64 },
    /// Up to this version a column was of a type whose values cannot be read as those of today.
    Retyped { version: i64, column: String, was: String },
}

impl Feed {
    /// Nothing, in a table whose changes are known up to `since_ms`.
    pub fn empty(since_ms: i64) -> Self {
        Self { until_ms: since_ms, ..Self::default() }
    }

    /// All rows of the table as new ones, after changes up to `since_ms`.
    ///
    /// # Errors
    /// The store's class; `internal` for a damaged entry.
    pub async fn of_all(table: &Snapshot, since_ms: i64) -> Result<Self> {
        let mut feed = Self::empty(since_ms);
        let files = table.live_files().await?;
        if !files.is_empty() {
            feed.pass(changed_at_ms(table).await?);
            feed.alike = files.iter().map(|file| feed.marked(file.clone(), Some(INSERT))).collect();
        }
        Ok(feed)
    }

    /// What the commits after version `since` have done, up to the version of the snapshot. Those before them were made up to
    /// `since_ms`.
    ///
    /// # Errors
    /// The store's class; `internal` for a damaged entry.
    pub async fn after(table: &Snapshot, since: i64, since_ms: i64) -> Result<Result<Self, Obstacle>> {
        let Some(entries) = unapplied(table, since).await? else { return Ok(Err(Obstacle::Gone)) };
        let mut has_feed = is_true(table.properties(), ENABLED);
        if entries.iter().any(|(_, entry)| entry.metadata.is_some()) {
            let before = match Box::pin(table.as_of(since)).await {
                Ok(before) => before,
                Err(error) if error.is_transient() => return Err(error),
                Err(_) => return Ok(Err(Obstacle::Gone)),
            };
            if let Some(obstacle) = retyped(table, since, before.columns()) {
                return Ok(Err(obstacle));
            }
            has_feed = is_true(before.properties(), ENABLED);
        }
        let mut feed = Self::empty(since_ms);
        let mut removed = BTreeSet::new();
        for (version, entry) in &entries {
            if let Some(metadata) = &entry.metadata {
                if let Some(obstacle) = retyped(table, *version, &columns(table, metadata)?) {
                    return Ok(Err(obstacle));
                }
                has_feed = property(metadata, ENABLED).is_some_and(|value| value.eq_ignore_ascii_case("true"));
            }
            removed.extend(entry.removed());
            if let Err(obstacle) = feed.follow(*version, entry, has_feed)? {
                return Ok(Err(obstacle));
            }
        }
        let is_known = feed.find(table, &removed).await?;
        Ok(if is_known { Ok(feed) } else { Err(Obstacle::Gone) })
    }

    /// Number of files, and their bytes.
    pub fn size(&self) -> (u64, u64) {
        let files = self.alike.iter().chain(&self.listed);
        files.fold((0, 0), |(count, bytes), file| (count + 1, bytes + file.size))
    }

    /// The least and the greatest time that changed rows have in a column, in microseconds, where the log says it of all.
    pub fn times(&self, table: &Snapshot) -> BTreeMap<String, (i64, i64)> {
        if self.listed.is_empty() { times(table.columns(), &self.alike) } else { BTreeMap::new() }
    }

    /// Takes the next entry of the log.
    fn follow(&mut self, version: i64, entry: &Entry, has_feed: bool) -> Result<Result<(), Obstacle>> {
        if entry.changes.is_empty() && !entry.changes_rows() {
            return Ok(Ok(()));
        }
        self.pass(entry.timestamp_ms.or(entry.written_at_ms));
        if !entry.changes.is_empty() {
            for file in &entry.changes {
                let file = self.marked(of_changes(file)?, None);
                self.listed.push(file);
            }
            return Ok(Ok(()));
        }
        for file in entry.removes.iter().filter(|file| file.data_change) {
            if !has_feed {
                return Ok(Err(Obstacle::NoFeed { version }));
            }
            let Some(file) = of_remove(file) else { return Ok(Err(Obstacle::Gone)) };
            let file = self.marked(file, Some(DELETE));
            self.alike.push(file);
        }
        for file in entry.adds.iter().filter(|file| file.data_change) {
            let file = self.marked(LiveFile::of_add(file)?, Some(INSERT));
            self.alike.push(file);
        }
        Ok(Ok(()))
    }

    /// Goes on to a commit that was made at this time by the clock of its writer.
    fn pass(&mut self, at_ms: Option<i64>) {
        self.until_ms = at_ms.unwrap_or(0).max(self.until_ms.saturating_add(1));
    }

    /// A file of the commit at hand, whose rows were all changed like this unless it says so itself.
    fn marked(&self, mut file: LiveFile, change: Option<&str>) -> LiveFile {
        file.partition_values.insert(COMMITTED.to_owned(), Some(self.until_ms.to_string()));
        if let Some(change) = change {
            file.partition_values.insert(CHANGE_TYPE.to_owned(), Some(change.to_owned()));
        }
        file
    }

    /// Whether all files are there. Those that the table does not have any more may have been cleaned up. Sizes that the log
    /// does not say are filled in.
    async fn find(&mut self, table: &Snapshot, removed: &BTreeSet<FileKey>) -> Result<bool> {
        let is_live = |file: &LiveFile| {
            let is_new = file.partition_values.get(CHANGE_TYPE).is_some_and(|change| change.as_deref() == Some(INSERT));
            is_new && !removed.contains(&file.key())
        };
        let files = self.alike.iter_mut().chain(&mut self.listed);
        let wanted: Vec<&mut LiveFile> = files.filter(|file| !is_live(file)).collect();
        let looked_up: Vec<_> = wanted.iter().map(|file| size_in_store(table, &file.path)).collect();
        let sizes: Vec<Option<u64>> = stream::iter(looked_up).buffered(FILES_AT_ONCE).try_collect().await?;
        for (file, size) in wanted.into_iter().zip(sizes) {
            let Some(size) = size else { return Ok(false) };
            file.size = size;
        }
        Ok(true)
    }
}

/// The commits that bring a reader at version `since` up to date. One that has applied what was taken back needs the RESTORE, too.
async fn unapplied(table: &Snapshot, since: i64) -> Result<Option<Vec<(i64, Entry)>>> {
    let (restore, unread) = match ancestry(table, since).await? {
        Some(Ancestry { unread, reverted_by: None }) => return Ok(Some(unread)),
        Some(Ancestry { unread, reverted_by: Some(restore) }) => (restore, unread),
        None => (table.version(), Vec::new()),
    };
    let Some(mut all) = entries(table, since).await? else { return Ok(None) };
    all.retain(|(version, _)| *version <= restore);
    all.extend(unread.into_iter().filter(|(version, _)| *version > restore));
    Ok(Some(all))
}

/// A file of the change data feed.
///
/// # Errors
/// `internal` when its size is negative.
fn of_changes(file: &AddCDCFile) -> Result<LiveFile> {
    let size = u64::try_from(file.size)
        .map_err(|_| EngineError::internal(format!("change file '{}' has a negative size", file.path)))?;
    let partition_values = file.partition_values.clone().into_iter().collect();
    Ok(LiveFile { path: encoded(&file.path), size, partition_values, ..LiveFile::default() })
}

/// A file that was taken out; `None` when the log does not say which partition it was in.
fn of_remove(file: &Remove) -> Option<LiveFile> {
    Some(LiveFile {
        path: encoded(&file.path),
        partition_values: file.partition_values.clone()?.into_iter().collect(),
        deletion_vector: file.deletion_vector.clone(),
        ..LiveFile::default()
    })
}

fn property<'a>(metadata: &'a Value, key: &str) -> Option<&'a str> {
    metadata.get("configuration")?.get(key)?.as_str()
}

/// The columns that an entry of the log gives the table.
fn columns(table: &Snapshot, metadata: &Value) -> Result<Columns> {
    let damaged =
        || EngineError::internal(format!("the log of table '{}' has columns that do not parse", table.location()));
    let schema = metadata.get("schemaString").and_then(Value::as_str).ok_or_else(damaged)?;
    let schema = serde_json::from_str::<StructType>(schema).map_err(|_| damaged())?;
    Columns::new(&arrow_schema(&schema)?, &[], table.columns().mapping)
}

/// What is in the way when the files of `version` had these columns.
fn retyped(table: &Snapshot, version: i64, then: &Columns) -> Option<Obstacle> {
    let columns = table.columns();
    // Files know a column by its physical name, which it keeps when it is renamed.
    let differs = |field: &FieldRef| {
        let (_, older) = then.physical.fields().find(field.name())?;
        (!is_read_as(older.data_type(), field.data_type())).then(|| sql_type(older.data_type()))
    };
    let found = columns.physical.fields().iter().zip(&columns.list);
    let mut found = found.filter_map(|(field, column)| Some((column.name.clone(), differs(field)?)));
    let (column, was) = found.next()?;
    Some(Obstacle::Retyped { version, column, was })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::log::entry::parse;

    fn entry(actions: &[Value]) -> Entry {
        parse(actions.iter().map(Value::to_string).collect::<Vec<_>>().join("\n").as_bytes()).unwrap()
    }

    fn file(kind: &str, path: &str) -> Value {
        let file =
            json!({"path": path, "partitionValues": {}, "size": 1, "modificationTime": 1, "dataChange": kind != "cdc"});
        json!({ kind: file })
    }

    fn compacted(kind: &str, path: &str) -> Value {
        let mut action = file(kind, path);
        action[kind]["dataChange"] = false.into();
        action
    }

    fn made_at(at_ms: i64) -> Value {
        json!({"commitInfo": {"timestamp": at_ms}})
    }

    /// Each file with how its rows were changed, and when.
    fn found(feed: &Feed) -> Vec<(String, String, String)> {
        let value = |file: &LiveFile, name| file.partition_values.get(name).cloned().flatten().unwrap_or_default();
        let files = feed.alike.iter().chain(&feed.listed);
        files.map(|file| (file.path.clone(), value(file, CHANGE_TYPE), value(file, COMMITTED))).collect()
    }

    fn shown(files: &[(&str, &str, &str)]) -> Vec<(String, String, String)> {
        files.iter().map(|(path, change, at)| ((*path).to_owned(), (*change).to_owned(), (*at).to_owned())).collect()
    }

    #[test]
    fn change_files_stand_for_their_commit_and_files_for_any_other() {
        let mut feed = Feed::empty(10);
        for (version, actions) in (1..).zip([
            vec![made_at(100), file("add", "a")],
            vec![made_at(200), file("remove", "a"), file("add", "b"), file("cdc", "_change_data/c")],
            vec![made_at(300), compacted("remove", "b"), compacted("add", "d")],
            // The clock of this writer is behind.
            vec![made_at(150), file("remove", "d"), file("add", "e")],
        ]) {
            assert_eq!(feed.follow(version, &entry(&actions), true).unwrap(), Ok(()));
        }
        let expected =
            [("a", INSERT, "100"), ("d", DELETE, "201"), ("e", INSERT, "201"), ("_change_data/c", "", "200")];
        assert_eq!(found(&feed), shown(&expected));
        assert_eq!(feed.until_ms, 201);
    }

    #[test]
    fn without_a_feed_rows_can_only_be_added() {
        let mut feed = Feed::default();
        assert_eq!(feed.follow(1, &entry(&[file("add", "a")]), false).unwrap(), Ok(()));
        let changed = entry(&[file("remove", "a"), file("add", "b")]);
        assert_eq!(feed.follow(2, &changed, false).unwrap(), Err(Obstacle::NoFeed { version: 2 }));
    }
}

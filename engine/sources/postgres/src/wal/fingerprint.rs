//! What a position in the log is kept with, and which differences in it mean that rows have changed without the log saying so
//! (docs/design/external-systems.md#schema-changes-and-failovers). Pure.
//!
//! `written_by` and `attached_by` are the `xmin` of an entry in the catalogue. They show a change that was taken back.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::timeline::Timeline;

/// `text` and `varchar`, which have the same values.
const STRING_TYPES: [u32; 2] = [25, 1043];

/// A followed table and its server. It is stored: new fields need a default.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint {
    /// The table as the job calls it.
    pub(super) name: String,
    pub(super) catalog: Catalog,
    /// Names that columns have had, in lower case. Our table may still have their values.
    pub(super) retired: BTreeSet<String>,
    pub system: String,
    /// When the server was started, in microseconds since 2000. Until it stops, its log only grows.
    pub started_us: i64,
    pub(super) timeline: Timeline,
}

/// The document that a table keeps with its position. It is stored: new fields need a default.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Baseline {
    pub fingerprint: Fingerprint,
    /// `--start-at` has left rows of the source out, or has kept others.
    pub is_partial: bool,
    /// The table has rows from before its first fingerprint.
    #[serde(default)]
    pub is_inherited: bool,
}

/// Why the log alone does not keep a table equal to its source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Drift {
    pub cause: String,
    pub kind: DriftKind,
}

/// From the mildest to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DriftKind {
    /// Rows are gone.
    Removed,
    /// A partition has another file. Unless it was UNLOGGED for a while, its rows are gone or the same.
    Rewritten,
    /// Rows have come or got other values.
    Changed,
    /// The changes in the log cannot be applied either.
    Unreadable,
}

/// What a step takes from a followed table.
#[derive(Debug, Clone, Copy)]
pub struct Usage<'a> {
    /// Changes are applied by keys.
    pub are_applied: bool,
    /// The step's query; `None` = it takes all columns.
    pub query: Option<&'a str>,
}

/// The answer of `catalog.sql`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Catalog {
    pub(super) table: u32,
    /// The highest number of a column, also of a dropped one.
    columns_ever: i16,
    pub(super) is_partitioned: bool,
    /// Those that the log has, by their numbers.
    pub(super) columns: Vec<Attribute>,
    /// The table and its partitions, sorted by id.
    pub(super) members: Vec<Member>,
    pub(super) labels: Vec<Label>,
    /// For each type of users in a column: the column's number, and the types of its fields if it has any.
    composites: Vec<(i16, Option<String>)>,
    pub(super) identity: Identity,
    pub(super) publication: Option<Publication>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Attribute {
    pub(super) number: i16,
    pub(super) name: String,
    pub(super) type_id: u32,
    pub(super) written_by: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Member {
    pub(super) id: u32,
    name: String,
    /// Equal to `id` until it is emptied or rewritten; 0 = it has partitions in the place of rows.
    file: u32,
    pub(super) attached_by: u32,
}

/// A value of an enum in a column.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Label {
    pub(super) column: i16,
    id: u32,
    pub(super) text: String,
    pub(super) written_by: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Identity {
    pub(super) is_full: bool,
    /// Columns of the index that is the replica identity, or else of the primary key.
    pub(super) key: Vec<i16>,
    /// The primary key. Unlike its index it outlives REINDEX CONCURRENTLY.
    constraint: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Publication {
    id: u32,
    written_by: u32,
    /// That of the table. It is made again for another row filter or column list.
    pub(super) entry: Option<u32>,
    /// That of the table's schema, with the transaction that has put the table there.
    #[serde(default)]
    pub(super) schema_entry: String,
}

/// What new columns and partitions came with.
#[derive(Debug)]
pub(super) struct Additions {
    /// Columns that gave a value to the rows that were there.
    pub(super) with_default: Vec<String>,
    /// Partitions that may have had rows when they were attached.
    pub(super) filled: Vec<u32>,
}

impl Drift {
    /// One after which unread changes must not be applied.
    pub fn without_log(cause: impl Into<String>) -> Self {
        Self { cause: cause.into(), kind: DriftKind::Unreadable }
    }

    pub(super) fn changed(cause: String) -> Self {
        Self { cause, kind: DriftKind::Changed }
    }
}

impl Usage<'_> {
    /// Whether a new column may reach the step's table.
    fn may_take(&self, column: &str) -> bool {
        self.query.is_none_or(|query| query.contains('*') || query.to_lowercase().contains(&column.to_lowercase()))
    }
}

impl Fingerprint {
    /// With the names that columns have had `before`.
    #[must_use]
    pub fn after(mut self, before: Option<&Self>) -> Self {
        if let Some(before) = before {
            self.retired = &(&before.retired | &before.catalog.names()) - &self.catalog.names();
        }
        self
    }

    /// Columns that identify a row; empty when there is no key.
    pub fn key(&self) -> Vec<String> {
        let columns = self.catalog.identity.key.iter().filter_map(|number| self.catalog.column(*number));
        columns.map(|column| column.name.clone()).collect()
    }

    pub fn is_partitioned(&self) -> bool {
        self.catalog.is_partitioned
    }

    /// Whether each update in the log comes with the row that it replaces.
    pub fn has_old_rows(&self) -> bool {
        self.catalog.identity.is_full
    }

    /// The worst of what has happened between this and `now`.
    pub(super) fn drift(&self, now: &Catalog, additions: &Additions, usage: Usage<'_>) -> Option<Drift> {
        let before = &self.catalog;
        if before.table != now.table {
            return Some(Drift::without_log("the table was made again, or another one has got its name"));
        }
        if before.publication != now.publication {
            return Some(Drift::without_log("the publication was altered, and may have left changes out"));
        }
        if usage.are_applied && before.identity != now.identity {
            return Some(Drift::without_log("the primary key or the replica identity was altered"));
        }
        let is_rewritten = before.members.iter().any(|old| now.member(old.id).is_some_and(|new| new.file != old.file));
        let of_column = |column: &Attribute| {
            let what = match before.column(column.number) {
                Some(old) => altered(before, now, old, column).or_else(|| {
                    (is_rewritten && old != column).then(|| "was altered and the table rewritten".to_owned())
                })?,
                None if !usage.may_take(&column.name) => return None,
                None if is_rewritten => "was added and the table rewritten, as for a computed default".to_owned(),
                None => self.added(now, column, additions)?.to_owned(),
            };
            Some(Drift::changed(format!("column '{}' {what}", column.name)))
        };
        now.columns.iter().find_map(of_column).or_else(|| storage(before, now, additions))
    }

    /// Why a new column is not simply NULL until the log gives it a value.
    fn added(&self, now: &Catalog, column: &Attribute, additions: &Additions) -> Option<&'static str> {
        let (before, name) = (&self.catalog, column.name.to_lowercase());
        if column.number <= before.columns_ever {
            Some("has ceased to be generated")
        } else if self.retired.contains(&name) || before.names().contains(&name) {
            Some("has taken the name of one that was dropped or renamed")
        } else if additions.with_default.contains(&column.name) {
            Some("was added with a default")
        } else if now.fields(column.number).into_iter().any(Option::is_some) {
            Some("was added with a composite type, whose fields may have been altered since")
        } else if (before.columns_ever + 1..=now.columns_ever).any(|number| now.column(number).is_none()) {
            Some("was added beside one that is not in the log, and may have its name")
        } else {
            None
        }
    }
}

impl Catalog {
    pub(super) fn member(&self, id: u32) -> Option<&Member> {
        self.members.get(self.members.binary_search_by_key(&id, |member| member.id).ok()?)
    }

    pub(super) fn column(&self, number: i16) -> Option<&Attribute> {
        self.columns.get(self.columns.binary_search_by_key(&number, |column| column.number).ok()?)
    }

    fn names(&self) -> BTreeSet<String> {
        self.columns.iter().map(|column| column.name.to_lowercase()).collect()
    }

    fn fields(&self, column: i16) -> Vec<&Option<String>> {
        self.composites.iter().filter(|(number, _)| *number == column).map(|(_, fields)| fields).collect()
    }
}

/// What has changed the values of a column that was there before.
fn altered(before: &Catalog, now: &Catalog, old: &Attribute, new: &Attribute) -> Option<String> {
    if old.name != new.name {
        return Some(format!("was renamed from '{}'", old.name));
    }
    if old.type_id != new.type_id && ![old, new].iter().all(|column| STRING_TYPES.contains(&column.type_id)) {
        return Some("has got another type".to_owned());
    }
    let mut labels = before.labels.iter().filter(|label| label.column == old.number);
    if let Some(label) = labels.find(|label| now.labels.binary_search(label).is_err()) {
        return Some(format!("has an enum whose label '{}' was renamed", label.text));
    }
    if before.fields(old.number) != now.fields(new.number) {
        return Some("has a composite type whose fields were altered".to_owned());
    }
    // The log would not show that a column which is gone had this one's name for a while.
    let is_dropped_alike = |other: &Attribute| other.type_id == old.type_id && now.column(other.number).is_none();
    let is_any_unseen = (before.columns_ever + 1..=now.columns_ever).any(|number| now.column(number).is_none());
    (old != new && (is_any_unseen || before.columns.iter().any(is_dropped_alike)))
        .then(|| "was altered, and another one was dropped".to_owned())
}

/// Rows that came or went with partitions and files.
fn storage(before: &Catalog, now: &Catalog, additions: &Additions) -> Option<Drift> {
    // The log has TRUNCATE of such a table, and it cannot be made UNLOGGED. What is left keeps its rows, as VACUUM FULL does.
    if !now.is_partitioned && now.publication.as_ref().is_some_and(|publication| publication.entry.is_some()) {
        return None;
    }
    let is_attached = |new: &&Member| {
        additions.filled.contains(&new.id)
            || before.member(new.id).is_some_and(|old| old.attached_by != new.attached_by)
    };
    if let Some(new) = now.members.iter().find(is_attached) {
        return Some(Drift::changed(format!("table '{}' was attached as a partition", new.name)));
    }
    let is_rewritten =
        |new: &&Member| new.file != 0 && new.file != before.member(new.id).map_or(new.id, |old| old.file);
    if let Some(new) = now.members.iter().find(is_rewritten) {
        return Some(Drift {
            cause: format!("table '{}' was truncated or rewritten", new.name),
            kind: DriftKind::Rewritten,
        });
    }
    let gone = before.members.iter().find(|old| now.member(old.id).is_none())?;
    Some(Drift { cause: format!("partition '{}' was dropped or detached", gone.name), kind: DriftKind::Removed })
}

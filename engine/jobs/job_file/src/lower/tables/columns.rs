//! Keys of `[[table]]` that list columns, and which of them may have a column in common. Pure.
//!
//! Never here: which columns there are; the engine plans with real schemas.

use std::collections::BTreeSet;

use lake_job::Code;

use crate::document::{Node, Place};
use crate::lower::Lowering;

/// Columns that a table is clustered by at most: with more of them, files hardly get narrower in any.
const MOST_CLUSTERED: usize = 4;

/// All lists of columns of a table.
pub(super) struct Lists<'a> {
    pub(super) partition_by: Columns<'a>,
    pub(super) cluster_by: Columns<'a>,
    pub(super) omit: Columns<'a>,
    pub(super) keys: Columns<'a>,
    pub(super) sequence_by: Columns<'a>,
    pub(super) track: Columns<'a>,
    pub(super) sensitive: Columns<'a>,
}

impl<'a> Lists<'a> {
    /// What is wrong with them is in the report.
    pub(super) fn of(node: &'a Node, lowering: &mut Lowering<'_>) -> Self {
        let mut list = |key| Columns::of(key, node, lowering);
        let (partition_by, cluster_by, omit) = (list("partition_by"), list("cluster_by"), list("omit"));
        let (keys, sequence_by, track) = (list("keys"), list("sequence_by"), list("track"));
        let sensitive = list("sensitive");
        // They are folders.
        for (column, place) in partition_by.list.iter().filter(|(column, _)| column.contains('/')) {
            let message = format!("expected a column name without '/', found {column:?}");
            lowering.error(place, Code::InvalidName, "table.partition_by", message);
        }
        // The table keeps them in one text.
        for (column, place) in sensitive.list.iter().filter(|(column, _)| column.contains(',')) {
            let message = format!("expected a column name without ',', found {column:?}");
            lowering.error(place, Code::InvalidName, "table.sensitive", message);
        }
        cluster_by.apart_from(&partition_by, "which has one value in each file", lowering);
        if let Some((_, place)) = cluster_by.list.get(MOST_CLUSTERED) {
            let message = format!("expected {MOST_CLUSTERED} columns at most, found {}", cluster_by.list.len());
            lowering.error(place, Code::InvalidValue, "table.cluster_by", message);
        }
        for needed in [&keys, &sequence_by, &partition_by, &cluster_by, &track] {
            omit.apart_from(needed, "whose columns the table must have", lowering);
        }
        for untracked in [&keys, &sequence_by] {
            track.apart_from(untracked, "whose columns make no new version", lowering);
        }
        Self { partition_by, cluster_by, omit, keys, sequence_by, track, sensitive }
    }
}

/// The columns that a key lists, each with its place. Names compare without case.
pub(super) struct Columns<'a> {
    pub(super) key: &'static str,
    pub(super) list: Vec<(&'a str, &'a Place)>,
    folded: BTreeSet<String>,
}

impl<'a> Columns<'a> {
    /// What `key` lists, or the one column that it names; none where the table has no such key.
    fn of(key: &'static str, node: &'a Node, lowering: &mut Lowering<'_>) -> Self {
        let items = match node.get(key) {
            Some(value) if value.text().is_some() => std::slice::from_ref(value),
            Some(value) => value.items(),
            None => &[],
        };
        let named = items.iter().filter_map(|item| Some((item.text()?.text.as_str(), &item.place)));
        let list: Vec<(&str, &Place)> = named.collect();
        let path = format!("table.{key}");
        let mut folded = BTreeSet::new();
        for (column, place) in &list {
            if column.trim().is_empty() || column.chars().any(char::is_control) {
                let message = format!("expected a column name, found {column:?}");
                lowering.error(place, Code::InvalidName, &path, message);
            }
            if !folded.insert(column.to_lowercase()) {
                let message = format!("column '{column}' is listed twice");
                lowering.error(place, Code::DuplicateName, &path, message);
            }
        }
        Self { key, list, folded }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.list.iter().map(|(column, _)| (*column).to_owned()).collect()
    }

    /// Reports those that `other` lists too; `why` says what forbids it for the columns of `other`.
    fn apart_from(&self, other: &Columns<'_>, why: &str, lowering: &mut Lowering<'_>) {
        for (column, place) in self.list.iter().filter(|(column, _)| other.folded.contains(&column.to_lowercase())) {
            let message = format!("column '{column}' is in '{}' too, {why}: leave it out of '{}'", other.key, self.key);
            lowering.error(place, Code::KeyCombination, &format!("table.{}", self.key), message);
        }
    }
}

//! Files that a busy table has replaced soon after they were written, and whose tombstones checkpoints leave out. Pure.
//!
//! A table that is written all the time removes millions of them within its retention, and every checkpoint would name them
//! all. Their age protects them from a vacuum nearly as long as a tombstone would. Ours reads the commits, too.

use std::collections::BTreeMap;
use std::time::Duration;

use arrow::array::{Array, AsArray, BooleanArray, RecordBatch};
use arrow::compute::{cast, filter_record_batch};
use arrow::datatypes::DataType;
use arrow::error::ArrowError;

use super::files::LiveFile;
use super::stats::sketches;

/// Of the action that removes such a file.
const TAG: &str = "lake.shortLived";
/// Tables with fewer commits keep all tombstones.
const BUSY_VERSION: i64 = 1_000;
/// A short life is this part of the retention. So much earlier the vacuum of another program may remove the file.
const PARTS: u32 = 100;

type Tags = BTreeMap<String, Option<String>>;

/// The tags of the action that removes `file` from the table at `version`.
pub(crate) fn tags(file: &LiveFile, version: i64, retention: Option<Duration>, now_ms: i64) -> Option<Tags> {
    let mut tags = file.tags.clone();
    sketches::forget(&mut tags);
    // Another program may have brought the file back with the tags of its removal.
    if let Some(tags) = &mut tags {
        tags.remove(TAG);
    }
    let life = u64::try_from(now_ms.saturating_sub(file.modified_ms)).ok().map(Duration::from_millis);
    if version >= BUSY_VERSION && life.zip(retention).is_some_and(|(life, retention)| life <= retention / PARTS) {
        tags.get_or_insert_default().insert(TAG.to_owned(), Some("true".to_owned()));
    }
    tags
}

/// The actions of a checkpoint without the tombstones of such files.
pub(crate) fn left_out_of(actions: &RecordBatch) -> Result<RecordBatch, ArrowError> {
    let Some(removes) = actions.column_by_name("remove").and_then(|removes| removes.as_struct_opt()) else {
        return Ok(actions.clone());
    };
    let Some(tags) = removes.column_by_name("tags").and_then(|tags| tags.as_map_opt()) else {
        return Ok(actions.clone());
    };
    let names = cast(tags.keys(), &DataType::Utf8)?;
    let is_tag: Vec<bool> = names.as_string::<i32>().iter().map(|name| name == Some(TAG)).collect();
    let mut begin = usize::try_from(tags.offsets().first().copied().unwrap_or(0)).unwrap_or(0);
    let mut kept = Vec::with_capacity(actions.num_rows());
    for (row, length) in tags.offsets().lengths().enumerate() {
        let has_tag = is_tag.get(begin..begin + length).is_some_and(|names| names.contains(&true));
        kept.push(!(has_tag && removes.is_valid(row) && tags.is_valid(row)));
        begin += length;
    }
    filter_record_batch(actions, &BooleanArray::from(kept))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_short_life_in_a_busy_table_is_tagged() {
        let file = LiveFile {
            path: "a.parquet".to_owned(),
            size: 1,
            modified_ms: 5_000,
            partition_values: BTreeMap::new(),
            stats: None,
            deletion_vector: None,
            tags: Some([(TAG.to_owned(), None)].into()),
            base_row_id: None,
            row_version: None,
        };
        let kept = Some(Duration::from_secs(100));
        for (version, retention, now_ms, expected) in [
            (1_000, kept, 6_000, true),
            (999, kept, 6_000, false),
            (1_000, kept, 6_001, false),
            (1_000, kept, 4_000, false),
            (1_000, None, 6_000, false),
        ] {
            let found = tags(&file, version, retention, now_ms).unwrap();
            assert_eq!(found.contains_key(TAG), expected, "{version} {retention:?} {now_ms}");
        }
    }
}

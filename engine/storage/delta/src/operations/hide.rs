//! Rows that are taken out of data files which stay: the files get new deletion vectors. Edge.
//!
//! The vectors of one commit are in one file, which means nothing before the commit names it.

use std::collections::BTreeMap;

use arrow::array::{AsArray, RecordBatch};
use arrow::datatypes::{Int32Type, Int64Type};
use deltalake_core::kernel::{DeletionVectorDescriptor, StorageType};
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, Result};
use object_store::ObjectStoreExt;
use object_store::path::Path;
use roaring::RoaringTreemap;
use serde_json::value::{RawValue, to_raw_value};
use uuid::Uuid;

use crate::log::files::LiveFile;
use crate::log::{deletion_vectors, stats};
use crate::snapshot::table::Snapshot;

/// A file is read faster after it was written again when one of so many of its rows is deleted.
const ONE_IN: u64 = 10;
/// Version of files with deletion vectors, their first byte.
const VERSION: u8 = 1;
/// Old vectors that are loaded at once.
const LOADED_AT_ONCE: usize = 16;

/// Whether so many more rows of a file are better hidden by its deletion vector than left out of a new file.
pub fn is_better(file: &LiveFile, more: u64) -> bool {
    let hidden = file.deleted_rows().saturating_add(more);
    stats::rows(file.stats.as_deref()).is_some_and(|rows| hidden.saturating_mul(ONE_IN) < rows)
}

/// The files of `table` without some of their rows. `rows` has the number of a file and that of its row, as
/// [`crate::DeltaTableProvider::numbered`] gives them.
///
/// # Errors
/// `internal` for rows that are hidden already or that their file does not have, and for a damaged vector; the store's class.
pub async fn hide(table: &Snapshot, files: &BTreeMap<usize, LiveFile>, rows: &[RecordBatch]) -> Result<Vec<LiveFile>> {
    let by_file = by_file(rows)?;
    if by_file.is_empty() {
        return Ok(Vec::new());
    }
    let unite = |(number, rows): (usize, RoaringTreemap)| async move {
        let file = files.get(&number).ok_or_else(|| wrong("of a file that is not among those that change"))?;
        Ok::<_, EngineError>((file.clone(), united(table, file, rows).await?))
    };
    let hidden: Vec<(LiveFile, RoaringTreemap)> =
        stream::iter(by_file).map(unite).buffered(LOADED_AT_ONCE).try_collect().await?;
    let mut vectors = Vectors { id: Uuid::new_v4(), bytes: vec![VERSION] };
    let mut files = Vec::with_capacity(hidden.len());
    for (file, rows) in hidden {
        let stats = file.stats.as_deref().map(loosened).transpose()?;
        let deletion_vector = Some(vectors.push(&rows)?);
        files.push(LiveFile { stats, deletion_vector, ..file });
    }
    let (path, bytes) = (vectors.path(), vectors.bytes);
    table.stores().rooted(table.location())?.put(&path, bytes.into()).await?;
    Ok(files)
}

/// Numbers of rows by the numbers of their files.
fn by_file(rows: &[RecordBatch]) -> Result<BTreeMap<usize, RoaringTreemap>> {
    let mut files: BTreeMap<usize, RoaringTreemap> = BTreeMap::new();
    for batch in rows {
        let [numbers, rows] = batch.columns() else { return Err(wrong("with other columns")) };
        let numbers = numbers.as_primitive_opt::<Int32Type>().ok_or_else(|| wrong("with other types"))?;
        let rows = rows.as_primitive_opt::<Int64Type>().ok_or_else(|| wrong("with other types"))?;
        for (number, row) in numbers.iter().zip(rows) {
            let number = number.and_then(|number| usize::try_from(number).ok());
            let row = row.and_then(|row| u64::try_from(row).ok());
            let (number, row) = number.zip(row).ok_or_else(|| wrong("without a number"))?;
            files.entry(number).or_default().insert(row);
        }
    }
    Ok(files)
}

/// The rows with those that are hidden already.
async fn united(table: &Snapshot, file: &LiveFile, mut rows: RoaringTreemap) -> Result<RoaringTreemap> {
    let before = match &file.deletion_vector {
        Some(vector) => deletion_vectors::load(table.stores(), table.location(), vector).await?,
        None => RoaringTreemap::new(),
    };
    let expected = before.len() + rows.len();
    rows |= before;
    let count = stats::rows(file.stats.as_deref());
    // To hide a row twice, or one that is not there, means that another one stays that should go.
    if rows.len() != expected || rows.max().zip(count).is_some_and(|(last, count)| last >= count) {
        return Err(wrong(&format!("that data file '{}' does not have", file.path)));
    }
    Ok(rows)
}

/// The statistics of a file that has lost rows: its bounds still hold, but may be those of rows that are gone. Values stay as
/// they are written, because numbers of 17 digits do not survive being read and written.
fn loosened(text: &str) -> Result<String> {
    let damaged = |error: serde_json::Error| EngineError::internal(format!("statistics of a data file: {error}"));
    let mut statistics: BTreeMap<String, Box<RawValue>> = serde_json::from_str(text).map_err(damaged)?;
    statistics.insert("tightBounds".to_owned(), to_raw_value(&false).map_err(damaged)?);
    serde_json::to_string(&statistics).map_err(damaged)
}

fn wrong(what: &str) -> EngineError {
    EngineError::internal(format!("a deletion vector was to get rows {what}"))
}

/// A file with deletion vectors, in the making.
struct Vectors {
    id: Uuid,
    bytes: Vec<u8>,
}

impl Vectors {
    /// Below the table's root.
    fn path(&self) -> Path {
        Path::from(format!("deletion_vector_{}.bin", self.id))
    }

    /// Adds a vector, and says where it is.
    fn push(&mut self, rows: &RoaringTreemap) -> Result<DeletionVectorDescriptor> {
        let too_large = || EngineError::internal("the deletion vectors of a commit are larger than 2 GiB");
        let body = deletion_vectors::encode(rows)?;
        let (offset, size_in_bytes) = (i32::try_from(self.bytes.len()).ok(), i32::try_from(body.len()).ok());
        let (offset, size_in_bytes) = offset.zip(size_in_bytes).ok_or_else(too_large)?;
        self.bytes.extend_from_slice(&size_in_bytes.to_be_bytes());
        self.bytes.extend_from_slice(&body);
        self.bytes.extend_from_slice(&crc32fast::hash(&body).to_be_bytes());
        Ok(DeletionVectorDescriptor {
            storage_type: StorageType::UuidRelativePath,
            path_or_inline_dv: z85::encode(self.id.as_bytes()),
            offset: Some(offset),
            size_in_bytes,
            cardinality: i64::try_from(rows.len()).map_err(|_| too_large())?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(rows: u64, deleted: i64) -> LiveFile {
        let vector = DeletionVectorDescriptor {
            storage_type: StorageType::Inline,
            path_or_inline_dv: String::new(),
            offset: None,
            size_in_bytes: 0,
            cardinality: deleted,
        };
        LiveFile {
            path: "f.parquet".to_owned(),
            size: 1,
            modified_ms: 0,
            partition_values: BTreeMap::new(),
            stats: Some(format!("{{\"numRecords\":{rows}}}")),
            deletion_vector: (deleted > 0).then_some(vector),
            tags: None,
            base_row_id: None,
            row_version: None,
        }
    }

    #[test]
    fn a_file_is_written_again_when_a_tenth_of_its_rows_is_gone() {
        for (rows, deleted, more, expected) in
            [(1000, 0, 99, true), (1000, 0, 100, false), (1000, 90, 9, true), (1000, 90, 10, false), (5, 0, 1, false)]
        {
            assert_eq!(is_better(&file(rows, deleted), more), expected, "{deleted} and {more} of {rows}");
        }
        // Readers need the number of rows beside a vector.
        assert!(!is_better(&LiveFile { stats: None, ..file(1000, 0) }, 1));
    }

    #[test]
    fn statistics_keep_their_values_and_say_that_bounds_are_loose() {
        let text = r#"{"numRecords":3,"minValues":{"f":0.30000000000000004},"tightBounds":true}"#;
        let expected = r#"{"minValues":{"f":0.30000000000000004},"numRecords":3,"tightBounds":false}"#;
        assert_eq!(loosened(text).unwrap(), expected);
    }
}

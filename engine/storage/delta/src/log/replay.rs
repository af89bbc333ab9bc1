//! Live data files as the kernel's replay of the log gives them: rows of a batch, with paths as they are spelled there,
//! which delta-rs' own view of them does not tell. Also what the log says of removed files and of transactions. Pure.

use std::collections::BTreeMap;

use arrow::array::{Array, ArrayRef, AsArray, MapArray, RecordBatch, StringArray, StructArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Int32Type, Int64Type};
use deltalake_core::kernel::DeletionVectorDescriptor;
use lake_engine_base::{EngineError, Result};

use super::files::LiveFile;

/// The files of one batch of the replay.
///
/// # Errors
/// `internal` when a column is missing or a file has a negative size.
pub(crate) fn live_files(batch: &RecordBatch) -> Result<Vec<LiveFile>> {
    let column = |name: &str| batch.column_by_name(name).ok_or_else(|| missing(name));
    let paths = texts(column("path")?)?;
    let sizes = numbers(column("size")?)?;
    let times = numbers(column("modificationTime")?)?;
    let statistics = texts(column("stats")?)?;
    let constants = fields(column("fileConstantValues")?, "fileConstantValues")?;
    let (partitions, tags) = (Texts::new(constants, "partitionValues")?, Texts::new(constants, "tags")?);
    let constant = |name: &str| constants.column_by_name(name).ok_or_else(|| missing(name)).and_then(numbers);
    let (row_ids, versions) = (constant("baseRowId")?, constant("defaultRowCommitVersion")?);
    let vectors = batch.column_by_name("deletionVector").map(Vectors::new).transpose()?;
    let file = |row: usize| {
        let path = text(&paths, row).ok_or_else(|| missing("path"))?;
        let size = u64::try_from(sizes.as_primitive::<Int64Type>().value(row))
            .map_err(|_| EngineError::internal(format!("data file '{path}' has a negative size")))?;
        Ok(LiveFile {
            path,
            size,
            modified_ms: times.as_primitive::<Int64Type>().value(row),
            partition_values: partitions.of(row).unwrap_or_default(),
            stats: text(&statistics, row),
            deletion_vector: vectors.as_ref().map(|vectors| vectors.of(row)).transpose()?.flatten(),
            tags: tags.of(row),
            base_row_id: number(&row_ids, row),
            row_version: number(&versions, row),
        })
    };
    (0..batch.num_rows()).map(file).collect()
}

/// A file that a commit has removed.
#[derive(Debug, Clone, PartialEq)]
pub struct Removed {
    /// As in [`LiveFile::path`].
    pub path: String,
    /// The rows that were deleted from it before.
    pub deletion_vector: Option<DeletionVectorDescriptor>,
    /// When, in milliseconds since the epoch.
    pub removed_at_ms: Option<i64>,
}

/// The `remove` actions of a batch of the log.
///
/// # Errors
/// `internal` when a column is missing.
pub(crate) fn removed(batch: &RecordBatch) -> Result<Vec<Removed>> {
    let Some(column) = batch.column_by_name("remove") else { return Ok(Vec::new()) };
    let removed = fields(column, "remove")?;
    let field = |name: &str| removed.column_by_name(name).ok_or_else(|| missing(name));
    let (paths, times) = (texts(field("path")?)?, numbers(field("deletionTimestamp")?)?);
    let vectors = removed.column_by_name("deletionVector").map(Vectors::new).transpose()?;
    let mut found = Vec::new();
    for row in (0..batch.num_rows()).filter(|row| removed.is_valid(*row)) {
        let Some(path) = text(&paths, row) else { continue };
        let deletion_vector = vectors.as_ref().map(|vectors| vectors.of(row)).transpose()?.flatten();
        found.push(Removed { path, deletion_vector, removed_at_ms: number(&times, row) });
    }
    Ok(found)
}

/// The `txn` actions of a batch of the log: ids of applications, and numbers.
///
/// # Errors
/// `internal` when a column is missing.
pub(crate) fn transactions(batch: &RecordBatch) -> Result<Vec<(String, i64)>> {
    let Some(column) = batch.column_by_name("txn") else { return Ok(Vec::new()) };
    let transactions = fields(column, "txn")?;
    let field = |name: &str| transactions.column_by_name(name).ok_or_else(|| missing(name));
    let (ids, numbers) = (texts(field("appId")?)?, numbers(field("version")?)?);
    let rows = (0..batch.num_rows()).filter(|row| transactions.is_valid(*row));
    Ok(rows.filter_map(|row| Some((text(&ids, row)?, number(&numbers, row)?))).collect())
}

fn missing(name: &str) -> EngineError {
    EngineError::internal(format!("the replay of a table's log gives no '{name}'"))
}

fn texts(column: &ArrayRef) -> Result<StringArray> {
    Ok(cast(column, &DataType::Utf8)?.as_string::<i32>().clone())
}

fn text(column: &StringArray, row: usize) -> Option<String> {
    column.is_valid(row).then(|| column.value(row).to_owned())
}

fn numbers(column: &ArrayRef) -> Result<ArrayRef> {
    Ok(cast(column, &DataType::Int64)?)
}

fn number(column: &ArrayRef, row: usize) -> Option<i64> {
    column.is_valid(row).then(|| column.as_primitive::<Int64Type>().value(row))
}

fn fields<'a>(column: &'a ArrayRef, name: &str) -> Result<&'a StructArray> {
    column.as_struct_opt().ok_or_else(|| missing(name))
}

/// Texts by their names, file by file.
struct Texts<'a> {
    of_row: &'a MapArray,
    names: StringArray,
    values: StringArray,
}

impl<'a> Texts<'a> {
    fn new(constants: &'a StructArray, name: &str) -> Result<Self> {
        let column = constants.column_by_name(name).ok_or_else(|| missing(name))?;
        let of_row = column.as_map_opt().ok_or_else(|| missing(name))?;
        Ok(Self { of_row, names: texts(of_row.keys())?, values: texts(of_row.values())? })
    }

    fn of(&self, row: usize) -> Option<BTreeMap<String, Option<String>>> {
        if !self.of_row.is_valid(row) {
            return None;
        }
        let offsets = self.of_row.value_offsets();
        let at = |row: usize| offsets.get(row).and_then(|offset| usize::try_from(*offset).ok()).unwrap_or(0);
        let entries = at(row)..at(row + 1);
        Some(entries.filter_map(|entry| Some((text(&self.names, entry)?, text(&self.values, entry)))).collect())
    }
}

/// Deletion vectors, file by file.
struct Vectors<'a> {
    of_row: &'a StructArray,
    kinds: StringArray,
    paths: StringArray,
    offsets: ArrayRef,
    sizes: ArrayRef,
    rows: ArrayRef,
}

impl<'a> Vectors<'a> {
    fn new(column: &'a ArrayRef) -> Result<Self> {
        let of_row = fields(column, "deletionVector")?;
        let field = |name: &str| of_row.column_by_name(name).ok_or_else(|| missing(name));
        Ok(Self {
            of_row,
            kinds: texts(field("storageType")?)?,
            paths: texts(field("pathOrInlineDv")?)?,
            offsets: cast(field("offset")?, &DataType::Int32)?,
            sizes: cast(field("sizeInBytes")?, &DataType::Int32)?,
            rows: numbers(field("cardinality")?)?,
        })
    }

    fn of(&self, row: usize) -> Result<Option<DeletionVectorDescriptor>> {
        let kind = text(&self.kinds, row).filter(|_| self.of_row.is_valid(row));
        let Some((kind, path)) = kind.zip(text(&self.paths, row)) else { return Ok(None) };
        let storage_type = kind
            .parse()
            .map_err(|_| EngineError::internal(format!("a deletion vector has the unknown storage type '{kind}'")))?;
        Ok(Some(DeletionVectorDescriptor {
            storage_type,
            path_or_inline_dv: path,
            offset: self.offsets.is_valid(row).then(|| self.offsets.as_primitive::<Int32Type>().value(row)),
            size_in_bytes: self.sizes.as_primitive::<Int32Type>().value(row),
            cardinality: self.rows.as_primitive::<Int64Type>().value(row),
        }))
    }
}

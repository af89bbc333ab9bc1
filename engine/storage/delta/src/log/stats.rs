//! What a predicate can find in which file, and how much a table holds: from partition values and the statistics of
//! the log. Pure.
//!
//! Statistics are bounds, not truths: text may be cut, instants are cut to milliseconds, and a file with a deletion
//! vector still has the statistics of all its rows. Everything here errs towards reading a file.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, BooleanArray, RecordBatch, RecordBatchOptions, UInt64Array};
use arrow::datatypes::{DataType, Field, Schema, TimeUnit, TimestampMicrosecondType};
use datafusion::common::pruning::PruningStatistics;
use datafusion::common::stats::Precision;
use datafusion::common::{Column, ColumnStatistics, ScalarValue, Statistics};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::utils::{collect_columns, reassign_expr_columns};
use datafusion::physical_optimizer::pruning::{PruningPredicate, PruningPredicateBuilder};
use deltalake_core::kernel::Add;
use lake_engine_base::Result;
use lake_engine_optimizer::workarounds::lossy_casts;
use serde::Deserialize;
use serde_json::Value;

pub(crate) use self::known::KnownStatistics;
use self::parsed::parsed;
use super::files::{LiveFile, partition_value};
use crate::schema::columns::{Columns, TableColumn};

mod known;
mod parsed;
pub(crate) mod sketches;
pub(crate) mod whole;

/// Decimal digits that a JSON number keeps exactly.
pub(crate) const EXACT_DIGITS: u8 = 15;
/// What a string is taken to occupy at least, however well it is compressed.
const MIN_STRING_BYTES: u64 = 24;
/// What each column adds to the footer of a file, at most.
const FOOTER_BYTES: u64 = 1 << 10;
/// Files whose statistics are in memory as values at once: they take several times the memory of their text.
const PARSED_AT_ONCE: usize = 10_000;

#[derive(Clone, Copy)]
enum Bound {
    Min,
    Max,
}

/// The statistics of files, parsed.
pub(crate) struct FileStatistics<'a> {
    columns: &'a Columns,
    files: Vec<(&'a LiveFile, Option<Value>)>,
}

impl<'a> FileStatistics<'a> {
    /// What the log knows of the columns with these names.
    pub(crate) fn new<'n>(
        columns: &'a Columns,
        names: impl IntoIterator<Item = &'n str>,
        files: impl IntoIterator<Item = &'a LiveFile>,
    ) -> Self {
        let mut wanted: Vec<&str> = Vec::new();
        for name in names {
            wanted.extend(columns.find(name).map(|column| column.physical.as_str()));
        }
        let parse = |file: &'a LiveFile| (file, file.stats.as_deref().and_then(|text| parsed(text, &wanted)));
        Self { columns, files: files.into_iter().map(parse).collect() }
    }

    fn column(&self, name: &str) -> Option<(&'a TableColumn, &'a Field)> {
        let index = self.columns.list.iter().position(|column| column.name == name)?;
        Some((self.columns.list.get(index)?, self.columns.scan.fields().get(index)?))
    }

    fn array(
        &self,
        kind: &DataType,
        value: impl Fn(&LiveFile, Option<&Value>) -> Option<ScalarValue>,
    ) -> Option<ArrayRef> {
        let null = ScalarValue::try_from(kind).ok()?;
        let values = self.files.iter().map(|(file, stats)| value(file, stats.as_ref()).unwrap_or_else(|| null.clone()));
        ScalarValue::iter_to_array(values).ok()
    }

    fn bounds(&self, name: &str, bound: Bound) -> Option<ArrayRef> {
        let (column, field) = self.column(name)?;
        let kind = field.data_type();
        if self.files.is_empty() || kind.is_nested() {
            return None;
        }
        self.array(kind, |file, stats| {
            if column.is_partition {
                return typed_partition_value(file, column, kind);
            }
            bound_of(stats?, &column.physical, kind, bound)
        })
    }
}

fn typed_partition_value(file: &LiveFile, column: &TableColumn, kind: &DataType) -> Option<ScalarValue> {
    let text = file.partition_values.get(&column.physical)?;
    partition_value(text.as_deref(), kind).ok()
}

impl PruningStatistics for FileStatistics<'_> {
    fn min_values(&self, column: &Column) -> Option<ArrayRef> {
        self.bounds(&column.name, Bound::Min)
    }

    fn max_values(&self, column: &Column) -> Option<ArrayRef> {
        self.bounds(&column.name, Bound::Max)
    }

    fn num_containers(&self) -> usize {
        self.files.len()
    }

    fn null_counts(&self, column: &Column) -> Option<ArrayRef> {
        let (column, field) = self.column(&column.name)?;
        let counts = self.files.iter().map(|(file, stats)| {
            let rows = stats.as_ref().and_then(num_records);
            if column.is_partition {
                let value = typed_partition_value(file, column, field.data_type())?;
                return if value.is_null() { rows } else { Some(0) };
            }
            null_count(stats.as_ref()?, &column.physical)
        });
        Some(Arc::new(counts.collect::<UInt64Array>()))
    }

    fn row_counts(&self) -> Option<ArrayRef> {
        Some(Arc::new(self.files.iter().map(|(_, stats)| num_records(stats.as_ref()?)).collect::<UInt64Array>()))
    }

    fn contained(&self, _: &Column, _: &HashSet<ScalarValue>) -> Option<BooleanArray> {
        None
    }
}

fn num_records(stats: &Value) -> Option<u64> {
    stats.get("numRecords")?.as_u64()
}

/// NULLs among all rows of the file. With loose bounds only "none" and "all" can be trusted.
fn null_count(stats: &Value, physical: &str) -> Option<u64> {
    let count = stats.get("nullCount")?.get(physical)?.as_u64()?;
    let tight = stats.get("tightBounds").and_then(Value::as_bool).unwrap_or(true);
    let trusted = tight || count == 0 || num_records(stats) == Some(count);
    trusted.then_some(count)
}

fn bound_of(stats: &Value, physical: &str, kind: &DataType, bound: Bound) -> Option<ScalarValue> {
    let side = match bound {
        Bound::Min => "minValues",
        Bound::Max => "maxValues",
    };
    let value = stats.get(side)?.get(physical)?;
    match (kind, value) {
        (DataType::Utf8View, Value::String(text)) => Some(ScalarValue::Utf8View(Some(text.clone()))),
        (DataType::Boolean, Value::Bool(value)) => Some(ScalarValue::Boolean(Some(*value))),
        (DataType::Int8 | DataType::Int16 | DataType::Int32 | DataType::Int64, Value::Number(number)) => {
            ScalarValue::Int64(Some(number.as_i64()?)).cast_to(kind).ok().filter(|value| !value.is_null())
        }
        // NaN counts as the largest number, and Parquet writers leave it out of their statistics.
        (DataType::Float32 | DataType::Float64, Value::Number(number)) if matches!(bound, Bound::Min) => {
            // Numbers of 17 digits are read a little wrong. A file that is older than the column's wider type may have the few
            // digits there that a number of 32 bits needs.
            let value = number.as_f64()?;
            let least = value - value.abs() * f64::from(f32::EPSILON);
            ScalarValue::Float64(Some(least.next_down())).cast_to(kind).ok()
        }
        (DataType::Decimal128(precision, _), Value::Number(number)) if *precision <= EXACT_DIGITS => {
            ScalarValue::try_from_string(number.to_string(), kind).ok()
        }
        (DataType::Date32, Value::String(text)) => {
            ScalarValue::try_from_string(text.get(..10).unwrap_or(text).to_owned(), kind).ok()
        }
        (DataType::Timestamp(TimeUnit::Microsecond, _), Value::String(text)) => {
            let value = ScalarValue::try_from_string(text.clone(), kind).ok()?;
            let value = widened(value, bound);
            let has_offset = matches!(text.as_bytes(), [.., b'+' | b'-', _, _, b':', _, _]);
            Some(if has_offset { with_seconds_of_offset(value, bound) } else { value })
        }
        _ => None,
    }
}

/// Writers cut instants to milliseconds, so a maximum without finer digits may stand for any later microsecond.
fn widened(value: ScalarValue, bound: Bound) -> ScalarValue {
    match (value, bound) {
        (ScalarValue::TimestampMicrosecond(Some(micros), zone), Bound::Max) if micros % 1000 == 0 => {
            ScalarValue::TimestampMicrosecond(Some(micros.saturating_add(999)), zone)
        }
        (value, _) => value,
    }
}

/// Spark 3 writes bounds in the zone of its session, and cuts an offset such as +00:53:28 to minutes.
fn with_seconds_of_offset(value: ScalarValue, bound: Bound) -> ScalarValue {
    /// The beginning of 1973: since then all offsets are whole minutes.
    const WHOLE_MINUTES_SINCE: i64 = 94_694_400_000_000;
    let minute: i64 = match bound {
        Bound::Min => -60_000_000,
        Bound::Max => 60_000_000,
    };
    match value {
        ScalarValue::TimestampMicrosecond(Some(micros), Some(zone)) if micros < WHOLE_MINUTES_SINCE => {
            ScalarValue::TimestampMicrosecond(Some(micros.saturating_add(minute)), Some(zone))
        }
        other => other,
    }
}

/// The least and the greatest time in each column that has times, in microseconds, where the log says it of every file.
pub fn times(columns: &Columns, files: &[LiveFile]) -> BTreeMap<String, (i64, i64)> {
    let names = columns.scan.fields().iter().map(|field| field.name().as_str());
    let statistics = FileStatistics::new(columns, names.clone(), files);
    let of_all = |name: &str, bound| -> Option<Vec<i64>> {
        let bounds = statistics.bounds(name, bound)?;
        bounds.as_primitive_opt::<TimestampMicrosecondType>()?.iter().collect()
    };
    let range = |name: &str| {
        let (least, greatest) = (of_all(name, Bound::Min)?, of_all(name, Bound::Max)?);
        Some((least.into_iter().min()?, greatest.into_iter().max()?))
    };
    names.filter_map(|name| Some((name.to_owned(), range(name)?))).collect()
}

/// The earliest and the latest time that each of the new files has in a column, in milliseconds since 1970.
pub fn moments<'a>(files: impl IntoIterator<Item = &'a Add>, physical: &str) -> Vec<i64> {
    let kind = DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into()));
    let mut moments = Vec::new();
    for file in files {
        let Some(stats) = file.stats.as_deref().and_then(|text| parsed(text, &[physical])) else { continue };
        for bound in [Bound::Min, Bound::Max] {
            if let Some(ScalarValue::TimestampMicrosecond(Some(micros), _)) = bound_of(&stats, physical, &kind, bound) {
                moments.push(micros.div_euclid(1000));
            }
        }
    }
    moments
}

/// For each file whether `predicate` (over the scan schema) may hold for one of its rows.
///
/// # Errors
/// `internal` when a partition value in the log does not have its column's type.
pub fn may_match<'a>(
    columns: &Columns,
    predicate: &Arc<dyn PhysicalExpr>,
    files: impl IntoIterator<Item = &'a LiveFile>,
) -> Result<Vec<bool>> {
    let files: Vec<&LiveFile> = files.into_iter().collect();
    if files.is_empty() {
        return Ok(Vec::new());
    }
    if is_over_partitions(columns, predicate) {
        return partitions_that_match(columns, predicate, &files);
    }
    let Some(pruning) = pruning(columns, predicate)? else { return Ok(vec![true; files.len()]) };
    let used = collect_columns(pruning.orig_expr());
    let mut matches = Vec::with_capacity(files.len());
    for some in files.chunks(PARSED_AT_ONCE) {
        let names = used.iter().map(|column| column.name());
        let statistics = FileStatistics::new(columns, names, some.iter().copied());
        // A predicate that pruning cannot evaluate is simply evaluated on the rows.
        matches.extend(pruning.prune(&statistics).unwrap_or_else(|_| vec![true; some.len()]));
    }
    Ok(matches)
}

/// The predicate as it is asked of statistics; `None` when they cannot answer it.
fn pruning(columns: &Columns, predicate: &Arc<dyn PhysicalExpr>) -> Result<Option<PruningPredicate>> {
    let predicate = lossy_casts::keep(predicate, &columns.scan)?;
    let built = PruningPredicateBuilder::new().with_file_schema(columns.scan.clone()).try_build(predicate);
    Ok(built.ok().filter(|pruning| !pruning.always_true()))
}

/// Whether every column of the predicate is a partition column, so that it is constant within a file.
pub(crate) fn is_over_partitions(columns: &Columns, predicate: &Arc<dyn PhysicalExpr>) -> bool {
    let used = collect_columns(predicate);
    let is_partition = |name: &str| columns.find(name).is_some_and(|column| column.is_partition);
    used.iter().all(|column| is_partition(column.name()))
}

/// For each file whether a predicate over partition columns is true for its partition: exact for every row of it.
fn partitions_that_match(
    columns: &Columns,
    predicate: &Arc<dyn PhysicalExpr>,
    files: &[&LiveFile],
) -> Result<Vec<bool>> {
    let mut fields = Vec::new();
    let mut arrays = Vec::new();
    for (column, field) in columns.list.iter().zip(columns.scan.fields()).filter(|(column, _)| column.is_partition) {
        let value = |file: &&LiveFile| {
            let text = file.partition_values.get(&column.physical).and_then(|text| text.as_deref());
            partition_value(text, field.data_type())
        };
        let values = files.iter().map(value).collect::<Result<Vec<_>>>()?;
        arrays.push(ScalarValue::iter_to_array(values)?);
        fields.push(field.as_ref().clone().with_nullable(true));
    }
    let schema = Arc::new(Schema::new(fields));
    let options = RecordBatchOptions::new().with_row_count(Some(files.len()));
    let batch = RecordBatch::try_new_with_options(schema.clone(), arrays, &options)?;
    let predicate = reassign_expr_columns(predicate.clone(), &schema)?;
    let matches = predicate.evaluate(&batch)?.into_array(files.len())?;
    let matches = matches.as_boolean();
    Ok((0..files.len()).map(|row| matches.is_valid(row) && matches.value(row)).collect())
}

/// NULLs of a column file by file, where the log knows.
pub(crate) fn exact_null_counts(statistics: &FileStatistics<'_>, name: &str) -> Vec<Option<u64>> {
    let unknown = || vec![None; statistics.files.len()];
    let Some(counts) = statistics.null_counts(&Column::from_name(name)) else { return unknown() };
    counts.as_primitive_opt::<arrow::datatypes::UInt64Type>().map_or_else(unknown, |counts| counts.iter().collect())
}

/// Rows of a file by its statistics, deleted ones included.
pub(crate) fn rows(stats: Option<&str>) -> Option<u64> {
    /// What is counted: the bounds of many columns are passed over.
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Counted {
        num_records: Option<u64>,
    }
    serde_json::from_str::<Counted>(stats?).ok()?.num_records
}

/// Rows of a file that are left after its deletion vector, when the log knows.
pub fn live_rows(file: &LiveFile) -> Option<u64> {
    Some(rows(file.stats.as_deref())?.saturating_sub(file.deleted_rows()))
}

/// Estimates for join planning over the projected columns; all inexact.
pub fn estimate(columns: &Columns, files: &[&LiveFile], projection: &[usize]) -> Statistics {
    let fields: Vec<&Field> =
        projection.iter().filter_map(|index| columns.scan.fields().get(*index)).map(|field| field.as_ref()).collect();
    let mut rows = Some(0_u64);
    let mut column_statistics: Vec<ColumnStatistics> = Vec::new();
    let (first, others) = files.split_at(files.len().min(PARSED_AT_ONCE));
    // The first part is there when there are no files, too.
    for some in std::iter::once(first).chain(others.chunks(PARSED_AT_ONCE)) {
        let names = fields.iter().map(|field| field.name().as_str());
        let statistics = FileStatistics::new(columns, names, some.iter().copied());
        let live = |(file, stats): &(&LiveFile, Option<Value>)| {
            Some(stats.as_ref().and_then(num_records)?.saturating_sub(file.deleted_rows()))
        };
        let more: Option<u64> = statistics.files.iter().map(live).sum();
        rows = rows.zip(more).map(|(rows, more)| rows + more);
        let found = fields.iter().map(|field| column_estimate(&statistics, field.name()));
        column_statistics = match column_statistics.is_empty() {
            true => found.collect(),
            false => column_statistics.iter().zip(found).map(|(before, found)| of_both(before, &found)).collect(),
        };
    }
    let file_bytes: u64 = files.iter().map(|file| file.size).sum();
    let deleted_rows: u64 = files.iter().map(|file| file.deleted_rows()).sum();
    let string_bytes = string_bytes(columns, file_bytes, files.len() as u64, rows.unwrap_or(0) + deleted_rows);
    let width = |field: &&Field| field.data_type().primitive_width().map_or(string_bytes, |width| width as u64);
    let width: u64 = fields.iter().map(width).sum();
    let bytes = rows.map_or(file_bytes, |rows| rows.saturating_mul(width));
    let count = |value: u64| Precision::Inexact(usize::try_from(value).unwrap_or(usize::MAX));
    Statistics { num_rows: rows.map_or(Precision::Absent, count), total_byte_size: count(bytes), column_statistics }
}

/// The bytes of a string or a nested value. The log has no sizes of columns, so these share what the others leave of the files.
fn string_bytes(columns: &Columns, file_bytes: u64, files: u64, rows: u64) -> u64 {
    let widths = || columns.scan.fields().iter().map(|field| field.data_type().primitive_width());
    let (fixed_bytes, strings) =
        (widths().flatten().sum::<usize>() as u64, widths().filter(Option::is_none).count() as u64);
    let row_bytes = file_bytes.saturating_sub(files * widths().len() as u64 * FOOTER_BYTES) / rows.max(1);
    (row_bytes.saturating_sub(fixed_bytes) / strings.max(1)).max(MIN_STRING_BYTES)
}

/// The estimate for the rows of two lists of files.
fn of_both(one: &ColumnStatistics, other: &ColumnStatistics) -> ColumnStatistics {
    ColumnStatistics {
        min_value: one.min_value.min(&other.min_value),
        max_value: one.max_value.max(&other.max_value),
        null_count: one.null_count.add(&other.null_count),
        ..ColumnStatistics::new_unknown()
    }
}

fn column_estimate(statistics: &FileStatistics<'_>, name: &str) -> ColumnStatistics {
    let mut estimate = ColumnStatistics::new_unknown();
    let extreme = |bound: Bound| {
        let array = statistics.bounds(name, bound).filter(|array| array.null_count() == 0)?;
        let values = (0..array.len()).map(|row| ScalarValue::try_from_array(&array, row).ok());
        values.collect::<Option<Vec<_>>>()?.into_iter().reduce(|best, value| {
            let is_better = match bound {
                Bound::Min => value < best,
                Bound::Max => value > best,
            };
            if is_better { value } else { best }
        })
    };
    estimate.min_value = extreme(Bound::Min).map_or(Precision::Absent, Precision::Inexact);
    estimate.max_value = extreme(Bound::Max).map_or(Precision::Absent, Precision::Inexact);
    let nulls = statistics.null_counts(&Column::from_name(name)).filter(|nulls| nulls.null_count() == 0);
    if let Some(nulls) = nulls {
        let total: u64 = nulls.as_primitive::<arrow::datatypes::UInt64Type>().values().iter().sum();
        estimate.null_count = Precision::Inexact(usize::try_from(total).unwrap_or(usize::MAX));
    }
    estimate
}

#[cfg(test)]
mod tests;

//! Estimates for a whole table, by which joins are ordered: rows, and the bounds, NULLs and different values of each column. Pure.
//!
//! None is exact: of many files a sample is read, and sketches have deleted rows too.

use std::collections::BTreeSet;

use datafusion::common::stats::Precision;
use datafusion::common::{ColumnStatistics, ScalarValue, Statistics};
use lake_kernels::distinct::Sketch;

use super::estimate;
use super::sketches::{self, Stored};
use crate::log::files::LiveFile;
use crate::schema::columns::Columns;

/// Files whose statistics are parsed, and files whose sketches are.
const SAMPLE: usize = 256;
/// A count above this share of the most that can be is within the error of a sketch. It is taken for the most, so that keys are
/// seen to be unique.
const NEARLY_ALL: f64 = 0.7;

/// The estimates for all columns of the rows in `files`.
pub(crate) fn of_files(columns: &Columns, files: &[LiveFile]) -> Statistics {
    let some = sample(files.iter().collect());
    let every: Vec<usize> = (0..columns.list.len()).collect();
    let mut statistics = estimate(columns, &some, &every);
    if some.len() < files.len() {
        let all: f64 = files.iter().map(|file| file.size as f64).sum();
        let read: f64 = some.iter().map(|file| file.size as f64).sum();
        let scaled = |count: Precision<usize>| count.map(|count| rounded(count as f64 * all / read.max(1.0)));
        statistics.num_rows = scaled(statistics.num_rows);
        statistics.total_byte_size = scaled(statistics.total_byte_size);
        for column in &mut statistics.column_statistics {
            column.null_count = scaled(column.null_count);
        }
    }
    let Some(rows) = statistics.num_rows.get_value().map(|rows| *rows as f64) else { return statistics };
    let sketched = sample(files.iter().filter(|file| sketches::text(file).is_some()).collect());
    let stored: Vec<Stored> = sketched.into_iter().filter_map(Stored::of).collect();
    for (column, found) in columns.list.iter().zip(&mut statistics.column_statistics) {
        let count = if column.is_partition {
            Some(partitions(files, &column.physical))
        } else {
            let most = most_values(found, rows);
            let count = sketched_values(&stored, &column.physical, rows);
            count.map(|count| if count >= NEARLY_ALL * most { most } else { count })
        };
        // Estimates are divided by it.
        found.distinct_count = count.map_or(Precision::Absent, |count| Precision::Inexact(rounded(count).max(1)));
    }
    statistics
}

/// Evenly spread, with the first and the last one: these have the bounds of columns that grow with time.
fn sample(files: Vec<&LiveFile>) -> Vec<&LiveFile> {
    if files.len() <= SAMPLE {
        return files;
    }
    (0..SAMPLE).filter_map(|index| files.get(index * (files.len() - 1) / (SAMPLE - 1)).copied()).collect()
}

fn partitions(files: &[LiveFile], column: &str) -> f64 {
    let mut values: BTreeSet<&str> = BTreeSet::new();
    values.extend(files.iter().filter_map(|file| file.partition_values.get(column)?.as_deref()));
    values.len() as f64
}

/// The different values of a column among `rows`. Where sketches have seen fewer rows, the count is taken to go on growing as it
/// did from one half of the sketches to all of them.
fn sketched_values(stored: &[Stored], column: &str, rows: f64) -> Option<f64> {
    let parse = |stored: &Stored| Some((Sketch::parse(stored.columns.get(column)?)?, stored.rows as f64));
    let sketches: Vec<(Sketch, f64)> = stored.iter().filter_map(parse).collect();
    let (count, seen) = united(&sketches)?;
    if seen >= rows {
        return Some(count);
    }
    let growth = match sketches.get(..sketches.len() / 2).and_then(united) {
        Some((fewer, of_half)) if seen >= 1.5 * of_half => (count / fewer).ln() / (seen / of_half).ln(),
        _ => count / seen,
    };
    Some(count * (rows / seen).powf(growth.clamp(0.0, 1.0)))
}

/// Different values, at least one, and rows of all sketches; `None` without rows.
fn united(sketches: &[(Sketch, f64)]) -> Option<(f64, f64)> {
    let (mut all, mut rows) = (Sketch::default(), 0.0_f64);
    for (sketch, seen) in sketches {
        all.merge(sketch);
        rows += *seen;
    }
    (rows > 0.0).then(|| (all.count().max(1.0), rows))
}

/// How many different values there can be, by the rows that have one and by the bounds.
fn most_values(column: &ColumnStatistics, rows: f64) -> f64 {
    let values = rows - column.null_count.get_value().map_or(0.0, |nulls| *nulls as f64);
    let bounds = whole_number(&column.min_value).zip(whole_number(&column.max_value));
    bounds.map_or(values, |(least, greatest)| values.min(greatest.abs_diff(least) as f64 + 1.0))
}

fn whole_number(bound: &Precision<ScalarValue>) -> Option<i64> {
    match bound.get_value()? {
        ScalarValue::Int8(value) => value.map(i64::from),
        ScalarValue::Int16(value) => value.map(i64::from),
        ScalarValue::Int32(value) | ScalarValue::Date32(value) => value.map(i64::from),
        ScalarValue::Int64(value) => *value,
        _ => None,
    }
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "an estimate, and the cast saturates")]
fn rounded(count: f64) -> usize {
    count.round() as usize
}

#[cfg(test)]
mod tests {
    use arrow::array::Int64Array;
    use arrow::datatypes::{DataType, Field, Schema};
    use serde_json::json;

    use super::*;
    use crate::schema::columns::{Mapping, PHYSICAL_NAME};

    /// They were renamed since the files were written.
    fn columns() -> Columns {
        let field = |name: &str, physical: &str| {
            Field::new(name, DataType::Int64, true)
                .with_metadata([(PHYSICAL_NAME.to_owned(), physical.to_owned())].into())
        };
        Columns::new(&Schema::new(vec![field("id", "a"), field("kind", "b")]), &[], Mapping::Name).unwrap()
    }

    /// A hundred rows with ids of their own, and five kinds.
    fn file(number: i64) -> LiveFile {
        let text = |values: Vec<i64>| {
            let mut sketch = Sketch::default();
            assert!(sketch.take(&Int64Array::from(values)));
            sketch.text()
        };
        let columns = json!({"a": text((number * 100..number * 100 + 100).collect()), "b": text((0..5).collect())});
        let tag = json!({"rows": 100, "columns": columns}).to_string();
        LiveFile {
            size: 1_000,
            stats: Some(json!({"numRecords": 100, "nullCount": {"a": 0, "b": 1}}).to_string()),
            tags: Some([(sketches::TAG.to_owned(), Some(tag))].into()),
            ..LiveFile::default()
        }
    }

    #[test]
    fn a_sample_of_many_files_stands_for_all() {
        let found = of_files(&columns(), &(0..1_000).map(file).collect::<Vec<_>>());
        assert_eq!(found.num_rows, Precision::Inexact(100_000));
        let (id, kind) = (&found.column_statistics[0], &found.column_statistics[1]);
        assert!(matches!(id.distinct_count, Precision::Inexact(50_000..=100_000)), "{id:?}");
        assert_eq!((kind.distinct_count, kind.null_count), (Precision::Inexact(5), Precision::Inexact(1_000)));
    }

    #[test]
    fn a_damaged_tag_gives_no_count() {
        for tag in [None, Some("{"), Some(r#"{"rows":100,"columns":{"a":"AB"}}"#)] {
            let tags = Some([(sketches::TAG.to_owned(), tag.map(str::to_owned))].into());
            let found = of_files(&columns(), &[LiveFile { tags, ..file(0) }]);
            assert_eq!(found.column_statistics[0].distinct_count, Precision::Absent, "{tag:?}");
        }
    }

    #[test]
    fn sketches_of_few_files_stay_in_memory() {
        let (mut kept, file) = (sketches::Kept::default(), file(0));
        assert_eq!((0..5_000).filter(|_| kept.file(file.clone()).tags.is_some()).count(), 4_096);
    }
}

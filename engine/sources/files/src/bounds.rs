//! What the footers of Parquet files say about the values of columns, as estimates for the order of joins. Pure.

use arrow::array::{Array, ArrayRef};
use arrow::datatypes::{DataType, Field, Schema};
use datafusion::common::stats::Precision;
use datafusion::common::{ColumnStatistics, ScalarValue};
use parquet::arrow::arrow_reader::statistics::StatisticsConverter;
use parquet::file::metadata::{ParquetMetaData, RowGroupMetaData};

/// Of so many files of a source the estimates are made. A source with more has none.
pub(super) const MOST_FILES: usize = 256;

/// For each column of a file with this schema: the bounds of integers and dates, and how many texts differ.
pub(super) fn of_file(schema: &Schema, metadata: &ParquetMetaData) -> Vec<ColumnStatistics> {
    let column = |field: &Field| of_column(field, schema, metadata).unwrap_or_else(ColumnStatistics::new_unknown);
    schema.fields().iter().map(|field| column(field)).collect()
}

/// The estimates of files together, for those columns of the table that all files have with its type.
pub(super) fn of_table(table: &Schema, files: &[(&Schema, &[ColumnStatistics])]) -> Vec<(Field, ColumnStatistics)> {
    let of_all = |field: &Field| {
        let mut all: Option<ColumnStatistics> = None;
        for (schema, columns) in files {
            let (at, _) =
                schema.column_with_name(field.name()).filter(|(_, own)| own.data_type() == field.data_type())?;
            let one = columns.get(at)?;
            all = Some(all.map_or_else(|| one.clone(), |all| of_both(&all, one)));
        }
        Some((field.clone(), all?))
    };
    table.fields().iter().filter_map(|field| of_all(field)).collect()
}

fn of_both(one: &ColumnStatistics, other: &ColumnStatistics) -> ColumnStatistics {
    ColumnStatistics {
        min_value: one.min_value.min(&other.min_value),
        max_value: one.max_value.max(&other.max_value),
        distinct_count: one.distinct_count.max(&other.distinct_count),
        ..ColumnStatistics::new_unknown()
    }
}

fn of_column(field: &Field, schema: &Schema, metadata: &ParquetMetaData) -> Option<ColumnStatistics> {
    let kind = field.data_type();
    let is_text = matches!(kind, DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View);
    if !is_text && !kind.is_signed_integer() && *kind != DataType::Date32 {
        return None;
    }
    let converter = StatisticsConverter::try_new(field.name(), schema, metadata.file_metadata().schema_descr()).ok()?;
    let (groups, mut found) = (metadata.row_groups(), ColumnStatistics::new_unknown());
    if is_text {
        let at = converter.parquet_column_index()?;
        // Where texts repeat, each row group is taken to have nearly all of them.
        let count = |group: &RowGroupMetaData| {
            let count = usize::try_from(group.columns().get(at)?.statistics()?.distinct_count_opt()?).ok()?;
            (count > 0 && count <= usize::try_from(group.num_rows()).ok()? / 2).then_some(count)
        };
        let counts: Vec<usize> = groups.iter().map(count).collect::<Option<_>>()?;
        found.distinct_count = Precision::Inexact(counts.into_iter().max()?);
        return Some(found);
    }
    let least = values(&converter.row_group_mins(groups).ok()?, kind)?;
    let most = values(&converter.row_group_maxes(groups).ok()?, kind)?;
    let least = least.into_iter().reduce(|one, other| if other < one { other } else { one })?;
    let most = most.into_iter().reduce(|one, other| if other > one { other } else { one })?;
    if least > most {
        return None;
    }
    (found.min_value, found.max_value) = (Precision::Inexact(least), Precision::Inexact(most));
    Some(found)
}

/// None unless each row group has its bound.
fn values(bounds: &ArrayRef, kind: &DataType) -> Option<Vec<ScalarValue>> {
    if bounds.null_count() > 0 || bounds.data_type() != kind {
        return None;
    }
    (0..bounds.len()).map(|group| ScalarValue::try_from_array(bounds, group).ok()).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{Int64Array, RecordBatch};
    use parquet::arrow::ArrowWriter;

    use super::*;

    #[test]
    fn the_bounds_of_a_table_are_those_of_all_its_files() {
        let schema = Schema::new(vec![Field::new("id", DataType::Int64, true)]);
        let file = |ids: Vec<i64>| {
            let rows = RecordBatch::try_new(Arc::new(schema.clone()), vec![Arc::new(Int64Array::from(ids))]).unwrap();
            let mut writer = ArrowWriter::try_new(Vec::<u8>::new(), rows.schema(), None).unwrap();
            writer.write(&rows).unwrap();
            of_file(&schema, &writer.close().unwrap())
        };
        let (one, other) = (file(vec![5, 3]), file(vec![4, 9]));
        let found = of_table(&schema, &[(&schema, one.as_slice()), (&schema, other.as_slice())]);
        let bound = |id: i64| Precision::Inexact(ScalarValue::Int64(Some(id)));
        assert_eq!((&found[0].1.min_value, &found[0].1.max_value), (&bound(3), &bound(9)));
        assert!(of_table(&schema, &[(&schema, one.as_slice()), (&Schema::empty(), &one[..0])]).is_empty());
    }
}

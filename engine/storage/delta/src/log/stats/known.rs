//! What the log says of all files of a table, column by column: parsed once for many queries. Pure, but that it remembers.

use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, OnceLock};

use arrow::array::{Array, ArrayRef, BooleanArray};
use arrow::compute::concat;
use datafusion::common::pruning::PruningStatistics;
use datafusion::common::{Column, ScalarValue, Statistics};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::utils::collect_columns;
use lake_engine_base::Result;
use parking_lot::Mutex;

use super::{FileStatistics, PARSED_AT_ONCE, pruning, whole};
use crate::log::files::LiveFile;
use crate::schema::columns::Columns;

/// The columns that queries over one version of a table have asked for. They take no more memory than the texts of the log, which
/// are there as long.
#[derive(Default)]
pub(crate) struct KnownStatistics(Mutex<BTreeMap<String, Arc<OfColumn>>>, OnceLock<Statistics>);

/// A copy is for other columns or files, so it knows nothing yet.
impl Clone for KnownStatistics {
    fn clone(&self) -> Self {
        Self::default()
    }
}

/// A value for each file; `None` where no file has one.
struct OfColumn {
    least: Option<ArrayRef>,
    greatest: Option<ArrayRef>,
    nulls: Option<ArrayRef>,
    rows: Option<ArrayRef>,
}

impl KnownStatistics {
    /// As [`super::may_match`], for a predicate that is not over partitions alone. `files` are all of the table, each time.
    ///
    /// # Errors
    /// As [`super::may_match`].
    pub(crate) fn may_match(
        &self,
        columns: &Columns,
        predicate: &Arc<dyn PhysicalExpr>,
        files: &[LiveFile],
    ) -> Result<Vec<bool>> {
        let all = vec![true; files.len()];
        let Some(pruning) = pruning(columns, predicate)?.filter(|_| !files.is_empty()) else { return Ok(all) };
        let mut used = BTreeMap::new();
        for column in collect_columns(pruning.orig_expr()) {
            used.insert(column.name().to_owned(), self.column(columns, column.name(), files));
        }
        Ok(pruning.prune(&Used { columns: used, files: files.len() }).unwrap_or(all))
    }

    /// As [`whole::of_files`]. `files` are all of the table, each time.
    pub(crate) fn whole(&self, columns: &Columns, files: &[LiveFile]) -> &Statistics {
        self.1.get_or_init(|| whole::of_files(columns, files))
    }

    fn column(&self, columns: &Columns, name: &str, files: &[LiveFile]) -> Arc<OfColumn> {
        if let Some(known) = self.0.lock().get(name) {
            return known.clone();
        }
        let column = Arc::new(OfColumn::parse(columns, name, files));
        let most = files.iter().filter_map(|file| file.stats.as_ref()).map(String::len).sum::<usize>();
        let mut known = self.0.lock();
        if known.values().map(|column| column.bytes()).sum::<usize>() + column.bytes() > most {
            known.clear();
        }
        if column.bytes() <= most {
            known.insert(name.to_owned(), column.clone());
        }
        column
    }
}

impl OfColumn {
    fn parse(columns: &Columns, name: &str, files: &[LiveFile]) -> Self {
        let column = Column::from_name(name);
        let (mut least, mut greatest, mut nulls, mut rows) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for some in files.chunks(PARSED_AT_ONCE) {
            let parsed = FileStatistics::new(columns, [name], some);
            least.push(parsed.min_values(&column));
            greatest.push(parsed.max_values(&column));
            nulls.push(parsed.null_counts(&column));
            rows.push(parsed.row_counts());
        }
        Self { least: joined(least), greatest: joined(greatest), nulls: joined(nulls), rows: joined(rows) }
    }

    fn bytes(&self) -> usize {
        let arrays = [&self.least, &self.greatest, &self.nulls, &self.rows];
        arrays.into_iter().flatten().map(|array| array.get_array_memory_size()).sum()
    }
}

/// One array of all parts; `None` when one is missing.
fn joined(parts: Vec<Option<ArrayRef>>) -> Option<ArrayRef> {
    let parts = parts.into_iter().collect::<Option<Vec<ArrayRef>>>()?;
    let parts: Vec<&dyn Array> = parts.iter().map(AsRef::as_ref).collect();
    concat(&parts).ok()
}

/// The columns of one predicate.
struct Used {
    columns: BTreeMap<String, Arc<OfColumn>>,
    files: usize,
}

impl PruningStatistics for Used {
    fn min_values(&self, column: &Column) -> Option<ArrayRef> {
        self.columns.get(&column.name)?.least.clone()
    }

    fn max_values(&self, column: &Column) -> Option<ArrayRef> {
        self.columns.get(&column.name)?.greatest.clone()
    }

    fn num_containers(&self) -> usize {
        self.files
    }

    fn null_counts(&self, column: &Column) -> Option<ArrayRef> {
        self.columns.get(&column.name)?.nulls.clone()
    }

    fn row_counts(&self) -> Option<ArrayRef> {
        self.columns.values().next()?.rows.clone()
    }

    fn contained(&self, _: &Column, _: &HashSet<ScalarValue>) -> Option<BooleanArray> {
        None
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::{DataType, Field, Schema};
    use datafusion::logical_expr::Operator;
    use datafusion::physical_expr::expressions::{binary, col, lit};
    use serde_json::json;

    use super::*;
    use crate::log::stats::may_match;
    use crate::schema::columns::Mapping;

    fn columns() -> Columns {
        let field = |name, kind| Field::new(name, kind, true);
        let fields = vec![field("n", DataType::Int64), field("s", DataType::Utf8), field("unknown", DataType::Int64)];
        Columns::new(&Schema::new(fields), &[], Mapping::None).unwrap()
    }

    /// Each has ten numbers, and texts that begin with the first of them.
    fn files(count: i64) -> Vec<LiveFile> {
        let stats = |at: i64| {
            let (least, greatest) =
                (json!({"n": at, "s": format!("{at:05}")}), json!({"n": at + 9, "s": format!("{at:05}z")}));
            json!({"numRecords": 10, "minValues": least, "maxValues": greatest, "nullCount": {"n": 0, "s": 1}})
                .to_string()
        };
        let file = |at: i64| LiveFile {
            path: format!("{at}.parquet"),
            size: 100,
            modified_ms: 0,
            partition_values: BTreeMap::new(),
            // One file has no statistics.
            stats: (at != 3).then(|| stats(at * 10)),
            deletion_vector: None,
            tags: None,
            base_row_id: None,
            row_version: None,
        };
        (0..count).map(file).collect()
    }

    #[test]
    fn what_is_known_gives_the_same_files_as_the_log_each_time() {
        let (columns, files, known) = (columns(), files(20), KnownStatistics::default());
        let text = |value: &str| ScalarValue::Utf8View(Some(value.to_owned()));
        for (column, operator, value, count) in [
            ("n", Operator::Eq, ScalarValue::Int64(Some(55)), 2),
            ("n", Operator::Gt, ScalarValue::Int64(Some(189)), 2),
            ("s", Operator::Eq, text("00120a"), 2),
            ("n", Operator::Lt, ScalarValue::Int64(Some(0)), 1),
            ("unknown", Operator::Eq, ScalarValue::Int64(Some(1)), 20),
        ] {
            let left = col(column, &columns.scan).unwrap();
            let predicate = binary(left, operator, lit(value), &columns.scan).unwrap();
            let expected = may_match(&columns, &predicate, &files).unwrap();
            assert_eq!(expected.iter().filter(|matches| **matches).count(), count, "{predicate}");
            for _ in 0..2 {
                assert_eq!(known.may_match(&columns, &predicate, &files).unwrap(), expected, "{predicate}");
            }
        }
    }

    #[test]
    fn columns_take_no_more_memory_than_the_texts_of_the_log() {
        let (columns, files, known) = (columns(), files(1_000), KnownStatistics::default());
        let texts: usize = files.iter().filter_map(|file| file.stats.as_ref()).map(String::len).sum();
        for name in ["n", "s", "unknown", "n"] {
            known.column(&columns, name, &files);
            let kept = known.0.lock().values().map(|column| column.bytes()).sum::<usize>();
            assert!(kept <= texts, "{kept} of {texts} bytes after {name}");
        }
        assert!(known.0.lock().contains_key("n"));
    }
}

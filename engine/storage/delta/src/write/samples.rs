//! Some of the rows that violate a check, as people see them. Pure.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::array::{Array, BooleanArray, RecordBatch};
use arrow::util::display::{ArrayFormatter, FormatOptions};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::utils::collect_columns;
use serde::{Deserialize, Serialize};

/// Rows of each check.
const MOST_ROWS: usize = 10;
const MOST_COLUMNS: usize = 20;
/// Of a value.
const MOST_LETTERS: usize = 60;

/// A few rows as text.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Samples {
    /// Names of columns, those of the check first.
    pub columns: Vec<String>,
    /// A value for each column, perhaps only its beginning; `None` is NULL.
    pub rows: Vec<Vec<Option<String>>>,
}

impl Samples {
    /// Takes in rows of the batch that are not `kept` by the condition, as long as there is room.
    pub(super) fn add(&mut self, batch: &RecordBatch, kept: &BooleanArray, condition: &Arc<dyn PhysicalExpr>) {
        let room = MOST_ROWS.saturating_sub(self.rows.len());
        let violating: Vec<usize> = (0..kept.len()).filter(|row| !kept.value(*row)).take(room).collect();
        if violating.is_empty() {
            return;
        }
        let (schema, options) = (batch.schema(), FormatOptions::default());
        // Those come first that are the reason.
        let used: BTreeSet<usize> = collect_columns(condition).iter().map(Column::index).collect();
        let others = (0..batch.num_columns()).filter(|at| !used.contains(at));
        let chosen = used.iter().copied().chain(others).take(MOST_COLUMNS);
        let mut columns = Vec::new();
        self.columns.clear();
        for (field, column) in chosen.filter_map(|at| schema.fields().get(at).zip(batch.columns().get(at))) {
            self.columns.push(field.name().clone());
            // A column that has no text does not fail a step.
            columns.push((column, ArrayFormatter::try_new(column.as_ref(), &options).ok()));
        }
        for row in violating {
            let values = columns.iter().map(|(column, shown)| {
                let shown = shown.as_ref().filter(|_| !column.is_null(row))?;
                Some(beginning(&shown.value(row).try_to_string().ok()?))
            });
            self.rows.push(values.collect());
        }
    }

    /// Takes in what another task has found.
    pub(super) fn merge(&mut self, other: Self) {
        if self.columns.is_empty() {
            self.columns = other.columns;
        }
        let room = MOST_ROWS.saturating_sub(self.rows.len());
        self.rows.extend(other.rows.into_iter().take(room));
    }
}

fn beginning(value: &str) -> String {
    let mut shown: String = value.chars().take(MOST_LETTERS).collect();
    if shown.len() < value.len() {
        shown.push('…');
    }
    shown
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, Int64Array, StringArray};
    use datafusion::physical_expr::expressions::col;

    use super::*;

    #[test]
    fn ten_rows_are_kept_with_the_beginnings_of_their_values() {
        let numbers: Int64Array = (0..8_i64).map(|number| (number != 1).then_some(number)).collect();
        let words = StringArray::from(vec!["ä".repeat(200); 8]);
        let columns = [("n", Arc::new(numbers) as ArrayRef, true), ("word", Arc::new(words) as ArrayRef, true)];
        let batch = RecordBatch::try_from_iter_with_nullable(columns).unwrap();
        let kept = BooleanArray::from(vec![true, false, true, false, false, false, false, false]);
        let (mut samples, mut other) = (Samples::default(), Samples::default());
        let condition = col("word", &batch.schema()).unwrap();
        samples.add(&batch, &kept, &condition);
        assert_eq!((samples.columns.join(" "), samples.rows.len()), ("word n".to_owned(), 6));
        let word = Some(format!("{}…", "ä".repeat(60)));
        assert_eq!(samples.rows[..2], [vec![word.clone(), None], vec![word, Some("3".to_owned())]]);
        other.add(&batch, &kept, &condition);
        samples.merge(other.clone());
        other.add(&batch, &kept, &condition);
        assert_eq!((samples.rows.len(), other.rows.len()), (10, 10));
    }
}

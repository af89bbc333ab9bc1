//! Whether two answers are the same rows: order does not count, and numbers are compared to nine digits. Pure.

use arrow::array::RecordBatch;
use arrow::util::display::{ArrayFormatter, FormatOptions};

/// Numbers up to here are compared as if they were this large.
pub(crate) const ONE: f64 = 1.0;
/// The same beside an engine whose means of decimals have more digits than our six.
pub(crate) const THOUSAND: f64 = 1e3;

/// Rows as text, sorted.
pub(crate) fn rows(batches: &[RecordBatch]) -> anyhow::Result<Vec<Vec<String>>> {
    let options = FormatOptions::default().with_null("NULL");
    let mut rows = Vec::new();
    for batch in batches {
        let columns = batch
            .columns()
            .iter()
            .map(|column| ArrayFormatter::try_new(column, &options))
            .collect::<Result<Vec<_>, _>>()?;
        for row in 0..batch.num_rows() {
            rows.push(columns.iter().map(|column| column.value(row).to_string()).collect());
        }
    }
    rows.sort();
    Ok(rows)
}

/// Whether two sorted answers agree.
pub(crate) fn agree(left: &[Vec<String>], right: &[Vec<String>], least: f64) -> bool {
    left.len() == right.len()
        && left.iter().zip(right).all(|(left, right)| {
            left.len() == right.len() && left.iter().zip(right).all(|(left, right)| same(left, right, least))
        })
}

fn same(left: &str, right: &str, least: f64) -> bool {
    if left == right {
        return true;
    }
    match (left.parse::<f64>(), right.parse::<f64>()) {
        (Ok(left), Ok(right)) => (left - right).abs() <= 1e-9 * left.abs().max(right.abs()).max(least),
        _ => false,
    }
}

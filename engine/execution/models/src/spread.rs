//! How values are spread over rows, and how far other rows are from that. Pure.
//!
//! The distance is the index of population stability, which lenders use for their scores: below 0.1 little has changed, above 0.25
//! much has.

use serde::{Deserialize, Serialize};

use super::bins::{SAMPLE, limits};

/// Parts with about as many rows each.
const PARTS: usize = 10;
/// A part without rows counts as one with so small a share: its logarithm would have no end.
const LEAST_SHARE: f64 = 1e-4;

/// Shares of rows in parts of a column.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Spread {
    /// Ascending. A value is in the part after all limits that are less.
    limits: Vec<f64>,
    /// Of missing values, and of each part.
    shares: Vec<f64>,
}

impl Spread {
    /// Of the first values, which are as good as any: they come in the order of a hash.
    pub(super) fn of(values: &[f64]) -> Self {
        let values = values.get(..SAMPLE).unwrap_or(values);
        let limits = limits(values, PARTS - 1);
        let mut spread = Self { shares: vec![0.0; limits.len() + 2], limits };
        let mut counts = spread.counts();
        spread.count(values, &mut counts);
        spread.shares = shares(&counts);
        spread
    }

    /// For [`Self::count`], before any row.
    pub(super) fn counts(&self) -> Vec<u64> {
        vec![0; self.shares.len()]
    }

    /// Adds how many of these values are in each part.
    pub(super) fn count(&self, values: &[f64], counts: &mut [u64]) {
        for value in values {
            let part = if value.is_nan() { 0 } else { self.limits.partition_point(|limit| limit < value) + 1 };
            counts.get_mut(part).into_iter().for_each(|count| *count += 1);
        }
    }

    /// How far these counts are from the shares.
    pub(super) fn distance(&self, counts: &[u64]) -> f64 {
        let parts = self.shares.iter().zip(shares(counts));
        let part = |(expected, found): (&f64, f64)| {
            let (expected, found) = (expected.max(LEAST_SHARE), found.max(LEAST_SHARE));
            (found - expected) * (found / expected).ln()
        };
        parts.map(part).sum()
    }
}

fn shares(counts: &[u64]) -> Vec<f64> {
    let all = counts.iter().sum::<u64>().max(1) as f64;
    counts.iter().map(|count| *count as f64 / all).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn distance(spread: &Spread, values: &[f64]) -> f64 {
        let mut counts = spread.counts();
        spread.count(values, &mut counts);
        spread.distance(&counts)
    }

    #[test]
    fn the_same_rows_have_no_distance_and_moved_ones_a_great_one() {
        let values: Vec<f64> = (0..1_000_u32).map(f64::from).collect();
        let spread = Spread::of(&values);
        assert_eq!((spread.limits.len(), distance(&spread, &values)), (9, 0.0));
        let moved: Vec<f64> = values.iter().map(|value| value + 100.0).collect();
        let slightly: Vec<f64> = values.iter().map(|value| value + 10.0).collect();
        assert!(distance(&spread, &moved) > 0.25 && distance(&spread, &slightly) < 0.01);
        assert!(distance(&spread, &[f64::NAN]) > 1.0);
    }

    #[test]
    fn the_distance_is_that_of_its_definition() {
        // Half of the rows have 0 and half 1; then it is a quarter and three.
        let spread = Spread::of(&[0.0, 1.0, 0.0, 1.0]);
        let expected = 0.25 * 0.5_f64.ln().abs() + 0.25 * 1.5_f64.ln();
        assert!((distance(&spread, &[0.0, 1.0, 1.0, 1.0]) - expected).abs() < 1e-12);
    }
}

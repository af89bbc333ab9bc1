//! Groups of rows that are near each other: k-means by Lloyd's method, from first middles that are far apart (Arthur and
//! Vassilvitskii 2007). Pure.
//!
//! Values count in deviations from the mean of their feature, whatever their unit is. A missing one counts as the mean.

use std::cmp::Ordering;

use super::chance::Chance;
use super::weights::scale;

/// Groups seldom need more than a few dozen.
const MOST_ROUNDS: usize = 100;

/// What was learned.
pub(super) struct Clusters {
    /// The middle of each group, in deviations. The group with most rows comes first.
    pub(super) centers: Vec<Vec<f64>>,
    /// Mean and deviation of each feature.
    pub(super) scales: Vec<(f64, f64)>,
    /// How much each feature sets the groups apart.
    pub(super) gains: Vec<f64>,
}

/// Rows as points.
pub(super) struct Space<'a> {
    /// The features, in their order.
    pub(super) columns: &'a [&'a [f64]],
    /// As in [`Clusters`].
    pub(super) scales: &'a [(f64, f64)],
}

impl Space<'_> {
    /// Writes where a row is.
    pub(super) fn locate(&self, row: usize, point: &mut Vec<f64>) {
        point.clear();
        point.extend(self.columns.iter().zip(self.scales).map(|(column, (mean, deviation))| {
            let value = column.get(row).copied().filter(|value| !value.is_nan());
            value.map_or(0.0, |value| (value - mean) / deviation)
        }));
    }
}

/// The number of the nearest of `centers`, and the square of the way there.
pub(super) fn nearest(centers: &[Vec<f64>], point: &[f64]) -> (usize, f64) {
    let mut nearest = (0, f64::INFINITY);
    for (number, center) in centers.iter().enumerate() {
        let distance = distance(center, point);
        if distance < nearest.1 {
            nearest = (number, distance);
        }
    }
    nearest
}

fn distance(one: &[f64], other: &[f64]) -> f64 {
    one.iter().zip(other).map(|(one, other)| (one - other) * (one - other)).sum()
}

/// Groups of the first `rows` rows of `features`: `count`, or fewer when fewer rows differ.
pub(super) fn fit(features: &[Vec<f64>], rows: usize, count: usize, seed: u64) -> Clusters {
    let columns: Vec<&[f64]> = features.iter().map(|column| column.get(..rows).unwrap_or(column)).collect();
    let scales: Vec<(f64, f64)> = columns.iter().map(|column| scale(column)).collect();
    let space = Space { columns: &columns, scales: &scales };
    let mut centers = first(&space, rows, count, seed);
    let mut sizes = vec![0.0; centers.len()];
    for _ in 0..MOST_ROUNDS {
        let (middles, found) = moved(&space, rows, &centers);
        let is_settled = middles == centers;
        (centers, sizes) = (middles, found);
        if is_settled {
            break;
        }
    }
    let mut groups: Vec<(f64, Vec<f64>)> = sizes.into_iter().zip(centers).filter(|(size, _)| *size > 0.0).collect();
    groups.sort_by(|one, other| other.partial_cmp(one).unwrap_or(Ordering::Equal));
    let gain = |feature: usize| {
        let parts = groups.iter().filter_map(|(size, center)| Some(size * center.get(feature)?.powi(2)));
        parts.sum::<f64>()
    };
    let gains = (0..features.len()).map(gain).collect();
    Clusters { centers: groups.into_iter().map(|(_, center)| center).collect(), scales, gains }
}

/// Rows to begin with. Each is chosen by chance, the likelier the further it is from those before it.
fn first(space: &Space<'_>, rows: usize, count: usize, seed: u64) -> Vec<Vec<f64>> {
    let mut chance = Chance::new(seed, 0);
    let (mut centers, mut point) = (Vec::new(), Vec::new());
    let mut distances = vec![f64::INFINITY; rows];
    let mut next = Some(chance.below(rows));
    while let Some(row) = next.filter(|_| centers.len() < count) {
        let mut center = Vec::new();
        space.locate(row, &mut center);
        for (row, least) in distances.iter_mut().enumerate() {
            space.locate(row, &mut point);
            *least = distance(&center, &point).min(*least);
        }
        centers.push(center);
        let mut left = chance.share() * distances.iter().sum::<f64>();
        next = distances.iter().position(|distance| {
            left -= distance;
            left < 0.0
        });
        // Rounding may leave something over. A row that is a center already is never chosen.
        next = next.or_else(|| distances.iter().rposition(|distance| *distance > 0.0));
    }
    centers
}

/// The middle of the rows that are nearest to each center, and how many they are.
fn moved(space: &Space<'_>, rows: usize, centers: &[Vec<f64>]) -> (Vec<Vec<f64>>, Vec<f64>) {
    let mut sums: Vec<Vec<f64>> = centers.iter().map(|center| vec![0.0; center.len()]).collect();
    let mut sizes = vec![0.0; centers.len()];
    let mut point = Vec::new();
    for row in 0..rows {
        space.locate(row, &mut point);
        let (number, _) = nearest(centers, &point);
        if let (Some(sum), Some(size)) = (sums.get_mut(number), sizes.get_mut(number)) {
            sum.iter_mut().zip(&point).for_each(|(sum, value)| *sum += value);
            *size += 1.0;
        }
    }
    for ((sum, size), center) in sums.iter_mut().zip(&sizes).zip(centers) {
        match *size > 0.0 {
            true => sum.iter_mut().for_each(|sum| *sum /= size),
            false => sum.clone_from(center),
        }
    }
    (sums, sizes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_found_whatever_the_units_are_and_the_largest_comes_first() {
        // Three in ten rows are at (1, 1000), the others at (9, 5000), each within a small square.
        let rows = 1_000;
        let is_small = |row: u32| row % 10 < 3;
        let near = |row: u32, middle: f64, unit: f64| middle + unit * f64::from(row % 7);
        let column = |small: f64, large: f64, unit: f64| {
            (0..rows).map(|row| near(row, if is_small(row) { small } else { large }, unit)).collect::<Vec<f64>>()
        };
        let features = [column(1.0, 9.0, 0.01), column(1_000.0, 5_000.0, 1.0)];
        let found = fit(&features, 1_000, 2, 1);
        assert_eq!(found.centers.len(), 2);
        let columns: Vec<&[f64]> = features.iter().map(Vec::as_slice).collect();
        let space = Space { columns: &columns, scales: &found.scales };
        let mut point = Vec::new();
        for row in 0..rows {
            space.locate(row as usize, &mut point);
            assert_eq!(nearest(&found.centers, &point).0, usize::from(is_small(row)), "row {row}");
        }
    }

    #[test]
    fn there_are_no_more_groups_than_different_rows() {
        let found = fit(&[vec![1.0, 2.0, 1.0, f64::NAN, 2.0, 1.5]], 6, 5, 1);
        assert_eq!(found.centers.len(), 3);
        assert_eq!(fit(&[vec![4.0; 5]], 5, 5, 1).centers.len(), 1);
    }
}

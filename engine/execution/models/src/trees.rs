//! Trees that grow from histograms of binned features, and what is made of many of them. Pure.
//!
//! A tree fits values of rows that have weights. For a forest they are the target, and how often a row was drawn; for boosting
//! the first and second derivative of the loss (Chen and Guestrin 2016).

use std::ops::Range;

use super::bins::Binned;
use super::chance::Chance;
use super::document::logistic;
use super::forest::Tree;

/// How much of its error each tree of a boosting corrects.
const RATE: f64 = 0.1;

/// What trees grow from.
pub(super) struct Ground<'a> {
    pub(super) features: &'a [Binned],
    /// Of the rows to learn from.
    pub(super) target: &'a [f64],
    /// The target is 0 or 1.
    pub(super) is_classes: bool,
    pub(super) trees: u32,
    pub(super) depth: u32,
    pub(super) seed: u64,
}

/// What was grown, with how much each feature has explained.
pub(super) struct Grown {
    pub(super) base: f64,
    pub(super) trees: Vec<Tree>,
    pub(super) gains: Vec<f64>,
}

/// How a single tree grows.
struct Growth<'a> {
    features: &'a [Binned],
    depth: u32,
    /// Features that are looked at for each condition.
    tried: usize,
    /// Rows on each side of a condition.
    least_rows: u32,
    /// Draws the values of small leaves towards zero.
    penalty: f64,
    /// Each leaf gives this part of its value.
    rate: f64,
}

/// Of a row, or the sums of several.
#[derive(Debug, Clone, Copy, Default)]
struct Sum {
    value: f64,
    weight: f64,
    rows: u32,
}

impl Sum {
    fn add(&mut self, other: &Self) {
        self.value += other.value;
        self.weight += other.weight;
        self.rows += other.rows;
    }

    fn without(&self, other: &Self) -> Self {
        Self { value: self.value - other.value, weight: self.weight - other.weight, rows: self.rows - other.rows }
    }

    /// What one value for all of these rows explains.
    fn explained(&self, penalty: f64) -> f64 {
        let weight = self.weight + penalty;
        if weight > 0.0 { self.value * self.value / weight } else { 0.0 }
    }
}

struct Split {
    feature: usize,
    /// Rows in bins up to this one are on the left.
    bin: usize,
    gain: f64,
}

impl Ground<'_> {
    /// Trees that each learn from other rows and features, and whose mean counts.
    pub(super) fn forest(&self) -> Grown {
        let count = self.features.len();
        let growth = Growth {
            features: self.features,
            depth: self.depth,
            tried: self.tried(count),
            least_rows: 5,
            penalty: 0.0,
            rate: 1.0 / f64::from(self.trees.max(1)),
        };
        let mut gains = vec![0.0; count];
        let mut trees = Vec::new();
        for tree in 0..self.trees {
            let mut chance = Chance::new(self.seed, u64::from(tree));
            let mut drawn = vec![0_u32; self.target.len()];
            for _ in 0..drawn.len() {
                let row = chance.below(drawn.len());
                drawn.get_mut(row).into_iter().for_each(|count| *count += 1);
            }
            let row = |(target, count): (&f64, &u32)| {
                let weight = f64::from(*count);
                Sum { value: target * weight, weight, rows: 1 }
            };
            let sums: Vec<Sum> = self.target.iter().zip(&drawn).map(row).collect();
            let mut rows: Vec<u32> = (0..).zip(&drawn).filter(|(_, count)| **count > 0).map(|(row, _)| row).collect();
            trees.push(growth.grow(&mut rows, &sums, &mut chance, &mut gains, |_, _| {}));
        }
        Grown { base: 0.0, trees, gains }
    }

    /// How many of the features a forest looks at for each condition. The square root, which is usual for classes, suits trees
    /// without a limit of depth. Ours would spend most of their levels on features that say nothing.
    fn tried(&self, features: usize) -> usize {
        let least = if self.is_classes { features.isqrt() } else { 0 };
        (features / 3).max(least).max(1)
    }

    /// Trees that each correct those before them.
    pub(super) fn boosting(&self) -> Grown {
        let growth = Growth {
            features: self.features,
            depth: self.depth,
            tried: self.features.len(),
            least_rows: 20,
            penalty: 1.0,
            rate: RATE,
        };
        let mean = self.target.iter().sum::<f64>() / self.target.len().max(1) as f64;
        let base = if self.is_classes { (mean / (1.0 - mean)).ln() } else { mean };
        let mut scores = vec![base; self.target.len()];
        let mut gains = vec![0.0; self.features.len()];
        let mut trees = Vec::new();
        for tree in 0..self.trees {
            let row = |(target, score): (&f64, &f64)| match self.is_classes {
                true => {
                    let expected = logistic(*score);
                    Sum { value: target - expected, weight: expected * (1.0 - expected), rows: 1 }
                }
                false => Sum { value: target - score, weight: 1.0, rows: 1 },
            };
            let sums: Vec<Sum> = self.target.iter().zip(&scores).map(row).collect();
            let mut rows: Vec<u32> = (0..).zip(&sums).map(|(row, _)| row).collect();
            let mut chance = Chance::new(self.seed, u64::from(tree));
            trees.push(growth.grow(&mut rows, &sums, &mut chance, &mut gains, |rows, value| {
                for row in rows {
                    scores.get_mut(*row as usize).into_iter().for_each(|score| *score += value);
                }
            }));
        }
        Grown { base, trees, gains }
    }
}

impl Growth<'_> {
    /// A tree over these rows. `leaf` gets the rows of each leaf with its value.
    fn grow(
        &self,
        rows: &mut [u32],
        sums: &[Sum],
        chance: &mut Chance,
        gains: &mut [f64],
        mut leaf: impl FnMut(&[u32], f64),
    ) -> Tree {
        let mut tree = Tree::default();
        tree.add_leaf();
        let mut open: Vec<(usize, Range<usize>, u32)> = vec![(0, 0..rows.len(), 0)];
        while let Some((node, range, depth)) = open.pop() {
            let Some(part) = rows.get_mut(range.clone()) else { continue };
            let mut whole = Sum::default();
            part.iter().filter_map(|row| sums.get(*row as usize)).for_each(|sum| whole.add(sum));
            let split = if depth < self.depth { self.split(part, sums, &whole, chance) } else { None };
            let divided = split.and_then(|split| Some((self.features.get(split.feature)?, split)));
            let Some((feature, split)) = divided else {
                let weight = whole.weight + self.penalty;
                let value = if weight > 0.0 { short(self.rate * whole.value / weight) } else { 0.0 };
                tree.set_value(node, value);
                leaf(part, value);
                continue;
            };
            gains.get_mut(split.feature).into_iter().for_each(|gain| *gain += split.gain);
            let bin = |row: u32| feature.bins.get(row as usize).map_or(0, |bin| usize::from(*bin));
            let middle = range.start + divide(part, |row| bin(row) <= split.bin);
            let left = tree.divide(node, split.feature, feature.limit(split.bin));
            open.push((left, range.start..middle, depth + 1));
            open.push((left + 1, middle..range.end, depth + 1));
        }
        tree
    }

    /// The condition that explains most, if any does.
    fn split(&self, rows: &[u32], sums: &[Sum], whole: &Sum, chance: &mut Chance) -> Option<Split> {
        if whole.rows < 2 * self.least_rows {
            return None;
        }
        let mut features: Vec<usize> = (0..self.features.len()).collect();
        let mut best: Option<Split> = None;
        for at in 0..self.tried {
            let other = at + chance.below(features.len() - at);
            features.swap(at, other);
            let Some((place, feature)) = features.get(at).and_then(|place| Some((*place, self.features.get(*place)?)))
            else {
                continue;
            };
            let mut histogram = [Sum::default(); 256];
            for row in rows {
                if let (Some(bin), Some(sum)) = (feature.bins.get(*row as usize), sums.get(*row as usize)) {
                    histogram[usize::from(*bin)].add(sum);
                }
            }
            let mut left = Sum::default();
            for (bin, sum) in histogram.iter().enumerate().take(feature.count() - 1) {
                left.add(sum);
                let right = whole.without(&left);
                if sum.rows == 0 || left.rows < self.least_rows || right.rows < self.least_rows {
                    continue;
                }
                let gain = left.explained(self.penalty) + right.explained(self.penalty) - whole.explained(self.penalty);
                // What rounding alone explains is nothing.
                let least = best.as_ref().map_or(1e-9 * whole.weight, |best| best.gain);
                if gain > least {
                    best = Some(Split { feature: place, bin, gain });
                }
            }
        }
        best
    }
}

/// Seven digits of a number. The others say nothing, and a model has very many leaves.
fn short(value: f64) -> f64 {
    format!("{value:.6e}").parse().unwrap_or(value)
}

/// Brings the rows of the left side to the front; how many they are.
fn divide(rows: &mut [u32], is_left: impl Fn(u32) -> bool) -> usize {
    let mut left = 0;
    for at in 0..rows.len() {
        if rows.get(at).is_some_and(|row| is_left(*row)) {
            rows.swap(at, left);
            left += 1;
        }
    }
    left
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forest_looks_at_a_third_of_many_features() {
        let ground = |is_classes: bool| Ground { features: &[], target: &[], is_classes, trees: 1, depth: 1, seed: 0 };
        assert_eq!([1, 5, 11, 20, 100].map(|features| ground(true).tried(features)), [1, 2, 3, 6, 33]);
        assert_eq!([1, 5, 11, 20, 100].map(|features| ground(false).tried(features)), [1, 1, 3, 6, 33]);
    }
}

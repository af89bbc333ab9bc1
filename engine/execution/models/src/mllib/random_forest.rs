//! A random forest with the parameters of MLlib: bins, and the rows of each tree. Pure: the order of the rows changes nothing.

use std::collections::BTreeMap;

use datafusion::error::Result;
use lake_engine_base::EngineError;
use serde::Deserialize;

use super::decision_tree::{BinnedFeature, Grower, Impurity, Node, Sample, TreeParams};
use super::vector::index_below;
use super::{MAX_NUMBERS, malformed_call, too_large};
use crate::bins::SAMPLE;
use crate::chance::{Chance, mix};
use crate::examples::refused;

/// Of all trees. Each query that asks the model carries them.
const MAX_NODES: usize = 1_000_000;
/// As in Spark. It bounds the recursion.
const MAX_DEPTH: u8 = 30;

#[derive(Debug, Deserialize)]
pub(super) struct ForestParams {
    pub(super) features: u32,
    /// The index of each categorical feature, and how many categories it has.
    categories: Vec<(usize, u16)>,
    trees: u32,
    max_bins: u16,
    subsampling_rate: f64,
    bootstrap: bool,
    seed: u64,
    tree: TreeParams,
}

impl ForestParams {
    pub(super) fn check_size(&self, numbers: usize) -> Result<()> {
        if numbers <= MAX_NUMBERS {
            return Ok(());
        }
        let (features, rows) = (self.features, MAX_NUMBERS / self.width());
        Err(too_large(format!(
            "a forest with {features} features learns from at most {rows} rows: fit it on df.sample()"
        ))
        .into())
    }

    /// The nodes of each tree, as JSON. Each row of `numbers` has a weight, a label and the features.
    pub(super) fn fit(&self, numbers: &[f64]) -> Result<Vec<u8>> {
        if self.tree.max_depth > MAX_DEPTH || self.max_bins < 2 || !(0.0..=1.0).contains(&self.subsampling_rate) {
            return Err(malformed_call().into());
        }
        if numbers.is_empty() || !numbers.iter().all(|number| number.is_finite()) {
            return Err(
                refused("a forest needs rows without NaN or infinity: drop such values, or fill them in").into()
            );
        }
        let mut rows: Vec<&[f64]> = numbers.chunks_exact(self.width()).collect();
        rows.sort_by_cached_key(|row| row.iter().fold(0_u64, |hash, value| mix(hash ^ value.to_bits())));
        let categories: BTreeMap<usize, u16> = self.categories.iter().copied().collect();
        let features = (0..self.features as usize).map(|index| self.bin(&rows, index, categories.get(&index).copied()));
        let features = features.collect::<Result<Vec<BinnedFeature>>>()?;
        let (mut trees, mut room): (Vec<Vec<Node>>, usize) = (Vec::new(), MAX_NODES);
        for tree in 0..self.trees {
            let mut chance = Chance::new(self.seed, u64::from(tree));
            let samples = self.draw(&rows, &mut chance)?;
            let mut grower =
                Grower { params: &self.tree, features: &features, chance, nodes: Vec::new(), max_nodes: room };
            let too_many =
                || too_large(format!("the forest has more than {MAX_NODES} nodes: lower numTrees or maxDepth"));
            grower.grow(samples, 0).ok_or_else(too_many)?;
            room -= grower.nodes.len();
            trees.push(grower.nodes);
        }
        Ok(serde_json::to_vec(&trees).map_err(|error| EngineError::internal(error.to_string()))?)
    }

    fn width(&self) -> usize {
        self.features as usize + 2
    }

    fn bin(&self, rows: &[&[f64]], index: usize, categories: Option<u16>) -> Result<BinnedFeature> {
        let values = rows.iter().map(|row| row[index + 2]);
        let narrow = |bin: usize| u16::try_from(bin).unwrap_or(u16::MAX);
        let max_bins = usize::from(self.max_bins).min(rows.len());
        if let Some(count) = categories.map(usize::from) {
            let bins: Option<Vec<u16>> = values.map(|value| index_below(value, count).map(narrow)).collect();
            let outside =
                || refused(format!("feature {index} has a value outside its {count} categories: index it again"));
            let is_unordered = self.tree.classes > 2 && count <= (max_bins / 2 + 1).ilog2() as usize + 1;
            return Ok(BinnedFeature { bins: bins.ok_or_else(outside)?, count, thresholds: None, is_unordered });
        }
        let limits = thresholds(rows.iter().take(SAMPLE).map(|row| (row[index + 2], row[0])).collect(), max_bins);
        let bins = values.map(|value| narrow(limits.partition_point(|limit| *limit < value))).collect();
        Ok(BinnedFeature { bins, count: limits.len() + 1, thresholds: Some(limits), is_unordered: false })
    }

    fn draw(&self, rows: &[&[f64]], chance: &mut Chance) -> Result<Vec<Sample>> {
        let mut samples = Vec::with_capacity(rows.len());
        let never = (-self.subsampling_rate).exp();
        for (row, values) in rows.iter().enumerate() {
            let count =
                if self.bootstrap { poisson(never, chance) } else { f64::from(chance.share() < self.subsampling_rate) };
            let class = match self.tree.impurity {
                Impurity::Variance => 0,
                Impurity::Gini | Impurity::Entropy => {
                    index_below(values[1], usize::from(self.tree.classes)).ok_or_else(malformed_call)?
                }
            };
            if count > 0.0 {
                samples.push(Sample { row, count, weight: count * values[0], label: values[1], class });
            }
        }
        Ok(samples)
    }
}

/// Knuth's method. `never` is the probability of 0.
fn poisson(never: f64, chance: &mut Chance) -> f64 {
    let (mut count, mut product) = (0.0, chance.share());
    while product > never {
        count += 1.0;
        product *= chance.share();
    }
    count
}

/// Midpoints between values, where their weights come nearest to equal parts.
fn thresholds(mut weighted: Vec<(f64, f64)>, bins: usize) -> Vec<f64> {
    weighted.sort_by(|one, other| one.0.total_cmp(&other.0));
    let runs = weighted.chunk_by(|one, next| one.0 >= next.0);
    let distinct: Vec<(f64, f64)> = runs.map(|run| (run[0].0, run.iter().map(|entry| entry.1).sum::<f64>())).collect();
    let part = distinct.iter().map(|entry| entry.1).sum::<f64>() / bins as f64;
    let (mut below, mut goal, mut limits) = (0.0_f64, part, Vec::new());
    for (one, next) in distinct.iter().zip(distinct.iter().skip(1)) {
        below += one.1;
        if distinct.len() <= bins || (below - goal).abs() < (below + next.1 - goal).abs() {
            limits.push(f64::midpoint(one.0, next.0));
            goal += part;
        }
    }
    limits
}

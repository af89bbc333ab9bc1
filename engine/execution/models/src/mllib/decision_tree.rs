//! One tree by the rules of MLlib: any number of classes, sets of categories, and its measures of impurity. Pure.
//!
//! The *statistics* of rows are the weight of each class, or else the weighted sums of 1, the label and its square. Their last
//! number counts the rows.

use serde::{Deserialize, Serialize};

use super::vector::Vector;
use crate::chance::Chance;

#[derive(Debug, Deserialize)]
pub(super) struct TreeParams {
    pub(super) impurity: Impurity,
    /// 0 for a regression.
    pub(super) classes: u8,
    pub(super) max_depth: u8,
    features_per_node: usize,
    min_rows: f64,
    min_weight: f64,
    min_gain: f64,
    /// Whether two leaves that predict the same become one.
    prune: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Impurity {
    Gini,
    Entropy,
    Variance,
}

/// Nodes are numbered depth first, so a left child follows its parent.
#[derive(Debug, Serialize)]
pub(super) struct Node {
    prediction: f64,
    impurity: f64,
    statistics: Vec<f64>,
    /// Feature, threshold or left categories, gain, and right child.
    split: Option<(usize, Vec<f64>, f64, usize)>,
}

/// A node with what a prediction needs of it. A condition has its feature, what goes left, and both children.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ScoringNode {
    Leaf(Vec<f64>),
    /// The bits of the threshold: parsing its digits may change the last one.
    Threshold(usize, u64, usize, usize),
    Categories(usize, Vec<f64>, usize, usize),
}

/// The values of the leaf that a row reaches; `None` when the tree is damaged.
pub(super) fn leaf<'a>(tree: &'a [ScoringNode], row: Vector<'_>) -> Option<&'a [f64]> {
    let mut at = 0_usize;
    loop {
        let (is_left, left, right) = match tree.get(at)? {
            ScoringNode::Leaf(values) => return Some(values.as_slice()),
            ScoringNode::Threshold(feature, limit, left, right) => {
                (row.get(*feature) <= f64::from_bits(*limit), *left, *right)
            }
            ScoringNode::Categories(feature, set, left, right) => (set.contains(&row.get(*feature)), *left, *right),
        };
        if left.min(right) <= at {
            return None;
        }
        at = if is_left { left } else { right };
    }
}

pub(super) struct BinnedFeature {
    /// Of each row, below `count`.
    pub(super) bins: Vec<u16>,
    pub(super) count: usize,
    /// Between the bins; `None` where these are categories.
    pub(super) thresholds: Option<Vec<f64>>,
    /// Whether every subset of the categories is tried.
    pub(super) is_unordered: bool,
}

/// A row that was drawn `count` times.
pub(super) struct Sample {
    pub(super) row: usize,
    pub(super) count: f64,
    pub(super) weight: f64,
    pub(super) label: f64,
    pub(super) class: usize,
}

pub(super) struct Grower<'a> {
    pub(super) params: &'a TreeParams,
    pub(super) features: &'a [BinnedFeature],
    pub(super) chance: Chance,
    pub(super) nodes: Vec<Node>,
    pub(super) max_nodes: usize,
}

struct Split {
    feature: usize,
    /// Ascending.
    left_bins: Vec<usize>,
    gain: f64,
}

impl Grower<'_> {
    /// Appends the tree over these rows, and gives the number of its root; `None` when there is no room for it.
    pub(super) fn grow(&mut self, samples: Vec<Sample>, depth: u8) -> Option<usize> {
        let (params, features, at) = (self.params, self.features, self.nodes.len());
        if at == self.max_nodes {
            return None;
        }
        let mut statistics = vec![0.0; params.width()];
        samples.iter().for_each(|sample| params.add(&mut statistics, sample));
        let impurity = params.impurity(&statistics);
        let split = if depth < params.max_depth && impurity > f64::EPSILON {
            self.best_split(&samples, &statistics)
        } else {
            None
        };
        self.nodes.push(Node { prediction: params.prediction(&statistics), impurity, statistics, split: None });
        let Some(Split { feature, left_bins, gain }) = split else { return Some(at) };
        let binned = &features[feature];
        let goes_left = |sample: &Sample| left_bins.binary_search(&usize::from(binned.bins[sample.row])).is_ok();
        let (left, right): (Vec<Sample>, Vec<Sample>) = samples.into_iter().partition(goes_left);
        let (left, right) = (self.grow(left, depth + 1)?, self.grow(right, depth + 1)?);
        let prediction = self.nodes[left].prediction;
        if params.prune && self.nodes.len() == at + 3 && prediction.total_cmp(&self.nodes[right].prediction).is_eq() {
            self.nodes.truncate(at + 1);
            self.nodes[at].prediction = prediction;
            return Some(at);
        }
        let condition: Vec<f64> = match &binned.thresholds {
            Some(thresholds) => vec![thresholds[left_bins.len() - 1]],
            None => left_bins.iter().map(|bin| *bin as f64).collect(),
        };
        self.nodes[at].split = Some((feature, condition, gain, right));
        Some(at)
    }

    fn best_split(&mut self, samples: &[Sample], whole: &[f64]) -> Option<Split> {
        let (params, width, count) = (self.params, whole.len(), self.features.len());
        let mut tried: Vec<usize> = (0..count).collect();
        if params.features_per_node < count {
            for at in 0..params.features_per_node {
                tried.swap(at, at + self.chance.below(count - at));
            }
            tried.truncate(params.features_per_node);
        }
        let mut best: Option<Split> = None;
        let (impurity, mut right) = (params.impurity(whole), whole.to_vec());
        for feature in tried {
            let binned = &self.features[feature];
            let mut histogram = vec![0.0_f64; binned.count * width];
            for sample in samples {
                params.add(&mut histogram[usize::from(binned.bins[sample.row]) * width..], sample);
            }
            let histogram: Vec<&[f64]> = histogram.chunks_exact(width).collect();
            params.each_split(binned, &histogram, |bins, left| {
                right.iter_mut().zip(whole.iter().zip(left)).for_each(|(rest, (all, part))| *rest = all - part);
                let gain = params.gain(impurity, left, &right);
                if gain >= params.min_gain && gain > best.as_ref().map_or(0.0, |best| best.gain) {
                    best = Some(Split { feature, left_bins: bins.to_vec(), gain });
                }
            });
        }
        best.as_mut()?.left_bins.sort_unstable();
        best
    }
}

impl TreeParams {
    /// Calls `visit` with the bins and the statistics of each left side that is tried.
    fn each_split(&self, feature: &BinnedFeature, histogram: &[&[f64]], mut visit: impl FnMut(&[usize], &[f64])) {
        let add =
            |sums: &mut [f64], bin: usize| sums.iter_mut().zip(histogram[bin]).for_each(|(sum, part)| *sum += part);
        let mut left = vec![0.0_f64; self.width()];
        let last = feature.count.saturating_sub(1);
        if feature.is_unordered {
            for subset in 1..(1_usize << last) {
                let bins: Vec<usize> = (0..last).filter(|bin| (subset >> *bin) & 1 == 1).collect();
                left.fill(0.0);
                bins.iter().for_each(|bin| add(&mut left, *bin));
                visit(&bins, &left);
            }
            return;
        }
        let mut order: Vec<usize> = (0..feature.count).collect();
        if feature.thresholds.is_none() {
            order.sort_by(|one, other| self.rank(histogram[*one]).total_cmp(&self.rank(histogram[*other])));
        }
        for (at, bin) in order.iter().enumerate().take(last) {
            add(&mut left, *bin);
            visit(&order[..=at], &left);
        }
    }

    /// What Spark orders categories by. With two classes it is the weight of the second one, not its share.
    fn rank(&self, statistics: &[f64]) -> f64 {
        match self.classes {
            _ if self.weight(statistics) == 0.0 => f64::MAX,
            0 | 1 => self.prediction(statistics),
            2 => statistics[1],
            _ => self.impurity(statistics),
        }
    }

    /// 0 when a side is too small.
    fn gain(&self, impurity: f64, left: &[f64], right: &[f64]) -> f64 {
        let is_small =
            |side: &[f64]| side[side.len() - 1] < self.min_rows.max(1.0) || self.weight(side) < self.min_weight;
        if is_small(left) || is_small(right) {
            return 0.0;
        }
        let total = self.weight(left) + self.weight(right);
        impurity - self.weight(left) / total * self.impurity(left) - self.weight(right) / total * self.impurity(right)
    }

    fn width(&self) -> usize {
        if self.impurity == Impurity::Variance { 4 } else { usize::from(self.classes) + 1 }
    }

    fn add(&self, statistics: &mut [f64], sample: &Sample) {
        statistics[sample.class] += sample.weight;
        if self.impurity == Impurity::Variance {
            statistics[1] += sample.weight * sample.label;
            statistics[2] += sample.weight * sample.label * sample.label;
        }
        statistics[self.width() - 1] += sample.count;
    }

    fn weight(&self, statistics: &[f64]) -> f64 {
        statistics.iter().take(usize::from(self.classes.max(1))).sum()
    }

    fn impurity(&self, statistics: &[f64]) -> f64 {
        let total = self.weight(statistics);
        let shares =
            statistics.iter().take(usize::from(self.classes)).map(|weight| weight / total).filter(|share| *share > 0.0);
        match self.impurity {
            _ if total <= 0.0 => 0.0,
            Impurity::Gini => shares.fold(1.0_f64, |rest, share| rest - share * share),
            Impurity::Entropy => shares.fold(0.0_f64, |sum, share| sum - share * (share.ln() / std::f64::consts::LN_2)),
            Impurity::Variance => (statistics[2] - statistics[1] * statistics[1] / total) / total,
        }
    }

    fn prediction(&self, statistics: &[f64]) -> f64 {
        match self.impurity {
            Impurity::Variance if statistics[0] > 0.0 => statistics[1] / statistics[0],
            Impurity::Variance => 0.0,
            Impurity::Gini | Impurity::Entropy => {
                argmax(statistics.iter().copied().take(usize::from(self.classes))) as f64
            }
        }
    }
}

/// The index of the first of the greatest values.
pub(super) fn argmax(values: impl Iterator<Item = f64>) -> usize {
    values.enumerate().fold((0, f64::NEG_INFINITY), |best, next| if next.1 > best.1 { next } else { best }).0
}

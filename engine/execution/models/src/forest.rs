//! Trees as a model keeps them, and what they say of many rows. Pure.
//!
//! Each row takes a step for each level of each tree, so a step has to be cheap. A value is first replaced by its rank: how many
//! limits of its feature are less. A step then compares two integers, and the rows and a tree stay in the caches of one core.

use serde::{Deserialize, Serialize};

/// Rows that walk over a tree side by side.
const LANES: usize = 8;
/// Rows that are ranked together, and then go through all trees.
const BLOCK: usize = 4_096;

/// Of one feature, for the rows that walk side by side.
type Ranks = [u32; LANES];

/// Nodes by their number, from the root on. A node goes on at `left` for a missing value and for one up to `limit`, otherwise at
/// the node after that. Where `left` is 0 the walk ends, and `value` counts.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Tree {
    feature: Vec<u16>,
    /// `None`: only missing values go left.
    limit: Vec<Option<f64>>,
    left: Vec<u16>,
    value: Vec<f64>,
}

/// One item of each list of a [`Tree`].
pub(super) struct Node {
    pub(super) feature: u16,
    pub(super) limit: Option<f64>,
    pub(super) left: u16,
    pub(super) value: f64,
}

impl Tree {
    pub(super) fn add_leaf(&mut self) {
        self.feature.push(0);
        self.limit.push(None);
        self.left.push(0);
        self.value.push(0.0);
    }

    pub(super) fn set_value(&mut self, node: usize, value: f64) {
        self.value.get_mut(node).into_iter().for_each(|old| *old = value);
    }

    /// Makes a condition of a leaf, with two new leaves; the number of the left one.
    pub(super) fn divide(&mut self, node: usize, feature: usize, limit: Option<f64>) -> usize {
        let left = self.left.len();
        let number = |number: usize| u16::try_from(number).unwrap_or(u16::MAX);
        self.feature.get_mut(node).into_iter().for_each(|old| *old = number(feature));
        self.limit.get_mut(node).into_iter().for_each(|old| *old = limit);
        self.left.get_mut(node).into_iter().for_each(|old| *old = number(left));
        self.add_leaf();
        self.add_leaf();
        left
    }

    /// The nodes, in the order of their numbers.
    pub(super) fn listed(&self) -> impl Iterator<Item = Node> {
        let parts = self.feature.iter().zip(&self.limit).zip(&self.left).zip(&self.value);
        parts.map(|(((&feature, &limit), &left), &value)| Node { feature, limit, left, value })
    }

    /// Feature, [`ordered`] limit and `left` of each node.
    fn nodes(&self) -> impl Iterator<Item = (u16, i64, u16)> {
        let conditions = self.feature.iter().zip(&self.limit).zip(&self.left);
        conditions.map(|((feature, limit), left)| (*feature, ordered(limit.unwrap_or(f64::NEG_INFINITY)), *left))
    }

    /// The tree as scoring walks over it. `None` when a walk would leave the tree, or never end.
    fn walk(&self, limits: &[Vec<i64>]) -> Option<Walk> {
        let count = self.left.len();
        if count == 0 || [self.feature.len(), self.limit.len(), self.value.len()] != [count; 3] {
            return None;
        }
        let mut steps = Vec::with_capacity(count);
        // How many steps lead to each node. Those of a node come after it.
        let mut ways = vec![0_usize; count];
        for (node, (feature, limit, left)) in self.nodes().enumerate() {
            let next = usize::from(left);
            if next == 0 {
                steps.push(Step { rank: u32::MAX, feature: 0, left: u16::try_from(node).ok()? });
                continue;
            }
            if next <= node || next + 1 >= count {
                return None;
            }
            let way = ways.get(node)? + 1;
            ways.get_mut(next..next + 2)?.iter_mut().for_each(|known| *known = way.max(*known));
            steps.push(Step { rank: rank_among(limits.get(usize::from(feature))?, limit), feature, left });
        }
        Some(Walk { steps, values: self.value.clone(), length: ways.into_iter().max()? })
    }
}

/// All trees of a model, ready to be asked.
#[derive(Debug)]
pub(super) struct Forest {
    /// Of each feature, the [`ordered`] limits that any tree has, ascending.
    limits: Vec<Vec<i64>>,
    walks: Vec<Walk>,
}

impl Forest {
    /// `None` when a tree contradicts itself, or asks for a feature that there is not.
    pub(super) fn of(trees: &[Tree], features: usize) -> Option<Self> {
        let mut limits: Vec<Vec<i64>> = vec![Vec::new(); features];
        for tree in trees {
            for (feature, limit, left) in tree.nodes() {
                if left != 0 {
                    limits.get_mut(usize::from(feature))?.push(limit);
                }
            }
        }
        for limits in &mut limits {
            limits.sort_unstable();
            limits.dedup();
        }
        let walks = trees.iter().map(|tree| tree.walk(&limits)).collect::<Option<Vec<Walk>>>()?;
        Some(Self { limits, walks })
    }

    /// Adds a leaf of each tree to the score of each row, in the order of the trees. `columns` are the features.
    pub(super) fn add_to(&self, scores: &mut Vec<f64>, columns: &[&[f64]]) {
        if self.walks.is_empty() {
            return;
        }
        let rows = scores.len();
        scores.resize(rows.next_multiple_of(LANES), 0.0);
        let (groups, _) = scores.as_chunks_mut::<LANES>();
        for (number, block) in groups.chunks_mut(BLOCK / LANES).enumerate() {
            let ranks = self.ranks(columns, number * BLOCK, block.len());
            for walk in &self.walks {
                for (group, ranks) in block.iter_mut().zip(ranks.chunks_exact(self.width())) {
                    walk.add_to(group, ranks);
                }
            }
        }
        scores.truncate(rows);
    }

    /// `[groups x features]`, from row `first` on. A row that a column does not have is a missing value.
    fn ranks(&self, columns: &[&[f64]], first: usize, groups: usize) -> Vec<Ranks> {
        let mut ranks = vec![[0_u32; LANES]; groups * self.width()];
        for (feature, (limits, column)) in self.limits.iter().zip(columns).enumerate() {
            let values: &[f64] = column.get(first..).unwrap_or_default();
            for (group, values) in ranks.chunks_exact_mut(self.width()).zip(values.chunks(LANES)) {
                let Some(lanes) = group.get_mut(feature) else { continue };
                for (rank, value) in lanes.iter_mut().zip(values) {
                    *rank = rank_among(limits, ordered(*value));
                }
            }
        }
        ranks
    }

    /// Features that a row has ranks of. Leaves look at the first one.
    fn width(&self) -> usize {
        self.limits.len().max(1)
    }
}

/// A tree that is asked about several rows at once. All of them take as many steps as the longest way has, and no rank is greater
/// than that of a leaf, so that a row stays there. So the processor has no branch to guess, and need not wait for one row to go on
/// with the next.
#[derive(Debug)]
struct Walk {
    steps: Vec<Step>,
    /// Of leaves.
    values: Vec<f64>,
    length: usize,
}

/// A node, small enough for a tree to stay near the processor.
#[derive(Debug, Clone, Copy)]
struct Step {
    /// Rows up to this rank go left.
    rank: u32,
    feature: u16,
    /// That of a leaf is the leaf itself.
    left: u16,
}

impl Walk {
    /// Adds what the tree says of each row. The lanes are written out, so that they stay in registers without the optimiser's help.
    fn add_to(&self, scores: &mut [f64; LANES], ranks: &[Ranks]) {
        let steps = self.steps.as_slice();
        let mut nodes = [0_usize; LANES];
        for _ in 0..self.length {
            nodes = [
                next_node(steps, nodes[0], ranks, 0),
                next_node(steps, nodes[1], ranks, 1),
                next_node(steps, nodes[2], ranks, 2),
                next_node(steps, nodes[3], ranks, 3),
                next_node(steps, nodes[4], ranks, 4),
                next_node(steps, nodes[5], ranks, 5),
                next_node(steps, nodes[6], ranks, 6),
                next_node(steps, nodes[7], ranks, 7),
            ];
        }
        let values = self.values.as_slice();
        scores[0] += values[nodes[0]];
        scores[1] += values[nodes[1]];
        scores[2] += values[nodes[2]];
        scores[3] += values[nodes[3]];
        scores[4] += values[nodes[4]];
        scores[5] += values[nodes[5]];
        scores[6] += values[nodes[6]];
        scores[7] += values[nodes[7]];
    }
}

/// Where the row in `lane` goes from `node`. No index can miss: [`Tree::walk`] has checked every node and feature.
#[inline(always)]
fn next_node(steps: &[Step], node: usize, ranks: &[Ranks], lane: usize) -> usize {
    let step = &steps[node];
    usize::from(step.left) + usize::from(step.rank < ranks[usize::from(step.feature)][lane])
}

/// How many limits are less than the number.
#[inline]
fn rank_among(limits: &[i64], number: i64) -> u32 {
    u32::try_from(limits.partition_point(|limit| *limit < number)).unwrap_or(u32::MAX)
}

/// An integer that compares as the number does. Both zeros are equal, and a missing value is less than all others.
#[inline]
fn ordered(number: f64) -> i64 {
    let bits = (number + 0.0).to_bits().cast_signed();
    // Of negative numbers, those with greater bits are less.
    if number.is_nan() { i64::MIN } else { bits ^ ((bits >> 63) & i64::MAX) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chance::Chance;

    const NUMBERS: [f64; 8] = [-1e300, -2.5, -1.0, -0.0, 0.0, 1e-300, 1.0, 2.5];

    /// One of the numbers, or none.
    fn drawn(chance: &mut Chance) -> Option<f64> {
        NUMBERS.get(chance.below(NUMBERS.len() + 1)).copied()
    }

    /// Over three features, with ways of different lengths.
    fn grown(chance: &mut Chance, conditions: usize) -> Tree {
        let mut tree = Tree::default();
        tree.add_leaf();
        let mut leaves = vec![0_usize];
        for _ in 0..conditions {
            let place = chance.below(leaves.len());
            let (node, feature) = (leaves.swap_remove(place), chance.below(3));
            let left = tree.divide(node, feature, drawn(chance));
            leaves.extend([left, left + 1]);
        }
        for leaf in leaves {
            tree.set_value(leaf, chance.share());
        }
        tree
    }

    /// As the manual describes it.
    fn leaf_of(tree: &Tree, columns: &[&[f64]], row: usize) -> f64 {
        let mut node = 0_usize;
        while tree.left[node] != 0 {
            let value = columns[usize::from(tree.feature[node])][row];
            let is_left = value.is_nan() || tree.limit[node].is_some_and(|limit| value <= limit);
            node = usize::from(tree.left[node]) + usize::from(!is_left);
        }
        tree.value[node]
    }

    #[test]
    fn ranks_lead_to_the_same_leaves_as_values() {
        let mut chance = Chance::new(1, 1);
        let trees: Vec<Tree> = (0..12_usize).map(|number| grown(&mut chance, 3 * number)).collect();
        let forest = Forest::of(&trees, 3).unwrap();
        for rows in [0, 1, LANES, BLOCK + LANES + 3] {
            let mut column = || (0..rows).map(|_| drawn(&mut chance).unwrap_or(f64::NAN)).collect::<Vec<f64>>();
            let values = [column(), column(), column()];
            let columns: Vec<&[f64]> = values.iter().map(Vec::as_slice).collect();
            let score = |row: usize| trees.iter().fold(0.5_f64, |sum, tree| sum + leaf_of(tree, &columns, row));
            let expected: Vec<f64> = (0..rows).map(score).collect();
            let mut scores = vec![0.5; rows];
            forest.add_to(&mut scores, &columns);
            assert_eq!(scores, expected, "{rows} rows");
        }
    }
}

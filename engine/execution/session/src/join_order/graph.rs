//! Relations and their equal columns: the rows of any set of them, and the cheapest order of joins. Pure.
//!
//! Columns are numbered through all relations. The rows of a set do not depend on the order in which it is joined.

use std::collections::BTreeMap;

use datafusion::physical_expr::PhysicalExprRef;

use super::conditions::{Basis, Values, share};
use super::estimate::{Estimate, MOST_ROWS};

/// Up to so many relations, all orders are compared. The work triples with each one.
const MOST_COMPARED: usize = 10;
/// Another order is taken when it costs at most this share of the written one, because estimates are rough.
const WORTH_CHANGING: f64 = 0.8;
/// The costs of a row that is kept in memory, and of one that is looked up. A row that a join gives costs 1.
const BUILD_COST: f64 = 2.0;
const PROBE_COST: f64 = 0.5;
/// Parts of a condition over several relations are often conditions of single ones, too, and would count twice.
const LEAST_SHARE: f64 = 0.05;
/// So many times longer is the range of a key of which another column uses only a stretch, as sales do of a calendar.
const TIMES_WIDER: f64 = 10.0;
/// So many times more values has a key of which another column uses only a sample.
const TIMES_DENSER: f64 = 4.0;

/// Relations, each as the bit of its number.
pub(super) type Set = u64;
/// A join of two sets.
pub(super) type Step = (Set, Set);

/// What the search knows.
#[derive(Default)]
pub(super) struct Graph {
    /// The largest table first.
    relations: Vec<Relation>,
    columns: Vec<Values>,
    classes: Vec<Class>,
    /// Shares of rows that are left as soon as these relations are joined.
    conditions: Vec<(Set, f64)>,
    /// The same in the written order only. In any other order, these conditions come last.
    late_conditions: Vec<(Set, f64)>,
}

struct Relation {
    set: Set,
    rows: f64,
    whole: f64,
}

/// Columns that are all equal.
struct Class {
    relations: Set,
    members: Vec<Member>,
    /// Whether nothing is known of the numbers of their values.
    is_guessed: bool,
}

/// A column of a class.
struct Member {
    relation: Set,
    /// The number of its values.
    distinct: f64,
    /// The length of their range.
    span: Option<f64>,
}

impl Graph {
    /// Of relations in which these pairs of columns are `equal`.
    pub(super) fn new(relations: &[&Estimate], equal: &[(usize, usize)]) -> Self {
        let mut graph = Self::default();
        let mut owners: Vec<Set> = Vec::new();
        for (number, relation) in relations.iter().enumerate() {
            let set: Set = 1 << number;
            graph.relations.push(Relation { set, rows: relation.rows, whole: relation.whole });
            graph.columns.extend(relation.columns.iter().copied());
            owners.resize(graph.columns.len(), set);
        }
        graph.relations.sort_by(|one, other| other.whole.total_cmp(&one.whole));
        for class in classes(equal) {
            let member = |column: &usize| Some((*owners.get(*column)?, *graph.columns.get(*column)?));
            let members: Vec<(Set, Values)> = class.iter().filter_map(member).collect();
            graph.classes.push(Class::of(&members));
        }
        graph
    }

    /// With a condition over the columns of these relations.
    pub(super) fn add_condition(&mut self, relations: Set, condition: &PhysicalExprRef) {
        self.conditions.push((relations, share(condition, &mut self.columns.clone()).max(LEAST_SHARE)));
    }

    /// With a condition that was written at the join of these relations, and must not see other rows.
    pub(super) fn add_late_condition(&mut self, relations: Set, condition: &PhysicalExprRef) {
        self.late_conditions.push((relations, share(condition, &mut self.columns.clone()).max(LEAST_SHARE)));
    }

    /// Of all relations together, with all their columns.
    pub(super) fn estimate(self) -> Estimate {
        let whole = self.relations.first().map_or(1.0, |largest| largest.whole);
        Estimate { rows: self.written_rows(Set::MAX), whole, columns: self.columns }
    }

    /// The joins of a clearly cheaper order. Each of them has equal columns.
    pub(super) fn better_than(&self, written: &[Step]) -> Option<Vec<Step>> {
        let best = match self.relations.len() {
            0..=2 => return None,
            3..=MOST_COMPARED => self.cheapest()?,
            _ => self.greedy()?,
        };
        let before: f64 = written.iter().map(|step| self.cost(*step, |set| self.written_rows(set))).sum();
        let after: f64 = best.iter().map(|step| self.cost(*step, |set| self.rows(set))).sum();
        (after < before * WORTH_CHANGING).then_some(best)
    }

    /// Dynamic programming: the best order of a set is made of those of two parts of it.
    fn cheapest(&self) -> Option<Vec<Step>> {
        let all: Set = (1 << self.relations.len()) - 1;
        // For each set that can be joined: its rows, its cost and the left side of its last join.
        let mut best: BTreeMap<Set, (f64, f64, Set)> = BTreeMap::new();
        for set in 1..=all {
            if set.is_power_of_two() {
                best.insert(set, (self.rows(set), 0.0, 0));
                continue;
            }
            let mut found: Option<(f64, f64, Set)> = None;
            let mut left = (set - 1) & set;
            // Parts come in falling order, so the second half would repeat the first.
            while left > set ^ left {
                let right = set ^ left;
                if let (Some(one), Some(other)) = (best.get(&left), best.get(&right))
                    && self.between(left, right).next().is_some()
                {
                    let rows = found.map_or_else(|| self.rows(set), |(rows, ..)| rows);
                    let cost = one.1 + other.1 + self.cost_of_rows((left, right), one.0, other.0, rows);
                    if found.is_none_or(|(_, least, _)| cost < least) {
                        found = Some((rows, cost, left));
                    }
                }
                left = (left - 1) & set;
            }
            best.extend(found.map(|found| (set, found)));
        }
        let (mut steps, mut open) = (Vec::new(), vec![all]);
        while let Some(set) = open.pop() {
            if !set.is_power_of_two() {
                let left = best.get(&set)?.2;
                steps.push((left, set ^ left));
                open.extend([left, set ^ left]);
            }
        }
        Some(steps)
    }

    /// Always the join that gives the fewest rows.
    fn greedy(&self) -> Option<Vec<Step>> {
        let mut sets: Vec<Set> = self.relations.iter().map(|relation| relation.set).collect();
        let mut steps = Vec::new();
        while sets.len() > 1 {
            let pairs = sets.iter().flat_map(|left| sets.iter().map(move |right| (*left, *right)));
            let joins = pairs.filter(|(left, right)| left < right && self.between(*left, *right).next().is_some());
            let weighed = joins.map(|(left, right)| {
                let doubt = self.doubt((left, right), self.rows(left).min(self.rows(right)));
                (self.rows(left | right) * doubt, left, right)
            });
            let (_, left, right) = weighed.min_by(|one, other| one.0.total_cmp(&other.0))?;
            sets.retain(|set| *set != left && *set != right);
            sets.push(left | right);
            steps.push((left, right));
        }
        Some(steps)
    }

    fn cost(&self, (left, right): Step, rows: impl Fn(Set) -> f64) -> f64 {
        self.cost_of_rows((left, right), rows(left), rows(right), rows(left | right))
    }

    fn cost_of_rows(&self, step: Step, left: f64, right: f64, joined: f64) -> f64 {
        let (smaller, larger) = (left.min(right), left.max(right));
        joined * self.doubt(step, smaller) + smaller * BUILD_COST + larger * PROBE_COST
    }

    /// How many times more rows the join may give. A text that is taken for a key may have a handful of values.
    fn doubt(&self, (left, right): Step, smaller_rows: f64) -> f64 {
        if self.between(left, right).all(|class| class.is_guessed) { smaller_rows.sqrt() } else { 1.0 }
    }

    fn between(&self, left: Set, right: Set) -> impl Iterator<Item = &Class> {
        self.classes.iter().filter(move |class| class.relations & left != 0 && class.relations & right != 0)
    }

    fn written_rows(&self, set: Set) -> f64 {
        (self.rows(set) * left_by(&self.late_conditions, set)).max(1.0)
    }

    fn rows(&self, set: Set) -> f64 {
        let (mut rows, mut joined): (f64, Set) = (1.0, 0);
        for relation in self.relations.iter().filter(|relation| relation.set & set != 0) {
            rows = (rows * relation.rows / self.keys(relation, joined) * self.overlap(relation, set)).min(MOST_ROWS);
            joined |= relation.set;
        }
        (rows * left_by(&self.conditions, set)).max(1.0)
    }

    /// Of how many pairs of rows one matches, when the relation is joined with `larger` ones. Several columns that it shares
    /// with one of them are one key, which has no more values than the smaller table has rows.
    fn keys(&self, relation: &Relation, larger: Set) -> f64 {
        let mut by_partner: BTreeMap<Option<Set>, f64> = BTreeMap::new();
        for class in self.between(relation.set, larger) {
            let partner = self.relations.iter().map(|other| other.set).find(|set| set & class.relations & larger != 0);
            let values = class.distinct(relation.set).max(class.distinct(larger));
            let keys = by_partner.entry(partner).or_insert(1.0);
            *keys = (*keys * values).min(relation.whole).max(values).max(*keys);
        }
        by_partner.values().product()
    }

    /// How many times more rows match than by chance. A query asks a calendar for days that have sales. So the rows that other
    /// joins leave of a wide relation are taken to lie in the stretch that is used, like those that its own condition leaves.
    fn overlap(&self, relation: &Relation, set: Set) -> f64 {
        let (own, others) = (relation.set, set & !relation.set);
        let plain = self.between(own, others).filter(|class| !class.is_wider(own, others));
        let kept: f64 = plain.map(|class| (class.distinct(others) / class.distinct(own)).min(1.0)).product();
        let times = |class: &Class| class.distinct(own) / (relation.rows * kept).max(class.distinct(others));
        self.between(own, others).filter(|class| class.is_wider(own, others)).map(times).fold(1.0, f64::max)
    }
}

impl Class {
    /// Values that were not counted may be far fewer than their bounds allow. They are taken to refer to the smallest column
    /// that can have them all.
    ///
    /// A column may use a sample from all over a key. A condition on the key's table then leaves the same share of both, so
    /// the key counts with the values that it had before.
    fn of(columns: &[(Set, Values)]) -> Self {
        let distinct = |values: &Values| {
            let others = columns.iter().filter(|(_, other)| values.basis != Basis::Count && other.covers(values));
            others.map(|(_, other)| other.domain).fold(values.distinct, f64::min)
        };
        let member = |(relation, values): &(Set, Values)| {
            let is_sample = |other: &Values| other.domain * TIMES_DENSER <= values.domain && other.covers(values);
            let is_sampled = values.basis == Basis::Count && columns.iter().any(|(_, other)| is_sample(other));
            let distinct = match values.span() {
                Some(span) if is_sampled => values.domain.min(span).max(values.distinct),
                _ => distinct(values),
            };
            Member { relation: *relation, distinct, span: values.span() }
        };
        Self {
            relations: columns.iter().fold(0, |all, (relation, _)| all | relation),
            members: columns.iter().map(member).collect(),
            is_guessed: columns.iter().all(|(_, values)| values.basis == Basis::Rows),
        }
    }

    /// The values that are left when these relations are joined.
    fn distinct(&self, set: Set) -> f64 {
        self.among(set).map(|member| member.distinct).fold(MOST_ROWS, f64::min)
    }

    /// Whether one of the other relations uses only a stretch of the values that this one has.
    fn is_wider(&self, relation: Set, others: Set) -> bool {
        let span = |set: Set| self.among(set).filter_map(|member| member.span).reduce(f64::min);
        span(relation).zip(span(others)).is_some_and(|(own, used)| own > used * TIMES_WIDER)
    }

    fn among(&self, set: Set) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(move |member| member.relation & set != 0)
    }
}

/// The columns that are equal, also by way of others. Each class is sorted.
pub(super) fn classes(equal: &[(usize, usize)]) -> Vec<Vec<usize>> {
    let mut classes: Vec<Vec<usize>> = Vec::new();
    for (one, other) in equal {
        let (met, apart): (Vec<Vec<usize>>, Vec<Vec<usize>>) =
            classes.into_iter().partition(|class| class.contains(one) || class.contains(other));
        let mut class: Vec<usize> = met.into_iter().flatten().chain([*one, *other]).collect();
        class.sort_unstable();
        class.dedup();
        classes = apart;
        classes.push(class);
    }
    classes
}

fn left_by(conditions: &[(Set, f64)], set: Set) -> f64 {
    conditions.iter().filter(|(relations, _)| relations & !set == 0).map(|(_, share)| *share).product()
}

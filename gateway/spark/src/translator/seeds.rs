//! The seeds of `rand`, `randn` and `uuid`, by which a data frame has the same values at each read. Edge: asks for columns.
//!
//! Clients of Spark 4 send a seed also where a program has none. A call with a seed is a window function in the engine, so it stays
//! only where one may stand. The files of a table arrive in any order, so rows take the numbers in the order of their values.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use arrow::datatypes::{DataType, Schema};
use lake_job_sql::MAKE_ROWS;
use lake_proto::Fault;
use lake_spark_proto::{Sample, StatSampleBy};
use lake_syntax::{
    Call, Expr, ExprId, FrameBound, FrameUnits, Literal, NodeId, Plan, PlanId, SortKey, Transform, Window, WindowFrame,
};

use super::nodes::ascending;
use super::unseeded::marked;
use super::{Streams, Translator};
use crate::part::Lendable;
use crate::settings::RANDOM_AGGREGATE;

const RANDOM: [&str; 4] = ["rand", "randn", "random", "uuid"];
/// By this frame the engine takes the order of sorted rows first, and the keys of the window only for ties.
const TIES_ONLY: WindowFrame =
    WindowFrame { units: FrameUnits::Rows, start: FrameBound::CurrentRow, end: FrameBound::CurrentRow };

impl Translator<'_> {
    /// Seeds the random values of new columns. Rows that come in one order get the numbers that they get in Spark.
    pub(super) async fn seed_columns(&mut self, items: &[ExprId], input: PlanId) -> Result<(), Fault> {
        let calls = self.add_seeds(items);
        let calls = self.replace_unseeded(calls, input)?;
        if calls.is_empty() || self.seed_by_partition(&calls, input).await? || self.has_fixed_order(input) {
            return Ok(());
        }
        self.order_by_values(calls, input).await
    }

    /// Seeds those that choose or order rows.
    pub(super) async fn seed_by_values(&mut self, values: &[ExprId], input: PlanId) -> Result<(), Fault> {
        let calls = self.add_seeds(values);
        let calls = self.replace_unseeded(calls, input)?;
        if calls.is_empty() || self.seed_by_partition(&calls, input).await? {
            return Ok(());
        }
        self.order_by_values(calls, input).await
    }

    /// Whether it is a plain sample of a range with several partitions.
    pub(super) fn samples_partitions(&self, sample: &Sample, input: PlanId) -> bool {
        let is_plain = !sample.with_replacement() && !sample.deterministic_order && sample.lower_bound <= 0.0;
        is_plain && (0.0..=1.0).contains(&sample.upper_bound) && self.is_sliced_range(input)
    }

    /// Keeps each row with the probability `share`.
    pub(super) async fn bernoulli_sample(
        &mut self,
        share: ExprId,
        seed: Option<i64>,
        input: PlanId,
    ) -> Result<PlanId, Fault> {
        let random = self.call("rand", Vec::new());
        if let Some(seed) = seed {
            let seed = self.constant(Literal::BigInt(seed));
            self.seeds.insert(random, seed);
        }
        self.seed_by_values(&[random], input).await?;
        let condition = self.formula("$1 < $2", &[random, share])?;
        Ok(self.plan(Plan::Filter { input, condition }))
    }

    pub(super) fn sample_seed(&self, sample: &Sample) -> Option<i64> {
        sample.seed.or_else(|| self.default_seed(0)).filter(|_| self.keeps_seeds())
    }

    pub(super) async fn sample_by(&mut self, sample: &StatSampleBy, input: PlanId) -> Result<PlanId, Fault> {
        let (column, mut branches) = (self.value(sample.col.as_ref())?, Vec::new());
        for fraction in &sample.fractions {
            let stratum = self.literal(&fraction.stratum.clone().unwrap_or_default())?;
            branches.push((self.formula("$1 <=> $2", &[column, stratum])?, self.double(fraction.fraction)));
        }
        let mut share = self.double(0.0);
        if !branches.is_empty() {
            share = self.expr(Expr::Case { operand: None, branches, otherwise: Some(share) });
        }
        self.bernoulli_sample(share, sample.seed, input).await
    }

    /// Spark refuses random values in `agg()`.
    pub(super) fn note_random_aggregates(&mut self, items: &[ExprId]) {
        let is_random = |node| matches!(node, NodeId::Expr(id) if self.is_random(id));
        if items.iter().flat_map(|item| self.tree.descendants(*item)).any(is_random) {
            self.triggers.insert(RANDOM_AGGREGATE.to_owned());
        }
    }

    pub(super) fn is_random(&self, id: ExprId) -> bool {
        matches!(&self.tree[id], Expr::Call(call) if RANDOM.contains(&call.name.as_str()) && call.window.is_none())
    }

    /// Gives random calls their seeds, and returns those of them that are computed for the rows of the input.
    fn add_seeds(&mut self, roots: &[ExprId]) -> Vec<ExprId> {
        if !self.keeps_seeds() {
            return Vec::new();
        }
        let (mut calls, mut is_aggregated) = (Vec::new(), false);
        let mut open: Vec<NodeId> = roots.iter().map(|root| NodeId::Expr(*root)).collect();
        while let Some(node) = open.pop() {
            let NodeId::Expr(id) = node else { continue };
            match &self.tree[id] {
                _ if self.is_random(id) => calls.push(id),
                // A window comes before these rows are made: they would share one value.
                Expr::Call(call) if MAKE_ROWS.contains(&call.name.as_str()) => return Vec::new(),
                Expr::Call(call) if call.window.is_none() && self.client.is_aggregate(&call.name) => {
                    is_aggregated = true
                }
                Expr::Lambda { .. } => {}
                _ => open.extend(self.tree.children(node)),
            }
        }
        let mut seeded = Vec::new();
        for (index, id) in calls.into_iter().enumerate() {
            let default = self.default_seed(index).map(|seed| self.constant(Literal::BigInt(seed)));
            let Expr::Call(call) = &mut self.tree[id] else { continue };
            if call.arguments.is_empty() {
                call.arguments.extend(self.seeds.remove(&id).or(default));
            }
            seeded.extend((!call.arguments.is_empty() && !is_aggregated).then_some(id));
        }
        seeded
    }

    pub(super) fn all_sort_keys(&mut self, columns: &Schema) -> Result<Vec<SortKey>, Fault> {
        let mut keys = Vec::new();
        for (index, field) in
            columns.fields().iter().enumerate().filter(|(_, field)| *field.data_type() != DataType::Null)
        {
            let column = self.expr(Expr::Ordinal(index));
            // Maps have no order.
            keys.push(if field.data_type().is_nested() {
                self.formula("CAST($1 AS STRING)", &[column])?
            } else {
                column
            });
        }
        Ok(ascending(&keys))
    }

    /// In Spark each partition has a sequence of its own. Returns whether the partitions of the rows are known.
    async fn seed_by_partition(&mut self, calls: &[ExprId], input: PlanId) -> Result<bool, Fault> {
        let Some(partition) = Box::pin(self.slice_number(input)).await? else { return Ok(false) };
        for id in calls {
            if let Expr::Call(call) = &mut self.tree[*id] {
                call.window =
                    Some(Window { partition_by: vec![partition], order_by: Vec::new(), frame: Some(TIES_ONLY) });
            }
        }
        Ok(true)
    }

    async fn order_by_values(&mut self, calls: Vec<ExprId>, input: PlanId) -> Result<(), Fault> {
        let columns = Box::pin(self.columns(input)).await?;
        let window =
            Window { partition_by: Vec::new(), order_by: self.all_sort_keys(&columns)?, frame: Some(TIES_ONLY) };
        for id in calls {
            if let Expr::Call(call) = &mut self.tree[id] {
                call.window = (!window.order_by.is_empty()).then(|| window.clone());
            }
        }
        Ok(())
    }

    /// Each round of a stream would get the same values, and the columns of a subquery cannot be asked for.
    fn keeps_seeds(&self) -> bool {
        !self.step.is_correlated && !self.reads_stream()
    }

    fn reads_stream(&self) -> bool {
        self.streams == Streams::NewRows || self.lent.iter().any(|(_, lent)| matches!(lent, Lendable::Stream(_)))
    }

    /// The seed that classic Spark would have drawn when the data frame was made. `index` distinguishes its calls.
    fn default_seed(&self, index: usize) -> Option<i64> {
        let mut hasher = DefaultHasher::new();
        if self.client.session.has_own_workers() && self.job.is_none() {
            // Counted, because a hash of 32 bits would repeat in a long stream, and its UUIDs with it.
            self.client.id.hash(&mut hasher);
            return Some(marked(
                hasher.finish().cast_signed() ^ (self.step.plan_id? << 6).wrapping_add(index.try_into().ok()?),
            ));
        }
        (&self.client.id, self.step.plan_id?, index).hash(&mut hasher);
        (self.client.warehouse.policy().follows_spark && self.job.is_none())
            .then(|| (hasher.finish() >> 1).cast_signed())
    }

    /// Whether a plan reads one partition, of a range, a cache or the client's rows, and never shuffles it.
    pub(super) fn has_fixed_order(&self, root: PlanId) -> bool {
        let is_one_partition = |name: &[String]| {
            self.lent.iter().any(|(table, lent)| name.last() == Some(table) && matches!(lent, Lendable::Rows(_)))
        };
        let mut open = vec![NodeId::Plan(root)];
        while let Some(node) = open.pop() {
            let is_fixed = match node {
                NodeId::Plan(id) if self.cached.contains_key(&id) => continue,
                NodeId::Plan(id) => match &self.tree[id] {
                    Plan::Table { name, .. } => is_one_partition(name),
                    Plan::TableFunction(call) => call.name == "range",
                    Plan::Select(select) => select.grouping.is_none() && select.distinct.is_none(),
                    Plan::Transform { transform, .. } => !matches!(**transform, Transform::Deduplicate { .. }),
                    other => !matches!(other, Plan::Join(_) | Plan::SetOperation { .. } | Plan::Pivot(_)),
                },
                NodeId::Expr(id) => match &self.tree[id] {
                    Expr::Call(call) => call
                        .window
                        .as_ref()
                        .is_none_or(|window| window.partition_by.is_empty() || is_by_partition(call)),
                    other => !matches!(other, Expr::Subquery { .. }),
                },
            };
            if !is_fixed {
                return false;
            }
            open.extend(self.tree.children(node));
        }
        true
    }
}

/// Whether the window only tells a random call the partitions of its rows, which stay where they are.
pub(super) fn is_by_partition(call: &Call) -> bool {
    RANDOM.contains(&call.name.as_str())
        && call.window.as_ref().is_some_and(|window| window.frame == Some(TIES_ONLY) && window.order_by.is_empty())
}

//! How many rows a node is expected to give, and which values. Pure.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use datafusion::common::JoinType;
use datafusion::common::stats::Precision;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::coop::CooperativeExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::{CrossJoinExec, HashJoinExec, NestedLoopJoinExec};
use datafusion::physical_plan::limit::{GlobalLimitExec, LocalLimitExec};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::statistics::{StatisticsArgs, StatisticsContext};
use datafusion::physical_plan::union::UnionExec;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowAggExec};
use lake_engine_base::origins::is_scan;
use lake_engine_delta::DeltaFilesScanExec;
use lake_engine_files::FilesScanExec;
use lake_engine_optimizer::rules::whole_batches;

use super::Plan;
use super::conditions::{UNKNOWN_SHARE, Values, position, share};
use super::graph::Graph;
use super::region::Region;
use crate::security_barrier::SecurityBarrierExec;
use crate::subplan_exec::SubplanExec;

/// Estimates end here, so that their products stay finite.
pub(super) const MOST_ROWS: f64 = 1e30;
/// The share of an outer join's rows that are taken to have no match. A query that asks for them expects some.
const UNMATCHED_SHARE: f64 = 0.5;

/// What a node gives.
#[derive(Debug, Clone)]
pub(super) struct Estimate {
    /// At least one.
    pub rows: f64,
    /// The rows if no condition left any out.
    pub whole: f64,
    /// One for each column of the node.
    pub columns: Vec<Values>,
}

/// The estimates that were made, by the address of the node. The node is kept, so that no other one gets its address.
#[derive(Default)]
pub(super) struct Estimates(BTreeMap<usize, (Plan, Option<Rc<Estimate>>)>);

impl Estimates {
    /// None when the rows of a table below the node are unknown, or what a node does with them.
    pub(super) fn of(&mut self, node: &Plan) -> Option<Rc<Estimate>> {
        let address = Arc::as_ptr(node).cast::<()>().addr();
        if let Some((_, known)) = self.0.get(&address) {
            return known.clone();
        }
        let estimate = self.made(node).map(|estimate| Rc::new(estimate.fitted(node)));
        self.0.insert(address, (Arc::clone(node), estimate.clone()));
        estimate
    }

    fn made(&mut self, node: &Plan) -> Option<Estimate> {
        // First, because a closed barrier is a leaf, as scans are.
        if let Some(barrier) = node.downcast_ref::<SecurityBarrierExec>() {
            // The bounds may be values of hidden rows.
            let hidden = self.of(barrier.input())?;
            let columns = hidden.columns.iter().map(|values| Values { range: None, ..*values }).collect();
            return Some(Estimate { columns, ..*hidden });
        }
        if let Some(subplan) = node.downcast_ref::<SubplanExec>() {
            return self.of(subplan.input()).map(Rc::unwrap_or_clone);
        }
        if is_scan(node) {
            return scanned(node);
        }
        if let Some(region) = Region::of(node) {
            return Some(region.graph(self)?.estimate().with_columns(&region.output));
        }
        let inputs: Vec<Rc<Estimate>> =
            node.children().into_iter().map(|input| self.of(input)).collect::<Option<_>>()?;
        match inputs.as_slice() {
            _ if node.is::<UnionExec>() => united(&inputs),
            [input] => over_one(node, input),
            [left, right] => over_two(node, left, right),
            _ => None,
        }
    }
}

impl Estimate {
    fn with_columns(self, chosen: &[usize]) -> Self {
        let columns = chosen.iter().map(|column| self.values(Some(*column))).collect();
        Self { columns, ..self }
    }

    pub(super) fn values(&self, column: Option<usize>) -> Values {
        column.and_then(|column| self.columns.get(column)).copied().unwrap_or_else(|| Values::unknown(self.whole))
    }

    /// With the node's limit and number of columns, and no more values than rows.
    fn fitted(mut self, node: &Plan) -> Self {
        if let Some(limit) = node.fetch() {
            (self.rows, self.whole) = (self.rows.min(limit as f64), self.whole.min(limit as f64));
        }
        self.rows = self.rows.clamp(1.0, MOST_ROWS);
        self.whole = self.whole.min(MOST_ROWS).max(self.rows);
        self.columns.resize(node.schema().fields().len(), Values::unknown(self.whole));
        for values in &mut self.columns {
            (values.distinct, values.domain) = (values.distinct.min(self.rows), values.domain.min(self.whole));
        }
        self
    }
}

/// The rows of a scan. This reads no sketches.
pub(super) fn rows_of_scan(node: &Plan) -> Option<f64> {
    let statistics = StatisticsContext::new().compute(node.as_ref(), &StatisticsArgs::new()).ok()?;
    statistics.num_rows.get_value().map(|rows| *rows as f64)
}

/// Our scans know more than their statistics say. DataFusion does not get it, so its own choices do not depend on it.
fn scanned(node: &Plan) -> Option<Estimate> {
    let statistics = StatisticsContext::new().compute(node.as_ref(), &StatisticsArgs::new()).ok()?;
    let rows = (*statistics.num_rows.get_value()? as f64).max(1.0);
    let (table, files) = (node.downcast_ref::<DeltaFilesScanExec>(), node.downcast_ref::<FilesScanExec>());
    let (schema, mut columns) = (node.schema(), Vec::new());
    for (field, stated) in schema.fields().iter().zip(&statistics.column_statistics) {
        let mut known = files.and_then(|scan| scan.estimate(field)).unwrap_or(stated).clone();
        if let Some(count) = table.and_then(|scan| scan.distinct_count(field.name())) {
            known.distinct_count = Precision::Inexact(count);
        }
        columns.push(Values::of(&known, rows));
    }
    Some(Estimate { rows, whole: rows, columns })
}

fn united(inputs: &[Rc<Estimate>]) -> Option<Estimate> {
    let (first, others) = inputs.split_first()?;
    let mut all = Estimate::clone(first);
    for other in others {
        (all.rows, all.whole) = (all.rows + other.rows, all.whole + other.whole);
        for (values, more) in all.columns.iter_mut().zip(&other.columns) {
            if more.domain > values.domain {
                *values = *more;
            }
        }
    }
    Some(all)
}

fn over_one(node: &Plan, input: &Estimate) -> Option<Estimate> {
    let values = |expression: &PhysicalExprRef| input.values(position(expression));
    if let Some(filter) = node.downcast_ref::<FilterExec>() {
        let mut left = input.clone();
        left.rows *= share(filter.predicate(), &mut left.columns);
        return Some(projected(left, filter.projection().as_deref()));
    }
    if let Some(projection) = node.downcast_ref::<ProjectionExec>() {
        let columns = projection.expr().iter().map(|column| values(&column.expr)).collect();
        return Some(Estimate { rows: input.rows, whole: input.whole, columns });
    }
    if let Some(aggregate) = node.downcast_ref::<AggregateExec>() {
        let columns: Vec<Values> = aggregate.group_expr().expr().iter().map(|(key, _)| values(key)).collect();
        let rows = columns.iter().map(|key| key.distinct).product::<f64>().min(input.rows);
        let whole = columns.iter().map(|key| key.domain).product::<f64>().min(input.whole);
        return Some(Estimate { rows, whole, columns });
    }
    let is_limit = node.is::<GlobalLimitExec>() || node.is::<LocalLimitExec>();
    let is_window = node.is::<WindowAggExec>() || node.is::<BoundedWindowAggExec>();
    let is_move = node.is::<SortExec>() || node.is::<RepartitionExec>() || node.is::<CoalescePartitionsExec>();
    let is_move = is_move || node.is::<SortPreservingMergeExec>() || whole_batches::is_one(node.as_ref());
    (is_limit || is_window || is_move || node.is::<CooperativeExec>()).then(|| input.clone())
}

fn over_two(node: &Plan, left: &Estimate, right: &Estimate) -> Option<Estimate> {
    let Some(join) = node.downcast_ref::<HashJoinExec>() else {
        let pairs = left.rows * right.rows;
        if let Some(join) = node.downcast_ref::<NestedLoopJoinExec>() {
            let matches = if join.filter().is_some() { pairs * UNKNOWN_SHARE } else { pairs };
            return Some(projected(joined(*join.join_type(), left, right, matches), join.projection().as_deref()));
        }
        return node.is::<CrossJoinExec>().then(|| joined(JoinType::Inner, left, right, pairs));
    };
    let pair = |(one, other): &(PhysicalExprRef, PhysicalExprRef)| {
        Some((position(one)?, left.columns.len() + position(other)?))
    };
    let equal: Vec<(usize, usize)> = join.on().iter().map(pair).collect::<Option<_>>()?;
    let matches = Graph::new(&[left, right], &equal).estimate().rows;
    Some(projected(joined(*join.join_type(), left, right, matches), join.projection.as_deref()))
}

/// Of a join in which so many pairs of rows match.
fn joined(kind: JoinType, left: &Estimate, right: &Estimate, matches: f64) -> Estimate {
    let of_one = |side: &Estimate, rows: f64| Estimate { rows, ..side.clone() };
    let of_both = |rows: f64, left_nulls: f64, right_nulls: f64| Estimate {
        rows,
        whole: left.whole.max(right.whole),
        columns: [padded(left, left_nulls), padded(right, right_nulls)].concat(),
    };
    match kind {
        JoinType::Inner => of_both(matches, 0.0, 0.0),
        JoinType::Left => of_both(matches.max(left.rows), 0.0, UNMATCHED_SHARE),
        JoinType::Right => of_both(matches.max(right.rows), UNMATCHED_SHARE, 0.0),
        JoinType::Full => of_both(matches.max(left.rows).max(right.rows), UNMATCHED_SHARE, UNMATCHED_SHARE),
        JoinType::LeftSemi => of_one(left, matches.min(left.rows)),
        JoinType::RightSemi => of_one(right, matches.min(right.rows)),
        JoinType::LeftAnti | JoinType::LeftMark => left.clone(),
        JoinType::RightAnti | JoinType::RightMark => right.clone(),
    }
}

/// The columns of a side, with at least this share of NULLs.
fn padded(side: &Estimate, nulls: f64) -> Vec<Values> {
    side.columns.iter().map(|values| Values { nulls: values.nulls.max(nulls), ..*values }).collect()
}

fn projected(estimate: Estimate, chosen: Option<&[usize]>) -> Estimate {
    match chosen {
        Some(chosen) => estimate.with_columns(chosen),
        None => estimate,
    }
}

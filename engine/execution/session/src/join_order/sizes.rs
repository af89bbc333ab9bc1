//! What a plan is expected to read, compare and sort. Masters choose by it how a query is cut. Pure.

use std::cell::LazyCell;
use std::sync::Arc;

use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::physical_expr::{PhysicalExprRef, ScalarFunctionExpr};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::joins::{CrossJoinExec, HashJoinExec, NestedLoopJoinExec};
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::statistics::{StatisticsArgs, StatisticsContext};
use datafusion::physical_plan::unnest::UnnestExec;
use lake_engine_base::origins::is_scan;
use lake_engine_delta::DeltaFilesScanExec;

use super::Plan;
use super::conditions::position;
use super::estimate::{Estimate, Estimates, rows_of_scan};
use crate::subplan_exec::inputs;

/// Bytes of a value whose type has no fixed width, at least.
const TEXT_BYTES: usize = 32;
/// A join explodes when it compares at least so many pairs of rows, and so many for each row that it reads.
const MIN_PAIRS: f64 = 8e6;
const MIN_PAIRS_PER_ROW: f64 = 16.0;
/// A function with one of these in its name parses, formats or encrypts each value, which takes several times as long as reading it.
const COSTLY_NAMES: [&str; 11] =
    ["json", "xml", "xpath", "csv", "regexp", "rlike", "parse_url", "sha2", "aes_", "to_timestamp", "date_format"];

/// Bytes the plan's scans are expected to read. Unknown sizes count as large, so that they are not run as one task.
pub fn estimated_scan_bytes(plan: &Arc<dyn ExecutionPlan>) -> u64 {
    const UNKNOWN: u64 = 4 << 30;
    let children = plan.children();
    // Our scans stand on a work list leaf whose own size says nothing.
    let is_scan = children.iter().all(|child| child.children().is_empty());
    if !is_scan && !children.is_empty() {
        return children.into_iter().map(estimated_scan_bytes).fold(0, u64::saturating_add);
    }
    stated_bytes(plan).unwrap_or(UNKNOWN)
}

/// Pairs of rows that the plan's exploding joins are expected to compare. The work of other joins follows from the scans.
pub fn estimated_join_pairs(plan: &Arc<dyn ExecutionPlan>) -> u64 {
    let (mut open, mut estimates, mut pairs) = (vec![plan], Estimates::default(), 0.0);
    while let Some(node) = open.pop() {
        pairs += exploding_pairs(node, &mut estimates).unwrap_or(0.0);
        open.extend(node.children());
    }
    whole_number(pairs)
}

/// Bytes that the plan's last sort is expected to get; 0 without one, or when it has a limit.
pub fn estimated_sort_bytes(plan: &Arc<dyn ExecutionPlan>) -> u64 {
    match plan.children().as_slice() {
        _ if plan.fetch().is_some() => 0,
        [input] if plan.is::<SortExec>() => whole_number(output_bytes(input, &mut Estimates::default())),
        inputs => inputs.iter().copied().map(estimated_sort_bytes).fold(0, u64::saturating_add),
    }
}

/// Whether the plan explodes the rows of a scan or calls a costly function for them. Behind an aggregate or a limit, rows are
/// taken to be few.
pub fn has_costly_rows(plan: &Arc<dyn ExecutionPlan>) -> bool {
    let is_costly = |node: &Plan| node.is::<UnnestExec>() || calls_costly_function(node);
    let has_many_rows = |node: &Plan| is_scan(node) || node.children().into_iter().any(gives_scanned_rows);
    plan.exists(|node| Ok(is_costly(node) && has_many_rows(node))).unwrap_or(false)
}

/// Bytes that a row of the node is taken to have in memory.
pub fn row_bytes(node: &Arc<dyn ExecutionPlan>) -> usize {
    let schema = node.schema();
    let string_bytes = LazyCell::new(|| string_bytes(node));
    let widths =
        schema.fields().iter().map(|field| field.data_type().primitive_width().unwrap_or_else(|| *string_bytes));
    widths.sum::<usize>().max(1)
}

/// Bytes that the node gives: by our estimate, or else by DataFusion's, or else all that it reads.
pub(super) fn output_bytes(node: &Plan, estimates: &mut Estimates) -> f64 {
    match estimates.of(node).map(|estimate| estimate.rows).or_else(|| rows_of_scan(node)) {
        Some(rows) => rows * row_bytes(node) as f64,
        None => estimated_scan_bytes(node) as f64,
    }
}

/// Pairs of rows that the node compares, if it is a join that explodes.
pub(super) fn exploding_pairs(node: &Plan, estimates: &mut Estimates) -> Option<f64> {
    let keys: &[(PhysicalExprRef, PhysicalExprRef)] = match node.downcast_ref::<HashJoinExec>() {
        Some(join) => join.on(),
        None if node.is::<NestedLoopJoinExec>() || node.is::<CrossJoinExec>() => &[],
        None => return None,
    };
    // Estimates read sketches, which the query of a few rows is spared.
    if max_rows(node) < MIN_PAIRS {
        return None;
    }
    let sides = node.children();
    let (left, right) = (estimates.of(sides.first()?)?, estimates.of(sides.last()?)?);
    let distinct = |side: &Estimate, key: &PhysicalExprRef| side.values(position(key)).distinct;
    let left_keys = keys.iter().map(|(key, _)| distinct(&left, key)).product::<f64>().min(left.rows);
    let right_keys = keys.iter().map(|(_, key)| distinct(&right, key)).product::<f64>().min(right.rows);
    let pairs = left.rows * right.rows / left_keys.max(right_keys).max(1.0);
    (pairs >= MIN_PAIRS && pairs >= (left.rows + right.rows) * MIN_PAIRS_PER_ROW).then_some(pairs)
}

fn calls_costly_function(node: &Plan) -> bool {
    let is_costly = |part: &PhysicalExprRef| {
        let call = part.downcast_ref::<ScalarFunctionExpr>();
        call.is_some_and(|call| COSTLY_NAMES.iter().any(|name| call.name().contains(name)))
    };
    let mut found = false;
    let visited = node.apply_expressions(&mut |expression| {
        found |= expression.exists(|part| Ok(is_costly(part)))?;
        Ok(TreeNodeRecursion::Continue)
    });
    found && visited.is_ok()
}

fn gives_scanned_rows(node: &Plan) -> bool {
    let reduces = node.fetch().is_some() || node.is::<AggregateExec>();
    !reduces && (is_scan(node) || inputs(node).into_iter().any(gives_scanned_rows))
}

/// The product of the rows of all scans.
fn max_rows(node: &Plan) -> f64 {
    if is_scan(node) {
        return rows_of_scan(node).unwrap_or(1.0).max(1.0);
    }
    inputs(node).into_iter().map(max_rows).product()
}

/// The bytes of a string in the node's rows: as many as in the table below it that has the longest.
fn string_bytes(node: &Plan) -> usize {
    if !node.is::<DeltaFilesScanExec>() {
        return inputs(node).into_iter().map(string_bytes).fold(TEXT_BYTES, usize::max);
    }
    let schema = node.schema();
    let widths = || schema.fields().iter().map(|field| field.data_type().primitive_width());
    let row_bytes =
        stated_bytes(node).zip(rows_of_scan(node)).and_then(|(bytes, rows)| bytes.checked_div(whole_number(rows)));
    let all_strings = usize::try_from(row_bytes.unwrap_or(0)).unwrap_or(0).saturating_sub(widths().flatten().sum());
    all_strings.checked_div(widths().filter(Option::is_none).count()).unwrap_or(0).max(TEXT_BYTES)
}

fn stated_bytes(node: &Plan) -> Option<u64> {
    let statistics = StatisticsContext::new().compute(node.as_ref(), &StatisticsArgs::new()).ok()?;
    u64::try_from(*statistics.total_byte_size.get_value()?).ok()
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "an estimate, and the cast saturates")]
fn whole_number(estimate: f64) -> u64 {
    estimate as u64
}

#[cfg(test)]
mod tests {
    use datafusion::prelude::SessionContext;

    use super::*;

    #[tokio::test]
    async fn parsing_and_exploding_are_costly_only_for_the_rows_of_a_scan() {
        let session = SessionContext::new();
        for (sql, expected) in [
            ("SELECT upper(t) FROM texts", false),
            ("SELECT upper(regexp_replace(t, '1+', '')) FROM texts", true),
            ("SELECT count(*) FROM texts GROUP BY regexp_replace(t, '1+', '')", true),
            ("SELECT to_timestamp(t, '%Y') FROM texts", true),
            ("SELECT unnest(string_to_array(t, '1')) FROM texts", true),
            ("SELECT regexp_replace(max(t), '1+', '') FROM texts", false),
            ("SELECT unnest(string_to_array(t, '1')) FROM (SELECT t FROM texts ORDER BY t LIMIT 3)", false),
        ] {
            let query = format!("WITH texts AS (SELECT CAST(value AS VARCHAR) AS t FROM range(100)) {sql}");
            let plan = session.sql(&query).await.unwrap().create_physical_plan().await.unwrap();
            assert_eq!(has_costly_rows(&plan), expected, "{sql}");
        }
    }
}

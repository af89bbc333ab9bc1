//! Marks the nondeterministic relations that a query uses more than once, so that they are computed once. Pure.

use std::collections::HashMap;
use std::sync::Arc;

use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection, Sort};
use lake_engine_unnest::outer_references;
use lake_engine_unnest::shared_rows::{SharedId, SharedRows};
use lake_syntax::{self as ast, FrameId, NodeId, PlanId};

use crate::spark::with_sort_keys;

/// The input below its mark. A correlated one gets none: Spark, too, computes it for each use.
pub(super) fn share(shared: SharedRows) -> Result<LogicalPlan> {
    if !outer_references(&shared.input).is_empty() {
        return Ok(shared.input);
    }
    let Some((input, expr)) = with_sort_keys(&shared.input)? else { return Ok(shared.into()) };
    // Shared rows have no order. The optimizer drops this sort where no reader asks for one.
    let columns = shared.input.schema().iter().map(Expr::from).collect();
    let sorted = Sort { expr, input: Arc::new(SharedRows { input, ..shared }.into()), fetch: None };
    Projection::try_new(columns, Arc::new(LogicalPlan::Sort(sorted))).map(LogicalPlan::Projection)
}

/// The occurrences of the data frames that several steps read. The frames within one of these count once.
pub(super) fn repeated_frames(query: &ast::Query) -> HashMap<PlanId, SharedId> {
    let (tree, mut open) = (&query.tree, vec![(NodeId::Plan(query.root), false)]);
    let mut frames: HashMap<FrameId, (usize, Vec<PlanId>)> = HashMap::new();
    while let Some((node, mut is_in_copy)) = open.pop() {
        if let NodeId::Plan(at) = node
            && let ast::Plan::Frame { id, .. } = &tree[at]
        {
            let (readers, occurrences) = frames.entry(*id).or_default();
            *readers += usize::from(!is_in_copy);
            is_in_copy |= !occurrences.is_empty();
            occurrences.push(at);
        }
        open.extend(tree.children(node).into_iter().map(|child| (child, is_in_copy)));
    }
    let mut repeated = HashMap::new();
    for (_, occurrences) in frames.into_values().filter(|(readers, _)| *readers > 1) {
        // A client may give a frame and a wrapper of it one id.
        let mut by_size: HashMap<usize, SharedId> = HashMap::new();
        for at in occurrences {
            repeated.insert(at, *by_size.entry(tree.descendants(at).len()).or_insert_with(SharedId::allocate));
        }
    }
    repeated
}

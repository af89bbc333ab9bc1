//! Shapes for long chains of AND, OR and UNION that DataFusion plans in about linear time. Pure.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TransformedResult as _};
use datafusion::common::{Column, DFSchema};
use datafusion::error::Result;
use datafusion::logical_expr::utils::{merge_schema, split_conjunction};
use datafusion::logical_expr::{Expr, LogicalPlan, Operator, Union};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};

use crate::balance::balanced;
use crate::spark::guard::{is_of_one_row, may_fail};

/// A condition with no more conjuncts stays as it is.
const MAX_CONJUNCTS: usize = 128;
/// The first conjuncts over the same columns stay plain, so that they can leave out files and be the keys of joins.
const PLAIN_CONJUNCTS: usize = 8;
const MAX_UNION_INPUTS: usize = 128;

/// Makes one conjunct, `(a AND b AND …) IS TRUE`, of many over the same columns.
///
/// DataFusion splits a condition at each AND and rebuilds it left-deep, and then walks the left side of each AND. It does not
/// split a group, and moves it to where it would have moved each member.
#[derive(Debug)]
pub struct GroupConjuncts;

impl OptimizerRule for GroupConjuncts {
    fn name(&self) -> &str {
        "group_conjuncts"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::TopDown)
    }

    fn rewrite(&self, mut plan: LogicalPlan, _: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let (condition, inputs) = match &mut plan {
            LogicalPlan::Filter(filter) => (Some(&mut filter.predicate), vec![filter.input.as_ref()]),
            LogicalPlan::Join(join) if !join.null_aware => {
                (join.filter.as_mut(), vec![join.left.as_ref(), join.right.as_ref()])
            }
            _ => (None, Vec::new()),
        };
        let Some(condition) = condition else { return Ok(Transformed::no(plan)) };
        let conjuncts = split_conjunction(condition);
        if conjuncts.len() <= MAX_CONJUNCTS {
            return Ok(Transformed::no(plan));
        }
        let grouped = group(&conjuncts, &merge_schema(&inputs));
        *condition = balanced(grouped, Operator::And);
        Ok(Transformed::yes(plan))
    }
}

/// Makes a tree of each wide union of an optimized plan. DataFusion compares each input of a physical union with all others,
/// whenever a rule rebuilds it.
///
/// # Errors
/// `internal` only.
pub fn nest_unions(plan: LogicalPlan) -> Result<LogicalPlan> {
    let nested = plan.transform_up_with_subqueries(|node| match node {
        LogicalPlan::Union(Union { mut inputs, schema }) if inputs.len() > MAX_UNION_INPUTS => {
            while inputs.len() > MAX_UNION_INPUTS {
                let unions = inputs.chunks(MAX_UNION_INPUTS / 4).map(|chunk| match chunk {
                    [only] => Arc::clone(only),
                    _ => Arc::new(LogicalPlan::Union(Union { inputs: chunk.to_vec(), schema: Arc::clone(&schema) })),
                });
                inputs = unions.collect();
            }
            Ok(Transformed::yes(LogicalPlan::Union(Union { inputs, schema })))
        }
        other => Ok(Transformed::no(other)),
    });
    nested.data()
}

/// A conjunct that may fail never moves ahead of one that could guard it, nor into its group.
fn group(conjuncts: &[&Expr], schema: &DFSchema) -> Vec<Expr> {
    let mut groups: Vec<Vec<Expr>> = Vec::new();
    let mut counts: HashMap<BTreeSet<&Column>, usize> = HashMap::new();
    let (mut safe, mut failing) = (HashMap::new(), HashMap::new());
    for &conjunct in conjuncts {
        let columns: BTreeSet<&Column> = conjunct.column_refs().into_iter().collect();
        let count = counts.entry(columns.clone()).or_default();
        *count += 1;
        let positions = if may_fail(conjunct, schema) {
            &mut failing
        } else {
            failing.clear();
            &mut safe
        };
        let is_plain = *count <= PLAIN_CONJUNCTS || !is_of_one_row(conjunct);
        let position: usize = if is_plain { groups.len() } else { *positions.entry(columns).or_insert(groups.len()) };
        match groups.get_mut(position) {
            Some(members) => members.push(conjunct.clone()),
            None => groups.push(vec![conjunct.clone()]),
        }
    }
    let join = |members: Vec<Expr>| match members.len() {
        1 => balanced(members, Operator::And),
        _ => balanced(members, Operator::And).is_true(),
    };
    groups.into_iter().map(join).collect()
}

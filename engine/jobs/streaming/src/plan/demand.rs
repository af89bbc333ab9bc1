//! What later steps want of an earlier one. Pure.
//!
//! Spark optimizes a stream before it looks at event time, and that changes which rows are late: rows that a later filter drops
//! do not move the watermark, and no row is late by a column that no later step uses.

use std::collections::HashSet;

use datafusion::common::tree_node::{Transformed, TreeNode as _, TreeNodeRecursion};
use datafusion::common::{Column, JoinType};
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{Expr, Join, LogicalPlan, Operator};
use lake_engine_base::Result;
use lake_engine_base::dialect::{FILE_METADATA, FILE_NAME};

use super::Marker;

/// A condition that has grown beyond so many nodes is left out. Each projection may double it.
const MAX_NODES: usize = 500;

/// In the columns of one step.
#[derive(Default)]
pub(super) struct Demand {
    /// The first one guards the later ones.
    pub(super) conditions: Vec<Expr>,
    pub(super) columns: HashSet<Column>,
    /// Whether it has the file of each row.
    pub(super) has_file_names: bool,
}

impl Demand {
    pub(super) fn all(plan: &LogicalPlan) -> Self {
        Self { conditions: Vec::new(), columns: plan.schema().columns().into_iter().collect(), has_file_names: false }
    }

    /// The columns, with those of these values.
    pub(super) fn columns_and<'a>(&self, values: impl IntoIterator<Item = &'a Expr>) -> HashSet<Column> {
        values.into_iter().flat_map(Expr::column_refs).cloned().chain(self.columns.iter().cloned()).collect()
    }

    /// What this demand for a node is for one of its inputs.
    pub(super) fn below(&self, plan: &LogicalPlan, index: usize) -> Result<Self> {
        let Some(input) = plan.inputs().get(index).copied() else { return Ok(Self::default()) };
        // Spark moves no filter below observed metrics.
        if Marker::observation(plan).is_some() {
            return Ok(Self { conditions: Vec::new(), columns: self.columns.clone(), ..*self });
        }
        let wanted = |values: &[Expr]| {
            let pairs = values.iter().zip(plan.schema().columns()).filter(|(_, column)| self.columns.contains(column));
            Self::default().columns_and(pairs.map(|(value, _)| value))
        };
        let columns = match plan {
            LogicalPlan::Projection(projection) => wanted(&projection.expr),
            LogicalPlan::SubqueryAlias(_) | LogicalPlan::Union(_) => {
                wanted(&input.schema().columns().into_iter().map(Expr::Column).collect::<Vec<_>>())
            }
            LogicalPlan::Filter(filter)
                if matches!(Marker::find(&filter.predicate), Some((Marker::WithinWatermark, _))) =>
            {
                Self::all(input).columns
            }
            _ => self.columns_and(&plan.expressions()),
        };
        let has_file_names = self.has_file_names || reads_file_names(plan)?;
        Ok(Self { conditions: conditions(plan, (index, input), &self.conditions)?, columns, has_file_names })
    }
}

/// Whether the node itself asks for the file of a row.
pub(crate) fn reads_file_names(plan: &LogicalPlan) -> Result<bool> {
    let is_about_file = |part: &Expr| {
        Ok(matches!(part, Expr::ScalarFunction(call) if [FILE_NAME, FILE_METADATA].contains(&call.name())))
    };
    plan.expressions().iter().try_fold(false, |found, value| Ok(found || value.exists(is_about_file)?))
}

fn conditions(plan: &LogicalPlan, (index, input): (usize, &LogicalPlan), above: &[Expr]) -> Result<Vec<Expr>> {
    let mut conditions = match plan {
        LogicalPlan::Filter(filter) => split_conjunction(&filter.predicate).into_iter().chain(above).cloned().collect(),
        LogicalPlan::Projection(projection) => substitute(plan, &projection.expr, above)?,
        LogicalPlan::SubqueryAlias(_) | LogicalPlan::Union(_) => {
            substitute(plan, &input.schema().columns().into_iter().map(Expr::Column).collect::<Vec<_>>(), above)?
        }
        LogicalPlan::Join(join) => join_conditions(join, index == 0, above),
        _ => Vec::new(),
    };
    conditions.retain(|condition| {
        let columns = condition.column_refs();
        !columns.is_empty()
            && !condition.is_volatile()
            && columns.iter().all(|column| input.schema().has_column(column))
    });
    Ok(conditions)
}

/// The conditions with `values` in the place of the node's columns.
fn substitute(plan: &LogicalPlan, values: &[Expr], conditions: &[Expr]) -> Result<Vec<Expr>> {
    let value = |part: &Expr| values.get(plan.schema().maybe_index_of_column(part.try_as_col()?)?);
    let mut substituted = Vec::new();
    for condition in conditions {
        let replaced = condition.clone().transform_up(|part| match value(&part) {
            Some(value) => Ok(Transformed::yes(value.clone().unalias())),
            None => Ok(Transformed::no(part)),
        })?;
        let mut nodes = 0;
        replaced.data.apply(|_| {
            nodes += 1;
            Ok(TreeNodeRecursion::Continue)
        })?;
        substituted.extend((nodes <= MAX_NODES).then_some(replaced.data));
    }
    Ok(substituted)
}

fn join_conditions(join: &Join, is_left: bool, above: &[Expr]) -> Vec<Expr> {
    let (needs_match, has_own_rows) = match (join.join_type, is_left) {
        (JoinType::Inner | JoinType::LeftSemi, _) => (true, true),
        (JoinType::Left, false) | (JoinType::Right, true) => (true, false),
        (JoinType::Left, true) | (JoinType::Right, false) => (false, true),
        _ => (false, false),
    };
    let mut conditions = Vec::new();
    for condition in join.filter.iter().flat_map(split_conjunction).filter(|_| needs_match) {
        conditions.push(condition.clone());
        if let Expr::BinaryExpr(sides) = condition
            && matches!(sides.op, Operator::Eq | Operator::Lt | Operator::LtEq | Operator::Gt | Operator::GtEq)
        {
            let columns = [&sides.left, &sides.right].into_iter().filter(|side| side.try_as_col().is_some());
            conditions.extend(columns.map(|column| column.as_ref().clone().is_not_null()));
        }
    }
    conditions.extend(above.iter().filter(|_| has_own_rows).cloned());
    conditions
}

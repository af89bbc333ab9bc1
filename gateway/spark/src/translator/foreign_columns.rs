//! Columns of a data frame that a query does not read, as in `people.select(teams.name)`. Edge: warns.
//!
//! Classic Spark takes one if the query has that very column, as `people` has those of `people.filter(…)`. A client sends only the
//! number of the other data frame, so the name decides.

use std::collections::BTreeSet;

use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_syntax::{BinaryOp, Expr, ExprId, NodeId, Plan, PlanId};

use super::Translator;

impl Translator<'_> {
    /// Warns of each, and refuses one that would be compared with itself.
    pub(super) fn check_foreign_columns(&self, root: PlanId) -> Result<(), Fault> {
        let (mut frames, mut expressions) = (BTreeSet::new(), Vec::new());
        for node in self.tree.descendants(root) {
            match node {
                NodeId::Plan(id) => {
                    if let Plan::Frame { id, .. } = self.tree[id] {
                        frames.insert(id);
                    }
                }
                NodeId::Expr(id) => expressions.push(id),
            }
        }
        let is_foreign = |id: ExprId| match &self.tree[id] {
            Expr::Column { frame: Some(frame), .. } => !frames.contains(frame),
            Expr::Star(star) => star.frame.is_some_and(|frame| !frames.contains(&frame)),
            _ => false,
        };
        let problem =
            |id: ExprId| format!("the column {} is of a DataFrame that the query does not read", self.describe(id));
        // In a join or a subquery, one name may mean two columns.
        let has_one_scope = !self.has_plan(root, |plan| matches!(plan, Plan::Join(_)))
            && !expressions.iter().any(|id| matches!(self.tree[*id], Expr::Subquery { .. }));
        for id in expressions {
            if let Expr::Binary { left, op: BinaryOp::Eq | BinaryOp::NotEq | BinaryOp::NullSafeEq, right } =
                self.tree[id]
                && has_one_scope
                && (is_foreign(left) || is_foreign(right))
                && self.describe(left).eq_ignore_ascii_case(&self.describe(right))
            {
                let message = format!("{}: join the DataFrames [CANNOT_RESOLVE_DATAFRAME_COLUMN]", problem(left));
                return Err(Fault::new(ErrorClass::InvalidJob, ErrorCode::SqlPlan, message));
            }
            if is_foreign(id) {
                self.client.warn(format!("{}, so it is found by its name", problem(id)));
            }
        }
        Ok(())
    }
}

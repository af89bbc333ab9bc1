//! Nodes for queries that no client has written. They have no origin. Pure.

use super::{Expr, ExprId, FrameId, Literal, Origin, Plan, PlanId, Tree, UnaryOp};
use crate::Ctes;

impl Tree {
    /// As [`Self::add_expr`].
    pub fn new_expr(&mut self, expr: Expr) -> ExprId {
        self.add_expr(expr, Origin::Unknown)
    }

    /// As [`Self::add_plan`].
    pub fn new_plan(&mut self, plan: Plan) -> PlanId {
        self.add_plan(plan, Origin::Unknown)
    }

    /// Adds a literal.
    pub fn constant(&mut self, value: Literal) -> ExprId {
        self.new_expr(Expr::Literal(value))
    }

    /// Adds a column of a data frame, or a field of one.
    pub fn column_of(&mut self, frame: FrameId, path: &[&str]) -> ExprId {
        self.new_expr(Expr::Column { parts: path.iter().copied().map(str::to_owned).collect(), frame: Some(frame) })
    }

    /// Adds a test such as `IS NULL` of such a column.
    pub fn test_column(&mut self, frame: FrameId, path: &[&str], op: UnaryOp) -> ExprId {
        let value = self.column_of(frame, path);
        self.new_expr(Expr::Unary { op, value })
    }

    /// Adds `value AS name`.
    pub fn aliased(&mut self, value: ExprId, name: &str) -> ExprId {
        self.new_expr(Expr::Alias { value, names: vec![name.to_owned()], metadata: None })
    }

    /// Puts a WITH around `body`, unless there are no CTEs.
    pub fn with(&mut self, (ctes, is_recursive): &Ctes, body: PlanId) -> PlanId {
        if ctes.is_empty() {
            return body;
        }
        self.new_plan(Plan::With { ctes: ctes.clone(), is_recursive: *is_recursive, body })
    }
}

//! The storage of nodes. Pure.

use std::collections::BTreeMap;
use std::ops::{Index, IndexMut};

use serde::{Deserialize, Serialize};

use super::expr::Expr;
use super::function::Function;
use super::ids::{ExprId, Origin, PlanId};
use super::plan::Plan;

/// A query with all of its nodes.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Query {
    /// It may have nodes that the root does not reach.
    pub tree: Tree,
    /// The plan that gives the rows.
    pub root: PlanId,
}

/// An expression with all of its nodes.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Expression {
    /// It may have nodes that the root does not reach.
    pub tree: Tree,
    /// The expression that gives the value.
    pub root: ExprId,
}

/// Nodes of plans and expressions. A node may have several parents, and is resolved for each.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Tree {
    pub(crate) plans: Vec<(Plan, Origin)>,
    pub(crate) exprs: Vec<(Expr, Origin)>,
    /// By the nodes that call them. They are linked just before a tree is resolved, and are not grafted or encoded.
    #[serde(skip)]
    pub(crate) functions: BTreeMap<NodeId, Function>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) locks_rows: bool,
}

/// A node of either kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum NodeId {
    /// A plan.
    Plan(PlanId),
    /// An expression.
    Expr(ExprId),
}

impl Tree {
    /// Adds a plan whose children are in this tree.
    pub fn add_plan(&mut self, plan: Plan, origin: Origin) -> PlanId {
        self.plans.push((plan, origin));
        PlanId(self.plans.len() - 1)
    }

    /// Adds an expression whose children are in this tree.
    pub fn add_expr(&mut self, expr: Expr, origin: Origin) -> ExprId {
        self.exprs.push((expr, origin));
        ExprId(self.exprs.len() - 1)
    }

    /// The function written in SQL that a node calls.
    pub fn function(&self, call: NodeId) -> Option<&Function> {
        self.functions.get(&call)
    }

    /// Whether a query in PostgreSQL's SQL has FOR UPDATE or FOR SHARE.
    pub fn locks_rows(&self) -> bool {
        self.locks_rows
    }

    /// Where a node was written.
    pub fn origin(&self, node: impl Into<NodeId>) -> &Origin {
        match node.into() {
            NodeId::Plan(id) => &self.plans[id.0].1,
            NodeId::Expr(id) => &self.exprs[id.0].1,
        }
    }
}

impl From<PlanId> for NodeId {
    fn from(id: PlanId) -> Self {
        Self::Plan(id)
    }
}

impl From<ExprId> for NodeId {
    fn from(id: ExprId) -> Self {
        Self::Expr(id)
    }
}

impl Index<PlanId> for Tree {
    type Output = Plan;

    fn index(&self, id: PlanId) -> &Plan {
        &self.plans[id.0].0
    }
}

impl IndexMut<PlanId> for Tree {
    fn index_mut(&mut self, id: PlanId) -> &mut Plan {
        &mut self.plans[id.0].0
    }
}

impl Index<ExprId> for Tree {
    type Output = Expr;

    fn index(&self, id: ExprId) -> &Expr {
        &self.exprs[id.0].0
    }
}

impl IndexMut<ExprId> for Tree {
    fn index_mut(&mut self, id: ExprId) -> &mut Expr {
        &mut self.exprs[id.0].0
    }
}

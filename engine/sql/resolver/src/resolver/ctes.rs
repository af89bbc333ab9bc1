//! The CTEs that the name of a table can refer to. Pure.

use std::cell::{Cell, OnceCell};
use std::rc::Rc;

use datafusion::logical_expr::LogicalPlan;
use lake_engine_unnest::shared_rows::SharedId;
use lake_syntax as ast;

/// A list that starts with the innermost CTE.
pub(super) type CteScope = Option<Rc<CteBinding>>;

pub(super) struct CteBinding {
    pub(super) cte: ast::Cte,
    /// The WITH that defines it.
    pub(super) with: ast::PlanId,
    pub(super) shared: OnceCell<SharedId>,
    pub(super) kind: CteKind,
    /// The depth of the scope of columns around its WITH.
    pub(super) scope_depth: usize,
    pub(super) is_used: Cell<bool>,
    pub(super) parent: CteScope,
}

pub(super) enum CteKind {
    Plain,
    Recursive,
    /// A recursive one within its own query. It has no table until its anchor is resolved.
    SelfReference(Rc<OnceCell<WorkTable>>),
}

/// The rows of the last level of a recursion.
pub(super) struct WorkTable {
    pub(super) scan: LogicalPlan,
    pub(super) names: Vec<Rc<str>>,
}

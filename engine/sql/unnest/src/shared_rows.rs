//! Marks the parts of a plan that must all have the same rows, although each run of them gives others. Pure.
//!
//! The one exception is the counter of [`SharedId`], which the whole process shares.
//!
//! Trap: the marks must become scans before the plan is optimized, because DataFusion moves conditions without columns below them.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use datafusion::common::tree_node::{Transformed, TransformedResult};
use datafusion::common::{DFSchemaRef, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, Extension, LogicalPlan, ScalarUDF, UserDefinedLogicalNodeCore};

/// Of the nodes with one id, one runs its input, and all give out these rows. Their columns correspond by position.
#[derive(Debug, PartialEq, Eq, PartialOrd)]
pub struct SharedRows {
    pub id: SharedId,
    pub input: LogicalPlan,
    /// No condition of a reader moves into it, as with `AS MATERIALIZED`.
    pub is_materialized: bool,
}

/// An extension of a session, by which the resolver finds random values in the functions of other crates.
pub struct RandomSources {
    /// Whether a user has declared the function nondeterministic.
    pub is_nondeterministic: fn(&ScalarUDF) -> bool,
}

/// Unique in the process, because a query and its views are resolved separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SharedId(pub u64);

impl SharedId {
    pub fn allocate() -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        Self(NEXT.fetch_add(1, Ordering::Relaxed))
    }

    /// `input` must have no outer references.
    pub fn mark(self, input: LogicalPlan) -> LogicalPlan {
        SharedRows { id: self, input, is_materialized: false }.into()
    }
}

impl From<SharedRows> for LogicalPlan {
    fn from(shared: SharedRows) -> Self {
        Self::Extension(Extension { node: Arc::new(shared) })
    }
}

/// The plan without the marks whose inputs are chosen.
pub fn unmark(plan: LogicalPlan, is_chosen: &dyn Fn(&LogicalPlan) -> bool) -> Result<LogicalPlan> {
    let unmarked = plan.transform_up_with_subqueries(|node| match as_shared(&node) {
        Some(shared) if is_chosen(&shared.input) => Ok(Transformed::yes(shared.input.clone())),
        _ => Ok(Transformed::no(node)),
    });
    unmarked.data()
}

pub fn as_shared(node: &LogicalPlan) -> Option<&SharedRows> {
    let LogicalPlan::Extension(extension) = node else { return None };
    extension.node.as_any().downcast_ref()
}

/// Without the id, so that a query has the same hash each time it is resolved.
impl Hash for SharedRows {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.input.hash(state);
    }
}

impl UserDefinedLogicalNodeCore for SharedRows {
    fn name(&self) -> &str {
        "SharedRows"
    }

    fn inputs(&self) -> Vec<&LogicalPlan> {
        vec![&self.input]
    }

    fn schema(&self) -> &DFSchemaRef {
        self.input.schema()
    }

    fn expressions(&self) -> Vec<Expr> {
        Vec::new()
    }

    fn fmt_for_explain(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }

    fn with_exprs_and_inputs(&self, _: Vec<Expr>, mut inputs: Vec<LogicalPlan>) -> Result<Self> {
        let input = inputs.pop().ok_or_else(|| internal_datafusion_err!("shared rows have no input"))?;
        Ok(Self { input, ..*self })
    }
}

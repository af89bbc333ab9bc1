//! How large a query may be, in both dialects, once its CTEs and views are expanded. Pure, but for the free memory.

use std::fmt::Display;

use arrow::datatypes::DataType;
use datafusion::common::tree_node::{TreeNode as _, TreeNodeRecursion};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{Expr, LogicalPlan, TableScan};
use lake_job::MAX_TYPE_DEPTH;
use lake_proto::ErrorCode;

use crate::EngineError;
use crate::cancellation::checkpoint;
use crate::memory::ensure_room;

/// SELECTs, tables and their like. A CTE counts for each use, so a short query can have very many.
pub const MAX_PARTS: usize = 50_000;
pub const MAX_EXPRESSIONS: usize = 5_000_000;
/// Operators on top of each other, with projections and filters, most of which are merged.
pub const MAX_HEIGHT: usize = 5_000;
/// Nodes of the logical plan, of which a part makes several.
const MAX_OPERATORS: usize = 200_000;
/// At all levels of one type. `struct(x, x)` doubles them.
const MAX_TYPE_FIELDS: usize = 100_000;

/// What planning takes at its peak, with the copies that it makes.
const BYTES_PER_OPERATOR: usize = 3_000;
const BYTES_PER_EXPRESSION: usize = 400;
const BYTES_PER_TOKEN: usize = 250;
/// A statement that needs less must not fail for the memory that others hold.
const SMALL_STATEMENT_BYTES: usize = 4 << 20;

/// The size of a logical plan with its subqueries and views.
#[derive(Debug, Clone, Copy, Default)]
pub struct PlanSize {
    pub operators: usize,
    pub expressions: usize,
}

impl PlanSize {
    /// `view_size` gives the size of the plan behind a scan, if there is one.
    ///
    /// # Errors
    /// `invalid-job/sql-too-large` as soon as a limit is passed; `resource/memory` without room to optimize the plan.
    pub fn measure(plan: &LogicalPlan, view_size: fn(&TableScan) -> Option<Self>) -> Result<Self> {
        let mut size = Self::default();
        plan.apply_with_subqueries(|node| {
            checkpoint()?;
            size.operators += 1;
            if let LogicalPlan::TableScan(scan) = node {
                size.include(view_size(scan).unwrap_or_default());
            }
            node.apply_expressions(|expr| {
                size.expressions += if matches!(expr, Expr::Column(_)) { 0 } else { count_expressions(expr) };
                Ok(TreeNodeRecursion::Continue)
            })?;
            check_count(size.operators, MAX_OPERATORS, "operators")?;
            check_count(size.expressions, MAX_EXPRESSIONS, "expressions")?;
            if node.schema().fields().iter().any(|field| is_oversized(field.data_type())) {
                return Err(oversized_type());
            }
            Ok(TreeNodeRecursion::Continue)
        })?;
        size.ensure_room()?;
        Ok(size)
    }

    pub fn include(&mut self, other: Self) {
        self.operators += other.operators;
        self.expressions += other.expressions;
    }

    pub fn ensure_room(self) -> Result<()> {
        let bytes = self.operators * BYTES_PER_OPERATOR + self.expressions * BYTES_PER_EXPRESSION;
        if bytes < SMALL_STATEMENT_BYTES { Ok(()) } else { ensure_room(bytes, "the plan of the query") }
    }
}

/// Checks that the tokens and the syntax tree of a statement fit the memory, by an estimate.
///
/// # Errors
/// `resource/memory`.
pub fn ensure_room_to_parse(text: &str) -> Result<()> {
    if text.len() * BYTES_PER_TOKEN < SMALL_STATEMENT_BYTES {
        return Ok(());
    }
    let is_separator = |letter: char| !letter.is_alphanumeric() && letter != '_';
    let between_strings = text.split('\'').step_by(2);
    let tokens: usize = between_strings.map(|code| code.split(is_separator).count()).sum();
    ensure_room(text.len() + tokens * BYTES_PER_TOKEN, "the syntax tree of the statement")
}

/// The refusal of a query that has this.
pub fn too_large(found: impl Display) -> DataFusionError {
    EngineError::invalid(ErrorCode::SqlTooLarge, format!("the query has {found}: write a part of it to a table")).into()
}

pub fn check_count(count: usize, limit: usize, what: &str) -> Result<()> {
    if count <= limit {
        return Ok(());
    }
    Err(too_large(format_args!("more than {limit} {what}, where a CTE or view counts for each use")))
}

pub fn count_expressions(expr: &Expr) -> usize {
    let mut count = 0;
    let _ = expr.apply(|_| {
        count += 1;
        Ok(TreeNodeRecursion::Continue)
    });
    count
}

/// The most nodes of a kind between the root and a leaf.
pub fn height(plan: &LogicalPlan, is_counted: fn(&LogicalPlan) -> bool) -> usize {
    let (mut pending, mut most) = (vec![(plan, 0)], 0);
    while let Some((node, above)) = pending.pop() {
        let count = above + usize::from(is_counted(node));
        most = count.max(most);
        pending.extend(node.inputs().into_iter().map(|input| (input, count)));
    }
    most
}

pub fn is_oversized(data_type: &DataType) -> bool {
    if !data_type.is_nested() {
        return false;
    }
    let mut pending = vec![(data_type, 0)];
    for _ in 0..=MAX_TYPE_FIELDS {
        let Some((data_type, depth)) = pending.pop() else { return false };
        match data_type {
            _ if depth > MAX_TYPE_DEPTH => break,
            DataType::Struct(fields) => pending.extend(fields.iter().map(|field| (field.data_type(), depth + 1))),
            DataType::List(item) | DataType::LargeList(item) | DataType::FixedSizeList(item, _) => {
                pending.push((item.data_type(), depth + 1));
            }
            DataType::Map(entries, _) => pending.push((entries.data_type(), depth)),
            _ => {}
        }
    }
    true
}

pub fn oversized_type() -> DataFusionError {
    let message =
        format!("a type has more than {MAX_TYPE_DEPTH} levels or {MAX_TYPE_FIELDS} fields: write the value as JSON");
    EngineError::invalid(ErrorCode::SqlTooLarge, message).into()
}

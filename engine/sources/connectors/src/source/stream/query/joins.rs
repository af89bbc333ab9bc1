//! Joins of new rows with new rows. Rows that belong together may arrive in different runs, so the new ones of each side meet all
//! of the other. Pure: a plan in the place of another.

use std::collections::BTreeMap;

use arrow::datatypes::DataType;
use datafusion::common::{JoinType, ScalarValue};
use datafusion::error::Result as PlanResult;
use datafusion::logical_expr::expr::Between;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{BinaryExpr, Expr, Join, LogicalPlan, LogicalPlanBuilder, Operator, binary_expr, lit};
use lake_engine_base::Result;
use lake_job::{OnChange, Start, Table, WriteMode};

use super::below;
use super::groups::Whole;
use super::parts::{above, in_place_of, lowest, scan_of, with_table};

/// The plan that gives each pair once in which a row is new: new ones on the left with all on the right, and those that were
/// there on the left with new ones on the right. `None` for a query that does not join the new rows of two of `wholes`.
pub(super) fn by_joins(
    table: &Table,
    query: &LogicalPlan,
    wholes: &BTreeMap<String, Whole>,
) -> Result<Option<LogicalPlan>> {
    // A full refresh overwrites a table that is appended to otherwise, with the pairs of all rows.
    let is_made_anew = table.mode == WriteMode::Overwrite && table.streams.start == Start::Anew;
    let only_grows = (table.mode == WriteMode::Append || is_made_anew) && table.streams.on_change == OnChange::Fail;
    let Some(LogicalPlan::Join(join)) = lowest(query).filter(|_| only_grows) else { return Ok(None) };
    let (Some(left), Some(right)) = (whole_of(&join.left, wholes), whole_of(&join.right, wholes)) else {
        return Ok(None);
    };
    if join.join_type != JoinType::Inner {
        return Ok(None);
    }
    let all_right = with_table(&join.right, |scan| in_place_of(scan, &right.rows, &[], Vec::new()))?;
    let all_right = near(join, &join.left, left, all_right)?;
    let newest = above(query, &joined(join, join.left.as_ref().clone(), all_right)?)?;
    let Some(before) = left.before.as_ref().map_err(Clone::clone)? else { return Ok(Some(newest)) };

    let known_left = with_table(&join.left, |scan| in_place_of(scan, before, &[], Vec::new()))?;
    let known_left = near(join, &join.right, right, known_left)?;
    let later = above(query, &joined(join, known_left, join.right.as_ref().clone())?)?;
    Ok(Some(LogicalPlanBuilder::from(newest).union(later)?.build()?))
}

fn whole_of<'a>(rows: &LogicalPlan, wholes: &'a BTreeMap<String, Whole>) -> Option<&'a Whole> {
    wholes.get(&scan_of(rows)?.table_name.to_string().to_lowercase())
}

fn joined(join: &Join, left: LogicalPlan, right: LogicalPlan) -> PlanResult<LogicalPlan> {
    let join = LogicalPlan::Join(join.clone());
    join.with_new_exprs(join.expressions(), vec![left, right])
}

/// The rows of one side without those that are too early or too late for all new rows of the other, as far as conditions of the
/// join on times say so. Their files are not read then.
fn near(join: &Join, new: &LogicalPlan, of: &Whole, rows: LogicalPlan) -> PlanResult<LogicalPlan> {
    let bounds = Bounds { new, of };
    let conditions = join.filter.iter().flat_map(split_conjunction).flat_map(|condition| bounds.of_other(condition));
    let mut rows = LogicalPlanBuilder::from(rows);
    for condition in conditions {
        rows = rows.filter(condition)?;
    }
    rows.build()
}

/// What is known of the times of new rows.
struct Bounds<'a> {
    new: &'a LogicalPlan,
    of: &'a Whole,
}

impl Bounds<'_> {
    /// What a condition on rows of both sides says of the other one alone.
    fn of_other(&self, condition: &Expr) -> Vec<Expr> {
        match condition {
            Expr::BinaryExpr(BinaryExpr { left, op, right }) => self.compared(left, *op, right).into_iter().collect(),
            Expr::Between(Between { expr, negated: false, low, high }) => {
                let bounds = [self.compared(expr, Operator::GtEq, low), self.compared(expr, Operator::LtEq, high)];
                bounds.into_iter().flatten().collect()
            }
            _ => Vec::new(),
        }
    }

    fn compared(&self, left: &Expr, op: Operator, right: &Expr) -> Option<Expr> {
        let is_of = |value: &Expr, is_new: bool| {
            let columns = value.column_refs();
            !columns.is_empty() && columns.iter().all(|column| self.new.schema().has_column(column) == is_new)
        };
        let (other, op, new) = match (is_of(left, false), is_of(right, false)) {
            (true, false) if is_of(right, true) => (left, op, right),
            (false, true) if is_of(left, true) => (right, op.swap()?, left),
            _ => return None,
        };
        let is_lower_bound = match op {
            Operator::Gt | Operator::GtEq => true,
            Operator::Lt | Operator::LtEq => false,
            _ => return None,
        };
        Some(binary_expr(other.clone(), op, self.extreme(new, is_lower_bound)?))
    }

    /// The least or the greatest value of an expression that grows with a time of new rows.
    fn extreme(&self, value: &Expr, is_least: bool) -> Option<Expr> {
        match value {
            Expr::Column(_) => {
                let (mut plan, mut value) = (self.new, value.clone());
                while let Some(input) = plan.inputs().first().copied() {
                    (value, plan) = (below(plan, 0, &value), input);
                }
                let Expr::Column(column) = value else { return None };
                let (least, greatest) = self.of.times.get(&column.name)?;
                let schema = plan.schema();
                let DataType::Timestamp(_, zone) = schema.field(schema.maybe_index_of_column(&column)?).data_type()
                else {
                    return None;
                };
                let time = if is_least { *least } else { *greatest };
                Some(lit(ScalarValue::TimestampMicrosecond(Some(time), zone.clone())))
            }
            Expr::BinaryExpr(BinaryExpr { left, op: op @ (Operator::Plus | Operator::Minus), right })
                if matches!(right.as_ref(), Expr::Literal(..)) =>
            {
                Some(binary_expr(self.extreme(left, is_least)?, *op, right.as_ref().clone()))
            }
            _ => None,
        }
    }
}

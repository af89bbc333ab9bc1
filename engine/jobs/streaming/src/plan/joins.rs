//! Which joins a stream may be in, and for how long a row of two streams can find a partner. Pure.

use std::sync::Arc;

use arrow::array::{AsArray as _, RecordBatch};
use arrow::datatypes::{DataType, Int64Type, IntervalUnit, Schema};
use datafusion::common::tree_node::{Transformed, TreeNode as _};
use datafusion::common::{Column, DFSchema, JoinType};
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{Expr, ExprSchemable as _, Join, Operator as Comparison, lit};
use datafusion::scalar::ScalarValue;
use lake_engine_base::Result;

use super::{Flow, Operator, OutputMode, Planner, micros, refused};

/// Two odd times in months of different lengths, with no change of clocks near them. What moves both by as much is a shift.
const PROBES_US: [i64; 2] = [1_610_280_123_456_789, 1_612_958_987_654_321];

/// A join of two streams.
pub(crate) struct StreamJoin {
    pub(crate) kind: JoinType,
    pub(crate) condition: Expr,
    pub(crate) sides: [JoinSide; 2],
}

/// Both are in microseconds, over the columns of the side.
pub(crate) struct JoinSide {
    /// By which a row is late.
    pub(crate) time: Option<Expr>,
    /// The watermark from which on no row of the other side can match.
    pub(crate) expiry: Option<Expr>,
}

/// `larger > smaller`, `>=` or `=`.
struct Relation {
    larger: Expr,
    smaller: Expr,
    comparison: Comparison,
}

impl Planner<'_> {
    /// `None` for a join with a table, which needs only the rows of the batch.
    pub(super) fn join(&mut self, join: &Join, inputs: &[Flow], flow: &mut Flow) -> Result<Option<Operator>> {
        use JoinType::{Full, Inner, Left, LeftAnti, LeftMark, LeftSemi, Right, RightAnti, RightSemi};
        let [left, right] = inputs else { return Ok(None) };
        match (left.is_stream, right.is_stream, join.join_type) {
            (true, false, Inner | Left | LeftSemi | LeftAnti | LeftMark)
            | (false, true, Inner | Right | RightSemi | RightAnti) => return Ok(None),
            (true, true, Inner | Left | Right | Full | LeftSemi) if self.mode == OutputMode::Append => {}
            (true, true, _) => {
                return Err(refused(
                    "this join of two streams",
                    "write an inner, outer or semi join in the mode append",
                ));
            }
            _ => return Err(refused("a join that keeps unmatched rows of a table beside a stream", "swap its sides")),
        }
        self.add_state(flow, 2, "a join")?;
        let pairs = join.on.iter().map(|(one, other)| one.clone().eq(other.clone()));
        let condition = pairs.chain(join.filter.clone()).reduce(Expr::and).unwrap_or_else(|| lit(true));
        let relations: Vec<Relation> = split_conjunction(&condition).into_iter().flat_map(relations).collect();
        let mut side = |own: (&DFSchema, &Flow), other: (&DFSchema, &Flow)| {
            let bound = self.bound(&relations, own, other);
            if let Some((_, lag_us)) = &bound {
                let behind_us = inputs.iter().filter_map(|input| input.lag_us).max().unwrap_or(0);
                flow.lag_us = flow.lag_us.max(Some(behind_us.saturating_add(*lag_us)));
            }
            let time = own.1.times.first().map(|time| micros(Expr::Column(time.column.clone())));
            JoinSide { time, expiry: bound.map(|(expiry, _)| expiry) }
        };
        let (left, right) = ((join.left.schema().as_ref(), left), (join.right.schema().as_ref(), right));
        let sides = [side(left, right), side(right, left)];
        let needs_expiry = [matches!(join.join_type, Left | Full | LeftSemi), matches!(join.join_type, Right | Full)];
        if sides.iter().zip(needs_expiry).any(|(side, is_needed)| is_needed && side.expiry.is_none()) {
            let remedy = "call withWatermark() on both, and join by their times or windows, or by a range of time";
            return Err(refused("an outer or semi join of streams whose rows wait for ever", remedy));
        }
        self.uses_watermark |= sides.iter().any(|side| side.expiry.is_some());
        Ok(Some(Operator::Join(Box::new(StreamJoin { kind: join.join_type, condition, sides }))))
    }

    /// The expiry of one side's rows, and by how much it is later than their time.
    fn bound(&self, relations: &[Relation], own: (&DFSchema, &Flow), other: (&DFSchema, &Flow)) -> Option<(Expr, i64)> {
        let is_time =
            |flow: &Flow, value: &Expr| flow.times.iter().any(|time| value.try_as_col() == Some(&time.column));
        let is_of =
            |schema: &DFSchema, value: &Expr| value.column_refs().iter().all(|column| schema.has_column(column));
        let across = || relations.iter().filter(|found| is_of(own.0, &found.larger) && is_of(other.0, &found.smaller));
        let is_key = |found: &&Relation| {
            let has_columns = found.larger.any_column_refs() && found.smaller.any_column_refs();
            found.comparison == Comparison::Eq
                && has_columns
                && (is_time(own.1, &found.larger) || is_time(other.1, &found.smaller))
        };
        if let Some(key) = across().find(is_key) {
            return Some((micros(key.larger.clone()), 0));
        }
        let range = |found: &Relation| {
            let ((column, own_us), (partner, other_us)) =
                (self.shift(&found.larger, own.0)?, self.shift(&found.smaller, other.0)?);
            // Watermarks are whole milliseconds, and one that equals the bound may still match.
            let lag_us = own_us - other_us + if found.comparison == Comparison::Gt { 0 } else { 1_000 };
            is_time(other.1, &Expr::Column(partner)).then_some((column, lag_us))
        };
        let (column, lag_us) = across().filter_map(range).max_by_key(|(_, lag_us)| *lag_us)?;
        Some((micros(Expr::Column(column)) + lit(lag_us), lag_us.max(0)))
    }

    /// The timestamp that a value is a constant shift of, and that shift in microseconds.
    fn shift(&self, value: &Expr, schema: &DFSchema) -> Option<(Column, i64)> {
        let columns = Vec::from_iter(value.column_refs());
        let [column] = columns.as_slice() else { return None };
        let DataType::Timestamp(_, zone) = Expr::Column((*column).clone()).get_type(schema).ok()? else { return None };
        if !matches!(value.get_type(schema), Ok(DataType::Timestamp(..))) || value.is_volatile() {
            return None;
        }
        // Some numbers of months have the same length at both probes.
        let has_months = |part: &Expr| {
            Ok(match part.get_type(schema) {
                Ok(DataType::Interval(IntervalUnit::YearMonth)) => true,
                _ => matches!(part.as_literal(), Some(ScalarValue::IntervalMonthDayNano(Some(it))) if it.months != 0),
            })
        };
        if value.exists(has_months).ok()? {
            return None;
        }
        let shift_at = |at_us: i64| {
            let at = lit(ScalarValue::TimestampMicrosecond(Some(at_us), zone.clone()));
            let constant = value.clone().transform_up(|part| match part {
                Expr::Column(_) => Ok(Transformed::yes(at.clone())),
                other => Ok(Transformed::no(other)),
            });
            let constant = self.context.create_physical_expr(micros(constant.ok()?.data), &DFSchema::empty()).ok()?;
            let options = arrow::array::RecordBatchOptions::new().with_row_count(Some(1));
            let row = RecordBatch::try_new_with_options(Arc::new(Schema::empty()), Vec::new(), &options).ok()?;
            let shifted = constant.evaluate(&row).ok()?.into_array(1).ok()?;
            shifted.as_primitive_opt::<Int64Type>()?.iter().next()??.checked_sub(at_us)
        };
        let [one, other] = PROBES_US.map(shift_at);
        Some(((*column).clone(), one.filter(|_| one == other)?))
    }
}

/// What a condition says, with the larger side first.
fn relations(condition: &Expr) -> Vec<Relation> {
    let relation = |larger: &Expr, comparison, smaller: &Expr| Relation {
        larger: larger.clone(),
        smaller: smaller.clone(),
        comparison,
    };
    match condition {
        Expr::Between(between) if !between.negated => vec![
            relation(&between.expr, Comparison::GtEq, &between.low),
            relation(&between.high, Comparison::GtEq, &between.expr),
        ],
        Expr::BinaryExpr(sides) => match sides.op {
            Comparison::Gt | Comparison::GtEq => vec![relation(&sides.left, sides.op, &sides.right)],
            Comparison::Lt => vec![relation(&sides.right, Comparison::Gt, &sides.left)],
            Comparison::LtEq => vec![relation(&sides.right, Comparison::GtEq, &sides.left)],
            Comparison::Eq => {
                vec![relation(&sides.left, sides.op, &sides.right), relation(&sides.right, sides.op, &sides.left)]
            }
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

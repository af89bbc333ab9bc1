//! Days and hours of moments in the time zone of a session of the SQL of version 1. Pure.
//!
//! DataFusion counts in the zone that a type names, and the types of stored times and of `now()` name UTC. So these get the
//! session's zone where a clock or a calendar is asked. Every expression keeps its type, and a column that is compared stays
//! bare, so that tables leave out files.

use std::sync::Arc;

use arrow::datatypes::{DataType, TimeUnit};
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::functions::datetime::to_local_time;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{BinaryExpr, Cast, Expr, ExprSchemable, LogicalPlan, Operator, TryCast, cast};
use lake_engine_optimizer::comparisons::compares;

const UTC: &str = "UTC";

/// Functions that read a clock or a calendar.
const OF_CLOCKS: [&str; 5] = ["date_part", "date_trunc", "to_char", "to_date", "to_local_time"];

/// The plan as it counts in `zone`; in UTC it is the same. Its types must not have been coerced yet.
///
/// # Errors
/// Never in practice: what has no type is left alone.
pub fn in_zone(plan: LogicalPlan, zone: Option<&str>) -> Result<LogicalPlan> {
    let Some(zone) = zone.filter(|zone| *zone != UTC) else { return Ok(plan) };
    let asks_for_utc = asks_for_utc(&plan)?;
    let rewritten = plan.transform_up_with_subqueries(|node| {
        let clocks = Clocks { zone: Arc::from(zone), schema: merge_schema(&node.inputs()), asks_for_utc };
        let names = NamePreserver::new(&node);
        node.map_expressions(|expression| {
            let name = names.save(&expression);
            // From above, so that each part is judged as it was written.
            let local = expression.transform_down(|part| Ok(Transformed::yes(clocks.rewrite(part))))?;
            Ok(local.update_data(|local| name.restore(local)))
        })
    })?;
    Ok(rewritten.data)
}

struct Clocks {
    zone: Arc<str>,
    schema: DFSchema,
    /// The plan has `AT TIME ZONE 'UTC'` somewhere, so a column may come from that.
    asks_for_utc: bool,
}

impl Clocks {
    fn rewrite(&self, mut expression: Expr) -> Expr {
        let Some(kind) = self.kind(&expression) else { return expression };
        match &mut expression {
            Expr::Cast(Cast { expr, .. }) | Expr::TryCast(TryCast { expr, .. }) => self.before_cast(expr, &kind),
            Expr::ScalarFunction(call) if OF_CLOCKS.contains(&call.func.name()) => {
                for argument in &mut call.args {
                    self.localize(argument);
                }
            }
            Expr::BinaryExpr(BinaryExpr { left, op: Operator::Plus | Operator::Minus, right }) => {
                self.before_move(left, right);
                self.before_move(right, left);
            }
            Expr::BinaryExpr(BinaryExpr { left, op, right }) if compares(*op) => {
                self.beside(left, right);
                self.beside(right, left);
            }
            Expr::Between(between) => {
                self.beside(&mut between.low, &between.expr);
                self.beside(&mut between.high, &between.expr);
                self.beside(&mut between.expr, &between.low);
            }
            Expr::InList(among) => {
                for item in &mut among.list {
                    self.beside(item, &among.expr);
                }
            }
            _ => return expression,
        }
        if self.kind(&expression).is_some_and(|now| now != kind) { cast(expression, kind) } else { expression }
    }

    fn before_cast(&self, value: &mut Expr, to: &DataType) {
        match to {
            // Arrow's cast gives the clock of UTC, whatever the zone is.
            DataType::Timestamp(_, None) if self.is_moment(value) => {
                self.localize(value);
                *value = to_local_time().call(vec![value.clone()]);
            }
            // Arrow's day begins in UTC, too.
            DataType::Timestamp(_, Some(zone)) if *zone == self.zone && self.kind(value) == Some(DataType::Date32) => {
                *value = cast(value.clone(), DataType::Timestamp(TimeUnit::Microsecond, None));
            }
            DataType::Date32 | DataType::Time64(_) | DataType::Utf8 | DataType::Utf8View => self.localize(value),
            _ => {}
        }
    }

    /// Days that are added to a column have 24 hours: Arrow fails for a row that would land where clocks change.
    fn before_move(&self, value: &mut Expr, span: &Expr) {
        let is_days = matches!(span, Expr::Literal(ScalarValue::IntervalMonthDayNano(Some(by)), _) if by.months == 0);
        let is_fixed = is_days && matches!(value, Expr::Column(_));
        if !is_fixed && matches!(self.kind(span), Some(DataType::Interval(_))) {
            self.localize(value);
        }
    }

    /// A text, a date or a time without a zone that is compared with a moment is in the session's zone.
    fn beside(&self, value: &mut Expr, moment: &Expr) {
        let (Some(from), Some(to)) = (self.kind(value), self.kind(moment)) else { return };
        let is_local = from.is_string() || matches!(from, DataType::Date32 | DataType::Timestamp(_, None));
        if is_local && self.is_moment(moment) {
            let local = DataType::Timestamp(TimeUnit::Microsecond, Some(self.zone.clone()));
            *value = cast(cast(value.clone(), local), to);
        }
    }

    fn localize(&self, value: &mut Expr) {
        if let Some(DataType::Timestamp(unit, Some(zone))) = self.kind(value)
            && zone != self.zone
            && self.is_moment(value)
        {
            *value = cast(value.clone(), DataType::Timestamp(unit, Some(self.zone.clone())));
        }
    }

    /// Whether it is a time with a zone, and no other one was asked for with `AT TIME ZONE`.
    fn is_moment(&self, value: &Expr) -> bool {
        let Some(DataType::Timestamp(_, Some(zone))) = self.kind(value) else { return false };
        let is_asked =
            |part: &Expr| matches!(part, Expr::Cast(_) | Expr::Column(_)) && self.kind(part) == Some(at_utc());
        let is_kept = self.asks_for_utc && value.exists(|part| Ok(is_asked(part))).unwrap_or(true);
        zone == self.zone || (&*zone == UTC && !is_kept)
    }

    fn kind(&self, value: &Expr) -> Option<DataType> {
        value.get_type(&self.schema).ok()
    }
}

/// What `AT TIME ZONE 'UTC'` casts to. No table has nanoseconds.
fn at_utc() -> DataType {
    DataType::Timestamp(TimeUnit::Nanosecond, Some(UTC.into()))
}

fn asks_for_utc(plan: &LogicalPlan) -> Result<bool> {
    let (mut asks, asked) = (false, at_utc());
    plan.apply_with_subqueries(|node| {
        node.apply_expressions(|expression| {
            expression.apply(|part| {
                asks |= matches!(part, Expr::Cast(Cast { field, .. }) if *field.data_type() == asked);
                Ok(TreeNodeRecursion::Continue)
            })
        })
    })?;
    Ok(asks)
}

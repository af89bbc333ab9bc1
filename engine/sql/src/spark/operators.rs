//! Operators with the results and types that they have in Spark 4, and what is taken out of arrays, maps and structs. Pure.
//!
//! They are planned where the types of both sides are known, so that every type above them follows. What DataFusion does
//! as Spark does is left to it.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Fields, IntervalMonthDayNano, TimeUnit};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, DFSchema, ScalarValue, TableReference, plan_err};
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::get_field;
use datafusion::functions_nested::map::map_udf;
use datafusion::logical_expr::expr::{WindowFunction, WindowFunctionParams};
use datafusion::logical_expr::planner::{ExprPlanner, PlannerResult, RawBinaryExpr, RawFieldAccessExpr, RawWindowExpr};
use datafusion::logical_expr::{Expr, ExprSchemable, GetFieldAccess, Operator, binary_expr, cast, lit, try_cast};
use datafusion::sql::sqlparser::ast::BinaryOperator;
use lake_engine_functions::interval_units::{DAY, carried};
use lake_engine_functions::{timestamp, wall_clock};

use super::binary::{Side, computed};
use super::known::Known;
use super::numbers::Digits;
use super::{guard, intervals};

const NANOS_PER_DAY: i64 = 24 * 60 * 60 * 1_000_000_000;

/// The operator that `try_divide` is written as, so that a quotient of decimals has the digits that it has of `/`.
pub(super) const TRY_DIVIDE: &str = "try_divide";
/// These are operators, too, so that they move dates and timestamps as `+` and `-` do.
pub(super) const TRY_ADD: &str = "try_add";
pub(super) const TRY_SUBTRACT: &str = "try_subtract";

/// Functions that multiply or divide an interval, by their names in plans.
const SCALING: [&str; 4] =
    ["spark_divide_interval", "spark_multiply_interval", "spark_try_divide", "spark_try_multiply"];

/// Window functions that number rows.
const NUMBERING: [&str; 4] = ["dense_rank", "ntile", "rank", "row_number"];

#[derive(Debug)]
pub(super) struct Operators {
    /// That of the session.
    pub(super) time_zone: Arc<str>,
    pub(super) functions: Known,
}

impl ExprPlanner for Operators {
    fn plan_binary_op(&self, expr: RawBinaryExpr, schema: &DFSchema) -> Result<PlannerResult<RawBinaryExpr>> {
        if intervals::has_units(&expr.op) {
            return Ok(PlannerResult::Planned(intervals::marked(expr.left, &expr.right)));
        }
        let operator = match &expr.op {
            BinaryOperator::And => Operator::And,
            BinaryOperator::Or => Operator::Or,
            BinaryOperator::Plus => Operator::Plus,
            BinaryOperator::Minus => Operator::Minus,
            BinaryOperator::Multiply => Operator::Multiply,
            BinaryOperator::Divide => Operator::Divide,
            BinaryOperator::Custom(name) if name == TRY_DIVIDE => {
                return self.try_divide(expr.left, expr.right, schema).map(PlannerResult::Planned);
            }
            BinaryOperator::Custom(name) if name == TRY_ADD || name == TRY_SUBTRACT => {
                return self.try_sum(name, expr.left, expr.right, schema).map(PlannerResult::Planned);
            }
            BinaryOperator::Modulo => Operator::Modulo,
            BinaryOperator::MyIntegerDivide => Operator::IntegerDivide,
            BinaryOperator::StringConcat => Operator::StringConcat,
            _ => return Ok(PlannerResult::Original(flags(expr, schema))),
        };
        if matches!(operator, Operator::And | Operator::Or) {
            return Ok(match guard::guarded(&expr.left, operator, &expr.right, schema) {
                Some(right) => PlannerResult::Planned(binary_expr(expr.left, operator, right)),
                None => PlannerResult::Original(expr),
            });
        }
        // What has no type names a column that is not there: the planner reports it where all names are known.
        let (Ok(left_kind), Ok(right_kind)) = (expr.left.get_type(schema), expr.right.get_type(schema)) else {
            return Ok(PlannerResult::Original(expr));
        };
        let left = Side { value: fold_sign(expr.left), kind: left_kind };
        let right = Side { value: fold_sign(expr.right), kind: right_kind };
        let planned = match operator {
            // With a text on one side, the other one becomes one.
            Operator::StringConcat if left.kind.is_primitive() || left.kind == DataType::Boolean => {
                PlannerResult::Planned(binary_expr(cast(left.value, DataType::Utf8), operator, right.value))
            }
            Operator::Multiply if is_scaled(&left, &right) || is_scaled(&right, &left) => {
                PlannerResult::Planned(self.functions.call("multiply_interval", vec![left.value, right.value])?)
            }
            Operator::Divide if is_scaled(&left, &right) => {
                PlannerResult::Planned(self.functions.call("divide_interval", vec![left.value, right.value])?)
            }
            Operator::Plus | Operator::Minus if left.kind.is_temporal() => self.moved(operator, left, right, schema)?,
            _ => computed(operator, left, right),
        };
        Ok(match planned {
            PlannerResult::Planned(planned) => PlannerResult::Planned(planned),
            PlannerResult::Original((left, right)) => {
                PlannerResult::Original(RawBinaryExpr { op: expr.op, left: left.value, right: right.value })
            }
        })
    }

    fn plan_field_access(
        &self,
        expr: RawFieldAccessExpr,
        schema: &DFSchema,
    ) -> Result<PlannerResult<RawFieldAccessExpr>> {
        let RawFieldAccessExpr { expr: value, field_access } = expr;
        let planned = match (value.get_type(schema)?, field_access) {
            (DataType::Struct(fields), GetFieldAccess::NamedStructField { name }) => {
                let name = name.try_as_str().flatten().unwrap_or_default().to_owned();
                let name = field_of(&fields, &name).map_or(name, |field| field.name().clone());
                get_field(value, name)
            }
            (kind @ DataType::List(_), GetFieldAccess::NamedStructField { name }) => {
                let name = name.try_as_str().flatten().unwrap_or_default();
                match self.field(&value, &kind, name)? {
                    Some((fields, _)) => fields,
                    None => return plan_err!("{value} has no field '{name}'"),
                }
            }
            // What stands in brackets may be a text.
            (DataType::Map(..), GetFieldAccess::NamedStructField { name }) => {
                self.functions.call("get_item", vec![value, Expr::Literal(name, None)])?
            }
            (kind, GetFieldAccess::ListIndex { key }) if kind.is_list() || matches!(kind, DataType::Map(..)) => {
                self.functions.call("get_item", vec![value, *key])?
            }
            (_, field_access) => {
                return Ok(PlannerResult::Original(RawFieldAccessExpr { expr: value, field_access }));
            }
        };
        Ok(PlannerResult::Planned(planned))
    }

    /// `column.field.field`: names of fields compare as those of columns do.
    fn plan_compound_identifier(
        &self,
        field: &Field,
        qualifier: Option<&TableReference>,
        nested_names: &[String],
    ) -> Result<PlannerResult<Vec<Expr>>> {
        let mut value = Expr::Column(Column::new(qualifier.cloned(), field.name()));
        let mut kind = field.data_type().clone();
        for name in nested_names {
            match self.field(&value, &kind, name)? {
                Some(found) => (value, kind) = found,
                None => return plan_err!("{value} has no field '{name}'"),
            }
        }
        // A column that is made of it has the field's name.
        let name = nested_names.last().cloned().unwrap_or_default();
        Ok(PlannerResult::Planned(value.alias(name)))
    }

    /// Keys and values by turns. Those of each side get the type that they get in an array.
    fn plan_make_map(&self, arguments: Vec<Expr>) -> Result<PlannerResult<Vec<Expr>>> {
        if !arguments.len().is_multiple_of(2) {
            return Ok(PlannerResult::Original(arguments));
        }
        let side =
            |first: usize| self.functions.call("array", arguments.iter().skip(first).step_by(2).cloned().collect());
        Ok(PlannerResult::Planned(map_udf().call(vec![side(0)?, side(1)?])))
    }

    /// Numbers of rows are an `int`, which a table can have; those of DataFusion have no sign. They are cast and not computed by
    /// functions of ours: the optimizer knows the first rows of each key by the names of its own.
    fn plan_window(&self, call: RawWindowExpr) -> Result<PlannerResult<RawWindowExpr>> {
        if !NUMBERING.contains(&call.func_def.name()) {
            return Ok(PlannerResult::Original(call));
        }
        let arguments: Vec<String> = call.args.iter().map(ToString::to_string).collect();
        let name = format!("{}({})", call.func_def.name(), arguments.join(","));
        let params = WindowFunctionParams {
            args: call.args,
            partition_by: call.partition_by,
            order_by: call.order_by,
            window_frame: call.window_frame,
            filter: call.filter,
            null_treatment: call.null_treatment,
            distinct: call.distinct,
        };
        let number = Expr::from(WindowFunction { fun: call.func_def, params });
        Ok(PlannerResult::Planned(cast(number, DataType::Int32).alias(name)))
    }
}

impl Operators {
    fn try_divide(&self, left: Expr, right: Expr, schema: &DFSchema) -> Result<Expr> {
        if let (Ok(one), Ok(other)) = (left.get_type(schema), right.get_type(schema))
            && (one.is_decimal() || other.is_decimal())
            && let Some(digits) = Digits::of(&right, &other)
            && Digits::of(&left, &one).is_some()
        {
            let by = self.functions.call("nullifzero", vec![cast(right.clone(), digits.narrow())])?;
            let (left, by) = (Side { value: left.clone(), kind: one }, Side { value: by, kind: digits.narrow() });
            if let PlannerResult::Planned(Expr::Cast(quotient)) = computed(Operator::Divide, left, by) {
                return Ok(try_cast(*quotient.expr, quotient.field.data_type().clone()));
            }
        }
        self.functions.call("try_divide", vec![left, right])
    }

    fn try_sum(&self, name: &str, left: Expr, right: Expr, schema: &DFSchema) -> Result<Expr> {
        let side =
            |value: Expr| Side { kind: value.get_type(schema).unwrap_or(DataType::Null), value: fold_sign(value) };
        let is_time = |side: &Side| matches!(side.kind, DataType::Date32 | DataType::Timestamp(..));
        let (mut left, mut right) = (side(left), side(right));
        if name == TRY_ADD && is_time(&right) {
            std::mem::swap(&mut left, &mut right);
        }
        if !is_time(&left) || is_time(&right) {
            return self.functions.call(name, vec![left.value, right.value]);
        }
        match self.moved(if name == TRY_ADD { Operator::Plus } else { Operator::Minus }, left, right, schema)? {
            PlannerResult::Original((left, right)) => self.functions.call(name, vec![left.value, right.value]),
            // The operator stands below the cast from the session's zone.
            PlannerResult::Planned(moved) => moved
                .map_children(|sum| match sum {
                    Expr::BinaryExpr(sum) => {
                        self.functions.call(name, vec![*sum.left, *sum.right]).map(Transformed::yes)
                    }
                    other => Ok(Transformed::no(other)),
                })
                .map(|moved| moved.data),
        }
    }

    /// The field of a struct, those of the structs in an array, or the value of a map, with its type.
    fn field(&self, value: &Expr, kind: &DataType, name: &str) -> Result<Option<(Expr, DataType)>> {
        if let DataType::Map(entries, _) = kind
            && let DataType::Struct(sides) = entries.data_type()
            && let Some(side) = sides.get(1)
        {
            let found = self.functions.call("get_item", vec![value.clone(), lit(name)])?;
            return Ok(Some((found, side.data_type().clone())));
        }
        let item = if let DataType::List(item) = kind { Some(item.data_type()) } else { None };
        let DataType::Struct(fields) = item.unwrap_or(kind) else { return Ok(None) };
        let Some(field) = field_of(fields, name) else { return Ok(None) };
        let (name, kind) = (field.name().clone(), field.data_type().clone());
        Ok(Some(if item.is_some() {
            let fields = self.functions.call("get_fields", vec![value.clone(), lit(name)])?;
            (fields, DataType::new_list(kind, true))
        } else {
            (get_field(value.clone(), name), kind)
        }))
    }

    /// A date or time with something added or taken away: by hours a date becomes a time, and months are those of the
    /// session's clocks.
    fn moved(
        &self,
        operator: Operator,
        left: Side,
        right: Side,
        schema: &DFSchema,
    ) -> Result<PlannerResult<(Side, Side)>> {
        if let (Expr::Literal(one, _), Expr::Literal(other, _), DataType::Interval(_), DataType::Interval(_)) =
            (&left.value, &right.value, &left.kind, &right.kind)
        {
            let sum = if operator == Operator::Plus { one.add_checked(other)? } else { one.sub_checked(other)? };
            return Ok(PlannerResult::Planned(Expr::Literal(sum, None)));
        }
        let is_interval = |side: &Side| matches!(side.kind, DataType::Interval(_));
        if operator == Operator::Plus && is_interval(&left) && !is_interval(&right) {
            return self.moved(operator, right, left, schema);
        }
        if operator == Operator::Minus && (&left.kind, &right.kind) == (&DataType::Date32, &DataType::Date32) {
            let (from, to) = (&right.value, &left.value);
            return plan_err!("a date minus a date is an interval in Spark's SQL: write datediff({to}, {from})");
        }
        let is_time = |side: &Side| matches!(side.kind, DataType::Date32 | DataType::Timestamp(..));
        let is_utc = self.time_zone.as_ref() == "UTC";
        // What is between two times is counted on the clocks.
        if operator == Operator::Minus && is_time(&left) && is_time(&right) && !(is_utc && left.kind == right.kind) {
            let difference = binary_expr(cast(left.value, wall_clock()), operator, cast(right.value, wall_clock()));
            return Ok(PlannerResult::Planned(difference));
        }
        let has_hours = match &right.value {
            Expr::Literal(ScalarValue::IntervalMonthDayNano(Some(interval)), _) => interval.nanoseconds != 0,
            value => is_of_days(&right) || carried(value, schema).is_some_and(|units| units.last > DAY),
        };
        let is_moved = match (&left.kind, &right.kind) {
            (DataType::Date32, DataType::Interval(_) | DataType::Duration(_)) => has_hours,
            (DataType::Timestamp(_, Some(_)), DataType::Interval(_) | DataType::Duration(_)) => !is_utc,
            _ => false,
        };
        if !is_moved {
            return Ok(PlannerResult::Original((left, right)));
        }
        let local = DataType::Timestamp(TimeUnit::Microsecond, Some(self.time_zone.clone()));
        let moment = if left.kind == DataType::Date32 { cast(left.value, timestamp()) } else { left.value };
        let span =
            if is_of_days(&right) { self.functions.call("in_days", vec![right.value])? } else { in_days(right.value) };
        Ok(PlannerResult::Planned(cast(binary_expr(cast(moment, local), operator, span), timestamp())))
    }
}

/// A negated constant interval as a constant, because its fields decide the type of a sum.
fn fold_sign(value: Expr) -> Expr {
    let Expr::Negative(operand) = value else { return value };
    let operand = fold_sign(*operand);
    if let Expr::Literal(interval @ ScalarValue::IntervalMonthDayNano(_), metadata) = &operand
        && let Ok(negated) = interval.arithmetic_negate()
    {
        return Expr::Literal(negated, metadata.clone());
    }
    Expr::Negative(Box::new(operand))
}

/// Whether it is an interval times a number.
fn is_scaled(interval: &Side, by: &Side) -> bool {
    matches!(interval.kind, DataType::Interval(_)) && by.kind.is_numeric()
}

/// Whether a computed interval is one of days to seconds.
fn is_of_days(span: &Side) -> bool {
    let is_without_months = |value: &Expr| matches!(value, Expr::Literal(ScalarValue::IntervalMonthDayNano(Some(interval)), _) if interval.months == 0);
    matches!(span.kind, DataType::Duration(_))
        || matches!(&span.value, Expr::ScalarFunction(call)
            if SCALING.contains(&call.name()) && call.args.iter().any(is_without_months))
}

/// 24 hours are a day to Spark, however long the clocks of a zone make it.
fn in_days(span: Expr) -> Expr {
    match span {
        Expr::Literal(ScalarValue::IntervalMonthDayNano(Some(span)), metadata) if span.months == 0 => {
            let days = i32::try_from(span.nanoseconds / NANOS_PER_DAY).unwrap_or_default();
            let rest = span.nanoseconds % NANOS_PER_DAY;
            let span = IntervalMonthDayNano::new(0, span.days.saturating_add(days), rest);
            Expr::Literal(ScalarValue::IntervalMonthDayNano(Some(span)), metadata)
        }
        other => other,
    }
}

/// A text beside a flag is one, too: `is_paid = 'true'`.
fn flags(mut expr: RawBinaryExpr, schema: &DFSchema) -> RawBinaryExpr {
    match (expr.left.get_type(schema), expr.right.get_type(schema)) {
        (Ok(DataType::Boolean), Ok(kind)) if kind.is_string() => expr.right = cast(expr.right, DataType::Boolean),
        (Ok(kind), Ok(DataType::Boolean)) if kind.is_string() => expr.left = cast(expr.left, DataType::Boolean),
        _ => {}
    }
    expr
}

fn field_of<'a>(fields: &'a Fields, name: &str) -> Option<&'a Arc<Field>> {
    let exact = fields.iter().find(|field| field.name() == name);
    exact.or_else(|| fields.iter().find(|field| field.name().eq_ignore_ascii_case(name)))
}

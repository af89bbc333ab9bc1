//! `CAST` as Spark 4 has it, where that is not what Arrow does: texts as times in the session's zone, times as seconds. And
//! what is cast without being asked, where it is compared with a time. Pure.
//!
//! Such a cast becomes the call of Spark's function that does the same. All others stay casts, which the optimizer knows.

use arrow::datatypes::{DataType, TimeUnit};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::{InList, InSubquery, ScalarFunction, WindowFunction};
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::expr_schema::cast_subquery;
use datafusion::logical_expr::{
    Between, BinaryExpr, Cast, Expr, ExprSchemable, Operator, ScalarUDF, TryCast, WindowFrameBound, WindowFrameUnits,
    binary_expr, cast, lit, try_cast,
};
use datafusion::sql::sqlparser::ast::{Expr as Sql, Value};
use lake_engine_base::zone::MICROS_PER_SECOND;
use lake_engine_functions::{
    case, common_type, is_converted, timestamp, variant_type, wall_clock, with_field_names, write_type,
};
use lake_engine_optimizer::comparisons::compares;

use super::expressions;
use super::known::Known;
use super::reordered_structs::is_reordered;

pub(super) const BY_POSITION: &str = "fields_by_position";
const BY_NAME: &str = "fields_by_name";

/// CASE and functions that choose one of several values or compare them, by their names in plans.
const CHOOSING: [&str; 7] =
    ["spark_case", "spark_coalesce", "spark_equal_null", "spark_greatest", "spark_least", "spark_nvl", "spark_nvl2"];

/// Functions that may look for a key in a map.
const LOOKING_UP: [&str; 4] = ["spark_element_at", "spark_get", "spark_get_item", "spark_try_element_at"];

/// Has a written cast of structs take fields by position. In a plan it looks like the casts of writes, which go by name.
pub(super) fn rename_fields(node: &mut Sql) {
    let Sql::Cast { expr, data_type, .. } = node else { return };
    let is_settled = match &**expr {
        Sql::Function(function) => [BY_POSITION, BY_NAME].contains(&expressions::name(function).as_str()),
        other => matches!(other, Sql::Value(_)),
    };
    if !is_settled && data_type.to_string().contains("STRUCT<") {
        let named = expressions::cast(Sql::Value(Value::Null.with_empty_span()), data_type.clone());
        let value = Sql::clone(expr);
        **expr = expressions::call(BY_POSITION, vec![value, named]);
    }
}

/// Rewrites casts before types are coerced.
#[derive(Debug)]
pub(super) struct Casts {
    pub(super) functions: Known,
    /// Whether clocks of the session show UTC.
    pub(super) is_utc: bool,
}

impl FunctionRewrite for Casts {
    fn name(&self) -> &str {
        "spark_casts"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        match expression {
            Expr::BinaryExpr(BinaryExpr { left, op, right }) if compares(op) => {
                let left = self.beside(*left, &right, schema)?;
                let right = self.beside(*right, &left, schema)?;
                let right = self.by_position(right, &left, schema)?;
                Ok(Transformed::yes(binary_expr(left, op, right)))
            }
            Expr::Between(Between { expr, negated, low, high }) => {
                let expr = self.beside(*expr, &low, schema)?;
                let expr = Box::new(self.beside(expr, &high, schema)?);
                let low = Box::new(self.by_position(self.beside(*low, &expr, schema)?, &expr, schema)?);
                let high = Box::new(self.by_position(self.beside(*high, &expr, schema)?, &expr, schema)?);
                Ok(Transformed::yes(Expr::Between(Between { expr, negated, low, high })))
            }
            Expr::InList(InList { expr, list, negated }) => {
                let expr = list.iter().try_fold(*expr, |expr, value| self.beside(expr, value, schema))?;
                let aligned = |value: Expr| self.by_position(self.beside(value, &expr, schema)?, &expr, schema);
                let list = list.into_iter().map(aligned).collect::<Result<_>>()?;
                Ok(Transformed::yes(Expr::InList(InList { expr: Box::new(expr), list, negated })))
            }
            Expr::ScalarFunction(ScalarFunction { func, mut args }) if CHOOSING.contains(&func.name()) => {
                if let ("spark_equal_null", [left, right]) = (func.name(), args.as_mut_slice()) {
                    *right = self.by_position(std::mem::take(right), left, schema)?;
                }
                if func.name() == "spark_case" {
                    self.rename_results(&mut args, schema)?;
                }
                let values = self.aligned(&func, args, schema)?;
                Ok(Transformed::yes(if func.name() == "spark_case" { case(values)? } else { func.call(values) }))
            }
            Expr::ScalarFunction(ScalarFunction { func, args }) if is_of_seconds(&func, &args, schema) => {
                self.functions.call("timestamp_seconds", args).map(Transformed::yes)
            }
            Expr::ScalarFunction(ScalarFunction { func, mut args }) if LOOKING_UP.contains(&func.name()) => {
                if let [map, key] = args.as_mut_slice()
                    && let Ok(DataType::Map(entries, _)) = map.get_type(schema)
                    && let DataType::Struct(sides) = entries.data_type()
                    && let Some(keys) = sides.first().filter(|keys| keys.data_type().is_nested())
                {
                    *key =
                        self.by_position(std::mem::take(key), &lit(ScalarValue::try_from(keys.data_type())?), schema)?;
                }
                Ok(Transformed::yes(Expr::ScalarFunction(ScalarFunction { func, args })))
            }
            Expr::InSubquery(mut found) => {
                let key = found.subquery.subquery.schema().fields().first().map(|field| field.data_type().clone());
                if let (Ok(kind), Some(key)) = (found.expr.get_type(schema), key)
                    && with_field_names(&kind, &key) != kind
                {
                    // The key of a join needs a name of its own, which `fields_by_position` does not give.
                    let named = lit(ScalarValue::try_from(&with_field_names(&kind, &key))?);
                    let value = std::mem::take(&mut *found.expr);
                    *found.expr = self.functions.call("converted", vec![value, named])?;
                }
                with_one_type(found, schema).map(Transformed::yes)
            }
            Expr::WindowFunction(mut call) => {
                count_days(&mut call, schema)?;
                type_default(&mut call, schema);
                Ok(Transformed::yes(Expr::WindowFunction(call)))
            }
            // Days and numbers are texts to LIKE.
            Expr::Like(mut like) if like.expr.get_type(schema).is_ok_and(|kind| kind.is_primitive()) => {
                like.expr = Box::new(cast(*like.expr, DataType::Utf8));
                Ok(Transformed::yes(Expr::Like(like)))
            }
            Expr::Cast(_) | Expr::TryCast(_) => self.converted(expression, schema),
            other => Ok(Transformed::no(other)),
        }
    }
}

impl Casts {
    /// A text or date that is compared with a moment is one, too. A decimal or text is a double beside one, and so are
    /// both beside each other: the engine would make decimals of them, which have no room for large numbers and round
    /// small ones.
    fn beside(&self, value: Expr, other: &Expr, schema: &DFSchema) -> Result<Expr> {
        match (other.get_type(schema), value.get_type(schema)) {
            (Ok(DataType::Timestamp(_, Some(_))), _) => {}
            // The engine would count nanoseconds, which end in 2262.
            (Ok(DataType::Timestamp(TimeUnit::Microsecond, None)), Ok(kind))
                if kind.is_string() || kind == DataType::Date32 =>
            {
                return Ok(cast(value, wall_clock()));
            }
            (Ok(DataType::Interval(_)), Ok(DataType::Interval(_) | DataType::Duration(_)))
            | (Ok(DataType::Duration(_)), Ok(DataType::Interval(_))) => {
                return self.functions.call("in_days", vec![value]);
            }
            (Ok(other), Ok(kind))
                if other.is_floating() && (kind.is_decimal() || kind.is_string())
                    || other.is_decimal() && kind.is_string()
                    || other.is_string() && kind.is_decimal() =>
            {
                return Ok(cast(value, DataType::Float64));
            }
            _ => return Ok(value),
        }
        match value.get_type(schema) {
            // The optimizer knows casts, and leaves files out by a comparison with a constant. The function takes less time.
            Ok(DataType::Date32 | DataType::Timestamp(_, None)) if self.is_utc && !other.any_column_refs() => {
                Ok(cast(cast(value, DataType::Timestamp(TimeUnit::Microsecond, None)), timestamp()))
            }
            Ok(kind) if kind.is_string() || matches!(kind, DataType::Date32 | DataType::Timestamp(_, None)) => {
                self.functions.call("to_timestamp", vec![value])
            }
            _ => Ok(value),
        }
    }

    /// A struct with the field names of the one that it is compared with. The engine would pair fields by name.
    fn by_position(&self, value: Expr, other: &Expr, schema: &DFSchema) -> Result<Expr> {
        match (value.get_type(schema), other.get_type(schema)) {
            (Ok(kind), Ok(named)) if with_field_names(&kind, &named) != kind => {
                self.functions.call(BY_POSITION, vec![value, lit(ScalarValue::try_from(&named)?)])
            }
            _ => Ok(value),
        }
    }

    /// Gives the structs that a CASE returns the field names of the first. The engine would make NULL of a field with another name.
    fn rename_results(&self, arguments: &mut [Expr], schema: &DFSchema) -> Result<()> {
        let (count, mut first) = (arguments.len(), None::<DataType>);
        for (_, value) in
            arguments.iter_mut().enumerate().skip(2).filter(|(at, _)| at.is_multiple_of(2) || at + 1 == count)
        {
            let Some(kind) = value.get_type(schema).ok().filter(DataType::is_nested) else { continue };
            let named: &DataType = first.get_or_insert_with(|| kind.clone());
            if *named != kind && !is_reordered(named, &kind) {
                *value = self.by_position(std::mem::take(value), &lit(ScalarValue::try_from(named)?), schema)?;
            }
        }
        Ok(())
    }

    /// The values with the types that the function takes.
    fn aligned(&self, function: &ScalarUDF, values: Vec<Expr>, schema: &DFSchema) -> Result<Vec<Expr>> {
        let kinds = values.iter().map(|value| value.get_type(schema)).collect::<Result<Vec<DataType>>>();
        let Ok(kinds) = kinds else { return Ok(values) };
        let wanted = function.coerce_types(&kinds)?;
        let mut aligned = Vec::with_capacity(values.len());
        for ((value, kind), wanted) in values.into_iter().zip(kinds).zip(wanted) {
            aligned.push(if kind == wanted { value } else { self.converted(cast(value, wanted), schema)?.data });
        }
        Ok(aligned)
    }

    fn converted(&self, expression: Expr, schema: &DFSchema) -> Result<Transformed<Expr>> {
        let (value, to, is_try) = match &expression {
            Expr::Cast(Cast { expr, field }) => (expr.as_ref(), field.data_type(), false),
            Expr::TryCast(TryCast { expr, field }) => (expr.as_ref(), field.data_type(), true),
            _ => return Ok(Transformed::no(expression)),
        };
        let Ok(from) = value.get_type(schema) else { return Ok(Transformed::no(expression)) };
        let is_moment = *to == timestamp();
        let call = |name| self.functions.call(name, vec![value.clone()]);
        let convert = |value: Expr| -> Result<Expr> {
            let name = if is_try { "try_converted" } else { "converted" };
            self.functions.call(name, vec![value, lit(ScalarValue::try_from(to)?)])
        };
        let narrow = |number: Expr| if is_try { try_cast(number, to.clone()) } else { cast(number, to.clone()) };
        if from == variant_type() && *to != from {
            let name = if is_try { "try_variant_get" } else { "variant_get" };
            let found = self.functions.call(name, vec![value.clone(), lit("$"), lit(write_type(to))])?;
            return Ok(Transformed::yes(cast(found, to.clone())));
        }
        let found = match (&from, to) {
            (from, DataType::Date32) if from.is_string() => call(if is_try { "try_to_date" } else { "to_date" })?,
            (from, _) if is_moment && from.is_string() => {
                call(if is_try { "try_to_timestamp" } else { "to_timestamp" })?
            }
            (DataType::Timestamp(_, Some(_)), DataType::Date32) => call("to_date")?,
            (DataType::Date32 | DataType::Timestamp(_, None), _) if is_moment => call("to_timestamp")?,
            (DataType::Timestamp(_, Some(_)), DataType::Timestamp(TimeUnit::Microsecond, None)) => {
                call("to_timestamp_ntz")?
            }
            (DataType::Timestamp(_, Some(_)), to) if to.is_integer() => narrow(call("unix_seconds")?),
            (DataType::Timestamp(_, Some(_)), to) if to.is_numeric() => {
                let micros = cast(call("unix_micros")?, DataType::Float64);
                narrow(binary_expr(micros, Operator::Divide, lit(1e6)))
            }
            (DataType::Time64(_), to) if to.is_numeric() => convert(value.clone())?,
            (from, _) if is_moment && from.is_floating() => convert(value.clone())?,
            (from, _) if is_moment && from.is_numeric() => call("timestamp_seconds")?,
            (DataType::Duration(_), to) if to.is_integer() => {
                let micros = cast(cast(value.clone(), DataType::Duration(TimeUnit::Microsecond)), DataType::Int64);
                cast(binary_expr(micros, Operator::Divide, lit(MICROS_PER_SECOND)), to.clone())
            }
            (from, DataType::Decimal128(..)) if from.is_string() && !is_plain_number(value) => convert(value.clone())?,
            (from, DataType::Boolean) if from.is_decimal() => binary_expr(value.clone(), Operator::NotEq, lit(0)),
            (DataType::Boolean, to) if to.is_decimal() => cast(cast(value.clone(), DataType::Int32), to.clone()),
            (DataType::Date32, to) if to.is_numeric() => {
                return plan_err!("a date is no number: write unix_date({value}) for its days since 1970");
            }
            (from, DataType::Date32) if from.is_numeric() => {
                return plan_err!("a number is no date: write date_from_unix_date({value}) for days since 1970");
            }
            _ => return Ok(Transformed::no(expression)),
        };
        Ok(Transformed::yes(found))
    }
}

/// Whether it is a string such as that of `1.5BD`. Its cast stays one, which is known not to be NULL.
fn is_plain_number(value: &Expr) -> bool {
    let Expr::Literal(constant, _) = value else { return false };
    constant
        .try_as_str()
        .flatten()
        .is_some_and(|text| !text.contains(char::is_alphabetic) && text.parse::<f64>().is_ok())
}

/// Whether it is `to_timestamp(1767225600)`.
fn is_of_seconds(function: &ScalarUDF, values: &[Expr], schema: &DFSchema) -> bool {
    matches!(function.name(), "spark_to_timestamp" | "spark_try_to_timestamp")
        && matches!(values, [value] if value.get_type(schema).is_ok_and(|kind| kind.is_numeric()))
}

/// `day IN (SELECT moment …)` compares moments.
fn with_one_type(mut found: InSubquery, schema: &DFSchema) -> Result<Expr> {
    let key = found.subquery.subquery.schema().fields().first().map(|field| field.data_type().clone());
    if let (Ok(kind), Some(key)) = (found.expr.get_type(schema), key)
        && kind != key
        && [&kind, &key].iter().any(|kind| matches!(kind, DataType::Timestamp(..)))
        && let Ok(common) = common_type(&kind, &key)
    {
        found.subquery = cast_subquery(found.subquery, &common)?;
        found.expr = Box::new(found.expr.cast_to(&common, schema)?);
    }
    Ok(Expr::InSubquery(found))
}

/// `ORDER BY day RANGE 6 PRECEDING` counts days. The engine would count months.
fn count_days(call: &mut WindowFunction, schema: &DFSchema) -> Result<()> {
    let frame = &mut call.params.window_frame;
    let Some(Ok(kind)) = call.params.order_by.first().map(|key| key.expr.get_type(schema)) else { return Ok(()) };
    if frame.units != WindowFrameUnits::Range || !kind.is_temporal() {
        return Ok(());
    }
    for bound in [&mut frame.start_bound, &mut frame.end_bound] {
        if let WindowFrameBound::Preceding(ScalarValue::Utf8(Some(count)))
        | WindowFrameBound::Following(ScalarValue::Utf8(Some(count))) = bound
            && count.parse::<f64>().is_ok()
        {
            if kind != DataType::Date32 {
                return plan_err!("a RANGE of times has a unit: write INTERVAL {count} SECONDS");
            }
            count.push_str(" DAY");
        }
    }
    Ok(())
}

/// `lead(moment, 1, '9999-12-31')`: the last argument is cast as others are, in the session's zone.
fn type_default(call: &mut WindowFunction, schema: &DFSchema) {
    if matches!(call.fun.name().trim_end_matches("_ignoring_nulls"), "lake_lag" | "lake_lead")
        && let [value, _, default] = call.params.args.as_mut_slice()
        && let Ok(kind @ (DataType::Date32 | DataType::Timestamp(..))) = value.get_type(schema)
        && default.get_type(schema).is_ok_and(|given| given != kind)
    {
        *default = cast(std::mem::take(default), kind);
    }
}

/// Rewrites the casts that are left when types have been coerced, and those that this has made: `array(day, moment)`.
#[derive(Debug)]
pub(super) struct Conversions {
    pub(super) functions: Known,
    /// Whether clocks of the session show UTC.
    pub(super) is_utc: bool,
}

impl FunctionRewrite for Conversions {
    fn name(&self) -> &str {
        "spark_conversions"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        let (value, to, name) = match &expression {
            Expr::Cast(Cast { expr, field }) => (expr, field.data_type(), "converted"),
            Expr::TryCast(TryCast { expr, field }) => (expr, field.data_type(), "try_converted"),
            _ => return Ok(Transformed::no(expression)),
        };
        let is_as_in_arrow = |from: &DataType| self.is_utc && from.is_temporal() && to.is_temporal();
        if !value.get_type(schema).is_ok_and(|from| is_converted(&from, to) && !is_as_in_arrow(&from)) {
            return Ok(Transformed::no(expression));
        }
        let arguments = vec![value.as_ref().clone(), lit(ScalarValue::try_from(to)?)];
        self.functions.call(name, arguments).map(Transformed::yes)
    }
}

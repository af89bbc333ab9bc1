//! Local times that clocks skip or show twice, as PostgreSQL reads them. Pure.
//!
//! Arrow's cast fails for both. PostgreSQL takes the offset before a gap, and the one after an overlap. A function takes the place
//! of the cast once types are coerced, with its name, type and nullability.
//! It also has the daylight saving time after 2099, which Arrow lacks.

mod local_fields;

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, Int64Array};
use arrow::compute::{CastOptions, cast, cast_with_options, max};
use arrow::datatypes::{DataType, Field, FieldRef, Int64Type, TimeUnit};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::execution::session_state::SessionStateBuilder;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{
    Cast, ColumnarValue, Expr, ExprSchemable, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
    TryCast, Volatility, lit, try_cast, when,
};
use datafusion::optimizer::analyzer::function_rewrite::ApplyFunctionRewrites;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone};

const NAME: &str = "local_to_moment";
/// A day before the year 2100, in seconds since 1970.
const FAR_SECONDS: i64 = 4_102_358_400;

/// The session with casts that take every local time.
pub fn resolved(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    if let Some(analyzer) = builder.analyzer() {
        analyzer
            .rules
            .push(Arc::new(ApplyFunctionRewrites::new(vec![Arc::new(Casts), Arc::new(local_fields::LocalFields)])));
    }
    builder
}

/// It takes texts or times without a zone, and a NULL of the type that it gives; or the other way round. Every process that
/// decodes plans must know it.
pub fn function() -> Arc<ScalarUDF> {
    Arc::new(ScalarUDF::from(ToMoment(Signature::any(2, Volatility::Immutable))))
}

#[derive(Debug)]
struct Casts;

impl FunctionRewrite for Casts {
    fn name(&self) -> &'static str {
        "clock_changes"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, options: &ConfigOptions) -> Result<Transformed<Expr>> {
        let is_local = |kind: DataType| kind.is_string() || matches!(kind, DataType::Timestamp(_, None));
        let value: &Expr = match &expression {
            Expr::Cast(Cast { expr, .. }) => expr,
            // It is evaluated twice.
            Expr::TryCast(TryCast { expr, .. }) if !expr.is_volatile() => expr,
            Expr::ScalarFunction(call) if call.name().starts_with("to_timestamp") => {
                let parsed = parse_in_session_zone(
                    &call.args,
                    &expression.get_type(schema).unwrap_or(DataType::Null),
                    schema,
                    options,
                )?;
                return Ok(parsed.map_or(Transformed::no(expression), Transformed::yes));
            }
            _ => return Ok(Transformed::no(expression)),
        };
        let kind = expression.get_type(schema).ok().filter(has_clock_changes);
        let Some(DataType::Timestamp(unit, zone)) = kind.filter(|_| value.get_type(schema).is_ok_and(is_local)) else {
            return Ok(Transformed::no(expression));
        };
        let mut value = value.clone();
        if matches!(expression, Expr::TryCast(_)) {
            value = when(try_cast(value.clone(), DataType::Timestamp(unit, None)).is_not_null(), value).end()?;
        }
        let kind = lit(ScalarValue::try_from(&DataType::Timestamp(unit, zone))?);
        Ok(Transformed::yes(function().call(vec![value, kind])))
    }
}

/// In the place of `to_timestamp(string)`. Its `planned` type has the zone that the session had before any `SET TIME ZONE`.
fn parse_in_session_zone(
    arguments: &[Expr],
    planned: &DataType,
    schema: &DFSchema,
    options: &ConfigOptions,
) -> Result<Option<Expr>> {
    let ([text], DataType::Timestamp(unit, Some(_))) = (arguments, planned) else { return Ok(None) };
    let kind = DataType::Timestamp(*unit, options.execution.time_zone.as_deref().map(Arc::from));
    if !has_clock_changes(&kind) || !text.get_type(schema)?.is_string() {
        return Ok(None);
    }
    function().call(vec![text.clone(), lit(ScalarValue::try_from(&kind)?)]).cast_to(planned, schema).map(Some)
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct ToMoment(Signature);

impl ScalarUDFImpl for ToMoment {
    fn name(&self) -> &str {
        NAME
    }

    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        let [value, _] = arguments else { return internal_err!("{NAME} takes 2 arguments") };
        Ok(value.schema_name().to_string())
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        let [_, kind] = types else { return internal_err!("{NAME} takes 2 arguments") };
        Ok(kind.clone())
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        let [value, kind] = arguments.arg_fields else { return internal_err!("{NAME} takes 2 arguments") };
        Ok(Arc::new(Field::new(NAME, kind.data_type().clone(), value.is_nullable())))
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [values, _] = arguments.args.as_slice() else { return internal_err!("{NAME} takes 2 arguments") };
        let values = values.to_array(arguments.number_rows)?;
        moments(values.as_ref(), arguments.return_type()).map(ColumnarValue::Array)
    }
}

fn has_clock_changes(kind: &DataType) -> bool {
    matches!(kind, DataType::Timestamp(_, Some(zone)) if &**zone != "UTC" && !zone.starts_with(['+', '-']))
}

fn moments(values: &dyn Array, to: &DataType) -> Result<ArrayRef> {
    let DataType::Timestamp(unit, Some(zone)) = to else { return local_times(values, to) };
    let per_second = per_second(*unit);
    let is_listed = |moment: i64| moment / per_second < FAR_SECONDS;
    // What this cast cannot read becomes NULL.
    let plain = numbers(cast(values, to)?.as_ref())?;
    if plain.null_count() == values.null_count() && max(&plain).is_none_or(is_listed) {
        return Ok(cast(&plain, to)?);
    }
    let strict = CastOptions { safe: false, ..CastOptions::default() };
    let local = numbers(cast_with_options(values, &DataType::Timestamp(*unit, None), &strict)?.as_ref())?;
    // A text that names its zone means the same in any other.
    let elsewhere = numbers(cast(values, &DataType::Timestamp(*unit, Some("+01:00".into())))?.as_ref())?;
    let zone = Zone::named(zone)?;
    let resolve = |local: i64| {
        let near = local.div_euclid(per_second).saturating_mul(MICROS_PER_SECOND);
        let after = zone.offset(near.saturating_add(MICROS_PER_DAY));
        let is_after = zone.offset(near.saturating_sub(i64::from(after) * MICROS_PER_SECOND)) == after;
        let offset = if is_after { after } else { zone.offset(near.saturating_sub(MICROS_PER_DAY)) };
        local.saturating_sub(i64::from(offset) * per_second)
    };
    let found: Int64Array = (plain.iter().zip(&local).zip(&elsewhere))
        .map(|((plain, local), elsewhere)| {
            plain.filter(|plain| is_listed(*plain) || local == elsewhere).or_else(|| local.map(resolve))
        })
        .collect();
    Ok(cast(&found, to)?)
}

fn local_times(moments: &dyn Array, to: &DataType) -> Result<ArrayRef> {
    let DataType::Timestamp(unit, Some(zone)) = moments.data_type() else {
        return internal_err!("{NAME} needs a zone");
    };
    let (zone, per_second) = (Zone::named(zone)?, per_second(*unit));
    let local: Int64Array = numbers(moments)?.unary(|moment| {
        let offset = zone.offset(moment.div_euclid(per_second).saturating_mul(MICROS_PER_SECOND));
        moment.saturating_add(i64::from(offset) * per_second)
    });
    Ok(cast(&local, to)?)
}

fn numbers(times: &dyn Array) -> Result<Int64Array> {
    Ok(cast(times, &DataType::Int64)?.as_primitive::<Int64Type>().clone())
}

fn per_second(unit: TimeUnit) -> i64 {
    match unit {
        TimeUnit::Second => 1,
        TimeUnit::Millisecond => 1_000,
        TimeUnit::Microsecond => 1_000_000,
        TimeUnit::Nanosecond => 1_000_000_000,
    }
}

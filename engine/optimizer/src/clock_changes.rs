//! Local times that clocks skip or show twice, as PostgreSQL reads them. Pure.
//!
//! Arrow's cast fails for both. PostgreSQL takes the offset before a gap, and the one after an overlap. A function takes the place
//! of the cast once types are coerced, with its name, type and nullability.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, Int64Array};
use arrow::compute::{CastOptions, cast, cast_with_options};
use arrow::datatypes::{DataType, Field, FieldRef, Int64Type, TimeUnit};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::execution::session_state::SessionStateBuilder;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{
    Cast, ColumnarValue, Expr, ExprSchemable, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
    Volatility, lit,
};
use datafusion::optimizer::analyzer::function_rewrite::ApplyFunctionRewrites;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone};

const NAME: &str = "local_to_moment";

/// The session with casts that take every local time.
pub fn resolved(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    if let Some(analyzer) = builder.analyzer() {
        analyzer.rules.push(Arc::new(ApplyFunctionRewrites::new(vec![Arc::new(Casts)])));
    }
    builder
}

/// It takes texts or times without a zone, and a NULL of the type that it gives. Every process that decodes plans must know it.
pub fn function() -> Arc<ScalarUDF> {
    Arc::new(ScalarUDF::from(ToMoment(Signature::any(2, Volatility::Immutable))))
}

#[derive(Debug)]
struct Casts;

impl FunctionRewrite for Casts {
    fn name(&self) -> &'static str {
        "clock_changes"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        let is_local = |kind: DataType| kind.is_string() || matches!(kind, DataType::Timestamp(_, None));
        if let Expr::Cast(Cast { expr, field }) = &expression
            && let DataType::Timestamp(_, Some(zone)) = field.data_type()
            && &**zone != "UTC"
            && !zone.starts_with(['+', '-'])
            && expr.get_type(schema).is_ok_and(is_local)
        {
            let kind = lit(ScalarValue::try_from(field.data_type())?);
            return Ok(Transformed::yes(function().call(vec![Expr::clone(expr), kind])));
        }
        Ok(Transformed::no(expression))
    }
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

fn moments(values: &dyn Array, to: &DataType) -> Result<ArrayRef> {
    let DataType::Timestamp(unit, Some(zone)) = to else { return internal_err!("{NAME} gives times with a zone") };
    // What this cast cannot read becomes NULL.
    let plain = cast(values, to)?;
    if plain.null_count() == values.null_count() {
        return Ok(plain);
    }
    let strict = CastOptions { safe: false, ..CastOptions::default() };
    let local = cast_with_options(values, &DataType::Timestamp(*unit, None), &strict)?;
    let (plain, local) = (cast(&plain, &DataType::Int64)?, cast(&local, &DataType::Int64)?);
    let zone = Zone::named(zone)?;
    let per_second: i64 = match unit {
        TimeUnit::Second => 1,
        TimeUnit::Millisecond => 1_000,
        TimeUnit::Microsecond => 1_000_000,
        TimeUnit::Nanosecond => 1_000_000_000,
    };
    let at_change = |local: i64| {
        let near = (local / per_second).saturating_mul(MICROS_PER_SECOND);
        // The offset before a gap and the one after an overlap are both the smaller one.
        let before = zone.offset(near.saturating_sub(MICROS_PER_DAY));
        let offset = before.min(zone.offset(near.saturating_add(MICROS_PER_DAY)));
        local.saturating_sub(i64::from(offset) * per_second)
    };
    let both = plain.as_primitive::<Int64Type>().iter().zip(local.as_primitive::<Int64Type>());
    let found: Int64Array = both.map(|(plain, local)| plain.or_else(|| local.map(at_change))).collect();
    Ok(cast(&found, to)?)
}

//! A function that computes in a time zone of its own, whatever that of its query is. Pure.
//!
//! Spark's functions read the zone from the options of their query. But a view, or a step of a data frame, keeps the zone that it
//! was made in.

use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef, Schema};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult as _, TreeNode as _};
use datafusion::error::Result;
use datafusion::logical_expr::preimage::PreimageResult;
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use datafusion::physical_expr::{PhysicalExpr, ScalarFunctionExpr};

/// The functions that are casts. They read the zone, although their names do not begin as those of Spark's functions.
pub const STRING_CAST: &str = "lake_text";
pub const LEGACY_CAST: &str = "legacy_cast";

/// It has the name of its function, so that rules which go by names still know it.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct ZonedFunction {
    function: Arc<ScalarUDF>,
    zone: Arc<str>,
}

impl ZonedFunction {
    pub const fn new(function: Arc<ScalarUDF>, zone: Arc<str>) -> Self {
        Self { function, zone }
    }

    pub const fn zone(&self) -> &Arc<str> {
        &self.zone
    }
}

/// The node in this zone, if it is a call that may read one and has none of its own yet.
pub fn bind_call(node: Expr, zone: &Arc<str>) -> Transformed<Expr> {
    match node {
        Expr::ScalarFunction(mut call) if reads_session_zone(&call.func) => {
            call.func = Arc::new(ScalarUDF::from(ZonedFunction::new(call.func, Arc::clone(zone))));
            Transformed::yes(Expr::ScalarFunction(call))
        }
        other => Transformed::no(other),
    }
}

/// A call that was planned in another zone than `query_zone`, in a form that keeps it. `None` for all other nodes.
pub(crate) fn bind_planned_call(node: &dyn PhysicalExpr, query_zone: &str) -> Result<Option<Arc<dyn PhysicalExpr>>> {
    let Some(call) = node.downcast_ref::<ScalarFunctionExpr>() else { return Ok(None) };
    let zone = call.config_options().execution.time_zone.as_deref();
    let Some(zone) = zone.filter(|zone| *zone != query_zone && reads_session_zone(call.fun())) else { return Ok(None) };
    let function = Arc::new(ScalarUDF::from(ZonedFunction::new(Arc::new(call.fun().clone()), zone.into())));
    let (result, options) = (call.return_field(&Schema::empty())?, Arc::new(call.config_options().clone()));
    Ok(Some(Arc::new(ScalarFunctionExpr::new(call.name(), function, call.args().to_vec(), result, options))))
}

/// The same options with another time zone.
pub fn with_time_zone(options: &ConfigOptions, zone: &str) -> ConfigOptions {
    let mut options = options.clone();
    options.execution.time_zone = Some(zone.to_owned());
    options
}

fn reads_session_zone(function: &ScalarUDF) -> bool {
    let may_read = match function.name() {
        // Spark asks the session of the action.
        "spark_current_timezone" => false,
        STRING_CAST | LEGACY_CAST => true,
        name => name.starts_with("spark_") || name.starts_with("to_timestamp"),
    };
    // Functions in Python may have any name, and are volatile.
    may_read && function.signature().volatility != Volatility::Volatile && !function.inner().is::<ZonedFunction>()
}

impl ScalarUDFImpl for ZonedFunction {
    fn name(&self) -> &str {
        self.function.name()
    }

    fn aliases(&self) -> &[String] {
        self.function.aliases()
    }

    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        self.function.schema_name(arguments)
    }

    fn signature(&self) -> &Signature {
        self.function.signature()
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        self.function.coerce_types(types)
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.function.return_type(types)
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        self.function.return_field_from_args(arguments)
    }

    fn short_circuits(&self) -> bool {
        self.function.short_circuits()
    }

    fn conditional_arguments<'a>(&self, arguments: &'a [Expr]) -> Option<(Vec<&'a Expr>, Vec<&'a Expr>)> {
        self.function.conditional_arguments(arguments)
    }

    /// The arguments come from the same step or from earlier ones, so only new calls lack a zone.
    fn simplify(&self, arguments: Vec<Expr>, context: &SimplifyContext) -> Result<ExprSimplifyResult> {
        match self.function.simplify(arguments, context)? {
            ExprSimplifyResult::Simplified(value) => {
                value.transform_up(|node| Ok(bind_call(node, &self.zone))).data().map(ExprSimplifyResult::Simplified)
            }
            original @ ExprSimplifyResult::Original(_) => Ok(original),
        }
    }

    fn preimage(&self, arguments: &[Expr], result: &Expr, context: &SimplifyContext) -> Result<PreimageResult> {
        let options = Arc::new(with_time_zone(context.config_options(), &self.zone));
        let context = SimplifyContext::builder().with_schema(Arc::clone(context.schema())).with_config_options(options);
        self.function.preimage(arguments, result, &context.build())
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let config_options = Arc::new(with_time_zone(&arguments.config_options, &self.zone));
        self.function.invoke_with_args(ScalarFunctionArgs { config_options, ..arguments })
    }
}

//! Casts without which a comparison finds other rows: `CAST(price AS INT) = 3`, `at AT TIME ZONE 'Europe/Berlin' >= …`.
//! Pure.
//!
//! Where DataFusion simplifies a plan, it takes a cast away from what is compared with a constant, and casts the constant
//! back. Where the cast rounds, or says in which zone a time is, that is another question: `price = 3.00`. So such casts
//! are calls of a function while it does that.

use std::fmt;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::compute::CastOptions;
use arrow::datatypes::{DataType, FieldRef, Schema};
use arrow::util::display::FormatOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{
    Cast, ColumnarValue, Expr, ExprSchemable, LogicalPlan, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
    TryCast, Volatility,
};
use datafusion::optimizer::simplify_expressions::{ExprSimplifier, SimplifyExpressions};
use datafusion::optimizer::{ApplyOrder, Optimizer, OptimizerConfig, OptimizerRule};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::{CastExpr, DynamicFilterPhysicalExpr, Literal, TryCastExpr, lit};

use crate::workarounds::{decimal_remainders, value_lists};

/// DataFusion's optimizer, but it leaves such casts where they are, and the lists of [`value_lists`].
pub fn optimizer() -> Optimizer {
    let mut optimizer = Optimizer::new();
    let simplify = SimplifyExpressions::new();
    if let Some(rule) = optimizer.rules.iter_mut().find(|rule| rule.name() == simplify.name()) {
        *rule = Arc::new(Simplify(simplify));
    }
    optimizer
}

/// The expression over columns of `schema`, simplified as [`optimizer`] does it. Its types must have been coerced.
pub fn simplify(simplifier: &ExprSimplifier, expression: Expr, schema: &DFSchema) -> Result<Expr> {
    Ok(show(simplifier.simplify(hide(expression, schema)?.data)?)?.data)
}

/// The condition over columns of `schema`, for a comparison with the statistics of files. DataFusion takes such casts away
/// there too, so it must not know that constants are compared with them.
pub fn keep(condition: &Arc<dyn PhysicalExpr>, schema: &Schema) -> Result<Arc<dyn PhysicalExpr>> {
    let kept = condition.clone().transform_up(|node| {
        if !node.children().into_iter().any(|part| is_lossy_cast(part, schema)) {
            return Ok(Transformed::no(node));
        }
        // A join fills in its constants while it runs.
        if node.is::<DynamicFilterPhysicalExpr>() {
            return Ok(Transformed::yes(lit(true)));
        }
        let parts: Vec<Arc<dyn PhysicalExpr>> = node.children().into_iter().map(unknown).collect();
        Ok(Transformed::yes(node.with_new_children(parts)?))
    })?;
    Ok(kept.data)
}

fn is_lossy_cast(expression: &Arc<dyn PhysicalExpr>, schema: &Schema) -> bool {
    let (value, to, is_try) = if let Some(cast) = expression.downcast_ref::<CastExpr>() {
        (cast.expr(), cast.cast_type(), false)
    } else if let Some(cast) = expression.downcast_ref::<TryCastExpr>() {
        (cast.expr(), cast.cast_type(), true)
    } else {
        return false;
    };
    value.data_type(schema).is_ok_and(|from| is_lossy(&from, to, is_try)) || is_lossy_cast(value, schema)
}

fn unknown(part: &Arc<dyn PhysicalExpr>) -> Arc<dyn PhysicalExpr> {
    match part.downcast_ref::<Literal>() {
        Some(literal) => Arc::new(Constant(literal.value().clone())),
        None => part.clone(),
    }
}

/// A constant that is not known to be one. Made where files are judged, so it never travels.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Constant(ScalarValue);

impl fmt::Display for Constant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl PhysicalExpr for Constant {
    fn data_type(&self, _: &Schema) -> Result<DataType> {
        Ok(self.0.data_type())
    }

    fn nullable(&self, _: &Schema) -> Result<bool> {
        Ok(self.0.is_null())
    }

    fn evaluate(&self, _: &RecordBatch) -> Result<ColumnarValue> {
        Ok(ColumnarValue::Scalar(self.0.clone()))
    }

    fn children(&self) -> Vec<&Arc<dyn PhysicalExpr>> {
        Vec::new()
    }

    fn with_new_children(self: Arc<Self>, _: Vec<Arc<dyn PhysicalExpr>>) -> Result<Arc<dyn PhysicalExpr>> {
        Ok(self)
    }

    fn fmt_sql(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

#[derive(Debug)]
struct Simplify(SimplifyExpressions);

impl OptimizerRule for Simplify {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        self.0.apply_order()
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let schema = match &plan {
            // Its filters are over all columns of the table.
            LogicalPlan::TableScan(scan) => {
                DFSchema::try_from_qualified_schema(scan.table_name.clone(), &scan.source.schema())?
            }
            other => merge_schema(&other.inputs()),
        };
        let is_aggregation = matches!(plan, LogicalPlan::Aggregate(_));
        // The name of an aggregate has its FILTER as it is written, with the calls that hide something.
        let names = NamePreserver::new(&plan);
        let hidden = plan.map_expressions(|expression| {
            let hidden = hide(expression, &schema)?;
            // Writing names takes time, and most expressions hide nothing.
            if !hidden.transformed {
                return Ok(hidden);
            }
            let name = names.save(&show(hidden.data.clone())?.data);
            Ok(hidden.update_data(|hidden| name.restore(hidden)))
        })?;
        let simplified = self.0.rewrite(hidden.data, config)?;
        let shown = if is_aggregation {
            // It may stand below a projection now.
            simplified.data.transform_down(|node| node.map_expressions(show))?
        } else {
            simplified.data.map_expressions(show)?
        };
        Ok(Transformed::new_transformed(shown.data, simplified.transformed))
    }
}

/// A cast that is not known to be one.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Hidden {
    to: FieldRef,
    is_try: bool,
    signature: Signature,
}

impl ScalarUDFImpl for Hidden {
    fn name(&self) -> &'static str {
        "hidden_cast"
    }

    /// As that of a cast: columns keep their names.
    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        Ok(arguments.first().map(|value| value.schema_name().to_string()).unwrap_or_default())
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(self.to.data_type().clone())
    }

    /// Constants are computed while a plan is simplified.
    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [value] = arguments.args.as_slice() else { return internal_err!("a cast has 1 argument") };
        let options = CastOptions { safe: self.is_try, format_options: FormatOptions::default() };
        value.cast_to(self.to.data_type(), Some(&options))
    }
}

fn hide(expression: Expr, schema: &DFSchema) -> Result<Transformed<Expr>> {
    value_lists::hide(expression)?
        .transform_data(|expression| decimal_remainders::hide(expression, schema))?
        .transform_data(|expression| hide_casts(expression, schema))
}

fn show(expression: Expr) -> Result<Transformed<Expr>> {
    show_casts(expression)?.transform_data(value_lists::show)
}

fn hide_casts(expression: Expr, schema: &DFSchema) -> Result<Transformed<Expr>> {
    expression.transform_up(|node| {
        let (value, to, is_try) = match &node {
            Expr::Cast(Cast { expr, field }) => (expr, field, false),
            Expr::TryCast(TryCast { expr, field }) => (expr, field, true),
            _ => return Ok(Transformed::no(node)),
        };
        // What has no type here, as columns of another query, is left alone.
        if !value.get_type(schema).is_ok_and(|from| is_lossy(&from, to.data_type(), is_try)) {
            return Ok(Transformed::no(node));
        }
        let signature = Signature::any(1, Volatility::Immutable);
        let func = Arc::new(ScalarUDF::from(Hidden { to: to.clone(), is_try, signature }));
        Ok(Transformed::yes(Expr::ScalarFunction(ScalarFunction { func, args: vec![value.as_ref().clone()] })))
    })
}

fn show_casts(expression: Expr) -> Result<Transformed<Expr>> {
    expression.transform_up(|node| {
        let Expr::ScalarFunction(ScalarFunction { func, args }) = &node else { return Ok(Transformed::no(node)) };
        let (Some(hidden), [value]) = (func.inner().downcast_ref::<Hidden>(), args.as_slice()) else {
            return Ok(Transformed::no(node));
        };
        let (expr, field) = (Box::new(value.clone()), hidden.to.clone());
        Ok(Transformed::yes(match hidden.is_try {
            true => Expr::TryCast(TryCast { expr, field }),
            false => Expr::Cast(Cast { expr, field }),
        }))
    })
}

fn is_lossy(from: &DataType, to: &DataType, is_try: bool) -> bool {
    match (from, to) {
        // The constant would keep its number, which counts from 1970 in UTC.
        (DataType::Timestamp(_, None), DataType::Timestamp(_, Some(zone))) => !zone.eq_ignore_ascii_case("utc"),
        // What does not fit is NULL, and would be compared.
        _ if is_try => from.is_numeric() && to.is_numeric(),
        _ => scale(from).zip(scale(to)).is_some_and(|(from, to)| to < from),
    }
}

/// Digits after the point of exact numbers.
fn scale(kind: &DataType) -> Option<i8> {
    match kind {
        DataType::Decimal32(_, scale)
        | DataType::Decimal64(_, scale)
        | DataType::Decimal128(_, scale)
        | DataType::Decimal256(_, scale) => Some(*scale),
        _ => kind.is_integer().then_some(0),
    }
}

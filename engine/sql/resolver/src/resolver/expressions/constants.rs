//! Literals, and the values of constant expressions. Pure.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{DECIMAL128_MAX_PRECISION, IntervalMonthDayNano, i256};
use datafusion::common::tree_node::TreeNode;
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite as _;
use datafusion::logical_expr::simplify::SimplifyContext;
use datafusion::logical_expr::{Expr, LogicalPlanBuilder, lit};
use datafusion::optimizer::simplify_expressions::ExprSimplifier;
use lake_engine_base::moment::Moment;
use lake_engine_base::zone::MICROS_PER_DAY;
use lake_engine_functions::interval_units::{Units, YEAR_MONTH, time_metadata};
use lake_syntax::{self as ast, Literal, NodeId};

use super::operand::OnError;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    pub(super) fn literal_value(&mut self, at: NodeId, literal: &Literal) -> Result<Expr> {
        let value = match literal {
            Literal::Null => Some(lit(ScalarValue::Null)),
            Literal::Boolean(value) => Some(lit(*value)),
            Literal::TinyInt(value) => Some(lit(*value)),
            Literal::SmallInt(value) => Some(lit(*value)),
            Literal::Int(value) => Some(lit(*value)),
            Literal::BigInt(value) => Some(lit(*value)),
            Literal::Float(bits) => Some(lit(f32::from_bits(*bits))),
            Literal::Double(bits) => Some(lit(f64::from_bits(*bits))),
            Literal::Decimal { unscaled, precision, scale } if *precision > DECIMAL128_MAX_PRECISION => {
                i256::from_string(unscaled).map(|value| lit(ScalarValue::Decimal256(Some(value), *precision, *scale)))
            }
            Literal::Decimal { unscaled, precision, scale } => {
                unscaled.parse().ok().map(|value| lit(ScalarValue::Decimal128(Some(value), *precision, *scale)))
            }
            Literal::String(value) => Some(lit(value.as_str())),
            Literal::Binary(value) => Some(lit(value.clone())),
            Literal::Typed { data_type, value } => Some(self.typed_literal(at, data_type, value)?),
            Literal::Date(days) => Some(lit(ScalarValue::Date32(Some(*days)))),
            Literal::Timestamp(micros) => {
                Some(lit(ScalarValue::TimestampMicrosecond(Some(*micros), Some("UTC".into()))))
            }
            Literal::TimestampNtz(micros) => Some(lit(ScalarValue::TimestampMicrosecond(Some(*micros), None))),
            Literal::Time { nanos, precision } => {
                Some(Expr::Literal(ScalarValue::Time64Nanosecond(Some(*nanos)), Some(time_metadata(*precision))))
            }
            Literal::Interval { months, days, micros, fields } => interval(*months, *days, *micros, *fields),
        };
        value
            .ok_or_else(|| self.error(at, "INVALID_NUMERIC_LITERAL_RANGE", "the constant is out of range for its type"))
    }

    /// An invalid one is an error in both modes.
    fn typed_literal(&mut self, at: NodeId, data_type: &ast::DataType, string: &str) -> Result<Expr> {
        let value = self.written_cast(at, lit(string), data_type, OnError::Fail)?;
        let example = match data_type {
            ast::DataType::Date | ast::DataType::Timestamp | ast::DataType::TimestampNtz => {
                "'2026-03-01' or '2026-03-01 08:30:00'"
            }
            ast::DataType::Time { .. } => "'08:30:00'",
            _ => return Ok(value),
        };
        match self.evaluate(&value) {
            Ok(_) => Ok(value),
            Err(_) => Err(self.error(at, "INVALID_TYPED_LITERAL", format!("'{string}' is invalid: write {example}"))),
        }
    }

    /// `None` for an expression that is not constant.
    pub(in crate::resolver) fn evaluate(&self, expr: &Expr) -> Result<Option<ScalarValue>> {
        if let Expr::Literal(value, _) = expr {
            return Ok(Some(value.clone()));
        }
        if !is_constant(expr)? {
            return Ok(None);
        }
        let (options, no_columns) = (self.session.config_options(), DFSchema::empty());
        let plan = LogicalPlanBuilder::empty(true).project([expr.clone().alias("value")])?.build()?;
        let mut plan = self.in_step_zone(plan)?;
        if let Some(moment) = self.session.config().get_extension::<Moment>() {
            let rewrite = |node| moment.as_ref().rewrite(node, &no_columns, options);
            plan = plan.map_expressions(|expr| expr.transform_up(rewrite))?.data;
        }
        let plan = self.session.analyzer().execute_and_check(plan, options, |_, _| {})?;
        let Some(expr) = plan.expressions().pop() else { return Ok(None) };
        let context = SimplifyContext::builder()
            .with_config_options(Arc::clone(options))
            .with_query_execution_start_time(self.session.execution_props().query_execution_start_time)
            .build();
        match ExprSimplifier::new(context).simplify(expr.unalias())? {
            Expr::Literal(value, _) => Ok(Some(value)),
            // The simplifier leaves what fails as it is.
            failing => {
                let row = RecordBatch::try_from_iter([("row", ScalarValue::Null.to_array()?)])?;
                let value = self.session.create_physical_expr(failing, &no_columns)?.evaluate(&row)?;
                ScalarValue::try_from_array(&value.into_array(1)?, 0).map(Some)
            }
        }
    }
}

fn interval(months: i32, days: i32, micros: i64, fields: Option<ast::IntervalFields>) -> Option<Expr> {
    let Some(units) = fields.map(Units::from) else {
        let value = IntervalMonthDayNano::new(months, days, micros.checked_mul(1000)?);
        return Some(lit(ScalarValue::IntervalMonthDayNano(Some(value))));
    };
    let value = if units.data_type() == YEAR_MONTH {
        ScalarValue::IntervalYearMonth(Some(months))
    } else {
        ScalarValue::DurationMicrosecond(Some(i64::from(days).checked_mul(MICROS_PER_DAY)?.checked_add(micros)?))
    };
    Some(Expr::Literal(value, Some(units.metadata())))
}

pub(super) fn is_constant(expr: &Expr) -> Result<bool> {
    let mut parameters: Vec<String> = Vec::new();
    let varies = expr.exists(|node| {
        Ok(match node {
            Expr::Column(_)
            | Expr::OuterReferenceColumn(..)
            | Expr::Placeholder(_)
            | Expr::AggregateFunction(_)
            | Expr::WindowFunction(_)
            | Expr::Unnest(_)
            | Expr::ScalarSubquery(_)
            | Expr::InSubquery(_)
            | Expr::SetComparison(_)
            | Expr::Exists(_) => true,
            Expr::Lambda(lambda) => {
                parameters.extend(lambda.params.iter().cloned());
                false
            }
            Expr::LambdaVariable(variable) => !parameters.contains(&variable.name),
            _ => node.is_volatile_node(),
        })
    })?;
    Ok(!varies)
}

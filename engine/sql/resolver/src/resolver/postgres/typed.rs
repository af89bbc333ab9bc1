//! A resolved value with its type. Pure.
//!
//! A bare string literal is untyped. A constant of the type `text` is that literal within a cast that changes nothing.

use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, cast, lit};
use lake_engine_base::plan_limits::{MAX_EXPRESSIONS, check_count, count_expressions};
use lake_engine_pg_functions::{pg_type, read_scalar};
use lake_pg_values::{Type, Value};

/// DataFusion walks the whole expression each time that it is asked for the type.
#[derive(Debug, Clone)]
pub(super) struct Typed {
    pub(super) expr: Expr,
    pub(super) arrow: DataType,
}

impl Typed {
    pub(super) fn new(expr: Expr, arrow: DataType) -> Self {
        Self { expr, arrow }
    }

    pub(super) fn boolean(expr: Expr) -> Self {
        Self::new(expr, DataType::Boolean)
    }

    /// A constant that has the type of its scalar.
    pub(super) fn constant(scalar: impl Into<ScalarValue>) -> Self {
        let scalar = scalar.into();
        let arrow = scalar.data_type();
        let is_text = matches!(scalar, ScalarValue::Utf8(Some(_)));
        Self::new(if is_text { cast(lit(scalar), DataType::Utf8) } else { lit(scalar) }, arrow)
    }

    pub(super) fn null(of: &DataType) -> Result<Self> {
        ScalarValue::try_from(of).map(Self::constant)
    }

    /// [`Type::Any`] for a type that PostgreSQL lacks.
    pub(super) fn data_type(&self) -> Type {
        if self.untyped_string().is_some() { Type::Unknown } else { pg_type(&self.arrow).unwrap_or(Type::Any) }
    }

    pub(super) fn untyped_string(&self) -> Option<&str> {
        if let Expr::Literal(ScalarValue::Utf8(Some(text)), _) = &self.expr { Some(text) } else { None }
    }

    pub(super) fn scalar(&self) -> Option<&ScalarValue> {
        match &self.expr {
            Expr::Cast(text) if self.arrow == DataType::Utf8 => {
                text.expr.as_literal().filter(|scalar| matches!(scalar, ScalarValue::Utf8(_)))
            }
            other => other.as_literal(),
        }
    }

    /// The value of a constant.
    pub(super) fn value(&self) -> Option<Value> {
        read_scalar(self.scalar()?).ok()
    }

    pub(super) fn string(&self) -> Option<&str> {
        self.scalar()?.try_as_str()?
    }

    pub(super) fn is_null(&self) -> bool {
        self.scalar().is_some_and(ScalarValue::is_null)
    }

    /// As an argument of a function, many of which need their constants as literals.
    pub(super) fn into_argument(self) -> Expr {
        match self.scalar() {
            Some(scalar) if !matches!(self.expr, Expr::Literal(..)) => lit(scalar.clone()),
            _ => self.expr,
        }
    }

    /// Refuses so many copies of a large expression. Nested ones would double it at each level.
    pub(super) fn check_copies(&self, copies: usize) -> Result<()> {
        check_count(count_expressions(&self.expr).saturating_mul(copies), MAX_EXPRESSIONS, "expressions")
    }

    /// With Arrow's cast.
    pub(super) fn relayout(self, to: &DataType) -> Self {
        if self.arrow == *to { self } else { Self::new(cast(self.into_argument(), to.clone()), to.clone()) }
    }
}

pub(super) fn types(values: &[Typed]) -> Vec<Type> {
    values.iter().map(Typed::data_type).collect()
}

//! What operators and casts are built from. Pure.

use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::execution::FunctionRegistry as _;
use datafusion::logical_expr::{Expr, lit};
use lake_engine_base::dialect::EvalMode;

use crate::resolver::state::Resolver;

/// A value with its type. DataFusion walks the whole expression each time that it is asked for the type.
#[derive(Debug, Clone)]
pub(super) struct Operand {
    pub(super) value: Expr,
    pub(super) data_type: DataType,
}

impl Operand {
    pub(super) fn new(value: Expr, data_type: DataType) -> Self {
        Self { value, data_type }
    }
}

/// What an operator or a cast does with a value that has no result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::resolver) enum OnError {
    Fail,
    /// As `try_add` and `try_cast`.
    Null,
    /// Integers wrap around, and all else is NULL.
    Legacy,
}

pub(super) fn typed_null(data_type: &DataType) -> Result<Expr> {
    ScalarValue::try_from(data_type).map(lit)
}

impl Resolver<'_> {
    pub(super) fn operand(&self, value: Expr) -> Result<Operand> {
        Ok(Operand { data_type: self.data_type(&value)?, value })
    }

    pub(super) fn on_error(&self) -> OnError {
        match self.dialect.mode {
            EvalMode::Ansi => OnError::Fail,
            EvalMode::Legacy => OnError::Legacy,
        }
    }

    /// The call of a function of `lake-engine-functions`, with the arguments as they are.
    pub(super) fn kernel(&self, name: &str, arguments: Vec<Expr>) -> Result<Expr> {
        Ok(self.session.udf(&format!("spark_{name}"))?.call(arguments))
    }

    /// The same of one that also fails without ANSI mode, and has a twin that does not.
    pub(super) fn fallible_kernel(&self, name: &str, arguments: Vec<Expr>, on_error: OnError) -> Result<Expr> {
        let prefix = if on_error == OnError::Null { "try_" } else { "" };
        self.kernel(&format!("{prefix}{name}"), arguments)
    }
}

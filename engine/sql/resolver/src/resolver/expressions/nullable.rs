//! The casts by which a plan keeps Spark's nullability, as `cast_nullability` describes them. Pure.

use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, cast, try_cast};
use lake_syntax as ast;

use super::nested_intervals::has_nested_intervals;
use super::operand::OnError;
use crate::cast_nullability::{may_give_null, try_may_give_null};
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    /// The result of a written cast of a value of the type `from`.
    pub(super) fn with_cast_nullability(&self, result: Expr, from: &DataType, on_error: OnError) -> Result<Expr> {
        let is_folded = match &result {
            Expr::Cast(cast) => cast.expr.as_literal(),
            other => other.as_literal(),
        };
        let rule = if on_error == OnError::Null { try_may_give_null } else { may_give_null };
        if is_folded.is_some_and(|constant| !constant.is_null()) && rule(from, &self.data_type(&result)?) {
            return self.as_nullable(result);
        }
        Ok(result)
    }

    /// The parts of a written type are nullable, whatever those of the value were.
    pub(super) fn with_written_parts(&self, result: Expr, written: &ast::DataType) -> Result<Expr> {
        let is_nested = matches!(written, ast::DataType::Array(_) | ast::DataType::Map(..) | ast::DataType::Struct(_));
        if self.dialect.is_lenient || !is_nested || has_required_field(written) {
            return Ok(result);
        }
        let data_type = self.data_type(&result)?;
        Ok(if has_nested_intervals(&data_type) { result } else { cast(result, data_type) })
    }

    /// A cast would drop the metadata that other types have.
    pub(super) fn as_nullable(&self, value: Expr) -> Result<Expr> {
        let data_type = self.data_type(&value)?;
        let is_plain = data_type.is_numeric()
            || matches!(data_type, DataType::Boolean | DataType::Date32 | DataType::Timestamp(..));
        Ok(if is_plain && !self.dialect.is_lenient { try_cast(value, data_type) } else { value })
    }
}

/// The constant that counts as nullable, if the value is one.
pub(super) fn nullable_constant(value: &Expr) -> Option<&ScalarValue> {
    let Expr::TryCast(cast) = value else { return None };
    cast.expr.as_literal().filter(|constant| constant.data_type() == *cast.field.data_type())
}

fn has_required_field(written: &ast::DataType) -> bool {
    match written {
        ast::DataType::Array(item) | ast::DataType::Map(_, item) => has_required_field(item),
        ast::DataType::Struct(fields) => {
            fields.iter().any(|field| !field.is_nullable || has_required_field(&field.data_type))
        }
        _ => false,
    }
}

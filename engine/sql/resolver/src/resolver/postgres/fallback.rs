//! The session's own functions and DataFusion's operators, for calls that PostgreSQL has no function for. Pure.

use arrow::datatypes::DataType;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::binary::BinaryTypeCoercer;
use datafusion::logical_expr::{Expr, Operator, binary_expr};
use lake_engine_pg_functions::is_wrapped;
use lake_pg_values::{Type, all_functions};
use lake_syntax::NodeId;

use super::typed::{Typed, types};
use crate::resolver::state::Resolver;

/// Functions of the catalogue that give the id of an object, with its type.
const LOOKUPS: &str = "to_";
/// Marks a function of the session that gives its rows as a list.
pub(super) const ROWS_SUFFIX: &str = "_rows";

impl Resolver<'_> {
    pub(super) fn session_function(&mut self, at: NodeId, name: &str, arguments: Vec<Typed>) -> Result<Typed> {
        let given = types(&arguments);
        if !self.session.scalar_functions().contains_key(name) {
            return Err(self.no_function(at, name, &given));
        }
        let arguments =
            arguments.into_iter().map(|argument| self.plain_argument(at, argument)).collect::<Result<_>>()?;
        let call = match self.scalar_call(at, name, arguments) {
            Err(_) if !lake_pg_values::functions_named(name).is_empty() => {
                return Err(self.no_function(at, name, &given));
            }
            call => self.typed(call?)?,
        };
        match name.strip_prefix(LOOKUPS).and_then(Type::from_name) {
            Some(object @ Type::Object(_)) => self.convert(at, call, &object),
            _ if call.arrow == DataType::UInt64 => Ok(call.relayout(&DataType::Int64)),
            _ => Ok(call),
        }
    }

    /// With a type that functions of DataFusion know.
    pub(super) fn plain_argument(&self, at: NodeId, argument: Typed) -> Result<Expr> {
        let plain = match argument.data_type() {
            _ if !is_wrapped(&argument.arrow) && !matches!(argument.expr, Expr::Placeholder(_)) => argument,
            Type::Numeric => self.convert(at, argument, &Type::Float8)?,
            Type::Object(_) => self.convert(at, argument, &Type::Int4)?,
            Type::Unknown | Type::Char | Type::Json | Type::Jsonb | Type::Uuid => {
                self.convert(at, argument, &Type::Text)?
            }
            _ => argument,
        };
        Ok(plain.into_argument())
    }

    pub(super) fn datafusion_operator(&self, at: NodeId, symbol: &str, operands: Vec<Typed>) -> Result<Typed> {
        let given = types(&operands);
        let op = match symbol {
            "+" => Operator::Plus,
            "-" => Operator::Minus,
            "*" => Operator::Multiply,
            "/" => Operator::Divide,
            "%" => Operator::Modulo,
            "||" if !operands.iter().any(|operand| operand.arrow.is_nested()) => {
                let texts = operands.into_iter().map(|operand| self.convert(at, operand, &Type::Text));
                return self.operator(at, symbol, texts.collect::<Result<_>>()?);
            }
            "~~" | "~~*" | "!~~" | "!~~*" if given.first() == Some(&Type::Uuid) => {
                let texts = operands.into_iter().map(|operand| self.convert(at, operand, &Type::Text));
                return self.operator(at, symbol, texts.collect::<Result<_>>()?);
            }
            _ => return Err(self.no_operator(at, symbol, &given)),
        };
        let Ok([left, right]) = <[Typed; 2]>::try_from(operands) else {
            return Err(self.no_operator(at, symbol, &given));
        };
        let (left, right) = (self.typed(self.plain_argument(at, left)?)?, self.typed(self.plain_argument(at, right)?)?);
        let result = BinaryTypeCoercer::new(&left.arrow, &op, &right.arrow).get_result_type();
        let result = result.map_err(|_| self.no_operator(at, symbol, &given))?;
        Ok(Typed::new(binary_expr(left.expr, op, right.expr), result))
    }

    pub(super) fn no_operator(&self, at: NodeId, symbol: &str, operands: &[Type]) -> DataFusionError {
        let written = match operands {
            [left, right] => format!("{left} {symbol} {right}"),
            _ => format!("{symbol} {}", listed(operands)),
        };
        self.error(at, "42883", format!("operator does not exist: {written}: expected other types; add a cast"))
    }

    pub(super) fn no_function(&self, at: NodeId, name: &str, arguments: &[Type]) -> DataFusionError {
        let overloads: Vec<&str> = lake_pg_values::functions_named(name).iter().map(|own| own.signature.id).collect();
        let own = all_functions().map(|function| function.signature.name).filter(|name| !name.starts_with('_'));
        let mut names: Vec<&str> = own.chain(self.session.scalar_functions().keys().map(String::as_str)).collect();
        names.extend(self.session.aggregate_functions().keys().map(String::as_str));
        names.sort_unstable();
        let hint = match lake_job::closest(name, names).filter(|nearest| *nearest != name) {
            _ if !overloads.is_empty() => format!(": expected {}", overloads.join(" or ")),
            Some(nearest) => format!("; did you mean '{nearest}'?"),
            None => String::new(),
        };
        self.error(at, "42883", format!("function {name}({}) does not exist{hint}", listed(arguments)))
    }
}

fn listed(types: &[Type]) -> String {
    types.iter().map(Type::to_string).collect::<Vec<_>>().join(", ")
}

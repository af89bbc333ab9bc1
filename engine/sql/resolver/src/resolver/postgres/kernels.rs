//! Calls of the functions and operators of `lake-pg-values`. One whose arguments are constants is computed at once. Pure.

use arrow::datatypes::DataType;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{Expr, lit};
use lake_engine_base::moment::Moment;
use lake_engine_pg_functions::{self as kernels, arrow_type, engine_error, is_wrapped, to_scalar};
use lake_pg_values::{Choice, Error, Settings, Type, Value, Zone, choose};
use lake_syntax::NodeId;

use super::decimals;
use super::typed::{Typed, types};
use crate::postgres::LiteralZone;
use crate::resolver::state::Resolver;

/// A longer constant would be copied with every plan.
const MAX_FOLDED_BYTES: usize = 64 << 10;
/// Functions that may take long or much memory. They run where a query can be cancelled.
const NEVER_FOLDED: [&str; 5] = ["array_fill", "generate_series", "lpad", "repeat", "rpad"];

impl Resolver<'_> {
    pub(super) fn typed(&self, expr: Expr) -> Result<Typed> {
        Ok(Typed { arrow: self.data_type(&expr)?, expr })
    }

    pub(super) fn typed_all(&self, values: Vec<Expr>) -> Result<Vec<Typed>> {
        values.into_iter().map(|value| self.typed(value)).collect()
    }

    pub(super) fn settings(&self) -> Result<Settings> {
        let now = self.session.config().get_extension::<Moment>().map(|now| now.0.timestamp_micros());
        Ok(Settings { zone: Zone::from_setting(&self.dialect.time_zone).map_err(engine_error)?, now })
    }

    /// Those with which an untyped string gets its value.
    pub(super) fn literal_settings(&self) -> Result<Settings> {
        let Some(zone) = self.session.config().get_extension::<LiteralZone>() else { return self.settings() };
        Ok(Settings { zone: Zone::from_setting(&zone.0).map_err(engine_error)?, ..self.settings()? })
    }

    pub(super) fn value_error(&self, at: NodeId, error: &Error) -> DataFusionError {
        let code = if error.state == "0A000" { "sql-unsupported" } else { "sql-runtime" };
        self.locate(at, code, format!("{error} [{}]", error.state))
    }

    /// A function that the resolver itself calls.
    pub(super) fn builtin(&self, at: NodeId, name: &str, arguments: Vec<Typed>) -> Result<Typed> {
        self.builtin_as(at, name, arguments, None)
    }

    /// The same with the type of its result.
    pub(super) fn builtin_as(
        &self,
        at: NodeId,
        name: &str,
        arguments: Vec<Typed>,
        result: Option<DataType>,
    ) -> Result<Typed> {
        let Some(choice) = choose(name, &types(&arguments), &[]).pop() else {
            return Err(self.no_function(at, name, &types(&arguments)));
        };
        let arguments = self.bind_arguments(at, &choice, arguments)?;
        self.apply(&choice, arguments, result)
    }

    /// The arguments in the order and with the types of the parameters.
    pub(super) fn bind_arguments(&self, at: NodeId, choice: &Choice, arguments: Vec<Typed>) -> Result<Vec<Typed>> {
        let mut given: Vec<Option<Typed>> = arguments.into_iter().map(Some).collect();
        let mut bound = Vec::with_capacity(choice.arguments.len());
        for (position, (index, wanted)) in choice.arguments.iter().enumerate() {
            let parameters = &choice.function.signature.parameters;
            let parameter = parameters.get(position).or(parameters.last());
            let default = || Typed::new(lit(parameter.and_then(|own| own.default).unwrap_or_default()), DataType::Utf8);
            let value = index.and_then(|index| given.get_mut(index)?.take()).unwrap_or_else(default);
            let takes_any = parameter.is_some_and(|own| own.data_type == Type::Any);
            bound.push(match wanted {
                Type::Any => value,
                Type::Object(_) if takes_any => self.convert(at, value, &Type::Text)?,
                _ => self.convert(at, value, wanted)?,
            });
        }
        Ok(bound)
    }

    /// The call with bound arguments. A function that gives rows gives an array of them.
    pub(super) fn apply(&self, choice: &Choice, arguments: Vec<Typed>, result: Option<DataType>) -> Result<Typed> {
        let signature = &choice.function.signature;
        let usual =
            if signature.gives_rows { arrow_type(&choice.result.clone().array()) } else { arrow_type(&choice.result) };
        // An error waits for a row, because the call may stand in a branch that none takes.
        if !NEVER_FOLDED.contains(&signature.name)
            && arguments.iter().all(|argument| argument.scalar().is_some())
            && let Some(values) = arguments.iter().map(Typed::value).collect::<Option<Vec<_>>>()
            && let Ok(value) = choice.function.call(&values, &self.settings()?)
            && value.heap_bytes() <= MAX_FOLDED_BYTES
            && let Ok(constant) = constant(value, result.as_ref().unwrap_or(&usual))
        {
            return Ok(constant);
        }
        let fixed = || decimals::result(signature.name, &arguments).filter(|_| choice.result == Type::Numeric);
        let result = result.or_else(fixed).unwrap_or(usual);
        let arguments = arguments.into_iter().map(Typed::into_argument).collect();
        Ok(Typed::new(kernels::call(choice.function, arguments, &result, &self.dialect.time_zone)?, result))
    }
}

/// A numeric becomes a decimal where it fits one.
pub(super) fn constant(value: Value, of: &DataType) -> Result<Typed> {
    if let Value::Numeric(number) = &value
        && is_wrapped(of)
        && let Some(decimal) = decimals::compact(number)
    {
        return Ok(Typed::constant(decimal));
    }
    to_scalar(value, of).map(Typed::constant)
}

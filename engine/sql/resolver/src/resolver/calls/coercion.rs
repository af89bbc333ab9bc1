//! The implicit casts of arguments, and the error for those that do not fit. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::type_coercion::functions::{UDFCoercionExt, fields_with_udf};
use datafusion::logical_expr::{Expr, TypeSignature};
use lake_engine_base::EngineError;
use lake_engine_base::sql_type::sql_type;
use lake_engine_functions::interval_units::{CALENDAR, is_interval};
use lake_syntax::NodeId;

use crate::resolver::state::Resolver;

/// What Spark casts an argument to, where a function of DataFusion would refuse it or choose another type.
#[derive(Clone, Copy)]
enum Input {
    Any,
    Boolean,
    Int,
    Long,
    /// An `int` or a `bigint`.
    Bits,
    Double,
    /// Any number as it is.
    Numeric,
    Utf8,
    /// A string or a binary value as it is.
    Bytes,
    /// An interval of any kind becomes a calendar interval.
    Step,
}

/// The last one repeats.
fn inputs(function: &str) -> &'static [Input] {
    use Input::{Any, Bits, Boolean, Bytes, Double, Int, Long, Numeric, Utf8};
    match function {
        "acos" | "acosh" | "asin" | "asinh" | "atan" | "atan2" | "atanh" | "cbrt" | "cos" | "cot" | "degrees"
        | "radians" | "sin" | "sinh" | "tan" | "tanh" => &[Double],
        "covar_pop" | "covar_samp" | "stddev" | "stddev_pop" | "var" | "var_pop" => &[Double],
        _ if function.starts_with("regr_") => &[Double],
        "avg" | "sum" => &[Numeric],
        "bool_and" | "bool_or" => &[Boolean],
        "btrim" | "find_in_set" | "levenshtein" | "lower" | "ltrim" | "rtrim" | "translate" | "upper" => &[Utf8],
        "parse_url" | "str_to_map" | "try_parse_url" | "try_url_decode" | "unhex" | "url_decode" | "url_encode" => {
            &[Utf8]
        }
        "split_part" | "substr_index" => &[Utf8, Utf8, Long],
        "bit_length" | "md5" | "octet_length" => &[Bytes],
        "elt" => &[Int, Utf8],
        "bin" | "ntile" => &[Long],
        "lag" | "lead" | "nth_value" => &[Any, Long, Any],
        "array_repeat" | "slice" => &[Any, Long],
        "bit_get" | "bround" | "ceil_to" | "floor_to" | "round" => &[Any, Int],
        "shiftleft" | "shiftright" | "shiftrightunsigned" => &[Bits, Int],
        "generate_series" | "range" | "sequence" => &[Any, Any, Input::Step],
        _ => &[Any],
    }
}

impl Input {
    fn cast_of(self, given: &DataType) -> Option<DataType> {
        let is_untyped = given.is_string() || given.is_null();
        let is_number = is_untyped || given.is_numeric();
        Some(match self {
            Self::Boolean if is_untyped => DataType::Boolean,
            Self::Int if is_number => DataType::Int32,
            Self::Long if is_number => DataType::Int64,
            Self::Bits if is_number && *given != DataType::Int64 && !given.is_unsigned_integer() => DataType::Int32,
            Self::Double if is_number => DataType::Float64,
            Self::Numeric if is_untyped => DataType::Float64,
            Self::Utf8 if !given.is_nested() && !given.is_string() => DataType::Utf8,
            Self::Bytes if !given.is_nested() && !given.is_string() && !given.is_binary() => DataType::Utf8,
            Self::Step if is_interval(given) => CALENDAR,
            _ => return None,
        })
    }
}

/// The first name that SQL has for a function, by its name in plans.
pub(super) fn sql_name(name: &str) -> &str {
    name.strip_prefix("spark_").unwrap_or(name)
}

impl Resolver<'_> {
    /// The arguments with the types that the function takes. `name` is the one that the user wrote.
    pub(super) fn coerce_arguments<F: UDFCoercionExt>(
        &mut self,
        at: NodeId,
        name: &str,
        function: &F,
        arguments: Vec<Expr>,
    ) -> Result<Vec<Expr>> {
        let (given, inputs) = (self.argument_types(&arguments)?, inputs(sql_name(function.name())));
        let inputs = inputs.iter().chain(inputs.last().into_iter().cycle());
        let promoted: Vec<DataType> = given
            .iter()
            .zip(inputs)
            .map(|(given, input)| input.cast_of(given).unwrap_or_else(|| given.clone()))
            .collect();
        let wanted =
            coerced_types(function, &promoted).map_err(|error| self.wrong_arguments(at, name, &given, error))?;
        let mut coerced = Vec::with_capacity(arguments.len());
        for (index, (argument, given)) in arguments.into_iter().zip(&given).enumerate() {
            coerced.push(match wanted.get(index) {
                // The analyzer chooses among the layouts of one type, because its rules may change them.
                Some(wanted) if wanted != given && (is_interval(given) || sql_type(wanted) != sql_type(given)) => {
                    self.cast(at, argument, wanted)?
                }
                _ => argument,
            });
        }
        Ok(coerced)
    }

    pub(super) fn argument_types(&self, arguments: &[Expr]) -> Result<Vec<DataType>> {
        arguments.iter().map(|argument| self.data_type(argument)).collect()
    }

    /// The call, if it has a type. That is where functions check their constants.
    pub(in crate::resolver) fn checked_call(&self, at: NodeId, call: Expr) -> Result<Expr> {
        match self.data_type(&call) {
            Ok(result) => self.keep_units(self.collated_call(at, call)?, &result),
            Err(error @ DataFusionError::External(_)) => Err(error),
            Err(error) => Err(self.locate(at, "sql-plan", EngineError::from(error).0.message)),
        }
    }

    pub(super) fn wrong_arguments(
        &self,
        at: NodeId,
        name: &str,
        given: &[DataType],
        error: DataFusionError,
    ) -> DataFusionError {
        let types: Vec<String> = given.iter().map(sql_type).collect();
        let reason = EngineError::from(error).0.message.replace("'spark_", "'");
        let is_count = reason.starts_with("number of arguments") || reason.contains("arguments but received");
        let condition =
            if is_count { "WRONG_NUM_ARGS.WITHOUT_SUGGESTION" } else { "DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE" };
        // DataFusion lists what each of its signatures lacks.
        let reason = if !is_count && reason.contains("failed to match any signature") {
            "it takes other types: add a CAST"
        } else {
            reason.as_str()
        };
        self.error(at, condition, format!("cannot call '{name}({})': {reason}", types.join(", ")))
    }
}

fn coerced_types<F: UDFCoercionExt>(function: &F, types: &[DataType]) -> Result<Vec<DataType>> {
    if function.signature().type_signature == TypeSignature::UserDefined {
        return function.coerce_types(types);
    }
    let fields: Vec<FieldRef> = types.iter().map(|given| Arc::new(Field::new("", given.clone(), true))).collect();
    Ok(fields_with_udf(&fields, function)?.iter().map(|field| field.data_type().clone()).collect())
}

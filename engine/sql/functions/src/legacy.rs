//! What plans call when ANSI mode is off: NULL for invalid values, and integers that wrap around. Pure.
//!
//! No function here reads the mode from its session. One plan may read views of both modes, and workers run it with one
//! configuration.

use std::sync::{Arc, LazyLock};

use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::config::ConfigOptions;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::type_coercion::functions::fields_with_udf;
use datafusion::logical_expr::{
    ColumnarValue, Expr, Operator, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, TypeSignature, Volatility,
    lit,
};
use datafusion_spark::function::{math, string};

use crate::arguments::{Kind, takes};
use crate::call::{Call, OnError};
use crate::function::{function, gives, gives_type_of};
pub use crate::legacy_casts::cast_depends_on_mode;
use crate::renamed::renamed_with;
use crate::{converted, dates, numbers, times, written};

mod arithmetic;

/// The operators, with their names in plans.
const OPERATORS: [(Operator, &str); 5] = [
    (Operator::Plus, "legacy_add"),
    (Operator::Minus, "legacy_subtract"),
    (Operator::Multiply, "legacy_multiply"),
    (Operator::Divide, "legacy_divide"),
    (Operator::Modulo, "legacy_remainder"),
];
const CAST: &str = lake_engine_base::zoned_function::LEGACY_CAST;

/// DataFusion's defaults, in which ANSI mode is off.
static WITHOUT_ANSI: LazyLock<Arc<ConfigOptions>> = LazyLock::new(Arc::default);

/// The functions. Every process that decodes plans must know them.
pub fn all() -> Vec<Arc<ScalarUDF>> {
    let mut functions = vec![
        Arc::new(Operation::function(CAST, None)),
        without_ansi("legacy_abs", math::abs(), 0),
        without_ansi("legacy_negative", math::negative(), 0),
        without_ansi("legacy_pmod", math::pmod(), 0),
        without_ansi("legacy_elt", string::elt(), 1),
        renamed_with("legacy_ceil", takes(1, &[Kind::Number]), &math::ceil()),
        renamed_with("legacy_floor", takes(1, &[Kind::Number]), &math::floor()),
        numbers::conv("legacy_conv", Some(u64::MAX)),
        function("legacy_next_day", takes(2, &[Kind::Date, Kind::Text]), gives(DataType::Date32), |call| {
            dates::next_day(call, OnError::Null)
        }),
        function("legacy_to_timestamp_ntz", takes(2, &[Kind::Text, Kind::Text]), gives(times::wall_clock()), |call| {
            times::read_wall_clocks(call, OnError::Null)
        }),
        // For `hour('08:30:00')`, where any date will do.
        function("legacy_with_date", takes(1, &[Kind::Text]), gives(DataType::Utf8), |call| {
            let strings = call.texts(0)?;
            call.write_texts(|row, result| {
                let Some(string) = strings.get(row) else { return Ok(None) };
                result.push_str(written::time_with_date(string).as_deref().unwrap_or(string));
                Ok(Some(()))
            })
        }),
    ];
    functions.extend(OPERATORS.map(|(operator, name)| Arc::new(Operation::function(name, Some(operator)))));
    functions
}

/// `CAST(value AS to)`.
///
/// # Errors
/// For a type that has no NULL.
pub fn cast(value: Expr, to: &DataType) -> Result<Expr> {
    Ok(Operation::function(CAST, None).call(vec![value, lit(ScalarValue::try_from(to)?)]))
}

/// Arithmetic on two numbers of one type, or on two decimals of one width, with a result of the type `to`.
///
/// # Errors
/// `internal` for an operator other than `+`, `-`, `*`, `/` and `%`.
pub fn operation(left: Expr, operator: Operator, right: Expr, to: &DataType) -> Result<Expr> {
    let Some((_, name)) = OPERATORS.into_iter().find(|(known, _)| *known == operator) else {
        return internal_err!("{operator} is no arithmetic");
    };
    Ok(Operation::function(name, Some(operator)).call(vec![left, right, lit(ScalarValue::try_from(to)?)]))
}

/// A function of `datafusion-spark` that reads the mode from its options. Its result has the type of the argument at `typed_as`.
fn without_ansi(name: &str, inner: Arc<ScalarUDF>, typed_as: usize) -> Arc<ScalarUDF> {
    let coercing = inner.clone();
    function(
        name,
        move |types| argument_types(&coercing, types),
        gives_type_of(typed_as),
        move |call| {
            let mut args = Vec::with_capacity(call.len());
            for at in 0..call.len() {
                args.push(ColumnarValue::Array(call.array(at)?));
            }
            let arguments = ScalarFunctionArgs {
                arg_fields: args.iter().map(|value| field(value.data_type())).collect(),
                args,
                number_rows: call.rows,
                return_field: field(call.gives().clone()),
                config_options: Arc::clone(&WITHOUT_ANSI),
            };
            let values = inner.invoke_with_args(arguments)?.into_array(call.rows)?;
            Ok(arrow::compute::cast(&values, call.gives())?)
        },
    )
}

/// The types that the function's arguments are cast to.
fn argument_types(function: &ScalarUDF, types: &[DataType]) -> Result<Vec<DataType>> {
    if function.signature().type_signature == TypeSignature::UserDefined {
        return function.coerce_types(types);
    }
    let fields: Vec<FieldRef> = types.iter().cloned().map(field).collect();
    Ok(fields_with_udf(&fields, function)?.iter().map(|field| field.data_type().clone()).collect())
}

fn field(kind: DataType) -> FieldRef {
    Arc::new(Field::new("", kind, true))
}

/// An operator or a cast. Its last argument is a NULL of the result's type.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Operation {
    name: &'static str,
    /// `None` for a cast.
    operator: Option<Operator>,
    signature: Signature,
}

impl Operation {
    fn function(name: &'static str, operator: Option<Operator>) -> ScalarUDF {
        let signature = Signature::any(if operator.is_some() { 3 } else { 2 }, Volatility::Immutable);
        ScalarUDF::from(Self { name, operator, signature })
    }
}

impl ScalarUDFImpl for Operation {
    fn name(&self) -> &str {
        self.name
    }

    /// A cast needs another name than its value: a join computes its keys beside the columns that they are made of.
    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        match (self.operator, arguments) {
            (None, [value, null]) => Ok(format!("CAST({} AS {null})", value.schema_name())),
            (Some(sign), [left, right, _]) => Ok(format!("{} {sign} {}", left.schema_name(), right.schema_name())),
            _ => internal_err!("{} has other arguments than it takes", self.name),
        }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        match types.last() {
            Some(kind) => Ok(kind.clone()),
            None => internal_err!("{} has no arguments", self.name),
        }
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let is_constant = arguments.args.iter().all(|value| matches!(value, ColumnarValue::Scalar(_)));
        let call = Call::new(&arguments, if is_constant { 1 } else { arguments.number_rows });
        let values = match self.operator {
            Some(operator) => arithmetic::compute(&call.array(0)?, operator, &call.array(1)?, call.gives())?,
            None => converted::convert_without_ansi(&call)?,
        };
        if is_constant {
            return Ok(ColumnarValue::Scalar(ScalarValue::try_from_array(&values, 0)?));
        }
        Ok(ColumnarValue::Array(values))
    }
}

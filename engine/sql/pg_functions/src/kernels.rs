//! Functions and casts of single values as functions of DataFusion. Pure, but for the memory limit.
//!
//! A call ends with two constants: a NULL of the type of its result, and the time zone. So it means the same on every worker.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, LazyLock};

use arrow::array::{ArrayRef, new_empty_array};
use arrow::datatypes::DataType;
use datafusion::common::{ScalarValue, internal_datafusion_err, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility, lit,
};
use lake_engine_base::cancellation::checkpoint;
use lake_engine_base::memory::ensure_room;
use lake_pg_values::{Function, Modifier, Settings, Type, Value, Zone, all_functions};

use crate::build::build_array;
use crate::conversion::Conversion;
use crate::error::engine_error;
use crate::read::{read_scalar, read_value};
use crate::types::{PG_TYPE, pg_type};
use crate::vectorized;

const CAST: &str = "cast";
const PREFIX: &str = "postgres_";
/// Results of so many bytes ask for the memory of the array that they are copied into.
const BYTES_PER_MEMORY_CHECK: usize = 4 << 20;
/// Functions that people call only where a condition before them has made it safe.
const PARTIAL: &str = "/ % ^ acos asin chr decode div json_array_length jsonb_array_length ln log log10 make_date make_time \
    make_timestamp mod pow power sqrt to_date to_number to_timestamp";

/// By the ids of their signatures.
static KERNELS: LazyLock<BTreeMap<&'static str, Arc<ScalarUDF>>> = LazyLock::new(|| {
    let all = all_functions().map(|function| (function.signature.id, Some(function))).chain([(CAST, None)]);
    let kernel = |id: &str, function| {
        let signature = Signature::variadic_any(Volatility::Immutable);
        Arc::new(ScalarUDF::from(Kernel { name: format!("{PREFIX}{id}"), function, signature }))
    };
    all.map(|(id, function)| (id, kernel(id, function))).collect()
});

/// Every process that decodes plans must know them.
pub fn functions() -> impl Iterator<Item = Arc<ScalarUDF>> {
    KERNELS.values().cloned()
}

/// The arguments have the types of the parameters. `result` is any type of Arrow that holds the result.
///
/// # Errors
/// `internal` for a function that is not in the registry.
pub fn call(function: &Function, arguments: Vec<Expr>, result: &DataType, zone: &str) -> Result<Expr> {
    kernel_call(function.signature.id, arguments, result, zone)
}

/// # Errors
/// For a type that has no NULL.
pub fn cast(value: Expr, to: &DataType, conversion: Conversion, zone: &str) -> Result<Expr> {
    kernel_call(CAST, vec![value, lit(conversion.encode())], to, zone)
}

/// The modifier of an expression that is a [`cast`].
pub fn cast_modifier(value: &Expr) -> Option<Modifier> {
    let Expr::ScalarFunction(call) = value else { return None };
    let conversion = call.args.get(1).filter(|_| call.name().strip_prefix(PREFIX) == Some(CAST))?;
    Conversion::decode(conversion.as_literal()?.try_as_str()??)?.modifier
}

/// Whether the call is one of these functions and fails for ordinary values. `type_of` gives the type of an argument.
pub fn may_fail(call: &ScalarFunction, type_of: &dyn Fn(&Expr) -> Option<DataType>) -> bool {
    let Some(id) = call.name().strip_prefix(PREFIX).filter(|_| call.args.iter().any(Expr::any_column_refs)) else {
        return false;
    };
    match (id.split('(').next().unwrap_or(id), call.args.as_slice()) {
        (CAST, [value, _, result, _]) => {
            let [from, to] = [value, result].map(|side| type_of(side).as_ref().and_then(pg_type).unwrap_or(Type::Any));
            !to.is_string() && (from.is_string() || from == Type::Jsonb || to.is_integer())
        }
        ("/" | "%" | "div" | "mod", [_, Expr::Literal(..), ..]) | ("to_timestamp", [_, _, _]) => false,
        (name, _) => PARTIAL.split_whitespace().any(|partial| partial == name),
    }
}

/// DataFusion takes two timestamp constants for equal if only one has a zone, and would compute the expressions around them once.
pub fn mark_zone(value: Expr) -> Expr {
    match value {
        Expr::Literal(scalar, None) if matches!(scalar.data_type(), DataType::Timestamp(_, Some(_))) => {
            Expr::Literal(scalar, Some(BTreeMap::from([(PG_TYPE.to_owned(), "timestamptz".to_owned())]).into()))
        }
        other => other,
    }
}

fn kernel_call(id: &str, mut arguments: Vec<Expr>, result: &DataType, zone: &str) -> Result<Expr> {
    let kernel = KERNELS.get(id).ok_or_else(|| internal_datafusion_err!("there is no function {id}"))?;
    arguments.extend([mark_zone(lit(ScalarValue::try_from(result)?)), lit(zone)]);
    Ok(Expr::ScalarFunction(ScalarFunction::new_udf(Arc::clone(kernel), arguments)))
}

#[derive(Debug)]
struct Kernel {
    name: String,
    /// `None` for the cast.
    function: Option<&'static Function>,
    signature: Signature,
}

impl PartialEq for Kernel {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for Kernel {}

impl Hash for Kernel {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.name.hash(state);
    }
}

impl ScalarUDFImpl for Kernel {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        checkpoint()?;
        match types {
            [.., result, _] => Ok(result.clone()),
            _ => internal_err!("{} lacks the type of its result", self.name),
        }
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let to = call.return_type();
        let [arguments @ .., _, zone] = call.args.as_slice() else {
            return internal_err!("{} lacks its zone", self.name);
        };
        if call.number_rows == 0 {
            return Ok(ColumnarValue::Array(new_empty_array(to)));
        }
        let zone = Zone::from_setting(&first_string(zone)?).map_err(engine_error)?;
        let arguments: Vec<ColumnarValue> = arguments.iter().map(vectorized::fold_repeated).collect();
        let arguments = arguments.as_slice();
        let is_constant = arguments.iter().all(|argument| matches!(argument, ColumnarValue::Scalar(_)));
        let batch =
            Batch { rows: if is_constant { 1 } else { call.number_rows }, to, settings: Settings { zone, now: None } };
        let results = match (self.function, arguments) {
            (Some(function), _) => batch.call(function, arguments)?,
            (None, [value, conversion]) => {
                batch.cast(value, Conversion::decode(&first_string(conversion)?).unwrap_or_default())?
            }
            (None, _) => return internal_err!("a cast takes one value"),
        };
        if is_constant {
            return ScalarValue::try_from_array(&results, 0).map(ColumnarValue::Scalar);
        }
        Ok(ColumnarValue::Array(results))
    }
}

struct Batch<'a> {
    rows: usize,
    to: &'a DataType,
    settings: Settings,
}

impl Batch<'_> {
    fn call(&self, function: &Function, arguments: &[ColumnarValue]) -> Result<ArrayRef> {
        if let ([left, right], DataType::Float64, 1) = (arguments, self.to, function.signature.name.len())
            && let Some(results) = vectorized::float_operation(
                function.signature.name,
                &left.to_array(self.rows)?,
                &right.to_array(self.rows)?,
            )
        {
            return Ok(results);
        }
        if matches!(function.signature.name, "substr" | "substring")
            && let Some(results) = vectorized::substring(arguments, self.to)
        {
            return Ok(results);
        }
        if let ("_sort_key", [ColumnarValue::Array(values)], DataType::Binary) =
            (function.signature.name, arguments, self.to)
            && let Some(results) = vectorized::sort_keys(values)
        {
            return Ok(results);
        }
        if matches!(function.signature.name, "extract" | "date_part")
            && let [field @ ColumnarValue::Scalar(_), ColumnarValue::Array(values)] = arguments
            && let Ok(field) = first_string(field)
            && let Some(results) = vectorized::extract(&field, values, self.to, self.settings.zone == Zone::default())
        {
            return Ok(results);
        }
        self.row_by_row(arguments, &|values| function.call(values, &self.settings))
    }

    fn cast(&self, value: &ColumnarValue, conversion: Conversion) -> Result<ArrayRef> {
        let is_in_type = match (conversion.modifier, self.to) {
            (Some(Modifier::Numeric { scale, .. }), DataType::Decimal128(_, own)) => scale == i32::from(*own),
            (modifier, _) => modifier.is_none(),
        };
        if let (ColumnarValue::Array(values), true) = (value, is_in_type)
            && let Some(results) = vectorized::cast(values, self.to, self.settings.zone == Zone::default())
        {
            return Ok(results);
        }
        let to = pg_type(self.to).ok_or_else(|| internal_datafusion_err!("PostgreSQL has no type {}", self.to))?;
        self.row_by_row(std::slice::from_ref(value), &|values| {
            let value = values.first().unwrap_or(&Value::Null);
            let result = lake_pg_values::cast(value, &to, conversion.modifier, &self.settings);
            if conversion.is_try { Ok(result.unwrap_or_default()) } else { result }
        })
    }

    fn row_by_row(
        &self,
        arguments: &[ColumnarValue],
        compute: &dyn Fn(&[Value]) -> lake_pg_values::Result<Value>,
    ) -> Result<ArrayRef> {
        let constant = |argument: &ColumnarValue| match argument {
            ColumnarValue::Scalar(scalar) => read_scalar(scalar),
            ColumnarValue::Array(_) => Ok(Value::Null),
        };
        let mut values = arguments.iter().map(constant).collect::<Result<Vec<_>>>()?;
        let (mut results, mut bytes, mut checked_bytes) = (Vec::with_capacity(self.rows), 0, 0);
        for row in 0..self.rows {
            for (value, argument) in values.iter_mut().zip(arguments) {
                if let ColumnarValue::Array(column) = argument {
                    *value = read_value(column, row)?;
                }
            }
            let result = compute(&values).map_err(engine_error)?;
            bytes += result.heap_bytes();
            if bytes - checked_bytes > BYTES_PER_MEMORY_CHECK {
                checkpoint()?;
                ensure_room(bytes, "the result of a function")?;
                checked_bytes = bytes;
            }
            results.push(result);
        }
        build_array(results, self.to)
    }
}

/// The optimizer may have made a column of a constant.
fn first_string(value: &ColumnarValue) -> Result<String> {
    let first = match value {
        ColumnarValue::Scalar(scalar) => read_scalar(scalar)?,
        ColumnarValue::Array(column) => read_value(column, 0)?,
    };
    if let Value::Text(text) = first { Ok(text) } else { internal_err!("expected a string") }
}

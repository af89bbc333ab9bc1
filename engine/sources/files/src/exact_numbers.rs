//! Refuses a number of a Parquet or Avro file that a cast would round: 2.75 as an `int`, or 2^53 + 1 as a `double`. Pure.
//!
//! The values decide and not the types, because pandas stores integers as doubles as soon as one of them is missing.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray};
use arrow::compute::cast;
use arrow::compute::kernels::cmp::distinct;
use arrow::datatypes::{DataType, FieldRef, Float64Type};
use arrow::util::display::array_value_to_string;
use datafusion::common::config::ConfigOptions;
use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility};
use datafusion::physical_expr::{PhysicalExpr, ScalarFunctionExpr};
use lake_engine_base::EngineError;
use lake_engine_base::sql_type::sql_type;

const NAME: &str = "lake_exact_numbers";

pub(crate) fn may_round(stored: &DataType, wanted: &DataType) -> bool {
    use DataType::{Decimal128, Float32, Float64, Int32, Int64, UInt32, UInt64};
    match (stored, wanted) {
        (Int64 | UInt64, Float32 | Float64) | (Int32 | UInt32, Float32) => true,
        (Decimal128(_, stored), Decimal128(_, wanted)) => stored > wanted,
        (Float32 | Float64 | Decimal128(_, 1..), _) => wanted.is_integer(),
        _ => nested_types(stored, wanted).into_iter().any(|(_, stored, wanted)| may_round(stored, wanted)),
    }
}

/// The same values as `column`, or an error of the class `invalid-job` (code `schema-conflict`).
pub(crate) fn checked(
    column: Arc<dyn PhysicalExpr>,
    stored: &FieldRef,
    wanted: &DataType,
    file_name: &str,
) -> Arc<dyn PhysicalExpr> {
    let function = Arc::new(ScalarUDF::from(ExactNumbers {
        wanted: wanted.clone(),
        origin: format!("column '{}' of '{file_name}'", stored.name()),
        signature: Signature::any(1, Volatility::Immutable),
    }));
    let config = Arc::new(ConfigOptions::default());
    Arc::new(ScalarFunctionExpr::new(NAME, function, vec![column], Arc::clone(stored), config))
}

/// The first of the values, or of their parts, that a cast would round, and the type that cannot hold it.
pub(crate) fn find_rounded(values: &ArrayRef, wanted: &DataType) -> Result<Option<(String, DataType)>> {
    let stored = values.data_type();
    let parts: Vec<(usize, &DataType)> = match stored {
        DataType::Union(members, _) => (0..members.len()).map(|position| (position, wanted)).collect(),
        _ => nested_types(stored, wanted).into_iter().map(|(position, _, wanted)| (position, wanted)).collect(),
    };
    for (position, wanted) in parts {
        if let Some(child) = values.to_data().child_data().get(position)
            && let Some(found) = find_rounded(&arrow::array::make_array(child.clone()), wanted)?
        {
            return Ok(Some(found));
        }
    }
    if stored.is_nested() || !may_round(stored, wanted) {
        return Ok(None);
    }
    let rounded_row = if stored.is_floating() {
        let doubles = cast(values.as_ref(), &DataType::Float64)?;
        doubles
            .as_primitive::<Float64Type>()
            .iter()
            .position(|value| value.is_some_and(|value| value.fract().abs() > 0.0))
    } else {
        let restored = cast(cast(values.as_ref(), wanted)?.as_ref(), stored)?;
        distinct(values, &restored)?.values().set_indices().next()
    };
    let Some(row) = rounded_row else { return Ok(None) };
    Ok(Some((array_value_to_string(values.as_ref(), row)?, wanted.clone())))
}

/// The types of elements, entries or fields that a cast pairs, each with its position in `stored`.
fn nested_types<'a>(stored: &'a DataType, wanted: &'a DataType) -> Vec<(usize, &'a DataType, &'a DataType)> {
    use DataType::{FixedSizeList, LargeList, List, Map, Struct};
    match (stored, wanted) {
        (List(stored) | LargeList(stored) | FixedSizeList(stored, _), List(wanted))
        | (Map(stored, _), Map(wanted, _)) => {
            vec![(0, stored.data_type(), wanted.data_type())]
        }
        (Struct(stored), Struct(wanted)) => {
            let pairs = stored.iter().enumerate().filter_map(|(position, field)| {
                let same = wanted.iter().find(|other| other.name().eq_ignore_ascii_case(field.name()))?;
                Some((position, field.data_type(), same.data_type()))
            });
            pairs.collect()
        }
        _ => Vec::new(),
    }
}

/// It is made where a file is read, so no plan on the wire has it.
#[derive(Debug, PartialEq, Eq, Hash)]
struct ExactNumbers {
    wanted: DataType,
    origin: String,
    signature: Signature,
}

impl ScalarUDFImpl for ExactNumbers {
    fn name(&self) -> &str {
        NAME
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        Ok(types.first().cloned().unwrap_or(DataType::Null))
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [values] = arguments.args.as_slice() else { return internal_err!("{NAME} takes 1 value") };
        let Some((value, wanted)) = find_rounded(&values.to_array(arguments.number_rows)?, &self.wanted)? else {
            return Ok(values.clone());
        };
        let message = format!(
            "[PARQUET_COLUMN_DATA_TYPE_MISMATCH] {} has {value}, which {} cannot hold: declare a type that holds it, and cast in the query",
            self.origin,
            sql_type(&wanted)
        );
        Err(EngineError::invalid("schema-conflict", message).into())
    }
}

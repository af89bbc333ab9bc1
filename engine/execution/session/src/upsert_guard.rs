//! The function by which `INSERT … ON CONFLICT DO UPDATE` fails for a key that it gets twice. Pure.

use std::sync::Arc;

use arrow::array::AsArray as _;
use arrow::datatypes::DataType;
use datafusion::common::{ScalarValue, exec_err};
use datafusion::logical_expr::{ColumnarValue, ScalarUDF, Volatility, create_udf};

/// Its name in plans.
pub const NAME: &str = "_lake_affects_once";

/// Takes whether a row repeats a key. Gives true, or fails.
pub fn function() -> ScalarUDF {
    let check = |arguments: &[ColumnarValue]| {
        let repeats = ColumnarValue::values_to_arrays(arguments)?;
        if repeats.iter().filter_map(|flags| flags.as_boolean_opt()).any(|flags| flags.true_count() > 0) {
            return exec_err!(
                "ON CONFLICT DO UPDATE command cannot affect row a second time: insert each key once [21000]"
            );
        }
        Ok(ColumnarValue::Scalar(ScalarValue::from(true)))
    };
    create_udf(NAME, vec![DataType::Boolean], DataType::Boolean, Volatility::Immutable, Arc::new(check))
}

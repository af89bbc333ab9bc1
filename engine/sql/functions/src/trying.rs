//! Arithmetic that gives NULL where operators fail, and the check of decimals that Arrow's kernels leave out. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, Datum, new_null_array};
use arrow::compute::concat;
use arrow::compute::kernels::numeric::{add, mul, sub};
use arrow::error::ArrowError;
use datafusion::common::cast::as_decimal128_array;
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::sql_type::sql_type;

use super::arguments::{Kind, takes};
use super::call::Call;
use super::function::{function, gives_type_of};

type Kernel = fn(&dyn Datum, &dyn Datum) -> std::result::Result<ArrayRef, ArrowError>;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    // They take two integers or two intervals of one type.
    let trying = |names: &str, kernel: Kernel| {
        function(names, takes(2, &[Kind::Any, Kind::Any]), gives_type_of(0), move |call| compute(call, kernel))
    };
    vec![
        trying("try_add", add),
        trying("try_subtract", sub),
        trying("try_multiply", mul),
        // 128 bits have room for some numbers of 39 digits.
        function("check_overflow", takes(1, &[Kind::Any]), gives_type_of(0), |call| {
            let values = call.array(0)?;
            let decimals = as_decimal128_array(&values)?;
            if decimals.validate_decimal_precision(decimals.precision()).is_err() {
                return exec_err!("overflow: a result is out of range for {}", sql_type(call.gives()));
            }
            Ok(values)
        }),
    ]
}

fn compute(call: &Call<'_>, kernel: Kernel) -> Result<ArrayRef> {
    let (left, right) = (call.array(0)?, call.array(1)?);
    if let Ok(computed) = kernel(&left, &right) {
        return Ok(computed);
    }
    // Some row is out of range.
    let null = new_null_array(call.gives(), 1);
    let one = |row| kernel(&left.slice(row, 1), &right.slice(row, 1)).unwrap_or_else(|_| null.clone());
    let rows: Vec<ArrayRef> = (0..call.rows).map(one).collect();
    let rows: Vec<&dyn Array> = rows.iter().map(AsRef::as_ref).collect();
    Ok(concat(&rows)?)
}

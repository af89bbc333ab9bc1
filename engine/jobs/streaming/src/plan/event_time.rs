//! Which columns follow a watermark, and their values as numbers. Pure.

use std::sync::Arc;

use arrow::array::{Array as _, AsArray as _, Int64Array};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Int64Type, TimeUnit};
use datafusion::common::Column;
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use lake_engine_sql::spark::{SESSION_WINDOW, WINDOW};

const WINDOW_TIME: &str = "spark_window_time";

/// A column with a watermark: the one that `withWatermark` names, or a window of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct EventTime {
    pub(super) column: Column,
    pub(super) delay_us: i64,
    pub(super) is_window: bool,
}

/// The event time that an expression over columns with these is, under a new name. As in Spark, a cast or a sum is none.
pub(super) fn derive(expression: &Expr, times: &[EventTime], column: Column) -> Option<EventTime> {
    match expression {
        Expr::Alias(alias) => derive(&alias.expr, times, column),
        Expr::Column(known) => {
            times.iter().find(|time| time.column == *known).map(|time| EventTime { column, ..*time })
        }
        Expr::ScalarFunction(call) if [WINDOW, SESSION_WINDOW, WINDOW_TIME].contains(&call.name()) => {
            let time = derive(call.args.first()?, times, column)?;
            Some(EventTime { is_window: call.name() != WINDOW_TIME, ..time })
        }
        _ => None,
    }
}

/// The microseconds of a timestamp, or of the end of a window. A cast would give seconds.
pub(crate) fn micros(time: Expr) -> Expr {
    ScalarUDF::from(Micros(Signature::any(1, Volatility::Immutable))).call(vec![time])
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Micros(Signature);

impl ScalarUDFImpl for Micros {
    fn name(&self) -> &str {
        "event_time_micros"
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Int64)
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let Some(times) = arguments.args.first() else { return datafusion::common::internal_err!("there is no time") };
        let times = times.to_array(arguments.number_rows)?;
        let ends = times.as_struct_opt().and_then(|windows| windows.column_by_name("end")).unwrap_or(&times);
        let zone = if let DataType::Timestamp(_, zone) = ends.data_type() { zone.clone() } else { None };
        let numbers = cast(&cast(ends, &DataType::Timestamp(TimeUnit::Microsecond, zone))?, &DataType::Int64)?;
        let nulls = arrow::buffer::NullBuffer::union(times.nulls(), numbers.nulls());
        Ok(ColumnarValue::Array(Arc::new(Int64Array::new(numbers.as_primitive::<Int64Type>().values().clone(), nulls))))
    }
}

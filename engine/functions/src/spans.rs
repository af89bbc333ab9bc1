//! What is between two times: an interval of days, and of what is left of one. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray};
use arrow::datatypes::{
    DataType, DurationMicrosecondType, IntervalMonthDayNano, IntervalMonthDayNanoType, IntervalUnit, TimeUnit,
};
use datafusion::common::plan_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::zone::MICROS_PER_DAY;

use super::call::Call;
use super::function::{function, gives};

const INTERVAL: DataType = DataType::Interval(IntervalUnit::MonthDayNano);
const NANOS_PER_MICRO: i64 = 1000;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    // Arrow compares intervals by their days before their hours, so that 25 hours would be less than a day.
    vec![function("in_days", takes_span, gives(INTERVAL), in_days)]
}

fn takes_span(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [DataType::Duration(_)] => Ok(vec![DataType::Duration(TimeUnit::Microsecond)]),
        [DataType::Interval(_)] => Ok(vec![INTERVAL]),
        _ => plan_err!("it takes an interval"),
    }
}

fn in_days(call: &Call<'_>) -> Result<ArrayRef> {
    let spans = call.array(0)?;
    let split = |months: i32, micros: i64| {
        let days = i32::try_from(micros / MICROS_PER_DAY).ok()?;
        Some(IntervalMonthDayNano::new(months, days, micros % MICROS_PER_DAY * NANOS_PER_MICRO))
    };
    if let Some(spans) = spans.as_primitive_opt::<DurationMicrosecondType>() {
        return Ok(Arc::new(spans.unary_opt::<_, IntervalMonthDayNanoType>(|micros| split(0, micros))));
    }
    let whole = |span: IntervalMonthDayNano| {
        let days = i64::from(span.days).checked_mul(MICROS_PER_DAY)?;
        split(span.months, days.checked_add(span.nanoseconds / NANOS_PER_MICRO)?)
    };
    Ok(Arc::new(spans.as_primitive::<IntervalMonthDayNanoType>().unary_opt::<_, IntervalMonthDayNanoType>(whole)))
}

//! `sequence`: numbers, days and times from one to another. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, Int64Array, NullBufferBuilder};
use arrow::compute::cast;
use arrow::datatypes::{DataType, IntervalMonthDayNano, IntervalUnit, TimeUnit};
use datafusion::common::cast::{as_int64_array, as_interval_mdn_array};
use datafusion::common::{exec_err, internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};
use lake_engine_base::zone::{MICROS_PER_DAY, Zone};

use super::arguments::{Kind, cast_type};
use super::call::Call;
use super::conditions::common_type;
use super::function::{argument_type, function};
use super::intervals::add_in_zone;
use super::items::list_of;

/// How many items the rows of a batch may have together.
const MOST_ITEMS: u64 = 100_000_000;
const DAYS_PER_MONTH: i64 = 28;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![function("sequence", takes, gives, sequence)]
}

/// Two ends of one type, and a step: a number between numbers, an interval between days or times.
fn takes(types: &[DataType]) -> Result<Vec<DataType>> {
    let ([start, stop] | [start, stop, _]) = types else {
        return plan_err!("number of arguments: expected 2 to 3, found {}", types.len());
    };
    let end = common_type(start, stop)?;
    let (end, step) = match end {
        end if end.is_integer() => (end, DataType::Int64),
        end if end.is_temporal() => (cast_type(&end, Kind::Time)?, DataType::Interval(IntervalUnit::MonthDayNano)),
        other => return plan_err!("it takes integers, dates or timestamps, not {other}"),
    };
    Ok([end.clone(), end, step].into_iter().take(types.len()).collect())
}

fn gives(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    argument_type(arguments, 0).map(|item| DataType::new_list(item.clone(), true))
}

fn sequence(call: &Call<'_>) -> Result<ArrayRef> {
    let DataType::List(field) = call.gives() else { return internal_err!("a sequence is an array") };
    let item = field.data_type();
    // Days count in microseconds here, as what clocks show.
    let clock = DataType::Timestamp(TimeUnit::Microsecond, None);
    let end = |at| -> Result<Int64Array> {
        let ends = call.array(at)?;
        let ends = if *item == DataType::Date32 { cast(&ends, &clock)? } else { ends };
        Ok(as_int64_array(&cast(&ends, &DataType::Int64)?)?.clone())
    };
    let (starts, stops) = (end(0)?, end(1)?);
    let steps = if call.len() > 2 { Some(steps(&call.array(2)?)?) } else { None };
    let by_one = |sign| if item.is_integer() { Step::of(sign) } else { Step { days: sign, ..Step::of(0) } };
    let zone = if matches!(item, DataType::Timestamp(_, Some(_))) { call.zone()? } else { Zone::UTC };
    let (mut items, mut lengths) = (Vec::new(), Vec::with_capacity(call.rows));
    let mut nulls = NullBufferBuilder::new(call.rows);
    for (row, ends) in starts.iter().zip(&stops).enumerate() {
        let before = items.len();
        let is_there = if let (Some(start), Some(stop)) = ends {
            let step = match &steps {
                Some(steps) => steps.get(row).copied().flatten(),
                None => Some(by_one(if start <= stop { 1 } else { -1 })),
            };
            step.map(|step| step.walk(start, stop, &zone, &mut items)).transpose()?.is_some()
        } else {
            false
        };
        lengths.push(items.len() - before);
        nulls.append(is_there);
    }
    let items: ArrayRef = Arc::new(Int64Array::from(items));
    let items = if *item == DataType::Date32 { cast(&items, &clock)? } else { items };
    list_of(call.gives(), lengths, cast(&items, item)?, nulls.finish())
}

#[derive(Debug, Clone, Copy)]
struct Step {
    months: i64,
    days: i64,
    /// Microseconds; or what numbers count.
    rest: i64,
}

fn steps(steps: &ArrayRef) -> Result<Vec<Option<Step>>> {
    if *steps.data_type() == DataType::Int64 {
        return Ok(as_int64_array(steps)?.iter().map(|step| step.map(Step::of)).collect());
    }
    let steps = as_interval_mdn_array(steps)?.iter().map(|step| {
        let step = step?;
        Some(Step { months: i64::from(step.months), days: i64::from(step.days), rest: step.nanoseconds / 1000 })
    });
    Ok(steps.collect())
}

impl Step {
    fn of(rest: i64) -> Self {
        Self { months: 0, days: 0, rest }
    }

    /// Adds what is reached on the way from `start` to `stop`.
    fn walk(&self, start: i64, stop: i64, zone: &Zone, items: &mut Vec<i64>) -> Result<()> {
        let days = self.months * DAYS_PER_MONTH + self.days;
        let length = days.saturating_mul(MICROS_PER_DAY).saturating_add(self.rest);
        let is_on_way = if start < stop { length > 0 } else { start == stop || length < 0 };
        if !is_on_way {
            return exec_err!("a sequence does not get from its start to its end by this step");
        }
        let missing = stop.abs_diff(start).checked_div(length.unsigned_abs()).unwrap_or_default();
        if missing.saturating_add(items.len() as u64) > MOST_ITEMS {
            return exec_err!("sequences have more than {MOST_ITEMS} items together");
        }
        for count in 0.. {
            let Some(next) = self.after(start, count, zone) else { break };
            if (length >= 0 && next > stop) || (length <= 0 && next < stop) {
                break;
            }
            items.push(next);
            if length == 0 {
                break;
            }
        }
        Ok(())
    }

    /// So many steps after a start. Months count from there, so that the 31st comes back after a shorter month.
    fn after(&self, start: i64, count: i64, zone: &Zone) -> Option<i64> {
        let times = |step: i64| i32::try_from(step.checked_mul(count)?).ok();
        let days = IntervalMonthDayNano::new(times(self.months)?, times(self.days)?, 0);
        add_in_zone(start, days, zone)?.checked_add(self.rest.checked_mul(count)?)
    }
}

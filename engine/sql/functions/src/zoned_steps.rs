//! Buckets and frames whose days are those of the session's clocks, and so have 23 to 25 hours. Pure.

use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::datatypes::{IntervalMonthDayNano, IntervalMonthDayNanoType, TimestampMicrosecondType};
use datafusion::common::exec_datafusion_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone};

use crate::arguments::{Kind, takes};
use crate::call::Call;
use crate::function::{function, gives};
use crate::intervals::add_in_zone;
use crate::times::{moments, timestamp, wall_clock};

const MICROS_PER_AVERAGE_MONTH: i64 = 2_629_746 * MICROS_PER_SECOND;
/// Clocks go back by no more than this.
const MAX_SHIFT: i64 = 2 * 3600 * MICROS_PER_SECOND;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        function("zoned_bucket", takes(3, &[Kind::Any, Kind::Time, Kind::Time]), gives(timestamp()), buckets),
        function("monotonic_local_time", takes(1, &[Kind::Time]), gives(wall_clock()), |call| {
            let (instants, zone) = (call.instants(0)?, call.zone()?);
            Ok(call.find::<TimestampMicrosecondType>(|row| Some(monotonic_local(instants.get(row)?, &zone))))
        }),
    ]
}

/// It takes a calendar interval, a timestamp and the origin.
fn buckets(call: &Call<'_>) -> Result<ArrayRef> {
    let (sizes, zone) = (call.numbers::<IntervalMonthDayNanoType>(0)?, call.zone()?);
    let (times, origins) = (call.instants(1)?, call.instants(2)?);
    moments(call, |row| {
        let (Some(size), Some(time), Some(origin)) = (sizes.get(row), times.get(row), origins.get(row)) else {
            return Ok(None);
        };
        let refusal = || exec_datafusion_err!("time_bucket takes a size above 0, and times that are in range");
        bucket(size, time, origin, &zone).map(Some).ok_or_else(refusal)
    })
}

/// Buckets of less than a day are elapsed time.
fn bucket(size: IntervalMonthDayNano, time: i64, origin: i64, zone: &Zone) -> Option<i64> {
    let micros = i64::from(size.days).checked_mul(MICROS_PER_DAY)?.checked_add(size.nanoseconds / 1000)?;
    let length = i64::from(size.months).checked_mul(MICROS_PER_AVERAGE_MONTH)?.checked_add(micros)?;
    if size.months < 0 || micros < 0 {
        return None;
    }
    let estimate = time.checked_sub(origin)?.checked_div_euclid(length)?;
    if length < MICROS_PER_DAY {
        return origin.checked_add(estimate.checked_mul(length)?);
    }
    let start = |count: i64| {
        let (months, micros) = (i64::from(size.months).checked_mul(count)?, micros.checked_mul(count)?);
        let (days, nanos) = (micros / MICROS_PER_DAY, micros % MICROS_PER_DAY * 1000);
        add_in_zone(origin, IntervalMonthDayNano::new(months.try_into().ok()?, days.try_into().ok()?, nanos), zone)
    };
    (estimate - 2..=estimate + 1).rev().filter_map(start).find(|start| *start <= time)
}

/// What clocks show, but they run at half speed through both passes of an hour that is repeated. So the order stays that of the instants.
fn monotonic_local(instant: i64, zone: &Zone) -> i64 {
    let (mut before, mut change) = (instant.saturating_sub(MAX_SHIFT), instant.saturating_add(MAX_SHIFT));
    let earlier_offset = zone.offset(before);
    let shift = i64::from(earlier_offset - zone.offset(change)) * MICROS_PER_SECOND;
    if shift <= 0 {
        return zone.local(instant);
    }
    while change - before > 1 {
        let middle = before.midpoint(change);
        if zone.offset(middle) == earlier_offset { before = middle } else { change = middle }
    }
    let start = change - shift;
    if (start..change + shift).contains(&instant) {
        zone.local(start) + (instant - start) / 2
    } else {
        zone.local(instant)
    }
}

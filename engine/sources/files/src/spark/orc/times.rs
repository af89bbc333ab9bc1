//! The dates and timestamps of an ORC file as Spark reads them. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, TimestampMicrosecondArray};
use arrow::compute::binary;
use arrow::datatypes::{DataType, TimeUnit, TimestampMicrosecondType};
use datafusion::error::Result;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone};
use lake_engine_optimizer::workarounds::old_dates::Julian;

use crate::schema::UTC;

/// In microseconds since 1970.
const YEAR_1900: i64 = -2_208_988_800_000_000;
const YEAR_2015: i64 = 1_420_070_400_000_000;
const YEAR_2025: i64 = 1_735_689_600_000_000;
const HALF_YEAR: i64 = 182 * MICROS_PER_DAY;

/// How the writer of a file has counted dates and times.
#[derive(Clone, Copy)]
pub(super) struct WriterClock {
    pub(super) calendar: Julian,
    /// The zone of a writer in Java. The decoder has not seen it, and has counted from 2015 in UTC.
    pub(super) zone: Option<Zone>,
}

impl WriterClock {
    /// Dates and timestamps in today's calendar. A `timestamp` of ORC is what clocks show, which Spark takes for those of its `host`.
    pub(super) fn as_in_spark(self, values: &ArrayRef, host: Zone) -> Result<Option<ArrayRef>> {
        match values.data_type() {
            DataType::Timestamp(TimeUnit::Microsecond, None) => self.timestamps(values.as_primitive(), host).map(Some),
            DataType::Date32 | DataType::Timestamp(..) => self.calendar.converted(values.clone()).map(Some),
            _ => Ok(None),
        }
    }

    fn timestamps(self, decoded: &TimestampMicrosecondArray, host: Zone) -> Result<ArrayRef> {
        let zone = self.zone.unwrap_or(Zone::UTC);
        let instants: TimestampMicrosecondArray = decoded.unary(|time| written_instant(time, zone));
        let locals: TimestampMicrosecondArray = instants.unary(|instant| java_local(instant, zone));
        let locals = self.calendar.converted(Arc::new(locals.with_timezone(UTC)))?;
        // In an hour that clocks show twice, the writer's instant says which pass it is.
        let is_same = |instant, local| self.zone.is_some() && host.local(instant) == local;
        let on_host = |instant, local| if is_same(instant, local) { instant } else { host.instant(local) };
        let times: TimestampMicrosecondArray =
            binary(&instants, locals.as_primitive::<TimestampMicrosecondType>(), on_host)?;
        Ok(Arc::new(times.with_timezone(UTC)))
    }
}

/// Seconds count from 2015 in the writer's zone. Before 1970 they are rounded up if there is a millisecond or more.
fn written_instant(decoded: i64, zone: Zone) -> i64 {
    if zone.is_utc() {
        return decoded;
    }
    let rounding = |time: i64| i64::from(time < 0 && time.rem_euclid(MICROS_PER_SECOND) >= 1000) * MICROS_PER_SECOND;
    let rounded = (decoded + rounding(decoded)).saturating_add(zone.instant(YEAR_2015) - YEAR_2015);
    rounded.saturating_sub(rounding(rounded))
}

/// Before 1900, Java's old classes have today's standard time, and not local mean time.
fn java_local(instant: i64, zone: Zone) -> i64 {
    if instant >= YEAR_1900 {
        return zone.local(instant);
    }
    let standard = zone.offset(YEAR_2025).min(zone.offset(YEAR_2025 + HALF_YEAR));
    instant.saturating_add(i64::from(standard) * MICROS_PER_SECOND)
}

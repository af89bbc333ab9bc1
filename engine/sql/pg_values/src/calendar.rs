//! The proleptic Gregorian calendar, and the ranges of dates and timestamps. Pure.
//!
//! Days and microseconds count from 1970. The year 0 is 1 BC. Fields are `i64` and hold little more than 32 bits, so sums of
//! them cannot overflow. Microseconds are `i128` until [`checked_timestamp`] has seen them.

use crate::error::{Error, Result};

pub(crate) const SECOND: i64 = 1_000_000;
pub(crate) const MINUTE: i64 = 60 * SECOND;
pub(crate) const HOUR: i64 = 60 * MINUTE;
pub(crate) const DAY: i64 = 24 * HOUR;
/// The Julian day of 1 January 1970. Julian day 0 is the first date.
pub(crate) const JULIAN_1970: i64 = 2_440_588;
/// PostgreSQL counts from here, which shows in how it rounds.
pub(crate) const YEAR_2000: i64 = 10_957 * DAY;
/// 31 December 5874897.
const MAX_DATE: i64 = 2_145_042_905;

pub(crate) const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
pub(crate) const WEEKDAYS: [&str; 7] = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

/// What a calendar and a clock show.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Civil {
    pub year: i64,
    pub month: i64,
    pub day: i64,
    /// Microseconds since midnight.
    pub time: i64,
}

impl Civil {
    pub(crate) fn from_days(days: i64) -> Self {
        // Years begin in March here, so that the leap day is the last one.
        let shifted = days + 719_468;
        let (era, of_era) = (shifted.div_euclid(146_097), shifted.rem_euclid(146_097));
        let year = (of_era - of_era / 1460 + of_era / 36_524 - of_era / 146_096) / 365;
        let of_year = of_era - (365 * year + year / 4 - year / 100);
        let from_march = (5 * of_year + 2) / 153;
        let month = (from_march + 2) % 12 + 1;
        Self {
            year: era * 400 + year + i64::from(month <= 2),
            month,
            day: of_year - (153 * from_march + 2) / 5 + 1,
            time: 0,
        }
    }

    /// On clocks that are `offset` seconds ahead of UTC.
    pub(crate) fn from_micros(micros: i64, offset: i32) -> Self {
        let time = micros.rem_euclid(DAY) + i64::from(offset) * SECOND;
        Self { time: time.rem_euclid(DAY), ..Self::from_days(micros.div_euclid(DAY) + time.div_euclid(DAY)) }
    }

    pub(crate) fn days(self) -> i64 {
        days_from_date(self.year, self.month, self.day)
    }

    pub(crate) fn micros(self) -> i128 {
        i128::from(self.days()) * i128::from(DAY) + i128::from(self.time)
    }

    /// The timestamp at which clocks that are `offset` seconds ahead of UTC show this.
    pub(crate) fn at_offset(self, offset: i32) -> Result<i64> {
        checked_timestamp(self.micros() - i128::from(offset) * i128::from(SECOND))
    }

    pub(crate) fn has_valid_date(self) -> bool {
        (1..=12).contains(&self.month) && (1..=days_in_month(self.year, self.month)).contains(&self.day)
    }

    pub(crate) fn day_of_year(self) -> i64 {
        self.days() - days_from_date(self.year, 1, 1) + 1
    }

    /// The year and the week of ISO 8601.
    pub(crate) fn iso_week(self) -> (i64, i64) {
        let days = self.days();
        let thursday = Self::from_days(days + 4 - iso_weekday(days));
        (thursday.year, (thursday.day_of_year() - 1) / 7 + 1)
    }

    /// A day that the month lacks becomes its last.
    pub(crate) fn plus_months(self, months: i64) -> Self {
        let total = self.year * 12 + self.month - 1 + months;
        let (year, month) = (total.div_euclid(12), total.rem_euclid(12) + 1);
        Self { year, month, day: self.day.min(days_in_month(year, month)), time: self.time }
    }

    pub(crate) fn plus_days(self, days: i64) -> Self {
        Self { time: self.time, ..Self::from_days(self.days() + days) }
    }
}

/// Months and days beyond their ranges count on.
pub(crate) fn days_from_date(year: i64, month: i64, day: i64) -> i64 {
    let months = year * 12 + month - 3;
    let (year, from_march) = (months.div_euclid(12), months.rem_euclid(12));
    let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    year * 365 + leap_days + (153 * from_march + 2) / 5 + day - 719_469
}

pub(crate) fn days_in_month(year: i64, month: i64) -> i64 {
    match month {
        2 => 28 + i64::from(year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

/// From 1 for Monday to 7 for Sunday.
pub(crate) fn iso_weekday(days: i64) -> i64 {
    (days + 3).rem_euclid(7) + 1
}

/// The Monday of the first week.
pub(crate) fn iso_year_start(year: i64) -> i64 {
    let fourth = days_from_date(year, 1, 4);
    fourth + 1 - iso_weekday(fourth)
}

/// The count without a year 0: 1 BC is -1.
pub(crate) fn signed_year(year: i64) -> i64 {
    if year > 0 { year } else { year - 1 }
}

/// The number of the century or millennium that a year is in.
pub(crate) fn period(year: i64, length: i64) -> i64 {
    signed_year((year - 1).div_euclid(length) + 1)
}

/// A time of day up to 24:00:00. A leap second counts as the next minute.
pub(crate) fn time_of_day(hour: i64, minute: i64, second: i64, micros: i64) -> Option<i64> {
    let fits =
        [(hour, 24), (minute, 59), (second, 60), (micros, SECOND)].iter().all(|(own, last)| (0..=*last).contains(own));
    fits.then(|| hour * HOUR + minute * MINUTE + second * SECOND + micros).filter(|time| *time <= DAY)
}

pub(crate) fn is_infinite(micros: i64) -> bool {
    micros == i64::MIN || micros == i64::MAX
}

pub(crate) fn is_infinite_date(days: i32) -> bool {
    days == i32::MIN || days == i32::MAX
}

pub(crate) fn checked_date(days: i64) -> Result<i32> {
    let fitted = i32::try_from(days).ok().filter(|_| (-JULIAN_1970..=MAX_DATE).contains(&days));
    fitted.ok_or_else(|| out_of_range("date"))
}

/// The last timestamp is in the year 294247, where 64 bits end. PostgreSQL's is 30 years later.
pub(crate) fn checked_timestamp(micros: i128) -> Result<i64> {
    let fitted = i64::try_from(micros).ok().filter(|micros| (-JULIAN_1970 * DAY..i64::MAX).contains(micros));
    fitted.ok_or_else(|| out_of_range("timestamp"))
}

pub(crate) fn out_of_range(what: &str) -> Error {
    Error::new("22008", format!("{what} out of range"))
}

/// The part before the point, if it has at most 64 bits.
#[expect(clippy::cast_possible_truncation, reason = "the range is checked, and the fraction is meant to go")]
pub(crate) fn whole(value: f64) -> Option<i64> {
    (float(i64::MIN)..float(i64::MAX)).contains(&value).then_some(value as i64)
}

/// The nearest floating-point number.
pub(crate) fn float(value: i64) -> f64 {
    value as f64
}

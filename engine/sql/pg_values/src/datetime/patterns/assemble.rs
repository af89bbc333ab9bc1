//! The local time that the fields of a pattern describe. Pure.

use super::scan::Fields;
use crate::calendar::{Civil, JULIAN_1970, SECOND, days_from_date, iso_year_start, time_of_day};
use crate::error::{Error, Result};
use crate::zone::Zone;

#[derive(Debug)]
pub(super) struct Timestamp {
    pub local: Civil,
    pub zone: Option<Zone>,
    pub precision: Option<u8>,
}

/// What is not given is as at the start of the year 1 BC.
pub(super) fn assemble(fields: &Fields, text: &str) -> Result<Timestamp> {
    let (time, date) = (time(fields)?, date(fields)?);
    let Some((time, date)) = time.zip(date) else {
        return Err(Error::new("22008", format!("date/time field value out of range: \"{text}\"")));
    };
    let offset = i32::try_from(fields.offset_sign * (fields.offset_hours * 3600 + fields.offset_minutes * 60)).ok();
    let Some(offset) =
        offset.filter(|_| (0..16).contains(&fields.offset_hours) && (0..60).contains(&fields.offset_minutes))
    else {
        return Err(Error::new("22009", format!("time zone displacement out of range: \"{text}\"")));
    };
    let zone = (fields.offset_sign != 0).then(|| Zone::fixed(offset));
    Ok(Timestamp { local: Civil { time, ..date }, zone, precision: fields.precision })
}

fn given_or(field: i64, default: i64) -> i64 {
    if field == 0 { default } else { field }
}

/// `None` if a field is out of its range.
fn time(fields: &Fields) -> Result<Option<i64>> {
    let mut hour = given_or(fields.hour, fields.second_of_day / 3600);
    let minute = given_or(fields.minute, fields.second_of_day / 60 % 60);
    let second = given_or(fields.second, fields.second_of_day % 60);
    if fields.has_12_hours {
        if !(1..=12).contains(&hour) {
            return Err(Error::new("22007", format!("hour \"{hour}\" is invalid for the 12-hour clock: use HH24")));
        }
        hour = hour % 12 + fields.is_pm * 12;
    }
    let micros = fields.millis * 1000 + fields.micros;
    Ok(time_of_day(hour, minute, second, micros).filter(|_| hour < 24 && second < 60 && micros < SECOND))
}

/// `None` if a field is out of its range.
fn date(fields: &Fields) -> Result<Option<Civil>> {
    let is_iso = fields.is_iso == Some(true);
    let Ok(year) = i32::try_from(year(fields)) else { return Ok(None) };
    let mut date = Civil { year: year.into(), month: 1, day: 1, time: 0 };
    let mut day_of_year = fields.day_of_year;
    if fields.julian != 0 {
        date = Civil::from_days(fields.julian - JULIAN_1970);
    }
    if fields.week_of_year != 0 && is_iso {
        let after_monday = if fields.weekday > 1 { fields.weekday - 2 } else { 6 * i64::from(fields.weekday != 0) };
        date = Civil::from_days(iso_year_start(date.year) + (fields.week_of_year - 1) * 7 + after_monday);
    } else if fields.week_of_year != 0 {
        day_of_year = (fields.week_of_year - 1) * 7 + 1;
    }
    let day = if fields.week_of_month == 0 { fields.day } else { (fields.week_of_month - 1) * 7 + 1 };
    (date.month, date.day) = (given_or(fields.month, date.month), given_or(day, date.day));
    if day_of_year != 0 && (date.month <= 1 || date.day <= 1) {
        if date.year == 0 && fields.is_bc == 0 {
            return Err(Error::new("22007", "cannot calculate day of year without year information"));
        }
        let first = if is_iso { iso_year_start(date.year) } else { days_from_date(date.year, 1, 1) };
        let counted = Civil::from_days(first + day_of_year - 1);
        if is_iso {
            return Ok(Some(counted));
        }
        if counted.year != date.year {
            return Ok(None);
        }
        date.month = if date.month <= 1 { counted.month } else { date.month };
        date.day = if date.day <= 1 { counted.day } else { date.day };
    }
    // Without a year, PostgreSQL lets a day beyond the end of its month count on.
    let has_year = fields.year != 0 || fields.century != 0 || fields.julian != 0;
    let is_valid = date.has_valid_date()
        || (!has_year && Civil { month: date.month, day: 1, ..date }.has_valid_date() && (1..=31).contains(&date.day));
    Ok(is_valid.then_some(date))
}

/// A century counts only beside a year of at most two digits. The 21st begins with 2001.
fn year(fields: &Fields) -> i64 {
    let sign = if fields.is_bc == 0 { 1 } else { -1 };
    let (year, century) = (fields.year, fields.century * sign);
    match (year, century) {
        (0, 0) => 0,
        (0, 1..) => (century - 1) * 100 + 1,
        (0, _) => century * 100 + 1,
        _ if century == 0 || fields.year_digits > 2 => year * sign + i64::from(year * sign < 0),
        _ if year % 100 == 0 => century * 100 + i64::from(century < 0),
        (_, 1..) => (century - 1) * 100 + year % 100,
        _ => (century + 1) * 100 - year % 100 + 1,
    }
}

//! Days since 1970-01-01 to dates of the proleptic Gregorian calendar, and back. Year 0 is 1 BC. Pure.
//!
//! chrono cannot do this: its years end at 262142, PostgreSQL's timestamps at 294276, and its dates at 5874897.
//! The formulas begin a year in March, so that a leap day is its last day.

/// From the 1st of March of the year 0.
const DAYS_BEFORE_1970: i64 = 719_468;
const DAYS_OF_400_YEARS: i64 = 146_097;

/// The days since 1970-01-01 of a date. The caller checks that the month, from 1 to 12, has this day.
#[inline]
pub fn days_from_civil(year: i64, month: i64, day: i64) -> i64 {
    let (year, month) = if month > 2 { (year, month - 3) } else { (year - 1, month + 9) };
    let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    365 * year + leap_days + (153 * month + 2) / 5 + day - 1 - DAYS_BEFORE_1970
}

/// The year, month and day that is so many days after 1970-01-01.
pub fn civil_from_days(days: i64) -> (i64, i64, i64) {
    let days = days.saturating_add(DAYS_BEFORE_1970);
    let (era, day_of_era) = (days.div_euclid(DAYS_OF_400_YEARS), days.rem_euclid(DAYS_OF_400_YEARS));
    let year = (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year + year / 4 - year / 100);
    let month = (5 * day_of_year + 2) / 153;
    let day = day_of_year - (153 * month + 2) / 5 + 1;
    let month = if month < 10 { month + 3 } else { month - 9 };
    (year + era * 400 + i64::from(month <= 2), month, day)
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::Date32Type;

    use super::*;

    #[test]
    fn dates_are_those_of_chrono_in_both_directions() {
        for days in (-800_000..3_000_000).step_by(13) {
            let (year, month, day) = civil_from_days(days.into());
            let expected = Date32Type::to_naive_date_opt(days).unwrap().format("%Y %m %d").to_string();
            let expected: Vec<i64> = expected.split(' ').map(|part| part.parse().unwrap()).collect();
            assert_eq!(expected, [year, month, day]);
            assert_eq!(days_from_civil(year, month, day), i64::from(days));
        }
    }

    #[test]
    fn the_last_date_of_postgresql_is_in_range() {
        assert_eq!(days_from_civil(5_874_897, 12, 31), 2_145_042_905);
        assert_eq!(civil_from_days(2_145_042_905), (5_874_897, 12, 31));
    }
}

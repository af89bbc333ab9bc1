//! Single values as PostgreSQL writes them: `DateStyle` ISO, `IntervalStyle` postgres, `bytea_output` hex. Pure.

use std::fmt::{self, Write};

use arrow::array::timezone::Tz;
use bytes::BytesMut;
use lake_engine_base::zone::Zone;
use lake_kernels::calendar::civil_from_days;

pub(crate) const MICROS_PER_SECOND: i64 = 1_000_000;
const MICROS_PER_DAY: i64 = 86_400 * MICROS_PER_SECOND;
/// Decimal exponents from which on a number has an `e`, of `float4` and of `float8`.
const LONGEST_FLOAT4: i32 = 6;
const LONGEST_FLOAT8: i32 = 15;

pub(crate) fn float4(value: f32, out: &mut BytesMut) -> fmt::Result {
    if value.is_finite() { float(&format!("{value:e}"), LONGEST_FLOAT4, out) } else { special(f64::from(value), out) }
}

pub(crate) fn float8(value: f64, out: &mut BytesMut) -> fmt::Result {
    if value.is_finite() { float(&format!("{value:e}"), LONGEST_FLOAT8, out) } else { special(value, out) }
}

fn special(value: f64, out: &mut BytesMut) -> fmt::Result {
    out.write_str(match value {
        _ if value.is_nan() => "NaN",
        _ if value > 0.0 => "Infinity",
        _ => "-Infinity",
    })
}

/// `scientific` has the fewest digits that mean the number, such as `-1.25e-7`.
fn float(scientific: &str, longest: i32, out: &mut BytesMut) -> fmt::Result {
    let (mantissa, exponent) = scientific.split_once('e').ok_or(fmt::Error)?;
    let exponent: i32 = exponent.parse().map_err(|_| fmt::Error)?;
    let (sign, mantissa) = mantissa.strip_prefix('-').map_or(("", mantissa), |rest| ("-", rest));
    out.write_str(sign)?;
    if exponent >= longest || exponent < -4 {
        let direction = if exponent < 0 { '-' } else { '+' };
        return write!(out, "{mantissa}e{direction}{:02}", exponent.unsigned_abs());
    }
    let (first, rest) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let Ok(before) = usize::try_from(exponent) else {
        let zeros = usize::try_from(-exponent - 1).unwrap_or_default();
        return write!(out, "0.{:0<zeros$}{first}{rest}", "");
    };
    match rest.split_at_checked(before) {
        Some((whole, "")) => write!(out, "{first}{whole}"),
        Some((whole, fraction)) => write!(out, "{first}{whole}.{fraction}"),
        None => write!(out, "{first}{rest:0<before$}"),
    }
}

/// Days since 1970.
pub(crate) fn date(days: i64, out: &mut BytesMut) -> fmt::Result {
    let (year, month, day) = civil_from_days(days);
    write!(out, "{:04}-{month:02}-{day:02}", shown_year(year))?;
    era(year, out)
}

/// Microseconds since 1970, `T` or a space between date and time.
pub(crate) fn timestamp(micros: i64, between: char, out: &mut BytesMut) -> fmt::Result {
    let year = moment(micros, between, out)?;
    era(year, out)
}

/// The same of an instant, as clocks in `zone` show it.
pub(crate) fn instant(micros: i64, zone: &Tz, between: char, out: &mut BytesMut) -> fmt::Result {
    let seconds = Zone::from(*zone).offset(micros);
    let year = moment(micros.saturating_add(i64::from(seconds) * MICROS_PER_SECOND), between, out)?;
    let (direction, all) = (if seconds < 0 { '-' } else { '+' }, seconds.unsigned_abs());
    write!(out, "{direction}{:02}", all / 3600)?;
    // In JSON minutes are always there.
    if all % 3600 != 0 || between == 'T' {
        write!(out, ":{:02}", all / 60 % 60)?;
    }
    if all % 60 != 0 {
        write!(out, ":{:02}", all % 60)?;
    }
    era(year, out)
}

fn moment(micros: i64, between: char, out: &mut BytesMut) -> Result<i64, fmt::Error> {
    let (year, month, day) = civil_from_days(micros.div_euclid(MICROS_PER_DAY));
    write!(out, "{:04}-{month:02}-{day:02}{between}", shown_year(year))?;
    time(micros.rem_euclid(MICROS_PER_DAY), out)?;
    Ok(year)
}

/// Microseconds since midnight.
pub(crate) fn time(micros: i64, out: &mut BytesMut) -> fmt::Result {
    let seconds = micros / MICROS_PER_SECOND;
    write!(out, "{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60)?;
    let fraction = micros % MICROS_PER_SECOND;
    if fraction == 0 {
        return Ok(());
    }
    write!(out, ".{}", format!("{fraction:06}").trim_end_matches('0'))
}

pub(crate) fn interval(months: i32, days: i32, micros: i64, out: &mut BytesMut) -> fmt::Result {
    let (mut is_first, mut is_after_negative) = (true, false);
    for (number, unit) in [(months / 12, "year"), (months % 12, "mon"), (days, "day")] {
        if number == 0 {
            continue;
        }
        let space = if is_first { "" } else { " " };
        let plus = if is_after_negative && number > 0 { "+" } else { "" };
        let plural = if number == 1 { "" } else { "s" };
        write!(out, "{space}{plus}{number} {unit}{plural}")?;
        (is_first, is_after_negative) = (false, number < 0);
    }
    if micros == 0 && !is_first {
        return Ok(());
    }
    let sign = if micros < 0 {
        "-"
    } else if is_after_negative {
        "+"
    } else {
        ""
    };
    write!(out, "{}{sign}", if is_first { "" } else { " " })?;
    time(micros.checked_abs().ok_or(fmt::Error)?, out)
}

pub(crate) fn bytes(value: &[u8], out: &mut BytesMut) -> fmt::Result {
    out.write_str("\\x")?;
    value.iter().try_for_each(|byte| write!(out, "{byte:02x}"))
}

/// There is no year 0: before 1 is 1 BC.
fn shown_year(year: i64) -> i64 {
    if year > 0 { year } else { 1 - year }
}

fn era(year: i64, out: &mut BytesMut) -> fmt::Result {
    if year > 0 { Ok(()) } else { out.write_str(" BC") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(write: impl FnOnce(&mut BytesMut) -> fmt::Result) -> String {
        let mut out = BytesMut::new();
        write(&mut out).unwrap();
        String::from_utf8(out.to_vec()).unwrap()
    }

    // The expected texts are those of PostgreSQL 15.

    #[test]
    fn numbers_have_the_shortest_digits_that_mean_them() {
        for (value, expected) in [
            (0.0, "0"),
            (-0.0, "-0"),
            (0.1, "0.1"),
            (100_000.0, "100000"),
            (1_234_567.891, "1234567.891"),
            (999_999_999_999_999.0, "999999999999999"),
            (1e15, "1e+15"),
            (123_456_789_012_345_680.0, "1.2345678901234568e+17"),
            (1e-4, "0.0001"),
            (0.000_12, "0.00012"),
            (1e-5, "1e-05"),
            (5e-324, "5e-324"),
            (f64::MAX, "1.7976931348623157e+308"),
            (f64::NAN, "NaN"),
            (f64::NEG_INFINITY, "-Infinity"),
        ] {
            assert_eq!(text(|out| float8(value, out)), expected);
        }
        for (value, expected) in
            [(0.1, "0.1"), (999_999.0, "999999"), (1e6, "1e+06"), (1_234_567.0, "1.234567e+06"), (1e20, "1e+20")]
        {
            assert_eq!(text(|out| float4(value, out)), expected);
        }
    }

    #[test]
    fn dates_before_and_after_the_usual_years_have_four_digits_or_more() {
        for (days, expected) in [
            (0, "1970-01-01"),
            (-1, "1969-12-31"),
            (19_782, "2024-02-29"),
            (-719_162, "0001-01-01"),
            (-719_163, "0001-12-31 BC"),
            (2_932_897, "10000-01-01"),
            (2_145_042_905, "5874897-12-31"),
        ] {
            assert_eq!(text(|out| date(days, out)), expected);
        }
    }

    #[test]
    fn times_have_the_offset_of_their_zone_and_moment() {
        let noon = 1_719_835_200 * MICROS_PER_SECOND;
        let shown = |micros, zone: &str| text(|out| instant(micros, &zone.parse().unwrap(), ' ', out));
        assert_eq!(text(|out| timestamp(-1, ' ', out)), "1969-12-31 23:59:59.999999");
        assert_eq!(text(|out| timestamp(noon + 789_000, ' ', out)), "2024-07-01 12:00:00.789");
        assert_eq!(shown(noon, "UTC"), "2024-07-01 12:00:00+00");
        assert_eq!(shown(noon, "Europe/Vienna"), "2024-07-01 14:00:00+02");
        assert_eq!(shown(noon, "Asia/Kolkata"), "2024-07-01 17:30:00+05:30");
        assert_eq!(shown(noon, "America/St_Johns"), "2024-07-01 09:30:00-02:30");
        assert_eq!(shown(-5_364_662_400 * MICROS_PER_SECOND, "Europe/Vienna"), "1800-01-01 01:05:21+01:05:21");
        assert_eq!(text(|out| instant(noon, &"UTC".parse().unwrap(), 'T', out)), "2024-07-01T12:00:00+00:00");
    }

    #[test]
    fn a_part_of_an_interval_after_a_negative_one_has_its_sign() {
        let second = MICROS_PER_SECOND;
        for (months, days, micros, expected) in [
            (0, 1, 0, "1 day"),
            (14, 3, 14_706 * second + 500_000, "1 year 2 mons 3 days 04:05:06.5"),
            (0, -1, 7_380 * second, "-1 days +02:03:00"),
            (0, 0, 0, "00:00:00"),
            (0, 0, -500_000, "-00:00:00.5"),
            (1, -1, 0, "1 mon -1 days"),
            (-13, 5, -3_600 * second, "-1 years -1 mons +5 days -01:00:00"),
            (0, 0, 90_000 * second, "25:00:00"),
        ] {
            assert_eq!(text(|out| interval(months, days, micros, out)), expected);
        }
    }
}

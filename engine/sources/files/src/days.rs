//! Days as spreadsheets count them: what a date becomes when its cell is shown, or saved, as a number. Pure.

use super::kind::Kind;
use super::values;

/// 1954-10-03 to 2119-01-10 as days since 1899-12-30.
const SERIAL_DAYS: std::ops::RangeInclusive<i64> = 20_000..=80_000;

/// The day that a spreadsheet could mean by a number, whose fraction is the time.
pub(super) fn serial(text: &str) -> Option<i64> {
    text.split('.').next().and_then(values::integer).filter(|day| SERIAL_DAYS.contains(day))
}

/// Whether a number may be a date without signs, such as 20260115.
pub(super) fn is_compact(text: &str) -> bool {
    let part = |digits: std::ops::Range<usize>| text.get(digits).and_then(|digits| digits.parse::<u32>().ok());
    let (Some(year), Some(month), Some(day)) = (part(0..4), part(4..6), part(6..8)) else { return false };
    let exists = |year| chrono::NaiveDate::from_ymd_opt(year, month, day).is_some();
    text.len() == 8 && (1900..2100).contains(&year) && i32::try_from(year).is_ok_and(exists)
}

/// The date of a day that a spreadsheet counts.
pub(super) fn date(serial: i64) -> Option<String> {
    let first = chrono::NaiveDate::from_ymd_opt(1899, 12, 30)?;
    first.checked_add_signed(chrono::TimeDelta::try_days(serial)?).map(|day| day.to_string())
}

/// Whether a column is named like one of dates.
pub(super) fn are_in(column: &str) -> bool {
    let name = column.to_lowercase();
    ["date", "datum", "fecha", "data", "day"].iter().any(|word| name.contains(word))
        || ["_at", " at", "_on", " on"].iter().any(|end| name.ends_with(end))
}

/// What the author should know of a column of such numbers.
pub(super) fn note(column: &str, serial: i64, kind: Kind) -> Option<String> {
    let remedy = if kind == Kind::Integer {
        format!("date '1899-12-30' + {column} gives the date")
    } else {
        format!("timestamp_seconds(round(({column} - 25569) * 86400)) gives the time")
    };
    let day = date(serial)?;
    Some(format!(
        "column '{column}' has numbers such as {serial}: as a spreadsheet counts days that is {day}; {remedy}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_days_only_where_they_can_be() {
        assert_eq!(
            ["46037", "46037.35", "5", "x", "20260115"].map(serial),
            [Some(46037), Some(46037), None, None, None]
        );
        assert!(
            is_compact("20260115") && !["20261315", "20260230", "10260115", "202601151"].into_iter().any(is_compact)
        );
        assert_eq!(date(46037).as_deref(), Some("2026-01-15"));
        assert!(["Ordered On", "updated_at", "Datum"].into_iter().all(are_in) && !are_in("amount"));
        assert!(note("paid_at", 46037, Kind::Double).unwrap().contains("timestamp_seconds"));
    }
}

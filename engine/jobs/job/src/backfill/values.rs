//! The values of a backfill. Pure.

use chrono::{Days, NaiveDate};

/// Each is a run.
const MAX_VALUES: usize = 10_000;
const EXPECTED: &str = "expected a range of days or whole numbers such as 2026-01-01..2026-01-31, or values with commas \
                        between them";

/// The values of `2026-01-01..yesterday`, `1..9` or `de,fr`, in order.
///
/// # Errors
/// What was expected, when it is none of these.
pub fn parse_values(text: &str, today: NaiveDate) -> Result<Vec<String>, String> {
    let Some((first, last)) = text.split_once("..") else { return listed(text) };
    let (first, last) = (first.trim(), last.trim());
    let values: Vec<String> = if let (Some(first), Some(last)) = (day(first, today), day(last, today)) {
        first.iter_days().take_while(|day| *day <= last).take(MAX_VALUES + 1).map(|day| day.to_string()).collect()
    } else if let (Ok(first), Ok(last)) = (first.parse::<i64>(), last.parse::<i64>()) {
        (first..=last).take(MAX_VALUES + 1).map(|number| number.to_string()).collect()
    } else {
        return Err(format!("{EXPECTED}; found '{text}'"));
    };
    match values.len() {
        0 => Err(format!("'{text}' ends before it begins")),
        count if count > MAX_VALUES => Err(format!("'{text}' has more than {MAX_VALUES} values")),
        _ => Ok(values),
    }
}

fn listed(text: &str) -> Result<Vec<String>, String> {
    let values: Vec<String> = text.split(',').map(|value| value.trim().to_owned()).collect();
    if values.iter().any(String::is_empty) {
        return Err(format!("{EXPECTED}; found '{text}'"));
    }
    match values.iter().enumerate().find(|(at, value)| values.iter().take(*at).any(|other| other == *value)) {
        Some((_, twice)) => Err(format!("'{twice}' is there twice")),
        None => Ok(values),
    }
}

fn day(text: &str, today: NaiveDate) -> Option<NaiveDate> {
    match text {
        "today" => Some(today),
        "yesterday" => today.checked_sub_days(Days::new(1)),
        text => NaiveDate::parse_from_str(text, "%Y-%m-%d").ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_have_both_ends_and_lists_their_order() {
        let today = NaiveDate::from_ymd_opt(2026, 3, 2).unwrap();
        let of = |text: &str| parse_values(text, today);
        assert_eq!(of("2024-02-28..2024-03-01").unwrap(), ["2024-02-28", "2024-02-29", "2024-03-01"]);
        assert_eq!(of("2026-02-28 .. yesterday").unwrap(), ["2026-02-28", "2026-03-01"]);
        assert_eq!(of("-1..1").unwrap(), ["-1", "0", "1"]);
        assert_eq!(of("fr, de").unwrap(), ["fr", "de"]);
        assert_eq!(of("7").unwrap(), ["7"]);
        for (text, words) in [
            ("", "expected a range"),
            ("a..b", "found 'a..b'"),
            ("2026-01-01..5", "expected a range"),
            ("2026-01-02..2026-01-01", "ends before it begins"),
            ("1..9999999999", "more than 10000 values"),
            ("de,,fr", "expected a range"),
            ("de,fr,de", "'de' is there twice"),
        ] {
            let error = of(text).unwrap_err();
            assert!(error.contains(words), "{text}: {error}");
        }
    }
}

//! What `SET TIME ZONE` takes. Pure.

use lake_pg_values::{Interval, Settings, Type, Value, zone_name};

const MINUTES_PER_DAY: i32 = 24 * 60;
const MICROS_PER_MINUTE: i64 = 60_000_000;
/// The names of UTC, also behind `Etc/`.
const UTC: [&str; 9] = ["UTC", "UCT", "GMT", "GMT0", "GMT+0", "GMT-0", "Greenwich", "Universal", "Zulu"];

/// A time zone of a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TimeZone {
    /// As SHOW has it.
    pub(super) shown: String,
    /// As the engine knows it.
    pub(super) name: String,
}

/// Reads a name of the IANA database, hours or an interval east of Greenwich, or an offset of POSIX, which counts to the west.
pub(super) fn parse(text: &str) -> Option<TimeZone> {
    let upper = text.to_ascii_uppercase();
    if let Some(shown) = zone_name(if upper == "Z" { "UTC" } else { text }) {
        let name = if UTC.contains(&shown.trim_start_matches("Etc/")) { "UTC" } else { shown };
        return Some(TimeZone { shown: shown.to_owned(), name: name.to_owned() });
    }
    if let Some(interval) = upper.strip_prefix("INTERVAL") {
        return from_interval(interval.trim().trim_matches('\''));
    }
    if text.parse::<f64>().is_ok() {
        return from_interval(&format!("{text} hours"));
    }
    let offset = match upper.strip_prefix('<') {
        Some(rest) => rest.split_once('>')?.1,
        None => upper.trim_start_matches(|letter: char| letter.is_ascii_alphabetic()),
    };
    Some(TimeZone { name: engine_name(-minutes(offset)?)?, shown: upper })
}

fn from_interval(text: &str) -> Option<TimeZone> {
    let Ok(Value::Interval(Interval { months: 0, days: 0, micros })) =
        Value::parse(text, &Type::Interval, &Settings::default())
    else {
        return None;
    };
    let name =
        engine_name(i32::try_from(micros / MICROS_PER_MINUTE).ok().filter(|_| micros % MICROS_PER_MINUTE == 0)?)?;
    let east = name.strip_suffix(":00").unwrap_or(&name);
    let west = if micros < 0 { east.replace('-', "+") } else { east.replace('+', "-") };
    Some(TimeZone { shown: format!("<{east}>{west}"), name })
}

/// Minutes in `+5` or `-05:30`.
fn minutes(offset: &str) -> Option<i32> {
    let (sign, digits) = offset.strip_prefix('-').map_or((1, offset), |rest| (-1, rest));
    let (hours, minutes) = digits.split_once(':').unwrap_or((digits, "0"));
    let minutes = minutes.parse::<u8>().ok().filter(|minutes| *minutes < 60)?;
    Some(sign * (i32::from(hours.parse::<u8>().ok()?) * 60 + i32::from(minutes)))
}

/// `+05:30` for so many minutes east of Greenwich.
fn engine_name(minutes: i32) -> Option<String> {
    let all = minutes.checked_abs().filter(|all| *all < MINUTES_PER_DAY)?;
    Some(format!("{}{:02}:{:02}", if minutes < 0 { '-' } else { '+' }, all / 60, all % 60))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zones_are_shown_and_meant_as_in_postgresql() {
        for (text, shown, name) in [
            ("europe/vienna", "Europe/Vienna", "Europe/Vienna"),
            ("pst8pdt", "PST8PDT", "PST8PDT"),
            ("gmt", "GMT", "UTC"),
            ("-8", "<-08>+08", "-08:00"),
            ("5.75", "<+05:45>-05:45", "+05:45"),
            ("INTERVAL '-08:00'", "<-08>+08", "-08:00"),
            ("+02:00", "+02:00", "-02:00"),
            ("utc+3", "UTC+3", "-03:00"),
            ("GMT-05:30", "GMT-05:30", "+05:30"),
        ] {
            let zone = parse(text).unwrap();
            assert_eq!((zone.shown.as_str(), zone.name.as_str()), (shown, name));
            assert_eq!(parse(shown), Some(zone));
        }
        for wrong in ["", "Mars/X", "CEST", "25", "NaN", "INTERVAL '1 day'", "AAA3BBB"] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}

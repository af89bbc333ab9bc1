//! Which version of a Delta table is read, when it is not the newest. Pure.

use std::fmt;
use std::str::FromStr;

use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime};
use serde::{Deserialize, Serialize};

use crate::pin_name::PinName;

/// What the name of a pin follows behind the name of a table and an `@`.
const PIN: &str = "pin_";

/// How moments are written, besides a day alone.
const TIMES: [&str; 4] = ["%Y-%m-%d %H:%M", "%Y-%m-%d %H:%M:%S%.f", "%Y-%m-%dT%H:%M", "%Y-%m-%dT%H:%M:%S%.f"];

/// What messages say of a text that is no moment.
pub const TIME_RULE: &str = "a time such as '2026-12-01 08:00'";

/// The version of a table that is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AsOf {
    /// The one with this number.
    Version(i64),
    /// The newest one at this moment, in microseconds since 1970 in UTC.
    Instant(i64),
    /// The newest one when clocks in the job's time zone showed this, in microseconds since 1970.
    Time(i64),
    /// The one that is kept under this name.
    Pin(PinName),
}

impl AsOf {
    /// The version with the number in `text`.
    pub fn version(text: &str) -> Option<Self> {
        let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        text.parse().ok().filter(|_| is_number).map(Self::Version)
    }

    /// The version at a day or time, in the job's time zone unless it ends in `Z` or an offset.
    pub fn time(text: &str) -> Option<Self> {
        let text = text.trim();
        let local = |text: &str| TIMES.iter().find_map(|format| NaiveDateTime::parse_from_str(text, format).ok());
        let midnight = || NaiveDate::parse_from_str(text, "%Y-%m-%d").ok().map(|day| day.and_time(NaiveTime::MIN));
        if let Some(time) = local(text).or_else(midnight) {
            return Some(Self::Time(time.and_utc().timestamp_micros()));
        }
        if let Some(time) = text.strip_suffix(['Z', 'z']).and_then(|text| local(text.trim_end())) {
            return Some(Self::Instant(time.and_utc().timestamp_micros()));
        }
        let with_offset = |format: &&str| DateTime::parse_from_str(text, &format!("{format}%:z")).ok();
        TIMES.iter().find_map(with_offset).map(|time| Self::Instant(time.timestamp_micros()))
    }

    /// What stands behind a name and an `@`: `v12`, `pin_close`, or a time as `20261201080000000` or as [`Self::time`] has it.
    pub fn behind_name(text: &str) -> Option<Self> {
        if let Some(name) = text.to_ascii_lowercase().strip_prefix(PIN) {
            return name.parse().ok().map(Self::Pin);
        }
        if let Some(version) = text.strip_prefix(['v', 'V']) {
            return Self::version(version);
        }
        if text.len() == 17
            && text.bytes().all(|byte| byte.is_ascii_digit())
            && let Some((seconds, milliseconds)) = text.split_at_checked(14)
        {
            let time = NaiveDateTime::parse_from_str(seconds, "%Y%m%d%H%M%S").ok()?;
            let milliseconds: i64 = milliseconds.parse().ok()?;
            return Some(Self::Time(time.and_utc().timestamp_micros() + milliseconds * 1000));
        }
        Self::time(text)
    }
}

/// As it stands behind a name and an `@`.
impl fmt::Display for AsOf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (micros, zone) = match self {
            Self::Version(version) => return write!(f, "v{version}"),
            Self::Pin(name) => return write!(f, "{PIN}{name}"),
            Self::Instant(micros) => (*micros, "Z"),
            Self::Time(micros) => (*micros, ""),
        };
        let time = DateTime::from_timestamp_micros(micros).unwrap_or_default().naive_utc();
        write!(f, "{}{zone}", time.format("%Y-%m-%dT%H:%M:%S%.f"))
    }
}

/// As people give it: `12`, `v12`, or a time.
impl FromStr for AsOf {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::version(text).or_else(|| Self::behind_name(text));
        found.ok_or_else(|| format!("expected the number of a version, or {TIME_RULE}, found '{text}'"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_and_times_are_read_in_each_spelling_and_written_in_one() {
        for (text, shown) in [
            ("v12", "v12"),
            ("V0", "v0"),
            ("PIN_CLOSE_2026", "pin_close_2026"),
            ("2026-12-01", "2026-12-01T00:00:00"),
            ("2026-12-01 08:00", "2026-12-01T08:00:00"),
            ("2026-12-01T08:00:01.250", "2026-12-01T08:00:01.250"),
            ("20261201080001250", "2026-12-01T08:00:01.250"),
            ("2026-12-01 08:00:00Z", "2026-12-01T08:00:00Z"),
            ("2026-12-01T08:00:00+02:00", "2026-12-01T06:00:00Z"),
        ] {
            let found = AsOf::behind_name(text).unwrap_or_else(|| panic!("{text}"));
            assert_eq!(found.to_string(), shown, "{text}");
            assert_eq!(AsOf::behind_name(shown), Some(found), "{text}");
        }
        assert_eq!("12".parse(), Ok(AsOf::Version(12)));
        assert_eq!("2026-12-01".parse::<AsOf>(), AsOf::time("2026-12-01").ok_or_else(String::new));
        assert!("last".parse::<AsOf>().unwrap_err().contains("found 'last'"));
        for text in
            ["", "v", "v-1", "v+1", "12", "v99999999999999999999", "2026-13-01", "yesterday", "2026-12-01 25:00"]
        {
            assert_eq!(AsOf::behind_name(text), None, "{text}");
        }
    }
}

//! Time zones as Spark has them: moments, what clocks show, and the way between them. Pure.

use std::fmt::{self, Display, Formatter};

use arrow::array::timezone::Tz;
use arrow::compute::kernels::cast_utils::string_to_datetime;
use chrono::{DateTime, Datelike, FixedOffset, NaiveDateTime, Offset, TimeDelta, TimeZone, Utc};
use datafusion::common::config::ConfigOptions;
use datafusion::common::exec_datafusion_err;
use datafusion::error::Result;

pub const MICROS_PER_SECOND: i64 = 1_000_000;
pub const MICROS_PER_DAY: i64 = 86_400 * MICROS_PER_SECOND;

/// The last year for which `chrono-tz` has changes of clocks.
const LAST_LISTED_YEAR: i32 = 2099;
/// So many years in a row have each day of the year on each day of the week.
const WEEKDAY_CYCLE_YEARS: i32 = 12;

/// Short names that Java knows and the database of time zones does not, or knows as something else.
const SHORT_NAMES: [(&str, &str); 29] = [
    ("ACT", "Australia/Darwin"),
    ("AET", "Australia/Sydney"),
    ("AGT", "America/Argentina/Buenos_Aires"),
    ("ART", "Africa/Cairo"),
    ("AST", "America/Anchorage"),
    ("BET", "America/Sao_Paulo"),
    ("BST", "Asia/Dhaka"),
    ("CAT", "Africa/Harare"),
    ("CNT", "America/St_Johns"),
    ("CST", "America/Chicago"),
    ("CTT", "Asia/Shanghai"),
    ("EAT", "Africa/Addis_Ababa"),
    ("ECT", "Europe/Paris"),
    ("EST", "-05:00"),
    ("HST", "-10:00"),
    ("IET", "America/Indiana/Indianapolis"),
    ("IST", "Asia/Kolkata"),
    ("JST", "Asia/Tokyo"),
    ("MIT", "Pacific/Apia"),
    ("MST", "-07:00"),
    ("NET", "Asia/Yerevan"),
    ("NST", "Pacific/Auckland"),
    ("PLT", "Asia/Karachi"),
    ("PNT", "America/Phoenix"),
    ("PRT", "America/Puerto_Rico"),
    ("PST", "America/Los_Angeles"),
    ("SST", "Pacific/Guadalcanal"),
    ("VST", "Asia/Ho_Chi_Minh"),
    ("Z", "UTC"),
];

/// A time zone; `None` is UTC, which costs nothing.
#[derive(Debug, Clone, Copy)]
pub struct Zone(Option<Tz>);

impl Zone {
    pub const UTC: Self = Self(None);

    /// That of the session.
    ///
    /// # Errors
    /// When there is no such zone.
    pub fn of(options: &ConfigOptions) -> Result<Self> {
        options.execution.time_zone.as_deref().map_or(Ok(Self::UTC), Self::named)
    }

    /// `Europe/Berlin`, `+01:00`, `GMT+1` or a short name such as `PST`.
    ///
    /// # Errors
    /// When there is no such zone.
    pub fn named(name: &str) -> Result<Self> {
        Self::find(name)
            .ok_or_else(|| exec_datafusion_err!("there is no time zone '{name}'; write one as Europe/Berlin"))
    }

    pub fn find(name: &str) -> Option<Self> {
        let name = SHORT_NAMES.iter().find(|(short, _)| *short == name).map_or(name, |(_, full)| *full);
        let after_utc = ["UTC", "GMT", "UT"].iter().find_map(|utc| name.strip_prefix(*utc));
        match after_utc {
            Some("") => Some(Self::UTC),
            Some(offset) if offset.starts_with(['+', '-']) => Self::at_offset(offset),
            _ if name.starts_with(['+', '-']) => Self::at_offset(name),
            _ => name.parse().ok().map(|zone| Self(Some(zone))),
        }
    }

    /// `+1`, `+01`, `+0130`, `+1:30` or `+01:30`, also with `00` seconds.
    fn at_offset(text: &str) -> Option<Self> {
        let sign = text.get(..1)?;
        let digits = match text.get(1..)? {
            digits if digits.len() == 8 => digits.strip_suffix(":00")?,
            digits if digits.len() == 6 => digits.strip_suffix("00")?,
            digits => digits,
        };
        let (hours, minutes) = match digits.split_once(':') {
            Some(parts) => parts,
            None if digits.len() == 4 => digits.split_at_checked(2)?,
            None => (digits, "0"),
        };
        let (hours, minutes): (u8, u8) = (hours.parse().ok()?, minutes.parse().ok()?);
        if hours > 18 || minutes > 59 {
            return None;
        }
        format!("{sign}{hours:02}:{minutes:02}").parse().ok().map(|zone| Self(Some(zone)))
    }

    pub fn is_utc(&self) -> bool {
        self.0.is_none()
    }

    /// Seconds that clocks are ahead of UTC at a moment.
    pub fn offset(&self, instant: i64) -> i32 {
        match (self.0, DateTime::from_timestamp_micros(instant)) {
            (Some(zone), Some(time)) => {
                zone.offset_from_utc_datetime(&in_listed_year(time.naive_utc())).fix().local_minus_utc()
            }
            _ => 0,
        }
    }

    /// What clocks show at a moment.
    pub fn local(&self, instant: i64) -> i64 {
        instant.saturating_add(i64::from(self.offset(instant)) * MICROS_PER_SECOND)
    }

    /// The moment at which clocks show this; the first one where they do it twice.
    pub fn instant(&self, local: i64) -> i64 {
        let Some(zone) = self.0 else { return local };
        let Some(time) = DateTime::from_timestamp_micros(local) else { return local };
        let offset = |time: &NaiveDateTime| {
            zone.offset_from_local_datetime(time).earliest().map(|offset| offset.fix().local_minus_utc())
        };
        let time = in_listed_year(time.naive_utc());
        // What clocks skip is read as before the gap, and so is later by its length.
        let before = || time.checked_sub_signed(TimeDelta::hours(3)).and_then(|earlier| offset(&earlier));
        let seconds = offset(&time).or_else(before).unwrap_or(0);
        local.saturating_sub(i64::from(seconds) * MICROS_PER_SECOND)
    }

    /// The moment that a text says in one of Arrow's spellings, in this zone where it names none.
    pub fn read(&self, text: &str) -> Option<i64> {
        let in_utc = string_to_datetime(&Utc, text).ok()?.timestamp_micros();
        if self.is_utc() {
            return Some(in_utc);
        }
        // A text that names its zone means the same in any other.
        let has_zone = string_to_datetime(&FixedOffset::east_opt(1)?, text).ok()?.timestamp_micros() == in_utc;
        Some(if has_zone { in_utc } else { self.instant(in_utc) })
    }
}

impl From<Tz> for Zone {
    fn from(zone: Tz) -> Self {
        Self(Some(zone))
    }
}

/// As it is named, which is how it can be read.
impl Display for Zone {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(zone) => Display::fmt(&zone, formatter),
            None => formatter.write_str("UTC"),
        }
    }
}

/// The day on which a clock shows this, since 1970 began.
pub fn day_of(local: i64) -> i32 {
    i32::try_from(local.div_euclid(MICROS_PER_DAY)).unwrap_or(i32::MAX)
}

/// Microseconds since midnight.
pub fn time_of(local: i64) -> i64 {
    local.rem_euclid(MICROS_PER_DAY)
}

/// A time at which the last rules of any zone give the same offset: the same day of the year and of the week.
fn in_listed_year(time: NaiveDateTime) -> NaiveDateTime {
    if time.year() <= LAST_LISTED_YEAR {
        return time;
    }
    // No rule changes clocks on a leap day.
    let time = if (time.month(), time.day()) == (2, 29) { time - TimeDelta::days(1) } else { time };
    let mut candidates = (0..WEEKDAY_CYCLE_YEARS).filter_map(|back| time.with_year(LAST_LISTED_YEAR - back));
    candidates.find(|candidate| candidate.weekday() == time.weekday()).unwrap_or(time)
}

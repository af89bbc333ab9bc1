//! What clients and masters both read of a schedule: its cron line, and the marks in a job that stand for the day of a
//! run. Pure.
//!
//! Never here: calendars, time zones, when the next tick is.

use std::str::FromStr;

use crate::v1::ScheduleStatus;

/// Stands for the day of the run in a job that was registered.
pub const TODAY: &str = "${today}";
/// Stands for the day before it.
pub const YESTERDAY: &str = "${yesterday}";

/// The job of a run on this day, both as `YYYY-MM-DD`.
pub fn on_day(job: &str, today: &str, yesterday: &str) -> String {
    job.replace(TODAY, today).replace(YESTERDAY, yesterday)
}

/// The cron line of a time of day such as `07:00`.
///
/// # Errors
/// What was expected.
pub fn daily(time: &str) -> Result<String, String> {
    let is_pair = |digits: &str| digits.len() == 2 && digits.bytes().all(|digit| digit.is_ascii_digit());
    let numbers = time.split_once(':').filter(|(hour, minute)| is_pair(hour) && is_pair(minute));
    let numbers = numbers.and_then(|(hour, minute)| Some((hour.parse::<u8>().ok()?, minute.parse::<u8>().ok()?)));
    match numbers {
        Some((hour, minute)) if hour < 24 && minute < 60 => Ok(format!("{minute} {hour} * * *")),
        _ => Err(format!("expected a time of day such as 07:00, found '{time}'")),
    }
}

/// When a schedule runs its job, in words; `None` for a cron line.
pub fn in_words(schedule: &ScheduleStatus) -> Option<String> {
    match (schedule.fresh_by.as_str(), schedule.changed.as_slice()) {
        _ if !schedule.cron.is_empty() => None,
        ("", []) => Some(format!("after {}", schedule.after.join(", "))),
        ("", tables) => Some(format!("when {} changes", tables.join(" or "))),
        (time, _) => Some(format!("to be fresh by {time}")),
    }
}

const SHORTHANDS: [(&str, &str); 7] = [
    ("@hourly", "0 * * * *"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@weekly", "0 0 * * 0"),
    ("@monthly", "0 0 1 * *"),
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
];
const MINUTE: Field = Field { name: "a minute", least: 0, most: 59, words: &[] };
const HOUR: Field = Field { name: "an hour", least: 0, most: 23, words: &[] };
const DAY: Field = Field { name: "a day of the month", least: 1, most: 31, words: &[] };
const MONTH: Field = Field {
    name: "a month",
    least: 1,
    most: 12,
    words: &["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"],
};
/// Sunday is 0 and 7.
const WEEKDAY: Field =
    Field { name: "a day of the week", least: 0, most: 7, words: &["sun", "mon", "tue", "wed", "thu", "fri", "sat"] };
/// In leap years.
const DAYS_OF_MONTHS: [u32; 12] = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

/// A line `minute hour day month weekday`, each field as a set of bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cron {
    minutes: u64,
    hours: u64,
    days: u64,
    months: u64,
    weekdays: u64,
    /// Both kinds of days are restricted. Then one of them is enough, as in cron.
    takes_either_day: bool,
}

impl FromStr for Cron {
    type Err = String;

    /// Reads a line, or a word such as `@daily`. The error says what was expected.
    fn from_str(written: &str) -> Result<Self, String> {
        let written = written.trim();
        let line = SHORTHANDS.iter().find(|(word, _)| *word == written).map_or(written, |(_, line)| *line);
        let fields: Vec<&str> = line.split_whitespace().collect();
        let [minute, hour, day, month, weekday] = fields.as_slice() else {
            return Err(format!(
                "expected minute, hour, day, month and weekday, such as '0 5 * * *', found '{written}'"
            ));
        };
        let weekdays = WEEKDAY.bits(weekday)?;
        let cron = Self {
            minutes: MINUTE.bits(minute)?,
            hours: HOUR.bits(hour)?,
            days: DAY.bits(day)?,
            months: MONTH.bits(month)?,
            weekdays: weekdays | (weekdays >> 7),
            takes_either_day: !day.starts_with('*') && !weekday.starts_with('*'),
        };
        let has_day =
            |(month, length): (u32, u32)| has(cron.months, month) && (1..=length).any(|day| has(cron.days, day));
        if !cron.takes_either_day && !(1..).zip(DAYS_OF_MONTHS).any(has_day) {
            return Err(format!("no month of '{written}' has such a day, so the job would never run"));
        }
        Ok(cron)
    }
}

impl Cron {
    /// Whether it has ticks on this day. Months and days count from 1, weekdays from Sunday, which is 0.
    pub fn has_day(&self, month: u32, day: u32, weekday: u32) -> bool {
        let (is_day, is_weekday) = (has(self.days, day), has(self.weekdays, weekday));
        let fits = if self.takes_either_day { is_day || is_weekday } else { is_day && is_weekday };
        fits && has(self.months, month)
    }

    /// Whether it has ticks in every hour of such a day.
    pub const fn has_every_hour(&self) -> bool {
        self.hours == (1 << 24) - 1
    }

    /// Hour and minute of each tick of such a day, in order.
    pub fn times(&self) -> Vec<(u32, u32)> {
        let mut times = Vec::new();
        for hour in (0..24).filter(|hour| has(self.hours, *hour)) {
            times.extend((0..60).filter(|minute| has(self.minutes, *minute)).map(|minute| (hour, minute)));
        }
        times
    }
}

struct Field {
    name: &'static str,
    least: u32,
    most: u32,
    /// Names of the values, from the least on.
    words: &'static [&'static str],
}

impl Field {
    /// The values of a field, such as `*`, `5`, `1-5`, `*/15` and `mon,wed`.
    fn bits(&self, written: &str) -> Result<u64, String> {
        let mut bits = 0_u64;
        for part in written.split(',') {
            let values = self.values(part).ok_or_else(|| {
                let Self { name, least, most, .. } = self;
                format!("'{part}' is not {name}: expected {least} to {most}, a range such as 1-5, or steps such as */2")
            })?;
            bits = values.fold(bits, |bits, value| bits | (1_u64 << value));
        }
        Ok(bits)
    }

    fn values(&self, part: &str) -> Option<impl Iterator<Item = u32> + use<>> {
        let (range, step) = match part.split_once('/') {
            Some((range, step)) => (range, Some(step.parse::<usize>().ok().filter(|step| *step > 0)?)),
            None => (part, None),
        };
        let (first, last) = match range.split_once('-') {
            None if range == "*" => (self.least, self.most),
            Some((first, last)) => (self.value(first)?, self.value(last)?),
            // `5/15` goes on from 5.
            None => (self.value(range)?, if step.is_some() { self.most } else { self.value(range)? }),
        };
        // In `sat-sun` Sunday is the end of the week.
        let last = if self.most == WEEKDAY.most && first > 0 && last == 0 { self.most } else { last };
        (first <= last).then(|| (first..=last).step_by(step.unwrap_or(1)))
    }

    fn value(&self, word: &str) -> Option<u32> {
        let place = self.words.iter().position(|name| name.eq_ignore_ascii_case(word));
        let value = match place {
            Some(place) => u32::try_from(place).ok()? + self.least,
            None => word.parse().ok()?,
        };
        (self.least..=self.most).contains(&value).then_some(value)
    }
}

/// Whether the value, which is below 64, is in the set.
const fn has(bits: u64, value: u32) -> bool {
    (bits >> value) & 1 == 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn times(line: &str) -> Vec<(u32, u32)> {
        line.parse::<Cron>().unwrap().times()
    }

    #[test]
    fn a_line_has_the_times_that_cron_gives_it() {
        assert_eq!(times("0 5 * * *"), [(5, 0)]);
        assert_eq!(times("*/20 8-9 * * *"), [(8, 0), (8, 20), (8, 40), (9, 0), (9, 20), (9, 40)]);
        assert_eq!(times("5/30,59 0 * * *"), [(0, 5), (0, 35), (0, 59)]);
        assert_eq!((times("@hourly").len(), times("* * * * *").len()), (24, 1_440));
        for (line, expected) in [("*/5 * * * *", true), ("0 0-23 * * *", true), ("0 */2 * * *", false)] {
            assert_eq!(line.parse::<Cron>().unwrap().has_every_hour(), expected, "{line}");
        }
    }

    #[test]
    fn days_of_month_and_week_are_both_needed_unless_both_are_restricted() {
        // The 13th was a Friday in March 2026, and a Wednesday in May.
        for (line, friday, wednesday, other_friday) in [
            ("0 0 13 * *", true, true, false),
            ("0 0 * * fri", true, false, true),
            ("0 0 13 * 5", true, true, true),
            ("0 0 */12 * FRI", true, false, false),
            ("0 0 13 may *", false, true, false),
        ] {
            let cron: Cron = line.parse().unwrap();
            let found = (cron.has_day(3, 13, 5), cron.has_day(5, 13, 3), cron.has_day(3, 20, 5));
            assert_eq!(found, (friday, wednesday, other_friday), "{line}");
        }
        for sunday in ["0 0 * * 0", "0 0 * * 7", "0 0 * * sun", "0 0 * * 6-7", "0 0 * * sat-sun"] {
            assert!(sunday.parse::<Cron>().unwrap().has_day(3, 1, 0), "{sunday}");
        }
    }

    #[test]
    fn a_line_that_is_none_or_never_comes_is_refused_with_what_is_wrong() {
        for (line, words) in [
            ("", "such as '0 5 * * *'"),
            ("0 5 * *", "found '0 5 * *'"),
            ("0 0 5 * * *", "expected minute, hour"),
            ("60 5 * * *", "'60' is not a minute: expected 0 to 59"),
            ("0 24 * * *", "'24' is not an hour"),
            ("0 5 0 * *", "a day of the month: expected 1 to 31"),
            ("0 5 * foo *", "'foo' is not a month"),
            ("0 5 * * 8", "'8' is not a day of the week"),
            ("*/0 5 * * *", "'*/0'"),
            ("0 5-3 * * *", "'5-3'"),
            ("0 5-0 * * *", "'5-0'"),
            ("0 5, * * *", "'' is not an hour"),
            ("0 5 30 2 *", "would never run"),
            ("0 5 31 4,6 *", "would never run"),
            ("@reboot", "found '@reboot'"),
        ] {
            let message = line.parse::<Cron>().unwrap_err();
            assert!(message.contains(words), "{line}: {message}");
        }
        assert!("0 5 29 2 *".parse::<Cron>().is_ok() && "0 5 30 2 mon".parse::<Cron>().is_ok());
    }

    #[test]
    fn a_time_of_day_is_a_line() {
        assert_eq!(
            (daily("07:00").unwrap(), daily("23:59").unwrap()),
            ("0 7 * * *".to_owned(), "59 23 * * *".to_owned())
        );
        for wrong in ["7", "7:00", "24:00", "07:60", "07:00:00", "+7:00", ""] {
            assert!(daily(wrong).unwrap_err().contains("such as 07:00"), "{wrong}");
        }
    }

    #[test]
    fn the_marks_of_a_job_become_the_days_of_its_run() {
        let job = format!("ds = '{TODAY}', before = '{YESTERDAY}'");
        assert_eq!(on_day(&job, "2026-03-01", "2026-02-28"), "ds = '2026-03-01', before = '2026-02-28'");
    }
}

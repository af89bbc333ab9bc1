//! The values of the options of a source or sink. Pure. Which names are taken is for the caller to check.

use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::str::FromStr;
use std::sync::LazyLock;
use std::time::Duration;

use lake_engine_base::{EngineError, Result};
use lake_engine_files::spark::Options as ReaderOptions;
use lake_engine_functions::length_of_time;

/// Values by their names, in any case of letters. They are read as those of files are, but may hold secrets.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Options(ReaderOptions);

/// A hash with a key of this process: values may be passwords, and `sameSemantics` tells readers apart by this text.
impl fmt::Debug for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);
        write!(f, "Options({:x})", KEY.hash_one(format!("{:?}", self.0)))
    }
}

impl Options {
    /// Options as a program has written them.
    pub fn new<'a>(options: impl IntoIterator<Item = (&'a String, &'a String)>) -> Self {
        let mut values = ReaderOptions::default();
        options.into_iter().for_each(|(name, value)| values.set(name, value));
        Self(values)
    }

    /// The value of one.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name)
    }

    /// # Errors
    /// `invalid-job` (code `stream-option`) for another value than true or false.
    pub fn flag(&self, name: &str, default: bool) -> Result<bool> {
        self.0.flag(name, default).map_err(|_| self.invalid_value(name, "true or false"))
    }

    /// # Errors
    /// `invalid-job` (code `stream-option`) for what is no positive number.
    pub fn positive<T: FromStr + PartialOrd + Default>(&self, name: &str) -> Result<Option<T>> {
        let parse = |value: &str| value.trim().parse().ok().filter(|number| *number > T::default());
        self.get(name)
            .map(|value| parse(value).ok_or_else(|| self.invalid_value(name, "a positive number")))
            .transpose()
    }

    /// A size such as `10m` or `1gb`, in bytes.
    pub(crate) fn size(&self, name: &str) -> Result<Option<u64>> {
        let units = [("", 0), ("k", 10), ("m", 20), ("g", 30), ("t", 40)].map(|(unit, bits)| (unit, 1_u64 << bits));
        let parse = |value: &str| scaled(value.to_lowercase().trim_end_matches('b'), &units);
        self.get(name)
            .map(|value| parse(value).ok_or_else(|| self.invalid_value(name, "a size such as 10m")))
            .transpose()
    }

    /// A time such as `7d` or `15m`, in milliseconds.
    pub(crate) fn time_ms(&self, name: &str) -> Result<Option<u64>> {
        let (minute, hour, day) = (60_000, 3_600_000, 86_400_000);
        let units = [("", 1), ("ms", 1), ("s", 1_000), ("m", minute), ("min", minute), ("h", hour), ("d", day)];
        let parse = |value: &str| scaled(&value.to_lowercase(), &units);
        self.get(name)
            .map(|value| parse(value).ok_or_else(|| self.invalid_value(name, "a time such as 7d")))
            .transpose()
    }

    /// The error for the value of an option.
    pub fn invalid_value(&self, name: &str, expected: &str) -> EngineError {
        invalid(format!("the option {name} is '{}': write {expected}", self.get(name).unwrap_or_default()))
    }
}

/// The length of `10 seconds` or `1 hour 30 minutes`. `what` names its place in messages.
///
/// # Errors
/// `invalid-job` (code `stream-option`) for what is no length, or a negative one.
pub fn parse_interval(text: &str, what: &str) -> Result<Duration> {
    let of_fraction = || {
        let (number, unit) = text.trim().split_once(' ')?;
        let seconds = Duration::try_from_secs_f64(number.parse().ok()?).ok();
        seconds.filter(|_| unit.trim().to_lowercase().trim_end_matches('s') == "second")
    };
    let length = length_of_time(text).and_then(|micros| u64::try_from(micros).ok()).map(Duration::from_micros);
    length
        .or_else(of_fraction)
        .ok_or_else(|| invalid(format!("{what} is '{text}': write a time up to weeks, such as '10 seconds'")))
}

pub(crate) fn invalid(message: String) -> EngineError {
    EngineError::invalid("stream-option", message)
}

fn scaled(text: &str, units: &[(&str, u64)]) -> Option<u64> {
    let (number, unit) = text.trim().split_at(text.trim().bytes().take_while(u8::is_ascii_digit).count());
    let (_, factor) = units.iter().find(|(name, _)| *name == unit.trim())?;
    number.parse::<u64>().ok()?.checked_mul(*factor).filter(|value| *value > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn option(value: &str) -> Options {
        Options::new([(&"Limit".to_owned(), &value.to_owned())])
    }

    #[test]
    fn printed_options_differ_by_their_values_and_show_none() {
        let [one, same, other] = ["secret", "secret", "other"].map(|value| format!("{:?}", option(value)));
        assert!(one == same && one != other && !one.contains("secret"));
    }

    #[test]
    fn sizes_and_times_have_sparks_units() {
        for (text, bytes) in [("7", 7), ("7b", 7), ("2K", 2_048), ("1gb", 1 << 30)] {
            assert_eq!(option(text).size("limit").unwrap(), Some(bytes));
        }
        assert_eq!(option("2m").time_ms("LIMIT").unwrap(), Some(120_000));
        for text in ["", "0", "-1", "1.5g", "m", "99999999999999t"] {
            assert_eq!(option(text).size("limit").unwrap_err().code(), "stream-option", "{text}");
        }
        assert_eq!(parse_interval("0.5 seconds", "it").unwrap(), Duration::from_millis(500));
        assert!(parse_interval("-1 second", "it").is_err() && parse_interval("1 month", "it").is_err());
    }
}

//! Figures as people read them in a terminal. Pure.

use chrono::{DateTime, SecondsFormat};

/// A moment in milliseconds since the epoch.
pub(super) fn time(ms: i64) -> String {
    let moment = DateTime::from_timestamp_millis(ms);
    moment.map_or_else(|| "-".to_owned(), |moment| moment.to_rfc3339_opts(SecondsFormat::Secs, true))
}

/// What is known, or a dash.
pub(super) fn known<T>(value: Option<T>, text: impl FnOnce(T) -> String) -> String {
    value.map_or_else(|| "-".to_owned(), text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_known_is_a_dash() {
        assert_eq!([known(Some(5_000), time), known(None, time)], ["1970-01-01T00:00:05Z", "-"]);
    }
}

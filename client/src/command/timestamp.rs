//! A time on the command line, in UTC unless it has an offset. Edge: reads the clock.

use chrono::{DateTime, NaiveDate, NaiveDateTime, Utc};

/// The history shows whole seconds, so that a time without a part of one means all of it, as far as it has passed.
pub(super) fn parse_timestamp_ms(text: &str) -> Result<i64, String> {
    let text = text.trim();
    let of_day = |text| Some(NaiveDate::parse_from_str(text, "%Y-%m-%d").ok()?.and_hms_opt(0, 0, 0)?.and_utc());
    let in_utc = |format: &str| Some(NaiveDateTime::parse_from_str(text, format).ok()?.and_utc());
    let moment = DateTime::parse_from_rfc3339(text).ok().map(|moment| moment.to_utc());
    let moment = moment
        .or_else(|| ["%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M:%S", "%Y-%m-%d %H:%M"].into_iter().find_map(in_utc))
        .or_else(|| of_day(text))
        .ok_or_else(|| format!("expected a time such as 2026-03-02T05:00:12Z or 2026-03-02 05:00, found '{text}'"))?;
    let (begin, now) = (moment.timestamp_millis(), Utc::now().timestamp_millis());
    let is_whole = !text.contains('.') && begin <= now;
    Ok(if is_whole { now.min(begin + 999) } else { begin })
}

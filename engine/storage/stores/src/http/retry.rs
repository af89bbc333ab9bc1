//! When a request is sent again. Pure.

use std::time::Duration;

use chrono::{DateTime, Utc};

/// Requests for one answer, in all.
const MOST_TRIES: u32 = 8;
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const LONGEST_PAUSE: Duration = Duration::from_secs(30);
/// A server that wants a longer pause is asked by the next run.
const LONGEST_ASKED: Duration = Duration::from_secs(15 * 60);

/// Whether a later request may get an answer where one got this status.
pub const fn is_passing(status: u16) -> bool {
    matches!(status, 408 | 425 | 429 | 500 | 502..=504 | 506..=599)
}

/// The pause after so many requests without an answer; `None` when there is to be no other one. `asked` is the pause that the
/// server wants.
pub fn pause(tries: u32, asked: Option<Duration>) -> Option<Duration> {
    if tries >= MOST_TRIES || asked.is_some_and(|asked| asked > LONGEST_ASKED) {
        return None;
    }
    let own = FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(tries.saturating_sub(1)));
    Some(asked.unwrap_or_else(|| own.min(LONGEST_PAUSE)))
}

/// The pause that a header `Retry-After` wants: seconds, or the moment when it is over. One that is over already says nothing:
/// the clocks differ, and all tries would be used up at once.
pub(crate) fn asked(header: &str, now: DateTime<Utc>) -> Option<Duration> {
    let header = header.trim();
    if let Ok(seconds) = header.parse() {
        return Some(Duration::from_secs(seconds));
    }
    let end = DateTime::parse_from_rfc2822(header).ok()?;
    end.to_utc().signed_duration_since(now).to_std().ok()
}

/// The pause until a rate limit begins anew. Servers name seconds from now, or seconds or milliseconds since 1970.
pub(crate) fn until_reset(header: &str, now: DateTime<Utc>) -> Option<Duration> {
    let number: i64 = header.trim().split('.').next()?.parse().ok()?;
    let seconds = match number {
        1_000_000_000_000.. => number / 1000 - now.timestamp(),
        1_000_000_000..1_000_000_000_000 => number - now.timestamp(),
        _ => number,
    };
    u64::try_from(seconds).ok().filter(|seconds| *seconds > 0).map(Duration::from_secs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_limit_ends_after_seconds_or_at_a_timestamp() {
        let now = DateTime::from_timestamp(1_800_000_000, 0).unwrap();
        for header in ["7", "7.2", "1800000007", "1800000007000"] {
            assert_eq!(until_reset(header, now), Some(Duration::from_secs(7)), "{header}");
        }
        assert_eq!(until_reset("1799999999", now), None);
    }

    #[test]
    fn pauses_grow_unless_the_server_names_one_and_end() {
        let pauses: Vec<u128> = (1..).map_while(|tries| pause(tries, None)).map(|pause| pause.as_millis()).collect();
        assert_eq!(pauses, [500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000]);
        let minute = Duration::from_secs(60);
        assert_eq!(pause(1, Some(minute)), Some(minute));
        assert_eq!(pause(1, Some(Duration::ZERO)), Some(Duration::ZERO));
        assert_eq!(pause(MOST_TRIES, Some(minute)), None);
        assert_eq!(pause(1, Some(60 * minute)), None);
    }

    #[test]
    fn a_server_names_seconds_or_a_moment() {
        let now = "2026-01-01T10:00:00Z".parse().unwrap();
        for (header, expected) in [
            ("7", Some(7)),
            (" 0 ", Some(0)),
            ("Thu, 01 Jan 2026 10:00:05 GMT", Some(5)),
            ("Thu, 01 Jan 2026 09:00:00 GMT", None),
            ("soon", None),
            ("-1", None),
        ] {
            assert_eq!(asked(header, now), expected.map(Duration::from_secs), "{header}");
        }
    }
}

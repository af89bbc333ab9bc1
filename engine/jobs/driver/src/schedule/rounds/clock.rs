//! The moments of rounds, when the host's clock is set back between them. Pure.
//!
//! `now()`, `_ingested_at` and versions in mode `scd2` have the moment of their round, so a later round should have a later one.

use chrono::{DateTime, TimeDelta, Utc};

/// A longer step back is followed. The clock may have been years ahead, and moments would stand still for that long.
const LONGEST_HOLD: TimeDelta = TimeDelta::minutes(1);

/// The moment of the round after one at `last`, when the clock shows `now`. It is before `last` only after a long step back.
pub(super) fn moment(last: DateTime<Utc>, now: DateTime<Utc>) -> DateTime<Utc> {
    if last - now > LONGEST_HOLD { now } else { now.max(last + TimeDelta::microseconds(1)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_grow_over_a_short_step_back_and_follow_a_long_one() {
        let last = DateTime::<Utc>::UNIX_EPOCH + TimeDelta::days(1);
        let after = |seconds: i64| moment(last, last + TimeDelta::seconds(seconds)) - last;
        let least = TimeDelta::microseconds(1);
        assert_eq!([2, 0, -60, -61].map(after), [TimeDelta::seconds(2), least, least, TimeDelta::seconds(-61)]);
    }
}

//! From when until when a certificate is valid, and when it is renewed. Pure. Times are seconds since 1970.

use std::time::Duration;

/// Of masters, workers and drivers. That of a driver counts only until its run ends or another launch takes its place.
pub const PROCESS: Duration = Duration::from_secs(90 * DAY);
/// Of the cluster's authority.
pub const AUTHORITY: Duration = Duration::from_secs(3_650 * DAY);
/// Between two looks at a certificate, and after a renewal that failed.
pub const RENEWAL_PAUSE: Duration = Duration::from_secs(300);

const DAY: u64 = 86_400;
/// Certificates begin earlier than they are made, because the clocks of hosts differ.
const CLOCK_DIFFERENCE: u64 = 3_600;
/// The last second that a certificate can name without another calendar: the year 9999 begins.
const LAST: u64 = 253_370_764_800;

/// When a certificate is valid, both ends included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Life {
    begin_s: u64,
    end_s: u64,
}

impl Life {
    /// A certificate that is made now and lives for so long.
    pub fn from_now(now_s: u64, length: Duration) -> Self {
        let end_s = now_s.saturating_add(length.as_secs()).min(LAST);
        Self { begin_s: now_s.saturating_sub(CLOCK_DIFFERENCE).min(end_s), end_s }
    }

    /// What stands in a certificate.
    pub(crate) fn between(begin_s: u64, end_s: u64) -> Self {
        Self { begin_s: begin_s.min(LAST), end_s: end_s.min(LAST) }
    }

    /// Its first second.
    pub const fn begin_s(self) -> u64 {
        self.begin_s
    }

    /// Its last second.
    pub const fn end_s(self) -> u64 {
        self.end_s
    }

    /// When to renew it: between 50 and 80 % of its life, so that a thousand workers that started together do not ask
    /// together. `chance` picks the moment.
    pub fn renewal_s(self, chance: u16) -> u64 {
        let spread = self.part(80) - self.part(50);
        let later = u128::from(spread) * u128::from(chance) / u128::from(u16::MAX);
        self.part(50) + u64::try_from(later).unwrap_or(spread)
    }

    /// How long to wait until the certificate is looked at again. It gets shorter towards the end.
    pub fn pause(self, now_s: u64) -> Duration {
        let left = Duration::from_secs(self.end_s.saturating_sub(now_s));
        (left / 5).clamp(Duration::from_secs(1), RENEWAL_PAUSE)
    }

    /// From when on a certificate that was not renewed is worth a warning.
    pub fn warning_s(self) -> u64 {
        self.part(90)
    }

    /// The moment at which so many percent of its life are over.
    fn part(self, percent: u64) -> u64 {
        let length = self.end_s.saturating_sub(self.begin_s);
        self.begin_s + length / 100 * percent + length % 100 * percent / 100
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000;

    #[test]
    fn a_certificate_begins_an_hour_before_it_is_made() {
        let life = Life::from_now(NOW, PROCESS);
        assert_eq!((life.begin_s(), life.end_s()), (NOW - 3_600, NOW + 90 * DAY));
        let far = Life::from_now(u64::MAX, PROCESS);
        assert_eq!((far.begin_s(), far.end_s()), (LAST, LAST));
        assert_eq!(Life::from_now(0, PROCESS).begin_s(), 0);
    }

    #[test]
    fn a_certificate_is_looked_at_more_often_towards_its_end() {
        let life = Life::from_now(NOW, PROCESS);
        for (left_s, pause_s) in [(PROCESS.as_secs(), 300), (1_500, 300), (100, 20), (10, 2), (1, 1), (0, 1)] {
            assert_eq!(life.pause(life.end_s() - left_s), Duration::from_secs(pause_s), "{left_s}");
        }
    }

    #[test]
    fn renewal_is_spread_over_the_third_before_80_percent_and_precedes_the_warning() {
        for length in [Duration::from_secs(10), PROCESS, AUTHORITY] {
            let life = Life::between(NOW, NOW + length.as_secs());
            assert_eq!(life.renewal_s(0), NOW + length.as_secs() / 2);
            assert_eq!(life.renewal_s(u16::MAX), NOW + length.as_secs() * 4 / 5);
            assert!(life.renewal_s(u16::MAX) < life.warning_s() && life.warning_s() < life.end_s());
        }
    }
}

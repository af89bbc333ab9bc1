//! When the next run of a job is due, by its earlier runs. Pure.

/// Fewer gaps between runs are no rhythm.
const FEWEST_GAPS: usize = 5;
/// Jobs that follow each other faster are not watched.
const LEAST_GAP_MS: u64 = 60_000;
/// After so many of the longest gaps, a job was given up and is not late.
const GIVEN_UP: u64 = 8;

/// A job that should have run again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Overdue {
    /// As a rule, so much time is between two runs.
    pub(super) usual_gap_ms: u64,
    /// Since the last submission.
    pub(super) silent_ms: u64,
}

/// Whether a job whose runs were submitted then, the newest first, is late. Only a job with a steady rhythm can be: three
/// of four gaps are about equal. It is late when it has been silent for clearly longer than ever, weekends included.
pub(super) fn overdue(submitted_at_ms: &[u64], now_ms: u64) -> Option<Overdue> {
    let mut gaps: Vec<u64> = submitted_at_ms.windows(2).map(gap).collect();
    gaps.sort_unstable();
    let usual_gap_ms = gaps.get(gaps.len() / 2).copied()?;
    let is_usual = |gap: &&u64| gap.abs_diff(usual_gap_ms) <= usual_gap_ms / 5;
    let is_steady = 4 * gaps.iter().filter(is_usual).count() >= 3 * gaps.len();
    if gaps.len() < FEWEST_GAPS || usual_gap_ms < LEAST_GAP_MS || !is_steady {
        return None;
    }
    let longest_ms = gaps.last().copied().unwrap_or(usual_gap_ms);
    let silent_ms = now_ms.saturating_sub(submitted_at_ms.first().copied()?);
    let is_late = silent_ms > longest_ms.saturating_add(usual_gap_ms / 4);
    (is_late && silent_ms < GIVEN_UP.saturating_mul(longest_ms)).then_some(Overdue { usual_gap_ms, silent_ms })
}

fn gap(pair: &[u64]) -> u64 {
    match pair {
        [newer, older] => newer.saturating_sub(*older),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3_600_000;

    /// Submissions at these hours, the newest first.
    fn at(hours: &[u64]) -> Vec<u64> {
        hours.iter().map(|hour| hour * HOUR).collect()
    }

    #[test]
    fn a_job_with_a_rhythm_is_late_when_it_is_silent_for_longer_than_ever() {
        let hourly = at(&[10, 9, 8, 7, 6, 5]);
        let late = |now: u64| overdue(&hourly, now).map(|late| (late.usual_gap_ms, late.silent_ms));
        assert_eq!(late(11 * HOUR), None);
        assert_eq!(late(12 * HOUR), Some((HOUR, 2 * HOUR)));
        assert_eq!(late(18 * HOUR), None, "it was given up");
    }

    #[test]
    fn a_weekend_is_no_delay() {
        // Daily, but not on days 6 and 7.
        let daily = at(&[24 * 12, 24 * 11, 24 * 10, 24 * 9, 24 * 8, 24 * 5, 24 * 4, 24 * 3, 24 * 2]);
        assert_eq!(overdue(&daily, 24 * 15 * HOUR), None);
        assert!(overdue(&daily, 24 * 16 * HOUR).is_some());
    }

    #[test]
    fn runs_by_hand_have_no_rhythm() {
        for hours in [&[9, 8, 7, 6, 5][..], &[90, 89, 80, 50, 49, 20], &[5, 5, 5, 5, 5, 5, 5], &[], &[1]] {
            assert_eq!(overdue(&at(hours), 200 * HOUR), None, "{hours:?}");
            assert_eq!(overdue(&at(hours), 92 * HOUR), None, "{hours:?}");
        }
    }
}

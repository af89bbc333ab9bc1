//! What pages say of a state beside its name: a colour, and a sign for those who do not see it. Pure.

use lake_proto::{ApplicationState, AttemptState, QueryState, StepState, WorkerState};

use crate::findings::Verdict;

/// Class of the colour, and the sign.
pub(crate) type Mark = (&'static str, &'static str);

/// Of what has no state: a source, or a table that no step writes.
pub(crate) const NONE: Mark = ("", "");
pub(crate) const WAITS: Mark = ("calm", "○");
pub(crate) const RUNS: Mark = ("run", "▶");
pub(crate) const GOOD: Mark = ("good", "✓");
pub(crate) const BAD: Mark = ("bad", "✕");
pub(crate) const WARN: Mark = ("warn", "!");
pub(crate) const STOPPED: Mark = ("calm", "■");
const NOT_RUN: Mark = ("calm", "–");

/// A state or verdict that pages show.
pub(crate) trait Marked {
    fn mark(&self) -> Mark;
}

impl Marked for ApplicationState {
    fn mark(&self) -> Mark {
        match self {
            Self::Running => RUNS,
            Self::Finished => GOOD,
            Self::Failed | Self::Error => BAD,
            Self::Relaunching => WARN,
            Self::Killed => STOPPED,
            Self::Submitted | Self::Other(_) => WAITS,
        }
    }
}

impl Marked for StepState {
    fn mark(&self) -> Mark {
        match self {
            Self::Running | Self::Committing => RUNS,
            Self::Committed | Self::Skipped | Self::Unchanged => GOOD,
            Self::Failed => BAD,
            Self::Fenced | Self::Unknown => WARN,
            Self::Killed => STOPPED,
            Self::NotRun => NOT_RUN,
            Self::Pending | Self::Staged | Self::Other(_) => WAITS,
        }
    }
}

impl Marked for WorkerState {
    fn mark(&self) -> Mark {
        match self {
            Self::Alive => GOOD,
            Self::Silent | Self::Draining => WARN,
            Self::Lost => BAD,
            Self::Decommissioned | Self::Other(_) => STOPPED,
        }
    }
}

impl Marked for QueryState {
    fn mark(&self) -> Mark {
        match self {
            Self::Running => RUNS,
            Self::Finished => GOOD,
            Self::Failed => BAD,
            Self::Cancelled => STOPPED,
        }
    }
}

impl Marked for AttemptState {
    fn mark(&self) -> Mark {
        match self {
            Self::Running => RUNS,
            Self::Success => GOOD,
            Self::Failed | Self::Lost => BAD,
            Self::Killed => STOPPED,
        }
    }
}

impl Marked for Verdict {
    fn mark(&self) -> Mark {
        match self {
            Self::Failed => BAD,
            Self::Killed => STOPPED,
            Self::Waits | Self::First => WAITS,
            Self::Slower | Self::Rows => WARN,
            Self::Faster | Self::Usual => GOOD,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_waits_and_what_never_ran_have_signs_of_their_own() {
        let signs = ["PENDING", "NOT_RUN", "KILLED", "FAILED"].map(|state| StepState::named(state).mark().1);
        assert_eq!(signs, ["○", "–", "■", "✕"]);
    }
}

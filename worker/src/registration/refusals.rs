//! What a worker does about masters that refuse it: what it logs, and how long it waits before it asks again. Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use lake_proto::{ErrorClass, Fault};

const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// Each try with a token that does not count is a line of the audit log, which takes only so many refusals a day.
const LONGEST_PAUSE_WITH_A_BAD_TOKEN: Duration = Duration::from_secs(30);

/// The refusals since the worker was last registered.
#[derive(Default)]
pub(super) struct Refusals {
    codes: BTreeSet<String>,
    /// Whether a master has refused the token itself since the last pause.
    is_token_bad: bool,
}

impl Refusals {
    /// Notes why a try has failed, and says whether that is a refusal of a new kind.
    pub(super) fn note(&mut self, fault: &Fault) -> bool {
        self.is_token_bad |= matches!(fault.code.as_str(), "token-unknown" | "token-expired");
        fault.class == ErrorClass::Denied && self.codes.insert(fault.code.clone())
    }

    /// The pause that follows this one.
    pub(super) fn pause_after(&mut self, pause: Duration) -> Duration {
        let longest = if self.is_token_bad { LONGEST_PAUSE_WITH_A_BAD_TOKEN } else { LONGEST_PAUSE };
        self.is_token_bad = false;
        (pause * 2).min(longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn denied(code: &str) -> Fault {
        Fault::new(ErrorClass::Denied, code, "refused")
    }

    fn away() -> Fault {
        Fault::new(ErrorClass::Unavailable, "master-lost", "no answer")
    }

    #[test]
    fn each_kind_of_refusal_is_new_once_also_when_no_master_answered_before() {
        let mut refusals = Refusals::default();
        let tries = [away(), denied("token-expired"), away(), denied("token-expired"), denied("wrong-cluster")];
        assert_eq!(tries.map(|fault| refusals.note(&fault)), [false, true, false, false, true]);
    }

    #[test]
    fn pauses_grow_long_only_while_the_token_is_refused() {
        let mut refusals = Refusals::default();
        let mut pause = LONGEST_PAUSE;
        for _ in 0..10 {
            refusals.note(&denied("token-unknown"));
            refusals.note(&away());
            pause = refusals.pause_after(pause);
        }
        assert_eq!(pause, LONGEST_PAUSE_WITH_A_BAD_TOKEN);
        refusals.note(&away());
        assert_eq!(refusals.pause_after(pause), LONGEST_PAUSE);
    }
}

//! What a worker does about masters that refuse it: what it logs, how long it waits, and when it gives up. Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use lake_proto::{ErrorClass, ErrorCode, Fault};

const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// Each try with a token that does not count is a line of the audit log, which takes only so many refusals a day.
const LONGEST_PAUSE_WITH_A_BAD_TOKEN: Duration = Duration::from_secs(30);
/// Rounds over all masters after which a refused token counts. Masters that have just begun may not have taken it in yet.
const MOST_REFUSED_ROUNDS: u32 = 8;

/// The refusals since the worker was last registered.
#[derive(Default)]
pub(super) struct Refusals {
    codes: BTreeSet<String>,
    /// Whether a master has refused the token itself since the last pause.
    is_token_bad: bool,
    /// The last refusal since then that only another token mends.
    lasting: Option<Fault>,
    /// Whether a try since then has failed for another reason.
    has_other_failure: bool,
    /// Rounds after each other that gave no hope.
    refused_rounds: u32,
}

impl Refusals {
    /// Notes why a try has failed, and says whether that is a refusal of a new kind.
    pub(super) fn note(&mut self, fault: &Fault) -> bool {
        let is_of_token = matches!(fault.kind(), ErrorCode::TokenUnknown | ErrorCode::TokenExpired | ErrorCode::Role);
        self.is_token_bad |= is_of_token;
        if is_of_token || fault.kind() == ErrorCode::WrongCluster {
            self.lasting = Some(fault.clone());
        } else {
            self.has_other_failure = true;
        }
        fault.class == ErrorClass::Denied && self.codes.insert(fault.code.clone())
    }

    /// Ends a round over all masters, before its pause. Gives the refusal once waiting is of no use.
    pub(super) fn end_round(&mut self) -> Option<Fault> {
        // One master speaks for all about a token. Where an address is of another cluster, the next one may be right.
        let lasting = self.lasting.take().filter(|_| self.is_token_bad || !self.has_other_failure);
        self.has_other_failure = false;
        self.refused_rounds = if lasting.is_some() { self.refused_rounds.saturating_add(1) } else { 0 };
        lasting.filter(|_| self.refused_rounds >= MOST_REFUSED_ROUNDS)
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

    /// What the last one of so many rounds with these failures ends with.
    fn after(refusals: &mut Refusals, rounds: u32, failures: &[Fault]) -> Option<String> {
        let mut end = None;
        for _ in 0..rounds {
            for fault in failures {
                refusals.note(fault);
            }
            end = refusals.end_round();
            refusals.pause_after(LONGEST_PAUSE);
        }
        end.map(|fault| fault.code)
    }

    #[test]
    fn waiting_is_of_no_use_only_when_the_token_is_refused_again_and_again() {
        for (failures, expected) in [
            (vec![denied("token-unknown"), away()], Some("token-unknown")),
            (vec![denied("wrong-cluster")], Some("wrong-cluster")),
            (vec![denied("wrong-cluster"), away()], None),
            (vec![denied("token-missing")], None),
            (vec![away()], None),
        ] {
            let mut refusals = Refusals::default();
            assert_eq!(after(&mut refusals, MOST_REFUSED_ROUNDS - 1, &failures), None);
            assert_eq!(after(&mut refusals, 1, &failures).as_deref(), expected);
            assert_eq!(after(&mut refusals, 1, &[away()]), None);
            assert_eq!(after(&mut refusals, 1, &failures), None, "the count begins again");
        }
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

//! Random clusters against an oracle that counts every input row.
//!
//! Workers join, drain, leave and die; files vanish; reports are late, repeated and out of order; attempts fail for a
//! while, for good or by running too long; some get a second attempt beside them; queries are cancelled. At the end every
//! query has ended, nothing is left, and a finished query has every row exactly as often as its graph says, as read
//! through the attempts that readers saw when launched.
//!
//! In some worlds the leader changes: another one knows nothing but what workers report, which may be obsolete, twice
//! there or missing.
//!
//! Some stages are not repeatable: what an attempt of theirs leaves behind is another content than what any other
//! attempt would leave. Every output carries the contents it derives from, and what a task reads, and what a finished
//! query answers, must derive from one content of each task.

mod leaders;
mod oracle;
mod world;

use self::world::{Tally, World};

const SEEDS: u64 = 6_000;

/// Without `Graph::restart_readers` this fails within the first seeds: the answer derives in part from a content that
/// was lost and in part from the one that took its place.
#[test]
fn every_row_is_counted_once_whatever_fails() {
    let (sum, is_whole) = run_seeds(World::new);
    if !is_whole {
        return;
    }
    assert!(sum.finished > 0, "no query of any seed finished");
    assert!(sum.superseded > 0, "no loss of any seed made a running attempt obsolete");
    assert!(sum.copies > 0, "no attempt of any seed had another one beside it");
    assert!(sum.overtaken > 0, "no second attempt of any seed was faster than the first one");
    assert!(sum.handovers > 0, "no output of any seed was handed over");
    assert!(sum.overdue > 0, "no attempt of any seed ran too long");
    assert!(sum.waited > 0, "no task of any seed waited for what was away");
}

/// Without the comparison of lineages in `Graph::adopt` this fails within the first seeds in the same way.
#[test]
fn every_row_is_counted_once_when_other_leaders_go_on_with_the_queries() {
    let (sum, is_whole) = run_seeds(World::with_leader_changes);
    assert!(!is_whole || sum.finished > 0, "no query of any seed finished");
    assert!(!is_whole || sum.leaders > 0 && sum.reused > 0, "no leader of any seed has taken anything over");
}

#[test]
fn every_query_finishes_on_hosts_that_pause_are_cut_off_slow_or_full() {
    let (sum, is_whole) = run_seeds(World::with_bad_hosts);
    assert!(!is_whole || sum.silences > 0, "no pause of any seed was noticed");
    assert!(!is_whole || sum.restored > 0, "no bypassed worker of any seed came back in time");
    assert!(!is_whole || sum.exclusions == ["cannot_fetch", "disk", "slow", "unreachable"].into(), "{sum:?}");
}

/// What came of all seeds together, and whether it was all of them.
fn run_seeds(world: fn(u64) -> World) -> (Tally, bool) {
    let only = std::env::var("LAKE_SIMULATION_SEED").ok().map(|seed| seed.parse().unwrap());
    let mut sum = Tally::default();
    for seed in only.map_or(0..SEEDS, |seed: u64| seed..seed + 1) {
        match std::panic::catch_unwind(|| world(seed).run()) {
            Ok(tally) => {
                sum.finished += tally.finished;
                sum.superseded += tally.superseded;
                sum.copies += tally.copies;
                sum.overtaken += tally.overtaken;
                sum.overdue += tally.overdue;
                sum.waited += tally.waited;
                sum.leaders += tally.leaders;
                sum.reused += tally.reused;
                sum.handovers += tally.handovers;
                sum.silences += tally.silences;
                sum.restored += tally.restored;
                sum.exclusions.extend(tally.exclusions);
            }
            Err(panic) => {
                eprintln!("simulation failed: repeat it with LAKE_SIMULATION_SEED={seed}");
                std::panic::resume_unwind(panic);
            }
        }
    }
    (sum, only.is_none())
}

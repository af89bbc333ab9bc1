//! How long a job that keeps running waits before it looks for something new. Pure.

use std::time::Duration;

use lake_job::{DatabaseSource, Pipeline, SourceInput, Trigger};

/// Right after a round with changes of a database. Rounds stay further apart than a millisecond.
const BUSY: Duration = Duration::from_millis(5);
/// Between looks at inputs and tables that are all on this host.
const LOCAL: Duration = Duration::from_millis(200);
/// Between looks where an object store is involved: each costs requests, and each commit an object in the log.
const REMOTE: Duration = Duration::from_secs(1);
/// Looks take at most one part of the time in so many.
const SHARE: u32 = 10;
/// Between two tries at a source that is away.
const AWAY: Duration = Duration::from_secs(2);

/// What looks of one kind cost.
#[derive(Debug, Default)]
pub(super) struct Cost {
    last: Duration,
}

impl Cost {
    /// What a look counts as that `took` so long. A single slow one has waited for a core or for a server that was away, and a
    /// pause of many times its length would only make the next rows late.
    pub(super) fn counted(&mut self, took: Duration) -> Duration {
        took.min(std::mem::replace(&mut self.last, took))
    }
}

/// The pause between looks of `continuous`.
pub(super) fn shortest(pipeline: &Pipeline) -> Duration {
    // Brokers are made for such looks, and a database says at once where its log ends.
    let is_asked = |input: &SourceInput| {
        matches!(input, SourceInput::Kafka(_) | SourceInput::Postgres(DatabaseSource { changes: Some(_), .. }))
    };
    let sources = pipeline.sources.iter().filter(|source| !is_asked(&source.input));
    let sources = sources.map(|source| source.input.location());
    let mut places = pipeline.tables.iter().map(|table| table.location.clone()).chain(sources);
    if places.all(|place| place.starts_with("file:")) { LOCAL } else { REMOTE }
}

/// The same for a job that follows a database, and has committed nothing since `quiet`. Changes seldom come alone.
pub(super) fn after_changes(shortest: Duration, quiet: Duration) -> Duration {
    if shortest > LOCAL { shortest } else { quiet.clamp(BUSY, LOCAL) }
}

/// The time until the next try at a source that has not answered for `away`.
pub(super) fn while_away(away: Duration) -> Duration {
    (away / 4).clamp(LOCAL, AWAY)
}

/// The time until the next look, when the job keeps running since `age` and the last look took `look`.
pub(super) fn pause(trigger: Trigger, shortest: Duration, age: Duration, look: Duration) -> Duration {
    match trigger {
        Trigger::EveryMs(millis) => {
            // Beats that a long round has missed are left out.
            let passed = u64::try_from(age.as_millis() % u128::from(millis.max(1))).unwrap_or(0);
            Duration::from_millis(millis.saturating_sub(passed))
        }
        Trigger::Once | Trigger::Continuous => shortest.max(look * (SHARE - 1)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_database_is_asked_again_at_once_unless_an_object_store_is_involved() {
        let ms = Duration::from_millis;
        for (shortest, quiet, expected) in [(LOCAL, 0, 5), (LOCAL, 40, 40), (LOCAL, 9_000, 200), (REMOTE, 0, 1_000)] {
            assert_eq!(after_changes(shortest, ms(quiet)), ms(expected), "{quiet}");
        }
    }

    #[test]
    fn one_slow_look_makes_no_pause_longer_and_two_in_a_row_do() {
        let mut looks = Cost::default();
        let counted = [2, 2, 3_000, 2, 400, 500].map(|took| looks.counted(Duration::from_millis(took)).as_millis());
        assert_eq!(counted, [0, 2, 2, 2, 2, 400]);
    }

    #[test]
    fn a_source_that_stays_away_is_asked_less_often() {
        let pauses = [0, 4_000, 25_000].map(|away| while_away(Duration::from_millis(away)).as_millis());
        assert_eq!(pauses, [200, 1_000, 2_000]);
    }

    #[test]
    fn rounds_keep_their_beat_and_looks_do_not_load_the_store() {
        let ms = Duration::from_millis;
        for (trigger, age, look, expected) in [
            (Trigger::EveryMs(5_000), 1_200, 10, 3_800),
            (Trigger::EveryMs(5_000), 12_000, 10, 3_000),
            (Trigger::EveryMs(5_000), 5_000, 10, 5_000),
            (Trigger::Continuous, 50, 1, 200),
            (Trigger::Continuous, 50, 400, 3_600),
        ] {
            assert_eq!(pause(trigger, LOCAL, ms(age), ms(look)), ms(expected), "{trigger} {age} {look}");
        }
    }
}

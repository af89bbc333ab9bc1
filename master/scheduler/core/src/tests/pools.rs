//! How pools, owners, applications and queries share cores.

use std::time::Duration;

use lake_proto::pools::Pool;

use super::{Table, app, done, joined, stage, worker};
use crate::{Event, Outcome, StageDefinition};

fn assign(table: &mut Table, name: &str, pool: &Pool, owner: &str) {
    table.event(Event::ApplicationAssigned { app: app(name), pool: pool.clone().into(), owner: owner.to_owned() });
}

#[test]
fn cores_are_shared_by_weight_then_by_owner_then_by_application() {
    let etl = || Pool::new("etl", &[]);
    for (pool, owner, expected) in [
        (Pool::default(), "bob", [4, 4, 4]),
        (Pool::default(), "ann", [3, 3, 6]),
        (Pool { weight: 5, ..etl() }, "ann", [5, 5, 2]),
        (Pool { weight: 5, max_cores: Some(2), ..etl() }, "ann", [1, 1, 10]),
    ] {
        let mut table = Table::new(&[]);
        for (name, pool, owner) in [("a", &pool, owner), ("b", &pool, owner), ("c", &Pool::default(), "bob")] {
            assign(&mut table, name, pool, owner);
            table.submit(name, name, vec![stage(1, &[], 20)]);
        }
        table.event(joined(worker(0), 12));
        assert_eq!(["a", "b", "c"].map(|name| table.machine.ledger.used_by(&app(name))), expected);
        assert_eq!(table.machine.wanted_cores(), 20 + u64::from(pool.max_cores.unwrap_or(40)));
    }
}

#[test]
fn a_small_query_of_a_session_waits_for_one_task_of_a_large_one() {
    let mut table = Table::new(&[1]);
    table.event(Event::ApplicationPreferred { app: app("p") });
    table.submit("large", "p", vec![stage(1, &[], 9)]);
    table.submit("small", "p", vec![stage(1, &[], 1)]);
    assert_eq!(table.ends(0, "large", 1, done()), ["launch small/1.0#1@w0"]);
}

#[test]
fn a_session_does_not_starve_the_jobs_of_another_pool() {
    let mut table = Table::new(&[1]);
    table.event(Event::ApplicationPreferred { app: app("p") });
    assign(&mut table, "a", &Pool::new("etl", &[]), "ann");
    table.submit("s", "p", vec![stage(1, &[], 9)]);
    table.submit("q", "a", vec![stage(1, &[], 9)]);
    table.now += Duration::from_secs(60);
    assert_eq!(table.ends(0, "s", 1, done()), ["launch q/1.0#1@w0"]);
    assert_eq!(table.ends(0, "q", 1, done()), ["launch s/1.1#2@w0"]);
}

#[test]
fn a_wide_task_gets_the_cores_of_its_pool_and_holds_them_until_it_has_ended() {
    let (mut table, pool) = (Table::new(&[8]), Pool { max_cores: Some(2), ..Pool::default() });
    assign(&mut table, "a", &pool, "ann");
    assign(&mut table, "b", &pool, "bob");
    table.submit("q", "a", vec![stage(1, &[], 9)]);
    table.submit("r", "b", vec![StageDefinition { cores: 8, ..stage(1, &[], 1) }]);
    assert!(table.ends(0, "q", 1, done()).is_empty());
    assert_eq!(table.ends(0, "q", 2, done()), ["launch r/1.0#1@w0 x2"]);
    let ended = table.event(Event::ApplicationEnded { app: app("b") });
    assert_eq!(ended, ["failed r query-cancelled", "cancel r/1.0#1@w0"]);
    assert_eq!(table.ends(0, "r", 1, Outcome::Cancelled), ["retired r", "launch q/1.2#3@w0", "launch q/1.3#4@w0"]);
}

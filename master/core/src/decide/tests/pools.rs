//! Which pool and owner starts next, and what a pool refuses. Each owner is one letter.

use lake_proto::pools::{Pool, Pools};

use super::Leader;
use crate::pools::{annotate, check, owner};
use crate::security::Token;
use crate::{Command, DeployMode, QueueBound, Submission, decide, view};

/// With a worker of 250 bytes, and a waiting run for each letter.
fn leader(pools: Vec<Pool>, owners: &str, driver_bytes: u64) -> Leader {
    let mut leader = Leader::new();
    leader.observed.pools = Pools::new(pools);
    leader.attach(1);
    for name in owners.chars() {
        // More tokens of one name give no larger share.
        let id = format!("t{}", leader.index);
        leader.apply(Command::CreateToken(Token {
            id: id.clone(),
            role: "submit".to_owned(),
            digest: id.clone(),
            name: name.to_string(),
            created_at_ms: 0,
            expires_at_ms: None,
            is_login: false,
        }));
        let submission = Submission { submitter: Some(id), ..leader.submission(DeployMode::Cluster, driver_bytes) };
        leader.apply(Command::Submit(submission));
    }
    leader
}

fn start(leader: &mut Leader) -> String {
    let mut owners = String::new();
    for command in decide(&leader.state, &leader.observed) {
        let Command::AssignDriver { driver, .. } = &command else { panic!("{command:?}") };
        owners += owner(&leader.state, leader.state.application_of(driver).unwrap().token());
        leader.apply(command);
    }
    owners
}

fn etl() -> Pool {
    Pool::new("etl", &["a"])
}

#[test]
fn runs_start_by_weight_and_within_limits() {
    for (pools, expected) in [
        (vec![], "abcaba"),
        // Between pools of equal load, the owner with fewer runs is first.
        (vec![etl()], "abcaba"),
        (vec![Pool { weight: 5, ..etl() }], "abaaaa"),
        (vec![Pool { max_running: Some(1), ..etl() }], "abcbb"),
        (vec![Pool { max_memory_bytes: Some(119), ..etl() }], "abcabb"),
        (vec![Pool { max_memory_bytes: Some(39), ..etl() }], "bcbb"),
    ] {
        let mut leader = leader(pools, "aaaaaabbbc", 40);
        assert_eq!((start(&mut leader).as_str(), start(&mut leader).as_str()), (expected, ""));
    }
}

#[test]
fn owners_take_turns_where_one_driver_fits() {
    let mut leader = leader(vec![], "aaabb", 200);
    for expected in ["a", "b", "a", "b", "a"] {
        assert_eq!(start(&mut leader), expected);
        let run = leader.state.running().next().unwrap();
        let (driver, epoch) = (run.driver.clone(), run.phase.epoch());
        leader.apply(Command::DriverFinished { driver, epoch, failure: None });
    }
}

#[test]
fn a_full_pool_says_so_and_refuses_only_its_members() {
    let mut leader = leader(vec![Pool { max_running: Some(1), max_memory_bytes: Some(50), ..etl() }], "aaa", 40);
    start(&mut leader);
    let (state, pools) = (&leader.state, &leader.observed.pools);
    let waiting = state.waiting().next().unwrap();
    let shown = annotate(state, pools, view::application(state, &waiting.id).unwrap()).summary;
    assert_eq!((shown.pool.as_str(), shown.waits_for.as_str()), ("etl", "room in pool 'etl': max_running is 1"));
    for (mode, bytes, bound, expected) in [
        (DeployMode::Cluster, 40, QueueBound::of(6), None),
        (DeployMode::Cluster, 40, QueueBound::of(4), Some("queue-full")),
        (DeployMode::Cluster, 40, QueueBound { applications: 6, pipelines_bytes: 12 }, Some("queue-full")),
        (DeployMode::Cluster, 51, QueueBound::of(6), Some("pool-limit")),
        (DeployMode::Client, 40, QueueBound::of(6), Some("pool-limit")),
    ] {
        let other = Submission { bound: Some(bound), ..leader.submission(mode, bytes) };
        assert_eq!(check(state, pools, &other), Ok(()));
        let own = Submission { submitter: waiting.submitter.clone(), ..other };
        assert_eq!(check(state, pools, &own).err().map(|fault| fault.code).as_deref(), expected);
        assert_eq!(check(state, pools, &Submission { id: waiting.submission.clone(), ..own }), Ok(()), "a repeat");
    }
}

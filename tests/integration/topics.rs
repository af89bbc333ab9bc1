//! A job that follows a topic of Kafka while its driver is killed: each record once.

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::fixture::Workspace;
use lake_tests::kafka::Kafka;
use lake_tests::oracle::Oracle;
use lake_tests::process::signal;
use lake_tests::{DEADLINE, wait_for};
use rustix::process::Signal;
use serde_json::{Value, json};

const JOB: &str = r#"
[connection.bus]
kind = "kafka"
url = "URL"

[[source]]
name = "words"
connection = "bus"
topic = "words"
format = "text"

[[table]]
name = "bronze.words"
sql = "SELECT value AS word FROM words"
mode = "append"
"#;

const PARTITIONS: i32 = 2;

/// Rounds of records that arrive in the test, one in each partition.
const ROUNDS: i32 = 5;

#[test]
fn each_record_of_a_topic_is_there_once_when_the_driver_is_killed() -> Result<()> {
    let (workspace, kafka) = (Workspace::new()?, Kafka::start("words", PARTITIONS)?);
    let job = workspace.job("topic", &JOB.replace("URL", &kafka.url()))?;
    let table = workspace.table("bronze.words");
    let word = |round: i32, partition: i32| format!("{round}-{partition}");
    let arrives = |round: i32| {
        (0..PARTITIONS).try_for_each(|partition| kafka.send("words", partition, &[word(round, partition)]))
    };
    let has_rounds = |rounds: i32| {
        let rows = usize::try_from(rounds * PARTITIONS)?;
        let is_there = || Oracle::new().rows(&table).is_ok_and(|found| found.len() >= rows).then_some(());
        wait_for(&format!("{rows} rows"), DEADLINE, is_there)
    };
    arrives(1)?;
    let cluster = Cluster::start()?;
    let id = cluster.submit_detached(|submit| submit.args(["--trigger", "continuous"]).arg(&job))?;
    for round in 2..=ROUNDS {
        has_rounds(round - 1)?;
        if round == 3 {
            signal(cluster.wait_for_driver()?.1, Signal::KILL)?;
        }
        arrives(round)?;
    }
    has_rounds(ROUNDS)?;
    cluster.submit().args(["--kill", &id]).run()?.succeeded()?;
    let status = cluster.wait_for_state(&id, &["FINISHED", "FAILED", "KILLED", "ERROR"])?;
    assert_eq!(status.get("state"), Some(&json!("KILLED")), "{status}");
    let rounds = (1..=ROUNDS).flat_map(|round| (0..PARTITIONS).map(move |partition| (round, partition)));
    let expected: Vec<Value> = rounds.map(|(round, partition)| json!([word(round, partition)])).collect();
    assert_eq!(Oracle::new().rows(&table)?, expected);
    Ok(())
}

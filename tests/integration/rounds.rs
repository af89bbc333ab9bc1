//! A job that keeps running: files that arrive, a driver that is killed in the middle, and its end on request.

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::fixture::Workspace;
use lake_tests::oracle::Oracle;
use lake_tests::process::signal;
use lake_tests::submit::Submit;
use lake_tests::{DEADLINE, wait_for};
use rustix::process::Signal;
use serde_json::{Value, json};

const JOB: &str = r#"
[[source]]
name = "landing"
format = "csv"
path = "landing/"
incremental = true
schema = { id = "bigint", word = "string" }

[[table]]
name = "bronze.words"
from = "landing"
mode = "append"

[[table]]
name = "silver.words"
from = "stream(bronze.words)"
mode = "append"
"#;

/// Files that arrive in the test, each with one row.
const FILES: usize = 5;

/// A file appears when it is complete.
fn arrives(workspace: &Workspace, number: usize) -> Result<()> {
    let new = workspace.file("landing/.new", format!("id,word\n{number},word\n"))?;
    Ok(std::fs::rename(new, workspace.path().join(format!("landing/{number}.csv")))?)
}

#[test]
fn a_job_keeps_running_when_its_driver_is_killed_and_has_each_row_once_when_it_is_ended() -> Result<()> {
    let workspace = Workspace::new()?;
    let job = workspace.job("words", JOB)?;
    let silver = workspace.table("silver.words");
    let has_rows = |rows: usize| {
        let is_there = || Oracle::new().rows(&silver).is_ok_and(|found| found.len() >= rows).then_some(());
        wait_for(&format!("{rows} rows"), DEADLINE, is_there)
    };
    arrives(&workspace, 1)?;
    let cluster = Cluster::start()?;
    let id = cluster.submit_detached(|submit| submit.args(["--trigger", "continuous"]).arg(&job))?;
    for number in 2..=FILES {
        has_rows(number - 1)?;
        if number == 3 {
            signal(cluster.wait_for_driver()?.1, Signal::KILL)?;
        }
        arrives(&workspace, number)?;
    }
    has_rows(FILES)?;
    let shows_rounds = |status: Value| status.pointer("/rounds/1/caught_up_at_ms")?.as_u64().filter(|at| *at > 0);
    wait_for("the rounds in --status", DEADLINE, || shows_rounds(cluster.status(&id).ok()?))?;

    cluster.submit().args(["--kill", &id]).run()?.succeeded()?;
    let status = cluster.wait_for_state(&id, &["FINISHED", "FAILED", "KILLED", "ERROR"])?;
    assert_eq!((status.get("state"), status.get("attempt")), (Some(&json!("KILLED")), Some(&json!(2))), "{status}");
    for step in 0..2 {
        let outcome = status.pointer(&format!("/steps/{step}/outcome"));
        assert_eq!(outcome, Some(&json!("COMMITTED")), "the steps are on record: {status}");
    }
    let expected: Vec<Value> = (1..=FILES).map(|number| json!([number.to_string(), "word"])).collect();
    for table in ["bronze.words", "silver.words"] {
        assert_eq!(Oracle::new().rows(&workspace.table(table))?, expected, "{table}");
    }
    Ok(())
}

#[test]
fn a_paused_job_reads_nothing_until_it_is_resumed_also_when_its_driver_is_killed() -> Result<()> {
    let workspace = Workspace::new()?;
    let job = workspace.job("words", JOB)?;
    let silver = workspace.table("silver.words");
    let has_rows = |rows: usize| {
        let is_there = || Oracle::new().rows(&silver).is_ok_and(|found| found.len() >= rows).then_some(());
        wait_for(&format!("{rows} rows"), DEADLINE, is_there)
    };
    arrives(&workspace, 1)?;
    let cluster = Cluster::start()?;
    let id = cluster.submit_detached(|submit| submit.args(["--trigger", "continuous"]).arg(&job))?;
    has_rows(1)?;
    cluster.submit().args(["--pause", &id]).run()?.succeeded()?;
    signal(cluster.wait_for_driver()?.1, Signal::KILL)?;
    let is_back = |status: Value| (status.get("attempt") == Some(&json!(2))).then_some(status);
    let status = wait_for("another driver", DEADLINE, || is_back(cluster.status(&id).ok()?))?;
    assert_eq!(status.get("is_paused"), Some(&json!(true)), "{status}");

    arrives(&workspace, 2)?;
    // It reads the same file, and takes longer than a round would.
    let other = workspace.job("others", &JOB.replace(".words", ".others"))?;
    cluster.submit().args(["--trigger", "once"]).arg(&other).run()?.succeeded()?;
    assert_eq!(Oracle::new().rows(&silver)?.len(), 1);
    cluster.submit().args(["--resume", &id]).run()?.succeeded()?;
    has_rows(2)?;
    cluster.submit().args(["--pause", "driver-none"]).run()?.failed("not-found", "no-such-application", &[])?;
    cluster.submit().args(["--kill", &id]).run()?.succeeded()?;
    Ok(())
}

#[test]
fn ctrl_c_ends_a_local_job_that_keeps_running_without_an_error() -> Result<()> {
    let workspace = Workspace::new()?;
    let job = workspace.job("words", JOB)?;
    arrives(&workspace, 1)?;
    let submit = Submit::local().args(["--trigger", "continuous", "--output", "json"]).arg(&job);
    let mut client = submit.start(workspace.path())?;
    let silver = workspace.table("silver.words");
    wait_for("a row", DEADLINE, || Oracle::new().rows(&silver).ok().filter(|rows| !rows.is_empty()))?;
    signal(client.pid(), Signal::INT)?;
    assert_eq!(client.wait(DEADLINE)?.code(), Some(0), "{}", client.stderr());
    assert!(!client.stderr().contains("error["), "{}", client.stderr());
    let document: Value = serde_json::from_str(&client.stdout())?;
    assert_eq!(document.get("state"), Some(&json!("FINISHED")), "{document}");
    Ok(())
}

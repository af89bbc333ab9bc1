//! The process that a worker starts ahead for its next driver.

use std::path::Path;

use anyhow::{Context, Result};
use lake_tests::cluster::Cluster;
use lake_tests::fixture::Workspace;
use lake_tests::oracle::Oracle;
use lake_tests::process::{signal, spares};
use lake_tests::{DEADLINE, wait_for};
use rustix::process::Signal;

const JOB: &str = r#"
[[source]]
name = "words"
kind = "files"
format = "csv"
path = "words.csv"
schema = { id = "bigint", word = "string" }

[[table]]
name = "bronze.NAME"
from = "words"
mode = "append"
"#;

#[test]
fn the_second_job_runs_in_the_process_that_was_waiting() -> Result<()> {
    let workspace = Workspace::new()?;
    let fired = workspace.path().join("fired");
    std::fs::create_dir(&fired)?;
    // The first two drivers stand still before their commit, and leave their pids.
    let mut cluster = Cluster::builder()
        .env("LAKE_FAULT_POINTS", "driver-before-commit=stop*2")
        .env("LAKE_FAULT_DIR", &fired.display().to_string())
        .start(1)?;
    let worker = cluster.worker(0)?.pid();
    let mut waiting: Option<u32> = None;
    for (number, name) in [(1, "first"), (2, "second")] {
        let id = submit(&cluster, &workspace, name)?;
        let point = fired.join(format!("driver-before-commit.{number}"));
        let driver: u32 = wait_for("the driver", DEADLINE, || std::fs::read_to_string(&point).ok()?.parse().ok())?;
        assert!(waiting.is_none_or(|spare| spare == driver), "{waiting:?} was waiting, and {driver} runs");
        assert_eq!(cluster.drivers(), [(0, driver)]);
        assert!(spares(worker).is_empty(), "a spare is started only after a driver has ended");
        let folder = std::fs::read_link(format!("/proc/{driver}/cwd"))?;
        assert!(folder.ends_with(&id), "{id} runs in {}", folder.display());
        assert_eq!(std::fs::read_link(format!("/proc/{driver}/fd/2"))?, folder.join("stderr"));
        wait_for("the driver to stand still", DEADLINE, || (state(driver) == Some('T')).then_some(()))?;
        signal(driver, Signal::CONT)?;
        finished(&cluster, &workspace, name, &id)?;
        waiting = Some(wait_for_spare(worker)?);
        assert!(cluster.drivers().is_empty(), "a waiting spare is no driver");
    }
    Ok(())
}

#[test]
fn a_killed_spare_harms_no_job_and_no_spare_outlives_its_worker() -> Result<()> {
    for end in [Signal::TERM, Signal::INT, Signal::KILL] {
        let workspace = Workspace::new()?;
        let mut cluster = Cluster::builder().start(1)?;
        let worker = cluster.worker(0)?.pid();
        finished(&cluster, &workspace, "first", &submit(&cluster, &workspace, "first")?)?;
        let killed = wait_for_spare(worker)?;
        signal(killed, Signal::KILL)?;
        wait_for("the spare to be reaped", DEADLINE, || state(killed).is_none().then_some(()))?;
        finished(&cluster, &workspace, "second", &submit(&cluster, &workspace, "second")?)?;
        let spare = wait_for_spare(worker)?;
        signal(worker, end)?;
        cluster.worker(0)?.wait(DEADLINE)?;
        // An orphan stays a zombie where the first process of the host reaps none.
        wait_for("the end of the spare", DEADLINE, || matches!(state(spare), None | Some('Z')).then_some(()))?;
    }
    Ok(())
}

fn submit(cluster: &Cluster, workspace: &Workspace, name: &str) -> Result<String> {
    workspace.file("words.csv", "id,word\n1,one\n2,two\n")?;
    let job = workspace.job(name, &JOB.replace("NAME", name))?;
    cluster.submit_detached(|submit| submit.arg(&job))
}

/// The job has written its rows at the first attempt.
fn finished(cluster: &Cluster, workspace: &Workspace, name: &str, id: &str) -> Result<()> {
    let status = cluster.wait_finished(id)?;
    assert_eq!(status.get("attempt").context("no attempt")?.as_u64(), Some(1), "{status}");
    assert_eq!(Oracle::new().count(&workspace.table(&format!("bronze.{name}")))?, 2);
    Ok(())
}

fn wait_for_spare(worker: u32) -> Result<u32> {
    wait_for("a spare", DEADLINE, || spares(worker).first().copied())
}

/// The kernel's letter for the state of a process; `None` when it is gone.
fn state(pid: u32) -> Option<char> {
    let stat = std::fs::read_to_string(Path::new("/proc").join(pid.to_string()).join("stat")).ok()?;
    stat.rsplit_once(')')?.1.trim_start().chars().next()
}

//! A running group without tokens gets them, one process after the other, and its jobs go on.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use lake_tests::fixture::Workspace;
use lake_tests::masters::{Masters, Settings};
use lake_tests::postgres::Postgres;
use lake_tests::process::binary;
use lake_tests::submit::Submit;
use lake_tests::{DEADLINE, wait_for};
use serde_json::Value;

use crate::rotation::HELD;
use crate::security::{start_open_worker, start_worker, submit};

/// Starts one master after the other again, with these arguments.
fn restart(masters: &mut Masters, arguments: &[&str]) -> Result<()> {
    masters.change_arguments(arguments);
    for master in 0..3 {
        masters.stop(master)?;
        masters.run(master)?;
        masters.wait_for_role(master, &["leader", "follower"])?;
    }
    Ok(())
}

/// Runs the held job, and does something to the cluster while it reads. Its driver is started once.
fn run_during(
    server: &Postgres,
    client: impl Fn() -> Submit,
    job: &Path,
    act: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let gate = server.close_gate()?;
    let submitted = client().arg("--no-wait").arg(job).run()?.succeeded()?;
    let id = submitted.stdout.trim();
    gate.wait_for_visitors(1)?;
    act()?;
    gate.open()?;
    let status = wait_for(&format!("the end of {id}"), DEADLINE, || {
        let status = client().args(["--status", id, "--output", "json"]).run().ok()?.json().ok()?;
        let state = status.get("state").and_then(Value::as_str)?;
        ["FINISHED", "FAILED", "KILLED", "ERROR"].contains(&state).then_some(status)
    })?;
    let found = (status.get("state").and_then(Value::as_str), status.get("attempt").and_then(Value::as_u64));
    assert_eq!(found, (Some("FINISHED"), Some(1)), "{status}");
    Ok(())
}

#[test]
fn a_running_group_gets_tokens_one_process_after_the_other_and_no_job_notices() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let server = Postgres::start()?;
    let place = workspace.file("crm.url", server.url())?;
    let job = workspace.job("held", &HELD.replace("URL", &place.display().to_string()))?;
    let mut masters = Masters::start(3, Settings::default(), folder)?;
    let url = masters.url();
    let mut worker = start_open_worker(folder, "worker-1", &url)?;

    let made = Command::new(binary("lake-master")?).arg("init").arg(folder.join("secrets")).output()?;
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let secret = |name: &str| folder.join("secrets").join(name).display().to_string();
    let keys = secret("master.json");

    let in_clear = || submit(folder, "guest").args(["--master", &url]);
    run_during(&server, in_clear, &job, || {
        restart(&mut masters, &["--security", "permissive", "--secrets-file", &keys])
    })?;

    worker.terminate()?;
    let joining = secret("worker.token");
    let _workers = [
        start_worker(folder, "worker-2", &url, Path::new(&joining))?,
        start_worker(folder, "worker-3", &url, Path::new(&joining))?,
    ];
    let with_token = || in_clear().env("LAKE_TOKEN_FILE", &secret("submit.token"));
    run_during(&server, with_token, &job, || {
        restart(&mut masters, &["--security", "required", "--secrets-file", &keys])
    })?;
    in_clear().arg("--list").run()?.failed("denied", "plain-call", &["--token-file"])?;
    Ok(())
}

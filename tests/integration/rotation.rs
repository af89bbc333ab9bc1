//! Certificates of a protected group are renewed, and its authority changes, while jobs run and the leader is lost.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::Result;
use lake_tests::fixture::{NUMBERS, Workspace, numbers_csv};
use lake_tests::masters::{Masters, Settings};
use lake_tests::postgres::Postgres;
use lake_tests::process::{Process, binary};
use lake_tests::submit::Submit;
use lake_tests::{DEADLINE, wait_for};

use crate::security::{start_worker, submit};

/// A read that stops in its middle while the gate is closed. `URL` stands for a file with the URL of the server.
pub(crate) const HELD: &str = r#"
[connection.crm]
kind = "postgres"
url = { file = "URL" }

[[source]]
name = "numbers"
connection = "crm"
query = "SELECT CASE WHEN n = 300 THEN gate(n) ELSE n END AS n FROM generate_series(1::bigint, 400) AS n"

[[table]]
name = "bronze.held"
from = "numbers"
mode = "append"
"#;

/// Three masters with the keys and tokens of the folder `secrets`.
fn begin(folder: &Path, environment: BTreeMap<String, String>) -> Result<Masters> {
    let secrets = folder.join("secrets");
    let made = Command::new(binary("lake-master")?).arg("init").arg(&secrets).output()?;
    anyhow::ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let file = secrets.join("master.json").display().to_string();
    let arguments = ["--security", "required", "--secrets-file", &file].map(str::to_owned).to_vec();
    Masters::start(3, Settings { arguments, environment, ..Settings::default() }, folder)
}

/// Rows go from worker to worker.
const GROUPED: &str = r#"
[[source]]
name = "numbers"
kind = "files"
format = "csv"
path = "numbers*.csv"

[[table]]
name = "gold.numbers"
mode = "overwrite"
sql = "SELECT bucket, count(*) AS numbers FROM numbers GROUP BY bucket"
"#;

#[test]
fn certificates_that_live_ten_seconds_are_renewed_under_running_jobs() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let secret = |name: &str| folder.join("secrets").join(name).display().to_string();
    let masters = begin(folder, BTreeMap::from([("LAKE_FAULT_CERTIFICATE_LIFE".to_owned(), "10".to_owned())]))?;
    let (url, joining) = (masters.url(), secret("worker.token"));
    let workers = ["worker-1", "worker-2"].map(|name| start_worker(folder, name, &url, Path::new(&joining)));
    for number in 0..4 {
        workspace.file(&format!("numbers{number}.csv"), numbers_csv(1_000))?;
    }
    let job = workspace.job("renewed", GROUPED)?;
    let begun = Instant::now();
    while begun.elapsed() < Duration::from_secs(35) {
        let run = submit(folder, "guest").env("LAKE_TOKEN_FILE", &secret("submit.token"));
        run.args(["--master", &url, "--full-refresh"]).arg(&job).run()?.succeeded()?;
    }
    for worker in workers {
        let log = worker?.stderr();
        assert_eq!(log.matches("joined the cluster").count(), 1, "it has lost its certificate:\n{log}");
    }
    Ok(())
}

#[test]
fn a_cluster_gets_another_authority_while_a_job_runs_and_its_leader_is_lost() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let secret = |name: &str| folder.join("secrets").join(name).display().to_string();
    let mut masters = begin(folder, BTreeMap::new())?;
    let url = masters.url();
    let with = |token: &str| submit(folder, "guest").env("LAKE_TOKEN_FILE", &secret(token));
    let joining = secret("worker.token");
    let mut worker = start_worker(folder, "worker-1", &url, Path::new(&joining))?;
    // Each has one core, and the read at the gate holds one.
    let _beside = start_worker(folder, "worker-2", &url, Path::new(&joining))?;

    let server = Postgres::start()?;
    let place = workspace.file("crm.url", server.url())?;
    let held = workspace.job("held", &HELD.replace("URL", &place.display().to_string()))?;
    // A folder has one job.
    let beside = Workspace::new()?;
    beside.file("numbers.csv", numbers_csv(10))?;
    let numbers = beside.job("numbers", NUMBERS)?;
    let gate = server.close_gate()?;
    let start = |name: &str, submit: Submit| Process::start(name, submit.command()?, folder);
    let mut running = start("held", with("submit.token").args(["--master", &url]).arg(&held))?;
    gate.wait_for_visitors(1)?;

    let rotate = || with("admin.token").args(["token", "rotate-authority", "--master", &url]);
    let mut rotating = start("rotation", rotate())?;
    wait_for("all but the run to have other certificates", DEADLINE, || {
        let said = rotating.stderr();
        said.lines().next_back().is_some_and(|line| line.starts_with("waiting for app-")).then_some(())
    })?;
    // Old tokens and new certificates, in both directions.
    with("submit.token").args(["--master", &url]).arg(&numbers).run()?.succeeded()?;
    let leader = masters.leader()?;
    masters.kill(leader)?;
    masters.leader_but(leader)?;
    gate.open()?;
    assert!(running.wait(DEADLINE)?.success(), "{}", running.stderr());
    // Without this master nobody knows whether it has another certificate.
    assert!(rotating.is_running(), "{}", rotating.stdout());
    masters.run(leader)?;
    assert!(rotating.wait(DEADLINE)?.success(), "{}", rotating.stderr());
    assert!(rotating.stdout().contains("another authority"), "{}", rotating.stdout());
    assert_eq!(worker.stderr().matches("joined the cluster").count(), 1, "it has lost its name:\n{}", worker.stderr());

    // A worker that starts again with an old token recognises the cluster, until the authority changes once more.
    worker.kill()?;
    let _other = start_worker(folder, "worker-3", &url, Path::new(&joining))?;
    with("submit.token").args(["--master", &url]).arg(&numbers).run()?.succeeded()?;
    let created = with("admin.token").args(["token", "create", "--role", "view", "--master", &url]).run()?;
    let list = || submit(folder, "guest").args(["--master", &url, "--list"]);
    rotate().run()?.succeeded()?;
    list().env("LAKE_TOKEN", created.stdout.trim()).run()?.succeeded()?;
    list().env("LAKE_TOKEN_FILE", &secret("view.token")).run()?.failed("denied", "wrong-cluster", &["token"])?;
    Ok(())
}

//! What the jobs of a token may read and write, when they are submitted and when they run; databases of the cluster.

use anyhow::{Context, Result};
use lake_tests::fixture::{NUMBERS, Workspace, numbers_csv};
use lake_tests::http::request;
use lake_tests::postgres::Postgres;
use lake_tests::process::Process;
use lake_tests::{DEADLINE, wait_for};

use crate::security::{create_token, master_command, start_master, start_worker, submit};

#[test]
fn jobs_use_only_the_places_of_their_token_also_when_a_grant_is_withdrawn_before_they_run() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let (_master, url) = start_master(folder)?;
    let joining = workspace.file("worker.token", create_token(folder, &url, &["--role", "worker"])?)?;
    let token = create_token(folder, &url, &["--role", "submit", "--name", "airflow"])?;
    workspace.file("numbers.csv", numbers_csv(10))?;
    let job = workspace.job("granted", NUMBERS)?;
    let run = || submit(folder, "guest").env("LAKE_TOKEN", &token).args(["--master", &url]).arg(&job);
    let here = format!("file://{}", folder.display());
    let change = |words: &[&str]| submit(folder, "operator").args(["token", "--master", &url]).args(words).run();

    change(&["grant", "read", &here, "--to", "nobody"])?.failed("not-found", "no-such-token", &["nobody"])?;
    change(&["grant", "read", "s3://lake/*", "--to", "airflow"])?.failed("invalid-job", "place", &["s3://lake/*"])?;
    change(&["grant", "read", &here, "--to", "airflow"])?.succeeded()?;
    run().run()?.failed("denied", "grant", &["write", "token grant"])?;
    change(&["grant", "write", &here, "--to", "airflow"])?.succeeded()?;
    assert!(change(&["list"])?.stdout.contains(&here));

    let mut waiting = Process::start("waiting", run().command()?, folder)?;
    wait_for("the job to be accepted", DEADLINE, || {
        let list = submit(folder, "operator").args(["--master", &url, "--list"]).run().ok()?;
        list.stdout.contains("SUBMITTED").then_some(())
    })?;
    // Another grant keeps the rest closed.
    change(&["grant", "read", "s3://elsewhere", "--to", "airflow"])?.succeeded()?;
    change(&["withdraw", &here, "--from", "airflow"])?.succeeded()?;
    let _worker = start_worker(folder, "worker", &url, &joining)?;
    assert!(!waiting.wait(DEADLINE)?.success());
    assert!(waiting.stderr().contains("denied/grant"), "{}", waiting.stderr());

    change(&["grant", "write", &here, "--to", "airflow"])?.succeeded()?;
    run().run()?.succeeded()?;
    Ok(())
}

#[test]
fn a_schedule_outlives_its_token_by_another_of_the_same_name_and_ends_with_the_grants() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let (mut master, url) = start_master(folder)?;
    let (pages, here) = (master.listening("http")?, format!("file://{}", folder.display()));
    let joining = workspace.file("worker.token", create_token(folder, &url, &["--role", "worker"])?)?;
    let _worker = start_worker(folder, "worker", &url, &joining)?;
    let change = |words: &[&str]| submit(folder, "operator").args(["token", "--master", &url]).args(words).run();
    let token = || create_token(folder, &url, &["--role", "submit", "--name", "airflow"]);
    let (first, second) = (token()?, token()?);
    for place in [here.as_str(), "s3://elsewhere"] {
        change(&["grant", "write", place, "--to", "airflow"])?.succeeded()?;
    }
    workspace.file("numbers.csv", numbers_csv(10))?;
    let job = workspace.job("nightly", &format!("[schedule]\ncron = \"0 0 1 1 *\"\n{NUMBERS}"))?;
    let register = submit(folder, "guest").env("LAKE_TOKEN", &first).args(["--master", &url, "--schedule"]).arg(&job);
    register.run()?.succeeded()?;
    let id = first.split('.').nth(3).context("a token has an id")?;
    change(&["revoke", id])?.succeeded()?;

    let bearer = format!("Bearer {second}");
    let runs_until = |state: &str| -> Result<()> {
        let run = "POST /api/v1/schedules/nightly/run";
        let schedule = request(&pages, run, &[("Authorization", bearer.as_str())], "")?.json()?;
        let app = schedule.get("last_app_id").and_then(|app| app.as_str()).context("no run")?.to_owned();
        wait_for(&format!("{app} to be {state}"), DEADLINE, || {
            let status = submit(folder, "operator").args(["--master", &url, "--status", &app]).run().ok()?;
            status.stdout.contains(state).then_some(())
        })
    };
    runs_until("FINISHED")?;
    change(&["withdraw", &here, "--from", "airflow"])?.succeeded()?;
    runs_until("FAILED")
}

/// Reads a database of which it knows the name alone.
pub(crate) const OF_CLUSTER: &str = r#"
[connection.crm]
kind = "postgres"
url = { cluster = "sales" }

[[source]]
name = "numbers"
connection = "crm"
query = "SELECT n FROM generate_series(1::bigint, 10) AS n"

[[table]]
name = "bronze.numbers"
from = "numbers"
mode = "append"
"#;

#[test]
fn jobs_use_a_database_of_the_cluster_without_its_url_which_stays_with_the_cluster() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let server = Postgres::start()?;
    let secret = workspace.file("url", server.url())?;
    let text = format!("[connection.sales]\nkind = \"postgres\"\nurl = {{ file = \"{}\" }}\n", secret.display());
    let profiles = workspace.file("profiles.toml", text)?;
    let mut command = master_command(folder, "data")?;
    command.arg("--profiles-file").arg(profiles);
    let mut master = Process::start("master", command, folder)?;
    let url = format!("lake://{}", master.listening("grpc")?);
    let joining = workspace.file("worker.token", create_token(folder, &url, &["--role", "worker"])?)?;
    let worker = start_worker(folder, "worker", &url, &joining)?;

    let job = workspace.job("sales", OF_CLUSTER)?;
    let run = || submit(folder, "operator").args(["--master", &url]).arg(&job);
    run().run()?.succeeded()?;
    run().args(["--deploy-mode", "client"]).run()?.failed("not-found", "secret", &["sales", "client"])?;
    for log in [master.stderr(), worker.stderr()] {
        assert!(!log.contains(&server.url()), "the URL is in a log");
    }
    Ok(())
}

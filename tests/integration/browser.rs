//! The pages in a real browser. What is done there and what must be seen is in `tests/harness/rust/browser/`; what goes on in the
//! cluster meanwhile is here.

use std::path::Path;

use anyhow::{Context, Result};
use lake_tests::browser::Browser;
use lake_tests::cluster::Cluster;
use lake_tests::collector::Collector;
use lake_tests::fixture::{NUMBERS, Workspace};
use lake_tests::gated::{GATED, Gated, gated};
use lake_tests::history::written;
use lake_tests::http::request;
use lake_tests::postgres::Postgres;
use lake_tests::process::{binary, signal};
use lake_tests::submit::{Submit, app_id};
use rustix::process::Signal;
use serde_json::{Value, json};

/// Two steps, one after the other, each with a gate in its middle.
const TWO_GATES: &str = r#"
[connection.crm]
kind = "postgres"
url = { env = "CRM_URL" }

[[source]]
name = "early"
connection = "crm"
query = "SELECT n AS id, CASE WHEN n = 3 THEN gate(n) ELSE n END AS checked FROM generate_series(1::bigint, 5) AS n"

[[source]]
name = "late"
connection = "crm"
query = "SELECT n AS id, CASE WHEN n = 3 THEN late_gate(n) ELSE n END AS checked FROM generate_series(1::bigint, 5) AS n"

[[table]]
name = "bronze.early"
from = "early"
mode = "append"

[[table]]
name = "gold.late"
mode = "overwrite"
sql = "SELECT late.id, before.checked FROM late JOIN bronze.early AS before ON before.id = late.id"
"#;

/// Text that a browser would run, were it taken for markup.
const HOSTILE: &str = "<img src=x onerror=\"window.harmed = true\">";

const JSON: (&str, &str) = ("Content-Type", "application/json;charset=UTF-8");

fn master(cluster: &Cluster) -> Result<String> {
    Ok(format!("http://{}", cluster.masters.http_address(0)?))
}

/// Submits a job; the driver's id and the application's.
fn submitted(cluster: &Cluster, job: &Path) -> Result<(String, String)> {
    let driver = cluster.submit_detached(|submit| submit.arg(job))?;
    let app = app_id(&cluster.status(&driver)?)?;
    Ok((driver, app))
}

/// Submits a job with a name that no command line of ours takes, as programs that speak Spark's REST protocol can choose it.
fn submitted_as(cluster: &Cluster, job: &Path, folder: &Path, name: &str) -> Result<(String, String)> {
    let folder = folder.to_str().context("not UTF-8")?;
    // By REST no folder of the job is known: every path is an absolute one.
    let text = std::fs::read_to_string(job)?
        .replace("root = \"warehouse\"", &format!("root = \"{folder}/warehouse\""))
        .replace("path = \"numbers.csv\"", &format!("path = \"{folder}/numbers.csv\""));
    let body = json!({
        "action": "CreateSubmissionRequest",
        "appResource": "",
        "sparkProperties": { "lake.job": text, "spark.app.name": name },
    });
    let address = cluster.masters.rest_address(0)?;
    let created = request(address, "POST /v1/submissions/create", &[JSON], &body.to_string())?.json()?;
    let driver = created.get("submissionId").and_then(Value::as_str).with_context(|| created.to_string())?.to_owned();
    let app = app_id(&cluster.status(&driver)?)?;
    Ok((driver, app))
}

#[test]
fn a_page_follows_its_application_by_itself_and_keeps_what_the_reader_has_open_selected_and_scrolled() -> Result<()> {
    let server = Postgres::start()?;
    let cluster = Cluster::builder().env("CRM_URL", &server.url()).start(2)?;
    let workspace = Workspace::new()?;
    let job = workspace.job("followed", TWO_GATES)?;
    let gate = server.close_gate()?;
    let late_gate = server.close_late_gate()?;
    let (driver, app) = submitted(&cluster, &job)?;
    gate.wait_for_visitors(1)?;
    let arguments = json!({ "master": master(&cluster)?, "app_id": app, "held": "bronze.early", "waits": "gold.late" });
    let mut browser = Browser::start("watch", &arguments)?;
    browser.wait_for("held")?;
    gate.open()?;
    late_gate.wait_for_visitors(1)?;
    browser.wait_for("selected")?;
    late_gate.open()?;
    cluster.wait_finished(&driver)?;
    browser.finish()
}

#[test]
fn an_application_is_killed_by_the_button_on_its_page_also_without_scripts_and_by_no_other_site() -> Result<()> {
    let Gated { server, cluster, workspace, job } = gated("killed", "")?;
    let gate = server.close_gate()?;
    let (first_driver, first) = submitted(&cluster, &job)?;
    // Another job: of one and the same, the second run would wait for the first.
    let (second_driver, second) = submitted(&cluster, &workspace.job("killed-too", GATED)?)?;
    gate.wait_for_visitors(2)?;
    Browser::run("kill", &json!({ "master": master(&cluster)?, "first": first, "second": second }))?;
    for driver in [first_driver, second_driver] {
        cluster.wait_for_state(&driver, &["KILLED"])?;
    }
    gate.open()
}

/// The numbers, and a table that picks some of them.
fn picked(sql: &str) -> String {
    format!("{NUMBERS}\n[[table]]\nname = \"gold.picked\"\nmode = \"overwrite\"\nsql = \"{sql}\"\n")
}

#[test]
fn the_page_of_a_job_shows_its_runs_and_the_lines_that_changed_between_two_also_without_scripts() -> Result<()> {
    let cluster = Cluster::start()?;
    let workspace = Workspace::with_numbers(1_000)?;
    let mut apps = Vec::new();
    for condition in ["id > 10", "id > 20"] {
        let job = workspace.job("picking", &picked(&format!("SELECT id FROM numbers WHERE {condition}")))?;
        let (driver, app) = submitted(&cluster, &job)?;
        cluster.wait_finished(&driver)?;
        apps.push(app);
    }
    let arguments = json!({
        "master": master(&cluster)?, "name": "picking", "earlier": apps.first(), "later": apps.last(),
        "removed": "id > 10", "added": "id > 20",
    });
    Browser::run("job", &arguments)
}

#[test]
fn a_run_is_started_again_with_other_parameters_whose_text_stays_text() -> Result<()> {
    let cluster = Cluster::start()?;
    let workspace = Workspace::with_numbers(1_000)?;
    let params = "[params]\nleast = { type = \"int\", default = 0 }\nnote = { type = \"string\" }\n";
    let tables = picked("SELECT id FROM numbers WHERE id > ${least}");
    let job = workspace.job("picking", &format!("{params}{tables}"))?;
    let note = format!("note={HOSTILE}");
    let driver = cluster.submit_detached(|submit| submit.args(["--param", note.as_str()]).arg(&job))?;
    cluster.wait_finished(&driver)?;
    let app = app_id(&cluster.status(&driver)?)?;
    Browser::run("params", &json!({ "master": master(&cluster)?, "app_id": app, "hostile": HOSTILE }))
}

#[test]
fn the_front_page_says_what_failed_and_that_all_is_well_again_and_a_stopped_worker_is_no_alarm() -> Result<()> {
    let mut cluster = Cluster::start()?;
    let workspace = Workspace::with_numbers(1_000)?;
    let job = workspace.job("mended", &picked("SELECT no_such_column FROM numbers"))?;
    let (driver, _) = submitted(&cluster, &job)?;
    cluster.wait_for_state(&driver, &["FAILED", "ERROR"])?;
    let mut browser = Browser::start("front", &json!({ "master": master(&cluster)?, "name": "mended" }))?;
    browser.wait_for("failed")?;
    let job = workspace.job("mended", &picked("SELECT id FROM numbers"))?;
    let (driver, _) = submitted(&cluster, &job)?;
    cluster.wait_finished(&driver)?;
    signal(cluster.worker(1)?.pid(), Signal::INT)?;
    browser.finish()
}

/// `bronze.numbers`, of which 100 rows violate an expectation and one column is sensitive.
const SENSITIVE: &str = r#"
[[source]]
name = "numbers"
format = "csv"
path = "numbers.csv"

[[table]]
name = "bronze.numbers"
from = "numbers"
mode = "append"
sensitive = ["amount"]
expect = [{ name = "small", check = "id <= 900", action = "warn" }]
"#;

/// More tables than a graph shows one by one, in the reverse order of their names. One of them fails while it runs.
fn many_tables() -> String {
    let table = |number: u32| {
        let column = if number == 7 { "CAST('x' || id AS int)" } else { "id" };
        format!(
            "[[table]]\nname = \"gold.t{number:02}\"\nmode = \"overwrite\"\n\
             sql = \"SELECT {column} AS id FROM bronze.numbers\"\n"
        )
    };
    std::iter::once(SENSITIVE.to_owned()).chain((0..42).rev().map(table)).collect()
}

#[test]
fn pages_say_what_failed_what_waits_and_which_rows_are_bad_and_a_large_job_stays_short() -> Result<()> {
    let (chat, workspace) = (Collector::start()?, Workspace::with_numbers(1_000)?);
    let address = workspace.file("address", format!("{}/all\n", chat.url()))?.display().to_string();
    let cluster = Cluster::builder().master_argument("--alert-url-file").master_argument(&address).start(2)?;
    let (driver, large) = submitted(&cluster, &workspace.job("large", &many_tables())?)?;
    cluster.wait_for_state(&driver, &["FAILED", "ERROR"])?;
    let job = workspace.job("waiting", NUMBERS)?;
    let driver = cluster.submit_detached(|submit| submit.args(["--driver-memory", "4000g"]).arg(&job))?;
    let waiting = app_id(&cluster.status(&driver)?)?;
    Browser::run("run", &json!({ "master": master(&cluster)?, "large": large, "waiting": waiting }))
}

#[test]
fn a_gateway_shows_rows_and_profiles_at_any_version_and_no_sensitive_value() -> Result<()> {
    let workspace = Workspace::with_numbers(1_000)?;
    let job = workspace.job("numbers", SENSITIVE)?;
    Submit::local().arg(&job).run()?.succeeded()?;
    workspace.file("numbers.csv", "id,bucket,amount\n1001,1,250.25\n")?;
    Submit::local().arg(&job).run()?.succeeded()?;
    let ports = ["--port", "0", "--flight-port", "0", "--connect-port", "0", "--http-port", "0"];
    let gateway = Submit::new().program(binary("lake")?).arg("gateway").args(ports).arg("--warehouse");
    let gateway = gateway.arg(workspace.path().join("warehouse")).arg("--work-dir").arg(workspace.path().join("work"));
    let mut gateway = gateway.start(workspace.path())?;
    Browser::run("rows", &json!({ "gateway": format!("http://{}", gateway.listening("http")?) }))
}

#[test]
fn every_page_is_sound_in_light_and_dark_on_a_phone_by_keys_without_scripts_and_after_a_restart() -> Result<()> {
    let mut cluster = Cluster::start()?;
    let workspace = Workspace::with_numbers(1_000)?;
    let job = workspace.job("looked-at", NUMBERS)?;
    let (driver, app) = submitted_as(&cluster, &job, workspace.path(), HOSTILE)?;
    cluster.wait_finished(&driver)?;
    let column = HOSTILE.replace('"', "\\\"\\\"");
    let failing = format!(
        "{NUMBERS}\n[[table]]\nname = \"gold.never\"\nmode = \"overwrite\"\nsql = \"SELECT \\\"{column}\\\" FROM numbers\"\n"
    );
    let job = workspace.job("failing", &failing)?;
    let (driver, failed) = submitted(&cluster, &job)?;
    cluster.wait_for_state(&driver, &["FAILED", "ERROR"])?;
    let histories = cluster.masters.data_directory(0).join("history");
    for app in [&app, &failed] {
        written(&histories, app)?;
    }

    let arguments = json!({
        "master": master(&cluster)?, "app_id": app, "operators": ["FilesScanExec", "DeltaWriteExec"],
    });
    let mut browser = Browser::start("restart", &arguments)?;
    browser.wait_for("open")?;
    cluster.masters.kill(0)?;
    browser.wait_for("lost")?;
    cluster.masters.run(0)?;
    cluster.masters.leader()?;
    cluster.wait_for_workers(2)?;
    browser.finish()?;

    let arguments = json!({
        "master": master(&cluster)?, "app_id": app, "failed_id": failed, "hostile": HOSTILE,
    });
    Browser::run("sweep", &arguments)
}

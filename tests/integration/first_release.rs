//! What commit 5d4509f stored opens whole, and what it offered is still offered: the data is in `tests/releases/0.1.0`.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::net::TcpListener;
use std::path::Path;

use anyhow::{Context, Result};
use lake_proto::ErrorClass;
use lake_tests::cluster::Cluster;
use lake_tests::fixture::{Workspace, files_below};
use lake_tests::http::{get, request, wait_for_words};
use lake_tests::masters::{Masters, Settings};
use lake_tests::oracle::Oracle;
use lake_tests::process::binary;
use lake_tests::submit::Submit;
use lake_tests::{DEADLINE, release, wait_for};
use serde_json::{Value, json};

/// The applications of its cluster: two runs of `retail`, and one that failed.
const APPS: [&str; 3] = ["app-20261218173658-0001", "app-20261218173659-0002", "app-20261218173700-0003"];
/// Where its worker listened.
const WORKER: &str = "127.0.0.1:37863";
/// Answers about the moment and the release.
const MOMENTARY: [&str; 5] =
    ["version", "masters", "workers", "applications/ID/executors", "applications/ID/environment.lakeVersion"];
const TABLES: [&str; 6] =
    ["bronze.orders", "silver.orders", "silver.products", "silver.stores", "gold.daily_revenue", "gold.top_products"];

#[test]
fn a_master_goes_on_with_the_log_and_the_history_and_answers_as_before() -> Result<()> {
    let workspace = Workspace::new()?;
    release::unpack(workspace.path())?;
    fs::rename(workspace.path().join("master"), workspace.path().join("master-0"))?;
    // A new leader looks for the workers in its log. So it finds this test at their port, and no stranger.
    let _worker = wait_for("the port of the worker in the log", DEADLINE, || TcpListener::bind(WORKER).ok())?;
    let arguments = ["--history-max-age", "0"].map(str::to_owned).to_vec();
    let masters = Masters::start(1, Settings { arguments, ..Settings::default() }, workspace.path())?;
    let address = masters.http_address(0)?;
    for app in APPS {
        wait_for_words(address, &format!("/api/v1/records/{app}"), &[r#""origin":"history""#])?;
    }
    assert_answers(address, &workspace.path().join("api"))?;
    assert_pages(address)?;
    assert_submissions(masters.rest_address(0)?)?;

    let submit = || Submit::new().args(["--master", &masters.url()]);
    let status = submit().args(["--output", "json", "--status", APPS[0]]).run()?.succeeded()?.json()?;
    assert_eq!(status.get("state"), Some(&json!("FINISHED")), "{status}");
    assert_eq!(status.get("steps").and_then(Value::as_array).map(Vec::len), Some(TABLES.len()), "{status}");
    let list = submit().arg("--list").run()?.succeeded()?;
    assert!(list.stdout.contains("retail") && list.stdout.contains("broken"), "{list}");
    Ok(())
}

/// Each answer is in a file with its path as name.
fn assert_answers(address: &str, folder: &Path) -> Result<()> {
    let read = |file: &Path| -> Result<Value> { Ok(serde_json::from_slice(&fs::read(file)?)?) };
    let ask = |path: &str| -> Result<Value> { Ok(serde_json::from_str(&get(address, &format!("/api/v1/{path}"))?)?) };
    let mut lost = release::narrowed(&read(&folder.join("openapi.json"))?, &ask("openapi.json")?);
    let files = files_below(folder, ".json");
    assert_eq!(files.len(), 15, "{files:?}");
    for file in files.iter().filter(|file| !file.ends_with("openapi.json")) {
        let path = file.file_stem().and_then(OsStr::to_str).context("no name")?.replace('_', "/");
        let now = ask(&path.replace("ID", APPS[0]))?;
        lost.extend(release::lost(&path, &read(file)?, &now, &MOMENTARY));
    }
    assert!(lost.is_empty(), "{lost:#?}");
    Ok(())
}

fn assert_pages(address: &str) -> Result<()> {
    let run = format!("/applications/{}", APPS[0]);
    wait_for_words(address, &run, &["retail", "FINISHED", "COMMITTED", "gold.daily_revenue"])?;
    let query = format!("{run}/queries/a340695d-46dc-451a-a955-6aefeae15819");
    wait_for_words(address, &query, &["FINISHED", "1 of 1 task", "DeltaWriteExec"])?;
    wait_for_words(address, &format!("/applications/{}", APPS[2]), &["broken", "FAILED", "sql-runtime"])?;
    wait_for_words(address, "/history?state=finished&text=retail", &[APPS[0], APPS[1]])?;
    wait_for_words(address, "/tables/bronze.orders", &["COMMITTED", APPS[0], APPS[1]])?;
    wait_for_words(address, "/lineage", &["bronze.orders", "job retail"])?;
    Ok(())
}

/// To the byte: clients of Spark take these apart line by line.
fn assert_submissions(address: &str) -> Result<()> {
    let driver = APPS[0].replace("app", "driver");
    let answer = request(address, &format!("GET /v1/submissions/status/{driver}"), &[], "")?;
    let expected = format!(
        r#"{{
  "action" : "SubmissionStatusResponse",
  "driverState" : "FINISHED",
  "serverSparkVersion" : "4.0.0",
  "submissionId" : "{driver}",
  "success" : true,
  "workerHostPort" : "{WORKER}",
  "workerId" : "worker-20261218173658-127.0.0.1-37863"
}}"#
    );
    assert_eq!((answer.status, answer.text()?), (200, expected.as_str()));
    let failed = request(address, &format!("GET /v1/submissions/status/{}", APPS[2]), &[], "")?.json()?;
    assert_eq!(failed.get("driverState"), Some(&json!("FAILED")), "{failed}");
    let message =
        "error[invalid-job/sql-runtime]: table a.b (broken.toml:5): cannot cast string 'a' to value of int type";
    assert_eq!(failed.get("message"), Some(&json!(message)));
    let killed = request(address, &format!("POST /v1/submissions/kill/{driver}"), &[], "")?.json()?;
    assert_eq!(killed.get("success"), Some(&json!(false)), "{killed}");
    Ok(())
}

#[test]
fn its_job_runs_on_in_its_tables_and_gives_the_same_rows() -> Result<()> {
    let workspace = Workspace::new()?;
    release::unpack(workspace.path())?;
    let oracle = Oracle::new();
    let rows = || TABLES.iter().map(|table| oracle.rows(&workspace.table(table))).collect::<Result<Vec<_>>>();
    let then = rows()?;
    let cluster = Cluster::builder().start(1)?;
    let job = release::folder()?.join("examples/retail/job.toml");
    let submit = cluster.submit().warehouse(&workspace.url("warehouse"));
    let run = submit.args(["--supervise", "--show", "gold.top_products"]).arg(job).run()?.succeeded()?;
    assert!(run.stdout.contains("share_of_category"), "{run}");
    for (table, (then, now)) in TABLES.iter().zip(then.iter().zip(&rows()?)) {
        assert_eq!(now, then, "{table}");
        let commits = oracle.commits(&workspace.table(table))?;
        assert!(commits.iter().any(|commit| commit.version > 2 && !commit.added.is_empty()), "{table}: {commits:?}");
    }
    Ok(())
}

#[test]
fn its_tables_take_rows_in_every_mode_and_keep_the_others() -> Result<()> {
    let workspace = Workspace::new()?;
    release::unpack(workspace.path())?;
    let (oracle, url) = (Oracle::new(), workspace.table("silver.stores"));
    let then = oracle.rows(&url)?;
    assert_eq!(then.len(), 5);
    let store = |id: &str, name: &str| json!([id, name, "Austria"]);
    for (mode, values, expected) in [
        ("mode = \"append\"", "(6, 'Graz'), (7, 'Linz')", vec![store("6", "Graz"), store("7", "Linz")]),
        (
            "mode = \"merge\"\nkeys = [\"store_id\"]",
            "(7, 'Linz West'), (8, 'Wels')",
            vec![store("6", "Graz"), store("7", "Linz West"), store("8", "Wels")],
        ),
        ("mode = \"replace_where\"\nreplace_where = \"store_id > 5\"", "(9, 'Steyr')", vec![store("9", "Steyr")]),
    ] {
        write(&workspace, mode, values)?;
        assert_eq!(oracle.rows(&url)?, [then.clone(), expected].concat(), "{mode}");
    }
    write(&workspace, "mode = \"overwrite\"", "(1, 'Graz')")?;
    assert_eq!(oracle.rows(&url)?, [store("1", "Graz")]);
    Ok(())
}

/// Writes stores in Austria into `silver.stores`.
fn write(workspace: &Workspace, mode: &str, values: &str) -> Result<()> {
    let sql = format!(
        "SELECT CAST(id AS INT) AS store_id, name, 'Austria' AS country FROM (VALUES {values}) AS stores(id, name)"
    );
    let job = workspace.job("stores", &format!("[[table]]\nname = \"silver.stores\"\n{mode}\nsql = \"{sql}\"\n"))?;
    Submit::local().arg(job).run()?.succeeded()?;
    Ok(())
}

#[test]
fn every_option_and_exit_code_is_as_it_was() -> Result<()> {
    let workspace = Workspace::new()?;
    release::unpack(workspace.path())?;
    for program in ["lake-master", "lake-worker", "lake-submit"] {
        let then = fs::read_to_string(workspace.path().join("help").join(format!("{program}.txt")))?;
        let now = Submit::new().program(binary(program)?).arg("--help").run()?.succeeded()?.stdout;
        let (then, now) = (options(&then), options(&now));
        assert!(then.len() > 40, "{then:#?}");
        let lost: Vec<&String> = then.difference(&now).collect();
        assert!(lost.is_empty(), "{program}: {lost:#?}");
    }
    let help = fs::read_to_string(workspace.path().join("help/lake-submit.txt"))?;
    let line = help.lines().find_map(|line| line.strip_prefix("Exit codes: ")).context("no exit codes")?;
    let codes = line.split(", ").filter_map(|code| code.split_once(' '));
    let classes: Vec<(&str, ErrorClass)> = codes.filter_map(|(code, name)| Some((code, name.parse().ok()?))).collect();
    assert_eq!(classes.len(), 9, "{line}");
    for (code, class) in classes {
        assert_eq!(class.exit_code().to_string(), code, "{class}");
    }
    Ok(())
}

/// What a help text says of each option: names, whether it takes a value, variable, default and possible values.
fn options(help: &str) -> BTreeSet<String> {
    let mut blocks: Vec<(&str, String)> = Vec::new();
    for line in help.lines() {
        let text = line.trim_start();
        // Descriptions and values are further to the right.
        if text.starts_with('-') && line.len() - text.len() < 10 {
            blocks.push((text, String::new()));
        } else if let Some((_, about)) = blocks.last_mut() {
            about.push_str(text.trim_end());
            about.push(' ');
        }
    }
    let mut found = BTreeSet::new();
    for (head, about) in blocks {
        let inside = |start: &str, end: char| about.split(start).nth(1).and_then(|rest| rest.split(end).next());
        let values = about.split("- ").skip(1).filter_map(|value| value.split_once(": ")).map(|(name, _)| name);
        let values: Vec<&str> = values.filter(|name| name.chars().all(char::is_alphanumeric)).collect();
        for name in head.split([' ', ',']).filter(|word| word.starts_with('-')) {
            found.insert(format!("{name}{}", if head.contains('<') { " takes a value" } else { "" }));
            found.extend(inside("[env: ", '=').map(|variable| format!("{name} is {variable}")));
            found.extend(inside("[default: ", ']').map(|value| format!("{name} is {value} by default")));
            found.extend(values.iter().map(|value| format!("{name} may be {value}")));
        }
    }
    found
}

#[test]
fn command_lines_with_all_its_options_are_taken() -> Result<()> {
    let workspace = Workspace::new()?;
    for (program, line) in [
        (
            "lake-master",
            "-h 127.0.0.1 -p 0 --webui-port 0 --webui-allowed-hosts lake.example.org --rest-port 0 --data-dir data \
             --id 1 --max-queued-applications 5 --history-dir history --history-max-age 12h --history-max-count 7 \
             --log-format json --log-level warn --dump-config",
        ),
        ("lake-master", "--no-rest --join --id 2 --peers 1@127.0.0.1:7077,2@127.0.0.1:7078 --dump-config"),
        (
            "lake-worker",
            "-h 127.0.0.1 -p 0 --flight-port 0 --webui-port 0 --advertise-host localhost --advertise-port 1 \
             --advertise-flight-port 2 --advertise-webui-port 3 --webui-allowed-hosts lake.example.org -c 1 -m 1g \
             -d work --work-dir-ttl 1h --drain-timeout 5s --log-format json --log-level warn --dump-config \
             lake://127.0.0.1:1",
        ),
    ] {
        Submit::new().program(binary(program)?).args(line.split(' ')).run()?.succeeded()?;
    }
    let line = "--dry-run --param top=2 --only silver.stores,silver.products --full-refresh --no-supervise \
                --name nightly --total-executor-cores 1 --connect-timeout 5 --output json -v \
                --log-level error --local-dir";
    let job = release::folder()?.join("examples/retail/job.toml");
    let submit = Submit::local().warehouse(&workspace.url("warehouse")).args(line.split(' ')).arg(workspace.path());
    let plan = submit.arg(job).run()?.succeeded()?.json()?;
    assert_eq!(plan.get("steps").and_then(Value::as_array).map(Vec::len), Some(2), "{plan}");
    Ok(())
}

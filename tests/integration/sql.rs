//! `lake sql`: a person asks for what a job has written.

use std::fs;

use anyhow::{Context, Result};
use lake_tests::cluster::Cluster;
use lake_tests::fixture::{NUMBERS, Workspace};
use lake_tests::http::get;
use lake_tests::process::{binary, signal};
use lake_tests::submit::{Run, Submit};
use lake_tests::{DEADLINE, wait_for};
use rustix::process::Signal;
use serde_json::{Value, json};

const BERLIN: &str = r#"
[job]
name = "berlin"
version = 2
time_zone = "Europe/Berlin"

[warehouse]
root = "warehouse"

[[table]]
name = "gold.one"
mode = "overwrite"
sql = "SELECT 1 AS n"
"#;

/// A warehouse that a job has filled with 1,000 numbers in 10 buckets.
fn filled() -> Result<Workspace> {
    let workspace = Workspace::with_numbers(1000)?;
    let job = workspace.job("numbers", NUMBERS)?;
    Submit::local().arg(job).run()?.succeeded()?;
    Ok(workspace)
}

fn sql(workspace: &Workspace, words: &[&str]) -> Result<Run> {
    let warehouse = workspace.path().join("warehouse");
    Submit::new().program(binary("lake")?).arg("sql").arg("--warehouse").arg(warehouse).args(words).run()
}

#[test]
fn what_a_job_has_written_is_answered_in_every_format() -> Result<()> {
    let workspace = filled()?;
    let query = "select Bucket, numbers from gold.buckets where bucket < 2 order by bucket";
    let table = sql(&workspace, &[query])?.succeeded()?;
    let expected = " Bucket | numbers\n ------ | -------\n      0 |     100\n      1 |     100\n";
    assert_eq!(table.stdout.to_lowercase(), expected.to_lowercase(), "{table}");
    assert!(table.stderr.contains("(2 rows, "), "{table}");

    let rows = sql(&workspace, &["select count(*) as n from bronze.numbers", "--output", "json"])?.succeeded()?;
    assert_eq!(rows.json()?, json!([{ "n": 1000 }]));
    assert_eq!(sql(&workspace, &["-c", "select 7 as n", "--output", "csv"])?.succeeded()?.stdout, "n\n7\n");

    let file = workspace.path().join("rows.csv");
    let name = file.display().to_string();
    let query = "select id from bronze.numbers order by id";
    sql(&workspace, &[query, "--output", "csv", "--max-rows", "2", "--output-file", &name])?.succeeded()?;
    assert_eq!(fs::read_to_string(&file)?, "id\n1\n2\n");
    Ok(())
}

#[test]
fn the_shell_keeps_its_forms_of_intervals_and_the_types_of_jobs() -> Result<()> {
    let query = "select interval 1 day, interval 36 hours, array(interval 14 months), \
                 timestamp '2026-01-02' - timestamp '2026-01-01', left(binary('äb'), 1), elt(1, X'61'), pmod(5F, 1.5)";
    let answer = sql(&filled()?, &[query, "--output", "csv"])?.succeeded()?;
    assert_eq!(answer.stdout.lines().last(), Some("1 days,36 hours,[14 mons],PT86400S,ä,a,0.5000000"));
    Ok(())
}

#[test]
fn the_clocks_of_a_job_are_those_of_its_shell() -> Result<()> {
    let workspace = filled()?;
    let job = workspace.file("job.toml", BERLIN)?;
    let query = "select hour(timestamp '2026-07-01 00:00:00Z') as hour";
    let answer =
        Submit::new().program(binary("lake")?).args(["sql", query, "--output", "csv", "--job"]).arg(job).run()?;
    assert_eq!(answer.succeeded()?.stdout, "hour\n2\n");
    Ok(())
}

#[test]
fn a_view_of_a_script_is_there_for_the_next_process_and_a_mistake_is_shown_at_its_place() -> Result<()> {
    let workspace = filled()?;
    let script =
        "-- a view\ncreate view gold.small as\n  select bucket from gold.buckets where bucket < 3;\n\\d gold.small\n";
    let script = workspace.file("views.sql", script)?.display().to_string();
    let made = sql(&workspace, &["-f", &script])?.succeeded()?;
    assert!(made.stderr.contains("CREATE VIEW") && made.stdout.contains("bucket"), "{made}");
    let answer = sql(&workspace, &["select count(*) as n from gold.small", "--output", "csv"])?.succeeded()?;
    assert_eq!(answer.stdout, "n\n3\n");

    let wrong = sql(&workspace, &["select *\nfrom gold.smal"])?;
    let place = "  line 2: from gold.smal\n               ^\n";
    wrong.failed("not-found", "table", &["there is no table 'gold.smal'; did you mean 'gold.small'?\n", place])?;
    sql(&workspace, &["drop table gold.small"])?.failed("invalid-job", "sql-unsupported", &["DROP VIEW"])?;
    assert_eq!(workspace.tables_with_data(), [".lake.catalog", "bronze.numbers", "gold.buckets"]);
    Ok(())
}

#[test]
fn a_large_query_gives_on_a_cluster_what_it_gives_here_and_outlives_the_leader() -> Result<()> {
    let workspace = filled()?;
    let query = "select bucket, count(*) as n, sum(id) as ids from bronze.numbers group by bucket order by bucket";
    let here = sql(&workspace, &[query, "--output", "csv"])?.succeeded()?;
    assert_eq!(here.stdout.lines().count(), 11, "{here}");

    // The worker stands still with the query's task until the leader is gone, however long that takes.
    let fired = workspace.path().join("fired");
    fs::create_dir(&fired)?;
    let builder = Cluster::builder().masters(3).env("LAKE_FAULT_POINTS", "task-before-rows=stop");
    let mut cluster = builder.env("LAKE_FAULT_DIR", &fired.display().to_string()).start(1)?;
    let url = cluster.master_url();
    let there = ["sql", query, "--output", "csv", "--master", &url, "--cluster-above", "1", "--warehouse"];
    let asked = Submit::new().program(binary("lake")?).args(there).arg(workspace.path().join("warehouse"));
    let mut asked = asked.start(workspace.path())?;
    let worker = wait_for("the worker to stand still", DEADLINE, || {
        let pid: u32 = fs::read_to_string(fired.join("task-before-rows.1")).ok()?.parse().ok()?;
        let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        status.contains("State:\tT").then_some(pid)
    })?;
    let leader = cluster.masters.leader()?;
    cluster.masters.kill(leader)?;
    signal(worker, Signal::CONT)?;
    asked.finish()?;
    assert_eq!(asked.stdout(), here.stdout);
    let next = cluster.masters.leader_but(leader)?;
    assert_eq!(applications(&cluster, next)?, [("session".to_owned(), "FINISHED".to_owned())]);
    Ok(())
}

/// Kind and state of each application that the leader knows.
fn applications(cluster: &Cluster, leader: usize) -> Result<Vec<(String, String)>> {
    let answer: Value = serde_json::from_str(&get(cluster.masters.http_address(leader)?, "/api/v1/applications")?)?;
    let text = |application: &Value, key: &str| application.get(key).and_then(Value::as_str).map(str::to_owned);
    let known = answer.as_array().context("no list")?.iter();
    known.map(|one| text(one, "kind").zip(text(one, "state")).context("no kind or state")).collect()
}

#[test]
fn an_interrupted_statement_has_given_rows_and_ends_as_cancelled() -> Result<()> {
    let workspace = Workspace::new()?;
    // More rows than fit into any time.
    let query = "select id from range(1000000000000)";
    let asked = Submit::new().program(binary("lake")?).args(["sql", query, "--output", "csv", "--warehouse"]);
    let mut asked = asked.arg(workspace.path()).start(workspace.path())?;
    wait_for("the first rows", DEADLINE, || asked.stdout().starts_with("id\n0\n1\n").then_some(()))?;
    signal(asked.pid(), Signal::INT)?;
    assert_eq!(asked.wait(DEADLINE)?.code(), Some(7), "{}", asked.stderr());
    assert!(asked.stderr().contains("error[cancelled/interrupted]"), "{}", asked.stderr());
    Ok(())
}

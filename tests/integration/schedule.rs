//! Jobs that the masters run by themselves.

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::fixture::Workspace;
use lake_tests::http::request;
use lake_tests::oracle::Oracle;
use lake_tests::{DEADLINE, wait_for};
use serde_json::{Value, json};

/// Registered with one day in mind, and run on another: both must be the day of the run.
const JOB: &str = r#"
[params]
day = { type = "date", default = "today" }

[schedule]
TICKS

[[table]]
name = "TABLE"
mode = "append"
sql = "SELECT CASE WHEN CAST('${day}' AS date) = CAST(now() AS date) THEN 'today' ELSE '${day}' END AS day"
"#;

/// The run that the schedule of this job started last.
fn last_run(cluster: &Cluster, job: &str) -> Result<String> {
    wait_for(&format!("a run of {job}"), DEADLINE, || {
        let list = cluster.submit().args(["--list", "--output", "json"]).run().ok()?.json().ok()?;
        let schedules = list.get("schedules")?.as_array()?;
        let schedule = schedules.iter().find(|schedule| schedule.get("job_name").is_some_and(|name| name == job))?;
        let app = schedule.get("last_app_id")?.as_str()?;
        (!app.is_empty()).then(|| app.to_owned())
    })
}

#[test]
fn schedules_outlive_their_leader_and_a_job_runs_once_after_the_one_before_it() -> Result<()> {
    let mut cluster = Cluster::builder().masters(3).start(1)?;
    let workspace = Workspace::new()?;
    for (name, when) in [("first", "cron = \"0 0 1 1 *\""), ("second", "after = [\"first\"]")] {
        let text = JOB.replace("TICKS", when).replace("TABLE", &format!("gold.{name}"));
        let job = workspace.job(name, &text)?;
        let run = cluster.submit().arg("--schedule").arg(&job).run()?.succeeded()?;
        assert!(run.stdout.contains(name), "{run}");
    }
    let without = workspace.job("third", &JOB.replace("[schedule]\nTICKS", "").replace("TABLE", "gold.third"))?;
    let ways = ["cron =", "fresh_by =", "when =", "after ="];
    cluster.submit().arg("--schedule").arg(&without).run()?.failed("invalid-job", "no-schedule", &ways)?;
    let leader = cluster.masters.leader()?;
    cluster.masters.kill(leader)?;
    let next = cluster.masters.leader_but(leader)?;
    let address = cluster.masters.http_address(next)?.to_owned();
    let answer = request(&address, "POST /api/v1/schedules/first/run", &[], "")?;
    assert_eq!(answer.status, 200, "{}", answer.text()?);
    for name in ["first", "second"] {
        cluster.wait_finished(&last_run(&cluster, name)?)?;
        let rows = Oracle::new().rows(&workspace.table(&format!("gold.{name}")))?;
        assert_eq!(rows, [json!(["today"])], "{name}");
    }
    let paused = request(&address, "POST /api/v1/schedules/first/pause", &[], "")?.json()?;
    assert_eq!(paused.get("is_paused"), Some(&Value::Bool(true)), "{paused}");
    let page = request(&address, "GET /schedules", &[], "")?;
    assert!(page.text()?.contains("/schedules/first/resume"), "{}", page.text()?);

    cluster.submit().args(["--unschedule", "first"]).run()?.succeeded()?;
    cluster.submit().args(["--unschedule", "first"]).run()?.failed("not-found", "no-such-schedule", &["'first'"])?;
    Ok(())
}

//! Processes that die at a named point (`lake_proto::point`): between two steps that no outside kill can distinguish.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, Result};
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
name = "words"
kind = "files"
format = "csv"
path = "words.csv"
schema = { id = "bigint", word = "string" }

[[table]]
name = "bronze.words"
from = "words"
mode = "append"
"#;

/// A job of two rows, and the files of the points that were reached.
struct Fault {
    workspace: Workspace,
    job: PathBuf,
}

impl Fault {
    fn new(name: &str) -> Result<Self> {
        let workspace = Workspace::new()?;
        workspace.file("words.csv", "id,word\n1,one\n2,two\n")?;
        std::fs::create_dir(workspace.path().join("fired"))?;
        let job = workspace.job(name, JOB)?;
        Ok(Self { workspace, job })
    }

    fn environment(&self, points: &str) -> BTreeMap<String, String> {
        let directory = self.workspace.path().join("fired").display().to_string();
        [("LAKE_FAULT_POINTS", points.to_owned()), ("LAKE_FAULT_DIR", directory)]
            .map(|(name, value)| (name.to_owned(), value))
            .into()
    }

    /// The process that was the first to reach a point.
    fn fired(&self, point: &str) -> Option<u32> {
        let file = self.workspace.path().join("fired").join(format!("{point}.1"));
        std::fs::read_to_string(file).ok()?.parse().ok()
    }

    /// Both rows once, in one commit with one transaction.
    fn assert_right(&self) -> Result<()> {
        let table = self.workspace.table("bronze.words");
        assert_eq!(Oracle::new().rows(&table)?.len(), 2);
        let commits = Oracle::new().data_commits(&table)?;
        assert!(commits.len() == 1 && commits.iter().all(|commit| commit.transactions.len() == 1), "{commits:?}");
        Ok(())
    }
}

#[test]
fn a_driver_that_dies_around_its_commit_is_started_again_and_the_rows_are_there_once() -> Result<()> {
    for point in ["driver-before-commit", "commit-before-put", "driver-after-commit"] {
        let fault = Fault::new(point)?;
        let cluster = Cluster::builder().envs(&fault.environment(&format!("{point}=kill"))).start(1)?;
        let id = cluster.submit_detached(|submit| submit.arg(&fault.job))?;
        let status = cluster.wait_finished(&id)?;
        assert!(fault.fired(point).is_some(), "{point} was not reached");
        assert_eq!(status.get("attempt").and_then(Value::as_u64), Some(2), "{point}: {status}");
        fault.assert_right()?;
    }
    Ok(())
}

#[test]
fn a_driver_frozen_inside_its_commit_and_woken_commits_once() -> Result<()> {
    let fault = Fault::new("frozen")?;
    let cluster = Cluster::builder().envs(&fault.environment("commit-before-put=stop")).start(1)?;
    let id = cluster.submit_detached(|submit| submit.arg(&fault.job))?;
    let driver = wait_for("the driver to freeze", DEADLINE, || fault.fired("commit-before-put"))?;
    assert_eq!(fault.workspace.tables_with_data(), [""; 0]);
    signal(driver, Signal::CONT)?;
    cluster.wait_finished(&id)?;
    fault.assert_right()
}

/// A job that merges words under these numbers.
fn merge(fault: &Fault, name: &str, values: &str) -> Result<Submit> {
    let text = format!(
        "[job]\nname = \"{name}\"\n[warehouse]\nroot = \"warehouse\"\n[[table]]\nname = \"silver.words\"\n\
         mode = \"merge\"\nkeys = [\"id\"]\nsql = \"SELECT * FROM (VALUES {values}) AS t(id, word)\"\n"
    );
    Ok(Submit::local().arg(fault.workspace.file(&format!("{name}.toml"), text)?))
}

#[test]
fn two_merges_at_once_leave_one_row_for_each_key() -> Result<()> {
    let fault = Fault::new("merges")?;
    merge(&fault, "first", "(1, 'a')")?.run()?.succeeded()?;
    // Both bring a new row of 2.
    let slow = merge(&fault, "slow", "(1, 'slow'), (2, 'slow')")?;
    let mut slow = slow.envs(&fault.environment("commit-before-put=stop")).start(fault.workspace.path())?;
    let frozen = wait_for("the merge to freeze", DEADLINE, || fault.fired("commit-before-put"))?;
    merge(&fault, "quick", "(2, 'quick'), (3, 'quick')")?.run()?.succeeded()?;
    signal(frozen, Signal::CONT)?;
    slow.finish()?;
    let rows = Oracle::new().rows(&fault.workspace.table("silver.words"))?;
    assert_eq!(Value::from(rows), json!([["1", "slow"], ["2", "slow"], ["3", "quick"]]));
    Ok(())
}

/// Kills a step in this mode at each moment, and runs it again: the table then has these rows.
fn killed_at_any_moment(mode: &str, expected: &Value) -> Result<()> {
    for point in ["task-before-close", "driver-before-commit", "commit-before-put", "driver-after-commit"] {
        let fault = Fault::new(point)?;
        let step = |values: &str| -> Result<Submit> {
            let table = format!(
                "[[table]]\nname = \"silver.words\"\n{mode}\nkeys = [\"id\"]\nsequence_by = \"n\"\n\
                 delete_when = \"op = 'd'\"\nomit = [\"op\"]\n\
                 sql = \"SELECT * FROM (VALUES {values}) AS t(id, n, word, op)\"\n"
            );
            Ok(Submit::local().arg(fault.workspace.job("changes", &table)?))
        };
        step("(1, 1, 'a', 'i'), (2, 1, 'a', 'i'), (3, 1, 'a', 'i')")?.run()?.succeeded()?;
        let changes = "(1, 2, 'b', 'u'), (2, 3, 'a', 'd'), (4, 2, 'b', 'i')";
        let killed = step(changes)?.envs(&fault.environment(&format!("{point}=kill"))).run()?;
        assert!(killed.code == -1 && fault.fired(point).is_some(), "{point} was not reached: {killed}");
        step(changes)?.run()?.succeeded()?;
        // It is older than the deletion, which the table remembers.
        step("(2, 2, 'late', 'u')")?.run()?.succeeded()?;
        let rows = Oracle::new().rows(&fault.workspace.table("silver.words"))?;
        assert_eq!(&Value::from(rows), expected, "{point}");
    }
    Ok(())
}

#[test]
fn a_merge_that_is_killed_at_any_moment_is_as_if_it_had_run_once_after_the_next_one() -> Result<()> {
    killed_at_any_moment("mode = \"merge\"", &json!([["1", "2", "b"], ["3", "1", "a"], ["4", "2", "b"]]))
}

#[test]
fn a_history_that_is_killed_at_any_moment_has_each_version_once_after_the_next_run() -> Result<()> {
    let versions = json!([
        ["1", "1", "a", "1", "2"],
        ["1", "2", "b", "2", null],
        ["2", "1", "a", "1", "3"],
        ["3", "1", "a", "1", null],
        ["4", "2", "b", "2", null],
    ]);
    killed_at_any_moment("mode = \"scd2\"\nlate = \"ignore\"", &versions)
}

#[test]
fn a_leader_that_dies_before_its_answer_or_its_launch_has_one_application_and_runs_it() -> Result<()> {
    for point in ["submit-before-propose", "submit-after-propose", "leader-before-launch"] {
        let fault = Fault::new(point)?;
        let environment = fault.environment(&format!("{point}=kill"));
        let cluster = Cluster::builder().masters(3).envs(&environment).start(1)?;
        let leader = cluster.masters.leader()?;
        let victim = cluster.masters.pid(leader)?;
        // Asked first: a follower would get to the first point too.
        let (first, others) = (cluster.masters.address(leader)?, cluster.master_url());
        let url = others.replacen("lake://", &format!("lake://{first},"), 1);
        let submit = Submit::new().envs(&environment).args(["--master", &url]);
        let run = submit.arg(&fault.job).run()?.succeeded().context(point)?;
        assert_eq!(fault.fired(point), Some(victim), "{point} was not reached: {run}");
        assert_ne!(cluster.masters.leader()?, leader, "{point}");
        let list = cluster.submit().args(["--list", "--output", "json"]).run()?.succeeded()?.json()?;
        let applications = list.get("applications").and_then(Value::as_array).map(Vec::len);
        assert_eq!(applications, Some(1), "{point}: {list}");
        fault.assert_right()?;
    }
    Ok(())
}

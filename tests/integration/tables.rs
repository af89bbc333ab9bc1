//! `lake table` over the table of a job: a reader that is not ours finds the same rows after each verb, or those that the table
//! had.

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::fixture::{Workspace, numbers_csv};
use lake_tests::oracle::Oracle;
use lake_tests::process::binary;
use lake_tests::submit::{Run, Submit};
use serde_json::{Value, json};

const JOB: &str = r#"
[[source]]
name = "numbers"
format = "csv"
path = "numbers.csv"

[[table]]
name = "bronze.numbers"
from = "numbers"
mode = "append"
"#;
const TABLE: &str = "bronze.numbers";
/// Files are so small that each of the ten partitions is worth being clustered.
const CLUSTERED: &str = r#"
[job]
name = "clustered"
version = 2

[warehouse]
root = "warehouse"

[[source]]
name = "numbers"
format = "csv"
path = "numbers.csv"

[[table]]
name = "bronze.numbers"
from = "numbers"
mode = "overwrite"
partition_by = ["bucket"]
cluster_by = ["amount", "id"]
target_file_size = "2KiB"
"#;

struct Tables {
    workspace: Workspace,
}

impl Tables {
    /// `lake table` with the job beside it.
    fn run(&self, words: &[&str]) -> Result<Run> {
        let job = self.workspace.path().join("job.toml");
        Submit::new().program(binary("lake")?).arg("table").args(words).arg("--job").arg(job).run()
    }

    /// The document of a verb that succeeds.
    fn json(&self, words: &[&str]) -> Result<Value> {
        self.run(&[words, &["--output", "json"]].concat())?.succeeded()?.json()
    }

    fn rows(&self) -> Result<Vec<Value>> {
        Oracle::new().rows(&self.workspace.table(TABLE))
    }
}

#[test]
fn a_run_is_compared_with_the_one_before_it_and_taken_back() -> Result<()> {
    let workspace = Workspace::new()?;
    let job = workspace.job("daily", JOB)?;
    for rows in [10, 3] {
        workspace.file("numbers.csv", numbers_csv(rows))?;
        Submit::local().arg(&job).run()?.succeeded()?;
    }
    let tables = Tables { workspace };
    let compared = tables.json(&["diff", TABLE, "--from", "1", "--to", "2"])?;
    assert_eq!((&compared["added"], &compared["removed"]), (&json!(3), &json!(0)), "{compared}");

    let history = tables.json(&["history", TABLE])?;
    let run = |commit: &str| history.pointer(commit).and_then(Value::as_str).unwrap_or_default().to_owned();
    let (last, first) = (run("/commits/0/run"), run("/commits/1/run"));
    let broken = tables.json(&["bisect", TABLE, "count(*) <= 10"])?;
    assert_eq!(
        (&broken["is_broken"], broken.pointer("/broken_by/run")),
        (&json!(true), Some(&json!(last))),
        "{broken}"
    );
    tables.run(&["undo", &first])?.failed("invalid-job", "undo-loss", &[TABLE, last.as_str(), "--allow-loss"])?;
    tables.run(&["undo", &last, "--dry-run"])?.succeeded()?;
    assert_eq!(tables.rows()?.len(), 13);
    let undone = tables.json(&["undo", &last])?;
    assert_eq!(undone.pointer("/tables/0/restored_version"), Some(&json!(1)), "{undone}");
    assert_eq!(tables.rows()?.len(), 10);
    Ok(())
}

#[test]
fn a_table_has_the_same_rows_for_every_reader_while_it_is_kept_in_order() -> Result<()> {
    let workspace = Workspace::new()?;
    let job = workspace.job("daily", JOB)?;
    workspace.file("numbers.csv", numbers_csv(10))?;
    for _ in 0..3 {
        Submit::local().arg(&job).run()?.succeeded()?;
    }
    let tables = Tables { workspace };
    let rows = tables.rows()?;
    assert_eq!(rows.len(), 30);

    let listed = tables.json(&["list"])?;
    let table = listed.pointer("/tables/0").cloned().unwrap_or_default();
    assert_eq!((&table["name"], &table["rows"], &table["version"]), (&json!(TABLE), &json!(30), &json!(3)));
    let history = tables.json(&["history", TABLE, "--limit", "1"])?;
    assert_eq!(history.pointer("/commits/0/job"), Some(&json!("daily")), "{history}");

    let files = tables.workspace.data_files(TABLE).len();
    assert_eq!(tables.json(&["optimize", TABLE])?["files_removed"], json!(files));
    assert_eq!(tables.rows()?, rows);
    tables.run(&["restore", TABLE, "--version", "1"])?.succeeded()?;
    assert_eq!(tables.rows()?.len(), 10);
    tables.run(&["restore", TABLE, "--version", "4"])?.succeeded()?;
    assert_eq!(tables.rows()?, rows);

    let short = ["vacuum", TABLE, "--retain", "0s"];
    tables.run(&short)?.failed("invalid-job", "retention", &["versions 0 to 5 could not be read", "--allow-loss"])?;
    let removed = tables.json(&[&short[..], &["--allow-loss"]].concat())?;
    assert_eq!((&removed["files"], tables.workspace.data_files(TABLE).len()), (&json!(files), 1));
    assert_eq!(tables.rows()?, rows);
    tables.run(&["restore", TABLE, "--version", "1"])?.failed("not-found", "files-gone", &["part-"])?;
    // The next run finds the table as it has to be.
    Submit::local().arg(&job).run()?.succeeded()?;
    assert_eq!(tables.rows()?.len(), 40);
    Ok(())
}

#[test]
fn a_pinned_version_outlasts_a_vacuum_and_is_read_and_restored_by_its_name() -> Result<()> {
    let workspace = Workspace::new()?;
    let job = workspace.job("daily", JOB)?;
    workspace.file("numbers.csv", numbers_csv(10))?;
    for _ in 0..3 {
        Submit::local().arg(&job).run()?.succeeded()?;
    }
    let tables = Tables { workspace };
    tables.run(&["pin", TABLE, "close", "--version", "1"])?.succeeded()?;
    tables.run(&["pin", TABLE, "close"])?.failed("invalid-job", "pin-taken", &["version 1"])?;
    let pinned = tables.json(&["pins", TABLE])?;
    assert_eq!(pinned.pointer("/pins/0/name"), Some(&json!("close")), "{pinned}");
    tables.run(&["optimize", TABLE])?.succeeded()?;
    tables.run(&["vacuum", TABLE, "--retain", "0s", "--allow-loss"])?.succeeded()?;
    assert_eq!(tables.rows()?.len(), 30);

    let sql = |text: &str| -> Result<Run> {
        Submit::new().program(binary("lake")?).args(["sql", text, "--output", "csv", "--job"]).arg(&job).run()
    };
    let read = sql("SELECT count(id) AS n FROM bronze.numbers VERSION AS OF 'close'")?.succeeded()?;
    assert_eq!(read.stdout.lines().last(), Some("10"), "{}", read.stdout);
    assert_eq!(tables.json(&["diff", TABLE, "--from", "close"])?["added"], json!(20));
    assert_eq!(tables.json(&["restore", TABLE, "--pin", "close", "--dry-run"])?["restored_version"], json!(1));
    sql("RESTORE bronze.numbers TO VERSION AS OF 'close'")?.succeeded()?;
    assert_eq!(tables.rows()?.len(), 10);
    assert_eq!(tables.json(&["unpin", TABLE, "close"])?["pins"], json!([]));
    tables.run(&["restore", TABLE, "--pin", "close"])?.failed("not-found", "table-version", &["no pin 'close'"])?;
    Ok(())
}

#[test]
fn workers_of_a_cluster_merge_files_on_request() -> Result<()> {
    let workspace = Workspace::new()?;
    let job = workspace.job("daily", JOB)?;
    workspace.file("numbers.csv", numbers_csv(10))?;
    for _ in 0..3 {
        Submit::local().arg(&job).run()?.succeeded()?;
    }
    let tables = Tables { workspace };
    let rows = tables.rows()?;
    let cluster = Cluster::start()?;
    let merged = tables.json(&["optimize", TABLE, "--master", &cluster.master_url()])?;
    assert_eq!((&merged["files_added"], tables.rows()?), (&json!(1), rows), "{merged}");
    let applications = cluster.submit().arg("--list").run()?.succeeded()?;
    assert!(applications.stdout.contains("lake table"), "{}", applications.stdout);
    Ok(())
}

#[test]
fn workers_of_a_cluster_compare_versions_and_find_the_run_that_broke_a_condition() -> Result<()> {
    let workspace = Workspace::new()?;
    let job = workspace.job("daily", JOB)?;
    for rows in [3, 10, 5] {
        workspace.file("numbers.csv", numbers_csv(rows))?;
        Submit::local().arg(&job).run()?.succeeded()?;
    }
    let tables = Tables { workspace };
    tables.run(&["optimize", TABLE])?.succeeded()?;
    let cluster = Cluster::start()?;
    let master = cluster.master_url();
    for words in [
        vec!["diff", TABLE, "--from", "1", "--keys", "id"],
        // One of the versions has no file of its own.
        vec!["diff", TABLE, "--from", "1", "--to", "2"],
        vec!["bisect", TABLE, "id <= 3"],
        vec!["bisect", TABLE, "count(*) <= 13"],
    ] {
        let here = tables.json(&words)?;
        let there = tables.json(&[words.as_slice(), &["--master", master.as_str()]].concat())?;
        assert_eq!(there, here, "{words:?}");
    }
    let applications = cluster.submit().arg("--list").run()?.succeeded()?;
    let ours = applications.stdout.lines().filter(|line| line.contains("lake table"));
    assert_eq!(ours.count(), 4, "{}", applications.stdout);
    Ok(())
}

#[test]
fn a_table_is_clustered_by_the_workers_after_its_step_which_then_has_nothing_to_do() -> Result<()> {
    let workspace = Workspace::new()?;
    let job = workspace.file("job.toml", CLUSTERED)?;
    workspace.file("numbers.csv", numbers_csv(40_000))?;
    let cluster = Cluster::start()?;
    cluster.submit().arg(&job).run()?.succeeded()?;
    let tables = Tables { workspace };
    let newest = |tables: &Tables| -> Result<Value> {
        let history = tables.json(&["history", TABLE, "--limit", "1"])?;
        Ok(history.pointer("/commits/0").cloned().unwrap_or_default())
    };
    let clustered = newest(&tables)?;
    assert_eq!(clustered["operation"], json!("OPTIMIZE"), "{clustered}");
    let sql = "SELECT count(*) AS n, count(DISTINCT id) AS ids, sum(id) AS sum FROM t";
    let found = Oracle::new().query(&tables.workspace.table(TABLE), sql)?;
    assert_eq!(found, [json!(["40000", "40000", "800020000"])]);
    cluster.submit().arg(&job).run()?.succeeded()?;
    assert_eq!(newest(&tables)?["version"], clustered["version"]);
    Ok(())
}

//! `lake-submit --upgrade`: what version 2 changes on the data of a job, and the file that gets it.

use std::fs;

use anyhow::Result;
use lake_tests::fixture::Workspace;
use lake_tests::submit::Submit;
use serde_json::json;

/// A job that fills one table from `numbers.csv`.
fn job(table: &str, sql: &str) -> String {
    format!(
        "[[source]]\nname = \"numbers\"\nformat = \"csv\"\npath = \"numbers.csv\"\n\n\
         [[table]] # the only one\nname = \"{table}\"\nmode = \"overwrite\"\nsql = \"{sql}\"\n"
    )
}

#[test]
fn differences_are_shown_and_only_the_version_is_written() -> Result<()> {
    let workspace = Workspace::with_numbers(10)?;
    let path = workspace.job("halves", &job("gold.halves", "SELECT id, bucket / 2 AS half FROM numbers"))?;
    let text = fs::read_to_string(&path)?;

    let submit = Submit::new().args(["--upgrade", "--dry-run", "--output", "json"]).arg(&path);
    let document = submit.run()?.succeeded()?.json()?;
    let step = json!({
        "table": "gold.halves",
        "result": "other-rows",
        "rows": 5,
        "of": 10,
        "examples": [{ "column": "half", "before": "0.0", "after": "0.5" }],
        "types": [{ "column": "half", "before": "bigint", "after": "double" }],
    });
    assert_eq!(document, json!({ "job": "halves", "steps": [step] }));
    assert_eq!(fs::read_to_string(&path)?, text);

    let run = Submit::new().arg("--upgrade").arg(&path).run()?.succeeded()?;
    assert!(run.stdout.contains("gold.halves: other rows: 5 of 10\n      half: 0.0 -> 0.5\n"), "{run}");
    let name = "name = \"halves\"\n";
    assert_eq!(fs::read_to_string(&path)?, text.replacen(name, &format!("{name}version = 2\n"), 1));
    assert!(!workspace.path().join("warehouse").exists(), "a table was written");

    let again = Submit::new().arg("--upgrade").arg(&path).run()?.succeeded()?;
    assert!(again.stderr.contains("nothing to do"), "{again}");
    Ok(())
}

#[test]
fn a_job_with_a_step_that_version_2_refuses_stays_as_it_is() -> Result<()> {
    let workspace = Workspace::with_numbers(10)?;
    let sql = "SELECT id, CAST(DATE '2026-01-02' AS int) AS day FROM numbers";
    let path = workspace.job("days", &job("gold.days", sql))?;
    let text = fs::read_to_string(&path)?;
    let run = Submit::new().arg("--upgrade").arg(&path).run()?;
    let run = run.failed("invalid-job", "upgrade", &["version 2 refuses gold.days", "stays as it is"])?;
    assert!(run.stdout.contains("gold.days: refused: ") && run.stdout.contains("write unix_date("), "{run}");
    assert_eq!(fs::read_to_string(&path)?, text);
    Ok(())
}

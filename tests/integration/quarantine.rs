//! Runs and replays that are killed between the moments of a quarantine: the next one finishes them, and each row is in one of
//! the two tables, once.

use std::collections::BTreeMap;

use anyhow::Result;
use lake_tests::fixture::Workspace;
use lake_tests::oracle::Oracle;
use lake_tests::submit::Submit;
use serde_json::Value;

/// Between any two of these moments: the files are written, the note is, the table has its commit, the quarantine has its own,
/// the note is removed.
const POINTS: [&str; 4] =
    ["driver-before-commit", "driver-after-note", "driver-after-commit", "quarantine-after-commit"];

/// A table that reads each file once, and takes the words that fulfil `check`.
fn job(workspace: &Workspace, check: &str) -> Result<Submit> {
    let tables = format!(
        r#"
[[source]]
name = "words"
format = "csv"
path = "words/"
schema = {{ id = "bigint", word = "string" }}
incremental = true

[[table]]
name = "bronze.words"
from = "words"
mode = "append"

[[table.expect]]
name = "is_word"
check = "{check}"
action = "quarantine"
"#
    );
    Ok(Submit::local().arg(workspace.job("words", &tables)?))
}

const STRICT: &str = "word <> '?' AND word <> '!'";
const LENIENT: &str = "word <> '!'";

/// Runs it until `point` is reached, where it is killed.
fn killed_at(point: &str, submit: Submit, workspace: &Workspace) -> Result<()> {
    let fired = workspace.path().join(format!("fired-{point}"));
    std::fs::create_dir_all(&fired)?;
    let environment = [("LAKE_FAULT_POINTS", format!("{point}=kill")), ("LAKE_FAULT_DIR", fired.display().to_string())];
    let environment: BTreeMap<String, String> =
        environment.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    let run = submit.envs(&environment).run()?;
    anyhow::ensure!(run.code == -1 && fired.join(format!("{point}.1")).exists(), "{point} was not reached: {run}");
    Ok(())
}

/// The numbers of the words in a table.
fn ids(workspace: &Workspace, table: &str) -> Result<Vec<String>> {
    let rows = Oracle::new().rows(&workspace.table(table))?;
    let id = |row: &Value| row.get(0).and_then(Value::as_str).unwrap_or_default().to_owned();
    Ok(rows.iter().map(id).collect())
}

#[test]
fn a_run_that_is_killed_at_any_moment_of_its_quarantine_is_finished_by_the_next_one() -> Result<()> {
    for point in POINTS {
        let workspace = Workspace::new()?;
        workspace.file("words/a.csv", "id,word\n1,one\n2,?\n")?;
        killed_at(point, job(&workspace, STRICT)?, &workspace)?;
        workspace.file("words/b.csv", "id,word\n3,!\n4,four\n")?;
        job(&workspace, STRICT)?.run()?.succeeded()?;
        assert_eq!(ids(&workspace, "bronze.words")?, ["1", "4"], "{point}");
        assert_eq!(ids(&workspace, "bronze.words_quarantine")?, ["2", "3"], "{point}");
    }
    Ok(())
}

#[test]
fn a_replay_that_is_killed_at_any_moment_is_finished_by_the_next_one() -> Result<()> {
    for point in POINTS {
        let workspace = Workspace::new()?;
        workspace.file("words/a.csv", "id,word\n1,one\n2,?\n3,!\n4,four\n")?;
        job(&workspace, STRICT)?.run()?.succeeded()?;
        assert_eq!(ids(&workspace, "bronze.words_quarantine")?, ["2", "3"], "{point}");
        let replay = || Ok::<_, anyhow::Error>(job(&workspace, LENIENT)?.args(["--replay", "bronze.words"]));
        killed_at(point, replay()?, &workspace)?;
        replay()?.run()?.succeeded()?;
        assert_eq!(ids(&workspace, "bronze.words")?, ["1", "2", "4"], "{point}");
        assert_eq!(ids(&workspace, "bronze.words_quarantine")?, ["3"], "{point}");
    }
    Ok(())
}

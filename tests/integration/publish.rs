//! A job of five tables with `publish = "together"` whose driver dies at each point of its publication.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::fixture::Workspace;
use lake_tests::oracle::Oracle;
use lake_tests::submit::Submit;
use serde_json::Value;

/// Each with whether the run is published when its driver dies there.
const POINTS: [(&str, bool); 5] = [
    ("driver-after-commit", false),
    ("publish-after-prepare", false),
    ("publish-before-decision", false),
    ("publish-after-decision", true),
    ("publish-after-table", true),
];
const TABLES: [&str; 5] = ["t.a", "t.b", "t.c", "t.d", "t.e"];

/// Each table has the rows of all files once.
fn job(workspace: &Workspace) -> Result<PathBuf> {
    let mut text = "[job]\nname = \"five\"\nversion = 2\npublish = \"together\"\n[warehouse]\nroot = \"warehouse\"\n\
                    [[source]]\nname = \"words\"\nformat = \"csv\"\npath = \"words/\"\nincremental = true\n\
                    schema = { id = \"bigint\" }\n"
        .to_owned();
    let steps = [
        ("words", "\"append\""),
        ("stream(t.a)", "\"append\""),
        ("stream(t.b)", "\"merge\"\nkeys = [\"id\"]"),
        ("t.c", "\"overwrite\""),
        ("stream(t.a)", "\"append\""),
    ];
    for (name, (from, mode)) in TABLES.into_iter().zip(steps) {
        text.push_str(&format!("[[table]]\nname = \"{name}\"\nfrom = \"{from}\"\nmode = {mode}\n"));
    }
    workspace.file("job.toml", text)
}

pub(crate) fn kill_at(point: &str, workspace: &Workspace) -> Result<BTreeMap<String, String>> {
    let fired = workspace.path().join("fired");
    std::fs::create_dir_all(&fired)?;
    let environment = [("LAKE_FAULT_POINTS", format!("{point}=kill")), ("LAKE_FAULT_DIR", fired.display().to_string())];
    Ok(environment.map(|(name, value)| (name.to_owned(), value)).into())
}

/// Rows of each table, as `deltalake` reads them.
fn counts(workspace: &Workspace) -> Result<Vec<u64>> {
    TABLES.iter().map(|table| Oracle::new().count(&workspace.table(table))).collect()
}

#[test]
fn a_killed_run_is_in_all_tables_or_in_none_and_the_next_one_doubles_nothing() -> Result<()> {
    let workspace = Workspace::new()?;
    let job = job(&workspace)?;
    workspace.file("words/0.csv", "id\n0\n")?;
    Submit::local().arg(&job).run()?.succeeded()?;
    let reader = "[job]\nname = \"reader\"\n[warehouse]\nroot = \"warehouse\"\n\
                  [[table]]\nname = \"t.copy\"\nfrom = \"t.d\"\nmode = \"overwrite\"\n";
    let reader = workspace.file("reader.toml", reader)?;
    for ((point, is_published), before) in POINTS.into_iter().zip(1..) {
        workspace.file(&format!("words/{before}.csv"), format!("id\n{before}\n"))?;
        let run = Submit::local().arg(&job).envs(&kill_at(point, &workspace)?).run()?;
        assert_eq!(run.code, -1, "{point} was not reached: {run}");
        // Another job reads one table that has not followed yet, which brings all of them up to date.
        Submit::local().arg(&reader).run()?.succeeded()?;
        assert_eq!(counts(&workspace)?, [before + u64::from(is_published); 5], "{point}");
        Submit::local().arg(&job).run()?.succeeded()?;
        assert_eq!(counts(&workspace)?, [before + 1; 5], "{point}");
    }
    Ok(())
}

#[test]
fn a_driver_that_dies_in_its_publication_is_started_again_and_the_rows_are_there_once() -> Result<()> {
    for point in ["driver-after-commit", "publish-after-table"] {
        let workspace = Workspace::new()?;
        let job = job(&workspace)?;
        workspace.file("words/0.csv", "id\n0\n1\n")?;
        let cluster = Cluster::builder().envs(&kill_at(point, &workspace)?).start(1)?;
        let status = cluster.wait_finished(&cluster.submit_detached(|submit| submit.arg(&job))?)?;
        assert_eq!(status.get("attempt").and_then(Value::as_u64), Some(2), "{point}: {status}");
        assert_eq!(counts(&workspace)?, [2; 5], "{point}");
    }
    Ok(())
}

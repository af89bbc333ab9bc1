//! Steps whose rows go through a script in Python.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use lake_tests::cluster::Cluster;
use lake_tests::fixture::Workspace;
use lake_tests::oracle::Oracle;
use lake_tests::submit::Submit;
use serde_json::json;

const JOB: &str = "[[source]]\nname = \"words\"\nformat = \"csv\"\npath = \"words.csv\"\n\n\
     [[table]]\nname = \"silver.words\"\nfrom = \"words\"\npython_file = \"count.py\"\nmode = \"overwrite\"\naudit = true\n\
     columns = { word = \"string not null\", letters = \"bigint\" }\n";
/// It also leaves a file of its own, whose rows are no rows of the table.
const COUNT: &str = "import pyarrow.compute as pc\nimport pyarrow.parquet as pq\n\ndef transform(rows):\n    \
     pq.write_table(rows, 'own.parquet')\n    \
     return rows.select(['word']).append_column('letters', pc.utf8_length(rows['word']))\n";

/// A Python with pyarrow.
fn python() -> Result<PathBuf> {
    let python = std::env::var("LAKE_TEST_PYTHON").context("LAKE_TEST_PYTHON is not set: scripts/test sets it")?;
    Ok(std::path::absolute(python)?)
}

/// `lake-submit` in local mode, where `python3` is that Python.
fn local() -> Result<Submit> {
    let python = python()?;
    let folder = python.parent().map(Path::display).context("a program without a folder")?;
    let path = std::env::var("PATH").unwrap_or_default();
    Ok(Submit::local().env("PATH", &format!("{folder}:{path}")))
}

fn workspace(script: &str) -> Result<(Workspace, PathBuf)> {
    let workspace = Workspace::new()?;
    workspace.file("words.csv", "id,word\n1,lake\n2,météo\n")?;
    workspace.file("count.py", script)?;
    let job = workspace.job("words", JOB)?;
    Ok((workspace, job))
}

#[test]
fn a_script_makes_the_rows_of_a_table_here_and_on_a_cluster() -> Result<()> {
    let (workspace, job) = workspace(COUNT)?;
    let cluster = Cluster::builder().worker_argument(&format!("--python={}", python()?.display())).start(2)?;
    for (submit, root) in [(local()?, "local"), (cluster.submit(), "cluster")] {
        let root = workspace.url(root);
        submit.warehouse(&root).arg(&job).run()?.succeeded()?;
        let table = format!("{root}/silver/words");
        let rows = Oracle::new().query(&table, "SELECT word, letters, _source AS source FROM t ORDER BY word")?;
        assert_eq!(rows, [json!(["lake", "4", "words"]), json!(["météo", "5", "words"])], "{root}");
    }
    Ok(())
}

#[test]
fn a_script_that_fails_says_where() -> Result<()> {
    for (script, texts) in [
        ("def transform(rows):\n    return rows['name']\n", ["count.py", "line 2: KeyError"]),
        ("def transform(rows):\n    return rows\n", ["count.py", "no column 'letters'"]),
        ("def change(rows):\n    return rows\n", ["count.py", "no function transform"]),
        (
            "import sys\n\ndef transform(rows):\n    yield rows.append_column('letters', rows['id'])\n    sys.exit(0)\n",
            ["count.py", "before it had given all rows"],
        ),
    ] {
        let (_workspace, job) = workspace(script)?;
        local()?.arg(&job).run()?.failed("invalid-job", "script", &texts)?;
    }
    Ok(())
}

#[test]
fn workers_run_no_script_unless_their_operator_has_named_a_python() -> Result<()> {
    let (_workspace, job) = workspace(COUNT)?;
    let cluster = Cluster::builder().start(1)?;
    cluster.submit().arg(&job).run()?.failed("invalid-job", "script-python", &["--python"])?;
    Ok(())
}

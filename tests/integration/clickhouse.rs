//! Rows that a job sends to ClickHouse, read back by its own engine.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};
use lake_tests::fixture::Workspace;
use lake_tests::http::request;
use lake_tests::process::Process;
use lake_tests::submit::{Run, Submit};

const SERVER: &str = include_str!("../harness/rust/clickhouse.py");

/// A job whose export has the rows of `words.csv`.
fn job(workspace: &Workspace, name: &str, address: &str) -> Result<PathBuf> {
    let rest = format!(
        "[connection.events]\nkind = \"clickhouse\"\nurl = \"http://{address}\"\nuser = \"lake\"\n\
         password = {{ env = \"EVENTS_PASSWORD\" }}\n\
         [[source]]\nname = \"words\"\nformat = \"csv\"\npath = \"words.csv\"\n\
         schema = {{ id = \"bigint\", word = \"string\", day = \"date\", amount = \"decimal(10,2)\" }}\n\
         [[table]]\nname = \"gold.words\"\nsql = \"SELECT id, word, day, amount FROM words\"\nmode = \"overwrite\"\n\
         [[export]]\nname = \"words\"\nfrom = \"gold.words\"\nconnection = \"events\"\ntable = \"shop.words\"\n\
         mode = \"replace\"\n"
    );
    workspace.job(name, &rest)
}

#[test]
#[ignore = "the engine of ClickHouse is large: scripts/test clickhouse installs it and runs this test"]
fn clickhouse_has_the_rows_of_the_last_run_and_others_do_not_replace_them() -> Result<()> {
    let workspace = Workspace::new()?;
    let engine = workspace.path().join("clickhouse");
    std::fs::create_dir(&engine)?;
    let python = std::env::var("LAKE_TEST_CLICKHOUSE").context("scripts/test clickhouse sets LAKE_TEST_CLICKHOUSE")?;
    let mut server = Command::new(python);
    server.args(["-c", SERVER]).arg(&engine);
    let mut server = Process::start("clickhouse", server, workspace.path())?;
    let address = server.listening("clickhouse")?;
    let ask = |sql: &str| -> Result<String> {
        let path = format!("POST /?query={}", sql.replace(' ', "%20"));
        Ok(request(&address, &path, &[("X-ClickHouse-Key", "right")], "")?.text()?.to_owned())
    };
    let run = |name: &str, password: &str| -> Result<Run> {
        Submit::local().env("EVENTS_PASSWORD", password).arg(job(&workspace, name, &address)?).run()
    };

    for rows in ["1,one,2026-01-31,1.50\n2,it's,1969-07-20,-0.01\n", "3,three,,\n"] {
        workspace.file("words.csv", format!("id,word,day,amount\n{rows}"))?;
        run("daily", "right")?.succeeded()?;
        let found = ask("SELECT * FROM shop.words ORDER BY id FORMAT CSV")?;
        let expected = match rows.lines().count() {
            2 => "1,\"one\",\"2026-01-31\",1.5\n2,\"it's\",\"1969-07-20\",-0.01\n",
            _ => "3,\"three\",\\N,\\N\n",
        };
        assert_eq!(found, expected);
        assert_eq!(ask("SELECT count() FROM system.tables WHERE database = 'shop'")?, "1\n");
    }
    let other = run("other", "right")?;
    assert!(other.code == 2 && other.stderr.contains("export-owner"), "{other}");
    let denied = run("daily", "wrong")?;
    assert!(denied.code == 9 && denied.stderr.contains("export-denied"), "{denied}");
    assert_eq!(ask("SELECT id FROM shop.words")?, "3\n");
    Ok(())
}

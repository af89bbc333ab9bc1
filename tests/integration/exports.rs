//! Rows that a job sends into a database, over drivers that die around the commit there: all of a table, or what is new.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::fixture::Workspace;
use lake_tests::postgres::Postgres;
use lake_tests::submit::Submit;
use serde_json::Value;

const JOB: &str = r#"
[connection.shop]
kind = "postgres"
url = { env = "SHOP_URL" }

[[source]]
name = "words"
format = "csv"
path = "words.csv"
schema = { id = "bigint", word = "string" }

[[table]]
name = "gold.words"
from = "words"
mode = "overwrite"

[[export]]
name = "shop_words"
sql = "SELECT id, word FROM gold.words"
connection = "shop"
table = "public.words"
mode = "append"
"#;

const POINTS: [&str; 2] = ["export-before-commit", "export-after-commit"];
const WORDS: &str = "SELECT string_agg(w::text, ' ' ORDER BY id) FROM words w";

#[test]
fn rows_are_sent_once_when_drivers_die_before_and_after_the_commit() -> Result<()> {
    let server = Postgres::start()?;
    server.psql("crm", "CREATE TABLE words (id int, word text)")?;
    let workspace = Workspace::new()?;
    workspace.file("words.csv", "id,word\n1,one\n2,two\n")?;
    let job = workspace.job("exported", JOB)?;
    let fired = workspace.path().join("fired");
    let cluster = with_faults(&server, &fired)?;
    for runs in 1..=2 {
        let id = cluster.submit_detached(|submit| submit.arg(&job))?;
        let status = cluster.wait_finished(&id)?;
        // Both faults are in the first run.
        let attempt = if runs == 1 { 3 } else { 1 };
        assert_eq!(status.get("attempt").and_then(Value::as_u64), Some(attempt), "{status}");
        let counts = server.psql("crm", "SELECT count(*), count(DISTINCT id) FROM words")?;
        assert_eq!(counts.trim(), format!("{}|2", 2 * runs));
    }
    for point in POINTS {
        assert!(fired.join(format!("{point}.1")).exists(), "{point} was not reached");
    }
    Ok(())
}

#[test]
fn each_new_row_is_sent_once_when_drivers_die_before_and_after_the_commit() -> Result<()> {
    let server = Postgres::start()?;
    let workspace = Workspace::new()?;
    let job = JOB
        .replace("path = \"words.csv\"", "path = \"in/\"\nincremental = true")
        .replace("\"overwrite\"", "\"append\"")
        .replace("FROM gold.words", "FROM stream(gold.words)");
    let job = workspace.job("exported", &job)?;
    std::fs::create_dir(workspace.path().join("in"))?;
    let cluster = with_faults(&server, &workspace.path().join("fired"))?;
    // Both faults are in the first run, and nothing is new in the third.
    for (file, attempt, expected) in [
        (Some(("in/a.csv", "id,word\n1,one\n2,two\n")), 3, "(1,one) (2,two)"),
        (Some(("in/b.csv", "id,word\n3,three\n")), 1, "(1,one) (2,two) (3,three)"),
        (None, 1, "(1,one) (2,two) (3,three)"),
    ] {
        if let Some((name, rows)) = file {
            workspace.file(name, rows)?;
        }
        let id = cluster.submit_detached(|submit| submit.arg(&job))?;
        let status = cluster.wait_finished(&id)?;
        assert_eq!(status.get("attempt").and_then(Value::as_u64), Some(attempt), "{status}");
        assert_eq!(server.psql("crm", WORDS)?, expected);
    }
    Ok(())
}

#[test]
fn rows_are_inserted_updated_and_deleted_as_in_the_table_whose_changes_are_sent() -> Result<()> {
    let server = Postgres::start()?;
    server.psql("crm", "CREATE TABLE words (id int PRIMARY KEY, word text, note text DEFAULT 'new')")?;
    server.psql("crm", "INSERT INTO words VALUES (9, 'nine', 'theirs')")?;
    let workspace = Workspace::new()?;
    let job = JOB
        .replace("\"overwrite\"", "\"overwrite\"\nproperties = { \"delta.enableChangeDataFeed\" = true }")
        .replace("word FROM gold.words", "word, _op, _sequence FROM stream(gold.words)")
        .replace("\"append\"", "\"upsert\"\nkeys = [\"id\"]\non_change = \"apply\"");
    let job = workspace.job("exported", &job)?;
    let submit = |options: &[&str]| Submit::local().env("SHOP_URL", &server.url()).args(options).arg(&job).run();

    workspace.file("words.csv", "id,word\n1,one\n2,two\n")?;
    submit(&[])?.failed("invalid-job", "no-cursor", &["--start-at beginning"])?;
    submit(&["--start-at", "beginning"])?.succeeded()?;
    assert_eq!(server.psql("crm", WORDS)?, "(1,one,new) (2,two,new) (9,nine,theirs)");

    // Two commits are one export. A row that is updated keeps what the export does not send.
    server.psql("crm", "UPDATE words SET note = 'kept' WHERE id = 2")?;
    workspace.file("words.csv", "id,word\n2,second\n3,three\n4,four\n")?;
    submit(&["--only", "gold.words"])?.succeeded()?;
    workspace.file("words.csv", "id,word\n2,zwei\n3,three\n")?;
    submit(&[])?.succeeded()?;
    assert_eq!(server.psql("crm", WORDS)?, "(2,zwei,kept) (3,three,new) (9,nine,theirs)");

    // What has not changed is not sent again.
    server.psql("crm", "DELETE FROM words WHERE id = 3")?;
    submit(&["--only", "export.shop_words"])?.succeeded()?;
    submit(&["--full-refresh"])?.failed("invalid-job", "export-refresh", &["empty it first"])?;
    assert_eq!(server.psql("crm", WORDS)?, "(2,zwei,kept) (9,nine,theirs)");
    server.psql("crm", "DELETE FROM words")?;
    submit(&["--full-refresh"])?.succeeded()?;
    assert_eq!(server.psql("crm", WORDS)?, "(2,zwei,new) (3,three,new)");
    Ok(())
}

/// A cluster whose drivers die once at each of [`POINTS`], and note that in the new folder `fired`.
fn with_faults(server: &Postgres, fired: &Path) -> Result<Cluster> {
    std::fs::create_dir(fired)?;
    let faults = [
        ("LAKE_FAULT_POINTS", POINTS.map(|point| format!("{point}=kill")).join(",")),
        ("LAKE_FAULT_DIR", fired.display().to_string()),
    ];
    let faults: BTreeMap<String, String> = faults.map(|(name, value)| (name.to_owned(), value)).into();
    Cluster::builder().envs(&faults).env("SHOP_URL", &server.url()).start(1)
}

//! `python_file`: a script between a query and its table.

use super::mistakes::{assert_one, table};
use super::streams::following;
use super::*;

const KEYS: &str = "name = \"a.b\"\nfrom = \"rows\"\nmode = \"append\"\npython_file = \"sql/broken.sql\"\n";

#[test]
fn a_script_is_read_as_it_is() {
    let pipeline = read(&table(&format!("{KEYS}columns = {{ id = \"bigint\" }}\n")));
    let pipeline = pipeline.unwrap_or_else(|errors| panic!("{errors}"));
    let script = pipeline.tables[0].script.as_ref().unwrap();
    assert_eq!(script.file, "sql/broken.sql");
    assert!(script.text.contains("${dz}"), "parameters are not put into it: {}", script.text);
    let json = serde_json::to_string(&pipeline).unwrap();
    assert_eq!(serde_json::from_str::<Pipeline>(&json).unwrap(), pipeline);
}

#[test]
fn a_script_needs_columns_and_its_file() {
    assert_one(&table(KEYS), "job.toml:13:15: error[missing-key]: table.columns", "which columns it gives");
    let columns = "columns = { id = \"bigint\" }\n";
    let missing = format!("{}{columns}", KEYS.replace("sql/broken.sql", "none.py"));
    assert_one(&table(&missing), "job.toml:13:15: error[sql-file]: table.python_file", "'none.py' cannot be read");
    let omitted = format!("{KEYS}{columns}omit = [\"op\"]\n").replace("append", "merge") + "keys = [\"id\"]\n";
    assert_one(&table(&omitted), "job.toml:15:1: error[key-combination]: table.omit", "a table of its own");
}

#[test]
fn a_script_gets_new_rows_and_no_changes() {
    let keys = "mode = \"merge\"\nkeys = [\"id\"]\npython_file = \"sql/broken.sql\"\ncolumns = { id = \"bigint\" }\n";
    let skipped = table(&format!("name = \"a.b\"\nfrom = \"stream(s.t)\"\non_change = \"skip\"\n{keys}"));
    assert!(read(&skipped).is_ok(), "{:?}", read(&skipped));
    for changes in ["from = \"orders\"\n", "from = \"stream(s.t)\"\non_change = \"apply\"\n"] {
        let errors = read(&following(&format!("{changes}{keys}"))).unwrap_err();
        let [error] = errors.list() else { panic!("{errors}") };
        assert!(error.to_string().contains("error[key-combination]: table.python_file"), "{error}");
    }
}

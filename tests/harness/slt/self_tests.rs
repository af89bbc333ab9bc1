//! Files that must fail. `tests/sql/format.slt` has the expectations that pass.

use anyhow::{Context, Result, ensure};
use sqllogictest::harness::Trial;

use crate::client::Dialect;
use crate::deployment::Mode;
use crate::script::Script;
use crate::{run, trial};

const WRONG_ROWS: &str = "query result mismatch";

pub(crate) fn trials() -> [Trial; 3] {
    [
        trial("runner::wrong_expectations_fail", wrong_expectations_fail),
        trial("runner::a_file_that_reaches_no_worker_fails", a_file_that_reaches_no_worker_fails),
        trial("runner::unknown_labels_fail", unknown_labels_fail),
    ]
}

fn wrong_expectations_fail() -> Result<()> {
    let wrong_rows = [
        "query T\nSELECT 1\n----\n2",
        "query T\nSELECT 1\n----",
        "query T\nSELECT 1\n----\n1\n1",
        "query T\nVALUES (1), (2)\n----\n2\n1",
        "query T\nSELECT 'NULL'\n----\nNULL",
        "query T\nSELECT ''\n----\nNULL",
        "query T\nSELECT NULL\n----\n\"\"",
        "query T\nSELECT ' '\n----\n\"\"",
        "query T\nSELECT 'a '\n----\na",
        "query T\nSELECT 'a  b'\n----\na b",
        "query TT\nSELECT 'a | b', 'c'\n----\na | b | c",
        "query T header\nSELECT 1 AS a\n----\nb\n1",
    ];
    for dialect in Dialect::ALL {
        let report = failure(&wrong_rows.join("\n\n"), dialect, Mode::Local)?;
        ensure!(report.matches(WRONG_ROWS).count() == wrong_rows.len(), report);
    }
    for (text, message, count) in [
        ("query T columns\nSELECT abs(-1)\n----\n2", WRONG_ROWS, 2),
        ("query TT\nSELECT 1\n----\n1", "columns mismatch", 1),
        ("query error\nSELECT 1", "expected to fail", 1),
        ("query error overflow\nSELECT nothing", "expected to fail", 1),
        ("statement ok\nDROP TABLE nothing", "statement failed", 1),
    ] {
        let report = failure(text, Dialect::Spark, Mode::Local)?;
        ensure!(report.matches(message).count() == count, report);
    }
    Ok(())
}

fn a_file_that_reaches_no_worker_fails() -> Result<()> {
    let text = "statement ok\nCREATE TABLE t AS SELECT 1 AS n\n\nquery T\nSELECT 1\n----\n1";
    let report = failure(text, Dialect::Spark, Mode::Cluster)?;
    ensure!(report.starts_with("on the cluster: no query has reached a worker"), report);
    Ok(())
}

fn unknown_labels_fail() -> Result<()> {
    for text in ["onlyif sprak\nquery T\nSELECT 1\n----\n1", "query T colums\nSELECT abs(1)\n----\n1"] {
        let report = failure(text, Dialect::Spark, Mode::Local)?;
        ensure!(report.contains(": expected"), report);
    }
    Ok(())
}

fn failure(text: &str, dialect: Dialect, mode: Mode) -> Result<String> {
    let outcome = Script::new(sqllogictest::parse(text)?).and_then(|script| run(script, dialect, mode));
    Ok(format!("{:#}", outcome.err().with_context(|| format!("expected a failure of:\n{text}"))?))
}

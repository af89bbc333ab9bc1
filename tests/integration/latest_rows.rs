//! The latest row of each key on a cluster.

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::fixture::Workspace;
use lake_tests::history::written;
use lake_tests::oracle::Oracle;
use lake_tests::submit::app_id;

const JOB: &str = r#"
[job]
name = "latest"
version = 2

[warehouse]
root = "warehouse"

[[source]]
name = "numbers"
kind = "files"
format = "csv"
path = "numbers.csv"
schema = { id = "bigint", bucket = "int", amount = "decimal(12,2)" }

[[table]]
name = "silver.latest"
mode = "overwrite"
sql = """
SELECT id FROM (SELECT id, row_number() OVER (PARTITION BY nullif(id % 700, 3) ORDER BY id DESC) AS rn FROM numbers) AS n
WHERE rn = 1
"""

[[table]]
name = "silver.expected"
mode = "overwrite"
sql = "SELECT id FROM numbers WHERE id > 19300"
"#;

#[test]
fn a_table_gets_the_latest_row_of_each_key() -> Result<()> {
    let cluster = Cluster::builder().start(2)?;
    let workspace = Workspace::with_numbers(20_000)?;
    let job = workspace.file("job.toml", JOB)?;
    let driver = cluster.submit_detached(|submit| submit.arg(&job))?;
    let app = app_id(&cluster.wait_finished(&driver)?)?;
    let latest = Oracle::new().rows(&workspace.table("silver.latest"))?;
    assert_eq!(latest.len(), 700);
    assert_eq!(latest, Oracle::new().rows(&workspace.table("silver.expected"))?);

    // Our operator has the name of the window, which would give out all 20,000 rows.
    let record = written(&cluster.masters.data_directory(0).join("history"), &app)?;
    let operators =
        record.queries_of("silver.latest").flat_map(|query| &query.stages).flat_map(|stage| &stage.operators);
    let windows = operators.filter(|operator| operator.name == "BoundedWindowAggExec");
    let rows: Vec<u64> = windows.map(|window| window.metrics.output_rows).collect();
    assert_eq!(rows, [700], "{:?}", record.queries);
    Ok(())
}

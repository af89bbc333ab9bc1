//! `GROUP BY` on a cluster has the same answer with and without `quick_aggregates`.

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::fixture::Workspace;
use lake_tests::oracle::Oracle;

const JOB: &str = r#"
[job]
name = "groups"
version = 2

[job.engine]
quick_aggregates = IS_ON

[warehouse]
root = "warehouse"

[[source]]
name = "numbers"
kind = "files"
format = "csv"
path = "numbers.csv"
schema = { id = "bigint", bucket = "int", amount = "decimal(12,2)" }

[[table]]
name = "gold.totals"
mode = "overwrite"
sql = """
SELECT nullif(bucket, 3) AS part, id % 7 AS rest, count(*) AS n, sum(id) AS ids, sum(amount) AS total,
       avg(amount) AS mean, min(amount) AS smallest
FROM numbers GROUP BY nullif(bucket, 3), id % 7
"""
"#;

#[test]
fn sums_of_spark_are_the_same_with_and_without_quick_aggregates() -> Result<()> {
    let mut cluster = Cluster::builder().worker_argument("--log-level=info,lake_engine=debug").start(2)?;
    let mut answers = Vec::new();
    // Off comes first, because the logs keep the lines of both runs.
    for is_on in [false, true] {
        let workspace = Workspace::with_numbers(20_000)?;
        let job = workspace.file("job.toml", JOB.replace("IS_ON", &is_on.to_string()))?;
        cluster.submit().arg(&job).run()?.succeeded()?;
        let logs = [cluster.worker(0)?.stderr(), cluster.worker(1)?.stderr()].concat();
        assert_eq!(logs.contains("quick aggregation started"), is_on, "{logs}");
        answers.push(Oracle::new().rows(&workspace.table("gold.totals"))?);
    }
    assert_eq!(answers[0].len(), 70);
    assert_eq!(answers[0], answers[1]);
    Ok(())
}

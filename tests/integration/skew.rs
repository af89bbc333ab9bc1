//! A join whose rows all have one key is shared by the tasks of a cluster.

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::fixture::Workspace;
use lake_tests::oracle::Oracle;
use lake_tests::postgres::Postgres;
use serde_json::json;

use crate::repeatable::NUMBERS;

/// The planner believes that both sides are large, so both go through a shuffle. Two tasks read the orders.
const JOB: &str = r#"
[connection.crm]
kind = "postgres"
url = { env = "CRM_URL" }

[[source]]
name = "customers"
connection = "crm"
query = "SELECT n AS id FROM numbers(1, 9) AS n"

[[source]]
name = "early"
connection = "crm"
query = "SELECT n AS id, 7::bigint AS buyer FROM numbers(1, 200000) AS n"

[[source]]
name = "late"
connection = "crm"
query = "SELECT n AS id, 7::bigint AS buyer FROM numbers(200001, 400000) AS n"

[[table]]
name = "gold.orders"
mode = "overwrite"
sql = """
SELECT o.id, o.buyer
FROM customers c JOIN (SELECT id, buyer FROM early UNION ALL SELECT id, buyer FROM late) o ON c.id = o.buyer
"""
"#;

#[test]
fn both_tasks_write_rows_of_a_hot_key_and_each_row_is_there_once() -> Result<()> {
    let server = Postgres::start()?;
    server.psql("crm", NUMBERS)?;
    let cluster = Cluster::builder().env("CRM_URL", &server.url()).start(2)?;
    for (is_adapted, files) in [(true, 2), (false, 1)] {
        let workspace = Workspace::new()?;
        let job = workspace.job("hot-key", JOB)?;
        let switch = format!("job.engine.adapted_stages={is_adapted}");
        cluster.submit().arg("--conf").arg(switch).arg(&job).run()?.succeeded()?;
        let counts = "SELECT count(*), count(DISTINCT id) FROM t";
        assert_eq!(Oracle::new().query(&workspace.table("gold.orders"), counts)?, [json!(["400000", "400000"])]);
        assert_eq!(workspace.data_files("gold.orders").len(), files, "{is_adapted}");
    }
    Ok(())
}

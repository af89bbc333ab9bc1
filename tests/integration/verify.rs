//! `lake-submit --verify`: groups that are refreshed from changes, beside a run over everything.

use std::path::PathBuf;

use anyhow::Result;
use lake_tests::fixture::Workspace;
use lake_tests::process::binary;
use lake_tests::submit::Submit;
use serde_json::{Value, json};

const JOB: &str = r#"
[job]
name = "shop"
version = 2

[warehouse]
root = "warehouse"

[[source]]
name = "orders"
format = "csv"
path = "orders.csv"
schema = { id = "bigint", city = "string", customer = "string", amount = "bigint" }

[[table]]
name = "silver.orders"
from = "orders"
mode = "merge"
keys = ["id"]
missing = "delete"
properties = { "delta.enableChangeDataFeed" = true }

[[table]]
name = "gold.cities"
mode = "merge"
keys = ["city"]
refresh = "incremental"
sql = """
SELECT city, sum(amount) AS total, count(*) AS orders, min(amount) AS lowest, count(DISTINCT customer) AS customers
FROM silver.orders
GROUP BY city
"""
"#;

/// The job, whose source now has these lines.
fn job_over(workspace: &Workspace, orders: &str) -> Result<PathBuf> {
    workspace.file("orders.csv", format!("id,city,customer,amount\n{orders}"))?;
    workspace.file("job.toml", JOB)
}

fn cities(workspace: &Workspace) -> Result<Value> {
    let query = "SELECT city, total, orders, lowest, customers FROM gold.cities ORDER BY city";
    let sql = Submit::new().program(binary("lake")?).args(["sql", query, "--output", "json", "--warehouse"]);
    sql.arg(workspace.path().join("warehouse")).run()?.succeeded()?.json()
}

fn city(name: &str, [total, orders, lowest, customers]: [i64; 4]) -> Value {
    json!({ "city": name, "total": total, "orders": orders, "lowest": lowest, "customers": customers })
}

#[test]
fn sums_counts_minima_and_distinct_counts_are_those_of_a_run_over_everything() -> Result<()> {
    let workspace = Workspace::new()?;
    for (orders, expected) in [
        (
            "1,Linz,ann,1\n2,Linz,bob,5\n3,Linz,bob,7\n4,Graz,eve,2\n",
            vec![city("Graz", [2, 1, 2, 1]), city("Linz", [13, 3, 1, 2])],
        ),
        // The least amount goes, with the only order of its customer. Another order is changed, and one is new.
        (
            "2,Linz,bob,5\n3,Linz,bob,9\n4,Graz,eve,2\n5,Graz,ann,1\n",
            vec![city("Graz", [3, 2, 1, 2]), city("Linz", [14, 2, 5, 1])],
        ),
        // An order moves to another group, and the one that it leaves is empty.
        ("2,Linz,bob,5\n3,Linz,bob,9\n4,Linz,eve,2\n", vec![city("Linz", [16, 3, 2, 2])]),
    ] {
        let job = job_over(&workspace, orders)?;
        Submit::local().arg(&job).run()?.succeeded()?;
        assert_eq!(cities(&workspace)?, Value::Array(expected));
        let verified = Submit::new().args(["--verify", "--output", "json"]).arg(&job).run()?.succeeded()?.json()?;
        assert_eq!(verified, json!({ "job": "shop", "tables": [{ "table": "gold.cities", "result": "same-rows" }] }));
    }
    Ok(())
}

#[test]
fn a_refresh_is_planned_before_the_table_that_it_reads_is_there() -> Result<()> {
    let workspace = Workspace::new()?;
    let job = job_over(&workspace, "1,Linz,ann,1\n")?;
    let run = Submit::local().arg("--dry-run").arg(&job).run()?.succeeded()?;
    assert!(run.stdout.contains("gold.cities"), "{run}");
    Ok(())
}

#[test]
fn a_table_that_lacks_a_change_is_found_and_stays_as_it_is() -> Result<()> {
    let workspace = Workspace::new()?;
    Submit::local().arg(job_over(&workspace, "1,Linz,ann,1\n2,Graz,bob,5\n")?).run()?.succeeded()?;
    let before = cities(&workspace)?;
    let job = job_over(&workspace, "1,Linz,ann,3\n2,Graz,bob,5\n")?;
    Submit::local().args(["--only", "silver.orders"]).arg(&job).run()?.succeeded()?;
    let run = Submit::new().arg("--verify").arg(&job).run()?.failed("data-quality", "verify", &["gold.cities"])?;
    assert!(run.stdout.contains("gold.cities: other rows: 1 of 2"), "{run}");
    assert_eq!(cities(&workspace)?, before);
    Ok(())
}

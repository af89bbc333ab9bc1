//! A table that follows one of PostgreSQL by its log, over a driver that dies.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use lake_tests::cluster::Cluster;
use lake_tests::fixture::{Workspace, example, project};
use lake_tests::oracle::Oracle;
use lake_tests::postgres::Postgres;
use lake_tests::submit::Submit;
use serde_json::Value;

const JOB: &str = r#"
[connection.shop]
kind = "postgres"
url = { env = "SHOP_URL" }

[[source]]
name = "orders_wal"
connection = "shop"
table = "public.orders"
changes = true

[[table]]
name = "silver.orders"
from = "orders_wal"
mode = "merge"
keys = ["id"]
"#;

/// Ids and cities of the table, in the order of the ids.
fn orders(workspace: &Workspace) -> Result<Vec<String>> {
    let rows = Oracle::new().rows(&workspace.table("silver.orders"))?;
    let cell = |row: &Value, column: usize| row.get(column).and_then(Value::as_str).unwrap_or_default().to_owned();
    let mut orders: Vec<String> = rows.iter().map(|row| format!("{}|{}", cell(row, 0), cell(row, 1))).collect();
    orders.sort();
    Ok(orders)
}

#[test]
fn changes_come_once_when_the_driver_dies_between_its_commit_and_the_acknowledgement() -> Result<()> {
    let server = Postgres::start()?;
    let there = || -> Result<Vec<String>> {
        let rows = server.psql("crm", "SELECT id, city FROM orders ORDER BY 1")?;
        Ok(rows.lines().map(str::to_owned).collect())
    };
    let position = || server.psql("crm", "SELECT confirmed_flush_lsn FROM pg_replication_slots");
    server.psql(
        "crm",
        "CREATE TABLE orders (id int PRIMARY KEY, city text); INSERT INTO orders VALUES (1, 'Rom'), (2, 'Ulm')",
    )?;
    let workspace = Workspace::new()?;
    let job = workspace.job("followed", JOB)?;
    Submit::local().env("SHOP_URL", &server.url()).arg(&job).run()?.succeeded()?;
    assert_eq!(orders(&workspace)?, there()?);
    let copied = position()?;

    let fired = workspace.path().join("fired");
    std::fs::create_dir(&fired)?;
    let faults =
        [("LAKE_FAULT_POINTS", "driver-after-commit=kill".to_owned()), ("LAKE_FAULT_DIR", fired.display().to_string())];
    let faults: BTreeMap<String, String> = faults.map(|(name, value)| (name.to_owned(), value)).into();
    let cluster = Cluster::builder().envs(&faults).env("SHOP_URL", &server.url()).start(1)?;
    server.psql("crm", "UPDATE orders SET city = 'Bonn' WHERE id = 1; DELETE FROM orders WHERE id = 2; INSERT INTO orders VALUES (3, 'Kiel')")?;
    let id = cluster.submit_detached(|submit| submit.arg(&job))?;
    let status = cluster.wait_finished(&id)?;
    assert!(fired.join("driver-after-commit.1").exists(), "the fault did not happen");
    assert_eq!(status.get("attempt").and_then(Value::as_u64), Some(2), "{status}");
    assert_eq!(orders(&workspace)?, there()?);
    let acknowledged = position()?;
    assert_ne!(acknowledged, copied, "the second driver did not move the slot");

    server.psql("crm", "INSERT INTO orders VALUES (4, 'Linz'); UPDATE orders SET id = 5 WHERE id = 3")?;
    let id = cluster.submit_detached(|submit| submit.arg(&job))?;
    cluster.wait_finished(&id)?;
    assert_eq!(orders(&workspace)?, there()?);
    let commits = Oracle::new().commits(&workspace.table("silver.orders"))?;
    let last = commits.last().context("the table has no commit")?;
    assert!(last.transactions.len() > 1, "{last:?}");
    Ok(())
}

#[test]
fn the_example_counts_the_sales_that_the_shop_has() -> Result<()> {
    let job = project()?.join("tests/integration/followed/job.toml");
    let run = Submit::new().arg("--test").arg(&job).run()?.succeeded()?;
    assert!(run.stdout.starts_with("job follow: 1 test, 0 failed\n"), "{run}");
    let (server, workspace) = (Postgres::start()?, Workspace::new()?);
    server.script("crm", &project()?.join("tests/integration/followed/setup.sql"))?;
    let root = workspace.url("lake");
    let submit = Submit::local().env("SHOP_URL", &server.url()).warehouse(&root).args(["--trigger", "once"]).arg(&job);
    for change in [
        "SELECT 1",
        "UPDATE sales SET pieces = 9, sold_on = '2026-10-01' WHERE sale_id < 5; DELETE FROM sales WHERE sale_id > 190",
    ] {
        server.psql("crm", change)?;
        submit.run()?.succeeded()?;
        let days = server.psql(
            "crm",
            "SELECT sold_on, count(*), sum(pieces), trim_scale(sum(amount)) FROM sales GROUP BY 1 ORDER BY 1",
        )?;
        let rows = Oracle::new().rows(&format!("{root}/gold/daily_sales"))?;
        let cells = |row: &Value| -> Vec<String> {
            row.as_array().into_iter().flatten().map(|cell| cell.as_str().unwrap_or_default().to_owned()).collect()
        };
        let found: Vec<String> = rows.iter().map(|row| cells(row).join("|")).collect();
        assert_eq!(found, days.lines().collect::<Vec<_>>(), "{change}");
    }
    Ok(())
}

#[test]
fn the_live_shop_has_the_same_sales_in_gold_after_each_change() -> Result<()> {
    let job = example("live")?;
    let run = Submit::new().arg("--test").arg(&job).run()?.succeeded()?;
    assert!(run.stdout.starts_with("job live: 1 test, 0 failed\n"), "{run}");
    let (server, workspace) = (Postgres::start()?, Workspace::new()?);
    server.script("crm", &project()?.join("examples/live/setup.sql"))?;
    let root = workspace.url("lake");
    let submit = Submit::local().env("SHOP_URL", &server.url()).warehouse(&root).args(["--trigger", "once"]).arg(&job);
    for change in [
        "SELECT 1",
        "UPDATE salesorder SET pieces = 9, ordered_at = ordered_at + INTERVAL '1 day' WHERE order_id < 5; \
         DELETE FROM salesorder WHERE order_id BETWEEN 900 AND 1100; UPDATE customer SET country = 'CH' WHERE customer_id = 1",
    ] {
        server.psql("crm", change)?;
        submit.run()?.succeeded()?;
        let there = server.psql(
            "crm",
            "SELECT count(*), sum(n), sum(pieces) FROM (SELECT count(*) AS n, sum(pieces) AS pieces FROM salesorder \
             GROUP BY date_trunc('minute', ordered_at)) AS minutes",
        )?;
        let minutes = Oracle::new().rows(&format!("{root}/gold/sales_by_minute"))?;
        let sum = |column: usize| -> i64 {
            let cells = minutes.iter().filter_map(|row| row.get(column)?.as_str()?.parse::<i64>().ok());
            cells.sum()
        };
        assert_eq!(format!("{}|{}|{}", minutes.len(), sum(1), sum(2)), there.trim(), "{change}");
    }
    let versions = Oracle::new().rows(&format!("{root}/gold/dim_customer"))?;
    assert_eq!(versions.len(), 501);
    Ok(())
}

//! Steps that read the same table again get its columns from the memory of their worker.

use anyhow::{Context, Result};
use lake_tests::cluster::Cluster;
use lake_tests::fixture::{Workspace, numbers_csv};
use lake_tests::http::get;
use lake_tests::oracle::Oracle;

const BRONZE: &str = r#"
[[source]]
name = "numbers"
kind = "files"
format = "csv"
path = "numbers.csv"
schema = { id = "bigint", bucket = "int", amount = "decimal(12,2)" }

[[table]]
name = "bronze.numbers"
from = "numbers"
mode = "overwrite"
"#;
/// One of two workers runs at least three of so many steps: one reads, one loads, one finds.
const STEPS: usize = 5;

#[test]
fn steps_over_one_table_find_its_columns_in_memory_and_get_their_own_rows() -> Result<()> {
    let mut cluster = Cluster::start()?;
    let workspace = Workspace::new()?;
    workspace.file("numbers.csv", numbers_csv(40_000))?;
    let mut steps = vec![BRONZE.to_owned()];
    for step in 0..STEPS {
        let sql = format!("SELECT id FROM bronze.numbers WHERE bucket <= {step}");
        steps.push(format!("[[table]]\nname = \"silver.up_to_{step}\"\nmode = \"overwrite\"\nsql = \"{sql}\"\n"));
    }
    let job = workspace.job("again", &steps.concat())?;
    cluster.submit().arg(&job).run()?.succeeded()?;

    for step in 0..STEPS {
        let rows = Oracle::new().count(&workspace.table(&format!("silver.up_to_{step}")))?;
        assert_eq!(usize::try_from(rows)?, 4_000 * (step + 1), "step {step}");
    }
    let mut hits = 0.0;
    for worker in 0..2 {
        let page = get(&cluster.worker_http_address(worker)?, "/metrics")?;
        let found = page.lines().find_map(|line| line.strip_prefix("lake_worker_column_cache_hits_total "));
        hits += found.context("no hits on the page")?.parse::<f64>()?;
    }
    assert!(hits > 0.0);
    Ok(())
}

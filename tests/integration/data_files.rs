//! The pages of our own Parquet encoder, as pyarrow reads them.

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::fixture::Workspace;
use lake_tests::oracle::Oracle;

const COPY: &str = r#"
[[source]]
name = "typed"
kind = "files"
format = "parquet"
path = "typed.parquet"

[[table]]
name = "bronze.typed"
from = "typed"
mode = "overwrite"
"#;

#[test]
fn pyarrow_finds_the_same_rows_of_every_type_also_through_filters() -> Result<()> {
    let cluster = Cluster::start()?;
    let (workspace, oracle) = (Workspace::new()?, Oracle::new());
    oracle.write_typed(&workspace.url("typed.parquet"))?;
    let job = workspace.job("typed", COPY)?;
    cluster.submit().arg(&job).run()?.succeeded()?;
    oracle.check_typed(&workspace.table("bronze.typed"))
}

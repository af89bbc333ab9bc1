//! What jobs may use of a worker's host: nothing of the daemons, and beside that only what the worker's options name.

use std::os::unix::fs::symlink;

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::fixture::{NUMBERS, Workspace, numbers_csv};

/// Reads a database whose URL is in the variable `NAME`.
const CRM: &str = r#"
[connection.crm]
kind = "postgres"
url = { env = "NAME" }

[[source]]
name = "numbers"
connection = "crm"
query = "SELECT 1 AS id"

[[table]]
name = "bronze.numbers"
from = "numbers"
mode = "append"
"#;

#[test]
fn a_job_uses_only_what_the_worker_allows_and_nothing_of_the_daemons() -> Result<()> {
    let (workspace, elsewhere) = (Workspace::new()?, Workspace::new()?);
    workspace.file("numbers.csv", numbers_csv(10))?;
    let not_named = elsewhere.file("numbers.csv", numbers_csv(10))?;
    // No URL, so that nothing is connected to in any case.
    let cluster = Cluster::builder().env("LAKE_GUARDED", "no-url").env("GUARDED", "no-url");
    let cluster = cluster.worker_argument("--allow-local").worker_argument(&workspace.path().display().to_string());
    let cluster = cluster.start(1)?;
    let of_daemon = cluster.work_directory(0).join("numbers.csv");
    std::fs::write(&of_daemon, numbers_csv(10))?;
    let link = workspace.path().join("link.csv");
    symlink(&of_daemon, &link)?;

    let job = workspace.job("guarded", NUMBERS)?;
    cluster.submit().arg(&job).run()?.succeeded()?;
    for (path, why) in [(not_named, "--allow-local of "), (of_daemon, "own programs"), (link, "own programs")] {
        let path = path.display().to_string();
        let job = workspace.job("guarded", &NUMBERS.replace("numbers.csv", &path))?;
        cluster.submit().arg(&job).run()?.failed("denied", "local-denied", &[&path, why])?;
    }
    for (name, why) in [("LAKE_GUARDED", "own programs"), ("GUARDED", "--allow-secret of ")] {
        let job = workspace.job("guarded", &CRM.replace("NAME", name))?;
        cluster.submit().arg(&job).run()?.failed("denied", "secret-denied", &["crm", name, why])?;
    }
    Ok(())
}

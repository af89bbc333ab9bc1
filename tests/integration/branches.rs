//! A job on a branch of a cluster: the masters keep it apart from production, and a publisher that dies publishes once.

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::collector::Collector;
use lake_tests::fixture::Workspace;
use lake_tests::http::get;
use lake_tests::oracle::Oracle;
use lake_tests::process::binary;
use lake_tests::submit::Submit;
use lake_tests::{DEADLINE, wait_for};

use crate::publish::kill_at;

const STEPS: &str = r#"
[[source]]
name = "words"
format = "csv"
path = "words.csv"

[[table]]
name = "bronze.words"
from = "words"
mode = "append"
  [[table.expect]]
  name = "has_word"
  check = "word IS NOT NULL"
  action = "fail"

[[table]]
name = "silver.words"
from = "bronze.words"
mode = "overwrite"
"#;

fn counts(workspace: &Workspace) -> Result<[u64; 2]> {
    Ok([Oracle::new().count(&workspace.table("bronze.words"))?, Oracle::new().count(&workspace.table("silver.words"))?])
}

#[test]
fn a_run_on_a_branch_sends_no_alert_and_is_in_no_history_of_a_table() -> Result<()> {
    let (chat, workspace) = (Collector::start()?, Workspace::new()?);
    let address = workspace.file("address", format!("{}/all\n", chat.url()))?.display().to_string();
    let cluster = Cluster::builder().master_argument("--alert-url-file").master_argument(&address).start(1)?;
    let job = workspace.job("words", STEPS)?;
    workspace.file("words.csv", "id,word\n1,a\n")?;
    cluster.submit().args(["--branch", "dev"]).arg(&job).run()?.succeeded()?;
    assert!(!workspace.path().join("warehouse/bronze/words/_delta_log").exists());
    let pages = cluster.masters.http_address(cluster.masters.leader()?)?;
    assert!(get(pages, "/")?.contains("words (branch dev)") && !get(pages, "/tables")?.contains("bronze.words"));

    workspace.file("words.csv", "id,word\n2,\n")?;
    cluster.submit().args(["--branch", "dev"]).arg(&job).run()?.failed("data-quality", "expectation", &[])?;
    // The look that finds this failure would find the earlier one, too.
    cluster.submit().arg(&job).run()?.failed("data-quality", "expectation", &[])?;
    wait_for("the alert of production", DEADLINE, || {
        get(pages, "/").ok()?.contains("Job words has failed").then_some(())
    })?;
    assert_eq!(chat.posted("/all").len(), 1);
    Ok(())
}

#[test]
fn a_branch_whose_publisher_dies_is_published_once_by_the_next_one() -> Result<()> {
    let workspace = Workspace::new()?;
    let job = workspace.job("words", STEPS)?;
    workspace.file("words.csv", "id,word\n1,a\n")?;
    Submit::local().arg(&job).run()?.succeeded()?;
    let publish = || {
        Ok::<_, anyhow::Error>(
            Submit::new().program(binary("lake")?).args(["branch", "publish", "dev", "--job"]).arg(&job),
        )
    };
    for (point, before) in ["publish-after-table", "branch-after-publish"].into_iter().zip(1..) {
        let on_branch = Submit::local().args(["--branch", "dev"]).arg(&job);
        on_branch.run()?.succeeded()?;
        assert_eq!(counts(&workspace)?, [before; 2]);
        assert_eq!(publish()?.envs(&kill_at(point, &workspace)?).run()?.code, -1, "{point} was not reached");
        on_branch.run()?.failed("conflict", "branch-closed", &["is being published"])?;
        publish()?.run()?.succeeded()?;
        assert_eq!(counts(&workspace)?, [before + 1; 2], "{point}");
        publish()?.run()?.failed("not-found", "branch", &["dev"])?;
    }
    Ok(())
}

//! Jobs that are objects of Kubernetes.

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::fixture::{NUMBERS, Workspace};
use lake_tests::kubernetes::Kubernetes;
use lake_tests::oracle::Oracle;
use lake_tests::process::binary;
use lake_tests::submit::Submit;
use lake_tests::{DEADLINE, wait_for};
use serde_json::{Value, json};

/// The state that the controller writes into the object.
fn state(kubernetes: &Kubernetes, name: &str, wanted: &str) -> Result<Value> {
    wait_for(&format!("{name} to be {wanted}"), DEADLINE, || {
        Some(kubernetes.object(name)?["status"].clone()).filter(|status| status["state"] == wanted)
    })
}

#[test]
fn an_object_runs_its_job_once_whatever_becomes_of_the_controller() -> Result<()> {
    let (cluster, kubernetes) = (Cluster::start()?, Kubernetes::start()?);
    let workspace = Workspace::with_numbers(1_000)?;
    let folder = workspace.path().display();
    // An object has no folder: every path is an absolute one.
    let job = std::fs::read_to_string(workspace.job("applied", NUMBERS)?)?
        .replace("root = \"warehouse\"", &format!("root = \"{folder}/warehouse\""))
        .replace("path = \"numbers.csv\"", &format!("path = \"{folder}/numbers.csv\""));
    kubernetes.apply("applied", &job);
    let controller = Submit::new().program(binary("lake")?).arg("controller").args(["--namespace", "lake"]);
    let controller = controller.args(["--api", &kubernetes.url(), "--master", &cluster.master_url()]);
    let mut first = controller.start(workspace.path())?;
    let done = state(&kubernetes, "applied", "FINISHED")?;
    first.kill()?;

    let mut second = controller.start(workspace.path())?;
    kubernetes.apply("refused", "[job]\nname = \"refused\"\n");
    let refused = state(&kubernetes, "refused", "FAILED")?;
    assert!(refused["message"].as_str().is_some_and(|why| why.contains("missing-key")), "{refused}");
    assert_eq!(kubernetes.object("applied").map(|object| object["status"].clone()), Some(done));
    let rows = Oracle::new().query(&workspace.table("bronze.numbers"), "SELECT count(*) FROM t")?;
    assert_eq!(rows, [json!(["1000"])]);

    kubernetes.delete("applied");
    wait_for("the object to go", DEADLINE, || kubernetes.object("applied").is_none().then_some(()))?;
    assert!(second.terminate()?.success());
    Ok(())
}

#[test]
fn an_object_runs_a_program_that_the_workers_have() -> Result<()> {
    let python = std::path::absolute(std::env::var("LAKE_TEST_PYTHON")?)?;
    let cluster = Cluster::builder().worker_argument(&format!("--python={}", python.display())).start(1)?;
    let (kubernetes, workspace) = (Kubernetes::start()?, Workspace::with_numbers(1)?);
    let folder = workspace.path().display();
    let program = "from pyspark.sql import SparkSession\nspark = SparkSession.builder.getOrCreate()\n\
                   spark.sql('CREATE SCHEMA bronze')\nspark.range(3).write.format('delta').saveAsTable('bronze.numbers')";
    std::fs::write(workspace.path().join("main.py"), program)?;
    let job = |main: &str| {
        format!(
            "[job]\nname = \"program\"\npublish = \"together\"\n[warehouse]\nroot = \"{folder}/warehouse\"\n\
             [program]\nmain = \"{main}\"\n"
        )
    };
    kubernetes.apply("shared", &job(&format!("local://{folder}/main.py")));
    kubernetes.apply("beside", &job("main.py"));
    let controller = Submit::new().program(binary("lake")?).arg("controller").args(["--namespace", "lake"]);
    let _controller =
        controller.args(["--api", &kubernetes.url(), "--master", &cluster.master_url()]).start(workspace.path())?;
    state(&kubernetes, "shared", "FINISHED")?;
    assert_eq!(Oracle::new().query(&workspace.table("bronze.numbers"), "SELECT count(*) FROM t")?, [json!(["3"])]);
    let refused = state(&kubernetes, "beside", "FAILED")?;
    assert!(refused["message"].as_str().is_some_and(|why| why.contains("local:///")), "{refused}");
    Ok(())
}

//! Functions of a PySpark program, which run in children of the workers where these have a Python, and else of the gateway.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use lake_tests::cluster::Cluster;
use lake_tests::fixture::{NUMBERS, Workspace};
use lake_tests::process::binary;
use lake_tests::submit::Submit;
use serde_json::{Value, json};

/// Each kind of function says whose child its process is.
const PROGRAM: &str = r#"
import json, os, sys
import pandas as pd
from pyspark.errors import PythonException
from pyspark.sql import SparkSession, functions as F

spark = SparkSession.builder.remote("sc://" + sys.argv[1]).getOrCreate()
numbers = spark.table("bronze.numbers").select("id")
parent = F.udf(lambda id: os.getppid(), "bigint")

def parts(frames):
    for frame in frames:
        yield pd.DataFrame({"parent": [os.getppid()], "n": [len(frame)]})

def group(frame):
    return pd.DataFrame({"parent": [os.getppid()], "n": [len(frame)]})

def rows(frame):
    return sorted(list(row) for row in frame.collect())

columns = "parent bigint, n bigint"
found = {
    "values": rows(numbers.select(parent("id").alias("parent")).groupBy("parent").count()),
    "parts": rows(numbers.mapInPandas(parts, columns).groupBy("parent").agg(F.sum("n"))),
    "groups": rows(numbers.withColumn("k", F.col("id") % 3).groupBy("k").applyInPandas(group, columns)),
}
old = parent("id")
old._expr._function._python_ver = "2.7"
try:
    numbers.select(old).collect()
except PythonException as error:
    found["version"] = str(error)
print(json.dumps(found), flush=True)
# When Python ends, grpc may wait for ever for a lock that one of its stopped threads holds.
os._exit(0)
"#;

/// A Python with pyspark-client and pandas.
fn python() -> Result<PathBuf> {
    let python = std::env::var("LAKE_TEST_PYTHON").context("LAKE_TEST_PYTHON is not set: scripts/test sets it")?;
    Ok(std::path::absolute(python)?)
}

/// Runs the program through a gateway for which every table is large. Returns what it has found, and the gateway's process id.
fn run(cluster: &Cluster) -> Result<(Value, u32)> {
    let workspace = Workspace::with_numbers(1000)?;
    let job = workspace.job("numbers", NUMBERS)?;
    Submit::local().arg(&job).run()?.succeeded()?;
    let url = cluster.master_url();
    let ports = ["--port", "0", "--flight-port", "0", "--connect-port", "0", "--http-port", "0"];
    let gateway = Submit::new().program(binary("lake")?).arg("gateway").args(ports);
    let gateway = gateway.args(["--master", url.as_str(), "--cluster-above", "1"]).arg("--python").arg(python()?);
    let gateway = gateway.arg("--warehouse").arg(workspace.path().join("warehouse"));
    let mut gateway = gateway.arg("--work-dir").arg(workspace.path().join("work")).start(workspace.path())?;
    let address = gateway.listening("connect")?;
    // Without a file the client takes itself for a test of Spark, and looks for an installation.
    let program = workspace.path().join("program.py");
    std::fs::write(&program, PROGRAM)?;
    let output = Command::new(python()?).arg(program).arg(address).env("no_grpc_proxy", "127.0.0.1").output()?;
    ensure!(output.status.success(), "{}\n{}", String::from_utf8_lossy(&output.stderr), gateway.stderr());
    Ok((serde_json::from_slice(&output.stdout)?, gateway.pid()))
}

/// All rows have gone through children of `parent`, and the function of another Python was refused there and in the gateway.
fn check(found: &Value, parent: u32) {
    assert_eq!(found["values"], json!([[parent, 1000]]));
    assert_eq!(found["parts"], json!([[parent, 1000]]));
    assert_eq!(found["groups"], json!([[parent, 333], [parent, 333], [parent, 334]]));
    let message = found["version"].as_str().unwrap_or_default();
    assert!(message.contains("was made by Python 2.7, and the gateway has Python 3."), "{found}");
}

#[test]
fn functions_of_a_large_query_run_in_children_of_a_worker() -> Result<()> {
    let mut cluster = Cluster::builder().worker_argument(&format!("--python={}", python()?.display())).start(1)?;
    let (found, _) = run(&cluster)?;
    check(&found, cluster.worker(0)?.pid());
    Ok(())
}

#[test]
fn functions_run_in_children_of_the_gateway_where_workers_have_no_python_that_starts() -> Result<()> {
    for builder in [Cluster::builder(), Cluster::builder().worker_argument("--python=/bin/false")] {
        let (found, gateway) = run(&builder.start(1)?)?;
        check(&found, gateway);
    }
    Ok(())
}

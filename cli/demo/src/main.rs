//! The program of `scripts/demo`: it runs a job with the driver of `lake submit --deploy-mode local`, and shows a table. Edge.
//!
//! Never here: a crate that a local job does not need, because a newcomer waits while it compiles.

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Result, bail};
use lake_engine_driver::{self as driver, Resources, Stop};
use lake_job_file::LoadOptions;
use lake_proto::program::{print, runtime_builder};
use lake_proto::quantity::counted;
use tokio::sync::watch;

const MEMORY_BYTES: usize = 1 << 30;
const MAX_SHOWN_ROWS: usize = 20;

fn main() -> Result<ExitCode> {
    if let Err(error) = runtime_builder().build()?.block_on(Box::pin(run())) {
        eprintln!("error: {error}");
        return Ok(ExitCode::FAILURE);
    }
    Ok(ExitCode::SUCCESS)
}

async fn run() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [job, table] = arguments.as_slice() else { bail!("expected a job.toml and the name of a table to show") };
    let options = LoadOptions::new(chrono::Utc::now().date_naive(), std::env::current_dir()?);
    let pipeline = lake_job_file::load(Path::new(job), &options)?;

    let spills = tempfile::tempdir()?;
    let cores = std::thread::available_parallelism()?.get();
    let resources = Resources { cores, memory_bytes: MEMORY_BYTES, spill_directory: spills.path().to_owned() };
    let progress = watch::Sender::default();
    for step in driver::run_local(pipeline.clone(), resources, progress, &Stop::default()).await? {
        let rows = counted(step.rows_out, "row");
        print(&format!("{:<28}{:<11}version {}, {rows}\n", step.table, step.outcome.to_lowercase(), step.version))?;
    }

    let warehouse = pipeline.warehouse_root.clone();
    let shown = driver::show(pipeline, table, MAX_SHOWN_ROWS).await?;
    Ok(print(&format!("\n{table}, {}:\n{}\nThe Delta tables are in {warehouse}\n", shown.extent, shown.rows))?)
}

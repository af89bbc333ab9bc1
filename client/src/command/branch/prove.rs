//! `lake branch prove`: a run of the past once more on a branch, beside what production has got from it. Edge.

use std::ffi::OsString;
use std::os::fd::AsFd as _;
use std::path::Path;
use std::process::Stdio;

use lake_engine_tables::maintain::branches::{self, BranchDiff};
use lake_engine_tables::maintain::{self, Warehouse};
use lake_job::BranchName;
use lake_proto::quantity::counted;
use lake_proto::visible::one_line;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use tokio::process::Command;

use super::options::Comparison;
use super::{diff, verdict};
use crate::command::load::absolute;
use crate::command::place::{Named, Place};
use crate::command::{print_answer, say};
use crate::command_line::find_program;
use crate::options::{Output, default_warehouse};
use crate::report::Failed;

/// Spark's, in the working directory.
const SPARK_WAREHOUSE: &str = "spark-warehouse";

/// Returns the exit code: that of the run if it fails, else that of the comparison.
pub(super) async fn run(
    named: Named<'_>,
    as_of_ms: i64,
    comparison: &Comparison,
    submission: &[OsString],
    output: Output,
) -> Result<u8, Failed> {
    let words = submission.iter().map(|word| word.to_string_lossy().into_owned());
    let words: Vec<String> = std::iter::once("lake-submit".to_owned()).chain(words).collect();
    let name: BranchName =
        format!("prove-{}", chrono::Utc::now().timestamp_millis()).parse().map_err(Fault::internal)?;
    let mut arguments = vec![format!("--branch={name}")];
    let place = if find_program(&words).is_some() {
        let default = default_warehouse().filter(|_| !Path::new(SPARK_WAREHOUSE).is_dir());
        let root = absolute(named.warehouse.or(default.as_deref()).unwrap_or(SPARK_WAREHOUSE))?;
        arguments.push(format!("--conf=spark.sql.warehouse.dir={root}"));
        Place::Warehouse(root)
    } else {
        arguments.extend(named.params.iter().map(|(name, value)| format!("--param={name}={value}")));
        let job = words.iter().find(|word| word.ends_with(".toml")).map(Path::new);
        Named { job: named.job.or(job), ..named }.place()?
    };
    let warehouse = place.warehouse()?;
    branches::create(&warehouse, &name, Some(as_of_ms)).await?;
    let code = submit(&arguments, submission).await?;
    if code != 0 {
        Box::pin(branches::drop_branch(&warehouse, &name)).await?;
        say("the run has failed, so nothing is compared");
        return Ok(code);
    }
    let mut found = Box::pin(diff(&warehouse, &name, comparison)).await?;
    // Spark keeps its names elsewhere.
    found.objects.clear();
    if found.tables.is_empty() {
        Box::pin(branches::drop_branch(&warehouse, &name)).await?;
        let message = "the run has written no table of this warehouse's branch, so nothing is proved: check --as-of, and give \
                       --warehouse the spark.sql.warehouse.dir of a program that sets its own";
        return Err(Fault::new(ErrorClass::NotFound, ErrorCode::Table, message).into());
    }
    print_answer(&found, output)?;
    let code = verdict(&found);
    if comparison.tables.is_empty() {
        Box::pin(warn_of_other_tables(&warehouse, &found, as_of_ms)).await?;
    }
    if code == 0 {
        Box::pin(branches::drop_branch(&warehouse, &name)).await?;
        say(format_args!(
            "proved: {} as in production",
            counted(u64::try_from(found.tables.len()).unwrap_or(u64::MAX), "table")
        ));
    } else {
        say(format_args!(
            "branch {name} stays: look at it with lake sql --branch {name}, and then run lake branch drop {name}"
        ));
    }
    Ok(code)
}

/// Production's run may have written a table that the trial has left out. Other jobs may have, too, so that is no failure.
async fn warn_of_other_tables(warehouse: &Warehouse, found: &BranchDiff, as_of_ms: i64) -> Result<(), Fault> {
    let tables = maintain::list(warehouse).await?.tables;
    let changed = tables.iter().filter(|table| table.committed_at_ms.is_some_and(|time| time > as_of_ms));
    let is_compared = |name: &str| found.tables.iter().any(|table| table.table == name);
    let others: Vec<&str> = changed.map(|table| table.name.as_str()).filter(|name| !is_compared(name)).collect();
    if !others.is_empty() {
        say(format_args!(
            "warning: production has also changed {} since --as-of, and this run has not: compare what it should write with --table",
            one_line(&others.join(", "))
        ));
    }
    Ok(())
}

/// Runs `lake submit` to its end. What it prints is no part of this command's answer.
async fn submit(ours: &[String], given: &[OsString]) -> Result<u8, Fault> {
    let failed = |error: std::io::Error| {
        Fault::new(ErrorClass::NotFound, "program-start", format!("cannot start lake submit: {error}"))
    };
    let stderr = std::io::stderr().as_fd().try_clone_to_owned().map_err(failed)?;
    let mut command = Command::new(std::env::current_exe().map_err(failed)?);
    command.arg0("lake-submit").args(ours).args(given).env_remove("LAKE_NO_WAIT").stdout(Stdio::from(stderr));
    let status = command.kill_on_drop(true).status().await.map_err(failed)?;
    Ok(status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(ErrorClass::Cancelled.exit_code()))
}

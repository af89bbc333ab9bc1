//! `lake branch`: the branches of a warehouse. Edge.
//!
//! `options` is its command line, and `prove` runs a program on one. Never here: what is done to a branch.

mod options;
mod prove;

use lake_engine_tables::catalog::User;
use lake_engine_tables::maintain::branches::{self, BranchDiff, BranchDiffOptions};
use lake_engine_tables::maintain::{Limits, Warehouse};
use lake_job::BranchName;
use lake_proto::{ErrorClass, Fault};

pub use self::options::BranchOptions;
use self::options::{Comparison, Verb};
use super::place::{check_folder, table_place};
use super::{print_answer, print_either, report_failure, say};
use crate::directory::Directory;
use crate::engine;
use crate::options::Output;
use crate::report::Failed;

/// Does what the command line says and returns the exit code.
pub(crate) async fn run(options: &BranchOptions) -> u8 {
    Box::pin(execute(options)).await.unwrap_or_else(|failed| report_failure(failed, options.common.output))
}

async fn execute(options: &BranchOptions) -> Result<u8, Failed> {
    let (named, output) = (options.common.named(None), options.common.output);
    if let (None, Some(root)) = (named.job, named.warehouse) {
        check_folder(root)?;
    }
    let warehouse = || Ok::<_, Failed>(named.place()?.warehouse()?);
    match &options.verb {
        Verb::List => print_answer(&branches::list(&warehouse()?).await?, output)?,
        Verb::Create { name, as_of } => print_answer(&branches::create(&warehouse()?, name, *as_of).await?, output)?,
        Verb::Diff { name, exit_code, comparison } => {
            let found = Box::pin(diff(&warehouse()?, name, comparison)).await?;
            print_answer(&found, output)?;
            return Ok(if *exit_code { verdict(&found) } else { 0 });
        }
        Verb::Publish { name, dry_run: true } => {
            print_answer(&Box::pin(branches::check_publication(&warehouse()?, name)).await?, output)?;
        }
        Verb::Publish { name, dry_run: false } => {
            let warehouse = warehouse()?;
            let published = Box::pin(branches::publish(&warehouse, name)).await;
            warehouse.flush().await;
            print_answer(&published?, output)?;
        }
        Verb::Drop { name } => {
            Box::pin(branches::drop_branch(&warehouse()?, name)).await?;
            print_either(output, &format!("branch {name} is dropped"), &serde_json::json!({ "branch": name }))?;
        }
        Verb::Prove { as_of, comparison, submission } => {
            return Box::pin(prove::run(named, *as_of, comparison, submission, output)).await;
        }
    }
    Ok(0)
}

async fn diff(warehouse: &Warehouse, name: &BranchName, comparison: &Comparison) -> Result<BranchDiff, Fault> {
    let directory = Directory::create(None)?;
    let keys = |(table, columns): &(String, String)| {
        Ok((table_place(table)?, columns.split(',').map(|column| column.trim().to_owned()).collect()))
    };
    let wanted = BranchDiffOptions {
        tables: comparison.tables.iter().map(|table| table_place(table)).collect::<Result<_, _>>()?,
        production_at_ms: comparison.until,
        keys: comparison.keys.iter().map(keys).collect::<Result<_, Fault>>()?,
        ignored: comparison.ignore.clone(),
        decimal_places: comparison.round,
        examples: comparison.examples,
        user: User::Administrator,
        limits: Limits::Own(engine::resources(directory.path())),
    };
    let found = Box::pin(branches::diff(warehouse, name, &wanted)).await?;
    for column in &found.unknown_columns {
        say(format_args!("warning: no compared table has the column '{column}' of --ignore"));
    }
    Ok(found)
}

/// The exit code for a difference that has been printed.
fn verdict(found: &BranchDiff) -> u8 {
    let differing: Vec<&str> = found.differing().into_iter().chain(found.objects.iter().map(String::as_str)).collect();
    if differing.is_empty() {
        return 0;
    }
    let message = format!("branch {} differs from production in {}", found.branch, differing.join(", "));
    report_failure(Fault::new(ErrorClass::DataQuality, "branch-differs", message), Output::Text)
}

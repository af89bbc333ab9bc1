//! `lake table`: shows tables and keeps them in order, in this process or with the workers of a cluster. Edge.
//!
//! `options` is its command line. Never here: what is done to a table.

mod options;

use std::fmt::Display;

use lake_engine_tables::maintain::{
    self, BisectOptions, Cluster, DiffOptions, Limits, OptimizeOptions, UndoOptions, VacuumOptions, Warehouse,
};
use lake_engine_warehouse::Masters;
use lake_job::AsOf;
use lake_proto::quantity::{count, counted};
use lake_proto::{ErrorClass, Fault, MASTER_SEARCH};
use lake_security::{bundle, source};
use serde::Serialize;

pub use self::options::TableOptions;
use self::options::Verb;
use super::place::{check_folder, table_place};
use super::{print_answer, report_failure, say};
use crate::directory::Directory;
use crate::engine;
use crate::report::Failed;

/// Does what the command line says and returns the exit code.
pub(crate) async fn run(options: &TableOptions) -> u8 {
    match Box::pin(execute(options)).await {
        Ok(()) => 0,
        Err(failed) => report_failure(failed, options.common.output),
    }
}

async fn execute(options: &TableOptions) -> Result<(), Failed> {
    let warehouse = warehouse(options)?;
    Box::pin(execute_verb(&warehouse, options)).await?;
    warehouse.flush().await;
    Ok(())
}

async fn execute_verb(warehouse: &Warehouse, options: &TableOptions) -> Result<(), Failed> {
    match &options.verb {
        Verb::Optimize { table, condition, cluster_by, target_size, master, total_executor_cores, dry_run } => {
            let wanted = OptimizeOptions {
                follows_delta: false,
                condition: condition.clone(),
                target_bytes: *target_size,
                cluster_by: cluster_by.clone(),
                dry_run: *dry_run,
                report: Some(|done, all| say(format_args!("{} of {} are done", count(done), counted(all, "file")))),
            };
            let directory = Directory::create(None)?;
            let (table, resources) = (table_place(table)?, engine::resources(directory.path()));
            let done = match master.as_deref().filter(|_| !dry_run) {
                Some(master) => {
                    let cluster = cluster(master, *total_executor_cores)?;
                    Box::pin(maintain::optimize_on(cluster, warehouse, &table, wanted, resources)).await?
                }
                None => Box::pin(maintain::optimize(warehouse, &table, wanted, resources)).await?,
            };
            show(&done, options)?;
        }
        Verb::Diff { table, from, to, keys, examples, master, total_executor_cores } => {
            let directory = Directory::create(None)?;
            let limits = limits(master.as_deref(), *total_executor_cores, warehouse, &directory)?;
            let wanted = DiffOptions { from: *from, to: *to, keys: keys.clone(), examples: *examples, limits };
            let found = maintain::diff(warehouse, &table_place(table)?, &wanted).await;
            wanted.limits.close().await;
            show(&found?, options)?;
        }
        Verb::Bisect { table, condition, from, to, pages, master, total_executor_cores } => {
            let directory = Directory::create(None)?;
            let (condition, pages) = (condition.clone(), pages.clone());
            let limits = limits(master.as_deref(), *total_executor_cores, warehouse, &directory)?;
            let wanted = BisectOptions { condition, from: *from, to: *to, pages, report, limits };
            let found = maintain::bisect(warehouse, &table_place(table)?, &wanted).await;
            wanted.limits.close().await;
            show(&found?, options)?;
        }
        Verb::Undo { run, dry_run, allow_loss } => {
            let wanted = UndoOptions { run: run.clone(), dry_run: *dry_run, allow_loss: *allow_loss };
            show(&maintain::undo(warehouse, &wanted).await?, options)?;
        }
        Verb::Restore { table, number, moment, pin, dry_run } => {
            let then = number.map(AsOf::Version).or(*moment).or(pin.map(AsOf::Pin));
            let then = then.ok_or_else(|| Fault::new(ErrorClass::InvalidJob, "usage", "name a version or a time"))?;
            show(&maintain::restore(warehouse, &table_place(table)?, then, *dry_run).await?, options)?;
        }
        Verb::Vacuum { table, retain, dry_run, allow_loss } => {
            let wanted = VacuumOptions {
                retain_since_ms: None,
                removes_strays: false,
                retain: *retain,
                dry_run: *dry_run,
                allow_loss: *allow_loss,
                report: Some(|files| say(format_args!("looked at {}", counted(files, "file")))),
            };
            show(&maintain::vacuum(warehouse, &table_place(table)?, wanted).await?, options)?;
        }
        Verb::Pin { table, name, then } => {
            show(&Box::pin(maintain::pin(warehouse, &table_place(table)?, *name, *then)).await?, options)?;
        }
        Verb::Pins { table } => show(&Box::pin(maintain::pins(warehouse, &table_place(table)?)).await?, options)?,
        Verb::Unpin { table, name } => {
            show(&Box::pin(maintain::unpin(warehouse, &table_place(table)?, *name)).await?, options)?;
        }
        Verb::List => {
            if let (None, Some(root)) = (&options.common.job, &options.common.warehouse) {
                check_folder(root)?;
            }
            show(&maintain::list(warehouse).await?, options)?;
        }
        Verb::Import { metastore, dry_run } => show(&warehouse.import(metastore, *dry_run).await?, options)?,
        Verb::Show { table } => show(&maintain::show(warehouse, &table_place(table)?).await?, options)?,
        Verb::History { table, limit } => {
            show(&maintain::history(warehouse, &table_place(table)?, *limit).await?, options)?;
        }
    }
    Ok(())
}

fn cluster(master: &str, cores: Option<u32>) -> Result<Cluster, Failed> {
    let masters = Masters::new(master, MASTER_SEARCH)?.by(source::way(None, master)?);
    Ok(Cluster { masters, certified: bundle::to_workers, most_cores: cores.unwrap_or(0) })
}

/// Where queries run: on so many cores of the cluster of these masters, or in this process.
fn limits(
    master: Option<&str>,
    cores: Option<u32>,
    warehouse: &Warehouse,
    directory: &Directory,
) -> Result<Limits, Failed> {
    let resources = engine::resources(directory.path());
    Ok(match master {
        Some(master) => Limits::on(cluster(master, cores)?, warehouse, resources),
        None => Limits::Own(resources),
    })
}

/// A large table takes its time.
fn report(version: i64, is_met: bool) {
    let verb = if is_met { "meets" } else { "breaks" };
    say(format_args!("version {version} {verb} the condition"));
}

fn show(found: &(impl Display + Serialize), options: &TableOptions) -> Result<(), Fault> {
    print_answer(found, options.common.output)
}

fn warehouse(options: &TableOptions) -> Result<Warehouse, Failed> {
    Ok(options.common.named(options.verb.table()).place()?.warehouse()?)
}

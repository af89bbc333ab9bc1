//! The job that is submitted with `--branch` and `--reproduce`. Edge.

use lake_job::{BranchName, Pipeline, Publish};
use lake_proto::{ErrorClass, Fault};

use crate::command::{load, say};
use crate::engine;
use crate::options::Options;
use crate::report::Failed;

/// The pipeline of `options.job` as it is to run.
pub(super) async fn pipeline(options: &Options) -> Result<Pipeline, Failed> {
    match (&options.reproduce, &options.branch) {
        (Some(run), _) => Box::pin(reproduction(options, run)).await,
        (None, Some(name)) => Ok(on_branch(load::pipeline(options)?, name)?),
        (None, None) => load::pipeline(options),
    }
}

fn on_branch(whole: Pipeline, name: &BranchName) -> Result<Pipeline, Fault> {
    let pipeline = whole.clone().on_branch(name.clone());
    for table in whole.tables.iter().filter(|table| pipeline.tables.iter().all(|kept| kept.name != table.name)) {
        say(format_args!(
            "note: {} follows a database and does not run on a branch: its table is read as it is",
            table.name
        ));
    }
    for export in &whole.exports {
        say(format_args!("note: {} is not sent from a branch", export.step.name));
    }
    if pipeline.program.is_some() && pipeline.publish == Publish::Together {
        say("note: on a branch a program commits each write at once, and a run that fails leaves these there");
    }
    pipeline.check_branch_has_steps()?;
    Ok(pipeline)
}

/// Makes the branch of a reproduction, and returns the job with the settings of `run`.
async fn reproduction(options: &Options, run: &str) -> Result<Pipeline, Failed> {
    let earlier = Box::pin(engine::find_run(&load::outline(options)?, run)).await?;
    let name = match &options.branch {
        Some(name) => name.clone(),
        None => format!("reproduce-{run}")
            .parse()
            .map_err(|why: String| Fault::new(ErrorClass::InvalidJob, "usage", why))?,
    };
    let mut options = options.clone();
    let timestamp_us = engine::adopt_settings(&earlier, &mut options);
    let today = chrono::DateTime::from_timestamp_micros(timestamp_us).unwrap_or_default().date_naive();
    let pipeline =
        Pipeline { timestamp_us: Some(timestamp_us), ..on_branch(load::pipeline_on(&options, today)?, &name)? };
    for note in Box::pin(engine::fork_at_run(&pipeline, earlier, &name)).await? {
        say(format_args!("warning: {}", lake_proto::visible::one_line(&note)));
    }
    say(format_args!("note: afterwards 'lake branch diff {name}' compares the tables with those that {run} left"));
    Ok(pipeline)
}

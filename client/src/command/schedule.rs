//! `--schedule` and `--unschedule`: jobs that the masters run by themselves. Edge.

use std::collections::BTreeSet;

use chrono::NaiveDate;
use lake_job::{Pipeline, Read, Schedule};
use lake_proto::schedule::{TODAY, YESTERDAY, on_day};
use lake_proto::v1::{ListResponse, PutScheduleRequest, ScheduleStatus, SubmitRequest};
use lake_proto::written::attach;
use lake_proto::{ErrorClass, Fault};
use uuid::Uuid;

use super::submit::request;
use super::{client, list, load, print_either, report_failure, say};
use crate::options::{DeployMode, Options};
use crate::report::Failed;

/// Two days that no job names.
const STRANGE_DAYS: [(i32, u32, u32); 2] = [(2187, 3, 17), (2193, 11, 5)];
/// Runs among which the jobs of `after` are looked for.
const LATEST_RUNS: u32 = 1_000;

pub(super) async fn register(options: &Options) -> u8 {
    let printed = match Box::pin(put(options)).await {
        Ok(answer) => {
            Box::pin(warn_of_unknown(options, &answer.after)).await;
            let text = list::schedules(std::slice::from_ref(&answer));
            print_either(options.output, &text, &serde_json::json!(answer)).map_err(Failed::from)
        }
        Err(failed) => Err(failed),
    };
    match printed {
        Ok(()) => 0,
        Err(failed) => report_failure(failed, options.output),
    }
}

/// A name with a mistake would never start the job. It is no error, because the other job may come later.
async fn warn_of_unknown(options: &Options, after: &[String]) {
    if after.is_empty() {
        return;
    }
    // The schedule is registered, whatever happens here.
    let Ok(masters) = client(options) else { return };
    let Ok(known) = masters.list(LATEST_RUNS).await else { return };
    for job in unknown(after, &known) {
        say(format_args!(
            "warning: 'after' names the job '{job}', which has no schedule and no recent run on this cluster: check the name"
        ));
    }
}

fn unknown<'a>(after: &'a [String], known: &ListResponse) -> Vec<&'a String> {
    let runs = known.applications.iter().map(|run| &run.name);
    let names: BTreeSet<&String> = runs.chain(known.schedules.iter().map(|schedule| &schedule.job_name)).collect();
    after.iter().filter(|job| !names.contains(job)).collect()
}

/// Has the masters run the job by themselves.
///
/// # Errors
/// What is wrong with the job or its schedule; the class of the masters.
pub(super) async fn put(options: &Options) -> Result<ScheduleStatus, Failed> {
    if options.deploy_mode != DeployMode::Cluster {
        let message = "--schedule has the masters run the job, which takes --deploy-mode cluster (LAKE_DEPLOY_MODE)";
        return Err(Fault::new(ErrorClass::InvalidJob, "usage", message).into());
    }
    let pipeline = load::pipeline(options)?;
    let Some(Schedule { cron, fresh_by, on_change, after, catches_up }) = pipeline.schedule.clone() else {
        let message = "the job does not say when it runs: add [schedule] to job.toml, with cron = \"0 5 * * *\", \
                       fresh_by = \"07:00\", when = \"table changed\" or after = [\"other_job\"]";
        return Err(Fault::new(ErrorClass::InvalidJob, "no-schedule", message).into());
    };
    super::destinations::announce(options, &pipeline);
    let changed = if on_change { tables_of_others(&pipeline)? } else { Vec::new() };
    let job = SubmitRequest {
        pipeline: attach(with_marks(options)?.as_bytes(), load::written(options, &pipeline).as_ref()).into(),
        ..request(options, &pipeline, Uuid::now_v7().to_string())?
    };
    let schedule = PutScheduleRequest {
        job: Some(job),
        cron: cron.unwrap_or_default(),
        after,
        time_zone: pipeline.time_zone.unwrap_or_default(),
        skips_missed: !catches_up,
        fresh_by: fresh_by.unwrap_or_default(),
        changed,
    };
    Ok(client(options)?.put_schedule(schedule).await?)
}

/// The tables that the job reads and does not fill.
fn tables_of_others(pipeline: &Pipeline) -> Result<Vec<String>, Fault> {
    let reads = pipeline.steps().flat_map(|step| &step.reads);
    let others = reads.filter_map(|read| if let Read::External(name) = read { Some(name.to_string()) } else { None });
    let of_program = pipeline.program.iter().flat_map(|program| &program.reads).map(ToString::to_string);
    let others: BTreeSet<String> = others.chain(of_program).collect();
    if others.is_empty() {
        let message = "the job reads no table that another job fills, so no change starts it: write cron, fresh_by or \
                       after under [schedule], or list the tables of a program in program.reads";
        return Err(Fault::new(ErrorClass::InvalidJob, "no-schedule", message));
    }
    Ok(others.into_iter().collect())
}

/// The JSON of the job, with marks where the day of a run belongs. The days are found by reading the job as if it was
/// another day, and a second one shows whether nothing else depends on them.
fn with_marks(options: &Options) -> Result<String, Failed> {
    let [first, second] = STRANGE_DAYS.map(|(year, month, day)| NaiveDate::from_ymd_opt(year, month, day));
    let (first, second) = (first.unwrap_or_default(), second.unwrap_or_default());
    let before = |day: NaiveDate| day.pred_opt().unwrap_or_default().to_string();
    let marked = json(options, first)?.replace(&first.to_string(), TODAY).replace(&before(first), YESTERDAY);
    if on_day(&marked, &second.to_string(), &before(second)) != json(options, second)? {
        let message = "the job uses the day of its run in a way that a schedule cannot follow: use parameters with the \
                       default \"today\" or \"yesterday\" as they are, and no text '$${today}'";
        return Err(Fault::new(ErrorClass::InvalidJob, "schedule-day", message).into());
    }
    Ok(marked)
}

fn json(options: &Options, day: NaiveDate) -> Result<String, Failed> {
    // No run of another scheduler has started these.
    let pipeline = Pipeline { parent_run: None, ..load::pipeline_on(options, day)? };
    Ok(String::from_utf8_lossy(&pipeline.to_json()?).into_owned())
}

#[cfg(test)]
mod tests {
    use lake_proto::v1::ApplicationStatus;

    use super::*;

    #[test]
    fn a_job_without_a_run_or_a_schedule_is_unknown() {
        let known = ListResponse {
            applications: vec![ApplicationStatus { name: "orders".to_owned(), ..ApplicationStatus::default() }],
            schedules: vec![ScheduleStatus { job_name: "customers".to_owned(), ..ScheduleStatus::default() }],
            ..ListResponse::default()
        };
        let after = ["orders", "nosuch", "customers"].map(str::to_owned);
        assert_eq!(unknown(&after, &known), [&after[1]]);
    }
}

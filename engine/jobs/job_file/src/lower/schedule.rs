//! `[schedule]`: when the masters run the job by themselves. Pure.

use lake_job::{Code, Schedule, Trigger, names};
use lake_proto::schedule::{Cron, daily};

use super::Lowering;
use crate::document::Node;
use crate::spec;

/// The schedule of a job; `None` when it has none.
pub(crate) fn schedule(
    file: &spec::File,
    root: &Node,
    trigger: Trigger,
    lowering: &mut Lowering<'_>,
) -> Option<Schedule> {
    let node = root.get("schedule")?;
    let spec::Schedule { cron, fresh_by, when, after, catch_up } = &file.schedule;
    let given = [
        ("cron", cron.is_some()),
        ("fresh_by", fresh_by.is_some()),
        ("when", when.is_some()),
        ("after", !after.is_empty()),
    ];
    let given: Vec<&str> = given.into_iter().filter_map(|(key, is_given)| is_given.then_some(key)).collect();
    match given.as_slice() {
        [] => {
            let message = "expected when the job runs: cron = \"0 5 * * *\", fresh_by = \"07:00\", when = \"table changed\" or \
                           after = [\"other_job\"]";
            lowering.error(&node.place, Code::MissingKey, "schedule.cron", message);
        }
        [_] => {}
        [first, second, ..] => {
            let message = format!("a job runs by '{first}' or by '{second}': leave one of them out");
            lowering.error(node.key_place(second), Code::KeyCombination, &format!("schedule.{second}"), message);
        }
    }
    if let Some(Err(message)) = fresh_by.as_ref().map(|time| daily(time)) {
        lowering.error(node.place_of("fresh_by"), Code::InvalidValue, "schedule.fresh_by", message);
    }
    if let Some(Err(message)) = cron.as_ref().map(|line| line.parse::<Cron>()) {
        lowering.error(node.place_of("cron"), Code::InvalidValue, "schedule.cron", message);
    }
    for job in after {
        if !names::is_job_name(job) {
            let message = format!("'{job}' is not the name of a job");
            lowering.error(node.place_of("after"), Code::InvalidName, "schedule.after", message);
        } else if *job == file.job.name {
            let message = format!("job '{job}' would start itself again and again");
            lowering.error(node.place_of("after"), Code::InvalidValue, "schedule.after", message);
        }
    }
    if trigger.keeps_running() {
        let message =
            "a job that keeps running is not started by a schedule: leave out [schedule], or 'trigger' in [job]";
        lowering.error(&node.place, Code::KeyCombination, "schedule", message);
    }
    Some(Schedule {
        cron: cron.clone(),
        fresh_by: fresh_by.clone(),
        on_change: when.is_some(),
        after: after.clone(),
        catches_up: catch_up.unwrap_or(true),
    })
}

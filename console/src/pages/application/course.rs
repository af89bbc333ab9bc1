//! What ran when, and the queries that did it. Pure.

use lake_proto::quantity::noun;
use lake_record::{QueryRecord, QueryState, StageRecord, StepRecord};

use super::listed::Listed;
use super::{Application, anchor};
use crate::pages::draw::bars::{Bar, Lane, bars};
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{
    Cell, Html, badge, class_and_code, duration, element, empty, instant, link, long_table, nowrap, number, optional,
    quantity_of_bytes, scroll, section, text, under,
};
use crate::pages::link as to;
use crate::pages::state::Marked;

/// More steps are not read: the longest ones are shown.
const MOST_STEPS: usize = 20;
const MAX_QUERIES: usize = 200;
/// Each round has its own, and they are all alike.
const MAX_QUERIES_OF_STREAMS: usize = 10;
const MOST_LANES: usize = 150;
/// Of the width of the drawing, the part that a wait must fill to be seen.
const LEAST_PART: u64 = 300;
const PALE: &str = "pale parts waited for cores, or after the commit to be recorded";

pub(super) fn timeline(application: &Application<'_>) -> Html {
    let record = application.record;
    let begins = record.steps.iter().map(|step| step.started_at_ms).filter(|at_ms| *at_ms > 0);
    let from_ms = begins.chain((record.summary.started_at_ms > 0).then_some(record.summary.started_at_ms)).min();
    let mut remark = format!("steps since the start; {PALE}");
    let Some(from_ms) = from_ms else {
        return section("timeline", "Timeline", remark, &[empty("Nothing has started yet.")]);
    };
    let ends = record.steps.iter().map(|step| step.ended_at_ms);
    let to_ms = match record.summary.ended_at_ms {
        0 => application.now_ms,
        at_ms => ends.max().unwrap_or(0).max(at_ms),
    };
    let begun = record.steps.iter().filter(|step| step.started_at_ms > 0).count();
    let steps = longest(&record.steps, to_ms);
    if steps.len() < begun {
        remark = format!("the {} longest of {begun} steps; {PALE}", steps.len());
    }
    let lanes: Vec<Lane> = steps.iter().map(|step| step_lane(application, step, from_ms, to_ms)).collect();
    let mut body = vec![scroll("Timeline", bars("What ran when", &lanes, from_ms, to_ms))];
    let mut stages: Vec<Lane> = steps.iter().flat_map(|step| stage_lanes(application, step, to_ms)).collect();
    stages.truncate(MOST_LANES);
    if !stages.is_empty() {
        let summary = element("summary", &[], &[text("Show the stages")]);
        let drawn = scroll("Stages", bars("When stages ran", &stages, from_ms, to_ms));
        body.push(element("details", &[("id", "stage-times")], &[summary, drawn]));
    }
    section("timeline", "Timeline", remark, &body)
}

/// The steps that took longest, in the order of the pipeline.
fn longest(steps: &[StepRecord], now_ms: u64) -> Vec<&StepRecord> {
    let mut begun: Vec<(usize, &StepRecord)> =
        steps.iter().enumerate().filter(|(_, step)| step.started_at_ms > 0).collect();
    begun.sort_by_key(|(_, step)| std::cmp::Reverse(step.elapsed_ms(now_ms)));
    begun.truncate(MOST_STEPS);
    begun.sort_by_key(|(place, _)| *place);
    begun.into_iter().map(|(_, step)| step).collect()
}

fn step_lane(application: &Application<'_>, step: &StepRecord, from_ms: u64, now_ms: u64) -> Lane {
    let record = application.record;
    let took = duration(step.elapsed_ms(now_ms));
    let bar = |start_ms, end_ms, class: String, hint: String| Bar { start_ms, end_ms, class, hint };
    let end_ms = if step.ended_at_ms > 0 { step.ended_at_ms } else { now_ms };
    let class = format!("bar {}", step.state.mark().0);
    let done_ms = step.started_at_ms.saturating_add(step.elapsed_ms(now_ms)).min(end_ms);
    let mut bars = vec![bar(step.started_at_ms, done_ms, class, format!("{}: {}, {took}", step.table, step.state))];
    let least_ms = now_ms.saturating_sub(from_ms) / LEAST_PART;
    let mut remark = format!("{took} {}", step.state.mark().1);
    if step.ended_at_ms.saturating_sub(done_ms) > least_ms {
        let after = duration(end_ms - done_ms);
        let hint = format!("{} waited {after} for upkeep and to be recorded", step.table);
        bars.push(bar(done_ms, end_ms, "bar waits".to_owned(), hint));
        remark = format!("{took} + {after} {}", step.state.mark().1);
    }
    for query in record.queries_of(&step.table).filter(|query| !query.is_attached) {
        for (start_ms, end_ms) in waits(query, now_ms).into_iter().filter(|(start, end)| end - start > least_ms) {
            let hint = format!("{} waited {} for cores", step.table, duration(end_ms - start_ms));
            bars.push(bar(start_ms, end_ms, "bar waits".to_owned(), hint));
        }
    }
    Lane {
        label: step.table.clone(),
        href: anchor(&record.steps, &step.table).map(|id| format!("#{id}")),
        is_part: false,
        bars,
        remark,
    }
}

/// When no task of a query ran, from its acceptance to its end.
fn waits(query: &QueryRecord, now_ms: u64) -> Vec<(u64, u64)> {
    let query_end_ms = if query.ended_at_ms > 0 { query.ended_at_ms } else { now_ms };
    let end_ms = |at_ms: u64| if at_ms > 0 { at_ms } else { query_end_ms };
    let attempts = query.stages.iter().flat_map(|stage| &stage.attempts);
    let mut busy: Vec<(u64, u64)> =
        attempts.map(|attempt| (attempt.launched_at_ms, end_ms(attempt.ended_at_ms))).collect();
    busy.sort_unstable();
    busy.push((query_end_ms, query_end_ms));
    let mut waits = Vec::new();
    let mut until_ms = query.accepted_at_ms;
    for (start_ms, end_ms) in busy {
        if start_ms > until_ms {
            waits.push((until_ms, start_ms));
        }
        until_ms = until_ms.max(end_ms);
    }
    waits
}

fn stage_lanes(application: &Application<'_>, step: &StepRecord, now_ms: u64) -> Vec<Lane> {
    let record = application.record;
    let mut lanes = Vec::new();
    for query in record.queries_of(&step.table) {
        let href = to::query(&record.summary.app_id, &query.query_id);
        lanes.extend(query.stages.iter().filter_map(|stage| stage_lane(&step.table, stage, &href, now_ms)));
    }
    lanes
}

/// From the first launch of an attempt to the last end.
fn stage_lane(table: &str, stage: &StageRecord, href: &str, now_ms: u64) -> Option<Lane> {
    let start_ms = stage.attempts.iter().map(|attempt| attempt.launched_at_ms).min()?;
    let took = stage.elapsed_ms(now_ms);
    let tasks = noun(u64::from(stage.tasks), "task", "tasks");
    let words = format!("{} of {} {tasks}, {}", stage.tasks_done, stage.tasks, duration(took));
    Some(Lane {
        label: format!("stage {} · {table}", stage.stage_id),
        href: Some(format!("{href}#stage-{}", stage.stage_id)),
        is_part: true,
        bars: vec![Bar {
            start_ms,
            end_ms: start_ms.saturating_add(took),
            class: format!("bar stage{}", if stage.failed().next().is_some() { " tried" } else { "" }),
            hint: format!("stage {}: {words}", stage.stage_id),
        }],
        remark: words,
    })
}

pub(super) fn queries(application: &Application<'_>) -> Html {
    let record = application.record;
    let is_urgent = |query: &QueryRecord| matches!(query.state, QueryState::Running | QueryState::Failed);
    let most = if record.streams.is_empty() { MAX_QUERIES } else { MAX_QUERIES_OF_STREAMS };
    let listed = Listed::new(application);
    let of_listed: Vec<&QueryRecord> = record.queries.iter().filter(|query| listed.contains(&query.step)).collect();
    let older = of_listed.len().saturating_sub(most);
    let shown = of_listed.into_iter().skip(older);
    let rows: Vec<_> = shown.map(|query| (is_urgent(query), row(application, query))).collect();
    let remark = if older > 0 { format!("the last {most}") } else { record.queries.len().to_string() };
    section("queries", "Queries", remark, &[long_table("Queries", rows, "No queries."), listed.note()])
}

fn row(application: &Application<'_>, query: &QueryRecord) -> Vec<Cell> {
    let record = application.record;
    let href = to::query(&record.summary.app_id, &query.query_id);
    let mut name = link(&href, short(&query.query_id));
    if let Some(fault) = &query.failure {
        name.push(&under("soft small", text(class_and_code(fault))));
    }
    let step = match anchor(&record.steps, &query.step) {
        Some(id) => link(&format!("#{id}"), &query.step),
        None => text(&query.step),
    };
    let sum = |figure: fn(&StageRecord) -> u64| query.stages.iter().map(figure).fold(0, u64::saturating_add);
    let rows = query.stages.iter().filter(|stage| stage.is_result).map(|stage| stage.totals().rows).sum::<u64>();
    let (done, tasks) = query.tasks();
    vec![
        (Text("Query"), name),
        (Text(if record.summary.is_session() { "Statement" } else { "Step" }), step),
        (Text("State"), badge(query.state.name(), query.state.mark())),
        (Number("Stages"), number(query.stages.len())),
        (Number("Tasks"), text(format!("{done} / {tasks}"))),
        (Number("Rows"), number(rows)),
        (Number("Shuffled"), quantity_of_bytes(sum(|stage| stage.totals().shuffle_write_bytes))),
        (Number("Spilled"), quantity_of_bytes(sum(|stage| stage.totals().spilled_bytes))),
        (Number("Failed attempts"), number(query.failures())),
        (Instant("Accepted"), instant(query.accepted_at_ms)),
        (Number("Duration"), optional(query.elapsed_ms(application.now_ms), |ms| nowrap(duration(ms)))),
    ]
}

/// Ids are long, and their beginning tells them apart.
pub(crate) fn short(id: &str) -> String {
    crate::pages::draw::cut(id, 14)
}

#[cfg(test)]
mod tests {
    use lake_record::AttemptRecord;

    use super::*;

    #[test]
    fn a_query_waits_while_none_of_its_tasks_runs() {
        let attempt = |launched_at_ms, ended_at_ms| AttemptRecord { launched_at_ms, ended_at_ms, ..Default::default() };
        let stage = |attempts| StageRecord { attempts, ..StageRecord::default() };
        let query = |ended_at_ms, attempts| QueryRecord {
            accepted_at_ms: 100,
            ended_at_ms,
            stages: vec![stage(attempts)],
            ..QueryRecord::default()
        };
        let over = query(900, vec![attempt(300, 500), attempt(200, 400), attempt(600, 900)]);
        assert_eq!(waits(&over, 5_000), [(100, 200), (500, 600)]);
        assert_eq!(waits(&query(0, vec![attempt(200, 0)]), 5_000), [(100, 200)]);
        assert_eq!(waits(&query(0, vec![]), 5_000), [(100, 5_000)]);
    }

    #[test]
    fn of_many_steps_the_longest_are_drawn_in_the_order_of_the_pipeline() {
        let step = |number: u64| StepRecord {
            table: format!("a.{number}"),
            started_at_ms: 1,
            ended_at_ms: 1 + number % 40,
            ..StepRecord::default()
        };
        let steps: Vec<StepRecord> = (0..40).map(step).collect();
        let found = longest(&steps, 99);
        assert_eq!((found.len(), found[0].table.as_str()), (MOST_STEPS, "a.20"));
    }
}

//! The days of a job, with the state of each table on each day. Pure.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, NaiveDate};
use lake_record::table_history::Runs;
use lake_record::{ApplicationSummary, StepRecord};

use crate::findings::is_skipped;
use crate::pages::html::{Html, element, scroll, section, span, text};
use crate::pages::link as to;
use crate::pages::state::{Mark, Marked};

const MAX_DAYS: usize = 31;
const MAX_TABLES: usize = 50;

/// The last run of each day is a column, and the newest day is at the right. `backfill` is a form below it.
pub(super) fn days(runs: &Runs, backfill: Html) -> Html {
    let parameter = day_parameter(runs);
    let mut days: BTreeMap<NaiveDate, (&ApplicationSummary, &[StepRecord])> = BTreeMap::new();
    // A value that a backfill has skipped shows the run that has done it.
    let (skipped, others): (Vec<_>, Vec<_>) = runs.iter().partition(|(run, steps)| is_skipped(run, steps));
    for (summary, steps) in others.into_iter().chain(skipped) {
        let day = parameter.and_then(|name| summary.dates.get(name)?.parse().ok());
        days.entry(day.unwrap_or_else(|| submitted_on(summary))).or_insert((summary.as_ref(), steps.as_ref()));
    }
    let days: Vec<_> = days.iter().skip(days.len().saturating_sub(MAX_DAYS)).collect();
    let tables: BTreeSet<&str> =
        days.iter().flat_map(|(_, (_, steps))| *steps).map(|step| step.table.as_str()).collect();
    let header = |scope: &str, label: Html| element("th", &[("scope", scope)], &[label]);
    let row = |label: &str, cells: Html| element("tr", &[], &[header("row", text(label)), cells]);
    let dates = days.iter().map(|(day, _)| header("col", span("nowrap", day.format("%b %-d").to_string())));
    let head = element("tr", &[], &[header("col", text("Day")), dates.collect()]);
    let mut body = row("Run", days.iter().map(|(_, (run, _))| cell(run, run.state.name(), run.state.mark())).collect());
    for table in tables.into_iter().take(MAX_TABLES) {
        let cells = days.iter().map(|(_, (run, steps))| match steps.iter().find(|step| step.table == table) {
            Some(step) => cell(run, step.state.name(), step.state.mark()),
            None => element("td", &[], &[]),
        });
        body.push(&row(table, cells.collect()));
    }
    let table =
        element("table", &[("class", "days")], &[element("thead", &[], &[head]), element("tbody", &[], &[body])]);
    let remark = parameter.map_or_else(
        || "the last run of each day in UTC".to_owned(),
        |name| format!("the last run for each value of {name}"),
    );
    section("days", "Days", remark, &[scroll("Days", table), backfill])
}

/// The date that differs most among the runs. One that has stayed the same for days is a setting, and not the day of a run.
fn day_parameter(runs: &Runs) -> Option<&str> {
    let mut values: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (name, value) in runs.iter().flat_map(|(run, _)| &run.dates) {
        values.entry(name).or_default().insert(value);
    }
    let submitted: BTreeSet<NaiveDate> = runs.iter().map(|(run, _)| submitted_on(run)).collect();
    let (name, values) = values.into_iter().rev().max_by_key(|(_, values)| values.len())?;
    (values.len() > 1 || submitted.len() == 1).then_some(name)
}

fn submitted_on(run: &ApplicationSummary) -> NaiveDate {
    i64::try_from(run.submitted_at_ms).ok().and_then(DateTime::from_timestamp_millis).unwrap_or_default().date_naive()
}

fn cell(run: &ApplicationSummary, state: &str, (colour, sign): Mark) -> Html {
    let (href, class, label) =
        (to::application(&run.app_id), format!("day {colour}"), format!("{state} in {}", run.app_id));
    let attributes = [("href", href.as_str()), ("class", &class), ("title", &label), ("aria-label", &label)];
    element("td", &[], &[element("a", &attributes, &[text(sign)])])
}

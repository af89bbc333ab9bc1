//! What a PySpark program has done: its actions by their lines, its output, and the tables that it has used. Pure.

use std::collections::BTreeMap;

use lake_record::table_history::without_slash;
use lake_record::{ApplicationRecord, ProgramAction, ProgramActivity, ReadKind};

use super::{Application, logs_of};
use crate::pages::draw::strip::progress;
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{
    Cell, Html, badge, count, duration, element, empty, folded, instant, link, long_table, meter, number, section,
    span, table, text, under,
};
use crate::pages::link as to;
use crate::pages::state::{BAD, GOOD, RUNS};

/// Queries of a line that are linked.
const MAX_QUERIES: usize = 3;
const MAX_TABLES: usize = 200;

pub(super) fn actions(record: &ApplicationRecord, activity: &ProgramActivity) -> Html {
    let longest_ms = activity.actions.iter().map(|action| action.busy_ms).max().unwrap_or(0);
    let from_ms = activity.actions.iter().map(|action| action.started_at_ms).min().unwrap_or(0);
    let whole = (from_ms, activity.actions.iter().map(end_ms).max().unwrap_or(0));
    let rows = activity.actions.iter().map(|action| action_row(record, action, longest_ms, whole)).collect();
    let remark = match activity.calls_left_out {
        0 => "the lines that have run something".to_owned(),
        calls => format!("without {} calls from further lines", count(calls)),
    };
    section("actions", "Actions", remark, &[table("Actions", rows, "The program has run nothing yet.")])
}

/// The line of an action, and where it stands.
pub(crate) fn source_line(action: &ProgramAction) -> Html {
    [span("mono wrap", &action.code), under("mono soft small wrap", text(&action.site))].into_iter().collect()
}

/// Records of 0.2.0 have no end.
fn end_ms(action: &ProgramAction) -> u64 {
    if action.ended_at_ms > 0 { action.ended_at_ms } else { action.started_at_ms.saturating_add(action.busy_ms) }
}

/// From its first call to the end of its last one, within the time of all actions.
fn timeline(action: &ProgramAction, (from_ms, to_ms): (u64, u64)) -> Html {
    let since_start = |at_ms: u64| usize::try_from(at_ms.saturating_sub(from_ms)).unwrap_or(usize::MAX);
    let (start, end, whole) = (since_start(action.started_at_ms), since_start(end_ms(action)), since_start(to_ms));
    // A short action must not vanish.
    let width = end.saturating_sub(start).max(whole / 50).max(1);
    let class = if action.failure.is_empty() { "good" } else { "bad" };
    let bar = progress(&[("rest", start.min(whole.saturating_sub(width))), (class, width)], whole);
    [bar, under("soft small", instant(action.started_at_ms))].into_iter().collect()
}

fn action_row(record: &ApplicationRecord, action: &ProgramAction, longest_ms: u64, whole: (u64, u64)) -> Vec<Cell> {
    let state = match (action.running > 0 && !record.summary.is_over(), action.failure.as_str()) {
        (true, _) => badge("RUNNING", RUNS),
        (false, "") if action.running > 0 => span("soft", "not ended"),
        (false, "") => badge("FINISHED", GOOD),
        (false, failure) => [badge("FAILED", BAD), under("small wrap", text(failure))].into_iter().collect(),
    };
    let known = action.query_ids.iter().rev().filter(|id| record.query(id).is_some()).take(MAX_QUERIES);
    let plan = |id: &String| under("", link(&to::query(&record.summary.app_id, id), "Plan"));
    let reason = Some(&action.local_reason).filter(|reason| !reason.is_empty());
    let reason = reason.map(|reason| under("small wrap", text(format!("Large work ran on one host: {reason}"))));
    let outline = element("pre", &[("class", "code"), ("tabindex", "0")], &[text(&action.plan)]);
    let outline = (action.query_ids.is_empty() && !action.plan.is_empty()).then(|| folded("Operators", outline));
    let queries: Html = known.map(plan).chain(outline).chain(reason).collect();
    vec![
        (Text("Line"), source_line(action)),
        (Text("State"), state),
        (Number("Calls"), number(action.calls)),
        (Text("Time"), meter(action.busy_ms, longest_ms, &duration(action.busy_ms))),
        (Instant("Timeline"), timeline(action, whole)),
        (Text("Plans"), queries),
    ]
}

pub(super) fn output(application: &Application<'_>) -> Html {
    let summary = &application.record.summary;
    if summary.deploy_mode != "cluster" {
        return section(
            "output",
            "Output",
            "",
            &[empty("In client mode it is in the terminal that has started the program.")],
        );
    }
    let end = match application.output {
        Some("") => empty("It has printed nothing."),
        Some(output) => element("pre", &[("class", "code output"), ("tabindex", "0")], &[text(output)]),
        None => empty("Its worker has not answered."),
    };
    let all = under("more", [text("All of it: "), logs_of(summary)].into_iter().collect());
    section("output", "Output", "the end of stdout", &[end, all])
}

/// The last error that Python has printed, without the lines that the driver logs behind it.
pub(super) fn traceback(stderr: &str) -> Html {
    let Some((_, last)) = stderr.rsplit_once("Traceback (most recent call last):\n") else { return Html::default() };
    let is_frame = |line: &&str| line.starts_with(' ');
    let frames: Vec<&str> = last.lines().take_while(is_frame).collect();
    let error = last.lines().find(|line| !is_frame(line)).unwrap_or_default();
    let error = element("div", &[("class", "failure")], &[element("pre", &[], &[text(error)])]);
    let frames = element("pre", &[("class", "code output"), ("tabindex", "0")], &[text(frames.join("\n"))]);
    section("traceback", "Error of the program", "the most recent call last", &[error, frames])
}

pub(super) fn tables(record: &ApplicationRecord) -> Html {
    // By location: whether it was read and written, and the name of its page.
    let mut used: BTreeMap<&str, (bool, bool, Option<&str>)> = BTreeMap::new();
    for url in record.program.iter().flat_map(|activity| &activity.inputs) {
        used.entry(without_slash(url)).or_default().0 = true;
    }
    for step in &record.steps {
        let written = used.entry(without_slash(&step.location)).or_default();
        (written.1, written.2) = (true, step.version.map(|_| step.table.as_str()));
        for read in step.reads.iter().filter(|read| read.kind == ReadKind::Table) {
            used.entry(without_slash(&read.location)).or_default().2 = Some(&read.name);
        }
    }
    let (total, mut rows) = (used.len(), Vec::new());
    for (location, (is_read, is_written, name)) in used.into_iter().take(MAX_TABLES) {
        let access = match (is_read, is_written) {
            (true, true) => "read and written",
            (false, true) => "written",
            (_, false) => "read",
        };
        let place = name.map_or_else(|| span("mono wrap", location), |name| link(&to::table(name), to::dotted(name)));
        rows.push((is_written, vec![(Text("Table or files"), place), (Text("Access"), text(access))]));
    }
    section("used", "Tables and files", count(total), &[long_table("Tables and files", rows, "None yet.")])
}

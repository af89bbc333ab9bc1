//! Steps with what they read and wrote. Pure.

use lake_proto::quantity::{counted, noun};
use lake_record::{ApplicationRecord, QueryRecord, QueryState, StageRecord, StepRecord, StepRounds, StepState};

use super::failed::cause_within;
use super::listed::Listed;
use super::{Application, quality, step_id, waiting};
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{
    Cell, Html, ago, badge, count, dash, elapsed, element, instant, link, meter, nowrap, number, optional,
    quantity_of_bytes, section, span, table, text, under,
};
use crate::pages::link as to;
use crate::pages::spent;
use crate::pages::state::{Marked, WAITS};

/// More steps are read by what runs and what has failed, and the others by search.
pub(super) const MOST_READ: usize = 15;

/// Steps with their places among all.
type Placed<'a> = (usize, &'a StepRecord);

pub(super) fn steps(application: &Application<'_>) -> Html {
    let steps = &application.record.steps;
    let words = application.wanted.text.to_lowercase();
    let (is_searched, is_long) = (!words.is_empty(), steps.len() > MOST_READ);
    let comes_first = |(_, step): &Placed<'_>| match is_searched {
        true => step.table.to_lowercase().contains(&words),
        false => !is_long || is_urgent(step),
    };
    // Links of other sections lead to all of them.
    let (first, others): (Vec<Placed<'_>>, Vec<Placed<'_>>) = steps.iter().enumerate().partition(comes_first);
    let (remark, sentence) = match (is_searched, is_long) {
        (true, _) => (format!("{} of {}", first.len(), steps.len()), "No step has this in its name."),
        (false, true) => (steps.len().to_string(), "No step is running, and none has failed."),
        (false, false) => (steps.len().to_string(), "No step has started yet."),
    };
    let listed = Listed::new(application);
    let list = |label: &str, steps: &[Placed<'_>], sentence| {
        let steps = steps.iter().filter(|(_, step)| listed.contains(&step.table));
        table(label, steps.map(|(index, step)| row(application, *index, step)).collect(), sentence)
    };
    let mut body = vec![list("Steps", &first, sentence)];
    if !others.is_empty() {
        let summary = element("summary", &[], &[text(counted_by_state(&others))]);
        let all = list("Other steps", &others, "None.");
        body.push(element("details", &[("id", "other-steps")], &[summary, all]));
    }
    // Links to a step without a row lead to the note.
    let left_out = steps.iter().enumerate().filter(|(_, step)| !listed.contains(&step.table));
    body.extend(left_out.map(|(index, _)| element("span", &[("id", &step_id(index))], &[])));
    body.push(listed.note());
    section("steps", "Steps", remark, &body)
}

/// What is read first: what runs, and what went wrong.
pub(super) const fn is_urgent(step: &StepRecord) -> bool {
    matches!(
        step.state,
        StepState::Running | StepState::Committing | StepState::Failed | StepState::Unknown | StepState::Fenced
    )
}

/// `Other steps: 120 committed, 60 pending`.
fn counted_by_state(steps: &[Placed<'_>]) -> String {
    let mut parts = Vec::new();
    for state in StepState::ALL {
        match steps.iter().filter(|(_, step)| step.state == *state).count() {
            0 => {}
            some => parts.push(format!("{some} {}", state.name().to_lowercase().replace('_', " "))),
        }
    }
    format!("Other steps: {}", parts.join(", "))
}

fn row(application: &Application<'_>, index: usize, step: &StepRecord) -> Vec<Cell> {
    let name = element("strong", &[("id", &step_id(index))], &[link(&to::table(&step.table), &step.table)]);
    let mut cell = vec![name];
    if !step.mode.is_empty() {
        cell.push(under("soft small", text(&step.mode)));
    }
    if let Some(rounds) = &step.rounds {
        cell.push(under("soft small", text(words(rounds, application.now_ms))));
        cell.extend(inputs(step).map(|inputs| under("soft small wrap", text(inputs))));
    }
    if let Some(awaited) = waiting::words(application.record, step, application.now_ms) {
        cell.push(under("awaited small wrap", text(awaited)));
    }
    let queries = application.record.queries_of(&step.table);
    for query in queries.filter(|query| query.state == QueryState::Running) {
        let href = to::query(&application.record.summary.app_id, &query.query_id);
        cell.push(stages(query, &href, application.now_ms));
    }
    if let Some(fault) = &step.failure {
        cell.push(cause_within(&application.record.summary, fault));
    }
    let mut took = elapsed(step.elapsed_ms(application.now_ms));
    took.push(&spent::of_step(step, application.now_ms));
    let [checked, mut written, size, files] = figures(step);
    if let Some(rounds) = step.rounds.as_ref().filter(|_| !application.record.summary.is_over()) {
        written = number(rounds.rows_out);
    }
    vec![
        (Text("Table"), cell.into_iter().collect()),
        (Text("State"), state(step)),
        (Number("Rows checked"), checked),
        (Number("Rows written"), written),
        (Number("Size"), size),
        (Number("Files"), files),
        (Number("Version"), versions(step)),
        (Instant("Started"), instant(step.started_at_ms)),
        (Number("Duration"), took),
        (Text("Expectations"), expectations(application.record, step)),
    ]
}

/// How a step of a job that keeps running has gone on.
fn words(rounds: &StepRounds, now_ms: u64) -> String {
    let done = match rounds.commits {
        0 => format!("nothing new in {}", counted(rounds.rounds, "round")),
        commits => format!(
            "{} in {}, the last {}",
            counted(rounds.rows_out, "row"),
            counted(commits, "commit"),
            ago(rounds.committed_at_ms, now_ms)
        ),
    };
    match rounds.caught_up_at_ms {
        0 => format!("{done}; not caught up yet"),
        at_ms => format!("{done}; up to date as of {}", ago(at_ms, now_ms)),
    }
}

/// The inputs that a step is up to date with. The moment is that of all of them, because a round reads each to its end.
fn inputs(step: &StepRecord) -> Option<String> {
    let names: Vec<&str> = step.reads.iter().map(|read| read.name.as_str()).collect();
    (!names.is_empty()).then(|| format!("reads {}", names.join(", ")))
}

/// The state of a step. Green is what this run has committed, so one that was skipped or had nothing to do is calm here.
pub(crate) fn state(step: &StepRecord) -> Html {
    let is_calm = matches!(step.state, StepState::Skipped | StepState::Unchanged);
    let mark = if is_calm { WAITS } else { step.state.mark() };
    badge(step.state.name(), mark)
}

/// Rows checked, and rows, bytes and files written. Below the rows written stands what became of those that were compared
/// with the table. Of a step that has not committed a zero is nothing that was measured.
pub(crate) fn figures(step: &StepRecord) -> [Html; 4] {
    let is_measured = matches!(
        step.state,
        StepState::Running
            | StepState::Committing
            | StepState::Staged
            | StepState::Committed
            | StepState::Skipped
            | StepState::Other(_)
    );
    let known = |figure: u64| (is_measured || figure > 0).then_some(figure);
    let mut written = optional(known(step.rows_out), number);
    if let Some(words) = step.changes.and_then(|changes| changes.words()) {
        written.push(&under("changes soft small", text(words)));
    }
    [
        optional(known(step.rows_in), number),
        written,
        optional(known(step.bytes_out), quantity_of_bytes),
        optional(known(step.files), number),
    ]
}

/// `3 → 4`, or `3` where the step has left its table as it was.
pub(crate) fn versions(step: &StepRecord) -> Html {
    match (step.version_before, step.version) {
        (_, Some(version)) if step.state == StepState::Unchanged => nowrap(version.to_string()),
        (Some(before), Some(after)) => nowrap(format!("{before} → {after}")),
        (None, Some(after)) => nowrap(format!("→ {after}")),
        (Some(before), None) => nowrap(format!("{before} →")),
        (None, None) => dash(),
    }
}

/// How far a query is, and its stages for those who ask.
fn stages(query: &QueryRecord, href: &str, now_ms: u64) -> Html {
    let (done, tasks) = query.tasks();
    let label = format!("{} of {} {}", count(done), count(tasks), noun(tasks, "task", "tasks"));
    let summary = element("summary", &[], &[meter(done, tasks, &label)]);
    let stages: Html = query.stages.iter().map(|stage| progress(stage, href, now_ms)).collect();
    element("details", &[("class", "stages")], &[summary, stages])
}

fn progress(stage: &StageRecord, href: &str, now_ms: u64) -> Html {
    if stage.attempts.is_empty() && stage.tasks_done == 0 {
        let words = format!("stage {}: {}, not started", stage.stage_id, counted(stage.tasks, "task"));
        return under("stage", link(href, words));
    }
    let totals = stage.totals();
    let failed = match stage.failed().count() {
        0 => String::new(),
        some => format!(" · {}", counted(some, "failed attempt")),
    };
    let done = match stage.tasks_done {
        0 => String::new(),
        _ => format!(" · {}", counted(totals.rows, "row")),
    };
    let label = format!(
        "stage {}: {} of {} {}, {} running{done}{}{failed}",
        stage.stage_id,
        stage.tasks_done,
        stage.tasks,
        noun(u64::from(stage.tasks), "task", "tasks"),
        stage.running(),
        spent::so_far(stage, now_ms)
    );
    let bar = meter(u64::from(stage.tasks_done), u64::from(stage.tasks), &label);
    under("stage", element("a", &[("href", href)], &[bar]))
}

/// How many hold, and what was violated.
fn expectations(record: &ApplicationRecord, step: &StepRecord) -> Html {
    if step.expectations.is_empty() {
        return dash();
    }
    let holds = step.expectations.iter().filter(|found| found.violations == 0).count();
    let mut cell = Vec::new();
    if holds > 0 {
        cell.push(under("nowrap", holding(holds)));
    }
    for found in step.expectations.iter().filter(|found| found.violations > 0) {
        let sign = if found.action == "fail" { "bad" } else { "warn" };
        let words = format!("✕ {}: {} violated ({})", found.name, count(found.violations), found.action);
        let href = quality::place_of_rows(record, &step.table, &found.name).unwrap_or_else(|| "#quality".to_owned());
        cell.push(under("", element("a", &[("href", &href), ("class", sign)], &[text(words)])));
    }
    cell.into_iter().collect()
}

/// How many expectations hold.
pub(crate) fn holding(number: usize) -> Html {
    span("good", format!("✓ {number} {}", if number == 1 { "holds" } else { "hold" }))
}

#[cfg(test)]
mod tests {
    use lake_record::RowChanges;

    use super::*;

    fn shown(state: &str, rows_in: u64, written: u64) -> [String; 4] {
        let (rows_out, bytes_out, files) = (written, written, written);
        figures(&StepRecord {
            state: StepState::named(state),
            rows_in,
            rows_out,
            bytes_out,
            files,
            ..StepRecord::default()
        })
        .map(Html::into_string)
    }

    #[test]
    fn only_a_step_that_this_run_has_committed_is_green() {
        let shown = [StepState::Skipped, StepState::Committed]
            .map(|outcome| state(&StepRecord { state: outcome, ..StepRecord::default() }).into_string());
        assert_eq!(shown, ["<span class=\"badge\">SKIPPED</span>", "<span class=\"badge good\">COMMITTED</span>"]);
    }

    #[test]
    fn a_step_that_committed_nothing_has_dashes_and_the_rows_that_it_checked() {
        for state in ["PENDING", "NOT_RUN", "UNCHANGED", "FAILED", "KILLED", "FENCED", "UNKNOWN"] {
            assert_eq!(shown(state, 0, 0), ["–", "–", "–", "–"], "{state}");
        }
        assert_eq!(shown("FAILED", 412, 0), ["412", "–", "–", "–"]);
    }

    #[test]
    fn a_step_that_left_its_table_as_it_was_has_one_version() {
        let shown = |state, version_before| {
            versions(&StepRecord { state, version_before, version: Some(4), ..StepRecord::default() }).into_string()
        };
        assert_eq!(shown(StepState::Committed, Some(3)), "<span class=\"nowrap\">3 → 4</span>");
        for before in [None, Some(4)] {
            assert_eq!(shown(StepState::Unchanged, before), "<span class=\"nowrap\">4</span>");
        }
    }

    #[test]
    fn a_job_that_keeps_running_shows_how_far_its_tables_are() {
        let idle = StepRounds { rounds: 12, caught_up_at_ms: 59_000, ..StepRounds::default() };
        assert_eq!(words(&idle, 60_000), "nothing new in 12 rounds; up to date as of 1.0 s ago");
        let busy = StepRounds { commits: 3, rows_out: 1_200, committed_at_ms: 50_000, ..idle };
        let expected = "1,200 rows in 3 commits, the last 10.0 s ago; up to date as of 1.0 s ago";
        assert_eq!(words(&busy, 60_000), expected);
        let failing = StepRounds { rounds: 2, ..StepRounds::default() };
        assert_eq!(words(&failing, 60_000), "nothing new in 2 rounds; not caught up yet");
    }

    #[test]
    fn the_inputs_of_a_step_are_named_beside_its_lag() {
        let read = |name: &str| lake_record::ReadRecord { name: name.to_owned(), ..lake_record::ReadRecord::default() };
        let step = StepRecord { reads: vec![read("orders_wal"), read("silver.shops")], ..StepRecord::default() };
        assert_eq!(inputs(&step).as_deref(), Some("reads orders_wal, silver.shops"));
        assert_eq!(inputs(&StepRecord::default()), None);
    }

    #[test]
    fn what_became_of_compared_rows_stands_below_those_that_were_written() {
        let merged = |changes| {
            let step = StepRecord { state: StepState::Committed, rows_out: 16, changes, ..StepRecord::default() };
            let [_, written, ..] = figures(&step);
            written.into_string()
        };
        let changes =
            RowChanges { inserted: 3, updated: 12, deleted: 1, unchanged: 88_000, late: 2, ..RowChanges::default() };
        let words = "12 updated, 3 inserted, 1 deleted, 88,000 unchanged, 2 late";
        assert_eq!(merged(Some(changes)), format!("16<div class=\"changes soft small\">{words}</div>"));
        assert_eq!([merged(Some(RowChanges::default())), merged(None)], ["16", "16"]);
    }

    #[test]
    fn a_step_that_committed_no_rows_says_so() {
        let zero = ["0", "0", "<span class=\"nowrap\">0 B</span>", "0"];
        assert_eq!(shown("COMMITTED", 0, 0), zero);
        assert_eq!(shown("COMMITTED", 1_000, 2)[..2], ["1,000", "2"]);
    }
}

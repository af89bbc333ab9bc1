//! Where the time of a run or step went, as a bar and in words. Pure.

use lake_proto::quantity::{bytes, counted};
use lake_record::{ApplicationSummary, StageRecord, StepRecord};

use crate::findings::{RunTime, left_ms};
use crate::pages::draw::strip;
use crate::pages::html::{Html, duration, element, share, text, under};
use crate::pages::layout::Size;

/// Shorter waiting is not worth a line.
const LEAST_MS: u64 = 1_000;

/// Each part with its colour and its words, in the order of a run.
const fn parts(time: &RunTime) -> [(&'static str, &'static str, u64); 12] {
    [
        ("w0", "waited for an earlier run", time.earlier_run_ms),
        ("w1", "waited for a driver", time.driver_ms),
        ("w2", "waited for cores", time.cores_ms),
        ("c2", "planned the run", time.planned_ms),
        ("c5", "worked on steps in the driver", time.opened_ms),
        ("c8", "ran tasks", time.tasks_ms),
        ("c0", "read", time.read_ms),
        ("c4", "computed", time.computed_ms),
        ("c6", "wrote", time.wrote_ms),
        ("c3", "committed", time.committed_ms),
        ("c1", "recorded steps and maintained tables", time.recorded_ms),
        ("c7", "not measured", time.other_ms),
    ]
}

/// A small bar, and below it how long it waited and for what.
pub(crate) fn cell(time: &RunTime) -> Html {
    let parts = parts(time);
    let mut cell = strip::shares(&parts.map(|(class, _, ms)| (class, ms)), Size { width: 110.0, height: 8.0 });
    for (_, words, ms) in parts.iter().take(3).filter(|(_, _, ms)| *ms >= LEAST_MS) {
        cell.push(&under("soft small nowrap", text(format!("{words} {}", duration(*ms)))));
    }
    cell
}

/// What the colours mean that the bars of these runs have.
pub(crate) fn legend(times: &[RunTime]) -> Html {
    let used: Vec<&str> =
        times.iter().flat_map(parts).filter(|(_, _, ms)| *ms > 0).map(|(class, _, _)| class).collect();
    if used.is_empty() {
        return Html::default();
    }
    let mut list = Html::default();
    for (class, words, _) in parts(&RunTime::default()).into_iter().filter(|(class, _, _)| used.contains(class)) {
        let key = element("span", &[("class", &format!("key {class}")), ("aria-hidden", "true")], &[]);
        list.push(&element("li", &[], &[key, text(words)]));
    }
    element("ul", &[("class", "legend")], &[list])
}

/// The parts of a run in words, for a bar that has only one colour for all waiting.
pub(crate) fn words(time: &RunTime) -> String {
    let parts = parts(time).into_iter().filter(|(_, _, ms)| *ms >= LEAST_MS);
    parts.map(|(_, words, ms)| format!("{words} {}", duration(ms))).collect::<Vec<_>>().join(", ")
}

/// A step: a small bar, and below it its parts in words.
pub(crate) fn of_step(step: &StepRecord, now_ms: u64) -> Html {
    // The duration of a step ends with its commit.
    let time = RunTime { recorded_ms: 0, ..RunTime::of_step(step, now_ms) };
    let words = words(&time);
    if words.is_empty() {
        return Html::default();
    }
    let parts = parts(&time).map(|(class, _, ms)| (class, ms));
    let mut cell = under("", strip::shares(&parts, Size { width: 110.0, height: 8.0 }));
    cell.push(&under("parts soft small", text(words)));
    cell
}

/// How long a run waited before its driver ran, for lists that know no more of it.
pub(crate) fn before(summary: &ApplicationSummary, now_ms: u64) -> Html {
    let time = RunTime::of(summary, &[], &[], now_ms);
    if time.driver_ms < LEAST_MS {
        return Html::default();
    }
    under("soft small nowrap", text(format!("waited {} to start", duration(time.driver_ms))))
}

/// What the running tasks of a stage have read so far, and how long the stage is likely to run still; empty where that is not
/// known.
pub(crate) fn so_far(stage: &StageRecord, now_ms: u64) -> String {
    let mut words = String::new();
    let (rows, read) = stage.being_read();
    if rows > 0 {
        words.push_str(&format!(" · reading, {} and {} so far", counted(rows, "row"), bytes(read)));
    }
    if let Some(left_ms) = left_ms(stage, now_ms) {
        words.push_str(&format!(" · about {} left", duration(left_ms)));
    }
    words
}

/// A wide bar and all parts in words.
pub(crate) fn whole(time: &RunTime) -> Html {
    let parts = parts(time);
    let bar = strip::shares(&parts.map(|(class, _, ms)| (class, ms)), Size { width: 1_000.0, height: 16.0 });
    let mut list = Html::default();
    for (class, words, ms) in parts.into_iter().filter(|(_, _, ms)| *ms > 0) {
        let key = element("span", &[("class", &format!("key {class}")), ("aria-hidden", "true")], &[]);
        let words = text(format!("{words} {} ({})", duration(ms), share(ms, time.total_ms())));
        list.push(&element("li", &[], &[key, words]));
    }
    element("div", &[("class", "spent")], &[bar, element("ul", &[("class", "legend")], &[list])])
}

#[cfg(test)]
mod tests {
    use lake_record::{AttemptRecord, AttemptState, AttemptTotals, StepTime};

    use super::*;

    #[test]
    fn waiting_is_named_beside_its_bar_and_nothing_else_is() {
        let time = RunTime { cores_ms: 12_000, driver_ms: 40, computed_ms: 36_000, ..RunTime::default() };
        let small = cell(&time).into_string();
        assert!(small.contains(">waited for cores 12.0 s<") && !small.contains("driver"), "{small}");
        let all = whole(&time).into_string();
        assert!(all.contains("computed 36.0 s (74.9 %)") && all.contains("waited for a driver 40 ms"), "{all}");
        assert!(!all.contains("wrote"), "{all}");
        assert_eq!(words(&time), "waited for cores 12.0 s, computed 36.0 s");
    }

    #[test]
    fn a_step_names_its_parts_and_a_quick_one_has_none() {
        let slow = StepTime { waited_ms: 7_100, read_ms: 20, wrote_ms: 2_000, ..StepTime::default() };
        let shown = |time| of_step(&StepRecord { time: Some(time), ..StepRecord::default() }, 0).into_string();
        let drawn = shown(slow);
        assert!(drawn.contains(">waited for cores 7.1 s, wrote 2.0 s<"), "{drawn}");
        assert_eq!(shown(StepTime { read_ms: 20, ..StepTime::default() }), "");
    }

    #[test]
    fn a_stage_that_runs_says_what_it_has_read_and_when_it_is_likely_to_end() {
        let attempts = [(AttemptState::Success, 0, 9_000), (AttemptState::Running, 9_000, 0)];
        let attempt = |(state, launched_at_ms, ended_at_ms)| AttemptRecord {
            state,
            launched_at_ms,
            ended_at_ms,
            totals: AttemptTotals { input_rows: 1_200, input_bytes: 2_048, ..AttemptTotals::default() },
            ..AttemptRecord::default()
        };
        let attempts = attempts.map(attempt).to_vec();
        let stage = StageRecord { tasks: 2, tasks_done: 1, attempts, ..StageRecord::default() };
        assert_eq!(so_far(&stage, 12_000), " · reading, 1,200 rows and 2.0 KiB so far · about 6.0 s left");
        assert_eq!(so_far(&StageRecord::default(), 12_000), "");
    }

    #[test]
    fn lists_show_how_long_a_run_waited_to_start() {
        let run = |started_at_ms| ApplicationSummary { submitted_at_ms: 1_000, started_at_ms, ..Default::default() };
        assert!(before(&run(13_000), 99_000).into_string().contains("waited 12.0 s to start"));
        assert!(before(&run(0), 5_000).into_string().contains("waited 4.0 s to start"));
        assert_eq!(before(&run(1_200), 99_000).into_string(), "");
    }
}

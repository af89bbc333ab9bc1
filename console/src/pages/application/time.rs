//! Where the time of a run went, and why it took so long. Pure.

use super::Application;
use crate::findings::{RunTime, keeps_running, why};
use crate::pages::html::{Html, duration, element, empty, section, text};
use crate::pages::spent;

/// A shorter run needs no reason.
const QUICK_MS: u64 = 2_000;

pub(super) fn section_of(application: &Application<'_>) -> Html {
    let (record, earlier, now_ms) = (application.record, application.earlier, application.now_ms);
    let time = RunTime::of(&record.summary, &record.steps, earlier, now_ms);
    let reasons: Html =
        why(record, earlier, now_ms).into_iter().map(|reason| element("li", &[], &[text(reason)])).collect();
    let words = if keeps_running(&record.steps) {
        empty("The run keeps running: between its rounds it waits for new rows.")
    } else if reasons.is_empty() && record.summary.failure.is_some() {
        empty("No step or wait explains much of the time until its end.")
    } else if reasons.is_empty() {
        empty(without_reason(&time))
    } else {
        element("ul", &[("class", "why")], &[reasons])
    };
    let remark = format!("{} since the submission", duration(time.total_ms()));
    section("time", "Where the time went", remark, &[spent::whole(&time), words])
}

/// What is said of a run in which no step and no wait explains much of the time.
fn without_reason(time: &RunTime) -> &'static str {
    match time.total_ms() {
        ..QUICK_MS => "It was quick: nothing stands out.",
        all_ms if time.other_ms >= all_ms / 2 => "What most of the time went into is not on record.",
        _ => "No single step or cause stands out.",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_run_without_one_cause_is_not_called_quick() {
        let said = |computed_ms, other_ms| without_reason(&RunTime { computed_ms, other_ms, ..RunTime::default() });
        assert!(said(100, 900).contains("quick"));
        assert!(said(3_000, 27_000).contains("not on record"));
        assert_eq!(said(27_000, 3_000), "No single step or cause stands out.");
    }
}

//! Which steps have rows on the page of a run, so that its size does not grow with their number. Pure.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use lake_record::StepRecord;

use super::Application;
use super::steps::is_urgent;
use crate::pages::html::{Html, count, element, text};

const MAX_STEPS: usize = 50;

pub(super) struct Listed<'a> {
    tables: BTreeSet<&'a str>,
    left_out: usize,
}

impl<'a> Listed<'a> {
    /// First those that are searched for, then those that run or have failed, those with violations, and the longest.
    pub(super) fn new(application: &Application<'a>) -> Self {
        let words = application.wanted.text.to_lowercase();
        let mut steps: Vec<&StepRecord> = application.record.steps.iter().collect();
        steps.sort_by_cached_key(|step| {
            let is_violated = step.expectations.iter().any(|found| found.violations > 0);
            let is_found = step.table.to_lowercase().contains(&words);
            Reverse((is_found, is_urgent(step), is_violated, step.elapsed_ms(application.now_ms)))
        });
        // The page of a program has no search.
        let left_out = if application.record.summary.is_program() { 0 } else { steps.len().saturating_sub(MAX_STEPS) };
        Self { tables: steps.into_iter().take(MAX_STEPS).map(|step| step.table.as_str()).collect(), left_out }
    }

    pub(super) fn contains(&self, table: &str) -> bool {
        self.left_out == 0 || self.tables.contains(table)
    }

    /// What a section says below its rows.
    pub(super) fn note(&self) -> Html {
        match self.left_out {
            0 => Html::default(),
            some => element(
                "p",
                &[("class", "empty")],
                &[text(format!("Left out: {} steps. Search for a table under Pipeline to see its step.", count(some)))],
            ),
        }
    }
}

//! A run beside earlier runs of its job: is it as usual, and if not, why? Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_proto::quantity::{count, counted};
use lake_proto::{ApplicationState, StepState};
use lake_record::table_history::Runs;
use lake_record::{ApplicationSummary, StepRecord, distribution};
use schemars::JsonSchema;
use serde::Serialize;

use super::time::{RunTime, duration, keeps_running, took_ms};

/// Earlier runs that are worth having for a comparison.
pub const EARLIER: usize = 12;

/// What is usual is the median of so many successful runs.
const COMPARED: usize = 10;
/// A shorter difference is worth no word.
const LEAST_MS: u64 = 5_000;
/// Fewer rows more or less are worth no word.
const LEAST_ROWS: u64 = 100;
/// Fewer successful runs do not show how many rows are usual.
const LEAST_RUNS: usize = 3;
/// Letters of an error's message.
const MESSAGE: usize = 240;

/// How a run stands beside earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// It has failed.
    Failed,
    /// It was ended on request.
    Killed,
    /// It waits.
    Waits,
    /// There is no earlier success to compare it with.
    First,
    /// It took, or takes, clearly longer.
    Slower,
    /// It took clearly less time.
    Faster,
    /// It wrote clearly more or fewer rows.
    Rows,
    /// Nothing is different.
    Usual,
}

/// What is different in a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Comparison {
    /// In a word.
    pub verdict: Verdict,
    /// In a sentence, with the reason.
    pub sentence: String,
}

/// The median time of the last successful runs, from submission to end; `None` when there is none. The newest run comes
/// first.
pub fn usual_ms(runs: &Runs) -> Option<u64> {
    Usual::of(runs).map(|usual| usual.took_ms)
}

/// Compares a run with the runs of the same job before it, the newest first.
pub fn compare(summary: &ApplicationSummary, steps: &[StepRecord], earlier: &Runs, now_ms: u64) -> Comparison {
    let of = |verdict, sentence: String| Comparison { verdict, sentence };
    match summary.state {
        ApplicationState::Failed | ApplicationState::Error => return of(Verdict::Failed, failed(summary, steps)),
        ApplicationState::Killed => return of(Verdict::Killed, "It was ended on request.".to_owned()),
        _ if !summary.is_over() && !summary.waits_for.is_empty() => {
            return of(Verdict::Waits, format!("It waits for {}.", summary.waits_for));
        }
        _ => {}
    }
    if is_skipped(summary, steps) {
        return of(Verdict::Usual, "It was skipped: an earlier run has done this value of the backfill.".to_owned());
    }
    if keeps_running(steps) {
        return of(Verdict::Usual, going_on(summary, steps, now_ms));
    }
    let Some(usual) = Usual::of(earlier) else {
        return of(Verdict::First, "There is no earlier successful run to compare it with.".to_owned());
    };
    let took = took_ms(summary, now_ms);
    let is_over = summary.is_over();
    if took >= usual.took_ms.saturating_add(LEAST_MS) && 2 * took >= 3 * usual.took_ms {
        let reason = slowest(summary, steps, earlier, &usual, now_ms);
        let words = if is_over { "slower than usual" } else { "as long as usual already" };
        return of(Verdict::Slower, format!("{} × {words}: {reason}.", times(took, usual.took_ms)));
    }
    if !is_over {
        let left = match usual.took_ms.checked_sub(took) {
            Some(left_ms) if left_ms > 0 => format!(", so it is likely to end in {}", duration(left_ms)),
            _ => String::new(),
        };
        return of(Verdict::Usual, format!("It usually takes {}{left}.", duration(usual.took_ms)));
    }
    let rows = rows_out(steps);
    let is_far = rows >= 2 * usual.rows_out || 2 * rows <= usual.rows_out;
    if usual.runs >= LEAST_RUNS && rows.abs_diff(usual.rows_out) >= LEAST_ROWS && is_far {
        let sentence = format!("It wrote {} instead of the usual {}.", counted(rows, "row"), count(usual.rows_out));
        return of(Verdict::Rows, sentence);
    }
    if usual.took_ms >= took.saturating_add(LEAST_MS) && 2 * usual.took_ms >= 3 * took {
        return of(Verdict::Faster, format!("{} × faster than usual.", times(usual.took_ms, took)));
    }
    of(Verdict::Usual, "As usual.".to_owned())
}

/// Whether it is a value of a backfill for which no program was started.
pub(crate) fn is_skipped(summary: &ApplicationSummary, steps: &[StepRecord]) -> bool {
    summary.is_program() && steps.iter().any(|step| step.state == StepState::Skipped)
}

/// What the last successful runs have in common.
struct Usual<'a> {
    /// How many they are.
    runs: usize,
    took_ms: u64,
    /// Before their drivers ran.
    waited_ms: u64,
    rows_out: u64,
    steps: BTreeMap<&'a str, UsualStep>,
}

struct UsualStep {
    took_ms: u64,
    waited_ms: u64,
    rows: u64,
    /// As a rule, it had nothing to do.
    is_unchanged: bool,
}

impl<'a> Usual<'a> {
    fn of(runs: &'a Runs) -> Option<Self> {
        let is_good = |(run, steps): &&(Arc<ApplicationSummary>, Arc<[StepRecord]>)| {
            run.state == ApplicationState::Finished && run.is_over() && !keeps_running(steps) && !is_skipped(run, steps)
        };
        let good: Vec<_> = runs.iter().filter(is_good).take(COMPARED).collect();
        if good.is_empty() {
            return None;
        }
        let mut by_step: BTreeMap<&str, Vec<&StepRecord>> = BTreeMap::new();
        for step in good.iter().copied().flat_map(|(_, steps)| steps.iter()) {
            by_step.entry(&step.table).or_default().push(step);
        }
        let median =
            |figure: fn(&ApplicationSummary) -> u64| distribution(good.iter().map(|(run, _)| figure(run))).median;
        Some(Self {
            runs: good.len(),
            took_ms: median(|run| took_ms(run, run.ended_at_ms)),
            waited_ms: median(|run| run.began_at_ms().saturating_sub(run.submitted_at_ms)),
            rows_out: distribution(good.iter().map(|(_, steps)| rows_out(steps))).median,
            steps: by_step.into_iter().map(|(table, steps)| (table, UsualStep::of(&steps))).collect(),
        })
    }
}

impl UsualStep {
    fn of(steps: &[&StepRecord]) -> Self {
        let unchanged = steps.iter().filter(|step| step.state == StepState::Unchanged).count();
        let median = |figure: fn(&StepRecord) -> u64| distribution(steps.iter().map(|step| figure(step))).median;
        Self {
            took_ms: median(|step| step.elapsed_ms(step.ended_at_ms)),
            waited_ms: median(waited_ms),
            rows: median(rows),
            is_unchanged: 2 * unchanged > steps.len(),
        }
    }
}

/// How far a run is that goes on round after round.
fn going_on(summary: &ApplicationSummary, steps: &[StepRecord], now_ms: u64) -> String {
    let caught_up = steps.iter().filter_map(|step| step.rounds.as_ref()).map(|rounds| rounds.caught_up_at_ms).min();
    match caught_up.filter(|at_ms| *at_ms > 0) {
        _ if summary.is_over() => format!("It kept running for {}.", duration(took_ms(summary, now_ms))),
        Some(at_ms) => {
            format!(
                "It keeps running. Its tables have all that there was {} ago.",
                duration(now_ms.saturating_sub(at_ms))
            )
        }
        None => "It keeps running, and is in its first round.".to_owned(),
    }
}

/// What has cost most of the time that the run took longer.
fn slowest(
    summary: &ApplicationSummary,
    steps: &[StepRecord],
    earlier: &Runs,
    usual: &Usual<'_>,
    now_ms: u64,
) -> String {
    let time = RunTime::of(summary, steps, earlier, now_ms);
    let before_ms = time.earlier_run_ms.saturating_add(time.driver_ms);
    let what = if time.earlier_run_ms >= time.driver_ms {
        "an earlier run of the same job"
    } else {
        "a worker with memory for its driver"
    };
    let mut most = (before_ms.saturating_sub(usual.waited_ms), format!("it waited {} for {what}", duration(before_ms)));
    for step in steps {
        let usual = usual.steps.get(step.table.as_str());
        let more_ms = step.elapsed_ms(now_ms).saturating_sub(usual.map_or(0, |usual| usual.took_ms));
        if more_ms > most.0 {
            most = (more_ms, why_longer(step, usual, more_ms, now_ms));
        }
    }
    let longer_ms = took_ms(summary, now_ms).saturating_sub(usual.took_ms);
    if most.0 < longer_ms / 3 { "no single step is the reason".to_owned() } else { most.1 }
}

fn why_longer(step: &StepRecord, usual: Option<&UsualStep>, more_ms: u64, now_ms: u64) -> String {
    let table = &step.table;
    let took = duration(step.elapsed_ms(now_ms));
    let Some(usual) = usual else { return format!("{table} is new and took {took}") };
    if 2 * waited_ms(step).saturating_sub(usual.waited_ms) >= more_ms {
        return format!("{table} waited {} for cores", duration(waited_ms(step)));
    }
    if usual.is_unchanged && step.state != StepState::Unchanged {
        return format!("{table} had something to do, which took {took}");
    }
    if usual.rows > 0 && rows(step) >= LEAST_ROWS && 2 * rows(step) >= 3 * usual.rows {
        return format!("{table} had {} × as many rows", times(rows(step), usual.rows));
    }
    format!("{table} took {took} instead of {}", duration(usual.took_ms))
}

fn failed(summary: &ApplicationSummary, steps: &[StepRecord]) -> String {
    let step = steps.iter().find(|step| step.state == StepState::Failed && step.failure.is_some());
    let fault = step.and_then(|step| step.failure.as_ref()).or(summary.failure.as_ref());
    let message = fault.map_or("no reason is on record", |fault| fault.message.lines().next().unwrap_or_default());
    let shortened = shortened(message);
    match step {
        // As a rule, a message names its table.
        Some(step) if !message.contains(&step.table) => format!("{} failed: {shortened}", step.table),
        _ => format!("It failed: {shortened}"),
    }
}

/// The start of a line.
pub(super) fn shortened(line: &str) -> String {
    let mut shortened = crate::start_of(line, MESSAGE);
    if shortened.len() < line.len() {
        shortened.push('…');
    }
    shortened
}

/// What the steps have written. Staged rows are in no table.
pub(crate) fn rows_out(steps: &[StepRecord]) -> u64 {
    steps
        .iter()
        .filter(|step| step.state != lake_record::StepState::Staged)
        .map(|step| step.rows_out)
        .fold(0, u64::saturating_add)
}

/// Read, where that was counted.
fn rows(step: &StepRecord) -> u64 {
    if step.rows_in > 0 { step.rows_in } else { step.rows_out }
}

fn waited_ms(step: &StepRecord) -> u64 {
    step.time.map_or(0, |time| time.waited_ms)
}

/// `3`, `1.5`, `12`.
fn times(more: u64, less: u64) -> String {
    let tenths = more.saturating_mul(10) / less.max(1);
    match (tenths / 10, tenths % 10) {
        (whole, part) if whole < 10 && part > 0 => format!("{whole}.{part}"),
        (whole, _) => count(whole),
    }
}

#[cfg(test)]
mod tests;

//! Why a run took as long as it did, in sentences: from waiting, operators, uneven tasks, spilled bytes, failed attempts and
//! cores. Pure.

use lake_proto::quantity::{bytes, count, counted};
use lake_record::table_history::Runs;
use lake_record::{ApplicationRecord, AttemptState, OperatorRecord, StageRecord, StepRecord, distribution};

use super::time::{RunTime, decisive, duration, keeps_running, took_ms};

/// Sentences at most: what comes after them explains little.
const MOST: usize = 6;
/// Steps that are looked into.
const STEPS: usize = 3;
/// A shorter run needs no reason.
const LEAST_MS: u64 = 2_000;
/// Fewer tasks are not compared.
const FEWEST_TASKS: usize = 4;
/// A task is slow that takes so many times the median.
const SKEWED: u64 = 3;
const LEAST_SPILLED: u64 = 1 << 20;

/// The reasons, the one that explains most of the time first; none when the run was quick, or keeps running. `earlier` are runs of the same job
/// that were submitted before.
pub fn why(record: &ApplicationRecord, earlier: &Runs, now_ms: u64) -> Vec<String> {
    let whole_ms = took_ms(&record.summary, now_ms);
    if whole_ms < LEAST_MS || keeps_running(&record.steps) {
        return Vec::new();
    }
    let time = RunTime::of(&record.summary, &record.steps, earlier, now_ms);
    let mut reasons = Reasons { whole_ms, found: Vec::new() };
    reasons.add(time.earlier_run_ms, || {
        format!("The run waited {} for an earlier run of the same job.", duration(time.earlier_run_ms))
    });
    reasons.add(time.driver_ms, || {
        format!("The run waited {} for a worker with memory for its driver.", duration(time.driver_ms))
    });
    restarts(record, &mut reasons);
    in_the_driver(record, &time, now_ms, &mut reasons);
    let mut steps = decisive(&record.steps, now_ms);
    steps.sort_by_key(|step| std::cmp::Reverse(step.elapsed_ms(now_ms)));
    for step in steps.into_iter().take(STEPS) {
        of_step(record, step, now_ms, &mut reasons);
    }
    reasons.found.sort_by_key(|(ms, _)| std::cmp::Reverse(*ms));
    reasons.found.into_iter().take(MOST).map(|(_, words)| words).collect()
}

/// Sentences with the time that they explain.
struct Reasons {
    whole_ms: u64,
    found: Vec<(u64, String)>,
}

impl Reasons {
    /// Takes what explains a tenth of the run or more.
    fn add(&mut self, ms: u64, words: impl FnOnce() -> String) {
        if ms > 0 && ms.saturating_mul(10) >= self.whole_ms {
            self.found.push((ms, words()));
        }
    }
}

/// Earlier launches of the driver, whose work was lost in part.
fn restarts(record: &ApplicationRecord, reasons: &mut Reasons) {
    let (Some(first), Some(last)) = (record.attempts.first(), record.attempts.last()) else { return };
    let lost_ms = last.launched_at_ms.saturating_sub(first.launched_at_ms);
    let ended = record.attempts.iter().rev().find(|attempt| attempt.number < last.number && attempt.failure.is_some());
    let cause = ended.and_then(|attempt| attempt.failure.as_ref());
    let cause = cause.map(|fault| format!(", the last time after {} · {}", fault.class, fault.code));
    reasons.add(lost_ms, || {
        let launches = count(u64::from(last.number));
        format!("The driver was started {launches} times{}.", cause.unwrap_or_default())
    });
}

/// What no task does. It grows with the number of steps, and more workers do not shorten it.
fn in_the_driver(record: &ApplicationRecord, time: &RunTime, now_ms: u64, reasons: &mut Reasons) {
    let steps = counted(record.steps.len(), "step");
    reasons.add(time.planned_ms, || {
        format!("The driver took {} to start and to plan {steps} before the first one ran.", duration(time.planned_ms))
    });
    reasons.add(time.opened_ms, || {
        let took = duration(time.opened_ms);
        let chain = decisive(&record.steps, now_ms);
        let most = chain.iter().max_by_key(|step| RunTime::of_step(step, now_ms).opened_ms);
        let table = most.map_or("", |step| step.table.as_str());
        format!("Steps, above all {table}, spent {took} in the driver, which opens tables, plans and runs scripts.")
    });
    reasons.add(time.recorded_ms, || {
        let took = duration(time.recorded_ms);
        format!("After their commits, steps spent {took} on upkeep of their tables and on their records, one after the other.")
    });
}

fn of_step(record: &ApplicationRecord, step: &StepRecord, now_ms: u64, reasons: &mut Reasons) {
    let table = &step.table;
    let step_ms = step.elapsed_ms(now_ms);
    let waited_ms = step.time.map_or(0, |time| time.waited_ms);
    reasons.add(waited_ms, || format!("{table} waited {} for cores.", duration(waited_ms)));
    let committed_ms = step.time.map_or(0, |time| time.committed_ms);
    reasons.add(committed_ms, || {
        format!(
            "The commit of {table} took {}: other writers were first, or its store was slow.",
            duration(committed_ms)
        )
    });
    let opened_ms = RunTime::of_step(step, now_ms).opened_ms;
    let worked_ms = step_ms.saturating_sub(waited_ms).saturating_sub(committed_ms).saturating_sub(opened_ms);
    let stages = || record.queries_of(table).flat_map(|query| &query.stages);
    if let Some((operator, part)) = main_operator(stages()) {
        let words = work(&operator.name);
        reasons.add(part_of(worked_ms, part), || {
            format!("{table} took {}, and {part} % of its computing time went into {words}.", duration(step_ms))
        });
    } else {
        reasons.add(worked_ms, || format!("{table} took {}.", duration(step_ms)));
    }
    for stage in stages() {
        uneven(table, stage, reasons);
        short_of_cores(table, stage, now_ms, reasons);
    }
    let spilled = stages().map(|stage| stage.totals().spilled_bytes).fold(0, u64::saturating_add);
    if spilled >= LEAST_SPILLED {
        // How long that took is not measured.
        reasons.add(worked_ms / 2, || {
            format!("{table} wrote {} to local disk because its tasks had too little memory.", bytes(spilled))
        });
    }
    let failed = || stages().flat_map(StageRecord::failed);
    let again_ms = failed().map(|attempt| attempt.elapsed_ms(now_ms)).max().unwrap_or(0);
    reasons.add(again_ms, || format!("{} of {table} failed and ran again.", counted(failed().count(), "task attempt")));
}

/// The operator that has computed longest, with its share in per cent, where that is a large one.
fn main_operator<'a>(stages: impl Iterator<Item = &'a StageRecord>) -> Option<(&'a OperatorRecord, u64)> {
    let mut all_ns = 0_u64;
    let mut most: Option<&OperatorRecord> = None;
    for operator in stages.flat_map(|stage| &stage.operators) {
        all_ns = all_ns.saturating_add(operator.metrics.compute_ns);
        if most.is_none_or(|most| operator.metrics.compute_ns > most.metrics.compute_ns) {
            most = Some(operator);
        }
    }
    let operator = most.filter(|_| all_ns > 0)?;
    let part = u128::from(operator.metrics.compute_ns) * 100 / u128::from(all_ns);
    u64::try_from(part).ok().filter(|part| *part >= 40).map(|part| (operator, part))
}

/// One task held up the others.
fn uneven(table: &str, stage: &StageRecord, reasons: &mut Reasons) {
    let good = stage.attempts.iter().filter(|attempt| attempt.state == AttemptState::Success);
    let times = distribution(good.map(|attempt| attempt.totals.elapsed_ms));
    if times.count >= FEWEST_TASKS && times.max >= SKEWED * times.median.max(1) {
        reasons.add(times.max - times.median, || {
            let (most, median) = (duration(times.max), duration(times.median));
            format!(
                "In stage {} of {table}, the slowest task took {most} and the median {median}: rows are unevenly divided.",
                stage.stage_id
            )
        });
    }
}

/// Many tasks had to run one after the other.
fn short_of_cores(table: &str, stage: &StageRecord, now_ms: u64, reasons: &mut Reasons) {
    let wall_ms = stage.elapsed_ms(now_ms);
    let all_ms = stage.attempts.iter().map(|attempt| attempt.elapsed_ms(now_ms)).fold(0, u64::saturating_add);
    // Rounded.
    let at_once = all_ms.saturating_add(wall_ms / 2) / wall_ms.max(1);
    let tasks = u64::from(stage.tasks);
    if at_once > 0 && tasks >= 3 * at_once {
        reasons.add(wall_ms - wall_ms / 3, || {
            let words = format!("{} at once", count(at_once));
            format!(
                "Stage {} of {table} had {} and ran {words}: more cores would help.",
                stage.stage_id,
                counted(tasks, "task")
            )
        });
    }
}

/// What an operator does, in words; its name where there are none.
pub(crate) fn work(operator: &str) -> String {
    let words = match operator {
        "DeltaFilesScanExec" | "FilesScanExec" | "DataSourceExec" => "reading files",
        "PostgresScanExec" | "MysqlScanExec" => "reading the database",
        "KafkaScanExec" => "reading the topic",
        "DeltaWriteExec" => "writing files",
        "ShuffleReaderExec" | "ShuffleWriterExec" | "SortShuffleWriterExec" | "RepartitionExec" => {
            "passing rows between tasks"
        }
        "FilterExec" => "filtering rows",
        "ProjectionExec" => "computing columns",
        "SortExec" | "SortPreservingMergeExec" | "SpillingSortExec" => "sorting",
        "AggregateExec" | "QuickAggregateExec" => "grouping",
        "WindowAggExec" | "BoundedWindowAggExec" => "window functions",
        "MergeExec" | "HistoryExec" => "comparing rows with those of the table",
        "CoalescePartitionsExec" | "CoalesceBatchesExec" => "gathering rows",
        "GlobalLimitExec" | "LocalLimitExec" => "taking the first rows",
        "UnionExec" | "InterleaveExec" => "combining inputs",
        "LatestRowsExec" | "WindowGroupLimitExec" => "keeping the first rows of each key",
        "PythonMapExec" => "running Python",
        "RangeBoundsExec" | "RangeRouteExec" | "RangeSampleExec" => "dividing rows for a sort",
        "SubplanExec" => "sharing rows",
        "RecursiveQueryExec" => "repeating a query",
        "PlaceholderRowExec" | "EmptyExec" | "LazyMemoryExec" => "making rows",
        "UnnestExec" => "unnesting arrays",
        join if join.ends_with("JoinExec") => "joining",
        other => return other.to_owned(),
    };
    words.to_owned()
}

fn part_of(ms: u64, percent: u64) -> u64 {
    ms / 100 * percent
}

#[cfg(test)]
mod tests;

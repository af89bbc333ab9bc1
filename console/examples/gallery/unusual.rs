//! A job whose runs differ, and a run with very many tables.

use std::sync::Arc;

use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_record::{ApplicationRecord, ReadKind, StepRecord, StepTime};
use lake_web::pages::Job;

use super::runs::{Run, summary};
use super::steps::{of_table, read, step, steps};
use super::{NOW_MS, Shown, jobs, shown};

/// Runs of the retail job, the newest first: one was slow, one has failed and one wrote very little.
pub(crate) fn retail() -> Vec<Run> {
    let mut runs = Vec::new();
    for day in 1..=36_u64 {
        let start_ms = NOW_MS - day * 86_400_000;
        let state = if day == 4 { "FAILED" } else { "FINISHED" };
        let mut summary = summary(100 - day, "retail", state, start_ms);
        let mut steps = steps(start_ms, 60 - i64::try_from(day).unwrap_or(0), if day == 4 { 2 } else { 7 });
        let waited_ms = if day == 2 { 150_000 } else { 900 };
        for step in &mut steps {
            let (read_ms, computed_ms, wrote_ms, committed_ms) = (4_000, 9_000, 1_500, 300);
            step.time = Some(StepTime { waited_ms, read_ms, computed_ms, wrote_ms, committed_ms });
            if day == 9 {
                step.rows_out /= 50;
            }
        }
        if day == 2 {
            summary.ended_at_ms += 150_000;
            for step in steps.iter_mut().filter(|step| step.table == "silver.orders") {
                step.ended_at_ms += 150_000;
            }
        }
        if state == "FAILED" {
            summary.failure =
                Some(Fault::new(ErrorClass::Unavailable, ErrorCode::Store, "s3://lakehouse does not answer"));
        }
        runs.push((Arc::new(summary), steps.into()));
    }
    runs
}

/// The page of the job, and the same with the changes between two runs.
pub(crate) fn job(runs: &[Run], running: &ApplicationRecord) -> Vec<Shown> {
    let before =
        ApplicationRecord { pipeline: jobs::pipeline(&jobs::RETAIL.replace("> 0", ">= 0")), ..running.clone() };
    let shown_alone = Job { name: "retail", runs, compared: None, again: None, now_ms: NOW_MS };
    let compared = Job { compared: Some([&before, running]), ..shown_alone };
    vec![
        shown("/jobs/retail", "job", lake_web::pages::job(&shown_alone)),
        shown("/jobs/retail?compared", "job-compared", lake_web::pages::job(&compared)),
    ]
}

/// A run with 200 tables, of which some still run and one has failed.
pub(crate) fn large() -> ApplicationRecord {
    let start_ms = NOW_MS - 600_000;
    let mut steps = Vec::new();
    for number in 0..200_u64 {
        let (layer, before) = match number {
            0..90 => ("bronze", None),
            90..170 => ("silver", Some(format!("bronze.t{}", number - 90))),
            _ => ("gold", Some(format!("silver.t{}", number - 60))),
        };
        let state = match number {
            0..120 => "COMMITTED",
            120 => "FAILED",
            121..126 => "RUNNING",
            _ => "PENDING",
        };
        let reads = match &before {
            Some(table) => vec![of_table(table, 7)],
            None => vec![read("landing", ReadKind::Source, "s3://lakehouse/landing/", None)],
        };
        let table = format!("{layer}.t{number}");
        steps.push(StepRecord {
            reads: reads.clone(),
            ..step(&table, state, start_ms + number * 2_000, 9_000, 8, reads)
        });
    }
    ApplicationRecord { summary: summary(77, "warehouse", "RUNNING", start_ms), steps, ..ApplicationRecord::default() }
}

//! Records of applications that have ended, as the masters' history keeps them: for pages with much on them. Edge.

use std::fs;
use std::path::Path;

use lake_record::history::name_of;
use lake_record::{
    ApplicationRecord, ApplicationState, ApplicationSummary, AttemptRecord, AttemptState, AttemptTotals,
    ExpectationResult, OperatorMetrics, OperatorRecord, QueryRecord, QueryState, ReadKind, ReadRecord, StageRecord,
    StepRecord, StepState, file,
};

const MINUTE_MS: u64 = 60_000;
const LAYERS: [&str; 2] = ["bronze", "gold"];
const OPERATORS: [&str; 4] = ["ShuffleWriterExec", "FilterExec", "DeltaFilesScanExec", "WorkListExec"];
const WORKERS: u32 = 16;
/// Of the job that has many.
const TABLES: u32 = 200;
const JOBS: u32 = 100;
const TABLES_OF_A_JOB: u32 = 10;

/// Writes the files of `applications` applications with two tasks each into a folder, one of a query with `tasks` tasks, and
/// one of a job with many tables. The ids of the last two are printed. With a `warehouse`, the small ones are of 100 jobs with ten
/// tables each there.
///
/// # Errors
/// When the folder cannot be written.
pub(crate) fn write(folder: &Path, applications: u32, tasks: u32, warehouse: Option<&str>) -> anyhow::Result<()> {
    fs::create_dir_all(folder)?;
    // One a minute up to now: older ones would be deleted.
    let now_ms = u64::try_from(chrono::Utc::now().timestamp_millis())?;
    let first_ms = now_ms.saturating_sub(u64::from(applications + 2) * MINUTE_MS);
    let submitted = |number: u32| first_ms + u64::from(number) * MINUTE_MS;
    for number in 0..applications {
        let mut record = record(number, submitted(number), 2);
        if let Some(warehouse) = warehouse {
            assign_to_job(&mut record, number % JOBS, warehouse);
        }
        keep(folder, &record)?;
    }
    let large = record(applications, submitted(applications), tasks);
    keep(folder, &large)?;
    let wide = widened(record(applications + 1, submitted(applications + 1), 2));
    keep(folder, &wide)?;
    println!("{} {}", large.summary.app_id, wide.summary.app_id);
    Ok(())
}

/// Each of its tables is made of the one before.
fn assign_to_job(record: &mut ApplicationRecord, job: u32, warehouse: &str) {
    record.summary.job_name = format!("job_{job}");
    record.summary.name.clone_from(&record.summary.job_name);
    let template = record.steps.pop().unwrap_or_default();
    record.steps.clear();
    for number in 0..TABLES_OF_A_JOB {
        let read = |step: &StepRecord| ReadRecord {
            name: step.table.clone(),
            kind: ReadKind::Table,
            location: step.location.clone(),
            version: step.version,
            ..ReadRecord::default()
        };
        let reads = record.steps.last().map(read).into_iter().collect();
        let (table, location) = (format!("job_{job}.table_{number}"), format!("{warehouse}/job_{job}/table_{number}"));
        record.steps.push(StepRecord { table, location, reads, ..template.clone() });
    }
}

/// The record with many tables, each with an input, an expectation and a query.
fn widened(mut record: ApplicationRecord) -> ApplicationRecord {
    record.summary.job_name = "wide".to_owned();
    let (step, query) = (record.steps.pop().unwrap_or_default(), record.queries.pop().unwrap_or_default());
    record.steps.clear();
    let table = |number: u32| format!("{}.table_{number}", LAYERS[usize::from(number >= TABLES / 2)]);
    for number in 0..TABLES {
        let (name, kind) = match number.checked_sub(TABLES / 2) {
            Some(input) => (table(input), ReadKind::Table),
            None => (format!("files_{number}"), ReadKind::Source),
        };
        let expectation = ExpectationResult {
            name: "has_id".to_owned(),
            action: "drop".to_owned(),
            violations: u64::from(number % 10 == 0),
            checked: Some(step.rows_in),
        };
        let (reads, expectations) = (vec![ReadRecord { name, kind, ..ReadRecord::default() }], vec![expectation]);
        record.steps.push(StepRecord { table: table(number), reads, expectations, ..step.clone() });
        record.queries.push(QueryRecord { query_id: format!("q-{number}"), step: table(number), ..query.clone() });
    }
    record
}

fn keep(folder: &Path, record: &ApplicationRecord) -> anyhow::Result<()> {
    fs::write(folder.join(name_of(&record.summary.app_id)), file::encode(record)?)?;
    Ok(())
}

fn record(number: u32, submitted_at_ms: u64, tasks: u32) -> ApplicationRecord {
    let (started_at_ms, ended_at_ms) = (submitted_at_ms + 40, submitted_at_ms + 30_000);
    let step = |table: &str| StepRecord {
        table: table.to_owned(),
        location: format!("s3://lakehouse/{}", table.replace('.', "/")),
        mode: "overwrite".to_owned(),
        state: StepState::Committed,
        started_at_ms,
        ended_at_ms,
        version: Some(i64::from(number)),
        rows_in: 1_000_000,
        rows_out: 990_000,
        bytes_out: 20 << 20,
        files: 4,
        ..StepRecord::default()
    };
    ApplicationRecord {
        summary: ApplicationSummary {
            app_id: format!("app-20251009085320-{number:04}"),
            driver_id: format!("driver-20251009085320-{number:04}"),
            submission_id: format!("s-{number}"),
            name: format!("orders {number}"),
            job_name: "orders".to_owned(),
            state: ApplicationState::Finished,
            deploy_mode: "cluster".to_owned(),
            submitted_at_ms,
            started_at_ms,
            ended_at_ms,
            run_number: submitted_at_ms,
            attempt: 1,
            max_attempts: 3,
            worker_id: "worker-1".to_owned(),
            ..ApplicationSummary::default()
        },
        steps: vec![step("bronze.orders"), step("silver.orders")],
        queries: vec![query(tasks, started_at_ms)],
        ..ApplicationRecord::default()
    }
}

fn query(tasks: u32, started_at_ms: u64) -> QueryRecord {
    let operators = OPERATORS.iter().zip(0..).map(|(name, depth)| OperatorRecord {
        depth,
        name: (*name).to_owned(),
        detail: format!("{name}: columns=[order_id, ordered_at, customer_id, quantity]"),
        metrics: OperatorMetrics { output_rows: 1_000_000, compute_ns: 900_000_000, ..OperatorMetrics::default() },
    });
    let stage = StageRecord {
        stage_id: 1,
        tasks,
        tasks_done: tasks,
        cores_per_task: 1,
        is_result: true,
        operators: operators.collect(),
        attempts: (0..tasks).map(|task| attempt(task, started_at_ms)).collect(),
        ..StageRecord::default()
    };
    QueryRecord {
        query_id: "q-1".to_owned(),
        step: "silver.orders".to_owned(),
        state: QueryState::Finished,
        accepted_at_ms: started_at_ms,
        ended_at_ms: started_at_ms + 29_000,
        stages: vec![stage],
        ..QueryRecord::default()
    }
}

fn attempt(task: u32, started_at_ms: u64) -> AttemptRecord {
    let launched_at_ms = started_at_ms + u64::from(task / WORKERS) * 40;
    let elapsed_ms = 20 + u64::from(task % 37) * 7;
    AttemptRecord {
        task,
        attempt: u64::from(task) + 1,
        worker_id: format!("worker-{}", task % WORKERS),
        host: format!("host-{}", task % WORKERS),
        state: AttemptState::Success,
        launched_at_ms,
        ended_at_ms: launched_at_ms + elapsed_ms,
        totals: AttemptTotals { rows: 1_000 + u64::from(task), elapsed_ms, ..AttemptTotals::default() },
        ..AttemptRecord::default()
    }
}

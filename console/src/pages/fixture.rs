//! Records in which every text is hostile. For tests.

use std::collections::BTreeMap;

use lake_proto::{ApplicationState, ErrorClass, Fault, StepState, WorkerState};
use lake_record::{
    ApplicationRecord, ApplicationSummary, AttemptRecord, AttemptState, AttemptTotals, DriverAttempt,
    ExpectationResult, OperatorMetrics, OperatorRecord, QueryRecord, QueryState, ReadKind, ReadRecord, StageRecord,
    StepRecord, TableColumn, TableRecord, WorkerView,
};

use crate::pages::asked::Asked;
use crate::pages::sound::HOSTILE;

fn hostile() -> String {
    HOSTILE.to_owned()
}

pub(crate) fn fault() -> Fault {
    Fault::new(ErrorClass::DataQuality, HOSTILE, HOSTILE)
}

pub(crate) fn summary(state: &str) -> ApplicationSummary {
    let is_over = !matches!(state, "RUNNING" | "SUBMITTED" | "RELAUNCHING");
    ApplicationSummary {
        dates: std::collections::BTreeMap::new(),
        app_id: hostile(),
        driver_id: hostile(),
        submission_id: hostile(),
        name: hostile(),
        job_name: hostile(),
        state: ApplicationState::named(state),
        is_killing: false,
        is_paused: false,
        deploy_mode: "cluster".to_owned(),
        kind: "job".to_owned(),
        submitted_at_ms: 1_000,
        started_at_ms: 2_000,
        ended_at_ms: if is_over { 65_000 } else { 0 },
        run_number: 7,
        attempt: 2,
        max_attempts: 3,
        driver_memory_bytes: 1 << 29,
        total_executor_cores: 0,
        failure: Some(fault()),
        pool: String::new(),
        waits_for: hostile(),
        worker_id: hostile(),
        worker_address: hostile(),
    }
}

/// A worker that runs tasks and a driver.
pub(crate) fn worker() -> WorkerView {
    WorkerView {
        worker_id: hostile(),
        host: hostile(),
        grpc_port: 7078,
        flight_port: 7079,
        http_port: 8081,
        http_is_encrypted: false,
        cores: 4,
        cores_used: 3,
        memory_bytes: 1 << 30,
        driver_memory_bytes: 1 << 29,
        task_memory_bytes: 1 << 28,
        disk_free_bytes: 5 << 30,
        running_tasks: 3,
        shuffle_bytes: 7 << 20,
        state: WorkerState::Alive,
        exclusion_reason: None,
        exclusion_message: None,
        lost_reason: None,
        gone_at_ms: 0,
        drivers: 1,
        registered_at_ms: 1_000,
        last_heartbeat_ms: 4_000,
    }
}

/// These pairs behind the `?`.
pub(crate) fn asked(pairs: &[(&str, &str)]) -> Asked {
    Asked::new(pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect())
}

/// A committed step that reads a source and a table.
pub(crate) fn step(table: &str) -> StepRecord {
    let read = |name: &str, kind, version| ReadRecord {
        name: name.to_owned(),
        kind,
        location: hostile(),
        version,
        files: Some(12),
        bytes: Some(3 << 20),
    };
    let expectation = |name: &str, action: &str, violations| ExpectationResult {
        name: name.to_owned(),
        action: action.to_owned(),
        violations,
        checked: Some(10_000),
    };
    StepRecord {
        table: table.to_owned(),
        location: hostile(),
        mode: hostile(),
        state: StepState::Committed,
        started_at_ms: 3_000,
        ended_at_ms: 45_000,
        version_before: Some(3),
        version: Some(4),
        rows_in: 12_345,
        rows_out: 12_000,
        bytes_out: 5 << 20,
        files: 3,
        reads: vec![read(HOSTILE, ReadKind::Source, None), read("bronze.orders", ReadKind::Table, Some(9))],
        expectations: vec![expectation(HOSTILE, "drop", 345), expectation("holds", "fail", 0)],
        failure: Some(fault()),
        table_after: Some(TableRecord {
            version: 4,
            committed_at_ms: 44_000,
            operation: hostile(),
            operation_metrics: BTreeMap::from([
                (hostile(), hostile()),
                ("numOutputRows".to_owned(), "12000".to_owned()),
            ]),
            columns: vec![
                TableColumn { name: hostile(), data_type: hostile(), is_nullable: true },
                TableColumn { name: "day".to_owned(), data_type: "date".to_owned(), is_nullable: false },
            ],
            partition_by: vec!["day".to_owned()],
            files: 40,
            bytes: 5 << 30,
            rows: Some(1_234_567),
            file_sizes: vec![1, 2, 3, 4, 5, 6, 7, 12],
            partitions: Some(31),
        }),
        ..StepRecord::default()
    }
}

pub(crate) fn attempt(task: u32, state: AttemptState) -> AttemptRecord {
    let launched_at_ms = 5_000 + u64::from(task) * 10;
    AttemptRecord {
        task,
        attempt: u64::from(task) + 1,
        worker_id: hostile(),
        host: hostile(),
        state,
        is_speculative: task == 1,
        launched_at_ms,
        ended_at_ms: if state == AttemptState::Running { 0 } else { launched_at_ms + 2_000 },
        totals: AttemptTotals {
            rows: 1_000,
            bytes: 1 << 20,
            elapsed_ms: 1_900,
            spilled_bytes: 1 << 19,
            shuffle_read_rows: 10,
            shuffle_read_bytes: 2_048,
            shuffle_write_rows: 900,
            shuffle_write_bytes: 4_096,
            input_rows: 20,
            input_bytes: 8_192,
        },
        failure: matches!(state, AttemptState::Failed).then(fault),
    }
}

pub(crate) fn stage(stage_id: u32, inputs: Vec<u32>, attempts: Vec<AttemptRecord>) -> StageRecord {
    let operator = |depth, name: &str, compute_ns| OperatorRecord {
        depth,
        name: name.to_owned(),
        detail: hostile(),
        metrics: OperatorMetrics { output_rows: 54_321, compute_ns, spilled_bytes: 1 << 21, spills: 2 },
    };
    let done = attempts.iter().filter(|attempt| attempt.state == AttemptState::Success).count();
    StageRecord {
        stage_id,
        inputs,
        tasks: u32::try_from(attempts.len()).unwrap(),
        tasks_done: u32::try_from(done).unwrap(),
        cores_per_task: 1,
        is_result: stage_id > 1,
        operators: vec![operator(0, "HashJoinExec", 3_000_000_000), operator(1, HOSTILE, 1_000_000_000)],
        attempts,
        attempts_left_out: 5,
    }
}

pub(crate) fn query() -> QueryRecord {
    let first = vec![attempt(0, AttemptState::Success), attempt(1, AttemptState::Success)];
    let second =
        vec![attempt(0, AttemptState::Running), attempt(1, AttemptState::Failed), attempt(2, AttemptState::Lost)];
    QueryRecord {
        query_id: hostile(),
        step: HOSTILE.to_owned(),
        state: QueryState::Running,
        accepted_at_ms: 4_000,
        ended_at_ms: 0,
        is_attached: true,
        estimated_scan_bytes: 7 << 30,
        failure: Some(fault()),
        stages: vec![stage(1, Vec::new(), first), stage(2, vec![1], second)],
    }
}

pub(crate) fn record() -> ApplicationRecord {
    let attempt = |number, exit_code, signal, ended_at_ms| DriverAttempt {
        number,
        epoch: 5,
        worker_id: hostile(),
        launched_at_ms: 2_000,
        ended_at_ms,
        exit_code,
        signal,
        failure: (ended_at_ms > 0).then(fault),
    };
    ApplicationRecord {
        summary: summary("RUNNING"),
        is_partial: true,
        attempts: vec![attempt(1, None, 9, 2_500), attempt(2, None, 0, 0)],
        steps: vec![step(HOSTILE), StepRecord { state: StepState::Pending, ..step("gold.daily") }],
        queries: vec![query()],
        ..ApplicationRecord::default()
    }
}

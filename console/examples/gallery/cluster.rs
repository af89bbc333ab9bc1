//! The cluster, a worker, the environment and what goes wrong.

use std::collections::{BTreeMap, BTreeSet};

use lake_proto::{AlertKind, ApplicationState, ErrorClass, ErrorCode, Fault, Role, WorkerState, v1};
use lake_record::{Alert, ApplicationSummary, ApplicationView, Step, WorkerView};
use lake_web::findings::{Failure, Health, Late, TableAge};
use lake_web::pages::{Active, Cluster, Daemon, MasterLine, OpenCaller, PageHeader, Sample, Scheduled};

use super::queries::{Chance, HOSTS, worker_id};
use super::{NOW_MS, Shown, leader, shown};

pub(crate) fn worker(host: &str, index: u32) -> WorkerView {
    let state = match index {
        3 => WorkerState::Draining,
        5 => WorkerState::Decommissioned,
        6 => WorkerState::Lost,
        _ => WorkerState::Alive,
    };
    WorkerView {
        worker_id: worker_id(host),
        host: host.to_owned(),
        grpc_port: 7078,
        flight_port: 7079,
        http_port: 8081,
        http_is_encrypted: false,
        cores: 16,
        cores_used: [16, 12, 9, 2, 0, 0, 0].get(usize::try_from(index).unwrap_or(0)).copied().unwrap_or(0),
        memory_bytes: 64 << 30,
        driver_memory_bytes: u64::from(index % 3) << 29,
        task_memory_bytes: u64::from(44 - index * 7) << 30,
        disk_free_bytes: u64::from(820 - index * 90) << 30,
        running_tasks: [16, 12, 9, 2, 0, 0, 0].get(usize::try_from(index).unwrap_or(0)).copied().unwrap_or(0),
        shuffle_bytes: u64::from(7 - index) * 3_456_789_012,
        exclusion_reason: None,
        exclusion_message: None,
        lost_reason: (state == WorkerState::Lost).then(|| "no heartbeat for 5 s".to_owned()),
        gone_at_ms: if index > 4 { NOW_MS - 3_700_000 } else { 0 },
        state,
        drivers: usize::try_from(index % 3).unwrap_or(0),
        registered_at_ms: NOW_MS - 178_000_000,
        last_heartbeat_ms: NOW_MS - 400 - u64::from(index) * 310,
    }
}

fn workers() -> Vec<WorkerView> {
    (0..).zip(HOSTS.into_iter().chain(["h7", "h8"])).map(|(index, host)| worker(host, index)).collect()
}

fn application(number: u32, name: &str, state: &str, ago_ms: u64, steps: usize) -> ApplicationView {
    let is_over = !matches!(state, "RUNNING" | "SUBMITTED" | "RELAUNCHING");
    let submitted_at_ms = NOW_MS - ago_ms;
    let app_id = format!("app-20261121{:02}{:02}12-{number:04}", 9 - ago_ms / 3_600_000 % 9, 59 - ago_ms / 60_000 % 60);
    let summary = ApplicationSummary {
        dates: std::collections::BTreeMap::new(),
        submission_id: format!("0193a-{number}"),
        driver_id: app_id.replace("app", "driver"),
        app_id,
        name: name.to_owned(),
        job_name: name.to_owned(),
        state: ApplicationState::named(state),
        is_killing: false,
        is_paused: false,
        deploy_mode: if number.is_multiple_of(5) { "client" } else { "cluster" }.to_owned(),
        kind: "job".to_owned(),
        worker_id: if state == "SUBMITTED" || number.is_multiple_of(5) { String::new() } else { worker_id("h3") },
        worker_address: if state == "SUBMITTED" { String::new() } else { "h3:7078".to_owned() },
        attempt: 1,
        max_attempts: 3,
        run_number: submitted_at_ms,
        driver_memory_bytes: 1 << 29,
        total_executor_cores: 0,
        submitted_at_ms,
        started_at_ms: if state == "SUBMITTED" { 0 } else { submitted_at_ms + 40 },
        ended_at_ms: if is_over { submitted_at_ms + 42_000 + u64::from(number) * 1_777 } else { 0 },
        failure: match state {
            "FAILED" => {
                Some(Fault::new(ErrorClass::DataQuality, ErrorCode::Expectation, "has_category: 12 rows violate it"))
            }
            "KILLED" => Some(Fault::new(ErrorClass::Cancelled, "killed", "killed on request")),
            _ => None,
        },
        pool: String::new(),
        waits_for: match state {
            "SUBMITTED" => "a worker with 8192 MiB for the driver: the largest has 4096 MiB".to_owned(),
            _ => String::new(),
        },
    };
    let step = |index: usize| Step { table: format!("t{index}"), rows_out: 1_234_567, ..Step::default() };
    ApplicationView { summary, relaunch_reason: None, steps: (0..steps).map(step).collect() }
}

fn active() -> Vec<Active> {
    let step = |table: &str, state: &str, done, total| v1::StepProgress {
        table: table.to_owned(),
        state: state.to_owned(),
        stages: vec![v1::StageProgress { tasks_total: total, tasks_done: done, ..v1::StageProgress::default() }],
        ..v1::StepProgress::default()
    };
    let steps = vec![step("t4", "RUNNING", 37, 96), step("t5", "PENDING", 0, 0), step("t6", "PENDING", 0, 0)];
    let one = vec![step("t0", "RUNNING", 3, 16)];
    vec![
        Active { application: application(42, "retail", "RUNNING", 95_000, 4), steps },
        Active { application: application(41, "customers", "RUNNING", 12_000, 0), steps: one },
        Active { application: application(45, "adhoc-report", "RUNNING", 3_000, 0), steps: Vec::new() },
        Active { application: application(46, "month-end", "SUBMITTED", 340_000, 0), steps: Vec::new() },
    ]
}

fn samples() -> Vec<Sample> {
    let mut chance = Chance(77);
    let mut used = 20_i64;
    let mut samples = Vec::new();
    for index in (0..330_u64).rev() {
        let drift = i64::try_from(chance.below(15)).unwrap_or(0) - 7 + if (80..160).contains(&index) { 1 } else { 0 };
        used = (used + drift).clamp(0, 80);
        let cores_used = u64::try_from(used).unwrap_or(0);
        let cores_total = if index > 210 { 64 } else { 80 };
        samples.push(Sample {
            at_ms: NOW_MS - index * 10_000,
            cores_total,
            cores_used: cores_used.min(cores_total),
            memory_total_bytes: cores_total << 32,
            memory_used_bytes: (cores_used << 31) + (20 << 30),
        });
    }
    samples
}

fn environment() -> Vec<Daemon> {
    let setting = |(key, value, origin): (&str, &str, &str)| v1::EffectiveSetting {
        key: key.to_owned(),
        value: value.to_owned(),
        origin: origin.to_owned(),
    };
    let daemon = |name: String, version: &str, settings: &[(&str, &str, &str)]| Daemon {
        name,
        version: version.to_owned(),
        settings: settings.iter().copied().map(setting).collect(),
    };
    let master = [
        ("host", "\"h1\"", "flag"),
        ("port", "7077", "default"),
        ("webui_port", "8080", "default"),
        ("data_dir", "\"/var/lib/lake\"", "file"),
        ("peers", "\"1@h1:7077,2@h9:7077,3@h10:7077\"", "file"),
        ("history_dir", "\"s3://lakehouse/history\"", "environment"),
        ("log_level", "\"info\"", "default"),
    ];
    let worker = [
        ("host", "h2", "environment"),
        ("cores", "16", "default"),
        ("memory", "64g", "flag"),
        ("work_dir", "/data/lake/work", "file"),
        ("drain_timeout", "60s", "default"),
    ];
    vec![
        daemon("master 1".to_owned(), "0.1.0", &master),
        daemon(worker_id("h2"), "0.1.0", &worker),
        daemon(worker_id("h3"), "0.1.0", &worker),
    ]
}

/// A job that failed, one that recovered, one that is late, and tables of which one is too old.
fn troubled() -> Health {
    let failure = |job: &str, hours: u64, times, is_over| Failure {
        job_name: job.to_owned(),
        app_id: format!("app-20261121092837-{hours:04}"),
        ended_at_ms: NOW_MS - hours * 3_600_000,
        failure: Some(Fault::new(
            ErrorClass::DataQuality,
            ErrorCode::Expectation,
            "has_category: 12 of 412 rows violate it",
        )),
        times,
        is_over,
    };
    let late = Late { job_name: "events".to_owned(), app_id: None, usual_ms: 3_600_000, now_ms: 9_100_000 };
    let slow = Late {
        job_name: "month-end".to_owned(),
        app_id: Some("app-20261121092837-0046".to_owned()),
        usual_ms: 240_000,
        now_ms: 1_260_000,
    };
    Health {
        failed: vec![failure("retail", 2, 3, false), failure("customers", 9, 1, true)],
        late: vec![late, slow],
        tables: tables(true),
        streams: Vec::new(),
    }
}

fn alerts() -> [Alert; 3] {
    let alert = |job: &str, kind, text: &str, hours: u64| Alert {
        job: job.to_owned(),
        kind,
        since_ms: NOW_MS - hours * 3_600_000,
        causes: BTreeSet::new(),
        text: text.to_owned(),
        written_at_ms: NOW_MS - hours * 3_600_000,
        sent_at_ms: NOW_MS - hours * 3_600_000,
        is_over: false,
        failure: None,
    };
    let late = "Job events is late: it has not run for 2 h 31 min, and usually runs every 60 min.";
    let failed = "Job retail has failed: has_category: 12 of 412 rows violate it (data-quality · expectation)";
    let (refused, over) =
        (Some("hooks.example.org answered 404 Not Found".to_owned()), "Job customers has succeeded again.");
    [
        Alert { failure: refused, ..alert("events", AlertKind::Late, late, 1) },
        alert("retail", AlertKind::Failed, failed, 2),
        Alert { is_over: true, ..alert("customers", AlertKind::Failed, over, 8) },
    ]
}

fn tables(has_old: bool) -> Vec<TableAge> {
    let table = |name: &str, hours: u64, within_hours: Option<u64>, is_too_old| TableAge {
        name: name.to_owned(),
        location: format!("s3://lakehouse/{}", name.replace('.', "/")),
        job_name: "retail".to_owned(),
        committed_at_ms: NOW_MS - hours * 3_600_000,
        within_ms: within_hours.map(|hours| hours * 3_600_000),
        is_too_old,
        too_old_for: Vec::new(),
    };
    vec![
        table("silver.orders", if has_old { 9 } else { 1 }, Some(2), has_old),
        table("gold.daily_revenue", 1, Some(24), false),
        table("gold.top_products", 1, None, false),
        table("bronze.orders", 1, None, false),
    ]
}

fn schedules() -> Vec<Scheduled> {
    let daily = v1::ScheduleStatus {
        job_name: "retail".to_owned(),
        cron: "0 5 * * *".to_owned(),
        time_zone: "Europe/Berlin".to_owned(),
        next_ms: (1..=3).map(|day| NOW_MS + day * 86_400_000).collect(),
        last_app_id: "app-20261121050000-0007".to_owned(),
        ..v1::ScheduleStatus::default()
    };
    let after = vec!["retail".to_owned(), "customers".to_owned()];
    let paused = v1::ScheduleStatus {
        job_name: "finance-close".to_owned(),
        after,
        is_paused: true,
        ..v1::ScheduleStatus::default()
    };
    [daily, paused].map(|schedule| (schedule, Some("token".to_owned()))).into()
}

pub(crate) fn pages() -> Vec<Shown> {
    let line = |id, role, lag, is_active| MasterLine { id, address: format!("h{id}:7077"), role, lag, is_active };
    let masters =
        [line(1, "leader", None, true), line(9, "voter", Some(2), true), line(10, "learner", Some(1_204), false)];
    let mut completed = Vec::new();
    for number in 1..=14_u32 {
        let state = match number {
            3 => "FAILED",
            7 => "KILLED",
            _ => "FINISHED",
        };
        let name = ["retail", "customers", "finance-close", "events"].get(usize::try_from(number % 4).unwrap_or(0));
        let ago_ms = u64::from(number) * 1_260_000;
        completed.push(application(40 - number, name.copied().unwrap_or("retail"), state, ago_ms, 7));
    }
    let (troubled, good) = (troubled(), Health { tables: tables(false), ..Health::default() });
    let open_callers = [OpenCaller { address: "10.0.0.4".to_owned(), calls: 1_204, last_ms: NOW_MS - 4_000 }];
    let busy = Cluster {
        health: &troubled,
        alerts: &alerts(),
        masters: &masters,
        term: 4,
        workers: &workers(),
        in_states: &BTreeMap::from(
            [("RUNNING", 3), ("SUBMITTED", 1), ("FINISHED", 212), ("FAILED", 9), ("KILLED", 1)]
                .map(|(state, count)| (ApplicationState::named(state), count)),
        ),
        active: &active(),
        completed: &completed,
        running_queries: 3,
        samples: &samples(),
        open_callers: Some(&open_callers),
        now_ms: NOW_MS,
    };
    let well = Cluster { health: &good, ..busy.clone() };
    let nothing = Health::default();
    let idle = Cluster {
        health: &nothing,
        alerts: &[],
        masters: &[],
        term: 1,
        workers: &[],
        in_states: &BTreeMap::new(),
        active: &[],
        completed: &[],
        running_queries: 0,
        samples: &[],
        open_callers: None,
        now_ms: NOW_MS,
    };
    let mut relayed = shown("/?relayed", "cluster-relayed", lake_web::pages::cluster(&idle));
    relayed.page_header = PageHeader { role: Role::Leader, relay_id: Some(9), ..leader() };
    vec![
        shown("/", "cluster", lake_web::pages::cluster(&busy)),
        shown("/?well", "cluster-well", lake_web::pages::cluster(&well)),
        relayed,
        shown("/schedules", "schedules", lake_web::pages::schedules(&schedules())),
        shown("/environment", "environment", lake_web::pages::environment(&environment())),
        shown("/missing", "missing", lake_web::pages::missing("There is no page at '/missing'.")),
    ]
}

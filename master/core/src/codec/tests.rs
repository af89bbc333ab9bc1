mod applications;

use std::collections::BTreeSet;

use lake_proto::places::Right;
use lake_proto::{AlertKind, AlertSettings, ErrorClass, Fault, StepState};

use super::*;
use crate::alert::Alert;
use crate::application::{ApplicationKind, DeployMode, Launch, Options, ProcessEnd};
use crate::command::{Exit, Plan, QueueBound, Registration, Submission, When};
use crate::schedule::Schedule;
use crate::security::{Authority, Token};
use crate::step::{Expectation, Step};
use crate::worker::WorkerState;

/// Bytes that version 1 wrote. They are never edited; a new variant or field adds a line.
const GOLDEN: [&str; 37] = [
    r#"{"format":1,"at_ms":5,"command":{"submit":{"id":"s-1","pipeline":"{\"a\":\"é\"}","options":{"name":"n","job_name":"j","total_executor_cores":4,"driver_memory_bytes":512,"supervise":true,"max_attempts":3,"deploy_mode":"cluster"}}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"assign_driver":{"driver":"driver-1","worker":"worker-1"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"driver_started":{"driver":"driver-1","epoch":9}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"record_step":{"driver":"driver-1","epoch":9,"step":{"table":"a.b","outcome":"COMMITTED","version":-1,"rows_in":1,"rows_out":2,"bytes_out":3,"files":4,"elapsed_ms":5,"expectations":[{"name":"e","action":"warn","violations":6}]}}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"driver_finished":{"driver":"driver-1","epoch":9,"failure":{"class":"invalid-job","code":"c","message":"m"}}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"driver_exited":{"driver":"driver-1","epoch":9,"exit":{"code":null,"signal":9,"fault":null}}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"driver_lost":{"driver":"driver-1","epoch":9,"reason":"r"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"kill":{"app":"app-1"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"worker_registered":{"instance":"i","host":"h","grpc_port":1,"flight_port":2,"http_port":3,"cores":4,"memory_bytes":5}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"worker_back":{"worker":"worker-1"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"worker_lost":{"worker":"worker-1","reason":"r"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"permit_commit":{"driver":"driver-1","epoch":9,"table":"a.b"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"worker_left":{"worker":"worker-1"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"submit":{"id":"s-2","pipeline":"{}","options":{"name":"n","job_name":"j","total_executor_cores":4,"driver_memory_bytes":512,"supervise":true,"max_attempts":3,"deploy_mode":"cluster"},"bound":{"applications":6,"pipelines_bytes":7}}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"permit_commit":{"driver":"driver-1","epoch":9,"table":"a.b","run_number":7,"inputs":"d1"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"forget":{"apps":["app-1","app-2"]}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"submit":{"id":"s-3","pipeline":"{}","options":{"name":"n","job_name":"j","total_executor_cores":4,"driver_memory_bytes":512,"supervise":true,"max_attempts":3,"deploy_mode":"cluster"},"traceparent":"00-1-2-01"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"found_authority":{"cluster":"c1","certificate":"AA","sealed_key":"BB"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"create_token":{"id":"t1","role":"submit","digest":"d","name":"n","created_at_ms":5,"expires_at_ms":9}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"revoke_token":{"id":"t2"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"submit":{"id":"s-4","pipeline":"{}","options":{"name":"n","job_name":"j","total_executor_cores":4,"driver_memory_bytes":512,"supervise":true,"max_attempts":3,"deploy_mode":"cluster"},"submitter":"t1"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"submit":{"id":"s-5","pipeline":"{}","options":{"name":"n","job_name":"j","total_executor_cores":4,"driver_memory_bytes":512,"supervise":true,"max_attempts":3,"deploy_mode":"client","kind":"session"}}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"submit":{"id":"s-6","pipeline":"{}","options":{"name":"n","job_name":"j","total_executor_cores":4,"driver_memory_bytes":512,"supervise":true,"max_attempts":3,"deploy_mode":"cluster"},"alert":{"variable":"ALERT_SALES","on":["failed","bad_data"]}}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"record_alert":{"job":"j","kind":"late","since_ms":6,"causes":["c"],"text":"t","written_at_ms":7,"sent_at_ms":8,"is_over":true,"failure":"f"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"put_schedule":{"plan":{"job":{"id":"s-7","pipeline":"{}","options":{"name":"n","job_name":"j","total_executor_cores":4,"driver_memory_bytes":512,"supervise":true,"max_attempts":3,"deploy_mode":"cluster"}},"when":{"cron":"0 5 * * *"},"time_zone":"UTC"},"next_ms":9}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"remove_schedule":{"job":"k"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"pause_schedule":{"job":"j"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"resume_schedule":{"job":"j","next_ms":9}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"tick":{"job":"j","turn":28,"shown_ms":7,"next_ms":9}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"replace_authority":{"authority":{"cluster":"c1","certificate":"CC","sealed_key":"DD"},"bridge":"EE","replaces":"AA"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"drop_authority":{"generation":30}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"grant":{"name":"n","place":"s3://lake","right":"write"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"grant":{"name":"n","place":"s3://lake"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"join_grants":{"warehouse":"s3://lake"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"transfer_job":{"job":"j","owner":"n"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"pause":{"app":"app-1"}}}"#,
    r#"{"format":1,"at_ms":5,"command":{"resume":{"app":"app-1"}}}"#,
];

/// Workers as version 1 wrote them into snapshots, and one line per state that was added since.
const GOLDEN_WORKERS: [&str; 3] =
    [r#""alive""#, r#"{"lost":{"at_ms":7,"reason":"r"}}"#, r#"{"decommissioned":{"at_ms":7}}"#];

fn commands() -> [Command; 37] {
    let driver = || "driver-1".parse().unwrap();
    let worker = || "worker-1".parse().unwrap();
    let options = Options {
        name: "n".to_owned(),
        job_name: "j".to_owned(),
        total_executor_cores: 4,
        driver_memory_bytes: 512,
        supervise: true,
        max_attempts: 3,
        deploy_mode: DeployMode::Cluster,
        kind: ApplicationKind::Job,
        code: None,
        alias: None,
    };
    let step = Step {
        table: "a.b".to_owned(),
        outcome: StepState::Committed,
        version: -1,
        rows_in: 1,
        rows_out: 2,
        bytes_out: 3,
        files: 4,
        elapsed_ms: 5,
        expectations: vec![Expectation { name: "e".to_owned(), action: "warn".to_owned(), violations: 6 }],
        changes: None,
    };
    let registration = Registration {
        instance: "i".to_owned(),
        host: "h".to_owned(),
        grpc_port: 1,
        flight_port: 2,
        http_port: 3,
        cores: 4,
        memory_bytes: 5,
    };
    [
        Command::Submit(Submission {
            id: "s-1".parse().unwrap(),
            pipeline: r#"{"a":"é"}"#.to_owned(),
            options: options.clone(),
            bound: None,
            traceparent: String::new(),
            submitter: None,
            alert: None,
        }),
        Command::AssignDriver { driver: driver(), worker: worker(), excuses_worker_loss: false },
        Command::DriverStarted { driver: driver(), epoch: 9 },
        Command::RecordStep { driver: driver(), epoch: 9, step },
        Command::DriverFinished {
            driver: driver(),
            epoch: 9,
            failure: Some(Fault::new(ErrorClass::InvalidJob, "c", "m")),
        },
        Command::DriverExited { driver: driver(), epoch: 9, exit: Exit { code: None, signal: 9, fault: None } },
        Command::DriverLost { driver: driver(), epoch: 9, reason: "r".to_owned() },
        Command::Kill { app: "app-1".parse().unwrap() },
        Command::WorkerRegistered(registration),
        Command::WorkerBack { worker: worker() },
        Command::WorkerLost { worker: worker(), reason: "r".to_owned() },
        Command::PermitCommit {
            driver: driver(),
            epoch: 9,
            table: "a.b".to_owned(),
            run_number: 0,
            inputs: String::new(),
        },
        Command::WorkerLeft { worker: worker() },
        Command::Submit(Submission {
            id: "s-2".parse().unwrap(),
            pipeline: "{}".to_owned(),
            options: options.clone(),
            bound: Some(QueueBound { applications: 6, pipelines_bytes: 7 }),
            traceparent: String::new(),
            submitter: None,
            alert: None,
        }),
        Command::PermitCommit {
            driver: driver(),
            epoch: 9,
            table: "a.b".to_owned(),
            run_number: 7,
            inputs: "d1".to_owned(),
        },
        Command::Forget { apps: vec!["app-1".parse().unwrap(), "app-2".parse().unwrap()] },
        Command::Submit(Submission {
            id: "s-3".parse().unwrap(),
            pipeline: "{}".to_owned(),
            options: options.clone(),
            bound: None,
            traceparent: "00-1-2-01".to_owned(),
            submitter: None,
            alert: None,
        }),
        Command::FoundAuthority(Authority {
            cluster: "c1".to_owned(),
            certificate: "AA".to_owned(),
            sealed_key: "BB".to_owned(),
        }),
        Command::CreateToken(Token {
            id: "t1".to_owned(),
            role: "submit".to_owned(),
            digest: "d".to_owned(),
            name: "n".to_owned(),
            created_at_ms: 5,
            expires_at_ms: Some(9),
            is_login: false,
        }),
        Command::RevokeToken { id: "t2".to_owned() },
        Command::Submit(Submission {
            id: "s-4".parse().unwrap(),
            pipeline: "{}".to_owned(),
            options: options.clone(),
            bound: None,
            traceparent: String::new(),
            submitter: Some("t1".to_owned()),
            alert: None,
        }),
        Command::Submit(Submission {
            id: "s-5".parse().unwrap(),
            pipeline: "{}".to_owned(),
            options: Options { deploy_mode: DeployMode::Client, kind: ApplicationKind::Session, ..options.clone() },
            bound: None,
            traceparent: String::new(),
            submitter: None,
            alert: None,
        }),
        Command::Submit(Submission {
            id: "s-6".parse().unwrap(),
            pipeline: "{}".to_owned(),
            options: options.clone(),
            bound: None,
            traceparent: String::new(),
            submitter: None,
            alert: Some(AlertSettings {
                variable: Some("ALERT_SALES".to_owned()),
                on: BTreeSet::from([AlertKind::Failed, AlertKind::BadData]),
            }),
        }),
        Command::RecordAlert(Alert {
            job: "j".to_owned(),
            kind: AlertKind::Late,
            since_ms: 6,
            causes: BTreeSet::from(["c".to_owned()]),
            text: "t".to_owned(),
            written_at_ms: 7,
            sent_at_ms: 8,
            is_over: true,
            failure: Some("f".to_owned()),
        }),
        Command::PutSchedule {
            plan: Plan {
                job: Submission {
                    id: "s-7".parse().unwrap(),
                    pipeline: "{}".to_owned(),
                    options,
                    bound: None,
                    traceparent: String::new(),
                    submitter: None,
                    alert: None,
                },
                when: When::Cron("0 5 * * *".to_owned()),
                time_zone: "UTC".to_owned(),
                skips_missed: false,
            },
            next_ms: Some(9),
        },
        Command::RemoveSchedule { job: "k".to_owned() },
        Command::PauseSchedule { job: "j".to_owned() },
        Command::ResumeSchedule { job: "j".to_owned(), next_ms: Some(9) },
        Command::Tick { job: "j".to_owned(), turn: 28, shown_ms: Some(7), next_ms: Some(9) },
        Command::ReplaceAuthority {
            authority: Authority {
                cluster: "c1".to_owned(),
                certificate: "CC".to_owned(),
                sealed_key: "DD".to_owned(),
            },
            bridge: "EE".to_owned(),
            replaces: "AA".to_owned(),
        },
        Command::DropAuthority { generation: 30 },
        Command::Grant { name: "n".to_owned(), place: "s3://lake".to_owned(), right: Some(Right::Write) },
        Command::Grant { name: "n".to_owned(), place: "s3://lake".to_owned(), right: None },
        Command::JoinGrants { warehouse: Some("s3://lake".to_owned()) },
        Command::TransferJob { job: "j".to_owned(), owner: "n".to_owned() },
        Command::Pause { app: "app-1".parse().unwrap() },
        Command::Resume { app: "app-1".parse().unwrap() },
    ]
}

#[test]
fn entries_of_version_one_decode_for_ever_and_are_still_written() {
    for (golden, command) in GOLDEN.into_iter().zip(commands()) {
        let stamped = decode_entry(7, golden.as_bytes()).unwrap();
        assert_eq!(stamped, Stamped { at_ms: 5, index: 7, command: command.clone() });
        assert_eq!(String::from_utf8(encode_entry(5, &command).unwrap()).unwrap(), golden);
    }
}

#[test]
fn workers_of_every_state_are_read_from_snapshots_for_ever_and_still_written_so() {
    let states = [
        WorkerState::Alive,
        WorkerState::Lost { at_ms: 7, reason: "r".to_owned() },
        WorkerState::Decommissioned { at_ms: 7 },
    ];
    for (golden, state) in GOLDEN_WORKERS.into_iter().zip(states) {
        let worker = format!(
            r#"{{"id":"worker-1","registration":{{"instance":"i","host":"h","grpc_port":1,"flight_port":2,"http_port":3,"cores":4,"memory_bytes":5}},"registered_at_ms":5,"state":{golden}}}"#
        );
        let bytes = format!(
            r#"{{"format":1,"state":{{"applied":1,"clock_ms":5,"accepted":0,"applications":{{}},"by_driver":{{}},"by_submission":{{}},"ended":[],"run_numbers":{{}},"workers":{{"worker-1":{worker}}}}}}}"#
        );
        let read = decode_state(bytes.as_bytes()).unwrap();
        assert_eq!(read.workers().next().unwrap().state, state);
        assert_eq!(String::from_utf8(encode_state(&read).unwrap()).unwrap(), bytes);
    }
}

#[test]
fn alerts_of_snapshots_are_read_for_ever_and_still_written_so() {
    let alert = r#"{"job":"j","kind":"late","since_ms":6,"text":"t","written_at_ms":7,"sent_at_ms":8}"#;
    let bytes = format!(
        r#"{{"format":1,"state":{{"applied":1,"clock_ms":5,"accepted":0,"applications":{{}},"by_driver":{{}},"by_submission":{{}},"ended":[],"run_numbers":{{}},"workers":{{}},"alerts":{{"settings":{{"j":{{"on":["late"]}}}},"sent":[{alert}]}}}}}}"#
    );
    let read = decode_state(bytes.as_bytes()).unwrap();
    assert_eq!(read.alerts().latest().map(|alert| alert.since_ms).collect::<Vec<_>>(), [6]);
    assert!(read.alerts().settings("j").is_some());
    assert_eq!(String::from_utf8(encode_state(&read).unwrap()).unwrap(), bytes);
}

#[test]
fn revoked_tokens_of_snapshots_are_read_for_ever_and_still_written_so() {
    let token = r#"{"id":"t1","role":"submit","digest":"d","name":"n","created_at_ms":5}"#;
    let bytes = format!(
        r#"{{"format":1,"state":{{"applied":1,"clock_ms":5,"accepted":0,"applications":{{}},"by_driver":{{}},"by_submission":{{}},"ended":[],"run_numbers":{{}},"workers":{{}},"security":{{"revoked":{{"t1":{token}}}}}}}}}"#
    );
    let read = decode_state(bytes.as_bytes()).unwrap();
    assert!(read.security().token("t1").is_none(), "nobody may call with it");
    assert_eq!(String::from_utf8(encode_state(&read).unwrap()).unwrap(), bytes);
}

#[test]
fn permits_of_snapshots_from_before_inputs_were_bound_are_read() {
    let permit: crate::application::Permit = serde_json::from_str(r#"{"index":4,"epoch":3}"#).unwrap();
    assert_eq!((permit.index, permit.epoch, permit.inputs.as_str()), (4, 3, ""));
    assert_eq!(serde_json::to_string(&permit).unwrap(), r#"{"index":4,"epoch":3}"#);
}

#[test]
fn attempts_of_snapshots_from_before_they_said_why_they_were_made_are_read() {
    let golden = r#"{"epoch":4,"worker":"worker-1","assigned_at_ms":5,"is_started":true,"is_killing":false}"#;
    let attempt: crate::application::Attempt = serde_json::from_str(golden).unwrap();
    assert_eq!((attempt.epoch, attempt.relaunch_reason.as_ref()), (4, None));
    assert_eq!(serde_json::to_string(&attempt).unwrap(), golden);
}

#[test]
fn launches_are_read_from_snapshots_for_ever_and_still_written_so() {
    let golden = [
        r#"{"number":1,"epoch":4,"worker":null,"launched_at_ms":5}"#,
        r#"{"number":2,"epoch":9,"worker":"worker-1","launched_at_ms":5,"ended_at_ms":6,"exit":{"code":2,"signal":0},"fault":{"class":"invalid-job","code":"c","message":"m"}}"#,
    ];
    let first =
        Launch { number: 1, epoch: 4, worker: None, launched_at_ms: 5, ended_at_ms: None, exit: None, fault: None };
    let second = Launch {
        number: 2,
        epoch: 9,
        worker: Some("worker-1".parse().unwrap()),
        ended_at_ms: Some(6),
        exit: Some(ProcessEnd { code: Some(2), signal: 0 }),
        fault: Some(Fault::new(ErrorClass::InvalidJob, "c", "m")),
        ..first.clone()
    };
    for (golden, launch) in golden.into_iter().zip([first, second]) {
        assert_eq!(serde_json::from_str::<Launch>(golden).unwrap(), launch);
        assert_eq!(serde_json::to_string(&launch).unwrap(), golden);
    }
}

#[test]
fn an_application_of_a_snapshot_from_before_launches_were_remembered_is_read() {
    let mut state = State::default();
    let [submit, ..] = commands();
    crate::apply(&mut state, Stamped { at_ms: 5, index: 1, command: submit });
    let bytes = encode_state(&state).unwrap();
    assert!(!String::from_utf8_lossy(&bytes).contains("launches"), "an older master reads it, too");
    assert_eq!(decode_state(&bytes).unwrap(), state);
}

#[test]
fn damaged_and_newer_bytes_are_refused_by_name() {
    let unknown = br#"{"format":1,"at_ms":5,"command":{"fly":{}}}"#;
    assert!(matches!(decode_entry(1, unknown), Err(Error::Shape { .. })));
    assert!(matches!(decode_state(b"{"), Err(Error::Shape { .. })));
    let newer = br#"{"format":2,"at_ms":5,"command":{"kill":{"app":"app-1"}}}"#;
    let message = decode_entry(1, newer).unwrap_err().to_string();
    assert_eq!(message, "log entry has format 2, this version reads up to 1; start the newer version of the master");
}

#[test]
fn a_state_survives_its_snapshot() {
    let mut state = State::default();
    for (number, command) in commands().into_iter().enumerate() {
        let index = u64::try_from(number).unwrap() + 1;
        crate::apply(&mut state, Stamped { at_ms: 5, index, command });
    }
    assert_eq!(decode_state(&encode_state(&state).unwrap()).unwrap(), state);
}

#[test]
fn schedules_are_read_from_snapshots_for_ever_and_still_written_so() {
    let mut state = State::default();
    for (number, command) in commands().into_iter().enumerate().skip(24) {
        let index = u64::try_from(number).unwrap() + 1;
        crate::apply(&mut state, Stamped { at_ms: 5, index, command });
    }
    let golden = r#"{"plan":{"job":{"id":"s-7","pipeline":"{}","options":{"name":"n","job_name":"j","total_executor_cores":4,"driver_memory_bytes":512,"supervise":true,"max_attempts":3,"deploy_mode":"cluster"}},"when":{"cron":"0 5 * * *"},"time_zone":"UTC"},"turn":29,"next_ms":9,"last":"app-19700101000000-0001"}"#;
    let schedule: Schedule = serde_json::from_str(golden).unwrap();
    assert_eq!(state.schedule("j"), Some(&schedule));
    assert_eq!(serde_json::to_string(&schedule).unwrap(), golden);
}

#[test]
fn what_starts_a_job_is_read_for_ever_and_still_written_so() {
    for (golden, when) in [
        (r#"{"after":["a","b"]}"#, When::After(["a".to_owned(), "b".to_owned()].into())),
        (r#"{"fresh_by":"07:00"}"#, When::FreshBy("07:00".to_owned())),
        (r#"{"changed":["gold.sales"]}"#, When::Changed(["gold.sales".to_owned()].into())),
    ] {
        assert_eq!(serde_json::from_str::<When>(golden).unwrap(), when);
        assert_eq!(serde_json::to_string(&when).unwrap(), golden);
    }
}

use lake_proto::{ApplicationState, AttemptState, ErrorClass, Fault, QueryState, StepState};
use proptest::prelude::*;

use super::*;
use crate::RowChanges;
use crate::query::{AttemptRecord, OperatorRecord};

fn record(attempts: u32) -> ApplicationRecord {
    let attempt = |task| AttemptRecord {
        task,
        attempt: u64::from(task) + 1,
        worker_id: "worker-20261121093012-h1-7078".to_owned(),
        state: AttemptState::Failed,
        failure: Some(Fault::new(ErrorClass::Unavailable, "shuffle-fetch", "h2:7079 is gone\nwith a line break")),
        ..AttemptRecord::default()
    };
    let operator = OperatorRecord { depth: 1, name: "FilterExec".to_owned(), ..OperatorRecord::default() };
    let stage = |stage_id| StageRecord {
        stage_id,
        tasks: attempts,
        operators: vec![operator.clone()],
        attempts: (0..attempts).map(attempt).collect(),
        ..StageRecord::default()
    };
    let query = |id: &str| QueryRecord {
        query_id: id.to_owned(),
        step: "gold.a".to_owned(),
        state: QueryState::Failed,
        accepted_at_ms: 5,
        ended_at_ms: 9,
        is_attached: true,
        estimated_scan_bytes: 7,
        failure: Some(Fault::new(ErrorClass::Internal, "panic", "oh")),
        stages: vec![stage(1), stage(2)],
    };
    ApplicationRecord {
        summary: ApplicationSummary { app_id: "app-1".to_owned(), ended_at_ms: 10, ..ApplicationSummary::default() },
        origin: Origin::History,
        is_partial: true,
        pipeline: None,
        attempts: vec![DriverAttempt { number: 1, exit_code: Some(6), ..DriverAttempt::default() }],
        steps: vec![StepRecord { table: "gold.a".to_owned(), version: Some(0), ..StepRecord::default() }],
        queries: vec![query("q1"), query("q2")],
        violating: Vec::new(),
        written: None,
        program: None,
        streams: Vec::new(),
        speculates_by_default: false,
    }
}

fn file(lines: &[&str]) -> Vec<u8> {
    zstd::encode_all(lines.join("\n").as_bytes(), 0).unwrap()
}

#[test]
fn what_was_written_is_read_whole() {
    let record = record(3);
    let bytes = encode(&record).unwrap();
    assert_eq!(decode(&bytes).unwrap(), record);
    let mut stream = crate::stream::StreamRecord::default();
    stream.add_report(lake_proto::v1::StreamProgress { rows: 7, rounds: 1, ..Default::default() }, 1_000);
    let actions = vec![crate::ProgramAction { site: "a.py:1".to_owned(), calls: 2, ..Default::default() }];
    let program = Some(crate::ProgramActivity { actions, ..Default::default() });
    let of_program = ApplicationRecord { program, streams: vec![stream], ..record.clone() };
    assert_eq!(decode(&encode(&of_program).unwrap()).unwrap(), of_program);
    let start = decode_start(&bytes).unwrap();
    assert_eq!(start, ApplicationRecord { queries: Vec::new(), ..record });
}

/// Lines that release 0.1.0 wrote. Never edited: files of old versions are read for ever.
const WRITTEN: &str = include_str!("written.jsonl");

#[test]
fn what_an_older_release_wrote_is_read_whole_and_written_again_byte_for_byte() {
    let record = decode(&zstd::encode_all(WRITTEN.as_bytes(), 0).unwrap()).unwrap();
    assert_eq!((record.origin, record.steps.len(), record.queries.len()), (Origin::History, 2, 1));
    let written = String::from_utf8(zstd::decode_all(encode(&record).unwrap().as_slice()).unwrap()).unwrap();
    // The job format may have more keys by now.
    let is_compared = |line: &&str| !line.starts_with("{\"pipeline\"");
    let written: Vec<&str> = written.lines().filter(is_compared).collect();
    assert_eq!(written, WRITTEN.lines().filter(is_compared).collect::<Vec<_>>());
}

#[test]
fn what_became_of_rows_is_written_only_for_a_step_that_compared_some() {
    let mut record = record(1);
    let written = |record: &ApplicationRecord| {
        let lines = zstd::decode_all(encode(record).unwrap().as_slice()).unwrap();
        String::from_utf8(lines).unwrap()
    };
    assert!(!written(&record).contains("changes"));
    record.steps[0].changes = Some(RowChanges { updated: 12, unchanged: 88_000, ..RowChanges::default() });
    assert!(written(&record).contains(r#""changes":{"inserted":0,"updated":12,"deleted":0,"unchanged":88000,"#));
    assert_eq!(decode(&encode(&record).unwrap()).unwrap(), record);
}

#[test]
fn rows_that_violate_expectations_are_read_with_the_whole_file_alone() {
    let rows = ViolatingRows {
        table: "gold.a".to_owned(),
        expectation: "positive".to_owned(),
        columns: vec!["n".to_owned(), "word".to_owned()],
        rows: vec![vec![Some("-1".to_owned()), None]],
    };
    let record = ApplicationRecord { violating: vec![rows], ..record(1) };
    let bytes = encode(&record).unwrap();
    assert_eq!(decode(&bytes).unwrap(), record);
    assert_eq!(decode_start(&bytes).unwrap().violating, []);
}

#[test]
fn the_start_of_a_long_file_is_enough_for_lists() {
    let record = record(20_000);
    let bytes = encode(&record).unwrap();
    assert!(bytes.len() > START_BYTES, "{}", bytes.len());
    let start = decode_start(&bytes[..START_BYTES]).unwrap();
    assert_eq!(start, ApplicationRecord { queries: Vec::new(), ..record });
}

#[test]
fn a_newer_file_is_refused_and_a_kind_of_tomorrow_is_passed_over() {
    let newer = file(&[r#"{"header":{"version":2}}"#, r#"{"summary":{}}"#, ""]);
    assert_eq!(decode(&newer).unwrap_err(), Unreadable::Newer { found: 2 });
    let lines = [
        r#"{"header":{"version":1}}"#,
        r#"{"weather":"fine"}"#,
        r#"{"summary":{"app_id":"app-1","mood":1}}"#,
        r#"{"end":0}"#,
        "",
    ];
    let record = decode(&file(&lines)).unwrap();
    assert_eq!((record.summary.app_id.as_str(), record.origin), ("app-1", Origin::History));
}

#[test]
fn states_are_written_by_their_names_and_one_of_another_release_stays_as_it_was() {
    let lines = [
        r#"{"header":{"version":1}}"#,
        r#"{"summary":{"app_id":"app-1","state":"RESTING"}}"#,
        r#"{"step":{"table":"a.b","state":"NOT_RUN"}}"#,
        r#"{"end":0}"#,
        "",
    ];
    let record = decode(&file(&lines)).unwrap();
    assert_eq!(record.summary.state, ApplicationState::Other("RESTING".into()));
    assert_eq!(record.steps[0].state, StepState::NotRun);
    assert_eq!(decode(&encode(&record).unwrap()).unwrap(), record);
    let written = serde_json::to_value(&record).unwrap();
    assert_eq!((&written["summary"]["state"], &written["steps"][0]["state"]), (&"RESTING".into(), &"NOT_RUN".into()));
}

#[test]
fn what_is_no_history_file_is_damaged() {
    for bytes in
        [b"".to_vec(), b"PAR1".to_vec(), file(&[]), file(&["{}", ""]), file(&[r#"{"header":{"version":1}}"#, ""])]
    {
        assert!(matches!(decode(&bytes), Err(Unreadable::Damaged { .. })), "{bytes:?}");
    }
}

proptest! {
    #[test]
    fn a_file_that_is_cut_or_has_a_wrong_byte_gives_what_can_be_read_or_says_why(
        at in 0_usize..4_000, flip in any::<u8>(), cut in any::<bool>()
    ) {
        let whole = record(5);
        let mut bytes = encode(&whole).unwrap();
        let at = at % bytes.len();
        if cut { bytes.truncate(at) } else { bytes[at] ^= flip }
        if let Ok(read) = decode(&bytes) {
            prop_assert!(!cut || read.origin == Origin::Damaged);
            // A record without the mark of damage is as it was written.
            if read.origin == Origin::History {
                prop_assert_eq!(read, ApplicationRecord { origin: Origin::History, ..whole });
            }
        }
    }
}

#[test]
fn the_job_as_it_is_written_is_in_the_file_and_in_no_other_form_of_the_record() {
    let written = Written { text: "# a comment".to_owned(), ..Written::default() };
    let record = ApplicationRecord { written: Some(written), speculates_by_default: true, ..record(1) };
    assert_eq!(decode(&encode(&record).unwrap()).unwrap(), record);
    assert!(!serde_json::to_string(&record).unwrap().contains("a comment"));
}

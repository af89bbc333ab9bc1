//! `[schedule]`: what it can say, and what is refused.

use super::mistakes::assert_one;
use super::*;

fn job(head: &str, keys: &str) -> String {
    format!(
        "[job]\nname = \"j\"\n{head}\n[warehouse]\nroot = \"/lake\"\n[schedule]\n{keys}\n\
         [[table]]\nname = \"a.b\"\nmode = \"overwrite\"\nsql = \"SELECT 1 AS a\"\n"
    )
}

#[test]
fn a_job_has_ticks_or_runs_after_others_and_a_run_knows_nothing_of_it() {
    let pipeline = read(&job("", "cron = \"0 5 * * *\"")).unwrap();
    let nothing = Schedule { cron: None, fresh_by: None, on_change: false, after: Vec::new(), catches_up: true };
    let expected = Schedule { cron: Some("0 5 * * *".to_owned()), ..nothing.clone() };
    assert_eq!(pipeline.schedule, Some(expected));
    assert!(!serde_json::to_string(&pipeline).unwrap().contains("schedule"));
    let pipeline = read(&job("", "after = [\"orders\"]\ncatch_up = false")).unwrap();
    let expected = Schedule { after: vec!["orders".to_owned()], catches_up: false, ..nothing.clone() };
    assert_eq!(pipeline.schedule, Some(expected));
    let expected = Schedule { fresh_by: Some("07:00".to_owned()), ..nothing.clone() };
    assert_eq!(read(&job("", "fresh_by = \"07:00\"")).unwrap().schedule, Some(expected));
    let expected = Schedule { on_change: true, ..nothing };
    assert_eq!(read(&job("", "when = \"table changed\"")).unwrap().schedule, Some(expected));
}

#[test]
fn a_schedule_that_cannot_be_is_refused_at_its_place() {
    for (head, keys, place, words) in [
        ("", "cron = \"0 25 * * *\"", "7:8: error[invalid-value]: schedule.cron", "'25' is not an hour"),
        ("", "cron = \"0 5 31 2 *\"", "7:8: error[invalid-value]: schedule.cron", "never run"),
        ("", "after = [\"j\"]", "7:9: error[invalid-value]: schedule.after", "start itself"),
        ("", "fresh_by = \"7 am\"", "7:12: error[invalid-value]: schedule.fresh_by", "such as 07:00"),
        (
            "",
            "fresh_by = \"07:00\"\nwhen = \"table changed\"",
            "8:1: error[key-combination]: schedule.when",
            "leave one",
        ),
        ("", "after = [\"a b\"]", "7:9: error[invalid-name]: schedule.after", "'a b'"),
        ("", "cron = \"@daily\"\nafter = [\"k\"]", "8:1: error[key-combination]: schedule.after", "leave one"),
    ] {
        assert_one(&job(head, keys), &format!("job.toml:{place}"), words);
    }
    let errors = read(&job("", "catch_up = true")).unwrap_err().to_string();
    assert!(errors.contains("error[missing-key]: schedule.cron"), "{errors}");
    let errors = read(&job("trigger = \"5s\"", "cron = \"@daily\"")).unwrap_err().to_string();
    assert!(errors.contains("error[key-combination]: schedule"), "{errors}");
}

//! Jobs that keep running: which triggers there are, and which tables can go with them.

use super::mistakes::{assert_one, lines};
use super::*;

/// A job with this line in `[job]`, and a table with these keys over files that are each read once.
fn job(trigger: &str, keys: &str) -> String {
    format!(
        "[job]\nname = \"j\"\n{trigger}\n[warehouse]\nroot = \"/lake\"\n\
         [[source]]\nname = \"landing\"\nformat = \"csv\"\npath = \"in/\"\nincremental = true\n\
         [[source]]\nname = \"codes\"\nformat = \"csv\"\npath = \"codes.csv\"\n\
         [[table]]\nname = \"a.b\"\n{keys}\n"
    )
}

const NEW_ROWS: &str = "from = \"landing\"\nmode = \"append\"";

#[test]
fn a_job_runs_once_in_rounds_or_as_soon_as_there_is_something_new() {
    for (written, trigger, attempts) in [
        ("", Trigger::Once, 3),
        ("trigger = \"once\"", Trigger::Once, 3),
        ("trigger = \"5s\"", Trigger::EveryMs(5_000), 1_000),
        ("trigger = \"continuous\"\nmax_attempts = 7", Trigger::Continuous, 7),
    ] {
        let pipeline = read(&job(written, NEW_ROWS)).unwrap();
        assert_eq!((pipeline.trigger, pipeline.max_attempts), (trigger, attempts), "{written}");
        let json = serde_json::to_string(&pipeline).unwrap();
        assert_eq!(json.contains("trigger"), trigger.keeps_running(), "older versions read jobs without it");
        assert_eq!(serde_json::from_str::<Pipeline>(&json).unwrap(), pipeline);
    }
}

#[test]
fn a_trigger_that_is_none_is_refused_with_what_there_is() {
    for (written, words) in [("often", "\"once\", \"continuous\" or a duration such as 5s"), ("10ms", "at least 100ms")]
    {
        let text = job(&format!("trigger = \"{written}\""), NEW_ROWS);
        assert_one(&text, "job.toml:3:11: error[invalid-value]: job.trigger", words);
    }
}

#[test]
fn tables_that_would_get_the_same_rows_in_each_round_are_refused() {
    let whole = "mode = \"append\"\nfrom = \"codes\"";
    assert_one(&job("trigger = \"5s\"", whole), "job.toml:17:8: error[key-combination]: table.mode", "table a.b");
    read(&job("", whole)).unwrap();
    read(&job("trigger = \"5s\"", "mode = \"overwrite\"\nfrom = \"codes\"")).unwrap();
}

#[test]
fn tables_are_not_filled_anew_in_each_round() {
    let options = LoadOptions { full_refresh: true, ..options() };
    let errors = read_with(&job("trigger = \"5s\"", NEW_ROWS), &options).unwrap_err();
    assert!(lines(&errors)[0].contains("--trigger once"), "{errors}");
    read_with(&job("trigger = \"once\"", NEW_ROWS), &options).unwrap();
}

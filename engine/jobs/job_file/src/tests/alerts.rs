//! `[alert]`: what alerts are sent for, and that no address of a chat is written in job.toml.

use std::collections::BTreeSet;

use lake_proto::{AlertKind, AlertSettings};

use super::mistakes::assert_one;
use super::*;

/// A job whose fourth line begins with these keys of `[alert]`.
fn job(keys: &str) -> String {
    format!(
        "[job]\nname = \"j\"\n[alert]\n{keys}\n[warehouse]\nroot = \"/lake\"\n\
         [[source]]\nname = \"rows\"\nformat = \"csv\"\npath = \"in/\"\n\
         [[table]]\nname = \"a.b\"\nfrom = \"rows\"\nmode = \"overwrite\"\n"
    )
}

#[test]
fn a_job_says_what_it_wants_alerts_for_and_where_they_go() {
    let all = || BTreeSet::from(AlertKind::ALL);
    for (keys, variable, on) in [
        ("", None, all()),
        ("url = { env = \"ALERT_SALES\" }", Some("ALERT_SALES"), all()),
        ("on = [\"late\", \"failed\"]", None, BTreeSet::from([AlertKind::Failed, AlertKind::Late])),
        ("on = []", None, BTreeSet::new()),
    ] {
        let pipeline = read(&job(keys)).unwrap();
        assert_eq!(pipeline.alert, Some(AlertSettings { variable: variable.map(str::to_owned), on }), "{keys}");
    }
    let without = read(&job("").replace("[alert]\n", "")).unwrap();
    assert_eq!(without.alert, None);
    assert!(!serde_json::to_string(&without).unwrap().contains("alert"), "older versions read jobs without it");
}

#[test]
fn addresses_are_in_variables_that_are_there_for_them() {
    for (url, beginning) in [
        ("\"https://hooks.example/T0/secret\"", "job.toml:4:7: error[literal-secret]: alert.url"),
        ("{ env = \"AWS_SECRET_ACCESS_KEY\" }", "job.toml:4:7: error[invalid-value]: alert.url"),
        ("{ file = \"/run/secrets/chat\" }", "job.toml:4:7: error[invalid-value]: alert.url"),
    ] {
        assert_one(&job(&format!("url = {url}")), beginning, "url = { env = \"ALERT_SALES\" }");
    }
    assert_one(&job("on = [\"faild\"]"), "job.toml:4:7: error[invalid-value]: alert.on", "did you mean 'failed'?");
}

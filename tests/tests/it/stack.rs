//! How the scripts of the stack in containers read their settings, which needs no Docker.

use std::fs;
use std::process::{Command, Output};

use anyhow::Result;
use lake_tests::fixture::project;

/// Calls a function of `scripts/stack.sh` for the only setting of a `docker/.env`.
fn call(function: &str, value: &str) -> Result<Output> {
    let folder = tempfile::tempdir()?;
    fs::create_dir(folder.path().join("docker"))?;
    fs::write(folder.path().join("docker/.env"), format!("TRIED={value}\n"))?;
    let mut bash = Command::new("bash");
    bash.args(["-c", &format!(". \"$1\" && {function} TRIED"), "up"]).arg(project()?.join("scripts/stack.sh"));
    Ok(bash.current_dir(folder.path()).output()?)
}

#[test]
fn a_setting_has_no_quotes_around_it_and_cuts_no_url() -> Result<()> {
    for (written, expected) in [("plain", "plain"), ("'a$b'", "a$b"), ("\"a b\"", "a b"), ("it's", "it's")] {
        assert_eq!(String::from_utf8(call("setting", written)?.stdout)?.trim_end(), expected);
        assert!(call("need_part_of_url", written)?.status.success(), "{written}");
    }
    let refused = call("need_part_of_url", "p@ss/word")?;
    let message = String::from_utf8(refused.stderr)?;
    assert!(!refused.status.success() && message.contains("TRIED") && !message.contains("p@ss"), "{message}");
    Ok(())
}

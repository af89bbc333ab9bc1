//! How the scripts of the stack in containers read their settings, which needs no Docker.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output};

use anyhow::Result;
use lake_tests::fixture::project;

/// Runs commands after `scripts/lib/stack.sh`, in a folder whose `docker/.env` has these lines. They are its input.
fn run(folder: &Path, lines: &str, commands: &str) -> Result<Output> {
    let settings = folder.join("docker/.env");
    fs::create_dir_all(folder.join("docker"))?;
    fs::write(&settings, lines)?;
    let mut bash = Command::new("bash");
    bash.args(["-euo", "pipefail", "-c", &format!(". \"$1\" && {commands}"), "up"]);
    bash.arg(project()?.join("scripts/lib/stack.sh")).stdin(File::open(settings)?);
    Ok(bash.current_dir(folder).output()?)
}

/// Calls a function of `scripts/lib/stack.sh` for the only setting of a `docker/.env`.
fn call(function: &str, value: &str) -> Result<Output> {
    run(tempfile::tempdir()?.path(), &format!("TRIED={value}\n"), &format!("{function} TRIED"))
}

fn printed(lines: &str, commands: &str) -> Result<String> {
    Ok(String::from_utf8(run(tempfile::tempdir()?.path(), lines, commands)?.stdout)?)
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

#[test]
fn settings_are_read_as_compose_reads_them() -> Result<()> {
    for (lines, expected) in [
        ("TRIED=18080   # the page\n", "18080"),
        ("TRIED='a #b' # c\n", "a #b"),
        ("TRIED=a#b\n", "a#b"),
        ("TRIED=18080\r\n", "18080"),
        ("TRIED=1\nexport TRIED = 18080 \n", "18080"),
        ("FIRST=7\nTRIED=\"x ${FIRST}\"\n", "x 7"),
        ("TRIED=${TRIED:-7}\n", "7"),
        ("OTHER=1\n", ""),
    ] {
        assert_eq!(printed(lines, "setting TRIED")?, format!("{expected}\n"), "{lines}");
    }
    assert_eq!(printed("", "bytes 3GB; bytes 512m")?, "3221225472\n536870912\n");
    Ok(())
}

#[test]
fn an_encoded_password_is_refused_for_the_database_of_the_stack_alone() -> Result<()> {
    assert!(!call("need_part_of_url", "p%40ss")?.status.success());
    assert_eq!(printed("CRM_HOST=mine\nTRIED=p%40ss\n", "need_part_of_url TRIED; echo taken")?, "taken\n");
    Ok(())
}

#[test]
fn compose_gets_the_file_of_overrides_and_not_the_input_of_the_caller() -> Result<()> {
    assert_eq!(printed("NEXT=1\n", "cat; echo end")?, "end\n");
    let commands = "touch docker/compose.override.yaml; compose_command=(echo); LAKE_STACK_IMAGES=local compose ps";
    let asked = printed("", commands)?;
    assert!(asked.ends_with("compose.local.yaml -f docker/compose.override.yaml ps\n"), "{asked}");
    Ok(())
}

#[test]
fn a_file_that_containers_cannot_read_is_named() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("tried");
    fs::write(&file, "")?;
    for (mode, is_taken) in [(0o644, true), (0o755, true), (0o640, false), (0o754, false)] {
        fs::set_permissions(&file, Permissions::from_mode(mode))?;
        let answer = run(folder.path(), "", "need_readable tried")?;
        assert_eq!(answer.status.success(), is_taken, "{mode:o}");
        assert_eq!(String::from_utf8(answer.stderr)?.contains("cannot read tried"), !is_taken, "{mode:o}");
    }
    Ok(())
}

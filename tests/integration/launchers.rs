//! The small programs that start `lake` under another name.

use std::fs;
use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::Result;
use lake_tests::process::binary;

#[test]
fn a_launcher_keeps_its_role_under_any_name() -> Result<()> {
    for name in ["lake-master", "lake-worker", "lake-gateway", "lake-submit"] {
        let output = Command::new(binary(name)?).arg0("/opt/renamed").arg("--version").output()?;
        assert_eq!(String::from_utf8(output.stdout)?, format!("{name} {}\n", env!("CARGO_PKG_VERSION")));
    }
    Ok(())
}

#[test]
fn the_usage_has_the_spelling_that_was_typed() -> Result<()> {
    let help = |program: &str, words: &[&str]| -> Result<String> {
        Ok(String::from_utf8(Command::new(binary(program)?).args(words).arg("--help").output()?.stdout)?)
    };
    for line in [
        "master",
        "master init",
        "worker",
        "worker drain",
        "gateway",
        "gateway user",
        "submit",
        "submit init",
        "submit token",
    ] {
        let words: Vec<&str> = line.split(' ').collect();
        let text = help("lake", &words)?;
        assert!(text.contains(&format!("Usage: lake {line} ")), "{text}");
        let text = help(&format!("lake-{}", words[0]), &words[1..])?;
        assert!(text.contains(&format!("Usage: lake-{line} ")), "{text}");
    }
    Ok(())
}

#[test]
fn the_example_of_an_open_daemon_does_not_start_one_that_requires_tokens() -> Result<()> {
    for role in ["master", "worker"] {
        let text = String::from_utf8(Command::new(binary(&format!("lake-{role}"))?).arg("--help").output()?.stdout)?;
        assert!(text.contains(&format!("\n  lake-{role} --host ")), "{text}");
        assert!(!text.contains(&format!("\n  lake {role} ")), "{text}");
    }
    Ok(())
}

#[test]
fn the_launcher_of_submit_takes_sparks_options_under_sparks_names() -> Result<()> {
    for (name, is_spark) in [("spark-submit", true), ("/usr/bin/spark3-submit", true), ("lake-submit", false)] {
        let arguments = ["--master", "local[1]", "--queue", "default", "missing.toml"];
        let output = Command::new(binary("lake-submit")?).arg0(name).args(arguments).output()?;
        let message = String::from_utf8(output.stderr)?;
        assert_eq!(message.contains("--queue has no meaning here"), is_spark, "{name}: {message}");
    }
    Ok(())
}

#[test]
fn a_launcher_without_lake_names_the_remedy() -> Result<()> {
    // A copy could still be open for writing in a process that another test forks, and would not start then.
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let launcher = folder.path().join("lake-master");
    fs::hard_link(binary("lake-master")?, &launcher)?;
    let output = Command::new(launcher).arg("--version").output()?;
    assert_eq!(output.status.code(), Some(127));
    assert!(String::from_utf8(output.stderr)?.contains("put 'lake' beside lake-master"));
    Ok(())
}

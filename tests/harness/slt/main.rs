//! Runs `tests/sql/**/*.slt` against a built `lake`. Each file is a test for each of its dialects and each deployment.
//!
//! `tests/sql/README.md` describes the files. Never here: a crate of the engine but the lexer, so that the runner outlives them.

mod client;
mod deployment;
mod docs;
mod law;
mod rows;
mod script;
mod self_tests;

use std::process::ExitCode;

use anyhow::{Context, Result, ensure};
use lake_test_postgres::Server;
use lake_tests::fixture::{files_below, project};
use sqllogictest::Runner;
use sqllogictest::harness::{self, Arguments, Trial};

use self::client::{Client, Dialect};
use self::deployment::{Deployment, Mode};
use self::script::Script;

fn main() -> Result<ExitCode> {
    let folder = project()?.join("tests/sql");
    let mut files = files_below(&folder, ".slt");
    ensure!(!files.is_empty(), "no .slt file below {}", folder.display());
    files.sort();
    let mut trials = Vec::new();
    for file in files {
        let name = file.strip_prefix(&folder)?.display().to_string();
        let modes = script::modes(&file)?;
        match script::dialects(&file) {
            Ok(dialects) => {
                for dialect in dialects {
                    trials.extend(modes.iter().map(|&mode| {
                        let (name, file) = (format!("{name}::{}::{}", dialect.name(), mode.name()), file.clone());
                        trial(&name, move || run(Script::read(&file)?, dialect, mode))
                    }));
                    let same = file.clone();
                    trials.push(trial(&format!("{name}::{}::law", dialect.name()), move || {
                        run_law(Script::read(&same)?, dialect)
                    }));
                    if matches!(dialect, Dialect::Postgres) {
                        let file = file.clone();
                        trials.push(trial(&format!("{name}::postgres::oracle"), move || {
                            run_on_postgres(Script::read(&file)?)
                        }));
                    }
                }
            }
            Err(error) => trials.push(trial(&name, || Err(error))),
        }
    }
    trials.push(trial("docs::the_page_about_sql_has_the_examples", docs::check));
    trials.extend(self_tests::trials());
    Ok(harness::run(&Arguments::from_args(), trials).exit_code())
}

/// Runs all records over an empty warehouse, and reports each one that fails.
fn run(script: Script, dialect: Dialect, mode: Mode) -> Result<()> {
    let mut deployment = Deployment::start(mode)?;
    let url = deployment.url(dialect)?;
    let mut failures = run_records(script, dialect, mode, || Client::connect(dialect, &url));
    failures.extend(deployment.check_workers().context("on the cluster").err().map(|error| format!("{error:#}")));
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

fn run_law(script: Script, dialect: Dialect) -> Result<()> {
    let mut deployment = Deployment::start(Mode::Local)?;
    let url = deployment.url(dialect)?;
    let failures = run_records(script, dialect, Mode::Local, || law::LawClient::connect(dialect, &url));
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

/// Shows that the expected rows are those of a real server.
fn run_on_postgres(script: Script) -> Result<()> {
    let server = Server::start_with(|_| vec!["TimeZone=UTC"]);
    let failures = run_records(script, Dialect::Postgres, Mode::Local, || {
        Client::connect(Dialect::Postgres, &server.url("postgres"))
    });
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

/// The failures.
fn run_records<C: sqllogictest::DB<ColumnType = sqllogictest::DefaultColumnType> + Send>(
    script: Script,
    dialect: Dialect,
    mode: Mode,
    connect: impl Fn() -> Result<C, C::Error>,
) -> Vec<String> {
    let mut runner = Runner::new(|| std::future::ready(connect()));
    runner.add_label(dialect.name());
    runner.add_label(mode.name());
    // The default comparison ignores whitespace.
    runner.with_validator(|_, found, expected| found.concat() == expected);
    runner.with_column_validator(|found, expected| found.len() == expected.len());
    script.records.into_iter().filter_map(|record| runner.run(record).err()).map(|error| error.to_string()).collect()
}

fn trial(name: &str, test: impl FnOnce() -> Result<()> + Send + 'static) -> Trial {
    Trial::test(name, || test().map_err(|error| format!("{error:#}").into()))
}

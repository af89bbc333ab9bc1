//! `spark-submit job.py`: this process becomes the caller's Python, which runs the program with the package `lake_spark`. So exit
//! code, signals and output are the program's own. Edge: reads the environment.
//!
//! `arguments` reads the command line, `properties` Spark's files of settings, and `package` puts `lake_spark` on the disk.
//! `check` reads a project without running it. `cluster` packs a program that is to run on a worker, and `together` gives one a
//! driver that publishes its tables.

mod arguments;
pub(crate) mod check;
mod cluster;
mod package;
mod properties;
mod together;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::env;
use std::ffi::OsString;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use lake_job::BranchName;
use lake_proto::pyspark::{ARCHIVES_SETTING, FILE_LISTS, PUBLISH_SETTING, SETTINGS_VARIABLE, is_in_store};
use lake_proto::{ErrorClass, Fault};
use rustix::process::{Signal, set_parent_process_death_signal};

use self::arguments::{DEPLOY_MODE, MASTER, Submission, local_path, usage};
pub use self::package::Package;
use crate::command::say;
use crate::options::{DeployMode, Options};

type Settings = BTreeMap<String, String>;

/// As the options of a job read their variables.
const FALSE_WORDS: [&str; 6] = ["0", "f", "false", "n", "no", "off"];

const LIBRARY_KEYS: [&str; 2] = ["spark.jars.packages", "spark.jars"];
/// Parts of the names of libraries whose work Lake does itself.
const BUILT_IN: [&str; 19] = [
    "delta-",
    "iceberg-",
    "hadoop-aws",
    "hadoop-azure",
    "azure-storage",
    "gcs-connector",
    "hadoop-common",
    "hadoop-client",
    "aws-java-sdk",
    "awssdk",
    "bundle-2.",
    "wildfly-openssl",
    "kafka",
    "commons-pool2",
    "spark-avro",
    "spark-xml",
    "postgresql",
    "mysql-connector",
    "mariadb-java",
];

/// Replaces this process by Python with the program that is the argument number `at`. For a program that needs a driver it returns
/// what is to be submitted.
///
/// # Errors
/// `invalid-job` (code `usage`) for options that do not go with a program; `not-found` (code `program-start`) when a file or Python
/// is missing; as [`package::unpack`] and [`cluster::options`].
pub(crate) fn launch(arguments: &[OsString], at: usize, package: Package) -> Result<Options, Fault> {
    let words: Vec<String> = arguments.iter().take(at + 1).map(|word| word.to_string_lossy().into_owned()).collect();
    let (submission, arguments) = (Submission::parse(&words)?, arguments.get(at + 1..).unwrap_or_default());
    if let Some(json) = variable(SETTINGS_VARIABLE) {
        let settings = serde_json::from_str(&json).map_err(|_| usage(format!("{SETTINGS_VARIABLE} is not JSON")))?;
        // The masters may start the program again when its driver is gone, so it must not outlive that.
        set_parent_process_death_signal(Some(Signal::KILL)).map_err(|error| Fault::internal(error.to_string()))?;
        match exec(&submission, settings, arguments, package)? {}
    }
    let mut settings = settings(&submission)?;
    if !settings.contains_key(DEPLOY_MODE)
        && variable("LAKE_DEPLOY_MODE").is_some_and(|mode| mode != "client")
        && settings.contains_key(MASTER)
    {
        say("warning: LAKE_DEPLOY_MODE is for a job.toml, and this program runs in client mode: pass --deploy-mode");
    }
    let mode = resolve_mode(&mut settings)?;
    check_file(&submission.program)?;
    note_libraries(&settings);
    if !settings.contains_key(BranchName::SPARK_SETTING) && !words.iter().any(|word| word == "--") {
        check_misplaced_branch(&submission.program, arguments)?;
    }
    let command = words.first().map_or("", String::as_str);
    match settings.get(PUBLISH_SETTING).map(String::as_str) {
        None | Some("each") if mode == DeployMode::Cluster => {
            return cluster::options(command, &submission, settings, arguments);
        }
        None | Some("each") => {}
        Some("together") => return together::options(command, &submission, settings, arguments, mode),
        Some(other) => return Err(usage(format!("--publish {other} is not known: expected each or together"))),
    }
    if variable("LAKE_DRY_RUN").is_some_and(|value| !FALSE_WORDS.contains(&value.to_lowercase().as_str())) {
        return Err(usage(
            "LAKE_DRY_RUN is set, and a Python program has no dry run: unset it, and try the program with --branch",
        ));
    }
    if let Some(name) = submission.cluster_options.first() {
        return Err(usage(format!(
            "{name} is no option for a Python program on this host: leave it out, or use --deploy-mode cluster with a master"
        )));
    }
    match exec(&submission, settings, arguments, package)? {}
}

/// A `--branch` behind the file goes to the program, which then writes production. Only a program that names it can mean that.
fn check_misplaced_branch(program: &str, arguments: &[OsString]) -> Result<(), Fault> {
    if !arguments.iter().any(|word| word.to_string_lossy().split('=').next() == Some("--branch")) {
        return Ok(());
    }
    let source = String::from_utf8_lossy(&std::fs::read(program).unwrap_or_default()).into_owned();
    if !["'--branch'", "\"--branch\""].iter().any(|literal| source.contains(literal)) {
        return Err(usage(
            "--branch stands behind the file, so the program would write production: put it before the file, or put -- before \
             the file if it is the program's own argument",
        ));
    }
    say("warning: --branch behind the file is the program's own argument; Lake's stands before the file");
    Ok(())
}

fn exec(
    submission: &Submission,
    mut settings: Settings,
    arguments: &[OsString],
    package: Package,
) -> Result<Infallible, Fault> {
    for key in FILE_LISTS {
        if let Some(list) = settings.get_mut(key) {
            *list = absolute_files(list)?;
        }
    }
    let python = interpreter(&settings);
    let mut path = package::unpack(package)?.into_os_string();
    if let Some(others) = env::var_os("PYTHONPATH").filter(|others| !others.is_empty()) {
        path.push(":");
        path.push(others);
    }
    let executable = env::current_exe().map_err(|error| missing(format!("cannot find the program lake: {error}")))?;
    let error = Command::new(&python)
        .args(["-m", "lake_spark", &submission.program])
        .args(arguments)
        .env_remove(SETTINGS_VARIABLE)
        .envs(&submission.environment)
        .env("PYTHONPATH", path)
        // As Spark does it, so that a scheduler's log has each line at once.
        .env("PYTHONUNBUFFERED", "YES")
        .env("LAKE_EXECUTABLE", executable)
        .env("LAKE_SPARK", "1")
        .env("LAKE_SPARK_CONF", serde_json::json!(settings).to_string())
        .exec();
    Err(missing(format!("cannot start '{python}': {error}; set PYSPARK_PYTHON to a Python that has PySpark")))
}

/// From the weakest to the strongest: the environment, `spark-defaults.conf`, `--properties-file`, `--conf`, other options.
fn settings(submission: &Submission) -> Result<Settings, Fault> {
    let mut settings = Settings::new();
    settings.extend(variable("MASTER").or_else(|| variable("LAKE_MASTER")).map(|url| (MASTER.to_owned(), url)));
    let folder = variable("SPARK_CONF_DIR").or_else(|| variable("SPARK_HOME").map(|home| format!("{home}/conf")));
    let wants_defaults = submission.properties_file.is_none() || submission.loads_defaults;
    let defaults = folder.map(|folder| Path::new(&folder).join("spark-defaults.conf"));
    let defaults = defaults.filter(|file| wants_defaults && file.is_file());
    for file in defaults.into_iter().chain(submission.properties_file.as_ref().map(PathBuf::from)) {
        let bytes =
            std::fs::read(&file).map_err(|error| missing(format!("cannot read {}: {error}", file.display())))?;
        settings.extend(properties::parse(&String::from_utf8_lossy(&bytes)));
    }
    settings.extend(submission.settings.clone());
    let file_name = submission.program.rsplit('/').next().unwrap_or_default();
    settings.entry("spark.app.name".to_owned()).or_insert_with(|| file_name.to_owned());
    Ok(settings)
}

/// The branch that Spark's files of properties name. It is all that a job.toml takes from them, so they need not be there.
pub(crate) fn branch_in_properties(properties_file: Option<String>) -> Option<String> {
    let read = |properties_file| settings(&Submission { properties_file, ..Submission::default() }).ok();
    [properties_file, None].into_iter().find_map(|file| read(file)?.remove(BranchName::SPARK_SETTING))
}

/// Where the program runs. Leaves that in the settings as Spark names it.
fn resolve_mode(settings: &mut Settings) -> Result<DeployMode, Fault> {
    let is_local = settings.get(MASTER).is_none_or(|master| master.starts_with("local"));
    match settings.insert(DEPLOY_MODE.to_owned(), "client".to_owned()).as_deref() {
        None | Some("client") => Ok(DeployMode::Client),
        Some("cluster" | "local") if is_local => Ok(DeployMode::Local),
        Some("local") => {
            settings.insert(MASTER.to_owned(), "local[*]".to_owned());
            Ok(DeployMode::Local)
        }
        Some("cluster") => {
            settings.insert(DEPLOY_MODE.to_owned(), "cluster".to_owned());
            Ok(DeployMode::Cluster)
        }
        Some(other) => Err(usage(format!("the deploy mode '{other}' is not known: expected client, cluster or local"))),
    }
}

fn check_file(path: &str) -> Result<(), Fault> {
    std::fs::metadata(path).map(drop).map_err(|error| missing(format!("cannot open {path}: {error}")))
}

/// A list between commas, whose files are still found after the program has changed its folder.
fn absolute_files(list: &str) -> Result<String, Fault> {
    let mut files = Vec::new();
    for entry in list.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        if is_in_store(entry) {
            files.push(entry.to_owned());
            continue;
        }
        let path = local_path(entry)?;
        // `file#name` gives a file another name.
        check_file(path.split('#').next().unwrap_or(path))?;
        files.push(std::path::absolute(path).map_or_else(|_| path.to_owned(), |path| path.display().to_string()));
    }
    Ok(files.join(","))
}

fn note_libraries(settings: &Settings) {
    for name in LIBRARY_KEYS.into_iter().filter_map(|key| settings.get(key)).flat_map(|list| java_libraries(list)) {
        say(format_args!("note: {name} is left out, because Lake has no JVM; a call that needs it fails"));
    }
}

/// The names of those in a list whose work Lake does not do.
fn java_libraries(list: &str) -> impl Iterator<Item = &str> {
    // The rest of a URL may have a password.
    let names = list.split(',').filter_map(|library| library.split('?').next()?.rsplit('/').next()).map(str::trim);
    names.filter(|name| !name.is_empty() && !BUILT_IN.iter().any(|part| name.contains(part)))
}

/// In Spark's order. One in an archive is not there yet: `lake_spark` unpacks that, and then becomes it.
fn interpreter(settings: &Settings) -> String {
    let keys = ["spark.pyspark.driver.python", "spark.pyspark.python"];
    let chosen = keys.into_iter().filter_map(|key| settings.get(key).cloned());
    let mut chosen = chosen.chain(["PYSPARK_DRIVER_PYTHON", "PYSPARK_PYTHON"].into_iter().filter_map(variable));
    chosen.find(|python| !is_in_archive(python, settings)).unwrap_or_else(|| "python3".to_owned())
}

/// As `./environment/bin/python` is with `--archives packed.tar.gz#environment`.
fn is_in_archive(python: &str, settings: &Settings) -> bool {
    let Some((folder, _)) = python.trim_start_matches("./").split_once('/') else { return false };
    let mut archives = settings.get(ARCHIVES_SETTING).into_iter().flat_map(|list| list.split(','));
    archives.any(|entry| !folder.is_empty() && entry.trim().rsplit(['#', '/']).next() == Some(folder))
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

fn missing(message: String) -> Fault {
    Fault::new(ErrorClass::NotFound, "program-start", message)
}

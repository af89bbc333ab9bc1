//! Packs a program with its files, arguments and settings for a worker. Edge: reads the files.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;

use clap::Parser as _;
use lake_proto::Fault;
use lake_proto::pyspark::{FILE_LISTS, check_size, invalid_files, is_in_store};
use lake_proto::v1::{Program, ProgramFile, Setting};

use super::arguments::{MASTER, SUPERVISE, Submission, local_path, usage};
use super::{Settings, is_in_archive, missing, variable};
use crate::command::{absolute, say};
use crate::options::{DeployMode, Options, default_warehouse};
use crate::spark;

/// Settings that are options of a submission.
const OPTIONS: [(&str, &str); 4] = [
    (MASTER, "--master"),
    ("spark.app.name", "--name"),
    ("spark.cores.max", "--total-executor-cores"),
    (MEMORY, "--driver-memory"),
];
const PYTHON: &str = "spark.pyspark.python";
const MEMORY: &str = "spark.driver.memory";
/// `lake_spark` prefers it to the variable of the worker.
pub(super) const DEFAULT_WAREHOUSE_SETTING: &str = "spark.lake.defaultWarehouse";

/// What `lake-submit`, which was called `command`, is to submit. Ends the process for a value that its options do not take.
///
/// # Errors
/// `invalid-job` (codes `usage` and `program-files`); `not-found` (code `program-start`) for a file that cannot be read.
pub(super) fn options(
    command: &str,
    submission: &Submission,
    mut settings: Settings,
    arguments: &[OsString],
) -> Result<Options, Fault> {
    let mut options = parse_options(submission, &mut settings, DeployMode::Cluster)?;
    let is_on = |key: &str| settings.get(key).is_some_and(|value| value.eq_ignore_ascii_case("true"));
    options.supervise = is_on(SUPERVISE);
    options.no_wait |= spark::is_spark(command) && !is_on(spark::WAIT);
    let python = settings.get(PYTHON).cloned().or_else(|| variable("PYSPARK_PYTHON"));
    let packed_python = python.filter(|python| is_in_archive(python, &settings));
    for key in ["spark.pyspark.driver.python", PYTHON] {
        if settings.remove(key).is_some() && packed_python.is_none() {
            say(format_args!("note: {key} is left out, because the program runs in the --python of its worker"));
        }
    }
    settings.extend(packed_python.map(|python| (PYTHON.to_owned(), python)));
    if let Some(root) = default_warehouse() {
        settings.entry(DEFAULT_WAREHOUSE_SETTING.to_owned()).or_insert(absolute(&root)?);
    }
    options.program = Some(pack(&submission.program, settings, arguments)?);
    say("note: relative paths are in a temporary folder of the worker");
    Ok(options)
}

/// Those of the settings that are options of a submission.
pub(super) fn parse_options(
    submission: &Submission,
    settings: &mut Settings,
    mode: DeployMode,
) -> Result<Options, Fault> {
    let mut words = ["lake-submit", "job.py", "--deploy-mode", mode.name()].map(str::to_owned).to_vec();
    words.extend_from_slice(&submission.cluster_options);
    // Spark reads a bare number as MiB.
    if let Some(size) = settings.get_mut(MEMORY).filter(|size| size.parse::<u64>().is_ok()) {
        size.push('m');
    }
    for (key, option) in OPTIONS {
        words.extend(settings.get(key).map(|value| format!("{option}={value}")));
    }
    for (variable, option) in [("LAKE_TOKEN_FILE", "--token-file"), ("LAKE_LOG", "--log-level")] {
        words.extend(submission.environment.get(variable).map(|value| format!("{option}={value}")));
    }
    let options = Options::parse_from(words);
    if options.dry_run
        || (options.submission_id.is_some() && mode != DeployMode::Cluster)
        || submission.environment.contains_key("SPARK_REMOTE")
    {
        return Err(usage(
            "LAKE_DRY_RUN and --remote do not go with a program in cluster mode, or with --publish; LAKE_SUBMISSION_ID needs cluster mode",
        ));
    }
    Ok(options)
}

/// The arguments and settings of a program, without its files.
pub(super) fn without_files(settings: Settings, arguments: &[OsString]) -> Program {
    Program {
        arguments: arguments.iter().map(|argument| argument.as_encoded_bytes().to_vec().into()).collect(),
        settings: settings.into_iter().map(|(key, value)| Setting { key, value }).collect(),
        ..Program::default()
    }
}

fn pack(path: &str, mut settings: Settings, arguments: &[OsString]) -> Result<Program, Fault> {
    let mut files = Files::default();
    let main = files.add(path, None)?;
    for key in FILE_LISTS {
        let Some(list) = settings.get_mut(key) else { continue };
        let mut names = Vec::new();
        for entry in list.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
            if is_in_store(entry) {
                names.push(entry.to_owned());
                continue;
            }
            let entry = local_path(entry)?;
            let (path, alias) = entry.split_once('#').map_or((entry, None), |(path, alias)| (path, Some(alias)));
            names.push(files.add(path, alias)?);
        }
        *list = names.join(",");
    }
    let program = Program {
        main,
        files: files
            .contents
            .into_iter()
            .map(|(name, content)| ProgramFile { name, content: content.into() })
            .collect(),
        ..without_files(settings, arguments)
    };
    program.check()?;
    Ok(program)
}

/// The files of a program by the names that they have on the worker, where all are in one folder.
#[derive(Default)]
struct Files {
    contents: BTreeMap<String, Vec<u8>>,
    bytes: u64,
}

impl Files {
    /// Reads a file, and gives its name.
    fn add(&mut self, path: &str, alias: Option<&str>) -> Result<String, Fault> {
        let unreadable = |error: std::io::Error| missing(format!("cannot open {path}: {error}"));
        let metadata = fs::metadata(path).map_err(unreadable)?;
        if !metadata.is_file() {
            return Err(invalid_files(format!("{path} is no file: in cluster mode, pack a folder into a ZIP file")));
        }
        self.bytes = self.bytes.saturating_add(metadata.len());
        check_size(self.bytes)?;
        let content = fs::read(path).map_err(unreadable)?;
        let name = alias.or_else(|| path.rsplit('/').next()).unwrap_or_default().to_owned();
        if name.contains('/') {
            return Err(invalid_files(format!("{name:?} cannot be the name of a file: use one without a folder")));
        }
        if self.contents.get(&name).is_some_and(|other| *other != content) {
            return Err(invalid_files(format!("two different files are named {name}: rename one, as in {path}#NAME")));
        }
        self.contents.insert(name.clone(), content);
        Ok(name)
    }
}

//! job.toml: the format, its validation, and what it means. Pure, but for [`load`], which reads files.
//!
//! [`load`] reads a file, [`parse`] a text; both give a [`Pipeline`] or everything that is wrong with it, each error
//! with file, line, column and key. The way through: text → tree with places (`document`) → `--conf` (`overrides`) →
//! parameters (`params`) → keys and types against the schema of [`spec`] (`check`) → the pipeline (`assemble`): meaning
//! (`lower`) → who reads whom (`graph`) → `--only` and `--from` (`select`), or `--replay` (`replay`). [`load_tests`] reads
//! what a file has of tests, [`load_endpoints`] what gateways answer, and [`with_version`] changes a file.
//!
//! Never here: network, clock, engine.

#![warn(missing_docs)]
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use chrono::NaiveDate;
use lake_job::{Code, ConnectionProfile, Endpoint, Language, Pipeline, Start, StorageProfile, Test, location};

mod assemble;
mod check;
mod comments;
mod decode;
mod document;
pub mod errors;
mod graph;
mod lower;
mod nested_types;
mod overrides;
mod params;
mod replay;
mod schema;
mod select;
pub mod spec;
mod units;
mod version;

pub use comments::without_comments;
use document::{Node, Place, SourceFile};
use errors::Report;
pub use errors::{Error, Errors, Position};
use lower::{Declared, Lowering};
pub use version::with_version;

/// The largest job.toml or SQL file that is read.
pub const MAX_FILE_BYTES: usize = 1 << 20;

/// What the command line adds to a job.
#[derive(Debug, Clone)]
pub struct LoadOptions {
    /// `--param name=value`; of one name the last value counts.
    pub params: Vec<(String, String)>,
    /// A parameter without a value gets any of its type, for a job that is only read to find its tables.
    pub samples_params: bool,
    /// `--conf a.b=value`: values that take the place of those in the file, in this order.
    pub overrides: Vec<(String, String)>,
    /// `--default-warehouse`: takes the place of a `warehouse.root` that the file lacks, or has as a relative path.
    pub default_warehouse: Option<String>,
    /// `--only`: just these tables. Empty = all.
    pub only: Vec<String>,
    /// `--from`: this table and everything that reads from it, directly or through others.
    pub from: Option<String>,
    /// `--full-refresh`: every selected table is filled anew. Modes merge and scd2 stay; the others become overwrite.
    pub full_refresh: bool,
    /// `--continue`: steps take over what a run that failed has staged.
    pub continues: bool,
    /// `--start-at`: where tables begin to read streams of which their position is not known.
    pub start_at: Start,
    /// `--replay`: just this table, filled from its quarantine.
    pub replay: Option<String>,
    /// `--name`: takes the place of `job.name`.
    pub name: Option<String>,
    /// What `today` means.
    pub today: NaiveDate,
    /// Absolute: what the path of job.toml, and paths in [`Self::overrides`], are relative to.
    pub working_directory: PathBuf,
}

impl LoadOptions {
    /// No option given, on this day, in this folder.
    pub fn new(today: NaiveDate, working_directory: impl Into<PathBuf>) -> Self {
        Self {
            params: Vec::new(),
            samples_params: false,
            overrides: Vec::new(),
            default_warehouse: None,
            only: Vec::new(),
            from: None,
            full_refresh: false,
            continues: false,
            start_at: Start::Last,
            replay: None,
            name: None,
            today,
            working_directory: working_directory.into(),
        }
    }
}

/// Storage profiles by URL prefix, and connection profiles by name.
pub type ClusterFile = (BTreeMap<String, StorageProfile>, BTreeMap<String, ConnectionProfile>);

/// Gives the text of a SQL file or a script by its absolute path, or the reason why there is none.
pub type SqlFiles<'a> = dyn Fn(&Path) -> Result<String, String> + 'a;

/// Reads the job in `path` and the SQL files it names.
///
/// # Errors
/// `not-found` when the file does not exist, `invalid-job` for everything that is wrong with it.
pub fn load(path: &Path, options: &LoadOptions) -> Result<Pipeline, Errors> {
    let (shown, text) = read_job(path, options)?;
    parse(&shown, &text, options, &read_sql_file)
}

/// Reads the tests of the job in `path`, in the order of the file; those of tables that `options` leave out are left out.
///
/// # Errors
/// As [`load`]; also when the job has no test.
pub fn load_tests(path: &Path, options: &LoadOptions) -> Result<Vec<Test>, Errors> {
    let (shown, text) = read_job(path, options)?;
    parse_tests(&shown, &text, options, &read_sql_file)
}

/// Reads the endpoints of the job in `path`, in the order of the file.
///
/// # Errors
/// As [`load`].
pub fn load_endpoints(path: &Path, options: &LoadOptions) -> Result<Vec<Endpoint>, Errors> {
    let (shown, text) = read_job(path, options)?;
    parse_endpoints(&shown, &text, options, &read_sql_file)
}

/// job.toml as the user named it, and its text.
fn read_job(path: &Path, options: &LoadOptions) -> Result<(String, String), Errors> {
    let shown = path.display().to_string();
    let whole = |code, message: String| Errors::one(Place::flag(shown.as_str()).error(code, "", message));
    let bytes = read_limited(&options.working_directory.join(path)).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => whole(Code::JobFile, "there is no such file".to_owned()),
        _ => whole(Code::InvalidValue, format!("cannot be read: {error}")),
    })?;
    if bytes.len() > MAX_FILE_BYTES {
        let message = "has more than 1 MiB: expected a description of a job, not its rows";
        return Err(whole(Code::TooLarge, message.to_owned()));
    }
    let text = String::from_utf8(bytes).map_err(|error| not_utf8(&shown, &error))?;
    Ok((shown, text))
}

fn read_sql_file(path: &Path) -> Result<String, String> {
    let bytes = read_limited(path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => "there is no such file".to_owned(),
        _ => error.to_string(),
    })?;
    String::from_utf8(bytes).map_err(|error| {
        let line = error.as_bytes().iter().take(error.utf8_error().valid_up_to()).filter(|b| **b == b'\n').count();
        format!("it is not UTF-8 in line {}", line + 1)
    })
}

/// One byte more than the limit at most, so that a file of any size is refused at once.
fn read_limited(path: &Path) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    if file.metadata()?.is_dir() {
        return Err(io::Error::new(io::ErrorKind::IsADirectory, "it is a folder"));
    }
    let mut bytes = Vec::new();
    file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

fn not_utf8(shown: &str, error: &std::string::FromUtf8Error) -> Errors {
    let valid = error.utf8_error().valid_up_to();
    let before = String::from_utf8_lossy(error.as_bytes().get(..valid).unwrap_or_default()).into_owned();
    let file = SourceFile::new(shown, before);
    Errors::one(Place::File(file, valid).error(Code::NotUtf8, "", "the file is not UTF-8 from here on"))
}

/// The meaning of the job `text`. `file` is the path of job.toml as the user named it, for messages and for relative
/// paths; nothing is read from disk.
///
/// # Errors
/// Everything that is wrong with the job, as far as one error does not hide another.
pub fn parse(file: &str, text: &str, options: &LoadOptions, sql_files: &SqlFiles<'_>) -> Result<Pipeline, Errors> {
    understand(file, text, options, sql_files, |root, lowering, pipeline| {
        if pipeline.steps().next().is_none() && pipeline.program.is_none() {
            lowering.error(&root.place, Code::MissingKey, "table", assemble::NO_TABLE);
        }
        pipeline
    })
}

/// The `[storage]` and `[connection]` of a cluster, which are written as in a job. `file` is its name, for messages.
///
/// # Errors
/// Everything that is wrong with them, and every other section.
pub fn parse_profiles(file: &str, text: &str) -> Result<ClusterFile, Errors> {
    let options = LoadOptions::new(NaiveDate::default(), "/");
    let mut report = Report::default();
    let Some(mut root) = tree(file, text, &options, &mut report) else { return report.finish(None) };
    for entry in root.entries().iter().filter(|entry| !matches!(entry.key.as_str(), "storage" | "connection")) {
        let message = "the profiles of a cluster have only [storage] and [connection]";
        report.push(entry.place.error(Code::UnknownKey, &entry.key, message));
    }
    for section in ["storage", "connection"] {
        check::check_section(&mut root, section, schema::of_file(), &mut report);
    }
    let written: spec::Profiles = match decode::decode(&root) {
        Ok(written) if report.count() == 0 => written,
        Ok(_) => return report.finish(None),
        Err(failure) => {
            report.push(root.place.error(Code::InvalidValue, "", failure.to_string()));
            return report.finish(None);
        }
    };
    let mut lowering = Lowering {
        options: &options,
        file,
        folder: PathBuf::from("/"),
        language: Language::DataFusion,
        params: params::Params::default(),
        sql_files: &|_| Err("the profiles of a cluster have no SQL".to_owned()),
        declared: Declared::of(&root),
        endpoints: Vec::new(),
        report,
    };
    let storage = lower::storage::profiles(&written.storage, root.get("storage"), &mut lowering);
    let connections = lower::profiles::connections(&written.connection, root.get("connection"), &mut lowering);
    lowering.report.finish(Some((storage, connections)))
}

/// The endpoints of the job `text`, as [`load_endpoints`] gives them.
///
/// # Errors
/// As [`parse`].
pub fn parse_endpoints(
    file: &str,
    text: &str,
    options: &LoadOptions,
    sql_files: &SqlFiles<'_>,
) -> Result<Vec<Endpoint>, Errors> {
    understand(file, text, options, sql_files, |_, lowering, _| std::mem::take(&mut lowering.endpoints))
}

/// The tests of the job `text`, as [`load_tests`] gives them. The job is read for each of them, with its parameters.
///
/// # Errors
/// As [`parse`]; also when the job has no test.
pub fn parse_tests(
    file: &str,
    text: &str,
    options: &LoadOptions,
    sql_files: &SqlFiles<'_>,
) -> Result<Vec<Test>, Errors> {
    let mut report = Report::default();
    let Some(root) = tree(file, text, options, &mut report) else { return report.finish(None) };
    let nodes = lower::test::nodes(&root);
    if nodes.is_empty() {
        // Other errors of the job come first.
        parse(file, text, options, sql_files)?;
        let message = "the job has no test: expected at least one [[test]]";
        return Err(Errors::one(root.place.error(Code::MissingKey, "test", message)));
    }
    let mut tests = Vec::new();
    for (index, node) in nodes.iter().enumerate() {
        let options = lower::test::options(&root, node, options, &mut report);
        let test = understand(file, text, &options, sql_files, |root, lowering, pipeline| {
            lower::test::test(root, index, pipeline, lowering)
        });
        match test {
            Ok(test) => tests.extend(test),
            // What is wrong with the job itself is the same in each of them, and kept once.
            Err(errors) => errors.list().iter().cloned().for_each(|error| report.push(error)),
        }
    }
    report.finish(Some(tests))
}

/// The tree of job.toml with what the command line changes in it; `None` when an error is in the report.
fn tree(file: &str, text: &str, options: &LoadOptions, report: &mut Report) -> Option<Node> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    if text.len() > MAX_FILE_BYTES {
        let message = format!("the file has {} bytes, expected at most 1 MiB", text.len());
        report.push(Place::flag(file).error(Code::TooLarge, "", message));
        return None;
    }
    let mut root = document::parse(&SourceFile::new(file, text), report)?;
    overrides::apply(&mut root, &options.overrides, report);
    Some(root)
}

/// What `finish` makes of the meaning of the job `text`, and of its tree.
fn understand<T>(
    file: &str,
    text: &str,
    options: &LoadOptions,
    sql_files: &SqlFiles<'_>,
    finish: impl FnOnce(&Node, &mut Lowering<'_>, Pipeline) -> T,
) -> Result<T, Errors> {
    let mut report = Report::default();
    let Some(mut root) = tree(file, text, options, &mut report) else { return report.finish(None) };

    let schema = schema::of_file();
    let declared_params: Vec<String> =
        root.get("params").map_or(&[][..], Node::entries).iter().map(|entry| entry.key.clone()).collect();
    check::check_section(&mut root, "params", schema, &mut report);
    let params = params::resolve(root.get("params"), &declared_params, options, &mut report);
    params::substitute(&mut root, "", &params, &mut report);
    if let Some(warehouse) = &options.default_warehouse {
        overrides::apply_default_warehouse(&mut root, warehouse, &mut report);
    }
    let declared = Declared::of(&root);
    if !check::check(&mut root, schema, &mut report) {
        return report.finish(None);
    }

    let version = root.get("job").and_then(|job| job.get("version"));
    if version.is_some_and(|version| matches!(version.value, document::Value::Integer(2..)))
        || root.get("program").is_some()
    {
        params::bind::bind_job(&mut root, &params);
    }

    let path = location::normal(&options.working_directory.join(file));
    let folder = path.parent().unwrap_or(Path::new("/")).to_owned();
    let language = Language::DataFusion;
    let endpoints = Vec::new();
    let mut lowering = Lowering { options, file, folder, language, params, sql_files, declared, endpoints, report };
    let pipeline = assemble::pipeline(&root, &mut lowering);
    let value = pipeline.map(|pipeline| finish(&root, &mut lowering, pipeline));
    lowering.report.finish(value)
}

#[cfg(test)]
mod tests;

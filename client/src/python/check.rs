//! `lake check`: Python lists what a project uses, the gateway's rules judge that, and this prints the findings. Edge.

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use clap::Parser;
use lake_proto::{ErrorClass, Fault};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{LIBRARY_KEYS, Package, Settings, check_file, interpreter, java_libraries, missing, package};
use crate::command::report_failure;
use crate::options::Output;

const SCRIPT: &str =
    "import sys; sys.path.insert(0, sys.argv[1]); from lake_spark.check import main; main(sys.argv[2:])";

/// Gives the refusal of each fact about a project, if it has one.
pub type Judge = fn(&[Value]) -> Vec<Option<Fault>>;

/// Lists the calls of a PySpark project that Lake does not serve, without running it.
///
/// Needs Python, but no PySpark. Exit code 2 when there are findings.
#[derive(Debug, Parser)]
#[command(name = "lake check", max_term_width = 100)]
pub struct CheckOptions {
    /// Python files, notebooks, spark-defaults.conf, or folders with them
    #[arg(value_name = "PATH", required = true)]
    paths: Vec<PathBuf>,
    /// How findings are printed
    #[arg(long, value_name = "FORMAT", default_value = "text", value_parser = ["text", "json"])]
    output: String,
    /// With `together`, also warn of what such a run refuses, or cannot take back when it fails
    #[arg(long, value_name = "MODE", default_value = "each", value_parser = ["each", "together"])]
    publish: String,
}

#[derive(Deserialize)]
struct Project {
    files: usize,
    facts: Vec<Value>,
}

#[derive(Serialize, PartialEq, Eq, PartialOrd, Ord)]
struct Finding {
    file: String,
    /// In a Jupyter notebook, where lines count from the start of their cell.
    cell: Option<u64>,
    line: u64,
    message: String,
}

/// Runs the command, and gives its exit code.
pub(crate) fn run(options: &CheckOptions, package: Package, judge: Judge) -> u8 {
    let is_json = options.output == "json";
    let project = match read_project(&options.paths, package) {
        Ok(project) => project,
        Err(fault) => return report_failure(fault, if is_json { Output::Json } else { Output::Text }),
    };
    let judged = project.facts.iter().zip(judge(&project.facts));
    let findings: BTreeSet<Finding> = judged.filter_map(|(fact, refusal)| finding(fact, refusal)).collect();
    let warnings = project.facts.iter().filter(|_| options.publish == "together");
    let warnings: BTreeSet<Finding> =
        warnings.filter_map(|fact| locate(fact, fact["warning"].as_str()?.to_owned())).collect();
    match print(project.files, &findings, &warnings, is_json) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            let message = format!("cannot write to standard output: {error}");
            report_failure(Fault::new(ErrorClass::Resource, "stdout", message), Output::Text)
        }
        _ if findings.is_empty() => 0,
        _ => ErrorClass::InvalidJob.exit_code(),
    }
}

fn read_project(paths: &[PathBuf], package: Package) -> Result<Project, Fault> {
    for path in paths {
        check_file(&path.to_string_lossy())?;
    }
    let python = interpreter(&Settings::new());
    let failed = |why: String| {
        missing(format!("'{python}' did not read the project: {why}; set PYSPARK_PYTHON to Python 3.9 or newer"))
    };
    // Isolated, so that no file of the project is imported in place of a module of Python.
    let output = Command::new(&python)
        .args(["-I", "-S", "-c", SCRIPT])
        .arg(package::unpack(package)?)
        .args(paths)
        .stderr(Stdio::inherit())
        .output()
        .map_err(|error| failed(error.to_string()))?;
    let project: Project = serde_json::from_slice(&output.stdout).map_err(|_| failed(output.status.to_string()))?;
    if project.files == 0 {
        return Err(missing(
            "found no Python file, notebook or spark-defaults.conf: name the project's folder".to_owned(),
        ));
    }
    Ok(project)
}

/// A fact has its own message where the package refuses the call, and not the gateway.
fn finding(fact: &Value, refusal: Option<Fault>) -> Option<Finding> {
    let own = || fact["message"].as_str().map(str::to_owned).or_else(|| missing_libraries(fact));
    locate(fact, refusal.map(|fault| fault.message).or_else(own)?)
}

fn missing_libraries(fact: &Value) -> Option<String> {
    let is_list = fact["kind"] == "setting" && LIBRARY_KEYS.contains(&fact["name"].as_str()?);
    let names: Vec<&str> = java_libraries(fact["value"].as_str().filter(|_| is_list)?).collect();
    let message =
        || format!("{} is left out, because Lake has no JVM: replace the calls that need it", names.join(", "));
    (!names.is_empty()).then(message)
}

fn locate(fact: &Value, message: String) -> Option<Finding> {
    let file = fact["file"].as_str()?.to_owned();
    Some(Finding { file, cell: fact["cell"].as_u64(), line: fact["line"].as_u64()?, message })
}

fn print(files: usize, findings: &BTreeSet<Finding>, warnings: &BTreeSet<Finding>, is_json: bool) -> io::Result<()> {
    let mut out = io::stdout().lock();
    if is_json {
        return writeln!(out, "{}", json!({ "files": files, "findings": findings, "warnings": warnings }));
    }
    for (label, list) in [("", findings), ("warning: ", warnings)] {
        for Finding { file, cell, line, message } in list {
            let cell = cell.map(|number| format!("cell {number}:")).unwrap_or_default();
            writeln!(out, "{file}:{cell}{line}: {label}{message}")?;
        }
    }
    writeln!(out, "files checked: {files}, findings: {}", findings.len())
}

//! `--publish together` for a program without a job.toml: the job that its driver gets. Edge.

use std::ffi::OsString;
use std::path::Path;

use lake_job::{BranchName, Pipeline, Program, Publish, Setting};
use lake_proto::Fault;
use lake_proto::pyspark::FILE_LISTS;

use super::arguments::{MASTER, SUPERVISE, Submission, usage};
use super::cluster::{self, DEFAULT_WAREHOUSE_SETTING};
use super::{Settings, absolute_files};
use crate::command::{absolute, working_directory};
use crate::options::{DeployMode, Options, default_warehouse};

const ALLOW_WRITES: &str = "spark.lake.allowWrites";
const SPARK_WAREHOUSE: &str = "spark-warehouse";

/// As [`cluster::options`], in any mode.
///
/// # Errors
/// As there.
pub(super) fn options(
    command: &str,
    submission: &Submission,
    mut settings: Settings,
    arguments: &[OsString],
    mode: DeployMode,
) -> Result<Options, Fault> {
    if settings.contains_key(BranchName::SPARK_SETTING) {
        return Err(usage(
            "--publish together does not go with --branch, which keeps all writes from production: leave one out",
        ));
    }
    let name = settings.get("spark.app.name").cloned().unwrap_or_default();
    let root = warehouse_root(&settings, mode)?;
    let allowed = settings.get(ALLOW_WRITES).into_iter().flat_map(|list| list.split(',')).map(str::trim);
    let allowed = allowed.map(|name| if name.contains('/') { absolute(name) } else { Ok(name.to_owned()) });
    let mut program = Program { allowed_writes: allowed.collect::<Result<_, _>>()?, ..Program::default() };
    let mut options = if mode == DeployMode::Cluster {
        settings.entry(SUPERVISE.to_owned()).or_insert_with(|| true.to_string());
        let options = cluster::options(command, submission, settings, arguments)?;
        program.main = options.program.as_ref().map(|packed| packed.main.clone()).unwrap_or_default();
        options
    } else {
        (program.main, program.folder) = (submission.program.clone(), working_directory()?.display().to_string());
        let variables = submission.environment.iter();
        program.variables =
            variables.map(|(name, value)| ((*name).to_owned(), Setting::Literal(value.clone()))).collect();
        on_this_host(submission, settings, arguments)?
    };
    let pipeline = Pipeline::from_program(name, root, Publish::Together, program);
    options.program_job = Some(Box::new(Pipeline { parent_run: options.parent_run.clone(), ..pipeline }));
    Ok(options)
}

fn on_this_host(submission: &Submission, mut settings: Settings, arguments: &[OsString]) -> Result<Options, Fault> {
    let is_local = settings.get(MASTER).is_none_or(|master| master.starts_with("local"));
    let mode = if is_local { DeployMode::Local } else { DeployMode::Client };
    let options = cluster::parse_options(submission, &mut settings, mode)?;
    for key in FILE_LISTS {
        if let Some(list) = settings.get_mut(key) {
            *list = absolute_files(list)?;
        }
    }
    Ok(Options { program: Some(cluster::without_files(settings, arguments)), ..options })
}

/// Empty when it is the default warehouse of the worker.
fn warehouse_root(settings: &Settings, mode: DeployMode) -> Result<String, Fault> {
    if let Some(root) = settings.get("spark.sql.warehouse.dir") {
        return absolute(root.strip_prefix("file:").filter(|path| !path.starts_with("//")).unwrap_or(root));
    }
    match settings.get(DEFAULT_WAREHOUSE_SETTING).cloned().or_else(default_warehouse) {
        None if mode == DeployMode::Cluster => Ok(String::new()),
        Some(root) if mode == DeployMode::Cluster || !Path::new(SPARK_WAREHOUSE).is_dir() => absolute(&root),
        None | Some(_) => absolute(SPARK_WAREHOUSE),
    }
}

//! What a private gateway runs with, from the settings of its program. Edge: reads the environment.

use std::collections::BTreeMap;
use std::env;
use std::path::{Path, PathBuf};

use lake_engine_warehouse::ProgramOptions;
use lake_job::BranchName;
use lake_proto::host::memory_bytes;
use lake_proto::pyspark::{
    DRIVER_FILE_VARIABLE, DRIVER_FOLDER_VARIABLE, DriverFile, PUBLISH_SETTING, RUN_FILE_VARIABLE,
};
use lake_proto::v1::DriverIdentity;
use lake_proto::{Fault, quantity};
use lake_security::bundle;
use lake_settings::invalid;
use lake_telemetry::lineage::Parent;
use serde::Deserialize;

use super::run::Run;

/// Standard error is the program's, so only our own warnings go there.
const LOG_FILTER: &str = "off,lake=warn";
const MIN_MEMORY_BYTES: u64 = 256 << 20;
const CLUSTER_ABOVE_BYTES: u64 = 64 << 20;
/// Each core has a thread, and a partition of each query.
const MAX_CORES: usize = 1_024;
/// What masters accept.
const MAX_NAME_CHARACTERS: usize = 200;

/// It has secrets, and so no `Debug`.
pub(super) struct Config {
    pub(super) settings: BTreeMap<String, String>,
    pub(super) python: PathBuf,
    pub(super) name: String,
    pub(super) warehouse: String,
    pub(super) branch: Option<BranchName>,
    /// URL of the masters; `None` in local mode.
    pub(super) master: Option<String>,
    /// Under a driver with masters. These masters take the place of those that the program names.
    pub(super) driver: Option<DriverFile>,
    /// Under a driver, on a worker or on this host.
    pub(super) run: Option<Run>,
    /// What the worker removes after the program.
    pub(super) driver_folder: Option<PathBuf>,
    pub(super) cluster_above_bytes: u64,
    pub(super) program: ProgramOptions,
    pub(super) cores: usize,
    pub(super) memory_bytes: usize,
    /// Where the gateway makes its folder.
    pub(super) local_directory: PathBuf,
    /// The run of a scheduler that has started the program.
    pub(super) parent_run: Option<Parent>,
    pub(super) log_filter: String,
}

#[derive(Deserialize)]
struct Request {
    settings: BTreeMap<String, String>,
    python: PathBuf,
}

impl Config {
    /// From the first line that the program sends.
    ///
    /// # Errors
    /// `invalid-job` (code `config`) for a line or a setting that is not valid.
    pub(super) fn parse(line: &str) -> Result<Self, Fault> {
        // What serde says could repeat a secret.
        let Request { settings, python } = serde_json::from_str(line).map_err(|_| {
            invalid("expected a line of JSON with 'settings' and 'python': 'lake submit job.py' starts this gateway")
        })?;
        let get = |key: &str| settings.get(key).map(|value| value.trim()).filter(|value| !value.is_empty());
        let size = |key: &str, default: u64| {
            get(key).map_or(Ok(default), quantity::parse_bytes).map_err(|why| invalid(format!("{key}: {why}")))
        };
        let host_cores = std::thread::available_parallelism().map_or(1, usize::from);
        let (master, cores) = parse_master(get("spark.master").unwrap_or("local[*]"), host_cores)?;
        let memory = size("spark.lake.memory", memory_bytes().map_or(1 << 30, |total| total / 4 * 3))?;
        let max_cores = get("spark.cores.max").filter(|_| master.is_some()).map_or(Ok(0), str::parse::<u32>);
        let driver = variable(DRIVER_FILE_VARIABLE).as_deref().map(read_driver_file).transpose()?;
        let program = ProgramOptions {
            driver: driver.as_ref().map(|file| DriverIdentity { driver_id: file.driver_id.clone(), epoch: file.epoch }),
            max_cores: max_cores.map_err(|_| invalid("spark.cores.max: expected a number of cores"))?,
            requires_tls: bundle::requires_tls,
            sends_keys_in_clear: get("spark.lake.sendKeysInClear").is_some_and(|on| on.eq_ignore_ascii_case("true")),
        };
        let name = get("spark.app.name").unwrap_or("pyspark-shell").replace(char::is_control, " ");
        let run = variable(RUN_FILE_VARIABLE).as_deref().map(Run::open).transpose()?;
        let run_branch = run.as_ref().and_then(|run| run.file.branch.as_ref());
        if get(PUBLISH_SETTING).is_some_and(|when| when != "each") && run_branch.is_none() {
            return Err(invalid(format!(
                "{PUBLISH_SETTING} counts only at the start: use lake submit --publish together"
            )));
        }
        let branch = run_branch
            .or(settings.get(BranchName::SPARK_SETTING))
            .map(|name| name.trim().parse::<BranchName>())
            .transpose();
        let folders = variable("SPARK_LOCAL_DIRS").or_else(|| get("spark.local.dir").map(str::to_owned));
        let folder = folders.as_deref().and_then(|folders| folders.split(',').next());
        let parent = ["parentJobNamespace", "parentJobName", "parentRunId"]
            .map(|part| get(&format!("spark.openlineage.{part}")).unwrap_or_default());
        Ok(Self {
            python,
            name: name.chars().take(MAX_NAME_CHARACTERS).collect(),
            warehouse: without_short_scheme(get("spark.sql.warehouse.dir").unwrap_or("spark-warehouse")).to_owned(),
            branch: branch.map_err(|why| invalid(format!("{}: {why}", BranchName::SPARK_SETTING)))?,
            master,
            driver,
            run,
            driver_folder: variable(DRIVER_FOLDER_VARIABLE).and_then(|folder| Path::new(&folder).canonicalize().ok()),
            cluster_above_bytes: size("spark.lake.clusterAbove", CLUSTER_ABOVE_BYTES)?,
            program,
            cores,
            memory_bytes: usize::try_from(memory.max(MIN_MEMORY_BYTES)).unwrap_or(usize::MAX),
            local_directory: folder.map_or_else(env::temp_dir, PathBuf::from),
            parent_run: Parent::parse(&parent.join("/")).or_else(|| Parent::parse(&variable("OPENLINEAGE_PARENT_ID")?)),
            log_filter: variable("LAKE_LOG").unwrap_or_else(|| LOG_FILTER.to_owned()),
            settings,
        })
    }
}

fn read_driver_file(path: &str) -> Result<DriverFile, Fault> {
    let file = std::fs::read(path).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
    file.ok_or_else(|| invalid(format!("{DRIVER_FILE_VARIABLE} names {path}, which is no file of a running driver")))
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// The URL of a cluster, if it is one, and the cores of this process.
fn parse_master(master: &str, host_cores: usize) -> Result<(Option<String>, usize), Fault> {
    if master.starts_with("spark://") || master.starts_with("lake://") {
        return Ok((Some(master.to_owned()), host_cores));
    }
    // A second number says how often a task may fail.
    let threads = master.strip_prefix("local[").and_then(|rest| rest.strip_suffix(']')?.split(',').next());
    let cores = match threads.map(str::trim) {
        Some("*") => Some(host_cores),
        Some(number) => number.parse::<usize>().ok().filter(|cores| *cores > 0),
        None => (master == "local").then_some(1),
    };
    cores.map(|cores| (None, cores.min(MAX_CORES))).ok_or_else(|| {
        invalid(format!("the master '{master}' is not supported: use local[*], local[n] or spark://host:port"))
    })
}

/// Hadoop writes `file:/path`.
fn without_short_scheme(location: &str) -> &str {
    location.strip_prefix("file:").filter(|path| !path.starts_with("//")).unwrap_or(location)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_master_is_local_with_its_cores_or_a_cluster() {
        for (master, cores) in [("local", 1), ("local[*]", 8), ("local[3]", 3), ("local[2, 4]", 2)] {
            assert_eq!(parse_master(master, 8).unwrap(), (None, cores), "{master}");
        }
        assert_eq!(parse_master("spark://m:7077", 8).unwrap().0.as_deref(), Some("spark://m:7077"));
        for master in ["yarn", "local[0]", "local[]", "local[2", "k8s://m"] {
            assert!(parse_master(master, 8).is_err(), "{master}");
        }
    }
}

//! The programs that answer the queries of one file.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use lake_tests::cluster::Cluster;
use lake_tests::process::{Process, binary};
use lake_tests::{http, wait_for};
use tempfile::TempDir;

use crate::client::Dialect;

const WORKERS: usize = 2;
/// What a gateway logs when it cannot send a plan to workers, and runs the plan itself.
const FALLBACK: &str = "large work runs on one host, because ";

#[derive(Clone, Copy)]
pub(crate) enum Mode {
    /// A gateway alone.
    Local,
    /// A gateway that sends each query that reads a column of a table to its cluster.
    Cluster,
}

impl Mode {
    pub(crate) const ALL: [Self; 2] = [Self::Local, Self::Cluster];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Local => "local",
            Self::Cluster => "cluster",
        }
    }
}

pub(crate) struct Deployment {
    gateway: Process,
    cluster: Option<Cluster>,
    _directory: TempDir,
}

impl Deployment {
    pub(crate) fn start(mode: Mode) -> Result<Self> {
        let directory = tempfile::Builder::new().prefix("lake-sql-").tempdir()?;
        let warehouse = directory.path().join("warehouse");
        std::fs::create_dir(&warehouse)?;
        let mut command = Command::new(binary("lake")?);
        command.current_dir(directory.path()).args(["gateway", "--host=127.0.0.1", "--warehouse"]).arg(warehouse);
        command.args(["--port=0", "--flight-port=0", "--connect-port=0", "--http-port=0"]);
        command.args(["--cores=3", "--memory=1g", "--result-cache=0", "--log-level=info,lake_engine=debug"]);
        let cluster = match mode {
            Mode::Local => None,
            Mode::Cluster => Some(Cluster::builder().start(WORKERS)?),
        };
        match &cluster {
            Some(cluster) => command.args(["--cluster-above=0", "--master", &cluster.master_url()]),
            None => command.arg("--local"),
        };
        Ok(Self { gateway: Process::start("gateway", command, directory.path())?, cluster, _directory: directory })
    }

    pub(crate) fn url(&mut self, dialect: Dialect) -> Result<String> {
        Ok(match dialect {
            Dialect::Spark => format!("http://{}", self.gateway.listening("connect")?),
            Dialect::Version1 => format!("http://{}", self.gateway.listening("flight")?),
            Dialect::Postgres => format!("postgres://lake@{}/lake", self.gateway.listening("postgres")?),
        })
    }

    /// Fails if there is a cluster, and the gateway has answered in its place.
    pub(crate) fn check_workers(&mut self) -> Result<()> {
        let Some(cluster) = &mut self.cluster else { return Ok(()) };
        let log = self.gateway.stderr();
        let mut reasons = log.lines().filter_map(|line| Some(line.split_once(FALLBACK)?.1));
        if let Some(reason) = reasons.find(|reason| !reason.starts_with("one task")) {
            bail!("the gateway has run a plan itself, because {reason}");
        }
        let hint = "no query has reached a worker: let one read a column of a table";
        ensure!(is_positive(cluster.masters.http_address(0)?, "lake_master_queries_total")?, hint);
        let workers = (0..WORKERS).map(|worker| cluster.worker_http_address(worker)).collect::<Result<Vec<_>>>()?;
        let has_tasks = |address: &&String| is_positive(address, "lake_worker_tasks_total").unwrap_or_default();
        wait_for("a task in the metrics", Duration::from_secs(10), || workers.iter().find(has_tasks)).context(hint)?;
        Ok(())
    }
}

/// Whether a counter is above zero for any of its labels.
fn is_positive(address: &str, counter: &str) -> Result<bool> {
    let metrics = http::get(address, "/metrics")?;
    let samples = metrics.lines().filter(|line| line.starts_with(counter));
    Ok(samples.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).any(|value| value > 0.0))
}

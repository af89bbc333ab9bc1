//! `lake gateway private`: Spark Connect for the one PySpark program that has started this process. Edge.
//!
//! The program sends a line of JSON with its settings, and gets one with the port and the token, or with `error`. Its last line
//! may have its `exit_code` and its `exception`. Secrets travel only by these pipes. The gateway ends when its standard input closes or its parent is
//! gone.

mod config;
mod directory;
mod run;

use std::collections::BTreeMap;
use std::io::stdin;
use std::net::Ipv4Addr;
use std::os::unix::process::parent_id;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use lake_engine_base::memory;
use lake_engine_warehouse::{ClusterOptions, Masters, User, Warehouse, WarehouseOptions};
use lake_gateway_base::config::NAME;
use lake_gateway_base::held::Held;
use lake_gateway_base::{branch, compute};
use lake_gateway_spark::{PrivateOptions, PrivateServer};
use lake_proto::host::{now_ms, raise_open_files};
use lake_proto::program::{listen, print, runtime};
use lake_proto::pyspark::{ProgramException, RunLabel, failure_message};
use lake_proto::v1::DriverStartResponse;
use lake_proto::{ErrorClass, Fault, MASTER_SEARCH, app_name};
use lake_security::{bundle, source};
use lake_settings::invalid;
use lake_telemetry::lineage::{Catalogue, ProgramRun};
use lake_telemetry::{LogFormat, Settings};
use serde::Deserialize;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::signal::unix::{Signal, SignalKind};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use self::config::Config;
use self::directory::Directory;
use crate::daemon::{FILE_THREADS, SERVICE_THREADS};

/// Between two looks at the parent. A child that the program has forked may keep the pipe open.
const PARENT_POLL: Duration = Duration::from_millis(100);
/// How long checkpoints and clean-ups may take after the program's end.
const CLOSE_LIMIT: Duration = Duration::from_secs(30);

/// Serves the parent process until it ends.
///
/// # Errors
/// Why the gateway did not start, which the program has got as its answer.
pub(crate) fn run() -> Result<(), Fault> {
    start().inspect_err(|fault| {
        // The program may be gone.
        let _ = print(&format!("{}\n", json!({ "error": fault.message })));
    })
}

fn start() -> Result<(), Fault> {
    let parent = parent_id();
    // Signals to the program's group must not reach the process that cleans up after it. This fails only for the leader of a
    // group, which is apart already.
    let _ = rustix::process::setsid();
    let mut line = String::new();
    stdin().read_line(&mut line).map_err(|error| invalid(format!("the settings cannot be read: {error}")))?;
    let config = Config::parse(&line)?;
    let settings = Settings { service: NAME, format: LogFormat::Text, filter: &config.log_filter };
    let _telemetry = lake_telemetry::start(&settings)?;
    raise_open_files();
    memory::set_limit(config.memory_bytes)?;
    let directory = Directory::create(&config.local_directory)?;
    compute::start(config.cores, FILE_THREADS)?;
    let runtime = runtime(config.cores.saturating_add(SERVICE_THREADS), FILE_THREADS)?;
    let outcome = runtime.block_on(Box::pin(serve(config, &directory, parent)));
    // As in the daemon: threads that still read must neither hold up the end nor be detached.
    std::mem::forget(runtime);
    outcome
}

async fn serve(config: Config, directory: &Directory, parent: u32) -> Result<(), Fault> {
    let mut parent = Parent::watch(parent)?;
    // Ctrl-C ends a cell of a notebook, and the session goes on.
    let _ignored = (listen(SignalKind::interrupt())?, listen(SignalKind::hangup())?);
    let folder = directory.path().display().to_string();
    let (cores, memory_bytes, directory) = (config.cores, config.memory_bytes, directory.path().to_owned());
    let warehouse = Box::pin(open_warehouse(&config, directory.clone())).await?;
    let token = format!("{}{}", Uuid::new_v4().simple(), Uuid::new_v4().simple());
    let (python, settings) = (config.python.clone(), config.settings.clone());
    let first_write_port = config.run.as_ref().and_then(|run| run.file.first_write_port);
    let options =
        PrivateOptions { token: token.clone(), python, settings, cores, memory_bytes, directory, first_write_port };
    let server = PrivateServer::new(&warehouse, options)?;
    let unbound = |error: std::io::Error| {
        Fault::new(ErrorClass::Resource, "bind", format!("cannot listen on the loopback interface: {error}"))
    };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(unbound)?;
    let port = listener.local_addr().map_err(unbound)?.port();
    let DriverStartResponse { app_id, ui_url, redacts_errors, .. } = tokio::select! {
        biased;
        started = Box::pin(register(&warehouse, &config)) => started?,
        _ = parent.ended() => return Ok(()),
    };
    let label = config.run.as_ref().map(|run| run.file.label.clone()).unwrap_or_else(|| RunLabel {
        run: app_id,
        job: config.name.clone(),
        timestamp_us: chrono::Utc::now().timestamp_micros(),
        params: BTreeMap::new(),
    });
    let application_id = label.run.clone();
    warehouse.stores().set_run(label);
    // A driver reports its program itself, after the publication.
    let catalogue = (config.branch.is_none() && config.run.is_none()).then(Catalogue::of_environment);
    let run = catalogue
        .as_ref()
        .map(|catalogue| ProgramRun::start(catalogue, config.name.clone(), config.parent_run.clone()));
    if catalogue.as_ref().is_some_and(|catalogue| catalogue.lineage().is_some())
        || config.run.as_ref().is_some_and(|run| run.file.traces_columns)
    {
        warehouse.trace_columns();
    }
    let answer = json!({
        "port": port,
        "token": token,
        "application_id": application_id,
        "ui_url": (!ui_url.is_empty()).then_some(&ui_url),
        "cores": cores,
        "folder": folder,
    });
    let failure = match print(&format!("{answer}\n")) {
        Ok(()) => tokio::select! {
            served = Box::pin(server.serve(listener)) => served.err(),
            end = parent.ended() => end.failure(redacts_errors),
        },
        Err(fault) => Some(fault),
    };
    let closing = async {
        server.stop().await;
        warehouse.finish_program(failure.clone()).await;
        warehouse.close().await;
    };
    if timeout(CLOSE_LIMIT, Box::pin(closing)).await.is_err() {
        tracing::warn!("the gateway ends before its checkpoints and clean-ups");
    }
    if let Some(run) = run {
        let lineage = warehouse.program_lineage();
        let (outputs, columns) = (Vec::from_iter(lineage.outputs().cloned()), lineage.column_edges());
        run.finish(&Vec::from_iter(lineage.inputs), &outputs, &columns, failure.as_ref());
    }
    if let Some(catalogue) = catalogue {
        catalogue.close().await;
    }
    config.run.as_ref().map_or(Ok(()), |run| run.write_report(&warehouse))
}

async fn open_warehouse(config: &Config, spill_directory: PathBuf) -> Result<Held<Arc<Warehouse>>, Fault> {
    let (root, cores, memory_bytes) = (config.warehouse.clone(), config.cores, config.memory_bytes);
    let options = WarehouseOptions { root, storage: BTreeMap::new(), cores, memory_bytes, spill_directory };
    let warehouse =
        Held::new(Warehouse::open_private(options).map_err(|error| error.within("spark.sql.warehouse.dir"))?);
    if let Some(run) = &config.run {
        run.check_warehouse(warehouse.root())?;
    }
    if let Some(folder) = &config.driver_folder {
        warehouse.set_driver_folder(folder.clone());
    }
    if config.branch.is_some() {
        warehouse.stores().follow_settings(&config.settings, &BTreeMap::new());
    }
    Ok(branch::open(&warehouse, config.branch.clone(), &User::Administrator).await?)
}

/// The id of the program's application and the URL of its page, which is empty without masters.
async fn register(warehouse: &Held<Arc<Warehouse>>, config: &Config) -> Result<DriverStartResponse, Fault> {
    let Some(url) = &config.master else {
        return Ok(DriverStartResponse { app_id: format!("local-{}", now_ms()), ..DriverStartResponse::default() });
    };
    let masters = match &config.driver {
        None => Masters::new(url, MASTER_SEARCH)?.by(source::way(None, url)?),
        Some(driver) if driver.credentials.is_empty() => Masters::new(&driver.master_url, MASTER_SEARCH)?,
        Some(driver) => {
            Masters::new(&driver.master_url, MASTER_SEARCH)?.by(bundle::unpack(&driver.credentials)?.to_masters)
        }
    };
    let on_branch = config.branch.as_ref().map(|branch| app_name::on_branch(&config.name, branch.as_str()));
    let (name, above_bytes) = (on_branch.unwrap_or_else(|| config.name.clone()), config.cluster_above_bytes);
    let cluster = ClusterOptions { masters, certified: bundle::to_workers, name, above_bytes };
    warehouse.register_program(cluster, config.program.clone()).await.map_err(|error| {
        let fault = Fault::from(error);
        Fault { message: format!("{}; the master local[*] runs the program without a cluster", fault.message), ..fault }
    })
}

/// The process of the program.
struct Parent {
    id: u32,
    /// The last one that it has sent. The channel closes with standard input.
    end: watch::Receiver<End>,
    terminate: Signal,
}

/// What a program says of its end.
#[derive(Clone, Default, Deserialize)]
struct End {
    exit_code: Option<i64>,
    exception: Option<ProgramException>,
}

impl End {
    fn failure(mut self, redacts_errors: bool) -> Option<Fault> {
        self.exception.iter_mut().filter(|_| redacts_errors).for_each(|exception| exception.detail.clear());
        let message = match self.exit_code {
            Some(0) => return None,
            Some(code) => failure_message(code, self.exception.as_ref(), "its own output"),
            None => "the program ended without an exit code, as it does when a signal kills it".to_owned(),
        };
        Some(Fault::new(ErrorClass::InvalidJob, "program-failed", message))
    }
}

impl Parent {
    fn watch(id: u32) -> Result<Self, Fault> {
        let (sender, end) = watch::channel(End::default());
        let read = move || {
            for line in stdin().lines().map_while(Result::ok) {
                if let Ok(end @ End { exit_code: Some(_), .. }) = serde_json::from_str(&line) {
                    sender.send_replace(end);
                }
            }
        };
        let started = std::thread::Builder::new().name("stdin".to_owned()).spawn(read);
        started.map_err(|error| Fault::internal(format!("cannot start threads: {error}")))?;
        Ok(Self { id, end, terminate: listen(SignalKind::terminate())? })
    }

    /// Waits for the program's end.
    async fn ended(&mut self) -> End {
        loop {
            let is_over = tokio::select! {
                changed = self.end.changed() => changed.is_err(),
                _ = self.terminate.recv() => true,
                () = sleep(PARENT_POLL) => parent_id() != self.id,
            };
            if is_over {
                break;
            }
        }
        self.end.borrow().clone()
    }
}

//! `lake-worker driver …`: the child process that runs one submission. Edge.
//!
//! It ends with the exit code of its error's class, and it does not outlive its worker: a worker that died is declared
//! lost, and its drivers run elsewhere by then.

use std::ffi::OsString;
use std::future::pending;
use std::io::{self, Read};
use std::os::unix::process::parent_id;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Parser;
use lake_engine_driver::{DriverArgs, LocalProgram, Python, Stop, run_attached};
use lake_engine_session::session;
use lake_engine_stores::Guard;
use lake_proto::host::allow_huge_pages;
use lake_proto::v1::LaunchDriver;
use lake_proto::{DriverId, ErrorClass, ErrorCode, Fault, last_word};
use lake_security::bundle::{self, Ways};
use tokio::signal::unix::{SignalKind, signal};

use crate::config::{DEFAULT_LOG_LEVEL, LogFormat};
use crate::host;

const LOOK_AT_PARENT: Duration = Duration::from_secs(1);
/// Small jobs take less. Drivers that run longer may read much, such as the log of a large table.
const SHORT_RUN: Duration = Duration::from_millis(100);

/// A driver's command line.
#[derive(Debug, Parser)]
#[command(name = "lake-worker driver", about = "Runs one submission; started by the worker")]
pub struct Command {
    /// The driver's id
    #[arg(long)]
    pub driver_id: DriverId,
    /// The application whose driver it is, for its log
    #[arg(long, default_value = "")]
    pub app_id: String,
    /// The log index of its assignment
    #[arg(long)]
    pub epoch: u64,
    /// Masters it may talk to
    #[arg(long)]
    pub master: String,
    /// Its directory
    #[arg(long)]
    pub work_dir: PathBuf,
    /// Memory it may use, in bytes; 0 for no limit
    #[arg(long)]
    pub memory: u64,
    /// Shape of log lines
    #[arg(long, value_enum, default_value = "text")]
    pub log_format: LogFormat,
    /// What is logged, as a filter
    #[arg(long, default_value = DEFAULT_LOG_LEVEL)]
    pub log_level: String,
    /// Folders that its job may use, as the worker has them
    #[arg(long, default_value = "*")]
    pub allow_local: String,
    /// Variables and folders that its job may take secrets from
    #[arg(long, default_value = "*")]
    pub allow_secret: String,
    /// Python that runs the scripts of its job; without it they are refused
    #[arg(long)]
    pub python: Option<PathBuf>,
    /// Trace context of the submission
    #[arg(long, default_value = "")]
    pub traceparent: String,
    /// Read certificate and key from standard input
    #[arg(long)]
    pub credentials: bool,
    /// Process that it must not outlive
    #[arg(long)]
    pub parent: Option<u32>,
}

/// The command line of a driver, after the program's name. It logs as its worker does, and has its guard.
pub fn arguments(
    launch: &LaunchDriver,
    directory: &Path,
    log_format: LogFormat,
    log_level: &str,
    guard: &Guard,
    python: Option<&Path>,
) -> Vec<OsString> {
    let epoch = launch.epoch.to_string();
    let memory = launch.memory_bytes.to_string();
    let parent = std::process::id().to_string();
    let [allow_local, allow_secret] = guard.values();
    let pairs: [(&str, OsString); 12] = [
        ("--driver-id", launch.driver_id.clone().into()),
        ("--app-id", launch.app_id.clone().into()),
        ("--epoch", epoch.into()),
        ("--master", launch.master_url.clone().into()),
        ("--work-dir", directory.into()),
        ("--memory", memory.into()),
        ("--log-format", log_format.name().into()),
        ("--log-level", log_level.into()),
        ("--allow-local", allow_local.into()),
        ("--allow-secret", allow_secret.into()),
        ("--traceparent", launch.traceparent.clone().into()),
        ("--parent", parent.into()),
    ];
    let mut arguments = vec![OsString::from("driver")];
    for (name, value) in pairs {
        arguments.push(name.into());
        arguments.push(value);
    }
    if let Some(python) = python {
        arguments.push("--python".into());
        arguments.push(python.into());
    }
    if !launch.credentials.is_empty() {
        arguments.push("--credentials".into());
    }
    arguments
}

/// Reads the command line (with the program's name first). Prints usage and ends the process when it is not valid.
pub fn read(arguments: Vec<String>) -> Command {
    Command::parse_from(arguments)
}

/// Runs the submission to its end.
///
/// # Errors
/// What the driver ended with; `cancelled` after SIGTERM or SIGINT, `unavailable` when the worker is gone.
pub async fn run(command: Command) -> Result<(), Fault> {
    // Beside the handshake and the first call. Nothing waits for it, and nothing depends on it.
    drop(tokio::task::spawn_blocking(session::warm_up));
    let failed = |error: std::io::Error| {
        Fault::new(ErrorClass::Internal, "signals", format!("cannot listen for signals: {error}"))
    };
    let mut terminate = signal(SignalKind::terminate()).map_err(failed)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(failed)?;
    let killed = || Fault::new(ErrorClass::Cancelled, "driver-killed", "the driver was stopped by a signal");
    if command.python.is_some() {
        host::hide_memory()?;
    }
    let guard = Guard::new(&command.allow_local, &command.allow_secret).map_err(lake_settings::invalid)?;
    let stop = Stop::default();
    let ways = if command.credentials { certified_ways()? } else { Ways::default() };
    let arguments = DriverArgs {
        master_url: command.master,
        driver_id: command.driver_id,
        epoch: command.epoch,
        work_dir: command.work_dir,
        memory_bytes: command.memory,
        traceparent: command.traceparent,
        way: ways.to_masters,
        to_workers: ways.to_workers,
        certified: bundle::to_workers,
        guard: Some(guard),
        python: command.python.map_or(Python::Refused, Python::Named),
        program: LocalProgram::default(),
        stop: stop.clone(),
    };
    let mut driver = Box::pin(run_attached(arguments, lease_ended));
    tokio::select! {
        // A PySpark program gets the same signal, and its exit code must not count as the outcome.
        biased;
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
        outcome = &mut driver => return outcome,
        () = lasting() => {}
        () = orphaned(command.parent) => {
            return Err(Fault::new(ErrorClass::Unavailable, ErrorCode::WorkerLost, "the worker of this driver is gone"));
        }
    }
    if stop.signal() {
        // A job that keeps running ends after its round. The worker does not wait for ever.
        let _ = driver.await;
    }
    Err(killed())
}

/// The ways to masters and workers with the certificate that the worker has written to standard input.
fn certified_ways() -> Result<Ways, Fault> {
    let mut bytes = Vec::new();
    io::stdin().lock().read_to_end(&mut bytes).map_err(|error| {
        Fault::new(ErrorClass::Internal, "internal", format!("the certificate of this driver cannot be read: {error}"))
    })?;
    bundle::unpack(&bytes)
}

/// Ends this process, whatever hangs in it.
fn lease_ended(reason: Fault) {
    last_word::end(reason.class.exit_code(), || lake_telemetry::say_last(&reason))
}

/// Lets a driver that runs longer have huge pages. Never ends.
async fn lasting() {
    tokio::time::sleep(SHORT_RUN).await;
    allow_huge_pages();
    pending().await
}

/// Ends when the parent is another process than `parent`, by default the one there is now.
async fn orphaned(parent: Option<u32>) {
    let parent = parent.unwrap_or_else(parent_id);
    while parent_id() == parent {
        tokio::time::sleep(LOOK_AT_PARENT).await;
    }
}

#[cfg(test)]
mod tests {
    use lake_proto::host::refuse_huge_pages;

    use super::*;

    #[tokio::test]
    async fn a_driver_that_lasts_gets_huge_pages_again() {
        let has_huge_pages = || {
            let status = std::fs::read_to_string("/proc/self/status").unwrap();
            status.lines().any(|line| line.split_whitespace().eq(["THP_enabled:", "1"]))
        };
        refuse_huge_pages();
        assert!(!has_huge_pages());
        let noticed = async {
            while !has_huge_pages() {
                tokio::task::yield_now().await;
            }
        };
        tokio::select! {
            () = lasting() => panic!("it ends, and the driver with it"),
            noticed = tokio::time::timeout(Duration::from_secs(30), noticed) => noticed.unwrap(),
        }
    }

    #[test]
    fn a_driver_reads_what_its_worker_writes() {
        let launch = LaunchDriver {
            driver_id: "driver-1".to_owned(),
            epoch: 9,
            app_id: "app-1".to_owned(),
            memory_bytes: 512,
            master_url: "lake://m:1".to_owned(),
            credentials: b"{}".to_vec().into(),
            traceparent: "00-1-2-01".to_owned(),
        };
        let guard = Guard::new("/data", "").unwrap();
        let (folder, python) = (Path::new("/work/app-1/driver-1"), Path::new("/opt/python"));
        let written = arguments(&launch, folder, LogFormat::Json, "debug", &guard, Some(python));
        assert_eq!(written.first().unwrap(), "driver");
        let command = read(written.into_iter().map(|text| text.into_string().unwrap()).collect());
        assert_eq!((command.log_level.as_str(), command.parent), ("debug", Some(std::process::id())));
        assert_eq!(command.log_format, LogFormat::Json);
        assert_eq!(command.python.as_deref(), Some(python));
        assert_eq!(command.app_id, "app-1");
        assert_eq!((command.allow_local.as_str(), command.allow_secret.as_str()), ("/data", ""));
        assert_eq!((command.driver_id.as_str(), command.epoch, command.memory), ("driver-1", 9, 512));
        assert_eq!(
            (command.master.as_str(), command.work_dir.to_str().unwrap()),
            ("lake://m:1", "/work/app-1/driver-1")
        );
        assert_eq!(command.traceparent, "00-1-2-01");
        assert!(command.credentials, "they are in standard input, and not in an argument");
    }
}

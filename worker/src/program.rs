//! The program `lake-worker`: the daemon; with `driver` as its first argument the process of one submission, with `spare`
//! one that waits to become that, with `drain` the command that drains a worker. Edge.

use std::ffi::OsString;
use std::io::stdout;
use std::process::ExitCode;

use lake_engine_base::memory;
use lake_proto::Fault;
use lake_proto::host::{raise_open_files, refuse_huge_pages};
use lake_proto::program::{keep_memory, listen, print, runtime};
use lake_telemetry::{Settings, Telemetry};
use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind};

use crate::config::limits::Host;
use crate::config::{self, Config, LogFormat, Request};
use crate::daemon::Worker;
use crate::drivers::Program;
use crate::{drain_command, driver_mode, host, spare_mode};

/// Serving needs few threads; tasks have their own.
const SERVICE_THREADS: usize = 2;
/// Threads for files; each costs only what it touches.
const FILE_THREADS: usize = 64;

/// Runs the program with these arguments, the first of which is its name. It writes to stdout and stderr, and a daemon ends
/// on SIGTERM, after it was drained, and on SIGINT.
pub fn main(arguments: Vec<OsString>) -> ExitCode {
    let mut arguments: Vec<String> = arguments.into_iter().map(|word| word.to_string_lossy().into_owned()).collect();
    let outcome = match arguments.get(1).map(String::as_str) {
        Some("driver") => {
            arguments.remove(1);
            run_driver(arguments)
        }
        Some("spare") => run_spare(&arguments),
        Some("drain") => {
            arguments.remove(1);
            run_drain(arguments)
        }
        _ => {
            let is_command = arguments.first().is_some_and(|name| name == config::COMMAND);
            keep_memory(if is_command { config::COMMAND } else { config::NAME }, &arguments);
            run_worker(arguments)
        }
    };
    lake_telemetry::exit_code(outcome)
}

fn run_worker(arguments: Vec<String>) -> Result<(), Fault> {
    let config = match config::read(arguments)? {
        Request::Dump(text) => return print(&text),
        Request::Run(config) => *config,
    };
    let _telemetry = start_telemetry(config::NAME, config.log_format, &config.log_level)?;
    if let Some(remark) = Host::this().oversubscribed(config.cores, config.memory_bytes) {
        tracing::warn!("{remark}");
    }
    raise_open_files();
    memory::set_limit(usize::try_from(config.memory_bytes).unwrap_or(usize::MAX))?;
    runtime(SERVICE_THREADS, FILE_THREADS)?.block_on(Box::pin(serve(config)))
}

async fn serve(config: Config) -> Result<(), Fault> {
    let mut terminate = listen(SignalKind::terminate())?;
    let mut interrupt = listen(SignalKind::interrupt())?;
    if config.python.is_some() {
        host::hide_memory()?;
    }
    let (log_level, guard, python) = (config.log_level.clone(), config.guard.clone(), config.python.clone());
    let program = Program::this_executable(config.log_format, log_level, guard, python)?;
    let mut worker = Worker::start(config, program).await?;
    let bound = &worker.bound;
    let mut lines = String::new();
    for (name, port) in [("grpc", bound.grpc_port), ("flight", bound.flight_port), ("http", bound.http_port)] {
        lines.push_str(&format!("listening {name} {}:{port}\n", bound.host));
    }
    print(&lines)?;
    let draining = worker.draining.clone();
    let failed = tokio::select! {
        fault = worker.failed() => Some(fault),
        _ = interrupt.recv() => None,
        _ = terminate.recv() => drain(&mut worker, &mut terminate, &mut interrupt).await,
        () = draining.begun() => drain(&mut worker, &mut terminate, &mut interrupt).await,
    };
    tracing::info!("stopping");
    worker.stop().await;
    failed.map_or(Ok(()), Err)
}

/// Until the worker may leave, or somebody does not want to wait for that. With the part that has failed meanwhile.
async fn drain(worker: &mut Worker, terminate: &mut Signal, interrupt: &mut Signal) -> Option<Fault> {
    tokio::select! {
        failed = worker.drain() => failed,
        _ = terminate.recv() => None,
        _ = interrupt.recv() => None,
    }
}

fn run_drain(arguments: Vec<String>) -> Result<(), Fault> {
    let command = drain_command::read(arguments);
    runtime(1, FILE_THREADS)?.block_on(Box::pin(drain_command::run(&command, &mut stdout())))
}

fn run_driver(arguments: Vec<String>) -> Result<(), Fault> {
    on_driver_runtime(|runtime| drive(runtime, arguments))
}

fn run_spare(arguments: &[String]) -> Result<(), Fault> {
    if arguments.iter().any(|word| word == spare_mode::HIDDEN) {
        host::hide_memory()?;
    }
    on_driver_runtime(|runtime| {
        // On another thread, so that an early launch does not wait for it.
        drop(runtime.spawn_blocking(spare_mode::warm_up));
        spare_mode::wait_for_launch()?.map_or(Ok(()), |arguments| drive(runtime, arguments))
    })
}

fn drive(runtime: &Runtime, arguments: Vec<String>) -> Result<(), Fault> {
    let command = driver_mode::read(arguments);
    lake_telemetry::name_run(&command.app_id, command.driver_id.as_str());
    let _telemetry = start_telemetry("lake-driver", command.log_format, &command.log_level)?;
    // Zero is no limit.
    memory::set_limit(usize::try_from(command.memory).ok().filter(|bytes| *bytes > 0).unwrap_or(usize::MAX))?;
    runtime.block_on(Box::pin(driver_mode::run(command)))
}

fn on_driver_runtime(work: impl FnOnce(&Runtime) -> Result<(), Fault>) -> Result<(), Fault> {
    refuse_huge_pages();
    let threads = std::thread::available_parallelism().map_or(SERVICE_THREADS, |cores| cores.get().clamp(1, 4));
    let runtime = runtime(threads, FILE_THREADS)?;
    let outcome = work(&runtime);
    // A blocked file or network call must not hold up the end. Nor are threads detached, as a shutdown in the background
    // does: glibc 2.36 touches the stack of a thread that ends meanwhile, and a stack of this size is unmapped at once.
    std::mem::forget(runtime);
    outcome
}

fn start_telemetry(service: &'static str, format: LogFormat, filter: &str) -> Result<Telemetry, Fault> {
    lake_telemetry::start(&Settings { service, format, filter })
}

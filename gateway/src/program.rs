//! The program `lake-gateway`: the daemon; with `user` as its first argument the command that prints a user's line; with
//! `private` the gateway of one PySpark program, and with `files` its way to S3; with `reference` what the pages of `docs/reference` are made from. Edge.

use std::ffi::OsString;
use std::process::ExitCode;

use lake_engine_base::memory;
use lake_gateway_base::compute;
use lake_gateway_base::config::{self, Config, Request};
use lake_proto::Fault;
use lake_proto::host::raise_open_files;
use lake_proto::program::{keep_memory, listen, print, runtime};
use lake_telemetry::Settings;
use tokio::signal::unix::SignalKind;

use crate::daemon::{FILE_THREADS, Gateway, SERVICE_THREADS};
use crate::{files, private, reference, user_command};

/// Runs the program with these arguments, the first of which is its name. It writes to stdout and stderr, and the daemon
/// ends on SIGTERM and SIGINT.
pub fn main(arguments: Vec<OsString>) -> ExitCode {
    let mut arguments: Vec<String> = arguments.into_iter().map(|word| word.to_string_lossy().into_owned()).collect();
    if arguments.get(1).is_some_and(|word| word == "files") {
        return files::run().map_or_else(|error| ExitCode::from(error.class().exit_code()), |()| ExitCode::SUCCESS);
    }
    if arguments.get(1).is_some_and(|word| word == "private") {
        keep_memory(config::NAME, &arguments);
        // Its program reports the failure.
        return private::run().map_or_else(|fault| ExitCode::from(fault.class.exit_code()), |()| ExitCode::SUCCESS);
    }
    let outcome = if arguments.get(1).is_some_and(|word| word == "user") {
        arguments.remove(1);
        run_user(arguments)
    } else if arguments.get(1).is_some_and(|word| word == "reference") {
        print(&format!("{:#}\n", reference::document()))
    } else {
        // Help and usage need the name that was typed, which the start of the next process replaces.
        config::parse_flags(&arguments);
        keep_memory(config::NAME, &arguments);
        run_gateway(arguments)
    };
    lake_telemetry::exit_code(outcome)
}

fn run_gateway(arguments: Vec<String>) -> Result<(), Fault> {
    let config = match config::read(arguments)? {
        Request::Dump(text) => return print(&text),
        Request::Run(config) => *config,
    };
    let settings = Settings { service: config::NAME, format: config.log_format, filter: &config.log_level };
    let _telemetry = lake_telemetry::start(&settings)?;
    raise_open_files();
    memory::set_limit(config.memory_bytes)?;
    compute::start(config.cores, FILE_THREADS)?;
    compute::start_background(config.cores, FILE_THREADS)?;
    let runtime = runtime(config.cores.saturating_add(SERVICE_THREADS), FILE_THREADS)?;
    let outcome = runtime.block_on(Box::pin(serve(config)));
    // What still reads a file must not hold up the end. Nor are threads detached, as a shutdown in the background does:
    // glibc 2.36 touches the stack of a thread that ends meanwhile, and a stack of this size is unmapped at once.
    std::mem::forget(runtime);
    outcome
}

async fn serve(config: Config) -> Result<(), Fault> {
    let mut terminate = listen(SignalKind::terminate())?;
    let mut interrupt = listen(SignalKind::interrupt())?;
    let gateway = Gateway::start(config).await?;
    print(&gateway.listening.map(|(service, address)| format!("listening {service} {address}\n")).concat())?;
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    tracing::info!("stopping");
    gateway.stop().await;
    Ok(())
}

fn run_user(arguments: Vec<String>) -> Result<(), Fault> {
    let command = user_command::read(arguments);
    let runtime = runtime(1, FILE_THREADS)?;
    let outcome = runtime.block_on(user_command::run(&command));
    // A thread may still wait for the terminal.
    std::mem::forget(runtime);
    print(&format!("{}\n", outcome?))
}

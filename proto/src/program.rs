//! What our daemons do alike as programs: memory, threads, signals and lines on stdout. Edge.

use std::io::{Write, stdout};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

use tokio::runtime::{Builder, Handle, Runtime};
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::Fault;

/// Threads that run plans, and walk expressions as deep as people write them. Only what is used of a stack takes memory.
pub const STACK_BYTES: usize = 32 * 1024 * 1024;
/// Each thread holds a few megabytes of the allocator. Waiting ones take turns, so under load none would end after a burst.
const IDLE_THREAD_TIMEOUT: Duration = Duration::from_millis(100);

/// The allocator's setting for how long freed memory stays with the process, in milliseconds.
pub const PURGE_DELAY: &str = "MIMALLOC_PURGE_DELAY";
const PURGE_DELAY_MS: &str = "10000";

/// Runs this program again under `name`, with memory that is freed kept for a while: given back at once, as it is by default,
/// every batch and every query would fault its pages in anew. The allocator reads its settings once, before `main`. The first
/// of `arguments` is the name that the program has now.
///
/// Returns when the setting is there already. It also returns when the program cannot be run again, which is only slower.
pub fn keep_memory(name: &str, arguments: &[String]) {
    if std::env::var_os(PURGE_DELAY).is_some() {
        return;
    }
    let Ok(program) = std::env::current_exe() else { return };
    let _ = Command::new(program).arg0(name).args(arguments.iter().skip(1)).env(PURGE_DELAY, PURGE_DELAY_MS).exec();
}

/// For threads that may run plans.
pub fn runtime_builder() -> Builder {
    let mut builder = Builder::new_multi_thread();
    builder.thread_stack_size(STACK_BYTES).on_thread_park(crate::heap::join_purge).enable_all();
    builder.thread_keep_alive(IDLE_THREAD_TIMEOUT);
    builder
}

/// What serves calls. `file_threads` is how many reads and writes of files may wait at once.
///
/// # Errors
/// `internal` when the operating system gives no threads.
pub fn runtime(threads: usize, file_threads: usize) -> Result<Runtime, Fault> {
    runtime_builder()
        .worker_threads(threads)
        .max_blocking_threads(file_threads)
        .thread_name("service")
        .build()
        .map_err(|error| Fault::internal(format!("cannot start threads: {error}")))
}

/// A thread for heartbeats and their connections, on which no query runs. It starts with its first use.
///
/// # Errors
/// As [`runtime`].
pub fn heartbeat_runtime() -> Result<&'static Handle, Fault> {
    /// For looking up the names of masters.
    const BLOCKING_THREADS: usize = 16;
    static RUNTIME: OnceLock<Result<Runtime, Fault>> = OnceLock::new();
    RUNTIME.get_or_init(|| runtime(1, BLOCKING_THREADS)).as_ref().map(Runtime::handle).map_err(Fault::clone)
}

/// From now on the process gets this signal instead of being ended by it.
///
/// # Errors
/// `internal` when the operating system refuses that.
pub fn listen(kind: SignalKind) -> Result<Signal, Fault> {
    signal(kind).map_err(|error| Fault::internal(format!("cannot listen for signals: {error}")))
}

/// Writes to stdout at once: others wait for these lines.
///
/// # Errors
/// `internal` when that is closed or full.
pub fn print(text: &str) -> Result<(), Fault> {
    let mut out = stdout().lock();
    let printed = out.write_all(text.as_bytes()).and_then(|()| out.flush());
    printed.map_err(|error| Fault::internal(format!("cannot write to stdout: {error}")))
}

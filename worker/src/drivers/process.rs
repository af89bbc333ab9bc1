//! One child process: started in its own group, watched, ended with its group. Edge.
//!
//! Its memory is limited by watching what is resident and killing the group that has too much. `RLIMIT_AS` would
//! count the 32 MiB stacks and the allocator's reserved address space, `RLIMIT_DATA` every private mapping, touched
//! or not: a driver far below its memory would die of either, and with a failed allocation instead of a reason.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use lake_engine_base::error::class_of_io;
use lake_engine_base::memory::ChildMemory;
use lake_proto::v1::{DriverExited, LaunchDriver};
use lake_proto::{ErrorClass, Fault};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::{Child, Command};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until};
use tokio_util::sync::CancellationToken;

use super::supervisor::failed;
use crate::{config, host};

const LOOK_AT_MEMORY: Duration = Duration::from_millis(250);
const LEAST_OVERHEAD: u64 = 64 << 20;

/// A running driver.
#[derive(Debug)]
pub(super) struct Process {
    child: Child,
    /// The process id, which is also its group's.
    pub(super) pid: u32,
}

impl Process {
    /// Starts the program in `directory`, which is created, with its output appended to `stdout` and `stderr` there:
    /// what an earlier attempt printed stays readable. The environment is the worker's, because secret references
    /// are resolved in the driver.
    ///
    /// # Errors
    /// `unavailable` or `resource` when it cannot be started.
    pub(super) fn start(
        executable: &Path,
        arguments: &[OsString],
        launch: &LaunchDriver,
        directory: &Path,
    ) -> Result<Self, Fault> {
        let failed = |error: &io::Error| {
            let class = match class_of_io(error.kind()) {
                // Another worker may have what is missing here.
                None | Some(ErrorClass::NotFound) => ErrorClass::Unavailable,
                // A disk that has become read-only is a fault of this host, and no reason to end the run.
                Some(ErrorClass::Denied) => ErrorClass::Resource,
                Some(class) => class,
            };
            let what = format!("cannot start {} in {}: {error}", executable.display(), directory.display());
            Fault::new(class, "driver-start", what)
        };
        let spawned = || {
            command(executable, arguments, directory)?
                .env("LAKE_DRIVER_ID", &launch.driver_id)
                .env("LAKE_APP_ID", &launch.app_id)
                .env("LAKE_DRIVER_EPOCH", launch.epoch.to_string())
                .stdin(input(&launch.credentials)?)
                .spawn()
        };
        let child = spawned().map_err(|error| failed(&error))?;
        Self::of(child).ok_or_else(|| failed(&io::Error::other("it has no process id")))
    }

    /// A child of [`command`]; `None` when it was reaped.
    pub(super) fn of(child: Child) -> Option<Self> {
        let pid = child.id()?;
        Some(Self { child, pid })
    }

    /// Waits for its end and reaps it. `stop` ends its group: SIGTERM, and SIGKILL after `grace`. `memory_bytes`
    /// is what it was promised, 0 for no limit.
    pub(super) async fn wait(mut self, memory_bytes: u64, stop: &CancellationToken, grace: Duration) -> DriverExited {
        let limit = memory_limit(memory_bytes);
        let mut counted = ChildMemory::new(self.pid);
        let mut found_over = None;
        let mut kill_at: Option<Instant> = None;
        let mut killed = false;
        let mut look = interval(LOOK_AT_MEMORY);
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let status = loop {
            let deadline = kill_at.unwrap_or_else(Instant::now);
            tokio::select! {
                status = self.child.wait() => break status,
                () = stop.cancelled(), if kill_at.is_none() => {
                    self.signal_group(Signal::TERM);
                    kill_at = Some(Instant::now() + grace);
                }
                () = sleep_until(deadline), if kill_at.is_some() && !killed => {
                    killed = true;
                    self.signal_group(Signal::KILL);
                }
                _ = look.tick(), if limit.is_some() && found_over.is_none() => {
                    counted.measure();
                    let found = host::anonymous_bytes(self.pid).unwrap_or(0);
                    if limit.is_some_and(|limit| found > limit) {
                        found_over = Some(found);
                        self.signal_group(Signal::KILL);
                    }
                }
            }
        };
        // Whatever it started itself goes with it.
        self.signal_group(Signal::KILL);
        let status = match status {
            Ok(status) => status,
            Err(error) => {
                let message = format!("the end of process {} is not known: {error}", self.pid);
                return failed(Fault::new(ErrorClass::Unavailable, "driver-end", message));
            }
        };
        let signal = status.signal().unwrap_or(0);
        let (Some(found), Some(limit)) = (found_over, limit) else {
            return DriverExited { exit_code: status.code(), signal, failure: None };
        };
        let message = format!(
            "the driver used {found} bytes of memory, more than its limit of {limit}: submit with a larger --driver-memory"
        );
        let fault = Fault::new(ErrorClass::Resource, "driver-memory", message);
        DriverExited { exit_code: None, signal, failure: Some(fault.into()) }
    }

    fn signal_group(&self, signal: Signal) {
        let group = i32::try_from(self.pid).ok().and_then(Pid::from_raw);
        let sent = group.map(|group| kill_process_group(group, signal));
        if let Some(Err(error)) = sent
            && error != rustix::io::Errno::SRCH
        {
            tracing::warn!(pid = self.pid, error = %error, "a driver's process group could not be signalled");
        }
    }
}

/// The program in a group of its own and in `directory`, which is created, with its output appended to files there.
pub(super) fn command(executable: &Path, arguments: &[OsString], directory: &Path) -> io::Result<Command> {
    fs::create_dir_all(directory)?;
    let mut command = Command::new(executable);
    command
        .arg0(config::NAME)
        .args(arguments)
        .current_dir(directory)
        // The worker's, with which a driver has nothing to do.
        .env_remove("LAKE_TOKEN")
        // Freed memory that a driver keeps would count against its limit, which rounds would pass within minutes.
        .env_remove(lake_proto::program::PURGE_DELAY)
        .stdout(append(&directory.join("stdout"))?)
        .stderr(append(&directory.join("stderr"))?)
        .process_group(0);
    Ok(command)
}

/// What may be resident: what was promised and a tenth for what no pool counts, as Spark's memory overhead.
fn memory_limit(memory_bytes: u64) -> Option<u64> {
    let overhead = (memory_bytes / 10).max(LEAST_OVERHEAD);
    (memory_bytes > 0).then(|| memory_bytes.saturating_add(overhead))
}

/// What the driver reads: it is in the pipe before the process starts, and small enough for any pipe.
fn input(credentials: &[u8]) -> io::Result<Stdio> {
    if credentials.is_empty() {
        return Ok(Stdio::null());
    }
    let (reader, mut writer) = io::pipe()?;
    writer.write_all(credentials)?;
    Ok(reader.into())
}

fn append(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).open(path)
}

#[cfg(test)]
mod tests {
    use lake_proto::program::PURGE_DELAY;

    use super::*;

    #[test]
    fn a_driver_gets_neither_the_token_of_its_worker_nor_its_way_of_keeping_memory() {
        let directory = tempfile::tempdir().unwrap();
        let driver = command(Path::new("lake-worker"), &[], directory.path()).unwrap();
        for name in ["LAKE_TOKEN", PURGE_DELAY] {
            let is_removed = driver.as_std().get_envs().any(|(key, value)| key == name && value.is_none());
            assert!(is_removed, "{name}");
        }
    }
}

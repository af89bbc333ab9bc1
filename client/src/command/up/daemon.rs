//! A daemon that `lake up` has started, and that does not outlive it. Edge.

use std::ffi::OsString;
use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use lake_proto::{ErrorClass, Fault};
use rustix::process::{Pid, Signal, kill_process, set_parent_process_death_signal};
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

/// The first argument of `lake up` in a child that is to become a daemon.
pub(crate) const AS_DAEMON: &str = "--as-daemon";
const START_LIMIT: Duration = Duration::from_secs(60);
const STOP_LIMIT: Duration = Duration::from_secs(15);
/// These would lead the worker to another cluster.
const FOREIGN_VARIABLES: [&str; 3] = ["LAKE_MASTER", "LAKE_TOKEN", "LAKE_TOKEN_FILE"];

pub(super) struct Daemon {
    name: &'static str,
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
    log: PathBuf,
}

/// Replaces this process by `lake ARGUMENTS`, which the kernel ends with its parent, however that ends. The parent could ask for that
/// only with unsafe code. Returns why it has failed.
pub(crate) fn become_daemon(arguments: &[OsString]) -> Fault {
    let failure = set_parent_process_death_signal(Some(Signal::INT)).map_err(std::io::Error::from).and_then(|()| {
        Err::<(), _>(std::process::Command::new(std::env::current_exe()?).arg0("lake").args(arguments).exec())
    });
    Fault::new(ErrorClass::Resource, "up", format!("cannot start a daemon: {failure:?}"))
}

impl Daemon {
    /// Starts `lake NAME` with its log in `folder`, as the last one of `all`. The calling thread must last as long as the daemon.
    pub(super) fn start<'a>(
        name: &'static str,
        arguments: Vec<OsString>,
        variables: &[(&str, String)],
        folder: &Path,
        all: &'a mut Vec<Self>,
    ) -> Result<&'a mut Self, Fault> {
        let failed = |error| Fault::new(ErrorClass::Resource, "up", format!("cannot start the {name}: {error}"));
        let log = folder.join(format!("{name}.log"));
        let mut command = Command::new(std::env::current_exe().map_err(failed)?);
        // In a group of its own, so that Ctrl-C does not end all three at once.
        command.arg0("lake").args(["up", AS_DAEMON, name]).args(arguments).process_group(0);
        for variable in FOREIGN_VARIABLES {
            command.env_remove(variable);
        }
        command.envs(variables.iter().cloned());
        let file = File::options().create(true).append(true).open(&log).map_err(failed)?;
        let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(file).spawn().map_err(failed)?;
        let stdout = child.stdout.take().ok_or_else(|| Fault::internal("a daemon has no output"))?;
        Ok(all.push_mut(Self { name, child, lines: BufReader::new(stdout).lines(), log }))
    }

    /// What follows `start` in the next line of its output that begins so.
    pub(super) async fn line(&mut self, start: &str) -> Result<String, Fault> {
        while let Ok(Ok(Some(line))) = timeout(START_LIMIT, self.lines.next_line()).await {
            if let Some(rest) = line.strip_prefix(start) {
                return Ok(rest.to_owned());
            }
        }
        Err(self.failure("did not start"))
    }

    /// Waits for its end, which nobody has asked for.
    pub(super) async fn ended(&mut self) -> Fault {
        while let Ok(Some(_)) = self.lines.next_line().await {}
        let status = self.child.wait().await.map(|status| status.to_string()).unwrap_or_default();
        self.failure(&format!("has ended ({status})"))
    }

    pub(super) async fn stop(mut self) {
        let pid = self.child.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?));
        if pid.is_some_and(|pid| kill_process(pid, Signal::INT).is_ok())
            && timeout(STOP_LIMIT, self.child.wait()).await.is_err()
        {
            // It fails only for a process that has ended by now.
            let _ = self.child.kill().await;
        }
    }

    fn failure(&self, what: &str) -> Fault {
        let log = std::fs::read(&self.log).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let last = log.lines().rev().take(3).find(|line| line.starts_with("error")).map(|line| format!(": {line}"));
        let message =
            format!("the {} {what}{}; its log is {}", self.name, last.unwrap_or_default(), self.log.display());
        Fault::new(ErrorClass::Resource, "up", message)
    }
}

//! One run of a script, in a process and a group of its own. Edge.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::host::allow_huge_pages;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::{Child, Command};

const HOST: &str = include_str!("host.py");
/// Of what a script prints, what the log gets.
const MOST_LINES: usize = 100;
/// Of a text that a script may have written, what is read.
const MOST_BYTES: u64 = 32 << 10;

/// Which Python runs the scripts of jobs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Python {
    /// That of the user who has started this process, with the user's environment.
    Own,
    /// The one that the operator of a worker has named. It gets nothing of this process's environment.
    Named(PathBuf),
    /// None.
    Refused,
}

impl Python {
    /// Whether there is one, before any row is made for it.
    ///
    /// # Errors
    /// `invalid-job` (code `script-python`) when there is none.
    pub fn check(&self) -> Result<()> {
        if *self == Self::Refused { Err(refused()) } else { Ok(()) }
    }
}

fn refused() -> EngineError {
    missing("no script runs on this worker: its operator has to name a Python with --python")
}

fn missing(why: impl Into<String>) -> EngineError {
    EngineError::invalid("script-python", why)
}

/// Runs the script in `folder`, which may have so much memory. It ends when this is dropped, with all that it has started. Gives
/// how many files it has made.
///
/// # Errors
/// `invalid-job` (code `script`) with what went wrong in it, or `script-python` when nothing can run it.
pub(super) async fn run(python: &Python, folder: &Path, memory_bytes: usize) -> Result<usize> {
    let mut command = match python {
        Python::Refused => return Err(refused()),
        Python::Own => Command::new("python3"),
        Python::Named(program) => {
            let mut command = Command::new(program);
            command.arg("-I").env_clear().env("PATH", "/usr/local/bin:/usr/bin:/bin").env("LANG", "C.UTF-8");
            command.env("HOME", folder).env("TMPDIR", folder);
            command
        }
    };
    let printed = folder.join("printed");
    let output = File::create(&printed)?;
    // The script inherits the setting, and may need much memory.
    allow_huge_pages();
    let started = command
        .args(["-c", HOST])
        .arg(memory_bytes.to_string())
        .arg(std::process::id().to_string())
        // Their threads and pools would take address space, which is what is limited.
        .env("ARROW_DEFAULT_MEMORY_POOL", "system")
        .env("OMP_NUM_THREADS", "1")
        .env("OPENBLAS_NUM_THREADS", "1")
        .current_dir(folder)
        .stdin(Stdio::null())
        .stdout(output.try_clone()?)
        .stderr(output)
        .process_group(0)
        .kill_on_drop(true)
        .spawn();
    let child = started.map_err(|error: io::Error| missing(format!("Python does not start: {error}")))?;
    let group = child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
    let mut running = Running { child, group };
    let status = running.child.wait().await?;
    drop(running);
    for line in beginning(&printed).unwrap_or_default().lines().take(MOST_LINES) {
        tracing::info!("the script printed: {line}");
    }
    let made: Option<usize> = beginning(&folder.join("made")).ok().and_then(|count| count.parse().ok());
    if let Some(files) = made.filter(|_| status.success()) {
        return Ok(files);
    }
    let why = beginning(&folder.join("failure"));
    let why = why.unwrap_or_else(|_| format!("it ended before it had given all rows: {status}"));
    Err(EngineError::invalid(ErrorCode::Script, why))
}

/// The beginning of a file, whatever is in it.
fn beginning(path: &Path) -> io::Result<String> {
    let mut text = Vec::new();
    File::open(path)?.take(MOST_BYTES).read_to_end(&mut text)?;
    Ok(String::from_utf8_lossy(&text).into_owned())
}

/// A script with its group.
struct Running {
    child: Child,
    group: Option<Pid>,
}

impl Drop for Running {
    fn drop(&mut self) {
        // Also after its end: what it has started goes with it.
        if let Some(Err(error)) = self.group.map(|group| kill_process_group(group, Signal::KILL))
            && error != rustix::io::Errno::SRCH
        {
            tracing::warn!("a script could not be ended: {error}");
        }
    }
}

//! One Python, started in a group and a folder of its own, without the environment of its daemon. That of a private gateway
//! has the folder and the environment of its program. Edge: processes.
//!
//! `worker.py` bounds its memory and describes the messages. What it answers is not trusted: functions of users can write it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf, absolute};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use arrow::ipc::reader::StreamReader;
use bytes::Bytes;
use lake_engine_base::batches::{begins_well, shaped, stream};
use lake_engine_base::memory::LimitedChild;
use lake_engine_base::{EngineError, Result};
use lake_proto::ErrorClass;
use rustix::fs::{Mode, OFlags};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process_group, waitid};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

use super::pool::{Host, Place};
use super::refusal;

/// `worker.py` loads them, beginning with the last one.
const MODULES: [&str; 4] =
    [include_str!("tables.py"), include_str!("conversions.py"), include_str!("pickled.py"), include_str!("task.py")];
/// Python writes into it where a signal has ended it.
const TRACEBACK_FILE: &str = ".traceback";
const MAX_TRACEBACK_BYTES: u64 = 600;
/// A process closes its pipes shortly before it has a status.
const EXIT_POLL: Duration = Duration::from_millis(10);
const MAX_EXIT_POLLS: usize = 200;
const WORKER: &str = include_str!("worker.py");
/// To import pandas and Arrow takes a second, or several on a busy host.
const LONGEST_START: Duration = Duration::from_secs(60);
const MOST_BYTES: u32 = 1 << 30;

/// A message by its letter.
pub(super) type Message = (u8, Bytes);

/// A running Python. It ends when this is dropped, with all that it has started.
#[derive(Debug)]
pub(super) struct Process {
    input: ChildStdin,
    output: Output,
    _child: Child,
    folder: PathBuf,
    /// Such as `3.11`.
    pub(super) version: String,
    /// The session whose functions it runs.
    pub(super) owner: String,
    /// The ids of the functions of columns that it has learned.
    pub(super) functions: BTreeSet<String>,
    /// That of the program whose files it has unpacked.
    pub(super) environment: Bytes,
    /// On a worker.
    pub(super) limited: Option<LimitedChild>,
    _place: Place,
}

impl Process {
    /// Starts `program`, whose functions may have so much memory, in a new folder below `work`.
    ///
    /// # Errors
    /// `unavailable` (code `python-start`) when there is no such program, or it lacks what it needs; on a worker that is
    /// a [`refusal`].
    pub(super) async fn start(
        host: Host,
        program: &Path,
        variables: &BTreeMap<String, String>,
        memory_bytes: usize,
        work: &Path,
        owner: &str,
        place: Place,
    ) -> Result<Self> {
        let failed = |why: &dyn std::fmt::Display| {
            let message = format!("{}, which --python of {host} names, does not start: {why}", program.display());
            match host {
                Host::Gateway => EngineError::unavailable("python-start", message),
                Host::Worker => refusal(message),
                Host::Program => {
                    let message = format!("{} does not start for the program's functions: {why}", program.display());
                    EngineError::unavailable("python-start", message)
                }
            }
        };
        let folder = absolute(work).map_err(|error| failed(&error))?;
        let folder = folder.join(format!("python-{}", uuid::Uuid::new_v4().simple()));
        let made = DirBuilder::new().recursive(true).mode(0o700).create(&folder);
        made.map_err(|error| failed(&error))?;
        let mut command = Command::new(program);
        match host {
            Host::Gateway | Host::Worker => isolate(&mut command, &folder),
            // The current folder is searched for modules only if the program's path has it.
            Host::Program => _ = command.arg("-u").envs(variables).env("PYTHONSAFEPATH", "1"),
        }
        let started = command
            .args(["-c", WORKER])
            .arg(memory_bytes.to_string())
            .arg(std::process::id().to_string())
            .arg(folder.join(TRACEBACK_FILE))
            .args(MODULES)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true)
            .spawn();
        let mut child = match started {
            Ok(child) => child,
            Err(error) => {
                remove(&folder);
                return Err(failed(&error));
            }
        };
        let (Some(input), Some(output), Some(pid)) = (child.stdin.take(), child.stdout.take(), child.id()) else {
            return Err(EngineError::internal("a process was started without pipes"));
        };
        let limited = (host == Host::Worker).then(|| LimitedChild::new(pid, kill_group));
        let output = Output { pipe: BufReader::new(output), pid, traceback: folder.join(TRACEBACK_FILE) };
        let mut process = Self {
            input,
            output,
            _child: child,
            folder,
            version: String::new(),
            owner: owner.to_owned(),
            functions: BTreeSet::new(),
            environment: Bytes::new(),
            limited,
            _place: place,
        };
        let first = timeout(LONGEST_START, read(&mut process.output)).await;
        match first {
            Ok(Ok((b'R', version))) => process.version = String::from_utf8_lossy(&version).into_owned(),
            Ok(Ok((_, why))) => return Err(failed(&String::from_utf8_lossy(&why))),
            Ok(Err(_)) if process.limited.as_ref().is_some_and(|child| !child.claim()) => {
                let message = "a Python process reached the --memory of its worker while it started: raise that";
                return Err(EngineError::new(ErrorClass::Resource, "python-lost", message));
            }
            Ok(Err(_)) => return Err(failed(&"it ended at once, so it may not be a Python")),
            Err(_) => return Err(failed(&format!("it was not ready within {} s", LONGEST_START.as_secs()))),
        }
        Ok(process)
    }

    /// What goes to it, and what comes from it.
    pub(super) const fn ends(&mut self) -> (&mut ChildStdin, &mut Output) {
        (&mut self.input, &mut self.output)
    }
}

/// What comes from a process.
#[derive(Debug)]
pub(super) struct Output {
    pipe: BufReader<ChildStdout>,
    pid: u32,
    traceback: PathBuf,
}

impl Output {
    /// Why a process has ended whose pipe has failed.
    pub(super) async fn cause_of_end(&self) -> String {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        for _ in 0..MAX_EXIT_POLLS {
            let status = as_pid(self.pid)
                .and_then(|pid| waitid(WaitId::Pid(pid), options).ok().flatten())
                .map(|status| (status.exit_status(), status.terminating_signal()));
            match status {
                Some((Some(code), _)) => return format!("exit code {code}"),
                Some((_, Some(signal))) if signal == Signal::KILL.as_raw() => {
                    return "it was killed, probably for its memory, which counts against the --memory of a worker"
                        .to_owned();
                }
                Some((_, Some(signal))) => {
                    return format!("{}\n{}", ExitStatus::from_raw(signal), self.read_traceback().unwrap_or_default());
                }
                _ => tokio::time::sleep(EXIT_POLL).await,
            }
        }
        "its answer cannot be read".to_owned()
    }

    /// The function may have put a link or a pipe in the place of the file.
    fn read_traceback(&self) -> io::Result<String> {
        let file =
            rustix::fs::open(&self.traceback, OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty())?;
        io::read_to_string(io::Read::take(File::from(file), MAX_TRACEBACK_BYTES))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The id is its own until it is waited for, which tokio does after this.
        self.limited = None;
        kill_group(self.output.pid);
        remove(&self.folder);
    }
}

fn kill_group(pid: u32) {
    if let Some(Err(error)) = as_pid(pid).map(|group| kill_process_group(group, Signal::KILL))
        && error != rustix::io::Errno::SRCH
    {
        tracing::warn!("a Python process could not be ended: {error}");
    }
}

fn as_pid(id: u32) -> Option<Pid> {
    i32::try_from(id).ok().and_then(Pid::from_raw)
}

/// Gives the process nothing of its daemon.
fn isolate(command: &mut Command, folder: &Path) {
    command
        .arg("-I")
        .env_clear()
        .env("PATH", "/usr/local/bin:/usr/bin:/bin")
        .env("HOME", folder)
        .env("TMPDIR", folder)
        .env("LANG", "C.UTF-8")
        // Their threads and pools would take address space, which is what is limited.
        .env("ARROW_DEFAULT_MEMORY_POOL", "system")
        .env("OMP_NUM_THREADS", "1")
        .env("OPENBLAS_NUM_THREADS", "1")
        .current_dir(folder)
        .stderr(Stdio::null());
}

fn remove(folder: &Path) {
    if let Err(error) = std::fs::remove_dir_all(folder) {
        tracing::warn!("the folder {} of a Python process stays: {error}", folder.display());
    }
}

/// # Errors
/// When the process has ended.
pub(super) async fn write(input: &mut ChildStdin, letter: u8, body: &[u8]) -> io::Result<()> {
    let length = u32::try_from(body.len()).map_err(io::Error::other)?;
    input.write_u8(letter).await?;
    input.write_u32_le(length).await?;
    input.write_all(body).await?;
    input.flush().await
}

/// # Errors
/// When the process has ended, or sends more than a message may have.
pub(super) async fn read(output: &mut Output) -> io::Result<Message> {
    let output = &mut output.pipe;
    let letter = output.read_u8().await?;
    let length = output.read_u32_le().await?;
    if length > MOST_BYTES {
        return Err(io::Error::other("a message has more than 1 GiB"));
    }
    // It grows with what comes, whatever the length says.
    let mut body = Vec::new();
    let found = output.take(length.into()).read_to_end(&mut body).await?;
    if u32::try_from(found).ok() != Some(length) {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok((letter, body.into()))
}

/// Rows as the body of a message.
///
/// # Errors
/// `internal` when they cannot be written.
pub(super) fn encoded(rows: &RecordBatch) -> Result<Bytes> {
    Ok(stream(&rows.schema(), std::slice::from_ref(rows))?)
}

/// The rows in the body of a message, in these columns.
///
/// # Errors
/// `invalid-job` when they are not as the function was said to give them.
pub(super) fn decoded(body: &[u8], columns: &SchemaRef) -> Result<RecordBatch> {
    let reader = begins_well(body).then(|| StreamReader::try_new(body, None).ok()).flatten();
    let batches = reader.and_then(|reader| reader.collect::<std::result::Result<Vec<_>, _>>().ok());
    match batches.as_deref() {
        Some([rows]) => Ok(shaped(rows, columns)?),
        _ => Err(EngineError::invalid("spark-data", "a Python function gave no rows that can be read")),
    }
}

//! One Python, started in a group and a folder of its own, without the environment of its daemon. That of a private gateway
//! has the folder and the environment of its program. Edge: processes.
//!
//! `worker.py` bounds its memory and describes the messages. What it answers is not trusted: functions of users can write it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf, absolute};
use std::process::Stdio;
use std::time::Duration;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use arrow::ipc::reader::StreamReader;
use bytes::Bytes;
use datafusion::common::runtime::SpawnedTask;
use lake_engine_base::batches::{begins_well, shaped, stream};
use lake_engine_base::memory::ChildMemory;
use lake_engine_base::{EngineError, Result};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

use super::pool::{Host, Place};
use super::refusal;

const TASK_MODULE: &str = include_str!("task.py");
const MEASURE_EVERY: Duration = Duration::from_millis(200);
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
    output: BufReader<ChildStdout>,
    child: Child,
    folder: PathBuf,
    /// Such as `3.11`.
    pub(super) version: String,
    /// The session whose functions it runs.
    pub(super) owner: String,
    /// The ids of the functions of columns that it has learned.
    pub(super) functions: BTreeSet<String>,
    /// That of the program whose files it has unpacked.
    pub(super) environment: Bytes,
    _memory_watch: Option<SpawnedTask<()>>,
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
            .arg(TASK_MODULE)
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
        let (Some(input), Some(output)) = (child.stdin.take(), child.stdout.take()) else {
            return Err(EngineError::internal("a process was started without pipes"));
        };
        let _memory_watch =
            child.id().filter(|_| host == Host::Worker).map(|pid| SpawnedTask::spawn(count_memory(pid)));
        let output = BufReader::new(output);
        let mut process = Self {
            input,
            output,
            child,
            folder,
            version: String::new(),
            owner: owner.to_owned(),
            functions: BTreeSet::new(),
            environment: Bytes::new(),
            _memory_watch,
            _place: place,
        };
        let first = timeout(LONGEST_START, read(&mut process.output)).await;
        match first {
            Ok(Ok((b'R', version))) => process.version = String::from_utf8_lossy(&version).into_owned(),
            Ok(Ok((_, why))) => return Err(failed(&String::from_utf8_lossy(&why))),
            Ok(Err(_)) => return Err(failed(&"it ended at once, so it may not be a Python")),
            Err(_) => return Err(failed(&format!("it was not ready within {} s", LONGEST_START.as_secs()))),
        }
        Ok(process)
    }

    /// What goes to it, and what comes from it.
    pub(super) const fn ends(&mut self) -> (&mut ChildStdin, &mut BufReader<ChildStdout>) {
        (&mut self.input, &mut self.output)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The id is its own until it is waited for, which tokio does after this.
        let group = self.child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
        if let Some(Err(error)) = group.map(|group| kill_process_group(group, Signal::KILL))
            && error != rustix::io::Errno::SRCH
        {
            tracing::warn!("a Python process could not be ended: {error}");
        }
        remove(&self.folder);
    }
}

/// Counts the memory of a process against the limit of this one.
async fn count_memory(pid: u32) {
    let mut memory = ChildMemory::new(pid);
    loop {
        memory.measure();
        tokio::time::sleep(MEASURE_EVERY).await;
    }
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
pub(super) async fn read(output: &mut BufReader<ChildStdout>) -> io::Result<Message> {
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

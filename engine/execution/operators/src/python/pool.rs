//! Which process runs a function. Each has functions of one session only, and waits a while for the next ones. Edge.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use lake_engine_base::memory::LimitedChild;
use lake_engine_base::{EngineError, Result};
use lake_proto::ErrorClass;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use super::interpreter;
use super::process::Process;

/// A data frame may have several functions, each of which has a process while it runs.
const LEAST_PROCESSES: usize = 4;
/// One process runs all functions of columns of a task, but each function of rows in it needs its own.
const MAX_PER_CORE: usize = 8;
/// The file in a program's folder from which it reads the updates of its accumulators.
const ACCUMULATOR_FILE: &str = "accumulators";
/// A process takes some 100 MB while it waits.
const LONGEST_IDLE: Duration = Duration::from_secs(60);
/// Functions that wait for the rows of others may have all processes. Then none would ever be free.
const LONGEST_WAIT: Duration = Duration::from_secs(60);

/// All Python processes of a gateway or a worker.
#[derive(Debug, Clone)]
pub struct Pool(Arc<Shared>);

/// The daemon whose children the processes are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Host {
    Gateway,
    Worker,
    /// A private gateway, whose functions have the rights and the environment of their program.
    Program,
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Gateway => "the gateway",
            Self::Worker => "a worker",
            Self::Program => "the program",
        })
    }
}

#[derive(Debug)]
struct Shared {
    host: Host,
    program: PathBuf,
    memory_bytes: usize,
    /// The longest that a function may take for a batch of rows or a group.
    longest_call: Duration,
    work: PathBuf,
    most: usize,
    kept: Mutex<Kept>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct Kept {
    idle: Vec<(Instant, Process)>,
    /// With those that run.
    processes: usize,
    /// What the processes of a program get beside its environment.
    variables: BTreeMap<String, String>,
}

/// What a process counts as, until it is dropped.
#[derive(Debug)]
pub(super) struct Place(Weak<Shared>);

impl Drop for Place {
    fn drop(&mut self) {
        if let Some(shared) = self.0.upgrade() {
            shared.kept.lock().processes -= 1;
            shared.changed.notify_waiters();
        }
    }
}

enum Free {
    Process(Box<Process>),
    Place(Place),
    Nothing,
}

impl Pool {
    /// That of a gateway, with folders below `work`. Its functions have these limits wherever they run; zero is no limit of time.
    pub fn of_gateway(
        program: PathBuf,
        memory_bytes: usize,
        longest_call: Duration,
        work: PathBuf,
        cores: usize,
    ) -> Self {
        Self::new(Host::Gateway, program, memory_bytes, longest_call, work, cores)
    }

    /// That of a worker. Functions bring their limits along, but no process gets more than `memory_bytes`.
    pub fn of_worker(program: PathBuf, memory_bytes: usize, work: PathBuf, cores: usize) -> Self {
        Self::new(Host::Worker, program, memory_bytes, Duration::ZERO, work, cores.saturating_mul(MAX_PER_CORE))
    }

    /// That of a private gateway: the program's own Python in its folder and environment, without limits.
    pub fn for_program(python: PathBuf, work: PathBuf, cores: usize) -> Self {
        Self::new(Host::Program, python, usize::MAX, Duration::ZERO, work, cores.saturating_mul(MAX_PER_CORE))
    }

    /// Sets or removes a variable for the functions of a program. When that is a change, idle processes end.
    pub fn set_variable(&self, name: &str, value: Option<&str>) {
        let mut kept = self.0.kept.lock();
        let before = match value {
            Some(value) => kept.variables.insert(name.to_owned(), value.to_owned()),
            None => kept.variables.remove(name),
        };
        drop(kept);
        if before.as_deref() != value {
            self.end_idle();
        }
    }

    /// Ends the processes that wait for a function.
    pub fn end_idle(&self) {
        let ended = std::mem::take(&mut self.0.kept.lock().idle);
        // Each takes the lock when it is dropped.
        drop(ended);
    }

    fn new(
        host: Host,
        program: PathBuf,
        memory_bytes: usize,
        longest_call: Duration,
        work: PathBuf,
        most: usize,
    ) -> Self {
        let (most, kept, changed) = (most.max(LEAST_PROCESSES), Mutex::default(), Notify::new());
        Self(Arc::new(Shared { host, program, memory_bytes, longest_call, work, most, kept, changed }))
    }

    /// The variables that were set.
    pub fn variables(&self) -> BTreeMap<String, String> {
        self.0.kept.lock().variables.clone()
    }

    /// How many partitions of one function of rows may run at once, so that processes are left for those below it.
    pub(super) fn partitions_at_once(&self) -> usize {
        (self.0.most / MAX_PER_CORE).max(1)
    }

    /// Only a program has accumulators.
    pub(super) fn record_accumulator_updates(&self, updates: &[u8]) -> Result<()> {
        if self.0.host == Host::Program {
            File::options().create(true).append(true).open(self.0.work.join(ACCUMULATOR_FILE))?.write_all(updates)?;
        }
        Ok(())
    }

    pub(super) fn host(&self) -> Host {
        self.0.host
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.0.memory_bytes
    }

    pub(super) fn longest_call(&self) -> Duration {
        self.0.longest_call
    }

    /// A process for a function of this session, which may know it already.
    ///
    /// # Errors
    /// `resource` (code `python-processes`) when none gets free; as [`interpreter::find`] and [`Process::start`].
    pub(super) async fn take(
        &self,
        owner: &str,
        function: &str,
        memory_bytes: usize,
        environment: &[u8],
    ) -> Result<Process> {
        let shared = &self.0;
        let memory_bytes = memory_bytes.min(shared.memory_bytes);
        loop {
            let changed = shared.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            match shared.free(owner, function) {
                Free::Process(process) if process.limited.as_ref().is_none_or(LimitedChild::claim) => {
                    return Ok(*process);
                }
                Free::Process(_) => continue,
                Free::Place(place) => {
                    let variables = shared.kept.lock().variables.clone();
                    let Shared { host, program, work, .. } = shared.as_ref();
                    let program = match interpreter::script(environment).filter(|_| *host == Host::Worker) {
                        Some(script) => interpreter::find(program, script).await?,
                        None => program.clone(),
                    };
                    return Process::start(*host, &program, &variables, memory_bytes, work, owner, place).await;
                }
                Free::Nothing => {}
            }
            if timeout(LONGEST_WAIT, changed).await.is_err() {
                let message = format!(
                    "all {} Python processes of {} have been busy for {} s: use fewer functions at once, or run \
                     it again later",
                    shared.most,
                    shared.host,
                    LONGEST_WAIT.as_secs()
                );
                return Err(EngineError::new(ErrorClass::Resource, "python-processes", message));
            }
        }
    }

    /// Keeps a process that waits for a next function. One that has failed is dropped instead.
    pub(super) fn give_back(&self, process: Process) {
        process.limited.iter().for_each(LimitedChild::mark_idle);
        self.0.kept.lock().idle.push((Instant::now(), process));
        self.0.changed.notify_waiters();
    }

    /// Ends the processes that have waited for long.
    pub fn sweep(&self) {
        let ended: Vec<_> =
            self.0.kept.lock().idle.extract_if(.., |(since, _)| since.elapsed() > LONGEST_IDLE).collect();
        // Each takes the lock when it is dropped.
        drop(ended);
    }
}

impl Shared {
    fn free(self: &Arc<Self>, owner: &str, function: &str) -> Free {
        let mut kept = self.kept.lock();
        let knows =
            kept.idle.iter().position(|(_, process)| process.owner == owner && process.functions.contains(function));
        let found = knows.or_else(|| kept.idle.iter().position(|(_, process)| process.owner == owner));
        if let Some(at) = found {
            return Free::Process(Box::new(kept.idle.swap_remove(at).1));
        }
        // The idle processes of other applications count against the memory of a worker.
        let replaces_idle =
            self.host == Host::Worker && kept.processes >= self.most / MAX_PER_CORE && !kept.idle.is_empty();
        // A program runs all stages of a plan at once, where a worker runs one.
        let most = if self.host == Host::Program { self.most * MAX_PER_CORE } else { self.most };
        if kept.processes < most && !replaces_idle {
            kept.processes += 1;
            return Free::Place(Place(Arc::downgrade(self)));
        }
        let of_others = kept.idle.pop();
        drop(kept);
        // Its place is free then, which wakes all that wait, this call too.
        drop(of_others);
        Free::Nothing
    }
}

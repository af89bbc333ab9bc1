//! One launch of a PySpark program: its settings, its environment and its process. Edge.
//!
//! The process is a `lake-submit` that becomes Python, as without a driver. It shares the driver's output and process group, so
//! logs and signals need no relay.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::os::fd::AsFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use std::{env, fs, io};

use lake_engine_base::{EngineError, Result};
use lake_engine_stores::{Access, Guard, HadoopSettings};
use lake_job::{Program, Setting, StorageProfile};
use lake_proto::host::allow_huge_pages;
use lake_proto::pyspark::{
    DRIVER_FILE_VARIABLE, DRIVER_FOLDER_VARIABLE, DriverFile, FILE_LISTS, HOST_VARIABLES, RUN_FILE_VARIABLE, RunFile,
    SETTINGS_VARIABLE, is_in_store,
};
use lake_proto::v1;
use lake_telemetry::lineage::Parent;
use rustix::process::{Pid, Signal, getpid, kill_process, kill_process_group};
use tokio::process::{Child, Command};

use super::folders::Folders;

const MIN_SECRET_BYTES: usize = 4;
/// Between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(10);

/// What the submitter gives to a program on its own host, and to no master.
#[derive(Debug, Clone, Default)]
pub struct LocalProgram {
    /// The arguments and settings of a program without a job.toml.
    pub content: v1::Program,
    /// What it prints goes to standard error, because standard output gets a document.
    pub prints_to_stderr: bool,
}

/// Where a program runs.
pub(crate) enum Host<'a> {
    /// In a temporary folder, with the files that have travelled.
    Worker { python: &'a Path, guard: &'a Guard, memory_bytes: u64 },
    /// In the folder of its job, with the environment of its submitter.
    Submitter { prints_to_stderr: bool },
}

/// What a program is started with. It has secrets, and so no `Debug`.
pub(super) struct Launch<'a> {
    host: &'a Host<'a>,
    program: &'a Program,
    content: &'a v1::Program,
    pub(super) settings: BTreeMap<String, String>,
    pub(super) variables: BTreeMap<String, String>,
}

impl<'a> Launch<'a> {
    /// Resolves the references among the settings and variables.
    ///
    /// # Errors
    /// As [`Access::resolve`].
    pub(super) fn new(host: &'a Host<'a>, program: &'a Program, content: &'a v1::Program) -> Result<Self> {
        let access = match host {
            Host::Worker { guard, .. } => Access::guarded(guard),
            Host::Submitter { .. } => Access::default(),
        };
        let resolve = |values: &BTreeMap<String, Setting>| -> Result<BTreeMap<String, String>> {
            values.iter().map(|(name, value)| Ok((name.clone(), access.resolve(value, name)?))).collect()
        };
        let (mut settings, variables) = (resolve(&program.settings)?, resolve(&program.variables)?);
        settings.extend(content.settings.iter().map(|setting| (setting.key.clone(), setting.value.clone())));
        if let Host::Worker { python, memory_bytes, .. } = host {
            settings.entry("spark.lake.memory".to_owned()).or_insert_with(|| memory_bytes.to_string());
            settings.insert("spark.pyspark.driver.python".to_owned(), python.display().to_string());
        }
        Ok(Self { host, program, content, settings, variables })
    }

    /// Whether a text has the value of a reference.
    pub(super) fn has_secret(&self, text: &str) -> bool {
        let sources = [(&self.program.settings, &self.settings), (&self.program.variables, &self.variables)];
        sources.into_iter().any(|(written, resolved)| {
            let references = written.iter().filter(|(_, value)| !matches!(value, Setting::Literal(_)));
            references.filter_map(|(name, _)| resolved.get(name)).any(|value| !value.is_empty() && text.contains(value))
        })
    }

    /// The arguments of a program without a job.toml may be secrets, and the failure of a run goes into the masters' log.
    pub(super) fn mask_arguments(&self, text: &str) -> String {
        let mut masked = text.to_owned();
        for (at, argument) in self.content.arguments.iter().enumerate() {
            let argument = String::from_utf8_lossy(argument);
            let value = argument.split_once('=').map_or(argument.as_ref(), |(_, value)| value);
            if value.len() >= MIN_SECRET_BYTES && matches!(self.host, Host::Worker { .. }) {
                masked = masked.replace(value, &format!("<argument {}>", at + 1));
            }
        }
        masked
    }

    /// The profiles of stores that the program starts with.
    pub(super) fn storage(&self) -> BTreeMap<String, StorageProfile> {
        let mut storage = HadoopSettings::from_environment(|name| self.variable(name));
        for (key, value) in &self.settings {
            storage.set(key, Some(&HadoopSettings::expand(value, |name| self.variable(name))));
        }
        storage.profiles()
    }

    /// The run of a scheduler, by the settings of OpenLineage's integration for Spark.
    pub(super) fn parent_run(&self) -> Option<Parent> {
        let parts = ["parentJobNamespace", "parentJobName", "parentRunId"]
            .map(|part| self.settings.get(&format!("spark.openlineage.{part}")).cloned().unwrap_or_default());
        Parent::parse(&parts.join("/")).or_else(|| Parent::parse(&self.variable("OPENLINEAGE_PARENT_ID")?))
    }

    /// A variable as the program gets it.
    fn variable(&self, name: &str) -> Option<String> {
        let is_passed = match self.host {
            Host::Worker { guard, .. } => guard.passes_variable(name),
            Host::Submitter { .. } => true,
        };
        self.variables.get(name).cloned().or_else(|| env::var(name).ok().filter(|_| is_passed))
    }

    /// Starts the program. It is killed when the result is dropped.
    pub(super) fn spawn(&self, folders: &Folders, run: &RunFile, driver: Option<&DriverFile>) -> Result<Process> {
        let mut command = Command::new(env::current_exe()?);
        let files = match self.host {
            Host::Worker { guard, .. } => {
                self.content.check()?;
                folders.unpack(&self.content.files)?;
                isolate(&mut command, guard, folders);
                folders.files()
            }
            Host::Submitter { prints_to_stderr } => {
                command
                    .current_dir(&self.program.folder)
                    .env("PWD", &self.program.folder)
                    .env_remove(DRIVER_FILE_VARIABLE);
                if *prints_to_stderr {
                    command.stdout(io::stderr().as_fd().try_clone_to_owned()?);
                }
                PathBuf::from(&self.program.folder)
            }
        };
        let json = |error: serde_json::Error| EngineError::internal(error.to_string());
        command.envs(&self.variables);
        if let Some(driver) = driver {
            let path = folders.private.join("driver.json");
            fs::write(&path, serde_json::to_vec(driver).map_err(json)?)?;
            command.env(DRIVER_FILE_VARIABLE, path);
        }
        fs::write(run_file(folders), serde_json::to_vec(run).map_err(json)?)?;
        command
            .arg0("lake-submit")
            .arg(files.join(&self.program.main))
            .args(&self.program.arguments)
            .args(self.content.arguments.iter().map(|argument| OsStr::from_bytes(argument)))
            .env(RUN_FILE_VARIABLE, run_file(folders))
            .env(SETTINGS_VARIABLE, serde_json::to_string(&self.settings_with_files(&files)).map_err(json)?)
            .kill_on_drop(true);
        // The program inherits the setting.
        allow_huge_pages();
        Ok(Process { child: command.spawn()?, leads_group: matches!(self.host, Host::Worker { .. }) })
    }

    fn settings_with_files(&self, folder: &Path) -> BTreeMap<String, String> {
        let mut settings = self.settings.clone();
        let distributed = self.program.code.as_ref().map_or(&[][..], |code| &code.distributed);
        for (key, of_job) in FILE_LISTS.into_iter().zip([self.program.py_files.as_slice(), distributed, &[], &[]]) {
            let listed = settings.remove(key).unwrap_or_default();
            let names = listed.split_terminator(',').chain(of_job.iter().map(String::as_str));
            let paths: Vec<String> = names
                .map(|name| if is_in_store(name) { name.to_owned() } else { folder.join(name).display().to_string() })
                .collect();
            settings.extend((!paths.is_empty()).then(|| (key.to_owned(), paths.join(","))));
        }
        settings
    }
}

pub(super) fn run_file(folders: &Folders) -> PathBuf {
    folders.private.join("run.json")
}

fn isolate(command: &mut Command, guard: &Guard, folders: &Folders) {
    let is_passed = |name: &str| HOST_VARIABLES.contains(&name) || guard.passes_variable(name);
    command
        .env_clear()
        .envs(env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_passed)))
        .env("HOME", &folders.private)
        .env("PWD", &folders.current)
        .env("SPARK_LOCAL_DIRS", &folders.private)
        .env(DRIVER_FOLDER_VARIABLE, &folders.root)
        .current_dir(&folders.current)
        .stdin(Stdio::null());
}

/// A program that runs.
pub(super) struct Process {
    child: Child,
    /// Whether the group of this process has only the program and what that has started.
    leads_group: bool,
}

impl Process {
    pub(super) async fn wait(&mut self) -> io::Result<ExitStatus> {
        self.child.wait().await
    }

    /// Asks the program to end, unless its worker does, and waits a while for that.
    pub(super) async fn stop(&mut self) {
        let pid = self.child.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?));
        if let Some(pid) = pid.filter(|_| !self.leads_group) {
            // It may have ended just now.
            let _ = kill_process(pid, Signal::TERM);
        }
        let _ = tokio::time::timeout(GRACE, self.child.wait()).await;
    }

    /// Ends it at once. What it has started ends with the driver.
    pub(super) async fn kill(&mut self) -> io::Result<()> {
        self.child.kill().await
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // A worker that is gone cannot end what the program has started. This process leads the group, and catches the signal.
        if self.leads_group && self.child.id().is_some() {
            let _ = self.child.start_kill();
            let _ = kill_process_group(getpid(), Signal::TERM);
        }
    }
}

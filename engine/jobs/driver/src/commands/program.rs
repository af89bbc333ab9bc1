//! One launch of a PySpark program on a worker: its files, its environment and its process. Edge.
//!
//! The process is a `lake-submit` that becomes Python, as in client mode. It shares the driver's output and process group, so the
//! worker's logs and signals need no relay.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, DirBuilder};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf, absolute};
use std::process::{ExitStatus, Stdio};
use std::{env, io};

use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Guard;
use lake_proto::host::allow_huge_pages;
use lake_proto::pyspark::{DRIVER_FILE_VARIABLE, DriverFile, FILE_LISTS, SETTINGS_VARIABLE};
use lake_proto::v1::Program;
use rustix::process::{Signal, getpid, kill_process_group};
use tokio::process::{Child, Command};

/// Variables of the worker that are no secrets, and that every program gets.
const HOST_VARIABLES: [&str; 10] = [
    "LAKE_DEFAULT_WAREHOUSE",
    "PATH",
    "LANG",
    "LC_ALL",
    "TZ",
    "TMPDIR",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
    "NO_PROXY",
    "no_proxy",
];

/// The folder with the files and the key of one launch. The worker removes it after a driver that was killed.
pub fn program_directory(work_dir: &Path, epoch: u64) -> PathBuf {
    work_dir.join(format!("program-{epoch}"))
}

/// What a worker gives to a program.
pub(crate) struct Launch<'a> {
    pub(crate) python: &'a Path,
    pub(crate) guard: &'a Guard,
    /// The driver's.
    pub(crate) work_dir: &'a Path,
    pub(crate) memory_bytes: u64,
    pub(crate) driver: DriverFile,
}

impl Launch<'_> {
    /// Runs the program. Dropping the future kills it.
    ///
    /// # Errors
    /// `invalid-job` (code `program-failed`) for an exit code other than 0; `unavailable` when a signal has ended it.
    pub(crate) async fn run(&self, program: &Program) -> Result<()> {
        program.check()?;
        let (root, epoch) = (absolute(self.work_dir)?, self.driver.epoch);
        let folders = Folders { private: program_directory(&root, epoch), current: root.join(format!("work-{epoch}")) };
        folders.unpack(program)?;
        // The program inherits the setting.
        allow_huge_pages();
        let mut process = Process(self.command(program, &folders)?.spawn()?);
        let status = process.0.wait().await?;
        outcome(status, &self.driver.driver_id)
    }

    fn command(&self, program: &Program, folders: &Folders) -> io::Result<Command> {
        let driver_file = folders.private.join("driver.json");
        fs::write(&driver_file, serde_json::to_vec(&self.driver)?)?;
        let is_passed = |name: &str| HOST_VARIABLES.contains(&name) || self.guard.passes_variable(name);
        let mut command = Command::new(env::current_exe()?);
        command
            .arg0("lake-submit")
            .arg(folders.files().join(&program.main))
            .args(program.arguments.iter().map(|argument| OsStr::from_bytes(argument)))
            .env_clear()
            .envs(env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_passed)))
            .env("HOME", &folders.private)
            .env("PWD", &folders.current)
            .env("SPARK_LOCAL_DIRS", &folders.private)
            .env(DRIVER_FILE_VARIABLE, driver_file)
            .env(SETTINGS_VARIABLE, serde_json::to_string(&self.settings(program, &folders.files()))?)
            .current_dir(&folders.current)
            .stdin(Stdio::null())
            .kill_on_drop(true);
        Ok(command)
    }

    fn settings(&self, program: &Program, files: &Path) -> BTreeMap<String, String> {
        let mut settings = BTreeMap::from([("spark.lake.memory".to_owned(), self.memory_bytes.to_string())]);
        settings.extend(program.settings.iter().map(|setting| (setting.key.clone(), setting.value.clone())));
        settings.insert("spark.pyspark.driver.python".to_owned(), self.python.display().to_string());
        for key in FILE_LISTS {
            if let Some(list) = settings.get_mut(key) {
                let paths: Vec<String> =
                    list.split_terminator(',').map(|name| files.join(name).display().to_string()).collect();
                *list = paths.join(",");
            }
        }
        settings
    }
}

/// Cleaned when it is dropped.
struct Folders {
    /// All that may have secrets.
    private: PathBuf,
    /// The program's working directory, with links to its files. What the program writes there stays as long as its log.
    current: PathBuf,
}

impl Folders {
    fn files(&self) -> PathBuf {
        self.private.join("files")
    }

    fn unpack(&self, program: &Program) -> io::Result<()> {
        for folder in [&self.private, &self.files(), &self.current] {
            DirBuilder::new().mode(0o700).create(folder)?;
        }
        for file in &program.files {
            let path = self.files().join(&file.name);
            fs::write(&path, &file.content)?;
            // As in Spark, any of them can be run.
            fs::set_permissions(&path, fs::Permissions::from_mode(0o700))?;
            symlink(&path, self.current.join(&file.name))?;
        }
        Ok(())
    }
}

impl Drop for Folders {
    fn drop(&mut self) {
        // What cannot be removed goes with the application's folder.
        let _ = fs::remove_dir_all(&self.private);
        remove_empty(&self.current);
        if self.current.exists() {
            tracing::warn!(
                "the program has written into {}, which the worker removes with this log: use absolute paths or URLs",
                self.current.display()
            );
        }
    }
}

/// Removes links that lead nowhere, and then folders that are empty.
fn remove_empty(folder: &Path) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_empty(&entry.path());
        } else if entry.path().is_symlink() && !entry.path().exists() {
            let _ = fs::remove_file(entry.path());
        }
    }
    let _ = fs::remove_dir(folder);
}

struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        // A worker that is gone cannot end what the program has started. This process leads the group, and catches the signal.
        if self.0.id().is_some() {
            let _ = self.0.start_kill();
            let _ = kill_process_group(getpid(), Signal::TERM);
        }
    }
}

/// Nothing that the program has printed is in a failure, because that goes into the replicated log.
fn outcome(status: ExitStatus, driver_id: &str) -> Result<()> {
    match status.code() {
        Some(0) => Ok(()),
        Some(code) => {
            let message =
                format!("the program ended with exit code {code}: lake submit --logs {driver_id} has the reason");
            Err(EngineError::invalid("program-failed", message))
        }
        None => Err(EngineError::unavailable("driver-lost", format!("the program was ended by {status}"))),
    }
}

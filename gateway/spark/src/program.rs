//! The one program of a private gateway: its token, and those of its settings that hold for the whole process. Edge.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use lake_engine_driver::Resources;
use lake_engine_stores::HadoopSettings;
use lake_engine_warehouse::{Warehouse, set_mounts};
use lake_gateway_base::credentials::of_scheme;
use lake_gateway_base::held::Held;
use lake_proto::Fault;
use lake_settings::invalid;
use lake_spark_proto::config_request::operation::OpType;
use parking_lot::Mutex;
use ring::digest::{Digest, SHA256, digest};

use super::files::Files;
use super::first_write::FirstWrite;
use super::metastore;
use super::pipelines::Place;
use super::python::Pool;

const WORKING_DIRECTORY: &str = "spark.lake.workingDirectory";
const PYTHON_PATH: &str = "spark.lake.pythonPath";
const MOUNTS: &str = "spark.lake.mounts";
/// What `lake_spark` has made of [`MOUNTS`], as JSON.
const MOUNT_TABLE: &str = "spark.lake.mountTable";
const EXECUTOR_VARIABLE: &str = "spark.executorEnv.";

/// What a private gateway serves its program with.
pub struct PrivateOptions {
    /// What each call must carry.
    pub token: String,
    /// The program's interpreter, which runs its functions.
    pub python: PathBuf,
    /// Spark's settings at the start.
    pub settings: BTreeMap<String, String>,
    /// Cores of this process.
    pub cores: usize,
    /// Memory of its queries.
    pub memory_bytes: usize,
    /// A folder that goes with the gateway.
    pub directory: PathBuf,
    /// Where the program's driver wants to hear of its first write.
    pub first_write_port: Option<u16>,
}

pub(super) struct Program {
    /// Digests are compared, so that the time of a comparison says nothing about the token.
    token: Digest,
    warehouse: Held<Arc<Warehouse>>,
    python: Pool,
    /// A folder that goes with the gateway.
    pub(super) directory: PathBuf,
    storage: Mutex<HadoopSettings>,
    /// The value of [`MOUNTS`] at the start.
    mounts: Option<String>,
    pub(super) first_write: FirstWrite,
}

impl fmt::Debug for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Program").finish_non_exhaustive()
    }
}

/// All that the program may use besides its warehouse.
///
/// # Errors
/// As [`Program::configure`].
pub(super) fn files_for(warehouse: &Held<Arc<Warehouse>>, options: PrivateOptions) -> Result<Files, Fault> {
    let PrivateOptions { token, python, settings, cores, memory_bytes, directory, first_write_port } = options;
    let python = Pool::for_program(python, directory.clone(), cores);
    if let Some(table) = settings.get(MOUNT_TABLE) {
        set_mounts(
            serde_json::from_str(table).map_err(|_| invalid(format!("{MOUNT_TABLE} is internal: set {MOUNTS}")))?,
        );
    }
    if let Some(metastore) = metastore::from_settings(&settings)? {
        warehouse.use_metastore(metastore);
    }
    let program = Program {
        mounts: settings.get(MOUNTS).cloned(),
        token: digest(&SHA256, token.as_bytes()),
        warehouse: warehouse.clone(),
        python: python.clone(),
        directory: directory.clone(),
        first_write: FirstWrite::new(first_write_port),
        storage: Mutex::new(HadoopSettings::from_environment(|name| std::env::var(name).ok())),
    };
    program.apply(settings.iter().map(|(key, value)| (key.as_str(), Some(value.as_str()))))?;
    let resources = Resources { cores, memory_bytes: memory_bytes / 2, spill_directory: directory };
    let mut files = Files::private(warehouse.stores().clone());
    files.python = Some(python);
    files.jobs = Some(Place::private(resources)?);
    files.program = Some(program);
    Ok(files)
}

impl Program {
    /// Whether the header `authorization` has the token.
    pub(super) fn accepts(&self, header: &str) -> bool {
        of_scheme(header, "bearer")
            .is_some_and(|token| digest(&SHA256, token.as_bytes()).as_ref() == self.token.as_ref())
    }

    /// Follows a change of settings in any session of the program.
    ///
    /// # Errors
    /// `invalid-job` (code `config`) when the program's folder cannot be entered, or its mounts would change.
    pub(super) fn configure(&self, operation: &OpType) -> Result<(), Fault> {
        match operation {
            OpType::Set(set) => self.apply(set.pairs.iter().map(|pair| (pair.key.as_str(), pair.value.as_deref()))),
            OpType::Unset(unset) => self.apply(unset.keys.iter().map(|key| (key.as_str(), None))),
            _ => Ok(()),
        }
    }

    /// Lets the keys of a catalogue serve the bucket of one of its tables.
    pub(super) fn add_catalog_bucket(&self, location: &str, options: &BTreeMap<String, String>) {
        let mut storage = self.storage.lock();
        storage.set_for_table(location, options);
        self.warehouse.set_program_storage(storage.profiles());
    }

    fn apply<'a>(&self, changes: impl Iterator<Item = (&'a str, Option<&'a str>)>) -> Result<(), Fault> {
        let mut storage = self.storage.lock();
        for (key, value) in changes {
            match (key, value) {
                (WORKING_DIRECTORY, Some(folder)) => {
                    std::env::set_current_dir(folder).map_err(|error| {
                        invalid(format!("the program's folder {folder} cannot be entered: {error}"))
                    })?;
                    // This also ends the idle processes, which are still in the last folder.
                    self.python.set_variable("PWD", value);
                }
                (MOUNTS, _) if value != self.mounts.as_deref() => {
                    return Err(invalid(format!(
                        "{MOUNTS} cannot change in a session: set it with --conf or on the first builder"
                    )));
                }
                (metastore::SETTING, _)
                    if value.is_some_and(|on| on.trim().eq_ignore_ascii_case("true"))
                        != self.warehouse.has_metastore() =>
                {
                    return Err(invalid(format!(
                        "{key} cannot change in a session: set it with --conf or on the first builder"
                    )));
                }
                (PYTHON_PATH, _) => self.python.set_variable("PYTHONPATH", value),
                _ => match key.strip_prefix(EXECUTOR_VARIABLE) {
                    // Functions have the whole `sys.path` of the program.
                    Some("PYTHONPATH") => {}
                    Some(name) => self.python.set_variable(name, value),
                    None => {
                        let value = value.map(|value| HadoopSettings::expand(value, |name| std::env::var(name).ok()));
                        storage.set(key, value.as_deref());
                    }
                },
            }
        }
        self.warehouse.set_program_storage(storage.profiles());
        Ok(())
    }
}

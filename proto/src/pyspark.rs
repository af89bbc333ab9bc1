//! What submitter, master, driver and private gateway agree on about a PySpark program. Pure.

use std::collections::BTreeMap;

use prost::Message as _;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::store_url::Cloud;
use crate::{ErrorClass, Fault, quantity, v1};

/// Its kind in [`v1::SubmitOptions`].
pub const KIND: &str = "program";
/// The setting that the leader adds to a query whose submitter may run no Python on workers.
pub const DENIES_FUNCTIONS: &str = "lake_denies_functions";
/// Of a program with all its files.
pub const MAX_PROGRAM_BYTES: u64 = 128 << 20;
/// The setting that stands for `--publish`.
pub const PUBLISH_SETTING: &str = "spark.lake.publish";
/// The settings that list files, between commas.
pub const FILE_LISTS: [&str; 4] = ["spark.submit.pyFiles", "spark.files", ARCHIVES_SETTING, REQUIREMENTS_SETTING];
/// The setting that stands for `--archives`.
pub const ARCHIVES_SETTING: &str = "spark.archives";
/// The setting with the file from which the program's environment is built.
pub const REQUIREMENTS_SETTING: &str = "spark.lake.requirements";
/// The variable with the version of Java whose digits floating-point numbers get.
pub const JAVA_VERSION_VARIABLE: &str = "LAKE_JAVA_VERSION";
/// Variables of a worker that are no secrets, and that its programs and the builds of their environments get.
pub const HOST_VARIABLES: [&str; 13] = [
    JAVA_VERSION_VARIABLE,
    "LAKE_DEFAULT_WAREHOUSE",
    "LAKE_ENVIRONMENTS",
    "UV_CONFIG_FILE",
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
/// The variable in which a driver gives the settings, as JSON, to the `lake-submit` that becomes the program.
pub const SETTINGS_VARIABLE: &str = "LAKE_DRIVER_SETTINGS";
/// The variable with the path of a [`DriverFile`].
pub const DRIVER_FILE_VARIABLE: &str = "LAKE_DRIVER_FILE";
/// The variable with the folder that a worker removes after the program.
pub const DRIVER_FOLDER_VARIABLE: &str = "LAKE_DRIVER_FOLDER";
/// The variable with the path of a [`RunFile`].
pub const RUN_FILE_VARIABLE: &str = "LAKE_RUN_FILE";
/// The file beside a [`RunFile`] with the [`v1::ProgramReport`] of each gateway.
pub const REPORT_FILE: &str = "report";
/// The file beside a [`RunFile`] with a [`ProgramException`].
pub const EXCEPTION_FILE: &str = "exception.json";
/// How the names of steps begin that only say how far a program has come. No table has such a name, and no list shows them.
pub const MARKER_PREFIX: &str = "lake:";
/// Before the name of a branch, the marker of its publication. Its record decides how the run ends.
pub const PUBLICATION_MARKER: &str = "lake:branch/";

const JOB_SUFFIX: &str = " (PySpark";

/// What the masters call a program without a job.toml, whose names cannot have the suffix. Namesakes count from 1.
pub fn job_name(name: &str, namesake: u32) -> String {
    if namesake > 1 { format!("{name}{JOB_SUFFIX} {namesake})") } else { format!("{name}{JOB_SUFFIX})") }
}

/// The name in a [`job_name`]; `None` for any other job.
pub fn program_name(job_name: &str) -> Option<&str> {
    job_name.rsplit_once(JOB_SUFFIX).map(|(name, _)| name)
}

/// What each commit of a program says of its run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunLabel {
    /// The id of its application.
    pub run: String,
    /// The name of its job, or of the program.
    pub job: String,
    /// When the program was started, in microseconds since the epoch.
    pub timestamp_us: i64,
    /// Those of its job.toml.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub params: BTreeMap<String, String>,
}

/// What a driver gives to `lake_spark` and to the private gateways of its program. Each gateway holds a shared lock on the file
/// until it has written its report.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct RunFile {
    /// For the commits.
    pub label: RunLabel,
    /// Who has submitted the run. Environments are not shared between owners.
    pub owner: String,
    /// The URL of the warehouse in which the driver looks for the run; `None` when the program may choose it.
    pub warehouse: Option<String>,
    /// That of all its gateways, also of those of programs that it submits itself.
    pub branch: Option<String>,
    /// Set when the commits wait on that branch: the folders, database tables and topics that may be written meanwhile.
    pub allowed_writes: Option<Vec<String>>,
    /// Before its first write the program connects to this port on loopback, and waits for one byte.
    pub first_write_port: Option<u16>,
    /// The driver reports to OpenLineage, and needs the lineage of columns.
    pub traces_columns: bool,
}

/// The exception that has ended a program.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ProgramException {
    /// Its class and the program's own line: `ValueError at main.py:12`.
    pub headline: String,
    /// One line of its message, which may quote rows; empty when that may have a secret.
    pub detail: String,
    /// A store, a worker or the gateway was lost.
    pub is_transient: bool,
}

/// Why a program has failed, with its exception first. `otherwise` says where the reason is when there is none.
pub fn failure_message(exit_code: i64, exception: Option<&ProgramException>, otherwise: &str) -> String {
    let ended = format!("the program ended with exit code {exit_code}");
    match exception {
        None => format!("{ended}: {otherwise} has the reason"),
        Some(ProgramException { headline, detail, .. }) if detail.is_empty() => format!("{headline}; {ended}"),
        Some(ProgramException { headline, detail, .. }) => format!("{headline}: {detail}; {ended}"),
    }
}

/// With this a private gateway runs queries as the application of its driver. It has a key, and so no `Debug`.
#[derive(Serialize, Deserialize)]
pub struct DriverFile {
    /// `lake://host:port,…`
    pub master_url: String,
    /// The driver's id.
    pub driver_id: String,
    /// The log index of its assignment.
    pub epoch: u64,
    /// As in [`v1::DriverStartResponse`].
    pub credentials: Vec<u8>,
}

impl v1::Program {
    /// Its size in a message.
    pub fn size_bytes(&self) -> u64 {
        u64::try_from(self.encoded_len()).unwrap_or(u64::MAX)
    }

    /// The SHA-256 of its message, in hexadecimal digits.
    pub fn digest(&self) -> String {
        Sha256::digest(self.encode_to_vec()).iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Checks that it can travel, and be unpacked below one folder.
    ///
    /// # Errors
    /// `invalid-job` (code `program-files`).
    pub fn check(&self) -> Result<(), Fault> {
        check_size(self.size_bytes())?;
        match self.files.iter().map(|file| &file.name).chain([&self.main]).find(|name| !is_below_folder(name)) {
            Some(name) => {
                Err(invalid_files(format!("{name:?} cannot be the name of a file: use a relative path without '..'")))
            }
            None => Ok(()),
        }
    }
}

/// Whether an entry of [`FILE_LISTS`] is in an object store, from which the program fetches it by itself.
pub fn is_in_store(entry: &str) -> bool {
    Cloud::from_url(entry).is_some()
}

/// Whether a path names something inside the folder that it is relative to.
pub fn is_below_folder(path: &str) -> bool {
    path.split('/').all(|part| !matches!(part, "" | "." | "..") && !part.contains('\0'))
}

/// Refuses a program of more than [`MAX_PROGRAM_BYTES`].
///
/// # Errors
/// `invalid-job` (code `program-files`).
pub fn check_size(bytes: u64) -> Result<(), Fault> {
    if bytes <= MAX_PROGRAM_BYTES {
        return Ok(());
    }
    Err(invalid_files(format!(
        "the program and its files have more than {}: put data into a store, and packages into the workers' Python",
        quantity::bytes(MAX_PROGRAM_BYTES)
    )))
}

/// The error for files that cannot travel with a program.
pub fn invalid_files(message: String) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "program-files", message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_is_known_by_the_name_of_its_job() {
        assert_eq!([1, 2].map(|namesake| job_name("a", namesake)), ["a (PySpark)", "a (PySpark 2)"]);
        assert_eq!(["a (PySpark)", "a (PySpark 2)", "a"].map(program_name), [Some("a"), Some("a"), None]);
    }

    #[test]
    fn a_file_stays_in_the_folder_of_its_program() {
        for (name, is_accepted) in [
            ("a b.txt", true),
            (".env", true),
            ("a/b", true),
            ("..", false),
            ("a/../../b", false),
            ("/a", false),
            ("", false),
        ] {
            let files = vec![v1::ProgramFile { name: name.to_owned(), ..v1::ProgramFile::default() }];
            let program = v1::Program { main: "job.py".to_owned(), files, ..v1::Program::default() };
            assert_eq!(program.check().is_ok(), is_accepted, "{name}");
        }
    }
}

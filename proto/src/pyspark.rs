//! What submitter, master, driver and private gateway agree on about a PySpark program in cluster mode. Pure.

use prost::Message as _;
use serde::{Deserialize, Serialize};

use crate::{ErrorClass, Fault, quantity, v1};

/// Its kind in [`v1::SubmitOptions`].
pub const KIND: &str = "program";
/// The setting that the leader adds to a query whose submitter may run no Python on workers.
pub const DENIES_FUNCTIONS: &str = "lake_denies_functions";
/// Of a program with all its files.
pub const MAX_PROGRAM_BYTES: u64 = 128 << 20;
/// The settings that list files, between commas.
pub const FILE_LISTS: [&str; 2] = ["spark.submit.pyFiles", "spark.files"];
/// The variable in which a driver gives the settings, as JSON, to the `lake-submit` that becomes the program.
pub const SETTINGS_VARIABLE: &str = "LAKE_DRIVER_SETTINGS";
/// The variable with the path of a [`DriverFile`].
pub const DRIVER_FILE_VARIABLE: &str = "LAKE_DRIVER_FILE";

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

    /// Checks that it can travel, and be unpacked into one folder.
    ///
    /// # Errors
    /// `invalid-job` (code `program-files`).
    pub fn check(&self) -> Result<(), Fault> {
        check_size(self.size_bytes())?;
        let is_plain = |name: &str| !matches!(name, "" | "." | "..") && !name.contains(['/', '\0']);
        match self.files.iter().map(|file| &file.name).chain([&self.main]).find(|name| !is_plain(name)) {
            Some(name) => {
                Err(invalid_files(format!("{name:?} cannot be the name of a file: use one without a folder")))
            }
            None => Ok(()),
        }
    }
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
    fn a_file_stays_in_the_folder_of_its_program() {
        for (name, is_accepted) in [("a b.txt", true), (".env", true), ("..", false), ("a/b", false), ("", false)] {
            let files = vec![v1::ProgramFile { name: name.to_owned(), ..v1::ProgramFile::default() }];
            let program = v1::Program { main: "job.py".to_owned(), files, ..v1::Program::default() };
            assert_eq!(program.check().is_ok(), is_accepted, "{name}");
        }
    }
}

//! The files of the programs that jobs name, by their digests, in the data directory of each master. Edge.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use lake_engine_base::EngineError;
use lake_proto::{ErrorClass, Fault, quantity, v1};
use prost::Message as _;

/// Of all programs together.
const MAX_BYTES: u64 = 4 << 30;
/// Files are stored before their submission is in the log, which it may never reach.
const MAX_UNCLAIMED_AGE: Duration = Duration::from_secs(3_600);

/// A folder that only this user can read.
#[derive(Clone)]
pub(crate) struct CodeStore(PathBuf);

impl CodeStore {
    pub(crate) fn new(data_dir: &Path) -> Self {
        Self(data_dir.join("programs"))
    }

    /// Puts a program on this disk. A repeat keeps it from being removed as unclaimed.
    ///
    /// # Errors
    /// As [`v1::Program::check`]; `resource` when there is no room.
    pub(crate) async fn write(&self, program: v1::Program) -> Result<(), Fault> {
        program.check()?;
        let is_stored = self.on_disk(move |folder| write(folder, &program)).await?;
        let message = || {
            let limit = quantity::bytes(MAX_BYTES);
            format!(
                "the programs of schedules and recent runs have more than {limit}: remove schedules, or clear ended runs"
            )
        };
        if is_stored { Ok(()) } else { Err(Fault::new(ErrorClass::Resource, "program-files", message())) }
    }

    /// `None` when this disk does not have it whole.
    pub(crate) async fn read(&self, digest: &str) -> Result<Option<v1::Program>, Fault> {
        let digest = digest.to_owned();
        self.on_disk(move |folder| {
            let path = folder.join(&digest);
            if !digest.bytes().all(|digit| digit.is_ascii_hexdigit()) || !path.is_file() {
                return Ok(None);
            }
            let program = v1::Program::decode(fs::read(path)?.as_slice()).ok();
            Ok(program.filter(|program| program.digest() == digest))
        })
        .await
    }

    /// The names of all files, unfinished ones included.
    pub(crate) async fn digests(&self) -> Result<BTreeSet<String>, Fault> {
        self.on_disk(|folder| Ok(list(folder).into_iter().map(|(name, _)| name).collect())).await
    }

    /// Removes the old files that are not `named`.
    pub(crate) async fn remove_unclaimed(&self, named: BTreeSet<String>) -> Result<(), Fault> {
        self.on_disk(move |folder| {
            let is_old = |file: &fs::Metadata| {
                file.modified().is_ok_and(|at| at.elapsed().is_ok_and(|age| age > MAX_UNCLAIMED_AGE))
            };
            let unclaimed = list(folder).into_iter().filter(|(name, file)| !named.contains(name) && is_old(file));
            unclaimed.map(|(name, _)| folder.join(name)).try_for_each(fs::remove_file)
        })
        .await
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Fault> {
        let folder = self.0.clone();
        let done = tokio::task::spawn_blocking(move || work(&folder)).await;
        done.map_err(|error| Fault::internal(error.to_string()))?.map_err(|error| EngineError::from(error).into())
    }
}

fn list(folder: &Path) -> Vec<(String, fs::Metadata)> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some((entry.file_name().into_string().ok()?, entry.metadata().ok()?))).collect()
}

/// Returns whether there was room.
fn write(folder: &Path, program: &v1::Program) -> io::Result<bool> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    let (path, bytes) = (folder.join(program.digest()), program.encode_to_vec());
    if fs::read(&path).is_ok_and(|found| found == bytes) {
        return File::options().write(true).open(&path)?.set_modified(SystemTime::now()).map(|()| true);
    }
    if list(folder).iter().map(|(_, file)| file.len()).sum::<u64>() + program.size_bytes() > MAX_BYTES {
        return Ok(false);
    }
    // What a crash leaves of it is removed as unclaimed.
    let unfinished = folder.join(uuid::Uuid::new_v4().to_string());
    let mut file = File::create_new(&unfinished)?;
    file.write_all(&bytes)?;
    file.sync_all()?;
    fs::rename(unfinished, path)?;
    File::open(folder)?.sync_all().map(|()| true)
}

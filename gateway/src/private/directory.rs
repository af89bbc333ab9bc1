//! The folder of a private gateway, for spilled rows and temporary tables. Edge.
//!
//! A gateway holds a lock on its folder. So a later one knows the folders of gateways that were killed themselves, and removes them.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf, absolute};
use std::thread::park_timeout;
use std::time::{Duration, Instant};

use lake_proto::{ErrorClass, Fault};
use uuid::Uuid;

const PREFIX: &str = "lake-gateway-";
/// The gateway of a younger folder may be about to lock it.
const MIN_ABANDONED_AGE: Duration = Duration::from_secs(60);
/// Cancelled tasks may still make files for a moment.
const REMOVAL_LIMIT: Duration = Duration::from_secs(2);
const REMOVAL_PAUSE: Duration = Duration::from_millis(20);

/// Removed with its content when it is dropped.
pub(super) struct Directory {
    path: PathBuf,
    _lock: File,
}

impl Directory {
    /// A new folder in `parent` that only this user can enter.
    ///
    /// # Errors
    /// `resource` (code `local-dir`) when it cannot be made.
    pub(super) fn create(parent: &Path) -> Result<Self, Fault> {
        let failed = |error: io::Error| {
            let message = format!("cannot make a folder in {}: {error}; set spark.local.dir", parent.display());
            Fault::new(ErrorClass::Resource, "local-dir", message)
        };
        // A lock may hold on one host only, and several may share the parent.
        let host = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let prefix = format!("{PREFIX}{}-", host.trim());
        remove_abandoned(parent, &prefix);
        // The process follows its program into other folders.
        let path = absolute(parent).map_err(failed)?.join(format!("{prefix}{}", Uuid::new_v4().simple()));
        DirBuilder::new().recursive(true).mode(0o700).create(&path).map_err(failed)?;
        let lock = File::open(&path).map_err(failed)?;
        // Where there are no locks, no other gateway gets one either.
        let _ = lock.try_lock();
        Ok(Self { path, _lock: lock })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let since = Instant::now();
        while fs::remove_dir_all(&self.path).is_err() && self.path.exists() && since.elapsed() < REMOVAL_LIMIT {
            park_timeout(REMOVAL_PAUSE);
        }
    }
}

fn remove_abandoned(parent: &Path, prefix: &str) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let id = name.to_str().and_then(|name| name.strip_prefix(prefix));
        if id.is_some_and(|id| Uuid::try_parse(id).is_ok()) && is_abandoned(&entry.path()).unwrap_or(false) {
            // Another gateway may be removing it, too.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

fn is_abandoned(folder: &Path) -> io::Result<bool> {
    let metadata = fs::symlink_metadata(folder)?;
    let is_own = metadata.is_dir() && metadata.uid() == rustix::process::geteuid().as_raw();
    let is_old = metadata.modified()?.elapsed().is_ok_and(|age| age > MIN_ABANDONED_AGE);
    Ok(is_own && is_old && File::open(folder)?.try_lock().is_ok())
}

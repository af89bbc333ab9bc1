//! Puts the Python package that is embedded in the program into a cache, where Python also keeps it compiled. Edge.
//!
//! Python runs what is there, so the cache must be a folder that only this user can change.

use std::fs::{self, DirBuilder};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::{env, io};

use lake_proto::{ErrorClass, Fault};

/// In a folder with this bit, only the owner of an entry can rename it.
const STICKY: u32 = 0o1000;

/// The files of `lake_spark`: their paths below an entry of `PYTHONPATH`, and their texts.
pub type Package = &'static [(&'static str, &'static str)];

/// The folder that has the package, named after its content: in the user's cache, or else among the temporary files.
///
/// # Errors
/// `resource` (code `local-dir`) when neither can be used.
pub(super) fn unpack(package: Package) -> Result<PathBuf, Fault> {
    let user = rustix::process::geteuid().as_raw();
    let folder = |name: &str| env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let cache = folder("XDG_CACHE_HOME").or_else(|| folder("HOME").map(|home| home.join(".cache")));
    if let Some(Ok(folder)) = cache.map(|cache| unpack_into(&cache.join("lake/spark"), user, package)) {
        return Ok(folder);
    }
    let temporary = env::temp_dir().join(format!("lake-spark-{user}"));
    unpack_into(&temporary, user, package).map_err(|error| {
        let message = format!(
            "cannot put Lake's Python package into {}: {error}; set XDG_CACHE_HOME to a folder of your own",
            temporary.display()
        );
        Fault::new(ErrorClass::Resource, "local-dir", message)
    })
}

fn unpack_into(cache: &Path, user: u32, package: Package) -> io::Result<PathBuf> {
    DirBuilder::new().recursive(true).mode(0o700).create(cache)?;
    let metadata = fs::symlink_metadata(cache)?;
    if !metadata.is_dir() || metadata.uid() != user || metadata.mode() & 0o077 != 0 {
        return Err(io::Error::other("other users have access to it"));
    }
    // Without links, which their owners could turn elsewhere later.
    let cache = cache.canonicalize()?;
    check_ancestors(&cache, user)?;
    let mut hasher = DefaultHasher::new();
    package.hash(&mut hasher);
    let folder = cache.join(format!("{:016x}", hasher.finish()));
    // Each file is compared, because cleaners of temporary files remove single ones.
    for (name, text) in package {
        let file = folder.join(name);
        if !fs::read(&file).is_ok_and(|found| found == text.as_bytes()) {
            write_atomically(&file, text)?;
        }
    }
    Ok(folder)
}

/// A user who can change a folder above the cache can put another cache in its place.
fn check_ancestors(cache: &Path, user: u32) -> io::Result<()> {
    // In a user namespace, root has another number.
    let (root, group) = (fs::metadata("/")?.uid(), rustix::process::getegid().as_raw());
    for folder in cache.ancestors().skip(1) {
        let metadata = fs::metadata(folder)?;
        let is_of_root = [0, root].contains(&metadata.uid());
        let foreign_write = if metadata.gid() == group { 0o002 } else { 0o022 };
        let is_open = metadata.mode() & foreign_write != 0 && metadata.mode() & STICKY == 0;
        // Kubernetes mounts the volumes of a pod so, and a pod may have no other place.
        let is_volume = is_of_root && fs::metadata(folder.join(".."))?.dev() != metadata.dev();
        if (!is_of_root && metadata.uid() != user) || (is_open && !is_volume) {
            return Err(io::Error::other(format!("other users can change {}", folder.display())));
        }
    }
    Ok(())
}

/// Other programs may be starting at the same moment, and read the file.
fn write_atomically(file: &Path, text: &str) -> io::Result<()> {
    if let Some(folder) = file.parent() {
        fs::create_dir_all(folder)?;
    }
    let draft = file.with_extension(uuid::Uuid::new_v4().simple().to_string());
    fs::write(&draft, text).and_then(|()| fs::rename(&draft, file)).inspect_err(|_| {
        // It may not have been made.
        let _ = fs::remove_file(&draft);
    })
}

//! The folders of one launch of a program. Edge.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf, absolute};

use lake_engine_stores::parse_url;
use lake_proto::v1::ProgramFile;

/// The folder with the files and the key of one launch. The worker removes it after a driver that was killed.
pub fn program_directory(work_dir: &Path, epoch: u64) -> PathBuf {
    work_dir.join(format!("program-{epoch}"))
}

/// Cleaned when it is dropped.
pub(super) struct Folders {
    /// The driver's.
    pub(super) root: PathBuf,
    /// All that may have secrets.
    pub(super) private: PathBuf,
    /// The program's working directory on a worker, with links to its files. What it writes there stays as long as its log.
    pub(super) current: PathBuf,
}

impl Folders {
    pub(super) fn create(work_dir: &Path, epoch: u64) -> io::Result<Self> {
        let root = absolute(work_dir)?;
        let folders =
            Self { private: program_directory(&root, epoch), current: root.join(format!("work-{epoch}")), root };
        for folder in [&folders.files(), &folders.current] {
            DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        }
        Ok(folders)
    }

    pub(super) fn files(&self) -> PathBuf {
        self.private.join("files")
    }

    /// Whether there is something at this URL that the worker will remove.
    pub(super) fn contains(&self, url: &str) -> bool {
        let path = parse_url(url).ok().filter(|url| url.scheme() == "file").and_then(|url| url.to_file_path().ok());
        // Links may lead into the folder or out of it.
        let [path, root] = [path, Some(self.root.clone())].map(|path| path?.canonicalize().ok());
        path.zip(root).is_some_and(|(path, root)| path.starts_with(root))
    }

    /// The names must have passed [`lake_proto::v1::Program::check`].
    pub(super) fn unpack(&self, files: &[ProgramFile]) -> io::Result<()> {
        for file in files {
            let (path, link) = (self.files().join(&file.name), self.current.join(&file.name));
            for folder in [&path, &link].into_iter().filter_map(|path| path.parent()) {
                fs::create_dir_all(folder)?;
            }
            fs::write(&path, &file.content)?;
            // As in Spark, any of them can be run.
            fs::set_permissions(&path, fs::Permissions::from_mode(0o700))?;
            symlink(&path, link)?;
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

/// Removes links, which lead to the files and archives of the program, and then folders that are empty.
fn remove_empty(folder: &Path) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_empty(&entry.path());
        } else if entry.path().is_symlink() {
            let _ = fs::remove_file(entry.path());
        }
    }
    let _ = fs::remove_dir(folder);
}

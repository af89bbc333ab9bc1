//! Reads the files of the program that a job names. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use lake_job::{Program, ProgramCode};
use lake_proto::pyspark::{check_size, invalid_files};
use lake_proto::{ErrorClass, Fault, v1};

const MAX_FILES: usize = 20_000;
/// A link that leads back into its folder ends here.
const MAX_DEPTH: usize = 32;

/// What the job says of these files.
///
/// # Errors
/// As [`pack`].
pub(super) fn describe(program: &Program) -> Result<ProgramCode, Fault> {
    let packed = pack(program)?;
    let beside_main = program.main.rfind('/').and_then(|slash| program.main.get(..=slash)).unwrap_or_default();
    let modules = packed.files.iter().filter(|file| file.name.ends_with(".py") && file.name != program.main);
    let modules = modules.filter_map(|file| file.name.strip_prefix(beside_main)?.split('/').next());
    let modules = modules.map(|name| format!("{beside_main}{name}"));
    let archives = program.archives().collect::<Vec<_>>();
    let single = program.files.iter().filter(|path| !archives.contains(&path.as_str()));
    let single = single.filter(|path| packed.files.iter().any(|file| file.name == **path)).cloned();
    // Workers have all of them in one folder.
    let base_name = |path: &str| path.rsplit('/').next().unwrap_or_default().to_owned();
    let mut names: BTreeSet<String> = program.py_files.iter().map(|path| base_name(path)).collect();
    let distributed = modules.chain(single).filter(|path| !path.contains([',', '#']) && names.insert(base_name(path)));
    Ok(ProgramCode { distributed: distributed.collect(), digest: packed.digest() })
}

/// The files in the order of their paths. In folders, hidden files and `__pycache__` are left out.
///
/// # Errors
/// `not-found` (code `program-start`) for one that cannot be read; `invalid-job` (code `program-files`) for too many.
pub(super) fn pack(program: &Program) -> Result<v1::Program, Fault> {
    let (folder, mut files) = (Path::new(&program.folder), Files::default());
    let main = Some(&program.main).filter(|main| !main.starts_with('/'));
    for path in main.into_iter().chain(&program.files).chain(&program.py_files) {
        files.add(folder, path)?;
    }
    let files = files.contents.into_iter().map(|(name, content)| v1::ProgramFile { name, content: content.into() });
    let main = program.main.trim_start_matches('/').to_owned();
    let packed = v1::Program { main, files: files.collect(), ..v1::Program::default() };
    packed.check()?;
    Ok(packed)
}

#[derive(Default)]
struct Files {
    contents: BTreeMap<String, Vec<u8>>,
    bytes: u64,
}

impl Files {
    fn add(&mut self, folder: &Path, name: &str) -> Result<(), Fault> {
        let path = folder.join(name);
        let unreadable = |error: std::io::Error| {
            Fault::new(ErrorClass::NotFound, "program-start", format!("cannot open {}: {error}", path.display()))
        };
        if self.contents.len() >= MAX_FILES || name.matches('/').count() > MAX_DEPTH {
            let message =
                format!("the program has more than {MAX_FILES} files, or {MAX_DEPTH} levels of folders, at {name}");
            return Err(invalid_files(format!("{message}: name fewer in program.files")));
        }
        let metadata = fs::metadata(&path).map_err(unreadable)?;
        if metadata.is_file() && !self.contents.contains_key(name) {
            self.bytes = self.bytes.saturating_add(metadata.len());
            check_size(self.bytes)?;
            self.contents.insert(name.to_owned(), fs::read(&path).map_err(unreadable)?);
        }
        if !metadata.is_dir() {
            return Ok(());
        }
        for entry in fs::read_dir(&path).map_err(unreadable)? {
            let child = entry.map_err(unreadable)?.file_name().to_string_lossy().into_owned();
            if !child.starts_with('.') && child != "__pycache__" {
                self.add(folder, &format!("{name}/{child}"))?;
            }
        }
        Ok(())
    }
}

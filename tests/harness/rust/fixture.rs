//! Input files and jobs for tests.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use tempfile::TempDir;

use crate::process::binary;
use crate::{DEADLINE, wait_for};

/// Tables and checks over `numbers.csv`, the file of [`numbers_csv`]: `bronze.numbers`, of which an id above 900 is a
/// warning, and `gold.buckets`, with 10 rows.
pub const NUMBERS: &str = r#"
[[source]]
name = "numbers"
kind = "files"
format = "csv"
path = "numbers.csv"

[[table]]
name = "bronze.numbers"
from = "numbers"
mode = "append"

[[table.expect]]
name = "small"
check = "id <= 900"
action = "warn"

[[table]]
name = "gold.buckets"
mode = "overwrite"
sql = "SELECT bucket, count(*) AS numbers FROM bronze.numbers GROUP BY bucket"
"#;

/// The folder of the project.
///
/// # Errors
/// When the test crate is not inside it.
pub fn project() -> Result<PathBuf> {
    // Tests start in the folder of their crate. The path at compile time is that of the mirror of scripts/cargo.
    Ok(std::env::current_dir()?.parent().context("the test crate has no parent folder")?.to_owned())
}

/// job.toml of an example.
///
/// # Errors
/// When there is no such example.
pub fn example(name: &str) -> Result<PathBuf> {
    let path = project()?.join("examples").join(name).join("job.toml");
    anyhow::ensure!(path.is_file(), "no example {}", path.display());
    Ok(path)
}

/// A folder with a job that a test writes, and a warehouse for it.
pub struct Workspace {
    directory: TempDir,
}

impl Workspace {
    /// An empty one.
    ///
    /// # Errors
    /// When the folder cannot be made.
    pub fn new() -> Result<Self> {
        Ok(Self { directory: tempfile::Builder::new().prefix("lake-job-").tempdir()? })
    }

    /// One with as many rows in `numbers.csv`, the file of [`numbers_csv`].
    ///
    /// # Errors
    /// When they cannot be written.
    pub fn with_numbers(rows: u32) -> Result<Self> {
        let workspace = Self::new()?;
        workspace.file("numbers.csv", numbers_csv(rows))?;
        Ok(workspace)
    }

    /// Its folder.
    pub fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Writes a file and returns its path.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn file(&self, name: &str, content: impl AsRef<[u8]>) -> Result<PathBuf> {
        let path = self.path().join(name);
        if let Some(folder) = path.parent() {
            std::fs::create_dir_all(folder)?;
        }
        std::fs::write(&path, content)?;
        Ok(path)
    }

    /// Writes job.toml: `[job]` and `[warehouse]`, then `rest`.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn job(&self, name: &str, rest: &str) -> Result<PathBuf> {
        let head = format!("[job]\nname = \"{name}\"\n\n[warehouse]\nroot = \"warehouse\"\n\n");
        self.file("job.toml", head + rest)
    }

    /// The URL of what is here under this name.
    pub fn url(&self, name: &str) -> String {
        format!("file://{}", self.path().join(name).display())
    }

    /// The URL of a table `schema.table` of the job.
    pub fn table(&self, name: &str) -> String {
        self.url(&format!("warehouse/{}", name.replace('.', "/")))
    }

    /// Names of the data files in a table's folder, whether a commit names them or not.
    pub fn data_files(&self, table: &str) -> Vec<String> {
        let folder = self.path().join("warehouse").join(table.replace('.', "/"));
        let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
        let names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
        names.filter(|name| name.ends_with(".parquet")).collect()
    }

    /// The same as soon as there are any.
    ///
    /// # Errors
    /// When there are none in time.
    pub fn first_data_files(&self, table: &str) -> Result<Vec<String>> {
        wait_for(&format!("a data file of {table}"), DEADLINE, || {
            Some(self.data_files(table)).filter(|files| !files.is_empty())
        })
    }

    /// Names of the tables that have at least one commit with data.
    pub fn tables_with_data(&self) -> Vec<String> {
        let root = self.path().join("warehouse");
        let has_data = |path: &PathBuf| std::fs::read_to_string(path).is_ok_and(|text| text.contains("\"add\":"));
        let table = |commit: PathBuf| {
            let folder = commit.parent().filter(|log| log.ends_with("_delta_log"))?.parent()?;
            Some(folder.strip_prefix(&root).ok()?.display().to_string().replace('/', "."))
        };
        let commits = files_below(&root, ".json").into_iter().filter(has_data);
        commits.filter_map(table).collect::<BTreeSet<_>>().into_iter().collect()
    }
}

/// Files below a folder whose paths end like this, at any depth.
pub fn files_below(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let files = paths.flat_map(|path| if path.is_dir() { files_below(&path, ending) } else { vec![path] });
    files.filter(|path| path.to_string_lossy().ends_with(ending)).collect()
}

/// Numbers `1..=rows` as a CSV with columns `id`, `bucket` (id modulo 10) and `amount` (id × 0.25).
pub fn numbers_csv(rows: u32) -> String {
    let mut text = String::from("id,bucket,amount\n");
    for id in 1..=rows {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "{id},{},{}.{:02}", id % 10, id / 4, id % 4 * 25);
    }
    text
}

/// TPC-H tables at a small scale as Delta tables under `folder`.
///
/// # Errors
/// When they cannot be made.
pub fn tpch(folder: &Path, format: &str, scale_factor: &str) -> Result<()> {
    let mut command = Command::new(binary("tpch-tables")?);
    command.args(["--scale-factor", scale_factor, "--format", format, "--files", "4", "--out"]).arg(folder);
    let output = command.output()?;
    anyhow::ensure!(output.status.success(), "tpch-tables: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

//! The job.toml of a PySpark program or a notebook. Edge: looks at what is beside it.

use std::fs;
use std::path::{Path, PathBuf};

use lake_job::Program;
use lake_proto::pyspark::invalid_files;
use lake_proto::{ErrorClass, Fault};
use serde_json::json;

/// Of the files that are taken for a part of the project.
const EXTENSIONS: [&str; 8] = ["py", "ipynb", "sql", "yaml", "yml", "ini", "conf", "cfg"];
const SKIPPED_FOLDERS: [&str; 8] =
    ["__pycache__", "build", "dist", "node_modules", "site-packages", "target", "test", "tests"];
/// Folders of a dbt project that need have no code, or have the name of one that is skipped.
const DBT_FOLDERS: [&str; 2] = ["seeds", "tests"];
const ENVIRONMENT_MARKS: [&str; 2] = ["pyvenv.cfg", "conda-meta"];
const MAX_DEPTH: usize = 3;

/// The text of a job in `directory` that runs `main`.
///
/// # Errors
/// `not-found` when there is no such file; `invalid-job` when it is not below the directory.
pub(super) fn job(directory: &Path, main: &Path, name: &str) -> Result<String, Fault> {
    let missing =
        |error| Fault::new(ErrorClass::NotFound, "program-start", format!("cannot open {}: {error}", main.display()));
    let (path, folder) = (main.canonicalize().map_err(missing)?, directory.canonicalize().ok());
    let relative = |path: &Path| Some(path.strip_prefix(folder.as_ref()?).ok()?.to_str()?.to_owned());
    let main = relative(&path).ok_or_else(|| {
        invalid_files(format!(
            "{} is not below {}: write the job into the folder of its program",
            main.display(),
            directory.display()
        ))
    })?;
    let source = fs::read_to_string(&path).unwrap_or_default();
    let is_named = |entry: &Path| {
        entry.is_file() && entry.file_name().is_some_and(|name| source.contains(name.to_string_lossy().as_ref()))
    };
    let is_dbt = main.ends_with(Program::DBT_PROJECT);
    let is_of_dbt = |entry: &Path| is_dbt && DBT_FOLDERS.iter().any(|name| entry.ends_with(name));
    let neighbours = entries(path.parent().unwrap_or(&path))
        .filter(|entry| *entry != path && (has_code(entry, MAX_DEPTH) || is_of_dbt(entry) || is_named(entry)));
    let mut files: Vec<String> =
        neighbours.filter_map(|entry| relative(&entry)).filter(|file| !file.contains([',', '#'])).collect();
    files.sort();
    let root = if directory.join("spark-warehouse").is_dir() { "spark-warehouse" } else { "warehouse" };
    let arguments = if main.ends_with(".py") { "# args = [\"--day\", \"${day}\"]\n" } else { "" };
    // JSON's strings are TOML's, too.
    let [name, main, files] =
        [json!(name), json!(main), json!(files)].map(|value| value.to_string().replace("${", "$${"));
    Ok(format!(
        r#"# 'lake help pyspark-jobs' explains this file.
[job]
name = {name}
# Readers see all tables of a run at its end, or none. So a second try doubles no row.
publish = "together"

# [params]
# day = {{ type = "date", default = "yesterday" }}

# 'lake submit --schedule job.toml' registers it.
# [schedule]
# cron = "0 5 * * *"

[warehouse]
# Where named tables are. A program that sets spark.sql.warehouse.dir needs the same place here.
root = "{root}"

[program]
main = {main}
{arguments}# What travels to a worker with it.
files = {files}
# requirements = "requirements.txt"
# conf = {{ "spark.hadoop.fs.s3a.secret.key" = {{ env = "AWS_SECRET_ACCESS_KEY" }} }}
"#
    ))
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b".")).map(|entry| entry.path())
}

fn has_code(path: &Path, depth: usize) -> bool {
    if !path.is_dir() {
        return path.extension().is_some_and(|found| EXTENSIONS.iter().any(|known| found == *known));
    }
    let is_skipped = SKIPPED_FOLDERS.iter().any(|name| path.ends_with(name))
        || ENVIRONMENT_MARKS.iter().any(|mark| path.join(mark).exists());
    depth > 0 && !is_skipped && entries(path).any(|entry| has_code(&entry, depth - 1))
}

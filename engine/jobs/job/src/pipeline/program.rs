//! A PySpark program or a notebook, which a job runs in the place of steps. Pure.

use std::collections::BTreeMap;

use lake_proto::DEFAULT_MAX_ATTEMPTS;
use lake_proto::pyspark::ARCHIVES_SETTING;
use serde::{Deserialize, Serialize};

use super::{Expectation, Freshness, Maintain, Pipeline, Publish, Setting, TableName, Trigger};
use crate::backfill::BackfillRun;

/// What `[program]` means. It has no literal secret, and no content of a file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Program {
    /// The file that is run: below [`Self::folder`], or an absolute path on the host that runs it.
    pub main: String,
    /// The folder of job.toml on the submitter's host.
    pub folder: String,
    /// Files and folders below it that travel.
    pub files: Vec<String>,
    /// Those that are also on Python's module path.
    pub py_files: Vec<String>,
    /// Of its command line.
    pub arguments: Vec<String>,
    /// Spark's.
    pub settings: BTreeMap<String, Setting>,
    /// Of its environment.
    pub variables: BTreeMap<String, Setting>,
    /// Tables of other jobs that it reads.
    pub reads: Vec<TableName>,
    /// How old these may be.
    pub fresh_within: Option<Freshness>,
    /// Some of the tables that it writes.
    pub tables: Vec<ProgramTable>,
    /// URLs of folders, and names of database tables and topics, which it may write before its tables are published.
    pub allowed_writes: Vec<String>,
    /// It may start again after it has written.
    pub is_repeatable: bool,
    /// `None` until the submitter has read the files.
    pub code: Option<ProgramCode>,
    /// Set when the run is one value of a backfill.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backfill: Option<BackfillRun>,
}

/// A table that a program writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProgramTable {
    /// Its name in the warehouse.
    pub name: TableName,
    /// Its root, where the name does not lead there.
    pub location: Option<String>,
    /// For the rows that a run adds.
    pub expectations: Vec<Expectation>,
}

/// The files of a program as they were submitted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProgramCode {
    /// By which the masters keep them.
    pub digest: String,
    /// The files and folders that its functions get on workers, as with `--files`.
    pub distributed: Vec<String>,
}

impl Program {
    /// How the names of files end that can be run.
    pub const EXTENSIONS: [&str; 4] = [".py", ".ipynb", ".sql", Self::DBT_PROJECT];
    /// The file that stands for a dbt project.
    pub const DBT_PROJECT: &str = "dbt_project.yml";

    /// Whether a file of this name can be run.
    pub fn is_runnable(file: &str) -> bool {
        Self::EXTENSIONS.iter().any(|extension| file.ends_with(extension))
    }

    /// The locations of its archives.
    pub fn archives(&self) -> impl Iterator<Item = &str> {
        let list = match self.settings.get(ARCHIVES_SETTING) {
            Some(Setting::Literal(list)) => list.as_str(),
            _ => "",
        };
        list.split_terminator(',').filter_map(|entry| entry.split('#').next())
    }

    /// Whether it needs files of the submitter.
    pub fn has_files(&self) -> bool {
        !(self.main.starts_with('/') && self.files.is_empty() && self.py_files.is_empty())
    }
}

impl Pipeline {
    /// The job of a program that is submitted without a job.toml. An empty `warehouse_root` is one that is not known.
    pub fn from_program(name: String, warehouse_root: String, publish: Publish, program: Program) -> Self {
        Self {
            name,
            version: Self::NEWEST_VERSION,
            time_zone: None,
            ansi: true,
            trigger: Trigger::Once,
            publish,
            schedule: None,
            max_attempts: DEFAULT_MAX_ATTEMPTS,
            timeout_ms: None,
            task_timeout_ms: None,
            speculation: None,
            join_filters: true,
            engine: BTreeMap::new(),
            maintain: Maintain::of_version(Self::NEWEST_VERSION),
            alert: None,
            params: BTreeMap::new(),
            warehouse_root,
            storage: BTreeMap::new(),
            connections: BTreeMap::new(),
            sources: Vec::new(),
            tables: Vec::new(),
            exports: Vec::new(),
            program: Some(Box::new(program)),
            external_locations: BTreeMap::new(),
            parent_run: None,
            runs_unchanged: false,
            continues: false,
            branch: None,
            timestamp_us: None,
        }
    }
}

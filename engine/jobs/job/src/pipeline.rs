//! What a valid job.toml means: parameters substituted, SQL inlined, reads resolved. Pure.
//!
//! Its JSON is what a submission carries: it holds no literal secret, only [`Setting`] references.

use std::collections::BTreeMap;
use std::fmt;

use lake_proto::places::Right;
use lake_proto::{AlertSettings, ErrorClass, Fault};
use serde::{Deserialize, Serialize};

use crate::branch_name::BranchName;
use crate::language::Language;

mod contract;
mod endpoint;
mod export;
mod mode;
mod model;
mod older;
mod param;
mod program;
mod publish;
mod schedule;
mod source;
mod stream;
mod table;
mod test;
mod trigger;

pub use contract::{ContractColumn, ContractType};
pub use endpoint::{Endpoint, EndpointParameter, PathPart};
pub use export::{
    ClickhouseTarget, DatabaseTarget, Export, ExportFormat, ExportMode, ExportTarget, FilesTarget, HttpTarget,
};
pub use mode::*;
pub use model::{Model, ModelKind};
pub use older::Older;
pub use param::ParamType;
pub use program::{Program, ProgramCode, ProgramTable};
pub use publish::Publish;
pub use schedule::Schedule;
pub use source::*;
pub use stream::{OnChange, Start, Stream, Streams, change};
pub use table::{
    AUDIT, Evolution, Expectation, ExpectationAction, Freshness, MaxViolations, Quarantine, Read, SENSITIVE, Script,
    Table, TableInput, Watermark, sensitive_columns,
};
pub use test::{InlineRows, Test, TestRows};
pub use trigger::Trigger;

/// A whole job, ready to be executed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pipeline {
    /// `job.name`: the identity for exactly-once across runs.
    pub name: String,
    /// `job.version`: it decides what the SQL of the job means.
    #[serde(default = "first_version", skip_serializing_if = "is_first_version")]
    pub version: u32,
    /// The zone in which times without one are, by its IANA name; `None` = UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// Whether Spark's SQL is in ANSI mode.
    #[serde(default = "yes", skip_serializing_if = "Clone::clone")]
    pub ansi: bool,
    /// When its steps run.
    #[serde(default, skip_serializing_if = "is_default")]
    pub trigger: Trigger,
    /// When readers see the rows of its steps.
    #[serde(default, skip_serializing_if = "is_default")]
    pub publish: Publish,
    /// When the masters run it by themselves. A run knows nothing of it.
    #[serde(skip)]
    pub schedule: Option<Schedule>,
    /// Driver launches at most.
    pub max_attempts: u32,
    /// Wall-clock limit of one run in milliseconds; of a round, where there are several.
    pub timeout_ms: Option<u64>,
    /// Limit of one attempt of a task of the cluster in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_timeout_ms: Option<u64>,
    /// Whether slow tasks of the cluster are run a second time beside the first. None: those without outside effects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub speculation: Option<bool>,
    /// Whether stages of the cluster leave out rows that a later join has no use for.
    #[serde(default = "yes", skip_serializing_if = "Clone::clone")]
    pub join_filters: bool,
    /// Switches of the engine that the job has set, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub engine: BTreeMap<String, String>,
    /// What is done for tables by itself, after their steps.
    #[serde(default, skip_serializing_if = "is_default")]
    pub maintain: Maintain,
    /// What the masters send alerts for; `None` = as the cluster does for every job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alert: Option<AlertSettings>,
    /// Every parameter with its value of this run.
    pub params: BTreeMap<String, String>,
    /// Root of the warehouse: an absolute URL without a trailing slash.
    #[serde(alias = "branched_root", alias = "program_root")]
    pub warehouse_root: String,
    /// Storage profiles by URL prefix; the longest prefix wins.
    pub storage: BTreeMap<String, StorageProfile>,
    /// Connection profiles by name.
    pub connections: BTreeMap<String, ConnectionProfile>,
    /// Sources by the order of the file.
    pub sources: Vec<Source>,
    /// Tables in an order in which every table comes after those it reads.
    pub tables: Vec<Table>,
    /// What is sent to where it is used, by the order of the file: steps that come after all tables.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exports: Vec<Export>,
    /// What runs in the place of steps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<Box<Program>>,
    /// Where tables of [`Read::External`] are, by name, when not at `<root>/<schema>/<table>`: tables of the job with
    /// a `path` that this run does not execute, and quarantines of tables with a `path`.
    /// [`Self::external_location`] answers for all of them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub external_locations: BTreeMap<String, String>,
    /// The run of a scheduler that this one is a part of, for catalogues of lineage: `namespace/job/run`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent_run: Option<String>,
    /// Steps are run also when nothing has changed since their last commit: `--full-refresh`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub runs_unchanged: bool,
    /// Steps take over what a run that failed has staged: `--continue`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub continues: bool,
    /// Where its commits go in place of production: `--branch`. Set by [`Self::on_branch`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub branch: Option<BranchName>,
    /// What `now()` gives in place of the time of the run, in microseconds since the epoch: `--reproduce`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timestamp_us: Option<i64>,
}

fn first_version() -> u32 {
    Pipeline::FIRST_VERSION
}

fn is_first_version(version: &u32) -> bool {
    *version == Pipeline::FIRST_VERSION
}

impl Pipeline {
    /// Of jobs that name no version.
    pub const FIRST_VERSION: u32 = 1;
    /// Of new jobs.
    pub const NEWEST_VERSION: u32 = 2;

    /// The pipeline of a submission. All that reads so large a type is compiled here, and not again in each crate that has one.
    ///
    /// # Errors
    /// What is wrong with the text.
    pub fn from_json(json: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(json)
    }

    /// What is submitted.
    ///
    /// # Errors
    /// `internal` (code `json`): none that a job can cause.
    pub fn to_json(&self) -> Result<Vec<u8>, Fault> {
        let failed = |error| Fault::new(ErrorClass::Internal, "json", format!("the job has no JSON form: {error}"));
        let json = serde_json::to_vec(self).map_err(failed)?;
        // A worker that knows no programs would report success, and one that knows no branches would write production.
        // Without `warehouse_root` they refuse the job.
        let key = match (&self.program, &self.branch) {
            (Some(_), _) => "program_root",
            (None, Some(_)) => "branched_root",
            (None, None) => return Ok(json),
        };
        let mut fields: serde_json::Map<_, _> = serde_json::from_slice(&json).map_err(failed)?;
        let root = fields.remove("warehouse_root");
        fields.extend(root.map(|root| (key.to_owned(), root)));
        serde_json::to_vec(&fields).map_err(failed)
    }

    /// Whose SQL the job is written in.
    pub fn language(&self) -> Language {
        language(self.version)
    }

    /// The steps that fill tables, then those that export: positions of steps count through both.
    pub fn steps(&self) -> impl Iterator<Item = &Table> {
        self.tables.iter().chain(self.exports.iter().map(|export| &export.step))
    }

    /// The step at this position of [`Self::steps`].
    pub fn step(&self, index: usize) -> Option<&Table> {
        self.steps().nth(index)
    }

    /// The export whose step is at this position of [`Self::steps`]; `None` for steps that fill tables.
    pub fn export(&self, index: usize) -> Option<&Export> {
        self.exports.get(index.checked_sub(self.tables.len())?)
    }

    /// For every step the positions in [`Self::tables`] of those it reads, ascending; all of them are smaller than
    /// its own. Steps whose dependencies are done may run at once.
    pub fn dependencies(&self) -> Vec<Vec<usize>> {
        let positions: BTreeMap<&TableName, usize> =
            self.tables.iter().enumerate().map(|(index, table)| (&table.name, index)).collect();
        let needed = |table: &Table| {
            let read = table.reads.iter().filter_map(|read| match read {
                Read::Table(name) => positions.get(name).copied(),
                Read::Source(_) | Read::External(_) => None,
            });
            let mut needed: Vec<usize> = read.collect();
            needed.sort_unstable();
            needed.dedup();
            needed
        };
        self.steps().map(needed).collect()
    }

    /// The root of any table that a query of this run can name: a URL without a trailing slash.
    pub fn table_location(&self, name: &TableName) -> String {
        let own = self.tables.iter().find(|table| table.name == *name);
        own.map_or_else(|| self.external_location(name), |table| table.location.clone())
    }

    /// URLs of all files, tables and connections of the cluster that a run uses, with what it does there. Other databases and
    /// topics, and web servers, have none.
    pub fn places(&self) -> Vec<(String, Right)> {
        let mut places = Vec::new();
        let url_of = |name: &str| {
            let of_cluster = self.connections.get(name).and_then(ConnectionProfile::of_cluster);
            of_cluster.map(|name| format!("connection://{name}"))
        };
        let connection = |name: &str, right: Right| url_of(name).map(|url| (url, right));
        for source in &self.sources {
            places.extend(source.input.place(url_of).map(|url| (url, Right::Read)));
        }
        for step in self.steps() {
            for read in &step.reads {
                if let Read::External(name) = read {
                    places.push((self.external_location(name), Right::Read));
                }
            }
        }
        for table in &self.tables {
            let quarantine = table.quarantine.iter().map(|quarantine| quarantine.location.clone());
            places.extend(std::iter::once(table.location.clone()).chain(quarantine).map(|url| (url, Right::Write)));
        }
        for export in &self.exports {
            match &export.target {
                ExportTarget::Files(files) => places.push((files.url.clone(), Right::Write)),
                ExportTarget::Postgres(table) | ExportTarget::Mysql(table) => {
                    places.extend(connection(&table.connection, Right::Write))
                }
                ExportTarget::Clickhouse(table) => places.extend(connection(&table.connection, Right::Write)),
                ExportTarget::Http(_) => {}
            }
        }
        places
    }

    /// The root of a table of the warehouse that no step of this run writes: a URL without a trailing slash.
    pub fn external_location(&self, name: &TableName) -> String {
        let own = self.external_locations.get(&name.to_string()).cloned();
        own.unwrap_or_else(|| location_under(&self.warehouse_root, name))
    }
}

/// Whose SQL jobs of this version are written in.
pub fn language(version: u32) -> Language {
    if version == Pipeline::FIRST_VERSION { Language::DataFusion } else { Language::Spark }
}

/// `<root>/<schema>/<table>`, or `<root>/<table>` for a table without a schema.
pub fn location_under(root: &str, name: &TableName) -> String {
    if name.schema.is_empty() {
        format!("{root}/{}", name.table)
    } else {
        format!("{root}/{}/{}", name.schema, name.table)
    }
}

const fn yes() -> bool {
    true
}

/// Whether a field is left out of the JSON, which older versions read and wrote without it.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// What is done for tables by itself, after their steps.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Maintain {
    /// Small files are merged when there are many.
    #[serde(default)]
    pub compact: bool,
    /// Files are removed that no version needs any more.
    #[serde(default)]
    pub vacuum: bool,
}

impl Maintain {
    /// What jobs of this version get that do not say.
    pub fn of_version(version: u32) -> Self {
        Self { compact: version != Pipeline::FIRST_VERSION, vacuum: false }
    }
}

/// A value that is either written in the file or a reference to a secret, resolved where it is used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Setting {
    /// Not a secret: written in job.toml.
    Literal(String),
    /// Environment variable of the process that uses it (worker or driver).
    Env(String),
    /// File of the host that uses it; surrounding whitespace is dropped.
    File(String),
    /// A connection of the cluster, which has all its settings. Only as the URL of a connection.
    Cluster(String),
}

/// How to reach an object store. Its keys are those of `[storage]`: see [`Self::has_key`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorageProfile {
    /// Options by key.
    pub options: BTreeMap<String, Setting>,
}

/// How to reach a database, a catalogue, or the brokers of Kafka.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum ConnectionProfile {
    /// `url` is `postgres://user[:password]@host[:port]/database`; `password` overrides the one in the URL.
    Postgres {
        /// Connection URL.
        url: Setting,
        /// Password, when it is not in the URL.
        password: Option<Setting>,
    },
    /// MySQL or MariaDB.
    Mysql {
        /// `mysql://user[:password]@host[:port]/database`
        url: Setting,
        /// Overrides the one in the URL.
        password: Option<Setting>,
    },
    /// A Kafka cluster.
    Kafka(Box<KafkaProfile>),
    /// A ClickHouse server.
    Clickhouse {
        /// `https://host:port` or `http://host:port` of its HTTP interface.
        url: Setting,
        /// Who logs in; `None` = the server's default user.
        user: Option<Setting>,
        /// Password of the user.
        password: Option<Setting>,
    },
    /// A REST catalogue of Iceberg.
    Iceberg {
        /// Its address, without `/v1`.
        url: Setting,
        /// By the names that Iceberg's clients have for them.
        options: BTreeMap<String, Setting>,
    },
}

impl ConnectionProfile {
    /// The connection of the cluster that stands behind this one.
    pub fn of_cluster(&self) -> Option<&str> {
        let url = match self {
            Self::Postgres { url, .. }
            | Self::Mysql { url, .. }
            | Self::Clickhouse { url, .. }
            | Self::Iceberg { url, .. } => url,
            Self::Kafka(kafka) => &kafka.url,
        };
        match url {
            Setting::Cluster(name) => Some(name),
            Setting::Literal(_) | Setting::Env(_) | Setting::File(_) => None,
        }
    }
}

/// Where something stands in the job's files, for messages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// job.toml or the SQL file, as the user named it, or the command-line option.
    pub file: String,
    /// 1-based; 0 = the option as a whole.
    pub line: u32,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => f.write_str(&self.file),
            line => write!(f, "{}:{line}", self.file),
        }
    }
}

/// `schema.table`, or a bare table; lower case, as SQL folds names without quotes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TableName {
    /// `bronze` in `bronze.customers`; empty when there is none.
    pub schema: String,
    /// `customers` in `bronze.customers`.
    pub table: String,
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.schema.is_empty() { f.write_str(&self.table) } else { write!(f, "{}.{}", self.schema, self.table) }
    }
}

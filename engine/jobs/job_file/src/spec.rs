//! job.toml as it is written: one type per table of the file, every key of the format, also those that a later
//! version executes. `docs/job.schema.json` is generated from these types, and so is the schema that the reader checks
//! files against, so a key exists in one place only. Pure.
//!
//! Never here: what a key means or which keys go together; that is the `lower` module.

use std::collections::BTreeMap;
use std::fmt;

use lake_job::{Mechanism, ParamType, Publish};
use schemars::JsonSchema;
use serde::Deserialize;

mod endpoint;
mod engine;
mod export;
mod model;
mod program;
mod source;
mod storage;
mod table;
mod test;

pub use endpoint::Endpoint;
pub use engine::{Engine, SpillCompression};
pub use export::{Export, ExportCsv, ExportFormat};
pub use model::Model;
pub use program::{Program, ProgramTable, ProgramValue};
pub use source::{Column, Columns, Csv, FileFormat, Paging, PagingKind, Source, SourceKind};
pub use storage::{Checksum, Encryption, Storage};
pub use table::{
    Expectation, FreshWithin, FreshnessAction, FreshnessLimit, LateRows, Names, Refresh, Table, Watermark,
};
pub use test::{Rows, Test};

/// A job of lake: sources, tables and how each table is filled. Every text may contain `${param}`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "job.toml")]
pub struct File {
    /// What the job is called and how it is run.
    pub job: Job,
    /// Parameters by name, given with `--param name=value`.
    #[serde(default)]
    pub params: BTreeMap<String, Param>,
    /// Where tables are kept.
    pub warehouse: Warehouse,
    /// What is done for tables by itself, after their steps.
    #[serde(default)]
    pub maintain: Maintain,
    /// What the masters of a cluster send alerts for, and where to.
    #[serde(default)]
    pub alert: Alert,
    /// When the masters run the job by themselves, after `lake submit --schedule` has registered it.
    #[serde(default)]
    pub schedule: Schedule,
    /// How to reach object stores, by URL prefix (such as `s3://bucket`, `gs://bucket/path` or
    /// `abfss://container@account.dfs.core.windows.net`); the longest prefix wins.
    /// A store without a profile uses the environment of the worker.
    #[serde(default)]
    pub storage: BTreeMap<String, Storage>,
    /// How to reach databases, by name.
    #[serde(default)]
    pub connection: BTreeMap<String, Connection>,
    /// A PySpark program or a notebook, which runs in the place of sources and tables.
    pub program: Option<Program>,
    /// Named inputs.
    #[serde(default)]
    pub source: Vec<Source>,
    /// Delta tables that the job fills, one step each.
    #[serde(default)]
    pub table: Vec<Table>,
    /// Models that are trained on rows, one step each.
    #[serde(default)]
    pub model: Vec<Model>,
    /// Rows that are sent to where they are used, one step each.
    #[serde(default)]
    pub export: Vec<Export>,
    /// Queries that gateways answer over HTTP.
    #[serde(default)]
    pub endpoint: Vec<Endpoint>,
    /// Tests of steps, for `lake submit --test`.
    #[serde(default)]
    pub test: Vec<Test>,
}

/// What the job is called and how it is run.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Job {
    /// The job's identity: runs of one name are numbered, and no run is committed twice. Letters, digits, `_`, `-`
    /// and `.`.
    pub name: String,
    /// What the job's SQL means. 2: what it means in Spark 4. 1: what it means in DataFusion.
    #[schemars(range(min = 1, max = 2), extend("default" = 1))]
    pub version: Option<u32>,
    /// version 2: the zone in which times without one are, such as `Europe/Berlin`. `UTC` by default.
    pub time_zone: Option<String>,
    /// version 2: with `false`, invalid casts and division by zero give NULL and integers wrap around, as in Spark 3.
    #[schemars(extend("default" = true))]
    pub ansi: Option<bool>,
    /// How many times the driver is started before the job has failed.
    #[schemars(range(min = 1, max = 1000), extend("default" = 3))]
    pub max_attempts: Option<u32>,
    /// The job is cancelled when it has run this long: `90s`, `30m`, `1h30m`, `2d`. No limit by default.
    pub timeout: Option<String>,
    /// When the steps run. `once`: once for each submission, the default. `5s` or another duration: again and again, this far
    /// apart. `continuous`: again as soon as there is something new.
    pub trigger: Option<String>,
    /// When readers see the rows of the steps. `each`: after each step, the default. `together`: those of all tables at once,
    /// when all steps have passed; a run that fails changes no table.
    pub publish: Option<Publish>,
    /// On a cluster, an attempt of a task that runs this long is given up and the task is tried again on another
    /// worker; the fourth failure of a task ends the step. No limit by default.
    pub task_timeout: Option<String>,
    /// On a cluster, a task that takes much longer than the others of its stage is run a second time on another worker
    /// with free cores; what is done first counts. By default only tasks that neither call Python nor read PostgreSQL.
    pub speculation: Option<bool>,
    /// On a cluster, rows are left out before they are sent to a join whose smaller side does not have their keys.
    #[schemars(extend("default" = true))]
    pub join_filters: Option<bool>,
    /// Switches of the engine, to compare times. The answer is the same.
    #[serde(default)]
    pub engine: Engine,
}

/// A parameter.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Param {
    /// What values it takes.
    #[serde(rename = "type")]
    pub kind: ParamType,
    /// Its value when none is given; without a default it is required. Dates may be `today` or `yesterday`.
    pub default: Option<Scalar>,
    /// What it is for.
    pub description: Option<String>,
}

/// Where tables are kept.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Warehouse {
    /// Table `a.b` is at `<root>/a/b`. An `s3://`, `abfss://`, `gs://` or `file://` URL, or a path relative to the folder of job.toml.
    pub root: String,
}

/// What is done for tables by itself, after their steps.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Maintain {
    /// Whether small files are merged when a table has many of them. By default in jobs of version 2.
    pub compact: Option<bool>,
    /// Whether files are removed that no version of a table needs any more.
    #[schemars(extend("default" = false))]
    pub vacuum: Option<bool>,
}

/// What the masters of a cluster send alerts for, and where to.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Alert {
    /// The webhook of a chat: a variable of the masters whose name begins with `ALERT_`. By default the one of the cluster.
    pub url: Option<Value>,
    /// Some of `failed`, `late`, `slow` and `bad_data`. By default all of them.
    pub on: Option<Vec<String>>,
}

/// When the masters run the job by themselves, after `lake submit --schedule` has registered it.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Schedule {
    /// Minute, hour, day of the month, month and weekday, as in cron: `0 5 * * *`. `job.time_zone` has the clocks.
    pub cron: Option<String>,
    /// Instead of `cron`: the time of day at which the tables of the job are fresh, such as `07:00`. It begins as early as its
    /// last runs have needed.
    pub fresh_by: Option<String>,
    /// Instead of `cron`: `table changed` runs the job when another one has changed a table that it reads.
    pub when: Option<ScheduleEvent>,
    /// Instead of `cron`: the job runs each time when all of these jobs have finished.
    #[serde(default)]
    pub after: Vec<String>,
    /// Whether a run that was missed is made up for; of several the last one.
    #[schemars(extend("default" = true))]
    pub catch_up: Option<bool>,
}

/// What a job runs after.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
pub enum ScheduleEvent {
    /// Another job has changed a table.
    #[serde(rename = "table changed")]
    TableChanged,
}

/// A value, or where to find it. Secrets must be references: they are resolved in the process that uses them.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Value {
    /// The value itself; refused for secrets.
    Text(String),
    /// A reference to an environment variable.
    Env(EnvReference),
    /// A reference to a file.
    File(FileReference),
}

/// A reference to an environment variable of the process that uses it.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EnvReference {
    /// The variable's name.
    pub env: String,
}

/// A reference to a file on the host that uses it; white space around its content is dropped.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FileReference {
    /// The file's absolute path.
    pub file: String,
}

/// A reference to a connection that the masters of the cluster have, with its secrets.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClusterReference {
    /// The connection's name there.
    pub cluster: String,
}

/// Where a connection leads.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Address {
    /// A URL, or where to find it.
    Url(Value),
    /// A connection of the cluster.
    Cluster(ClusterReference),
}

/// What the masters of a cluster have for all jobs.
#[derive(Debug, Deserialize)]
pub struct Profiles {
    /// Object stores by URL prefix.
    #[serde(default)]
    pub storage: BTreeMap<String, Storage>,
    /// Databases and brokers by name.
    #[serde(default)]
    pub connection: BTreeMap<String, Connection>,
}

/// How to reach a database, or the brokers of Kafka.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Connection {
    /// What it leads to.
    pub kind: ConnectionKind,
    /// `postgres://user@host:port/database`. With a password in it, it is a secret: a reference. kafka:
    /// `kafka://host:port,host:port`. clickhouse, iceberg: `https://host:port`.
    pub url: Address,
    /// Password. A secret: a reference.
    pub password: Option<Value>,
    /// kafka, clickhouse: who logs in. Default: nobody does, or the user `default` of ClickHouse.
    pub user: Option<Value>,
    /// kafka: how the user logs in. Default: `SCRAM-SHA-512`.
    pub mechanism: Option<Mechanism>,
    /// kafka: encrypts connections. The path of a PEM file with the authorities that sign the certificates of the brokers, or
    /// `public`.
    pub ca: Option<String>,
    /// kafka: whether the certificate of a broker must be for its host. Default: true.
    pub verify_hostname: Option<bool>,
    /// kafka: the path of a PEM file with the client's certificate.
    pub certificate: Option<String>,
    /// kafka: the path of a PEM file with the key of that certificate.
    pub key: Option<String>,
    /// kafka with `OAUTHBEARER`: the token endpoint, at which `user` and `password` are a client's id and secret.
    pub token_url: Option<String>,
    /// kafka with `OAUTHBEARER`: the scope that is asked for.
    pub scope: Option<String>,
    /// kafka with `OAUTHBEARER`: extensions of SASL, such as Confluent's `logicalCluster`.
    #[serde(default)]
    pub extensions: BTreeMap<String, String>,
    /// kafka: `https://…` or `http://…` address of the registry that has the schemas of values. With a password in it, it is a
    /// secret: a reference.
    pub registry: Option<Value>,
    /// iceberg: `warehouse`, `prefix`, `token`, `credential`, `scope`, `oauth2-server-uri` and `header.…`, as Iceberg's clients
    /// take them. Secrets are references.
    #[serde(default)]
    pub options: BTreeMap<String, Value>,
}

/// What a connection leads to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ConnectionKind {
    /// PostgreSQL.
    Postgres,
    /// MySQL or MariaDB.
    Mysql,
    /// Kafka.
    Kafka,
    /// ClickHouse, by its HTTP interface.
    Clickhouse,
    /// A REST catalogue of Apache Iceberg.
    Iceberg,
}

/// Text, a number or true or false.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Scalar {
    /// Text.
    Text(String),
    /// A whole number.
    Integer(i64),
    /// A number.
    Float(f64),
    /// True or false.
    Boolean(bool),
}

impl fmt::Display for Scalar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => f.write_str(text),
            Self::Integer(number) => write!(f, "{number}"),
            Self::Float(number) => write!(f, "{number}"),
            Self::Boolean(value) => write!(f, "{value}"),
        }
    }
}

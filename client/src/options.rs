//! The command line of `lake-submit`. A flag wins over its environment variable. Edge: the only place that reads the
//! environment.
//!
//! Never here: what a verb does.

use std::io::IsTerminal;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::BoolishValueParser;
use clap::{ArgGroup, Parser, ValueEnum};
use lake_job::BranchName;
use lake_proto::{LOG_FILTER, quantity};
use tracing_subscriber::EnvFilter;

/// Where a master on this host listens without options.
pub(crate) const DEFAULT_MASTER: &str = "lake://127.0.0.1:7077";
pub(crate) const DEFAULT_WAREHOUSE: &str = "LAKE_DEFAULT_WAREHOUSE";

/// Submits a job to a lake cluster and follows it to its end, or runs it in this process.
///
/// Exit codes: 0 success, 2 invalid-job, 3 not-found, 4 conflict, 5 resource, 6 unavailable, 7 cancelled,
/// 8 data-quality, 9 denied, 70 internal, 130 detached by SIGINT (Ctrl-C) or SIGTERM while the
/// job goes on in the cluster; a job in this process is cancelled by them. Ctrl-C ends a local job
/// that keeps running with 0.
#[derive(Debug, Clone, Parser)]
#[command(name = "lake-submit", version, max_term_width = 100)]
#[command(group(
    ArgGroup::new("verb")
        .args(["job", "status", "kill", "pause", "resume", "logs", "list", "unschedule"])
        .required(true)
))]
pub struct Options {
    /// The job to run, or a PySpark program: `job.py`, with the options of spark-submit before it and its own behind it. So are
    /// notebooks: `.ipynb` and `.sql`.
    #[arg(value_name = "job.toml")]
    pub job: Option<PathBuf>,

    /// Its text, where it is in no file.
    #[arg(skip)]
    pub text: Option<String>,

    /// What is submitted in its place, for a PySpark program.
    #[arg(skip)]
    pub program: Option<lake_proto::v1::Program>,

    /// The job of that program, when its tables are published together.
    #[arg(skip)]
    pub program_job: Option<Box<lake_job::Pipeline>>,

    /// Whether the program was called as `spark-submit`.
    #[arg(skip)]
    pub is_spark: bool,

    /// Print the state of a submission (driver, application or submission id).
    #[arg(long, value_name = "ID")]
    pub status: Option<String>,

    /// End a submission.
    #[arg(long, value_name = "ID")]
    pub kill: Option<String>,

    /// Let a job that keeps running finish its round and begin no further one.
    #[arg(long, value_name = "ID")]
    pub pause: Option<String>,

    /// Let a paused job go on.
    #[arg(long, value_name = "ID")]
    pub resume: Option<String>,

    /// Print the log of a submission's driver.
    #[arg(long, value_name = "ID")]
    pub logs: Option<String>,

    /// List the latest submissions, the workers and the schedules.
    #[arg(long)]
    pub list: bool,

    /// Have the masters run the job by themselves, when its `[schedule]` says, each time with the options of this command.
    /// It takes the place of the schedule that the job had.
    #[arg(
        long,
        requires = "job",
        conflicts_with_all = ["show", "dry_run", "upgrade", "test", "backfill", "submission_id"]
    )]
    pub schedule: bool,

    /// End the schedule of this job. Runs that have begun go on.
    #[arg(long, value_name = "JOB")]
    pub unschedule: Option<String>,

    /// Go on printing the log until the driver has ended.
    #[arg(short, long, conflicts_with_all = ["job", "status", "kill", "pause", "resume", "list", "unschedule"])]
    pub follow: bool,

    /// Which of the driver's outputs to print.
    #[arg(long, value_enum, default_value = "stderr", env = "LAKE_LOG_STREAM", value_name = "NAME")]
    pub log_stream: LogStream,

    /// The masters: `lake://host:port[,host:port...]`; `spark://` means the same.
    #[arg(long, value_name = "URL", default_value = DEFAULT_MASTER, env = "LAKE_MASTER")]
    pub master: String,

    /// File with the token for the masters; without it LAKE_TOKEN, what a master on this host has left for its user, or
    /// ~/.config/lake/token.
    #[arg(long, value_name = "FILE", env = "LAKE_TOKEN_FILE", value_parser = str::parse::<PathBuf>)]
    pub token_file: Option<PathBuf>,

    /// Where the driver runs: on a worker, in this process with the cluster's workers, or all of it in this process. The default is that of a job.toml.
    #[arg(long, value_enum, value_name = "MODE", default_value = "cluster", env = "LAKE_DEPLOY_MODE")]
    pub deploy_mode: DeployMode,

    /// Value of a parameter of the job; may be repeated. Several in the environment variable: one a line.
    #[arg(
        long = "param",
        value_name = "NAME=VALUE",
        value_parser = parse_pair,
        value_delimiter = param_delimiter(),
        env = "LAKE_PARAM"
    )]
    pub params: Vec<(String, String)>,

    /// Override of a key of job.toml, for example `warehouse.root=/data/lake`; may be repeated.
    #[arg(
        long = "conf",
        value_name = "KEY=VALUE",
        value_parser = parse_pair,
        value_delimiter = '\n',
        env = "LAKE_CONF"
    )]
    pub overrides: Vec<(String, String)>,

    /// Warehouse of a job whose `warehouse.root` is missing or a relative path.
    #[arg(long, value_name = "PLACE", env = DEFAULT_WAREHOUSE)]
    pub default_warehouse: Option<String>,

    /// Run only these tables.
    #[arg(long, value_name = "TABLE,...", value_delimiter = ',', env = "LAKE_ONLY")]
    pub only: Vec<String>,

    /// Run this table and everything that depends on it.
    #[arg(long, value_name = "TABLE", env = "LAKE_FROM")]
    pub from: Option<String>,

    /// Go on from the step at which the last run failed, in a job with `publish = "together"`.
    #[arg(long = "continue", conflicts_with_all = ["dry_run", "upgrade", "test", "backfill", "schedule"])]
    pub continues: bool,

    /// Read production, and write beside it on this branch, which is made if it is not there. Exports and steps that follow
    /// PostgreSQL are left out.
    #[arg(
        long,
        value_name = "NAME",
        requires = "job",
        conflicts_with_all = ["upgrade", "verify", "repair", "test", "backfill", "schedule"]
    )]
    pub branch: Option<BranchName>,

    /// Repeat the steps of RUN on a branch, with its versions of tables, its parameters and its `now()`.
    #[arg(
        long,
        value_name = "RUN",
        requires = "job",
        conflicts_with_all = ["upgrade", "verify", "repair", "test", "backfill", "schedule", "dry_run", "continues", "submission_id"]
    )]
    pub reproduce: Option<String>,

    /// Fill every table from scratch.
    #[arg(long, env = "LAKE_FULL_REFRESH", value_parser = BoolishValueParser::new())]
    pub full_refresh: bool,

    /// Where to begin with inputs that are read only once, when it is not known what was read of them.
    #[arg(long, value_enum, value_name = "PLACE", env = "LAKE_START_AT", conflicts_with = "full_refresh")]
    pub start_at: Option<StartAt>,

    /// When the steps run, in place of `trigger` in job.toml: `once`, again and again (`5s`), or `continuous`.
    #[arg(long, value_name = "WHEN", env = "LAKE_TRIGGER")]
    pub trigger: Option<String>,

    /// When readers see what a run writes, in place of `publish` in job.toml: `each` write at once, or all `together` at its
    /// end. Also for a PySpark program.
    #[arg(long, value_name = "WHEN", requires = "job")]
    pub publish: Option<String>,

    /// Run only this table, on the rows in its quarantine: what passes the checks moves into the table.
    #[arg(long, value_name = "TABLE", env = "LAKE_REPLAY", conflicts_with = "upgrade")]
    pub replay: Option<String>,

    /// Check and plan the job, show its steps, and change nothing.
    #[arg(long, env = "LAKE_DRY_RUN", value_parser = BoolishValueParser::new(), conflicts_with = "no_wait")]
    pub dry_run: bool,

    /// Compare what the job gives in version 1 and in version 2, whose SQL is Spark's, and write version 2 into job.toml,
    /// unless it refuses a step. With --dry-run job.toml stays as it is. Runs in this process and writes no table.
    #[arg(long, requires = "job", conflicts_with_all = ["no_wait", "show"])]
    pub upgrade: bool,

    /// Compare tables that follow changes, those with `on_change = "apply"`, with what a run over everything gives. Runs in
    /// this process and writes no table. Exit code 8 when one has other rows.
    #[arg(
        long,
        requires = "job",
        conflicts_with_all = ["no_wait", "show", "dry_run", "upgrade", "test", "backfill", "schedule", "full_refresh", "replay"]
    )]
    pub verify: bool,

    /// As --verify for the tables that follow PostgreSQL, and mend the ranges of keys that differ. Runs in this process.
    #[arg(
        long,
        requires = "job",
        conflicts_with_all = ["no_wait", "show", "dry_run", "upgrade", "test", "backfill", "schedule", "full_refresh", "replay", "start_at"]
    )]
    pub repair: bool,

    /// Run the tests of the job, its `[[test]]` entries, in this process. Nothing is submitted, and no store is used. Exit
    /// code 8 when one fails.
    #[arg(
        long,
        requires = "job",
        conflicts_with_all = ["no_wait", "show", "dry_run", "upgrade", "full_refresh", "replay", "submission_id"]
    )]
    pub test: bool,

    /// Run the job once for each value of a parameter, oldest first: `ds=2026-01-01..2026-01-31`, `shop=1..9` or
    /// `country=de,fr`. A failed value does not stop the others, and the same command again leaves out what is done.
    #[arg(
        long,
        value_name = "NAME=VALUES",
        value_parser = parse_pair,
        requires = "job",
        conflicts_with_all = ["no_wait", "show", "dry_run", "upgrade", "full_refresh", "replay", "test"]
    )]
    pub backfill: Option<(String, String)>,

    /// With --backfill on a cluster: how many values are run at once.
    #[arg(
        long,
        value_name = "N",
        requires = "backfill",
        default_value = "1",
        value_parser = clap::value_parser!(u16).range(1..=100)
    )]
    pub parallel: u16,

    /// Print the driver's id and leave; in cluster mode only.
    #[arg(long, env = "LAKE_NO_WAIT", value_parser = BoolishValueParser::new())]
    pub no_wait: bool,

    /// Start the driver again when it was lost or failed for a reason that may pass; the default for a job.toml.
    #[arg(long, overrides_with = "no_supervise")]
    pub supervise: bool,

    /// Start the driver once.
    #[arg(long, env = "LAKE_NO_SUPERVISE", value_parser = BoolishValueParser::new(), overrides_with = "supervise")]
    pub no_supervise: bool,

    /// Name of the application in lists and the web page; default: the job's name.
    #[arg(long, env = "LAKE_NAME")]
    pub name: Option<String>,

    /// Cores the application may use at once; default: all. In local mode: threads.
    #[arg(
        long,
        value_name = "N",
        value_parser = clap::value_parser!(u32).range(1..),
        env = "LAKE_TOTAL_EXECUTOR_CORES"
    )]
    pub total_executor_cores: Option<u32>,

    /// Memory of the driver, in local mode of the whole run: `512m`, `8g`. Default: 512m, local: most of the host's.
    #[arg(long, value_name = "SIZE", value_parser = parse_memory, env = "LAKE_DRIVER_MEMORY")]
    pub driver_memory: Option<u64>,

    /// Directory for spilled data in local and client mode; default: the system's temporary directory.
    #[arg(long, value_name = "DIR", env = "LAKE_LOCAL_DIR")]
    pub local_dir: Option<PathBuf>,

    /// Identity of this submission: the same one sent twice runs once. A UUID; default: a fresh one.
    #[arg(long, value_name = "UUID", env = "LAKE_SUBMISSION_ID")]
    pub submission_id: Option<uuid::Uuid>,

    /// The run of a scheduler that starts this one, as `NAMESPACE/JOB/RUN`: catalogs of lineage show the job below it.
    /// Left out with --submission-id, because each try of a scheduler has another one.
    #[arg(long, value_name = "RUN", env = "OPENLINEAGE_PARENT_ID")]
    pub parent_run: Option<String>,

    /// How long the masters may be silent before giving up [default: 30] (90 while a run is followed)
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds, env = "LAKE_CONNECT_TIMEOUT")]
    pub connect_timeout: Option<Duration>,

    /// After success, print the first 20 rows of this table of the job, and how many it has; may be repeated.
    #[arg(long, value_name = "TABLE", env = "LAKE_SHOW", conflicts_with_all = ["no_wait", "dry_run"])]
    pub show: Vec<String>,

    /// What to print on standard output: text, or one JSON document. Progress goes to standard error.
    #[arg(long, value_enum, value_name = "FORMAT", default_value = "text", env = "LAKE_OUTPUT")]
    pub output: Output,

    /// Say more: the log of this process, progress as lines.
    #[arg(short, long, env = "LAKE_VERBOSE", value_parser = BoolishValueParser::new())]
    pub verbose: bool,

    /// What this process logs: a level, or a filter such as `info,lake_engine=debug`. Default: error, with -v info.
    #[arg(long, value_name = "FILTER", value_parser = parse_filter, env = "LAKE_LOG")]
    pub log_level: Option<String>,
}

/// Errors only, and none of steps: those are shown with the step and at the end.
const QUIET_LOG_FILTER: &str = "error,buoyant_kernel=off,krafka=off,pgwire_replication=off,lake_engine_driver::log=off";

impl Options {
    /// What this process logs, as a valid `tracing` filter.
    pub fn log_filter(&self) -> &str {
        self.log_level.as_deref().unwrap_or(if self.verbose { LOG_FILTER } else { QUIET_LOG_FILTER })
    }

    /// The keys of the job that the environment sets, each behind its variable. A flag hides the whole variable.
    pub(crate) fn keys_from_environment(&self) -> Vec<(&'static str, String)> {
        let mut keys = Vec::new();
        for (variable, prefix, given) in [("LAKE_CONF", "", &self.overrides), ("LAKE_PARAM", "params.", &self.params)] {
            let text = std::env::var(variable).unwrap_or_default();
            let pairs = text.split('\n').filter_map(|line| parse_pair(line).ok()).filter(|pair| given.contains(pair));
            keys.extend(pairs.map(|(key, _)| (variable, format!("{prefix}{key}"))));
        }
        if self.trigger.is_some() && self.trigger == std::env::var("LAKE_TRIGGER").ok() {
            keys.push(("LAKE_TRIGGER", "job.trigger".to_owned()));
        }
        keys
    }

    /// Whether this process may plan queries or read rows itself.
    pub(crate) fn runs_engine(&self) -> bool {
        let looks_at_job = self.dry_run || self.upgrade || self.verify || self.repair || self.test;
        let looks_at_tables = self.backfill.is_some() || self.reproduce.is_some() || !self.show.is_empty();
        self.job.is_some() && (self.deploy_mode != DeployMode::Cluster || looks_at_job || looks_at_tables)
    }
}

/// For programs, and for commands that must find the tables of a job where its runs write.
pub(crate) fn default_warehouse() -> Option<String> {
    std::env::var(DEFAULT_WAREHOUSE).ok().filter(|place| !place.is_empty())
}

/// What standard error can show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Terminal {
    /// Lines that were written can be drawn again.
    Redrawn {
        /// Also in colours.
        coloured: bool,
    },
    /// Lines only follow each other: a file, a pipe, a terminal that can do no more.
    Appended,
}

impl Terminal {
    /// What is behind this process's standard error; `TERM=dumb` and `NO_COLOR` are heeded.
    pub fn of_this_process() -> Self {
        let is_dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
        if !std::io::stderr().is_terminal() || is_dumb {
            return Self::Appended;
        }
        Self::Redrawn { coloured: std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty()) }
    }
}

/// Where the driver runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DeployMode {
    /// On a worker.
    Cluster,
    /// In this process; its queries run on the workers.
    Client,
    /// In this process, and its queries too.
    Local,
}

impl DeployMode {
    /// Its name on the command line and on the wire.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::Client => "client",
            Self::Local => "local",
        }
    }
}

/// What standard output gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// For people and for scripts written for spark-submit.
    Text,
    /// One document.
    Json,
}

/// Where to begin with an input that is read only once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum StartAt {
    /// With what arrives from now on.
    Now,
    /// With all that it has.
    Beginning,
}

/// An output of a driver.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum LogStream {
    /// What the driver logs.
    Stderr,
    /// What it prints.
    Stdout,
}

impl LogStream {
    /// Its name on the wire.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Stderr => "stderr",
            Self::Stdout => "stdout",
        }
    }
}

pub(crate) fn parse_pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.trim().is_empty() => Ok((name.trim().to_owned(), value.to_owned())),
        _ => Err("expected NAME=VALUE".to_owned()),
    }
}

/// Only the variable is split into lines: a value with a line break must not set another parameter. Clap has one delimiter for both.
fn param_delimiter() -> Option<char> {
    let is_given =
        std::env::args_os().any(|word| word == "--param" || word.as_encoded_bytes().starts_with(b"--param="));
    (std::env::var_os("LAKE_PARAM").is_some() && !is_given).then_some('\n')
}

pub(crate) fn parse_memory(text: &str) -> Result<u64, String> {
    match quantity::parse_bytes(text)? {
        bytes if bytes >= 1 << 20 => Ok(bytes),
        _ => Err(format!("'{text}' is less than 1m")),
    }
}

fn parse_filter(text: &str) -> Result<String, String> {
    EnvFilter::try_new(text).map_err(|error| error.to_string())?;
    Ok(text.to_owned())
}

fn parse_seconds(text: &str) -> Result<Duration, String> {
    let seconds: f64 = text.trim_end_matches('s').parse().map_err(|_| "expected a number of seconds".to_owned())?;
    Duration::try_from_secs_f64(seconds).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(arguments: &[&str]) -> Result<Options, clap::Error> {
        Options::try_parse_from([&["lake-submit"], arguments].concat())
    }

    #[test]
    fn the_definition_is_consistent() {
        <Options as clap::CommandFactory>::command().debug_assert();
    }

    #[test]
    fn the_engine_runs_here_unless_all_is_left_to_the_cluster() {
        for (line, expected) in [
            ("job.toml", false),
            ("job.toml --no-wait", false),
            ("job.toml --schedule", false),
            ("--list --deploy-mode local", false),
            ("job.toml --deploy-mode local", true),
            ("job.toml --deploy-mode client", true),
            ("job.toml --dry-run", true),
            ("job.toml --upgrade", true),
            ("job.toml --verify", true),
            ("job.toml --test", true),
            ("job.toml --backfill day=1,2", true),
            ("job.toml --show a.b", true),
        ] {
            let words: Vec<&str> = line.split_whitespace().collect();
            assert_eq!(parse(&words).unwrap().runs_engine(), expected, "{line}");
        }
    }

    #[test]
    fn verbs_exclude_each_other_and_one_is_needed() {
        for arguments in [
            &["job.toml"][..],
            &["--status", "a"],
            &["--kill", "a"],
            &["--pause", "a"],
            &["--resume", "a"],
            &["--logs", "a", "-f"],
            &["--list"],
        ] {
            assert!(parse(arguments).is_ok(), "{arguments:?}");
        }
        for arguments in [
            &[][..],
            &["job.toml", "--list"],
            &["--unschedule", "a", "--list"],
            &["--schedule"],
            &["--status", "a", "--kill", "a"],
            &["--pause", "a", "--resume", "a"],
            &["--list", "-f"],
        ] {
            assert_eq!(parse(arguments).unwrap_err().exit_code(), 2, "{arguments:?}");
        }
    }

    #[test]
    fn every_flag_of_a_submission_is_read() {
        let options = parse(&[
            "--master",
            "spark://a:1,b:2",
            "--deploy-mode",
            "client",
            "--param",
            "ds=2026-01-01",
            "--param",
            "q=a=b,c",
            "--only",
            "a.b,c.d",
            "--from",
            "a.b",
            "--full-refresh",
            "--replay",
            "e.f",
            "--no-supervise",
            "--name",
            "n",
            "--total-executor-cores",
            "3",
            "--driver-memory",
            "2g",
            "--conf",
            "warehouse.root=/x",
            "--output",
            "json",
            "-v",
            "job.toml",
        ])
        .unwrap();
        assert_eq!(options.deploy_mode, DeployMode::Client);
        assert_eq!(options.params, [("ds".into(), "2026-01-01".into()), ("q".into(), "a=b,c".into())]);
        assert_eq!(options.overrides, [("warehouse.root".into(), "/x".into())]);
        assert_eq!(options.only, ["a.b", "c.d"]);
        assert_eq!(options.replay.as_deref(), Some("e.f"));
        assert_eq!((options.driver_memory, options.total_executor_cores), (Some(2 << 30), Some(3)));
        assert!(options.no_supervise && options.full_refresh && options.verbose && !options.no_wait);
        assert_eq!(options.connect_timeout, None);
    }

    #[test]
    fn a_job_begins_anew_or_somewhere_else() {
        assert_eq!(parse(&["job.toml"]).unwrap().start_at, None);
        assert_eq!(parse(&["job.toml", "--start-at", "now"]).unwrap().start_at, Some(StartAt::Now));
        assert!(parse(&["job.toml", "--start-at", "now", "--full-refresh"]).is_err());
    }

    #[test]
    fn the_last_of_supervise_and_no_supervise_wins() {
        assert!(!parse(&["job.toml", "--no-supervise", "--supervise"]).unwrap().no_supervise);
        assert!(parse(&["job.toml", "--supervise", "--no-supervise"]).unwrap().no_supervise);
    }

    #[test]
    fn the_log_is_quiet_unless_it_is_asked_for_and_a_broken_filter_is_refused() {
        let filter = |arguments: &[&str]| parse(arguments).unwrap().log_filter().to_owned();
        assert_eq!(filter(&["job.toml", "--log-level", "info,lake_engine=debug"]), "info,lake_engine=debug");
        assert_eq!(filter(&["job.toml", "--log-level", "warn", "-v"]), "warn");
        assert_eq!(filter(&["job.toml", "-v"]), LOG_FILTER);
        assert_eq!(filter(&["job.toml"]), QUIET_LOG_FILTER);
        // A step that waits for another one of its job to read the database's log is no error.
        assert!(QUIET_LOG_FILTER.contains("pgwire_replication=off"));
        assert_eq!(parse(&["job.toml", "--log-level", "lake_engine=loud"]).unwrap_err().exit_code(), 2);
    }

    #[test]
    fn sizes_follow_spark() {
        assert_eq!(parse_memory("512m"), Ok(512 << 20));
        assert_eq!(parse_memory("8G"), Ok(8 << 30));
        assert_eq!(parse_memory("1048576"), Ok(1 << 20));
        for text in ["", "m", "1x", "-1g", "1k", "99999999999t"] {
            assert!(parse_memory(text).is_err(), "{text}");
        }
    }
}

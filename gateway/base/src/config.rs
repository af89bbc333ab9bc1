//! The gateway's configuration: file, then environment, then flags; validated once before anything starts. Edge: the only
//! place that reads the environment.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, ArgMatches, CommandFactory, FromArgMatches, Parser};
use lake_proto::host::memory_bytes;
use lake_proto::pools::Pools;
use lake_proto::{Fault, quantity};
use lake_settings::{Settings, certified, invalid, listed, read_pools, spelled_as_called};
pub use lake_telemetry::LogFormat;
use serde::Deserialize;

/// What the program is called. One of several names acts by the one that it is started with.
pub const NAME: &str = "lake-gateway";
const SMALLEST_MEMORY: u64 = 256 << 20;
const SMALLEST_QUERY_MEMORY: u64 = 64 << 10;

/// What the gateway runs with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// Folder or URL with the tables.
    pub warehouse: String,
    /// Name or address that it listens at.
    pub host: String,
    /// Port for clients of PostgreSQL; 0 takes a free one.
    pub port: u16,
    /// Port for clients of Flight SQL; 0 takes a free one.
    pub flight_port: u16,
    /// Port for clients of Spark Connect; 0 takes a free one.
    pub connect_port: u16,
    /// Port for pages, health, metrics and the Iceberg catalogue; 0 takes a free one.
    pub http_port: u16,
    /// Names beside its own under which that port is asked for; one that begins with a dot stands for all below it, `*` for
    /// all.
    pub webui_allowed_hosts: Vec<String>,
    /// Folders whose files programs of Spark may read, between commas.
    pub allow_local: String,
    /// Files job.toml whose endpoints are answered over HTTP.
    pub endpoints: Vec<String>,
    /// Folders where programs of Spark may write files, which they may read, too, between commas.
    pub allow_write: String,
    /// Databases that programs of Spark may read, `host` or `host:port`, between commas.
    pub allow_databases: String,
    /// The Python that runs functions of programs of Spark. Without it there are none.
    pub python: Option<PathBuf>,
    /// Memory that functions may have in each of its processes.
    pub python_memory_bytes: usize,
    /// The longest that a function may take for a batch of rows or a group; zero is no limit.
    pub python_timeout: Duration,
    /// File with the users. Without it every client is who it says.
    pub users: Option<PathBuf>,
    /// The provider of single sign-on, whose users count besides those of the file.
    pub oidc: Option<lake_oidc::Settings>,
    /// How long the audit keeps events; zero for no audit.
    pub audit_retention: Duration,
    /// Whether other hosts may connect without users.
    pub is_insecure: bool,
    /// Files with the certificate and its key. With them clients must encrypt what they send.
    pub tls: Option<(PathBuf, PathBuf)>,
    /// Clients at once. At least 1.
    pub max_connections: usize,
    /// The longest that a statement may take, unless its client chooses another limit; zero is no limit.
    pub statement_timeout: Duration,
    /// The longest that a statement may take, whatever its client chooses; zero is no limit.
    pub max_statement_timeout: Duration,
    /// Queries that run at once; others wait. At least 1.
    pub max_queries: usize,
    /// How teams share the gateway.
    pub pools: Pools,
    /// The longest that a query waits for others to end; zero is no limit.
    pub queue_timeout: Duration,
    /// The longest that a query waits for its client to read on; zero is no limit.
    pub read_timeout: Duration,
    /// Rows that an answer may have; zero is no limit.
    pub max_rows: u64,
    /// Memory that one query may have out of that of all.
    pub query_memory_bytes: usize,
    /// Memory for answers that are remembered; zero is none.
    pub result_cache_bytes: usize,
    /// Masters of a cluster whose workers run large queries.
    pub master: Option<String>,
    /// A query that reads more bytes of the tables than this runs there.
    pub cluster_above_bytes: u64,
    /// Cores that one query may use. At least 1.
    pub cores: usize,
    /// Limit of the resident memory of the process. At least 256 MiB.
    pub memory_bytes: usize,
    /// Where queries write what does not fit.
    pub work_dir: PathBuf,
    /// How log lines look.
    pub log_format: LogFormat,
    /// What is logged, as a `tracing` filter.
    pub log_level: String,
}

/// What the command line asks for.
#[derive(Debug)]
pub enum Request {
    /// Run the daemon.
    Run(Box<Config>),
    /// Print this text and end.
    Dump(String),
}

#[derive(Debug, Default, Parser, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[command(
    args_override_self = true,
    name = NAME,
    version,
    disable_help_flag = true,
    about = "Lets clients of PostgreSQL, Arrow Flight SQL and Spark Connect read the tables of a warehouse",
    override_usage = "lake gateway --warehouse <ROOT> [OPTIONS]\n       lake gateway user <NAME>",
    after_help = "Examples:\n  lake gateway --warehouse ./warehouse\n  psql -h localhost -U me\n\n  \
                  lake gateway user ann >> users\n  lake gateway --warehouse s3://lake/warehouse --host 0.0.0.0 --users users\n\n\
                  SIGTERM and SIGINT end it. Running statements end with an error.\n\n\
                  Every option is also an environment variable and a key of --config FILE (TOML, the long name with \
                  '_' for '-'). Flags win over the environment, the environment over the file."
)]
struct Flags {
    /// Folder or URL that jobs write their tables to, such as s3://lake/warehouse
    #[arg(short, long, env = "LAKE_GATEWAY_WAREHOUSE", value_name = "ROOT")]
    warehouse: Option<String>,
    /// Name or address to listen at; one that other hosts reach needs --users or --insecure [default: 127.0.0.1]
    #[arg(short = 'h', long, env = "LAKE_GATEWAY_HOST")]
    host: Option<String>,
    /// Port for clients of PostgreSQL, 0 for any [default: 5432]
    #[arg(short, long, env = "LAKE_GATEWAY_PORT")]
    port: Option<u16>,
    /// Port for clients of Arrow Flight SQL, such as ADBC, 0 for any [default: 32010]
    #[arg(long, env = "LAKE_GATEWAY_FLIGHT_PORT", value_name = "PORT")]
    flight_port: Option<u16>,
    /// Port for clients of Spark Connect, such as PySpark, 0 for any [default: 15002]
    #[arg(long, env = "LAKE_GATEWAY_CONNECT_PORT", value_name = "PORT")]
    connect_port: Option<u16>,
    /// Port for the pages, the Iceberg catalog, /healthz and /metrics over HTTP, 0 for any [default: 8082]
    #[arg(long, env = "LAKE_GATEWAY_HTTP_PORT", value_name = "PORT")]
    http_port: Option<u16>,
    /// More names under which the HTTP port may be asked for, separated by commas: another name in 'Host' is refused.
    /// '.example.org' is every name below, '*' every name [default: none]
    #[arg(long, env = "LAKE_GATEWAY_WEBUI_ALLOWED_HOSTS", value_name = "NAMES")]
    webui_allowed_hosts: Option<String>,
    /// Folders of this host or in object stores whose files PySpark programs may read, separated by commas. They must be apart from
    /// the warehouse [default: none]
    #[arg(long, env = "LAKE_GATEWAY_ALLOW_LOCAL", value_name = "DIR,...")]
    allow_local: Option<String>,
    /// Files job.toml, separated by commas, whose [[endpoint]] the HTTP port answers below /data/ [default: none]
    #[arg(long, env = "LAKE_GATEWAY_ENDPOINTS", value_name = "FILE,...")]
    endpoints: Option<String>,
    /// Folders of this host or in object stores where PySpark programs may write files, and read them, separated by commas [default: none]
    #[arg(long, env = "LAKE_GATEWAY_ALLOW_WRITE", value_name = "DIR,...")]
    allow_write: Option<String>,
    /// Database servers that PySpark programs may read with an account of their own, separated by commas [default: none]
    #[arg(long, env = "LAKE_GATEWAY_ALLOW_DATABASES", value_name = "HOST[:PORT],...")]
    allow_databases: Option<String>,
    /// Python with pyspark-client and pandas that runs the functions of PySpark programs, such as /opt/venv/bin/python. Its
    /// processes can read and write what the gateway's system user can [default: no functions are run]
    #[arg(long, env = "LAKE_GATEWAY_PYTHON", value_name = "PATH")]
    python: Option<PathBuf>,
    /// Memory that functions may take in each process of --python [default: 1g]
    #[arg(long, env = "LAKE_GATEWAY_PYTHON_MEMORY", value_name = "SIZE")]
    python_memory: Option<String>,
    /// The longest that such a function may take for a batch of rows or a group; 0 for no limit [default: 10m]
    #[arg(long, env = "LAKE_GATEWAY_PYTHON_TIMEOUT", value_name = "TIME")]
    python_timeout: Option<String>,
    /// File with a line for each user, as 'lake gateway user NAME' prints it; read at each login and statement
    #[arg(long, env = "LAKE_GATEWAY_USERS", value_name = "FILE")]
    users: Option<PathBuf>,
    /// File with the provider of single sign-on (OpenID Connect)
    #[arg(long, env = "LAKE_GATEWAY_OIDC_FILE", value_name = "FILE")]
    oidc_file: Option<PathBuf>,
    /// How long lake_system.audit keeps logins and statements; 0 for no audit [default: 90d with --users or --oidc-file, else 0]
    #[arg(long, env = "LAKE_GATEWAY_AUDIT_RETENTION", value_name = "TIME")]
    audit_retention: Option<String>,
    /// Let other hosts connect without a password
    #[arg(long, env = "LAKE_GATEWAY_INSECURE", action = ArgAction::SetTrue)]
    insecure: Option<bool>,
    /// File with the certificate, in PEM; with it, only encrypted connections are taken
    #[arg(long, env = "LAKE_GATEWAY_TLS_CERT", value_name = "FILE")]
    tls_cert: Option<PathBuf>,
    /// File with the key of --tls-cert, in PEM
    #[arg(long, env = "LAKE_GATEWAY_TLS_KEY", value_name = "FILE")]
    tls_key: Option<PathBuf>,
    /// Clients at once; others are refused [default: 100]
    #[arg(long, env = "LAKE_GATEWAY_MAX_CONNECTIONS", value_name = "N")]
    max_connections: Option<usize>,
    /// The longest that a statement may take, unless its client sets statement_timeout; 0 for no limit [default: 0]
    #[arg(long, env = "LAKE_GATEWAY_STATEMENT_TIMEOUT", value_name = "TIME")]
    statement_timeout: Option<String>,
    /// The longest that a statement may take, whatever its client sets; 0 for no limit [default: 0]
    #[arg(long, env = "LAKE_GATEWAY_MAX_STATEMENT_TIMEOUT", value_name = "TIME")]
    max_statement_timeout: Option<String>,
    /// Queries that run at once; others wait in a queue [default: 32]
    #[arg(long, env = "LAKE_GATEWAY_MAX_QUERIES", value_name = "N")]
    max_queries: Option<usize>,
    /// TOML file with pools: the weights and limits of teams [default: one pool]
    #[arg(long, env = "LAKE_GATEWAY_POOLS_FILE", value_name = "FILE")]
    pools_file: Option<PathBuf>,
    /// The longest that a query waits in the queue; 0 for no limit [default: 5m]
    #[arg(long, env = "LAKE_GATEWAY_QUEUE_TIMEOUT", value_name = "TIME")]
    queue_timeout: Option<String>,
    /// End a query whose client has read nothing for so long; 0 for no limit [default: 30m]
    #[arg(long, env = "LAKE_GATEWAY_READ_TIMEOUT", value_name = "TIME")]
    read_timeout: Option<String>,
    /// Rows that an answer may have; one with more ends with an error; 0 for no limit [default: 0]
    #[arg(long, env = "LAKE_GATEWAY_MAX_ROWS", value_name = "N")]
    max_rows: Option<u64>,
    /// Memory that one query may have before it writes to disk or fails [default: that of all queries]
    #[arg(long, env = "LAKE_GATEWAY_QUERY_MEMORY", value_name = "SIZE")]
    query_memory: Option<String>,
    /// Memory for small answers, which are given again until their tables change; 0 for none [default: 64m, at most 1/16 of --memory]
    #[arg(long, env = "LAKE_GATEWAY_RESULT_CACHE", value_name = "SIZE")]
    result_cache: Option<String>,
    /// Masters of a cluster whose workers run large queries: lake://host:port[,host:port...] [default: all run here]
    #[arg(long, env = "LAKE_GATEWAY_MASTER", value_name = "URL")]
    master: Option<String>,
    /// Run all queries here, without a cluster, as without --master
    #[arg(long, env = "LAKE_GATEWAY_LOCAL", action = ArgAction::SetTrue)]
    local: Option<bool>,
    /// A query that reads more of the tables than this runs on the cluster [default: 64m]
    #[arg(long, env = "LAKE_GATEWAY_CLUSTER_ABOVE", value_name = "SIZE")]
    cluster_above: Option<String>,
    /// Cores that one query may use [default: all cores]
    #[arg(short, long, env = "LAKE_GATEWAY_CORES")]
    cores: Option<usize>,
    /// Limit of this process's memory, for example 8g [default: 3/4 of the host's or container's]
    #[arg(short, long, env = "LAKE_GATEWAY_MEMORY")]
    memory: Option<String>,
    /// Directory for what does not fit into memory [default: ./work]
    #[arg(short = 'd', long, env = "LAKE_GATEWAY_DIR")]
    work_dir: Option<PathBuf>,
    /// Log lines on stderr [default: text]
    #[arg(long, env = "LAKE_LOG_FORMAT")]
    log_format: Option<LogFormat>,
    /// What is logged: a level, or a filter like lake_gateway=debug [default: info]
    #[arg(long, env = "LAKE_GATEWAY_LOG_LEVEL", value_name = "FILTER")]
    log_level: Option<String>,
    /// TOML file with any of these options
    #[arg(long, env = "LAKE_GATEWAY_CONFIG")]
    #[serde(skip)]
    config: Option<PathBuf>,
    /// Print the effective values with their origin and end
    #[arg(long)]
    #[serde(skip)]
    dump_config: bool,
    /// Print help
    #[arg(long, action = ArgAction::Help)]
    #[serde(skip)]
    help: Option<bool>,
}

/// The definition of the daemon's command line.
pub fn command() -> clap::Command {
    Flags::command()
}

/// Reads the command line (with the program's name first), the environment and the file it names. Prints help or usage and
/// ends the process when the command line asks for it or is not valid.
///
/// # Errors
/// `invalid-job` when a value or the file is not valid.
pub fn read(arguments: Vec<String>) -> Result<Request, Fault> {
    effective(parse_flags(&arguments))
}

/// The first part of [`read`], which opens no file. Prints help or usage and ends the process as that does.
pub fn parse_flags(arguments: &[String]) -> ArgMatches {
    spelled_as_called(Flags::command(), arguments.first().map_or(NAME, String::as_str)).get_matches_from(arguments)
}

fn effective(matches: ArgMatches) -> Result<Request, Fault> {
    let mut flags = Flags::from_arg_matches(&matches).map_err(|error| invalid(error.to_string()))?;
    let (file, is_dump) = (flags.config.take(), flags.dump_config);
    let mut settings = Settings::read(matches, flags, file.as_deref())?;
    let config = picked(&mut settings)?;
    if is_dump {
        return Ok(Request::Dump(settings.dump()));
    }
    validate(&config)?;
    Ok(Request::Run(Box::new(config)))
}

/// In the order in which they are shown.
fn picked(settings: &mut Settings<Flags>) -> Result<Config, Fault> {
    let here = memory_bytes().map_or(1 << 30, |total| (total / 4 * 3).max(SMALLEST_MEMORY));
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let warehouse = settings.pick("warehouse", |keys| &keys.warehouse, String::new());
    let host = settings.pick("host", |keys| &keys.host, "127.0.0.1".to_owned());
    let port = settings.pick("port", |keys| &keys.port, 5432);
    let flight_port = settings.pick("flight_port", |keys| &keys.flight_port, 32_010);
    let connect_port = settings.pick("connect_port", |keys| &keys.connect_port, 15_002);
    let http_port = settings.pick("http_port", |keys| &keys.http_port, 8082);
    let allowed_hosts = settings.pick("webui_allowed_hosts", |keys| &keys.webui_allowed_hosts, String::new());
    let allow_local = settings.pick("allow_local", |keys| &keys.allow_local, String::new());
    let endpoints = settings.pick("endpoints", |keys| &keys.endpoints, String::new());
    let allow_write = settings.pick("allow_write", |keys| &keys.allow_write, String::new());
    let allow_databases = settings.pick("allow_databases", |keys| &keys.allow_databases, String::new());
    let python = settings.pick("python", |keys| &keys.python, PathBuf::new());
    let python_memory = settings.pick("python_memory", |keys| &keys.python_memory, "1g".to_owned());
    let python_timeout = settings.pick("python_timeout", |keys| &keys.python_timeout, "10m".to_owned());
    let users = settings.pick("users", |keys| &keys.users, PathBuf::new());
    let oidc = lake_oidc::Settings::read(&settings.pick("oidc_file", |keys| &keys.oidc_file, PathBuf::new()))?;
    let retention = if users.as_os_str().is_empty() && oidc.is_none() { "0" } else { "90d" };
    let retention = settings.pick("audit_retention", |keys| &keys.audit_retention, retention.to_owned());
    let is_insecure = settings.pick("insecure", |keys| &keys.insecure, false);
    let certificate = settings.pick("tls_cert", |keys| &keys.tls_cert, PathBuf::new());
    let key = settings.pick("tls_key", |keys| &keys.tls_key, PathBuf::new());
    let max_connections = settings.pick("max_connections", |keys| &keys.max_connections, 100);
    let timeout = settings.pick("statement_timeout", |keys| &keys.statement_timeout, "0".to_owned());
    let max_timeout = settings.pick("max_statement_timeout", |keys| &keys.max_statement_timeout, "0".to_owned());
    let max_queries = settings.pick("max_queries", |keys| &keys.max_queries, 32);
    let queue_timeout = settings.pick("queue_timeout", |keys| &keys.queue_timeout, "5m".to_owned());
    let read_timeout = settings.pick("read_timeout", |keys| &keys.read_timeout, "30m".to_owned());
    let max_rows = settings.pick("max_rows", |keys| &keys.max_rows, 0);
    let master = settings.pick("master", |keys| &keys.master, String::new());
    if settings.pick("local", |keys| &keys.local, false) && !master.is_empty() {
        return Err(invalid("--local is without a cluster, and --master names one: leave out one of them"));
    }
    let above = settings.pick("cluster_above", |keys| &keys.cluster_above, "64m".to_owned());
    let cores = settings.pick("cores", |keys| &keys.cores, cores);
    let memory = settings.pick("memory", |keys| &keys.memory, here.to_string());
    let result_cache = settings.pick("result_cache", |keys| &keys.result_cache, default_result_cache(&memory));
    let query_memory = settings.pick("query_memory", |keys| &keys.query_memory, memory.clone());
    let bytes = |key: &str, size: &str| {
        let bytes = quantity::parse_bytes(size).map_err(|why| invalid(format!("{key}: {why}")))?;
        usize::try_from(bytes).map_err(|_| invalid(format!("{key} is more than this host can address")))
    };
    let time = |key: &str, text: &str| quantity::parse_duration(text).map_err(|why| invalid(format!("{key}: {why}")));
    let given = |path: &PathBuf| !path.as_os_str().is_empty();
    Ok(Config {
        warehouse,
        host,
        port,
        flight_port,
        connect_port,
        http_port,
        webui_allowed_hosts: listed(&allowed_hosts),
        allow_local,
        endpoints: listed(&endpoints),
        allow_write,
        allow_databases,
        python: Some(python).filter(given),
        python_memory_bytes: bytes("python_memory", &python_memory)?,
        python_timeout: time("python_timeout", &python_timeout)?,
        users: Some(users).filter(given),
        oidc,
        audit_retention: time("audit_retention", &retention)?,
        is_insecure,
        tls: certified("--tls", certificate, key)?,
        max_connections,
        statement_timeout: time("statement_timeout", &timeout)?,
        max_statement_timeout: time("max_statement_timeout", &max_timeout)?,
        max_queries,
        pools: read_pools(&settings.pick("pools_file", |keys| &keys.pools_file, PathBuf::new()))?,
        queue_timeout: time("queue_timeout", &queue_timeout)?,
        read_timeout: time("read_timeout", &read_timeout)?,
        max_rows,
        query_memory_bytes: bytes("query_memory", &query_memory)?,
        result_cache_bytes: bytes("result_cache", &result_cache)?,
        master: Some(master).filter(|master| !master.is_empty()),
        cluster_above_bytes: quantity::parse_bytes(&above).map_err(|why| invalid(format!("cluster_above: {why}")))?,
        cores,
        memory_bytes: bytes("memory", &memory)?,
        work_dir: settings.pick("work_dir", |keys| &keys.work_dir, PathBuf::from("./work")),
        log_format: settings.pick("log_format", |keys| &keys.log_format, LogFormat::Text),
        log_level: settings.pick("log_level", |keys| &keys.log_level, lake_proto::LOG_FILTER.to_owned()),
    })
}

impl Config {
    /// Whether clients must prove their names.
    pub const fn has_logins(&self) -> bool {
        self.users.is_some() || self.oidc.is_some()
    }
}

fn validate(config: &Config) -> Result<(), Fault> {
    if config.warehouse.is_empty() {
        return Err(invalid("no warehouse: give --warehouse with the folder or URL that jobs write their tables to"));
    }
    if !config.has_logins() && config.pools.iter().any(|pool| !pool.members.is_empty()) {
        return Err(invalid("--pools-file lists members, but clients prove no name: give --users, too"));
    }
    if !config.max_statement_timeout.is_zero() && config.statement_timeout > config.max_statement_timeout {
        return Err(invalid("--statement-timeout is above --max-statement-timeout: lower it, or leave it out"));
    }
    for (key, value) in
        [("max_connections", config.max_connections), ("max_queries", config.max_queries), ("cores", config.cores)]
    {
        if value == 0 {
            return Err(invalid(format!("{key} is 0: expected at least 1")));
        }
    }
    if u64::try_from(config.memory_bytes).is_ok_and(|bytes| bytes < SMALLEST_MEMORY) {
        return Err(invalid("memory is too small for queries: expected at least 256m"));
    }
    if u64::try_from(config.query_memory_bytes).is_ok_and(|bytes| bytes < SMALLEST_QUERY_MEMORY) {
        return Err(invalid("query_memory is too small for a query: expected at least 64k"));
    }
    Ok(())
}

fn default_result_cache(memory: &str) -> String {
    format!("{}m", quantity::parse_bytes(memory).map_or(64, |bytes| ((bytes / 16) >> 20).min(64)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(arguments: &[&str]) -> Result<Request, Fault> {
        let arguments = std::iter::once(NAME).chain(arguments.iter().copied());
        effective(Flags::command().try_get_matches_from(arguments).unwrap())
    }

    #[test]
    fn a_gateway_needs_a_warehouse_and_listens_on_loopback() {
        let Request::Run(config) = parse(&["--warehouse", "w"]).unwrap() else { panic!("expected a run") };
        assert_eq!((config.warehouse.as_str(), config.host.as_str(), config.port), ("w", "127.0.0.1", 5432));
        assert_eq!((config.flight_port, config.connect_port, config.http_port), (32_010, 15_002, 8082));
        assert_eq!((config.users, config.is_insecure, config.tls), (None, false, None));
        assert_eq!((config.max_connections, config.statement_timeout), (100, Duration::ZERO));
        assert_eq!((config.max_queries, config.queue_timeout), (32, Duration::from_secs(300)));
        assert_eq!((config.read_timeout, config.max_rows), (Duration::from_secs(1_800), 0));
        assert_eq!((&config.python, config.python_memory_bytes), (&None, 1 << 30));
        assert_eq!((config.query_memory_bytes, config.result_cache_bytes), (config.memory_bytes, 64 << 20));
        assert_eq!((config.master, config.cluster_above_bytes), (None, 64 << 20));
        let Request::Run(local) = parse(&["--warehouse", "w", "--local"]).unwrap() else { panic!("expected a run") };
        assert_eq!(local.master, None);
        assert!(parse(&[]).unwrap_err().message.contains("--warehouse"));
    }

    #[test]
    fn a_file_has_the_same_keys_and_a_dump_is_such_a_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("gateway.toml");
        std::fs::write(&path, "warehouse = \"w\"\nport = 0\nstatement_timeout = \"5m\"\ninsecure = true\n").unwrap();
        let file = path.to_str().unwrap();
        let Request::Run(config) = parse(&["--config", file, "-p", "7"]).unwrap() else { panic!("expected a run") };
        assert_eq!((config.port, config.statement_timeout), (7, Duration::from_secs(300)));
        assert!(config.is_insecure);
        let Request::Dump(text) = parse(&["--config", file, "--dump-config"]).unwrap() else {
            panic!("expected a dump");
        };
        assert!(text.contains("port = 0 # file") && text.contains("max_connections = 100 # default"), "{text}");
        toml::from_str::<Flags>(&text).unwrap();
    }

    #[test]
    fn what_cannot_be_is_refused_before_anything_starts() {
        for arguments in [
            &["--warehouse", "w", "--tls-cert", "c.pem"][..],
            &["--warehouse", "w", "--max-connections", "0"],
            &["--warehouse", "w", "--memory", "1m"],
            &["--warehouse", "w", "--max-queries", "0"],
            &["--warehouse", "w", "--query-memory", "1k"],
            &["--warehouse", "w", "--queue-timeout", "later"],
            &["--warehouse", "w", "--result-cache", "off"],
            &["--warehouse", "w", "--statement-timeout", "soon"],
            &["--warehouse", "w", "--statement-timeout", "2m", "--max-statement-timeout", "1m"],
            &["--warehouse", "w", "--cluster-above", "much"],
            &["--warehouse", "w", "--local", "--master", "lake://h1:7077"],
        ] {
            assert_eq!(parse(arguments).unwrap_err().code, "config", "{arguments:?}");
        }
    }
}

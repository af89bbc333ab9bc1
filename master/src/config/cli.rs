//! Flags, environment and file, merged, with the origin of each value. Edge.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{ArgAction, CommandFactory, FromArgMatches, Parser, Subcommand};
use lake_proto::Fault;
use lake_proto::quantity::parse_duration;
use lake_raft::{Directory, Member};
use lake_settings::{Settings, certified, invalid, listed, read_pools, spelled_as_called};
use serde::Deserialize;

use super::{Config, LogFormat, Protection};
use crate::operate::{self, Members};
use crate::{audit, beginning};

/// The most that may be asked for with --max-queued-applications.
const MOST_QUEUED: u64 = 1_000_000;
/// The most that may be asked for with --history-max-count.
const MOST_KEPT: u64 = 1_000_000;

/// The leading daemon of a lake cluster: accepts jobs, places their drivers, schedules their queries.
///
/// Each option is also an environment variable and a key of the file given by --config (without the dashes in front,
/// with '_' for '-'). A flag is stronger than the environment, the environment stronger than the file.
#[derive(Debug, Default, Parser, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[command(
    name = "lake-master",
    version,
    disable_help_flag = true,
    disable_help_subcommand = true,
    args_conflicts_with_subcommands = true,
    after_help = EXAMPLES
)]
struct Flags {
    /// Host to bind and to be reached at [default: 127.0.0.1]
    #[arg(short = 'h', long, env = "LAKE_MASTER_HOST")]
    host: Option<String>,
    /// gRPC port for workers, drivers and clients; 0 takes a free one [default: 7077]
    #[arg(short = 'p', long, env = "LAKE_MASTER_PORT")]
    port: Option<u16>,
    /// HTTP port of the page, /api/v1, /metrics, /healthz and /readyz; 0 takes a free one [default: 8080]
    #[arg(long, env = "LAKE_MASTER_WEBUI_PORT")]
    webui_port: Option<u16>,
    /// More names under which the page, /api/v1 and the REST port may be asked for, separated by commas: another name in
    /// 'Host' is refused. '.example.org' is every name below, '*' every name [default: none]
    #[arg(long, env = "LAKE_MASTER_WEBUI_ALLOWED_HOSTS", value_name = "NAMES")]
    webui_allowed_hosts: Option<String>,
    /// File with the certificate of the page, /api/v1 and the REST port, in PEM: they then speak TLS alone. Read again when it
    /// was replaced [default: none]
    #[arg(long, env = "LAKE_MASTER_WEBUI_CERT", value_name = "FILE")]
    webui_cert: Option<PathBuf>,
    /// File with the key of --webui-cert, in PEM
    #[arg(long, env = "LAKE_MASTER_WEBUI_KEY", value_name = "FILE")]
    webui_key: Option<PathBuf>,
    /// Take tokens for the page, /api/v1 and the REST port from other hosts without TLS, where another layer encrypts
    #[arg(long, env = "LAKE_MASTER_WEBUI_PLAIN", action = ArgAction::SetTrue)]
    webui_plain: Option<bool>,
    /// URL of the pages of a gateway, such as `http://127.0.0.1:8082`: its SQL editor and its tables are then shown here, under the
    /// same login [default: none]
    #[arg(long, env = "LAKE_MASTER_GATEWAY", value_name = "URL")]
    gateway: Option<String>,
    /// Port of Spark's submission REST API; 0 takes a free one. With tokens, only a named port is served [default: 6066]
    #[arg(long, env = "LAKE_MASTER_REST_PORT")]
    rest_port: Option<u16>,
    /// Do not serve Spark's submission REST API
    #[arg(long, env = "LAKE_MASTER_NO_REST", action = ArgAction::SetTrue)]
    no_rest: Option<bool>,
    /// Directory of the replicated log [default: lake-master-data]
    #[arg(long, env = "LAKE_MASTER_DATA_DIR", value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// This master's number in its group, from 1 [default: 1]
    #[arg(long, env = "LAKE_MASTER_ID", value_name = "N")]
    id: Option<u64>,
    /// All masters of the group with this one, the same list on each: 1@host:port,2@host:port,3@host:port
    #[arg(long, env = "LAKE_MASTER_PEERS", value_name = "LIST")]
    peers: Option<String>,
    /// Wait to be added to the group of --peers with 'lake master members add'
    #[arg(long, env = "LAKE_MASTER_JOIN", action = ArgAction::SetTrue)]
    join: Option<bool>,
    /// File with a token of the role master, to join a group that requires tokens [default: none]
    #[arg(long, env = "LAKE_TOKEN_FILE", value_parser = str::parse::<PathBuf>, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// The file master.json of 'lake master init', with which a new cluster begins [default: none]
    #[arg(long, env = "LAKE_MASTER_SECRETS_FILE", value_name = "FILE")]
    secrets_file: Option<PathBuf>,
    /// Applications that may wait for a driver; more are refused [default: 20000]
    #[arg(long, env = "LAKE_MASTER_MAX_QUEUED_APPLICATIONS", value_name = "N")]
    max_queued_applications: Option<u64>,
    /// TOML file with pools: the weights and limits of teams [default: one pool]
    #[arg(long, env = "LAKE_MASTER_POOLS_FILE", value_name = "FILE")]
    pools_file: Option<PathBuf>,
    /// Cores of each worker that jobs leave to the queries of lake gateway and lake sql. A worker that has no more than
    /// these is for all [default: 0]
    #[arg(long, env = "LAKE_MASTER_INTERACTIVE_CORES", value_name = "N")]
    interactive_cores: Option<u32>,
    /// How long a worker that is not heard from keeps its outputs, tasks and drivers: 4s to 1h [default: 60s]
    #[arg(long, env = "LAKE_MASTER_WORKER_TIMEOUT", value_name = "TIME")]
    worker_timeout: Option<String>,
    /// Which calls are taken: all, or only those with TLS and a token or certificate [default: permissive; of 'lake master':
    /// required]
    #[arg(long, env = "LAKE_MASTER_SECURITY", value_enum, value_name = "MODE")]
    security: Option<Protection>,
    /// Where the records of ended applications are kept: a directory or a URL of a store, which the masters of a group may
    /// share [default: history in --data-dir]
    #[arg(long, env = "LAKE_MASTER_HISTORY_DIR", value_name = "DIR|URL")]
    history_dir: Option<String>,
    /// Delete the records of applications that ended longer ago: 12h, 30d; 0 = never [default: 30d]
    #[arg(long, env = "LAKE_MASTER_HISTORY_MAX_AGE", value_name = "AGE")]
    history_max_age: Option<String>,
    /// Records to keep, of the applications that ended last [default: 10000]
    #[arg(long, env = "LAKE_MASTER_HISTORY_MAX_COUNT", value_name = "N")]
    history_max_count: Option<u64>,
    /// File with the address of a chat's webhook, which gets a message when a job fails, is late or slow, or has bad data
    /// [default: none]
    #[arg(long, env = "LAKE_MASTER_ALERT_URL_FILE", value_name = "FILE")]
    alert_url_file: Option<PathBuf>,
    /// File with `[storage]` and `[connection]` as in a job, which jobs use without seeing their secrets [default: none]
    #[arg(long, env = "LAKE_MASTER_PROFILES_FILE", value_name = "FILE")]
    profiles_file: Option<PathBuf>,
    /// File with the provider of single sign-on (OpenID Connect), for the pages and `lake login` [default: none]
    #[arg(long, env = "LAKE_MASTER_OIDC_FILE", value_name = "FILE")]
    oidc_file: Option<PathBuf>,
    /// Shape of the log lines on stderr [default: text]
    #[arg(long, env = "LAKE_MASTER_LOG_FORMAT", value_enum)]
    log_format: Option<LogFormat>,
    /// What is logged: a level, or a filter like lake_master=debug,raft=warn [default: info]
    #[arg(long, env = "LAKE_MASTER_LOG_LEVEL", value_name = "FILTER")]
    log_level: Option<String>,
    /// TOML file with any of these options
    #[arg(long, env = "LAKE_MASTER_CONFIG", value_name = "FILE")]
    #[serde(skip)]
    config: Option<PathBuf>,
    /// Print the effective values with their origin, and end
    #[arg(long)]
    #[serde(skip)]
    dump_config: bool,
    /// Print help
    // Without clap's own flag, whose -h is the host here, no command would have one.
    #[arg(long, action = ArgAction::Help, global = true)]
    #[serde(skip)]
    help: Option<bool>,
    #[command(subcommand)]
    #[serde(skip)]
    command: Option<Command>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show or change the masters of a running group
    #[command(flatten_help = true, after_help = operate::EXAMPLES)]
    Members(Members),
    /// Check that no line of an audit log was changed or removed
    #[command(after_help = "Example:\n  lake master audit /var/lib/lake/audit")]
    Audit {
        /// The folder 'audit' in the --data-dir of a master
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
    /// Make the keys and tokens of a new cluster before its first start, as containers need them
    #[command(after_help = "Example:\n  lake master init secrets")]
    Init {
        /// Folder for master.json, which is for the masters, and for a token of each role
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
}

const EXAMPLES: &str = "\
Examples:
  lake master --host h1 --data-dir /var/lib/lake
  lake master --id 1 --host h1 --peers 1@h1:7077,2@h2:7077,3@h3:7077 --secrets-file master.json
  lake master members list --master lake://h1:7077

'lake master members --help' has more about the last one.";

/// What the command line asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Serve with these settings.
    Run(Box<Config>),
    /// Print this text on stdout and end.
    Print(String),
    /// Look at a running group, or change it.
    Members(Members),
}

/// Merges flags, environment and file. `arguments` starts with the program's name.
///
/// # Errors
/// `invalid-job` with the flag, variable or key at fault. Wrong flags, `--help` and `--version` end the process as
/// clap does.
pub fn parse<I, T>(arguments: I) -> Result<Action, Fault>
where
    I: IntoIterator<Item = T>,
    T: Into<OsString> + Clone,
{
    let arguments: Vec<OsString> = arguments.into_iter().map(Into::into).collect();
    let called = arguments.first().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    let usual = Protection::of_program(&called);
    let matches = spelled_as_called(command(), &called).get_matches_from(arguments);
    let mut flags = Flags::from_arg_matches(&matches).map_err(|error| invalid(error.to_string()))?;
    match flags.command.take() {
        Some(Command::Members(members)) => return Ok(Action::Members(members)),
        Some(Command::Audit { folder }) => return audit::check(&folder).map(Action::Print),
        Some(Command::Init { folder }) => return beginning::create(&folder).map(Action::Print),
        None => {}
    }
    let (file, is_dump) = (flags.config.take(), flags.dump_config);
    let mut settings = Settings::read(matches, flags, file.as_deref())?;
    let config = picked(&mut settings, usual)?;
    check(&config)?;
    if is_dump {
        return Ok(Action::Print(settings.dump()));
    }
    Ok(Action::Run(Box::new(Config { effective: settings.into_effective(), ..config })))
}

/// In the order in which they are shown. `usual` is what holds without --security.
fn picked(settings: &mut Settings<Flags>, usual: Protection) -> Result<Config, Fault> {
    let default = Config::default();
    let list = settings.pick("peers", |keys| &keys.peers, String::new());
    let join = settings.pick("join", |keys| &keys.join, default.join);
    let security = settings.pick("security", |keys| &keys.security, usual);
    // Spark's clients know no tokens: where calls need one, the port is open only on request.
    let is_wanted = security == Protection::Permissive || settings.is_given("rest_port", |keys| &keys.rest_port);
    let no_rest = settings.pick("no_rest", |keys| &keys.no_rest, default.rest_port.is_none() || !is_wanted);
    let rest_port = settings.pick("rest_port", |keys| &keys.rest_port, default.rest_port.unwrap_or_default());
    let data_dir = settings.pick("data_dir", |keys| &keys.data_dir, default.data_dir);
    let own_history = data_dir.join("history").display().to_string();
    let history_dir = settings.pick("history_dir", |keys| &keys.history_dir, own_history);
    let token_file = settings.pick("token_file", |keys| &keys.token_file, PathBuf::new());
    let secrets_file = settings.pick("secrets_file", |keys| &keys.secrets_file, PathBuf::new());
    let certificate = settings.pick("webui_cert", |keys| &keys.webui_cert, PathBuf::new());
    let key = settings.pick("webui_key", |keys| &keys.webui_key, PathBuf::new());
    let alert_url_file = settings.pick("alert_url_file", |keys| &keys.alert_url_file, PathBuf::new());
    let profiles_file = settings.pick("profiles_file", |keys| &keys.profiles_file, PathBuf::new());
    let history_max_age = settings.pick("history_max_age", |keys| &keys.history_max_age, "30d".to_owned());
    let usual_timeout = format!("{}s", default.worker_timeout.as_secs());
    let worker_timeout = settings.pick("worker_timeout", |keys| &keys.worker_timeout, usual_timeout);
    let config = Config {
        host: settings.pick("host", |keys| &keys.host, default.host),
        port: settings.pick("port", |keys| &keys.port, default.port),
        webui_port: settings.pick("webui_port", |keys| &keys.webui_port, default.webui_port),
        webui_allowed_hosts: listed(&settings.pick(
            "webui_allowed_hosts",
            |keys| &keys.webui_allowed_hosts,
            default.webui_allowed_hosts.join(","),
        )),
        webui_certificate: certified("--webui", certificate, key)?,
        webui_plain: settings.pick("webui_plain", |keys| &keys.webui_plain, default.webui_plain),
        gateway: gateway_url(&settings.pick("gateway", |keys| &keys.gateway, String::new()))?,
        rest_port: (!no_rest).then_some(rest_port),
        data_dir,
        history_dir: Some(history_dir),
        history_max_age: parse_duration(&history_max_age)
            .map_err(|why| invalid(format!("--history-max-age: {why}")))?,
        history_max_count: settings.pick(
            "history_max_count",
            |keys| &keys.history_max_count,
            default.history_max_count,
        ),
        alert_url_file: (!alert_url_file.as_os_str().is_empty()).then_some(alert_url_file),
        profiles_file: (!profiles_file.as_os_str().is_empty()).then_some(profiles_file),
        oidc: lake_oidc::Settings::read(&settings.pick("oidc_file", |keys| &keys.oidc_file, PathBuf::new()))?,
        id: settings.pick("id", |keys| &keys.id, default.id),
        max_queued_applications: settings.pick(
            "max_queued_applications",
            |keys| &keys.max_queued_applications,
            default.max_queued_applications,
        ),
        pools: read_pools(&settings.pick("pools_file", |keys| &keys.pools_file, PathBuf::new()))?,
        interactive_cores: settings.pick(
            "interactive_cores",
            |keys| &keys.interactive_cores,
            default.interactive_cores,
        ),
        worker_timeout: parse_duration(&worker_timeout).map_err(|why| invalid(format!("--worker-timeout: {why}")))?,
        security,
        is_security_chosen: settings.is_given("security", |keys| &keys.security),
        log_format: settings.pick("log_format", |keys| &keys.log_format, default.log_format),
        log_level: settings.pick("log_level", |keys| &keys.log_level, default.log_level),
        join,
        token_file: (!token_file.as_os_str().is_empty()).then_some(token_file),
        secrets_file: (!secrets_file.as_os_str().is_empty()).then_some(secrets_file),
        peers: Directory::default(),
        effective: Vec::new(),
    };
    Ok(Config { peers: group(config.id, &list, join)?, ..config })
}

fn gateway_url(written: &str) -> Result<Option<url::Url>, Fault> {
    let is_origin = |url: &url::Url| {
        matches!(url.scheme(), "http" | "https") && url.as_str() == format!("{}/", url.origin().ascii_serialization())
    };
    match url::Url::parse(written).ok().filter(is_origin) {
        None if !written.is_empty() => {
            Err(invalid("--gateway: expected http://host:port or https://host:port, without a path"))
        }
        url => Ok(url),
    }
}

/// Whether these values can be, each alone and together.
fn check(config: &Config) -> Result<(), Fault> {
    if config.profiles_file.is_some() && config.security != Protection::Required {
        let message = "--profiles-file goes with --security required: its secrets would cross the network in clear";
        return Err(invalid(message.to_owned()));
    }
    if config.oidc.is_some() && config.security != Protection::Required {
        return Err(invalid("--oidc-file goes with --security required: otherwise nobody has to sign in".to_owned()));
    }
    let is_in_clear =
        |url: &url::Url| url.scheme() == "http" && !matches!(url.host_str(), Some("127.0.0.1" | "[::1]" | "localhost"));
    if config.gateway.as_ref().is_some_and(is_in_clear)
        && config.security == Protection::Required
        && !config.webui_plain
    {
        let message = "--gateway: logins and rows would cross the network in clear; give an https:// URL, or --webui-plain where \
                       another layer encrypts";
        return Err(invalid(message.to_owned()));
    }
    if config.host.is_empty() {
        return Err(invalid("--host is empty: expected a name or an address".to_owned()));
    }
    if let Some(name) = config.webui_allowed_hosts.iter().find(|name| name.contains(|c| "/@ ".contains(c))) {
        return Err(invalid(format!(
            "--webui-allowed-hosts: '{name}' is not the name of a host, as in lake.example.org"
        )));
    }
    let ports =
        [("--port", Some(config.port)), ("--webui-port", Some(config.webui_port)), ("--rest-port", config.rest_port)];
    for (at, (flag, port)) in ports.iter().enumerate() {
        let same =
            ports.iter().take(at).find(|(_, other)| other.is_some_and(|other| other != 0 && Some(other) == *port));
        if let (Some((other, _)), Some(port)) = (same, port) {
            return Err(invalid(format!("{other} and {flag} are both {port}: each listens at a port of its own")));
        }
    }
    let queued = config.max_queued_applications;
    if !(1..=MOST_QUEUED).contains(&queued) {
        return Err(invalid(format!("--max-queued-applications is {queued}: expected 1 to {MOST_QUEUED}")));
    }
    let seconds = config.worker_timeout.as_secs();
    if !(4..=3_600).contains(&seconds) {
        return Err(invalid(format!("--worker-timeout is {seconds}s: expected 4s to 1h")));
    }
    let kept = config.history_max_count;
    if !(1..=MOST_KEPT).contains(&kept) {
        return Err(invalid(format!("--history-max-count is {kept}: expected 1 to {MOST_KEPT}")));
    }
    if config.history_dir.as_ref().is_some_and(|location| location.trim().is_empty()) {
        return Err(invalid("--history-dir is empty: expected a directory or a URL".to_owned()));
    }
    Ok(())
}

/// The definition of the command line.
pub fn command() -> clap::Command {
    Flags::command()
}

/// The masters in `1@h1:7077,2@h2:7077,3@h3:7077`.
fn group(id: u64, list: &str, joins: bool) -> Result<Directory, Fault> {
    if id == 0 {
        return Err(invalid("--id is 0: masters are numbered from 1".to_owned()));
    }
    let mut peers = Directory::default();
    for peer in list.split(',').map(str::trim).filter(|peer| !peer.is_empty()) {
        let member = member(peer)?;
        let is_known = |other: &Member| other.id == member.id || other.address == member.address;
        if peers.iter().any(is_known) {
            return Err(invalid(format!("--peers: '{peer}' repeats a number or an address; each master has its own")));
        }
        peers.insert(member);
    }
    let is_listed = peers.get(id).is_some();
    if joins && peers.is_empty() {
        return Err(invalid("--join needs --peers with the masters of the group to join".to_owned()));
    }
    if !joins && !peers.is_empty() && !is_listed {
        let message = format!("--peers does not list master {id}, which is this one; add it, or give --id or --join");
        return Err(invalid(message));
    }
    Ok(peers)
}

fn member(peer: &str) -> Result<Member, Fault> {
    let expected =
        || invalid(format!("--peers: '{peer}' is not valid: expected NUMBER@HOST:PORT, for example 1@h1:7077"));
    let (number, address) = peer.split_once('@').ok_or_else(expected)?;
    let (host, port) = address.rsplit_once(':').ok_or_else(expected)?;
    let id = number.parse::<u64>().ok().filter(|id| *id > 0).ok_or_else(expected)?;
    if host.is_empty() || !port.parse::<u16>().is_ok_and(|port| port > 0) {
        return Err(expected());
    }
    Ok(Member { id, address: address.to_owned(), incarnation: String::new() })
}

//! Settings of the daemon. Flags override the environment, which overrides the TOML file. Edge.
//!
//! The only place that reads the environment. Everything is checked here, before anything starts.

mod cli;
mod place;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use lake_master_core::admission::DEFAULT_MAX_QUEUED;
use lake_proto::pools::Pools;
use lake_proto::v1::EffectiveSetting;
use lake_proto::{AlertSettings, DEFAULT_WORKER_TIMEOUT, Fault};
use lake_raft::Directory;
use lake_record::history::Retention;
pub use lake_settings::Protection;
use lake_settings::invalid;
pub use lake_telemetry::LogFormat;

pub use self::cli::{Action, command, parse};
pub(crate) use self::place::check as check_place;

/// Effective settings of a master.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// Host to bind, and to be reached at by workers and drivers. Default `127.0.0.1`.
    pub host: String,
    /// gRPC port; 0 takes a free one. Default 7077.
    pub port: u16,
    /// Port of the page, the API and the metrics; 0 takes a free one. Default 8080.
    pub webui_port: u16,
    /// Names beside its own under which the page, the API and the REST port are asked for; one that begins with a dot
    /// stands for all below it, `*` for all. Default empty.
    pub webui_allowed_hosts: Vec<String>,
    /// Files with the certificate that the page, the API and the REST port show, and with its key. Default none: they speak no
    /// TLS.
    pub webui_certificate: Option<(PathBuf, PathBuf)>,
    /// Whether the page, the API and the REST port take tokens from other hosts without TLS. Default false.
    pub webui_plain: bool,
    /// Port of Spark's submission REST API; 0 takes a free one, `None` serves none. Default 6066.
    pub rest_port: Option<u16>,
    /// Where the replicated log is. Default `lake-master-data`.
    pub data_dir: PathBuf,
    /// Where the records of applications that have ended are: a directory, or a URL of a folder or in an object store. The
    /// masters of a group may share it. Default `history` in [`Self::data_dir`].
    pub history_dir: Option<String>,
    /// Records of applications that ended longer ago are deleted; zero = never. Default 30 days.
    pub history_max_age: Duration,
    /// Records that are kept, those of the applications that ended last. 1 to 1,000,000. Default 10,000.
    pub history_max_count: u64,
    /// The pages of the gateway that this master shows as its own. Default none.
    pub gateway: Option<url::Url>,
    /// File with the address of the chat that gets alerts. Default none.
    pub alert_url_file: Option<PathBuf>,
    /// File with the stores and connections of the cluster. Default none.
    pub profiles_file: Option<PathBuf>,
    /// The provider of single sign-on. Default none.
    pub oidc: Option<lake_oidc::Settings>,
    /// This master's number in its group, from 1. Default 1.
    pub id: u64,
    /// All masters of the group, with this one; empty for a group of one. Default empty.
    pub peers: Directory,
    /// It is added to a group that exists. Default false.
    pub join: bool,
    /// File with the token with which it joins a protected group. Default none.
    pub token_file: Option<PathBuf>,
    /// File with the keys and tokens that were made before the first start of a cluster. Default none.
    pub secrets_file: Option<PathBuf>,
    /// Applications that may wait for a driver; more are refused. 1 to 1,000,000. Default 20,000.
    pub max_queued_applications: u64,
    /// How teams share the cluster. Default one pool without limits.
    pub pools: Pools,
    /// Cores of each worker that jobs leave to queries of people, where the worker has more. Default 0.
    pub interactive_cores: u32,
    /// How long a silent worker keeps its outputs, tasks and drivers. 4 s to 1 h. Default 60 s.
    pub worker_timeout: Duration,
    /// Whether calls and requests need a token or certificate. Default `permissive`.
    pub security: Protection,
    /// Whether the operator has chosen that. Default false.
    pub is_security_chosen: bool,
    /// Shape of the log lines on stderr. Default `text`.
    pub log_format: LogFormat,
    /// What is logged, as a `tracing` filter. Default `info`.
    pub log_level: String,
    /// All of these with where they come from, to be shown. Empty when nothing was parsed.
    pub effective: Vec<EffectiveSetting>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            host: "127.0.0.1".to_owned(),
            port: 7077,
            webui_port: 8080,
            webui_allowed_hosts: Vec::new(),
            webui_certificate: None,
            webui_plain: false,
            rest_port: Some(6066),
            data_dir: PathBuf::from("lake-master-data"),
            history_dir: None,
            history_max_age: Duration::from_secs(30 * 86_400),
            history_max_count: 10_000,
            gateway: None,
            alert_url_file: None,
            profiles_file: None,
            oidc: None,
            id: 1,
            peers: Directory::default(),
            join: false,
            token_file: None,
            secrets_file: None,
            max_queued_applications: DEFAULT_MAX_QUEUED,
            pools: Pools::default(),
            interactive_cores: 0,
            worker_timeout: DEFAULT_WORKER_TIMEOUT,
            security: Protection::Permissive,
            is_security_chosen: false,
            log_format: LogFormat::Text,
            log_level: lake_proto::LOG_FILTER.to_owned(),
            effective: Vec::new(),
        }
    }
}

impl Config {
    /// Whether it is started without other masters. It may have got some since.
    pub(crate) fn is_alone(&self) -> bool {
        self.peers.len() <= 1 && !self.join
    }

    /// Where the history is.
    pub(crate) fn history_location(&self) -> String {
        let own = || self.data_dir.join("history").display().to_string();
        self.history_dir.clone().unwrap_or_else(own)
    }

    /// What is kept of the history.
    pub(crate) fn retention(&self) -> Retention {
        Retention {
            max_age_ms: u64::try_from(self.history_max_age.as_millis()).unwrap_or(u64::MAX),
            most: usize::try_from(self.history_max_count).unwrap_or(usize::MAX),
        }
    }

    /// The addresses to bind, found by name if need be.
    ///
    /// # Errors
    /// `invalid-job` when the host is not known.
    pub(crate) async fn bind_address(&self, port: u16) -> Result<SocketAddr, Fault> {
        let host = self.host.trim_start_matches('[').trim_end_matches(']');
        let unknown = |why: String| invalid(format!("--host '{}' cannot be resolved: {why}", self.host));
        let mut addresses = tokio::net::lookup_host((host, port)).await.map_err(|error| unknown(error.to_string()))?;
        addresses.next().ok_or_else(|| unknown("no address".to_owned()))
    }
}

/// The address in a variable that a job names for its alerts; `None` when there is none, or jobs may not name it.
pub(crate) fn address_of_alerts(variable: &str) -> Option<String> {
    if AlertSettings::may_name(variable) { std::env::var(variable).ok() } else { None }
}

#[cfg(test)]
mod tests;

//! The way to a server: which hosts and addresses a URL means, and how each is entered. Edge.

use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::{self as stores, Access, Purpose};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_postgres::config::{Host, LoadBalanceHosts, SslMode, SslNegotiation};
use tokio_postgres::tls::{MakeTlsConnect, TlsConnect};
use tokio_postgres::{Client, Config, Connection, Error, Socket};
use uuid::Uuid;

use super::errors;
use super::options::{self, Mode, Options, Place, Role};
use super::session::Session;
use super::snapshot::Held;
use super::tls::{self, Connector};

/// Servers wait as long for a log-in, unless they are configured otherwise.
const LOG_IN_TIMEOUT: Duration = Duration::from_secs(60);
/// How often a task connects anew when it gets to other servers than the one with its snapshot: of six servers that a
/// balancer draws from, the right one is missed once in 300 reads.
const TRIES: usize = 32;

/// A server that was reached. It travels to the tasks: nothing of it is a secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Server {
    /// As the URL calls it; the folder of a Unix socket.
    pub(super) host: String,
    /// None for a Unix socket.
    pub(super) address: Option<IpAddr>,
    pub(super) port: u16,
}

impl Server {
    /// Whether the address is the same server on every host of the cluster.
    fn is_known_elsewhere(&self) -> bool {
        let by_name = self.host == "localhost" || self.host.parse::<IpAddr>().is_ok();
        self.address.is_none_or(|address| by_name || !address.is_loopback())
    }
}

type Entered = (Client, Connection<Socket, tls::Stream<Socket>>);

/// A session at the first server of the connection's URL that lets us in and has the role that the URL wants.
///
/// # Errors
/// `invalid-job` for a URL or TLS options that cannot be used, `denied` for a refused log-in, `not-found` for a database
/// that does not exist, `unavailable` when no server is reached.
pub(super) async fn open(connection: &stores::Connection, name: &str) -> Result<Session> {
    let way = Way::new(connection, name)?;
    let roles = match way.options.role {
        Role::PreferStandby => vec![Role::Standby, Role::Any],
        role => vec![role],
    };
    let mut refusal = None;
    for role in roles {
        let mut servers = Servers::of(&way.options.config);
        while let Some(server) = servers.next().await {
            let session = match way.enter(server).await {
                Ok(session) => session,
                Err(error) => {
                    refusal = worse(refusal, error);
                    continue;
                }
            };
            match session.has_role(role).await {
                Ok(true) => return Ok(session),
                Ok(false) => {
                    let found = format!("{} is no server for target_session_attrs", way.target(&session.server));
                    refusal = worse(refusal, EngineError::unavailable(ErrorCode::SourceUnavailable, found));
                    session.close().await;
                }
                Err(error) => refusal = worse(refusal, error),
            }
        }
    }
    Err(way.failure(refusal))
}

/// A session that sees the snapshot. It exists at one server only, and a name may lead to several: replicas behind one
/// name, or a balancer.
///
/// # Errors
/// As [`open`]; `unavailable` with code `source-snapshot` when the snapshot is gone or its server is not found again.
pub(super) async fn join(connection: &stores::Connection, name: &str, held: &Held) -> Result<Session> {
    let way = Way::new(connection, name)?;
    for round in 0..TRIES {
        let mut refusal = None;
        let mut has_met_others = false;
        let mut servers = Servers::of(&way.options.config);
        // Once: after a failover nothing answers there, and each attempt takes the time limit.
        if round == 0 && held.server.is_known_elsewhere() {
            servers.found.push_back(Ok(held.server.clone()));
        }
        while let Some(server) = servers.next().await {
            match way.enter(server).await {
                Ok(session) if session.join(held).await? => return Ok(session),
                Ok(session) => {
                    has_met_others = true;
                    session.close().await;
                }
                Err(error) => refusal = worse(refusal, error),
            }
        }
        if !has_met_others {
            return Err(way.failure(refusal));
        }
    }
    Err(EngineError::unavailable(
        errors::SNAPSHOT_GONE,
        format!(
            "{} has the snapshot of this step, and is not met any more: it was started anew, or the url leads to other \
             servers; run the step again",
            way.target(&held.server)
        ),
    ))
}

/// The refusal that says more: what a server answered, rather than that another one is not there.
fn worse(before: Option<EngineError>, now: EngineError) -> Option<EngineError> {
    match before {
        Some(before) if !before.is_transient() && now.is_transient() => Some(before),
        _ => Some(now),
    }
}

/// What asks a server whether it speaks TLS.
const TLS_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];

/// What a URL says about entering.
pub(super) struct Way {
    name: String,
    options: Options,
    connector: Connector,
    access: Access,
}

impl Way {
    /// # Errors
    /// `invalid-job` for a URL or TLS options that cannot be used.
    pub(super) fn new(connection: &stores::Connection, name: &str) -> Result<Self> {
        let options = options::parse(connection, name)?;
        let within = |error: EngineError| error.within(format!("connection '{name}'"));
        for file in options.tls.files() {
            connection.access.check(Purpose::Secret, file).map_err(within)?;
        }
        let connector = Connector::new(&options.tls).map_err(within)?;
        Ok(Self { name: name.to_owned(), options, connector, access: connection.access.clone() })
    }

    /// The connection and where it leads, without secrets.
    fn target(&self, server: &Server) -> String {
        let Place { database, .. } = options::place(&self.options.config);
        format!("connection '{}' ({}:{}/{database})", self.name, server.host, server.port)
    }

    fn failure(&self, refusal: Option<EngineError>) -> EngineError {
        let nowhere = || {
            let found = format!("the hosts of connection '{}' have no address", self.name);
            EngineError::unavailable(ErrorCode::SourceUnavailable, found)
        };
        refusal.unwrap_or_else(nowhere)
    }

    async fn enter(&self, server: Result<Server, Unknown>) -> Result<Session> {
        let server = match server {
            Ok(server) => server,
            Err(Unknown { server, error }) => return Err(errors::unreachable(&self.target(&server), &error)),
        };
        if server.address.is_none() {
            let checked = self.access.check(Purpose::Data, Path::new(&server.host));
            checked.map_err(|error| error.within(format!("connection '{}'", self.name)))?;
        }
        let mode = if server.address.is_none() { Mode::Disable } else { self.options.tls.mode };
        let entered = match mode {
            Mode::Disable => self.connect(&server, SslMode::Disable).await,
            Mode::Allow => match self.connect(&server, SslMode::Disable).await {
                Err(first) if first.depends_on_tls() => {
                    let second = self.connect(&server, SslMode::Require).await;
                    second.map_err(|second| if second.lacks_tls { first } else { second })
                }
                entered => entered,
            },
            Mode::Prefer => match self.connect(&server, SslMode::Prefer).await {
                Err(first) if first.depends_on_tls() => {
                    self.connect(&server, SslMode::Disable).await.map_err(|_| first)
                }
                entered => entered,
            },
            Mode::Require | Mode::VerifyCa | Mode::VerifyFull => self.connect(&server, SslMode::Require).await,
        };
        let (client, connection) = entered.map_err(|refused| self.explain(&refused, &server))?;
        Ok(Session::over(client, connection, server))
    }

    /// An encrypted connection to a server with an address, over which nothing has been said yet.
    ///
    /// # Errors
    /// When it is not reached, does not speak TLS or is not trusted.
    pub(super) async fn encrypted(&self, server: &Server) -> io::Result<tls::Stream<TcpStream>> {
        let address = server.address.ok_or_else(|| io::Error::other("a server without an address has no TLS"))?;
        let mut socket = TcpStream::connect((address, server.port)).await?;
        socket.set_nodelay(true)?;
        if self.options.config.get_ssl_negotiation() == SslNegotiation::Postgres {
            socket.write_all(&TLS_REQUEST).await?;
            if socket.read_u8().await? != b'S' {
                return Err(io::Error::other("the server does not speak TLS"));
            }
        }
        let mut connector = self.connector.fresh();
        let handshake = MakeTlsConnect::<TcpStream>::make_tls_connect(&mut connector, &server.host);
        handshake.map_err(io::Error::other)?.connect(socket).await.map_err(io::Error::other)
    }

    async fn connect(&self, server: &Server, mode: SslMode) -> Result<Entered, Refused> {
        let connector = self.connector.fresh();
        let config = config_for(&self.options.config, server, mode);
        let entered = tokio::time::timeout(LOG_IN_TIMEOUT, config.connect(connector.clone())).await;
        entered.map_err(|_| Refused { error: None, lacks_tls: false })?.map_err(|error| {
            let lacks_tls = mode == SslMode::Require && !connector.has_begun() && errors::is_local(&error);
            Refused { error: Some(error), lacks_tls }
        })
    }

    fn explain(&self, refused: &Refused, server: &Server) -> EngineError {
        let target = &self.target(server);
        match &refused.error {
            None => {
                EngineError::unavailable(ErrorCode::SourceUnavailable, format!("{target} does not answer the log-in"))
            }
            Some(_) if refused.lacks_tls => EngineError::invalid(
                tls::CODE,
                format!(
                    "{target} does not speak TLS, and the url asks for it by its sslmode: turn `ssl` on there, or use \
                     sslmode=prefer on a trusted network"
                ),
            ),
            Some(error) => match tls::refused(error) {
                Some(refused) if refused.is_final => {
                    EngineError::invalid(tls::CODE, format!("no encrypted connection to {target}: {refused}"))
                }
                Some(refused) => errors::unreachable(target, refused),
                None => {
                    let has_none = self.options.config.get_password().is_none();
                    errors::of_connecting(error, target, has_none.then_some(self.name.as_str()))
                }
            },
        }
    }
}

/// Why one attempt to connect failed.
struct Refused {
    /// None when the server did not answer in time.
    error: Option<Error>,
    /// TLS was asked for, and the server does not have it.
    lacks_tls: bool,
}

impl Refused {
    /// Whether it may work with TLS where it was tried without, or the other way round: the handshake failed, or the
    /// server's rules (pg_hba.conf) have no entry for such a connection.
    fn depends_on_tls(&self) -> bool {
        self.error.as_ref().is_some_and(|error| {
            error.code().is_some_and(|code| code.code() == "28000") || tls::refused(error).is_some()
        })
    }
}

/// The settings of a connection to this server alone.
fn config_for(all: &Config, server: &Server, mode: SslMode) -> Config {
    let mut config = Config::new();
    match server.address {
        Some(address) => config.host(&server.host).hostaddr(address),
        None => config.host_path(&server.host),
    };
    config.port(server.port).ssl_mode(mode).ssl_negotiation(all.get_ssl_negotiation());
    config.channel_binding(all.get_channel_binding());
    config.keepalives(all.get_keepalives()).keepalives_idle(all.get_keepalives_idle());
    all.get_keepalives_interval().map(|interval| config.keepalives_interval(interval));
    all.get_keepalives_retries().map(|retries| config.keepalives_retries(retries));
    all.get_connect_timeout().map(|timeout| config.connect_timeout(*timeout));
    all.get_tcp_user_timeout().map(|timeout| config.tcp_user_timeout(*timeout));
    all.get_user().map(|user| config.user(user));
    all.get_password().map(|password| config.password(password));
    all.get_dbname().map(|database| config.dbname(database));
    all.get_options().map(|options| config.options(options));
    all.get_application_name().map(|application| config.application_name(application));
    config
}

/// A name that was not found.
struct Unknown {
    /// Without an address.
    server: Server,
    error: io::Error,
}

/// The servers of a URL, one after the other; names are looked up when their turn comes.
struct Servers {
    hosts: VecDeque<(Host, Option<IpAddr>, u16)>,
    found: VecDeque<Result<Server, Unknown>>,
    in_any_order: bool,
}

impl Servers {
    fn of(config: &Config) -> Self {
        let (names, addresses, ports) = (config.get_hosts(), config.get_hostaddrs(), config.get_ports());
        let host = |index: usize| {
            let address = addresses.get(index).copied();
            let name = names.get(index).cloned().or_else(|| address.map(|address| Host::Tcp(address.to_string())))?;
            // One port is for all hosts.
            let port = ports.get(index).or_else(|| ports.first()).copied().unwrap_or(5432);
            Some((name, address, port))
        };
        let mut hosts: Vec<_> = (0..names.len().max(addresses.len())).filter_map(host).collect();
        let in_any_order = config.get_load_balance_hosts() == LoadBalanceHosts::Random;
        if in_any_order {
            shuffle(&mut hosts);
        }
        Self { hosts: hosts.into(), found: VecDeque::new(), in_any_order }
    }

    /// The next one, or why a name has no address; `None` after the last one.
    async fn next(&mut self) -> Option<Result<Server, Unknown>> {
        loop {
            if let Some(found) = self.found.pop_front() {
                return Some(found);
            }
            let server = match self.hosts.pop_front()? {
                (Host::Unix(folder), _, port) => Server { host: folder.display().to_string(), address: None, port },
                (Host::Tcp(host), Some(address), port) => Server { host, address: Some(address), port },
                (Host::Tcp(host), None, port) => {
                    let addresses = tokio::net::lookup_host((host.as_str(), port)).await.map(Vec::from_iter);
                    match addresses {
                        Ok(mut addresses) => {
                            if self.in_any_order {
                                shuffle(&mut addresses);
                            }
                            let server = |address: SocketAddr| {
                                Ok(Server { host: host.clone(), address: Some(address.ip()), port })
                            };
                            self.found.extend(addresses.into_iter().map(server));
                        }
                        Err(error) => {
                            let server = Server { host, address: None, port };
                            self.found.push_back(Err(Unknown { server, error }));
                        }
                    }
                    continue;
                }
            };
            return Some(Ok(server));
        }
    }
}

fn shuffle<T>(items: &mut [T]) {
    items.sort_by_cached_key(|_| Uuid::new_v4());
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn servers(url: &str) -> Vec<String> {
        let mut servers = Servers::of(&url.parse().unwrap());
        let mut all = Vec::new();
        while let Some(server) = servers.next().await {
            let server = server.ok().unwrap();
            all.push(format!("{} {:?} {}", server.host, server.address, server.port));
        }
        all
    }

    #[tokio::test]
    async fn hosts_addresses_and_ports_belong_together() {
        assert_eq!(
            servers("postgres://127.0.0.1:1,127.0.0.2/d").await,
            ["127.0.0.1 Some(127.0.0.1) 1", "127.0.0.2 Some(127.0.0.2) 5432"]
        );
        assert_eq!(
            servers("host=a,b hostaddr=10.0.0.1,10.0.0.2 port=7").await,
            ["a Some(10.0.0.1) 7", "b Some(10.0.0.2) 7"]
        );
        assert_eq!(servers("hostaddr=10.0.0.1").await, ["10.0.0.1 Some(10.0.0.1) 5432"]);
        assert_eq!(servers("host=/run/postgresql").await, ["/run/postgresql None 5432"]);
    }

    #[test]
    fn only_addresses_that_mean_the_same_everywhere_travel() {
        let server = |host: &str, address: &str| Server {
            host: host.to_owned(),
            address: Some(address.parse().unwrap()),
            port: 5432,
        };
        assert!(server("db.internal", "10.0.0.7").is_known_elsewhere());
        assert!(server("localhost", "127.0.0.1").is_known_elsewhere());
        assert!(!server("db.internal", "127.0.1.1").is_known_elsewhere());
    }
}

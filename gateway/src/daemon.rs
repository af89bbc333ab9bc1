//! The daemon: opens the warehouse and the ports, serves each client of PostgreSQL, and ends. Edge.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd as _, OwnedFd};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use lake_engine_warehouse::{ClusterOptions, Masters, QueryLimits, Warehouse, WarehouseOptions};
use lake_gateway_base::config::Config;
use lake_gateway_base::held::Held;
use lake_gateway_base::interrupts::stricter;
use lake_gateway_base::login::Users;
use lake_gateway_base::{apart, grpc, users};
use lake_gateway_postgres::catalog::Fixed;
use lake_gateway_postgres::variables::Variables;
use lake_gateway_postgres::wire::{self, Cancels, Door, Shared, serve_socket};
use lake_gateway_spark as connect;
use lake_http::Certificate;
use lake_job::Language;
use lake_metrics::gateway::Tally;
use lake_oidc::Provider;
use lake_proto::listener::{Listener, Slot, first_byte};
use lake_proto::{ErrorClass, Fault, MASTER_SEARCH};
use lake_security::{bundle, source};
use lake_settings::invalid;
use pgwire::api::RandomPidSecretKeyGenerator;
use pgwire::api::auth::sasl::scram::ScramAuth;
use pgwire::tokio::TlsAcceptor;
use tokio::io::Interest;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::{JoinError, JoinSet};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::audit::AuditWriter;
use crate::iceberg::Catalog;
use crate::pages::Pages;
use crate::{endpoints, flight, http, iceberg, pages};

/// Beyond one for each core, which may be busy sending rows: other clients are served meanwhile.
pub(crate) const SERVICE_THREADS: usize = 2;
/// Threads for files; each costs only what it touches.
pub(crate) const FILE_THREADS: usize = 512;
/// What clients of PostgreSQL name the protocol when they begin with TLS at once.
const PROTOCOL: &[u8] = b"postgresql";
/// How long the last messages from a client and to it may take.
const LAST_WORDS: Duration = Duration::from_secs(2);

/// A running gateway.
#[derive(Debug)]
pub(crate) struct Gateway {
    /// Its services, and where it listens for their clients.
    pub(crate) listening: [(&'static str, SocketAddr); 4],
    stopping: CancellationToken,
    warehouse: Held<Arc<Warehouse>>,
    /// One task for each port, which has the tasks of its clients, and one that preloads the tables.
    doors: JoinSet<()>,
    audit: AuditWriter,
}

impl Gateway {
    /// Checks the settings, opens the warehouse and listens.
    ///
    /// # Errors
    /// `invalid-job` for settings that cannot be, `resource` when the port is taken; those of the warehouse.
    pub(crate) async fn start(config: Config) -> Result<Self, Fault> {
        let addresses = addresses(&config).await?;
        let asked = endpoints::read(&config.endpoints)?;
        if let Some(file) = &config.users {
            check_users(file).await?;
        }
        let certificate = config.tls.as_ref().map(|(file, key)| Certificate::open(file, key)).transpose()?;
        let tls = certificate.as_ref().map(|certificate| certificate.acceptor(PROTOCOL));
        let grpc_tls = certificate.as_ref().map(|certificate| certificate.acceptor(grpc::PROTOCOL));
        // Health is asked for on the gateway's own host, and a proxy there may have another certificate.
        let certificate = certificate.map(Certificate::for_others);
        let statement_timeout = stricter(config.statement_timeout, config.max_statement_timeout);
        let timeout = ("statement_timeout".to_owned(), statement_timeout.as_millis().to_string());
        Variables::default().begin_with(&timeout.0, &timeout.1).map_err(|problem| invalid(problem.message))?;
        let files = Arc::new(connect::Files::new(&config)?);
        let options = WarehouseOptions {
            root: config.warehouse.clone(),
            storage: BTreeMap::new(),
            cores: config.cores,
            memory_bytes: config.memory_bytes,
            spill_directory: config.work_dir.clone(),
        };
        let warehouse = Held::new(Box::pin(Warehouse::open(options)).await?);
        let provider = config.oidc.clone().map(|settings| Arc::new(Provider::new(settings)));
        let masters = |url: &String| Ok::<_, Fault>(Masters::new(url, MASTER_SEARCH)?.by(source::way(None, url)?));
        let masters = config.master.as_ref().map(masters).transpose()?;
        let users = Users::new(config.users.clone(), provider, warehouse.clone()).with_cluster(masters.clone());
        let users = config.has_logins().then_some(users);
        let users_of = |protocol| users.as_ref().map(|users| users.for_protocol(protocol));
        warehouse.allow_outside(files.outside.clone());
        warehouse.limit(
            QueryLimits {
                at_once: config.max_queries,
                longest_wait: config.queue_timeout,
                longest_pause: config.read_timeout,
                memory_bytes: config.query_memory_bytes,
                most_rows: config.max_rows,
            },
            config.pools.clone(),
        );
        if config.result_cache_bytes > 0 {
            warehouse.remember_answers(config.result_cache_bytes);
        }
        if let Some(masters) = masters {
            let (name, above_bytes) = ("lake gateway".to_owned(), config.cluster_above_bytes);
            warehouse.use_cluster(ClusterOptions { masters, certified: bundle::to_workers, name, above_bytes });
        }
        let (listener, address) = bind(&addresses, &config.host, config.port, "--port").await?;
        let (flight_listener, flight) = bind(&addresses, &config.host, config.flight_port, "--flight-port").await?;
        let (connect_listener, connect) = bind(&addresses, &config.host, config.connect_port, "--connect-port").await?;
        let (http_listener, http) = bind(&addresses, &config.host, config.http_port, "--http-port").await?;
        let places = Arc::new(Semaphore::new(config.max_connections.min(Semaphore::MAX_PERMITS)));
        let (stopping, tally) = (CancellationToken::new(), Arc::new(Tally::default()));
        let settings = grpc::Settings {
            warehouse: warehouse.clone(),
            users: users.clone(),
            tls: grpc_tls,
            places: places.clone(),
            statement_timeout,
            stopping: stopping.clone(),
            tally: tally.clone(),
        };
        let view = http::View {
            endpoints: endpoints::router(asked, &warehouse, users_of(endpoints::PROTOCOL), &config),
            hosts: config.webui_allowed_hosts.iter().cloned().chain([config.host.clone()]).collect(),
            started: Instant::now(),
            places: places.clone(),
            most_connections: config.max_connections.min(Semaphore::MAX_PERMITS),
            runtime: warehouse.session(Language::DataFusion)?.context().runtime_env(),
            memory_bytes: config.memory_bytes,
            warehouse: warehouse.clone(),
            tally,
        };
        let catalog = Catalog { warehouse: warehouse.clone(), users: users_of(iceberg::PROTOCOL) };
        let shared = Arc::new(Shared {
            warehouse: warehouse.clone(),
            fixed: Fixed::load(address.port())?,
            users: users_of(wire::PROTOCOL).map(Arc::new).map(|users| (ScramAuth::new(users.clone()), users)),
            cancels: Arc::new(Cancels::default()),
            places,
            is_encrypted: tls.is_some(),
            variables: vec![timeout],
            max_statement_timeout: config.max_statement_timeout,
            stopping: stopping.clone(),
            processes: RandomPidSecretKeyGenerator::default(),
        });
        let pages = Pages::new(shared.clone(), users_of(pages::PROTOCOL));
        let audit = AuditWriter::start(&warehouse, config.audit_retention)?;
        let warehouse = shared.warehouse.clone();
        let (mut doors, for_connect) = (JoinSet::new(), settings.clone());
        doors.spawn(take_clients(Listener::new(listener), tls, shared));
        doors.spawn(async move {
            if let Err(fault) = Box::pin(flight::serve(flight_listener, settings)).await {
                tracing::error!("clients of Flight SQL are not served any more: {fault}");
            }
        });
        doors.spawn(async move {
            if let Err(fault) = Box::pin(connect::serve(connect_listener, for_connect, files)).await {
                tracing::error!("clients of Spark Connect are not served any more: {fault}");
            }
        });
        doors.spawn(http::serve(http_listener, view, catalog, pages, certificate, stopping.clone()));
        doors.spawn(preload_tables(warehouse.clone(), stopping.clone()));
        let listening = [("postgres", address), ("flight", flight), ("connect", connect), ("http", http)];
        Ok(Self { listening, stopping, warehouse, doors, audit })
    }

    /// Ends the running statements and all connections.
    pub(crate) async fn stop(mut self) {
        self.stopping.cancel();
        while let Some(ended) = self.doors.join_next().await {
            if let Err(error) = ended {
                tracing::error!("the gateway did not end well: {error}");
            }
        }
        self.audit.stop().await;
        self.warehouse.close().await;
    }
}

/// Where to listen: never where other hosts can reach it and nobody is asked for a password, unless that is wanted.
async fn addresses(config: &Config) -> Result<Vec<SocketAddr>, Fault> {
    let host = config.host.as_str();
    let found = tokio::net::lookup_host((host, config.port)).await;
    let addresses: Vec<SocketAddr> = found.map_err(|error| invalid(format!("host '{host}': {error}")))?.collect();
    let is_open = addresses.iter().any(|address| !address.ip().to_canonical().is_loopback());
    if is_open && !config.has_logins() && !config.is_insecure {
        return Err(invalid(format!(
            "other hosts could read every table at {host}: give --users with a file of users, or --insecure"
        )));
    }
    Ok(addresses)
}

async fn check_users(file: &Path) -> Result<(), Fault> {
    let text = tokio::fs::read_to_string(file).await;
    let text = text.map_err(|error| invalid(format!("users: {} cannot be read: {error}", file.display())))?;
    let checked = users::find(&text, "");
    checked.map(drop).map_err(|fault| Fault { message: format!("{}: {}", file.display(), fault.message), ..fault })
}

/// Listens on a port of the first of these addresses that has it free. `option` is the one that sets the port.
async fn bind(
    addresses: &[SocketAddr],
    host: &str,
    port: u16,
    option: &str,
) -> Result<(TcpListener, SocketAddr), Fault> {
    let mut addresses = addresses.to_vec();
    for address in &mut addresses {
        address.set_port(port);
    }
    let bound = TcpListener::bind(addresses.as_slice()).await;
    let bound = bound.and_then(|listener| listener.local_addr().map(|address| (listener, address)));
    bound.map_err(|error| {
        let is_taken = error.kind() == io::ErrorKind::AddrInUse;
        let hint = if is_taken { format!("; give {option} another port, or 0 for a free one") } else { String::new() };
        unbound(format!("cannot listen on {host}:{port}: {error}{hint}"))
    })
}

/// Spares the first client the wait for the logs of all tables. After a failure, that client reads them.
async fn preload_tables(warehouse: Held<Arc<Warehouse>>, stopping: CancellationToken) {
    let started = Instant::now();
    match stopping.run_until_cancelled(apart::preload(&warehouse)).await {
        Some(Ok(tables)) => tracing::info!(tables, elapsed_ms = started.elapsed().as_millis(), "tables preloaded"),
        Some(Err(error)) => tracing::warn!("tables not preloaded: {error}"),
        None => {}
    }
}

/// Serves clients until the gateway stops and all have ended.
async fn take_clients(mut listener: Listener, tls: Option<TlsAcceptor>, shared: Arc<Shared>) {
    let mut clients = JoinSet::new();
    loop {
        tokio::select! {
            () = shared.stopping.cancelled() => break,
            Some(ended) = clients.join_next() => log_end(ended),
            accepted = listener.accept() => match accepted {
                Ok((socket, _, slot)) => {
                    clients.spawn(Box::pin(serve(socket, slot, tls.clone(), shared.clone())));
                }
                Err(error) => tracing::warn!("a client could not connect: {error}"),
            },
        }
    }
    drop(listener);
    while let Some(ended) = clients.join_next().await {
        log_end(ended);
    }
}

fn log_end(ended: Result<io::Result<()>, JoinError>) {
    match ended {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::debug!("a connection broke: {error}"),
        Err(error) => tracing::error!("a connection ended by a fault of the gateway: {error}"),
    }
}

/// Serves one client until it leaves, another one ends it, or the gateway stops.
async fn serve(socket: TcpStream, slot: Slot, tls: Option<TlsAcceptor>, shared: Arc<Shared>) -> io::Result<()> {
    let Some(arrived) = shared.stopping.run_until_cancelled(first_byte(&socket)).await else { return Ok(()) };
    arrived?;
    let watched = again(&socket)?;
    let door = Arc::new(Door::new(shared, move || slot.handle().set_logged_in()));
    let mut client = Box::pin(serve_socket(socket, tls, door.clone()));
    let has_left = tokio::select! {
        ended = &mut client => return ended,
        () = left(&watched) => true,
        () = door.interrupts.ended() => false,
    };
    // Nobody waits for a statement any more. The protocol would notice only when it sends the answer.
    door.interrupts.end();
    // What came before the end is still read: a request to cancel is all that its connection sends.
    if has_left || door.interrupts.is_running() {
        let _ = timeout(LAST_WORDS, client).await;
    }
    Ok(())
}

/// The same socket once more, to look at while the first one is in use.
fn again(socket: &TcpStream) -> io::Result<TcpStream> {
    let descriptor: OwnedFd = socket.as_fd().try_clone_to_owned()?;
    TcpStream::from_std(std::net::TcpStream::from(descriptor))
}

/// Until the client has closed its side of the connection.
async fn left(socket: &TcpStream) {
    // This interest wakes for the end of what comes, not for data. Nothing is urgent in this protocol.
    let _ = socket.ready(Interest::PRIORITY).await;
}

fn unbound(message: String) -> Fault {
    Fault::new(ErrorClass::Resource, "bind", message)
}

//! Wiring: what starts in which order, and ends in the opposite one. Edge.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use lake_engine_stores::{ClusterProfiles, Profiles};
use lake_http::{Certificate, Hosts, Limits, host_of, own_host_name};
use lake_proto::{ErrorClass, Fault};
use lake_raft::{PeersService, Raft, RaftThread, Role, Starting};
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::{JoinError, JoinSet};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;

use crate::config::{Config, Protection, check_place};
use crate::history::History;
use crate::master::{Master, Ports};
use crate::security::{Keys, Security};
use crate::{
    alerts, code_replication, keeper, leader, log_collector, replicator, rest, rotation, rpc, utilisation, web,
};

const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(10);
const LEADERSHIP_TIMEOUT: Duration = Duration::from_secs(30);
/// Connections that wait for the server, which takes them at once.
const ACCEPTED: usize = 64;
/// How long open requests may take to end.
const STOP_TIME_LIMIT: Duration = Duration::from_secs(5);

/// A master that serves.
pub struct Server {
    /// Where gRPC is.
    pub grpc_address: SocketAddr,
    /// Where HTTP is.
    pub http_address: SocketAddr,
    /// Where Spark's submission API is, unless it is not served.
    pub rest_address: Option<SocketAddr>,
    /// Signs in one browser on this host, once. `None` where pages need no token, and for masters that joined.
    pub sign_in_link: Option<String>,
    master: Arc<Master>,
    /// Empty until this master belongs to a group.
    raft: Arc<Mutex<Option<RaftThread>>>,
    servers: JoinSet<Result<(), Fault>>,
}

/// Binds, recovers the state, serves. A master without others answers when it leads, one of a group at once.
///
/// # Errors
/// `invalid-job` for a host that is not known, or that is not where --peers lists this master, `resource` for a port or
/// directory in use, `internal` for a damaged log.
pub async fn start(config: &Config) -> Result<Server, Fault> {
    let config = &as_replacement(config.clone());
    let certificate = config.webui_certificate.as_ref();
    let certificate = certificate.map(|(file, key)| Certificate::open(file, key)).transpose()?;
    let grpc = bind(config, config.port, "--port").await?;
    let http = bind(config, config.webui_port, "--webui-port").await?;
    let rest = match config.rest_port {
        Some(port) => Some(bind(config, port, "--rest-port").await?),
        None => None,
    };
    let (grpc_address, http_address) = (local(&grpc)?, local(&http)?);
    let rest_address = rest.as_ref().map(local).transpose()?;
    check_place(config, grpc_address).await?;
    let profiles = config.profiles_file.as_deref().map(read_profiles).transpose()?.unwrap_or_default();
    let webhook = alerts::webhook_of_cluster(config.alert_url_file.as_deref())?;

    let keys = Keys::open(config).await?;
    let options = lake_raft::Options {
        data_dir: config.data_dir.clone(),
        id: config.id,
        address: advertised(config, grpc_address.port()),
        peers: config.peers.clone(),
        joins: config.join,
        way: keys.to_masters.clone(),
    };
    let opened = tokio::task::spawn_blocking(move || lake_raft::open(options)).await;
    let (raft, peers, starting) = opened.map_err(|error| unreadable(&config.data_dir, &error))??;
    say_start(config, grpc_address, http_address, rest_address);
    let reachable_host = (!grpc_address.ip().is_unspecified()).then(|| url_host(&config.host));
    let pages = reachable_host.as_ref().map(|host| pages_at(config, host, http_address.port()));
    let hosts = hosts(config, &raft);
    let history = History::open(&config.history_location(), config.retention())?;
    let http_is_encrypted = certificate.is_some();
    let ports = Ports { grpc: grpc_address.port(), http: http_address.port(), http_is_encrypted };
    let mut bound = vec![("port", ports.grpc), ("webui_port", ports.http)];
    bound.extend(rest_address.map(|address| ("rest_port", address.port())));
    let settings = lake_settings::reported(config.effective.clone(), &bound);
    let security = Arc::new(Security::new(raft, config, keys));
    // A master that was killed may have left those of another cluster. Callers may be here before this master leads: with its
    // tokens they wait for that.
    security.leave_tokens(ports.grpc);
    let master = Master::new(security, reachable_host, ports, history, settings, profiles, config);
    master.tasks.spawn(keeper::refresh(Arc::clone(&master)));
    master.tasks.spawn(keeper::write(Arc::clone(&master)));
    master.tasks.spawn(replicator::replicate(Arc::clone(&master)));
    master.tasks.spawn(code_replication::synchronize(Arc::clone(&master)));
    master.tasks.spawn(log_collector::collect(Arc::clone(&master)));
    master.tasks.spawn(utilisation::watch(Arc::clone(&master), config.data_dir.join(utilisation::FILE)));
    master.tasks.spawn(alerts::send(Arc::clone(&master), webhook, pages));
    master.tasks.spawn(Arc::clone(&master.security).renew(master.stop.clone()));
    master.tasks.spawn(rotation::follow(Arc::clone(&master)));
    if !config.is_alone() {
        master.tasks.spawn(Arc::clone(&master.security).import_when_leading(master.stop.clone()));
    }

    let mut servers = JoinSet::new();
    // A new cluster has no tokens yet, so it would refuse callers on this host for good. They wait in the listen queue instead.
    let (tokens_left, wait_for_tokens) = tokio::sync::oneshot::channel::<()>();
    let is_new_cluster = config.is_alone() && master.security.check_certificates().is_err();
    let serving = Box::pin(serve_grpc(Arc::clone(&master), peers, grpc));
    servers.spawn(async move {
        if is_new_cluster && wait_for_tokens.await.is_err() {
            return Ok(());
        }
        serving.await
    });
    let pages = web::router(Arc::clone(&master), hosts.clone());
    servers.spawn(serve_http(pages, http, certificate.clone(), master.stop.clone()));
    if let Some(listener) = rest {
        servers.spawn(serve_http(rest::router(Arc::clone(&master), hosts), listener, certificate, master.stop.clone()));
    }
    let raft = Arc::default();
    servers.spawn(lead(Arc::clone(&master), Arc::clone(&raft)));
    let is_alone = config.is_alone();
    if config.peers.len() > 1 && config.peers.len().is_multiple_of(2) {
        let masters = config.peers.len();
        tracing::warn!(masters, "an even number of masters survives no more losses than one master less");
    }
    if is_alone {
        take_part(starting, Arc::clone(&raft)).await?;
    } else {
        let (stop, raft) = (master.stop.clone(), Arc::clone(&raft));
        servers.spawn(async move {
            if let Some(started) = stop.run_until_cancelled(take_part(starting, raft)).await {
                started?;
            }
            stop.cancelled().await;
            Ok(())
        });
    }
    let mut server = Server { grpc_address, http_address, rest_address, sign_in_link: None, master, raft, servers };
    // One that was started alone may have been given others since.
    if is_alone && server.master.raft.members().len() <= 1 {
        server.wait_for_leadership().await?;
        server.master.security.begin().await?;
    }
    server.master.security.check_certificates()?;
    server.master.security.leave_tokens(grpc_address.port());
    tokens_left.send(()).ok();
    server.sign_in_link = server.master.security.invite()?.map(|secret| link(config, http_address, &secret));
    say_protection(config, grpc_address.port());
    Ok(server)
}

/// The first line of a master's log: who it is, whether it will ever lead or not.
fn say_start(config: &Config, grpc: SocketAddr, http: SocketAddr, rest: Option<SocketAddr>) {
    tracing::info!(
        version = env!("CARGO_PKG_VERSION"),
        member = config.id,
        address = advertised(config, grpc.port()),
        grpc = %grpc,
        http = %http,
        rest = rest.map(tracing::field::display),
        masters = config.peers.len().max(1),
        joins = config.join,
        "master starts"
    );
}

/// What is open, in words: nobody is to think that a port is protected which is not.
fn say_protection(config: &Config, port: u16) {
    match config.security {
        Protection::Permissive => tracing::info!(
            port,
            "calls without TLS and token are taken, so everybody who reaches the port can run jobs; --security required \
             refuses them"
        ),
        Protection::Required if config.webui_plain => tracing::warn!(
            "tokens for the pages, /api/v1 and the REST port may cross the network in clear, as --webui-plain allows"
        ),
        Protection::Required => tracing::info!("calls need a token or certificate, and so do pages and APIs"),
    }
}

/// A master that has lost its disk keeps its options, and has a new number in its directory. It never founds a group.
fn as_replacement(mut config: Config) -> Config {
    let replacement = lake_raft::replacement_id(&config.data_dir, config.id).filter(|_| !config.join);
    if let Some((id, listed)) = replacement.zip(config.peers.get(config.id).cloned()) {
        config.peers.remove(config.id);
        config.peers.insert(lake_raft::Member { id, ..listed });
        (config.id, config.join) = (id, true);
    }
    config
}

/// Founds or joins the group, which may take until the other masters are there.
async fn take_part(starting: Starting, raft: Arc<Mutex<Option<RaftThread>>>) -> Result<(), Fault> {
    let thread = starting.start().await?;
    *raft.lock() = Some(thread);
    Ok(())
}

/// The leader's loop ends with the master, or it has failed.
async fn lead(master: Arc<Master>, raft: Arc<Mutex<Option<RaftThread>>>) -> Result<(), Fault> {
    let stop = master.stop.clone();
    leader::lead(master).await;
    // Without a place in the group it ends, too: why there is none says `take_part`.
    if raft.lock().is_none() {
        stop.cancelled().await;
    }
    if stop.is_cancelled() { Ok(()) } else { Err(Fault::internal("the leader's loop ended")) }
}

impl Server {
    async fn wait_for_leadership(&self) -> Result<(), Fault> {
        let mut status = self.master.raft.watch();
        let leads = status.wait_for(|status| status.role == Role::Leader);
        match tokio::time::timeout(LEADERSHIP_TIMEOUT, leads).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(Fault::new(
                ErrorClass::Unavailable,
                "no-quorum",
                format!("this master did not get to lead within {} s", LEADERSHIP_TIMEOUT.as_secs()),
            )),
        }
    }

    #[cfg(test)]
    fn kill_token(&self, app_id: &str) -> Option<String> {
        web::kill_token(&self.master, app_id)
    }

    /// Waits until a server ends by itself, which only happens when it fails.
    ///
    /// # Errors
    /// Why it failed.
    pub async fn failed(&mut self) -> Result<(), Fault> {
        let ended = tokio::select! {
            ended = self.servers.join_next() => ended,
            () = scheduler_failed(&self.master) => return Err(Fault::internal("the scheduler ended")),
        };
        match ended {
            Some(Ok(ended)) => ended,
            Some(Err(error)) => Err(Fault::internal(format!("a server ended: {error}"))),
            None => std::future::pending().await,
        }
    }

    /// Hands leadership over, then ends streams, servers, scheduler and raft, in this order. Drivers and workers go on
    /// and find the next master.
    pub async fn stop(mut self) {
        self.master.security.withdraw_tokens(self.grpc_address.port());
        // While it still hears the others: the next leader is there before anybody looks for it.
        self.master.raft.hand_over().await;
        self.master.stop.cancel();
        self.master.tasks.close();
        let ended = async {
            while self.servers.join_next().await.is_some() {}
            self.master.tasks.wait().await;
            self.master.end_leadership().await;
        };
        if tokio::time::timeout(STOP_TIME_LIMIT, ended).await.is_err() {
            tracing::warn!("requests were still open after {} s and are cut", STOP_TIME_LIMIT.as_secs());
        }
        self.servers.abort_all();
        let raft = self.raft.lock().take();
        // The last snapshot is written here.
        if let Some(raft) = raft {
            raft.stop().await;
        }
    }
}

/// Waits until the scheduler has ended though its leadership goes on.
async fn scheduler_failed(master: &Master) {
    let mut leaderships = master.leaderships();
    loop {
        let leadership = Arc::clone(&leaderships.borrow_and_update());
        tokio::select! {
            () = leadership.scheduler.ended(), if !leadership.stop.is_cancelled() => {
                if !leadership.stop.is_cancelled() {
                    return;
                }
            }
            changed = leaderships.changed() => if changed.is_err() { std::future::pending().await },
        }
    }
}

async fn serve_grpc(master: Arc<Master>, peers: PeersService, listener: TcpListener) -> Result<(), Fault> {
    let stop = master.stop.clone();
    let pages = web::own_router(Arc::clone(&master));
    let (accepted, connections) = mpsc::channel(ACCEPTED);
    let accepting = master.security.keys.acceptor()?.serve(listener, accepted);
    let serving = tonic::transport::Server::builder()
        .http2_keepalive_interval(Some(KEEP_ALIVE_EVERY))
        // A connection outlasts every silence that is borne, so that its end shows that the other host has closed it.
        .http2_keepalive_timeout(Some(Duration::from_millis(master.timeouts.silence_ms)))
        .add_routes(rpc::services(&master, peers, pages))
        .serve_with_incoming_shutdown(ReceiverStream::new(connections), stop.cancelled_owned());
    // Accepting ends with the receiver, which the server drops when it has ended.
    let (served, ()) = tokio::join!(serving, accepting);
    served.map_err(|error| Fault::internal(format!("the gRPC server ended: {error}")))
}

async fn serve_http(
    router: Router,
    listener: TcpListener,
    certificate: Option<Certificate>,
    stop: CancellationToken,
) -> Result<(), Fault> {
    lake_http::serve(listener, router, Limits::default(), certificate, stop).await;
    Ok(())
}

/// The names under which this master is asked by HTTP: its own, those of its host, those of its group, who may show its
/// pages, and what the operator adds.
fn hosts(config: &Config, raft: &Raft) -> Hosts {
    let own = [Some(config.host.clone()), own_host_name()].into_iter().flatten();
    let raft = raft.clone();
    let is_a_master = move |name: &str| raft.members().iter().any(|member| host_of(&member.address) == name);
    Hosts::new(own.chain(config.webui_allowed_hosts.iter().cloned()), is_a_master)
}

async fn bind(config: &Config, port: u16, flag: &str) -> Result<TcpListener, Fault> {
    let address = config.bind_address(port).await?;
    TcpListener::bind(address).await.map_err(|error| {
        let message = format!("{address} cannot be bound: {error}; choose another {flag} or --host");
        Fault::new(ErrorClass::Resource, "bind", message)
    })
}

fn read_profiles(file: &Path) -> Result<ClusterProfiles, Fault> {
    let name = file.display().to_string();
    let text = std::fs::read_to_string(file).map_err(|error| {
        Fault::new(ErrorClass::InvalidJob, "config", format!("--profiles-file {name} cannot be read: {error}"))
    })?;
    let (storage, connections) = lake_job_file::parse_profiles(&name, &text)?;
    Ok(ClusterProfiles::new(Profiles { storage, connections }))
}

fn local(listener: &TcpListener) -> Result<SocketAddr, Fault> {
    listener.local_addr().map_err(|error| Fault::internal(format!("a bound socket has no address: {error}")))
}

/// Browsers do not send what stands behind `#`.
fn link(config: &Config, http: SocketAddr, secret: &str) -> String {
    let host = if http.ip().is_unspecified() { "localhost".to_owned() } else { url_host(&config.host) };
    format!("{}{}#{secret}", pages_at(config, &host, http.port()), lake_web::pages::route::SIGN_IN)
}

/// The URL of this master's pages, without a path.
fn pages_at(config: &Config, host: &str, port: u16) -> String {
    let scheme = if config.webui_certificate.is_some() { "https" } else { "http" };
    format!("{scheme}://{host}:{port}")
}

/// Where the other masters reach this one: as --peers says, or at its own host.
fn advertised(config: &Config, port: u16) -> String {
    match config.peers.get(config.id) {
        Some(listed) => listed.address.clone(),
        None => format!("{}:{port}", url_host(&config.host)),
    }
}

/// A host as it stands in a URL.
fn url_host(host: &str) -> String {
    let is_bare_v6 = host.contains(':') && !host.starts_with('[');
    if is_bare_v6 { format!("[{host}]") } else { host.to_owned() }
}

/// The reader of the log's file panics on some damages.
fn unreadable(data_dir: &Path, error: &JoinError) -> Fault {
    let message = format!(
        "the raft log in {} is damaged and cannot be read ({error}); restore the directory from a backup, or in a group of \
         several remove this master with 'lake master members remove' and let it join under a new --id with an empty \
         --data-dir",
        data_dir.display()
    );
    Fault::new(ErrorClass::Internal, "raft-log", message)
}

#[cfg(test)]
mod tests;

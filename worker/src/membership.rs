//! The place of a worker in a protected cluster: it joins with its token, and holds a certificate that it renews. Edge.
//!
//! Key and certificate are in memory alone: a worker that starts again joins again. Without a token it calls in clear.

use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use lake_proto::channel::{Way, connect};
use lake_proto::host::now_s;
use lake_proto::v1::security_client::SecurityClient;
use lake_proto::{ErrorClass, ErrorCode, Fault, v1};
use lake_security::access::{self, Call, Caller};
use lake_security::credentials::Credentials;
use lake_security::dial::{self, Dialer};
use lake_security::identity::{Identity, Kind};
use lake_security::key::{Key, KeyRequest};
use lake_security::life::Life;
use lake_security::listener::{Acceptor, Link, Peer};
use lake_security::source;
use lake_security::token::{Role, Token};
use lake_security::trust::{Trust, certificates};
use lake_settings::Protection;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tonic::transport::{Channel, Endpoint};
use tonic::{Extensions, Response, Status};

use crate::config::Config;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a worker waits for the token of a master on this host that starts at the same time.
const TOKEN_TIME_LIMIT: Duration = Duration::from_secs(10);
const TOKEN_PAUSE: Duration = Duration::from_millis(50);
const JOINING_PAUSE: Duration = Duration::from_secs(1);
/// Until all workers have heard that their masters want something else. They look for another leader every second.
const CHANGE_LIMIT: Duration = Duration::from_secs(30);

/// Cheap to clone; clones have the same certificate.
#[derive(Clone, Default)]
pub struct Membership(Option<Arc<Member>>);

struct Member {
    credentials: Credentials,
    trust: Trust,
    demand: Mutex<Demand>,
    /// Of the authorities that came with the certificate.
    generation: AtomicU64,
    /// A master wants this worker to have another certificate.
    is_asked: Notify,
    /// A connection broke as it does when the certificate is refused.
    is_doubted: AtomicBool,
    /// With the token.
    joining: Way,
    /// With the certificate.
    calling: Way,
}

impl Membership {
    /// Of a worker with this token, or with none.
    ///
    /// # Errors
    /// `internal` when the cryptography of the build has no TLS 1.3.
    pub fn new(token: Option<Token>) -> Result<Self, Fault> {
        let Some(token) = token else { return Ok(Self(None)) };
        let credentials = Credentials::none();
        let trust = Trust::pinned(token.pin());
        let calling = Dialer::new(&credentials, &trust, Kind::Master)?.way();
        let joining = Dialer::with_token(token)?.way();
        Ok(Self(Some(Arc::new(Member {
            credentials,
            trust,
            demand: Mutex::default(),
            generation: AtomicU64::default(),
            is_asked: Notify::new(),
            is_doubted: AtomicBool::default(),
            joining,
            calling,
        }))))
    }

    /// Opens a channel to the master at this address. A worker that has a token and no certificate joins first.
    ///
    /// # Errors
    /// `unavailable` when no master answers there, `denied` when it refuses the token or is of another cluster.
    pub async fn connect(&self, address: &str) -> Result<Channel, Fault> {
        let Some(member) = &self.0 else { return connect(address).await };
        if member.credentials.life().is_none_or(|life| life.end_s() <= now_s()) {
            let (key, certified) = member.join(address).await?;
            member.take(&certified, &key)?;
            tracing::info!(master = address, "joined the cluster with a certificate");
        } else if member.is_doubted.swap(false, Ordering::AcqRel) {
            member.join_if_forgotten(address).await;
        }
        member.calling.connect(address).await
    }

    /// What stands before the id of this process when it registers: the masters compare it with the certificate.
    pub fn instance(&self, id: &str) -> String {
        let name = self.0.as_ref().and_then(|member| member.credentials.name());
        match name.as_ref().map(|name| name.identity()) {
            Some(Identity::Worker(name)) => format!("{name}/{id}"),
            Some(Identity::Master(_) | Identity::Driver { .. }) | None => id.to_owned(),
        }
    }

    /// A master has refused the certificate: the worker joins again.
    pub fn refused(&self) {
        if let Some(member) = &self.0 {
            member.credentials.clear();
        }
    }

    /// A connection broke before a master has answered, which it also does when the certificate is refused in the handshake.
    pub fn doubt(&self) {
        if let Some(member) = &self.0 {
            member.is_doubted.store(true, Ordering::Release);
        }
    }

    /// A master wants this worker to have another certificate.
    pub fn renew(&self) {
        if let Some(member) = &self.0 {
            member.is_asked.notify_one();
        }
    }

    /// Of the authorities that came with the certificate; 0 for the first one.
    pub fn generation(&self) -> u64 {
        self.0.as_ref().map_or(0, |member| member.generation.load(Ordering::Acquire))
    }

    /// The last second of the certificate; `None` without one.
    pub fn certificate_end_s(&self) -> Option<u64> {
        self.0.as_ref().and_then(|member| member.credentials.life()).map(Life::end_s)
    }

    /// Whether this worker would need a certificate and has none.
    pub fn is_out(&self) -> bool {
        self.0.as_ref().is_some_and(|member| member.credentials.life().is_none())
    }

    /// What the master says of its cluster when it registers this worker.
    pub fn guard(&self, wants_certificates: bool) {
        if let Some(member) = &self.0 {
            let mut demand = member.demand.lock();
            *demand = demand.changed_to(wants_certificates, Instant::now());
        }
    }

    /// Whether workers of the cluster take calls of its processes only.
    pub fn is_guarded(&self) -> bool {
        self.demand().is_some_and(Demand::is_made)
    }

    /// Whether this worker shows its certificate to others.
    pub fn is_shown(&self) -> bool {
        self.demand().is_some_and(|demand| demand.is_made() || demand.is_new(Instant::now()))
    }

    fn demand(&self) -> Option<Demand> {
        self.0.as_ref().map(|member| *member.demand.lock())
    }

    /// Accepts connections for the worker's gRPC ports. Whether their calls are taken is for [`Self::admit`].
    ///
    /// # Errors
    /// `internal` when the cryptography of the build has no TLS 1.3.
    pub fn acceptor(&self) -> Result<Acceptor, Fault> {
        self.0
            .as_ref()
            .map_or_else(|| Ok(Acceptor::plain()), |member| Acceptor::new(&member.credentials, &member.trust))
    }

    /// Whether the sender of a request may make this call. `call` is a name in the table of `lake_security::calls`.
    ///
    /// # Errors
    /// `denied` without the certificate of a process that may.
    pub fn admit(&self, call: &str, extensions: &Extensions) -> Result<(), Fault> {
        // Other workers may not have heard yet that they need a certificate.
        if !self.demand().is_some_and(|demand| demand.is_made() && !demand.is_new(Instant::now())) {
            return Ok(());
        }
        let Some(Peer { link: Link::Certified(name), .. }) = extensions.get::<Peer>() else {
            let message = "workers of this cluster take calls of its own processes only; read logs through a master";
            return Err(Fault::new(ErrorClass::Denied, "no-certificate", message));
        };
        // Only the masters know who has left since.
        let state = access::State { has_caller: true, ..access::State::default() };
        let caller = Caller::Process(name.identity().clone());
        access::allowed(&caller, Call { name: call, speaker: None }, state)
    }

    /// The endpoint of another worker, with the certificate of this one.
    ///
    /// # Errors
    /// `unavailable` when this worker has no certificate yet.
    pub fn protected(&self, endpoint: Endpoint) -> Result<Endpoint, Fault> {
        match &self.0 {
            Some(member) => dial::protected(endpoint, &member.credentials, &member.trust, Kind::Worker),
            None => Ok(endpoint),
        }
    }

    /// Renews the certificate in time; never ends.
    pub async fn keep(self, masters: Vec<String>) -> Result<(), Infallible> {
        let Some(member) = self.0 else { return pending().await };
        // Workers that joined together renew at different times.
        let chance = u16::try_from(std::process::id() % u32::from(u16::MAX)).unwrap_or_default();
        loop {
            // It joins in a moment.
            let pause = member.credentials.life().map_or(JOINING_PAUSE, |life| life.pause(now_s()));
            let is_asked = tokio::select! {
                () = sleep(pause) => false,
                () = member.is_asked.notified() => true,
            };
            let is_due = |life: &Life| is_asked || life.renewal_s(chance) <= now_s();
            let Some(life) = member.credentials.life().filter(is_due) else { continue };
            for address in &masters {
                match member.renew(address).await {
                    Ok(()) => break,
                    Err(fault) if life.warning_s() <= now_s() => {
                        tracing::warn!(master = address, "the certificate expires soon and is not renewed: {fault}");
                    }
                    Err(fault) => tracing::debug!(master = address, "the certificate is not renewed yet: {fault}"),
                }
            }
        }
    }
}

/// Whether the masters want certificates for calls of workers, too. While the masters of a group are started again one after the
/// other, their answers differ.
#[derive(Debug, Clone, Copy, Default)]
struct Demand {
    /// What the last master has said that registered this worker.
    said: Option<bool>,
    /// When it was something else than before.
    changed: Option<Instant>,
}

impl Demand {
    fn changed_to(self, wants_certificates: bool, now: Instant) -> Self {
        let is_change = self.said.is_some_and(|said| said != wants_certificates);
        Self { said: Some(wants_certificates), changed: if is_change { Some(now) } else { self.changed } }
    }

    /// It is until a master says otherwise.
    fn is_made(self) -> bool {
        self.said.unwrap_or(true)
    }

    /// Whether other workers may not have heard of it yet.
    fn is_new(self, now: Instant) -> bool {
        self.changed.is_some_and(|changed| now.saturating_duration_since(changed) < CHANGE_LIMIT)
    }
}

impl Member {
    async fn renew(&self, address: &str) -> Result<(), Fault> {
        let channel = self.calling.connect(address).await?;
        let (key, request) = key_request()?;
        let certified = answered(SecurityClient::new(channel).renew(request)).await?;
        self.take(&certified, &key)
    }

    /// A key with the certificate that the masters give for the token.
    async fn join(&self, address: &str) -> Result<(Key, v1::Certified), Fault> {
        let channel = self.joining.connect(address).await?;
        let (key, request) = key_request()?;
        Ok((key, answered(SecurityClient::new(channel).enroll(request)).await?))
    }

    /// Joins again when the cluster has dropped the authority of the certificate while this worker was cut off. In all other
    /// cases it keeps its certificate, and with that its name and its work.
    async fn join_if_forgotten(&self, address: &str) {
        let counts = |certified: &v1::Certified| {
            certified.trusted.is_empty() || self.credentials.is_of(&certificates(&certified.trusted))
        };
        let joined = match self.join(address).await {
            Ok((_, certified)) if counts(&certified) => return,
            Ok((key, certified)) => self.take(&certified, &key),
            Err(fault) => Err(fault),
        };
        match joined {
            Ok(()) => tracing::info!(master = address, "joined the cluster again, which has another authority"),
            Err(fault) => tracing::debug!(master = address, "the certificate was not compared: {fault}"),
        }
    }

    fn take(&self, certified: &v1::Certified, key: &Key) -> Result<(), Fault> {
        let chain = certificates([&certified.authority].into_iter().chain(&certified.bridges));
        self.credentials.renew(certified.certificate.to_vec(), chain, key)?;
        if !certified.trusted.is_empty() {
            self.trust.replace(certificates(&certified.trusted));
        }
        self.generation.store(certified.generation, Ordering::Release);
        Ok(())
    }
}

/// The token that the worker was given, or that a master on this host has left for workers of its user. LAKE_TOKEN may have
/// one for people, with which no worker can join.
///
/// # Errors
/// `denied` when the worker needs a token and has none, and as `source::given`.
pub(crate) async fn joining_token(config: &Config) -> Result<Option<Token>, Fault> {
    let mut token = source::given(config.token_file.as_deref())?;
    let is_for_people = |token: &Token| config.token_file.is_none() && token.role() != Role::Worker;
    if token.as_ref().is_some_and(is_for_people) {
        tracing::warn!("the token in LAKE_TOKEN is not used, because it is not one for workers");
        token = None;
    }
    if token.is_some() || config.security == Protection::Permissive {
        return Ok(token);
    }
    let place =
        source::port_on_this_host(&config.master_url).and_then(source::left_for_workers).ok_or_else(no_token)?;
    let left = async {
        while !place.is_file() {
            sleep(TOKEN_PAUSE).await;
        }
    };
    timeout(TOKEN_TIME_LIMIT, left).await.map_err(|_| no_token())?;
    source::given(Some(&place))
}

fn no_token() -> Fault {
    let message = "this worker has no token: give --token-file with one that 'lake submit token create --role worker' makes. \
                   On the host of the only master, the user who started that needs none. --security permissive joins a \
                   cluster that has no tokens";
    Fault::new(ErrorClass::Denied, ErrorCode::TokenMissing, message)
}

/// A fresh key, and the request for its certificate.
fn key_request() -> Result<(Key, v1::KeyRequest), Fault> {
    let key = Key::generate()?;
    let KeyRequest { public_key, signature } = key.request()?;
    Ok((key, v1::KeyRequest { public_key: public_key.into(), signature: signature.into() }))
}

async fn answered(call: impl Future<Output = Result<Response<v1::Certified>, Status>>) -> Result<v1::Certified, Fault> {
    let answer = timeout(ANSWER_TIMEOUT, call).await.map_err(|_| {
        let message = "the master does not answer a request for a certificate";
        Fault::new(ErrorClass::Unavailable, "master-lost", message)
    })?;
    Ok(answer?.into_inner())
}

#[cfg(test)]
mod tests {
    use lake_security::authority::Authority;

    use super::*;

    #[test]
    fn a_demand_for_certificates_is_new_only_where_there_was_none_before() {
        let start = Instant::now();
        let first = Demand::default();
        assert!(first.is_made() && !first.is_new(start));
        // A worker that starts does not wait for others.
        let guarded = first.changed_to(true, start);
        assert!(guarded.is_made() && !guarded.is_new(start));
        let open = first.changed_to(false, start);
        assert!(!open.is_made() && !open.is_new(start));

        let next = open.changed_to(true, start).changed_to(true, start + CHANGE_LIMIT / 2);
        assert!(next.is_made() && next.is_new(start + CHANGE_LIMIT / 2));
        assert!(!next.is_new(start + CHANGE_LIMIT));
    }

    #[test]
    fn a_worker_takes_calls_in_clear_for_a_while_when_its_cluster_begins_to_want_certificates() {
        let authority = Authority::found("c1", 1_800_000_000).unwrap();
        let joined = || Membership::new(Some(Token::create(Role::Worker, authority.pin()).unwrap())).unwrap();
        let read_rows = |member: &Membership| {
            let call = "/arrow.flight.protocol.FlightService/DoGet";
            member.admit(call, &Extensions::new()).map_err(|fault| fault.code)
        };
        let (started, running) = (joined(), joined());
        started.guard(true);
        assert_eq!(read_rows(&started), Err("no-certificate".to_owned()));
        running.guard(false);
        assert!(read_rows(&running).is_ok() && !running.is_shown());
        running.guard(true);
        assert!(read_rows(&running).is_ok() && running.is_shown() && running.is_guarded());
        // Another master, which does not want them yet.
        running.guard(false);
        assert!(running.is_shown(), "workers that have not heard of it refuse this one");
    }
}

//! The masters of a cluster: the addresses in their URL, and the search for the one that leads. Edge.
//!
//! Every call that may be repeated goes through [`Masters`]: any address may answer, and silence is retried. A follower
//! names the leader to a caller that can go there, and forwards the calls of others.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use crate::ErrorCode;
use crate::channel::{Opening, Way};
use crate::error::{ErrorClass, Fault, names_class};
use crate::program::heartbeat_runtime;
use crate::quantity::duration;

/// The header in which a master that does not lead names the one that does, as `host:port`.
pub const LEADER_HEADER: &str = "lake-leader";

/// Begins the word of a caller's `user-agent` that lists the masters to which it can connect. A channel adds no other header
/// to all its calls.
const DIRECT: &str = "lake-direct/";

const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_millis(500);

/// The addresses in a master URL: `lake://h1:7077,h2:7077`, also with Spark's scheme `spark://`.
///
/// # Errors
/// `invalid-job` when the scheme is another one or an address has no port.
pub fn master_addresses(url: &str) -> Result<Vec<String>, Fault> {
    let invalid = |why: &str| {
        Fault::new(
            ErrorClass::InvalidJob,
            "master-url",
            format!("master URL '{url}' is not valid: {why}; expected lake://host:port[,host:port...]"),
        )
    };
    let hosts = url
        .strip_prefix("lake://")
        .or_else(|| url.strip_prefix("spark://"))
        .ok_or_else(|| invalid("it does not start with lake://"))?;
    let mut addresses = Vec::new();
    for address in hosts.split(',') {
        let (host, port) = address.rsplit_once(':').ok_or_else(|| invalid("an address has no port"))?;
        if host.is_empty() || port.parse::<u16>().is_err() {
            return Err(invalid("an address has no host or a port that is not a number"));
        }
        addresses.push(address.to_owned());
    }
    Ok(addresses)
}

/// Whether the caller with this `user-agent` connects to `leader` itself when a follower names it.
pub fn connects_directly(user_agent: &str, leader: &str) -> bool {
    let mut lists = user_agent.split(' ').filter_map(|word| word.strip_prefix(DIRECT));
    lists.any(|list| list.split(',').any(|address| address == leader))
}

/// The masters of one cluster, with a channel to the one that was asked last. Cheap to clone; clones share what they learn.
#[derive(Clone)]
pub struct Masters {
    shared: Arc<Mutex<Shared>>,
    time_limit: Arc<watch::Sender<Duration>>,
    way: Way,
    carries_heartbeats: bool,
}

struct Shared {
    addresses: Addresses,
    /// To the first address.
    open: Option<Channel>,
    turn: Turn,
    /// The addresses of the URL. Those that followers name may be of a network that this process is not in.
    listed: Vec<String>,
    /// Addresses that were tried since a channel was last opened.
    tried: BTreeSet<String>,
    /// Leaders to which calls were forwarded.
    forwarded_to: BTreeSet<String>,
}

impl Shared {
    fn user_agent(&self) -> String {
        let direct = self.listed.iter().filter(|address| !self.tried.contains(*address));
        format!("{DIRECT}{}", direct.map(String::as_str).collect::<Vec<_>>().join(","))
    }

    /// An address that is not in the URL is dropped, or each later search would wait for it.
    fn skip_unreachable(&mut self) {
        if self.listed.iter().any(|address| address == self.addresses.first()) {
            self.addresses.pass_on();
        } else {
            self.addresses.0.pop_front();
        }
    }

    /// The leader behind a follower gets one try when that follower is lost.
    fn add_fallback(&mut self, leader: String) {
        if self.forwarded_to.insert(leader.clone()) && !self.addresses.0.contains(&leader) {
            self.addresses.0.push_back(leader);
        }
    }
}

/// Which choice of a master a call was made with. A failure with an older choice than the present one changes nothing:
/// of several calls whose leader is gone, each would undo what another one has just learnt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Turn(u64);

impl Masters {
    /// The masters named in `url` (`lake://host:port,…`). Nothing is opened yet; each call looks for a leader for at most
    /// `time_limit`.
    ///
    /// # Errors
    /// `invalid-job` when the URL is not one.
    pub fn new(url: &str, time_limit: Duration) -> Result<Self, Fault> {
        let listed = master_addresses(url)?;
        let addresses = Addresses(listed.clone().into());
        let (tried, forwarded_to) = (BTreeSet::new(), BTreeSet::new());
        let shared = Shared { addresses, open: None, turn: Turn::default(), listed, tried, forwarded_to };
        let time_limit = Arc::new(watch::Sender::new(time_limit));
        Ok(Self { shared: Arc::new(Mutex::new(shared)), time_limit, way: Way::default(), carries_heartbeats: false })
    }

    /// The same masters, to which channels are opened in this way.
    #[must_use]
    pub fn by(self, way: Way) -> Self {
        Self { way, ..self }
    }

    /// The same masters, whose channels are served by the [`heartbeat_runtime`] instead of that of their first caller.
    #[must_use]
    pub fn for_heartbeats(self) -> Self {
        Self { carries_heartbeats: true, ..self }
    }

    /// How long a call looks for a leader.
    pub fn time_limit(&self) -> Duration {
        *self.time_limit.borrow()
    }

    /// Lets later calls, also those of clones, look for a leader for at least this long.
    pub fn extend_time_limit(&self, time_limit: Duration) {
        self.time_limit.send_modify(|current| *current = time_limit.max(*current));
    }

    /// Makes a call that may be repeated, until a master has answered it.
    ///
    /// # Errors
    /// What the leader refuses; `unavailable` when no master answers in time, or the leader says so for as long, and at
    /// once `no-answer`, which is about another master.
    pub async fn call<T, F>(&self, call: impl Fn(Channel) -> F) -> Result<T, Fault>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        self.call_within(Duration::MAX, call).await
    }

    /// As [`Self::call`], where a master that has not answered within `limit` counts as silent.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn call_within<T, F>(&self, limit: Duration, call: impl Fn(Channel) -> F) -> Result<T, Fault>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let mut search = Search::new(self.time_limit());
        loop {
            let (channel, turn) = self.open(&mut search).await?;
            match timeout(limit, call(channel)).await {
                Ok(Ok(answer)) => {
                    let leader = answer.metadata().get(LEADER_HEADER).and_then(|value| value.to_str().ok());
                    // An answer does not wait for the search of another call.
                    if let Some(leader) = leader
                        && let Ok(mut shared) = self.shared.try_lock()
                    {
                        shared.add_fallback(leader.to_owned());
                    }
                    return Ok(answer.into_inner());
                }
                Ok(Err(status)) if is_transport(&status) => {
                    search.silent(deepest_cause(&status));
                    self.forget(turn).await;
                }
                Ok(Err(status)) => {
                    search.refused(&status)?;
                    self.redirect(turn, &status).await;
                }
                Err(_) => {
                    search.silent(format!("no answer within {} s", limit.as_secs()));
                    self.forget(turn).await;
                }
            }
            search.go_on().await?;
        }
    }

    /// An open channel for a call that must not be repeated, and the choice to give up when it fails.
    ///
    /// # Errors
    /// `unavailable` when no master answers in time.
    pub async fn reach(&self) -> Result<(Channel, Turn), Fault> {
        self.open(&mut Search::new(self.time_limit())).await
    }

    /// Another connection to the present master, for a large stream: unread, it would fill the window of the shared one, and
    /// stop all other answers.
    ///
    /// # Errors
    /// `unavailable` when that master does not answer.
    pub async fn connect_apart(&self) -> Result<Channel, Fault> {
        let address = self.shared.lock().await.addresses.first().to_owned();
        self.way.connect(&address).await
    }

    async fn open(&self, search: &mut Search) -> Result<(Channel, Turn), Fault> {
        let mut shared = self.shared.lock().await;
        loop {
            search.ask(&shared.addresses);
            if let Some(channel) = &shared.open {
                return Ok((channel.clone(), shared.turn));
            }
            let address = shared.addresses.first().to_owned();
            // Before the attempt, because its caller may not wait for the end.
            shared.tried.insert(address.clone());
            let user_agent = shared.user_agent();
            match self.connect(address, user_agent).await {
                Ok(channel) => {
                    shared.open = Some(channel);
                    shared.tried.clear();
                }
                // Another address of the same cluster would say the same.
                Err(fault) if fault.class == ErrorClass::Denied => return Err(fault),
                Err(fault) => {
                    search.silent(fault.message);
                    shared.skip_unreachable();
                    search.go_on().await?;
                }
            }
        }
    }

    async fn connect(&self, address: String, user_agent: String) -> Result<Channel, Fault> {
        let way = self.way.clone();
        let opening: Opening = Box::pin(async move { way.connect_as(&address, &user_agent).await });
        if !self.carries_heartbeats {
            return opening.await;
        }
        let mut task = JoinSet::new();
        task.spawn_on(opening, heartbeat_runtime()?);
        task.join_next().await.and_then(Result::ok).ok_or_else(|| Fault::internal("opening a channel panicked"))?
    }

    /// The present choice of a master.
    pub async fn turn(&self) -> Turn {
        self.shared.lock().await.turn
    }

    /// Drops the channel: the next call looks for the leader again, at another master first.
    pub async fn forget(&self, turn: Turn) {
        self.give_up(turn, Addresses::pass_on).await;
    }

    /// As [`Self::forget`], for a master that answered: it may have named the leader.
    pub async fn redirect(&self, turn: Turn, status: &Status) {
        self.give_up(turn, |addresses| addresses.redirect(status)).await;
    }

    async fn give_up(&self, turn: Turn, choose: impl FnOnce(&mut Addresses)) {
        let mut shared = self.shared.lock().await;
        if shared.turn == turn {
            shared.turn = Turn(turn.0 + 1);
            shared.open = None;
            choose(&mut shared.addresses);
        }
    }
}

/// The addresses, the most promising one first.
#[derive(Debug)]
struct Addresses(VecDeque<String>);

impl Addresses {
    fn first(&self) -> &str {
        self.0.front().map_or("", String::as_str)
    }

    /// The first one did not help: the next one is asked.
    fn pass_on(&mut self) {
        self.0.rotate_left(usize::from(self.0.len() > 1));
    }

    /// The first one did not lead. The one that it named is asked next, also when the URL does not have it.
    fn redirect(&mut self, status: &Status) {
        let named = status.metadata().get(LEADER_HEADER).and_then(|value| value.to_str().ok());
        self.pass_on();
        if let Some(leader) = named {
            self.0.retain(|address| address != leader);
            self.0.push_front(leader.to_owned());
        }
    }
}

/// One search for a master that answers: in rounds over all addresses, with growing pauses between them.
struct Search {
    time_limit: Duration,
    deadline: Instant,
    pause: Duration,
    /// The address that is asked now.
    asked: String,
    /// How many there are.
    all: usize,
    /// How many of them have failed in this round.
    failed: usize,
    /// Why each silent master gave no answer.
    silent: BTreeMap<String, String>,
    /// Why a master of this round cannot answer now.
    refusal: Option<Fault>,
}

impl Search {
    fn new(time_limit: Duration) -> Self {
        Self {
            time_limit,
            deadline: Instant::now() + time_limit,
            pause: FIRST_PAUSE,
            asked: String::new(),
            all: 0,
            failed: 0,
            silent: BTreeMap::new(),
            refusal: None,
        }
    }

    fn ask(&mut self, addresses: &Addresses) {
        addresses.first().clone_into(&mut self.asked);
        self.all = addresses.0.len();
    }

    fn silent(&mut self, why: String) {
        self.silent.insert(self.asked.clone(), why);
    }

    /// A master has answered with this status. An error is final: the same call would fail again.
    fn refused(&mut self, status: &Status) -> Result<(), Fault> {
        if status.code() == Code::Unimplemented && !names_class(status) {
            let asked = &self.asked;
            let message = format!("{asked} is not the gRPC port of a master (7077 by default; 8080 is its web page)");
            return Err(Fault::new(ErrorClass::InvalidJob, "master-url", message));
        }
        let fault = Fault::from(status.clone());
        if fault.class != ErrorClass::Unavailable || fault.kind() == ErrorCode::NoAnswer {
            return Err(fault);
        }
        self.refusal = Some(fault);
        Ok(())
    }

    /// Waits until another master may be asked.
    async fn go_on(&mut self) -> Result<(), Fault> {
        self.failed += 1;
        if self.failed < self.all {
            return Ok(());
        }
        if Instant::now() + self.pause > self.deadline {
            // A master that answers knows better why it cannot than we do.
            return Err(self.refusal.take().unwrap_or_else(|| self.no_master()));
        }
        sleep(self.pause).await;
        self.pause = (self.pause * 2).min(LONGEST_PAUSE);
        (self.failed, self.refusal) = (0, None);
        Ok(())
    }

    fn no_master(&self) -> Fault {
        let tried = self.silent.iter();
        let tried =
            tried.map(|(address, why)| if why.contains(address) { why.clone() } else { format!("{address}: {why}") });
        let tried = tried.collect::<Vec<_>>().join("; ");
        let message = format!("no master answered within {}; tried {tried}", duration(self.time_limit));
        Fault::new(ErrorClass::Unavailable, "no-master", message)
    }
}

/// Whether the same call may succeed a moment later, here or at another master.
pub fn is_passing(status: &Status) -> bool {
    is_transport(status) || Fault::from(status.clone()).class == ErrorClass::Unavailable
}

fn is_transport(status: &Status) -> bool {
    let from_transport =
        matches!(status.code(), Code::Unavailable | Code::Unknown | Code::Internal | Code::Cancelled | Code::Aborted);
    from_transport && !names_class(status)
}

/// It says what happened; the layers above it only say that something did.
fn deepest_cause(status: &Status) -> String {
    let mut cause = std::error::Error::source(status);
    while let Some(deeper) = cause.and_then(std::error::Error::source) {
        cause = Some(deeper);
    }
    cause.map_or_else(|| status.message().to_owned(), ToString::to_string)
}

#[cfg(test)]
mod tests;

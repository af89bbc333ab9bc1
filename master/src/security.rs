//! Who may call this master: the cluster's authority and tokens, and the decision about each gRPC call. Edge; the rules are
//! in `lake_security::access`.
//!
//! Never here: how HTTP requests are read (`gate.rs`), and the ports of workers.

mod admitted;
mod certificates;
mod files;
mod invitation;
mod keys;
mod logins;
mod open_callers;
mod recording;
mod succession;
mod visitor;

use std::sync::Arc;
use std::time::Duration;

use lake_master_core::security::Token as KeptToken;
use lake_master_core::{Application, Command, DeployMode, State as ClusterState};
use lake_proto::host::{now_ms, now_s};
use lake_proto::{AppId, DriverId, ErrorClass, ErrorCode, Fault, WorkerId, v1};
use lake_raft::Raft;
use lake_security::access::{Call, Caller, State, allowed};
use lake_security::authority::{Authority, new_cluster_id};
use lake_security::calls::{TABLE, rule};
use lake_security::identity::Identity;
use lake_security::listener::{Link, Peer};
use lake_security::stored::{Former, Stored};
use lake_security::token::{Record, Role, Token, admit};
use lake_web::pages::OpenCaller;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;
use tonic::Extensions;

use self::admitted::Access;
pub(crate) use self::admitted::{Admitted, SUBMITTER_HEADER};
use self::invitation::Invitation;
pub(crate) use self::keys::Keys;
use self::keys::no_certificates;
pub(crate) use self::logins::BearerLogins;
use self::open_callers::OpenCallers;
pub(crate) use self::recording::{Recorded, origin};
pub(crate) use self::visitor::Shown;
use crate::audit::Audit;
use crate::beginning::Beginning;
use crate::config::{Config, Protection};

/// What the members of the group say to each other.
const OF_RAFT: &str = "/lake.v1.RaftPeers/";
/// A token that opens the keys of the cluster is for one master that is about to start.
const LIFE_OF_MASTER_TOKEN: Duration = Duration::from_secs(3_600);
/// Whether a new group has its tokens.
const LOOK_AT_LOG: Duration = Duration::from_millis(200);

/// What a call is about, as far as its rule asks.
struct Subject<'a> {
    submitter: Option<&'a str>,
    is_client_mode: bool,
}

impl<'a> From<&'a Application> for Subject<'a> {
    fn from(application: &'a Application) -> Self {
        let is_client_mode = application.options.deploy_mode == DeployMode::Client;
        Self { submitter: application.submitter.as_deref(), is_client_mode }
    }
}

impl<'a> Subject<'a> {
    /// The schedule of a job. It belongs to the name of the token that has registered it, so for a caller whose token has the
    /// same name it came with that one.
    fn of_schedule(state: &'a ClusterState, job: &str, caller: Option<&str>) -> Option<Self> {
        let owner = state.schedule(job)?.plan.job.submitter.as_deref();
        let caller = caller.and_then(|id| state.security().token(id)).map(|token| token.id.as_str());
        let is_owner = |caller: &&str| owner.is_some_and(|owner| state.security().have_one_owner(owner, caller));
        Some(Self { submitter: caller.filter(is_owner).or(owner), is_client_mode: false })
    }
}

/// Shared by reference.
pub(crate) struct Security {
    pub(crate) raft: Raft,
    pub(crate) id: u64,
    /// Whether calls need a token or a certificate, those to workers included.
    pub(crate) is_required: bool,
    /// Whether tokens and sessions may come without TLS from other hosts.
    pub(crate) takes_plain_requests: bool,
    pub(crate) keys: Keys,
    open_callers: OpenCallers,
    invitation: Invitation,
    audit: Audit,
    /// Held while another authority is taken up.
    taking_up: Mutex<()>,
}

impl Security {
    pub(crate) fn new(raft: Raft, config: &Config, keys: Keys) -> Self {
        Self {
            raft,
            id: config.id,
            is_required: config.security == Protection::Required,
            takes_plain_requests: config.webui_plain,
            keys,
            open_callers: OpenCallers::default(),
            invitation: Invitation::default(),
            audit: Audit::of(&config.data_dir),
            taking_up: Mutex::default(),
        }
    }

    /// Takes up the authority of the cluster, or makes it where calls need one. This master leads by then, and has no
    /// others.
    ///
    /// # Errors
    /// `denied` when the cluster key does not open the authority, `resource` when a file cannot be written.
    pub(crate) async fn begin(&self) -> Result<(), Fault> {
        match (self.stored(), &self.keys.beginning) {
            (Some(stored), _) => drop(self.keys.take_up(&stored)?),
            (None, Some(beginning)) => self.import(beginning).await?,
            (None, None) if self.is_required => drop(self.found().await?),
            (None, None) => {}
        }
        if self.is_required {
            self.ensure_administrator().await?;
            self.ensure_worker_token().await?;
        }
        Ok(())
    }

    /// Puts what was made before the first start into the replicated log. The authority comes last: with it nothing is repeated,
    /// so that a token which is revoked stays so.
    async fn import(&self, beginning: &Beginning) -> Result<(), Fault> {
        for token in &beginning.tokens {
            self.raft.propose(Command::CreateToken(token.clone())).await?;
        }
        self.raft.propose(Command::FoundAuthority(beginning.authority.clone())).await.map(drop)
    }

    /// The same for a new group, whose leader does it. Ends when it is done.
    pub(crate) async fn import_when_leading(self: Arc<Self>, stop: CancellationToken) {
        let Some(beginning) = &self.keys.beginning else { return };
        let mut looks = tokio::time::interval(LOOK_AT_LOG);
        while stop.run_until_cancelled(looks.tick()).await.is_some() {
            // In this order: a master that catches up may get to lead between the two looks, and would then bring back tokens
            // that were revoked.
            let leads = self.raft.check_leader().is_ok();
            if self.stored().is_some() {
                return;
            }
            if leads && let Err(fault) = self.import(beginning).await {
                tracing::warn!(error.code = fault.code, "the first tokens are not in the log yet: {fault}");
            }
        }
    }

    /// Leaves the first tokens to programs and workers of the same user on this host, when they were made here.
    pub(crate) fn leave_tokens(&self, port: u16) {
        self.keys.files.leave_tokens(port, self.is_required);
    }

    /// Takes them away again: the next master at this port may be of another cluster, or take calls without a token.
    pub(crate) fn withdraw_tokens(&self, port: u16) {
        self.keys.files.leave_tokens(port, false);
    }

    /// For a master that was started alone and is one of a group: it cannot make certificates for the others any more.
    ///
    /// # Errors
    /// `denied` when calls need them and there are none.
    pub(crate) fn check_certificates(&self) -> Result<(), Fault> {
        if self.is_required && self.keys.authority().is_none() { Err(no_certificates()) } else { Ok(()) }
    }

    fn is_alone(&self) -> bool {
        self.raft.members().len() <= 1
    }

    /// Without a token of this role nobody could make others.
    async fn ensure_administrator(&self) -> Result<(), Fault> {
        let is_administrator = |token: &KeptToken| token.role == Role::Admin.name() && token.expires_at_ms.is_none();
        if self.raft.read(|state| state.security().tokens().any(is_administrator)) {
            return Ok(());
        }
        let token = self.create_token(Role::Admin.name(), "first administrator".to_owned(), None).await?;
        self.keys.files.write_first_token(&token)
    }

    /// With it a worker of the same user on this host joins, and nobody copies a token.
    async fn ensure_worker_token(&self) -> Result<(), Fault> {
        if self.keys.files.worker_token().is_some_and(|token| self.holder(&token).is_ok()) {
            return Ok(());
        }
        let name = "workers on the host of the first master".to_owned();
        let token = self.create_token(Role::Worker.name(), name, None).await?;
        self.keys.files.write_worker_token(&token)
    }

    /// Gives this master another certificate in time, until it stops.
    pub(crate) async fn renew(self: Arc<Self>, stop: CancellationToken) {
        while stop.run_until_cancelled(tokio::time::sleep(self.keys.pause())).await.is_some() {
            if let Err(fault) = self.keys.renew() {
                tracing::error!(error.code = fault.code, "this master cannot renew its certificate: {fault}");
            }
        }
    }

    /// An authority that is on the disk alone goes on: its certificates and tokens may be in use.
    async fn found(&self) -> Result<Arc<Authority>, Fault> {
        let stored = match self.keys.files.authority()? {
            Some(stored) => stored,
            None => {
                let cluster_key = self.keys.files.new_cluster_key()?;
                Stored::of(&Authority::found(&new_cluster_id()?, now_s())?, &cluster_key)?
            }
        };
        let Stored { cluster, certificate, sealed_key, .. } = stored;
        let authority = lake_master_core::security::Authority { cluster, certificate, sealed_key };
        self.raft.propose(Command::FoundAuthority(authority)).await?;
        self.keys.take_up(&self.stored().ok_or_else(|| Fault::internal("the cluster has no authority"))?)
    }

    /// The authority in the replicated log.
    fn stored(&self) -> Option<Stored> {
        self.raft.read(|state| {
            let former = state.security().former().map(|former| Former {
                certificate: former.certificate.clone(),
                bridge: former.bridge.clone(),
                is_trusted: former.is_trusted,
                generation: former.generation,
            });
            state.security().authority().map(|authority| Stored {
                cluster: authority.cluster.clone(),
                certificate: authority.certificate.clone(),
                sealed_key: authority.sealed_key.clone(),
                former,
            })
        })
    }

    /// A token, which nobody can read again. Makes the authority when the cluster has none yet.
    ///
    /// # Errors
    /// `invalid-job` for a role that there is not, `denied` in a group of several masters without certificates.
    pub(crate) async fn create_token(
        &self,
        role: &str,
        name: String,
        lifetime: Option<Duration>,
    ) -> Result<Token, Fault> {
        let role: Role = role.parse()?;
        let authority = match self.keys.authority() {
            Some(authority) => authority,
            None if self.is_alone() => self.found().await?,
            None => return Err(no_certificates()),
        };
        let token = Token::create(role, authority.pin())?;
        let default = (role == Role::Master).then_some(LIFE_OF_MASTER_TOKEN);
        self.raft.propose(Command::CreateToken(kept(&token, name, lifetime.or(default)))).await?;
        Ok(token)
    }

    /// Who calls, by the connection of the call, when that may reach its service. The connection then counts as logged in.
    ///
    /// # Errors
    /// `denied`, with what is missing.
    pub(crate) fn admit(&self, path: &str, extensions: &Extensions) -> Result<Admitted, Fault> {
        let name = named(path);
        let caller = match extensions.get::<Peer>().map(|peer| &peer.link) {
            None | Some(Link::Plain) if self.is_required => {
                let message = "this master takes calls with TLS only; give --token-file, LAKE_TOKEN_FILE or LAKE_TOKEN \
                               with a token of the cluster, and use a version that knows them";
                return Err(Fault::new(ErrorClass::Denied, ErrorCode::PlainCall, message));
            }
            None | Some(Link::Plain) => Access::Open,
            Some(Link::Encrypted) if !self.is_required => Access::Open,
            Some(Link::Encrypted) => Access::Checked(Caller::Unknown),
            Some(Link::Certified(name)) => Access::Checked(Caller::Process(name.identity().clone())),
            Some(Link::Holder(token)) => Access::Checked(self.holder(token)?),
        };
        let admitted = Admitted::new(name, caller);
        let is_decided_here = !rule(name).is_some_and(|rule| rule.needs_message());
        let is_stranger = matches!(admitted.caller, Access::Checked(Caller::Unknown));
        if is_decided_here || is_stranger {
            self.check(Some(&admitted), None, |_| None)?;
        }
        if !is_stranger && let Some(peer) = extensions.get::<Peer>() {
            peer.slot.set_logged_in();
        }
        Ok(admitted)
    }

    /// Remembers where a call without token and certificate came from.
    pub(crate) fn called_openly(&self, extensions: &Extensions) {
        if let Some(remote) = extensions.get::<Peer>().and_then(|peer| peer.remote) {
            self.open_callers.add(remote.ip().to_canonical());
        }
    }

    /// The hosts of such calls since this master started; `None` when it refuses them.
    pub(crate) fn open_callers(&self) -> Option<Vec<OpenCaller>> {
        (!self.is_required).then(|| self.open_callers.all())
    }

    fn holder(&self, token: &Token) -> Result<Caller, Fault> {
        let record = self.raft.read(|state| state.security().token(token.id()).map(record)).transpose()?;
        match admit(token, record.as_ref(), now_ms()) {
            Ok(role) => Ok(Caller::Token { id: token.id().to_owned(), role }),
            Err(refusal) => Err(self.unless_behind(refusal)),
        }
    }

    /// Whether the sender of a message may speak for this launch of a driver.
    ///
    /// # Errors
    /// `denied` when it may not.
    pub(crate) fn check_driver(&self, extensions: &Extensions, driver: &DriverId, epoch: u64) -> Result<(), Fault> {
        let speaker = Identity::Driver { id: driver.clone(), epoch };
        self.check(extensions.get(), Some(&speaker), |state| state.application_of(driver).map(Subject::from))
    }

    /// Whether the sender of a message may end this application.
    ///
    /// # Errors
    /// `denied` when it may not.
    pub(crate) fn check_end(&self, extensions: &Extensions, app: &AppId) -> Result<(), Fault> {
        Admitted::is_about(extensions, app.as_str());
        self.check(extensions.get(), None, |state| state.application(app).map(Subject::from))
    }

    /// Whether the sender of a message may change the schedule of this job.
    ///
    /// # Errors
    /// `denied` when it may not.
    pub(crate) fn check_schedule(&self, extensions: &Extensions, job: &str) -> Result<(), Fault> {
        Admitted::is_about(extensions, &format!("schedule {job}"));
        let admitted = extensions.get::<Admitted>();
        self.check(admitted, None, |state| Subject::of_schedule(state, job, admitted.and_then(Admitted::token_id)))
    }

    /// Whether the sender of a registration is the worker that it is about.
    ///
    /// # Errors
    /// `denied` when it is not.
    pub(crate) fn check_worker(&self, admitted: Option<&Admitted>, register: &v1::Register) -> Result<(), Fault> {
        let known = register.worker_id.parse::<WorkerId>().ok().and_then(|worker| {
            self.raft.read(|state| state.worker(&worker).map(|worker| worker.registration.instance.clone()))
        });
        // A worker that joined writes its name before the id of its process.
        let instance = known.unwrap_or_else(|| register.instance.clone());
        let name = instance.split_once('/').and_then(|(name, _)| name.parse().ok());
        self.check(admitted, name.map(Identity::Worker).as_ref(), |_| None)
    }

    /// Whether the process behind a stream still belongs to the cluster: its token may have been revoked since.
    ///
    /// # Errors
    /// `denied` when it does not.
    pub(crate) fn check_member(&self, admitted: Option<&Admitted>) -> Result<(), Fault> {
        match admitted.map(|admitted| &admitted.caller) {
            Some(Access::Checked(Caller::Process(identity))) => self.check(admitted, Some(identity), |_| None),
            Some(Access::Checked(Caller::Token { .. } | Caller::Unknown) | Access::Open) | None => Ok(()),
        }
    }

    /// A request that was not admitted comes from this process, and not over the port.
    fn check(
        &self,
        admitted: Option<&Admitted>,
        speaker: Option<&Identity>,
        about: impl FnOnce(&ClusterState) -> Option<Subject<'_>>,
    ) -> Result<(), Fault> {
        let Some(Admitted { name, caller: Access::Checked(caller), .. }) = admitted else { return Ok(()) };
        let decided = self.raft.read(|state| {
            let subject = about(state);
            let facts = State {
                has_caller: matches!(caller, Caller::Process(identity) if self.has(state, name, identity)),
                submitter: subject.as_ref().and_then(|subject| subject.submitter),
                is_client_mode: subject.is_some_and(|subject| subject.is_client_mode),
            };
            allowed(caller, Call { name, speaker }, facts)
        });
        match (decided, caller) {
            (Err(refusal), Caller::Token { .. } | Caller::Process(_)) => Err(self.unless_behind(refusal)),
            (decided, _) => decided,
        }
    }

    /// A master that does not lead may not know yet what the group has agreed on: its caller is to ask the leader. The first
    /// leader of a group has to put its tokens into the log first.
    fn unless_behind(&self, refusal: Fault) -> Fault {
        match self.raft.check_leader() {
            Err(behind) => behind,
            Ok(()) if self.keys.beginning.is_some() && self.stored().is_none() => Fault::new(
                ErrorClass::Unavailable,
                "not-leader",
                "the tokens of the cluster are not known yet; try again",
            ),
            Ok(()) => refusal,
        }
    }

    /// Whether the cluster has this process now. A worker is out when the token that it joined with is revoked.
    fn has(&self, state: &ClusterState, call: &str, identity: &Identity) -> bool {
        match identity {
            // raft knows its members: one that was added a moment ago may not be known here yet.
            Identity::Master(_) if call.starts_with(OF_RAFT) => true,
            Identity::Master(id) => self.raft.members().has(*id),
            Identity::Worker(name) => {
                let token = name.as_str().split_once('-').map(|(token, _)| token);
                token.is_some_and(|token| state.security().token(token).is_some())
            }
            Identity::Driver { id, epoch } => state.application_of(id).is_some_and(|application| {
                let running = application.running().map(|attempt| attempt.epoch);
                running.or_else(|| application.phase.ended().map(|ended| ended.epoch)) == Some(*epoch)
            }),
        }
    }
}

/// The call in the table of all calls; empty for one that is not there, which nobody may make.
fn named(call: &str) -> &'static str {
    TABLE.iter().map(|(name, _)| *name).find(|name| *name == call).unwrap_or_default()
}

fn record(token: &KeptToken) -> Result<Record, Fault> {
    Ok(Record {
        id: token.id.clone(),
        role: token.role.parse()?,
        digest: token.digest.clone(),
        expires_at_ms: token.expires_at_ms,
    })
}

/// What the masters keep of a new token.
fn kept(token: &Token, name: String, lifetime: Option<Duration>) -> KeptToken {
    let now = now_ms();
    let expires_at_ms = lifetime.map(|time| now.saturating_add(u64::try_from(time.as_millis()).unwrap_or(u64::MAX)));
    let (id, role) = (token.id().to_owned(), token.role().name().to_owned());
    KeptToken { id, role, digest: token.digest(), name, created_at_ms: now, expires_at_ms, is_login: false }
}

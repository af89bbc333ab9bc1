//! Who connects: names and verifiers of the users' file, by SCRAM-SHA-256, and `tokens`.
//! Edge: reads the file at each login and statement, so
//! that changes need no restart.

mod tokens;

use std::collections::hash_map::RandomState;
use std::fmt;
use std::hash::BuildHasher;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use lake_engine_warehouse::audit::{Event, Kind};
use lake_engine_warehouse::{Caller, User, Warehouse};
use lake_oidc::Provider;
use lake_proto::host::now_s;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use parking_lot::Mutex;
use pgwire::api::auth::sasl::scram::{SCRAM_ITERATIONS, ScramSecret};
use pgwire::api::auth::{AuthSource, LoginInfo, Password};
use pgwire::error::PgWireResult;
use tokio::task::spawn_blocking;

pub use self::tokens::ClusterToken;
use self::tokens::ClusterTokens;
use crate::credentials::{Credentials, is_token};
use crate::held::Held;
use crate::problem::Problem;
use crate::throttle::Throttle;
use crate::users::{self, Account, Known};

const KEY_BYTES: usize = 32;
/// As long as the session of a browser.
const MAX_CONNECTION_AGE: Duration = Duration::from_secs(12 * 3_600);
/// Of a name that a stranger has made up.
const MAX_RECORDED_NAME: usize = 200;

/// The file with the users, and the provider of further ones. Clones count wrong passwords together.
#[derive(Clone)]
pub struct Users {
    file: Option<PathBuf>,
    provider: Option<Arc<Provider>>,
    cluster: Option<Arc<ClusterTokens>>,
    /// It has the audit, and the roles of those who sign on.
    warehouse: Held<Arc<Warehouse>>,
    /// That of the clients of this clone.
    protocol: &'static str,
    /// Makes salts for names that are not in it.
    unknown: RandomState,
    throttle: Arc<Mutex<Throttle>>,
}

/// Who has logged in, and what the file said of them then.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proof {
    pub name: String,
    pub account: Account,
    pub basis: Basis,
}

/// What a user has shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Basis {
    Password,
    /// With its end, in seconds since 1970.
    SignOn(u64),
    ClusterToken(ClusterToken),
}

impl Proof {
    /// For a connection that shows its token only once. It outlasts that, which may count for minutes.
    #[must_use]
    pub fn for_connection(self) -> Self {
        match self.basis {
            Basis::SignOn(_) => Self { basis: Basis::SignOn(now_s() + MAX_CONNECTION_AGE.as_secs()), ..self },
            Basis::Password | Basis::ClusterToken(_) => self,
        }
    }
}

impl Users {
    pub fn new(file: Option<PathBuf>, provider: Option<Arc<Provider>>, warehouse: Held<Arc<Warehouse>>) -> Self {
        Self {
            file,
            provider,
            cluster: None,
            warehouse,
            protocol: "",
            unknown: RandomState::new(),
            throttle: Arc::default(),
        }
    }

    /// The same for the clients of one protocol.
    #[must_use]
    pub fn for_protocol(&self, protocol: &'static str) -> Self {
        Self { protocol, ..self.clone() }
    }

    pub const fn provider(&self) -> Option<&Arc<Provider>> {
        self.provider.as_ref()
    }

    /// For the sessions of one who has logged in.
    pub fn caller(&self, proof: &Proof, address: Option<IpAddr>) -> Caller {
        Caller::new(proof.account.user.clone(), &proof.name, address, self.protocol)
    }

    /// Who this is, for clients that send their password or token with each request; `None` when it is wrong.
    ///
    /// # Errors
    /// As [`Self::prove`].
    pub async fn log_in(&self, credentials: Credentials, address: Option<IpAddr>) -> Result<Option<Caller>, Problem> {
        Ok(self.prove(credentials, address).await?.map(|proof| self.caller(&proof, address)))
    }

    /// The same for a login that lasts: see [`Self::holds`].
    ///
    /// # Errors
    /// When the file cannot be read; for a token that does not count, with the reason.
    pub async fn prove(&self, credentials: Credentials, address: Option<IpAddr>) -> Result<Option<Proof>, Problem> {
        let Credentials { name, password } = credentials;
        if is_token(&password) && self.takes_tokens().await {
            return Box::pin(self.prove_token(&name, &password, address)).await.map(Some);
        }
        let known = self.known(&name).await?;
        let account = known.account();
        let verifier = known.verifier;
        // It is slow on purpose.
        let is_right = spawn_blocking(move || users::accepts(&verifier, &password)).await.unwrap_or(false);
        let Some(account) = account.filter(|_| is_right) else {
            self.record_failure(&name, address).await;
            return Ok(None);
        };
        self.record_success(&name, address).await;
        Ok(Some(Proof { name, account, basis: Basis::Password }))
    }

    /// Has a session that begins in the audit.
    pub fn record_login(&self, caller: &Caller) {
        self.warehouse.journal().record(Event::by(Kind::Login, Arc::new(caller.clone())));
    }

    /// Logs and counts a wrong name or password. Returns when the client may get its answer.
    pub async fn record_failure(&self, name: &str, address: Option<IpAddr>) {
        self.record_refusal(name, address, &Fault::new(ErrorClass::Denied, ErrorCode::Login, "wrong name or password"));
        let delay = self.throttle.lock().fail(self.unknown.hash_one(name), address, Instant::now());
        tokio::time::sleep(delay).await;
    }

    /// For a client that is not asked for its token, because that would be sent in clear.
    pub fn record_plain_token(&self, name: &str, address: Option<IpAddr>) {
        self.record_refusal(
            name,
            address,
            &Fault::new(ErrorClass::Denied, ErrorCode::Login, "the connection is not encrypted"),
        );
    }

    /// Has a login that failed in the log and in the audit.
    pub fn record_refusal(&self, name: &str, address: Option<IpAddr>, fault: &Fault) {
        // A client may have put its token in the place of the name.
        let name: String = name.chars().take(if is_token(name) { 0 } else { MAX_RECORDED_NAME }).collect();
        tracing::warn!(user = name, address = address.map(tracing::field::display), "login refused: {}", fault.message);
        let caller = Arc::new(Caller::new(User::Unknown, &name, address, self.protocol));
        self.warehouse.journal().record(Event::by(Kind::Login, caller).with_fault(Some(fault)));
    }

    /// Notes a right password. Returns when the client may get its answer.
    pub async fn record_success(&self, name: &str, address: Option<IpAddr>) {
        let delay = self.throttle.lock().succeed(self.unknown.hash_one(name), address, Instant::now());
        // Even a sleep without a length waits for the next tick of the timer, and endpoints log in with each request.
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
    }

    /// Whether a login still counts: the line of its user is as it was, or its token still counts.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub async fn holds(&self, proof: &Proof) -> Result<bool, Problem> {
        match &proof.basis {
            Basis::SignOn(end_s) => Ok(now_s() < *end_s),
            Basis::ClusterToken(token) => match Box::pin(self.identify(token)).await {
                Err(fault) if fault.class != ErrorClass::Denied => Err(Problem::fatal("28000", fault.message)),
                identified => Ok(identified.is_ok()),
            },
            Basis::Password => Ok(self.known(&proof.name).await?.account().as_ref() == Some(&proof.account)),
        }
    }

    /// Refuses a login that counts no more.
    ///
    /// # Errors
    /// Then one that ends the connection. While the file cannot be read, one that leaves it open.
    pub async fn confirm(&self, proof: &Proof) -> Result<(), Problem> {
        if self.holds(proof).await.map_err(|problem| Problem { is_fatal: false, ..problem })? {
            return Ok(());
        }
        let why =
            if proof.basis == Basis::Password { "was changed or removed" } else { "has a token that counts no more" };
        let message = format!("the login has ended, because user '{}' {why}: connect again", proof.name);
        Err(Problem::fatal("28000", message))
    }

    /// What the file says of this name now; `None` when it has no such user, or cannot be read.
    pub async fn account(&self, name: &str) -> Option<Account> {
        self.known(name).await.ok()?.account()
    }

    async fn known(&self, user: &str) -> Result<Known, Problem> {
        let nobody = || Known { verifier: self.nobody(user), user: User::Unknown };
        let Some(file) = &self.file else { return Ok(nobody()) };
        // What is wrong with the file is for the log, not for clients.
        let closed = |error: String| {
            tracing::error!(file = %file.display(), "no user can log in: {error}");
            Problem::fatal("28000", "the gateway cannot check who you are").with_hint("its log has the reason")
        };
        let text = tokio::fs::read_to_string(file).await.map_err(|error| closed(error.to_string()))?;
        let found = users::find(&text, user).map_err(|fault| closed(fault.message))?;
        Ok(found.unwrap_or_else(nobody))
    }

    /// A verifier that no password fits, always with the same salt, so that clients cannot find out which names there are.
    fn nobody(&self, user: &str) -> ScramSecret {
        let salt = [self.unknown.hash_one((0, user)), self.unknown.hash_one((1, user))];
        ScramSecret::Verifier {
            iterations: SCRAM_ITERATIONS,
            salt: salt.iter().flat_map(|half| half.to_be_bytes()).collect(),
            stored_key: vec![0; KEY_BYTES],
            server_key: vec![0; KEY_BYTES],
        }
    }
}

impl fmt::Debug for Users {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Users({:?})", self.file)
    }
}

#[async_trait]
impl AuthSource for Users {
    async fn get_password(&self, _login: &LoginInfo) -> PgWireResult<Password> {
        Err(Problem::fatal("28000", "passwords are not kept here: the client must support SCRAM-SHA-256").into())
    }

    async fn get_scram_secret(&self, login: &LoginInfo) -> PgWireResult<(ScramSecret, Option<()>)> {
        Ok((self.known(login.user().unwrap_or_default()).await?.verifier, None))
    }
}

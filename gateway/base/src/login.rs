//! Who connects: names and verifiers of the users' file, by SCRAM-SHA-256. Edge: reads the file at each login and statement, so
//! that changes need no restart.

use std::collections::hash_map::RandomState;
use std::fmt;
use std::hash::BuildHasher;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use async_trait::async_trait;
use lake_engine_warehouse::User;
use parking_lot::Mutex;
use pgwire::api::auth::sasl::scram::{SCRAM_ITERATIONS, ScramSecret};
use pgwire::api::auth::{AuthSource, LoginInfo, Password};
use pgwire::error::PgWireResult;
use tokio::task::spawn_blocking;

use crate::credentials::Credentials;
use crate::problem::Problem;
use crate::throttle::Throttle;
use crate::users::{self, Account, Known};

const KEY_BYTES: usize = 32;

/// The file with the users. Clones count wrong passwords together.
#[derive(Clone)]
pub struct Users {
    file: PathBuf,
    /// Makes salts for names that are not in it.
    unknown: RandomState,
    throttle: Arc<Mutex<Throttle>>,
}

/// Who has logged in, and what the file said of them then.
#[derive(Debug, Clone)]
pub struct Proof {
    pub name: String,
    pub account: Account,
}

impl Users {
    pub fn of(file: PathBuf) -> Self {
        Self { file, unknown: RandomState::new(), throttle: Arc::default() }
    }

    /// Who this is, for clients that send their password; `None` when it is wrong.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub async fn log_in(&self, credentials: Credentials, address: Option<IpAddr>) -> Result<Option<User>, Problem> {
        Ok(self.prove(credentials, address).await?.map(|proof| proof.account.user))
    }

    /// The same for a login that lasts: see [`Self::holds`].
    ///
    /// # Errors
    /// When the file cannot be read.
    pub async fn prove(&self, credentials: Credentials, address: Option<IpAddr>) -> Result<Option<Proof>, Problem> {
        let Credentials { name, password } = credentials;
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
        Ok(Some(Proof { name, account }))
    }

    /// Logs and counts a wrong name or password. Returns when the client may get its answer.
    pub async fn record_failure(&self, name: &str, address: Option<IpAddr>) {
        tracing::warn!(
            user = name,
            address = address.map(tracing::field::display),
            "login refused: wrong name or password"
        );
        let delay = self.throttle.lock().fail(self.unknown.hash_one(name), address, Instant::now());
        tokio::time::sleep(delay).await;
    }

    /// Notes a right password. Returns when the client may get its answer.
    pub async fn record_success(&self, name: &str, address: Option<IpAddr>) {
        let delay = self.throttle.lock().succeed(self.unknown.hash_one(name), address, Instant::now());
        // Even a sleep without a length waits for the next tick of the timer, and endpoints log in with each request.
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
    }

    /// Whether a login still counts: the line of its user is as it was.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub async fn holds(&self, proof: &Proof) -> Result<bool, Problem> {
        Ok(self.known(&proof.name).await?.account().as_ref() == Some(&proof.account))
    }

    /// Refuses a login that counts no more.
    ///
    /// # Errors
    /// Then one that ends the connection. While the file cannot be read, one that leaves it open.
    pub async fn confirm(&self, proof: &Proof) -> Result<(), Problem> {
        if self.holds(proof).await.map_err(|problem| Problem { is_fatal: false, ..problem })? {
            return Ok(());
        }
        let message =
            format!("the login has ended, because user '{}' was changed or removed: connect again", proof.name);
        Err(Problem::fatal("28000", message))
    }

    /// What the file says of this name now; `None` when it has no such user, or cannot be read.
    pub async fn account(&self, name: &str) -> Option<Account> {
        self.known(name).await.ok()?.account()
    }

    async fn known(&self, user: &str) -> Result<Known, Problem> {
        // What is wrong with the file is for the log, not for clients.
        let closed = |error: String| {
            tracing::error!(file = %self.file.display(), "no user can log in: {error}");
            Problem::fatal("28000", "the gateway cannot check who you are").with_hint("its log has the reason")
        };
        let text = tokio::fs::read_to_string(&self.file).await.map_err(|error| closed(error.to_string()))?;
        let found = users::find(&text, user).map_err(|fault| closed(fault.message))?;
        Ok(found.unwrap_or_else(|| Known { verifier: self.nobody(user), user: User::Unknown }))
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
        write!(f, "Users({})", self.file.display())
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

//! One socket: its login, and then its statements. Edge.

use std::any::Any;
use std::collections::HashMap;
use std::fmt::Debug;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use futures::{Sink, SinkExt as _};
use lake_engine_warehouse::{Caller, User, Warehouse};
use lake_gateway_base::credentials::Credentials;
use lake_gateway_base::held::Held;
use lake_gateway_base::interrupts::Interrupts;
use lake_gateway_base::login::{Basis, Proof, Users};
use lake_gateway_base::problem::Problem;
use parking_lot::Mutex;
use pgwire::api::auth::mechanism::AuthMechanismFactory;
use pgwire::api::auth::sasl::scram::ScramAuth;
use pgwire::api::auth::{
    AuthDriver, AuthOutcome, ServerParameterProvider, StartupHandler, finish_authentication, protocol_negotiation,
    save_startup_parameters_to_metadata,
};
use pgwire::api::{
    ClientInfo, METADATA_USER, PgWireConnectionState, PidSecretKeyGenerator, RandomPidSecretKeyGenerator,
};
use pgwire::error::{PgWireError, PgWireResult, SEVERITY_FATAL};
use pgwire::messages::startup::{Authentication, PasswordMessageFamily};
use pgwire::messages::{PgWireBackendMessage, PgWireFrontendMessage};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;

use super::cancels::Cancels;
use super::greeting;
use crate::catalog::{Fixed, Identity};
use crate::connection::Connection;

/// As the audit names it.
pub const PROTOCOL: &str = "postgres";

/// What all sockets share.
pub struct Shared {
    pub warehouse: Held<Arc<Warehouse>>,
    pub fixed: Fixed,
    /// Without it everybody is who they say.
    pub users: Option<(ScramAuth, Arc<Users>)>,
    pub cancels: Arc<Cancels>,
    /// One for each client that may be connected.
    pub places: Arc<Semaphore>,
    /// Whether clients must encrypt what they send.
    pub is_encrypted: bool,
    /// Variables that each connection begins with.
    pub variables: Vec<(String, String)>,
    /// What no client can raise `statement_timeout` above; zero is no limit.
    pub max_statement_timeout: Duration,
    pub stopping: CancellationToken,
    pub processes: RandomPidSecretKeyGenerator,
}

impl Shared {
    /// A connection without a socket, for a user who is known by other means than this protocol, with its place among the clients.
    ///
    /// # Errors
    /// When too many are connected, as [`Connection::open`], and `internal` when the session cannot be made.
    pub async fn connect(
        &self,
        caller: Caller,
        branch: Option<&str>,
    ) -> Result<(Connection, OwnedSemaphorePermit), Problem> {
        let place = self.place()?;
        let mut parameters = HashMap::from([("user".to_owned(), caller.name.clone())]);
        parameters.extend(branch.map(|branch| ("lake.branch".to_owned(), branch.to_owned())));
        let (identity, variables) = greeting::read(&parameters, &self.variables, 0)?;
        let variables = variables.with_max_timeout(self.max_statement_timeout);
        let interrupts = Arc::new(Interrupts::new(&self.stopping));
        let connection = Connection::open(&self.warehouse, caller, &self.fixed, identity, variables, interrupts);
        Ok((Box::pin(connection).await?, place))
    }

    fn place(&self) -> Result<OwnedSemaphorePermit, Problem> {
        self.places.clone().try_acquire_owned().map_err(|_| {
            tracing::warn!("a client was refused: as many are connected as --max-connections allows");
            Problem::fatal("53300", "sorry, too many clients already").with_hint("close others, or try again later")
        })
    }
}

/// The client behind a socket, once it has logged in.
#[derive(Clone, Default)]
pub(super) struct Client {
    connection: Arc<OnceLock<Connection>>,
    /// Empty where there are no users.
    proof: Arc<OnceLock<(Arc<Users>, Proof)>>,
}

/// The handlers of one socket.
pub struct Door {
    pub(super) shared: Arc<Shared>,
    pub interrupts: Arc<Interrupts>,
    pub(super) client: Client,
    logins: AuthDriver<Client>,
    /// Whether the client was asked for its password itself, which is then a token.
    awaits_token: AtomicBool,
    on_login: Box<dyn Fn() + Send + Sync>,
    /// What ends with the socket: its place among the clients, and in the list for those who cancel.
    held: Mutex<Vec<Box<dyn Any + Send>>>,
}

impl Client {
    /// # Errors
    /// Before the login has ended, which the protocol does not let happen.
    pub(super) fn connection(&self) -> Result<&Connection, Problem> {
        self.connection.get().ok_or_else(|| Problem::fatal("08P01", "a statement came before the end of the login"))
    }

    /// The connection, for a statement.
    ///
    /// # Errors
    /// When its user was changed or removed since the login.
    pub(super) async fn confirmed(&self) -> Result<&Connection, Problem> {
        if let Some((users, proof)) = self.proof.get() {
            users.confirm(proof).await?;
        }
        self.connection()
    }
}

impl Door {
    pub fn new(shared: Arc<Shared>, on_login: impl Fn() + Send + Sync + 'static) -> Self {
        let interrupts = Arc::new(Interrupts::new(&shared.stopping));
        let client = Client::default();
        Self {
            shared,
            interrupts,
            logins: AuthDriver::new(client.clone()),
            awaits_token: AtomicBool::new(false),
            client,
            on_login: Box::new(on_login),
            held: Mutex::default(),
        }
    }

    /// Begins a login, or goes on with it.
    async fn log_in<C>(&self, client: &mut C, message: PgWireFrontendMessage) -> PgWireResult<AuthOutcome>
    where
        C: ClientInfo + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        C::Error: Debug,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        let outcome = match message {
            PgWireFrontendMessage::Startup(startup) => {
                protocol_negotiation(client, &startup).await?;
                save_startup_parameters_to_metadata(client, &startup);
                if self.shared.is_encrypted && !client.is_secure() {
                    let problem = Problem::fatal("28000", "this gateway takes encrypted connections only");
                    return Err(problem.with_hint("connect with sslmode=require").into());
                }
                let Some((scram, users)) = &self.shared.users else {
                    return Ok(AuthOutcome::Authenticated { identity: None, final_message: None });
                };
                // It is read first, so that a password which is replaced meanwhile does not pass for the new one.
                let name = client.metadata().get(METADATA_USER).cloned().unwrap_or_default();
                if let Some(account) = users.account(&name).await {
                    self.client.proof.get_or_init(|| (users.clone(), Proof { name, account, basis: Basis::Password }));
                } else if users.takes_tokens().await {
                    let address = Some(client.socket_addr().ip());
                    let asked =
                        self.ask_for_token(client).await.inspect_err(|_| users.record_plain_token(&name, address));
                    return asked.map(|()| AuthOutcome::InProgress);
                }
                self.logins.begin_authentication(client, scram.create()).await
            }
            PgWireFrontendMessage::PasswordMessageFamily(answer)
                if self.awaits_token.swap(false, Ordering::Relaxed) =>
            {
                let name = client.metadata().get(METADATA_USER).cloned().unwrap_or_default();
                return self.take_token(name, answer, client.socket_addr().ip()).await;
            }
            PgWireFrontendMessage::PasswordMessageFamily(answer) => {
                self.logins.advance_authentication(client, answer).await
            }
            _ => return Err(Problem::fatal("08P01", "expected a login").into()),
        };
        let Some((_, users)) = &self.shared.users else { return outcome };
        let name = client.metadata().get(METADATA_USER).cloned().unwrap_or_default();
        let address = Some(client.socket_addr().ip());
        match &outcome {
            Ok(AuthOutcome::Authenticated { .. }) => users.record_success(&name, address).await,
            Err(PgWireError::InvalidPassword(_)) => {
                users.record_failure(&name, address).await;
                return Err(wrong_password(&name));
            }
            _ => {}
        }
        outcome
    }

    /// SCRAM cannot prove what the gateway has no verifier of.
    async fn ask_for_token<C>(&self, client: &mut C) -> PgWireResult<()>
    where
        C: ClientInfo + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        if !client.is_secure() && !client.socket_addr().ip().to_canonical().is_loopback() {
            let problem = Problem::fatal("28000", "the token of this user would cross the network in clear");
            return Err(problem.with_hint("start the gateway with --tls-cert and --tls-key").into());
        }
        self.awaits_token.store(true, Ordering::Relaxed);
        client.set_state(PgWireConnectionState::AuthenticationInProgress);
        Ok(client.send(PgWireBackendMessage::Authentication(Authentication::CleartextPassword)).await?)
    }

    async fn take_token(
        &self,
        name: String,
        answer: PasswordMessageFamily,
        address: IpAddr,
    ) -> PgWireResult<AuthOutcome> {
        let Some((_, users)) = &self.shared.users else { return Err(wrong_password(&name)) };
        let credentials = Credentials { name: name.clone(), password: answer.into_password()?.password };
        let proof = users.prove(credentials, Some(address)).await?.ok_or_else(|| wrong_password(&name))?;
        self.client.proof.get_or_init(|| (users.clone(), proof.for_connection()));
        Ok(AuthOutcome::Authenticated { identity: None, final_message: None })
    }

    /// Opens the connection of a client that has logged in.
    async fn welcome<C>(&self, client: &mut C, message: PgWireFrontendMessage) -> PgWireResult<()>
    where
        C: ClientInfo + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        C::Error: Debug,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        let outcome = self.log_in(client, message).await?;
        let AuthOutcome::Authenticated { final_message: last, .. } = outcome else { return Ok(()) };
        // Only now, or a client that never sends its password would have a place.
        self.hold(self.shared.place()?);
        (self.on_login)();
        let (process, secret) = self.shared.processes.generate(client);
        let (identity, variables) = greeting::read(client.metadata(), &self.shared.variables, process)?;
        let variables = variables.with_max_timeout(self.shared.max_statement_timeout);
        let Shared { warehouse, fixed, cancels, users, .. } = &*self.shared;
        let address = Some(client.socket_addr().ip());
        let caller = match self.client.proof.get() {
            Some((users, proof)) if proof.name == identity.user => {
                users.confirm(proof).await?;
                let caller = users.caller(proof, address);
                users.record_login(&caller);
                caller
            }
            _ if users.is_none() => Caller::new(User::Unknown, &identity.user, address, PROTOCOL),
            _ => return Err(Problem::fatal("28000", "the user was added during the login: connect again").into()),
        };
        let (identity, interrupts) =
            (Identity { address: Some(client.socket_addr()), ..identity }, self.interrupts.clone());
        let connection = Box::pin(Connection::open(warehouse, caller, fixed, identity, variables, interrupts)).await?;
        self.hold(fixed.backends.add(&connection.facts.backend));
        if self.client.connection.set(connection).is_err() {
            return Err(Problem::fatal("08P01", "a second login on one connection").into());
        }
        self.hold(cancels.add(process, &secret, self.interrupts.clone()));
        client.set_pid_and_secret_key(process, secret);
        if let Some(last) = last {
            client.send(PgWireBackendMessage::Authentication(last)).await?;
        }
        tracing::debug!(process, user = client.metadata().get(METADATA_USER), "client connected");
        finish_authentication(client, &self.client).await
    }

    fn hold(&self, held: impl Any + Send) {
        self.held.lock().push(Box::new(held));
    }
}

fn wrong_password(name: &str) -> PgWireError {
    Problem::fatal("28P01", format!("password authentication failed for user \"{name}\"")).into()
}

#[async_trait]
impl StartupHandler for Door {
    async fn on_startup<C>(&self, client: &mut C, message: PgWireFrontendMessage) -> PgWireResult<()>
    where
        C: ClientInfo + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        C::Error: Debug,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        // After any other error the protocol would take statements from a client that has not logged in.
        self.welcome(client, message).await.map_err(|error| match error {
            PgWireError::UserError(mut info) => {
                info.severity = SEVERITY_FATAL.to_owned();
                info.severity_nonlocalized = Some(SEVERITY_FATAL.to_owned());
                PgWireError::UserError(info)
            }
            other if other.is_fatal() => other,
            other => Problem::fatal("XX000", other.to_string()).into(),
        })
    }
}

impl ServerParameterProvider for Client {
    fn server_parameters<C>(&self, _client: &C) -> Option<HashMap<String, String>>
    where
        C: ClientInfo,
    {
        let variables = self.connection().ok()?.facts.variables();
        Some(variables.reported().map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }
}

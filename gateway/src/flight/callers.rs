//! Who calls, and the session that belongs to them. Edge: reads the file of users.
//!
//! A client that has logged in has a token, and its session is found by that, over whatever connection it calls. One that has
//! not logged in has the session of its connection.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures::future::BoxFuture;
use lake_engine_warehouse::{Caller, User, Warehouse};
use lake_gateway_base::branch;
use lake_gateway_base::credentials::{Credentials, of_scheme};
use lake_gateway_base::held::Held;
use lake_gateway_base::login::{Proof, Users};
use lake_job::Language;
use lake_proto::listener::SlotHandle;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use parking_lot::Mutex;
use ring::rand::{SecureRandom as _, SystemRandom};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;
use tonic::metadata::MetadataMap;
use tonic::{Code, Request, Status};

use super::client::Client;
use super::dialect;

/// As the audit names it.
const PROTOCOL: &str = "flight-sql";
const HEADER: &str = "authorization";
/// Sessions of clients that have logged in. Few clients say when they go, so the one that was silent the longest makes room.
const MOST_LOGINS: usize = 1_000;
const TOKEN_BYTES: usize = 32;

pub(super) struct Callers {
    warehouse: Held<Arc<Warehouse>>,
    /// Without them everybody is who they say.
    users: Option<Users>,
    /// By token.
    logins: Mutex<BTreeMap<String, Login>>,
}

#[derive(Clone)]
struct Login {
    client: Arc<Client>,
    /// `None` where there are no users.
    proof: Option<Proof>,
    used: Instant,
}

/// The client at the other end of a connection.
#[derive(Clone)]
pub(super) struct Visitor(Arc<Seat>);

struct Seat {
    places: Arc<Semaphore>,
    /// `None` until a call has passed the login.
    place: Mutex<Option<OwnedSemaphorePermit>>,
    slot: SlotHandle,
    /// For calls without a token.
    client: OnceLock<Arc<Client>>,
}

impl Visitor {
    pub(super) fn new(places: Arc<Semaphore>, slot: SlotHandle) -> Self {
        Self(Arc::new(Seat { places, place: Mutex::default(), slot, client: OnceLock::new() }))
    }

    fn take_place(&self) -> Result<(), Fault> {
        let mut place = self.0.place.lock();
        if place.is_none() {
            *place = self.0.places.clone().try_acquire_owned().ok();
        }
        if place.is_some() {
            self.0.slot.set_logged_in();
            return Ok(());
        }
        let message = "as many clients are connected as --max-connections allows: close others, or connect again later";
        Err(Fault::new(ErrorClass::Resource, "connections", message))
    }
}

impl Callers {
    pub(super) fn new(warehouse: Held<Arc<Warehouse>>, users: Option<Users>) -> Self {
        Self { warehouse, users: users.map(|users| users.for_protocol(PROTOCOL)), logins: Mutex::default() }
    }

    /// Whose call it is. The future does not borrow the request, which threads cannot share when it is a stream.
    ///
    /// # Errors
    /// `denied` for a client that must log in, first or again, `resource` when too many are connected.
    pub(super) fn client<'a, T>(&'a self, request: &Request<T>) -> BoxFuture<'a, Result<Arc<Client>, Status>> {
        let (login, visitor) = (self.login(request), visitor(request).cloned());
        let signed_on = header(request.metadata()).and_then(Credentials::parse).filter(|found| found.name.is_empty());
        let branch = branch::from_headers(request.metadata());
        let language = dialect::from_headers(request.metadata());
        Box::pin(async move {
            let login = match (login, signed_on, &visitor) {
                // A client with a token of its own needs no handshake.
                (Err(_), Some(credentials), Ok(visitor)) => {
                    let token = credentials.password.clone();
                    self.prove(credentials, visitor).await.and_then(|proof| self.begin(token, proof, visitor))
                }
                (login, ..) => login,
            };
            let client = self.confirmed(login, visitor).await?;
            let client = match branch.map_err(Fault::from)? {
                Some(name) => client.on_branch(name).await?,
                None => client,
            };
            Ok(if language? == Language::Spark { client.in_spark()? } else { client })
        })
    }

    async fn confirmed(
        &self,
        login: Result<Login, Status>,
        visitor: Result<Visitor, Fault>,
    ) -> Result<Arc<Client>, Status> {
        let Login { client, proof, .. } = login?;
        if let (Some(users), Some(proof)) = (&self.users, &proof) {
            users.confirm(proof).await.map_err(|problem| denied(&problem.message))?;
        }
        visitor?.take_place()?;
        Ok(client)
    }

    fn login<T>(&self, request: &Request<T>) -> Result<Login, Status> {
        let visitor = visitor(request)?;
        match token(request.metadata()) {
            Some(token) => self.logged_in(token).ok_or_else(|| denied("the login has expired: connect again")),
            None if self.users.is_some() => Err(denied("this gateway has users: connect with a name and a password")),
            None => {
                let of_connection =
                    |client: &Arc<Client>| Login { client: client.clone(), proof: None, used: Instant::now() };
                if let Some(client) = visitor.0.client.get() {
                    return Ok(of_connection(client));
                }
                let client = Arc::new(Client::new(&self.warehouse, stranger(visitor))?);
                Ok(of_connection(visitor.0.client.get_or_init(|| client)))
            }
        }
    }

    fn logged_in(&self, token: &str) -> Option<Login> {
        let mut logins = self.logins.lock();
        let login = logins.get_mut(token)?;
        login.used = Instant::now();
        Some(login.clone())
    }

    /// A token for this user, with a session.
    ///
    /// # Errors
    /// `denied` for a wrong name or password, `resource` when too many clients are connected.
    pub(super) async fn log_in(&self, credentials: Credentials, visitor: &Visitor) -> Result<String, Status> {
        let (proof, token) = (self.prove(credentials, visitor).await?, new_token()?);
        self.begin(token.clone(), proof.map(Proof::for_connection), visitor)?;
        Ok(token)
    }

    /// `None` where there are no users.
    async fn prove(&self, credentials: Credentials, visitor: &Visitor) -> Result<Option<Proof>, Status> {
        let Some(users) = &self.users else { return Ok(None) };
        let name = credentials.name.clone();
        let proof =
            users.prove(credentials, visitor.0.slot.address()).await.map_err(|problem| denied(&problem.message))?;
        proof.map(Some).ok_or_else(|| denied(&format!("wrong password, or no user '{name}'")))
    }

    /// A session that is found by this token from now on.
    fn begin(&self, token: String, proof: Option<Proof>, visitor: &Visitor) -> Result<Login, Status> {
        visitor.take_place()?;
        let proved = self.users.as_ref().zip(proof.as_ref());
        let caller =
            proved.map_or_else(|| stranger(visitor), |(users, proof)| users.caller(proof, visitor.0.slot.address()));
        self.users.iter().for_each(|users| users.record_login(&caller));
        let login = Login { client: Arc::new(Client::new(&self.warehouse, caller)?), proof, used: Instant::now() };
        let mut logins = self.logins.lock();
        while logins.len() >= MOST_LOGINS {
            let silent = logins.iter().min_by_key(|(_, login)| login.used).map(|(token, _)| token.clone());
            let Some(silent) = silent else { break };
            logins.remove(&silent);
        }
        logins.insert(token, login.clone());
        Ok(login)
    }

    /// Ends the session of a client that says it goes.
    pub(super) fn log_out(&self, metadata: &MetadataMap) {
        if let Some(token) = token(metadata) {
            self.logins.lock().remove(token);
        }
    }
}

/// What a request to log in has.
///
/// # Errors
/// `denied` when there is nothing.
pub(super) fn credentials<T>(request: &Request<T>) -> Result<Credentials, Status> {
    header(request.metadata())
        .and_then(Credentials::parse)
        .ok_or_else(|| denied("a login has the header 'authorization: Basic' with a name and a password"))
}

pub(super) fn visitor<T>(request: &Request<T>) -> Result<&Visitor, Fault> {
    request.extensions().get::<Visitor>().ok_or_else(|| Fault::internal("a call came over no connection"))
}

fn stranger(visitor: &Visitor) -> Caller {
    Caller::new(User::Unknown, "", visitor.0.slot.address(), PROTOCOL)
}

fn token(metadata: &MetadataMap) -> Option<&str> {
    header(metadata).and_then(|header| of_scheme(header, "bearer"))
}

fn header(metadata: &MetadataMap) -> Option<&str> {
    metadata.get(HEADER)?.to_str().ok()
}

fn new_token() -> Result<String, Fault> {
    let mut bytes = [0; TOKEN_BYTES];
    SystemRandom::new().fill(&mut bytes).map_err(|_| Fault::internal("the system gives no random bytes"))?;
    Ok(URL_SAFE_NO_PAD.encode(bytes))
}

/// By this code clients know that they must log in.
fn denied(message: &str) -> Status {
    let status = Status::from(Fault::new(ErrorClass::Denied, ErrorCode::Login, message));
    Status::with_metadata(Code::Unauthenticated, message, status.metadata().clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn metadata(text: &str) -> MetadataMap {
        let mut metadata = MetadataMap::new();
        metadata.insert(HEADER, text.parse().unwrap());
        metadata
    }

    #[test]
    fn a_call_has_a_token_or_none() {
        assert_eq!(token(&metadata("Bearer abc")), Some("abc"));
        assert_eq!(token(&metadata("Basic abc")), None);
        assert_eq!(token(&MetadataMap::new()), None);
    }

    #[test]
    fn a_refused_login_has_the_code_that_clients_know_and_ours() {
        let status = denied("no");
        assert_eq!(status.code(), Code::Unauthenticated);
        let fault = Fault::from(status);
        assert_eq!((fault.class, fault.code.as_str()), (ErrorClass::Denied, "login"));
    }

    #[test]
    fn no_token_is_like_another() {
        assert_ne!(new_token().unwrap(), new_token().unwrap());
    }
}

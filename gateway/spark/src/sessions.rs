//! The sessions of all clients, and who may have one. Edge.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use chrono::Utc;
use lake_engine_warehouse::{Caller, User, Warehouse};
use lake_gateway_base::credentials::{Credentials, of_scheme};
use lake_gateway_base::held::Held;
use lake_gateway_base::login::{Proof, Users};
use lake_job::BranchName;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use parking_lot::Mutex;
use ring::digest::{SHA256, digest};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::metadata::MetadataMap;

use super::client::{Client, IDLE};
use super::files::Files;
use super::problem::{refusal, unknown_handle};
use super::record::Record;
use super::records::{Records, Stored, file_of};
use super::restore::restore;

/// As the audit names it.
const PROTOCOL: &str = "spark-connect";
/// Clients that go without a word leave theirs in memory for an hour at least.
const MOST_SESSIONS: usize = 1_000;
/// A password is slow to check, and comes with every call.
const KNOWN_FOR: Duration = Duration::from_secs(60);
/// After a longer silence the client may have been at another gateway.
const TRUSTED_FOR: Duration = Duration::from_secs(5);

/// The digest of a header that was right, and where it came from: a quick answer would confirm a guess from elsewhere.
type LoginKey = (Vec<u8>, Option<IpAddr>);

pub(super) struct Sessions {
    warehouse: Held<Arc<Warehouse>>,
    files: Arc<Files>,
    /// Without them every client is who it says.
    users: Option<Users>,
    known: Mutex<BTreeMap<LoginKey, (Instant, Proof)>>,
    /// By user and by the id that the client has chosen.
    clients: Mutex<BTreeMap<(String, String), Arc<Client>>>,
    /// A private gateway has none: its sessions end with it, and their settings have secrets.
    records: Option<Records>,
    /// For so long after a call, a session is used without a look at its record.
    trusted_for: Duration,
    stopping: CancellationToken,
}

impl Sessions {
    /// # Errors
    /// When the store of the warehouse cannot be opened.
    pub(super) fn new(
        warehouse: Held<Arc<Warehouse>>,
        files: Arc<Files>,
        users: Option<Users>,
        stopping: CancellationToken,
    ) -> Result<Self, Fault> {
        let records = if warehouse.policy().is_single_program { None } else { Some(Records::of(warehouse.root())?) };
        let users = users.map(|users| users.for_protocol(PROTOCOL));
        let (known, clients) = (Mutex::default(), Mutex::default());
        Ok(Self { warehouse, files, users, known, clients, records, trusted_for: TRUSTED_FOR, stopping })
    }

    /// Whose call it is: the name that it says, or has proved where there are users, and for whom it runs.
    ///
    /// # Errors
    /// `denied` for a wrong name or password.
    pub(super) async fn user(
        &self,
        metadata: &MetadataMap,
        address: Option<IpAddr>,
        said: String,
    ) -> Result<Caller, Status> {
        let header = metadata.get("authorization").and_then(|header| header.to_str().ok()).unwrap_or_default();
        if let Some(program) = &self.files.program {
            if !program.accepts(header) {
                return Err(denied("this gateway serves only the program that has started it"));
            }
            return Ok(Caller::local(&said));
        }
        let Some(users) = &self.users else { return Ok(Caller::new(User::Unknown, &said, address, PROTOCOL)) };
        let Some(credentials) = credentials(header) else {
            return Err(denied("this gateway has users: connect with ;token=NAME:PASSWORD at the end of the address"));
        };
        let name = credentials.name.clone();
        let key = (digest(&SHA256, header.as_bytes()).as_ref().to_vec(), address);
        let known = self.known.lock().get(&key).cloned();
        if let Some((_, proof)) = known.filter(|(since, _)| since.elapsed() < KNOWN_FOR)
            && users.holds(&proof).await.map_err(|problem| denied(&problem.message))?
        {
            return Ok(users.caller(&proof, address));
        }
        match users.prove(credentials, address).await {
            Ok(Some(proof)) => {
                let caller = users.caller(&proof, address);
                let mut known = self.known.lock();
                known.retain(|_, (since, _)| since.elapsed() < KNOWN_FOR);
                known.insert(key, (Instant::now(), proof));
                Ok(caller)
            }
            Ok(None) => Err(denied(&format!("wrong password, or no user '{name}'"))),
            Err(problem) => Err(denied(&problem.message)),
        }
    }

    /// The session of a client: the one that is here, that of its record, or a new one at its first call. `observed` is what the
    /// client knows it by.
    ///
    /// # Errors
    /// When the client's session has ended, so that it makes a new one; when there are too many; those of the store.
    pub(super) async fn client(
        &self,
        caller: Caller,
        id: String,
        observed: Option<&str>,
        branch: Option<BranchName>,
    ) -> Result<Arc<Client>, Status> {
        let observed = observed.filter(|observed| !observed.is_empty());
        let key = (caller.name.clone(), id);
        let here = self.clients.lock().get(&key).cloned();
        if let Some(client) = &here
            && is_meant(observed, &client.id)
            // An administrator may have ceased to be one.
            && client.session.login().user == caller.user
            && client.warehouse.branch() == branch.as_ref().or(self.warehouse.branch())
            && !Box::pin(self.has_moved(client)).await
        {
            client.touch();
            return Ok(client.clone());
        }
        let file = file_of(&key.0, self.users.is_some(), &key.1);
        let record = match &self.records {
            None => None,
            Some(records) if observed.is_some() || here.is_some() => {
                Box::pin(records.read(&file)).await.map_err(|error| refusal(&error.into()))?
            }
            Some(records) => Box::pin(records.glance(&file)).await,
        };
        let record = record.filter(|record| is_meant(observed, &record.id));
        if record.is_none() && observed.is_some() {
            let message = "the session has ended, by spark.stop(), by a week without calls, or with a gateway that could not \
                           write into the warehouse: SparkSession.builder.getOrCreate() begins a new one";
            return Err(unknown_handle("INVALID_HANDLE.SESSION_CHANGED", message));
        }
        let client = Box::pin(self.open(caller, branch, file, record)).await.map_err(|fault| refusal(&fault))?;
        let client = self.admit(key, client, here.as_ref(), observed).map_err(|fault| refusal(&fault))?;
        if client.generation > 0 {
            Box::pin(self.write_down(&client)).await;
        }
        Ok(client)
    }

    /// Whether the client has been at another gateway since its last call here.
    async fn has_moved(&self, client: &Client) -> bool {
        let Some(records) = &self.records else { return false };
        if client.silence() < self.trusted_for {
            return false;
        }
        let stored = client.stored.lock().await;
        records.has_changed(&stored).await
    }

    /// A session with what its record has, if there is one.
    async fn open(
        &self,
        caller: Caller,
        branch: Option<BranchName>,
        file: String,
        record: Option<Record>,
    ) -> Result<Arc<Client>, Fault> {
        let warehouse = lake_gateway_base::branch::open(&self.warehouse, branch, &caller.user).await?;
        self.users.iter().for_each(|users| users.record_login(&caller));
        let mut client = Box::new(Client::new(&warehouse, &self.files, caller, &self.stopping)?);
        if let Some(record) = &record {
            client.id.clone_from(&record.id);
            client.generation = record.generation.saturating_add(1);
            Box::pin(restore(&client, record)).await?;
        }
        *client.stored.get_mut() = Stored::new(file, record);
        Ok(Arc::from(client))
    }

    /// Puts a session in the place of `old`, unless another call of its client was faster.
    fn admit(
        &self,
        key: (String, String),
        client: Arc<Client>,
        old: Option<&Arc<Client>>,
        observed: Option<&str>,
    ) -> Result<Arc<Client>, Fault> {
        let mut clients = self.clients.lock();
        if let Some(other) = clients.get(&key)
            && !old.is_some_and(|old| Arc::ptr_eq(old, other))
            && is_meant(observed, &other.id)
        {
            return Ok(other.clone());
        }
        if clients.len() >= MOST_SESSIONS && !clients.contains_key(&key) {
            let oldest = clients.iter().map(|(key, client)| (client.silence(), key.clone())).max();
            let Some((_, oldest)) = oldest.filter(|(silence, _)| *silence > IDLE) else {
                let message = "there are 1000 sessions of Spark's clients: end others with spark.stop()";
                return Err(Fault::new(ErrorClass::Resource, "spark-sessions", message));
            };
            if let Some(gone) = clients.remove(&oldest) {
                gone.ending.cancel();
            }
        }
        if let Some(gone) = clients.insert(key, client.clone()) {
            gone.ending.cancel();
        }
        Ok(client)
    }

    /// Writes the record of a session, when that has changed.
    pub(super) async fn write_down(&self, client: &Client) {
        let Some(records) = &self.records else { return };
        let mut stored = client.stored.lock().await;
        let record = client.record();
        records.write(&mut stored, record).await;
    }

    /// Ends a session and all that runs in it, for every gateway; its id on this side.
    pub(super) async fn release(&self, user: String, id: String) -> Option<String> {
        let file = file_of(&user, self.users.is_some(), &id);
        let client = self.clients.lock().remove(&(user, id));
        if let Some(client) = &client {
            client.stored.lock().await.is_over = true;
            client.ending.cancel();
        }
        if let Some(records) = &self.records {
            records.remove(&file).await;
        }
        client.map(|client| client.id.clone())
    }

    /// Drops all sessions with their temporary tables, and ends the processes of their functions.
    pub(super) fn clear(&self) {
        self.clients.lock().clear();
        if let Some(python) = &self.files.python {
            python.end_idle();
        }
    }

    /// Removes the records of sessions that have not been used for long.
    pub(super) async fn sweep_records(&self) {
        let Some(records) = &self.records else { return };
        if let Err(error) = records.sweep(Utc::now()).await {
            tracing::warn!("old records of sessions of Spark Connect were not removed: {error}");
        }
    }

    /// Takes sessions that are not used any more out of the memory. Their records stay.
    pub(super) fn sweep(&self) {
        if let Some(python) = &self.files.python {
            python.sweep();
        }
        self.clients.lock().retain(|(user, _), client| {
            // A notebook may rest for days, and no record would bring its session back.
            let is_over = client.sweep(Instant::now()) && self.records.is_some();
            if is_over {
                tracing::debug!(user, "a session of Spark Connect has left the memory unused");
                client.ending.cancel();
            }
            !is_over
        });
    }
}

/// Whether a client that has `observed` an id, or none yet, means the session with this one.
fn is_meant(observed: Option<&str>, id: &str) -> bool {
    observed.is_none_or(|observed| observed == id)
}

/// A token is a name and a password with a colon between them.
fn credentials(header: &str) -> Option<Credentials> {
    let of_token = of_scheme(header, "bearer").and_then(|token| token.split_once(':'));
    let of_token =
        of_token.map(|(name, password)| Credentials { name: name.to_owned(), password: password.to_owned() });
    of_token.or_else(|| Credentials::parse(header))
}

fn denied(message: &str) -> Status {
    refusal(&Fault::new(ErrorClass::Denied, ErrorCode::Login, message))
}

#[cfg(test)]
mod tests;

//! Object stores by URL, built from profiles whose secrets are references resolved here, in the process that reads
//! or writes, as far as jobs may use its host. Edge.

mod access;
mod amazon;
mod answers;
mod azure;
pub mod branch;
mod brokers;
mod cluster;
mod connector;
mod credentials;
mod folder_markers;
mod forked_log;
mod google;
mod granted;
mod guard;
mod hadoop;
mod holders;
pub mod http;
mod keys;
mod local;
mod long_logs;
mod options;
mod probe;
mod program;
pub mod read_ahead;
pub mod requests;
mod retry_limit;
mod s3;
mod scratch;
#[cfg(test)]
mod server;
mod single_writer;
mod staging;
pub mod tls;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::RuntimeEnv;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::{ConnectionProfile, Setting, StorageProfile};
use lake_proto::places::Places;
use lake_proto::pyspark::RunLabel;
use lake_proto::store_url::{self, Cloud, Container, FORMS};
use object_store::ObjectStore;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio_util::task::TaskTracker;
use url::Url;

pub use self::access::Access;
use self::branch::Branch;
pub use self::brokers::{BrokerTls, Brokers, Login, TokenEndpoint};
pub use self::cluster::ClusterProfiles;
pub use self::folder_markers::FolderMarkers;
pub use self::guard::{Guard, Purpose};
pub use self::hadoop::HadoopSettings;
pub use self::holders::{Entry, Holders};
use self::requests::Requests;
pub use self::retry_limit::RetryLimit;
pub use self::scratch::{ScratchFolder, ScratchWriter};
pub use self::staging::{StagedLog, StagedLogs};

/// How long an unfinished upload is tried to be taken back; afterwards the store's own clean-up remains.
const CLEAN_UP_FOR: Duration = Duration::from_secs(30);

/// What a job says about stores and databases. Serializes without secrets: it travels with every query.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profiles {
    /// Storage profiles by URL prefix.
    pub storage: BTreeMap<String, StorageProfile>,
    /// Connection profiles by name.
    pub connections: BTreeMap<String, ConnectionProfile>,
}

/// The object stores and connections of one application in one process. Tasks find it as an extension of their
/// session's configuration: `context.session_config().get_extension::<Stores>()`.
#[derive(Default)]
pub struct Stores {
    profiles: Profiles,
    /// Those of the cluster, with their secrets. They never travel on.
    cluster: Profiles,
    /// Those of a PySpark program, with its keys. Locked after `open`.
    program: Arc<Mutex<Profiles>>,
    /// Set when the commits through these stores are those of a program's run.
    run: Arc<OnceLock<RunLabel>>,
    retry_limit: RetryLimit,
    access: Access,
    places: Places,
    open: Arc<Mutex<BTreeMap<String, Arc<dyn ObjectStore>>>>,
    /// By origin.
    requests: Arc<Mutex<BTreeMap<String, Requests>>>,
    /// The origins that have passed the probe.
    probed: Arc<Mutex<BTreeSet<String>>>,
    clean_ups: TaskTracker,
    holders: Holders,
    /// Set when commits go here in place of the logs of their tables.
    staged: Option<StagedLogs>,
    /// Set when the logs of tables are those of a branch.
    branch: Option<Arc<Branch>>,
}

impl fmt::Debug for Stores {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stores").field("storage", &self.profiles.storage.keys()).finish_non_exhaustive()
    }
}

/// A database connection with its secrets resolved. Not serializable, never shown.
pub struct Connection {
    /// `postgres://…` or `mysql://…`
    pub url: String,
    /// Overrides the password in the URL.
    pub password: Option<String>,
    /// For the files that the URL names.
    pub access: Access,
}

/// How to reach a ClickHouse server.
pub struct Clickhouse<'a> {
    /// Of its HTTP interface. It may have a password.
    pub url: String,
    pub user: Option<&'a Setting>,
    pub password: Option<&'a Setting>,
}

impl Stores {
    /// Stores under these profiles; nothing is opened yet.
    pub fn new(profiles: Profiles) -> Self {
        Self { profiles, ..Self::default() }
    }

    /// The same with another retry limit.
    #[must_use]
    pub fn with_retry_limit(self, retry_limit: RetryLimit) -> Self {
        Self { retry_limit, ..self }
    }

    /// The same for jobs that may use only what a worker lets them. Without a guard they may use what this process may.
    #[must_use]
    pub fn with_guard(self, guard: Option<&Guard>) -> Self {
        Self { access: guard.map(Access::guarded).unwrap_or_default(), ..self }
    }

    /// The same for an application that may use only these places.
    #[must_use]
    pub fn with_places(self, places: Places) -> Self {
        Self { places, ..self }
    }

    /// The stores of the running task or session.
    ///
    /// # Errors
    /// `internal` when the session was made without them.
    pub fn of(context: &datafusion::execution::TaskContext) -> Result<Arc<Self>> {
        context
            .session_config()
            .get_extension::<Self>()
            .ok_or_else(|| EngineError::internal("this session has no object stores"))
    }

    /// The profiles, as they travel.
    pub fn profiles(&self) -> &Profiles {
        &self.profiles
    }

    /// The store that holds `url`, rooted at the bucket, or at `/` for files: use it with [`Self::path`].
    ///
    /// # Errors
    /// `invalid-job` for a scheme or a profile key that is not known; `not-found` for a
    /// secret reference that does not resolve, `denied` for one that jobs may not use.
    pub fn store(&self, url: &Url) -> Result<Arc<dyn ObjectStore>> {
        let mut store = self.whole_store(url)?;
        if !self.places.are_all() {
            self.places.check_alias(url.as_str())?;
            store = Arc::new(granted::Granted::new(store, url, self.places.clone()));
        }
        if let Some(branch) = &self.branch {
            store = branch.overlay(url, store);
        }
        Ok(match &self.staged {
            Some(staged) => staged.overlay(url, store),
            None => store,
        })
    }

    /// The same stores, through which commits are staged: only those who open tables through the result see them.
    pub fn staging(self: &Arc<Self>) -> Arc<Self> {
        Arc::new(self.with_staged(Some(StagedLogs::default())))
    }

    /// The same stores with the logs that everybody sees.
    pub fn unstaged(self: &Arc<Self>) -> Arc<Self> {
        if self.staged.is_some() { Arc::new(self.with_staged(None)) } else { self.clone() }
    }

    /// The commits that were staged through these stores; `None` unless they come from [`Self::staging`].
    pub fn staged(&self) -> Option<&StagedLogs> {
        self.staged.as_ref()
    }

    /// The branch that these stores read and write; `None` for production.
    pub fn branch(&self) -> Option<&Arc<Branch>> {
        self.branch.as_ref()
    }

    /// The same stores without a branch, and without staged commits.
    pub fn production(self: &Arc<Self>) -> Arc<Self> {
        self.branch.as_ref().map_or_else(|| self.unstaged(), |branch| branch.production().clone())
    }

    /// Refuses on a branch what cannot be kept apart from production.
    ///
    /// # Errors
    /// `invalid-job` (code `branch-refused`), which begins with `what`.
    pub fn refuse_on_branch(&self, what: &str) -> Result<()> {
        self.branch.as_ref().map_or(Ok(()), |branch| Err(branch.refusal(what)))
    }

    /// Refuses on a branch a write to a folder, a table of a database or a topic, unless its run allows one of these `names`.
    ///
    /// # Errors
    /// As [`Self::refuse_on_branch`].
    pub fn check_outside_write(&self, what: &str, names: &[&str]) -> Result<()> {
        self.branch.as_ref().map_or(Ok(()), |branch| branch.check_outside_write(what, names))
    }

    fn with_staged(&self, staged: Option<StagedLogs>) -> Self {
        Self {
            profiles: self.profiles.clone(),
            cluster: self.cluster.clone(),
            program: self.program.clone(),
            run: self.run.clone(),
            retry_limit: self.retry_limit,
            access: self.access.clone(),
            places: self.places.clone(),
            open: self.open.clone(),
            requests: self.requests.clone(),
            probed: self.probed.clone(),
            clean_ups: self.clean_ups.clone(),
            holders: self.holders.clone(),
            staged,
            branch: self.branch.clone(),
        }
    }

    /// What distinguishes the store that holds `url` from all others: two servers may have buckets of one name. Never shown.
    pub fn origin(&self, url: &Url) -> String {
        let options = self.profile(url).1.unwrap_or_default().options;
        format!("{} {:?}", store_url::root(url.as_str()), ["endpoint", "account_name"].map(|key| options.get(key)))
    }

    /// The way for scans to the store that holds `url`; `None` for local files, whose reads are not worth a task each.
    pub fn requests(&self, url: &Url) -> Option<Requests> {
        let origin = (url.scheme() != "file").then(|| self.origin(url))?;
        Some(self.requests.lock().entry(origin).or_insert_with(Requests::new).clone())
    }

    fn whole_store(&self, url: &Url) -> Result<Arc<dyn ObjectStore>> {
        let mut open = self.open.lock();
        let (prefix, profile) = self.profile(url);
        let key = format!("{} {prefix}", store_url::root(url.as_str()));
        if let Some(store) = open.get(&key) {
            return Ok(store.clone());
        }
        let (profile, access, retry_limit) = (profile.as_ref(), &self.access, self.retry_limit);
        let store: Arc<dyn ObjectStore> = match (Cloud::from_scheme(url.scheme()), url.scheme()) {
            (Some(Cloud::S3), _) => s3::open(url, profile, access, retry_limit)?,
            (Some(Cloud::Azure), _) => Arc::new(azure::open(url, profile, access, retry_limit)?),
            (Some(Cloud::Google), _) => Arc::new(google::open(url, profile, access, retry_limit)?),
            (None, "file") => Arc::new(local::SyncedFiles::new(access.clone())),
            (None, other) => {
                let message = format!("'{url}' has scheme '{other}': expected a file:// URL, {FORMS}");
                return Err(EngineError::invalid("url-scheme", message));
            }
        };
        open.insert(key, store.clone());
        Ok(store)
    }

    /// Opens the store of `url`, and puts a layer around each open store, so that a test can observe its requests.
    ///
    /// # Errors
    /// When the store cannot be opened.
    pub fn wrap(&self, url: &Url, layer: impl Fn(Arc<dyn ObjectStore>) -> Arc<dyn ObjectStore>) -> Result<()> {
        self.whole_store(url)?;
        for store in self.open.lock().values_mut() {
            *store = layer(store.clone());
        }
        Ok(())
    }

    /// The store rooted at `url` itself: a Delta table's root, for example.
    ///
    /// # Errors
    /// As [`Self::store`].
    pub fn rooted(&self, url: &Url) -> Result<Arc<dyn ObjectStore>> {
        Ok(Arc::new(PrefixStore::new(self.store(url)?, Self::path(url)?)))
    }

    /// The path of `url` inside [`Self::store`].
    ///
    /// # Errors
    /// `invalid-job` when it cannot be an object path.
    pub fn path(url: &Url) -> Result<Path> {
        Path::from_url_path(url.path())
            .map_err(|error| EngineError::invalid("object-path", format!("'{url}' is not an object path: {error}")))
    }

    /// A connection with its secrets resolved in this process.
    ///
    /// # Errors
    /// `invalid-job` when no such connection is declared; `not-found` when a secret reference does not resolve, `denied`
    /// when jobs may not use it.
    pub fn connection(&self, name: &str) -> Result<Connection> {
        let Some(ConnectionProfile::Postgres { url, password } | ConnectionProfile::Mysql { url, password }) =
            self.declared(name)?
        else {
            return Err(EngineError::invalid("connection", format!("connection '{name}' is not declared")));
        };
        let what = format!("connection '{name}'");
        let access = self.access.clone();
        let password = password.as_ref().map(|password| access.resolve(password, &what)).transpose()?;
        Ok(Connection { url: access.resolve(url, &what)?, password, access })
    }

    /// A connection to ClickHouse. Who logs in is resolved where requests are made.
    ///
    /// # Errors
    /// As [`Self::connection`].
    pub fn clickhouse(&self, name: &str) -> Result<Clickhouse<'_>> {
        let Some(ConnectionProfile::Clickhouse { url, user, password }) = self.declared(name)? else {
            return Err(EngineError::invalid(
                "connection",
                format!("connection '{name}' to ClickHouse is not declared"),
            ));
        };
        let url = self.access.resolve(url, &format!("connection '{name}'"))?;
        Ok(Clickhouse { url, user: user.as_ref(), password: password.as_ref() })
    }

    /// The options of a connection to a catalogue of Iceberg, with its URL as `uri` and its secrets resolved.
    ///
    /// # Errors
    /// As [`Self::connection`].
    pub fn catalog_options(&self, name: &str) -> Result<BTreeMap<String, String>> {
        let Some(ConnectionProfile::Iceberg { url, options }) = self.declared(name)? else {
            let message = format!("connection '{name}' to a catalog of Iceberg is not declared");
            return Err(EngineError::invalid("connection", message));
        };
        let what = format!("connection '{name}'");
        let settings = options.iter().map(|(key, setting)| (key.as_str(), setting)).chain([("uri", url)]);
        settings.map(|(key, setting)| Ok((key.to_owned(), self.access.resolve(setting, &what)?))).collect()
    }

    /// What jobs may use of this host.
    pub fn access(&self) -> &Access {
        &self.access
    }

    /// The sessions at databases that hold locks for this application.
    pub fn holders(&self) -> &Holders {
        &self.holders
    }

    /// Proves that the store under `url` honours create-if-absent: of several racing creates of one object exactly one
    /// may win. Delta commits stand on it. A store that has passed is not asked again.
    ///
    /// # Errors
    /// `invalid-job` (code `store-unsafe`) when several win; `unavailable`, `denied` or `not-found` (no such bucket) when
    /// the store cannot be written.
    pub async fn probe(&self, url: &Url) -> Result<()> {
        if url.scheme() == "file" {
            // Creation by hard link is atomic, and refused where the file system has none.
            return Ok(());
        }
        let origin = self.origin(url);
        if self.probed.lock().contains(&origin) {
            return Ok(());
        }
        // It may be in the root of a warehouse of which the job may write one table. Nothing of the job is written.
        let (store, folder) = (self.whole_store(url)?, Self::path(url)?.join("_lake_probe"));
        Box::pin(probe::excludes_writers(store.as_ref(), &folder)).await.map_err(|error| {
            let error = match error {
                // A write creates its object: what was not found is the bucket.
                object_store::Error::NotFound { .. } => answers::missing(url.host_str().unwrap_or_default()),
                other => other.into(),
            };
            let is_unsafe = error.kind() == ErrorCode::StoreUnsafe;
            error.within(if is_unsafe { format!("'{url}' is not safe") } else { format!("cannot write to '{url}'") })
        })?;
        self.probed.lock().insert(origin);
        Ok(())
    }

    /// Runs what takes back the writes of somebody who cannot wait for it, because it was dropped. It ends by itself,
    /// at the latest when its time is over; [`Self::cleaned_up`] waits for it. Outside a runtime nothing is done.
    pub fn clean_up(&self, task: impl Future<Output = ()> + Send + 'static) {
        let Ok(runtime) = Handle::try_current() else { return };
        let limited = async move {
            if tokio::time::timeout(CLEAN_UP_FOR, task).await.is_err() {
                tracing::warn!("unfinished uploads could not be taken back in time");
            }
        };
        self.clean_ups.spawn_on(limited, &runtime);
    }

    /// Begins work that the caller does not wait for. [`Self::cleaned_up`] waits for it.
    pub fn beside(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.clean_ups.spawn(work);
    }

    /// Waits until nothing is being taken back or written any more: for a process that is about to end.
    pub async fn cleaned_up(&self) {
        self.clean_ups.close();
        self.clean_ups.wait().await;
    }

    fn profile(&self, url: &Url) -> (String, Option<StorageProfile>) {
        let text = store_url::canonical(url.as_str());
        let program = self.program.lock();
        let best = [&*program, &self.profiles, &self.cluster].into_iter().find_map(|profiles| longest(profiles, &text));
        best.map_or((String::new(), None), |(prefix, profile)| (prefix.clone(), Some(profile.clone())))
    }
}

/// The storage profile with the longest prefix of a URL. That of an account of Azure is shorter than those of its containers.
fn longest<'a>(profiles: &'a Profiles, url: &str) -> Option<(&'a String, &'a StorageProfile)> {
    let covers = |prefix: &str| {
        url.strip_prefix(prefix.trim_end_matches('/')).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let account = Container::from_url(url).and_then(|container| container.account).map(store_url::Account::prefix);
    let found = profiles.storage.iter().filter(|(prefix, _)| covers(prefix) || account.as_ref() == Some(*prefix));
    found.max_by_key(|(prefix, _)| prefix.len())
}

/// A place as a URL.
///
/// # Errors
/// `invalid-job` (code `url`) when it is none.
pub fn parse_url(text: &str) -> Result<Url> {
    Url::parse(text).map_err(|error| EngineError::invalid("url", format!("'{text}' is not a URL: {error}")))
}

/// What a store answers about an object; `None` when there is none.
///
/// # Errors
/// The store's class.
pub fn if_there<T>(answer: object_store::Result<T>) -> Result<Option<T>> {
    match answer {
        Ok(found) => Ok(Some(found)),
        Err(object_store::Error::NotFound { .. }) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Closes local files to plans that open them without [`Stores`], as far as jobs may not use them.
pub fn guard_files(runtime: &RuntimeEnv, guard: &Guard) {
    let files = local::SyncedFiles::new(Access::guarded(guard));
    runtime.register_object_store(ObjectStoreUrl::local_filesystem().as_ref(), Arc::new(files));
}

//! The catalogue and the audit of the joined warehouse. Edge.
//!
//! Their work has a runtime of its own. Delta's kernel holds a blocking thread while it waits for another one, so it would take
//! all four of the master, on which the replicated log is written, too.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use lake_engine_activity::audit::{self, Audit};
use lake_engine_base::EngineError;
use lake_engine_stores::{Profiles, RetryLimit, Stores, parse_url};
use lake_engine_tables::catalog::{Edit, Objects, Stored, Tables, User};
use lake_job::{Pipeline, TableName};
use lake_proto::places::Places;
use lake_proto::{ErrorClass, Fault};
use parking_lot::Mutex;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;
use tokio_util::sync::DropGuard;

use crate::master::Master;

/// A revoked right reaches new queries after so long.
const GRANTS_VALID_FOR: Duration = Duration::from_secs(1);
/// More than the calls of the kernel that may run at once.
const BLOCKING_THREADS: usize = 64;

pub(super) struct Catalog {
    pub(super) root: String,
    pub(super) tables: Arc<Tables>,
    stored: Stored,
    last_read: Mutex<Option<(Instant, Arc<Objects>)>>,
    /// Set once a gateway has made the table. Only gateways remove old events.
    audit: OnceLock<(Arc<Audit>, DropGuard)>,
}

impl Catalog {
    /// Without a request to its store.
    pub(super) fn open(master: &Master, root: &str) -> Result<Arc<Self>, Fault> {
        let profiles = master.profiles.with_secrets(&Places::default());
        let stores = Stores::new(Profiles::default()).with_retry_limit(RetryLimit::Short).with_cluster(&profiles)?;
        let tables = Arc::new(Tables::below(Arc::new(stores), parse_url(root)?));
        let stored = Stored::standalone(tables.clone())?;
        Ok(Arc::new(Self {
            root: root.to_owned(),
            tables,
            stored,
            last_read: Mutex::default(),
            audit: OnceLock::new(),
        }))
    }

    /// As [`Self::fresh_objects`], or as they were a second ago.
    pub(super) async fn objects(self: &Arc<Self>) -> Result<Arc<Objects>, Fault> {
        let known = self.last_read.lock().clone();
        match known.filter(|(since, _)| since.elapsed() < GRANTS_VALID_FOR) {
            Some((_, objects)) => Ok(objects),
            None => self.fresh_objects().await,
        }
    }

    /// Those of a warehouse that was joined.
    pub(super) async fn fresh_objects(self: &Arc<Self>) -> Result<Arc<Objects>, Fault> {
        let (began, objects) = (Instant::now(), self.read().await?);
        // A master that sees an empty folder in the place of the warehouse would let everybody do everything.
        if !objects.grants.binds_jobs() {
            let message = format!(
                "this master does not find the catalog of {}, whose grants runs obey: mount the warehouse, or repeat \
                 'token join-grants'",
                self.root
            );
            return Err(Fault::new(ErrorClass::Unavailable, "joined-warehouse", message));
        }
        *self.last_read.lock() = Some((began, objects.clone()));
        Ok(objects)
    }

    pub(super) async fn read(self: &Arc<Self>) -> Result<Arc<Objects>, Fault> {
        let catalog = self.clone();
        let read = apart(async move { catalog.stored.objects().await }).await;
        read.map_err(|fault| fault.within(format!("the grants of {}", self.root)))
    }

    pub(super) async fn table_names(&self) -> Result<Vec<TableName>, Fault> {
        let tables = self.tables.clone();
        apart(async move { Ok(tables.list().await?.0.into_iter().map(|found| found.name).collect()) }).await
    }

    pub(super) fn places(&self, objects: &Objects, user: &User, places: Places) -> Places {
        self.stored.places(objects, user, places)
    }

    /// As [`Stored::check_job`].
    pub(super) async fn check_job(
        self: &Arc<Self>,
        objects: Arc<Objects>,
        user: User,
        job: Pipeline,
    ) -> Result<Vec<Edit>, Fault> {
        let catalog = self.clone();
        apart(async move { catalog.stored.check_job(&objects, &user, job).await }).await
    }

    pub(super) async fn change(self: &Arc<Self>, edits: Vec<Edit>) -> Result<(), Fault> {
        if !edits.is_empty() {
            let catalog = self.clone();
            apart(async move { catalog.stored.change_all(&edits).await }).await?;
            *self.last_read.lock() = None;
        }
        Ok(())
    }

    pub(super) fn audit(&self) -> Option<&Audit> {
        self.audit.get().map(|(audit, _)| audit.as_ref())
    }

    /// Begins to write the audit, if there is one, until the master stops or leaves this warehouse.
    pub(super) async fn open_audit(&self, master: &Master) {
        let tables = self.tables.clone();
        if self.audit().is_some()
            || !apart(async move { Ok(audit::open(&tables).await?.is_some()) }).await.unwrap_or(false)
        {
            return;
        }
        self.audit.get_or_init(|| {
            let (audit, stop) =
                (Arc::new(Audit::new(self.tables.clone(), self.stored.runtime())), master.stop.child_token());
            let kept = (audit.clone(), stop.clone().drop_guard());
            master.tasks.spawn(apart(async move {
                audit.run(None, stop).await;
                Ok(())
            }));
            kept
        });
    }
}

/// The work ends when the answer is dropped.
fn apart<T, F>(work: F) -> impl Future<Output = Result<T, Fault>> + Send
where
    T: Send + 'static,
    F: Future<Output = Result<T, EngineError>> + Send + 'static,
{
    static RUNTIME: OnceLock<Result<Runtime, Fault>> = OnceLock::new();
    let work = Box::pin(work);
    async move {
        let runtime =
            RUNTIME.get_or_init(|| lake_proto::program::runtime(2, BLOCKING_THREADS)).as_ref().map_err(Fault::clone)?;
        let mut task = JoinSet::new();
        task.spawn_on(work, runtime.handle());
        match task.join_next().await {
            Some(Ok(outcome)) => Ok(outcome?),
            _ => Err(Fault::internal("the work on the joined warehouse has panicked")),
        }
    }
}

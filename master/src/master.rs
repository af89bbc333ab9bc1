//! What the services, the pages and the leader loop share. Edge.

mod joined;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use lake_engine_stores::ClusterProfiles;
use lake_master_core::view::{self, ApplicationView, Before, Live};
use lake_master_core::{Application, QueueBound, State, Timeouts, pools};
use lake_metrics::Tally;
use lake_oidc::Provider;
use lake_proto::pools::Pools;
use lake_proto::v1::EffectiveSetting;
use lake_proto::{AppId, Fault};
use lake_raft::Raft;
use lake_scheduler::QueryOverview;
use tokio::sync::{Mutex, Semaphore, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::joined::JoinedWarehouse;
use crate::code_store::CodeStore;
use crate::config::Config;
use crate::confirmation::Confirmation;
use crate::fresh::Fresh;
use crate::gateway::Gateway;
use crate::history::History;
use crate::leadership::Leadership;
use crate::samples::Samples;
use crate::security::{BearerLogins, Security};

/// Pages that get events; others ask every few seconds.
pub(crate) const MOST_LISTENERS: usize = 256;
/// Applications that are shown before commands get their turn again.
const SHOWN_AT_ONCE: usize = 500;

/// Ports that are bound.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ports {
    pub(crate) grpc: u16,
    /// Of the pages.
    pub(crate) http: u16,
    /// Whether they have a certificate.
    pub(crate) http_is_encrypted: bool,
}

/// Shared by reference; every part guards itself.
pub(crate) struct Master {
    pub(crate) raft: Raft,
    /// This master's number in its group.
    pub(crate) id: u64,
    pub(crate) security: Arc<Security>,
    confirmation: Confirmation,
    leadership: watch::Sender<Arc<Leadership>>,
    /// Ends every stream and loop.
    pub(crate) stop: CancellationToken,
    /// Every task that lives longer than a request.
    pub(crate) tasks: TaskTracker,
    pub(crate) ports: Ports,
    /// What this master asks for when it proposes a submission.
    pub(crate) queue: QueueBound,
    pub(crate) pools: Pools,
    /// The state machine does not check the limits of pools. So this is held from the check until a run is queued.
    pub(crate) queueing: Mutex<()>,
    /// The same for the start of a run.
    pub(crate) starting: Mutex<()>,
    /// Host in URLs given to drivers; `None` when it is bound to every address.
    pub(crate) reachable_host: Option<String>,
    pub(crate) history: History,
    pub(crate) code: CodeStore,
    pub(crate) fresh: Fresh,
    /// How the cluster was used while this master led.
    pub(crate) samples: Samples,
    /// Of stores and databases, for all jobs.
    pub(crate) profiles: ClusterProfiles,
    joined: JoinedWarehouse,
    pub(crate) provider: Option<Arc<Provider>>,
    pub(crate) bearer_logins: BearerLogins,
    pub(crate) gateway: Option<Gateway>,
    /// What it runs with.
    pub(crate) settings: Vec<EffectiveSetting>,
    /// Permits for pages that listen for changes.
    pub(crate) listeners: Arc<Semaphore>,
    /// Of each worker, for queries of people.
    interactive_cores: u32,
    pub(crate) timeouts: Timeouts,
    /// What was counted while it led, since the start.
    pub(crate) tally: Arc<Tally>,
    /// When it started.
    pub(crate) started: Instant,
}

impl Master {
    pub(crate) fn new(
        security: Arc<Security>,
        reachable_host: Option<String>,
        ports: Ports,
        history: History,
        settings: Vec<EffectiveSetting>,
        profiles: ClusterProfiles,
        config: &Config,
    ) -> Arc<Self> {
        let interactive_cores = config.interactive_cores;
        let timeouts = Timeouts::new(config.worker_timeout);
        let stop = CancellationToken::new();
        let tally: Arc<Tally> = Arc::default();
        Arc::new(Self {
            raft: security.raft.clone(),
            id: security.id,
            security,
            confirmation: Confirmation::new(),
            leadership: watch::Sender::new(Arc::new(Leadership::new(
                stop.child_token(),
                Arc::clone(&tally),
                interactive_cores,
                timeouts,
            ))),
            timeouts,
            interactive_cores,
            stop,
            tasks: TaskTracker::new(),
            ports,
            queue: QueueBound::of(config.max_queued_applications),
            pools: config.pools.clone(),
            queueing: Mutex::new(()),
            starting: Mutex::new(()),
            reachable_host,
            history,
            code: CodeStore::new(&config.data_dir),
            fresh: Fresh::default(),
            samples: Samples::default(),
            settings,
            profiles,
            joined: JoinedWarehouse::default(),
            provider: config.oidc.clone().map(|settings| Arc::new(Provider::new(settings))),
            bearer_logins: BearerLogins::default(),
            gateway: config.gateway.as_ref().map(Gateway::new),
            listeners: Arc::new(Semaphore::new(MOST_LISTENERS)),
            tally,
            started: Instant::now(),
        })
    }

    /// State of the current leadership term. It is empty on a follower, so a call that may change something checks
    /// first whether this master leads.
    pub(crate) fn leadership(&self) -> Arc<Leadership> {
        Arc::clone(&self.leadership.borrow())
    }

    /// Waits until a majority has confirmed, after this call, that this master leads.
    ///
    /// # Errors
    /// `unavailable` when it does not, or nobody can tell.
    pub(crate) async fn confirm(&self) -> Result<(), Fault> {
        self.confirmation.ask(&self.raft).await
    }

    /// Puts an empty leadership in the place of the one that is over, and ends that.
    pub(crate) async fn end_leadership(&self) {
        let next = Arc::new(Leadership::new(
            self.stop.child_token(),
            self.tally.clone(),
            self.interactive_cores,
            self.timeouts,
        ));
        let over = self.leadership.send_replace(next);
        over.end().await;
    }

    /// The state of the current leadership term, and of each later one.
    pub(crate) fn leaderships(&self) -> watch::Receiver<Arc<Leadership>> {
        self.leadership.subscribe()
    }

    /// Workers' momentary figures, and what runs on them.
    pub(crate) async fn live(&self) -> (Live, BTreeMap<AppId, Vec<QueryOverview>>) {
        let leadership = self.leadership();
        let overview = leadership.scheduler.overview().await;
        let mut live = leadership.fleet.live();
        for worker in overview.workers {
            if let Some(figures) = live.get_mut(&worker.worker) {
                figures.cores_used = worker.used;
                figures.exclusion = worker.exclusion.map(|why| (why.reason(), why.to_string()));
            }
        }
        let mut queries: BTreeMap<AppId, Vec<QueryOverview>> = BTreeMap::new();
        for query in overview.queries {
            queries.entry(query.app.clone()).or_default().push(query);
        }
        (live, queries)
    }

    /// As [`pools::annotate`].
    pub(crate) fn with_pool(&self, state: &State, view: ApplicationView) -> ApplicationView {
        pools::annotate(state, &self.pools, view)
    }

    pub(crate) fn with_pools(&self, state: &State, views: Vec<ApplicationView>) -> Vec<ApplicationView> {
        views.into_iter().map(|view| self.with_pool(state, view)).collect()
    }

    /// The newest applications that are `wanted` first; `limit` 0 = all.
    pub(crate) fn applications(&self, wanted: impl Fn(&Application) -> bool, limit: usize) -> Vec<ApplicationView> {
        let limit = if limit == 0 { usize::MAX } else { limit };
        let mut found = Vec::new();
        let mut next = Some(Before::NEWEST);
        while let Some(before) = next.filter(|_| found.len() < limit) {
            let at_once = SHOWN_AT_ONCE.min(limit - found.len());
            let (more, after) = self.raft.read(|state| view::newest(state, &wanted, before, at_once));
            found.extend(self.raft.read(|state| self.with_pools(state, more)));
            next = after;
        }
        found
    }
}

//! The handle to the scheduler: cheap to clone, hides the owner's channel. Edge.

use std::sync::Arc;

use lake_proto::pools::Pool;
use lake_proto::{AppId, ErrorClass, Fault, WorkerId, v1};
use lake_record::QueryRecord;
use lake_scheduler_core::LossCause;
use lake_telemetry::trace;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::choice::Cluster;
use crate::compute::Compute;
use crate::cut;
use crate::links::WorkerInfo;
use crate::message::{Attachment, Message, Start, Submission};
use crate::overview::Overview;
use crate::owner::{Owner, account, stopped};
use crate::pace::TaskPolicy;
use crate::plan::{self, Planner, QueryPlan};
use crate::services::{MAX_UNSENT_BYTES, Services};
use crate::settings::SchedulerSettings;
use crate::spent;

/// Messages that may wait for the owner; senders beyond this wait for a place.
const WAITING_MESSAGES: usize = 1_024;
/// The setting with which tasks let joins tell their scans what to look for.
const PRUNING: &str = "datafusion.optimizer.enable_join_dynamic_filter_pushdown";

/// The scheduler. Calls after [`Scheduler::shutdown`] do nothing, or fail as `unavailable`.
#[derive(Clone)]
pub struct Scheduler {
    messages: mpsc::Sender<Message>,
    cluster: watch::Receiver<Cluster>,
    planner: Arc<Planner>,
    compute: Compute,
    settings: Arc<SchedulerSettings>,
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl Scheduler {
    /// Starts the owner task on the current runtime.
    pub fn start(settings: SchedulerSettings) -> Self {
        let settings = Arc::new(settings);
        let (messages, inbox) = mpsc::channel(WAITING_MESSAGES);
        let (published, cluster) = watch::channel(Cluster::default());
        let planner = Arc::new(Planner::new());
        let compute = Compute::start(settings.planning_threads);
        let stop = CancellationToken::new();
        let tasks = TaskTracker::new();
        let services = Services {
            unsent: Arc::new(Semaphore::new(MAX_UNSENT_BYTES as usize)),
            settings: Arc::clone(&settings),
            stop: stop.clone(),
            tasks: tasks.clone(),
            compute: compute.clone(),
            planner: Arc::clone(&planner),
            owner: messages.downgrade(),
        };
        tasks.spawn(Owner::new(services, published).run(inbox));
        Self { messages, cluster, planner, compute, settings, stop, tasks }
    }

    /// Waits until the scheduler has ended, in order or by a panic of its owner.
    pub async fn ended(&self) {
        self.stop.cancelled().await;
    }

    /// Ends every query as `unavailable` and every task of the scheduler. Returns when they have ended.
    pub async fn shutdown(&self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }

    /// A worker can take tasks, unless it drains; what is meant for it goes to `outbound`. For an id that is attached
    /// already the stream is replaced, launches that it has not confirmed are sent again, and it may drain now.
    pub async fn worker_attached(&self, worker: WorkerInfo, outbound: mpsc::Sender<v1::MasterMessage>) {
        self.tell(Message::WorkerAttached { worker, outbound }).await;
    }

    /// A worker is gone with all that it ran and held. Its id must not come back.
    pub async fn worker_lost(&self, worker: WorkerId, cause: LossCause) {
        self.tell(Message::WorkerLost { worker, cause }).await;
    }

    /// The leader does not hear from a worker: it takes no new tasks, and keeps what it runs and holds. May be repeated.
    pub async fn worker_silent(&self, worker: WorkerId) {
        self.tell(Message::WorkerSilent { worker }).await;
    }

    /// The leader hears from a silent worker again. Nothing else ends a silence, not even a new stream. May be repeated.
    pub async fn worker_answered(&self, worker: WorkerId) {
        self.tell(Message::WorkerAnswered { worker }).await;
    }

    /// A worker takes no new tasks; what it runs goes on.
    pub async fn worker_draining(&self, worker: WorkerId) {
        self.tell(Message::WorkerDraining { worker }).await;
    }

    /// Whether a worker runs a task, has rows that a task will read, or a result that its driver has not fetched. `true`
    /// after shutdown, when nobody knows.
    pub async fn needs(&self, worker: WorkerId) -> bool {
        let (reply, answer) = oneshot::channel();
        self.tell(Message::Needs { worker, reply }).await;
        answer.await.unwrap_or(true)
    }

    /// A worker reports the end of an attempt. May be called again with the same status: acknowledge it to the
    /// worker when this returns.
    pub async fn task_status(&self, worker: WorkerId, status: v1::TaskStatus) {
        self.tell(Message::TaskStatus { worker, status }).await;
    }

    /// A worker reports what it runs.
    pub async fn heartbeat(&self, worker: WorkerId, heartbeat: v1::Heartbeat) {
        self.tell(Message::Heartbeat { worker, heartbeat }).await;
    }

    /// A worker that has just attached says what it holds and runs of queries. Before this call, a heartbeat with an
    /// attempt of a query that is unknown here gets that attempt cancelled.
    pub async fn worker_holds(&self, worker: WorkerId, held: v1::Held) {
        self.tell(Message::Held { worker, held }).await;
    }

    /// A worker has copied an output of a draining one, or has failed to. Late and repeated reports change nothing.
    pub async fn copy_status(&self, worker: WorkerId, status: v1::CopyStatus) {
        self.tell(Message::CopyStatus { worker, status }).await;
    }

    /// Runs a query of `app`, which may use `cores_cap` cores at once (none or zero: all). The first event says how it
    /// was cut. Progress comes at most every 200 ms; at the end come one result per task of the final stage and
    /// `finished`, or `finished` with a failure. Dropping the receiver cancels the query. While results wait on workers
    /// to be fetched, the channel stays open after `finished`: the files go when the receiver is dropped.
    ///
    /// # Errors
    /// `invalid-job` for another codec version, an invalid id or one that was used before; the class of the
    /// planner's complaint; `unavailable` after shutdown.
    pub async fn run_query(
        &self,
        app: AppId,
        cores_cap: Option<u32>,
        request: v1::RunQueryRequest,
    ) -> Result<mpsc::Receiver<v1::QueryEvent>, Fault> {
        let replaces = request.replaces.parse().ok();
        Box::pin(self.start_query(app, cores_cap, request, None, Start::Fresh { replaces })).await
    }

    /// As [`Self::run_query`], for a query that an earlier leader has run. What workers have reported of it
    /// ([`Self::worker_holds`]) is not done again. Attempts that a worker reports later are cancelled.
    ///
    /// # Errors
    /// As [`Self::run_query`]; `conflict` when the query cannot go on here, and is to be run afresh.
    pub async fn attach_query(
        &self,
        app: AppId,
        cores_cap: Option<u32>,
        request: v1::AttachQueryRequest,
    ) -> Result<mpsc::Receiver<v1::QueryEvent>, Fault> {
        let v1::AttachQueryRequest { query, accepted, attachment: number, spent, layouts } = request;
        let (Some(query), Some(accepted), 1..) = (query, accepted, number) else {
            let message = "a query is attached without its request, its cut or its number of attachments";
            return Err(Fault::new(ErrorClass::InvalidJob, "request", message));
        };
        // A driver of an earlier release does not report it.
        let spent = spent.map(spent::from_message).unwrap_or_default();
        let start = Start::Attached(Attachment { number, spent, layouts });
        Box::pin(self.start_query(app, cores_cap, query, Some(accepted), start)).await
    }

    async fn start_query(
        &self,
        app: AppId,
        cores_cap: Option<u32>,
        request: v1::RunQueryRequest,
        before: Option<v1::QueryAccepted>,
        start: Start,
    ) -> Result<mpsc::Receiver<v1::QueryEvent>, Fault> {
        let id = plan::check(&request)?;
        let cluster = before.as_ref().map_or_else(|| *self.cluster.borrow(), cut::figures);
        let (planner, settings) = (self.planner.clone(), self.settings.clone());
        let (planned, request) = {
            let (id, app) = (id.clone(), app.clone());
            let is_attached = before.is_some();
            let work = move || {
                let plan = planner.plan(&id, &app, cores_cap, &request, cluster, &settings);
                let described = |plan: QueryPlan| {
                    (cut::accepted(&plan, cluster), account::record(&plan, &request, is_attached), plan)
                };
                (plan.map(described), request)
            };
            self.compute.run(work).await?
        };
        let (accepted, record, plan) = planned?;
        if let Some(before) = &before {
            cut::check(&id, before, &accepted)?;
        }
        let epoch = request.driver.as_ref().map_or(0, |driver| driver.epoch);
        let has_join_filters = plan::has_join_filters(&request);
        let submission = Submission {
            plan,
            label: request.label,
            traceparent: trace::accepted(&request.traceparent),
            policy: TaskPolicy::new(request.task_policy, &self.settings),
            unreachable: request.unreachable,
            prepare: v1::PrepareQuery {
                query_id: id.as_str().to_owned(),
                settings: of_tasks(request.settings, has_join_filters),
                profiles: request.profiles,
                app_id: app.as_str().to_owned(),
                epoch,
                places: request.places,
                cluster_profiles: request.cluster_profiles,
            },
            accepted,
            record,
            start,
        };
        let (reply, answer) = oneshot::channel();
        self.tell(Message::Submit { submission: Box::new(submission), reply }).await;
        answer.await.map_err(|_| stopped(&id))?
    }

    /// Puts an application into a pool. To be called before its first query.
    pub async fn assign(&self, app: AppId, pool: Arc<Pool>, owner: String) {
        self.tell(Message::ApplicationAssigned { app, pool, owner }).await;
    }

    /// People wait for the queries of an application: they get free cores before others of its pool. To be called before its
    /// first query.
    pub async fn prefer(&self, app: AppId) {
        self.tell(Message::ApplicationPreferred { app }).await;
    }

    /// Cancels all queries of the application and forgets it. Returns their final records, in the order in which they
    /// were accepted; none after a repeat and after shutdown.
    pub async fn application_ended(&self, app: AppId) -> Vec<Arc<QueryRecord>> {
        let (reply, answer) = oneshot::channel();
        self.tell(Message::ApplicationEnded { app, reply }).await;
        answer.await.unwrap_or_default()
    }

    /// The records of an application's queries as they are now, in the order in which they were accepted.
    pub async fn queries(&self, app: AppId) -> Vec<Arc<QueryRecord>> {
        let (reply, answer) = oneshot::channel();
        self.tell(Message::Queries { app, reply }).await;
        answer.await.unwrap_or_default()
    }

    /// Cores of the largest worker that takes tasks.
    pub fn largest_cores(&self) -> u32 {
        self.cluster.borrow().largest
    }

    /// Cores of all workers that take tasks, without those that are kept for queries of people.
    pub fn total_cores(&self) -> u32 {
        self.cluster.borrow().total
    }

    /// What the UI shows; empty after shutdown.
    pub async fn overview(&self) -> Overview {
        let (reply, answer) = oneshot::channel();
        self.tell(Message::Overview { reply }).await;
        answer.await.unwrap_or_default()
    }

    async fn tell(&self, message: Message) {
        // Only fails after shutdown, when nothing is to be done any more.
        let _ = self.messages.send(message).await;
    }
}

/// The driver's settings, as tasks get them.
fn of_tasks(mut settings: Vec<v1::Setting>, has_join_filters: bool) -> Vec<v1::Setting> {
    if has_join_filters {
        // The driver has it turned off, because a plan with such filters could not travel. The last value counts.
        settings.push(v1::Setting { key: PRUNING.to_owned(), value: true.to_string() });
    }
    settings
}

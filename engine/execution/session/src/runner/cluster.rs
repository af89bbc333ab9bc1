//! Runs plans on the cluster: sends them to the leading master and collects what its tasks answer. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use arrow::array::RecordBatch;
use ballista_core::extension::SessionConfigHelperExt;
use datafusion::error::DataFusionError;
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::prelude::SessionConfig;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::java_version;
use lake_engine_base::program_activity::Action;
use lake_engine_base::redaction::{self, Redaction};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_operators::python::record_accumulator_updates;
use lake_engine_stores::Stores;
use lake_job::ConnectionProfile;
use lake_macros::async_impl;
use lake_proto::channel::{MAX_MESSAGE_BYTES, Way};
use lake_proto::masters::{Masters, Turn};
use lake_proto::v1::query_event::Event;
use lake_proto::v1::{self, QueryEvent, StageProgress, TaskResult};
use lake_proto::{ErrorClass, Fault};
use lake_telemetry::trace::{self, traced};
use tokio::sync::watch;
use tonic::{Code, Streaming};

use super::course::{Call, Course, MAX_RESUBMISSIONS, Outlook};
use super::results::{self, FetchError};
use super::route::Route;
use super::{Query, QueryRunner, fresh_query_id};
use crate::codec;
use crate::partition_settings::PartitionSettings;
use crate::planning::{estimated_join_pairs, estimated_sort_bytes};
use crate::session::cluster_config;
use crate::worker_cores::WorkerCores;

/// Tasks whose rows are on their way at once.
const PARALLEL_FETCHES: usize = 4;

/// Times a query runs again because its result could not be fetched.
const MAX_RERUNS: usize = 4;

/// Where the rows of a finished query are.
struct Answered {
    /// By task, without a gap.
    results: BTreeMap<u32, TaskResult>,
    /// Workers keep what is to be fetched for as long as this is open.
    events: Streaming<QueryEvent>,
    /// They count only once the query will not run again.
    accumulator_updates: Vec<u8>,
}

/// The cluster as a place where plans run, for one driver.
pub struct ClusterRunner {
    masters: Masters,
    /// Masters drop its queries when it is gone, or a newer one has its application.
    driver: v1::DriverIdentity,
    cores: AtomicUsize,
    stores: Arc<Stores>,
    policy: v1::TaskPolicy,
    route: Route,
    has_python: bool,
    sends_secrets: bool,
    worker_cores: WorkerCores,
}

impl ClusterRunner {
    /// A runner for `driver`, which may use `cores` cores of the cluster.
    pub fn new(masters: Masters, driver: v1::DriverIdentity, cores: usize, stores: Arc<Stores>) -> Self {
        let (policy, route) = (v1::TaskPolicy::default(), Route::new(masters.clone(), driver.clone()));
        Self {
            masters,
            driver,
            cores: AtomicUsize::new(cores.max(1)),
            stores,
            policy,
            route,
            has_python: false,
            sends_secrets: false,
            worker_cores: WorkerCores::default(),
        }
    }

    /// The same, with what its application has set about the attempts of its tasks.
    #[must_use]
    pub fn with_policy(self, policy: v1::TaskPolicy) -> Self {
        Self { policy, ..self }
    }

    /// The same, for a cluster whose largest worker has so many cores.
    #[must_use]
    pub fn with_worker_cores(self, cores: u32) -> Self {
        Self { worker_cores: WorkerCores(cores), ..self }
    }

    /// The same, which fetches large results from workers in this way.
    #[must_use]
    pub fn reading_by(self, to_workers: Way) -> Self {
        Self { route: self.route.by(to_workers), ..self }
    }

    /// The same, with what the masters have said about the Python of their workers.
    #[must_use]
    pub(crate) fn with_python(self, has_python: bool) -> Self {
        Self { has_python, ..self }
    }

    /// The same, for a program whose keys and passwords may reach its workers, or may not.
    #[must_use]
    pub(crate) fn with_secrets(self, sends_secrets: bool) -> Self {
        Self { sends_secrets, ..self }
    }

    /// Whether passwords may travel with its queries.
    pub const fn sends_secrets(&self) -> bool {
        self.sends_secrets
    }

    /// A runner whose tasks have these connections, too.
    #[must_use]
    pub fn with_connections(&self, mut connections: BTreeMap<String, ConnectionProfile>) -> Self {
        let mut profiles = self.stores.profiles().clone();
        profiles.connections.append(&mut connections);
        Self {
            masters: self.masters.clone(),
            driver: self.driver.clone(),
            cores: AtomicUsize::new(self.cores()),
            stores: Arc::new(Stores::new(profiles)),
            route: self.route.clone(),
            ..*self
        }
    }

    /// Queries are planned for so many cores from now on. Zero says nothing.
    pub fn set_cores(&self, cores: u32) {
        if cores > 0 {
            self.cores.store(cores as usize, Ordering::Relaxed);
        }
    }

    /// Whether a worker has a Python that this driver may use.
    pub const fn has_python(&self) -> bool {
        self.has_python
    }

    /// What every call for the query says, but for its id.
    fn request(&self, query: &Query, unreachable: &[String]) -> Result<v1::RunQueryRequest> {
        let profiles =
            serde_json::to_vec(self.stores.profiles()).map_err(|error| EngineError::internal(error.to_string()))?;
        let mut settings = Vec::from_iter(query.config.to_key_value_pairs().into_iter().filter_map(setting));
        settings.push(java_version::setting());
        if Redaction::current().is_enabled() {
            settings.push(v1::Setting { key: redaction::SETTING.to_owned(), value: true.to_string() });
        }
        let explicit = query.config.get_extension::<PartitionSettings>().unwrap_or_default();
        Ok(v1::RunQueryRequest {
            driver: Some(self.driver.clone()),
            query_id: String::new(),
            label: query.label.clone(),
            plan: codec::encode_query(&query.plan, query.config.options().execution.time_zone.as_deref())?.into(),
            codec_version: codec::VERSION,
            settings: settings.into_iter().chain(explicit.0.iter().cloned()).collect(),
            profiles: profiles.into(),
            estimated_scan_bytes: query.estimated_scan_bytes,
            estimated_join_pairs: estimated_join_pairs(&query.plan),
            estimated_sort_bytes: estimated_sort_bytes(&query.plan),
            task_policy: Some(self.policy),
            replaces: String::new(),
            traceparent: trace::current(),
            unreachable: unreachable.to_vec(),
            places: None,
            cluster_profiles: Vec::new().into(),
        })
    }

    /// Sends the query to the leading master, or attaches it there.
    ///
    /// # Errors
    /// `unavailable` when no master took it; any other class is about the query.
    async fn call(
        &self,
        mut request: v1::RunQueryRequest,
        call: Call,
        layouts: Vec<v1::StageLayout>,
    ) -> Result<(Streaming<QueryEvent>, Turn)> {
        let (channel, turn) = self.masters.reach().await?;
        let mut client = v1::drivers_client::DriversClient::new(channel)
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES);
        let answer = match call {
            Call::Submit { id, replaces } => {
                request.query_id = id.to_string();
                request.replaces = replaces.map(|id| id.to_string()).unwrap_or_default();
                client.run_query(traced(request)).await
            }
            Call::Attach { id, accepted, attachment, spent } => {
                request.query_id = id.to_string();
                let (query, accepted) = (Some(request), Some(accepted));
                client
                    .attach_query(traced(v1::AttachQueryRequest { query, accepted, attachment, spent, layouts }))
                    .await
            }
        };
        let status = match answer {
            Ok(answer) => return Ok((answer.into_inner(), turn)),
            Err(status) => status,
        };
        // A master of an earlier release leads.
        if status.code() == Code::Unimplemented {
            let message = "this master attaches no queries";
            return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::QueryChanged, message));
        }
        let fault = Fault::from(status.clone());
        if fault.class == ErrorClass::Unavailable {
            self.masters.redirect(turn, &status).await;
        }
        Err(fault.into())
    }

    /// Has the query run to its end, over changes of the leading master.
    ///
    /// # Errors
    /// The query's own; `unavailable` when no master was found that runs it.
    async fn answered(
        &self,
        query: &Query,
        unreachable: &[String],
        progress: &watch::Sender<Vec<StageProgress>>,
    ) -> Result<Answered> {
        let request = self.request(query, unreachable)?;
        if let Some(action) = Action::current() {
            action.add_query(&query.id.to_string());
        }
        let mut course = Course::new(query.id.clone());
        let mut give_up = Instant::now() + self.masters.time_limit();
        loop {
            let call = course.next_call();
            let (lost, outlook) = match self.call(request.clone(), call.clone(), course.layouts()).await {
                Ok((events, turn)) => match follow(events, &mut course, progress).await {
                    Ok(outcome) => return outcome,
                    Err(lost) if lost.class() != ErrorClass::Unavailable => return Err(lost),
                    Err(lost) => {
                        // A master had it, however long ago it took it: the search begins anew.
                        give_up = Instant::now() + self.masters.time_limit();
                        self.masters.forget(turn).await;
                        (lost, course.lost(fresh_query_id()?))
                    }
                },
                Err(refusal) if is_refused(&call, &refusal) => (refusal, course.refused(fresh_query_id()?)),
                Err(lost) if lost.class() != ErrorClass::Unavailable || Instant::now() >= give_up => return Err(lost),
                Err(lost) => (lost, course.unanswered(fresh_query_id()?)),
            };
            let Outlook::Again(pause) = outlook else { return Err(hopeless(&query.label, &lost)) };
            let code = lost.code();
            tracing::warn!(query_id = %course.id(), error.code = code, "looking for the leader to run the query: {lost}");
            tokio::time::sleep(pause).await;
        }
    }
}

/// Follows a query to its end. The inner result is the query's own, as its master reported it.
///
/// # Errors
/// The master, or the way to it, was lost before it reported an end: `unavailable`.
async fn follow(
    mut events: Streaming<QueryEvent>,
    course: &mut Course,
    progress: &watch::Sender<Vec<StageProgress>>,
) -> Result<Result<Answered>> {
    let mut results = BTreeMap::new();
    while let Some(event) = events.message().await.map_err(Fault::from)? {
        match event.event {
            Some(Event::Accepted(accepted)) => course.taken(accepted),
            Some(Event::Layout(layout)) => course.record_layout(layout),
            Some(Event::Progress(v1::QueryProgress { stages, spent })) => {
                course.spent(spent);
                course.record_progress(stages.iter().map(|stage| u64::from(stage.tasks_done)).sum());
                progress.send_replace(stages);
            }
            Some(Event::Result(result)) => {
                let task = result.task_index;
                if results.insert(task, result).is_some() {
                    return Ok(Err(EngineError::internal(format!(
                        "task {task} of query {} answered twice",
                        course.id()
                    ))));
                }
            }
            Some(Event::Finished(finished)) => {
                let accumulator_updates = finished.accumulator_updates.to_vec();
                return match finished.failure.map(Fault::from) {
                    None => {
                        Ok(whole(finished.tasks, &results).map(|()| Answered { results, events, accumulator_updates }))
                    }
                    Some(fault) if fault.kind() == ErrorCode::SchedulerStopped => Err(fault.into()),
                    Some(fault) => Ok(Err(fault.into())),
                };
            }
            None => {}
        }
    }
    Err(EngineError::unavailable("master-lost", "the master closed the query's stream before it ended"))
}

/// Refuses an answer that lacks the rows of a task.
fn whole(tasks: u32, results: &BTreeMap<u32, TaskResult>) -> Result<()> {
    if results.keys().copied().eq(0..tasks) {
        return Ok(());
    }
    let found = results.len();
    Err(EngineError::internal(format!("{tasks} tasks were planned but {found} answered")))
}

#[async_impl]
impl QueryRunner for ClusterRunner {
    fn cores(&self) -> usize {
        self.cores.load(Ordering::Relaxed)
    }

    fn session_config(&self) -> SessionConfig {
        cluster_config(self.cores()).with_option_extension(self.worker_cores)
    }

    async fn run(&self, mut query: Query, progress: watch::Sender<Vec<StageProgress>>) -> Result<Vec<RecordBatch>> {
        let mut unreachable = Vec::new();
        loop {
            let began = Instant::now();
            let Answered { results, events: _open, accumulator_updates } =
                Box::pin(self.answered(&query, &unreachable, &progress)).await?;
            // Waiting for a worker is worth as much time as another run would take.
            let patience = began.elapsed();
            let reads: Vec<_> =
                results.into_values().map(|result| results::collect(result, self.route.clone(), patience)).collect();
            let outputs: Result<Vec<Vec<RecordBatch>>, FetchError> =
                stream::iter(reads).buffered(PARALLEL_FETCHES).try_collect().await;
            match outputs {
                Ok(outputs) => {
                    record_accumulator_updates(&query.plan, &accumulator_updates)?;
                    return Ok(outputs.into_iter().flatten().collect());
                }
                Err(failed) => prepare_rerun(&mut query, &mut unreachable, failed)?,
            }
        }
    }

    async fn stream(&self, mut query: Query) -> Result<SendableRecordBatchStream> {
        let (progress, _watched) = watch::channel(Vec::new());
        let mut unreachable = Vec::new();
        // Another run may divide and order its rows differently, so there can be none after the first row was given out.
        let Answered { results, events, accumulator_updates } = loop {
            let began = Instant::now();
            let answered = Box::pin(self.answered(&query, &unreachable, &progress)).await?;
            let probed = probe_holders(&answered.results, &self.route, began.elapsed()).await;
            match probed {
                Ok(()) => break answered,
                Err(failed) => prepare_rerun(&mut query, &mut unreachable, failed)?,
            }
        };
        record_accumulator_updates(&query.plan, &accumulator_updates)?;
        // Workers send no more than a window of rows that nobody reads, so a few tasks may begin at once.
        let reads: Vec<_> =
            results.into_values().map(|result| results::rows(result, self.route.clone(), Duration::MAX)).collect();
        let batches = stream::iter(reads).buffered(PARALLEL_FETCHES).try_flatten().map(move |batch| {
            let _open = &events;
            batch.map_err(|failed| DataFusionError::from(failed.error))
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(query.plan.schema(), batches)))
    }
}

/// Whether the leading master says that the query cannot be attached there.
fn is_refused(call: &Call, refusal: &EngineError) -> bool {
    matches!(call, Call::Attach { .. }) && matches!(refusal.kind(), ErrorCode::QueryChanged | ErrorCode::QueryOver)
}

fn hopeless(label: &str, last: &EngineError) -> EngineError {
    let message = format!(
        "the query of {label} was begun anew {MAX_RESUBMISSIONS} times because the master that ran it was lost, and was \
         lost again ({last}): look into the logs of the masters, then run the job again"
    );
    EngineError::unavailable("query-lost", message)
}

fn setting(pair: ballista_core::serde::protobuf::KeyValuePair) -> Option<v1::Setting> {
    Some(v1::Setting { key: pair.key, value: pair.value? })
}

/// Fails unless each worker that has a part of the result serves it.
async fn probe_holders(tasks: &BTreeMap<u32, TaskResult>, route: &Route, patience: Duration) -> Result<(), FetchError> {
    let mut probes = BTreeMap::new();
    for result in tasks.values() {
        if let Some(location) = &result.location {
            probes.insert(results::address(location), results::rows(result.clone(), route.clone(), patience));
        }
    }
    let probes: Vec<_> = probes.into_values().collect();
    let mut opened = stream::iter(probes).buffer_unordered(PARALLEL_FETCHES);
    while opened.try_next().await?.is_some() {}
    Ok(())
}

/// Prepares another run of a query whose result could not be fetched, with its last stage on other workers.
///
/// # Errors
/// That of the fetch, when another run would not help or there were too many.
fn prepare_rerun(query: &mut Query, unreachable: &mut Vec<String>, failed: FetchError) -> Result<()> {
    let FetchError { error, holder } = failed;
    // The scheduler returns to a worker only when it has no other.
    let is_hopeful = |holder: &String| unreachable.len() < MAX_RERUNS && !unreachable.contains(holder);
    let Some(holder) = holder.filter(is_hopeful) else { return Err(error) };
    tracing::warn!(query_id = %query.id, %error, "result lost: the query runs again");
    unreachable.push(holder);
    query.id = fresh_query_id()?;
    Ok(())
}

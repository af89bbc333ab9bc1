//! Runs plans on the cluster: sends them to the leading master and collects what its tasks answer. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use arrow::array::RecordBatch;
use arrow::ipc::reader::StreamReader;
use arrow_flight::Ticket;
use arrow_flight::decode::FlightRecordBatchStream;
use arrow_flight::error::FlightError;
use arrow_flight::flight_service_client::FlightServiceClient;
use async_trait::async_trait;
use ballista_core::extension::SessionConfigHelperExt;
use datafusion::error::DataFusionError;
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::prelude::SessionConfig;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use lake_proto::channel::{MAX_MESSAGE_BYTES, Way};
use lake_proto::masters::{Masters, Turn};
use lake_proto::v1::query_event::Event;
use lake_proto::v1::{self, QueryEvent, ResultLocation, StageProgress, TaskResult};
use lake_proto::{ErrorClass, Fault, MASTER_SEARCH, codes};
use lake_telemetry::trace::{self, traced};
use tokio::sync::watch;
use tonic::{Code, Streaming};

use super::course::{Call, Course, MAX_RESUBMISSIONS, Outlook};
use super::{Query, QueryRunner, fresh_query_id};
use crate::codec;
use crate::session::cluster_config;

/// Tasks whose rows are on their way at once.
const PARALLEL_FETCHES: usize = 4;

/// Rows of one task, as they come.
type Rows = BoxStream<'static, Result<RecordBatch>>;

/// Where the rows of a finished query are.
struct Answered {
    /// By task, without a gap.
    results: BTreeMap<u32, TaskResult>,
    /// Workers keep what is to be fetched for as long as this is open.
    events: Streaming<QueryEvent>,
}

/// The cluster as a place where plans run, for one driver.
pub struct ClusterRunner {
    masters: Masters,
    /// Masters drop its queries when it is gone, or a newer one has its application.
    driver: v1::DriverIdentity,
    cores: usize,
    stores: Arc<Stores>,
    policy: v1::TaskPolicy,
    to_workers: Way,
    has_python: bool,
}

impl ClusterRunner {
    /// A runner for `driver`, which may use `cores` cores of the cluster.
    pub fn new(masters: Masters, driver: v1::DriverIdentity, cores: usize, stores: Arc<Stores>) -> Self {
        let (policy, to_workers) = (v1::TaskPolicy::default(), Way::default());
        Self { masters, driver, cores: cores.max(1), stores, policy, to_workers, has_python: false }
    }

    /// The same, with what its application has set about the attempts of its tasks.
    #[must_use]
    pub fn with_policy(self, policy: v1::TaskPolicy) -> Self {
        Self { policy, ..self }
    }

    /// The same, which fetches large results from workers in this way.
    #[must_use]
    pub fn reading_by(self, to_workers: Way) -> Self {
        Self { to_workers, ..self }
    }

    /// The same, with what the masters have said about the Python of their workers.
    #[must_use]
    pub(crate) fn with_python(self, has_python: bool) -> Self {
        Self { has_python, ..self }
    }

    /// Whether there are workers, and each of them has a Python.
    pub const fn has_python(&self) -> bool {
        self.has_python
    }

    /// What every call for the query says, but for its id.
    fn request(&self, query: &Query) -> Result<v1::RunQueryRequest> {
        let profiles =
            serde_json::to_vec(self.stores.profiles()).map_err(|error| EngineError::internal(error.to_string()))?;
        let settings = query.config.to_key_value_pairs();
        Ok(v1::RunQueryRequest {
            driver: Some(self.driver.clone()),
            query_id: String::new(),
            label: query.label.clone(),
            plan: codec::encode_plan(&query.plan, codec::codec().as_ref())?.into(),
            codec_version: codec::VERSION,
            settings: settings.into_iter().filter_map(setting).collect(),
            profiles: profiles.into(),
            estimated_scan_bytes: query.estimated_scan_bytes,
            task_policy: Some(self.policy),
            replaces: String::new(),
            traceparent: trace::current(),
            places: None,
            cluster_profiles: Vec::new().into(),
        })
    }

    /// Sends the query to the leading master, or attaches it there.
    ///
    /// # Errors
    /// `unavailable` when no master took it; any other class is about the query.
    async fn call(&self, mut request: v1::RunQueryRequest, call: Call) -> Result<(Streaming<QueryEvent>, Turn)> {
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
                client.attach_query(traced(v1::AttachQueryRequest { query, accepted, attachment, spent })).await
            }
        };
        let status = match answer {
            Ok(answer) => return Ok((answer.into_inner(), turn)),
            Err(status) => status,
        };
        // A master of an earlier release leads.
        if status.code() == Code::Unimplemented {
            let message = "this master attaches no queries";
            return Err(EngineError::new(ErrorClass::Conflict, codes::QUERY_CHANGED, message));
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
    async fn answered(&self, query: &Query, progress: &watch::Sender<Vec<StageProgress>>) -> Result<Answered> {
        let request = self.request(query)?;
        let mut course = Course::new(query.id.clone());
        let mut give_up = Instant::now() + MASTER_SEARCH;
        loop {
            let call = course.next_call();
            let (lost, outlook) = match self.call(request.clone(), call.clone()).await {
                Ok((events, turn)) => match follow(events, &mut course, progress).await {
                    Ok(outcome) => return outcome,
                    Err(lost) if lost.class() != ErrorClass::Unavailable => return Err(lost),
                    Err(lost) => {
                        // A master had it, however long ago it took it: the search begins anew.
                        give_up = Instant::now() + MASTER_SEARCH;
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
            Some(Event::Progress(v1::QueryProgress { stages, spent })) => {
                course.spent(spent);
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
                return match finished.failure.map(Fault::from) {
                    None => Ok(whole(finished.tasks, &results).map(|()| Answered { results, events })),
                    Some(fault) if fault.code == codes::SCHEDULER_STOPPED => Err(fault.into()),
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

#[async_trait]
impl QueryRunner for ClusterRunner {
    fn cores(&self) -> usize {
        self.cores
    }

    fn session_config(&self) -> SessionConfig {
        cluster_config(self.cores)
    }

    async fn run(&self, query: Query, progress: watch::Sender<Vec<StageProgress>>) -> Result<Vec<RecordBatch>> {
        let Answered { results, events: _open } = Box::pin(self.answered(&query, &progress)).await?;
        let reads: Vec<_> = results.into_values().map(|result| gathered(result, self.to_workers.clone())).collect();
        let outputs: Vec<Vec<RecordBatch>> = stream::iter(reads).buffered(PARALLEL_FETCHES).try_collect().await?;
        Ok(outputs.into_iter().flatten().collect())
    }

    async fn stream(&self, query: Query) -> Result<SendableRecordBatchStream> {
        let (progress, _watched) = watch::channel(Vec::new());
        let Answered { results, events } = Box::pin(self.answered(&query, &progress)).await?;
        // Workers send no more than a window of rows that nobody reads, so a few tasks may begin at once.
        let reads: Vec<_> = results.into_values().map(|result| rows(result, self.to_workers.clone())).collect();
        let batches = stream::iter(reads).buffered(PARALLEL_FETCHES).try_flatten().map(move |batch| {
            let _open = &events;
            batch.map_err(DataFusionError::from)
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(query.plan.schema(), batches)))
    }
}

/// Whether the leading master says that the query cannot be attached there.
fn is_refused(call: &Call, refusal: &EngineError) -> bool {
    matches!(call, Call::Attach { .. }) && [codes::QUERY_CHANGED, codes::QUERY_OVER].contains(&refusal.code())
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

async fn gathered(result: TaskResult, way: Way) -> Result<Vec<RecordBatch>> {
    rows(result, way).await?.try_collect().await
}

async fn rows(result: TaskResult, way: Way) -> Result<Rows> {
    if let Some(location) = result.location {
        return fetch(location, &way).await;
    }
    let mut batches: Vec<Result<RecordBatch>> = Vec::new();
    if !result.inline_ipc.is_empty() {
        for batch in StreamReader::try_new(result.inline_ipc.as_ref(), None)? {
            batches.push(Ok(batch?));
        }
    }
    Ok(stream::iter(batches).boxed())
}

async fn fetch(location: ResultLocation, way: &Way) -> Result<Rows> {
    let address = format!("{}:{}", location.host, location.flight_port);
    let mut client = FlightServiceClient::new(way.connect(&address).await?)
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES);
    let answer = client.do_get(Ticket { ticket: location.ticket }).await.map_err(Fault::from)?;
    let data = answer.into_inner().map_err(|status| FlightError::Tonic(Box::new(status)));
    let batches = FlightRecordBatchStream::new_from_flight_data(data.boxed());
    let failed = move |error: FlightError| {
        EngineError::unavailable("result-fetch", format!("rows of a task could not be fetched from {address}: {error}"))
    };
    Ok(batches.map_err(failed).boxed())
}

//! The calls of Spark Connect. Edge.

use std::collections::btree_map::Entry;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::Stream;
use lake_engine_base::program_activity::Action;
use lake_gateway_base::compute;
use lake_gateway_base::interrupts::{deadline, race, reached};
use lake_proto::listener::SlotHandle;
use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::artifact_statuses_response::ArtifactStatus;
use lake_spark_proto::config_request::operation::OpType;
use lake_spark_proto::execute_plan_request::request_option::RequestOption;
use lake_spark_proto::interrupt_request::Interrupt;
use lake_spark_proto::release_execute_request::Release;
use lake_spark_proto::spark_connect_service_server::SparkConnectService;
use lake_spark_proto::{
    AddArtifactsRequest, AddArtifactsResponse, AnalyzePlanRequest, AnalyzePlanResponse, ArtifactStatusesRequest,
    ArtifactStatusesResponse, CloneSessionRequest, CloneSessionResponse, ConfigRequest, ConfigResponse,
    ExecutePlanRequest, ExecutePlanResponse, FetchErrorDetailsRequest, FetchErrorDetailsResponse, GetStatusRequest,
    GetStatusResponse, InterruptRequest, InterruptResponse, ReattachExecuteRequest, ReleaseExecuteRequest,
    ReleaseExecuteResponse, ReleaseSessionRequest, ReleaseSessionResponse, UserContext,
};
use tokio_util::task::TaskTracker;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status, Streaming};

use super::client::Client;
use super::operation::Operation;
use super::parcels::Parcels;
use super::problem::{refusal, unknown_handle, unsupported};
use super::sessions::Sessions;
use super::settings::NEXT_PLAN_ID;
use super::{analysis, answers, pipelines, streams};

/// What a client may send ahead of a query at once.
const MOST_WAITING_BYTES: usize = 1 << 30;
/// How the tag begins by which `lake_spark` says why it does large work in its own process.
const LOCAL_REASON_TAG: &str = "lake.local=";

type Answer<T> = Result<Response<T>, Status>;
type Responses = Pin<Box<dyn Stream<Item = Result<ExecutePlanResponse, Status>> + Send>>;

pub(super) struct Service {
    pub(super) sessions: Arc<Sessions>,
    /// Has the queries.
    pub(super) tasks: TaskTracker,
    /// The longest that a statement may take; zero is no limit.
    pub(super) statement_timeout: Duration,
}

/// The headers and the connection of a call.
struct Caller {
    metadata: MetadataMap,
    slot: SlotHandle,
}

fn split<T>(request: Request<T>) -> (Caller, T) {
    let (metadata, mut extensions, message) = request.into_parts();
    (Caller { metadata, slot: extensions.remove::<SlotHandle>().unwrap_or_default() }, message)
}

impl Service {
    async fn client(
        &self,
        caller: &Caller,
        user: Option<UserContext>,
        session: &str,
        observed: Option<&str>,
    ) -> Result<Arc<Client>, Status> {
        let user =
            self.sessions.user(&caller.metadata, caller.slot.address(), user.unwrap_or_default().user_id).await?;
        caller.slot.set_logged_in();
        let branch =
            lake_gateway_base::branch::from_headers(&caller.metadata).map_err(|error| refusal(&error.into()))?;
        let client = Box::pin(self.sessions.client(user, session.to_owned(), observed, branch)).await?;
        if let Some(id) = caller.metadata.get(NEXT_PLAN_ID).and_then(|id| id.to_str().ok()?.parse().ok()) {
            client.settings_history.lock().advance(id);
        }
        Ok(client)
    }
}

#[lake_macros::async_impl]
impl SparkConnectService for Service {
    type ExecutePlanStream = Responses;
    type ReattachExecuteStream = Responses;

    async fn execute_plan(&self, request: Request<ExecutePlanRequest>) -> Answer<Responses> {
        let (caller, request) = split(request);
        let observed = request.client_observed_server_side_session_id.as_deref();
        let is_pipeline = pipelines::is_read(request.user_context.as_ref());
        let client = self.client(&caller, request.user_context, &request.session_id, observed).await?;
        client.set_kind(request.client_type.as_deref().unwrap_or_default());
        let id = request.operation_id.filter(|id| !id.is_empty());
        let id = id.unwrap_or_else(|| uuid::Uuid::new_v4().to_string());
        let is_reattachable = request.request_options.iter().any(|option| {
            matches!(&option.request_option, Some(RequestOption::ReattachOptions(options)) if options.reattachable)
        });
        // A client that did not see its first response may send the plan again, which runs once.
        let operation = match client.operations().entry(id.clone()) {
            Entry::Occupied(known) => known.get().clone(),
            Entry::Vacant(place) => {
                let ids = (request.session_id, client.id.clone());
                let stopped = client.ending.child_token();
                let operation = Operation::new(id, request.tags, ids, is_reattachable, stopped);
                let plan = (request.plan, is_pipeline);
                let sessions = self.sessions.clone();
                self.tasks.spawn(run(sessions, client.clone(), operation.clone(), plan, self.statement_timeout));
                place.insert(operation).clone()
            }
        };
        let responses: Responses = Box::pin(operation.read(None)?);
        Ok(Response::new(responses))
    }

    async fn reattach_execute(&self, request: Request<ReattachExecuteRequest>) -> Answer<Responses> {
        let (caller, request) = split(request);
        let observed = request.client_observed_server_side_session_id.as_deref();
        let client = self.client(&caller, request.user_context, &request.session_id, observed).await?;
        let operation = client.operations().get(&request.operation_id).cloned();
        let operation = operation.ok_or_else(|| {
            client.miss(&request.operation_id);
            let message = format!("there is no operation {}: send the plan again", request.operation_id);
            unknown_handle("INVALID_HANDLE.OPERATION_NOT_FOUND", &message)
        })?;
        let responses: Responses = Box::pin(operation.read(request.last_response_id.as_deref())?);
        Ok(Response::new(responses))
    }

    async fn release_execute(&self, request: Request<ReleaseExecuteRequest>) -> Answer<ReleaseExecuteResponse> {
        let (caller, request) = split(request);
        let observed = request.client_observed_server_side_session_id.as_deref();
        let client = self.client(&caller, request.user_context, &request.session_id, observed).await?;
        let operation = client.operations().get(&request.operation_id).cloned();
        match (&operation, request.release) {
            (Some(operation), Some(Release::ReleaseUntil(until))) => operation.release(&until.response_id),
            (Some(operation), _) => {
                operation.stopped.cancel();
                // The network may still deliver a copy of its plan.
                client.mark_in_doubt(&operation.id);
                client.operations().remove(&operation.id);
            }
            (None, _) => {}
        }
        Ok(Response::new(ReleaseExecuteResponse {
            session_id: request.session_id,
            server_side_session_id: client.id.clone(),
            operation_id: operation.map(|operation| operation.id.clone()),
        }))
    }

    async fn analyze_plan(&self, request: Request<AnalyzePlanRequest>) -> Answer<AnalyzePlanResponse> {
        let (caller, request) = split(request);
        let observed = request.client_observed_server_side_session_id.as_deref();
        let client = self.client(&caller, request.user_context, &request.session_id, observed).await?;
        client.set_kind(request.client_type.as_deref().unwrap_or_default());
        if let Some(loss) = client.take_loss() {
            return Err(client.refusal(&loss));
        }
        let (asking, asked) = (client.clone(), request.analyze);
        let analyzing = compute::run(Box::pin(async move { Box::pin(analysis::answer(&asking, asked)).await }));
        let result = tokio::select! {
            fault = timed_out(self.statement_timeout) => Err(fault),
            result = analyzing => result,
        };
        let result = result.map_err(|fault| client.refusal(&fault))?;
        Box::pin(self.sessions.write_down(&client)).await;
        Ok(Response::new(AnalyzePlanResponse {
            session_id: request.session_id,
            server_side_session_id: client.id.clone(),
            result: Some(result),
        }))
    }

    async fn config(&self, request: Request<ConfigRequest>) -> Answer<ConfigResponse> {
        let (caller, request) = split(request);
        let observed = request.client_observed_server_side_session_id.as_deref();
        let client = self.client(&caller, request.user_context, &request.session_id, observed).await?;
        client.set_kind(request.client_type.as_deref().unwrap_or_default());
        let operation = request.operation.and_then(|operation| operation.op_type);
        // Clients show the warnings of these answers only.
        let is_change = matches!(operation, Some(OpType::Set(_) | OpType::Unset(_)));
        let pairs = match operation {
            Some(operation) => client.configure(operation),
            None => Ok(Vec::new()),
        };
        Box::pin(self.sessions.write_down(&client)).await;
        Ok(Response::new(ConfigResponse {
            session_id: request.session_id,
            server_side_session_id: client.id.clone(),
            pairs: pairs.map_err(|fault| client.refusal(&fault))?,
            warnings: if is_change { client.take_warnings() } else { Vec::new() },
        }))
    }

    async fn add_artifacts(&self, request: Request<Streaming<AddArtifactsRequest>>) -> Answer<AddArtifactsResponse> {
        let (caller, mut messages) = split(request);
        let (mut client, mut parcels) = (None, Parcels::default());
        let mut response = AddArtifactsResponse::default();
        while let Some(message) = messages.message().await? {
            let owner = match &client {
                Some(client) => Arc::clone(client),
                None => {
                    let observed = message.client_observed_server_side_session_id.as_deref();
                    let owner = self.client(&caller, message.user_context, &message.session_id, observed).await?;
                    response.session_id = message.session_id;
                    response.server_side_session_id.clone_from(&owner.id);
                    client.insert(owner).clone()
                }
            };
            let Some(payload) = message.payload else { continue };
            for parcel in parcels.take(payload).map_err(|fault| refusal(&fault))? {
                if parcel.summary.is_crc_successful {
                    let kept = owner.keep(parcel.summary.name.clone(), parcel.bytes);
                    kept.map_err(|fault| refusal(&fault))?;
                }
                response.artifacts.push(parcel.summary);
            }
            if parcels.waiting() > MOST_WAITING_BYTES {
                let message = "a DataFrame has more than 1 GiB of rows: write them into a table in parts";
                return Err(refusal(&Fault::new(ErrorClass::Resource, "spark-kept", message)));
            }
        }
        Ok(Response::new(response))
    }

    async fn artifact_status(&self, request: Request<ArtifactStatusesRequest>) -> Answer<ArtifactStatusesResponse> {
        let (caller, request) = split(request);
        let observed = request.client_observed_server_side_session_id.as_deref();
        let client = self.client(&caller, request.user_context, &request.session_id, observed).await?;
        let kept = client.kept();
        let status = |name: String| {
            let exists = kept.contains_key(&name);
            (name, ArtifactStatus { exists })
        };
        Ok(Response::new(ArtifactStatusesResponse {
            session_id: request.session_id,
            server_side_session_id: client.id.clone(),
            statuses: request.names.into_iter().map(status).collect(),
        }))
    }

    async fn interrupt(&self, request: Request<InterruptRequest>) -> Answer<InterruptResponse> {
        let (caller, request) = split(request);
        let observed = request.client_observed_server_side_session_id.as_deref();
        let client = self.client(&caller, request.user_context, &request.session_id, observed).await?;
        let is_meant = |operation: &Operation| match &request.interrupt {
            None => true,
            Some(Interrupt::OperationTag(tag)) => operation.tags.contains(tag),
            Some(Interrupt::OperationId(id)) => operation.id == *id,
        };
        let mut interrupted_ids = Vec::new();
        for operation in client.operations().values() {
            if operation.is_running() && is_meant(operation) {
                operation.stopped.cancel();
                interrupted_ids.push(operation.id.clone());
            }
        }
        Ok(Response::new(InterruptResponse {
            session_id: request.session_id,
            server_side_session_id: client.id.clone(),
            interrupted_ids,
        }))
    }

    async fn release_session(&self, request: Request<ReleaseSessionRequest>) -> Answer<ReleaseSessionResponse> {
        let (caller, request) = split(request);
        let said = request.user_context.unwrap_or_default().user_id;
        let name = self.sessions.user(&caller.metadata, caller.slot.address(), said).await?.name;
        let released = Box::pin(self.sessions.release(name, request.session_id.clone())).await;
        Ok(Response::new(ReleaseSessionResponse {
            session_id: request.session_id,
            server_side_session_id: released.unwrap_or_default(),
        }))
    }

    /// All there is to an error is in its status.
    async fn fetch_error_details(
        &self,
        request: Request<FetchErrorDetailsRequest>,
    ) -> Answer<FetchErrorDetailsResponse> {
        let (caller, request) = split(request);
        let observed = request.client_observed_server_side_session_id.as_deref();
        let client = self.client(&caller, request.user_context, &request.session_id, observed).await?;
        Ok(Response::new(FetchErrorDetailsResponse {
            session_id: request.session_id,
            server_side_session_id: client.id.clone(),
            ..Default::default()
        }))
    }

    async fn clone_session(&self, _: Request<CloneSessionRequest>) -> Answer<CloneSessionResponse> {
        Err(refusal(&clone_refusal()))
    }

    async fn get_status(&self, _: Request<GetStatusRequest>) -> Answer<GetStatusResponse> {
        Err(refusal(&unsupported("the status of an operation", "its answer says when it has ended")))
    }
}

pub(crate) fn clone_refusal() -> Fault {
    unsupported("cloneSession()", "make a new session, with SparkSession.builder.create()")
}

/// Runs one plan to its end, or until it is stopped.
async fn run(
    sessions: Arc<Sessions>,
    client: Arc<Client>,
    operation: Arc<Operation>,
    plan: (Option<Bytes>, bool),
    limit: Duration,
) {
    let interrupted = async {
        tokio::select! {
            biased;
            () = operation.stopped.cancelled() => {
                Fault::new(ErrorClass::Cancelled, "query-cancelled", "the operation was cancelled")
            }
            fault = timed_out(limit) => fault,
        }
    };
    let answering = compute::run(Box::pin(answer(client.clone(), operation.clone(), plan)));
    let outcome = race(Box::pin(answering), interrupted).await.unwrap_or_else(|why| Err(why.into()));
    // Before the client learns of the end, so that what it has seen done outlives the gateway.
    Box::pin(sessions.write_down(&client)).await;
    client.touch();
    operation.end(outcome.map_err(|fault| client.refusal(&fault)));
}

/// `is_pipeline`: the plan stands in a file of a pipeline.
async fn answer(
    client: Arc<Client>,
    operation: Arc<Operation>,
    (plan, is_pipeline): (Option<Bytes>, bool),
) -> Result<(), Fault> {
    client.warehouse.check_not_killed().map_err(Fault::from)?;
    if let Some(loss) = client.take_loss() {
        return Err(loss);
    }
    if !is_pipeline && Box::pin(streams::answer(&client, &operation, plan.as_ref())).await? {
        return Ok(());
    }
    match is_pipeline {
        true => Box::pin(answers::note(&client, &operation, plan)).await,
        false => {
            let settings = client.session.statement_settings(&operation.tags);
            let answering = settings.scope(Box::pin(answers::answer(&client, &operation, plan)));
            let reported = async {
                let reason = operation.tags.iter().find_map(|tag| tag.strip_prefix(LOCAL_REASON_TAG));
                if let Some((action, reason)) = Action::current().zip(reason) {
                    action.set_local_reason(reason);
                }
                answering.await
            };
            client.warehouse.program_activity().record(&operation.tags, reported).await
        }
    }
}

/// Waits for `limit`; for ever when it is zero.
async fn timed_out(limit: Duration) -> Fault {
    reached(deadline(limit)).await;
    let message = "the statement took longer than the gateway's --statement-timeout or --max-statement-timeout: ask for less, or raise them";
    Fault::new(ErrorClass::Resource, "statement-timeout", message)
}

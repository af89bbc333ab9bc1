//! The calls of `StreamingQuery` and of `spark.streams`. Edge: some wait.

use std::time::Duration;

use lake_proto::Fault;
use lake_spark_proto::streaming_query_command::Command;
use lake_spark_proto::streaming_query_command_result::{
    AwaitTerminationResult, ExceptionResult, ExplainResult, RecentProgressResult, ResultType, StatusResult,
};
use lake_spark_proto::streaming_query_manager_command::Command as ManagerCommand;
use lake_spark_proto::streaming_query_manager_command_result::{
    ActiveResult, AwaitAnyTerminationResult, ResultType as ManagerResult, StreamingQueryInstance,
};
use lake_spark_proto::{
    StreamingQueryCommand, StreamingQueryCommandResult, StreamingQueryInstanceId, StreamingQueryManagerCommand,
    StreamingQueryManagerCommandResult,
};

use super::handle::{Handle, Status, wait};
use crate::client::Client;
use crate::problem::unsupported;

pub(super) async fn about_query(
    client: &Client,
    asked: StreamingQueryCommand,
) -> Result<StreamingQueryCommandResult, Fault> {
    let handle = asked.query_id.as_ref().and_then(|query| client.queries.find(&query.run_id));
    let result_type = match (handle, asked.command) {
        (Some(handle), Some(command)) => about(&handle, command).await?,
        // One that is not known has ended.
        (None, Some(Command::AwaitTermination(_))) => {
            Some(ResultType::AwaitTermination(AwaitTerminationResult { terminated: true }))
        }
        _ => None,
    };
    Ok(StreamingQueryCommandResult { query_id: asked.query_id, result_type })
}

async fn about(handle: &Handle, command: Command) -> Result<Option<ResultType>, Fault> {
    let progress = |count: usize| {
        let all = &handle.status.borrow().progress;
        let recent_progress_json = all.iter().skip(all.len().saturating_sub(count)).cloned().collect();
        ResultType::RecentProgress(RecentProgressResult { recent_progress_json })
    };
    Ok(Some(match command {
        Command::Status(_) => ResultType::Status(status(&handle.status.borrow())),
        Command::LastProgress(_) => progress(1),
        Command::RecentProgress(_) => progress(usize::MAX),
        Command::Exception(_) => ResultType::Exception(exception(&handle.status.borrow())),
        Command::Explain(_) => ResultType::Explain(ExplainResult { result: handle.explanation.clone() }),
        Command::AwaitTermination(asked) => {
            let terminated = ends_within(asked.timeout_ms, handle.wait(|status| status.end.clone())).await?;
            ResultType::AwaitTermination(AwaitTerminationResult { terminated })
        }
        Command::ProcessAllAvailable(_) => {
            // A look that is under way may have missed what the program has just written.
            let polls = handle.status.borrow().polls;
            let is_idle =
                |status: &Status| status.end.clone().or_else(|| (status.last_idle_poll > polls).then_some(Ok(())));
            return handle.wait(is_idle).await.map(|()| None);
        }
        Command::Stop(_) => {
            handle.stop().await;
            return Ok(None);
        }
    }))
}

/// `spark.streams`
pub(super) async fn about_all(
    client: &Client,
    asked: StreamingQueryManagerCommand,
) -> Result<StreamingQueryManagerCommandResult, Fault> {
    let queries = &client.queries;
    let active = || queries.active().into_iter().map(|handle| instance(&handle));
    let result_type = match asked.command {
        Some(ManagerCommand::Active(_)) => {
            Some(ManagerResult::Active(ActiveResult { active_queries: active().collect() }))
        }
        Some(ManagerCommand::GetQuery(id)) => {
            active().find(|query| query.id.as_ref().is_some_and(|known| known.id == id)).map(ManagerResult::Query)
        }
        Some(ManagerCommand::AwaitAnyTermination(asked)) => {
            let terminated = ends_within(asked.timeout_ms, wait(&queries.last_end, Clone::clone)).await?;
            Some(ManagerResult::AwaitAnyTermination(AwaitAnyTerminationResult { terminated }))
        }
        Some(ManagerCommand::ResetTerminated(_)) => {
            queries.last_end.send_replace(None);
            Some(ManagerResult::ResetTerminated(true))
        }
        _ => return Err(unsupported("a listener that is sent to the gateway", "call spark.streams.addListener()")),
    };
    Ok(StreamingQueryManagerCommandResult { result_type })
}

async fn ends_within(limit_ms: Option<i64>, end: impl Future<Output = Result<(), Fault>>) -> Result<bool, Fault> {
    let Some(limit_ms) = limit_ms else { return end.await.map(|()| true) };
    let limit = Duration::from_millis(u64::try_from(limit_ms).unwrap_or_default());
    tokio::time::timeout(limit, end).await.map_or(Ok(false), |end| end.map(|()| true))
}

fn status(status: &Status) -> StatusResult {
    StatusResult {
        status_message: status.message.clone(),
        is_data_available: status.is_data_available,
        is_trigger_active: status.is_trigger_active,
        is_active: status.end.is_none(),
    }
}

fn exception(status: &Status) -> ExceptionResult {
    let Some(Err(fault)) = &status.end else { return ExceptionResult::default() };
    // Clients take what is before the first colon for the name of a class.
    let exception_message = Some(format!("StreamingQueryException: [STREAM_FAILED] {}", fault.message));
    ExceptionResult { exception_message, error_class: Some("STREAM_FAILED".to_owned()), stack_trace: None }
}

fn instance(handle: &Handle) -> StreamingQueryInstance {
    let id = StreamingQueryInstanceId { id: handle.id.clone(), run_id: handle.run_id.clone() };
    StreamingQueryInstance { id: Some(id), name: handle.name.clone() }
}

//! The streaming queries of a program that has a private gateway. Each runs here, on a thread of its own, and ends with its
//! session. Edge.
//!
//! `views` has temporary views of what `spark.readStream` names. `start` makes a query, `run` is its loop, `sinks` writes its
//! batches, and `observations` has their metrics. `handle` is what the session knows of it, `commands` what programs ask about it,
//! and `calls` how `lake_spark` takes batches and events.
//!
//! Never here: positions, state and the checkpoint folder, which are the engine's (`lake_engine_streaming`). The streams of a
//! shared gateway outlive their programs, so they are jobs (`crate::pipelines`).

mod calls;
mod commands;
mod handle;
mod observations;
mod run;
mod sinks;
mod start;
mod views;

use std::sync::Arc;

use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::command::CommandType;
use lake_spark_proto::execute_plan_response::ResponseType;
use lake_spark_proto::plan::OpType;
use lake_spark_proto::{Command, ExecutePlanResponse, Plan};

pub(crate) use self::handle::Queries;
pub(crate) use self::sinks::check_sink_format;
pub(crate) use self::views::is_stream;
use crate::client::Client;
use crate::messages::decode;
use crate::operation::Operation;

/// Answers a plan that is about such queries, and says whether it was one.
///
/// # Errors
/// What is wrong with a query; `invalid-job` (code `stream-failed`) for the end of one that is waited for.
pub(crate) async fn answer(client: &Arc<Client>, operation: &Operation, plan: Option<&Bytes>) -> Result<bool, Fault> {
    let Some(plan) = plan.filter(|_| client.files.program.is_some()) else { return Ok(false) };
    let Some(OpType::Command(command)) = decode::<Plan>(plan)?.op_type else { return Ok(false) };
    let response = match decode::<Command>(&command)?.command_type {
        Some(CommandType::WriteStreamOperationStart(asked)) => {
            if client.session.role().is_some() {
                return Err(crate::answers::stream_with_role());
            }
            client.warehouse.stores().refuse_on_branch("a stream, which moves its checkpoint,")?;
            if let Some(program) = &client.files.program {
                program.first_write.announce().await?;
            }
            Box::pin(start::start(client, asked)).await?.map(ResponseType::WriteStreamOperationStartResult)
        }
        Some(CommandType::StreamingQueryCommand(asked)) => {
            Some(ResponseType::StreamingQueryCommandResult(commands::about_query(client, asked).await?))
        }
        Some(CommandType::StreamingQueryManagerCommand(asked)) => {
            Some(ResponseType::StreamingQueryManagerCommandResult(commands::about_all(client, asked).await?))
        }
        Some(CommandType::Extension(bytes)) => calls::answer(client, &bytes).await?.map(ResponseType::Extension),
        Some(CommandType::CreateDataframeView(view)) => return Box::pin(views::create(client, view)).await,
        _ => None,
    };
    let Some(response) = response else { return Ok(false) };
    operation.send(ExecutePlanResponse { response_type: Some(response), ..ExecutePlanResponse::default() }).await;
    Ok(true)
}

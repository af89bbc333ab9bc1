//! `spark-pipelines`: a program describes tables and the queries that fill them, and a run of it is a run of a job. Edge.
//!
//! Rooms: `graph` (what the program has said) with `elements` (its SQL files), `job` (the same as a job.toml), `queries` (their
//! names and columns), `auto_cdc` (changes as a merge), `topics` (Kafka as sources), `run` (where it runs, and what the program hears of it), `owner` (whose its new tables are), `streams`
//! (queries of `df.writeStream`, each a pipeline with one table).
//! Never here: how tables are filled, which is the engine's (`lake_engine_driver`).

mod auto_cdc;
mod checkpoints;
mod elements;
mod graph;
mod job;
mod owner;
mod queries;
mod run;
mod streams;
#[cfg(test)]
mod tests;
mod topics;

use lake_proto::Fault;
use lake_spark_proto::execute_plan_response::ResponseType;
use lake_spark_proto::pipeline_command::CommandType;
use lake_spark_proto::pipeline_command_result::{CreateDataflowGraphResult, ResultType};
use lake_spark_proto::{ExecutePlanResponse, PipelineCommand, PipelineCommandResult, UserContext};
use prost::Message as _;

pub(super) use self::graph::Graph;
pub(super) use self::run::Place;
pub(super) use self::streams::{Stream, answer as answer_stream, stream_job};
use super::client::Client;
use super::operation::Operation;
use super::problem::unsupported;

/// What clients send along while they read the files of a pipeline.
const CONTEXT: &str = "PipelineAnalysisContext";

/// Does what a program wants of its pipeline.
///
/// # Errors
/// `invalid-job` for what is not supported; as [`run::start`].
pub(super) async fn answer(client: &Client, operation: &Operation, asked: PipelineCommand) -> Result<(), Fault> {
    match asked.command_type {
        Some(CommandType::CreateDataflowGraph(asked)) => {
            let mut graph = Graph::new(&asked.default_database.unwrap_or_else(|| client.schema()));
            let mut settings = client.settings().own().clone();
            settings.extend(asked.sql_conf);
            let catalogs = crate::iceberg::Catalogs::new(&settings, Some(client.warehouse.root()));
            let catalog = asked.default_catalog.unwrap_or_else(|| catalogs.default.clone());
            (graph.makes_iceberg, graph.foreign_catalogs) = (catalogs.is_warehouse(&catalog), catalogs.foreign.clone());
            graph.check_catalog(&catalog)?;
            let dataflow_graph_id = Some(graph.id.clone());
            // A program has one at a time.
            *client.pipeline() = Some(graph);
            let result = ResultType::CreateDataflowGraphResult(CreateDataflowGraphResult { dataflow_graph_id });
            let result = PipelineCommandResult { result_type: Some(result) };
            let response_type = Some(ResponseType::PipelineCommandResult(result));
            operation.send(ExecutePlanResponse { response_type, ..ExecutePlanResponse::default() }).await;
            Ok(())
        }
        Some(CommandType::DefineOutput(asked)) => {
            let id = asked.dataflow_graph_id.clone();
            change(client, id.as_deref(), |graph| graph.define(asked))
        }
        Some(CommandType::DefineFlow(asked)) => {
            let id = asked.dataflow_graph_id.clone();
            change(client, id.as_deref(), |graph| graph.flow(asked))
        }
        Some(CommandType::DefineSqlGraphElements(asked)) => {
            let (text, file) = (asked.sql_text.unwrap_or_default(), asked.sql_file_path.unwrap_or_default());
            let added = change(client, asked.dataflow_graph_id.as_deref(), |graph| elements::add(graph, &text));
            added.map_err(|fault| fault.within(file))
        }
        Some(CommandType::StartRun(asked)) => {
            let known = client.pipeline().clone().filter(|graph| Some(&graph.id) == asked.dataflow_graph_id.as_ref());
            let graph = known.ok_or_else(gone)?;
            Box::pin(run::start(client, operation, &graph, asked)).await
        }
        _ => Err(unsupported("this command of a pipeline", "run it with spark-pipelines run")),
    }
}

/// Changes the pipeline that a program speaks of.
fn change(
    client: &Client,
    id: Option<&str>,
    change: impl FnOnce(&mut Graph) -> Result<(), Fault>,
) -> Result<(), Fault> {
    let mut known = client.pipeline();
    match known.as_mut().filter(|graph| Some(graph.id.as_str()) == id) {
        Some(graph) => change(graph),
        None => Err(gone()),
    }
}

fn gone() -> Fault {
    graph::wrong("this pipeline is not here any more: run it again".to_owned())
}

/// Whether a program reads the files of a pipeline, whose tables may not be there yet.
pub(super) fn is_read(user: Option<&UserContext>) -> bool {
    user.is_some_and(|user| {
        let context = |bytes: &bytes::Bytes| prost_types::Any::decode(bytes.clone());
        user.extensions.iter().filter_map(|bytes| context(bytes).ok()).any(|any| any.type_url.ends_with(CONTEXT))
    })
}

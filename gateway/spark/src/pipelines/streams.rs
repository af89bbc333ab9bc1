//! `df.writeStream`: a query that fills a table with what is new, as a pipeline of this table alone. Edge.
//!
//! Its first round is over when the program goes on: then the table is there, and what is wrong with the query was said. The rounds
//! after it are an application of the cluster, which goes on without the program.

use std::collections::HashMap;
use std::time::Duration;

use bytes::Bytes;
use chrono::Utc;
use lake_engine_warehouse::{Masters, Outside};
use lake_job::{Start, TableName};
use lake_job_file::LoadOptions;
use lake_proto::channel::MAX_MESSAGE_BYTES;
use lake_proto::v1::submissions_client::SubmissionsClient;
use lake_proto::v1::{ApplicationStatus, KillRequest, ListRequest, StatusRequest};
use lake_proto::{ApplicationState, ErrorCode, Fault};
use lake_spark_proto::command::CommandType;
use lake_spark_proto::execute_plan_response::ResponseType;
use lake_spark_proto::streaming_query_command::Command;
use lake_spark_proto::streaming_query_command_result::{
    AwaitTerminationResult, ExceptionResult, RecentProgressResult, ResultType, StatusResult,
};
use lake_spark_proto::streaming_query_manager_command::Command as ManagerCommand;
use lake_spark_proto::streaming_query_manager_command_result::{
    ActiveResult, AwaitAnyTerminationResult, ResultType as ManagerResult, StreamingQueryInstance,
};
use lake_spark_proto::write_stream_operation_start::{SinkDestination, Trigger};
use lake_spark_proto::{
    ExecutePlanResponse, StreamingQueryCommandResult, StreamingQueryInstanceId, StreamingQueryManagerCommandResult,
    WriteStreamOperationStart, WriteStreamOperationStartResult,
};
use lake_syntax::{path_name, quote_parts};
use tokio::time::{Instant, sleep};

use super::checkpoints::refuse_spark_checkpoint;
use super::graph::{Flow, Graph, Kind, Output, wrong};
use super::run::{PAUSE, Said, ended, fill, job_of, submit};
use crate::client::Client;
use crate::operation::Operation;
use crate::problem::unsupported;
use crate::stream_limits;

/// A query that goes on.
#[derive(Clone)]
pub(crate) struct Stream {
    /// The name of its job: the same each time that it begins.
    id: String,
    name: Option<String>,
    /// By which programs know this run of it.
    application: String,
    masters: Masters,
}

/// Begins a query, or answers what a program asks about those that it has begun.
///
/// # Errors
/// `invalid-job` for what is not supported, or wrong with the query; what its first round or a later one has failed with.
pub(crate) async fn answer(client: &Client, operation: &Operation, asked: CommandType) -> Result<(), Fault> {
    let answer = match asked {
        CommandType::WriteStreamOperationStart(asked) => {
            ResponseType::WriteStreamOperationStartResult(Box::pin(begin(client, operation, asked)).await?)
        }
        CommandType::StreamingQueryCommand(asked) => {
            let query = asked.query_id.unwrap_or_default();
            // One that is not there is over.
            let stream = client.streams().get(&query.run_id).cloned();
            let result_type = about(client, stream, asked.command).await?;
            let query_id = Some(query);
            ResponseType::StreamingQueryCommandResult(StreamingQueryCommandResult { query_id, result_type })
        }
        CommandType::StreamingQueryManagerCommand(asked) => {
            let result_type = about_all(client, asked.command).await?;
            ResponseType::StreamingQueryManagerCommandResult(StreamingQueryManagerCommandResult { result_type })
        }
        _ => return Err(unsupported("this command of a stream", "fill a table with df.writeStream.toTable(…)")),
    };
    operation.send(ExecutePlanResponse { response_type: Some(answer), ..ExecutePlanResponse::default() }).await;
    Ok(())
}

async fn begin(
    client: &Client,
    operation: &Operation,
    asked: WriteStreamOperationStart,
) -> Result<WriteStreamOperationStartResult, Fault> {
    refuse_spark_checkpoint(client, &asked).await?;
    let trigger = trigger(asked.trigger.as_ref());
    let name = Some(asked.query_name.clone()).filter(|name| !name.is_empty());
    let masters = client.files.jobs.as_ref().and_then(|place| place.masters.clone());
    if trigger.is_some() && masters.is_none() {
        let instead = "add trigger(availableNow=True), or start the gateway with --master";
        return Err(unsupported("df.writeStream that goes on, without a cluster,", instead));
    }
    let (graph, storage) = Box::pin(described(client, asked)).await?;
    let (job, functions) = job_of(client, &graph, &storage).await?;
    if trigger.is_some() && !functions.all.is_empty() {
        let instead = "add trigger(availableNow=True), or start the program with spark-submit";
        return Err(unsupported("a function in Python in a stream that outlives its program", instead));
    }
    // A query that is new to its table begins with all that there is.
    let options = LoadOptions { start_at: Start::Beginning, ..LoadOptions::new(Utc::now().date_naive(), "/") };
    let further = trigger.map(|trigger| {
        let overrides = vec![("job.trigger".to_owned(), trigger)];
        job.pipeline(&LoadOptions { overrides, ..options.clone() })
    });
    let further = further.transpose()?;
    if let Some(masters) = &masters {
        refuse_second(masters, &job.name).await?;
    }
    Box::pin(fill(client, operation, job.pipeline(&options)?, &functions, &mut Said::default()))
        .await
        .map_err(with_remedy)?;
    let run_id = match (further, masters) {
        (Some(pipeline), Some(masters)) => {
            let application = submit(&masters, &pipeline).await?.app_id;
            let stream = Stream { id: job.name.clone(), name: name.clone(), application: application.clone(), masters };
            client.streams().insert(application.clone(), stream);
            application
        }
        _ => uuid::Uuid::new_v4().to_string(),
    };
    let query_id = Some(StreamingQueryInstanceId { id: job.name, run_id });
    Ok(WriteStreamOperationStartResult { query_id, name: name.unwrap_or_default(), query_started_event_json: None })
}

/// The pipeline of a query, and the place by which its table remembers what it has read.
async fn described(client: &Client, asked: WriteStreamOperationStart) -> Result<(Graph, String), Fault> {
    if asked.foreach_writer.is_some() || asked.foreach_batch.is_some() {
        return Err(stream_limits::function_refusal());
    }
    let (kind, flow) = filled(&asked.output_mode, asked.input.unwrap_or_default())?;
    let is_delta = asked.format.is_empty() || asked.format.eq_ignore_ascii_case("delta");
    let name = match asked.sink_destination {
        Some(SinkDestination::TableName(name)) => name,
        Some(SinkDestination::Path(path)) if is_delta => quote_parts(&client.bind_name(&path_name(&path)).await?),
        _ => return Err(stream_limits::sink_refusal()),
    };
    let mut graph = Graph::new(&client.schema());
    graph.foreign_catalogs = client.catalogs().foreign;
    let table = graph.named(&name)?;
    if let Some(url) = Outside::location(&table).map(String::from) {
        let what = format!("df.writeStream into '{url}', outside the warehouse,");
        return Err(unsupported(&what, "name a table of the warehouse, with toTable(\"…\")"));
    }
    asked.options.keys().try_for_each(|option| stream_limits::check_sink_option(option))?;
    let storage = storage(client, &table, &asked.options);
    let output = Output {
        partition_by: asked.partitioning_column_names,
        cluster_by: asked.clustering_column_names,
        ..Output::new(kind)
    };
    graph.add(table.clone(), output)?;
    graph.fill(table, flow);
    Ok((graph, storage))
}

/// The name of the job that fills a table for a query with these options.
pub(crate) fn stream_job(client: &Client, table: &TableName, options: &HashMap<String, String>) -> String {
    super::job::name_of(&storage(client, table, options))
}

fn storage(client: &Client, table: &TableName, options: &HashMap<String, String>) -> String {
    let named = options.iter().find(|(option, _)| option.eq_ignore_ascii_case(stream_limits::CHECKPOINT));
    named.map_or_else(|| format!("{}/{table}", client.warehouse.root()), |(_, folder)| folder.clone())
}

/// How an output mode fills a table with the rows of a data frame.
fn filled(mode: &str, rows: Bytes) -> Result<(Kind, Flow), Fault> {
    match mode.to_lowercase().as_str() {
        // These differ only for groups, which the job refuses over new rows.
        "" | "append" | "update" => Ok((Kind::StreamingTable, Flow::Frame(rows))),
        "complete" => Ok((Kind::MaterializedView, Flow::Whole(rows))),
        _ => Err(wrong(format!("'{mode}' is no output mode: expected append, update or complete"))),
    }
}

/// The same failure. For a query that needs more than the new rows, it says what a program can write instead.
fn with_remedy(mut fault: Fault) -> Fault {
    if fault.kind() == ErrorCode::IncrementalQuery {
        fault.message.push_str("; in PySpark, outputMode(\"complete\") makes the table anew from all rows");
    }
    fault
}

/// When the rounds of a query are, as a job has it; `None` for one that ends when it has read all that there is.
fn trigger(asked: Option<&Trigger>) -> Option<String> {
    let continuous = || Some("continuous".to_owned());
    let text = match asked {
        Some(Trigger::AvailableNow(_) | Trigger::Once(_)) => return None,
        Some(Trigger::ProcessingTimeInterval(text)) => text.to_lowercase(),
        _ => return continuous(),
    };
    let words: Vec<&str> = text.split_whitespace().filter(|word| *word != "interval").collect();
    match words.as_slice() {
        ["0", _] => continuous(),
        [number, unit] => {
            let unit = match unit.trim_end_matches('s') {
                "millisecond" => "ms",
                "second" => "s",
                "minute" => "m",
                "hour" => "h",
                "day" => "d",
                _ => *unit,
            };
            Some(format!("{number}{unit}"))
        }
        // The job says what is wrong with it.
        _ => Some(words.join(" ")),
    }
}

/// Refuses a query that an earlier program has begun and that still runs: another run of its job would wait for that.
async fn refuse_second(masters: &Masters, job: &str) -> Result<(), Fault> {
    let listed = masters.call(|channel| async move {
        let mut submissions = SubmissionsClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES);
        submissions.list(ListRequest { limit: 0 }).await
    });
    let applications = listed.await?.applications;
    let running = applications.iter().find(|status| status.name == job && over(status).is_none());
    running.map_or(Ok(()), |status| {
        let id = &status.app_id;
        Err(wrong(format!("the query still runs as the application {id}: end it with lake submit --kill {id}")))
    })
}

async fn about(client: &Client, stream: Option<Stream>, asked: Option<Command>) -> Result<Option<ResultType>, Fault> {
    let status = match &stream {
        Some(stream) => Some(stream.status().await?),
        None => None,
    };
    Ok(match asked {
        Some(Command::Status(_)) => Some(ResultType::Status(shown(status.as_ref()))),
        Some(Command::Exception(_)) => Some(ResultType::Exception(exception(status.as_ref()))),
        Some(Command::AwaitTermination(asked)) => {
            let terminated = is_over_within(stream.as_slice(), asked.timeout_ms).await?;
            Some(ResultType::AwaitTermination(AwaitTerminationResult { terminated }))
        }
        Some(Command::ProcessAllAvailable(_)) => {
            if let Some(stream) = stream {
                stream.catch_up().await?;
            }
            None
        }
        Some(Command::Stop(_)) => {
            if let Some(stream) = stream {
                stream.stop().await?;
                client.streams().remove(&stream.application);
            }
            None
        }
        // The page of the application has it.
        Some(Command::LastProgress(_) | Command::RecentProgress(_)) => {
            Some(ResultType::RecentProgress(RecentProgressResult::default()))
        }
        Some(Command::Explain(_)) | None => {
            return Err(unsupported("explain() of a stream", "the page of its application has the plans"));
        }
    })
}

/// `spark.streams`
async fn about_all(client: &Client, asked: Option<ManagerCommand>) -> Result<Option<ManagerResult>, Fault> {
    let streams: Vec<Stream> = client.streams().values().cloned().collect();
    Ok(match asked {
        Some(ManagerCommand::Active(_)) => {
            let mut active_queries = Vec::new();
            for stream in &streams {
                if over(&stream.status().await?).is_none() {
                    active_queries.push(stream.instance());
                }
            }
            Some(ManagerResult::Active(ActiveResult { active_queries }))
        }
        Some(ManagerCommand::GetQuery(id)) => {
            streams.iter().find(|stream| stream.id == id).map(|stream| ManagerResult::Query(stream.instance()))
        }
        Some(ManagerCommand::AwaitAnyTermination(asked)) => {
            let terminated = is_over_within(&streams, asked.timeout_ms).await?;
            Some(ManagerResult::AwaitAnyTermination(AwaitAnyTerminationResult { terminated }))
        }
        Some(ManagerCommand::ResetTerminated(_)) => {
            for stream in &streams {
                if over(&stream.status().await?).is_some() {
                    client.streams().remove(&stream.application);
                }
            }
            Some(ManagerResult::ResetTerminated(true))
        }
        _ => return Err(stream_limits::listener_refusal()),
    })
}

impl Stream {
    async fn status(&self) -> Result<ApplicationStatus, Fault> {
        let status = self.masters.call(|channel| {
            let request = StatusRequest { id: self.application.clone() };
            async move { SubmissionsClient::new(channel).status(request).await }
        });
        status.await
    }

    async fn stop(&self) -> Result<(), Fault> {
        let killed = self.masters.call(|channel| {
            let request = KillRequest { id: self.application.clone() };
            async move { SubmissionsClient::new(channel).kill(request).await }
        });
        killed.await?;
        while over(&self.status().await?).is_none() {
            sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Waits until the table has all that there is now.
    async fn catch_up(&self) -> Result<(), Fault> {
        let now_ms = u64::try_from(Utc::now().timestamp_millis()).unwrap_or_default();
        loop {
            let status = self.status().await?;
            if let Some(outcome) = over(&status) {
                return outcome;
            }
            if !status.rounds.is_empty() && status.rounds.iter().all(|step| step.caught_up_at_ms >= now_ms) {
                return Ok(());
            }
            sleep(PAUSE).await;
        }
    }

    fn instance(&self) -> StreamingQueryInstance {
        let id = StreamingQueryInstanceId { id: self.id.clone(), run_id: self.application.clone() };
        StreamingQueryInstance { id: Some(id), name: self.name.clone() }
    }
}

/// Waits until one of the queries is over, if there are any. Gives whether that came before the limit.
async fn is_over_within(streams: &[Stream], limit_ms: Option<i64>) -> Result<bool, Fault> {
    let limit = limit_ms.map(|limit| Duration::from_millis(u64::try_from(limit).unwrap_or_default()));
    let began = Instant::now();
    while !streams.is_empty() {
        for stream in streams {
            if let Some(outcome) = over(&stream.status().await?) {
                return outcome.map(|()| true);
            }
        }
        if limit.is_some_and(|limit| began.elapsed() >= limit) {
            return Ok(false);
        }
        sleep(PAUSE).await;
    }
    Ok(true)
}

/// How a query has ended; `None` while it goes on. That somebody has ended it is no failure.
fn over(status: &ApplicationStatus) -> Option<Result<(), Fault>> {
    match ApplicationState::named(&status.state) {
        ApplicationState::Killed => Some(Ok(())),
        _ => ended(status),
    }
}

/// In Spark's words.
fn shown(status: Option<&ApplicationStatus>) -> StatusResult {
    let active = status.filter(|status| over(status).is_none());
    let status_message = match active {
        Some(status) if !status.waits_for.is_empty() => format!("Waiting for {}", status.waits_for),
        Some(_) => "Waiting for data to arrive".to_owned(),
        None => "Stopped".to_owned(),
    };
    StatusResult { status_message, is_active: active.is_some(), ..StatusResult::default() }
}

fn exception(status: Option<&ApplicationStatus>) -> ExceptionResult {
    let Some(Err(fault)) = status.and_then(over) else { return ExceptionResult::default() };
    // Clients take what is before the first colon for the name of a class.
    let exception_message = Some(format!("{}: {}", fault.code, fault.message));
    ExceptionResult { exception_message, error_class: Some(fault.code), stack_trace: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn triggers_are_those_of_jobs() {
        for (text, expected) in [
            ("10 seconds", "10s"),
            ("interval 1 Minute", "1m"),
            ("500 milliseconds", "500ms"),
            ("500 ms", "500ms"),
            ("0 seconds", "continuous"),
            ("5s", "5s"),
        ] {
            let asked = Trigger::ProcessingTimeInterval(text.to_owned());
            assert_eq!(trigger(Some(&asked)).as_deref(), Some(expected));
        }
        assert_eq!(trigger(None).as_deref(), Some("continuous"));
        assert_eq!(trigger(Some(&Trigger::AvailableNow(true))), None);
    }

    #[test]
    fn a_program_hears_of_failures_but_not_that_it_has_ended_its_query() {
        let status = |state: ApplicationState| ApplicationStatus {
            state: state.name().to_owned(),
            failure: Some(wrong("no table".to_owned()).into()),
            ..ApplicationStatus::default()
        };
        let (running, killed) = (status(ApplicationState::Running), status(ApplicationState::Killed));
        assert!(shown(Some(&running)).is_active && !shown(Some(&killed)).is_active && !shown(None).is_active);
        assert_eq!(exception(Some(&killed)), ExceptionResult::default());
        let failed = exception(Some(&status(ApplicationState::Failed)));
        assert_eq!(failed.exception_message.as_deref(), Some("spark-pipeline: no table"));
    }
}

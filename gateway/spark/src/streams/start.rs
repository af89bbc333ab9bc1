//! `df.writeStream.start()`: checks a query, opens its checkpoint, and starts its thread. Edge.

use std::sync::Arc;
use std::time::Duration;

use chrono::Utc;
use lake_engine_base::read_set::ReadSet;
use lake_engine_base::{EngineError, author};
use lake_engine_stores::parse_url;
use lake_engine_streaming::{
    Checkpoint, MicroBatches, Options, OutputMode, StreamPlan, StreamQuery, WatermarkPolicy, iso_timestamp,
    parse_interval,
};
use lake_engine_warehouse::audit::{Event, Kind};
use lake_gateway_base::apart::{apart, start_thread};
use lake_proto::Fault;
use lake_spark_proto::write_stream_operation_start::Trigger as SentTrigger;
use lake_spark_proto::{StreamingQueryInstanceId, WriteStreamOperationStart, WriteStreamOperationStartResult};
use lake_syntax::{Origin, Plan, Transform};
use serde_json::json;
use tokio::sync::{oneshot, watch};

use super::handle::{Handle, Status};
use super::observations;
use super::run::{Run, Trigger};
use super::sinks::{Sink, SinkRequest};
use crate::client::{Client, Lent};
use crate::lending::lend;
use crate::part::{Lendable, Query};
use crate::problem::unsupported;
use crate::stream_sources::invalid;
use crate::translator::{Streams, Translator, numbered_names};

const DEFAULT_FOLDER: &str = "spark.sql.streaming.checkpointLocation";
/// `start()` waits so long for the sources, so that one that begins at "latest" has what the program writes next.
const SOURCE_WAIT: Duration = Duration::from_secs(2);

/// What a program has asked for, checked as far as that takes no plan.
struct Request {
    query: Query,
    mode: OutputMode,
    trigger: Trigger,
    name: Option<String>,
    sink: SinkRequest,
    /// The URL of the checkpoint.
    folder: String,
    is_temporary: bool,
}

/// `None` for a query that a job has begun, and that must go on as that.
pub(super) async fn start(
    client: &Arc<Client>,
    asked: WriteStreamOperationStart,
) -> Result<Option<WriteStreamOperationStartResult>, Fault> {
    let sink = SinkRequest::parse(client, &asked)?;
    if Box::pin(sink.is_filled_by_job(client, &asked)).await? {
        return Ok(None);
    }
    let (reads, caller) = (ReadSet::default(), client.session.login().clone());
    let target = if let SinkRequest::Table(name, _) = &sink { Some(name.replace('`', "")) } else { None };
    let event = Event {
        statement: Some(format!("stream {}", asked.query_name).trim_end().to_owned()),
        target,
        ..Event::by(Kind::Run, caller)
    };
    let started = reads.clone().scope(Box::pin(start_query(client, asked, sink))).await;
    let event = Event { tables: reads.names(), columns: reads.columns(), ..event };
    client.warehouse.journal().record(event.with_fault(started.as_ref().err()));
    started.map(Some)
}

async fn start_query(
    client: &Arc<Client>,
    asked: WriteStreamOperationStart,
    sink: SinkRequest,
) -> Result<WriteStreamOperationStartResult, Fault> {
    let name = Some(asked.query_name.clone()).filter(|name| !name.is_empty());
    let folder = checkpoint_folder(client, &Options::new(&asked.options), name.as_deref())?;
    let (is_temporary, mut translator) =
        (folder.is_none(), Translator::with_streams(client, Streams::MicroBatches, None));
    let request = Request {
        query: Box::pin(translator.translate(asked.input.as_ref())).await?,
        mode: output_mode(&asked.output_mode)?,
        trigger: trigger(asked.trigger.as_ref())?,
        folder: folder.map_or_else(|| sink.temporary_folder(client), Ok)?,
        name,
        sink,
        is_temporary,
    };
    let (started, answer) = oneshot::channel();
    let (session, reads, user) =
        (client.clone(), ReadSet::current().unwrap_or_default(), client.session.login().author());
    start_thread("stream", move || {
        author::scope(user, async move {
            match reads.scope(Box::pin(prepare(session, request))).await {
                Ok(run) => {
                    // The program has not heard of a query whose start was interrupted.
                    if started.send(Ok(run.handle.clone())).is_err() {
                        run.handle.stopping.cancel();
                    }
                    run.run().await;
                }
                Err(fault) => drop(started.send(Err(fault))),
            }
        })
    })?;
    let handle: Arc<Handle> = answer.await.map_err(|_| Fault::internal("the thread of a stream has ended"))??;
    let _ = tokio::time::timeout(
        SOURCE_WAIT,
        handle.wait(|status| (status.polls > 0 || status.end.is_some()).then_some(())),
    )
    .await;
    let query_id = Some(StreamingQueryInstanceId { id: handle.id.clone(), run_id: handle.run_id.clone() });
    let name = handle.name.clone().unwrap_or_default();
    Ok(WriteStreamOperationStartResult { query_id, name, query_started_event_json: None })
}

async fn prepare(client: Arc<Client>, request: Request) -> Result<Run, Fault> {
    let Request { query, mode, trigger, name, sink, folder, is_temporary } = request;
    let Lending { sources, names, per_batch, lasting, stream_tables } = Box::pin(Lending::new(&client, &query)).await?;
    let mut lent = Vec::new();
    for (name, source) in names.iter().zip(&sources) {
        lent.push(client.lend(name, source.empty())?);
    }
    lent.extend(Box::pin(lend(&client, &per_batch)).await?);
    let columns = client.query_columns(&query).await?;
    let mut tree = query.to_tree()?;
    // Sinks name the columns again, because a table has no name twice.
    let transform = Box::new(Transform::ToDf(numbered_names(columns.fields().len())));
    tree.root = tree.tree.add_plan(Plan::Transform { input: tree.root, transform }, Origin::Unknown);
    let pinned = client.session.pin(tree);
    let (context, plan) = Box::pin(client.session.resolve(&pinned, Utc::now())).await?;
    let plan = StreamPlan::new(&context, &plan, &stream_tables, mode)?;
    Box::pin(check_mapped(&client, &per_batch, &stream_tables)).await?;
    let observations = Box::pin(observations::pin(&client, &query.observed)).await?;
    drop(lent);

    let open = || async { Checkpoint::open(client.warehouse.stores(), &parse_url(&folder)?).await };
    let mut checkpoint = open().await?;
    for earlier in client.queries.active() {
        if earlier.id == checkpoint.id {
            earlier.stop().await;
            checkpoint = open().await?;
        } else if let Some(name) = name.as_ref().filter(|_| earlier.name == name) {
            return Err(invalid(format!(
                "a query with the name {name} is already active: stop it, or choose another name"
            )));
        }
    }
    let sink = Box::pin(Sink::open(&client, sink, columns, (&checkpoint, &plan, mode))).await?;
    let handle = Arc::new(Handle {
        id: checkpoint.id.clone(),
        run_id: uuid::Uuid::new_v4().to_string(),
        name,
        explanation: format!("== Streaming Plan ==\n{}", query.text),
        status: watch::Sender::new(Status { message: "Initializing sources".to_owned(), ..Status::default() }),
        stopping: client.ending.child_token(),
        aborted: client.ending.child_token(),
    });
    let is_set =
        |key: &str, value: &str| client.settings().own().get(key).is_some_and(|set| set.eq_ignore_ascii_case(value));
    let is_max = is_set("spark.sql.streaming.multipleWatermarkPolicy", "max");
    let query = StreamQuery {
        query: pinned,
        observations,
        source_names: names.clone(),
        stream_tables,
        mode,
        policy: if is_max { WatermarkPolicy::Max } else { WatermarkPolicy::Min },
        has_batches_without_data: !is_set("spark.sql.streaming.noDataMicroBatches.enabled", "false"),
        label: query.text,
    };
    let batches = MicroBatches::restore(query, &plan, checkpoint, sources).await?;
    client.queries.add(handle.clone());
    let timestamp = iso_timestamp(Utc::now().timestamp_millis());
    let event =
        json!({"id": handle.id, "runId": handle.run_id, "name": handle.name, "timestamp": timestamp, "jobTags": []});
    client.queries.post("QueryStartedEvent", event);
    let temporary_folder = is_temporary.then_some(folder);
    Ok(Run {
        client,
        handle,
        batches,
        sink,
        trigger,
        source_names: names,
        per_batch,
        _lasting: lasting,
        temporary_folder,
    })
}

/// What a query reads besides the warehouse.
struct Lending {
    sources: Vec<Box<dyn lake_engine_streaming::source::Source>>,
    names: Vec<String>,
    /// What is planned over the batch, or is read anew for it.
    per_batch: Vec<(String, Lendable)>,
    lasting: Vec<Lent>,
    /// The sources, and the tables that functions in Python make of them.
    stream_tables: Vec<String>,
}

impl Lending {
    async fn new(client: &Client, query: &Query) -> Result<Self, Fault> {
        let (mut sources, mut names, mut per_batch) = (Vec::new(), Vec::new(), Vec::new());
        let (mut lasting, mut stream_tables) = (Vec::new(), Vec::<String>::new());
        for pair @ (name, lendable) in &query.lent {
            match lendable {
                Lendable::Stream(read) => {
                    sources.push(Box::pin(read.open(client)).await?);
                    names.push(name.clone());
                    stream_tables.push(name.clone());
                }
                Lendable::Mapped(mapped) => {
                    let tree = &mapped.query.tree;
                    let is_stream = |table| matches!(&tree[table], Plan::Table { name, .. } if name.iter().any(|part| stream_tables.contains(part)));
                    let reads_stream = tree.tables(mapped.query.root).into_iter().any(is_stream);
                    stream_tables.extend(reads_stream.then(|| name.clone()));
                    per_batch.push(pair.clone());
                }
                Lendable::Database(_) | Lendable::Topics(_) => per_batch.push(pair.clone()),
                _ => lasting.extend(Box::pin(lend(client, std::slice::from_ref(pair))).await?),
            }
        }
        if sources.is_empty() {
            let message = "writeStream can be called only on a streaming DataFrame: use df.write";
            return Err(EngineError::invalid("stream-query", message).into());
        }
        Ok(Self { sources, names, per_batch, lasting, stream_tables })
    }
}

/// A function in Python gets each batch by itself, so no step before it may need other batches.
async fn check_mapped(client: &Client, lent: &[(String, Lendable)], stream_tables: &[String]) -> Result<(), Fault> {
    for (_, lendable) in lent {
        let Lendable::Mapped(mapped) = lendable else { continue };
        let (session, tables, query) = (client.session.clone(), stream_tables.to_vec(), mapped.query.clone());
        let is_stateless = apart(move || async move {
            let (context, plan) = session.resolve(&session.pin(query), Utc::now()).await?;
            Ok(StreamPlan::new(&context, &plan, &tables, OutputMode::Append).is_ok_and(|plan| plan.is_stateless()))
        });
        if !is_stateless.await? {
            let what =
                format!("the Python function {} over groups, or after a watermark or state,", mapped.function.name);
            return Err(unsupported(&what, "apply it in foreachBatch()"));
        }
    }
    Ok(())
}

fn checkpoint_folder(client: &Client, options: &Options, name: Option<&str>) -> Result<Option<String>, Fault> {
    let below_default = || {
        let own = name.map_or_else(|| uuid::Uuid::new_v4().to_string(), str::to_owned);
        client.settings().own().get(DEFAULT_FOLDER).map(|parent| format!("{}/{own}", parent.trim_end_matches('/')))
    };
    let folder = options.get("checkpointLocation").map(str::to_owned).or_else(below_default);
    folder.map(|folder| client.files.locate(&folder, "a checkpointLocation")).transpose()
}

fn output_mode(name: &str) -> Result<OutputMode, Fault> {
    match name.to_lowercase().as_str() {
        "" | "append" => Ok(OutputMode::Append),
        "update" => Ok(OutputMode::Update),
        "complete" => Ok(OutputMode::Complete),
        _ => Err(invalid(format!("'{name}' is no output mode: write append, update or complete"))),
    }
}

/// Continuous and real-time processing promise no more than batches without a pause do.
fn trigger(sent: Option<&SentTrigger>) -> Result<Trigger, Fault> {
    Ok(match sent {
        Some(SentTrigger::AvailableNow(_)) => Trigger::AvailableNow,
        Some(SentTrigger::Once(_)) => Trigger::Once,
        Some(SentTrigger::ProcessingTimeInterval(text)) => Trigger::Every(parse_interval(text, "processingTime")?),
        Some(SentTrigger::ContinuousCheckpointInterval(_) | SentTrigger::RealTimeBatchDuration(_)) | None => {
            Trigger::Every(Duration::ZERO)
        }
    })
}

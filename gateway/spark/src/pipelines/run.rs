//! Runs a pipeline as a job: on the cluster of the gateway, where it is an application with pages, or else in this process. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use chrono::Utc;
use lake_engine_base::author;
use lake_engine_driver::{self as driver, Resources, Stop};
use lake_engine_stores::Guard;
use lake_engine_warehouse::audit::{Event, Kind};
use lake_engine_warehouse::{Masters, Right, Scope, User};
use lake_gateway_base::apart::{self, apart};
use lake_gateway_base::config::Config;
use lake_job::{Pipeline, Read, SourceInput, Table, TableName};
use lake_job_file::LoadOptions;
use lake_proto::masters::is_passing;
use lake_proto::v1::submissions_client::SubmissionsClient;
use lake_proto::v1::{ApplicationStatus, StatusRequest, StepProgress, SubmitOptions, SubmitRequest, SubmitResponse};
use lake_proto::{ApplicationState, DEFAULT_DRIVER_MEMORY_BYTES, DEFAULT_WORKER_TIMEOUT, ErrorClass, Fault, StepState};
use lake_security::source;
use lake_settings::invalid;
use lake_spark_proto::execute_plan_response::ResponseType;
use lake_spark_proto::pipeline_command::StartRun;
use lake_spark_proto::{ExecutePlanResponse, PipelineEvent, PipelineEventResult};
use lake_syntax::quote_string;
use prost::Message as _;
use tokio::sync::{Semaphore, watch};
use tokio::time::sleep;
use tokio_util::task::TaskTracker;

use super::graph::Graph;
use super::job::{Job, name_of};
use super::owner::{Handover, NewTables};
use super::queries::{Functions, written};
use crate::client::Client;
use crate::files::on_host;
use crate::operation::Operation;
use crate::tables::whole_name;

/// Before masters are asked again.
pub(super) const PAUSE: Duration = Duration::from_millis(500);

/// Where pipelines run.
pub(crate) struct Place {
    /// What the one that runs in this process may use.
    resources: Resources,
    /// And what of this host, besides the warehouse.
    guard: Guard,
    turn: Semaphore,
    /// They wait for runs whose programs were stopped, and end with the gateway.
    handovers: TaskTracker,
    /// Those of a cluster, which runs them if there is one.
    pub(super) masters: Option<Masters>,
}

impl fmt::Debug for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.masters.is_some() { "Place(cluster)" } else { "Place(here)" })
    }
}

impl Place {
    /// # Errors
    /// `invalid-job` when the URL of the masters is none, or a folder is not named by its path.
    pub(crate) fn new(config: &Config) -> Result<Self, Fault> {
        let masters = match &config.master {
            Some(url) => Some(Masters::new(url, DEFAULT_WORKER_TIMEOUT)?.by(source::way(None, url)?)),
            None => None,
        };
        // Besides the memory of queries, which do not know of it.
        let (cores, memory_bytes) = (config.cores, config.memory_bytes / 2);
        let resources = Resources { cores, memory_bytes, spill_directory: config.work_dir.clone() };
        let folders = on_host(&[config.allow_local.as_str(), config.allow_write.as_str()].join(","));
        Ok(Self { masters, guard: Guard::new(&folders, "").map_err(invalid)?, ..Self::here(resources) })
    }

    /// This process, with every folder of its user.
    ///
    /// # Errors
    /// As [`Guard::new`].
    pub(crate) fn private(resources: Resources) -> Result<Self, Fault> {
        Ok(Self { guard: Guard::new("*", "").map_err(invalid)?, ..Self::here(resources) })
    }

    /// This process.
    pub(super) fn here(resources: Resources) -> Self {
        Self {
            resources,
            guard: Guard::default(),
            turn: Semaphore::new(1),
            handovers: TaskTracker::new(),
            masters: None,
        }
    }
}

/// `spark-pipelines run` and `dry-run`
///
/// # Errors
/// What is wrong with the pipeline; `denied` (code `no-right`) for a table that the client may not read or fill; what a run fails
/// with.
pub(super) async fn start(client: &Client, operation: &Operation, graph: &Graph, asked: StartRun) -> Result<(), Fault> {
    if client.warehouse.has_metastore() {
        let remedy = format!("enter the tables with 'lake table import', and leave out {}", crate::metastore::SETTING);
        return Err(crate::problem::unsupported("a declarative pipeline over a metastore", &remedy));
    }
    let (job, functions) = job_of(client, graph, asked.storage.as_deref().unwrap_or_default()).await?;
    let (mut said, mut filled) = (Said::default(), BTreeSet::new());
    for options in runs(graph, &asked)? {
        let pipeline = job.pipeline(&options)?;
        if asked.dry == Some(true) {
            permitted(client, &pipeline).await?;
            let functions = functions.all.clone();
            apart(move || async move { Ok(Box::pin(driver::dry_run_with(pipeline, &functions)).await) }).await??;
            continue;
        }
        filled.extend(pipeline.tables.iter().map(|table| table.name.clone()));
        Box::pin(fill(client, operation, pipeline, &functions, &mut said)).await?;
    }
    comment(client, graph, &filled).await?;
    say(operation, "Run is COMPLETED.".to_owned()).await;
    Ok(())
}

/// A pipeline as a job, whose tables remember by `storage` what they have read.
///
/// # Errors
/// What is wrong with its queries.
pub(super) async fn job_of(client: &Client, graph: &Graph, storage: &str) -> Result<(Job, Functions), Fault> {
    let (steps, sources, functions) = Box::pin(written(client, graph)).await?;
    let (root, time_zone) = (client.warehouse.root().to_owned(), client.time_zone());
    Ok((Job { name: name_of(storage), root, time_zone, ansi: client.is_ansi(), sources, steps }, functions))
}

/// Fills the tables of a job once. One with functions runs here, because no driver has them.
///
/// # Errors
/// `denied` (code `no-right`) for a table that the client may not read or fill; what a run fails with.
pub(super) async fn fill(
    client: &Client,
    operation: &Operation,
    pipeline: Pipeline,
    functions: &Functions,
    said: &mut Said,
) -> Result<(), Fault> {
    let Some(place) = &client.files.jobs else { return Err(Fault::internal("this gateway runs no pipelines")) };
    let names = permitted(client, &pipeline).await;
    client.warehouse.journal().record(run_event(client, &pipeline).with_fault(names.as_ref().err()));
    let names = names?;
    let new = NewTables { warehouse: client.warehouse.clone(), user: client.user(), names };
    let (handover, outcome) = match place.masters.as_ref().filter(|_| functions.all.is_empty()) {
        Some(masters) => {
            let submitted = Box::pin(submit(masters, &pipeline)).await?;
            let end = Box::pin(end_of(masters.clone(), submitted.driver_id.clone()));
            let handover = Handover::new(new, &place.handovers, end);
            (handover, Box::pin(on_cluster(masters, &submitted, operation, said)).await)
        }
        None => {
            let turn = place.turn.acquire().await;
            let _turn = turn.map_err(|_| Fault::internal("pipelines do not run any more"))?;
            // Here a run ends with its program.
            let handover = Handover::new(new, &place.handovers, Box::pin(std::future::ready(())));
            let run = Box::pin(here(place, pipeline, functions, operation, said));
            (handover, author::scope(client.session.login().author(), run).await)
        }
    };
    // Also those of a run that has failed later.
    handover.finish().await;
    outcome
}

fn run_event(client: &Client, pipeline: &Pipeline) -> Event {
    Event {
        statement: Some(format!("pipeline {}", pipeline.name)),
        tables: read_besides(pipeline).iter().map(ToString::to_string).collect(),
        target: pipeline.tables.iter().map(|table| table.name.to_string()).reduce(|all, name| format!("{all}, {name}")),
        ..Event::by(Kind::Run, client.session.login().clone())
    }
}

/// What runs one after the other: tables that are filled anew, and those that go on.
fn runs(graph: &Graph, asked: &StartRun) -> Result<Vec<LoadOptions>, Fault> {
    let run = |names: &[String], full_refresh: bool| -> Result<LoadOptions, Fault> {
        let only = names.iter().map(|name| graph.named(name).map(|name| name.to_string()));
        let options = LoadOptions::new(Utc::now().date_naive(), "/");
        Ok(LoadOptions { only: only.collect::<Result<_, Fault>>()?, full_refresh, ..options })
    };
    let (anew, further) = (&asked.full_refresh_selection, &asked.refresh_selection);
    if asked.full_refresh_all == Some(true) || (anew.is_empty() && further.is_empty()) {
        return Ok(vec![run(&[], asked.full_refresh_all == Some(true))?]);
    }
    let selected = [(anew, true), (further, false)].into_iter().filter(|(names, _)| !names.is_empty());
    selected.map(|(names, full_refresh)| run(names, full_refresh)).collect()
}

/// Refuses a run to which the client has no right. Gives the tables that are not there yet, where they need an owner.
async fn permitted(client: &Client, pipeline: &Pipeline) -> Result<Vec<TableName>, Fault> {
    let (grants, user) = (apart::grants(&client.warehouse).await?, client.user());
    let check = |to: &str, table: &TableName, right: Right, scope: &Scope| {
        if grants.allows(&user, right, scope) {
            return Ok(());
        }
        let message = format!("to {to} '{table}' takes the right {} to {scope}", right.name());
        Err(Fault::new(ErrorClass::Denied, "no-right", message))
    };
    let mut used = read_besides(pipeline);
    used.extend(pipeline.tables.iter().map(|table| table.name.clone()));
    let catalog = crate::describe::catalog(client).await?;
    // Others may write the log of such a table, and a job would open any file that it names.
    if let Some(table) =
        used.iter().find(|table| catalog.location(table).is_some() && !client.warehouse.policy().has_process_rights)
    {
        let what = format!("the table '{table}', which has a LOCATION, in a pipeline or stream");
        return Err(crate::problem::unsupported(&what, "use a table of the warehouse"));
    }
    // Queries were planned with the rights of the client. But a view of its session, or a table of the pipeline that this run leaves
    // out, stood there for a table of the same name.
    for table in read_besides(pipeline) {
        check("read", &table, Right::Select, &Scope::Table(table.clone()))?;
    }
    let (warehouse, entries) = (&client.warehouse, apart::entries(&client.warehouse).await?);
    let mut new = Vec::new();
    for Table { name: table, .. } in &pipeline.tables {
        // The list may lack a table that was made a moment ago.
        let is_there = entries.iter().any(|entry| entry.name == *table)
            || apart::table(warehouse, table.clone(), User::Administrator).await?.is_some();
        if is_there {
            check("fill", table, Right::Own, &Scope::Table(table.clone()))?;
            continue;
        }
        check("fill", table, Right::Create, &Scope::Schema(table.schema.clone()))?;
        if !grants.is_open() {
            new.push(table.clone());
        }
    }
    Ok(new)
}

/// The tables of the warehouse that a run reads and does not fill.
fn read_besides(pipeline: &Pipeline) -> BTreeSet<TableName> {
    let is_table = |source: &String| {
        pipeline.sources.iter().any(|known| known.name == *source && matches!(known.input, SourceInput::Delta(_)))
    };
    let table = |read: &Read| match read {
        Read::External(table) => Some(table.clone()),
        // One without a schema.
        Read::Source(source) if is_table(source) => Some(TableName { schema: String::new(), table: source.clone() }),
        Read::Source(_) | Read::Table(_) => None,
    };
    pipeline.tables.iter().flat_map(|table| &table.reads).filter_map(table).collect()
}

/// Gives the tables that were filled the comments that the pipeline has for them.
async fn comment(client: &Client, graph: &Graph, filled: &BTreeSet<TableName>) -> Result<(), Fault> {
    let entries = apart::entries(&client.warehouse).await?;
    for table in filled {
        let Some(comment) = graph.outputs.get(table).and_then(|output| output.comment.as_ref()) else { continue };
        let known = entries.iter().find(|entry| entry.name == *table).and_then(|entry| entry.comment.as_ref());
        if known != Some(comment) {
            client.run(&format!("COMMENT ON TABLE {} IS {}", whole_name(table), quote_string(comment))).await?;
        }
    }
    Ok(())
}

async fn here(
    place: &Place,
    pipeline: Pipeline,
    functions: &Functions,
    operation: &Operation,
    said: &mut Said,
) -> Result<(), Fault> {
    let (sender, mut steps) = watch::channel(Vec::new());
    let (resources, guard, functions) = (place.resources.clone(), place.guard.clone(), functions.all.clone());
    let mut running = Box::pin(apart(move || async move {
        Ok(Box::pin(driver::run_guarded(pipeline, resources, Some(&guard), functions, sender, &Stop::default())).await)
    }));
    let outcome = loop {
        tokio::select! {
            outcome = &mut running => break outcome,
            Ok(()) = steps.changed() => {
                let now = steps.borrow_and_update().clone();
                said.steps(operation, &now).await;
            }
        }
    };
    let last = steps.borrow().clone();
    said.steps(operation, &last).await;
    outcome?.map(drop)
}

async fn on_cluster(
    masters: &Masters,
    submitted: &SubmitResponse,
    operation: &Operation,
    said: &mut Said,
) -> Result<(), Fault> {
    say(operation, format!("The run is the application {}.", submitted.app_id)).await;
    loop {
        let updates = masters.call(|channel| {
            let request = StatusRequest { id: submitted.driver_id.clone() };
            async move { SubmissionsClient::new(channel).watch(request).await }
        });
        let mut updates = updates.await?;
        loop {
            match updates.message().await {
                Ok(Some(update)) => {
                    said.steps(operation, &update.steps).await;
                    if let Some(status) = update.status
                        && let Some(outcome) = ended(&status)
                    {
                        return outcome;
                    }
                }
                Err(status) if !is_passing(&status) => return Err(status.into()),
                // The leader has changed, or is away.
                Ok(None) | Err(_) => break,
            }
        }
        sleep(PAUSE).await;
    }
}

/// Until an application is over, or its masters cannot say.
async fn end_of(masters: Masters, driver_id: String) {
    loop {
        let updates = masters.call(|channel| {
            let request = StatusRequest { id: driver_id.clone() };
            async move { SubmissionsClient::new(channel).watch(request).await }
        });
        let Ok(mut updates) = updates.await else { return };
        loop {
            match updates.message().await {
                Ok(Some(update)) if update.status.as_ref().and_then(ended).is_some() => return,
                Ok(Some(_)) => {}
                Err(status) if !is_passing(&status) => return,
                Ok(None) | Err(_) => break,
            }
        }
        sleep(PAUSE).await;
    }
}

/// Gives a job to the cluster.
///
/// # Errors
/// Those of the masters.
pub(super) async fn submit(masters: &Masters, pipeline: &Pipeline) -> Result<SubmitResponse, Fault> {
    let json = pipeline.to_json()?;
    let options = SubmitOptions {
        name: pipeline.name.clone(),
        job_name: pipeline.name.clone(),
        driver_memory_bytes: DEFAULT_DRIVER_MEMORY_BYTES,
        supervise: true,
        max_attempts: pipeline.max_attempts,
        deploy_mode: "cluster".to_owned(),
        ..SubmitOptions::default()
    };
    let request = SubmitRequest {
        submission_id: uuid::Uuid::now_v7().to_string(),
        pipeline: json.into(),
        options: Some(options),
        ..SubmitRequest::default()
    };
    masters
        .call(|channel| {
            let request = request.clone();
            async move { SubmissionsClient::new(channel).submit(request).await }
        })
        .await
}

/// How an application has ended; `None` while it goes on.
pub(super) fn ended(status: &ApplicationStatus) -> Option<Result<(), Fault>> {
    let state = ApplicationState::named(&status.state);
    match (&state, &status.failure) {
        _ if !state.is_over() => None,
        (ApplicationState::Finished, _) => Some(Ok(())),
        (_, Some(failure)) => Some(Err(failure.clone().into())),
        (_, None) => {
            let message = format!("the application {} has ended as {state}", status.app_id);
            Some(Err(Fault::new(ErrorClass::Cancelled, "killed", message)))
        }
    }
}

/// What a client has heard of the steps.
#[derive(Debug, Default)]
pub(super) struct Said(BTreeMap<String, StepState>);

impl Said {
    /// Says what has changed.
    async fn steps(&mut self, operation: &Operation, steps: &[StepProgress]) {
        for step in steps {
            let state = StepState::named(&step.state);
            if self.0.get(&step.table) != Some(&state) {
                if let Some(message) = message(step, &state) {
                    say(operation, message).await;
                }
                self.0.insert(step.table.clone(), state);
            }
        }
    }
}

/// In Spark's words.
fn message(step: &StepProgress, state: &StepState) -> Option<String> {
    let table = &step.table;
    match state {
        StepState::Running => Some(format!("Flow {table} is RUNNING.")),
        StepState::Committed => {
            let rows = step.record.as_ref().map_or(0, |record| record.rows_out);
            Some(format!("Flow {table} has COMPLETED: {rows} rows."))
        }
        StepState::Skipped | StepState::Unchanged => Some(format!("Flow {table} has COMPLETED: nothing is new.")),
        StepState::Failed => Some(format!("Flow {table} has FAILED.")),
        _ => None,
    }
}

async fn say(operation: &Operation, message: String) {
    let now = Utc::now();
    let nanos = i32::try_from(now.timestamp_subsec_nanos()).unwrap_or_default();
    let timestamp = prost_types::Timestamp { seconds: now.timestamp(), nanos };
    let event = PipelineEvent { timestamp: Some(timestamp.encode_to_vec().into()), message: Some(message) };
    let response_type = Some(ResponseType::PipelineEventResult(PipelineEventResult { event: Some(event) }));
    operation.send(ExecutePlanResponse { response_type, ..ExecutePlanResponse::default() }).await;
}

//! A driver without a cluster: everything in this process. Edge.

use std::sync::Arc;

use chrono::Utc;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_connectors::source::script::Python;
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::session::{self, Resources};
use lake_engine_stores::{Guard, Stores, parse_url};
use lake_job::Pipeline;
use lake_macros::async_impl;
use lake_proto::Fault;
use lake_proto::v1::{StepProgress, StepRecord};
use lake_telemetry::lineage::Catalogue;
use tokio::sync::watch;
use tracing::Instrument;

use super::branch::{IfMissing, enter};
use crate::report::spans;
use crate::run::{Commits, Identity, Run};
use crate::schedule::rounds;
use crate::schedule::stop::Stop;

/// Runs the pipeline here and returns what its steps did, in the order they ended. `progress` always holds every
/// step. A job that keeps running ends after its round when `stop` asks for it.
///
/// # Errors
/// The first failure; tables committed before it stay. `cancelled` when the job was asked to end.
pub async fn run_local(
    pipeline: Pipeline,
    options: Resources,
    progress: watch::Sender<Vec<StepProgress>>,
    stop: &Stop,
) -> Result<Vec<StepRecord>, Fault> {
    Box::pin(run_guarded(pipeline, options, None, Vec::new(), progress, stop)).await
}

/// The same for a job of another user, which may use its warehouse, and besides that only what the guard lets it.
/// Its queries may call `functions`.
///
/// # Errors
/// As [`run_local`]; `denied` for what it may not use.
pub async fn run_guarded(
    pipeline: Pipeline,
    options: Resources,
    guard: Option<&Guard>,
    functions: Vec<ScalarUDF>,
    progress: watch::Sender<Vec<StepProgress>>,
    stop: &Stop,
) -> Result<Vec<StepRecord>, Fault> {
    let guard = guard.map(|guard| with_warehouse(guard.clone(), &pipeline.warehouse_root));
    let stores = Stores::new(crate::inputs::profiles(&pipeline)).with_guard(guard.as_ref());
    let (pipeline, stores) = Box::pin(enter(pipeline, stores, IfMissing::Create)).await?;
    let runtime = session::runtime(options.memory_bytes, &options.spill_directory)?;
    let moment = Utc::now();
    let run_number = moment.timestamp_millis();
    let identity = Identity { run_id: format!("local-{run_number}"), run_number, moment };
    let runner = Arc::new(LocalRunner::new(options.cores, runtime.clone()));
    let catalogue = Catalogue::of_environment();
    let span = spans::application(&identity.run_id, "", "");
    let keeps_running = pipeline.trigger.keeps_running();
    let run = Run::new(pipeline, identity, stores.clone(), runtime, runner, Arc::new(Alone), progress);
    let mut run = run.reported_to(&catalogue);
    run.functions = functions;
    if guard.is_some() {
        // No guard holds a script.
        run.python = Python::Refused;
    }
    let outcome = match keeps_running {
        true => Box::pin(rounds::execute(run, stop)).instrument(span).await,
        false => Box::pin(run.execute(Vec::new())).instrument(span).await,
    };
    stores.cleaned_up().await;
    catalogue.close().await;
    outcome.map_err(Fault::from)
}

/// The guard of a job whose warehouse may be a folder of this host.
fn with_warehouse(guard: Guard, root: &str) -> Guard {
    let url = parse_url(root).ok().filter(|url| url.scheme() == "file");
    match url.and_then(|url| url.to_file_path().ok()) {
        Some(folder) => guard.and_folder(folder),
        None => guard,
    }
}

/// No other driver has the run, as far as this process can know.
pub(crate) struct Alone;

#[async_impl]
impl Commits for Alone {
    async fn permit(&self, _table: &str, _inputs: &str) -> lake_engine_base::Result<u64> {
        Ok(0)
    }

    /// No other driver can take over.
    fn check(&self) -> lake_engine_base::Result<()> {
        Ok(())
    }

    async fn record(&self, _step: StepRecord) -> lake_engine_base::Result<()> {
        Ok(())
    }

    fn keeps_records(&self) -> bool {
        false
    }
}

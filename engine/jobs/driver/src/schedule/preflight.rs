//! What is checked before the first step of a run writes: its stores, and the plans of all steps. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_engine_base::{EngineError, Result, cancellation};
use lake_engine_session::session::local_config;
use lake_engine_stores::parse_url;
use lake_job::{Pipeline, Read, SourceInput};
use lake_proto::v1::StepRecord;
use lake_proto::{ErrorClass, store_url};
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use crate::inputs::Planned;
use crate::report::event::StepEvent;
use crate::report::spans;
use crate::run::Run;
use crate::step::other_writers::open_target;
use crate::step::{export, query, sensitive};

impl Run {
    /// Checks all steps but the `unchanged` ones.
    ///
    /// # Errors
    /// The first mistake in any step.
    pub(crate) async fn preflight(self: &Arc<Self>, unchanged: &BTreeMap<usize, StepRecord>) -> Result<()> {
        self.probe_stores(unchanged).await?;
        if plans_before_it_writes(&self.pipeline) {
            return Ok(());
        }
        self.clone().check_plans_on_thread(unchanged.clone()).await
    }

    /// Planning does not yield, and the caller's task must still notice a kill or a signal.
    async fn check_plans_on_thread(self: Arc<Self>, unchanged: BTreeMap<usize, StepRecord>) -> Result<()> {
        let (runtime, span, dropped) =
            (tokio::runtime::Handle::current(), tracing::Span::current(), CancellationToken::new());
        let _guard = dropped.clone().drop_guard();
        let subscriber = tracing::dispatcher::get_default(tracing::Dispatch::clone);
        let thread = tokio::task::spawn_blocking(move || {
            let _logging = tracing::dispatcher::set_default(&subscriber);
            let token = dropped.clone();
            let check = cancellation::scope(move || token.is_cancelled(), self.check_plans(&unchanged));
            runtime.block_on(dropped.run_until_cancelled(check).instrument(span))
        });
        match thread.await {
            Ok(Some(outcome)) => outcome,
            Ok(None) | Err(_) => Err(EngineError::internal("the check of the plans panicked")),
        }
    }

    /// Every store that is written must honour create-if-absent; asked once per store, before anything runs. `unchanged` steps
    /// write nothing.
    async fn probe_stores(&self, unchanged: &BTreeMap<usize, StepRecord>) -> Result<()> {
        let mut probes = BTreeMap::new();
        let tables = self.pipeline.tables.iter().enumerate().filter(|(index, _)| !unchanged.contains_key(index));
        let locations = tables.flat_map(|(_, table)| {
            let quarantine = table.quarantine.as_ref().map(|quarantine| &quarantine.location);
            std::iter::once(&table.location).chain(quarantine)
        });
        for location in locations {
            let url = parse_url(location)?;
            let key = store_url::root(location);
            // Where the credentials must allow writing: the warehouse, or the table's own folder outside of it.
            let in_warehouse = location.starts_with(&self.pipeline.warehouse_root);
            let probed = if in_warehouse { parse_url(&self.pipeline.warehouse_root)? } else { url };
            probes.entry(key).or_insert(probed);
        }
        for url in probes.values() {
            self.stores.probe(url).await?;
        }
        Ok(())
    }

    /// Plans every step but the `unchanged` ones, so that a mistake in the last one is found before the first one writes.
    async fn check_plans(&self, unchanged: &BTreeMap<usize, StepRecord>) -> Result<()> {
        let mut planned = Planned::new();
        let mut refused = Vec::new();
        for (index, table) in self.pipeline.tables.iter().enumerate() {
            if unchanged.contains_key(&index) {
                continue;
            }
            if table.reads.iter().any(|read| matches!(read, Read::Table(name) if refused.contains(&name))) {
                // Its input may not exist, and that error would hide the cause.
                refused.push(&table.name);
                continue;
            }
            if !table.streams.reads.is_empty()
                && let Err(error) = Box::pin(open_target(self, index, table)).await
            {
                // The plan or the step meets it again, and names its place.
                tracing::debug!(table = %table.name, "positions were not checked before planning: {error}");
            }
            let planning = self.planning(&planned);
            let session = planning.session(local_config(1))?;
            let plan =
                Box::pin(query::plan(planning, table, &session).instrument(spans::plan(&table.name.to_string())));
            match sensitive::redaction(self).scope(plan).await {
                Ok(step) => {
                    planned.insert(table.name.clone(), step.columns);
                }
                // The job is right and the data of one step are not: the steps before it are to go on, and it says so itself.
                Err(error) if error.class() == ErrorClass::DataQuality => {
                    tracing::debug!(table = %table.name, "the step will be refused: {error}");
                    refused.push(&table.name);
                }
                Err(error) => {
                    self.report(index, StepEvent::Failed(&error));
                    return Err(error.within(format!("table {} ({})", table.name, table.origin)));
                }
            }
        }
        if !refused.is_empty() {
            return Ok(());
        }
        Box::pin(export::check_all(self, &planned)).await
    }
}

/// Whether the run has one step, of which the plan is complete before any row is read: a look at it beforehand would
/// open the same table and the same files twice. Databases, web servers and streams are read earlier.
fn plans_before_it_writes(pipeline: &Pipeline) -> bool {
    let [table] = pipeline.tables.as_slice() else { return false };
    let is_planned_first =
        |input: &SourceInput| matches!(input, SourceInput::Files(_) | SourceInput::Delta(_) | SourceInput::Iceberg(_));
    pipeline.exports.is_empty()
        && table.streams.reads.is_empty()
        && pipeline.sources.iter().all(|source| is_planned_first(&source.input))
}

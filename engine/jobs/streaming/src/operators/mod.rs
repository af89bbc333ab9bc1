//! Runs the steps of a batch that remember rows, as ordinary queries over the new rows and the state. Edge.
//!
//! Rows that are read more than once are stored first, as those of a cache are. `deduplicate`, `aggregate`, `join` and `observe` have
//! their steps, `state_tables` reads and changes the state, `state_lookup` finds parts of it, and `relations` builds plans.

mod aggregate;
mod deduplicate;
mod join;
mod observe;
pub(crate) mod relations;
mod state_lookup;
mod state_tables;

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{Array as _, AsArray as _, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, Int64Type, Schema};
use datafusion::catalog::TableProvider;
use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TreeNode as _};
use datafusion::datasource::provider_as_source;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::functions_aggregate::expr_fn::{avg, count, max, min};
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, lit};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::prelude::SessionContext;
use futures::TryStreamExt as _;
use lake_engine_base::{EngineError, Result};
use lake_engine_warehouse::Session;
use std::sync::atomic::{AtomicU64, Ordering};

pub use self::observe::check_observed_metrics;
use self::relations::{filter, numbered, project, rename};
use crate::checkpoint::Checkpoint;
use crate::plan::{Operator, Step, Watermark, micros};
use crate::progress::OperatorProgress;
use crate::segments::StateTable;
use crate::watermark::EventTimes;

/// What a batch leaves behind, if it is committed.
#[derive(Default)]
pub(crate) struct Effects {
    pub(crate) state: Vec<StateTable>,
    /// One for each `withWatermark`.
    pub(crate) event_times: Vec<Option<EventTimes>>,
    pub(crate) operators: Vec<OperatorProgress>,
}

pub(crate) struct BatchExecution<'a> {
    pub(crate) session: &'a Session,
    pub(crate) context: &'a SessionContext,
    pub(crate) checkpoint: &'a Checkpoint,
    pub(crate) label: &'a str,
    pub(crate) batch: u64,
    /// Rows up to this watermark are late.
    pub(crate) late_ms: i64,
    /// State up to this one is closed.
    pub(crate) eviction_ms: i64,
    pub(crate) effects: Effects,
    /// Steps take their tables of state in the order in which they run.
    pub(crate) next_table: usize,
    /// The rows that have passed each `observe`, by the name of its metrics.
    pub(crate) observed_rows: BTreeMap<String, LogicalPlan>,
}

/// Rows that were computed once.
#[derive(Clone)]
struct MaterializedRows {
    table: Arc<dyn TableProvider>,
    /// Reads them under the names that they had.
    plan: LogicalPlan,
    rows: u64,
}

impl BatchExecution<'_> {
    /// The plan that gives the rows of a step in this batch.
    pub(crate) async fn run(&mut self, step: &Step) -> Result<LogicalPlan> {
        let mut inputs = Vec::with_capacity(step.inputs.len());
        for input in &step.inputs {
            inputs.push(Box::pin(self.run(input)).await?);
        }
        let mut inputs = inputs.into_iter();
        let mut input = || inputs.next().ok_or_else(|| EngineError::internal("a step of a stream lacks an input"));
        let rows = match &step.operator {
            Operator::Stateless(node) if step.inputs.is_empty() => return Ok(node.as_ref().clone()),
            Operator::Stateless(node) => {
                return Ok(node.as_ref().clone().map_children(|_| Ok(Transformed::yes(input()?)))?.data);
            }
            Operator::Watermark(watermark) => return Box::pin(self.watermark(watermark, input()?)).await,
            Operator::Observe { name, keeps_scan } => {
                let rows = if *keeps_scan { input()? } else { Box::pin(self.store(input()?)).await?.plan };
                self.observed_rows.insert(name.clone(), rows.clone());
                return Ok(rows);
            }
            Operator::Deduplicate(keys) => Box::pin(self.deduplicate(keys, input()?, step.lag_us)).await?,
            Operator::Aggregate(groups) => Box::pin(self.aggregate(groups, input()?, step.lag_us)).await?,
            Operator::Join(join) => Box::pin(self.join(join, [input()?, input()?], step.lag_us)).await?,
            Operator::Limit(rows) => Box::pin(self.limit(*rows, input()?)).await?,
        };
        Ok(rename(rows, &step.columns)?)
    }

    async fn watermark(&mut self, watermark: &Watermark, input: LogicalPlan) -> Result<LogicalPlan> {
        let rows = if watermark.keeps_scan { input } else { self.store(input).await?.plan };
        let counted = watermark.conditions.iter().cloned().try_fold(rows.clone(), filter)?;
        let time = micros(Expr::Column(watermark.time.clone()));
        let values = self.aggregate_values(counted, vec![min(time.clone()), avg(time.clone()), max(time)]).await?;
        let delay_ms = i64::try_from(watermark.delay.as_millis()).unwrap_or(i64::MAX);
        self.effects.event_times.push(match values.iter().flatten().map(|us| us / 1_000).collect::<Vec<_>>()[..] {
            [min_ms, average_ms, max_ms] => Some(EventTimes { min_ms, average_ms, max_ms, delay_ms }),
            _ => None,
        });
        Ok(rows)
    }

    /// The state has a row for each one that was given.
    async fn limit(&mut self, max_rows: usize, input: LogicalPlan) -> Result<LogicalPlan> {
        let given = self.effects.state.get(self.next_table).map_or(0, StateTable::rows);
        let left = max_rows.saturating_sub(usize::try_from(given).unwrap_or(usize::MAX));
        let rows = self.store(LogicalPlanBuilder::from(input).limit(0, Some(left))?.build()?).await?;
        let marks = self.store(project(rows.plan.clone(), [lit(true).alias("__given")])?).await?;
        let state = self.open_state("limit", &marks).await?;
        let total = self.add_state(state, marks, None).await?;
        self.report(OperatorProgress { name: "globalLimit", total, updated: rows.rows, ..OperatorProgress::default() });
        Ok(rows.plan)
    }

    fn report(&mut self, progress: OperatorProgress) {
        // Spark has the last operator first.
        self.effects.operators.insert(0, progress);
    }

    /// Whether the watermark of a step has passed a time in microseconds. It never passes NULL.
    fn is_expired(&self, time: Expr, lag_us: i64) -> Expr {
        time.lt_eq(lit(self.eviction_us(lag_us))).is_true()
    }

    const fn eviction_us(&self, lag_us: i64) -> i64 {
        self.eviction_ms.saturating_mul(1_000).saturating_sub(lag_us)
    }

    /// The rows that are not late by a time in microseconds, and how many are.
    async fn drop_late(
        &self,
        rows: MaterializedRows,
        time: Option<Expr>,
        lag_us: i64,
    ) -> Result<(MaterializedRows, u64)> {
        let Some(time) = time.filter(|_| rows.rows > 0) else { return Ok((rows, 0)) };
        let is_late = time.lt_eq(lit(self.late_ms.saturating_mul(1_000).saturating_sub(lag_us)));
        let late = self.count(filter(rows.plan.clone(), is_late.clone())?).await?;
        if late == 0 {
            return Ok((rows, 0));
        }
        Ok((self.store(filter(rows.plan, is_late.is_not_true())?).await?, late))
    }

    async fn count(&self, plan: LogicalPlan) -> Result<u64> {
        let values = self.aggregate_values(plan, vec![count(lit(1_i64))]).await?;
        Ok(values.first().copied().flatten().unwrap_or(0).unsigned_abs())
    }

    /// Aggregates of all rows, as whole numbers.
    async fn aggregate_values(&self, plan: LogicalPlan, calls: Vec<Expr>) -> Result<Vec<Option<i64>>> {
        let plan = LogicalPlanBuilder::from(plan).aggregate(Vec::<Expr>::new(), calls)?.build()?;
        let batches: Vec<RecordBatch> = self.execute(&plan).await?.try_collect().await?;
        let mut values = Vec::new();
        for column in batches.iter().filter(|batch| batch.num_rows() > 0).flat_map(RecordBatch::columns) {
            let numbers = cast(column, &DataType::Int64)?;
            values.push(numbers.is_valid(0).then(|| numbers.as_primitive::<Int64Type>().value(0)));
        }
        Ok(values)
    }

    async fn execute(&self, plan: &LogicalPlan) -> Result<SendableRecordBatchStream> {
        Box::pin(self.session.execute_plan(self.context, plan, self.label)).await
    }

    async fn store(&self, plan: LogicalPlan) -> Result<MaterializedRows> {
        let names = plan.schema().columns();
        let plan = rename(plan, &numbered("c", names.len()))?;
        if let Some((table, rows)) = Box::pin(self.session.store_on_workers(self.context, &plan, self.label)).await? {
            return Ok(MaterializedRows { plan: scan(&table, &names)?, table, rows });
        }
        let rows = self.execute(&plan).await?;
        let found = rows.schema();
        let fields = found.fields().iter().map(|field| Field::new(field.name(), field.data_type().clone(), true));
        let (columns, count) = (Arc::new(Schema::new(fields.collect::<Vec<_>>())), Arc::new(AtomicU64::new(0)));
        let counter = count.clone();
        let rows = rows.inspect_ok(move |batch| {
            counter.fetch_add(batch.num_rows() as u64, Ordering::Relaxed);
        });
        let table = self.session.store_rows(Box::pin(RecordBatchStreamAdapter::new(found, rows)), columns).await?;
        Ok(MaterializedRows { plan: scan(&table, &names)?, table, rows: count.load(Ordering::Relaxed) })
    }
}

/// Plans tell scans apart by their names, so each gets its own.
fn scan(table: &Arc<dyn TableProvider>, names: &[Column]) -> Result<LogicalPlan> {
    let name = format!("rows_{}", uuid::Uuid::new_v4().simple());
    Ok(rename(LogicalPlanBuilder::scan(name, provider_as_source(table.clone()), None)?.build()?, names)?)
}

//! Runs recursive CTEs: each level is a query of its own over the rows of the last one, as in Spark. Edge.
//!
//! DataFusion's operator reads the last level only once and has no limit of levels. The levels run in the process that plans the
//! query. A plan for the cluster gets their rows as constants.

mod level_plans;

use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;

use arrow::array::{BooleanArray, RecordBatch};
use arrow::compute::filter_record_batch;
use arrow::datatypes::SchemaRef;
use arrow::row::{RowConverter, SortField};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::tree_node::{Transformed, TransformedResult};
use datafusion::common::{Column, TableReference};
use datafusion::datasource::memory::MemorySourceConfig;
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, Projection, RecursiveQuery, TableType};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::{PartitionStream, StreamingTableExec};
use datafusion::physical_plan::{ExecutionPlan, execute_stream};
use datafusion::prelude::SessionContext;
use futures::{TryStreamExt, stream};
use lake_engine_base::batches::shaped;
use lake_engine_base::config::is_for_cluster;
use lake_engine_base::switches::Switches;
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_sql::postgres::is_postgres;
use lake_engine_sql::recursion::max_level;
use lake_engine_unnest::plan_contains;
use lake_macros::async_impl;

use self::level_plans::LevelPlans;
use super::physical_plan;
use crate::operators;

/// Of the rows that a plan for the cluster carries.
pub(crate) const MAX_CARRIED_BYTES: usize = 8 << 20;
/// Spark's `spark.sql.cteRecursionLevelLimit`.
const MAX_SPARK_LEVELS: u64 = 100;
/// PostgreSQL has no limit.
const MAX_POSTGRES_LEVELS: u64 = 100_000;
/// Spark's `spark.sql.cteRecursionRowLimit` is a million, which is less than a large hierarchy has.
const MAX_ROWS: u64 = 100_000_000;

pub(super) fn is_recursive(plan: &LogicalPlan) -> bool {
    plan_contains(plan, &mut |node| matches!(node, LogicalPlan::RecursiveQuery(_)))
}

/// The plan with a scan in the place of each recursion.
pub(super) fn with_scans(session: &SessionContext, plan: LogicalPlan) -> Result<LogicalPlan> {
    let replaced = plan.transform_down_with_subqueries(|node| {
        let LogicalPlan::RecursiveQuery(query) = node else { return Ok(Transformed::no(node)) };
        let name = TableReference::bare("recursion");
        let items = query.schema.iter().map(|(table, field)| {
            Expr::Column(Column::new(Some(name.clone()), field.name())).alias_qualified(table.cloned(), field.name())
        });
        let items: Vec<Expr> = items.collect();
        let source = provider_as_source(Arc::new(Recursion { session: session.clone(), query, limit: None }));
        let scan = LogicalPlanBuilder::scan(name, source, None)?.build()?;
        Ok(Transformed::yes(LogicalPlan::Projection(Projection::try_new(items, Arc::new(scan))?)))
    });
    replaced.data()
}

#[derive(Clone)]
pub(super) struct Recursion {
    session: SessionContext,
    pub(super) query: RecursiveQuery,
    /// No level starts after so many rows.
    limit: Option<usize>,
}

impl Recursion {
    fn check_limits(&self, level: u64, rows: usize) -> Result<()> {
        let state = self.session.state_ref();
        let state = state.read();
        let switches = Switches::of(state.config_options());
        let (default_levels, level_remedy, row_remedy) = match is_postgres(&state) {
            true => (MAX_POSTGRES_LEVELS, "raise lake.max_recursion_levels", "raise lake.max_recursion_rows"),
            false => (
                MAX_SPARK_LEVELS,
                "write MAX RECURSION LEVEL and a number before its AS, or raise spark.sql.cteRecursionLevelLimit",
                "raise spark.sql.cteRecursionRowLimit (in job.toml: max_recursion_rows of [job.engine])",
            ),
        };
        let max_levels = max_level(&self.query.name).or(switches.max_recursion_levels).unwrap_or(default_levels);
        let max_rows = switches.max_recursion_rows.unwrap_or(MAX_ROWS);
        let problem = if level > max_levels {
            format!("{max_levels} levels: end it with a condition, or {level_remedy} [RECURSION_LEVEL_LIMIT_EXCEEDED]")
        } else if rows as u64 > max_rows {
            format!("{max_rows} rows: end it with a condition, or {row_remedy} [RECURSION_ROW_LIMIT_EXCEEDED]")
        } else {
            return Ok(());
        };
        Err(EngineError::invalid(ErrorCode::SqlRuntime, format!("a recursive CTE has more than {problem}")).into())
    }
}

impl fmt::Debug for Recursion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Recursion({})", self.query.name)
    }
}

#[async_impl]
impl TableProvider for Recursion {
    fn schema(&self) -> SchemaRef {
        self.query.schema.inner().clone()
    }

    fn table_type(&self) -> TableType {
        TableType::Temporary
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        _: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let (levels, schema) = (Self { limit, ..self.clone() }, self.query.schema.inner().clone());
        if is_for_cluster(session.config())
            && let Some(batches) = collect_few(levels.execute(session.task_ctx())).await?
        {
            return Ok(MemorySourceConfig::try_new_exec(&[batches], schema, projection.cloned())?);
        }
        Ok(Arc::new(StreamingTableExec::try_new(schema, vec![Arc::new(levels)], projection, [], false, limit)?))
    }
}

impl PartitionStream for Recursion {
    fn schema(&self) -> &SchemaRef {
        self.query.schema.inner()
    }

    fn execute(&self, context: Arc<TaskContext>) -> SendableRecordBatchStream {
        let memory = MemoryConsumer::new("Recursion").register(context.memory_pool());
        let seen = self.query.is_distinct.then(|| SeenRows { rows: HashSet::new(), memory: memory.new_empty() });
        let start = Levels {
            recursion: self.clone(),
            context,
            memory,
            last: Vec::new(),
            level: 0,
            rows: 0,
            seen,
            plans: LevelPlans::default(),
        };
        let levels = stream::try_unfold(start, |levels| Box::pin(levels.advance()));
        let batches =
            levels.map_ok(|batches| stream::iter(batches.into_iter().map(Result::<RecordBatch>::Ok))).try_flatten();
        Box::pin(RecordBatchStreamAdapter::new(self.query.schema.inner().clone(), batches))
    }
}

struct Levels {
    recursion: Recursion,
    context: Arc<TaskContext>,
    memory: MemoryReservation,
    last: Vec<RecordBatch>,
    /// How many have run.
    level: u64,
    plans: LevelPlans,
    rows: usize,
    /// For UNION without ALL.
    seen: Option<SeenRows>,
}

/// The rows of all levels so far, in Arrow's row format.
struct SeenRows {
    rows: HashSet<Box<[u8]>>,
    memory: MemoryReservation,
}

impl SeenRows {
    fn keep_new(&mut self, batch: &RecordBatch) -> Result<RecordBatch> {
        let fields = batch.columns().iter().map(|column| SortField::new(column.data_type().clone()));
        let rows = RowConverter::new(fields.collect())?.convert_columns(batch.columns())?;
        let is_new: BooleanArray = rows.iter().map(|row| Some(self.rows.insert(row.data().into()))).collect();
        let added = rows.iter().zip(is_new.values()).filter(|(_, is_new)| *is_new);
        self.memory.try_grow(added.map(|(row, _)| row.data().len() + 2 * size_of::<Box<[u8]>>()).sum())?;
        Ok(filter_record_batch(batch, &is_new)?)
    }
}

impl Levels {
    /// The rows of the next level, if it has any.
    async fn advance(mut self) -> Result<Option<(Vec<RecordBatch>, Self)>> {
        let Recursion { session, query, limit } = &self.recursion;
        let is_enough = |rows: usize| limit.is_some_and(|limit| rows >= limit);
        if is_enough(self.rows) {
            return Ok(None);
        }
        self.recursion.check_limits(self.level, self.rows)?;
        let plan = operators::substitute(match self.level {
            0 => Box::pin(physical_plan(session, &query.static_term)).await?,
            _ => Box::pin(self.plans.next(session, query, &self.last)).await?,
        })?;
        let (mut rows, mut batches) = (execute_stream(plan, self.context.clone())?, Vec::new());
        let memory = self.memory.new_empty();
        while !is_enough(self.rows) {
            let Some(batch) = rows.try_next().await? else { break };
            let mut batch = shaped(&batch, query.schema.inner())?;
            if let Some(seen) = &mut self.seen {
                batch = seen.keep_new(&batch)?;
            }
            if batch.num_rows() > 0 {
                memory.try_grow(batch.get_array_memory_size()).map_err(|error| {
                    let level = format!(
                        "level {} of a recursive CTE passes the limit of memory: see that the recursion ends",
                        self.level
                    );
                    EngineError::from(error).within(level)
                })?;
                self.rows += batch.num_rows();
                if !is_enough(self.rows) {
                    self.recursion.check_limits(self.level, self.rows)?;
                }
                batches.push(batch);
            }
        }
        (self.last, self.memory, self.level) = (batches.clone(), memory, self.level.saturating_add(1));
        Ok((!batches.is_empty()).then_some((batches, self)))
    }
}

/// `None` for more than a plan can carry.
pub(super) async fn collect_few(mut rows: SendableRecordBatchStream) -> Result<Option<Vec<RecordBatch>>> {
    let (mut batches, mut bytes) = (Vec::new(), 0);
    while let Some(batch) = rows.try_next().await? {
        for column in batch.columns() {
            bytes += column.to_data().get_slice_memory_size()?;
        }
        if bytes > MAX_CARRIED_BYTES {
            return Ok(None);
        }
        batches.push(batch);
    }
    Ok(Some(batches))
}

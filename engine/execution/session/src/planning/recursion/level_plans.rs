//! The plan of the next level of a recursion. Edge.
//!
//! A level of a few rows takes much longer to plan than to run. So in a deep recursion it takes the plan of an earlier level.

use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::compute::concat_batches;
use arrow::datatypes::SchemaRef;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::datasource::memory::MemorySourceConfig;
use datafusion::datasource::source::DataSourceExec;
use datafusion::datasource::{MemTable, provider_as_source};
use datafusion::error::Result;
use datafusion::logical_expr::{LogicalPlan, RecursiveQuery};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::prelude::SessionContext;
use lake_engine_base::batches::shaped;
use lake_engine_base::switches::Switches;
use lake_engine_unnest::plan_contains;

use crate::partition_order::is_small;
use crate::planning::physical_plan;
use crate::planning::subplan::scanned;
use crate::planning::view::PlannedView;

/// So many levels are planned one by one first.
const MIN_LEVELS: usize = 16;
const MAX_ROWS: usize = 1_024;
const MAX_PLANS: usize = 64;

type Plan = Arc<dyn ExecutionPlan>;

#[derive(Default)]
pub(super) struct LevelPlans {
    /// The levels that have run with a plan of their own, and that would allow its reuse.
    small_levels: usize,
    /// By the counts of rows and NULLs in the work table, which the optimizer may rely on.
    plans: HashMap<Vec<usize>, Plan>,
    /// Its scans are known by the addresses of these.
    work_tables: Vec<SchemaRef>,
}

impl LevelPlans {
    pub(super) async fn next(
        &mut self,
        session: &SessionContext,
        query: &RecursiveQuery,
        last: &[RecordBatch],
    ) -> Result<Plan> {
        if self.small_levels < MIN_LEVELS || last.iter().map(RecordBatch::num_rows).sum::<usize>() > MAX_ROWS {
            let plan = Box::pin(physical_plan(session, &self.logical_plan(query, last)?)).await?;
            let is_plain = Switches::of(session.state_ref().read().config_options()).plain;
            self.small_levels += usize::from(!is_plain && is_small(&plan) && !keeps_state(&query.recursive_term));
            return Ok(plan);
        }
        let rows = concat_batches(query.schema.inner(), last)?;
        let counts: Vec<usize> =
            rows.columns().iter().map(|column| column.logical_null_count()).chain([rows.num_rows()]).collect();
        let plan = match self.plans.get(&counts) {
            Some(plan) => plan.clone(),
            None => {
                Box::pin(physical_plan(
                    &without_state(session)?,
                    &self.logical_plan(query, std::slice::from_ref(&rows))?,
                ))
                .await?
            }
        };
        if self.plans.len() < MAX_PLANS {
            self.plans.insert(counts, plan.clone());
        }
        plan.transform_up(|node| self.refill(node, &rows).map(Transformed::yes)).data()
    }

    fn logical_plan(&mut self, query: &RecursiveQuery, last: &[RecordBatch]) -> Result<LogicalPlan> {
        let replaced = query.recursive_term.as_ref().clone().transform_up_with_subqueries(|node| match node {
            LogicalPlan::TableScan(mut scan) if scan.table_name.table() == query.name => {
                let schema = scan.source.schema();
                if !self.is_work_table(&schema) {
                    self.work_tables.push(schema.clone());
                }
                let batches = last.iter().map(|batch| shaped(batch, &schema)).collect::<Result<_, _>>()?;
                scan.source = provider_as_source(Arc::new(MemTable::try_new(schema, vec![batches])?));
                Ok(Transformed::yes(LogicalPlan::TableScan(scan)))
            }
            other => Ok(Transformed::no(other)),
        });
        replaced.data()
    }

    /// The node as it was before any run, with `rows` if it scans the work table.
    fn refill(&self, node: Plan, rows: &RecordBatch) -> Result<Plan> {
        let source = node
            .downcast_ref::<DataSourceExec>()
            .and_then(|scan| scan.data_source().downcast_ref::<MemorySourceConfig>());
        let Some(source) = source.filter(|source| self.is_work_table(&source.original_schema())) else {
            return node.reset_state();
        };
        let schema = source.original_schema();
        let refilled =
            MemorySourceConfig::try_new(&[vec![shaped(rows, &schema)?]], schema, source.projection().clone())?;
        Ok(DataSourceExec::from_data_source(refilled.with_limit(node.fetch())))
    }

    fn is_work_table(&self, schema: &SchemaRef) -> bool {
        self.work_tables.iter().any(|known| Arc::ptr_eq(known, schema))
    }
}

/// Whether its physical plan has rows or values of one run that cannot be reset.
fn keeps_state(term: &LogicalPlan) -> bool {
    plan_contains(term, &mut |node| {
        matches!(node, LogicalPlan::Extension(_) | LogicalPlan::RecursiveQuery(_) | LogicalPlan::Subquery(_))
            || scanned::<PlannedView>(node)
                .is_some_and(|view| keeps_state(&view.plan) || has_dynamic_filters(&view.plan))
    })
}

/// A view is planned in a session of its own, which has them turned on.
fn has_dynamic_filters(view: &LogicalPlan) -> bool {
    plan_contains(view, &mut |node| matches!(node, LogicalPlan::Join(_) | LogicalPlan::Sort(_)))
}

/// Dynamic filters cannot be reset, and several partitions would divide the work table.
fn without_state(session: &SessionContext) -> Result<SessionContext> {
    let mut state = session.state();
    let options = state.config_mut().options_mut();
    options.set("datafusion.optimizer.enable_dynamic_filter_pushdown", "false")?;
    options.execution.target_partitions = 1;
    Ok(SessionContext::new_with_state(state))
}

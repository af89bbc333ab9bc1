//! A part of a query that is planned by itself, and that the rest reads like a table. Edge.
//!
//! The readers are optimized first, which shows what they need. The subplan is then planned once, for all of them.

use std::fmt;
use std::sync::{Arc, OnceLock};

use arrow::datatypes::{Field, Schema, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchema, internal_datafusion_err};
use datafusion::datasource::memory::MemorySourceConfig;
use datafusion::datasource::{DefaultTableSource, provider_as_source};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::{unnormalize_col, unnormalize_cols};
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{
    Expr, LogicalPlan, LogicalPlanBuilder, Projection, TableProviderFilterPushDown, TableType, ident, lit,
};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::{ExecutionPlan, execute_stream};
use datafusion::prelude::{SessionConfig, SessionContext};
use lake_engine_base::config::is_for_cluster;
use lake_engine_base::switches::Switches;
use lake_engine_unnest::shared_rows::SharedId;
use lake_macros::async_impl;
use parking_lot::Mutex;

use super::demand::{Demand, is_comparison};
use super::fallible::{can_guard, guard_columns};
use super::recursion::{Recursion, collect_few};
use super::row_ids::{has_only_ids, in_file_order, parallel, seeded_column};
use super::view::reads_view;
use super::{OptimizedPlan, columns};
use crate::operators;
use crate::planning::view::PlannedView;
use crate::subplan_exec::SubplanExec;

/// Its columns are named by their positions.
pub(super) struct Subplan {
    pub(super) kind: SubplanKind,
    session: SessionContext,
    pub(super) plan: LogicalPlan,
    schema: SchemaRef,
    demands: Mutex<Vec<Demand>>,
    reader: OnceLock<Arc<dyn ExecutionPlan>>,
}

pub(super) enum SubplanKind {
    Plain,
    /// It takes no conditions from its readers.
    Materialized,
    /// `ordered` runs in the place of its plan if the column `id` is read.
    RowIds {
        ordered: Box<LogicalPlan>,
        id: usize,
    },
}

/// Plans the subplans that the query reads. In `subplans`, each comes before its readers.
pub(super) async fn plan_all(root: &OptimizedPlan, subplans: &[Arc<Subplan>]) -> Result<()> {
    note_demands(&root.plan, root.state.config(), Readers::Once)?;
    let mut needed = Vec::new();
    for subplan in subplans.iter().rev() {
        let demands = subplan.demands.lock().clone();
        let Some(demand) = Demand::union(&demands) else { continue };
        let optimized = subplan.optimize(&demand)?;
        note_demands(
            &optimized.plan,
            optimized.state.config(),
            if demand.is_recursive { Readers::BelowLevels } else { Readers::Once },
        )?;
        let id = (demands.len() > 1 || demand.is_recursive).then(SharedId::allocate);
        needed.push((subplan, optimized, id, demand));
    }
    while let Some((subplan, optimized, id, demand)) = needed.pop() {
        let is_carried = demand.is_recursive && is_for_cluster(optimized.state.config());
        let plan = match Box::pin(subplan.parallel_ids(&demand)).await? {
            Some(plan) => plan,
            None => optimized.physical_plan().await?,
        };
        let mut reader: Arc<dyn ExecutionPlan> = Arc::new(SubplanExec::new(id, plan));
        // Workers must get the rows that the levels see here.
        if is_carried {
            let rows = execute_stream(operators::substitute(reader.clone())?, subplan.session.task_ctx())?;
            if let Some(batches) = collect_few(rows).await? {
                reader = MemorySourceConfig::try_new_exec(&[batches], reader.schema(), None)?;
            }
        }
        subplan.reader.get_or_init(|| reader);
    }
    Ok(())
}

impl Subplan {
    pub(super) fn new(kind: SubplanKind, session: &SessionContext, plan: LogicalPlan) -> Result<Self> {
        let analyzed = columns(session, &plan)?;
        let fields = analyzed.fields().iter().enumerate();
        let fields: Vec<Field> =
            fields.map(|(at, field)| field.as_ref().clone().with_name(column_name(at)).with_nullable(true)).collect();
        let schema = Arc::new(Schema::new_with_metadata(fields, analyzed.metadata().clone()));
        Ok(Self { kind, session: session.clone(), plan, schema, demands: Mutex::default(), reader: OnceLock::new() })
    }

    /// The plan in which several tasks number its rows, if they can.
    async fn parallel_ids(&self, demand: &Demand) -> Result<Option<Arc<dyn ExecutionPlan>>> {
        let SubplanKind::RowIds { ordered, id } = &self.kind else { return Ok(None) };
        let config = self.session.copied_config();
        let is_wanted = is_for_cluster(&config)
            && !Switches::of(config.options()).plain
            && demand.columns.contains(id)
            && demand.limit.is_none();
        // Other subplans know only the demand of its own plan.
        let reads_subplan = ordered.exists(|node| Ok(scanned::<Subplan>(node).is_some()))?
            || reads_view(ordered, &|view| view.has_subplans)?;
        if !is_wanted || reads_subplan || demand.is_recursive || !has_only_ids(ordered) {
            return Ok(None);
        }
        // A condition may be about the ids, which are not final in these plans.
        let mut demand = demand.clone();
        demand.filters.retain(|filter| filter.column_refs().iter().all(|column| column.name != column_name(*id)));
        if guard_columns(ordered, &self.demands.lock())? != **ordered {
            return Ok(None);
        }
        let rows = self.optimize(&demand)?.physical_plan().await?;
        let ids =
            self.optimize(&Demand { columns: [*id].into(), filters: Vec::new(), ..demand })?.physical_plan().await?;
        let Some((rows, ids)) = parallel::split(&rows, &ids, config.target_partitions())? else { return Ok(None) };
        let offsets = parallel::offsets(self.scan_last_column(ids)?)?;
        parallel::add_offsets(rows, OptimizedPlan::new(&self.session, offsets)?.physical_plan().await?).map(Some)
    }

    /// A scan of the last column of a finished plan.
    fn scan_last_column(&self, plan: Arc<dyn ExecutionPlan>) -> Result<LogicalPlan> {
        let last = plan.schema().fields().len() - 1;
        let column: PhysicalExprRef = Arc::new(Column::new(plan.schema().field(last).name(), last));
        let plan: Arc<dyn ExecutionPlan> =
            Arc::new(SubplanExec::new(None, Arc::new(ProjectionExec::try_new([(column, column_name(0))], plan)?)));
        let (kind, session, schema) = (SubplanKind::Materialized, self.session.clone(), plan.schema());
        let table = Self {
            kind,
            session,
            plan: LogicalPlan::default(),
            schema,
            demands: Mutex::default(),
            reader: plan.into(),
        };
        LogicalPlanBuilder::scan("finished", provider_as_source(Arc::new(table)), None)?.build()
    }

    fn optimize(&self, demand: &Demand) -> Result<OptimizedPlan> {
        let (session, plan) = match &self.kind {
            SubplanKind::RowIds { ordered, id }
                if demand.columns.range(id..).next().is_some() || seeded_column(ordered).is_some() =>
            {
                (in_file_order(&self.session), ordered.as_ref())
            }
            _ => (self.session.clone(), &self.plan),
        };
        let plan = guard_columns(plan, &self.demands.lock())?;
        let mut plan = LogicalPlanBuilder::from(renamed(plan, &DFSchema::try_from(self.schema.clone())?)?);
        if let Some(filter) = conjunction(demand.filters.clone()) {
            plan = plan.filter(filter)?;
        }
        if demand.limit.is_some() {
            plan = plan.limit(0, demand.limit)?;
        }
        // A spill file cannot count rows without columns.
        let items =
            demand.columns.iter().map(|at| ident(column_name(*at))).chain(demand.columns.is_empty().then(|| lit(true)));
        Ok(OptimizedPlan::new(&session, plan.project(items)?.build()?)?)
    }
}

impl fmt::Debug for Subplan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Subplan")
    }
}

#[async_impl]
impl TableProvider for Subplan {
    fn schema(&self) -> SchemaRef {
        self.schema.clone()
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> Result<Vec<TableProviderFilterPushDown>> {
        let schema = DFSchema::try_from(self.schema.clone())?;
        let is_useful = |filter: &Expr| is_comparison(filter) || can_guard(&unnormalize_col(filter.clone()), &schema);
        let support = |filter: &&Expr| match is_useful(filter) && !matches!(self.kind, SubplanKind::Materialized) {
            true => TableProviderFilterPushDown::Inexact,
            false => TableProviderFilterPushDown::Unsupported,
        };
        Ok(filters.iter().map(support).collect())
    }

    async fn scan(
        &self,
        _: &dyn Session,
        projection: Option<&Vec<usize>>,
        _: &[Expr],
        _: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let reader = self.reader.get().ok_or_else(|| internal_datafusion_err!("a subplan has an unknown reader"))?;
        let mut items: Vec<(PhysicalExprRef, String)> = Vec::new();
        for position in projection.cloned().unwrap_or_else(|| (0..self.schema.fields().len()).collect()) {
            let name = column_name(position);
            items.push((Arc::new(Column::new_with_schema(&name, &reader.schema())?), name));
        }
        Ok(Arc::new(ProjectionExec::try_new(items, reader.clone())?))
    }
}

/// The table that the node scans, if it is a `T`.
pub(super) fn scanned<T: TableProvider>(node: &LogicalPlan) -> Option<&T> {
    let LogicalPlan::TableScan(scan) = node else { return None };
    scan.source.downcast_ref::<DefaultTableSource>()?.table_provider.downcast_ref()
}

/// The first columns of the plan, under the names of `schema`.
pub(super) fn renamed(plan: LogicalPlan, schema: &DFSchema) -> Result<LogicalPlan> {
    let pairs = plan.schema().columns().into_iter().zip(schema.columns());
    let items = pairs.map(|(own, wanted)| match own == wanted {
        true => Expr::Column(own),
        false => Expr::Column(own).alias_qualified(wanted.relation, wanted.name),
    });
    Projection::try_new(items.collect(), Arc::new(plan)).map(LogicalPlan::Projection)
}

/// How the scans of a plan run.
#[derive(Clone, Copy, PartialEq)]
enum Readers {
    Once,
    /// In each level of a recursion. These are not optimized yet, so they may need everything.
    Levels,
    /// Once, for a subplan that such levels read.
    BelowLevels,
}

fn note_demands(plan: &LogicalPlan, config: &SessionConfig, readers: Readers) -> Result<()> {
    let visited = plan.apply_with_subqueries(|node| {
        let LogicalPlan::TableScan(scan) = node else { return Ok(TreeNodeRecursion::Continue) };
        if let Some(subplan) = scanned::<Subplan>(node) {
            subplan.demands.lock().push(Demand { is_recursive: readers != Readers::Once, ..Demand::from_scan(scan) });
        } else if let Some(recursion) = scanned::<Recursion>(node) {
            note_demands(&LogicalPlan::RecursiveQuery(recursion.query.clone()), config, Readers::Levels)?;
        } else if let Some(view) = scanned::<PlannedView>(node).filter(|view| view.has_subplans) {
            if readers == Readers::Levels {
                note_demands(&view.plan, config, readers)?;
            } else {
                let query =
                    view.query(scan.projection.as_ref(), &unnormalize_cols(scan.filters.clone()), scan.fetch)?;
                let optimized = OptimizedPlan::new(&view.session(config)?, query)?;
                note_demands(&optimized.plan, optimized.state.config(), readers)?;
            }
        }
        Ok(TreeNodeRecursion::Continue)
    });
    visited.map(drop)
}

pub(super) fn column_name(position: usize) -> String {
    format!("_{position}")
}

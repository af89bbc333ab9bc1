//! A planned view as a table of the query that reads it. Edge.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::Column;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::datasource::source_as_provider;
use datafusion::error::Result as DataFusionResult;
use datafusion::logical_expr::{
    Expr, LogicalPlan, LogicalPlanBuilder, TableProviderFilterPushDown, TableScan, TableType,
};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::prelude::{SessionConfig, SessionContext};
use lake_engine_base::plan_limits::PlanSize;
use lake_engine_base::redaction::Redaction;
use lake_engine_base::{EngineError, Result, switches};
use lake_engine_unnest::determinism::view_type;
use lake_engine_unnest::shared_rows::SharedId;
use lake_job::{Language, TableName};
use lake_macros::async_impl;
use lake_proto::ErrorClass;

use crate::partition_order::{is_serial, serial};
use crate::planning::OptimizedPlan;
use crate::session::{for_workers, is_for_cluster};
use crate::{leakproof, planning, security_barrier, subplan_exec};

/// What a scan of a view reads.
#[derive(Clone)]
pub struct PlannedView {
    /// The same for all scans of the view in one statement.
    pub id: SharedId,
    /// Whether the query around it has put subplans into its plan, and plans these.
    pub has_subplans: bool,
    pub name: TableName,
    pub language: Language,
    pub context: SessionContext,
    pub plan: LogicalPlan,
    /// With the views that it reads.
    pub size: PlanSize,
    /// The plan has a value of `now()` or its like, and no later one is equal to it.
    pub has_time: bool,
    pub schema: SchemaRef,
    /// The columns that a view was made with, which have their metadata.
    pub declared: Option<SchemaRef>,
    /// The same view with the types that only PostgreSQL's language has, where its query gives some.
    pub in_postgres: Option<Arc<Self>>,
    /// The stored tables and views that it reads, also through other views.
    pub inputs: BTreeSet<TableName>,
    /// Set when it is a security barrier: the columns whose comparisons may be pushed into its plan.
    pub comparable: Option<Vec<String>>,
    /// The positions of the columns that were not granted to its reader. Its plan has NULL in their place.
    pub denied_columns: Vec<usize>,
}

impl PlannedView {
    /// A view that hides nothing from its reader.
    pub fn new(name: &TableName, language: Language, context: SessionContext, plan: LogicalPlan) -> Result<Self> {
        let (schema, size) = (planning::columns(&context, &plan)?, PlanSize::measure(&plan, view_size)?);
        let (declared, in_postgres, inputs, comparable, denied_columns) = Default::default();
        let name = name.clone();
        Ok(Self {
            name,
            language,
            context,
            plan,
            size,
            id: SharedId::allocate(),
            has_subplans: false,
            has_time: false,
            schema,
            declared,
            in_postgres,
            inputs,
            comparable,
            denied_columns,
        })
    }

    /// What a plan gives may be NULL in fewer places than it says.
    pub fn nullable(self) -> Self {
        let fields: Vec<Field> =
            self.schema.fields().iter().map(|field| field.as_ref().clone().with_nullable(true)).collect();
        Self { schema: Arc::new(Schema::new_with_metadata(fields, self.schema.metadata().clone())), ..self }
    }

    /// Whether all languages compare the values of a column in the same way. They differ about NaN and -0.0.
    fn compares_alike(&self, column: &Column) -> bool {
        let kind = self.schema.field_with_name(&column.name).map(Field::data_type);
        kind.is_ok_and(|kind| kind.is_integer() || kind.is_decimal() || kind.is_string() || *kind == DataType::Date32)
    }

    fn check_columns(&self, projection: Option<&Vec<usize>>, filters: &[Expr]) -> Result<()> {
        let compared: Vec<usize> = filters
            .iter()
            .flat_map(Expr::column_refs)
            .filter_map(|column| self.schema.index_of(&column.name).ok())
            .collect();
        let is_read =
            |at: &&usize| compared.contains(at) || projection.is_none_or(|projection| projection.contains(at));
        let Some(column) = self.denied_columns.iter().find(is_read).and_then(|at| self.schema.fields().get(*at)) else {
            return Ok(());
        };
        let (table, column) = (&self.name, column.name());
        let message = format!(
            "permission denied for column {column} of table {table}: select only the columns that were granted"
        );
        Err(EngineError::new(ErrorClass::Denied, "no-right", message))
    }

    /// The same view for a reader from whom it may hide rows.
    pub fn with_barrier(&self) -> Self {
        Self {
            comparable: Some(leakproof::comparable_columns(&self.plan, &self.schema, view_plan)),
            in_postgres: self.in_postgres.as_ref().map(|view| Arc::new(view.with_barrier())),
            ..self.clone()
        }
    }

    pub const fn is_barrier(&self) -> bool {
        self.comparable.is_some()
    }

    /// Keeps values out of the errors of the current statement, if an expression of the view may fail on a row that it hides.
    pub fn redact_errors(&self) {
        if self.is_barrier() && leakproof::can_fail(&self.plan, view_plan) {
            Redaction::current().enable();
        }
    }

    /// Its own session, for the place and with the engine settings of the query that reads it.
    pub(crate) fn session(&self, reader: &SessionConfig) -> Result<SessionContext> {
        let mut context = switches::inherit(&self.context, reader)?;
        if is_for_cluster(reader) {
            context = for_workers(&context, reader.options());
        }
        Ok(if is_serial(reader) { serial(&context) } else { context })
    }

    /// The same view over a plan with subplans, which would hide from [`Self::redact_errors`] what may fail.
    pub(crate) fn with_subplans(&self, plan: LogicalPlan) -> Self {
        self.redact_errors();
        Self { plan, has_subplans: true, ..self.clone() }
    }

    /// The query that a scan stands for.
    pub(crate) fn query(
        &self,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> DataFusionResult<LogicalPlan> {
        self.check_columns(projection, filters)?;
        self.redact_errors();
        let mut plan = LogicalPlanBuilder::from(self.plan.clone());
        if let Some(filter) = filters.iter().cloned().reduce(Expr::and) {
            plan = plan.filter(filter)?;
        }
        if let Some(projection) = projection {
            let names = projection.iter().filter_map(|at| self.schema.fields().get(*at));
            plan = plan.project(names.map(|field| Expr::Column(Column::new_unqualified(field.name()))))?;
        }
        if let Some(limit) = limit {
            plan = plan.limit(0, Some(limit))?;
        }
        plan.build()
    }
}

impl fmt::Debug for PlannedView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "View({})", self.name)
    }
}

#[async_impl]
impl TableProvider for PlannedView {
    fn schema(&self) -> SchemaRef {
        self.schema.clone()
    }

    fn table_type(&self) -> TableType {
        view_type(&self.plan)
    }

    /// Those that mean the same in every language are evaluated here, too, so that tables leave out files.
    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> DataFusionResult<Vec<TableProviderFilterPushDown>> {
        let support = |filter: &&Expr| {
            let may_leak = self.comparable.as_ref().is_some_and(|columns| !leakproof::is_leakproof(filter, columns));
            if !is_plain(filter) || may_leak {
                TableProviderFilterPushDown::Unsupported
            } else if self.is_barrier() && filter.column_refs().iter().all(|column| self.compares_alike(column)) {
                // Above a barrier it would be evaluated, and its rows estimated, a second time.
                TableProviderFilterPushDown::Exact
            } else {
                TableProviderFilterPushDown::Inexact
            }
        };
        Ok(filters.iter().map(support).collect())
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> DataFusionResult<Arc<dyn ExecutionPlan>> {
        let (session, query) = (self.session(session.config())?, self.query(projection, filters, limit)?);
        let plan = subplan_exec::close(match self.has_subplans {
            true => Box::pin(OptimizedPlan::new(&session, query)?.physical_plan()).await?,
            false => Box::pin(planning::physical_plan(&session, &query)).await?,
        })?;
        Ok(if self.is_barrier() { security_barrier::protect(plan) } else { plan })
    }
}

/// The size of the view that the scan reads, if it reads one.
pub fn view_size(scan: &TableScan) -> Option<PlanSize> {
    let provider = source_as_provider(&scan.source).ok()?;
    provider.downcast_ref::<PlannedView>().map(|view| view.size)
}

/// The plan behind the table, if that is a view.
pub fn view_plan(provider: &dyn TableProvider) -> Option<&LogicalPlan> {
    provider.downcast_ref::<PlannedView>().map(|view| &view.plan)
}

/// Whether the plan reads such a view, also through subqueries and other views.
pub fn reads_view(plan: &LogicalPlan, is_wanted: &dyn Fn(&PlannedView) -> bool) -> DataFusionResult<bool> {
    let mut is_read = false;
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node
            && let Ok(rows) = source_as_provider(&scan.source)
            && let Some(view) = rows.downcast_ref::<PlannedView>()
        {
            is_read = is_read || is_wanted(view) || reads_view(&view.plan, is_wanted)?;
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(is_read)
}

/// Whether it only compares columns and values: casts and functions have other results in another language.
fn is_plain(filter: &Expr) -> bool {
    let is_other = |node: &Expr| {
        Ok(!matches!(
            node,
            Expr::Column(_)
                | Expr::Literal(..)
                | Expr::BinaryExpr(_)
                | Expr::Not(_)
                | Expr::IsNull(_)
                | Expr::IsNotNull(_)
                | Expr::InList(_)
                | Expr::Between(_)
        ))
    };
    filter.exists(is_other).is_ok_and(|has_other| !has_other)
}

//! A cached query as a table, which keeps its rows if they could differ in another run. Edge.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use datafusion::catalog::TableProvider;
use datafusion::common::tree_node::{TreeNode as _, TreeNodeRecursion};
use datafusion::datasource::{provider_as_source, source_as_provider};
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, Volatility};
use datafusion::prelude::SessionContext;
use lake_engine_base::Result;
use lake_engine_base::dialect::EvalMode;
use lake_engine_delta::DeltaTableProvider;
use lake_engine_files::spark::FileTable;
use lake_engine_unnest::determinism::is_deterministic;
use lake_job::{Language, TableName};
use parking_lot::Mutex;

use super::names::Names;
use super::view::{self, Planned, PlannedView};
use crate::statement::query::Query;
use crate::warehouse::cached_rows::{CachedTable, RowSlot};
use crate::warehouse::placement::Placer;

/// Aggregates whose result depends on the order in which rows arrive.
pub const ORDER_SENSITIVE: [&str; 6] =
    ["first_value", "last_value", "spark_collect_list", "spark_collect_set", "array_agg", "string_agg"];

/// What a session has cached under one name.
pub(crate) struct CacheEntry {
    /// The query, with the settings and functions that the session had then. `None` for a view, which has its own.
    pub(crate) query: Option<(SessionContext, Query)>,
    pub(crate) slot: Mutex<Arc<RowSlot>>,
    /// Views may still name a query that is no longer cached.
    pub(crate) is_enabled: AtomicBool,
}

impl CacheEntry {
    pub(crate) fn new(query: Option<(SessionContext, Query)>) -> Arc<Self> {
        Arc::new(Self { query, slot: Mutex::default(), is_enabled: AtomicBool::new(true) })
    }

    /// The cached rows, or a table that caches them at its first scan.
    pub(crate) async fn table(&self, names: &Arc<Names>, name: &TableName) -> Result<Option<Arc<dyn TableProvider>>> {
        if self.query.is_none() && !names.is_own(name) {
            names.admit(name)?;
            // The catalogue has tables of plain files among its views. They may have gone with their schema.
            if !names.sight.objects.views.contains_key(name) {
                return Box::pin(names.find_uncached(name)).await;
            }
        }
        let slot = self.slot.lock().clone();
        if let Some(table) = slot.get() {
            return Ok(Some(Arc::new(table.clone())));
        }
        let Some(source) = Box::pin(self.source(names, name)).await? else { return Ok(None) };
        let inputs = Inputs::from_table(&source)?;
        let file_scan = source.is::<FileTable>().then(|| scan_as_view(names, source.clone())).transpose()?;
        let source = file_scan.clone().unwrap_or(source);
        if !inputs.may_differ || !source.is::<PlannedView>() || !self.is_enabled.load(Ordering::Relaxed) {
            return Ok(Some(source));
        }
        let placer = Placer::new(names.warehouse.clone(), names.caller.user.clone(), Arc::default());
        Ok(Some(Arc::new(CachedTable::pending(source, inputs.tables, file_scan, slot, placer))))
    }

    async fn source(&self, names: &Arc<Names>, name: &TableName) -> Result<Option<Arc<dyn TableProvider>>> {
        let Some((context, query)) = &self.query else { return Box::pin(names.find_uncached(name)).await };
        let context = SessionContext::new_with_state(context.state());
        let mut planned = Box::pin(view::plan(context, names, query)).await?;
        planned.plan = view::with_columns(planned.plan, &[])?;
        view::unnamed(Language::Spark, planned).map(Some)
    }

    /// Queries that are reading the rows keep them to their end.
    pub(crate) fn clear(&self) {
        *self.slot.lock() = Arc::default();
    }
}

/// Only the rows of a query can be cached.
fn scan_as_view(names: &Names, table: Arc<dyn TableProvider>) -> Result<Arc<dyn TableProvider>> {
    let context = names.warehouse.context(Language::Spark, names.time_zone(), EvalMode::Ansi)?;
    let plan = LogicalPlanBuilder::scan("cached", provider_as_source(table), None)?.build()?;
    view::unnamed(Language::Spark, Planned { context, plan, has_time: false })
}

/// What decides the rows of a query.
#[derive(Default)]
struct Inputs {
    /// The folders of the tables that it reads.
    tables: BTreeSet<String>,
    /// Whether the same versions of these tables may give other rows.
    may_differ: bool,
}

impl Inputs {
    fn from_table(table: &Arc<dyn TableProvider>) -> Result<Self> {
        let mut inputs = Self::default();
        inputs.add_table(table)?;
        Ok(inputs)
    }

    fn add_table(&mut self, table: &Arc<dyn TableProvider>) -> datafusion::error::Result<()> {
        if let Some(delta) = table.downcast_ref::<DeltaTableProvider>() {
            self.tables.extend(delta.table().map(|table| table.location().to_string()));
        } else if let Some(files) = table.downcast_ref::<FileTable>() {
            self.may_differ = true;
            self.tables.extend(files.locations().iter().map(|location| location.url.clone()));
        } else if let Some(view) = table.downcast_ref::<PlannedView>() {
            self.may_differ |= view.has_time || !is_deterministic(&view.plan);
            view.plan.apply_with_subqueries(|node| self.add_node(node))?;
        } else {
            self.may_differ = true;
            self.tables.extend(table.downcast_ref::<CachedTable>().into_iter().flat_map(|rows| rows.tables.clone()));
        }
        Ok(())
    }

    fn add_node(&mut self, node: &LogicalPlan) -> datafusion::error::Result<TreeNodeRecursion> {
        match node {
            LogicalPlan::TableScan(scan) => self.add_table(&source_as_provider(&scan.source)?)?,
            // They choose among equal rows.
            LogicalPlan::Limit(_) | LogicalPlan::Window(_) => self.may_differ = true,
            _ => {}
        }
        node.apply_expressions(|expression| {
            self.may_differ |= expression.exists(|part| Ok(is_nondeterministic(part)))?;
            Ok(TreeNodeRecursion::Continue)
        })
    }
}

fn is_nondeterministic(expression: &Expr) -> bool {
    match expression {
        Expr::ScalarFunction(call) => call.func.signature().volatility == Volatility::Volatile,
        Expr::AggregateFunction(call) => ORDER_SENSITIVE.contains(&call.func.name()),
        _ => false,
    }
}

//! Queries and views whose rows a session keeps, as Spark's `cache()` does. Edge.
//!
//! Rows are kept from their first scan until the session writes a table that they came from. A query that gives the same rows
//! again anyway is not cached, so it can still skip files and run on a cluster. `rows` stores them.

mod rows;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arrow::datatypes::SchemaRef;
use datafusion::catalog::TableProvider;
use datafusion::common::tree_node::{TreeNode as _, TreeNodeRecursion};
use datafusion::datasource::source_as_provider;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::logical_expr::{Expr, LogicalPlan, Volatility};
use datafusion::prelude::SessionContext;
use lake_engine_base::Result;
use lake_engine_delta::DeltaTableProvider;
use lake_engine_files::spark::FileTable;
use lake_engine_tables::catalog::Edit;
use lake_job::{Language, TableName};
use parking_lot::Mutex;

pub(crate) use self::rows::CachedTable;
use self::rows::RowSlot;
use super::bound::BoundStatement;
use super::file_tables::FileStorage;
use super::names::Names;
use super::query::Query;
use super::session::Session;
use super::view::{self, PlannedView};
use super::{Upkeep, Work};

/// Aggregates whose result depends on the order in which rows arrive.
pub const ORDER_SENSITIVE: [&str; 6] =
    ["first_value", "last_value", "spark_collect_list", "spark_collect_set", "array_agg", "string_agg"];

/// What a session has cached under one name.
pub(super) struct CacheEntry {
    /// The query, with the settings and functions that the session had then. `None` for a view, which has its own.
    query: Option<(SessionContext, Query)>,
    slot: Mutex<Arc<RowSlot>>,
    /// Views may still name a query that is no longer cached.
    is_enabled: AtomicBool,
}

impl CacheEntry {
    fn new(query: Option<(SessionContext, Query)>) -> Arc<Self> {
        Arc::new(Self { query, slot: Mutex::default(), is_enabled: AtomicBool::new(true) })
    }

    /// The cached rows, or a table that caches them at its first scan.
    pub(super) async fn table(&self, names: &Arc<Names>, name: &TableName) -> Result<Option<Arc<dyn TableProvider>>> {
        if self.query.is_none() && !names.is_own(name) {
            names.admit(name)?;
        }
        let slot = self.slot.lock().clone();
        if let Some(table) = slot.get() {
            return Ok(Some(Arc::new(table.clone())));
        }
        let Some(source) = Box::pin(self.source(names, name)).await? else { return Ok(None) };
        let inputs = Inputs::from_table(&source)?;
        if !inputs.may_differ || !source.is::<PlannedView>() || !self.is_enabled.load(Ordering::Relaxed) {
            return Ok(Some(source));
        }
        Ok(Some(Arc::new(CachedTable::pending(source, inputs.tables, slot, names.warehouse.share()))))
    }

    async fn source(&self, names: &Arc<Names>, name: &TableName) -> Result<Option<Arc<dyn TableProvider>>> {
        let Some((context, query)) = &self.query else { return Box::pin(names.find_uncached(name)).await };
        let context = SessionContext::new_with_state(context.state());
        let mut planned = Box::pin(view::plan(context, names, query)).await?;
        planned.plan = view::with_columns(planned.plan, &[])?;
        view::unnamed(Language::Spark, planned).map(Some)
    }

    /// Queries that are reading the rows keep them to their end.
    pub(super) fn clear(&self) {
        *self.slot.lock() = Arc::default();
    }
}

impl Session {
    /// Makes a query a table of this session, which keeps the rows of its first scan. Returns `false`, and does
    /// nothing, for a query that gives the same rows again anyway.
    ///
    /// # Errors
    /// As [`Self::relation`].
    pub async fn cache_query(&self, name: TableName, query: lake_syntax::Query) -> Result<bool> {
        let entry = CacheEntry::new(Some((SessionContext::new_with_state(self.context.state()), query.into())));
        let names = self.names().await?;
        let table = Box::pin(entry.table(&names, &name)).await?;
        let is_cached = table.is_some_and(|table| table.is::<CachedTable>());
        if is_cached {
            self.caches.lock().insert(name, entry);
        }
        Ok(is_cached)
    }

    /// Keeps rows as a table with these columns, until that is dropped.
    ///
    /// # Errors
    /// Those of the rows, and of the disk.
    pub async fn store_rows(
        &self,
        rows: SendableRecordBatchStream,
        columns: SchemaRef,
    ) -> Result<Arc<dyn TableProvider>> {
        self.exposure.has_checkpoints.store(true, Ordering::Relaxed);
        Ok(Arc::new(Box::pin(CachedTable::from_rows(rows, columns, self.warehouse.share())).await?))
    }

    /// Has a view keep the rows of its next scan, until it is replaced or dropped. A table is only noted as cached.
    pub fn cache_table(&self, name: TableName) {
        self.caches.lock().entry(name).or_insert_with(|| CacheEntry::new(None));
    }

    /// Whether this table or view was cached.
    pub fn is_cached(&self, name: &TableName) -> bool {
        self.caches.lock().contains_key(name)
    }

    /// Frees the rows of a cached query, which runs for each scan from now on.
    pub fn disable_cache(&self, name: &TableName) {
        if let Some(entry) = self.caches.lock().get(name) {
            entry.is_enabled.store(false, Ordering::Relaxed);
            entry.clear();
        }
    }

    /// Undoes [`Self::cache_table`] or [`Self::cache_query`].
    pub fn uncache(&self, name: &TableName) {
        self.caches.lock().remove(name);
    }

    /// Undoes each [`Self::cache_table`].
    pub fn uncache_tables(&self) {
        self.caches.lock().retain(|_, entry| entry.query.is_some());
    }

    /// Whether planning a query may run another one.
    pub(super) fn has_pending_cache(&self) -> bool {
        let is_pending = |entry: &Arc<CacheEntry>| entry.slot.lock().get().is_none();
        self.caches.lock().values().any(is_pending)
    }

    /// The folder of the table that a statement is about to change, if any cache could depend on it.
    pub(super) async fn changed_location(&self, statement: &BoundStatement) -> Option<String> {
        let name = match statement {
            BoundStatement::DropTable { name, .. }
            | BoundStatement::Refresh(name)
            | BoundStatement::Rename { from: name, .. }
            | BoundStatement::Maintenance(Upkeep { table: name, work: Work::Restore { .. }, .. }) => name,
            _ => statement.written_table()?,
        };
        Box::pin(self.location_for_caches(name)).await
    }

    /// Drops what a statement that has succeeded makes outdated. `location` is from [`Self::changed_location`].
    pub(super) fn invalidate_caches(&self, statement: &BoundStatement, location: Option<&str>) {
        if let BoundStatement::CreateView { name, .. }
        | BoundStatement::DropTable { name, .. }
        | BoundStatement::EditCatalog { edit: Edit::DropView { name, .. }, .. } = statement
        {
            self.uncache(name);
        }
        if let BoundStatement::Refresh(name) = statement
            && let Some(entry) = self.caches.lock().get(name)
        {
            entry.clear();
        }
        self.caches_reading(location).iter().for_each(|entry| entry.clear());
    }

    fn caches_reading(&self, location: Option<&str>) -> Vec<Arc<CacheEntry>> {
        let Some(location) = location else { return Vec::new() };
        let reads =
            |entry: &&Arc<CacheEntry>| entry.slot.lock().get().is_some_and(|rows| rows.tables.contains(location));
        self.caches.lock().values().filter(reads).cloned().collect()
    }

    /// A table that does not open is for the statement itself to report.
    async fn location_for_caches(&self, name: &TableName) -> Option<String> {
        if self.caches.lock().is_empty() {
            return None;
        }
        let sight = self.sight().await.ok()?;
        if let Some((storage, _)) = FileStorage::find(&sight.objects, name) {
            return Some(storage.location);
        }
        let table = sight.open(&self.warehouse.tables, name).await.ok()??;
        Some(table.location().to_string())
    }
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
            self.may_differ |= view.has_time;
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

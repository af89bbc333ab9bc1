//! Queries and views whose rows a session keeps, as Spark's `cache()` does. Edge.
//!
//! Rows are kept from their first scan until the session writes a table that they came from. A query that gives the same rows
//! again anyway is not cached, so it can still skip files and run on a cluster.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use arrow::datatypes::{Fields, Schema, SchemaRef};
use datafusion::catalog::TableProvider;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use lake_engine_base::Result;
use lake_engine_session::planning;
use lake_engine_tables::catalog::Edit;
use lake_job::TableName;
use lake_proto::store_url;
use url::Url;

use super::Session;
use crate::planner::cache::CacheEntry;
use crate::statement::bound::BoundStatement;
use crate::warehouse::cached_rows::CachedTable;
use crate::{Upkeep, Work};
use lake_engine_tables::catalog::FileStorage;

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

    /// Has workers compute a large plan, and keep its rows as such a table. Gives their number, too. `None` leaves it to the caller.
    ///
    /// # Errors
    /// Those of the plan.
    pub async fn store_on_workers(
        &self,
        context: &SessionContext,
        plan: &LogicalPlan,
        label: &str,
    ) -> Result<Option<(Arc<dyn TableProvider>, u64)>> {
        if !self.has_own_workers() {
            return Ok(None);
        }
        self.exposure.has_checkpoints.store(true, Ordering::Relaxed);
        let columns = planning::columns(context, plan)?;
        let fields: Fields = columns.fields().iter().map(|field| field.as_ref().clone().with_nullable(true)).collect();
        let (placer, columns) = (self.placer(), Arc::new(Schema::new(fields)));
        let Some(files) = self.redaction().scope(Box::pin(placer.materialize(context, plan, columns, label))).await?
        else {
            return Ok(None);
        };
        let rows = files.rows();
        Ok(Some((Arc::new(CachedTable::new(Arc::new(files))), rows)))
    }

    /// Has a view or a table of plain files keep the rows of its next scan. A Delta table is only noted as cached.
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

    /// Drops the cached rows of stored tables and views that read files at or below a path.
    pub fn refresh_cached_tables(&self, path: &str) {
        let url = Url::parse(&store_url::canonical(path)).ok().or_else(|| Url::from_file_path(path).ok());
        let Some(url) = url else { return };
        let folder = format!("{}/", url.as_str().trim_end_matches('/'));
        let is_below = |location: &String| format!("{location}/").starts_with(&folder);
        let caches = self.caches.lock().clone();
        for (name, entry) in &caches {
            let is_outdated = entry.slot.lock().get().is_some_and(|rows| rows.tables.iter().any(is_below));
            // A temporary view may have listed its files when it was made.
            if is_outdated && entry.query.is_none() && !self.views.lock().contains_key(name) {
                entry.clear();
            }
        }
    }

    /// Whether planning a query may run another one.
    pub(crate) fn has_pending_cache(&self) -> bool {
        let is_pending = |entry: &Arc<CacheEntry>| entry.slot.lock().get().is_none();
        self.caches.lock().values().any(is_pending)
    }

    /// The folder of the table that a statement is about to change, if any cache could depend on it.
    pub(crate) async fn changed_location(&self, statement: &BoundStatement) -> Option<String> {
        let name = match statement {
            BoundStatement::DropTable { name, .. }
            | BoundStatement::Refresh(name, _)
            | BoundStatement::Rename { from: name, .. }
            | BoundStatement::Maintenance(Upkeep { table: name, work: Work::Restore { .. }, .. }) => name,
            BoundStatement::Relations(command) if let Some(name) = command.dropped() => name,
            _ => statement.written_table()?,
        };
        Box::pin(self.location_for_caches(name)).await
    }

    /// Drops what a statement that has succeeded makes outdated. `location` is from [`Self::changed_location`].
    pub(crate) fn invalidate_caches(&self, statement: &BoundStatement, location: Option<&str>) {
        if let BoundStatement::CreateView { name, .. }
        | BoundStatement::DropTable { name, .. }
        | BoundStatement::EditCatalog { edit: Edit::DropView { name, .. }, .. } = statement
        {
            self.uncache(name);
        }
        if let BoundStatement::Relations(command) = statement
            && let Some(name) = command.dropped()
        {
            self.uncache(name);
        }
        let changed =
            if let BoundStatement::Refresh(name, _) = statement { Some(name) } else { statement.written_table() };
        if let Some(name) = changed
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

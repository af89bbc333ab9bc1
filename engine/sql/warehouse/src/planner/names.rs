//! What the names in a statement mean while it runs: each table is opened once, at the version that it has then, also where
//! views read it. `time_travel` has their older versions. Edge.
//!
//! A name is first looked for among what the session has of its own (temporary views and tables, tables of a door such as
//! `pg_catalog`), then among the tables of the warehouse, then among its views. A catalogue that the session does not have is the
//! warehouse by another name, such as `spark_catalog` or the database of a client.

mod access;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use datafusion::catalog::{
    CatalogProvider, CatalogProviderList, MemoryCatalogProviderList, SchemaProvider, TableProvider,
};
use datafusion::config::{ConfigOptions, MapKeyDedupPolicy};
use datafusion::error::DataFusionError;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_activity::Caller;
use lake_engine_base::{Result, older_versions};
use lake_engine_sql::legacy_times::TimeParserPolicy;
use lake_engine_tables::catalog::{User, View, is_audit_table};
use lake_job::{Language, TableName};
use lake_macros::async_impl;
use lake_syntax::{Plan, Query};
use parking_lot::Mutex;

use super::routines::{LocalVariables, Routines};
use super::time_travel::Older;
use super::transaction::Sight;
use super::view;
use crate::planner::cache::CacheEntry;
use crate::planner::temporary::TemporaryTable;
use crate::statement::bound::PUBLIC;
use crate::statement::changes::NUMBERED;
use crate::warehouse::{Warehouse, materialized};

/// The catalogue in which names are that say none.
pub(crate) const CATALOG: &str = "datafusion";
/// The catalogue in which temporary views hide nothing.
pub(crate) const STORED: &str = "lake_stored";

type Rows = Arc<dyn TableProvider>;

/// The names of one statement, or of a view that it reads.
pub(crate) struct Names {
    pub(crate) warehouse: Arc<Warehouse>,
    /// What `now()` gives.
    pub(crate) moment: DateTime<Utc>,
    /// The tables and views of the warehouse, as the client sees them.
    pub(crate) sight: Sight,
    /// With whose rights tables and views are read.
    user: User,
    /// For whom the statement runs, also in the views that it reads.
    pub(crate) caller: Arc<Caller>,
    /// What the session has besides the warehouse.
    pub(crate) own: Own,
    /// Views whose queries are being planned, the outermost first, and whether they are temporary.
    above: Vec<(TableName, bool)>,
    /// By name, for the statement and all views below it.
    opened: Arc<Mutex<BTreeMap<TableName, Rows>>>,
    /// Schema and name of what was not found.
    missing: Mutex<Vec<(String, String)>>,
    /// The stored tables and views that were read, also through views.
    inputs: Mutex<BTreeSet<TableName>>,
}

/// What a session has besides the warehouse.
#[derive(Clone)]
pub(crate) struct Own {
    pub(crate) catalogs: Arc<dyn CatalogProviderList>,
    pub(crate) views: BTreeMap<TableName, View>,
    pub(crate) tables: BTreeMap<TableName, TemporaryTable>,
    pub(crate) caches: BTreeMap<TableName, Arc<CacheEntry>>,
    pub(crate) functions: BTreeMap<String, Arc<ScalarUDF>>,
    pub(crate) routines: Arc<Routines>,
    /// No view sees them.
    pub(crate) locals: LocalVariables,
    /// For a client of Spark, the schema under which `views` has those that are in none.
    pub(crate) view_schema: Option<String>,
    pub(crate) reader: ReaderSettings,
}

/// The settings of a session that also hold in the views that it reads.
#[derive(Clone, Default)]
pub(crate) struct ReaderSettings {
    /// In which views count; `None` is UTC.
    pub(crate) time_zone: Option<String>,
    /// The value of [`TimeParserPolicy::SETTING`].
    pub(crate) time_parser_policy: Option<String>,
    /// Whether a range of changes may have a time after the last commit.
    pub(crate) clamps_changes: bool,
    pub(crate) map_keys: MapKeyDedupPolicy,
}

impl Own {
    /// Of no session.
    pub(crate) fn nothing() -> Self {
        let catalogs = Arc::new(MemoryCatalogProviderList::new());
        Self {
            catalogs,
            views: BTreeMap::new(),
            tables: BTreeMap::new(),
            caches: BTreeMap::new(),
            functions: BTreeMap::new(),
            routines: Arc::default(),
            locals: LocalVariables::default(),
            view_schema: None,
            reader: ReaderSettings::default(),
        }
    }
}

impl fmt::Debug for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Names({:?})", self.warehouse)
    }
}

impl Drop for Names {
    /// A view that was opened has a session whose names share `opened`. That circle would keep them all, and temporary tables.
    fn drop(&mut self) {
        if self.above.is_empty() {
            let opened = std::mem::take(&mut *self.opened.lock());
            drop(opened);
        }
    }
}

impl Names {
    pub(crate) fn new(
        warehouse: Arc<Warehouse>,
        sight: Sight,
        caller: Arc<Caller>,
        own: Own,
        moment: DateTime<Utc>,
    ) -> Arc<Self> {
        let (above, opened, missing) = (Vec::new(), Arc::default(), Mutex::default());
        let user = caller.user.clone();
        Arc::new(Self { warehouse, moment, sight, user, caller, own, above, opened, missing, inputs: Mutex::default() })
    }

    /// For the query of a view, or the rules of a table, which see `own`.
    pub(crate) fn below(&self, view: &TableName, own: Own) -> Arc<Self> {
        // A temporary view gives its client no further rights.
        let is_temporary = own.views.contains_key(view);
        let user = if is_temporary { self.user.clone() } else { self.sight.objects.grants.owner(view) };
        self.below_as(user, view, own)
    }

    pub(crate) fn below_as(&self, user: User, view: &TableName, own: Own) -> Arc<Self> {
        let mut above = self.above.clone();
        above.push((view.clone(), own.views.contains_key(view)));
        let (warehouse, sight, opened) = (self.warehouse.clone(), self.sight.clone(), self.opened.clone());
        let (moment, missing, caller) = (self.moment, Mutex::default(), self.caller.clone());
        let own = Own { locals: LocalVariables::default(), ..own };
        Arc::new(Self { warehouse, moment, sight, user, caller, own, above, opened, missing, inputs: Mutex::default() })
    }

    /// The time zone in which views count; `None` is UTC.
    pub(crate) fn time_zone(&self) -> Option<&str> {
        self.own.reader.time_zone.as_deref()
    }

    pub(crate) fn map_key_policy(&self) -> MapKeyDedupPolicy {
        self.own.reader.map_keys
    }

    pub(crate) fn time_parser_policy(&self) -> Option<TimeParserPolicy> {
        TimeParserPolicy::parse(self.own.reader.time_parser_policy.as_deref()?, self.moment.date_naive())
    }

    pub(crate) fn clamps_changes(&self) -> bool {
        self.own.reader.clamps_changes
    }

    /// Puts names with a schema into [`STORED`] where a temporary view has their last part: in Spark `default.v` is never that view.
    pub(crate) fn bypass_temporary_views(&self, query: &mut Arc<Query>) {
        for id in query.tree.tables(query.root) {
            if let Plan::Table { name, version: None, is_stream: false } = &query.tree[id]
                && let [.., schema, table] = name.as_slice()
                && self.temporary_view(&table.to_lowercase()).is_some()
            {
                let name = vec![STORED.to_owned(), schema.clone(), table.clone()];
                Arc::make_mut(query).tree[id] = Plan::Table { name, version: None, is_stream: false };
            }
        }
    }

    /// Has the stored tables that a query seems to read opened side by side.
    ///
    /// # Errors
    /// `unavailable` when their store is away.
    pub(crate) async fn open_ahead(&self, query: &Query, default_schema: &str) -> Result<()> {
        let mut names = Vec::new();
        for id in query.tree.tables(query.root) {
            let Plan::Table { name, version: None, is_stream: false } = &query.tree[id] else { continue };
            // A name with a catalogue may be of another warehouse.
            let ([above @ .., table], 1..=2) = (name.as_slice(), name.len()) else { continue };
            let schema = above.last().map_or(default_schema, String::as_str).to_lowercase();
            let schema = if schema == PUBLIC { String::new() } else { schema };
            let name = TableName { schema, table: table.to_lowercase() };
            let is_view = self.sight.objects.views.contains_key(&name) || self.temporary_view(&name.table).is_some();
            if !is_view && !self.is_own(&name) && self.held(&name).is_none() && self.may_read(&name).is_ok() {
                names.push(name);
            }
        }
        self.warehouse.tables.open_ahead(&self.sight.objects, &names).await
    }

    /// The temporary view that a client of Spark means by a name without a schema.
    pub(crate) fn temporary_view(&self, table: &str) -> Option<TableName> {
        let name = TableName { schema: self.own.view_schema.clone()?, table: table.to_owned() };
        self.own.views.contains_key(&name).then_some(name)
    }

    /// Whether the query of this view, which sees `own`, is being planned.
    pub(crate) fn is_above(&self, view: &TableName, own: &Own) -> bool {
        self.above.contains(&(view.clone(), own.views.contains_key(view)))
    }

    /// Schema and name of what was looked for and is not there.
    pub(crate) fn missing(&self) -> Vec<(String, String)> {
        self.missing.lock().clone()
    }

    /// The rows of a table or view; `None` when there is none.
    ///
    /// # Errors
    /// Those of the store; `invalid-job` for a view that cannot be planned any more.
    pub(crate) async fn find(self: &Arc<Self>, name: &TableName) -> Result<Option<Rows>> {
        match self.own.caches.get(name) {
            Some(entry) => Box::pin(entry.table(self, name)).await,
            None => Box::pin(self.find_uncached(name)).await,
        }
    }

    /// As [`Self::find`], whether or not the session has cached it.
    pub(crate) async fn find_uncached(self: &Arc<Self>, name: &TableName) -> Result<Option<Rows>> {
        if let Some(table) = self.own.tables.get(name) {
            return Ok(Some(Arc::new(table.provider())));
        }
        if let Some(view) = self.own.views.get(name) {
            // All scans of a view must have one plan to share its rows.
            let key =
                TableName { schema: format!("temporary {name} for {:?}", self.user), table: view.definition.clone() };
            if let Some(known) = self.held(&key) {
                return Ok(Some(known));
            }
            let rows = Box::pin(view::planned(self, name, view, self.own.clone())).await?;
            self.hold(&key, rows.clone());
            return Ok(Some(rows));
        }
        Box::pin(self.find_stored(name)).await
    }

    /// The rows of a table or view of the warehouse.
    async fn find_stored(self: &Arc<Self>, name: &TableName) -> Result<Option<Rows>> {
        if is_audit_table(name) {
            return Box::pin(self.audit_table(name)).await;
        }
        let rows: Rows = match self.held(name) {
            // The rights to the rows that a statement changes were looked at.
            Some(known) if name.table == NUMBERED => return Ok(Some(known)),
            // A view above may have opened it with other rights.
            Some(known) => known,
            None => match self.sight.open(&self.warehouse.tables, name).await? {
                Some(table) => {
                    self.admit(name)?;
                    materialized::check_populated(&self.sight.objects, name)?;
                    Arc::new(self.sight.rows(&Box::pin(self.sight.snapshots.admit(table)).await?))
                }
                None => match self.sight.objects.views.get(name) {
                    // It reads the same tables for everyone.
                    Some(view) => {
                        self.admit(name)?;
                        Box::pin(view::planned(self, name, view, Own::nothing())).await?
                    }
                    None => return Ok(None),
                },
            },
        };
        self.hold(name, rows.clone());
        // To plan the rules again for each mention of the table would take longer than many queries.
        let key = TableName { schema: format!("for {:?}", self.user), table: name.to_string() };
        if let Some(known) = self.held(&key) {
            self.admit(name)?;
            return Ok(Some(self.with_barrier(known)));
        }
        let restricted = Box::pin(self.restricted(name, rows.clone())).await?;
        if !Arc::ptr_eq(&restricted, &rows) {
            self.hold(&key, restricted.clone());
        }
        Ok(Some(self.with_barrier(restricted)))
    }

    /// Whether it is a temporary table or view.
    pub(crate) fn is_own(&self, name: &TableName) -> bool {
        self.own.tables.contains_key(name) || self.own.views.contains_key(name)
    }

    /// What [`Self::hold`] has fixed.
    pub(crate) fn held(&self, name: &TableName) -> Option<Rows> {
        self.opened.lock().get(name).cloned()
    }

    /// Notes what was looked for and is not there.
    pub(crate) fn miss(&self, schema: String, table: String) {
        self.missing.lock().push((schema, table));
    }

    /// Fixes what a name means while the statement runs.
    pub(crate) fn hold(&self, name: &TableName, rows: Rows) {
        self.opened.lock().insert(name.clone(), rows);
    }

    /// As [`Self::in_schema`], for a name in [`STORED`].
    async fn behind_view(self: &Arc<Self>, schema: &str, table: &str) -> Result<Option<Rows>> {
        let name = TableName { schema: if schema == PUBLIC { "" } else { schema }.to_owned(), table: table.to_owned() };
        let mut found = Box::pin(self.find_stored(&name)).await?;
        let temporary = self.temporary_view(table);
        // It may be a global temporary view.
        if found.is_none() && temporary.as_ref() != Some(&name) {
            found = self.find(&name).await?;
        }
        // A shared gateway also finds a temporary view in the schema that it was made in.
        let was_made_there = |own: &TableName| {
            *own == name || self.own.views.get(own).is_some_and(|own| view::default_schema(own) == schema)
        };
        let temporary =
            temporary.filter(was_made_there).filter(|_| found.is_none() && !self.warehouse.policy().follows_spark);
        if let Some(temporary) = temporary {
            found = self.find(&temporary).await?;
        }
        if found.is_none() {
            self.miss(schema.to_owned(), table.to_owned());
        }
        Ok(found)
    }

    /// As [`Self::find`], by the parts of a name in a query.
    async fn in_schema(self: &Arc<Self>, schema: &str, table: &str) -> Result<Option<Rows>> {
        if let Some(view) = self.temporary_view(table) {
            return self.find(&view).await;
        }
        if schema == PUBLIC {
            let bare = TableName { schema: String::new(), table: table.to_owned() };
            if let Some(found) = self.find(&bare).await? {
                return Ok(Some(found));
            }
        }
        let found = self.find(&TableName { schema: schema.to_owned(), table: table.to_owned() }).await?;
        if found.is_none() {
            self.miss(schema.to_owned(), table.to_owned());
        }
        Ok(found)
    }
}

/// The names as a session of DataFusion takes them: whichever catalogue it asks for, it finds the same schemas.
#[derive(Debug, Clone)]
pub(crate) struct Catalogs {
    names: Arc<Names>,
    older: Arc<Older>,
    /// That of the query which reads the tables.
    language: Language,
    /// Whether it is [`STORED`].
    is_stored: bool,
}

impl Catalogs {
    /// For a statement that is planned with these options.
    pub(crate) fn new(names: Arc<Names>, options: &ConfigOptions, language: Language) -> Self {
        Self { older: Arc::new(Older::new(names.clone(), options, language)), names, language, is_stored: false }
    }

    fn own(&self) -> Option<Arc<dyn CatalogProvider>> {
        self.names.own.catalogs.catalog(CATALOG)
    }
}

impl CatalogProviderList for Catalogs {
    fn register_catalog(&self, name: String, catalog: Arc<dyn CatalogProvider>) -> Option<Arc<dyn CatalogProvider>> {
        self.names.own.catalogs.register_catalog(name, catalog)
    }

    fn catalog_names(&self) -> Vec<String> {
        self.names.own.catalogs.catalog_names()
    }

    fn catalog(&self, name: &str) -> Option<Arc<dyn CatalogProvider>> {
        let own = self.names.own.catalogs.catalog(name).filter(|_| name != CATALOG);
        own.or_else(|| Some(Arc::new(Self { is_stored: name == STORED, ..self.clone() })))
    }
}

impl CatalogProvider for Catalogs {
    fn schema_names(&self) -> Vec<String> {
        self.own().map(|own| own.schema_names()).unwrap_or_default()
    }

    fn schema(&self, name: &str) -> Option<Arc<dyn SchemaProvider>> {
        if name == older_versions::SCHEMA {
            return Some(self.older.clone());
        }
        let own = self.own().and_then(|own| own.schema(name));
        let Self { names, language, is_stored, .. } = self.clone();
        Some(Arc::new(Schema { names, name: name.to_owned(), language, own, is_stored }))
    }
}

#[derive(Debug)]
struct Schema {
    names: Arc<Names>,
    name: String,
    language: Language,
    is_stored: bool,
    /// Of the session.
    own: Option<Arc<dyn SchemaProvider>>,
}

#[async_impl]
impl SchemaProvider for Schema {
    fn table_names(&self) -> Vec<String> {
        self.own.as_ref().map(|own| own.table_names()).unwrap_or_default()
    }

    async fn table(&self, name: &str) -> Result<Option<Rows>, DataFusionError> {
        if let Some(own) = &self.own
            && let Some(found) = own.table(name).await?
        {
            return Ok(Some(found));
        }
        if self.is_stored {
            return Ok(self.names.behind_view(&self.name, name).await?);
        }
        Ok(self.names.in_schema(&self.name, name).await?.map(|rows| view::as_read_in(self.language, rows)))
    }

    /// What is not open yet may be there all the same.
    fn table_exist(&self, name: &str) -> bool {
        self.own.as_ref().is_some_and(|own| own.table_exist(name))
    }
}

//! Older versions of tables, as a statement names them: `gold.sales VERSION AS OF 12`. Edge.
//!
//! What a transaction has changed is no version yet, so these are the versions that all clients see.

use std::fmt;
use std::sync::Arc;

use datafusion::catalog::{SchemaProvider, TableProvider};
use datafusion::config::ConfigOptions;
use datafusion::error::DataFusionError;
use lake_engine_base::{Result, older_versions};
use lake_engine_delta::{DeltaTableProvider, Wanted, as_it_was, schemas_since};
use lake_job::{Language, TableName};
use lake_macros::async_impl;

use super::names::Names;
use super::table_changes::feed_key;
use super::view::as_read_in;
use crate::statement::bound::{PUBLIC, refused};

/// The schema in which plans look for them.
pub(crate) struct Older {
    names: Arc<Names>,
    /// That of names without one.
    schema: String,
    /// Of times without an offset.
    time_zone: Option<String>,
    language: Language,
}

impl fmt::Debug for Older {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Older({:?})", self.names)
    }
}

impl Older {
    /// For a statement that is planned with these options.
    pub(crate) fn new(names: Arc<Names>, options: &ConfigOptions, language: Language) -> Self {
        let (schema, time_zone) = (options.catalog.default_schema.clone(), options.execution.time_zone.clone());
        Self { names, schema, time_zone, language }
    }

    /// The rows of one that is named `written`; `None` when there is no such table.
    async fn find(&self, written: &str) -> Result<Option<Arc<dyn TableProvider>>> {
        let Some((mut parts, as_of)) = older_versions::parts(written) else {
            return Ok(self.names.held(&feed_key(written)));
        };
        let table = parts.pop().unwrap_or_default();
        let schema = parts.pop().unwrap_or_else(|| self.schema.clone());
        let wanted = Wanted::of(as_of, self.time_zone.as_deref())?;
        let mut found = None;
        // As for newest versions: what has no schema is in this one, too.
        if schema == PUBLIC {
            found = self.open(TableName { schema: String::new(), table: table.clone() }, wanted).await?;
        }
        if found.is_none() {
            found = self.open(TableName { schema: schema.clone(), table: table.clone() }, wanted).await?;
        }
        if found.is_none() {
            self.names.miss(schema, table);
        }
        Ok(found)
    }

    async fn open(&self, name: TableName, wanted: Wanted) -> Result<Option<Arc<dyn TableProvider>>> {
        let names = &self.names;
        if names.is_own(&name) {
            return Err(refused(&format!("{name} is temporary, and has no older versions")));
        }
        let key = TableName { schema: older_versions::SCHEMA.to_owned(), table: format!("{name} {wanted:?}") };
        if let Some(known) = names.held(&key) {
            return Box::pin(names.for_reader(&name, known)).await.map(Some);
        }
        let objects = &names.sight.objects;
        let Some(newest) = names.warehouse.tables.open_by(objects, &name).await? else {
            return match objects.views.contains_key(&name) {
                true => Err(refused(&format!("{name} is a view, and has no older versions: name those of its tables"))),
                false => Ok(None),
            };
        };
        let is_restricted = names.admit(&name)?.is_some();
        newest.redact_errors();
        let table = Box::pin(as_it_was(&newest, wanted)).await?;
        if is_restricted {
            objects.check_older_columns(&name, &Box::pin(schemas_since(&newest, table.version())).await?)?;
        }
        Box::pin(names.warehouse.tables.check_files(&name, &table)).await?;
        let rows: Arc<dyn TableProvider> = Arc::new(DeltaTableProvider::new(table));
        names.hold(&key, rows.clone());
        Box::pin(names.for_reader(&name, rows)).await.map(Some)
    }
}

#[async_impl]
impl SchemaProvider for Older {
    fn table_names(&self) -> Vec<String> {
        Vec::new()
    }

    async fn table(&self, name: &str) -> Result<Option<Arc<dyn TableProvider>>, DataFusionError> {
        Ok(Box::pin(self.find(name)).await?.map(|rows| as_read_in(self.language, rows)))
    }

    /// What is not open yet may be there all the same.
    fn table_exist(&self, name: &str) -> bool {
        older_versions::parts(name).is_some()
    }
}

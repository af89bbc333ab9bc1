//! DROP TABLE and DROP SCHEMA. Edge.

use std::time::Duration;

use chrono::Utc;
use lake_engine_base::{EngineError, Result};
use lake_engine_tables::catalog::{self, Edit, Otherwise, Right, Scope};
use lake_job::TableName;

use super::commands::{done, is_elsewhere, no_schema};
use super::session::Session;
use super::statement::refused;
use super::transaction::Sight;
use super::{Answer, EntryKind};

/// A statement does not wait longer for files of others.
const LONGEST_REMOVAL: Duration = Duration::from_secs(30);

impl Session {
    /// Takes the name from a table. Its files stay, so that queries and jobs that read it can end.
    pub(super) async fn drop_table(&self, name: &TableName, otherwise: Otherwise) -> Result<Answer> {
        let own = self.tables.lock().remove(name);
        if own.is_some() {
            return Ok(done("DROP TABLE"));
        }
        let (sight, tables) = (self.sight().await?, &self.warehouse.tables);
        if sight.open(tables, name).await?.is_none() {
            if sight.objects.views.contains_key(name) {
                return Err(refused(&format!("{name} is a view: write DROP VIEW")));
            }
            return if otherwise == Otherwise::Leave { Ok(done("DROP TABLE")) } else { Err(self.no_table(name).await) };
        }
        let edit = self.dropped(&sight, name).await?;
        let answer = self.change(&edit, "DROP TABLE").await?;
        let is_in_transaction = self.transaction().is_some();
        if !is_in_transaction {
            Box::pin(self.remove_dropped()).await;
        }
        Ok(answer)
    }

    /// Removes the files of tables that were dropped a week ago. What is left then is removed after a later DROP TABLE.
    pub(super) async fn remove_dropped(&self) {
        let removing = catalog::remove_files(&self.warehouse.stored, Utc::now().timestamp_millis());
        match tokio::time::timeout(LONGEST_REMOVAL, Box::pin(removing)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!("files of dropped tables could not be removed: {error}"),
            Err(_) => tracing::info!("files of dropped tables are left for later, because there are many"),
        }
    }

    /// With `cascade` its tables and views go with it, all in one commit of the catalogue.
    ///
    /// # Errors
    /// `invalid-job` (code `schema-filled`) without `cascade` when it has some; `denied` (code `no-right`) for a table of another
    /// user.
    pub(super) async fn drop_schema(&self, name: &str, otherwise: Otherwise, cascade: bool) -> Result<Answer> {
        self.warehouse.forget_names().await;
        let sight = self.sight().await?;
        if !self.has_schema(&sight, name).await? {
            return if otherwise == Otherwise::Fail { Err(no_schema(name)) } else { Ok(done("DROP SCHEMA")) };
        }
        let tables = self.tables_in(&sight, name).await?;
        if let Some(table) = tables.first().filter(|_| !cascade) {
            let message = format!("schema {name} has the table {table}: DROP SCHEMA {name} CASCADE drops it, too");
            return Err(EngineError::invalid("schema-filled", message));
        }
        let mut edits = Vec::with_capacity(tables.len() + 1);
        for table in &tables {
            // Only the list of the store says which tables there are, so their rights are not among those of the statement.
            sight.objects.grants.check(&self.user, Right::Own, &Scope::Table(table.clone()))?;
            edits.push(self.dropped(&sight, table).await?);
        }
        edits.push(Edit::DropSchema { name: name.to_owned(), cascade });
        // In a transaction a mistake is found now, and not at its end.
        sight.objects.after_all(&edits)?;
        Box::pin(self.edit_all(edits)).await?;
        self.warehouse.forget_names().await;
        let is_in_transaction = self.transaction().is_some();
        if !is_in_transaction && !tables.is_empty() {
            Box::pin(self.remove_dropped()).await;
        }
        Ok(done("DROP SCHEMA"))
    }

    /// The tables of the warehouse in a schema.
    async fn tables_in(&self, sight: &Sight, schema: &str) -> Result<Vec<TableName>> {
        let (entries, mut tables) = (self.entries().await?, Vec::new());
        for entry in entries.iter() {
            if entry.kind != EntryKind::Table || entry.name.schema != schema {
                continue;
            }
            // A temporary table has no place, and may hide one that has.
            if !entry.location.is_empty() || sight.open(&self.warehouse.tables, &entry.name).await?.is_some() {
                tables.push(entry.name.clone());
            }
        }
        Ok(tables)
    }

    /// The change that takes the name from a table.
    async fn dropped(&self, sight: &Sight, name: &TableName) -> Result<Edit> {
        let tables = &self.warehouse.tables;
        let path = tables.path(&sight.objects, name).ok_or_else(|| is_elsewhere(name))?;
        let is_in_transaction = self.transaction().is_some();
        if let Some(location) = tables.at(&path).filter(|_| !is_in_transaction) {
            // A folder that is written after its table was dropped counts as one in use, and stays for ever.
            self.warehouse.beside.wait(&location).await;
        }
        Ok(Edit::DropTable { name: name.clone(), path, at_ms: Utc::now().timestamp_millis() })
    }
}

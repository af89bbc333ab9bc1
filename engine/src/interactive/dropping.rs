//! DROP TABLE and DROP SCHEMA. Edge.

use std::time::Duration;

use chrono::Utc;
use lake_job::TableName;

use super::commands::{done, is_of_job, no_schema};
use super::session::Session;
use super::statement::refused;
use super::{Answer, Entry, EntryKind};
use crate::catalog::{self, Edit, Otherwise};
use crate::{EngineError, Result};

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
        let path = tables.path(&sight.objects, name).ok_or_else(|| is_of_job(name))?;
        let is_in_transaction = self.transaction().is_some();
        if let Some(location) = tables.at(&path).filter(|_| !is_in_transaction) {
            // A folder that is written after its table was dropped counts as one in use, and stays for ever.
            self.warehouse.beside.wait(&location).await;
        }
        let edit = Edit::DropTable { name: name.clone(), path, at_ms: Utc::now().timestamp_millis() };
        let answer = self.change(&edit, "DROP TABLE").await?;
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

    /// Tables are left alone: a schema with some stays.
    pub(super) async fn drop_schema(&self, name: &str, otherwise: Otherwise, cascade: bool) -> Result<Answer> {
        self.warehouse.forget_names().await;
        if !self.has_schema(&self.sight().await?, name).await? {
            return if otherwise == Otherwise::Fail { Err(no_schema(name)) } else { Ok(done("DROP SCHEMA")) };
        }
        let entries = self.entries().await?;
        // Temporary tables have no place.
        let is_table = |entry: &Entry| entry.kind == EntryKind::Table && !entry.location.is_empty();
        let is_inside = |entry: &&Entry| is_table(entry) && entry.name.schema == name;
        if let Some(table) = entries.iter().find(is_inside) {
            let message =
                format!("schema {name} has the table {}: DROP TABLE drops it, and then the schema can go", table.name);
            return Err(EngineError::invalid("schema-filled", message));
        }
        self.change(&Edit::DropSchema { name: name.to_owned(), cascade }, "DROP SCHEMA").await
    }
}

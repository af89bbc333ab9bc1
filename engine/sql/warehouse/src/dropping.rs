//! DROP TABLE and DROP SCHEMA. Edge.

use std::time::Duration;

use chrono::Utc;
use lake_engine_base::{EngineError, Result};
use lake_engine_tables::catalog::{self, Edit, Otherwise, Right, Scope};
use lake_job::TableName;
use url::Url;

use super::bound::refused;
use super::commands::{done, is_elsewhere, no_schema};
use super::file_tables::FileStorage;
use super::session::Session;
use super::transaction::Sight;
use super::{Answer, EntryKind};

/// A statement does not wait longer for files of others.
const LONGEST_REMOVAL: Duration = Duration::from_secs(30);

impl Session {
    /// Takes the name from a table. The files of an external one stay for ever. Those in a shared warehouse stay for a week, so
    /// that queries and jobs that read them can end, unless it is a PURGE.
    /// Others go at once, as in Spark, so that a new table can have the folder.
    pub(super) async fn drop_table(&self, name: &TableName, otherwise: Otherwise, is_purge: bool) -> Result<Answer> {
        let own = self.tables.lock().remove(name);
        if own.is_some() {
            return Ok(done("DROP TABLE"));
        }
        let (sight, tables) = (self.sight().await?, &self.warehouse.tables);
        if sight.objects.location(name).is_none() && sight.open(tables, name).await?.is_none() {
            if FileStorage::find(&sight.objects, name).is_some() {
                let folder = self.folder_of_files(&sight, name)?;
                Box::pin(self.edit(Edit::DropView { name: name.clone(), otherwise })).await?;
                self.warehouse.forget_names().await;
                return Box::pin(self.remove_folders(folder.as_slice())).await.map(|()| done("DROP TABLE"));
            }
            if sight.objects.views.contains_key(name) {
                return Err(refused(&format!("{name} is a view: write DROP VIEW")));
            }
            return if otherwise == Otherwise::Leave { Ok(done("DROP TABLE")) } else { Err(self.no_table(name).await) };
        }
        let (edit, folder) = self.dropped(&sight, name).await?;
        let answer = self.change(&edit, "DROP TABLE").await?;
        let is_in_transaction = self.transaction().is_some();
        let purged = match &edit {
            Edit::DropTable { path, .. } if is_purge && !is_in_transaction => tables.at(path),
            _ => None,
        };
        let folder = folder.or(purged);
        Box::pin(self.remove_folders(folder.as_slice())).await?;
        if is_purge && is_in_transaction {
            *self.warning.lock() = Some("PURGE has no effect in a transaction: the files go after a week".to_owned());
        }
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
        let (mut edits, mut folders) = (Vec::with_capacity(tables.len() + 1), Vec::new());
        for table in &tables {
            // Only the list of the store says which tables there are, so their rights are not among those of the statement.
            sight.objects.grants.check(&self.user(), Right::Own, &Scope::Table(table.clone()))?;
            let (edit, folder) = self.dropped(&sight, table).await?;
            edits.push(edit);
            folders.extend(folder);
        }
        for view in sight.objects.views.keys().filter(|view| view.schema == name) {
            folders.extend(self.folder_of_files(&sight, view)?);
        }
        for function in sight.objects.functions.keys().filter(|function| function.schema == name) {
            if !cascade {
                let message =
                    format!("schema {name} has the function {function}: DROP SCHEMA {name} CASCADE drops it, too");
                return Err(EngineError::invalid("schema-filled", message));
            }
            edits.push(self.drop_function(function.clone(), true));
        }
        edits.push(Edit::DropSchema { name: name.to_owned(), cascade });
        // In a transaction a mistake is found now, and not at its end.
        sight.objects.after_all(&edits)?;
        Box::pin(self.edit_all(edits)).await?;
        Box::pin(self.remove_folders(&folders)).await?;
        self.warehouse.forget_names().await;
        let is_in_transaction = self.transaction().is_some();
        if !is_in_transaction && !tables.is_empty() {
            Box::pin(self.remove_dropped()).await;
        }
        Ok(done("DROP SCHEMA"))
    }

    /// The folder that goes with this name, if it is that of a managed table of plain files.
    pub(super) fn folder_of_files(&self, sight: &Sight, name: &TableName) -> Result<Option<Url>> {
        let found = FileStorage::find(&sight.objects, name);
        let Some(folder) = found.and_then(|(storage, _)| storage.managed_folder()) else { return Ok(None) };
        if self.transaction().is_some() {
            return Err(refused("a table of plain files loses them at once: COMMIT first"));
        }
        self.warehouse.tables.check_location(&folder).map(|()| Some(folder))
    }

    /// The tables of the warehouse in a schema.
    async fn tables_in(&self, sight: &Sight, schema: &str) -> Result<Vec<TableName>> {
        // A name with a LOCATION goes also when its folder is gone, or cannot be read.
        let is_located = |name: &TableName| sight.objects.location(name).is_some();
        let located = sight.objects.places.keys().filter(|name| name.schema == schema && is_located(name));
        let mut tables: Vec<TableName> = located.cloned().collect();
        let entries = self.entries().await?;
        for entry in entries.iter() {
            if entry.kind != EntryKind::Table || entry.name.schema != schema || is_located(&entry.name) {
                continue;
            }
            // A temporary table has no place, and may hide one that has.
            if !entry.location.is_empty() || sight.open(&self.warehouse.tables, &entry.name).await?.is_some() {
                tables.push(entry.name.clone());
            }
        }
        Ok(tables)
    }

    /// The change that takes the name from a table, and its folder if that is to be removed at once.
    pub(super) async fn dropped(&self, sight: &Sight, name: &TableName) -> Result<(Edit, Option<Url>)> {
        let (objects, tables) = (&sight.objects, &self.warehouse.tables);
        let path = tables.stored_place(objects, name).ok_or_else(|| is_elsewhere(name))?;
        let unregister = Edit::UnregisterTable { name: name.clone(), path: path.clone() };
        let is_own = |location: &Url| !objects.is_external(name) && !objects.has_alias(name, location.as_str());
        let Some(location) = tables.location_by(objects, name).filter(is_own) else { return Ok((unregister, None)) };
        let (is_in_transaction, is_located) = (self.transaction().is_some(), objects.location(name).is_some());
        if is_in_transaction && is_located {
            return Err(refused("a table in a schema with a LOCATION loses its files at once: COMMIT first"));
        }
        // Rows that others commit before the end of the transaction would be lost unseen. A damaged table can be dropped.
        if is_in_transaction && let Ok(Some(table)) = sight.open(tables, name).await {
            sight.lock_rows();
            sight.note_read(&table);
        }
        if !is_in_transaction {
            // A folder that is written after its table was dropped counts as one in use, and stays for ever.
            self.warehouse.beside.wait(&location).await;
            // On a branch the files stay, so the name must not mean its folder any more.
            if is_located || (self.warehouse.is_private() && self.warehouse.branch().is_none()) {
                // What was written into the folder by its path, or by another program, was not made under a name.
                let table = sight.open(tables, name).await?;
                let is_managed = table.is_some_and(|table| is_located || table.name().is_some());
                return Ok((unregister, is_managed.then_some(location)));
            }
        }
        Ok((Edit::DropTable { name: name.clone(), path, at_ms: Utc::now().timestamp_millis() }, None))
    }

    pub(super) async fn remove_folders(&self, folders: &[Url]) -> Result<()> {
        for folder in folders {
            let removed = catalog::remove_table(&self.warehouse.stores, folder).await;
            removed
                .map_err(|error| error.within(format!("the table was dropped, but files are left in '{folder}'")))?;
        }
        Ok(())
    }
}

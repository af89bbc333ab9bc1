//! DROP TABLE and DROP SCHEMA. Edge.

use std::time::Duration;

use chrono::Utc;
use lake_engine_base::{EngineError, Result};
use lake_engine_tables::catalog::{self, Edit, Right, Scope};
use lake_job::TableName;
use url::Url;

use crate::commands::ddl::{edit_catalog, has_schema, table_not_found};
use crate::commands::{done, is_elsewhere, no_schema};
use crate::planner::transaction::Sight;
use crate::session::Session;
use crate::statement::bound::refused;
use crate::warehouse::Warehouse;
use crate::{Answer, EntryKind};
use lake_engine_tables::catalog::FileStorage;

/// A statement does not wait longer for files of others.
const LONGEST_REMOVAL: Duration = Duration::from_secs(30);

/// Takes the name from a table. The files of an external one stay for ever. Those in a shared warehouse stay for a week, so
/// that queries and jobs that read them can end, unless it is a PURGE.
/// Others go at once, as in Spark, so that a new table can have the folder.
pub(crate) async fn drop_table(session: &Session, name: &TableName, if_exists: bool, is_purge: bool) -> Result<Answer> {
    let own = session.tables.lock().remove(name);
    if own.is_some() {
        return Ok(done("DROP TABLE"));
    }
    session.warehouse.forget_metastore().await;
    let (sight, tables) = (session.sight().await?, &session.warehouse.tables);
    if sight.objects.location(name).is_none() && sight.open(tables, name).await?.is_none() {
        if FileStorage::find(&sight.objects, name).is_some() {
            let folder = folder_of_files(session, &sight, name)?;
            Box::pin(session.edit(Edit::DropView { name: name.clone(), if_exists })).await?;
            session.warehouse.forget_names().await;
            return Box::pin(remove_folders(&session.warehouse, folder.as_slice())).await.map(|()| done("DROP TABLE"));
        }
        if sight.objects.views.contains_key(name) {
            return Err(refused(&format!("{name} is a view: write DROP VIEW")));
        }
        return if if_exists { Ok(done("DROP TABLE")) } else { Err(table_not_found(&session.warehouse, name).await) };
    }
    let (edit, folder) = find_dropped_tables(session, &sight, name).await?;
    let answer = edit_catalog(session, &edit, "DROP TABLE").await?;
    let is_in_transaction = session.transaction().is_some();
    let purged = match &edit {
        Edit::DropTable { path, .. } if is_purge && !is_in_transaction => tables.at(path),
        _ => None,
    };
    let folder = folder.or(purged);
    Box::pin(remove_folders(&session.warehouse, folder.as_slice())).await?;
    if is_purge && is_in_transaction {
        *session.warning.lock() = Some("PURGE has no effect in a transaction: the files go after a week".to_owned());
    }
    if !is_in_transaction {
        Box::pin(remove_dropped(&session.warehouse)).await;
    }
    Ok(answer)
}

/// Removes the files of tables that were dropped a week ago. What is left then is removed after a later DROP TABLE.
pub(crate) async fn remove_dropped(warehouse: &Warehouse) {
    let removing = catalog::remove_files(&warehouse.stored, Utc::now().timestamp_millis());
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
pub(crate) async fn drop_schema(session: &Session, name: &str, if_exists: bool, cascade: bool) -> Result<Answer> {
    session.warehouse.forget_names().await;
    session.warehouse.forget_metastore().await;
    let sight = session.sight().await?;
    if !has_schema(&session.warehouse, &sight, name).await? {
        return if if_exists { Ok(done("DROP SCHEMA")) } else { Err(no_schema(name)) };
    }
    let tables = tables_in(session, &sight, name).await?;
    if let Some(table) = tables.first().filter(|_| !cascade) {
        let message = format!("schema {name} has the table {table}: DROP SCHEMA {name} CASCADE drops it, too");
        return Err(EngineError::invalid("schema-filled", message));
    }
    let (mut edits, mut folders) = (Vec::with_capacity(tables.len() + 1), Vec::new());
    for table in &tables {
        // Only the list of the store says which tables there are, so their rights are not among those of the statement.
        sight.objects.grants.check(&session.user(), Right::Own, &Scope::Table(table.clone()))?;
        let (edit, folder) = find_dropped_tables(session, &sight, table).await?;
        edits.push(edit);
        folders.extend(folder);
    }
    for view in sight.objects.views.keys().filter(|view| view.schema == name) {
        folders.extend(folder_of_files(session, &sight, view)?);
    }
    for function in sight.objects.functions.keys().filter(|function| function.schema == name) {
        if !cascade {
            let message =
                format!("schema {name} has the function {function}: DROP SCHEMA {name} CASCADE drops it, too");
            return Err(EngineError::invalid("schema-filled", message));
        }
        edits.push(session.drop_function(function.clone(), true));
    }
    edits.push(Edit::DropSchema { name: name.to_owned(), cascade });
    // In a transaction a mistake is found now, and not at its end.
    sight.objects.after_all(&edits)?;
    Box::pin(session.edit_all(edits)).await?;
    Box::pin(remove_folders(&session.warehouse, &folders)).await?;
    session.warehouse.forget_names().await;
    let is_in_transaction = session.transaction().is_some();
    if !is_in_transaction && !tables.is_empty() {
        Box::pin(remove_dropped(&session.warehouse)).await;
    }
    Ok(done("DROP SCHEMA"))
}

/// The folder that goes with this name, if it is that of a managed table of plain files.
pub(crate) fn folder_of_files(session: &Session, sight: &Sight, name: &TableName) -> Result<Option<Url>> {
    let found = FileStorage::find(&sight.objects, name);
    let Some(folder) = found.and_then(|(storage, _)| storage.managed_folder()) else { return Ok(None) };
    if session.transaction().is_some() {
        return Err(refused("a table of plain files loses them at once: COMMIT first"));
    }
    session.warehouse.tables.check_location(&folder).map(|()| Some(folder))
}

/// The tables of the warehouse in a schema.
async fn tables_in(session: &Session, sight: &Sight, schema: &str) -> Result<Vec<TableName>> {
    // A name with a LOCATION goes also when its folder is gone, or cannot be read.
    let is_located = |name: &TableName| sight.objects.location(name).is_some();
    let located = sight.objects.places.keys().filter(|name| name.schema == schema && is_located(name));
    let mut tables: Vec<TableName> = located.cloned().collect();
    let entries = session.entries().await?;
    for entry in entries.iter() {
        if entry.kind != EntryKind::Table || entry.name.schema != schema || is_located(&entry.name) {
            continue;
        }
        // A temporary table has no place, and may hide one that has.
        if !entry.location.is_empty() || sight.open(&session.warehouse.tables, &entry.name).await?.is_some() {
            tables.push(entry.name.clone());
        }
    }
    Ok(tables)
}

/// The change that takes the name from a table, and its folder if that is to be removed at once.
pub(crate) async fn find_dropped_tables(
    session: &Session,
    sight: &Sight,
    name: &TableName,
) -> Result<(Edit, Option<Url>)> {
    let (objects, tables) = (&sight.objects, &session.warehouse.tables);
    let path = tables.stored_place(objects, name).ok_or_else(|| is_elsewhere(name))?;
    let unregister = Edit::UnregisterTable { name: name.clone(), path: path.clone() };
    let is_own = |location: &Url| !objects.is_external(name) && !objects.has_alias(name, location.as_str());
    let Some(location) = tables.location_by(objects, name).filter(is_own) else { return Ok((unregister, None)) };
    let (is_in_transaction, is_located) = (session.transaction().is_some(), objects.location(name).is_some());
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
        session.warehouse.beside.wait(&location).await;
        // On a branch the files stay, so the name must not mean its folder any more.
        if is_located || (session.warehouse.policy().follows_spark && session.warehouse.branch().is_none()) {
            // What was written into the folder by its path, or by another program, was not made under a name.
            let table = sight.open(tables, name).await?;
            let is_managed = table.is_some_and(|table| is_located || table.name().is_some());
            return Ok((unregister, is_managed.then_some(location)));
        }
    }
    Ok((Edit::DropTable { name: name.clone(), path, at_ms: Utc::now().timestamp_millis() }, None))
}

pub(crate) async fn remove_folders(warehouse: &Warehouse, folders: &[Url]) -> Result<()> {
    for folder in folders {
        let removed = catalog::remove_table(&warehouse.stores, folder).await;
        removed.map_err(|error| error.within(format!("the table was dropped, but files are left in '{folder}'")))?;
    }
    Ok(())
}

//! The calls that change a metastore. Edge.

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_metastore::{Client, Table};
use lake_job::TableName;
use lake_proto::ErrorClass;
use lake_syntax::PartitionRepair;

use super::partitions;
use super::plan::Change;
use super::translate::{self, PATH, database_name};
use crate::catalog::objects::CreateMode;
use crate::catalog::tables::Tables;

pub(super) async fn apply(client: &mut Client, tables: &Tables, changes: &[Change]) -> Result<()> {
    for change in changes {
        match change {
            Change::CreateDatabase(database, mode) => match client.create_database(database).await {
                Err(error) if error.class() == ErrorClass::Conflict && *mode == CreateMode::IfNotExists => {}
                created => created?,
            },
            Change::AlterDatabase(database) => client.alter_database(database).await?,
            Change::DropDatabase(name) => client.drop_database(name).await?,
            Change::CreateTable(table, files) => {
                client.create_table(table).await?;
                if let Some((storage, view)) = files.as_ref().filter(|(storage, _)| !storage.partition_by.is_empty()) {
                    let table = client.table(&table.database, &table.name).await?;
                    let keys = partitions::keys(tables, storage, &view.columns).await?;
                    partitions::repair(client, &table, storage, &keys, PartitionRepair::Add).await?;
                }
            }
            Change::DropTable { name, location, is_managed, deletes_files } => {
                let table = unchanged(client, name, location).await?;
                if translate::is_managed(&table) != *is_managed {
                    return Err(changed(name));
                }
                client.drop_table(&table, *deletes_files).await?;
            }
            Change::RenameTable { from, to, location } => rename(client, from, to, location).await?,
        }
    }
    Ok(())
}

/// Names are cached, so this one may have another table by now.
async fn unchanged(client: &mut Client, name: &TableName, location: &str) -> Result<Table> {
    let table = client.table(database_name(name), &name.table).await?;
    if translate::location(&table).is_ok_and(|url| url.as_str() == location) {
        return Ok(table);
    }
    Err(changed(name))
}

fn changed(name: &TableName) -> EngineError {
    let message = format!("others have changed table {name} of the metastore meanwhile: look at it, and try again");
    EngineError::new(ErrorClass::Conflict, ErrorCode::TableExists, message)
}

/// The server may move the folder of a managed table, and does not know that Spark has the path a second time.
async fn rename(client: &mut Client, from: &TableName, to: &TableName, location: &str) -> Result<()> {
    let mut table = unchanged(client, from, location).await?;
    let follows_folder = translate::is_managed(&table) && table.storage.options.contains_key(PATH);
    (table.database, table.name) = (database_name(to).to_owned(), to.table.clone());
    if follows_folder {
        // So the table is whole also when the second call is never made.
        let folder = client.database(&table.database).await?.location;
        table.storage.options.insert(PATH.to_owned(), format!("{}/{}", folder.trim_end_matches('/'), to.table));
    }
    client.alter_table(database_name(from), &from.table, &table).await?;
    let mut renamed = client.table(&table.database, &table.name).await?;
    if follows_folder && renamed.storage.options.get(PATH) != Some(&renamed.storage.location) {
        renamed.storage.options.insert(PATH.to_owned(), renamed.storage.location.clone());
        client.alter_table(&table.database, &table.name, &renamed).await?;
    }
    Ok(())
}

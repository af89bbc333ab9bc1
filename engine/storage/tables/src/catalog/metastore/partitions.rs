//! The partitions that a metastore lists for a table of plain files. Spark reads no other folder, and neither do we. Edge.

use std::collections::{BTreeMap, BTreeSet};

use arrow::datatypes::SchemaRef;
use lake_engine_base::{EngineError, Result};
use lake_engine_files::spark::FileTable;
use lake_engine_metastore::{Client, Partition, Table};
use lake_syntax::PartitionRepair;
use percent_encoding::percent_decode_str;

use super::translate::{self, database_name};
use super::{CODE, Metastore};
use crate::catalog::file_storage::FileStorage;
use crate::catalog::tables::Tables;

/// The paths of files, as their store spells them.
pub(super) type Keys = BTreeSet<String>;

impl Metastore {
    /// The files that are in a partition. A table without files may still have partitions elsewhere, which are refused.
    pub(in crate::catalog) async fn listed_files(
        &self,
        storage: &FileStorage,
        files: Option<FileTable>,
    ) -> Result<Option<FileTable>> {
        let Some((mut client, table)) = self.open(storage).await? else { return Ok(files) };
        let listed = listed(&mut client, &table, storage).await?;
        Ok(files.map(|files| files.filtered(|key| listed.contains_key(folder(key, storage)))))
    }

    /// Refuses a table with files that are in none of its partitions, for what would take all its folders.
    ///
    /// # Errors
    /// `invalid-job` (code `metastore`).
    pub async fn check_all_listed(&self, tables: &Tables, storage: &FileStorage, columns: &SchemaRef) -> Result<()> {
        let Some((mut client, table)) = self.open(storage).await? else { return Ok(()) };
        let (listed, keys) = (listed(&mut client, &table, storage).await?, keys(tables, storage, columns).await?);
        match folders(&keys, storage).into_iter().find(|path| !listed.contains_key(*path)) {
            Some(path) => {
                let message =
                    format!("the table's folder {path} is none of its partitions: remove it, or run MSCK REPAIR TABLE");
                Err(EngineError::invalid(CODE, message))
            }
            None => Ok(()),
        }
    }

    async fn open(&self, storage: &FileStorage) -> Result<Option<(Client, Table)>> {
        let Some(name) = &storage.partitions_in else { return Ok(None) };
        let mut client = self.connect().await?;
        let table = client.table(database_name(name), &name.table).await?;
        Ok(Some((client, table)))
    }
}

impl Tables {
    /// What [`Self::list_written_partitions`] needs to know of the time before a write.
    ///
    /// # Errors
    /// `invalid-job` on a branch, and for partitions that are not in their usual folders; the store's class.
    pub async fn files_before_write(&self, storage: &FileStorage, columns: &SchemaRef) -> Result<Keys> {
        let Some((mut client, table)) = self.open_partitions(storage).await? else { return Ok(Keys::new()) };
        let is_ours = |path: &&String| {
            path.split('/').zip(&storage.partition_by).all(|(part, name)| part.starts_with(&format!("{name}=")))
        };
        // New rows would go into a second folder for the same values, which no partition has.
        if let Some(path) = listed(&mut client, &table, storage).await?.keys().find(|path| !is_ours(path)) {
            let message = format!(
                "the folder {path} spells its columns otherwise than the table does: write this table with Spark"
            );
            return Err(EngineError::invalid(CODE, message));
        }
        keys(self, storage, columns).await
    }

    /// Has the metastore list the partitions that have got files since then, and forget those that have lost all.
    ///
    /// # Errors
    /// That of the metastore or the store.
    pub async fn list_written_partitions(
        &self,
        storage: &FileStorage,
        columns: &SchemaRef,
        before: Keys,
    ) -> Result<()> {
        let update = async {
            let Some((mut client, table)) = self.open_partitions(storage).await? else { return Ok(()) };
            let now = keys(self, storage, columns).await?;
            repair(&mut client, &table, storage, &(&now - &before), PartitionRepair::Add).await?;
            let emptied = &folders(&before, storage) - &folders(&now, storage);
            for (_, partition) in
                listed(&mut client, &table, storage).await?.iter().filter(|(path, _)| emptied.contains(path.as_str()))
            {
                client.drop_partition(&table, partition).await?;
            }
            Ok::<_, EngineError>(())
        };
        update.await.map_err(|error| {
            error.within("the files were written, and MSCK REPAIR TABLE has yet to list their partitions")
        })
    }

    /// `MSCK REPAIR TABLE`. A table that is not in a metastore has all its folders anyway.
    ///
    /// # Errors
    /// As [`Self::files_before_write`].
    pub async fn repair_partitions(
        &self,
        storage: &FileStorage,
        columns: &SchemaRef,
        how: PartitionRepair,
    ) -> Result<()> {
        let Some((mut client, table)) = self.open_partitions(storage).await? else { return Ok(()) };
        repair(&mut client, &table, storage, &keys(self, storage, columns).await?, how).await
    }

    async fn open_partitions(&self, storage: &FileStorage) -> Result<Option<(Client, Table)>> {
        let Some(metastore) = self.metastore().filter(|_| storage.partitions_in.is_some()) else { return Ok(None) };
        self.stores.refuse_on_branch("a change of the partitions in a metastore")?;
        metastore.open(storage).await
    }
}

pub(super) async fn keys(tables: &Tables, storage: &FileStorage, columns: &SchemaRef) -> Result<Keys> {
    let files = storage.open(tables, Some(columns.clone())).await?;
    Ok(files.iter().flat_map(FileTable::keys).map(str::to_owned).collect())
}

pub(super) async fn repair(
    client: &mut Client,
    table: &Table,
    storage: &FileStorage,
    keys: &Keys,
    how: PartitionRepair,
) -> Result<()> {
    let (listed, found) = (listed(client, table, storage).await?, folders(keys, storage));
    if how != PartitionRepair::Drop {
        let root = table.storage.location.trim_end_matches('/');
        let partition = |path: &&str| Partition { values: values(path), location: format!("{root}/{path}") };
        let new: Vec<Partition> = found.iter().filter(|path| !listed.contains_key(**path)).map(partition).collect();
        client.add_partitions(table, &new).await?;
    }
    for (_, partition) in
        listed.iter().filter(|(path, _)| how != PartitionRepair::Add && !found.contains(path.as_str()))
    {
        client.drop_partition(table, partition).await?;
    }
    Ok(())
}

/// By their paths below the table, such as `day=1/hour=2`.
async fn listed(client: &mut Client, table: &Table, storage: &FileStorage) -> Result<BTreeMap<String, Partition>> {
    let mut listed = BTreeMap::new();
    for partition in client.partitions(table).await? {
        let location = partition.location.trim_end_matches('/');
        let path = last_parts(location, storage.partition_by.len());
        let root = location.strip_suffix(path).and_then(|root| translate::url(root).ok());
        if root.is_none_or(|root| root.as_str() != storage.location) || values(path) != partition.values {
            let (database, name, values) = (&table.database, &table.name, partition.values.join(", "));
            let message = format!(
                "partition ({values}) of {database}.{name} is at '{location}', and only the usual folders below a table are read: \
                 move it there, or copy the table with Spark"
            );
            return Err(EngineError::invalid(CODE, message));
        }
        listed.insert(path.to_owned(), partition.clone());
    }
    Ok(listed)
}

fn folders<'a>(keys: &'a Keys, storage: &FileStorage) -> BTreeSet<&'a str> {
    keys.iter().map(|key| folder(key, storage)).collect()
}

/// The path of a file's partition.
fn folder<'a>(key: &'a str, storage: &FileStorage) -> &'a str {
    last_parts(key.rsplit_once('/').unwrap_or_default().0, storage.partition_by.len())
}

fn last_parts(path: &str, count: usize) -> &str {
    let start = path.rmatch_indices('/').nth(count.saturating_sub(1)).map_or(0, |(slash, _)| slash + 1);
    path.get(start..).unwrap_or_default()
}

fn values(path: &str) -> Vec<String> {
    let value =
        |part: &str| percent_decode_str(part.split_once('=').unwrap_or_default().1).decode_utf8_lossy().into_owned();
    path.split('/').map(value).collect()
}

//! Finds all tables and schemas of a warehouse in its folders. Edge.

use std::collections::BTreeMap;

use futures::future::join_all;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{DeltaTable, Snapshot};
use lake_engine_stores::Stores;
use lake_job::TableName;
use url::Url;

use super::{AT_ONCE, Tables};
use crate::catalog::objects::Place;

/// What was found where a table may be.
pub struct Found {
    pub name: TableName,
    /// An error for a table that cannot be opened.
    pub table: Result<Snapshot>,
}

impl Tables {
    /// Every table as it is now, in order of their names, and the names of schemas: folders that are no table.
    ///
    /// # Errors
    /// That of the store when folders cannot be listed.
    pub async fn list(&self) -> Result<(Vec<Found>, Vec<String>)> {
        let (places, schemas) = self.unlocated_places().await?;
        // A location that cannot be reached is an error of its table alone.
        let mut names: Vec<TableName> = places.into_keys().chain(self.located_names()).collect();
        names.sort_unstable();
        names.dedup();
        let mut found = Vec::with_capacity(names.len());
        for some in names.chunks(AT_ONCE) {
            let mut opening = Vec::with_capacity(some.len());
            for name in some {
                opening.push(self.open(name));
            }
            for (name, opened) in some.iter().zip(join_all(opening).await) {
                // It may have been removed meanwhile.
                found.extend(opened.transpose().map(|table| Found { name: name.clone(), table }));
            }
        }
        Ok((found, schemas))
    }

    /// Where all tables are, by their names, and the names of schemas. A folder that is a table is not searched for others.
    ///
    /// # Errors
    /// As [`Self::list`].
    pub(crate) async fn places(&self) -> Result<(BTreeMap<TableName, Url>, Vec<String>)> {
        let (mut places, schemas) = self.unlocated_places().await?;
        for (name, place) in self.look(self.located_names()).await? {
            places.extend(place.map(|location| (name, location)));
        }
        Ok((places, schemas))
    }

    fn located_names(&self) -> Vec<TableName> {
        let objects = self.objects();
        objects.places.keys().filter(|name| objects.location(name).is_some()).cloned().collect()
    }

    /// As [`Self::places`], without a search for tables that have a `LOCATION`.
    async fn unlocated_places(&self) -> Result<(BTreeMap<TableName, Url>, Vec<String>)> {
        let (mut places, mut schemas) = (BTreeMap::new(), Vec::new());
        let objects = self.objects();
        let is_gone = |name: &TableName| objects.places.get(name) == Some(&Place::Gone);
        let names = self.folders(&self.root).await?;
        let names = names.into_iter().map(|table| TableName { schema: String::new(), table }).collect();
        let mut folders = Vec::new();
        for (name, place) in self.look(names).await? {
            match place {
                Some(location) => _ = places.insert(name, location),
                None => folders.push(name),
            }
        }
        for folder in folders {
            let Some(below) = self.folder(&folder) else { continue };
            let names = self.folders(&below).await?;
            let names = names.into_iter().map(|table| TableName { schema: folder.table.clone(), table }).collect();
            let before = places.len();
            for (name, place) in self.look(names).await? {
                places.extend(place.map(|location| (name, location)));
            }
            // What dropped tables have left is a schema once there are tables inside, or when it is kept as one.
            let has_left = |name: &TableName| name.schema == folder.table && is_gone(name);
            let is_left = is_gone(&folder) || objects.places.keys().any(has_left);
            if !is_left || places.len() > before {
                schemas.push(folder.table);
            }
        }
        let elsewhere = self.of_job.keys().chain(objects.places.keys().filter(|name| objects.location(name).is_none()));
        let elsewhere = elsewhere.filter(|name| !places.contains_key(*name) && !is_gone(name)).cloned().collect();
        for (name, place) in self.look(elsewhere).await? {
            let Some(location) = place else { continue };
            if !name.schema.is_empty() {
                schemas.push(name.schema.clone());
            }
            places.insert(name, location);
        }
        schemas.sort_unstable();
        schemas.dedup();
        Ok((places, schemas))
    }

    /// These names, each with the place of its table if there is one.
    async fn look(&self, names: Vec<TableName>) -> Result<Vec<(TableName, Option<Url>)>> {
        let mut all = Vec::with_capacity(names.len());
        for some in names.chunks(AT_ONCE) {
            let mut looking = Vec::with_capacity(some.len());
            for name in some {
                looking.push(self.place(name));
            }
            for (name, place) in some.iter().zip(join_all(looking).await) {
                // A table that is passed over would lose files that it has still to read.
                all.push((name.clone(), place?));
            }
        }
        Ok(all)
    }

    async fn place(&self, name: &TableName) -> Result<Option<Url>> {
        let Some(location) = self.location(name) else { return Ok(None) };
        // Opening it again shows whether it is still there.
        let is_known = self.known.lock().contains_key(&location);
        Ok((is_known || DeltaTable::is_at(&self.stores, &location).await?).then_some(location))
    }

    /// Names of the folders right below another one that a schema or table can have. Partitions have none.
    pub(in crate::catalog) async fn folders(&self, above: &Url) -> Result<Vec<String>> {
        let (store, path) = (self.stores.store(above)?, Stores::path(above)?);
        let listed = store.list_with_delimiter(Some(&path)).await;
        let listed =
            listed.map_err(|error| EngineError::from(error).within(format!("cannot list the folders in '{above}'")))?;
        let names = listed.common_prefixes.iter().filter_map(|path| path.filename());
        Ok(names.filter(|name| !name.contains(['.', '='])).map(str::to_owned).collect())
    }
}

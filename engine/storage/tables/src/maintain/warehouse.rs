//! The tables of a warehouse, by their names. Edge.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::operations::pending::{self, Pending};
use lake_engine_delta::{DeltaTable, Snapshot};
use lake_engine_stores::branch::Branch;
use lake_engine_stores::{Access, Profiles, RetryLimit, Stores, parse_url};
use lake_job::{Pipeline, Setting};
use lake_proto::Fault;
use url::Url;

use crate::catalog::{self, Tables, named};

/// Tables that are asked at once.
const TABLES_AT_ONCE: usize = 16;
/// Names that a message has at most.
const NAMED_AT_MOST: usize = 20;

/// Tables that are kept in order.
pub struct Warehouse {
    pub(super) tables: Arc<Tables>,
}

impl fmt::Debug for Warehouse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Warehouse({})", self.tables.root())
    }
}

impl Warehouse {
    /// Waits for what commits have left to write, before the process ends.
    pub async fn flush(&self) {
        self.tables.stores.cleaned_up().await;
    }

    /// Gives the tables of the Hive metastore at `uris` the same names here.
    ///
    /// # Errors
    /// That of the metastore or the store.
    pub async fn import(&self, uris: &str, dry_run: bool) -> Result<crate::catalog::Imported, Fault> {
        let metastore = crate::catalog::Metastore::new(uris, None)?;
        Ok(Box::pin(crate::catalog::import_metastore(self.tables.clone(), &metastore, dry_run)).await?)
    }

    /// The tables below `root`, an absolute URL; stores are reached as the environment of this process says.
    ///
    /// # Errors
    /// `invalid-job` when it is no URL.
    pub fn at(root: &str) -> Result<Self, Fault> {
        let stores = Arc::new(Stores::new(Profiles::default()).with_retry_limit(RetryLimit::Short));
        let tables = Tables::below(stores, parse_url(root)?);
        tables.allow_all_locations();
        Ok(Self { tables: Arc::new(tables) })
    }

    /// The tables of a job and of its warehouse, with the storage profiles of the job.
    ///
    /// # Errors
    /// `invalid-job` when one of its places is no URL.
    pub fn of(pipeline: &Pipeline) -> Result<Self, Fault> {
        let profiles = Profiles { storage: pipeline.storage.clone(), connections: BTreeMap::new() };
        let stores = Stores::new(profiles).with_retry_limit(RetryLimit::Short);
        if let Some(program) = &pipeline.program {
            // A reference may be to a secret that only the workers have, and that no store needs.
            let resolve =
                |(key, value): (&String, &Setting)| Some((key.clone(), Access::default().resolve(value, key).ok()?));
            let [settings, variables] =
                [&program.settings, &program.variables].map(|values| values.iter().filter_map(resolve).collect());
            stores.follow_settings(&settings, &variables);
        }
        Ok(Self::within(Arc::new(stores), pipeline)?)
    }

    /// The same for a run, through its own stores.
    ///
    /// # Errors
    /// As [`Self::of`].
    pub fn within(stores: Arc<Stores>, pipeline: &Pipeline) -> Result<Self> {
        Ok(Self { tables: Arc::new(Tables::of(stores, pipeline)?) })
    }

    /// The tables of a process that answers people.
    pub fn over(tables: Arc<Tables>) -> Self {
        Self { tables }
    }

    /// The same tables as a branch has them.
    pub(super) fn on(&self, branch: &Arc<Branch>) -> Self {
        Self { tables: Arc::new(self.tables.through(branch.stores())) }
    }

    /// The table with this name, in any spelling, or at this URL.
    ///
    /// # Errors
    /// `not-found` (code `table`) when there is none; as [`DeltaTable::open`].
    pub async fn open(&self, name: &str) -> Result<Snapshot> {
        if name.contains("://") {
            let found = Box::pin(DeltaTable::open(&self.tables.stores, &parse_url(name)?)).await?;
            let missing =
                || EngineError::not_found(ErrorCode::Table, format!("there is no Delta Lake table at '{name}'"));
            return found.ok_or_else(missing);
        }
        catalog::follow(&self.tables).await?;
        for spelled in [name.to_owned(), name.to_ascii_lowercase()] {
            if let Some(table) = Box::pin(self.tables.open(&named(&spelled))).await? {
                return Ok(table);
            }
        }
        let names: Vec<String> = self.tables().await?.into_keys().collect();
        let some: Vec<&str> = names.iter().take(NAMED_AT_MOST).map(String::as_str).collect();
        let known = match names.len() {
            0 => "no table".to_owned(),
            count if count > NAMED_AT_MOST => format!("{} and others", some.join(", ")),
            _ => some.join(", "),
        };
        Err(EngineError::not_found(
            ErrorCode::Table,
            format!("'{}' has no table '{name}': it has {known}", self.tables.root()),
        ))
    }

    /// Where all tables are, by their names.
    ///
    /// # Errors
    /// The store's class.
    pub(super) async fn tables(&self) -> Result<BTreeMap<String, Url>> {
        catalog::follow(&self.tables).await?;
        let (places, _) = self.tables.places().await?;
        Ok(places.into_iter().map(|(name, location)| (name.to_string(), location)).collect())
    }

    /// What commits to other tables bring with them for this one, as far as it is not there yet.
    ///
    /// # Errors
    /// The store's class.
    pub(super) async fn notes_for(&self, table: &Snapshot) -> Result<Vec<Pending>> {
        let look = |location: Url| {
            let stores = self.tables.stores.clone();
            async move { pending::notes(&stores, &location).await }
        };
        let mut looked = stream::iter(self.tables().await?.into_values()).map(look).buffered(TABLES_AT_ONCE);
        let mut noted = Vec::new();
        while let Some(notes) = looked.try_next().await? {
            let notes = notes.into_iter().map(|note| note.pending);
            noted.extend(notes.filter(|pending| pending.location == *table.location()));
        }
        Ok(noted)
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;

    use super::*;
    use crate::tests::lake;

    #[tokio::test]
    async fn tables_are_found_by_their_folders_and_by_any_spelling_of_their_names() {
        let lake = lake(1);
        for table in ["orders", "silver/customers", "silver/Visits", "silver/.hidden"] {
            lake.create(table, &[("n", DataType::Int64)], &[]).await;
        }
        std::fs::create_dir_all(lake.path("silver/nothing")).unwrap();
        let warehouse = Warehouse::at(lake.location("").as_str()).unwrap();
        let names: Vec<String> = warehouse.tables().await.unwrap().into_keys().collect();
        assert_eq!(names, ["orders", "silver.Visits", "silver.customers"]);
        for name in ["orders", "Silver.Customers", "silver.Visits", lake.location("silver/customers").as_str()] {
            assert_eq!(warehouse.open(name).await.unwrap().version(), 0, "{name}");
        }
        let error = warehouse.open("silver.visitors").await.unwrap_err();
        assert_eq!(error.code(), "table");
        assert!(error.to_string().ends_with("it has orders, silver.Visits, silver.customers"), "{error}");
    }
}

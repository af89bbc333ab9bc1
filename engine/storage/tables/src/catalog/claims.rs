//! Whether a new table may have a folder, which VACUUM and DROP TABLE will empty. Edge.
//!
//! A failed or running write leaves data files with the names that Spark gives to plain Parquet files. So a writer that finds the
//! folder empty leaves a claim, until its table is there.

use futures::TryStreamExt as _;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{DeltaTable, remove_objects};
use lake_engine_stores::branch::forks_at;
use lake_job::TableName;
use object_store::path::Path;
use object_store::{ObjectStoreExt as _, PutPayload};
use url::Url;

use super::tables::Tables;

const CLAIMS: &str = ".lake/claims";

impl Tables {
    /// Whether a folder has files besides hidden ones, such as `.gitkeep`.
    ///
    /// # Errors
    /// That of the store.
    pub async fn has_files(&self, folder: &Url) -> Result<bool> {
        let store = self.stores.rooted(folder)?;
        let mut files = store.list(None);
        while let Some(file) = files.try_next().await? {
            if file.location.filename().is_some_and(|name| !name.starts_with(['.', '_'])) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether a folder has files beside which no new Delta table belongs.
    ///
    /// # Errors
    /// That of the store.
    pub async fn is_occupied(&self, folder: &Url) -> Result<bool> {
        Ok(self.has_files(folder).await?
            && (!self.has_unseen_table(folder).await?
                || DeltaTable::is_at(&self.stores, folder).await?
                || self.has_foreign_files(folder).await?))
    }

    /// Whether the files may be those of a table that a branch has made, or that production has made since this branch's base.
    async fn has_unseen_table(&self, folder: &Url) -> Result<bool> {
        let is_hidden = self.stores.branch().is_some() && DeltaTable::is_at(&self.stores.production(), folder).await?;
        Ok(is_hidden || !forks_at(&self.stores, folder).await?.is_empty())
    }

    /// Whether a folder has files that no running or failed write of a Delta table leaves.
    ///
    /// # Errors
    /// That of the store.
    pub async fn has_foreign_files(&self, folder: &Url) -> Result<bool> {
        let store = self.stores.rooted(folder)?;
        let mut files = store.list(None);
        while let Some(file) = files.try_next().await? {
            let is_hidden = file.location.as_ref().split('/').any(|part| part.starts_with(['.', '_']));
            let name = file.location.filename().unwrap_or_default();
            let is_data = (name.starts_with("part-") && name.contains("-c000.") && name.ends_with(".parquet"))
                || name.starts_with("deletion_vector_");
            if name == "_SUCCESS" || !(is_hidden || is_data) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Claims the folder of a new table. `false` when it has files that no attempt to make this table has left.
    ///
    /// # Errors
    /// That of the store.
    pub async fn claim_folder(&self, name: &TableName, folder: &Url) -> Result<bool> {
        let (claims, claim) = (self.stores.production().rooted(&self.claims()?)?, Path::from(name.to_string()));
        if self.has_foreign_files(folder).await? {
            return Ok(false);
        }
        if self.has_unseen_table(folder).await? {
            return Ok(true);
        }
        if !self.has_files(folder).await? {
            claims.put(&claim, PutPayload::new()).await?;
            return Ok(true);
        }
        match claims.head(&claim).await {
            Ok(_) => Ok(true),
            // Another writer may just have finished.
            Err(object_store::Error::NotFound { .. }) => DeltaTable::is_at(&self.stores, folder).await,
            Err(error) => Err(error.into()),
        }
    }

    /// Removes the claim of a table that is there by now, if it has one.
    ///
    /// # Errors
    /// That of the store.
    pub async fn release_claim(&self, name: &TableName) -> Result<()> {
        let claims = self.stores.production().rooted(&self.claims()?)?;
        remove_objects(claims.as_ref(), vec![Path::from(name.to_string())]).await?;
        Ok(())
    }

    fn claims(&self) -> Result<Url> {
        self.at(CLAIMS).ok_or_else(|| EngineError::internal("the warehouse has no folder"))
    }
}

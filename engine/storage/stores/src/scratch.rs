//! A hidden folder that one process owns, and into which the tasks of its queries write. Edge.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt};
use lake_engine_base::sink::not_shared;
use lake_engine_base::{EngineError, Result};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutPayload};
use url::Url;

use crate::{Stores, if_there};

/// A task that does not find this file has another disk at the same path, or comes after the owner has given up.
const MARKER: &str = "_open";

/// It is removed with all its files when it is dropped.
#[derive(Debug)]
pub struct ScratchFolder {
    url: Url,
    /// `None` once it is removed.
    stores: Option<Arc<Stores>>,
}

impl ScratchFolder {
    /// What its name begins with.
    pub const PREFIX: &str = "_temporary_";

    /// Makes one below `parent`.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn create(stores: &Arc<Stores>, parent: &Url) -> Result<Self> {
        let (mut url, name) = (parent.clone(), format!("{}{}", Self::PREFIX, uuid::Uuid::new_v4().simple()));
        url.path_segments_mut().map_err(|()| EngineError::internal("a folder has no path"))?.pop_if_empty().push(&name);
        stores.store(&url)?.put(&Stores::path(&url)?.join(MARKER), PutPayload::from_static(b"\n")).await?;
        Ok(Self { url, stores: Some(stores.clone()) })
    }

    /// The store and the path of the folder, for a task.
    ///
    /// # Errors
    /// `invalid-job` (code `not-shared`) when this host does not have it; those of the store.
    pub async fn enter(stores: &Stores, url: &Url) -> Result<(Arc<dyn ObjectStore>, Path)> {
        let (store, path) = (stores.store(url)?, Stores::path(url)?);
        if if_there(store.head(&path.clone().join(MARKER)).await)?.is_none() {
            return Err(not_shared(format!(
                "a worker does not have {url}: use a store or a path that all hosts share"
            )));
        }
        Ok((store, path))
    }

    /// What tasks give to [`Self::enter`].
    pub const fn url(&self) -> &Url {
        &self.url
    }

    /// As dropping it, but waits until the files are gone.
    pub async fn remove(mut self) {
        if let Some(stores) = self.stores.take() {
            remove(stores, self.url.clone()).await;
        }
    }
}

impl Drop for ScratchFolder {
    fn drop(&mut self) {
        if let Some(stores) = self.stores.take() {
            stores.clean_up(remove(stores.clone(), self.url.clone()));
        }
    }
}

async fn remove(stores: Arc<Stores>, url: Url) {
    if let Err(error) = remove_files(&stores, &url).await {
        tracing::warn!(%url, %error, "temporary files could not be removed");
    }
}

async fn remove_files(stores: &Stores, url: &Url) -> Result<()> {
    if let Some(path) = url.to_file_path().ok().filter(|_| url.scheme() == "file") {
        // A listing leaves out the unfinished uploads of a worker that was killed.
        return match tokio::fs::remove_dir_all(path).await {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error.into()),
            _ => Ok(()),
        };
    }
    let store = stores.store(url)?;
    let mut removed = store.delete_stream(store.list(Some(&Stores::path(url)?)).map_ok(|file| file.location).boxed());
    while let Some(outcome) = removed.next().await {
        if_there(outcome)?;
    }
    Ok(())
}

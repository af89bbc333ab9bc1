//! A hidden folder that one process owns, and into which the tasks of its queries write. Edge.

use std::path::PathBuf;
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

    /// The folder as a task uses it.
    ///
    /// # Errors
    /// `invalid-job` (code `not-shared`) when this host does not have it; those of the store.
    pub async fn enter(stores: &Arc<Stores>, url: &Url) -> Result<ScratchWriter> {
        if !is_open(stores, url).await? {
            return Err(not_shared(format!(
                "a worker does not have {url}: use a store or a path that all hosts share"
            )));
        }
        let (store, path) = (stores.store(url)?, Stores::path(url)?);
        Ok(ScratchWriter { store, path, new_parent: None, stores: stores.clone(), url: url.clone() })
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

/// A task's use of a folder, which it holds until it has stopped writing.
///
/// The owner does not wait for cancelled or outrun tasks, and a write makes the folders above its file again. So a task that has
/// outlived the folder removes it once more.
#[derive(Debug)]
pub struct ScratchWriter {
    /// The store of the folder.
    pub store: Arc<dyn ObjectStore>,
    /// Its path there.
    pub path: Path,
    /// A local folder that was made only to have this one. It goes, too, if it is empty.
    pub new_parent: Option<PathBuf>,
    stores: Arc<Stores>,
    url: Url,
}

impl Drop for ScratchWriter {
    fn drop(&mut self) {
        let (stores, url, new_parent) = (self.stores.clone(), self.url.clone(), self.new_parent.take());
        self.stores.clean_up(async move {
            if matches!(is_open(&stores, &url).await, Ok(false)) {
                remove(stores, url).await;
                // Another writer may have files there by now.
                let _ = new_parent.map(std::fs::remove_dir);
            }
        });
    }
}

async fn is_open(stores: &Stores, url: &Url) -> Result<bool> {
    Ok(if_there(stores.store(url)?.head(&Stores::path(url)?.join(MARKER)).await)?.is_some())
}

async fn remove(stores: Arc<Stores>, url: Url) {
    if let Err(error) = remove_files(&stores, &url).await {
        tracing::warn!(%url, %error, "temporary files could not be removed");
    }
}

async fn remove_files(stores: &Stores, url: &Url) -> Result<()> {
    let store = stores.store(url)?;
    // First, so that a task which adds a file after the listing sees that it is late.
    if_there(store.delete(&Stores::path(url)?.join(MARKER)).await)?;
    if let Some(path) = url.to_file_path().ok().filter(|_| url.scheme() == "file") {
        // A listing leaves out the unfinished uploads of a worker that was killed.
        return match tokio::fs::remove_dir_all(path).await {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error.into()),
            _ => Ok(()),
        };
    }
    let mut removed = store.delete_stream(store.list(Some(&Stores::path(url)?)).map_ok(|file| file.location).boxed());
    while let Some(outcome) = removed.next().await {
        if_there(outcome)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_task_that_writes_after_the_owner_has_given_up_leaves_nothing() {
        let (stores, place) = (Arc::new(Stores::default()), tempfile::tempdir().unwrap());
        let parent = place.path().join("out");
        let folder = ScratchFolder::create(&stores, &Url::from_file_path(&parent).unwrap()).await.unwrap();
        let early = ScratchFolder::enter(&stores, folder.url()).await.unwrap();
        let mut late = ScratchFolder::enter(&stores, folder.url()).await.unwrap();
        late.new_parent = Some(parent.clone());
        let (store, kept) = (early.store.clone(), early.path.clone().join("early"));
        store.put(&kept, "rows".into()).await.unwrap();
        drop(early);
        stores.cleaned_up().await;
        store.head(&kept).await.unwrap();

        folder.remove().await;
        store.put(&late.path.clone().join("late"), "rows".into()).await.unwrap();
        drop(late);
        stores.cleaned_up().await;
        assert!(!parent.exists());
    }
}

//! Files that we write ourselves to read them like those of a source, and remove when nothing reads them any more. Edge.

use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_stores::{Stores, parse_url};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use url::Url;
use uuid::Uuid;

use super::listing::{Listing, SourceFile};

/// Files beside a table, where no reader of the table looks. What a killed driver leaves there is an orphan like any staged
/// row.
#[derive(Debug)]
pub struct Temporary {
    stores: Arc<Stores>,
    store: Arc<dyn ObjectStore>,
    folder: Url,
    name: Uuid,
    files: Vec<SourceFile>,
    /// Also those that were not written whole.
    paths: Vec<Path>,
}

impl Temporary {
    /// No files yet, for the table at `table`.
    ///
    /// # Errors
    /// As [`Stores::store`].
    pub fn beside(table: &Url, stores: &Arc<Stores>) -> Result<Self> {
        let folder = parse_url(&format!("{table}/_lake/staged"))?;
        let (store, name) = (stores.store(&folder)?, Uuid::new_v4());
        Ok(Self { stores: stores.clone(), store, folder, name, files: Vec::new(), paths: Vec::new() })
    }

    /// Writes the next file. Its ending says the format.
    ///
    /// # Errors
    /// The store's class.
    pub async fn add(&mut self, ending: &str, content: Vec<u8>) -> Result<()> {
        let name = format!("{}-{:05}.{ending}", self.name, self.paths.len());
        let path = Stores::path(&self.folder)?.join(name);
        self.paths.push(path.clone());
        self.store.put(&path, content.into()).await?;
        self.files.push(SourceFile::new(self.store.head(&path).await?));
        Ok(())
    }

    pub fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    /// The files in the order in which they were written. They must not outlive this.
    pub fn listing(&self) -> Listing {
        Listing { base: self.folder.clone(), store: self.store.clone(), files: self.files.clone() }
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        let (store, paths) = (self.store.clone(), std::mem::take(&mut self.paths));
        if paths.is_empty() {
            return;
        }
        // A dropped query cannot wait.
        self.stores.clean_up(async move {
            for path in paths {
                if let Err(error) = store.delete(&path).await {
                    tracing::debug!(%path, "a temporary file could not be removed: {error}");
                }
            }
        });
    }
}

/// One file that is nowhere but here, to learn its columns. `host` stands for its place in messages.
///
/// # Errors
/// The store's class.
pub async fn in_memory(host: &Url, name: &str, content: Vec<u8>) -> Result<Listing> {
    let mut base = host.clone();
    base.set_path("/");
    base.set_query(None);
    let (store, path) = (InMemory::new(), Path::from(name));
    store.put(&path, content.into()).await?;
    let file = SourceFile::new(store.head(&path).await?);
    Ok(Listing { base, store: Arc::new(store), files: vec![file] })
}

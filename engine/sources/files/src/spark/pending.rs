//! Hides the files of a `df.write` that is under way, or was killed, so that a read has its old files or its new ones. Edge.
//!
//! A writer keeps the marker `_lake_pending_ID` in its folder while it shows and removes files. An empty marker hides the new files,
//! whose names have the id. One write replaces it by the list of the old files, which it hides from then on.

use std::collections::BTreeSet;

use lake_engine_base::{EngineError, Result};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};

use crate::listing::SourceFile;

/// What the name of a marker begins with. Its lines are paths below its folder.
pub const PENDING_MARKER: &str = "_lake_pending_";

/// The markers that the listing of one read has met.
#[derive(Default)]
pub(super) struct PendingWrites {
    uncommitted_ids: Vec<String>,
    /// Keys of replaced files, with the time of their marker. A later file of the same name is another one.
    replaced: Vec<(BTreeSet<String>, i64)>,
    searched: BTreeSet<String>,
}

impl PendingWrites {
    /// Reads the markers among these objects.
    pub(super) async fn read(&mut self, store: &dyn ObjectStore, objects: &[ObjectMeta]) -> Result<()> {
        for object in objects {
            let key: &str = object.location.as_ref();
            let name = object.location.filename().unwrap_or_default();
            let Some(id) = name.strip_prefix(PENDING_MARKER).filter(|id| !id.is_empty()) else { continue };
            if object.size == 0 {
                self.uncommitted_ids.push(id.to_owned());
                continue;
            }
            let within = |error: object_store::Error| EngineError::from(error).within("the folder is being written");
            let bytes = store.get(&object.location).await.map_err(within)?.bytes().await?;
            let folder = key.strip_suffix(name).unwrap_or_default();
            let keys = String::from_utf8_lossy(&bytes).lines().map(|line| format!("{folder}{line}")).collect();
            self.replaced.push((keys, object.last_modified.timestamp_millis()));
        }
        Ok(())
    }

    /// Reads the markers above the partitions of `prefix`, for a read that lists only a part of that folder.
    pub(super) async fn read_above(&mut self, store: &dyn ObjectStore, prefix: &Path) -> Result<()> {
        let mut folder: &str = prefix.as_ref();
        while let Some((above, _)) = folder.rsplit_once('/').filter(|(_, name)| name.contains('=')) {
            folder = above;
        }
        let is_new = self.searched.insert(folder.to_owned());
        let Some(folder) = Path::parse(folder).ok().filter(|_| is_new) else { return Ok(()) };
        // Rights may begin below that folder.
        let Ok(level) = store.list_with_delimiter(Some(&folder)).await else { return Ok(()) };
        self.read(store, &level.objects).await
    }

    pub(super) fn hides(&self, file: &SourceFile) -> bool {
        self.uncommitted_ids.iter().any(|id| file.key.contains(id.as_str()))
            || self.replaced.iter().any(|(keys, at_ms)| file.modified_ms <= *at_ms && keys.contains(&file.key))
    }
}

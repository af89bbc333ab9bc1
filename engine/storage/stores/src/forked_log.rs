//! The files of a Delta log that has *forked*: from some version on, its readers see other entries than everybody else. Edge.

use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{GetOptions, GetResult, ObjectStore, ObjectStoreExt};
use serde::Deserialize;

pub(crate) const LOG_FOLDER: &str = "_delta_log";
pub(crate) const CHECKPOINT_HINT: &str = "_last_checkpoint";
const VERSION_DIGITS: usize = 20;

/// The last version in the name of an entry, a checkpoint, a checksum or a compacted range; `None` for other files.
pub(crate) fn last_version(name: &str) -> Option<i64> {
    let version = |part: &str| part.parse::<i64>().ok().filter(|_| part.len() == VERSION_DIGITS);
    name.split('.').map_while(version).max()
}

/// The hint at `path`, unless it names a checkpoint from `fork` on. Readers then search the log from its beginning.
pub(crate) async fn checkpoint_hint(
    store: &dyn ObjectStore,
    path: &Path,
    fork: i64,
    options: GetOptions,
) -> object_store::Result<GetResult> {
    #[derive(Deserialize)]
    struct Hint {
        version: i64,
    }
    let (bytes, copy) = (store.get(path).await?.bytes().await?, InMemory::new());
    if serde_json::from_slice::<Hint>(&bytes).is_ok_and(|hint| hint.version < fork) {
        copy.put(path, bytes.into()).await?;
    }
    copy.get_opts(path, options).await
}

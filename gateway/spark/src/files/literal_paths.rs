//! `%` in the URLs of `spark.read` and `df.write`. Edge.
//!
//! Hadoop takes it literally, and partition folders such as `at=10%3A00` have it. For compatibility, files that are only there
//! under the decoded name are read and appended to. An overwrite never takes a name that the program has not given.

use futures::TryStreamExt as _;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::{Stores, parse_url};
use lake_engine_warehouse::resolve_mount;
use lake_proto::Fault;
use lake_proto::places::Right;
use object_store::{ObjectStore as _, ObjectStoreExt as _};

use super::Files;

impl Files {
    /// The URL of a path whose files are replaced.
    pub(super) fn locate_escaped(&self, path: &str, call: &str) -> Result<String, Fault> {
        let path = resolve_mount(path);
        if path.contains("://") { self.locate(&path.replace('%', "%25"), call) } else { self.locate(&path, call) }
    }

    /// The URL of a path whose files stay.
    pub(super) async fn locate_literally(&self, path: &str, call: &str, right: Right) -> Result<String, Fault> {
        let path = resolve_mount(path);
        let Some(percent) = path.rfind('%').filter(|_| path.contains("://")) else { return self.locate(&path, call) };
        // What follows the last name with it may be new, or a pattern.
        let end = path.match_indices('/').map(|(at, _)| at).find(|at| *at > percent);
        let folder = end.and_then(|end| path.get(..end)).unwrap_or(&path);
        if !self.exists(&self.locate_escaped(folder, call)?, right).await?
            && self.exists(&self.locate(folder, call)?, right).await?
        {
            tracing::warn!("'{path}' is only there with its % decoded, which Spark does not do: write the characters");
            return self.locate(&path, call);
        }
        self.locate_escaped(&path, call)
    }

    /// What is refused counts as missing: the read or the write reports it.
    async fn exists(&self, url: &str, right: Right) -> Result<bool> {
        let Ok(stores) = self.stores_for(url, right) else { return Ok(false) };
        let probe = async {
            let url = parse_url(url)?;
            let (store, key) = (stores.store(&url)?, Stores::path(&url)?);
            Ok::<_, EngineError>(store.head(&key).await.is_ok() || store.list(Some(&key)).try_next().await?.is_some())
        };
        probe.await.or_else(|error| if error.is_transient() { Err(error) } else { Ok(false) })
    }
}

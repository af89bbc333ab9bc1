//! A store of which an application may use only the places that were granted to its token. Edge; `lake_proto::places`
//! decides.

use std::fmt;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use bytes::Bytes;
use futures::StreamExt;
use futures::stream::BoxStream;
use lake_engine_base::EngineError;
use lake_proto::Fault;
use lake_proto::places::{Places, Right};
use lake_proto::store_url;
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, PutMultipartOptions,
    PutOptions, PutPayload, PutResult, RenameOptions, Result,
};
use url::Url;

use crate::access::followed;

const LOCAL: &str = "file://";

/// A store with the rights in it.
#[derive(Debug)]
pub(super) struct Granted {
    inner: Arc<dyn ObjectStore>,
    rights: Arc<Rights>,
}

#[derive(Debug)]
struct Rights {
    /// What stands before the paths of the store.
    root: String,
    places: Places,
    /// Where the local folders of the warehouse really are, with their URLs.
    real_roots: OnceLock<Vec<(PathBuf, String)>>,
}

impl Granted {
    /// The store that holds `url`, rooted at its bucket, or at `/` for files.
    pub(super) fn new(inner: Arc<dyn ObjectStore>, url: &Url, places: Places) -> Self {
        let root = store_url::root(url.as_str());
        Self { inner, rights: Arc::new(Rights { root, places, real_roots: OnceLock::new() }) }
    }
}

impl Rights {
    fn check(&self, location: &Path, right: Right) -> Result<()> {
        let url = format!("{}/{location}", self.root);
        self.places.check(url.trim_end_matches('/'), right).map_err(store_error)?;
        self.check_target(location, right)
    }

    /// Grants close the folders of a warehouse and leave all others open, so a link from outside would lead past them.
    fn check_target(&self, location: &Path, right: Right) -> Result<()> {
        let real_roots = self.real_roots.get_or_init(|| {
            let local = self.places.warehouse_roots().filter(|_| self.root == LOCAL);
            local.filter_map(|url| Some((followed(url.strip_prefix(LOCAL)?.as_ref()).0, url.to_owned()))).collect()
        });
        if real_roots.is_empty() {
            return Ok(());
        }
        let (target, _) = followed(format!("/{location}").as_ref());
        for (real_root, url) in real_roots {
            if let Ok(below) = target.strip_prefix(real_root) {
                let url = format!("{url}/{}", below.display());
                self.places.check_warehouse(url.trim_end_matches('/'), right).map_err(store_error)?;
            }
        }
        Ok(())
    }

    /// An open folder may have closed ones inside. To leave their files out would be a wrong answer without an error.
    fn listed(
        self: &Arc<Self>,
        files: BoxStream<'static, Result<ObjectMeta>>,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        let rights = Arc::clone(self);
        files.map(move |file| file.and_then(|file| rights.check(&file.location, Right::Read).map(|()| file))).boxed()
    }

    /// Whether all below a prefix may be listed.
    fn check_list(&self, prefix: Option<&Path>) -> Result<()> {
        self.check(prefix.unwrap_or(&Path::default()), Right::Read)
    }
}

fn store_error(refusal: Fault) -> object_store::Error {
    object_store::Error::Generic { store: "places", source: EngineError::from(refusal).into() }
}

/// A list that has nothing but the refusal.
fn refused(error: object_store::Error) -> BoxStream<'static, Result<ObjectMeta>> {
    futures::stream::once(std::future::ready(Err(error))).boxed()
}

impl fmt::Display for Granted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Granted({})", self.inner)
    }
}

#[async_trait]
impl ObjectStore for Granted {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.rights.check(location, Right::Write)?;
        self.inner.put_opts(location, payload, options).await
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.rights.check(location, Right::Write)?;
        self.inner.put_multipart_opts(location, options).await
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        self.rights.check(location, Right::Read)?;
        self.inner.get_opts(location, options).await
    }

    async fn get_ranges(&self, location: &Path, ranges: &[Range<u64>]) -> Result<Vec<Bytes>> {
        self.rights.check(location, Right::Read)?;
        self.inner.get_ranges(location, ranges).await
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let rights = Arc::clone(&self.rights);
        let checked = locations.map(move |location| -> Result<Path> {
            let location = location?;
            rights.check(&location, Right::Write)?;
            Ok(location)
        });
        self.inner.delete_stream(checked.boxed())
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        match self.rights.check_list(prefix) {
            Ok(()) => self.rights.listed(self.inner.list(prefix)),
            Err(error) => refused(error),
        }
    }

    fn list_with_offset(&self, prefix: Option<&Path>, offset: &Path) -> BoxStream<'static, Result<ObjectMeta>> {
        match self.rights.check_list(prefix) {
            Ok(()) => self.rights.listed(self.inner.list_with_offset(prefix, offset)),
            Err(error) => refused(error),
        }
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.rights.check_list(prefix)?;
        self.inner.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.rights.check(from, Right::Read)?;
        self.rights.check(to, Right::Write)?;
        self.inner.copy_opts(from, to, options).await
    }

    async fn rename_opts(&self, from: &Path, to: &Path, options: RenameOptions) -> Result<()> {
        self.rights.check(from, Right::Write)?;
        self.rights.check(to, Right::Write)?;
        self.inner.rename_opts(from, to, options).await
    }
}

#[cfg(test)]
mod tests {
    use futures::TryStreamExt;
    use lake_proto::ErrorClass;
    use object_store::ObjectStoreExt;
    use object_store::memory::InMemory;

    use super::*;

    #[tokio::test]
    async fn each_operation_needs_its_right_and_a_refusal_touches_nothing() {
        let inner: Arc<dyn ObjectStore> = Arc::new(InMemory::new());
        let at = |path: &str| Path::from(path);
        for path in ["bronze/a", "silver/a", "hr/a"] {
            inner.put(&at(path), "x".into()).await.unwrap();
        }
        let named = [("s3://lake/bronze".to_owned(), Right::Read), ("s3://lake/silver".to_owned(), Right::Write)];
        let url = Url::parse("s3a://lake/x").unwrap();
        let store = Granted::new(Arc::clone(&inner), &url, Places::named(named.into_iter().collect()));

        for (folder, may_read, may_write) in [("bronze", true, false), ("silver", true, true), ("hr", false, false)] {
            let (file, new) = (at(&format!("{folder}/a")), at(&format!("{folder}/b")));
            assert_eq!(store.get(&file).await.is_ok(), may_read, "{folder}");
            let listed: Result<Vec<_>> = store.list(Some(&at(folder))).try_collect().await;
            assert_eq!(listed.is_ok(), may_read, "{folder}");
            assert_eq!(store.list_with_delimiter(Some(&at(folder))).await.is_ok(), may_read, "{folder}");
            assert_eq!(store.copy(&file, &at("silver/c")).await.is_ok(), may_read, "{folder}");
            assert_eq!(store.put(&new, "y".into()).await.is_ok(), may_write, "{folder}");
            assert_eq!(inner.head(&new).await.is_ok(), may_write, "{folder}");
            assert_eq!(store.delete(&file).await.is_ok(), may_write, "{folder}");
            assert_eq!(inner.head(&file).await.is_ok(), !may_write, "{folder}");
        }
        let all: Result<Vec<_>> = store.list(None).try_collect().await;
        let refused = EngineError::from(all.unwrap_err());
        assert_eq!((refused.class(), refused.code()), (ErrorClass::Denied, "grant"));
    }
}

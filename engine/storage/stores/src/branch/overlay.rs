//! A store that shows each log as a branch has it, and refuses the writes that production would notice. Edge.

use std::fmt;
use std::future::ready;
use std::ops::Range;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryFutureExt, TryStreamExt};
use lake_engine_base::EngineError;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore,
    PutMultipartOptions, PutOptions, PutPayload, PutResult, RenameOptions, Result,
};
use url::Url;

use super::Branch;
use super::forks::bucket;
use super::routes::{Redirect, Route, may_delete, may_write, route};
use crate::forked_log::{CHECKPOINT_HINT, checkpoint_hint, last_version};

type Listing = BoxStream<'static, Result<ObjectMeta>>;

#[derive(Debug, Clone)]
pub(super) struct Overlay {
    branch: Arc<Branch>,
    bucket: String,
    store: Arc<dyn ObjectStore>,
}

/// Where a path is read.
enum Source {
    Production,
    Branch(Redirect),
    /// A file of a forked log that has no version: the branch's own if there is one. With the first version of the branch.
    Either(Redirect, i64),
}

impl Overlay {
    /// Over the store that holds `url`.
    pub(super) fn new(branch: Arc<Branch>, url: &Url, store: Arc<dyn ObjectStore>) -> Self {
        Self { branch, bucket: bucket(url), store }
    }

    fn route(&self, path: &Path) -> Route {
        route(path, self.branch.record.id)
    }

    async fn first_version(&self, root: &Path) -> Result<Option<i64>> {
        self.branch.first_version_in(&*self.store, &self.bucket, root).await.map_err(failed)
    }

    async fn source(&self, path: &Path) -> Result<Source> {
        let (root, redirect) = match self.route(path) {
            Route::Shared => return Ok(Source::Production),
            Route::Private(redirect) => return Ok(Source::Branch(redirect)),
            Route::Log(root, redirect) => (root, redirect),
        };
        Ok(match (self.first_version(&root).await?, last_version(redirect.below.as_ref())) {
            (Some(first), Some(version)) if version >= first => Source::Branch(redirect),
            (Some(first), None) => Source::Either(redirect, first),
            _ => Source::Production,
        })
    }

    /// Where a write goes. A log is written only behind its fork, by which the branch knows the table.
    async fn target(&self, path: &Path, is_allowed: fn(&Path) -> bool) -> Result<Path> {
        match self.route(path) {
            Route::Shared if is_allowed(path) || self.branch.allows(&self.bucket, path) => return Ok(path.clone()),
            Route::Private(redirect) => return Ok(redirect.on_branch()),
            Route::Log(root, redirect) => {
                let fork = self.branch.fork_in(&*self.store, &self.bucket, &root).await.map_err(failed)?;
                let version = last_version(redirect.below.as_ref());
                if fork.is_some_and(|fork| version.is_none_or(|version| version >= fork.first_version)) {
                    return Ok(redirect.on_branch());
                }
            }
            Route::Shared => {}
        }
        Err(failed(self.branch.refusal(&format!("to write or delete '{}/{path}'", self.bucket))))
    }

    async fn get_own(&self, redirect: &Redirect, options: GetOptions) -> Result<GetResult> {
        let mut found = self.store.get_opts(&redirect.on_branch(), options).await?;
        found.meta.location = redirect.shown(&found.meta.location);
        Ok(found)
    }

    fn list_own(&self, redirect: Redirect) -> Listing {
        let files = self.store.list(Some(&redirect.on_branch()));
        files.map_ok(move |file| ObjectMeta { location: redirect.shown(&file.location), ..file }).boxed()
    }

    /// A log with production's files before the fork, and the branch's from there on.
    async fn list_log(self, root: Path, redirect: Redirect, production: Listing) -> Result<Listing> {
        let Some(first) = self.first_version(&root).await? else { return Ok(production) };
        let version = |file: &ObjectMeta| file.location.filename().and_then(last_version);
        let before = production.try_filter(move |file| ready(version(file).is_some_and(|version| version < first)));
        Ok(before.chain(self.list_own(redirect)).boxed())
    }

    fn list_over(&self, prefix: Option<&Path>, production: Listing) -> Listing {
        match prefix.map_or(Route::Shared, |prefix| self.route(prefix)) {
            Route::Shared => production,
            Route::Private(redirect) => self.list_own(redirect),
            Route::Log(root, redirect) => {
                self.clone().list_log(root, redirect, production).try_flatten_stream().boxed()
            }
        }
    }
}

fn failed(error: EngineError) -> Error {
    Error::Generic { store: "branch", source: error.into() }
}

impl fmt::Display for Overlay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Branch({})", self.store)
    }
}

#[async_trait]
impl ObjectStore for Overlay {
    async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.store.put_opts(&self.target(path, may_write).await?, payload, options).await
    }

    async fn put_multipart_opts(&self, path: &Path, options: PutMultipartOptions) -> Result<Box<dyn MultipartUpload>> {
        self.store.put_multipart_opts(&self.target(path, may_write).await?, options).await
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        match self.source(path).await? {
            Source::Production => self.store.get_opts(path, options).await,
            Source::Branch(redirect) => self.get_own(&redirect, options).await,
            Source::Either(redirect, first) => match self.get_own(&redirect, options.clone()).await {
                Err(Error::NotFound { .. }) if path.filename() == Some(CHECKPOINT_HINT) => {
                    checkpoint_hint(&*self.store, path, first, options).await
                }
                Err(Error::NotFound { .. }) => self.store.get_opts(path, options).await,
                found => found,
            },
        }
    }

    async fn get_ranges(&self, path: &Path, ranges: &[Range<u64>]) -> Result<Vec<Bytes>> {
        match self.source(path).await? {
            Source::Production => self.store.get_ranges(path, ranges).await,
            Source::Branch(redirect) => self.store.get_ranges(&redirect.on_branch(), ranges).await,
            Source::Either(redirect, _) => match self.store.get_ranges(&redirect.on_branch(), ranges).await {
                Err(Error::NotFound { .. }) => self.store.get_ranges(path, ranges).await,
                found => found,
            },
        }
    }

    fn delete_stream(&self, paths: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let overlay = self.clone();
        let target = move |path: Path| {
            let overlay = overlay.clone();
            async move { overlay.target(&path, may_delete).await }
        };
        self.store.delete_stream(paths.and_then(target).boxed())
    }

    fn list(&self, prefix: Option<&Path>) -> Listing {
        self.list_over(prefix, self.store.list(prefix))
    }

    fn list_with_offset(&self, prefix: Option<&Path>, offset: &Path) -> Listing {
        let production = self.store.list_with_offset(prefix, offset);
        if prefix.is_none_or(|prefix| self.route(prefix) == Route::Shared) {
            return production;
        }
        let offset = offset.clone();
        // Delta's kernel relies on the order in which object stores list.
        let sorted = self.list_over(prefix, production).try_collect().map_ok(move |mut files: Vec<ObjectMeta>| {
            files.retain(|file| file.location > offset);
            files.sort_by(|one, other| one.location.cmp(&other.location));
            stream::iter(files).map(Ok)
        });
        sorted.try_flatten_stream().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        let Some(folder) = prefix.filter(|prefix| self.route(prefix) != Route::Shared) else {
            return self.store.list_with_delimiter(prefix).await;
        };
        let mut objects: Vec<ObjectMeta> = self.list(prefix).try_collect().await?;
        objects.retain(|file| file.location.parts().count() == folder.parts().count() + 1);
        Ok(ListResult { common_prefixes: Vec::new(), objects })
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        let from = match self.source(from).await? {
            Source::Branch(redirect) => redirect.on_branch(),
            Source::Production | Source::Either(..) => from.clone(),
        };
        self.store.copy_opts(&from, &self.target(to, may_write).await?, options).await
    }

    async fn rename_opts(&self, from: &Path, to: &Path, options: RenameOptions) -> Result<()> {
        let (from, to) = (self.target(from, may_delete).await?, self.target(to, may_write).await?);
        self.store.rename_opts(&from, &to, options).await
    }
}

//! Conditional writes for a store that has none, and is declared to have one writer. Edge.
//!
//! A write looks first, and then writes. Meanwhile its process holds a lock, and a claim is beside the object. Of two processes
//! that write together, at least one finds the other's claim and is refused. Other programs know nothing of claims.

use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::LazyLock;

use async_trait::async_trait;
use chrono::TimeDelta;
use futures::TryStreamExt as _;
use futures::stream::BoxStream;
use lake_engine_base::error::find_own;
use lake_engine_base::{EngineError, ErrorCode};
use lake_proto::ErrorClass;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, ObjectStoreExt,
    PutMode, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use tokio::sync::Mutex;
use uuid::Uuid;

/// An older claim is that of a process that was killed.
const MAX_CLAIM_AGE: TimeDelta = TimeDelta::minutes(2);

static PROCESS_ID: LazyLock<String> = LazyLock::new(|| Uuid::new_v4().to_string());
/// By the hashes of paths, for all stores of the process.
static LOCKS: LazyLock<(RandomState, [Mutex<()>; 16])> = LazyLock::new(Default::default);

#[derive(Debug)]
pub(super) struct SingleWriter<S>(pub(super) S);

impl<S: ObjectStore> SingleWriter<S> {
    async fn put_claimed(
        &self,
        claim: &Path,
        location: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        self.0.put(claim, PutPayload::new()).await?;
        let claims: Vec<ObjectMeta> = self.0.list(Some(&claims_of(location))).try_collect().await?;
        // Both times are those of the store.
        let now = claims.iter().find(|found| found.location == *claim).map(|own| own.last_modified);
        let is_live = |found: &ObjectMeta| now.is_none_or(|now| now - found.last_modified < MAX_CLAIM_AGE);
        if claims.iter().any(|found| found.location != *claim && is_live(found)) {
            let message = format!(
                "another process writes '{location}', although its store is declared to have a single writer: run one at a \
                 time; after a crash, wait for two minutes"
            );
            let refusal = EngineError::new(ErrorClass::Conflict, "store-writer", message);
            return Err(Error::Generic { store: "S3", source: Box::new(refusal) });
        }
        let found = match self.0.head(location).await {
            Err(Error::NotFound { .. }) => None,
            found => Some(found?),
        };
        let path = location.to_string();
        match &options.mode {
            PutMode::Create if found.is_some() => Err(Error::AlreadyExists { path, source: "it is there".into() }),
            PutMode::Update(version) if found.is_none_or(|found| found.e_tag != version.e_tag) => {
                Err(Error::Precondition { path, source: "it has changed".into() })
            }
            // A store that knows the condition after all keeps out writers without a claim, too.
            _ => match self.0.put_opts(location, payload.clone(), options.clone()).await {
                Err(error) if find_own(&error).is_some_and(|own| own.kind() == ErrorCode::StoreUnsafe) => {
                    self.0.put_opts(location, payload, PutOptions { mode: PutMode::Overwrite, ..options }).await
                }
                outcome => outcome,
            },
        }
    }
}

/// A hidden folder beside the object.
fn claims_of(location: &Path) -> Path {
    let name = format!(".{}.claims", location.filename().unwrap_or_default());
    location.parent().unwrap_or_default().join(name.as_str())
}

impl<S: ObjectStore> fmt::Display for SingleWriter<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

#[async_trait]
impl<S: ObjectStore> ObjectStore for SingleWriter<S> {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        if options.mode == PutMode::Overwrite {
            return self.0.put_opts(location, payload, options).await;
        }
        let (hasher, locks) = &*LOCKS;
        let _held = locks[usize::from(hasher.hash_one(location).to_le_bytes()[0]) % locks.len()].lock().await;
        let claim = claims_of(location).join(PROCESS_ID.as_str());
        let outcome = self.put_claimed(&claim, location, payload, options).await;
        if let Err(error) = self.0.delete(&claim).await {
            tracing::warn!(%claim, "a claim was not removed: {error}");
        }
        outcome
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.0.put_multipart_opts(location, options).await
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        self.0.get_opts(location, options).await
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        self.0.delete_stream(locations)
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.0.list(prefix)
    }

    fn list_with_offset(&self, prefix: Option<&Path>, offset: &Path) -> BoxStream<'static, Result<ObjectMeta>> {
        self.0.list_with_offset(prefix, offset)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.0.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.0.copy_opts(from, to, options).await
    }
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;

    use super::*;

    #[tokio::test]
    async fn the_claim_of_another_process_refuses_a_write_and_none_is_left_behind() {
        let (store, entry) = (SingleWriter(InMemory::new()), Path::from("t/_delta_log/1.json"));
        let create = || store.put_opts(&entry, "a".into(), PutMode::Create.into());
        let other = claims_of(&entry).join("other");
        store.put(&other, PutPayload::new()).await.unwrap();
        assert_eq!(EngineError::from(create().await.unwrap_err()).code(), "store-writer");
        store.delete(&other).await.unwrap();
        create().await.unwrap();
        assert!(matches!(create().await, Err(Error::AlreadyExists { .. })));
        assert_eq!(store.list(None).map_ok(|object| object.location).try_collect::<Vec<_>>().await.unwrap(), [entry]);
    }
}

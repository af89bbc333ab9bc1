//! A container of Azure that behaves as the other stores do. Edge.

use std::fmt;
use std::future::ready;

use async_trait::async_trait;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::EngineError;
use object_store::azure::MicrosoftAzure;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetRange, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore,
    ObjectStoreExt, PutMode, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};

pub(crate) struct AzureStore(MicrosoftAzure);

impl AzureStore {
    pub(super) const fn new(client: MicrosoftAzure) -> Self {
        Self(client)
    }
}

impl fmt::Display for AzureStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// That of the client has its credentials.
impl fmt::Debug for AzureStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

#[async_trait]
impl ObjectStore for AzureStore {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        let is_create = options.mode == PutMode::Create;
        self.0.put_opts(location, payload, options).await.map_err(|error| match error {
            // Azure answers a lost race with 409 or with 412.
            Error::Precondition { path, source } if is_create => Error::AlreadyExists { path, source },
            other => other,
        })
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.0.put_multipart_opts(location, options).await
    }

    async fn get_opts(&self, location: &Path, mut options: GetOptions) -> Result<GetResult> {
        // Azure has no ranges from the end.
        if let Some(GetRange::Suffix(bytes)) = options.range {
            let size = self.0.head(location).await?.size;
            options.range = (size > bytes).then(|| GetRange::Offset(size - bytes));
        }
        self.0.get_opts(location, options).await
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        self.0.delete_stream(locations).map_err(without_signature).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.0.list(prefix)
    }

    fn list_with_offset(&self, prefix: Option<&Path>, offset: &Path) -> BoxStream<'static, Result<ObjectMeta>> {
        // A server that does not know `startFrom` lists from the beginning.
        let after = offset.clone();
        self.0.list_with_offset(prefix, offset).try_filter(move |object| ready(object.location > after)).boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.0.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.0.copy_opts(from, to, options).await
    }
}

/// The client shows the URL of a failed batch of deletes with its shared access signature.
fn without_signature(error: Error) -> Error {
    if !error.to_string().contains("sig=") {
        return error;
    }
    let error = EngineError::from(error);
    let message = error.to_string();
    let words: Vec<&str> = message
        .split(' ')
        .map(|word| if word.contains("sig=") { word.split_once('?').map_or("…", |(url, _)| url) } else { word })
        .collect();
    Error::Generic { store: "Azure", source: Box::new(EngineError::new(error.class(), error.code(), words.join(" "))) }
}

//! `lake gateway files`: one bucket of S3 for Hadoop's `FileSystem` in a PySpark program, through the client that its queries use. Edge.
//!
//! Standard input has lines of JSON: first an [`Opening`], then [`Request`]s until it closes. Each gets a line with `value` or `error`.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Write as _, stdin, stdout};
use std::path::PathBuf;
use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::remove_objects;
use lake_engine_stores::{FolderMarkers, HadoopSettings, Profiles, RetryLimit, Stores, if_there, parse_url};
use object_store::buffered::BufWriter;
use object_store::path::Path;
use object_store::{GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt as _};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt as _;

#[derive(Deserialize)]
struct Opening {
    bucket: String,
    settings: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct Request {
    key: String,
    #[serde(flatten)]
    call: Call,
}

#[derive(Deserialize)]
#[serde(tag = "call", rename_all = "snake_case")]
enum Call {
    Status,
    List {
        recursive: bool,
    },
    /// The bytes follow the line, whose value is their number.
    Read {
        start: u64,
        end: u64,
        etag: Option<String>,
    },
    Upload {
        file: PathBuf,
    },
    CreateFolder,
    DeleteFile,
    DeleteFolder,
}

struct Bucket {
    store: Arc<dyn ObjectStore>,
    markers: FolderMarkers,
}

/// Serves the parent process until it closes the pipe.
pub(crate) fn run() -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut lines = stdin().lines();
    let bucket = parse(&lines.next().transpose()?.unwrap_or_default()).and_then(Bucket::open);
    for line in lines {
        let (line, mut content) = (line?, bytes::Bytes::new());
        let answer = match &bucket {
            Ok(bucket) => {
                parse(&line).and_then(|request| runtime.block_on(Box::pin(bucket.answer(request, &mut content))))
            }
            Err(error) => Err(EngineError(error.0.clone())),
        };
        let answer = answer.map_or_else(|error| json!({"error": error.0.message}), |value| json!({"value": value}));
        let mut out = stdout().lock();
        writeln!(out, "{answer}").and_then(|()| out.write_all(&content)).and_then(|()| out.flush())?;
    }
    Ok(())
}

impl Bucket {
    fn open(Opening { bucket, mut settings }: Opening) -> Result<Self> {
        for value in settings.values_mut() {
            *value = HadoopSettings::expand(value, |name| std::env::var(name).ok());
        }
        let (stores, url) = (
            Stores::new(Profiles::default()).with_retry_limit(RetryLimit::Short),
            parse_url(&format!("s3://{bucket}/"))?,
        );
        stores.follow_settings(&settings, &BTreeMap::new());
        Ok(Self { store: stores.store(&url)?, markers: FolderMarkers::new(&stores, &url)? })
    }

    async fn answer(&self, Request { key, call }: Request, content: &mut bytes::Bytes) -> Result<Value> {
        let path = Path::parse(&key).map_err(|error| EngineError::invalid("object-path", error.to_string()))?;
        match call {
            Call::Status => return self.status(&path).await,
            Call::List { recursive } => return self.list(&path, recursive).await,
            Call::Read { start, end, etag } => {
                let options = GetOptions { range: Some((start..end).into()), if_match: etag, ..GetOptions::default() };
                *content = self.store.get_opts(&path, options).await?.bytes().await?;
                return Ok(content.len().into());
            }
            Call::Upload { file } => {
                let mut upload = BufWriter::new(self.store.clone(), path);
                tokio::io::copy(&mut tokio::fs::File::open(file).await?, &mut upload).await?;
                upload.shutdown().await?;
            }
            Call::CreateFolder if path.is_root() => {}
            Call::CreateFolder => self.markers.create(&path).await?,
            Call::DeleteFile => {
                self.store.delete(&path).await?;
                self.keep_parent(&path).await;
            }
            Call::DeleteFolder => self.delete_folder(&path).await?,
        }
        Ok(Value::Null)
    }

    /// Null when nothing is there.
    async fn status(&self, path: &Path) -> Result<Value> {
        if !path.is_root()
            && let Some(file) = if_there(self.store.head(path).await)?
        {
            return Ok(file_entry(&file));
        }
        let is_folder = self.has_files(path).await?
            || path.is_root()
            || self.markers.exists(path).await?
            || !self.store.list_with_delimiter(Some(path)).await?.common_prefixes.is_empty();
        Ok(if is_folder { folder_entry(path) } else { Value::Null })
    }

    /// A recursive list has no folders without files.
    async fn list(&self, path: &Path, recursive: bool) -> Result<Value> {
        let (files, folders): (Vec<ObjectMeta>, BTreeSet<Path>) = if recursive {
            let files: Vec<ObjectMeta> = self.store.list(Some(path)).try_collect().await?;
            let above = |file: &ObjectMeta| {
                std::iter::successors(file.location.parent(), Path::parent).take_while(|folder| folder != path)
            };
            let folders = files.iter().flat_map(above).collect();
            (files, folders)
        } else {
            let listed = self.store.list_with_delimiter(Some(path)).await?;
            (listed.objects, listed.common_prefixes.into_iter().collect())
        };
        Ok(files.iter().map(file_entry).chain(folders.iter().map(folder_entry)).collect())
    }

    async fn delete_folder(&self, path: &Path) -> Result<()> {
        let files = self.store.list(Some(path)).map_ok(|file| file.location).try_collect().await?;
        remove_objects(self.store.as_ref(), files).await?;
        // Lists hide markers, but not the folders that they keep.
        let mut folders = vec![path.clone()];
        while let Some(folder) = folders.pop() {
            folders.extend(
                self.store
                    .list_with_delimiter(Some(&folder))
                    .await?
                    .common_prefixes
                    .into_iter()
                    .filter(|inner| *inner != folder),
            );
            self.markers.delete(&folder).await?;
        }
        self.keep_parent(path).await;
        Ok(())
    }

    /// As in Hadoop, a folder stays when its last file goes, if the keys may write there.
    async fn keep_parent(&self, path: &Path) {
        if let Some(parent) = path.parent().filter(|parent| !parent.is_root())
            && matches!(self.has_files(&parent).await, Ok(false))
        {
            let _ = self.markers.create(&parent).await;
        }
    }

    async fn has_files(&self, folder: &Path) -> Result<bool> {
        Ok(self.store.list(Some(folder)).next().await.transpose()?.is_some())
    }
}

fn file_entry(file: &ObjectMeta) -> Value {
    json!({"key": file.location.as_ref(), "size": file.size, "modified_ms": file.last_modified.timestamp_millis(), "etag": file.e_tag})
}

fn folder_entry(folder: &Path) -> Value {
    json!({"key": folder.as_ref()})
}

/// What serde says could repeat a secret.
fn parse<T: serde::de::DeserializeOwned>(line: &str) -> Result<T> {
    serde_json::from_str(line)
        .map_err(|_| EngineError::invalid("usage", "expected a line of JSON from lake_spark of this release"))
}

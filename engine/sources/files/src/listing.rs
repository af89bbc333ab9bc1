//! Which files a source means: one file, a directory, or a glob; in the order of their paths. Edge (lists).

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use datafusion::common::runtime::SpawnedTask;
use futures::TryStreamExt;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::Stores;
use lake_proto::store_url;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use percent_encoding::percent_decode_str;
use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};
use url::Url;

use super::glob::Glob;
use super::input::{self, Blocks, OpenFile};

/// What stores put before a part of a key that is empty, `.` or `..`, which only S3 takes for a path.
const MARK: &str = "\u{2205}";

/// A file as it was listed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceFile {
    /// Path inside its store.
    pub key: String,
    /// Bytes.
    pub size: u64,
    /// The store's name for this version of it, where it has one.
    pub etag: Option<String>,
    /// Milliseconds since the epoch.
    pub modified_ms: i64,
}

impl SourceFile {
    /// Its path inside its store.
    pub(super) fn path(&self) -> Path {
        // Keys come from listings and are encoded already; encoding again would name another object.
        Path::parse(&self.key).unwrap_or_else(|_| Path::from(self.key.as_str()))
    }

    /// About how many bytes of text it has: `expansion` times its own where its name says that it is compressed.
    pub(super) fn text_bytes(&self, expansion: u64) -> u64 {
        let is_compressed = input::compression(&self.key).is_compressed();
        self.size.saturating_mul(if is_compressed { expansion } else { 1 })
    }

    pub(super) fn new(meta: ObjectMeta) -> Self {
        Self {
            key: meta.location.to_string(),
            size: meta.size,
            etag: meta.e_tag,
            modified_ms: meta.last_modified.timestamp_millis(),
        }
    }
}

/// The files of a source and where they are.
#[derive(Debug, Clone)]
pub struct Listing {
    /// URL of the part of the path without wildcards: it picks the storage profile.
    pub base: Url,
    /// The store of all files.
    pub store: Arc<dyn ObjectStore>,
    /// At least one, ordered by path.
    pub files: Vec<SourceFile>,
}

impl Listing {
    /// The first 128 bits of the SHA-256 of a file's bytes, in Base64.
    ///
    /// # Errors
    /// `conflict` (code `file-changed`) when the file is not the one that was listed; the store's class.
    pub async fn digest(&self, file: &SourceFile) -> Result<String> {
        let mut blocks = Blocks::stored(&self.open(file), 0, file.size);
        let mut hash = Context::new(&SHA256);
        while let Some(block) = blocks.next().await? {
            let hashing = SpawnedTask::spawn_blocking(move || {
                hash.update(&block);
                hash
            });
            hash = hashing.await.map_err(|error| EngineError::internal(error.to_string()))?;
        }
        Ok(STANDARD_NO_PAD.encode(hash.finish().as_ref().get(..16).unwrap_or_default()))
    }

    /// A file of the listing, to be read.
    pub(super) fn open(&self, file: &SourceFile) -> OpenFile {
        OpenFile { store: self.store.clone(), name: display_name(&self.base, &file.key), file: file.clone() }
    }
}

/// A file's URL for messages.
pub fn display_name(base: &Url, key: &str) -> String {
    format!("{}/{key}", store_url::root(base.as_str()))
}

/// The files that `path` means: an absolute URL of a file, of a directory (read recursively), or with the wildcards
/// `*`, `?`, `**` and `{a,b}`. Files and directories whose names begin with `_` or `.` are left out, as in Spark, and
/// files that are still being copied.
///
/// # Errors
/// `not-found` (code `source-files`) when there is none; `invalid-job` for a path that is no URL, or that has a Delta
/// table (code `source-format`); the store's class.
pub async fn list(stores: &Stores, path: &str) -> Result<Listing> {
    let (base_text, pattern) = split_wildcards(path)?;
    let base = base_url(base_text)?;
    let store = stores.store(&base)?;
    let prefix = Stores::path(&base)?;
    let cannot_list = |error: object_store::Error| match error {
        object_store::Error::NotFound { .. } => none_found(path),
        other => EngineError::from(other).within(format!("cannot list '{path}'")),
    };
    if pattern.is_empty() && !base_text.ends_with('/') {
        match store.head(&prefix).await {
            Ok(meta) => return Ok(Listing { base, store, files: vec![SourceFile::new(meta)] }),
            // Perhaps a directory named without its last slash.
            Err(object_store::Error::NotFound { .. }) => {}
            Err(error) => return Err(cannot_list(error)),
        }
    }
    let glob = Glob::new(&pattern);
    let listed: Vec<ObjectMeta> = store.list(Some(&prefix)).try_collect().await.map_err(cannot_list)?;
    let log = listed.iter().find_map(|meta| table_of_log(&prefix, &meta.location));
    let mut unreadable = Vec::new();
    let mut files: Vec<SourceFile> = listed
        .into_iter()
        .filter(|meta| {
            let below: Option<Vec<_>> = meta.location.prefix_match(&prefix).map(Iterator::collect);
            let below = below.unwrap_or_default();
            let segments: Vec<&str> = below.iter().map(AsRef::as_ref).collect();
            if segments.iter().any(|segment| is_no_part(segment)) {
                unreadable.push(meta.location.to_string());
                return false;
            }
            // No segments below: an object that marks the directory itself.
            !segments.is_empty() && glob.matches(&segments)
        })
        .map(SourceFile::new)
        .collect();
    if let Some(first) = unreadable.first() {
        let first = first.replace(MARK, "");
        tracing::warn!(
            path,
            objects = unreadable.len(),
            "objects were left out because a part of their path is empty or made of dots, such as '{first}'; rename them"
        );
    }
    if files.is_empty() {
        return Err(none_found(path));
    }
    if let Some(table) = log.filter(|table| files.iter().any(|file| file.path().prefix_matches(table))) {
        let table = display_name(&base, table.as_ref());
        let message = format!(
            "'{table}' is a Delta table: some of its files hold rows that were deleted or replaced; read it with \
             format = \"delta\""
        );
        return Err(EngineError::invalid("source-format", message));
    }
    files.sort_by(|a, b| a.key.cmp(&b.key));
    Ok(Listing { base, store, files })
}

/// What stands before the wildcards of a path.
///
/// # Errors
/// `invalid-job` (code `source-path`) for a path that is no URL.
pub fn base_of(path: &str) -> Result<Url> {
    base_url(split_wildcards(path)?.0)
}

/// URLs of the files that a source with this path has, as messages show them, in order.
///
/// # Errors
/// As [`provider`](super::provider) has them for files that are not there.
pub async fn urls(stores: &Stores, path: &str) -> Result<Vec<String>> {
    let listing = list(stores, path).await?;
    Ok(listing.files.iter().map(|file| display_name(&listing.base, &file.key)).collect())
}

/// A number that stays the same while the files of a source do.
///
/// # Errors
/// As [`urls`].
pub async fn fingerprint(stores: &Stores, path: &str) -> Result<u64> {
    let listing = list(stores, path).await?;
    let mut hash = DefaultHasher::new();
    for file in &listing.files {
        (&file.key, file.size, &file.etag, file.modified_ms).hash(&mut hash);
    }
    Ok(hash.finish())
}

fn is_no_part(segment: &str) -> bool {
    segment.strip_prefix(MARK).is_some_and(|part| matches!(part, "" | "." | ".."))
}

/// The folder of the Delta table below `prefix` that an object is a log entry of.
fn table_of_log(prefix: &Path, entry: &Path) -> Option<Path> {
    let below: Vec<_> = entry.prefix_match(prefix)?.collect();
    let log = below.iter().position(|segment| segment.as_ref() == "_delta_log")?;
    Some(prefix.parts().chain(below.into_iter().take(log)).collect())
}

/// The URL of a path. `#` is a character of file names here.
fn base_url(text: &str) -> Result<Url> {
    let url = Url::parse(&text.replace('#', "%23"))
        .map_err(|error| EngineError::invalid("source-path", format!("'{text}' is not a URL: {error}")))?;
    if store_url::has_login(url.as_str()) {
        // It would travel with every plan, and be shown.
        let message = format!("the path under '{}' holds credentials; put them into [storage]", url.scheme());
        return Err(EngineError::invalid("source-path", message));
    }
    Ok(url)
}

fn none_found(path: &str) -> EngineError {
    EngineError::not_found(
        ErrorCode::SourceFiles,
        format!(
            "no files at '{path}' (names that begin with '_' or '.', and half-copied files, do not count); check the \
             path, or whether its writer has run"
        ),
    )
}

/// The URL up to the last slash before the first wildcard, and the pattern after it (empty without wildcards).
fn split_wildcards(path: &str) -> Result<(&str, String)> {
    if !path.contains("://") {
        return Err(EngineError::invalid("source-path", format!("'{path}' is not an absolute URL")));
    }
    let (base, pattern) = lake_job::split_wildcards(path);
    Ok((base, percent_decoded(pattern)))
}

/// `%20` to a space and so on: object paths are not encoded.
pub(super) fn percent_decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use lake_engine_stores::Profiles;

    use super::*;

    async fn keys(root: &std::path::Path, pattern: &str) -> Result<Vec<String>> {
        let stores = Stores::new(Profiles::default());
        let listing = list(&stores, &format!("file://{}/{pattern}", root.display())).await?;
        let prefix = format!("{}/", root.display()).trim_start_matches('/').to_owned();
        Ok(listing.files.iter().map(|file| file.key.strip_prefix(&prefix).unwrap_or(&file.key).to_owned()).collect())
    }

    #[tokio::test]
    async fn files_directories_and_globs_are_found_in_order_and_hidden_ones_are_not() {
        let dir = tempfile::tempdir().unwrap();
        for name in [
            "b/2.csv",
            "b/1.csv",
            "b/c/3.json",
            "b/\u{2205}/7.csv",
            "_tmp/4.csv",
            "b/.5.csv",
            "b/_SUCCESS",
            "a b.csv",
            "_k=1/6.csv",
        ] {
            let path = dir.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "x").unwrap();
        }
        let all = ["_k=1/6.csv", "a b.csv", "b/1.csv", "b/2.csv", "b/c/3.json"];
        assert_eq!(keys(dir.path(), "").await.unwrap(), all);
        assert_eq!(keys(dir.path(), "b").await.unwrap(), all[2..]);
        assert_eq!(keys(dir.path(), "b/1.csv").await.unwrap(), ["b/1.csv"]);
        assert_eq!(keys(dir.path(), "a%20b.csv").await.unwrap(), ["a b.csv"]);
        assert_eq!(keys(dir.path(), "a%20?.csv").await.unwrap(), ["a b.csv"]);
        assert_eq!(keys(dir.path(), "*/*.csv").await.unwrap(), ["_k=1/6.csv", "b/1.csv", "b/2.csv"]);
        assert_eq!(keys(dir.path(), "**/*.{json,xml}").await.unwrap(), ["b/c/3.json"]);
        assert_eq!(keys(dir.path(), "**/?.csv").await.unwrap(), ["_k=1/6.csv", "b/1.csv", "b/2.csv"]);
        assert_eq!(keys(dir.path(), "b/%3F.csv").await.unwrap(), ["b/1.csv", "b/2.csv"]);
        assert_eq!(keys(dir.path(), "%7Bb,x%7D/%7B1,c/3%7D.*").await.unwrap(), ["b/1.csv", "b/c/3.json"]);
        assert_eq!(keys(dir.path(), "[b]*").await.unwrap_err().code(), "source-files");
        let missing = keys(dir.path(), "nothing/here.csv").await.unwrap_err();
        assert_eq!((missing.code(), missing.class()), ("source-files", lake_proto::ErrorClass::NotFound));
        assert!(missing.to_string().contains("nothing/here.csv"), "{missing}");
    }

    #[tokio::test]
    async fn a_folder_with_a_delta_log_is_a_table_and_the_files_beside_it_are_none() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["t/_delta_log/0.json", "t/part-0.parquet", "other/1.parquet"] {
            let path = dir.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "x").unwrap();
        }
        for pattern in ["t/", "t/*.parquet", "", "**/*.parquet"] {
            let error = keys(dir.path(), pattern).await.unwrap_err();
            assert_eq!(error.code(), "source-format", "{pattern}: {error}");
            assert!(error.to_string().contains("/t' is a Delta table"), "{error}");
        }
        assert_eq!(keys(dir.path(), "other/").await.unwrap(), ["other/1.parquet"]);
        assert_eq!(keys(dir.path(), "o*/").await.unwrap(), ["other/1.parquet"]);
        assert_eq!(keys(dir.path(), "t/part-0.parquet").await.unwrap(), ["t/part-0.parquet"]);
    }

    #[test]
    fn the_part_before_the_first_wildcard_is_the_base() {
        assert_eq!(split_wildcards("s3://b/x/y-*/z").unwrap(), ("s3://b/x/", "y-*/z".to_owned()));
        assert_eq!(split_wildcards("s3://b/x/y").unwrap(), ("s3://b/x/y", String::new()));
        assert_eq!(split_wildcards("s3://b/{x,y}").unwrap(), ("s3://b/", "{x,y}".to_owned()));
        let local = Url::from_file_path("/in/a b/{x,y}/c?.csv").unwrap();
        assert_eq!(split_wildcards(local.as_str()).unwrap(), ("file:///in/a%20b/", "{x,y}/c?.csv".to_owned()));
        assert_eq!(split_wildcards("s3://b/100%253F/x%3F").unwrap(), ("s3://b/100%253F/", "x?".to_owned()));
        assert!(split_wildcards("/no/url").is_err());
        let error = base_url("s3://key:secret@b/x").unwrap_err();
        assert!(error.code() == "source-path" && !error.to_string().contains("secret"), "{error}");
        assert_eq!(base_url("file:///a#b").unwrap().path(), "/a%23b");
    }
}

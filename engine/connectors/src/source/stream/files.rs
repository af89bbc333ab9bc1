//! The files of a source that a step has not read, and the memory of those that it has. Edge.

use std::path::PathBuf;
use std::sync::Arc;

use arrow::datatypes::Schema;
use chrono::Utc;
use datafusion::datasource::empty::EmptyTable;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::Memory;
use lake_engine_files::{
    Listing, SourceFile, base_of, columns_without_files, display_name, list, provider_of, sampled,
};
use lake_engine_stores::{Purpose, Stores};
use lake_job::{Column, FilesSource, Start};
use lake_proto::ErrorClass;
use lake_proto::v1::StepRead;
use serde::{Deserialize, Serialize};
use url::Url;

use super::folders::Folders;
use super::known::{Files, Mark, Packed};
use super::{Begin, Cursor, Reader};
use crate::source::files::{opened, refuse_partition};
use crate::source::{Opened, Shown};

/// So many files that were read before are looked into again when there are new ones: what a column of few rows looks like is
/// no matter of chance then.
const SAMPLES: usize = 4;
/// With fewer files a look at each of them costs nothing.
const MANY_FILES: usize = 1_000;
/// A younger file without content may be filled yet, which gives its folder no new time.
const FILLED_WITHIN_MS: i64 = 24 * 60 * 60 * 1_000;
/// Each run that reads new files writes the names of the recent ones: at most so many, and a share of the others.
const MOST_RECENT: usize = 1_000;
const SHARE_OF_RECENT: usize = 32;

/// What is remembered of a source.
#[derive(Serialize, Deserialize)]
struct Document {
    /// As the source had it.
    path: String,
    /// Number of the document with the files that were read long ago, a [`Packed`].
    older: Option<i64>,
    recent: Packed,
    /// As they were before the files were listed; only where there are many.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    folders: Option<Folders>,
    /// Of all files that were read.
    columns: Schema,
    /// When the newest file was written, in milliseconds since the epoch: it may have been moved away since.
    newest_ms: Option<i64>,
}

/// The files that earlier runs have read.
#[derive(Debug, Default)]
struct Known {
    /// The transaction that names the document; `None` when nothing is remembered.
    named: Option<(String, i64)>,
    older: Option<i64>,
    old: Files,
    recent: Files,
    folders: Option<Folders>,
    columns: Option<Schema>,
    newest_ms: Option<i64>,
}

/// What this run reads of a source, on top of what earlier ones have read.
#[derive(Debug)]
pub struct FilesRead {
    memory: Memory,
    path: String,
    known: Known,
    /// The files that count as read after this run.
    read: Files,
    folders: Option<Folders>,
    columns: Schema,
    newest_ms: Option<i64>,
}

/// The files of a source that the reader has not read. With `awaited` columns, a source that has never had a file has no rows
/// and these columns.
///
/// # Errors
/// As [`crate::source::Source::open`]; `data-quality` (code `file-rewritten`) when a file was written again after it was read;
/// `invalid-job` (code `no-cursor`) when it is not known what was read.
pub async fn new_files(
    source: &FilesSource,
    name: &str,
    stores: &Arc<Stores>,
    reader: &Reader<'_>,
    awaited: Option<&[Column]>,
) -> Result<(Opened, Cursor)> {
    open(source, name, stores, reader, awaited).await.map_err(|error| error.within(format!("source '{name}'")))
}

async fn open(
    source: &FilesSource,
    name: &str,
    stores: &Arc<Stores>,
    reader: &Reader<'_>,
    awaited: Option<&[Column]>,
) -> Result<(Opened, Cursor)> {
    refuse_partition(&source.path, stores).await?;
    let memory = memory(reader, name);
    let known = match reader.streams.start {
        Start::Anew => Known::default(),
        Start::Last | Start::Now | Start::Beginning => Known::recall(&memory, reader).await?.unwrap_or_default(),
    };
    let folders = folders(&source.path, stores).await?;
    let listing = match list(stores, &source.path).await {
        // What was read may have been moved away since.
        Err(error) if is_nothing_there(&error) && known.named.is_some() => None,
        Err(error) if is_nothing_there(&error) && awaited.is_some() => {
            // It refuses a table with rows of unknown origin, as it would with files.
            reader.begin(name).await?;
            None
        }
        listed => Some(listed?),
    };
    let sifted = match &listing {
        Some(listing) => sift(listing, &known, source, name, reader).await?,
        None => Sifted::default(),
    };
    let newest_ms = newest_ms(listing.as_ref(), &known);
    let folders = folders.filter(|_| listing.as_ref().is_none_or(are_filled));
    let Sifted { news, seen, read } = sifted;
    // They tell what types and columns there are, too.
    let samples = if reader.keeps_values { Vec::new() } else { sampled(&seen, SAMPLES) };
    let samples: Vec<SourceFile> = samples.into_iter().cloned().collect();
    let earlier = known.columns.as_ref().filter(|_| !reader.keeps_values);
    let (count, files) = (news.len(), news.into_iter().chain(samples).collect::<Vec<_>>());
    let mut opened = match (listing, &known.columns) {
        (Some(listing), _) if !files.is_empty() => {
            opened(provider_of(Listing { files, ..listing }, count, name, source, earlier).await?)
        }
        (_, Some(columns)) => nothing(source, columns),
        (Some(listing), None) => opened(provider_of(listing, 0, name, source, None).await?),
        (None, None) => {
            let unknown = || EngineError::internal("files were read and nothing is known of them");
            nothing(source, &columns_without_files(source, awaited.ok_or_else(unknown)?)?)
        }
    };
    opened.shown.newest_file_ms = newest_ms;
    let columns = opened.provider.schema().as_ref().clone();
    let folders = folders.filter(|_| known.old.len() + known.recent.len() + read.len() >= MANY_FILES);
    let read = FilesRead { memory, path: source.path.clone(), known, read, folders, columns, newest_ms };
    Ok((opened, Cursor::Files(Box::new(read))))
}

/// Whether the source may have files that the reader has not read.
///
/// # Errors
/// The store's class.
pub async fn has_new_files(
    source: &FilesSource,
    name: &str,
    stores: &Arc<Stores>,
    reader: &Reader<'_>,
) -> Result<bool> {
    let Some(table) = reader.table else { return Ok(true) };
    let memory = memory(reader, name);
    let Some((_, number)) = memory.newest(table).await? else { return Ok(true) };
    let document: Document = memory.read(table, number).await?;
    if let Some(folders) = document.folders.clone().filter(|_| document.path == source.path) {
        root(&source.path, stores).await?;
        return blocking(move || !folders.are_unchanged()).await;
    }
    let known = Known::of(document, &memory, reader).await?;
    match list(stores, &source.path).await {
        Ok(listing) => Ok(filled(&listing).any(|(file, name)| known.get(&name) != Some(&mark(&listing.base, file)))),
        Err(error) if is_nothing_there(&error) => Ok(false),
        Err(error) => Err(error),
    }
}

fn memory(reader: &Reader<'_>, name: &str) -> Memory {
    Memory::of_reader(&reader.id, &format!("files.{name}"))
}

fn is_nothing_there(error: &EngineError) -> bool {
    error.code() == "source-files"
}

/// The folders of a source on this host; `None` for any other place.
async fn folders(path: &str, stores: &Stores) -> Result<Option<Folders>> {
    match root(path, stores).await? {
        Some(root) => blocking(move || Folders::of(&root)).await,
        None => Ok(None),
    }
}

/// The folder of a source that is on this host, which jobs must be free to use.
async fn root(path: &str, stores: &Stores) -> Result<Option<PathBuf>> {
    let Ok(root) = base_of(path)?.to_file_path() else { return Ok(None) };
    let access = stores.access().clone();
    blocking(move || access.check(Purpose::Data, &root).map(|()| Some(root))).await?
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(|error| EngineError::internal(error.to_string()))
}

/// The files of a listing that hold something, with their names. A file is often made first, and filled then.
fn filled(listing: &Listing) -> impl Iterator<Item = (&SourceFile, String)> {
    let files = listing.files.iter().filter(|file| file.size > 0);
    files.map(move |file| (file, display_name(&listing.base, &file.key)))
}

/// Whether no file has just been made that is to be filled yet.
fn are_filled(listing: &Listing) -> bool {
    let since = Utc::now().timestamp_millis() - FILLED_WITHIN_MS;
    listing.files.iter().all(|file| file.size > 0 || file.modified_ms < since)
}

/// When the newest file was written, be it one that was read long ago.
fn newest_ms(listing: Option<&Listing>, known: &Known) -> Option<i64> {
    let files = listing.into_iter().flat_map(|listing| &listing.files);
    files.filter(|file| file.size > 0).map(|file| file.modified_ms).chain(known.newest_ms).max()
}

/// Copies keep the time of a local file, and not what a store would call its version.
fn mark(base: &Url, file: &SourceFile) -> Mark {
    let version = match &file.etag {
        Some(etag) if base.scheme() != "file" => etag.clone(),
        _ => file.modified_ms.to_string(),
    };
    Mark { size: file.size, version }
}

/// A listing, compared with what was read before.
#[derive(Default)]
struct Sifted {
    /// To be read now.
    news: Vec<SourceFile>,
    /// The others.
    seen: Vec<SourceFile>,
    /// What counts as read after this run and did not before.
    read: Files,
}

async fn sift(
    listing: &Listing,
    known: &Known,
    source: &FilesSource,
    name: &str,
    reader: &Reader<'_>,
) -> Result<Sifted> {
    let begin = match known.named {
        Some(_) => Begin::All,
        None => reader.begin(name).await?,
    };
    let mut sifted = Sifted::default();
    for (file, url) in filled(listing) {
        let mark = mark(&listing.base, file);
        let is_read = match (known.get(&url), reader.streams.start) {
            (Some(before), _) if *before == mark => {
                sifted.seen.push(file.clone());
                continue;
            }
            (None, _) => begin == Begin::All,
            (Some(_), Start::Beginning | Start::Anew) => true,
            (Some(_), Start::Now) => false,
            (Some(_), Start::Last) => return Err(rewritten(&url, source)),
        };
        let files = if is_read { &mut sifted.news } else { &mut sifted.seen };
        files.push(file.clone());
        sifted.read.insert(url, mark);
    }
    Ok(sifted)
}

fn rewritten(url: &str, source: &FilesSource) -> EngineError {
    let message = format!(
        "'{url}' was written again after it was read, and each file of '{}' is read once: give the new rows a file of their \
         own, or run the job with --full-refresh to read all files again; with --start-at now the file counts as read",
        source.path
    );
    EngineError::new(ErrorClass::DataQuality, "file-rewritten", message)
}

/// No file, with the columns that the last ones had.
fn nothing(source: &FilesSource, columns: &Schema) -> Opened {
    let read = StepRead { files: Some(0), bytes: Some(0), ..StepRead::default() };
    Opened {
        provider: Arc::new(EmptyTable::new(Arc::new(columns.clone()))),
        position: format!("no files of {}", source.path),
        shown: Shown { read, ..Shown::default() },
    }
}

impl Known {
    /// What the reader's table remembers; `None` when that is nothing.
    async fn recall(memory: &Memory, reader: &Reader<'_>) -> Result<Option<Self>> {
        let Some(table) = reader.table else { return Ok(None) };
        let Some(named) = memory.newest(table).await? else { return Ok(None) };
        let document: Document = memory.read(table, named.1).await?;
        let known = Self::of(document, memory, reader).await?;
        Ok(Some(Self { named: Some(named), ..known }))
    }

    async fn of(document: Document, memory: &Memory, reader: &Reader<'_>) -> Result<Self> {
        let damaged = || EngineError::internal(format!("what '{}' remembers of its files is damaged", reader.id));
        let Document { older, recent: packed, folders, columns, newest_ms, .. } = document;
        let (mut old, mut recent) = (Files::new(), Files::new());
        let mut is_whole = packed.add_to(&mut recent);
        if let (Some(table), Some(number)) = (reader.table, older) {
            is_whole &= memory.read::<Packed>(table, number).await?.add_to(&mut old);
        }
        if !is_whole {
            return Err(damaged());
        }
        Ok(Self { named: None, older, old, recent, folders, columns: Some(columns), newest_ms })
    }

    fn get(&self, url: &str) -> Option<&Mark> {
        self.recent.get(url).or_else(|| self.old.get(url))
    }
}

impl FilesRead {
    /// Writes what is known after this run, for a commit that has to name it by the transaction.
    pub(super) async fn keep(&self, stores: &Stores, location: &Url, run_number: i64) -> Result<(String, i64)> {
        let known = &self.known;
        if let Some(named) = known.named.as_ref().filter(|_| self.read.is_empty() && self.folders == known.folders) {
            return Ok(named.clone());
        }
        let mut recent = known.recent.clone();
        recent.extend(self.read.iter().map(|(url, mark)| (url.clone(), mark.clone())));
        let mut older = known.older;
        if recent.len() > MOST_RECENT + known.old.len() / SHARE_OF_RECENT {
            let mut all = known.old.clone();
            all.append(&mut recent);
            older = Some(self.memory.keep(stores, location, run_number, &Packed::of(&all)).await?.1);
        }
        let document = Document {
            path: self.path.clone(),
            older,
            recent: Packed::of(&recent),
            folders: self.folders.clone(),
            columns: self.columns.clone(),
            newest_ms: self.newest_ms,
        };
        self.memory.keep(stores, location, run_number, &document).await
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::{DataType, Field};
    use lake_engine_delta::{Change, CommitRequest, DeltaTable, NewTable, Snapshot, commit};
    use lake_engine_stores::Profiles;
    use lake_job::Streams;

    use super::*;

    fn files(numbers: std::ops::Range<usize>) -> Files {
        let file = |number| (format!("s3://b/{number:05}"), Mark { size: 1, version: "1".to_owned() });
        numbers.map(file).collect()
    }

    /// The table after run `run_number` has read these files, too.
    async fn after(table: &Snapshot, read: Files, run_number: i64) -> Snapshot {
        let streams = Streams::default();
        let reader = Reader {
            id: "lake/j/t".to_owned(),
            table: Some(table),
            elsewhere: None,
            streams: &streams,
            keeps_values: false,
        };
        let memory = memory(&reader, "landing");
        let known = Known::recall(&memory, &reader).await.unwrap().unwrap_or_default();
        let path = "s3://b/".to_owned();
        let columns = Schema::empty();
        let read = FilesRead { memory, path, known, read, folders: None, columns, newest_ms: None };
        let state = read.keep(table.stores(), table.location(), run_number).await.unwrap();
        let request = CommitRequest {
            change: Change::append(),
            adds: Vec::new(),
            txn: (reader.id.clone(), run_number),
            states: vec![state],
            metrics: [].into(),
            user_metadata: None,
        };
        commit(table.stores(), table, request).await.unwrap();
        DeltaTable::open(table.stores(), table.location()).await.unwrap().unwrap()
    }

    #[tokio::test]
    async fn a_run_writes_the_names_of_few_files_however_many_are_known() {
        let directory = tempfile::tempdir().unwrap();
        let stores = Arc::new(Stores::new(Profiles::default()));
        let location = Url::from_file_path(directory.path().join("t")).unwrap();
        let schema = Arc::new(Schema::new(vec![Field::new("n", DataType::Int64, true)]));
        let new = NewTable { name: "t".to_owned(), schema, partition_by: Vec::new(), properties: [].into() };
        let mut table = DeltaTable::create(&stores, &location, &new).await.unwrap();
        table = after(&table, files(0..20_000), 1).await;
        table = after(&table, files(20_000..20_010), 2).await;
        // Nothing new is remembered by naming the same document.
        table = after(&table, Files::new(), 3).await;
        let documents = std::fs::read_dir(directory.path().join("t/_lake/files.landing")).unwrap();
        let mut sizes: Vec<u64> = documents.map(|entry| entry.unwrap().metadata().unwrap().len()).collect();
        sizes.sort_unstable();
        assert!(sizes.len() == 3 && sizes[2] > 100 * sizes[1], "{sizes:?}");

        let streams = Streams::default();
        let reader = Reader {
            id: "lake/j/t".to_owned(),
            table: Some(&table),
            elsewhere: None,
            streams: &streams,
            keeps_values: false,
        };
        let known = Known::recall(&memory(&reader, "landing"), &reader).await.unwrap().unwrap();
        assert_eq!((known.old.len(), known.recent.len()), (20_000, 10));
        assert!(known.get("s3://b/20009").is_some() && known.get("s3://b/20010").is_none());
    }
}

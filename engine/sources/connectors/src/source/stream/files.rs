//! The files of a source that a step has not read, and the memory of those that it has. Edge.

use std::path::PathBuf;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema};
use chrono::Utc;
use datafusion::datasource::empty::EmptyTable;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::Memory;
use lake_engine_files::schema::{column_of, readable};
use lake_engine_files::{
    CsvSpellings, Listing, SourceFile, SourceMemory, base_of, columns_without_files, display_name, list, provider_of,
    sampled,
};
use lake_engine_stores::{Purpose, Stores};
use lake_job::{Column, FileFormat, FilesSource, Start};
use lake_proto::ErrorClass;
use lake_proto::v1::StepRead;
use serde::{Deserialize, Serialize};
use url::Url;

use super::folders::Folders;
use super::known::{Files, Mark, Packed};
use super::{Begin, Cursor, Reader, digests};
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
    /// Documents of release 0.1.0 have none.
    #[serde(default)]
    spellings: Option<CsvSpellings>,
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
    spellings: Option<CsvSpellings>,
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
    /// The files whose digests are remembered, too.
    to_hash: Option<Listing>,
    folders: Option<Folders>,
    learned: SourceMemory,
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
    let Sifted { news, seen, read, unhashed, resent } = sifted;
    let to_hash = listing.as_ref().map(|listing| digests::choose(listing, &news, &unhashed));
    let samples: Vec<SourceFile> = sampled(&seen, SAMPLES).into_iter().cloned().collect();
    let seen = to_hash.clone().map(|listing| Listing { files: samples.clone(), ..listing });
    let mut learned = Box::pin(learned(&known, seen, source, name, reader)).await?;
    let (count, mut files) = (news.len(), news);
    if !reader.keeps_values {
        // They tell what types and columns there are, too.
        files.extend(samples);
    }
    let mut opened = match (listing, &known.columns) {
        (Some(listing), columns) if !files.is_empty() || columns.is_none() => {
            let listing = if files.is_empty() { listing } else { Listing { files, ..listing } };
            let files = Box::pin(provider_of(listing, count, name, source, learned.as_ref())).await?;
            learned = Some(files.memory());
            opened(if reader.keeps_values { files.without_earlier_columns() } else { files })
        }
        (_, Some(columns)) => nothing(source, columns),
        (_, None) => {
            let unknown = || EngineError::internal("files were read and nothing is known of them");
            nothing(source, &columns_without_files(source, awaited.ok_or_else(unknown)?)?)
        }
    };
    opened.shown.newest_file_ms = newest_ms;
    opened.shown.notes.extend(
        resent.map(|url| format!("files that came again with the same bytes are passed over, such as '{url}'")),
    );
    let learned = learned.unwrap_or_else(|| SourceMemory {
        columns: opened.provider.schema().fields().clone(),
        ..SourceMemory::default()
    });
    let folders = folders.filter(|_| known.old.len() + known.recent.len() + read.len() >= MANY_FILES);
    let read = FilesRead { memory, path: source.path.clone(), known, read, to_hash, folders, learned, newest_ms };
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
        Ok(listing) => Ok(filled(&listing).any(|(file, name)| {
            known.get(&name).is_none_or(|before| !before.is_same_version(&Mark::new(&listing.base, file)))
        })),
        Err(error) if is_nothing_there(&error) => Ok(false),
        Err(error) => Err(error),
    }
}

fn memory(reader: &Reader<'_>, name: &str) -> Memory {
    Memory::of_reader(&reader.id, &format!("files.{name}"))
}

fn is_nothing_there(error: &EngineError) -> bool {
    error.kind() == ErrorCode::SourceFiles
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

/// What the files that were read have shown; `None` before the first one. `seen` are those that are still there.
async fn learned(
    known: &Known,
    seen: Option<Listing>,
    source: &FilesSource,
    name: &str,
    reader: &Reader<'_>,
) -> Result<Option<SourceMemory>> {
    let has_files = !(known.old.is_empty() && known.recent.is_empty());
    let Some(columns) = known.columns.as_ref().filter(|_| has_files) else { return Ok(None) };
    let mut learned =
        SourceMemory { columns: columns.fields().clone(), csv: known.spellings.clone().unwrap_or_default() };
    if let Some(table) = reader.table.filter(|_| reader.takes_all && source.schema.is_none()) {
        learned.columns = learned.columns.iter().map(|field| as_widened(field, table.schema())).collect();
    }
    let Some(table) = reader.table.filter(|_| reader.keeps_values && known.spellings.is_none()) else {
        return Ok(Some(learned));
    };
    // For such a reader, a document without spellings has only the columns of its last files. The table has the others.
    learned.columns = with_table_columns(columns, table.schema());
    if let Some(seen) = seen.filter(|seen| source.format == FileFormat::Csv && !seen.files.is_empty()) {
        match Box::pin(provider_of(seen, 0, name, source, None)).await {
            Ok(files) => learned.csv = files.memory().csv,
            // They were read in runs of their own, and need not fit each other.
            Err(error) if matches!(error.class(), ErrorClass::InvalidJob | ErrorClass::DataQuality) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(Some(learned))
}

/// A table stays widened when the run fails or is undone whose files had fractions.
fn as_widened(field: &FieldRef, table: &Schema) -> FieldRef {
    let is_double = column_of(table, field.name()).is_some_and(|at| *table.field(at).data_type() == DataType::Float64);
    match field.data_type() {
        DataType::Int64 if is_double => Arc::new(Field::new(field.name(), DataType::Float64, true)),
        _ => field.clone(),
    }
}

/// The columns that a table has got from files, and those of `files` that it does not have.
fn with_table_columns(files: &Schema, table: &Schema) -> Fields {
    let is_added = |name: &str| name.starts_with('_') || ["valid_from", "valid_to"].contains(&name);
    let stored =
        table.fields().iter().filter(|field| !is_added(field.name()) || column_of(files, field.name()).is_some());
    let stored = stored.map(|field| Arc::new(Field::new(field.name(), readable(field.data_type()), true)));
    stored.chain(files.fields().iter().filter(|field| column_of(table, field.name()).is_none()).cloned()).collect()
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
    /// Those of the others that have no digest.
    unhashed: Vec<SourceFile>,
    /// One that was written again with the same bytes.
    resent: Option<String>,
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
    let listed: Vec<(&SourceFile, String)> = filled(listing).collect();
    for (file, url) in listed {
        let (before, mut mark) = (known.get(&url), Mark::new(&listing.base, file));
        if before
            .is_some_and(|before| before.digest.is_some() && before.size == mark.size && before.version != mark.version)
        {
            mark.digest = Some(Box::pin(listing.digest(file)).await?);
        }
        let is_read = match (before, reader.streams.start) {
            (Some(before), _) if before.is_same_version(&mark) => {
                sifted.unhashed.extend(before.digest.is_none().then(|| file.clone()));
                sifted.seen.push(file.clone());
                continue;
            }
            (Some(before), _) if mark.digest.is_some() && before.digest == mark.digest => {
                sifted.resent = Some(url.clone());
                false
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
    EngineError::new(ErrorClass::DataQuality, ErrorCode::FileRewritten, message)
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
        let Document { older, recent: packed, folders, columns, spellings, newest_ms, .. } = document;
        let (mut old, mut recent) = (Files::new(), Files::new());
        let mut is_whole = packed.add_to(&mut recent);
        if let (Some(table), Some(number)) = (reader.table, older) {
            is_whole &= memory.read::<Packed>(table, number).await?.add_to(&mut old);
        }
        if !is_whole {
            return Err(damaged());
        }
        Ok(Self { named: None, older, old, recent, folders, columns: Some(columns), spellings, newest_ms })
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
        if let Some(listing) = &self.to_hash {
            recent.extend(Box::pin(digests::hash(listing)).await);
        }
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
            columns: Schema::new(self.learned.columns.clone()),
            spellings: Some(self.learned.csv.clone()),
            newest_ms: self.newest_ms,
        };
        self.memory.keep(stores, location, run_number, &document).await
    }
}

#[cfg(test)]
mod tests {
    use lake_engine_delta::{Change, CommitRequest, DeltaTable, NewTable, Snapshot, commit};
    use lake_engine_stores::Profiles;
    use lake_job::Streams;

    use super::*;

    fn files(numbers: std::ops::Range<usize>) -> Files {
        let file = |number| (format!("s3://b/{number:05}"), Mark { size: 1, version: "1".to_owned(), digest: None });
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
            takes_all: false,
        };
        let memory = memory(&reader, "landing");
        let known = Known::recall(&memory, &reader).await.unwrap().unwrap_or_default();
        let path = "s3://b/".to_owned();
        let learned = SourceMemory::default();
        let read = FilesRead { memory, path, known, read, to_hash: None, folders: None, learned, newest_ms: None };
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
            takes_all: false,
        };
        let known = Known::recall(&memory(&reader, "landing"), &reader).await.unwrap().unwrap();
        assert_eq!((known.old.len(), known.recent.len()), (20_000, 10));
        assert!(known.get("s3://b/20009").is_some() && known.get("s3://b/20010").is_none());
    }
}

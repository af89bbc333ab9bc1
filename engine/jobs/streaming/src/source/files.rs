//! The files that arrive in a folder, each once. Edge.
//!
//! The source has a log of its own, with the files of each of its batches. A position is the number of an entry there.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use datafusion::catalog::TableProvider;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_files::spark::file_log::{FileLog, damaged};
use lake_engine_files::spark::{Format, Listing, ReadRequest, open_listed};
use lake_proto::store_url;
use lake_proto::v1::SourceBacklog;
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::auto_loader::SchemaLog;
use super::file_groups::{FileGroup, by_header, table};
use super::{Input, ReadLimit, Source, SourceLog, position};
use crate::checkpoint::mismatch;
use crate::options::{Options, invalid};

const WILDCARDS: [char; 4] = ['*', '?', '[', '{'];

/// `spark.readStream` of plain files, also as `cloudFiles`.
pub struct FileSource {
    /// With the columns that were declared or found at the start.
    request: ReadRequest,
    empty: Arc<dyn TableProvider>,
    selection: FileSelection,
    /// Where Auto Loader has inferred the columns.
    schemas: Option<SchemaLog>,
    log: Option<SourceLog>,
    last_entry: Option<u64>,
    /// When each file of the log was changed, unless it is too old to be read again.
    seen: HashMap<String, i64>,
    /// The files of the entries whose batch may not be committed yet.
    pending: BTreeMap<u64, Vec<String>>,
    newest_ms: i64,
    /// From [`Source::fix_end`] on, the files that may still be read.
    available: Option<HashSet<String>>,
    /// The last one, which the next read uses.
    listing: Option<Listing>,
    /// The new files of the last listing that no batch has taken.
    backlog: SourceBacklog,
}

/// Which files a batch takes.
struct FileSelection {
    max_files: Option<usize>,
    max_bytes: Option<u64>,
    max_age_ms: Option<u64>,
    is_latest_first: bool,
    is_by_name: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Entry {
    path: String,
    timestamp: i64,
    batch_id: u64,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Offset {
    log_offset: u64,
}

impl FileSource {
    /// Finds the columns, of which those of partition folders come last.
    ///
    /// # Errors
    /// `invalid-job` for options; `not-found` for a folder that is not there; those of the files.
    pub async fn open(request: ReadRequest, options: &Options) -> Result<Self> {
        let selection = FileSelection::parse(options, "")?;
        if selection.max_files.is_some() && selection.max_bytes.is_some() {
            return Err(invalid("both maxFilesPerTrigger and maxBytesPerTrigger are set: leave one out".to_owned()));
        }
        let columns = Box::pin(first_columns(&request)).await?;
        Box::pin(Self::new(ReadRequest { schema: Some(columns), ..request }, selection, None)).await
    }

    /// The same as Auto Loader. Without a schema it has the columns at the URL `schema_location`, and `_rescued_data`.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub async fn auto_loader(
        mut request: ReadRequest,
        options: &Options,
        schema_location: Option<&str>,
    ) -> Result<Self> {
        let mut selection = FileSelection::parse(options, "cloudFiles.")?;
        selection.max_files = selection.max_files.or(options.positive("maxFilesPerTrigger")?).or(Some(1_000));
        request.options.set("cloudFiles.format", request.format.name());
        request.options.set_default("mergeSchema", "true");
        let (None, Some(location), false) =
            (&request.schema, request.locations.first(), request.format == Format::Text)
        else {
            let columns = Box::pin(first_columns(&request)).await?;
            return Box::pin(Self::new(ReadRequest { schema: Some(columns), ..request }, selection, None)).await;
        };
        let missing =
            || invalid("cloudFiles has no schema: call schema(), or set cloudFiles.schemaLocation".to_owned());
        let has_types = options.flag("cloudFiles.inferColumnTypes", false)?;
        let schemas = SchemaLog::new(&location.stores, schema_location.ok_or_else(missing)?, has_types)?;
        if matches!(request.format, Format::Csv | Format::Json) {
            // What Auto Loader would rescue ends the query here, so that it is not lost.
            request.options.set_default("mode", "FAILFAST");
            request.options.set_default("header", "true");
            request.options.set_default("inferSchema", &has_types.to_string());
        }
        let columns = Box::pin(schemas.columns(&request)).await?;
        Box::pin(Self::new(ReadRequest { schema: Some(columns), ..request }, selection, Some(schemas))).await
    }

    async fn new(request: ReadRequest, selection: FileSelection, schemas: Option<SchemaLog>) -> Result<Self> {
        let empty = Box::pin(table(&request, FileGroup::whole(Listing::default()), schemas.is_some())).await?;
        let (log, last_entry, seen, available, listing) = (None, None, HashMap::new(), None, None);
        let (pending, newest_ms) = (BTreeMap::new(), 0);
        Ok(Self {
            request,
            empty,
            selection,
            schemas,
            log,
            last_entry,
            seen,
            pending,
            newest_ms,
            available,
            listing,
            backlog: SourceBacklog::default(),
        })
    }

    fn url(&self) -> &str {
        self.request.locations.first().map_or("", |location| &location.url)
    }

    fn log(&self) -> Result<FileLog<'_>> {
        let log = self.log.as_ref().ok_or_else(|| EngineError::internal("a source was not started"))?;
        Ok(FileLog { store: log.store.as_ref(), folder: log.folder.clone() })
    }

    /// A folder that has lost all its files is missing in S3.
    async fn list(&self) -> Result<Listing> {
        match Box::pin(Listing::new(&self.request)).await {
            Err(error) if error.kind() == ErrorCode::SourceFiles => Ok(Listing::default()),
            outcome => outcome,
        }
    }

    /// The files of the next entry.
    fn choose(&mut self, listing: &Listing, limit: ReadLimit) -> Vec<Entry> {
        let FileSelection { max_files, max_bytes, is_latest_first, .. } = self.selection;
        let oldest_ms = self.oldest_ms();
        let (mut new, mut keys) = (Vec::new(), HashSet::new());
        for (url, file) in listing.files().filter(|(_, file)| file.modified_ms >= oldest_ms) {
            let key = self.selection.key(&url);
            let is_available = self.available.as_ref().is_none_or(|available| available.contains(&key));
            if is_available && !self.seen.contains_key(&key) && keys.insert(key) {
                new.push((file.modified_ms, url, file.size));
            }
        }
        new.sort();
        if is_latest_first {
            new.reverse();
        }
        self.backlog = SourceBacklog::default();
        if limit == ReadLimit::Options {
            let sums = new.iter().scan(0_u64, |sum, (.., size)| {
                *sum += size;
                Some(*sum)
            });
            let fitting = sums.take_while(|sum| max_bytes.is_none_or(|max| *sum <= max)).count();
            let rest = new.split_off(fitting.max(1).min(max_files.unwrap_or(usize::MAX)).min(new.len()));
            let (files, bytes) = (rest.len() as u64, rest.iter().map(|(.., size)| size).sum());
            self.backlog = SourceBacklog { is_pending: files > 0, files, bytes, ..SourceBacklog::default() };
        }
        let batch_id = self.last_entry.map_or(0, |last| last + 1);
        let entry = |(timestamp, url, _): (i64, String, u64)| Entry { path: hadoop_url(&url), timestamp, batch_id };
        new.into_iter().map(entry).collect()
    }

    /// Files that were changed earlier are not read. As in Spark, none is too old while the newest ones go first in turns.
    fn oldest_ms(&self) -> i64 {
        let FileSelection { max_files, max_bytes, max_age_ms, is_latest_first, .. } = self.selection;
        let has_backlog = is_latest_first && (max_files.is_some() || max_bytes.is_some());
        max_age_ms.filter(|_| !has_backlog).map_or(i64::MIN, |age| self.newest_ms.saturating_sub_unsigned(age))
    }

    fn remember(&mut self, entries: &[Entry]) {
        for entry in entries {
            let key = self.selection.key(&entry.path);
            self.pending.entry(entry.batch_id).or_default().push(key.clone());
            self.seen.insert(key, entry.timestamp);
            self.newest_ms = self.newest_ms.max(entry.timestamp);
        }
        let oldest_ms = self.oldest_ms();
        if oldest_ms > i64::MIN {
            self.seen.retain(|_, modified_ms| *modified_ms >= oldest_ms);
        }
    }
}

#[async_trait(?Send)]
impl Source for FileSource {
    fn description(&self) -> String {
        format!("FileStreamSource[{}]", self.url())
    }

    fn backlog(&self, _end: Option<&Value>) -> SourceBacklog {
        self.backlog.clone()
    }

    fn empty(&self) -> Arc<dyn TableProvider> {
        self.empty.clone()
    }

    async fn start(&mut self, log: SourceLog, last: Option<&Value>) -> Result<()> {
        let last = last.map(|last| position::<Offset>(last, "files")).transpose()?;
        self.log = Some(log);
        let (log, mut entries) = (self.log()?, Vec::new());
        for line in log.files().await? {
            entries.push(Entry::deserialize(line).map_err(|_| damaged(&log.folder))?);
        }
        let last_entry = log.last_batch().await?;
        if last.is_some_and(|last| Some(last.log_offset) > last_entry) {
            return Err(damaged(&log.folder));
        }
        let folder = canonical(self.url());
        let folder = folder.split(WILDCARDS).next().unwrap_or_default().trim_end_matches('/');
        let is_pattern = self.url().contains(WILDCARDS);
        let is_below = |entry: &Entry| {
            let path = canonical(&entry.path);
            path.strip_prefix(folder).is_some_and(|rest| is_pattern || rest.is_empty() || rest.starts_with('/'))
        };
        if let Some(entry) = entries.first().filter(|_| !self.selection.is_by_name && !entries.iter().any(is_below)) {
            let problem = format!(
                "has read files such as '{}', and the query reads '{}' (for a folder that has moved, set fileNameOnly)",
                entry.path,
                self.url()
            );
            return Err(mismatch(&problem));
        }
        self.remember(&entries);
        self.last_entry = last_entry;
        Ok(())
    }

    async fn fix_end(&mut self) -> Result<()> {
        self.available = Some(self.list().await?.files().map(|(url, _)| self.selection.key(&url)).collect());
        Ok(())
    }

    async fn next(&mut self, from: Option<&Value>, limit: ReadLimit) -> Result<Option<Value>> {
        let from = from.map(|from| position::<Offset>(from, "files")).transpose()?.map(|from| from.log_offset);
        // An entry may have been written without the offsets of its batch.
        if self.last_entry == from || limit == ReadLimit::AllAvailable {
            let listing = self.list().await?;
            let entries = self.choose(&listing, limit);
            if let Some(first) = entries.first() {
                self.log()?.add(first.batch_id, &entries.iter().map(|entry| json!(entry)).collect::<Vec<_>>()).await?;
                (self.last_entry, self.listing) = (Some(first.batch_id), Some(listing));
                self.remember(&entries);
            }
        }
        Ok(self.last_entry.map(|log_offset| json!(Offset { log_offset })))
    }

    async fn read(&mut self, from: Option<&Value>, to: &Value) -> Result<Input> {
        let first = from.map(|from| position::<Offset>(from, "files")).transpose()?.map_or(0, |at| at.log_offset + 1);
        let entries = first..=position::<Offset>(to, "files")?.log_offset;
        let mut listing = match self.listing.take() {
            Some(listing) => listing,
            None => self.list().await?,
        };
        self.pending = self.pending.split_off(&first);
        let wanted = self.pending.iter().filter(|(entry, _)| entries.contains(entry));
        let mut wanted: HashSet<&String> = wanted.flat_map(|(_, keys)| keys).collect();
        listing.retain(|url| wanted.remove(&self.selection.key(url)));
        let ignores_missing = self.request.options.flag("ignoreMissingFiles", false)?;
        if let Some(missing) = wanted.into_iter().min().filter(|_| !ignores_missing) {
            let message = format!(
                "the file '{missing}' of an unfinished batch is gone: bring it back, or set ignoreMissingFiles"
            );
            return Err(EngineError::not_found(ErrorCode::SourceFiles, message));
        }
        let groups = match self.schemas.as_ref().filter(|_| listing.files().next().is_some()) {
            Some(schemas) => {
                let groups = Box::pin(by_header(&self.request, listing)).await?;
                Box::pin(schemas.check(&self.request, &groups)).await?;
                groups
            }
            None => FileGroup::whole(listing),
        };
        Ok(Input::Table(Box::pin(table(&self.request, groups, self.schemas.is_some())).await?, None))
    }
}

impl FileSelection {
    fn parse(options: &Options, prefix: &str) -> Result<Self> {
        Ok(Self {
            max_files: options.positive(&format!("{prefix}maxFilesPerTrigger"))?,
            max_bytes: options.size(&format!("{prefix}maxBytesPerTrigger"))?,
            max_age_ms: options.time_ms("maxFileAge")?,
            is_latest_first: options.flag("latestFirst", false)?,
            is_by_name: options.flag("fileNameOnly", false)?,
        })
    }

    /// By which a file is known.
    fn key(&self, url: &str) -> String {
        let url = canonical(url);
        if self.is_by_name { url.rsplit('/').next().unwrap_or_default().to_owned() } else { url }
    }
}

/// The columns of the request, or of the files that are there now.
async fn first_columns(request: &ReadRequest) -> Result<SchemaRef> {
    // A pattern may match later, and S3 has no folder before its first file.
    let may_be_missing = request.locations.iter().any(|at| at.url.contains(WILDCARDS) || !at.url.starts_with("file:"));
    let mut listing = match Box::pin(Listing::new(request)).await {
        Err(error) if error.kind() == ErrorCode::SourceFiles && may_be_missing => Listing::default(),
        outcome => outcome?,
    };
    if request.schema.is_some() {
        listing.retain(|_| false);
    }
    Ok(Box::pin(open_listed(request.clone(), listing)).await?.0.schema())
}

/// One form for the ways in which Spark and Lake spell a URL.
fn canonical(url: &str) -> String {
    let url = store_url::canonical(url);
    let (scheme, rest) = url.split_once(':').unwrap_or(("file", &url));
    let scheme = if scheme.starts_with("s3") { "s3:/" } else { scheme.trim_start_matches("file") };
    format!("{scheme}/{}", percent_decode_str(rest.trim_start_matches('/')).decode_utf8_lossy())
}

/// As Spark spells it.
pub(crate) fn hadoop_url(url: &str) -> String {
    url.strip_prefix("s3://").map_or_else(|| url.to_owned(), |rest| format!("s3a://{rest}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_the_same_in_each_spelling() {
        for (one, other) in [("file:/in/a%20é.csv", "file:///in/a%20%C3%A9.csv"), ("s3a://b/in/a", "s3://b/in/a")] {
            assert_eq!(canonical(one), canonical(other));
        }
        assert_ne!(canonical("s3://in/a"), canonical("file:///in/a"));
    }
}

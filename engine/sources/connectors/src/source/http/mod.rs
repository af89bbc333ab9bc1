//! Web servers as sources: the records in their answers are rows. Edge.
//!
//! The driver reads each answer once and writes its records into temporary files beside the table that they are for. Tasks
//! read those like the files of any source, so that a task that is repeated sees the same rows.
//!
//! Rooms: `source` (as a job names it), `paging` (from one answer to the next), `records` (what is in an answer),
//! `hints` and `completeness` (whether the answers had all records).
//! Never here: requests, which `lake-engine-stores` sends, and types of columns, which `lake-engine-files` finds out.

mod completeness;
mod hints;
mod paging;
mod records;
mod source;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::catalog::TableProvider;
use datafusion::common::runtime::SpawnedTask;
use datafusion::datasource::empty::EmptyTable;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_files::{Temporary, in_memory, provider_of};
use lake_engine_stores::http::requests::{Outcome, Requests};
use lake_engine_stores::http::trust;
use lake_engine_stores::{Stores, parse_url};
use lake_job::{FileFormat, FilesSource, HttpFormat, HttpSource};
use lake_proto::quantity::counted;
use lake_proto::v1::StepRead;
use url::Url;

use self::completeness::Completeness;
use self::paging::Way;
use self::records::Page;
use super::{Opened, Shown};
use crate::source::files::opened;

/// A temporary file is closed when it has this size.
const FILE_BYTES: usize = 64 << 20;
const NO_CONTENT: u16 = 204;

/// Reads all answers, for the table at `table`. What they had is removed when nothing reads it any more.
///
/// # Errors
/// As [`Requests::get`], [`records::page`] and [`Way::next`]; `invalid-job` (code `http-pages`) with more answers than the
/// source allows; the store's class, and those of files.
async fn read(source: &HttpSource, name: &str, stores: &Arc<Stores>, table: &Url) -> Result<Opened> {
    let mut answers = Answers::new(source, stores)?;
    let mut files = Temporary::beside(table, stores)?;
    let ending = if source.format == HttpFormat::Csv { "csv" } else { "json" };
    let (mut text, mut records) = (Vec::new(), 0);
    while let Some(page) = Box::pin(answers.next()).await? {
        records += page.records;
        text.extend_from_slice(&page.text);
        // Each answer in CSV has a header of its own.
        if text.len() >= FILE_BYTES || (source.format == HttpFormat::Csv && !text.is_empty()) {
            files.add(ending, std::mem::take(&mut text)).await?;
        }
    }
    if !text.is_empty() {
        files.add(ending, text).await?;
    }
    let note = match source.format {
        HttpFormat::Json | HttpFormat::Lines => {
            format!("{} in {}", counted(records, "record"), counted(answers.read, "answer"))
        }
        HttpFormat::Csv => counted(answers.read, "answer"),
    };
    if files.is_empty() {
        let provider = Arc::new(EmptyTable::new(Box::pin(columns_in(source, name, Vec::new())).await?));
        let shown =
            Shown { read: StepRead { files: Some(0), bytes: Some(0), ..StepRead::default() }, ..Shown::default() };
        return Ok(Opened { provider, position: format!("no records of {}", source.address()), shown });
    }
    let rows = provider_of(files.listing(), usize::MAX, name, &source.rows, None).await?;
    let mut opened = opened(rows.holding(files));
    opened.shown.notes.push(note);
    opened.shown.warnings.extend(answers.warning);
    // It was written now, whatever is in it.
    opened.shown.newest_file_ms = None;
    Ok(opened)
}

/// The columns of a source: the declared ones, or those of its first answer, which is read for them.
///
/// # Errors
/// As [`read`].
async fn columns(source: &HttpSource, name: &str, stores: &Arc<Stores>) -> Result<SchemaRef> {
    let first = match &source.rows.schema {
        Some(_) => None,
        None => {
            let mut answers = Answers::new(source, stores)?;
            Box::pin(answers.next()).await?
        }
    };
    Box::pin(columns_in(source, name, first.unwrap_or_default().text)).await
}

/// The columns of a source whose records are in `text`.
async fn columns_in(source: &HttpSource, name: &str, text: Vec<u8>) -> Result<SchemaRef> {
    let is_declared = source.rows.schema.is_some();
    if !is_declared && text.is_empty() {
        let message = "the answer has no records that could say what columns there are: declare them by 'schema'";
        return Err(EngineError::invalid(ErrorCode::SourceSchema, message));
    }
    // Declared columns are the same in every format, and need no record.
    let (format, text) = if is_declared { (FileFormat::Json, b"{}\n".to_vec()) } else { (source.rows.format, text) };
    let rows = FilesSource { format, ..source.rows.clone() };
    let listing = in_memory(&parse_url(&source.url)?, "answer", text).await?;
    Ok(provider_of(listing, usize::MAX, name, &rows, None).await?.schema())
}

/// The answers of a source, one after the other.
struct Answers {
    source: Arc<HttpSource>,
    requests: Requests,
    way: Way,
    completeness: Completeness,
    warning: Option<String>,
    next: Option<Url>,
    /// How many there were.
    read: u32,
}

impl Answers {
    fn new(source: &HttpSource, stores: &Stores) -> Result<Self> {
        let home = parse_url(&source.url)?;
        let (way, first) = Way::new(source, &home);
        let requests = Requests::new(source, &home, stores)?;
        Ok(Self {
            source: Arc::new(source.clone()),
            requests,
            way,
            completeness: Completeness::new(source),
            warning: None,
            next: Some(first),
            read: 0,
        })
    }

    async fn next(&mut self) -> Result<Option<Page>> {
        let Some(asked) = self.next.take() else { return Ok(None) };
        if self.read >= self.source.max_pages {
            let message = format!(
                "there are more than {}: raise max_pages, ask for more records at once, or for fewer in all",
                counted(self.read, "answer")
            );
            return Err(EngineError::invalid("http-pages", message));
        }
        let mut answer = match Box::pin(self.requests.get(&asked)).await? {
            Outcome::Success(answer) => answer,
            Outcome::Refusal { status, error, .. } => {
                return self.completeness.check_refusal(status, error).map(|()| None);
            }
        };
        let (url, body) = (answer.url.clone(), std::mem::take(&mut answer.body));
        let is_web_page = answer.header("content-type").trim_start().to_ascii_lowercase().starts_with("text/html");
        let mut page = if answer.status != NO_CONTENT {
            let source = self.source.clone();
            let reading = SpawnedTask::spawn_blocking(move || records::page(body, is_web_page, &source));
            let page = reading.join().await.map_err(|error| EngineError::internal(error.to_string()))?;
            page.map_err(|error| error.within(trust::shown(&url)))?
        } else {
            Page::default()
        };
        self.read += 1;
        let links = answer.header("link");
        page.hints.has_next |= paging::next_link(&links).is_some();
        page.hints.add_headers(&answer);
        self.completeness.add(&page).map_err(|error| error.within(trust::shown(&url)))?;
        self.next = self.way.next(&url, &links, &page)?;
        if self.next.is_none() {
            self.warning = self.completeness.check_end().map_err(|error| error.within(trust::shown(&url)))?;
        }
        Ok(Some(page))
    }
}

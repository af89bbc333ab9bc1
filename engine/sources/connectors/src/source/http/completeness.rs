//! Whether the answers of a source had all of its records. Pure.
//!
//! In doubt the step fails. It only warns where the job may mean just these records.

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::{HttpFormat, HttpSource, Paging};
use lake_proto::ErrorClass;

use super::hints::{Hints, normalize};
use super::records::Page;

const OPT_OUT: &str = "allow_partial = true takes the records that have come";
/// Parameters that ask for some of the records, in lower case and without signs.
const BOUNDS: [&str; 14] = [
    "limit",
    "page",
    "pagelimit",
    "pagenumber",
    "pagesize",
    "perpage",
    "range",
    "size",
    "top",
    "max",
    "maxitems",
    "maxrecords",
    "maxresults",
    "maxrows",
];

/// What the answers so far say.
pub(super) struct Completeness {
    paging: Option<Paging>,
    allow_partial: bool,
    asks_for_part: bool,
    /// Records of CSV are not counted.
    is_counted: bool,
    pages: u64,
    records: u64,
    largest_page: u64,
    /// The least that an answer has named: records come and go during the paging.
    total: Option<u64>,
    /// The same of a field that may count something else.
    count: Option<u64>,
    last: Hints,
    last_records: u64,
    is_last_empty: bool,
}

impl Completeness {
    pub(super) fn new(source: &HttpSource) -> Self {
        Self {
            paging: source.paging.clone(),
            allow_partial: source.allow_partial,
            asks_for_part: asks_for_part(source),
            is_counted: source.format != HttpFormat::Csv,
            pages: 0,
            records: 0,
            largest_page: 0,
            total: None,
            count: None,
            last: Hints::default(),
            last_records: 0,
            is_last_empty: false,
        }
    }

    /// Takes the next answer.
    ///
    /// # Errors
    /// `data-quality` (code `http-incomplete`) when it may stand for a failure.
    pub(super) fn add(&mut self, page: &Page) -> Result<()> {
        let hints = &page.hints;
        if let Some(failure) = &hints.failure {
            self.refuse(&format!("{failure}: run the job again"))?;
        }
        // Servers in Go write null for an empty list.
        let is_end = hints.has_more == Some(false) || hints.total.or(hints.count) == Some(self.records);
        if hints.is_blank && !is_end && !self.is_at_end() {
            self.refuse("the answer has null or nothing in the place of its records: run the job again")?;
        }
        self.pages += 1;
        self.last_records = page.records as u64;
        self.is_last_empty = page.text.is_empty();
        self.records += self.last_records;
        self.largest_page = self.largest_page.max(self.last_records);
        if !self.is_last_empty || self.total.is_none() {
            self.total = self.total.into_iter().chain(hints.total).min();
        }
        if !self.is_last_empty || self.count.is_none() {
            self.count = self.count.into_iter().chain(hints.count).min();
        }
        self.last = hints.clone();
        Ok(())
    }

    /// After the last answer. Returns a warning when there may be more records.
    ///
    /// # Errors
    /// `data-quality` (code `http-incomplete`) when the paging has ended before them, or no record has come.
    pub(super) fn check_end(&self) -> Result<Option<String>> {
        let is_paged = self.paging.is_some();
        let is_greater = |total: &u64| self.is_counted && *total > self.records;
        let fewer = |total: u64| format!("the answer has a total of {total}, and {} records have come", self.records);
        // Some servers name a next page behind every one.
        let has_more = self.last.has_more.unwrap_or(self.last.has_next && !self.is_last_empty);
        let (problem, is_certain) = match (self.total.filter(is_greater), self.count.filter(is_greater)) {
            _ if self.allow_partial => return Ok(None),
            (Some(total), _) => (fewer(total), true),
            _ if has_more || (!is_paged && (self.last.is_part || self.last.pages > Some(1))) => {
                ("the answer says that there are more records".to_owned(), true)
            }
            (None, Some(count)) => (fewer(count), self.last.is_page),
            (None, None) => return Ok(None),
        };
        let remedy = if is_paged { "check 'paging', and run the job again" } else { "add 'paging'" };
        let is_cut = if is_paged { is_certain } else { self.last.is_part && !self.asks_for_part };
        if is_cut || (self.records == 0 && self.is_last_empty) {
            self.refuse(&format!("{problem}: {remedy}"))?;
        }
        Ok(Some(format!("{problem}: {remedy}; allow_partial = true ends this warning")))
    }

    /// # Errors
    /// `error`, unless the server has refused the page behind its last one.
    pub(super) fn check_refusal(&self, status: u16, error: EngineError) -> Result<()> {
        if self.pages == 0 || !self.is_numbered() || !matches!(status, 400 | 404 | 416 | 422) {
            return Err(error);
        }
        if self.allow_partial || self.is_at_end() {
            return Ok(());
        }
        let message = format!("{}; nothing shows that the page before it was the last one; {OPT_OUT}", error.0.message);
        Err(EngineError::new(error.class(), if status == 404 { "http-not-found" } else { "http-refused" }, message))
    }

    fn is_numbered(&self) -> bool {
        matches!(self.paging, Some(Paging::Offset { .. } | Paging::Page { .. }))
    }

    /// Whether the answers so far show that no record follows.
    fn is_at_end(&self) -> bool {
        if let Some(has_more) = self.last.has_more {
            return !has_more;
        }
        // A count of the records in its own answer says nothing.
        if let Some(total) = self.total.or(self.last.count.filter(|count| *count > self.last_records)) {
            return self.records >= total;
        }
        // A server may have a smaller page than it was asked for, which shows from the second one on.
        let asked = self.paging.as_ref().and_then(Paging::size).filter(|_| self.pages == 1);
        let is_short = self.last_records < asked.map_or(self.largest_page, |size| u64::from(size.records));
        self.is_numbered() && !self.last.has_next && (is_short || self.last.has_null_next)
    }

    fn refuse(&self, problem: &str) -> Result<()> {
        if self.allow_partial {
            return Ok(());
        }
        Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::HttpIncomplete, format!("{problem}; {OPT_OUT}")))
    }
}

fn asks_for_part(source: &HttpSource) -> bool {
    let parameters = source.url.split(['?', '&']).skip(1).filter_map(|pair| pair.split('=').next());
    parameters.map(normalize).any(|name| BOUNDS.contains(&name.as_str()))
}

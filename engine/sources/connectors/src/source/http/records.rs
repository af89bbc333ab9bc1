//! The records of an answer, one a line, and what it says about the next one. Pure.

use std::collections::BTreeMap;
use std::io::Read;

use flate2::read::MultiGzDecoder;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::http::requests::{MOST_BYTES, too_large};
use lake_job::{HttpFormat, HttpSource, Paging};
use lake_proto::ErrorClass;
use serde_json::value::RawValue;

use super::hints::Hints;

const GZIP: [u8; 2] = [0x1f, 0x8b];
/// Names of fields in a message.
const MOST_NAMES: usize = 10;

/// What an answer has.
#[derive(Debug, Default)]
pub(super) struct Page {
    /// The records as a file has them.
    pub(super) text: Vec<u8>,
    /// How many they are; of CSV it is not known, and 0.
    pub(super) records: usize,
    /// The field that leads to the next answer, where there is one and it is not empty.
    pub(super) next: Option<String>,
    pub(super) hints: Hints,
}

/// The records in the body of an answer. `is_web_page` is what its header says.
///
/// # Errors
/// `data-quality` (code `bad-file`) when it is not what the source says; `invalid-job` (code `http-records`) when the records
/// are elsewhere in it; `resource` (code `http-size`) when it is too large.
pub(super) fn page(body: Vec<u8>, is_web_page: bool, source: &HttpSource) -> Result<Page> {
    let body = unzipped(body)?;
    let body = body.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&body);
    let start: Vec<u8> = body.trim_ascii_start().iter().take(9).map(u8::to_ascii_lowercase).collect();
    if is_web_page || start.starts_with(b"<html") || start.starts_with(b"<!doctype") {
        return Err(bad("a web page, perhaps of a log-in or of a proxy; check 'url' and 'headers'"));
    }
    match source.format {
        HttpFormat::Json => json(body, source),
        HttpFormat::Lines => {
            let records = body.split(|byte| *byte == b'\n').filter(|line| !line.trim_ascii().is_empty()).count();
            Ok(Page { text: with_line_end(body), records, ..Page::default() })
        }
        HttpFormat::Csv => {
            let hints = Hints { is_blank: body.trim_ascii().is_empty(), ..Hints::default() };
            Ok(Page { text: with_line_end(body), hints, ..Page::default() })
        }
    }
}

fn bad(what: &str) -> EngineError {
    EngineError::new(ErrorClass::DataQuality, ErrorCode::BadFile, format!("the answer is {what}"))
}

fn unzipped(body: Vec<u8>) -> Result<Vec<u8>> {
    // Neither JSON nor CSV begins so, and some servers do not say what they send.
    if !body.starts_with(&GZIP) {
        return Ok(body);
    }
    let mut text = Vec::new();
    let most = MOST_BYTES as u64 + 1;
    let read = MultiGzDecoder::new(body.as_slice()).take(most).read_to_end(&mut text);
    read.map_err(|error| bad(&format!("compressed, and damaged or cut off ({error})")))?;
    if text.len() > MOST_BYTES { Err(too_large()) } else { Ok(text) }
}

/// The text as it is, to be followed by more; nothing when it is blank.
fn with_line_end(body: &[u8]) -> Vec<u8> {
    if body.trim_ascii().is_empty() {
        return Vec::new();
    }
    let mut text = body.to_vec();
    if !text.ends_with(b"\n") {
        text.push(b'\n');
    }
    text
}

fn json(body: &[u8], source: &HttpSource) -> Result<Page> {
    let answer: &RawValue = serde_json::from_slice(body).map_err(|error| bad(&format!("not JSON: {error}")))?;
    let found = match source.records.as_deref() {
        Some(path) => at(answer, path).ok_or_else(|| {
            elsewhere(format!("the answer has no field '{path}' for 'records'; it has {}", names(answer)))
        })?,
        None if source.paging.is_some() && !is_list(answer) => {
            let names = names(answer);
            return Err(elsewhere(format!(
                "the answer is not a list: name the field with the list by 'records'; it has {names}"
            )));
        }
        None => answer,
    };
    let records: Vec<&RawValue> = match found.get() {
        "null" => Vec::new(),
        list if is_list(found) => serde_json::from_str(list).map_err(|error| bad(&format!("not JSON: {error}")))?,
        _ => vec![found],
    };
    let mut text = Vec::with_capacity(found.get().len() + records.len());
    for record in &records {
        // In JSON a line end is never a part of a value.
        text.extend(record.get().bytes().map(|byte| if matches!(byte, b'\n' | b'\r') { b' ' } else { byte }));
        text.push(b'\n');
    }
    let next = match &source.paging {
        Some(Paging::Link { field: Some(field), .. } | Paging::Cursor { field, .. }) => next(answer, field)?,
        Some(Paging::Link { field: None, .. } | Paging::Offset { .. } | Paging::Page { .. }) | None => None,
    };
    let hints = match source.records.as_deref() {
        Some(path) => Hints::from_envelope(answer, path),
        None => Hints::from_record(answer),
    };
    Ok(Page { text, records: records.len(), next, hints: Hints { is_blank: found.get() == "null", ..hints } })
}

fn elsewhere(message: String) -> EngineError {
    EngineError::invalid("http-records", message)
}

fn is_list(value: &RawValue) -> bool {
    value.get().starts_with('[')
}

/// The text or number in a field; `None` where nothing comes next.
fn next(answer: &RawValue, field: &str) -> Result<Option<String>> {
    let Some(value) = at(answer, field).map(RawValue::get) else { return Ok(None) };
    let is_number = value.starts_with(|letter: char| letter == '-' || letter.is_ascii_digit());
    match value {
        "null" | "false" => Ok(None),
        number if is_number => Ok(Some(number.to_owned())),
        text if text.starts_with('"') => {
            let text: String = serde_json::from_str(text).map_err(|error| bad(&format!("not JSON: {error}")))?;
            Ok(Some(text).filter(|text| !text.is_empty()))
        }
        _ => {
            let message = format!("field '{field}' of the answer is neither text nor a number: check 'paging'");
            Err(EngineError::invalid("http-paging", message))
        }
    }
}

/// The value at names of fields with dots between them. A name may have dots itself, such as `@odata.nextLink`.
fn at<'a>(value: &'a RawValue, path: &str) -> Option<&'a RawValue> {
    let members = members(value)?;
    if let Some(found) = members.get(path).copied() {
        return Some(found);
    }
    path.match_indices('.').find_map(|(dot, _)| {
        let (name, rest) = (path.get(..dot)?, path.get(dot + 1..)?);
        at(members.get(name).copied()?, rest)
    })
}

fn members(value: &RawValue) -> Option<BTreeMap<String, &RawValue>> {
    serde_json::from_str(value.get()).ok()
}

/// What fields an answer has, for messages.
fn names(answer: &RawValue) -> String {
    let names: Vec<String> = members(answer).unwrap_or_default().into_keys().take(MOST_NAMES).collect();
    if names.is_empty() { "no fields".to_owned() } else { lake_proto::visible::one_line(&names.join(", ")) }
}

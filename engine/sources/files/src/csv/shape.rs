//! Text that is no CSV, or has a delimiter that is not looked for. Pure.

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::CsvOptions;
use lake_proto::ErrorClass;

use super::header::Head;
use crate::infer::Sample;
use crate::text::BYTE_ORDER_MARK;

/// Bytes that say what a file is.
const START_BYTES: usize = 64;
/// Delimiters of some programs, which are also in texts: they are named and not taken.
const RARE_DELIMITERS: [char; 6] = ['^', '~', '#', ':', '\u{1}', '\u{1f}'];
/// Lines that must have as many of them as the header.
const LINES: usize = 50;

/// Refuses web pages, XML and JSON, which would be a table without rows or with wrong ones. A job that says how the files begin
/// or are divided knows them.
///
/// # Errors
/// `data-quality` (code `bad-file`).
pub(super) fn refuse_other_formats(samples: &[Sample], declared: &CsvOptions) -> Result<()> {
    if !declared.header || declared.delimiter.is_some() || declared.skip_rows.is_some() {
        return Ok(());
    }
    match samples.iter().find_map(|sample| Some((&sample.name, other_format(&sample.bytes)?))) {
        Some((name, found)) => {
            let message = format!("'{name}' cannot be read: {found}");
            Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::BadFile, message))
        }
        None => Ok(()),
    }
}

fn other_format(text: &[u8]) -> Option<&'static str> {
    let text = text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text).trim_ascii_start();
    let start = text.iter().take(START_BYTES).filter(|byte| !byte.is_ascii_whitespace());
    let start: Vec<u8> = start.map(u8::to_ascii_lowercase).collect();
    if start.starts_with(b"<!doctypehtml") || start.starts_with(b"<html") {
        return Some("it is a web page, perhaps one to log in; download the file again");
    }
    if start.starts_with(b"<?xml") {
        return Some("it is XML, perhaps the refusal of a server; download the file again, or convert it");
    }
    let is_json = start.starts_with(b"{\"") || start.starts_with(b"[{\"");
    is_json.then_some("it is JSON; set format = \"json\"")
}

/// What the author should know of a file with one column, whose lines are alike with a rare delimiter.
pub(super) fn rare_delimiter(files: &[(&Sample, Head)]) -> Option<String> {
    let (sample, head) = files.first()?;
    let [name] = head.names.as_slice() else { return None };
    let lines = sample.bytes.get(head.data_start..)?.split(|byte| *byte == b'\n');
    let lines: Vec<&[u8]> = lines.filter(|line| !line.trim_ascii().is_empty()).take(LINES).collect();
    let is_delimiter = |sign: &char| {
        let in_header = name.matches(*sign).count();
        let in_line = |line: &&[u8]| line.iter().filter(|byte| char::from(**byte) == *sign).count();
        in_header > 0 && !lines.is_empty() && lines.iter().all(|line| in_line(line) == in_header)
    };
    let sign = RARE_DELIMITERS.into_iter().find(is_delimiter)?;
    let shown = if sign.is_control() { format!("\\u{:04x}", u32::from(sign)) } else { sign.to_string() };
    Some(format!("there is one column; csv = {{ delimiter = \"{shown}\" }} divides it, because all lines have as many"))
}

//! Samples of text files and the schema they give. Edge (reads); the rules are in [`super::csv`] and [`super::json`].

use bytes::Bytes;
use encoding_rs::Encoding;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, ErrorCode, Result};

use super::input::{self, OpenFile};
use super::listing::{Listing, SourceFile};

/// Files that are looked into.
const SAMPLED_FILES: usize = 10;
/// Bytes of each (more when its first record is longer).
const SAMPLE_BYTES: usize = 1024 * 1024;
/// Bytes of each where the columns are declared.
const HEAD_SAMPLE_BYTES: usize = 256 * 1024;
/// A listing that is not larger is read whole: then nothing about it is a guess.
const WHOLE_BYTES: u64 = 16 * 1024 * 1024;
/// And has not more files.
const WHOLE_FILES: usize = 256;
/// Text has this many times the bytes of its compressed form, for a guess.
const EXPANSION: u64 = 5;
const CONCURRENT_READS: usize = 8;

/// The start of a file as text.
#[derive(Debug, Clone)]
pub(super) struct Sample {
    /// The file's name.
    pub name: String,
    /// Its first bytes.
    pub bytes: Bytes,
    /// They are all of it.
    pub is_whole: bool,
}

/// So many files at most, spread evenly over the listing, the first and the last one among them: the newest often has more
/// columns.
pub fn sampled(files: &[SourceFile], most: usize) -> Vec<&SourceFile> {
    let not_empty: Vec<&SourceFile> = files.iter().filter(|file| file.size > 0).collect();
    let count = not_empty.len().min(most);
    let last = not_empty.len().saturating_sub(1);
    (0..count).filter_map(|at| not_empty.get(at * last / count.saturating_sub(1).max(1)).copied()).collect()
}

/// All text of a listing's files where that is little, else samples; in the listing's order.
///
/// # Errors
/// The store's class; `data-quality` for compressed data that is damaged, and for files that are no text.
pub(super) async fn texts(listing: &Listing, encoding: Option<&'static Encoding>) -> Result<Vec<Sample>> {
    let files: Vec<&SourceFile> = listing.files.iter().filter(|file| file.size > 0).collect();
    if files.len() <= WHOLE_FILES && files.iter().map(|file| file.text_bytes(EXPANSION)).sum::<u64>() <= WHOLE_BYTES {
        let limit = usize::try_from(2 * WHOLE_BYTES).unwrap_or(usize::MAX);
        return read(listing, files, limit, encoding).await;
    }
    read(listing, sampled(&listing.files, SAMPLED_FILES), SAMPLE_BYTES, encoding).await
}

/// The starts of some files: enough to see how values are written.
///
/// # Errors
/// As [`texts`].
pub(super) async fn heads(listing: &Listing, encoding: Option<&'static Encoding>) -> Result<Vec<Sample>> {
    read(listing, sampled(&listing.files, SAMPLED_FILES), HEAD_SAMPLE_BYTES, encoding).await
}

async fn read(
    listing: &Listing,
    files: Vec<&SourceFile>,
    bytes: usize,
    encoding: Option<&'static Encoding>,
) -> Result<Vec<Sample>> {
    let files: Vec<OpenFile> = files.into_iter().map(|file| listing.open(file)).collect();
    let samples = files.into_iter().map(|file| sample(file, bytes, encoding));
    stream::iter(samples).buffered(CONCURRENT_READS).try_collect().await
}

async fn sample(file: OpenFile, bytes: usize, encoding: Option<&'static Encoding>) -> Result<Sample> {
    let (mut input, is_plain) = input::open_text(&file, bytes as u64, encoding).await?;
    while input.window.len() < bytes && !input.is_last {
        input.grow(&file).await?;
    }
    // A file that ends exactly here is whole only when nothing more comes.
    let is_whole = input.is_last || (is_plain && input.window.len() as u64 == file.file.size);
    Ok(Sample { name: file.name.clone(), bytes: input.window.clone(), is_whole })
}

/// `invalid-job`: there is nothing that a schema could come from.
pub(super) fn nothing_to_infer(what: &str) -> EngineError {
    EngineError::invalid(
        ErrorCode::SourceSchema,
        format!("the columns cannot be inferred: {what} in what was looked at; declare the schema"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sampled_files_are_spread_from_the_first_to_the_last() {
        let file = |at: usize| SourceFile { key: at.to_string(), size: at as u64, etag: None, modified_ms: 0 };
        let files: Vec<SourceFile> = (0..101).map(file).collect();
        let keys: Vec<&str> = sampled(&files, 10).into_iter().map(|file| file.key.as_str()).collect();
        assert_eq!(keys, ["1", "12", "23", "34", "45", "56", "67", "78", "89", "100"]);
        assert_eq!(sampled(&files[..2], 10).len(), 1);
        assert!(sampled(&files[..1], 10).is_empty());
    }
}

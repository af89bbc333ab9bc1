//! JSON: how its values stand in a file, decoding of pieces, inference. Edge (reads).

pub mod decode;
pub(crate) mod framing;
pub mod infer;
mod lenient;
mod members;

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{FieldRef, Schema};
use datafusion::common::runtime::SpawnedTask;
use encoding_rs::Encoding;
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use lake_engine_base::{EngineError, Result};

use self::decode::JsonDecoder;
use self::framing::{DECIDING_BYTES, Framing, Records};
use self::infer::Inference;
use super::encoding;
use super::exec::ScanSpec;
use super::input::{self, Blocks, Input, OpenFile};
use super::lines::{self, Window};
use super::listing::Listing;
use super::text::{TextPlan, mark_length};

/// Sources up to this size are read whole for their columns; compressed bytes count for several.
const WHOLE_BYTES: u64 = 32 * 1024 * 1024;
const BYTES_FOR_A_COMPRESSED_ONE: u64 = 8;
/// Of a larger source so many files are looked into, spread over all of them,
const SAMPLED_FILES: usize = 32;
/// and of each so many bytes.
const SAMPLE_BYTES: u64 = 1024 * 1024;
/// Where the columns are declared it is enough to see how the files spell them.
const HEAD_FILES: usize = 4;
const HEAD_BYTES: u64 = 64 * 1024;
const CONCURRENT_FILES: usize = 8;
/// Records that are looked for at once.
const RECORDS_AT_ONCE: usize = 1024;

/// The columns of a listing's files: the declared ones, or what the files say. Whether files may have more is noted in
/// `spec`: then each record is looked at.
///
/// # Errors
/// `invalid-job` without any object, for an encoding that nobody knows, or a declared name that files have in another case;
/// `data-quality` for files that are no text.
pub(super) async fn columns(listing: &Listing, spec: &mut ScanSpec, declared: Option<Schema>) -> Result<Schema> {
    // Refused before anything is read.
    let encoding = spec.encoding.as_deref().map(encoding::named).transpose()?;
    if let Some(table) = declared {
        looked_into(listing, HEAD_FILES, HEAD_BYTES, encoding).await?.check_case(&table)?;
        return Ok(table);
    }
    let bytes: u64 = listing.files.iter().map(|file| file.text_bytes(BYTES_FOR_A_COMPRESSED_ONE)).sum();
    let (most, limit) = if bytes <= WHOLE_BYTES {
        (usize::MAX, u64::MAX)
    } else {
        spec.is_sampled = true;
        let note = "columns are inferred from a part of the files; a record with another field is malformed";
        tracing::info!(source = spec.source, "{note}");
        spec.notes.push(note.to_owned());
        (SAMPLED_FILES, SAMPLE_BYTES)
    };
    let mut found = looked_into(listing, most, limit, encoding).await?;
    found.forget_empty_objects(&spec.memory.columns);
    if let Some(rows) = found.wrapped_rows() {
        spec.notes.push(format!(
            "there is one record, whose column '{rows}' is a list of objects: SELECT inline({rows}) makes rows of them in \
             jobs of version 2"
        ));
    }
    spec.notes.extend(found.rounding_notes(&spec.memory.columns));
    if !found.has_records() && !spec.memory.columns.is_empty() {
        // A day without rows.
        return Ok(Schema::empty());
    }
    found.schema()
}

/// For each of `columns`, whether some record of the file has it. A file without records lacks none.
///
/// # Errors
/// As [`read`].
pub(super) async fn has_columns(file: OpenFile, spec: &ScanSpec, columns: &[FieldRef]) -> Result<Vec<bool>> {
    let encoding = spec.encoding.as_deref().map(encoding::named).transpose()?;
    let mut found = look(file.clone(), 1, encoding).await?;
    if !columns.iter().all(|column| found.has_member(column.name())) {
        found = look(file, u64::MAX, encoding).await?;
    }
    Ok(columns.iter().map(|column| !found.has_records() || found.has_member(column.name())).collect())
}

/// What so many files say, as [`look`] finds it.
async fn looked_into(
    listing: &Listing,
    most: usize,
    limit: u64,
    encoding: Option<&'static Encoding>,
) -> Result<Inference> {
    let files = super::infer::sampled(&listing.files, most);
    let looks: Vec<_> = files.into_iter().map(|file| look(listing.open(file), limit, encoding)).collect();
    let found: Vec<Inference> = stream::iter(looks).buffered(CONCURRENT_FILES).try_collect().await?;
    Ok(found.into_iter().fold(Inference::default(), Inference::merge))
}

/// What the records say that begin within the first `limit` bytes of a file, and at least its first one.
async fn look(file: OpenFile, limit: u64, encoding: Option<&'static Encoding>) -> Result<Inference> {
    let look = SpawnedTask::spawn(async move {
        let (mut input, mut framing, _) = start(&file, limit, encoding).await?;
        let mut inference = Inference::default();
        while input.offset < limit || !inference.has_records() {
            let (bytes, is_last) = (input.window.clone(), input.is_last);
            let begin = if input.offset == 0 { mark_length(&bytes) } else { 0 };
            let window = Window { bytes: &bytes, offset: input.offset, owned_until: usize::MAX, is_last };
            let records = framing.records(&window, begin, RECORDS_AT_ONCE);
            let Records { spans, consumed, .. } = records.map_err(|problem| file.bad(problem))?;
            let is_late = input.offset > SAMPLE_BYTES;
            for record in spans.into_iter().filter_map(|span| bytes.get(span)) {
                inference.add_fractions(record);
                if is_late { inference.add_late(record) } else { inference.add(record) }
            }
            input.consume(consumed);
            if consumed == 0 {
                if is_last {
                    break;
                }
                input.grow(&file).await?;
            }
        }
        Ok(inference)
    });
    look.await.unwrap_or_else(|error| Err(EngineError::internal(format!("inferring the schema of JSON: {error}"))))
}

/// Opens a file at its start and finds out how its values stand. The last value says whether it can be read in pieces: it is
/// in UTF-8, not compressed, and has one value a line.
async fn start(file: &OpenFile, end: u64, encoding: Option<&'static Encoding>) -> Result<(Input, Framing, bool)> {
    let (mut input, is_plain) = input::open_text(file, end, encoding).await?;
    while input.window.len() < DECIDING_BYTES && !input.is_last {
        input.grow(file).await?;
    }
    let framing = Framing::of(&input.window);
    Ok((input, framing, is_plain && framing == Framing::Lines))
}

/// The records that start in `[begin, end)` of a file. One that cannot be read in pieces is read whole by the task that has
/// its start.
///
/// # Errors
/// The store's class; `data-quality` for a file that is no text.
pub(super) async fn read(
    plan: Arc<TextPlan>,
    file: OpenFile,
    encoding: Option<&'static Encoding>,
    (begin, end): (u64, u64),
    minds_members: bool,
) -> Result<BoxStream<'static, Result<RecordBatch>>> {
    if begin == 0 {
        let (input, framing, is_cut) = start(&file, end, encoding).await?;
        let end = if is_cut { end } else { u64::MAX };
        let decoder = JsonDecoder::new(plan, file.clone(), framing, minds_members);
        return Ok(lines::batches(input, file, (0, 0), end, false, decoder));
    }
    // Its first blocks are on their way while the file's start is looked at.
    let input = Input::new(Blocks::stored(&file, begin - 1, end), begin - 1);
    let (_, _, is_cut) = start(&file, 0, encoding).await?;
    if !is_cut {
        return Ok(stream::empty().boxed());
    }
    let decoder = JsonDecoder::new(plan, file.clone(), Framing::Lines, minds_members);
    Ok(lines::batches(input, file, (begin, 0), end, true, decoder))
}

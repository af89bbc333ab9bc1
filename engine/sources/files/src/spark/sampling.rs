//! The lines of a CSV or JSON file that Spark infers types from with `samplingRatio`. Edge.
//!
//! Spark seeds each partition by its number, and how it divides files depends on its cores. Where that could matter all records are
//! read, because another sample might give a narrower type than Spark's, in which values become NULL.

use std::sync::Arc;

use futures::TryStreamExt as _;
use lake_engine_base::Result;
use lake_engine_functions::XorShift;
use object_store::ObjectStoreExt as _;
use object_store::memory::InMemory;

use super::listing::ListedFile;
use super::{Format, Options, text};
use crate::input::OpenFile;
use crate::listing::SourceFile;
use crate::pieces::Part;

/// Spark's `openCostInBytes`: a file up to this size is one partition with any number of cores.
const MAX_FILE_BYTES: u64 = 4 << 20;
/// Spark takes all records from a higher ratio.
const MAX_RATIO: f64 = 0.99;
const SEED: i64 = 1;

/// A file in memory with Spark's sample, and the options that read it. `None` stands for all records.
pub(super) async fn sample(files: &[ListedFile], options: &Options) -> Result<Option<(OpenFile, Options)>> {
    let (Some(ratio), Some(file)) = (ratio(options), only_partition(files, options)) else { return Ok(None) };
    let (mut random, mut bytes) = (XorShift::new(SEED), Vec::new());
    let separator = options.line_separator()?.unwrap_or("\n");
    let mut batches = text::read_lines(file.clone(), &Part::Whole, options).await?;
    while let Some(batch) = batches.try_next().await? {
        // Headers, comments and empty lines take a number, too.
        for line in text::lines_in(&batch)?.iter().flatten().filter(|_| random.double() < ratio) {
            bytes.extend_from_slice(line.as_bytes());
            bytes.extend_from_slice(separator.as_bytes());
        }
    }
    let mut options = options.clone();
    if options.get("encoding").or(options.get("charset")).is_some() {
        options.set("encoding", "UTF-8");
    }
    let listed = SourceFile { key: "sample".to_owned(), size: bytes.len() as u64, etag: None, modified_ms: 0 };
    let store = Arc::new(InMemory::new());
    store.put(&listed.path(), bytes.into()).await.map_err(datafusion::error::DataFusionError::from)?;
    Ok(Some((OpenFile { store, file: listed, name: file.name.clone() }, options)))
}

/// The warning for a ratio that [`sample`] does not follow.
pub(super) fn warning(format: Format, files: &[ListedFile], options: &Options) -> Option<String> {
    let is_all = |given: &str| given.trim().parse::<f64>().is_ok_and(|ratio| ratio > MAX_RATIO);
    let given = options.get("samplingRatio").filter(|given| !is_all(given))?;
    let is_sampled = || ratio(options).is_some() && only_partition(files, options).is_some();
    let is_ignored = match format {
        Format::Csv => options.flag("inferSchema", false) == Ok(true) && !is_sampled(),
        Format::Json => !is_sampled(),
        Format::Xml => true,
        _ => false,
    };
    is_ignored
        .then(|| format!("types are inferred from all records, in spite of samplingRatio={given}: declare a schema"))
}

fn ratio(options: &Options) -> Option<f64> {
    options.get("samplingRatio")?.trim().parse().ok().filter(|ratio| *ratio > 0.0 && *ratio <= MAX_RATIO)
}

fn only_partition<'a>(files: &'a [ListedFile], options: &Options) -> Option<&'a OpenFile> {
    let [ListedFile { open, .. }] = files else { return None };
    let has_lines = !options.flag("multiLine", false).ok()?;
    (has_lines && !options.is_lenient() && open.file.size <= MAX_FILE_BYTES).then_some(open)
}

//! Rows into files of a store: one file, or one in a folder for each value of some columns. Edge.
//!
//! A store shows a file when its upload is completed, and then all of it. So everything is uploaded before the first file is
//! completed. Names do not depend on the run: a repeat writes the same places again.

mod archive;
mod csv;
pub(super) mod format;
mod workbook;
mod writer;

use std::collections::BTreeSet;
use std::mem;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, RecordBatch};
use arrow::compute::partition;
use arrow::datatypes::{Schema, SchemaRef};
use arrow::util::display::{ArrayFormatter, FormatOptions};
use bytes::Bytes;
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::remove_objects;
use lake_engine_stores::{Stores, parse_url};
use lake_job::{ExportFormat, FilesTarget};
use lake_proto::{ErrorClass, point};
use object_store::path::Path;
use object_store::{MultipartUpload, ObjectStore, ObjectStoreExt, UploadPart};

use self::format::Encoder;
pub use self::writer::note_writer;
use super::{Permission, Run, Sent};

/// Bytes of one part of an upload. A store takes 10 000 parts.
const PART_BYTES: usize = 16 << 20;
/// Files whose uploads wait at once for the last one.
const MOST_FILES: usize = 500;
/// What Hive, and with it Spark, calls the folder of rows without a value.
pub(super) const NO_VALUE: &str = "__HIVE_DEFAULT_PARTITION__";

/// Looks whether the format has the columns.
///
/// # Errors
/// `invalid-job` for columns that do not fit, or a place that cannot be used.
pub(super) fn check(stores: &Stores, to: &FilesTarget, columns: &Schema) -> Result<()> {
    let url = parse_url(&to.url)?;
    stores.store(&url)?;
    Stores::path(&url)?;
    format::check(to.format, &Layout::new(&to.partition_by, columns)?.columns)
}

/// The columns by whose values rows must be ordered, so that those of one folder come together.
///
/// # Errors
/// `invalid-job` (code `export-column`) when one is not there.
pub(super) fn order(to: &FilesTarget, columns: &Schema) -> Result<Vec<String>> {
    Ok(Layout::new(&to.partition_by, columns)?.folders.into_iter().map(|(_, name)| name).collect())
}

/// Writes the files anew. The rows are in the [`order`] of their folders.
///
/// # Errors
/// See [`super::send`].
pub(crate) async fn send(
    stores: &Arc<Stores>,
    to: &FilesTarget,
    run: &Run,
    mut rows: SendableRecordBatchStream,
    permission: Permission<'_>,
) -> Result<Sent> {
    let url = parse_url(&to.url)?;
    let (store, place) = (stores.store(&url)?, Stores::path(&url)?);
    let layout = Layout::new(&to.partition_by, &rows.schema())?;
    format::check(to.format, &layout.columns)?;
    let mut files = Files {
        stores: stores.clone(),
        store: store.clone(),
        format: to.format,
        columns: layout.columns.clone(),
        open: None,
        uploaded: Vec::new(),
        names: BTreeSet::new(),
        sent: Sent::default(),
    };
    if layout.folders.is_empty() {
        // Also without rows there is a file.
        files.write(&place, &RecordBatch::new_empty(layout.columns.clone())).await?;
    }
    while let Some(batch) = rows.next().await.transpose()? {
        for (path, part) in layout.divide(&batch, &place, &file_name(to, run))? {
            files.write(&path, &part).await?;
        }
    }
    files.close().await?;
    permission.await?;
    point::reached("export-before-commit");
    let (sent, names) = files.show().await?;
    point::reached("export-after-commit");
    if !layout.folders.is_empty() {
        let mut gone = written(store.as_ref(), to, run, &place).await?;
        gone.retain(|path| !names.contains(path));
        remove_objects(store.as_ref(), gone).await?;
    }
    Ok(sent)
}

/// Whether there are files of the export.
///
/// # Errors
/// The store's class.
pub(super) async fn is_there(stores: &Stores, to: &FilesTarget, run: &Run) -> Result<bool> {
    let url = parse_url(&to.url)?;
    let (store, place) = (stores.store(&url)?, Stores::path(&url)?);
    if !to.partition_by.is_empty() {
        return Ok(!written(store.as_ref(), to, run, &place).await?.is_empty());
    }
    match store.head(&place).await {
        Ok(_) => Ok(true),
        Err(object_store::Error::NotFound { .. }) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// The name of the file in each folder.
fn file_name(to: &FilesTarget, run: &Run) -> String {
    format!("{}.{}", run.export, to.format.name())
}

/// The files that runs of the export have written into folders. Other files there are none of ours.
async fn written(store: &dyn ObjectStore, to: &FilesTarget, run: &Run, place: &Path) -> Result<Vec<Path>> {
    let (name, depth) = (file_name(to, run), place.parts().count() + to.partition_by.len() + 1);
    let found: Vec<Path> = store.list(Some(place)).map_ok(|object| object.location).try_collect().await?;
    Ok(found
        .into_iter()
        .filter(|path| path.filename() == Some(name.as_str()) && path.parts().count() == depth)
        .collect())
}

/// Which columns name folders, and which are in the files.
pub(super) struct Layout {
    /// Positions and names.
    pub(super) folders: Vec<(usize, String)>,
    pub(super) others: Vec<usize>,
    columns: SchemaRef,
}

impl Layout {
    pub(super) fn new(partition_by: &[String], columns: &Schema) -> Result<Self> {
        let names = || columns.fields().iter().map(|field| field.name());
        let find = |wanted: &String| {
            let exact = names().position(|name| name == wanted);
            let found = exact.or_else(|| names().position(|name| name.to_lowercase() == wanted.to_lowercase()));
            found.and_then(|index| Some((index, names().nth(index)?.clone()))).ok_or_else(|| {
                let known: Vec<&str> = names().map(String::as_str).collect();
                let message =
                    format!("'partition_by' names column '{wanted}', and the columns are {}", known.join(", "));
                EngineError::invalid("export-column", message)
            })
        };
        let folders = partition_by.iter().map(find).collect::<Result<Vec<_>>>()?;
        let is_folder = |index: &usize| folders.iter().any(|(folder, _)| folder == index);
        let others: Vec<usize> = (0..columns.fields().len()).filter(|index| !is_folder(index)).collect();
        if others.is_empty() {
            let message = "all columns are in 'partition_by', and none is left for the files: leave one out";
            return Err(EngineError::invalid("export-column", message));
        }
        let columns = Arc::new(columns.project(&others)?);
        Ok(Self { folders, others, columns })
    }

    /// The rows of the batch by the files that they belong to.
    fn divide(&self, batch: &RecordBatch, place: &Path, name: &str) -> Result<Vec<(Path, RecordBatch)>> {
        let rows = batch.project(&self.others)?;
        if self.folders.is_empty() {
            return Ok(vec![(place.clone(), rows)]);
        }
        let values: Vec<ArrayRef> = self.folders.iter().map(|(index, _)| batch.column(*index).clone()).collect();
        let options = FormatOptions::default();
        let mut parts = Vec::new();
        for range in partition(&values)?.ranges() {
            let mut path = place.clone();
            for ((_, column), values) in self.folders.iter().zip(&values) {
                let value = match values.is_null(range.start) {
                    true => NO_VALUE.to_owned(),
                    false => ArrayFormatter::try_new(values.as_ref(), &options)?.value(range.start).to_string(),
                };
                path = path.join(format!("{column}={value}"));
            }
            parts.push((path.join(name), rows.slice(range.start, range.len())));
        }
        Ok(parts)
    }
}

/// The files of one run. What is not shown is aborted when they are dropped.
struct Files {
    stores: Arc<Stores>,
    store: Arc<dyn ObjectStore>,
    format: ExportFormat,
    columns: SchemaRef,
    open: Option<OpenFile>,
    /// They wait for all others.
    uploaded: Vec<Box<dyn MultipartUpload>>,
    names: BTreeSet<Path>,
    sent: Sent,
}

struct OpenFile {
    path: Path,
    encoder: Encoder,
    buffer: Vec<u8>,
    upload: Box<dyn MultipartUpload>,
}

impl Files {
    async fn write(&mut self, path: &Path, rows: &RecordBatch) -> Result<()> {
        if self.open.as_ref().is_none_or(|open| open.path != *path) {
            self.close().await?;
            self.begin(path).await?;
        }
        let Some(open) = &mut self.open else { return Ok(()) };
        open.encoder.write(rows, &mut open.buffer)?;
        self.sent.rows += u64::try_from(rows.num_rows()).unwrap_or(0);
        let parts = whole_parts(open.upload.as_mut(), &mut open.buffer);
        self.sent.bytes += u64::try_from(parts.len() * PART_BYTES).unwrap_or(0);
        for part in parts {
            part.await?;
        }
        Ok(())
    }

    async fn begin(&mut self, path: &Path) -> Result<()> {
        if !self.names.insert(path.clone()) {
            return Err(EngineError::internal(format!("the rows of '{path}' do not come together")));
        }
        if self.names.len() > MOST_FILES {
            let message = format!(
                "'partition_by' gives more than {MOST_FILES} files: export fewer values at a time, or name a column with \
                 fewer"
            );
            return Err(EngineError::new(ErrorClass::InvalidJob, "export-files", message));
        }
        let encoder = Encoder::new(self.format, &self.columns)?;
        let upload = self.store.put_multipart(path).await?;
        self.open = Some(OpenFile { path: path.clone(), encoder, buffer: Vec::new(), upload });
        Ok(())
    }

    /// Ends the file that is open, which nobody sees yet.
    async fn close(&mut self) -> Result<()> {
        let Some(OpenFile { encoder, mut buffer, mut upload, .. }) = self.open.take() else { return Ok(()) };
        self.sent.warnings.extend(encoder.warnings());
        let ended = encoder.finish(&mut buffer);
        self.sent.bytes += u64::try_from(buffer.len()).unwrap_or(0);
        self.sent.files += 1;
        let mut parts = whole_parts(upload.as_mut(), &mut buffer);
        // An upload has at least one part.
        parts.push(upload.put_part(buffer.into()));
        self.uploaded.push(upload);
        ended?;
        for part in parts {
            part.await?;
        }
        Ok(())
    }

    /// Shows all files, each as a whole.
    async fn show(mut self) -> Result<(Sent, BTreeSet<Path>)> {
        while let Some(mut upload) = self.uploaded.pop() {
            upload.complete().await?;
        }
        Ok((mem::take(&mut self.sent), mem::take(&mut self.names)))
    }
}

/// Takes all whole parts out of the buffer, and leaves something for the last one. Stores such as R2 refuse a file whose
/// other parts differ in size.
pub(super) fn whole_parts(upload: &mut dyn MultipartUpload, buffer: &mut Vec<u8>) -> Vec<UploadPart> {
    let mut parts = Vec::new();
    if buffer.len() > PART_BYTES {
        let mut rest = Bytes::from(mem::take(buffer));
        while rest.len() > PART_BYTES {
            parts.push(upload.put_part(rest.split_to(PART_BYTES).into()));
        }
        *buffer = rest.to_vec();
    }
    parts
}

impl Drop for Files {
    fn drop(&mut self) {
        let mut uploads = mem::take(&mut self.uploaded);
        uploads.extend(self.open.take().map(|open| open.upload));
        if uploads.is_empty() {
            return;
        }
        self.stores.clean_up(async move {
            for mut upload in uploads {
                if let Err(error) = upload.abort().await {
                    tracing::warn!(%error, "upload of an exported file could not be aborted");
                }
            }
        });
    }
}

#[cfg(test)]
mod tests;

//! The part files of one write, which no reader sees before all are written. Edge.
//!
//! In S3 they wait as incomplete uploads. A local upload holds a file descriptor, so it is completed under a hidden name.

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;

use arrow::array::RecordBatch;
use lake_engine_base::Result;
use lake_engine_delta::remove_objects;
use lake_engine_stores::Stores;
use object_store::path::Path;
use object_store::{MultipartUpload, ObjectStore, ObjectStoreExt};
use uuid::Uuid;

use super::encoder::Encoder;
use super::{FolderTarget, object_path};
use crate::export::files::whole_parts;

/// What is not shown is removed when they are dropped.
pub(super) struct PartFiles<'a> {
    stores: &'a Stores,
    store: Arc<dyn ObjectStore>,
    to: &'a FolderTarget,
    /// The local folder in which files wait.
    staging: Option<String>,
    /// It is in the name of each file.
    pub(super) id: Uuid,
    max_rows: usize,
    open: Option<OpenPart>,
    uploads: Vec<Box<dyn MultipartUpload>>,
    /// Hidden and final names.
    staged: Vec<(Path, Path)>,
    /// The number of files in each folder.
    pub(super) folders: BTreeMap<String, usize>,
    /// The final names of all files.
    pub(super) paths: Vec<Path>,
}

struct OpenPart {
    folder: String,
    rows: usize,
    encoder: Encoder,
    buffer: Vec<u8>,
    upload: Box<dyn MultipartUpload>,
}

impl<'a> PartFiles<'a> {
    pub(super) fn new(
        stores: &'a Stores,
        store: Arc<dyn ObjectStore>,
        to: &'a FolderTarget,
        staging: Option<String>,
    ) -> Result<Self> {
        let limit = to.options.get("maxRecordsPerFile").unwrap_or("0").parse::<i64>();
        let limit = limit.map_err(|_| to.options.invalid_value("maxRecordsPerFile", "a number"))?;
        let max_rows = usize::try_from(limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
        let (uploads, staged, folders, paths) = (Vec::new(), Vec::new(), BTreeMap::new(), Vec::new());
        Ok(Self {
            stores,
            store,
            to,
            staging,
            id: Uuid::new_v4(),
            max_rows,
            open: None,
            uploads,
            staged,
            folders,
            paths,
        })
    }

    /// Adds rows to a folder, which then has a file even if there are none.
    pub(super) async fn write(&mut self, folder: &str, mut rows: RecordBatch) -> Result<()> {
        loop {
            if self.open.as_ref().is_none_or(|open| open.folder != folder || open.rows >= self.max_rows) {
                self.close().await?;
                self.begin(folder, &rows).await?;
            }
            let Some(open) = &mut self.open else { return Ok(()) };
            let count = rows.num_rows().min(self.max_rows - open.rows);
            open.rows += count;
            open.encoder.write(&rows.slice(0, count), &mut open.buffer).await?;
            for part in whole_parts(open.upload.as_mut(), &mut open.buffer) {
                part.await?;
            }
            rows = rows.slice(count, rows.num_rows() - count);
            if rows.num_rows() == 0 {
                return Ok(());
            }
        }
    }

    /// Ends the file that is open.
    pub(super) async fn close(&mut self) -> Result<()> {
        let Some(open) = &mut self.open else { return Ok(()) };
        open.encoder.finish(&mut open.buffer).await?;
        let mut parts = whole_parts(open.upload.as_mut(), &mut open.buffer);
        parts.push(open.upload.put_part(mem::take(&mut open.buffer).into()));
        for part in parts {
            part.await?;
        }
        if self.staging.is_some() {
            open.upload.complete().await?;
            self.open = None;
        }
        self.uploads.extend(self.open.take().map(|open| open.upload));
        Ok(())
    }

    /// Shows the closed files, each as a whole.
    pub(super) async fn show(&mut self) -> Result<()> {
        while let Some(mut upload) = self.uploads.pop() {
            upload.complete().await?;
        }
        for (hidden, shown) in &self.staged {
            self.store.rename(hidden, shown).await?;
        }
        self.staged.clear();
        Ok(())
    }

    async fn begin(&mut self, folder: &str, rows: &RecordBatch) -> Result<()> {
        let encoder = Encoder::new(self.to.format, &self.to.options, &rows.schema())?;
        let count = self.folders.entry(folder.to_owned()).or_default();
        let (id, mark) = (self.id, if self.to.partition_by.is_empty() { '-' } else { '.' });
        let mut path = object_path(&format!("{folder}/part-00000-{id}{mark}c{count:03}.{}", encoder.extension))?;
        *count += 1;
        self.paths.push(path.clone());
        if let Some(staging) = &self.staging {
            let hidden = object_path(&format!("{staging}/.{id}-{}.tmp", self.staged.len()))?;
            self.staged.push((hidden.clone(), mem::replace(&mut path, hidden)));
        }
        let upload = self.store.put_multipart(&path).await?;
        self.open = Some(OpenPart { folder: folder.to_owned(), rows: 0, encoder, buffer: Vec::new(), upload });
        Ok(())
    }
}

impl Drop for PartFiles<'_> {
    fn drop(&mut self) {
        let mut uploads = mem::take(&mut self.uploads);
        uploads.extend(self.open.take().map(|open| open.upload));
        let hidden: Vec<Path> = self.staged.drain(..).map(|(hidden, _)| hidden).collect();
        if uploads.is_empty() && hidden.is_empty() {
            return;
        }
        let store = self.store.clone();
        self.stores.clean_up(async move {
            for mut upload in uploads {
                if let Err(error) = upload.abort().await {
                    tracing::warn!(%error, "upload of a part file could not be aborted");
                }
            }
            if let Err(error) = remove_objects(store.as_ref(), hidden).await {
                tracing::warn!(%error, "hidden part files could not be removed");
            }
        });
    }
}

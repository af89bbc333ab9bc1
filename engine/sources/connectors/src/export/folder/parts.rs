//! The part files of one write, which no reader sees before all are written. Edge.
//!
//! In S3 they wait as incomplete uploads. A local upload holds a file descriptor, so it is completed under a hidden name.

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;

use arrow::array::RecordBatch;
use futures::future::try_join_all;
use lake_engine_base::Result;
use lake_engine_delta::remove_objects;
use lake_engine_stores::Stores;
use object_store::path::Path;
use object_store::{MultipartUpload, ObjectStore, ObjectStoreExt};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::encoder::Encoder;
use super::{FolderTarget, folders_above, object_path};
use crate::export::files::whole_parts;

/// A store renames a file by copying it, which S3 does up to 5 GiB.
const MAX_RENAMED_BYTES: usize = 4 << 30;
const PARALLEL_RENAMES: usize = 16;

/// The closed files of one attempt of a task.
#[derive(Debug, Serialize, Deserialize)]
pub struct StagedParts {
    id: String,
    /// Hidden and final names.
    names: Vec<(String, String)>,
}

/// What is not shown is removed when they are dropped.
pub(super) struct PartFiles<'a> {
    stores: &'a Stores,
    store: Arc<dyn ObjectStore>,
    to: &'a FolderTarget,
    /// The folder in which files wait.
    staging: Option<String>,
    /// It is in the name of each file.
    pub(super) id: Uuid,
    max_rows: usize,
    /// How many may encode a file at once.
    pub(super) threads: usize,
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
    bytes: usize,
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
            threads: 1,
            open: None,
            uploads,
            staged,
            folders,
            paths,
        })
    }

    /// Adds rows to a folder, which then has a file even if there are none.
    pub(super) async fn write(&mut self, folder: &str, mut rows: RecordBatch) -> Result<()> {
        let is_copied = self.staging.is_some() && !self.to.url.starts_with("file:");
        loop {
            if self.open.as_ref().is_none_or(|open| {
                open.folder != folder || open.rows >= self.max_rows || (is_copied && open.bytes >= MAX_RENAMED_BYTES)
            }) {
                self.close().await?;
                self.begin(folder, &rows).await?;
            }
            let Some(open) = &mut self.open else { return Ok(()) };
            let count = rows.num_rows().min(self.max_rows - open.rows);
            open.rows += count;
            let buffered = open.buffer.len();
            open.encoder.write(&rows.slice(0, count), self.threads, &mut open.buffer).await?;
            open.bytes += open.buffer.len() - buffered;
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
        for names in self.staged.chunks(PARALLEL_RENAMES) {
            let renames: Vec<_> = names.iter().map(|(hidden, shown)| self.store.rename(hidden, shown)).collect();
            try_join_all(renames).await?;
        }
        self.staged.clear();
        Ok(())
    }

    /// Leaves the closed files to another process.
    pub(super) fn hand_over(mut self) -> StagedParts {
        let names = self.staged.drain(..).map(|(hidden, shown)| (hidden.into(), shown.into())).collect();
        StagedParts { id: self.id.to_string(), names }
    }

    /// Takes the files of the task with this number.
    pub(super) fn adopt(&mut self, number: usize, parts: StagedParts) -> Result<()> {
        for (hidden, shown) in parts.names {
            let shown = shown.replace(&format!("00000-{}", parts.id), &format!("{number:05}-{}", self.id));
            *self.folders.entry(folders_above(&shown).next().unwrap_or_default().to_owned()).or_default() += 1;
            self.paths.push(object_path(&shown)?);
            self.staged.push((object_path(&hidden)?, object_path(&shown)?));
        }
        Ok(())
    }

    async fn begin(&mut self, folder: &str, rows: &RecordBatch) -> Result<()> {
        let encoder = Encoder::new(self.to.format, &self.to.options, &rows.schema(), self.to.declared.as_deref())?;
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
        self.open =
            Some(OpenPart { folder: folder.to_owned(), rows: 0, bytes: 0, encoder, buffer: Vec::new(), upload });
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

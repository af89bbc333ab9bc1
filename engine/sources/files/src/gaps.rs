//! Columns that some files have themselves, and others only in the name of a folder. Edge (reads).
//!
//! Spark leaves the column of a folder out of its files, and other programs write it into both. A file's own values count, its
//! NULLs too. So it matters which columns a file has, and that is looked up only when it gives a NULL.

use arrow::array::{Array, ArrayRef, RecordBatch, Scalar};
use arrow::compute::is_null;
use arrow::compute::kernels::zip::zip;
use arrow::datatypes::Schema;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::Result;
use lake_engine_base::zone::Zone;
use lake_engine_stores::Stores;

use super::exec::ScanSpec;
use super::folders::{self, FolderColumn};
use super::listing::Listing;
use super::{discover, schema};

/// What the folders of one file say about columns that it may lack.
pub(super) struct Gaps {
    /// The places of such columns in the rows, each with the value of its folder.
    values: Vec<(usize, ArrayRef)>,
    /// The file, until it is known which of them it has.
    unread: Option<(Listing, ScanSpec)>,
}

impl Gaps {
    /// For the one file of a listing, whose rows have the columns `output`.
    ///
    /// # Errors
    /// `invalid-job` for a path that is none.
    pub(super) fn new(file: Listing, spec: &ScanSpec, output: &Schema, zone: &Zone) -> Result<Self> {
        let base = Stores::path(&spec.base)?;
        let value = |key: &String| {
            let at = schema::column_of(output, key)?;
            let (column, keys) =
                (FolderColumn { at, key: key.clone() }, file.files.iter().map(|file| file.key.as_str()));
            // A value of another type means something else, as `day=01` does beside a column of dates.
            let value = folders::values_of(output.field(at), &column, base.as_ref(), keys, zone).ok()?;
            (value.null_count() == 0).then_some((at, value))
        };
        let values = spec.partly_in_folders.iter().filter_map(value).collect();
        Ok(Self { values, unread: Some((file, spec.clone())) })
    }

    /// The rows of the file, with the values of its folders in the columns that it lacks.
    pub(super) fn filled(
        self,
        rows: BoxStream<'static, Result<RecordBatch>>,
    ) -> BoxStream<'static, Result<RecordBatch>> {
        let next = |(mut gaps, mut rows): (Self, BoxStream<'static, Result<RecordBatch>>)| async move {
            let Some(batch) = rows.try_next().await? else { return Ok(None) };
            gaps.fill(batch).await.map(|batch| Some((batch, (gaps, rows))))
        };
        stream::try_unfold((self, rows), next).boxed()
    }

    async fn fill(&mut self, batch: RecordBatch) -> Result<RecordBatch> {
        if self.values.iter().all(|(at, _)| batch.column(*at).null_count() == 0) {
            return Ok(batch);
        }
        let (output, mut columns, _) = batch.into_parts();
        if let Some((file, spec)) = self.unread.take() {
            let own = Box::pin(discover::own_columns(&file, &spec)).await?;
            self.values.retain(|(at, _)| schema::column_of(&own, output.field(*at).name()).is_none());
        }
        for (at, value) in &self.values {
            if let Some(column) = columns.get_mut(*at) {
                *column = zip(&is_null(column.as_ref())?, &Scalar::new(value.clone()), &*column)?;
            }
        }
        Ok(RecordBatch::try_new(output, columns)?)
    }
}

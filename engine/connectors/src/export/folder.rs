//! Rows as new files of a folder, beside those that are there or in their place: what programs of people write. Edge.

use std::sync::Arc;

use datafusion::physical_plan::SendableRecordBatchStream;
use futures::TryStreamExt;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::remove_objects;
use lake_engine_stores::{Stores, parse_url};
use lake_job::FilesTarget;
use lake_proto::ErrorClass;
use object_store::ObjectStore;
use object_store::path::Path;

use super::{Run, files};

/// What becomes of the files that are in the folder already.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Found {
    /// They stay, and nothing is written.
    Refuse,
    /// They stay, and nothing is written, which is no error.
    Leave,
    /// They stay beside the new ones.
    Keep,
    /// They go after the new ones are there.
    Replace,
}

/// Writes the rows into the folder `to.url`: one file, or one for each value of the columns in `to.partition_by`, by which the rows
/// must be ordered. Readers see either none of the new files or whole ones. Returns the number of rows.
///
/// # Errors
/// `conflict` (code `files-exist`) when there are files that are refused; `invalid-job` for columns that the format does not have;
/// those of the rows and of the store.
pub async fn save(
    stores: &Arc<Stores>,
    to: &FilesTarget,
    found: Found,
    rows: SendableRecordBatchStream,
) -> Result<u64> {
    let url = parse_url(&to.url)?;
    let (store, place) = (stores.store(&url)?, Stores::path(&url)?);
    let there: Vec<Path> = store.list(Some(&place)).map_ok(|object| object.location).try_collect().await?;
    match found {
        Found::Refuse if !there.is_empty() => {
            let message = format!("'{}' has files already: write mode('append') or mode('overwrite')", to.url);
            return Err(EngineError::new(ErrorClass::Conflict, "files-exist", message));
        }
        Found::Leave if !there.is_empty() => return Ok(0),
        _ => {}
    }
    let name = format!("part-{}", uuid::Uuid::new_v4());
    let mut target = to.clone();
    if target.partition_by.is_empty() {
        target.url = format!("{}/{name}.{}", to.url.trim_end_matches('/'), to.format.name());
    }
    // No run repeats it, so no other file has its name.
    let run = Run { job: String::new(), export: name, number: 0, id: String::new() };
    let sent = Box::pin(files::send(stores, &target, &run, rows, Box::pin(async { Ok(()) }))).await?;
    if found == Found::Replace {
        remove_objects(store.as_ref(), there).await?;
    }
    Ok(sent.rows)
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, Int64Array, RecordBatch};
    use datafusion::physical_plan::memory::MemoryStream;
    use lake_job::ExportFormat;

    use super::*;

    fn rows(numbers: &[i64]) -> SendableRecordBatchStream {
        let column = |values: &[i64]| Arc::new(Int64Array::from(values.to_vec())) as ArrayRef;
        let batch = RecordBatch::try_from_iter([("n", column(numbers)), ("twice", column(numbers))]).unwrap();
        let schema = batch.schema();
        Box::pin(MemoryStream::try_new(vec![batch], schema, None).unwrap())
    }

    #[tokio::test]
    async fn files_that_are_there_stay_or_go_as_the_program_says() {
        let folder = tempfile::tempdir().unwrap();
        let stores = Arc::new(Stores::default());
        let place = folder.path().join("out");
        let to = |partition_by: &[&str]| FilesTarget {
            url: format!("file://{}", place.display()),
            format: ExportFormat::Json,
            partition_by: partition_by.iter().map(|column| (*column).to_owned()).collect(),
        };
        let count = || std::fs::read_dir(&place).unwrap().count();
        assert_eq!(save(&stores, &to(&[]), Found::Refuse, rows(&[1, 2])).await.unwrap(), 2);
        let error = save(&stores, &to(&[]), Found::Refuse, rows(&[3])).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::Conflict, "files-exist"));
        assert_eq!(save(&stores, &to(&[]), Found::Leave, rows(&[3])).await.unwrap(), 0);
        assert_eq!(count(), 1);
        save(&stores, &to(&[]), Found::Keep, rows(&[3])).await.unwrap();
        assert_eq!(count(), 2);
        save(&stores, &to(&["n"]), Found::Replace, rows(&[4, 5])).await.unwrap();
        let mut names: Vec<_> = std::fs::read_dir(&place).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        names.sort_unstable();
        assert_eq!(names, ["n=4", "n=5"]);
    }
}

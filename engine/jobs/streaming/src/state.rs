//! The rows that a query remembers between batches, as files of Arrow's stream format in its checkpoint. Edge.
//!
//! A file never changes, and counts once a commit names it. Its name begins with the number of its batch.

use std::collections::BTreeSet;

use arrow::array::RecordBatch;
use arrow::buffer::Buffer;
use arrow::datatypes::SchemaRef;
use arrow::ipc::reader::StreamDecoder;
use arrow::ipc::writer::StreamWriter;
use datafusion::error::DataFusionError;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use lake_engine_base::Result;
use lake_engine_base::batches::{plain_columns, shaped};
use lake_engine_files::spark::file_log::damaged;
use lake_engine_stores::if_there;
use object_store::ObjectStoreExt as _;
use object_store::buffered::BufWriter;
use object_store::path::Path;
use tokio::io::AsyncWriteExt as _;

use crate::checkpoint::Checkpoint;
use crate::segments::{Segment, StateTable};

const FOLDER: &str = "lake-state";

impl Checkpoint {
    /// Writes rows into a new file, and gives its name.
    pub(crate) async fn write_state(&self, batch: u64, mut rows: SendableRecordBatchStream) -> Result<String> {
        let name = format!("{batch}-{}.arrows", uuid::Uuid::new_v4().simple());
        // A view of strings would be written with all of its buffers.
        let columns = plain_columns(&rows.schema());
        let mut encoder = StreamWriter::try_new(Vec::new(), &columns)?;
        let mut file = BufWriter::new(self.store.clone(), self.state_path(&name));
        while let Some(rows) = rows.try_next().await? {
            encoder.write(&shaped(&rows, &columns)?)?;
            file.put(std::mem::take(encoder.get_mut()).into()).await?;
        }
        file.put(encoder.into_inner()?.into()).await?;
        file.shutdown().await.map_err(DataFusionError::from)?;
        Ok(name)
    }

    /// The rows of a file. `columns` has their types, or others that hold the same values.
    pub(crate) async fn read_state(&self, segment: &Segment, columns: SchemaRef) -> Result<SendableRecordBatchStream> {
        let path = self.state_path(&segment.file);
        let file = if_there(self.store.get(&path).await)?.ok_or_else(|| damaged(&path))?;
        let (mut decoder, mut missing) = (StreamDecoder::new(), segment.rows);
        let chunks = file.into_stream().map(Some).chain(stream::iter([None]));
        let batches = chunks.map(move |chunk| -> Result<Vec<RecordBatch>> {
            let Some(chunk) = chunk else { return if missing == 0 { Ok(Vec::new()) } else { Err(damaged(&path)) } };
            let (mut buffer, mut batches) = (Buffer::from(chunk?), Vec::new());
            while let Some(batch) = decoder.decode(&mut buffer).map_err(|_| damaged(&path))? {
                missing = missing.wrapping_sub(batch.num_rows() as u64);
                batches.push(batch);
            }
            Ok(batches)
        });
        let batches = batches.map_err(DataFusionError::from).map_ok(|batches| stream::iter(batches).map(Ok));
        Ok(Box::pin(RecordBatchStreamAdapter::new(columns, batches.try_flatten())))
    }

    /// Removes the files that the committed `batch` does not need. Later ones may be those of another run.
    pub(crate) async fn purge_state(&self, batch: u64, state: &[StateTable]) -> Result<()> {
        let needed: BTreeSet<&str> =
            state.iter().flat_map(|table| &table.segments).map(|segment| segment.file.as_str()).collect();
        for object in self.store.list_with_delimiter(Some(&self.folder.clone().join(FOLDER))).await?.objects {
            let name = object.location.filename().unwrap_or_default();
            let written_in = name.split_once('-').and_then(|(number, _)| number.parse::<u64>().ok());
            if written_in.is_some_and(|written_in| written_in <= batch) && !needed.contains(name) {
                if_there(self.store.delete(&object.location).await)?;
            }
        }
        Ok(())
    }

    fn state_path(&self, name: &str) -> Path {
        self.folder.clone().join(FOLDER).join(name)
    }
}

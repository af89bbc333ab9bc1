//! Reads pieces of a relation in a task. Edge.

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use futures::stream::BoxStream;
use futures::{StreamExt, stream};
use lake_engine_base::Result;
use lake_engine_database::{DatabaseScanExec, Driver, ScanSpec, ScanTask};
use serde::{Deserialize, Serialize};

use crate::Purpose;
use crate::decode::{Calendar, Decoder};
use crate::session::Session;
use crate::types::{Column, Typing, schema};

/// Reads a relation of MySQL or MariaDB.
pub type MysqlScanExec = DatabaseScanExec<MysqlScan>;

/// The columns of a scan.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct MysqlScan {
    pub(crate) columns: Vec<Column>,
    pub(crate) typing: Typing,
    pub(crate) calendar: Calendar,
}

impl Driver for MysqlScan {
    const KIND: u8 = 14;
    const NAME: &'static str = "MysqlScanExec";

    fn schema(&self) -> SchemaRef {
        schema(&self.columns)
    }

    fn read(task: ScanTask<Self>) -> BoxStream<'static, Result<RecordBatch>> {
        let reader = Reader { task, open: None, has_rows: false };
        stream::try_unfold(reader, |mut reader| async move { Ok(reader.next().await?.map(|batch| (batch, reader))) })
            .boxed()
    }
}

struct Reader {
    task: ScanTask<MysqlScan>,
    /// Opened for the first piece, used for all.
    open: Option<(Session, Decoder)>,
    /// The server is sending a piece.
    has_rows: bool,
}

impl Reader {
    /// `None` after the last batch.
    async fn next(&mut self) -> Result<Option<RecordBatch>> {
        while self.has_rows || Box::pin(self.start_piece()).await? {
            let Some((session, decoder)) = &mut self.open else { break };
            let batch_rows = self.task.batch_rows;
            let take = |row: &_| {
                decoder.push(row);
                !decoder.is_full(batch_rows)
            };
            self.has_rows = session.fetch(take).await?;
            if let Some((batch, bytes)) = decoder.batch()? {
                self.task.bytes.add(bytes);
                return Ok(Some(batch));
            }
        }
        Ok(None)
    }

    /// Returns whether there was one.
    async fn start_piece(&mut self) -> Result<bool> {
        let Some(piece) = self.task.pieces.next().await? else { return Ok(false) };
        let ScanSpec { query, driver } = self.task.spec.as_ref();
        let (session, _) = match &mut self.open {
            Some(open) => open,
            None => {
                let session =
                    Session::open(&self.task.stores, &query.connection, Purpose::Read, &driver.typing).await?;
                self.open.insert((session, Decoder::new(&driver.columns, &driver.calendar)?))
            }
        };
        let mut columns: Vec<String> = driver.columns.iter().map(Column::expression).collect();
        if columns.is_empty() {
            columns.push("1".to_owned());
        }
        session.start(&query.select(&columns, &piece)).await.map(|()| true)
    }
}

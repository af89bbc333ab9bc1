//! Reads pieces of a relation in a task, by binary COPY under the snapshot of its plan. Edge.

use std::pin::Pin;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use futures::stream::BoxStream;
use futures::{StreamExt, stream};
use lake_engine_base::Result;
use lake_engine_database::ranges::Piece;
use lake_engine_database::{DatabaseScanExec, Driver, ScanSpec, ScanTask};
use serde::{Deserialize, Serialize};
use tokio_postgres::CopyOutStream;

use super::connect;
use super::decode::Decoder;
use super::session::Session;
use super::snapshot::{Held, Snapshot};
use super::types::{Column, schema};

/// Reads a PostgreSQL relation under one snapshot.
pub type PostgresScanExec = DatabaseScanExec<PostgresScan>;

/// The snapshot and the columns of a scan.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PostgresScan {
    pub(super) snapshot: Held,
    pub(super) columns: Vec<Column>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) jdbc: Option<super::JdbcSettings>,
    /// On the driver: the snapshot lives as long as the plan. In tasks: nothing, the driver holds it.
    #[serde(skip)]
    pub(super) _holder: Option<Arc<Snapshot>>,
}

impl Driver for PostgresScan {
    const KIND: u8 = 4;
    const NAME: &'static str = "PostgresScanExec";

    fn schema(&self) -> SchemaRef {
        schema(&self.columns)
    }

    fn read(task: ScanTask<Self>) -> BoxStream<'static, Result<RecordBatch>> {
        let decoder = Decoder::new(&task.spec.driver.columns, task.batch_rows);
        let reader = Reader { task, session: None, copy: None, decoder };
        stream::try_unfold(reader, |mut reader| async move { Ok(reader.next().await?.map(|batch| (batch, reader))) })
            .boxed()
    }
}

/// One partition being read.
struct Reader {
    task: ScanTask<PostgresScan>,
    /// Opened for the first piece, used for all.
    session: Option<Session>,
    copy: Option<Pin<Box<CopyOutStream>>>,
    decoder: Decoder,
}

impl Reader {
    /// The next batch; `None` after the last one.
    async fn next(&mut self) -> Result<Option<RecordBatch>> {
        loop {
            if self.read_copy().await? {
                return self.decoder.batch().map(Some);
            }
            let Some(piece) = self.task.pieces.next().await? else { break };
            self.start(&piece).await?;
        }
        if !self.decoder.is_empty() {
            return self.decoder.batch().map(Some);
        }
        if let Some(session) = self.session.take() {
            session.close().await;
        }
        Ok(None)
    }

    /// Reads the piece that is open: true when a batch is full, false when there is nothing more to read.
    async fn read_copy(&mut self) -> Result<bool> {
        let (Some(copy), Some(session)) = (&mut self.copy, &self.session) else { return Ok(false) };
        while let Some(chunk) = copy.next().await {
            let chunk = chunk.map_err(|error| session.explain(&error, None))?;
            self.task.bytes.add(chunk.len());
            self.decoder.feed(&chunk)?;
            if self.decoder.is_full() {
                return Ok(true);
            }
        }
        self.copy = None;
        self.decoder.end_copy()?;
        Ok(false)
    }

    async fn start(&mut self, piece: &Piece) -> Result<()> {
        let ScanSpec { query, driver } = self.task.spec.as_ref();
        let session = match self.session.take() {
            Some(session) => session,
            None => {
                let connection = self.task.stores.connection(&query.connection)?;
                let session = connect::join(&connection, &query.connection, &driver.snapshot).await?;
                if let Some(jdbc) = &driver.jdbc {
                    session.run(&jdbc.set_time_zone()).await?;
                }
                session.lock(&query.from).await?;
                session.wait_for_rows().await?;
                session
            }
        };
        let columns: Vec<String> = driver.columns.iter().map(Column::expression).collect();
        let statement = format!("COPY ({}) TO STDOUT (FORMAT binary)", query.select(&columns, piece));
        self.copy = Some(Box::pin(session.copy_out(&statement).await?));
        self.session = Some(session);
        Ok(())
    }
}

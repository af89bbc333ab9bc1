//! What a statement gives. Edge: reads the engine's streams.

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use lake_engine_base::EngineError;
use lake_gateway_base::problem::Problem;

use crate::statement::copy;

pub type Batches = BoxStream<'static, Result<RecordBatch, Problem>>;

pub enum Answer {
    Rows(Rows),
    Copy {
        rows: Rows,
        format: copy::Format,
    },
    /// `command` in PostgreSQL's words, with the rows that it changed where it has some.
    Done {
        command: String,
        rows: Option<u64>,
    },
}

/// Rows as they are made. Dropping them ends the query.
pub struct Rows {
    /// What clients read at their end.
    pub(crate) tag: &'static str,
    pub columns: SchemaRef,
    pub batches: Batches,
}

impl Answer {
    pub(super) fn done(command: &str) -> Self {
        Self::Done { command: command.to_owned(), rows: None }
    }
}

pub(super) fn batches(stream: SendableRecordBatchStream) -> Batches {
    stream.map(|batch| batch.map_err(|error| Problem::from(EngineError::from(error)))).boxed()
}

//! Rows on their way to a client: one batch at a time, as fast as it reads them. Edge: a clock.

use std::sync::Arc;
use std::time::Duration;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use arrow_flight::FlightData;
use arrow_flight::encode::FlightDataEncoderBuilder;
use arrow_flight::error::FlightError;
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::stream::{self, BoxStream};
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use lake_engine_base::EngineError;
use lake_engine_base::batches::shaped;
use lake_gateway_base::compute;
use lake_gateway_base::interrupts::{deadline, interruptible, race, reached};
use lake_metrics::gateway::Tally;
use lake_proto::{ErrorClass, Fault};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::Status;

/// Messages of an answer. Dropping them ends the query.
pub(super) type Frames = BoxStream<'static, Result<FlightData, Status>>;

/// What ends a statement early, besides its client.
#[derive(Debug, Clone)]
pub(super) struct Limit {
    deadline: Option<Instant>,
    stopping: CancellationToken,
}

impl Limit {
    /// Of a statement that begins now. `most` is the time that it may take; zero is no limit.
    pub(super) fn begin(most: Duration, stopping: &CancellationToken) -> Self {
        Self { deadline: deadline(most), stopping: stopping.clone() }
    }

    /// The outcome of a part of the statement, which is dropped at the limit.
    ///
    /// # Errors
    /// Those of the part; why the statement ends.
    pub(super) async fn unless<T>(&self, part: impl Future<Output = Result<T, Fault>>) -> Result<T, Fault> {
        race(Box::pin(part), self.clone().reached()).await?
    }

    async fn reached(self) -> Fault {
        tokio::select! {
            () = self.stopping.cancelled() => {
                Fault::new(ErrorClass::Unavailable, "gateway-stopping", "the gateway is stopping: connect again")
            }
            () = reached(self.deadline) => {
                let message = "the statement took longer than --statement-timeout of the gateway allows";
                Fault::new(ErrorClass::Resource, "statement-timeout", message)
            }
        }
    }
}

/// The rows of a query, until their end or the limit.
pub(super) fn frames(rows: SendableRecordBatchStream, limit: Limit, tally: Arc<Tally>) -> Frames {
    let columns = plain(&rows.schema());
    let target = columns.clone();
    let batches = rows.map(move |batch| {
        let batch =
            batch.map_err(EngineError::from).and_then(|batch| shaped(&batch, &target).map_err(EngineError::from));
        batch.map_err(|error| FlightError::from(Status::from(Fault::from(error))))
    });
    let frames = compute::offload(encoded(columns, batches).map(Ok::<_, Fault>).boxed());
    interruptible(frames, move || limit.clone().reached().boxed())
        .map(|frame| frame.unwrap_or_else(|fault| Err(Status::from(fault))))
        .inspect_err(move |status| tally.failures.add_one(Fault::from(status.clone()).class))
        .boxed()
}

/// An answer that is there already.
pub(super) fn whole(batch: RecordBatch) -> Frames {
    encoded(batch.schema(), stream::iter([Ok(batch)]))
}

/// The answer of a statement that gives no rows.
pub(super) fn nothing() -> Frames {
    encoded(Arc::new(Schema::empty()), stream::empty())
}

fn encoded(
    columns: SchemaRef,
    batches: impl futures::Stream<Item = Result<RecordBatch, FlightError>> + Send + 'static,
) -> Frames {
    FlightDataEncoderBuilder::new().with_schema(columns).build(batches).map_err(Status::from).boxed()
}

/// The columns with types that older clients know, too. What a plan gives may be NULL in more places than it says.
pub(super) fn plain(columns: &Schema) -> SchemaRef {
    let fields: Vec<Field> =
        columns.fields().iter().map(|field| plain_field(field).as_ref().clone().with_nullable(true)).collect();
    Arc::new(Schema::new_with_metadata(fields, columns.metadata().clone()))
}

/// With text and bytes that are no views, also inside of it.
fn plain_field(field: &FieldRef) -> FieldRef {
    let plain = match field.data_type() {
        DataType::Utf8View => DataType::Utf8,
        DataType::BinaryView => DataType::Binary,
        DataType::List(item) => DataType::List(plain_field(item)),
        DataType::Struct(fields) => DataType::Struct(fields.iter().map(plain_field).collect()),
        DataType::Map(entries, is_sorted) => DataType::Map(plain_field(entries), *is_sorted),
        other => other.clone(),
    };
    Arc::new(field.as_ref().clone().with_data_type(plain))
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, Int64Array, StringArray, StringViewArray};
    use arrow_flight::decode::FlightRecordBatchStream;
    use datafusion::error::{DataFusionError, Result as DataFusionResult};
    use datafusion::physical_plan::stream::RecordBatchStreamAdapter;

    use super::*;

    fn batch(text: ArrayRef) -> RecordBatch {
        RecordBatch::try_from_iter([("n", Arc::new(Int64Array::from(vec![1, 2])) as ArrayRef), ("t", text)]).unwrap()
    }

    async fn read(frames: Frames) -> Result<Vec<RecordBatch>, Fault> {
        let read = FlightRecordBatchStream::new_from_flight_data(frames.map_err(FlightError::from)).try_collect().await;
        read.map_err(|error| match error {
            FlightError::Tonic(status) => Fault::from(*status),
            other => panic!("{other}"),
        })
    }

    #[tokio::test]
    async fn a_client_gets_every_row_with_types_that_it_knows() {
        let given = batch(Arc::new(StringViewArray::from(vec!["a", "b"])));
        let rows = stream::iter([given.clone(), given.clone()].map(Ok::<_, DataFusionError>));
        let rows = Box::pin(RecordBatchStreamAdapter::new(given.schema(), rows));
        let limit = Limit::begin(Duration::ZERO, &CancellationToken::new());
        let found = read(frames(rows, limit, Arc::default())).await.unwrap();
        let texts: ArrayRef = Arc::new(StringArray::from(vec!["a", "b"]));
        assert_eq!(found.len(), 2);
        assert!(found.iter().all(|batch| batch.column(1) == &texts));
    }

    #[tokio::test]
    async fn rows_that_do_not_come_end_at_the_limit_and_with_the_gateway() {
        let columns = batch(Arc::new(StringArray::from(vec!["a", "b"]))).schema();
        let endless = || {
            Box::pin(RecordBatchStreamAdapter::new(columns.clone(), stream::pending::<DataFusionResult<RecordBatch>>()))
        };
        let (stopping, tally) = (CancellationToken::new(), Arc::new(Tally::default()));
        let limit = Limit::begin(Duration::from_millis(1), &stopping);
        assert_eq!(read(frames(endless(), limit, tally.clone())).await.unwrap_err().code, "statement-timeout");
        stopping.cancel();
        let limit = Limit::begin(Duration::ZERO, &stopping);
        assert_eq!(read(frames(endless(), limit, tally.clone())).await.unwrap_err().code, "gateway-stopping");
        assert_eq!(tally.failures.all().map(|(_, count)| count).sum::<u64>(), 2);
    }
}

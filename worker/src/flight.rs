//! The Arrow Flight service: shuffle files to the readers of other workers, results to drivers. Edge.
//!
//! Workers ask for lists of blocks, and drivers show a [`ticket`]. Both are bound to the epoch of the driver that their query
//! was announced with, see [`crate::fence`].

pub mod ticket;

use std::fs::File;
use std::io::{BufReader, ErrorKind};
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::ipc::reader::StreamReader;
use arrow_flight::encode::FlightDataEncoderBuilder;
use arrow_flight::error::FlightError;
use arrow_flight::flight_service_server::FlightService;
use arrow_flight::{
    Action, ActionType, Criteria, Empty, FlightData, FlightDescriptor, FlightInfo, HandshakeRequest, HandshakeResponse,
    PollInfo, PutResult, SchemaResult, Ticket,
};
use datafusion::common::runtime::SpawnedTask;
use futures::{Stream, StreamExt, TryStreamExt};
use lake_metrics::worker::Tally;
use lake_proto::v1::shuffle_block::Kind;
use lake_proto::v1::{FetchBlocks, HeldOutput};
use lake_proto::{ErrorClass, Fault, QueryId};
use prost::Message;
use tonic::{Request, Response, Status, Streaming};

use self::ticket::ResultTicket;
use crate::fence::Fence;
use crate::shuffle::blocks::{self, Chunk, Chunks, FETCH_BLOCKS, StageFiles};

/// Finds the report of an attempt whose output is held here.
pub type Reports = Arc<dyn Fn(&QueryId, u64) -> Option<HeldOutput> + Send + Sync>;
type ResultReader = StreamReader<BufReader<File>>;
type Answer<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// Serves what lies below one shuffle directory, and nothing else; and nothing of a driver that was replaced.
#[derive(Clone)]
pub struct ShuffleFlight {
    shuffle: PathBuf,
    fence: Arc<Fence>,
    tally: Arc<Tally>,
    reports: Reports,
}

impl ShuffleFlight {
    /// `shuffle` must be canonical.
    pub fn new(shuffle: PathBuf, fence: Arc<Fence>, tally: Arc<Tally>, reports: Reports) -> Self {
        Self { shuffle, fence, tally, reports }
    }

    /// The answer, of which is counted what its reader takes.
    fn counted<T: Send + 'static>(
        &self,
        answer: impl Stream<Item = Result<T, Status>> + Send + 'static,
        bytes: fn(&T) -> usize,
    ) -> Answer<T> {
        self.tally.shuffle_reads.add_one();
        let tally = Arc::clone(&self.tally);
        let counted = answer.inspect_ok(move |item| {
            tally.shuffle_served_bytes.add(u64::try_from(bytes(item)).unwrap_or(u64::MAX));
        });
        Box::pin(counted)
    }

    fn blocks(&self, body: &[u8]) -> Result<Chunks, Status> {
        let invalid = || Fault::new(ErrorClass::InvalidJob, "request", "the request for blocks is not valid");
        let request = FetchBlocks::decode(body).map_err(|_| invalid())?;
        let query: QueryId = request.query_id.parse().map_err(|_| invalid())?;
        self.fence.check_query(&query)?;
        if let [block] = request.blocks.as_slice()
            && block.kind() == Kind::Report
        {
            let report =
                (self.reports)(&query, block.attempt).ok_or_else(|| blocks::unreadable(&ErrorKind::NotFound.into()))?;
            return Ok(futures::stream::iter([Ok(Chunk::encode(report.encode_to_vec(), true))]).boxed());
        }
        let files = StageFiles { shuffle: self.shuffle.clone(), query, stage: request.stage_id };
        Ok(files.read(request.blocks, request.offset))
    }

    async fn result(&self, ticket: &ResultTicket) -> Result<Response<Answer<FlightData>>, Status> {
        self.fence.check_query(ticket.query())?;
        let path = ticket.file(&self.shuffle)?;
        let opened = SpawnedTask::spawn_blocking(move || {
            StreamReader::try_new(BufReader::with_capacity(1 << 20, File::open(path)?), None)
        });
        let opened = opened.join().await.map_err(|error| FlightError::from_external_error(Box::new(error)));
        let reader = opened.and_then(|opened| opened.map_err(FlightError::from)).map_err(|error| unread(&error))?;
        // The task has split large batches. The encoder would send all buffers of a view array with each of its own slices.
        let encoder = FlightDataEncoderBuilder::new().with_max_flight_data_size(usize::MAX);
        let encoded = encoder.with_schema(reader.schema()).build(batches(reader));
        Ok(Response::new(self.counted(encoded.map_err(|error| unread(&error)), flight_bytes)))
    }
}

#[tonic::async_trait]
impl FlightService for ShuffleFlight {
    type HandshakeStream = Answer<HandshakeResponse>;
    type ListFlightsStream = Answer<FlightInfo>;
    type DoGetStream = Answer<FlightData>;
    type DoPutStream = Answer<PutResult>;
    type DoActionStream = Answer<arrow_flight::Result>;
    type ListActionsStream = Answer<ActionType>;
    type DoExchangeStream = Answer<FlightData>;

    async fn do_get(&self, request: Request<Ticket>) -> Result<Response<Self::DoGetStream>, Status> {
        let ticket = ResultTicket::parse(&request.get_ref().ticket)?;
        self.result(&ticket).await
    }

    async fn do_action(&self, request: Request<Action>) -> Result<Response<Self::DoActionStream>, Status> {
        let action = request.get_ref();
        if action.r#type != FETCH_BLOCKS {
            return Err(not_served());
        }
        let parts = self.blocks(&action.body)?.map_ok(|body| arrow_flight::Result { body });
        Ok(Response::new(self.counted(parts, part_bytes)))
    }

    async fn handshake(
        &self,
        _: Request<Streaming<HandshakeRequest>>,
    ) -> Result<Response<Self::HandshakeStream>, Status> {
        Err(not_served())
    }

    async fn list_flights(&self, _: Request<Criteria>) -> Result<Response<Self::ListFlightsStream>, Status> {
        Err(not_served())
    }

    async fn get_flight_info(&self, _: Request<FlightDescriptor>) -> Result<Response<FlightInfo>, Status> {
        Err(not_served())
    }

    async fn poll_flight_info(&self, _: Request<FlightDescriptor>) -> Result<Response<PollInfo>, Status> {
        Err(not_served())
    }

    async fn get_schema(&self, _: Request<FlightDescriptor>) -> Result<Response<SchemaResult>, Status> {
        Err(not_served())
    }

    async fn do_put(&self, _: Request<Streaming<FlightData>>) -> Result<Response<Self::DoPutStream>, Status> {
        Err(not_served())
    }

    async fn do_exchange(&self, _: Request<Streaming<FlightData>>) -> Result<Response<Self::DoExchangeStream>, Status> {
        Err(not_served())
    }

    async fn list_actions(&self, _: Request<Empty>) -> Result<Response<Self::ListActionsStream>, Status> {
        Err(not_served())
    }
}

/// The rows of a result file. The answer owns the read: when its reader goes away, no more than one batch is read.
fn batches(reader: ResultReader) -> impl Stream<Item = Result<RecordBatch, FlightError>> + Send + 'static {
    futures::stream::try_unfold(reader, |mut reader| async move {
        let read = SpawnedTask::spawn_blocking(move || reader.next().map(|batch| (batch, reader)));
        match read.join().await {
            Ok(None) => Ok(None),
            Ok(Some((batch, reader))) => Ok(Some((batch?, reader))),
            Err(error) => Err(FlightError::from_external_error(Box::new(error))),
        }
    })
}

fn flight_bytes(data: &FlightData) -> usize {
    data.data_header.len() + data.data_body.len()
}

fn part_bytes(part: &arrow_flight::Result) -> usize {
    part.body.len()
}

fn not_served() -> Status {
    Status::unimplemented("this service only hands out shuffle files and results")
}

/// A result file that is there and cannot be read: what is wrong with it goes to the log.
fn unread(error: &FlightError) -> Status {
    tracing::warn!(error = %error, "a result file was not served");
    Fault::new(ErrorClass::Unavailable, "result-fetch", "the result file could not be read").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn query_ids_that_would_leave_the_directory_are_refused() {
        let reports: Reports = Arc::new(|_: &QueryId, _: u64| None);
        let flight = ShuffleFlight::new(PathBuf::from("shuffle"), Arc::default(), Arc::default(), reports);
        let refusal = |id: &str| {
            let request = FetchBlocks { query_id: id.to_owned(), ..FetchBlocks::default() };
            flight.blocks(&request.encode_to_vec()).err().map(|status| Fault::from(status).class)
        };
        assert_eq!(refusal("q1"), None);
        for id in ["../secret", "..", "", "q1/../../secret", "/secret", "q1\0", "q1/.."] {
            assert_eq!(refusal(id), Some(ErrorClass::InvalidJob), "{id:?}");
        }
    }
}

//! How a driver gets to the large results on workers: directly, or through the masters where it reaches only those. Edge.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use arrow_flight::decode::FlightRecordBatchStream;
use arrow_flight::error::FlightError;
use arrow_flight::flight_service_client::FlightServiceClient;
use arrow_flight::{FlightData, Ticket};
use futures::{Stream, TryStreamExt};
use lake_proto::Fault;
use lake_proto::channel::{MAX_MESSAGE_BYTES, Way};
use lake_proto::masters::Masters;
use lake_proto::v1::drivers_client::DriversClient;
use lake_proto::v1::{DriverIdentity, FetchResultRequest, ResultLocation};
use tonic::Status;

/// For the masters to begin their answer.
const RELAY_TIMEOUT: Duration = Duration::from_secs(3);

/// Cheap to clone; clones share what they learn.
#[derive(Clone)]
pub(super) struct Route {
    masters: Masters,
    driver: DriverIdentity,
    to_workers: Way,
    /// A worker was reached directly, so this driver is in their network, and the masters are asked only after a failure.
    has_connected: Arc<AtomicBool>,
    has_relayed: Arc<AtomicBool>,
}

impl Route {
    pub(super) fn new(masters: Masters, driver: DriverIdentity) -> Self {
        Self { masters, driver, to_workers: Way::default(), has_connected: Arc::default(), has_relayed: Arc::default() }
    }

    pub(super) fn by(self, to_workers: Way) -> Self {
        Self { to_workers, ..self }
    }

    /// Begins to read a result of the worker at `address`. An error is that of the direct way.
    pub(super) async fn open(
        &self,
        address: &str,
        location: &ResultLocation,
    ) -> Result<FlightRecordBatchStream, Fault> {
        let is_outside = self.has_relayed.load(Ordering::Relaxed) && !self.has_connected.load(Ordering::Relaxed);
        if is_outside && let Some(batches) = self.relay(location).await {
            return Ok(batches);
        }
        let channel = match self.to_workers.connect(address).await {
            Ok(channel) => channel,
            Err(fault) if is_outside => return Err(fault),
            Err(fault) => return self.relay(location).await.ok_or(fault),
        };
        self.has_connected.store(true, Ordering::Relaxed);
        let mut worker = FlightServiceClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES);
        Ok(decode(worker.do_get(Ticket { ticket: location.ticket.clone() }).await?.into_inner()))
    }

    async fn relay(&self, location: &ResultLocation) -> Option<FlightRecordBatchStream> {
        let request = FetchResultRequest { driver: Some(self.driver.clone()), location: Some(location.clone()) };
        let call = async {
            let channel = self.masters.connect_apart().await.ok()?;
            let mut master = DriversClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES);
            master.fetch_result(request).await.ok()
        };
        let chunks = tokio::time::timeout(RELAY_TIMEOUT, Box::pin(call)).await.ok()??.into_inner();
        self.has_relayed.store(true, Ordering::Relaxed);
        Some(decode(chunks.map_ok(|chunk| FlightData {
            data_header: chunk.header,
            data_body: chunk.body,
            ..FlightData::default()
        })))
    }
}

fn decode(messages: impl Stream<Item = Result<FlightData, Status>> + Send + 'static) -> FlightRecordBatchStream {
    FlightRecordBatchStream::new_from_flight_data(messages.map_err(|status| FlightError::Tonic(Box::new(status))))
}

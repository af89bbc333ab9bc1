//! Large results for drivers that reach a master and no worker, as in client mode behind one port. Edge.

use arrow_flight::Ticket;
use arrow_flight::flight_service_client::FlightServiceClient;
use futures::TryStreamExt;
use lake_proto::channel::{MAX_MESSAGE_BYTES, Way};
use lake_proto::{DriverId, ErrorClass, Fault, v1};
use lake_security::bundle;

use super::{Answers, Service, until_stopped};

impl Service {
    /// Reads from a registered worker, and from no other address, as the driver itself would.
    pub(super) async fn relay_result(
        &self,
        driver: &DriverId,
        epoch: u64,
        location: v1::ResultLocation,
    ) -> Result<Answers<v1::ResultChunk>, Fault> {
        let address = format!("{}:{}", location.host, location.flight_port);
        let is_worker = self.master.raft.read(|state| {
            let mut alive = state.workers().filter(|worker| worker.is_alive()).map(|worker| &worker.registration);
            alive.any(|worker| format!("{}:{}", worker.host, worker.flight_port) == address)
        });
        if !is_worker {
            let message = format!("no worker is registered at {address}");
            return Err(Fault::new(ErrorClass::Unavailable, "result-fetch", message));
        }
        let way = match self.master.security.is_required {
            true => bundle::unpack(&self.master.security.certify_driver(driver, epoch)?)?.to_workers,
            false => Way::default(),
        };
        let channel = way.connect(&address).await?;
        let mut worker = FlightServiceClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES);
        let messages = worker.do_get(Ticket { ticket: location.ticket }).await?.into_inner();
        let chunks =
            messages.map_ok(|message| v1::ResultChunk { header: message.data_header, body: message.data_body });
        Ok(until_stopped(chunks, self.master.stop.clone()))
    }
}

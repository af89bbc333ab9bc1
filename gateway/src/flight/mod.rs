//! Arrow Flight SQL, for clients that read whole columns: ADBC, JDBC. Edge: sockets.
//!
//! Rooms: [`callers`] (who calls, and with which session), [`client`] (the statements of a session),
//! [`service`] (the calls of the protocol), [`handle`] (a prepared statement as its client carries it), [`parameters`] (its
//! values), [`answers`] (rows on their way out), [`ingest`] (rows on their way in), [`listing`] (tables and what else
//! clients ask about).
//!
//! The gateway keeps no prepared statements: all that belongs to one is in its handle.

mod answers;
mod callers;
mod client;
mod dialect;
mod handle;
mod ingest;
mod listing;
mod parameters;
mod service;

use arrow_flight::flight_service_server::FlightServiceServer;
use lake_gateway_base::grpc::{self, Settings};
use lake_proto::Fault;
use lake_proto::channel::MAX_MESSAGE_BYTES;
use lake_proto::listener::Listener;
use tokio::net::TcpListener;
use tonic::service::Routes;

use self::callers::Visitor;
use self::service::Service;

/// Serves clients until the gateway stops and their answers have ended.
///
/// # Errors
/// `internal` when the service cannot be made, or the port fails.
pub(crate) async fn serve(listener: TcpListener, settings: Settings) -> Result<(), Fault> {
    let Settings { tls, places, stopping, .. } = settings.clone();
    let service = FlightServiceServer::new(Service::new(settings)?)
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES);
    let visitor = move |slot| Visitor::new(places.clone(), slot);
    grpc::serve(Listener::new(listener), tls, stopping, Routes::new(service), visitor).await
}

//! The port, and the end of what clients leave behind. Edge: sockets.

use std::sync::Arc;
use std::time::Duration;

use lake_engine_warehouse::Warehouse;
use lake_gateway_base::grpc::{self, Settings};
use lake_gateway_base::held::Held;
use lake_proto::Fault;
use lake_proto::channel::MAX_MESSAGE_BYTES;
use lake_proto::listener::{GRACE, Listener};
use lake_spark_proto::spark_connect_service_server::SparkConnectServiceServer;
use tokio::net::TcpListener;
use tokio::time::{MissedTickBehavior, interval, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::service::Routes;

use super::files::Files;
use super::program::{PrivateOptions, files_for};
use super::service::Service;
use super::sessions::Sessions;

/// Connections at once. There may be as many sessions, and few clients have two.
const MOST_SOCKETS: usize = 2_000;
/// Between two looks for sessions that are not used any more.
const SWEEP: Duration = Duration::from_secs(30);
/// The same for their records.
const SWEEP_RECORDS: Duration = Duration::from_secs(3_600);
/// How long a private gateway waits for statements that it has cancelled.
const CANCEL_LIMIT: Duration = Duration::from_secs(2);

/// Serves clients until the gateway stops and their answers have ended. Programs may read `files` besides the warehouse.
///
/// # Errors
/// `internal` when the port fails.
pub async fn serve(listener: TcpListener, settings: Settings, files: Arc<Files>) -> Result<(), Fault> {
    let Settings { warehouse, users, tls, statement_timeout, stopping, .. } = settings;
    let ending = stopping.child_token();
    let sessions = Arc::new(Sessions::new(warehouse, files, users, ending.clone())?);
    let tasks = TaskTracker::new();
    let service = Service { sessions: sessions.clone(), tasks: tasks.clone(), statement_timeout };
    let listener = Listener::new(listener).with_limit(MOST_SOCKETS, GRACE);
    let served = tokio::select! {
        served = Box::pin(grpc::serve(listener, tls, stopping, routes(service), |slot| slot)) => served,
        () = sweep(&sessions) => Ok(()),
        () = Box::pin(sweep_records(&sessions)) => Ok(()),
    };
    ending.cancel();
    tasks.close();
    tasks.wait().await;
    served
}

/// Spark Connect for the one program of a private gateway.
pub struct PrivateServer {
    sessions: Arc<Sessions>,
    tasks: TaskTracker,
    stopping: CancellationToken,
}

impl PrivateServer {
    /// A server for the program's warehouse.
    ///
    /// # Errors
    /// `invalid-job` (code `config`) when the program's folder cannot be entered.
    pub fn new(warehouse: &Held<Arc<Warehouse>>, options: PrivateOptions) -> Result<Self, Fault> {
        let (files, stopping) = (Arc::new(files_for(warehouse, options)?), CancellationToken::new());
        let sessions = Arc::new(Sessions::new(warehouse.clone(), files, None, stopping.clone())?);
        Ok(Self { sessions, tasks: TaskTracker::new(), stopping })
    }

    /// Takes connections until the future is dropped.
    ///
    /// # Errors
    /// `internal` when the port fails.
    pub async fn serve(&self, listener: TcpListener) -> Result<(), Fault> {
        let (sessions, tasks) = (self.sessions.clone(), self.tasks.clone());
        let listener = Listener::new(listener).with_limit(MOST_SOCKETS, GRACE);
        let routes = routes(Service { sessions, tasks, statement_timeout: Duration::ZERO });
        tokio::select! {
            served = Box::pin(grpc::serve(listener, None, self.stopping.clone(), routes, |slot| slot)) => served,
            () = sweep(&self.sessions) => Ok(()),
        }
    }

    /// Cancels the statements that run, and ends all sessions.
    pub async fn stop(&self) {
        self.stopping.cancel();
        self.tasks.close();
        if timeout(CANCEL_LIMIT, self.tasks.wait()).await.is_err() {
            tracing::debug!("a cancelled statement still runs");
        }
        self.sessions.clear();
    }
}

fn routes(service: Service) -> Routes {
    let service = SparkConnectServiceServer::new(service);
    Routes::new(service.max_decoding_message_size(MAX_MESSAGE_BYTES).max_encoding_message_size(MAX_MESSAGE_BYTES))
}

/// Removes old records of sessions, again and again.
async fn sweep_records(sessions: &Sessions) {
    let mut ticks = interval(SWEEP_RECORDS);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        sessions.sweep_records().await;
    }
}

/// Ends what lost clients have left, again and again.
async fn sweep(sessions: &Sessions) {
    let mut ticks = interval(SWEEP);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        sessions.sweep();
    }
}

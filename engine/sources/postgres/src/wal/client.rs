//! Replication connections: how they are entered, what their errors mean, and a moment of the log with its snapshot. Edge.
//! What their crate is called is known here, in `log`, `kept` and `shared`, and nowhere outside of this folder.

use std::sync::Arc;
use std::time::{Duration, Instant};

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::Connection;
use lake_proto::ErrorClass;
use pgwire_replication::{Lsn, PgWireError, ReplicationClient, ReplicationConfig};
use tokio_postgres::config::ChannelBinding;
use uuid::Uuid;

use super::timeline::Timeline;
use super::tunnel::Tunnel;
use crate::connect::{Server, Way};
use crate::errors;
use crate::options::{self, Mode};
use crate::session::{SETTINGS, Session};
use crate::tls;

/// A server gives up on clients that are silent for a minute, or for some seconds where it is set so.
const STATUS_EVERY: Duration = Duration::from_secs(2);
/// Other tables that are copied at the same time may have the last slot for a moment.
const SLOT_WITHIN: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Messages that wait for this process. Each may be as large as a row.
const WAITING_MESSAGES: usize = 1024;

/// How a server is entered to read its log.
pub(super) struct Route {
    pub(super) config: ReplicationConfig,
    /// Each connection needs it as long as it lives; `None` where nothing is encrypted.
    pub(super) tunnel: Option<Arc<Tunnel>>,
}

/// How the server of `session` is entered once more, to read its log through `slot`, which has a publication of its name.
/// Reading there does not move the slot. The way is encrypted where the session is.
///
/// # Errors
/// `invalid-job` (code `source-tls`) for demands on TLS that these connections do not fulfil; `resource` when there is no place
/// for the socket that they need then.
pub(super) async fn route(session: &Session, connection: &Connection, name: &str, slot: &str) -> Result<Route> {
    let options = options::parse(connection, name)?;
    let server = &session.server;
    let is_wanted = server.address.is_some() && options.tls.mode >= Mode::Require;
    let is_encrypted =
        is_wanted || session.value("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()").await? == "t";
    if options.config.get_channel_binding() == ChannelBinding::Require {
        let message = format!(
            "connection '{name}' has channel_binding=require, which connections to a log do not have: leave it out, and use \
             sslmode=verify-full, which checks the server by its certificate"
        );
        return Err(EngineError::invalid(tls::CODE, message));
    }
    let tunnel = match is_encrypted {
        true => Some(Arc::new(tunnel(connection, name, server)?)),
        false => None,
    };
    let user = session.value("SELECT session_user").await?;
    let database = session.value("SELECT current_database()").await?;
    let password = options.config.get_password().map(|password| String::from_utf8_lossy(password).into_owned());
    let plain = || server.address.map_or_else(|| server.host.clone(), |address| address.to_string());
    let host = tunnel.as_ref().map_or_else(plain, |tunnel| tunnel.host());
    // Texts are those that the copy of the table has. A blank would end the value.
    let settings = SETTINGS.map(|(name, value)| format!("-c {name}={}", value.replace(' ', "\\ ")));
    let settings = options.config.get_options().into_iter().map(str::to_owned).chain(settings);
    let config = ReplicationConfig::new(host, user, password.unwrap_or_default(), database, slot, slot);
    let config = config
        .with_port(server.port)
        .with_ack_lsn(Lsn::ZERO)
        .with_options(settings.collect::<Vec<_>>().join(" "))
        .with_application_name(options.config.get_application_name().unwrap_or("lake"))
        .with_status_interval(STATUS_EVERY)
        .with_buffer_size(WAITING_MESSAGES);
    Ok(Route { config, tunnel })
}

fn tunnel(connection: &Connection, name: &str, server: &Server) -> Result<Tunnel> {
    Tunnel::new(Way::new(connection, name)?, server.clone()).map_err(|error| {
        let message = format!(
            "there is no place for a socket in {}, see TMPDIR, and the log is read through one: {error}",
            std::env::temp_dir().display()
        );
        EngineError::new(ErrorClass::Resource, "source-resource", message)
    })
}

/// The classed error of a replication connection.
pub(super) fn explain(error: &PgWireError) -> EngineError {
    let message = format!("the database does not send its log: {error}");
    match error {
        // A pooler refuses the parameter `replication` as a breach of the protocol.
        PgWireError::Server(text) if sqlstate(text) == "08P01" => {
            EngineError::invalid("source-connection", format!("{message}; {}", errors::WITHOUT_POOLER))
        }
        PgWireError::Server(text) => {
            let (class, code) = errors::class_of(sqlstate(text));
            EngineError::new(class, code, message)
        }
        PgWireError::Auth(_) => EngineError::new(ErrorClass::Denied, "source-denied", message),
        PgWireError::Io(_) | PgWireError::Task(_) => EngineError::unavailable(ErrorCode::SourceUnavailable, message),
        _ => EngineError::internal(message),
    }
}

/// Whether another session has the slot.
pub(super) fn is_taken(error: &PgWireError) -> bool {
    matches!(error, PgWireError::Server(text) if sqlstate(text) == "55006")
}

/// The code of a server's error: the crate gives it at the end of the message, and nowhere else.
fn sqlstate(text: &str) -> &str {
    let code = text.rsplit_once("(SQLSTATE ").and_then(|(_, code)| code.strip_suffix(')'));
    code.unwrap_or_default()
}

/// A moment of the database: what was committed before it is in the snapshot, and the log has the rest.
pub(super) struct Moment {
    pub(super) lsn: u64,
    /// For `SET TRANSACTION SNAPSHOT`, while this lives.
    pub(super) snapshot: String,
    _client: ReplicationClient,
    _tunnel: Option<Arc<Tunnel>>,
}

impl Moment {
    /// Waits for a free slot, and for the transactions that are under way.
    ///
    /// # Errors
    /// As [`explain`].
    pub(super) async fn now(route: &Route) -> Result<Self> {
        when_free(|| Self::of(route)).await
    }

    async fn of(Route { config, tunnel }: &Route) -> Result<Self> {
        let mut client = ReplicationClient::connect_gated(config.clone()).await.map_err(|error| explain(&error))?;
        // It ends with the connection. A server without room for another slot says so.
        let slot = format!("lake_copy_{}", Uuid::new_v4().simple());
        let make = format!("CREATE_REPLICATION_SLOT {slot} TEMPORARY LOGICAL pgoutput");
        let rows = client.simple_query(&make).await.map_err(|error| explain(&error))?;
        let text = |column: usize| {
            let value = rows.first().and_then(|row| row.get(column)).and_then(Option::as_ref);
            value.map(|value| String::from_utf8_lossy(value).into_owned()).unwrap_or_default()
        };
        Ok(Self { lsn: position(&text(1))?, snapshot: text(2), _client: client, _tunnel: tunnel.clone() })
    }
}

/// The timeline that the server writes.
///
/// # Errors
/// As [`explain`].
pub(super) async fn timeline(route: &Route) -> Result<Timeline> {
    when_free(|| ask_timeline(route)).await
}

async fn ask_timeline(route: &Route) -> Result<Timeline> {
    let mut client = ReplicationClient::connect_gated(route.config.clone()).await.map_err(|error| explain(&error))?;
    let id = second_value(&mut client, "IDENTIFY_SYSTEM").await.map_err(|error| explain(&error))?;
    let id: u32 = id.parse().map_err(|_| EngineError::internal(format!("the server calls its timeline '{id}'")))?;
    if id == 1 {
        return Ok(Timeline::parse(id, ""));
    }
    match second_value(&mut client, &format!("TIMELINE_HISTORY {id}")).await {
        Ok(history) => Ok(Timeline::parse(id, &history)),
        // The file is not there.
        Err(PgWireError::Server(text)) if sqlstate(&text) == "58P01" => Ok(Timeline::parse(id, "")),
        Err(error) => Err(explain(&error)),
    }
}

async fn second_value(client: &mut ReplicationClient, command: &str) -> std::result::Result<String, PgWireError> {
    let rows = client.simple_query(command).await?;
    let value = rows.first().and_then(|row| row.get(1)).and_then(Option::as_ref);
    Ok(value.map(|value| String::from_utf8_lossy(value).into_owned()).unwrap_or_default())
}

/// Tries again while the server has no free slot or connection.
///
/// # Errors
/// Those of `attempt`.
pub(super) async fn when_free<T, F: Future<Output = Result<T>>>(attempt: impl Fn() -> F) -> Result<T> {
    let begun = Instant::now();
    loop {
        match Box::pin(attempt()).await {
            Err(error) if error.class() != ErrorClass::Resource => return Err(error),
            Err(error) if begun.elapsed() > SLOT_WITHIN => {
                return Err(error.within(
                    "a further replication slot and a connection are needed for a moment, see max_replication_slots and \
                     max_wal_senders",
                ));
            }
            Err(_) => {}
            Ok(found) => return Ok(found),
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// A position in the log, of the text that servers write.
///
/// # Errors
/// `internal` when it is none.
pub(super) fn position(text: &str) -> Result<u64> {
    let lsn = Lsn::parse(text).map_err(|error| EngineError::internal(format!("a position in the log: {error}")))?;
    Ok(lsn.as_u64())
}

/// The text of a position.
pub(super) fn shown(lsn: u64) -> String {
    Lsn::from_u64(lsn).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_the_server_have_the_class_of_their_code() {
        for (text, class) in [
            ("terminating connection due to administrator command (SQLSTATE 57P01)", ErrorClass::Unavailable),
            ("replication slot \"x\" is active for PID 7 (SQLSTATE 55006)", ErrorClass::Unavailable),
            ("must be superuser (SQLSTATE 42501)", ErrorClass::Denied),
            ("can no longer get changes from replication slot \"x\" (SQLSTATE 55000)", ErrorClass::InvalidJob),
            ("without a code", ErrorClass::Internal),
        ] {
            let error = PgWireError::Server(text.to_owned());
            assert_eq!((explain(&error).class(), is_taken(&error)), (class, text.contains("55006")), "{text}");
        }
    }

    #[test]
    fn positions_are_written_as_servers_write_them() {
        assert_eq!(position("16/B374D848").unwrap(), 0x16_b374_d848);
        assert_eq!(shown(0x16_b374_d848), "16/B374D848");
        assert!(position("").is_err());
    }
}

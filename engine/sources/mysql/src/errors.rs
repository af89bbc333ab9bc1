//! What the server's errors mean to us, by their numbers and SQLSTATEs. Pure.

use lake_engine_base::{EngineError, ErrorCode};
use lake_proto::ErrorClass;
use mysql_async::{DriverError, Error, IoError, ServerError};

use crate::Purpose;

/// `target` names the connection and its server.
pub(crate) fn of_connecting(error: &Error, target: &str) -> EngineError {
    let tls = |what: &dyn std::fmt::Display| {
        let remedy = "name the server's authority with sslCa in a job or SSL_CERT_FILE for a program, and its host as its certificate does";
        EngineError::invalid("source-tls", format!("no encrypted connection to {target}: {what}; {remedy}"))
    };
    match error {
        Error::Server(server) => {
            let (class, code) = classify(server, Purpose::Read);
            let remedy = if class == ErrorClass::Denied { "; check the user, its password and its rights" } else { "" };
            EngineError::new(class, code, format!("{target} refused the connection: {}{remedy}", server.message))
        }
        Error::Driver(DriverError::NoClientSslFlagFromServer) => tls(&"the server has no TLS"),
        Error::Io(IoError::Tls(problem)) => tls(problem),
        Error::Io(IoError::Io(cause)) => match lake_engine_stores::tls::find_error(cause) {
            Some(problem) => tls(problem),
            None => unreachable(target, cause),
        },
        Error::Driver(problem @ (DriverError::UnknownAuthPlugin { .. } | DriverError::CleartextPluginDisabled)) => {
            let remedy = "use an account with caching_sha2_password or mysql_native_password";
            EngineError::new(ErrorClass::Denied, "source-denied", format!("{target}: {problem}; {remedy}"))
        }
        other => unreachable(target, other),
    }
}

pub(crate) fn unreachable(target: &str, cause: &dyn std::fmt::Display) -> EngineError {
    let message = format!("{target} cannot be reached: {cause}; check that the server runs, and its host and port");
    EngineError::unavailable(ErrorCode::SourceUnavailable, message)
}

pub(crate) fn of_statement(error: &Error, target: &str, purpose: Purpose) -> EngineError {
    match error {
        Error::Server(server) => {
            let (class, code) = classify(server, purpose);
            EngineError::new(class, code, format!("{} (error {})", server.message, server.code))
        }
        Error::Driver(DriverError::PacketTooLarge) => row_too_large(target),
        other => EngineError::unavailable(ErrorCode::SourceUnavailable, format!("{target} was lost: {other}")),
    }
}

pub(crate) fn row_too_large(target: &str) -> EngineError {
    let message = format!("a row is too large for {target}: raise the server's max_allowed_packet to twice its size");
    EngineError::new(ErrorClass::Resource, "source-resource", message)
}

fn classify(error: &ServerError, purpose: Purpose) -> (ErrorClass, &'static str) {
    let writes = purpose == Purpose::Write;
    match (error.code, error.state.get(..2).unwrap_or_default()) {
        // Rights; a host that may not connect; an expired password; a server that is read-only, or wants TLS.
        (1044 | 1142 | 1143 | 1227 | 1370 | 1130 | 1820 | 1862 | 1290 | 3159, _) | (_, "28") => {
            (ErrorClass::Denied, if writes { "export-denied" } else { "source-denied" })
        }
        (1049, _) => (ErrorClass::NotFound, if writes { "export-schema" } else { "source-database" }),
        (1146, _) => (ErrorClass::NotFound, "source-table"),
        (1054, _) if !writes => (ErrorClass::NotFound, "source-column"),
        // Too many connections; a full table or disk.
        (1040 | 1203 | 1226 | 1114 | 1021, _) => (ErrorClass::Resource, "source-resource"),
        (1205, _) => (ErrorClass::Unavailable, ErrorCode::SourceLocked.name()),
        // Connections, deadlocks, and statements that were killed.
        (_, "08" | "40" | "70") => (ErrorClass::Unavailable, ErrorCode::SourceUnavailable.name()),
        // A value is cut, is missing, is of another character set, or fails a CHECK.
        (1265 | 1364 | 1366 | 3819, _) | (_, "22" | "23") if writes => (ErrorClass::DataQuality, "export-value"),
        _ if writes => (ErrorClass::InvalidJob, "export-table"),
        _ => (ErrorClass::InvalidJob, ErrorCode::SourceQuery.name()),
    }
}

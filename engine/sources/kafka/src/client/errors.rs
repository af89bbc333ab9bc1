//! What the errors of brokers mean, and which requests are repeated. Edge: it waits.

use std::fmt::Display;
use std::io;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use kafka_protocol::ResponseError;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::tls;
use lake_proto::ErrorClass;
use tokio::time::sleep;
use tokio_rustls::rustls::{AlertDescription as Alert, CertificateError, Error as TlsError};

/// How long brokers are asked again that do not answer: leaders change within seconds.
const TIME_LIMIT: Duration = Duration::from_secs(25);
const PAUSE: Duration = Duration::from_millis(250);

/// Requests that are repeated while brokers change.
pub(super) struct Retries {
    what: String,
    /// The limit counts from here, because a silent broker takes as long to fail once.
    first_failure: OnceLock<Instant>,
    limit: Duration,
}

impl Retries {
    pub(super) fn new(what: &str) -> Self {
        Self::with_limit(what, TIME_LIMIT)
    }

    pub(super) fn with_limit(what: &str, limit: Duration) -> Self {
        Self { what: what.to_owned(), first_failure: OnceLock::new(), limit }
    }

    /// After a success.
    pub(super) fn reset(&mut self) {
        self.first_failure.take();
    }

    /// As [`Self::wait`] for a topic that should be there: a broker that starts, or has just made it, may not know it yet.
    pub(super) async fn wait_for_topic(&self, error: EngineError, limit: Duration) -> Result<()> {
        if error.kind() != ErrorCode::SourceTopic || self.failing_for() > limit {
            return self.wait(error).await;
        }
        sleep(PAUSE).await;
        Ok(())
    }

    fn failing_for(&self) -> Duration {
        self.first_failure.get_or_init(Instant::now).elapsed()
    }

    /// Waits a little after a failure.
    ///
    /// # Errors
    /// The failure, when it will not be over soon, or should have been by now.
    pub(super) async fn wait(&self, error: EngineError) -> Result<()> {
        if error.class() != ErrorClass::Unavailable || self.failing_for() > self.limit {
            return Err(error.within(&self.what));
        }
        tracing::debug!(brokers = self.what, "a request is repeated: {error}");
        sleep(PAUSE).await;
        Ok(())
    }
}

/// The error for the code that a leader gives for a partition.
pub(super) fn check(code: i16, topic: &str) -> Result<()> {
    let Some(error) = ResponseError::try_from_code(code) else { return Ok(()) };
    Err(match error {
        ResponseError::TopicAuthorizationFailed => denied(format!(
            "the user is not authorized for topic '{topic}'; grant the right Describe, and Read or Write"
        )),
        ResponseError::OffsetOutOfRange => EngineError::not_found(
            ErrorCode::SourceGap,
            "the brokers have removed records while they were read; run the job again",
        ),
        ResponseError::InvalidTopicException => invalid(format!("the brokers refuse '{topic}' as the name of a topic")),
        ResponseError::UnsupportedCompressionType | ResponseError::UnsupportedForMessageFormat => {
            invalid(format!("topic '{topic}' does not take this format or compression ({error})"))
        }
        // Among these is a partition that the broker does not know: it may only have moved, and the metadata tells.
        error if error.is_retriable() => unavailable(format!("topic '{topic}' gives {error}")),
        error => EngineError::new(ErrorClass::Internal, "source-internal", format!("topic '{topic}' gives {error}")),
    })
}

pub(super) fn missing_topic(topic: &str) -> EngineError {
    let message = format!("there is no such topic as '{topic}', or the user of the connection does not see it");
    EngineError::not_found(ErrorCode::SourceTopic, message)
}

/// The error for a connection that could not be made, or has broken.
pub(super) fn broken(address: &str, error: &io::Error) -> EngineError {
    let remedy = match tls::find_error(error) {
        Some(TlsError::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        )) => "use a host that the certificate is for, or switch the check of names off",
        Some(TlsError::InvalidCertificate(_)) => "name the authority of its certificate in ca, or in the trust store",
        Some(TlsError::AlertReceived(Alert::CloseNotify | Alert::InternalError | Alert::UserCanceled)) => {
            return unavailable(format!("{address} has ended the connection: {error}"));
        }
        Some(TlsError::AlertReceived(_)) => "it may want a client certificate, or another one",
        Some(_) => "check whether this port speaks TLS",
        None if error.kind() == io::ErrorKind::UnexpectedEof => {
            return unavailable(format!("{address} has closed the connection; check whether it wants TLS or a login"));
        }
        None => {
            return unavailable(format!("{address}: {error}; check that the broker runs, and its advertised address"));
        }
    };
    denied(format!("no encrypted connection to {address}: {error}; {remedy}"))
}

pub(super) fn unavailable(problem: impl Display) -> EngineError {
    EngineError::unavailable(ErrorCode::SourceUnavailable, format!("the brokers do not answer: {problem}"))
}

pub(super) fn denied(message: String) -> EngineError {
    EngineError::new(ErrorClass::Denied, "source-denied", message)
}

pub(super) fn invalid(message: String) -> EngineError {
    EngineError::invalid("source-connection", message)
}

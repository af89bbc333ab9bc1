//! Whose certificates a process accepts: those of one authority, known by its pin or by its certificate. Edge: rustls calls it.
//!
//! Names of hosts play no part. A certificate counts when the authority has signed it, it is valid now, it has the DNS name
//! of its cluster, and its URI names the kind of process that is expected: a worker cannot pass for a master.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use lake_proto::quantity::duration;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, TrustAnchor, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, OtherError, SignatureScheme};
use tokio::sync::watch;
use webpki::{EndEntityCert, KeyUsage, anchor_from_trusted_cert};

use crate::identity::{Kind, Name};
use crate::pin::Pin;
use crate::provider;

/// What a process knows of its cluster's authorities. Cheap to clone; clones learn the same.
#[derive(Clone)]
pub struct Trust {
    known: Arc<watch::Sender<Known>>,
}

#[derive(Debug)]
enum Known {
    /// By a token: the server sends the certificate of its authority, which must have this pin.
    Pin(Pin),
    /// The certificates themselves, more than one while a new authority takes the place of an old one.
    Authorities(Vec<CertificateDer<'static>>),
}

impl Trust {
    /// In the authority with this pin.
    pub fn pinned(pin: Pin) -> Self {
        Self { known: Arc::new(watch::Sender::new(Known::Pin(pin))) }
    }

    /// In these authorities.
    pub fn in_authorities(certificates: Vec<CertificateDer<'static>>) -> Self {
        Self { known: Arc::new(watch::Sender::new(Known::Authorities(certificates))) }
    }

    /// Trusts these authorities alone, from the next connection on.
    pub fn replace(&self, certificates: Vec<CertificateDer<'static>>) {
        self.known.send_replace(Known::Authorities(certificates));
    }

    /// Who shows this certificate.
    ///
    /// # Errors
    /// `denied` when it does not count here, with the reason.
    pub(crate) fn check(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
        usage: KeyUsage,
    ) -> Result<Name, Fault> {
        let read = EndEntityCert::try_from(certificate).map_err(|error| refused(&error))?;
        let known = self.known.borrow();
        let trusted: Vec<&CertificateDer<'_>> = match &*known {
            Known::Pin(pin) => others.iter().filter(|other| Pin::of(other) == Some(*pin)).collect(),
            Known::Authorities(certificates) => certificates.iter().collect(),
        };
        if trusted.is_empty() {
            return Err(wrong_cluster(name_of(certificate).as_ref()));
        }
        let anchors = trusted.into_iter().filter_map(|authority| anchor_from_trusted_cert(authority).ok());
        let anchors: Vec<TrustAnchor<'_>> = anchors.collect();
        let algorithms = provider().signature_verification_algorithms.all;
        // The others lead from an authority that is known here to the one that has followed it.
        read.verify_for_usage(algorithms, &anchors, others, now, usage, None, None).map_err(|error| match error {
            webpki::Error::UnknownIssuer => wrong_cluster(name_of(certificate).as_ref()),
            error => refused(&error),
        })?;
        let name = name_of(certificate)
            .ok_or_else(|| Fault::new(ErrorClass::Denied, "identity", "a certificate names no process"))?;
        let dns =
            ServerName::try_from(name.dns()).map_err(|error| Fault::internal(format!("{}: {error}", name.dns())))?;
        read.verify_is_valid_for_subject_name(&dns).map_err(|error| refused(&error))?;
        Ok(name)
    }
}

impl fmt::Debug for Trust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.known.borrow() {
            Known::Pin(pin) => write!(f, "Trust({pin})"),
            Known::Authorities(certificates) => write!(f, "Trust({} authorities)", certificates.len()),
        }
    }
}

/// Certificates as messages have them.
pub fn certificates<T: AsRef<[u8]>>(parts: impl IntoIterator<Item = T>) -> Vec<CertificateDer<'static>> {
    parts.into_iter().map(|part| CertificateDer::from(part.as_ref().to_vec())).collect()
}

/// The process that a certificate names; whether that is true is not looked at.
pub(crate) fn name_of(certificate: &CertificateDer<'_>) -> Option<Name> {
    let read = EndEntityCert::try_from(certificate).ok()?;
    let mut names = read.valid_uri_names();
    let name = names.next().and_then(Name::from_uri);
    // Two names would be two identities.
    name.filter(|_| names.next().is_none())
}

/// The fault with which [`Trust`] has refused the other side, inside an error of rustls.
pub(crate) fn fault_in(error: &Error) -> Option<Fault> {
    match error {
        Error::InvalidCertificate(CertificateError::Other(OtherError(cause))) => cause.downcast_ref::<Fault>().cloned(),
        _ => None,
    }
}

/// Accepts servers of one kind.
#[derive(Debug)]
pub(crate) struct Servers {
    trust: Trust,
    expected: Kind,
    algorithms: WebPkiSupportedAlgorithms,
}

/// Accepts processes of the cluster as clients, and clients without a certificate.
#[derive(Debug)]
pub(crate) struct Clients {
    trust: Trust,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Servers {
    pub(crate) fn new(trust: Trust, expected: Kind) -> Self {
        Self { trust, expected, algorithms: provider().signature_verification_algorithms }
    }
}

impl Clients {
    pub(crate) fn new(trust: Trust) -> Self {
        Self { trust, algorithms: provider().signature_verification_algorithms }
    }
}

/// Signatures are checked alike on both sides.
macro_rules! signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            cert: &CertificateDer<'_>,
            dss: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls12_signature(message, cert, dss, &self.algorithms)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            cert: &CertificateDer<'_>,
            dss: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls13_signature(message, cert, dss, &self.algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.algorithms.supported_schemes()
        }
    };
}

impl ServerCertVerifier for Servers {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let name = self.trust.check(end_entity, intermediates, now, KeyUsage::server_auth()).map_err(invalid)?;
        let found = name.identity().kind();
        if found != self.expected {
            let message = format!("a {found} answers where a {} should", self.expected);
            return Err(invalid(Fault::new(ErrorClass::Denied, "identity", message)));
        }
        Ok(ServerCertVerified::assertion())
    }

    signatures!();
}

impl ClientCertVerifier for Clients {
    /// People and schedulers have a token instead.
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.trust.check(end_entity, intermediates, now, KeyUsage::client_auth()).map_err(invalid)?;
        Ok(ClientCertVerified::assertion())
    }

    signatures!();
}

/// So that the fault is found again by its type.
fn invalid(fault: Fault) -> Error {
    Error::InvalidCertificate(CertificateError::Other(OtherError(Arc::new(fault))))
}

fn wrong_cluster(found: Option<&Name>) -> Fault {
    let who =
        found.map_or_else(|| "no process of a lake cluster".to_owned(), |name| format!("cluster {}", name.cluster()));
    let message = format!(
        "the other side is {who}, and not signed by the authority that is expected here; use a token of the cluster at this \
         address, or the address of the token's cluster"
    );
    Fault::new(ErrorClass::Denied, ErrorCode::WrongCluster, message)
}

fn refused(error: &webpki::Error) -> Fault {
    let between = |later: &UnixTime, earlier: &UnixTime| {
        duration(Duration::from_secs(later.as_secs().saturating_sub(earlier.as_secs())))
    };
    match error {
        webpki::Error::CertExpired { time, not_after } => {
            let message = format!(
                "the certificate expired {} ago by the clock of this host; compare the clocks of both hosts, or let the \
                 process join again with its token",
                between(time, not_after)
            );
            Fault::new(ErrorClass::Denied, "certificate-expired", message)
        }
        webpki::Error::CertNotValidYet { time, not_before } => {
            let message = format!(
                "the certificate begins {} later than it is by the clock of this host; set the clocks of both hosts",
                between(not_before, time)
            );
            Fault::new(ErrorClass::Denied, "clocks", message)
        }
        webpki::Error::InvalidSignatureForPublicKey => {
            let message = "the certificate of the other side is of an authority that does not count here; if the cluster has \
                           another authority since, let the process join again with a token";
            Fault::new(ErrorClass::Denied, "certificate", message)
        }
        error => {
            let message = format!("the certificate of the other side is not valid here: {error}");
            Fault::new(ErrorClass::Denied, "certificate", message)
        }
    }
}

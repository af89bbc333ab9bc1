//! Whether a server is the one that is meant. Pure.
//!
//! rustls' own rules are asked first. What they refuse by form alone is decided here as libpq decides it: a certificate of
//! version 1 that one of the given authorities signed itself, the given certificate itself, a common name.

use chrono::DateTime;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::WebPkiSupportedAlgorithms;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{
    CertificateError, DigitallySignedStruct, Error, PeerMisbehaved, RootCertStore, SignatureScheme,
};

use super::certificate::Certificate;

const UNREADABLE: Error = Error::InvalidCertificate(CertificateError::BadEncoding);

/// Checks a server's certificate and that the server has its key.
#[derive(Debug)]
pub(super) struct Verifier {
    pub(super) trust: Trust,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

/// Who may be the server.
#[derive(Debug)]
pub enum Trust {
    /// Any server that has the key of the certificate that it shows.
    Anyone,
    /// Who shows one of the given certificates or one signed by them.
    Given { authorities: RootCertStore, given: Vec<CertificateDer<'static>>, for_host: bool },
}

impl Verifier {
    /// Whether the certificate is one of the given ones, or signed by them.
    fn is_trusted(
        &self,
        own: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        authorities: &RootCertStore,
        given: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let parts = Certificate::read(own).ok_or(UNREADABLE)?;
        let holds = || match holds_at(&parts, now) {
            true => Ok(()),
            false => Err(Error::InvalidCertificate(CertificateError::Expired)),
        };
        if given.contains(own) {
            return holds();
        }
        let parsed = match ParsedCertificate::try_from(own) {
            Ok(parsed) => parsed,
            Err(_) if self.is_signed_by(&parts, given) => return holds(),
            Err(_) => return Err(Error::InvalidCertificate(CertificateError::UnknownIssuer)),
        };
        verify_server_cert_signed_by_trust_anchor(&parsed, authorities, others, now, self.algorithms.all)
    }

    /// Whether one of these signed it, without anybody between.
    fn is_signed_by(&self, parts: &Certificate<'_>, given: &[CertificateDer<'_>]) -> bool {
        given.iter().filter_map(|der| Certificate::read(der)).any(|authority| {
            authority.subject == parts.issuer
                && self.algorithms.all.iter().any(|algorithm| {
                    *algorithm.signature_alg_id() == *parts.signature_algorithm
                        && is_signed(*algorithm, &authority, parts.signed, parts.signature)
                })
        })
    }

    /// Whether the server has the key of its certificate; a scheme stands for at most `at_most` algorithms.
    fn has_key(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
        at_most: usize,
    ) -> Result<HandshakeSignatureValid, Error> {
        let parts = Certificate::read(own).ok_or(UNREADABLE)?;
        let schemes = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        let mut algorithms = schemes.flat_map(|(_, algorithms)| algorithms.iter().take(at_most));
        if algorithms.any(|algorithm| is_signed(*algorithm, &parts, message, signed.signature())) {
            return Ok(HandshakeSignatureValid::assertion());
        }
        Err(Error::InvalidCertificate(CertificateError::BadSignature))
    }
}

fn is_signed(
    algorithm: &dyn SignatureVerificationAlgorithm,
    signer: &Certificate<'_>,
    message: &[u8],
    signature: &[u8],
) -> bool {
    *algorithm.public_key_alg_id() == *signer.key_algorithm
        && algorithm.verify_signature(signer.key, message, signature).is_ok()
}

fn holds_at(parts: &Certificate<'_>, now: UnixTime) -> bool {
    let seconds = i64::try_from(now.as_secs()).ok();
    let now = seconds.and_then(|seconds| DateTime::from_timestamp(seconds, 0));
    now.is_some_and(|now| parts.holds_at(&now.format("%Y%m%d%H%M%SZ").to_string()))
}

/// Whether the certificate is for the host.
fn is_for(own: &CertificateDer<'_>, host: &ServerName<'_>) -> Result<(), Error> {
    let refused = match ParsedCertificate::try_from(own).and_then(|parsed| verify_server_name(&parsed, host)) {
        Ok(()) => return Ok(()),
        Err(error) => error,
    };
    match Certificate::read(own) {
        Some(parts) if parts.is_for(&host.to_str()) => Ok(()),
        _ if matches!(refused, Error::InvalidCertificate(CertificateError::NotValidForNameContext { .. })) => {
            Err(refused)
        }
        _ => Err(Error::InvalidCertificate(CertificateError::NotValidForName)),
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if let Trust::Given { authorities, given, for_host } = &self.trust {
            self.is_trusted(own, others, authorities, given, now)?;
            if *for_host {
                is_for(own, host)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.has_key(message, own, signed, usize::MAX)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        use SignatureScheme as Scheme;
        if matches!(signed.scheme, Scheme::RSA_PKCS1_SHA256 | Scheme::RSA_PKCS1_SHA384 | Scheme::RSA_PKCS1_SHA512) {
            return Err(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme.into());
        }
        self.has_key(message, own, signed, 1)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

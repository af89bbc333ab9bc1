//! The TLS of clients of databases, brokers and stores. Edge: reads the system's certificates.
//!
//! Such servers have private certificates, which OpenSSL and Java accept in more forms than browsers do. `verify` decides whether a
//! server is trusted, and `certificate` reads what rustls does not tell.

mod certificate;
mod verify;

use std::error::Error;
use std::io;
use std::sync::Arc;

use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{ClientConfig, Error as TlsError, RootCertStore};

use self::certificate::Certificate;
pub use self::verify::Trust;
use self::verify::Verifier;

/// A client's certificate, followed by those of its issuers, and its key.
pub type ClientIdentity = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

/// # Errors
/// What is wrong with the client's key, as the end of a sentence about it.
pub fn client_config(trust: Trust, identity: Option<ClientIdentity>) -> Result<ClientConfig, String> {
    // A process may have two providers of cryptography, and rustls then refuses to choose.
    let provider = Arc::new(aws_lc_rs::default_provider());
    let verifier = Arc::new(Verifier { trust, algorithms: provider.signature_verification_algorithms });
    let config = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.map_err(|error| error.to_string())?.dangerous().with_custom_certificate_verifier(verifier);
    let Some((chain, key)) = identity else { return Ok(config.with_no_client_auth()) };
    let key = config.crypto_provider().key_provider.load_private_key(key);
    let key = key.map_err(|error| format!("is of no kind that can be used: {error}"))?;
    // rustls would compare them too, and refuse certificates of version 1.
    let is_for_key = chain
        .first()
        .and_then(|own| Certificate::read(own))
        .is_some_and(|own| key.public_key().is_none_or(|public| public.ends_with(own.key)));
    if !is_for_key {
        return Err("is not the key of the certificate".to_owned());
    }
    Ok(config.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key)))))
}

/// The authorities of the operating system, or those that `SSL_CERT_FILE` and `SSL_CERT_DIR` name.
pub fn system_certificates() -> Vec<CertificateDer<'static>> {
    rustls_native_certs::load_native_certs().certs
}

/// The hash that binds a login to a server's certificate (RFC 5929, section 4.1); `None` where it is not defined.
pub fn channel_binding(certificate: &[u8]) -> Option<Vec<u8>> {
    Certificate::read(certificate)?.binding(certificate)
}

/// The error of TLS below what others have made of it.
pub fn find_error<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a TlsError> {
    let mut cause = Some(error);
    while let Some(current) = cause {
        if let Some(found) = current.downcast_ref::<TlsError>() {
            return Some(found);
        }
        // An `io::Error` does not give what it wraps as its source.
        cause = match current.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
            Some(inner) => Some(inner),
            None => current.source(),
        };
    }
    None
}

impl Trust {
    /// Servers that show one of these certificates, or one that is signed by them. `for_host` also compares the host's name.
    pub fn new(given: Vec<CertificateDer<'static>>, for_host: bool) -> Self {
        let mut authorities = RootCertStore::empty();
        // What is no authority by the rules of the web may still be the server's own certificate.
        authorities.add_parsable_certificates(given.iter().cloned());
        Self::Given { authorities, given, for_host }
    }
}

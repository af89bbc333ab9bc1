//! The certificate that a process shows, which is replaced while its connections go on. Edge.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use lake_proto::Fault;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::transport::Identity;
use x509_certificate::X509Certificate;

use crate::identity::Name;
use crate::key::Key;
use crate::life::Life;
use crate::provider;
use crate::trust::name_of;

/// Characters in a line of PEM.
const PEM_LINE: usize = 64;

/// A certificate with its key, for every connection of a process. Cheap to clone; clones show the same certificate.
#[derive(Clone)]
pub struct Credentials {
    current: Arc<watch::Sender<Option<Held>>>,
}

struct Held {
    shown: Arc<CertifiedKey>,
    /// The same for tonic, which takes no other form.
    identity: Identity,
    name: Name,
    life: Life,
    /// What has signed it.
    authority: Option<CertificateDer<'static>>,
}

impl Credentials {
    /// Without a certificate: a server then refuses every connection, and a client names itself by a token alone.
    pub fn none() -> Self {
        Self { current: Arc::new(watch::Sender::new(None)) }
    }

    /// Shows this certificate from the next connection on. `chain` follows it, its authority first, because a process that
    /// joins knows only the digest of an authority's key.
    ///
    /// # Errors
    /// `internal` when the certificate cannot be read, or is not for this key.
    pub fn renew(
        &self,
        certificate: impl Into<CertificateDer<'static>>,
        chain: Vec<CertificateDer<'static>>,
        key: &Key,
    ) -> Result<(), Fault> {
        let (certificate, authority) = (certificate.into(), chain.first().cloned());
        let name = name_of(&certificate).ok_or_else(|| Fault::internal("a certificate names no process"))?;
        let life = life_of(&certificate)?;
        let all: Vec<CertificateDer<'static>> = std::iter::once(certificate).chain(chain).collect();
        let text: String = all.iter().map(|certificate| pem("CERTIFICATE", certificate)).collect();
        let identity = Identity::from_pem(text, pem("PRIVATE KEY", &key.to_bytes()));
        let private = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(key.to_bytes()));
        let shown = CertifiedKey::from_der(all, private, &provider())
            .map_err(|error| Fault::internal(format!("a certificate does not fit its key: {error}")))?;
        self.current.send_replace(Some(Held { shown: Arc::new(shown), identity, name, life, authority }));
        Ok(())
    }

    /// Shows no certificate any more.
    pub fn clear(&self) {
        self.current.send_replace(None);
    }

    /// Waits for the first certificate, but not longer than `limit`.
    pub(crate) async fn wait(&self, limit: Duration) {
        let mut changes = self.current.subscribe();
        // Without one, the handshake says so.
        let _ = timeout(limit, changes.wait_for(Option::is_some)).await;
    }

    /// Who the certificate says that this process is.
    pub fn name(&self) -> Option<Name> {
        self.current.borrow().as_ref().map(|held| held.name.clone())
    }

    /// From when until when the certificate is valid.
    pub fn life(&self) -> Option<Life> {
        self.current.borrow().as_ref().map(|held| held.life)
    }

    /// Whether one of these authorities has signed the certificate.
    pub fn is_of(&self, authorities: &[CertificateDer<'_>]) -> bool {
        let current = self.current.borrow();
        let authority = current.as_ref().and_then(|held| held.authority.as_ref());
        authority.is_some_and(|authority| authorities.contains(authority))
    }

    /// Certificate and key, for connections that a library opens with tonic's TLS.
    pub(crate) fn identity(&self) -> Option<Identity> {
        self.current.borrow().as_ref().map(|held| held.identity.clone())
    }

    fn shown(&self) -> Option<Arc<CertifiedKey>> {
        self.current.borrow().as_ref().map(|held| Arc::clone(&held.shown))
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name() {
            Some(name) => write!(f, "Credentials({})", name.uri()),
            None => f.write_str("Credentials(none)"),
        }
    }
}

impl ResolvesServerCert for Credentials {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.shown()
    }
}

impl ResolvesClientCert for Credentials {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.shown()
    }

    fn has_certs(&self) -> bool {
        self.current.borrow().is_some()
    }
}

fn pem(label: &str, der: &[u8]) -> String {
    let text = STANDARD.encode(der);
    let mut pem = format!("-----BEGIN {label}-----\n");
    for line in text.as_bytes().chunks(PEM_LINE) {
        pem.push_str(&String::from_utf8_lossy(line));
        pem.push('\n');
    }
    pem.push_str(&format!("-----END {label}-----\n"));
    pem
}

fn life_of(certificate: &CertificateDer<'_>) -> Result<Life, Fault> {
    let read = X509Certificate::from_der(certificate)
        .map_err(|error| Fault::internal(format!("a certificate cannot be read: {error}")))?;
    let seconds = |at: i64| u64::try_from(at).unwrap_or_default();
    let (begin, end) = (read.validity_not_before().timestamp(), read.validity_not_after().timestamp());
    Ok(Life::between(seconds(begin), seconds(end)))
}

//! The certificate that a port shows to browsers, scrapers and other clients. Edge: reads its files again when they were replaced.

use std::fmt;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use lake_proto::{ErrorClass, Fault};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::aws_lc_rs::default_provider;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::{ClientHello, ResolvesServerCert};
use tokio_rustls::rustls::sign::CertifiedKey;
use tokio_rustls::server::TlsStream;

/// What a TLS connection begins with: the type of a handshake record.
const HANDSHAKE: u8 = 0x16;
/// What both ends speak inside TLS.
const ALPN: &[u8] = b"http/1.1";

/// A certificate with its key, in two files that may be replaced while a port is open. Cheap to clone.
#[derive(Clone)]
pub struct Certificate {
    files: Arc<Files>,
    /// Whether clients of this host may do without TLS.
    pub(crate) is_for_others: bool,
}

struct Files {
    certificate: PathBuf,
    key: PathBuf,
    held: watch::Sender<Held>,
}

/// What was read last, and how the files looked then.
#[derive(Clone)]
struct Held {
    config: Arc<ServerConfig>,
    looks: [Option<Look>; 2],
}

/// By which a file that was replaced is recognised: its number, its time and its length.
type Look = (u64, i64, i64, u64);

/// A connection whose first byte has arrived.
pub(crate) enum Opened {
    Encrypted(Box<TlsStream<TcpStream>>),
    /// Its client does not speak TLS.
    Plain(TcpStream),
}

impl Certificate {
    /// That in these files, which are in PEM. The certificates that lead to a known authority may follow the first one.
    ///
    /// # Errors
    /// `invalid-job` when a file cannot be read, or the two do not belong together.
    pub fn open(certificate: &Path, key: &Path) -> Result<Self, Fault> {
        let looks = [look(certificate), look(key)];
        let held = Held { config: read(certificate, key)?, looks };
        let (certificate, key) = (certificate.to_owned(), key.to_owned());
        let files = Arc::new(Files { certificate, key, held: watch::Sender::new(held) });
        Ok(Self { files, is_for_others: false })
    }

    /// The same for clients of other hosts. Those of this one may do without TLS, such as a proxy or a check of the daemon's
    /// health.
    #[must_use]
    pub fn for_others(self) -> Self {
        Self { is_for_others: true, ..self }
    }

    /// For a port of another protocol, which clients name so when they begin with TLS.
    pub fn acceptor(&self, protocol: &[u8]) -> TlsAcceptor {
        let mut config = ServerConfig::clone(&self.files.current());
        config.cert_resolver = Arc::new(self.clone());
        config.alpn_protocols = vec![protocol.to_vec()];
        TlsAcceptor::from(Arc::new(config))
    }

    /// Waits for the first byte, and for the handshake of a client that begins one.
    pub(crate) async fn accept(&self, stream: TcpStream) -> io::Result<Opened> {
        let mut first = [0];
        if stream.peek(&mut first).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if first != [HANDSHAKE] {
            return Ok(Opened::Plain(stream));
        }
        let files = Arc::clone(&self.files);
        let config = spawn_blocking(move || files.current()).await.map_err(io::Error::other)?;
        let stream = TlsAcceptor::from(config).accept(stream).await?;
        Ok(Opened::Encrypted(Box::new(stream)))
    }
}

impl ResolvesServerCert for Certificate {
    /// A handshake cannot wait for another thread, so it looks at the two files itself.
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.files.current().cert_resolver.resolve(hello)
    }
}

impl fmt::Debug for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Certificate({})", self.files.certificate.display())
    }
}

impl Files {
    /// Files that cannot be used, because only one of them was replaced yet, leave the last certificate as it is.
    fn current(&self) -> Arc<ServerConfig> {
        let held = self.held.borrow().clone();
        // Before they are read: what is replaced meanwhile is read at the next connection.
        let looks = [look(&self.certificate), look(&self.key)];
        if looks == held.looks {
            return held.config;
        }
        let file = self.certificate.display();
        let config = match read(&self.certificate, &self.key) {
            Ok(config) => {
                tracing::info!(%file, "the certificate was replaced");
                config
            }
            Err(fault) => {
                tracing::warn!(%file, "the former certificate is kept: {fault}");
                held.config
            }
        };
        self.held.send_replace(Held { config: Arc::clone(&config), looks });
        config
    }
}

fn look(file: &Path) -> Option<Look> {
    fs::metadata(file).ok().map(|file| (file.ino(), file.mtime(), file.mtime_nsec(), file.len()))
}

fn read(certificate: &Path, key: &Path) -> Result<Arc<ServerConfig>, Fault> {
    let (chain, secret) = (read_chain(certificate)?, read_key(key)?);
    // The tree has two providers, so rustls has no default one.
    let config =
        ServerConfig::builder_with_provider(Arc::new(default_provider())).with_safe_default_protocol_versions();
    let config = config.and_then(|config| config.with_no_client_auth().with_single_cert(chain, secret));
    let mut config = config.map_err(|error| {
        invalid(format!(
            "{} is no certificate for the key {}: {error}; expected that of the key first in the file, and a key of RSA, \
             P-256, P-384 or Ed25519",
            certificate.display(),
            key.display()
        ))
    })?;
    config.alpn_protocols = vec![ALPN.to_vec()];
    Ok(Arc::new(config))
}

fn read_chain(file: &Path) -> Result<Vec<CertificateDer<'static>>, Fault> {
    let text = read_text(file)?;
    let chain = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
    let chain = chain.map_err(|error| unreadable(file, &error.to_string()))?;
    if chain.is_empty() {
        return Err(unreadable(file, "expected a certificate in PEM, found no line '-----BEGIN CERTIFICATE-----'"));
    }
    Ok(chain)
}

fn read_key(file: &Path) -> Result<PrivateKeyDer<'static>, Fault> {
    let text = read_text(file)?;
    if text.contains("BEGIN ENCRYPTED PRIVATE KEY") || text.contains("Proc-Type: 4,ENCRYPTED") {
        return Err(unreadable(file, "the key has a password: write one without, by 'openssl pkey -in OLD -out NEW'"));
    }
    if !text.contains("PRIVATE KEY-----") {
        return Err(unreadable(file, "expected a key in PEM, found no line such as '-----BEGIN PRIVATE KEY-----'"));
    }
    PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|error| unreadable(file, &error.to_string()))
}

/// Without the marks that editors of Windows put before UTF-8. A chain that was put together from files has several.
fn read_text(file: &Path) -> Result<String, Fault> {
    let bytes = fs::read(file).map_err(|error| unreadable(file, &error.to_string()))?;
    Ok(String::from_utf8_lossy(&bytes).replace('\u{feff}', ""))
}

fn unreadable(file: &Path, why: &str) -> Fault {
    invalid(format!("{} cannot be read: {why}", file.display()))
}

fn invalid(message: String) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "config", message)
}

//! Brokers of Kafka that want TLS and a log-in. The test broker has SASL with PLAIN, and gets its TLS from a front.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use krafka::testing::FakeBroker;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::streams::{Job, committed};
use super::topics::{TEXT, broker, send};
use super::*;

const PASSWORD: &str = "open sesame";

/// Makes the authorities `ca.pem` and `other.pem`, and a certificate for loopback that the first one has signed.
fn acceptor(folder: &Path) -> TlsAcceptor {
    std::fs::write(folder.join("names"), "subjectAltName=IP:127.0.0.1").unwrap();
    for arguments in [
        "req -new -x509 -days 2 -nodes -newkey rsa:2048 -keyout ca.key -out ca.pem -subj /CN=root",
        "req -new -x509 -days 2 -nodes -newkey rsa:2048 -keyout other.key -out other.pem -subj /CN=other",
        "req -new -newkey rsa:2048 -nodes -keyout server.key -out server.csr -subj /CN=broker",
        "x509 -req -in server.csr -days 2 -CA ca.pem -CAkey ca.key -CAcreateserial -extfile names -out server.pem",
    ] {
        let made = Command::new("openssl").current_dir(folder).args(arguments.split(' ')).output().unwrap();
        assert!(made.status.success(), "openssl {arguments}: {}", String::from_utf8_lossy(&made.stderr));
    }
    let chain = CertificateDer::pem_file_iter(folder.join("server.pem")).unwrap().flatten().collect();
    let key = PrivateKeyDer::from_pem_file(folder.join("server.key")).unwrap();
    let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    TlsAcceptor::from(Arc::new(config.with_single_cert(chain, key).unwrap()))
}

/// Puts TLS before the broker, which advertises this address from now on. It lasts as long as the tasks.
async fn front(broker: &FakeBroker, tls: TlsAcceptor) -> (SocketAddr, JoinSet<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, behind) = (listener.local_addr().unwrap(), broker.broker_addr(0).unwrap());
    broker.with_state(|state| state.brokers[0].port = i32::from(address.port()));
    let mut tasks = JoinSet::new();
    tasks.spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((socket, _)) = listener.accept().await {
            let tls = tls.clone();
            connections.spawn(async move {
                let (mut outer, mut inner) = (tls.accept(socket).await?, TcpStream::connect(behind).await?);
                tokio::io::copy_bidirectional(&mut outer, &mut inner).await
            });
        }
    });
    (address, tasks)
}

/// A job that reads the topic over a connection with these further keys.
fn body(address: SocketAddr, keys: &str) -> String {
    format!(
        "[connection.bus]\nkind = \"kafka\"\nurl = \"kafka://{address}\"\n{keys}\
         [[source]]\nname = \"events\"\nconnection = \"bus\"\ntopic = \"orders\"\n{TEXT}"
    )
}

/// The keys of a log-in with this password.
fn login(folder: &TempDir, password: &str) -> String {
    let file = folder.path().join("password");
    std::fs::write(&file, password).unwrap();
    format!("user = \"lake\"\nmechanism = \"PLAIN\"\npassword = {{ file = \"{}\" }}\n", file.display())
}

async fn is_denied(folder: &TempDir, body: &str) {
    let refused = Job { folder, version: 2, body }.run(9).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::Denied, "source-denied"), "{refused}");
    assert!(!refused.to_string().contains("sesame"), "{refused}");
}

#[tokio::test]
async fn a_broker_that_wants_a_log_in_is_read_with_the_right_password_only() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(1).await);
    send(&broker, 0, &["a"]).await;
    broker.require_sasl_plain("lake", PASSWORD);
    let address = broker.broker_addr(0).unwrap();
    is_denied(&folder, &body(address, &login(&folder, "close sesame"))).await;
    let right = body(address, &login(&folder, PASSWORD));
    assert_eq!(Job { folder: &folder, version: 2, body: &right }.outcomes(1).await, [committed(1)]);
}

#[tokio::test]
async fn a_broker_with_tls_is_read_when_its_authority_is_named_also_with_a_log_in() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(1).await);
    send(&broker, 0, &["a", "b"]).await;
    let (address, _front) = front(&broker, acceptor(folder.path())).await;
    let ca = |name: &str| format!("ca = \"{}\"\n", folder.path().join(name).display());
    is_denied(&folder, &body(address, &ca("other.pem"))).await;
    let encrypted = body(address, &ca("ca.pem"));
    assert_eq!(Job { folder: &folder, version: 2, body: &encrypted }.outcomes(1).await, [committed(2)]);

    broker.require_sasl_plain("lake", PASSWORD);
    let both = body(address, &format!("{}{}", ca("ca.pem"), login(&folder, PASSWORD)));
    let other = tempfile::tempdir().unwrap();
    let job = Job { folder: &other, version: 2, body: &both };
    assert_eq!(job.outcomes(1).await, [committed(2)]);
    assert_eq!(job.rows("bronze.events").await, ["a", "b"]);
}

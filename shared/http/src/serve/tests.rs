use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use axum::Extension;
use axum::body::Bytes;
use axum::routing::{get, post};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::aws_lc_rs::default_provider;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::*;
use crate::{Guard, Hosts, harden, refusal_in_text};

/// More than any of these tests waits for.
const TIME_LIMIT: Duration = Duration::from_secs(30);

struct Served {
    address: SocketAddr,
    stop: CancellationToken,
    server: JoinSet<()>,
}

async fn served(limits: Limits) -> Served {
    served_with(None, limits).await
}

async fn served_with(certificate: Option<Certificate>, limits: Limits) -> Served {
    let router = Router::new()
        .route("/private", get(async |Extension(remote): Extension<Remote>| format!("{}\n", remote.is_encrypted)))
        .route("/", get(async || "page\n"))
        .route("/healthz", get(async || "ok\n"))
        .route("/length", post(async |body: Bytes| format!("{}\n", body.len())));
    let hosts = Hosts::new(["h1".to_owned()], |_| false);
    let router = harden(router, Guard { hosts, any_host: &["/healthz"], limits, refusal: refusal_in_text });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, stop) = (listener.local_addr().unwrap(), CancellationToken::new());
    let mut server = JoinSet::new();
    server.spawn(serve(listener, router, limits, certificate, stop.clone()));
    Served { address, stop, server }
}

impl Served {
    async fn open(&self) -> TcpStream {
        TcpStream::connect(self.address).await.unwrap()
    }

    /// Sends it and reads until the server closes the connection.
    async fn ask(&self, request: &[u8]) -> String {
        let mut stream = self.open().await;
        stream.write_all(request).await.unwrap();
        rest(&mut stream).await
    }

    /// As [`Self::ask`] over TLS, of a client that trusts this certificate.
    async fn ask_encrypted(&self, trusted: &CertificateDer<'static>, request: &[u8]) -> io::Result<String> {
        let mut roots = RootCertStore::empty();
        roots.add(trusted.clone()).unwrap();
        let config = ClientConfig::builder_with_provider(Arc::new(default_provider()));
        let config = config.with_safe_default_protocol_versions().unwrap();
        let config = config.with_root_certificates(roots).with_no_client_auth();
        let name = ServerName::try_from("localhost").unwrap();
        let mut stream = TlsConnector::from(Arc::new(config)).connect(name, self.open().await).await?;
        stream.write_all(request).await?;
        Ok(rest(&mut stream).await)
    }

    async fn end(mut self) {
        self.stop.cancel();
        timeout(TIME_LIMIT, self.server.join_next()).await.unwrap().unwrap().unwrap();
    }
}

async fn rest(stream: &mut (impl AsyncRead + Unpin)) -> String {
    let mut answer = Vec::new();
    // A connection that is reset with unread input has said what it had to say before.
    let _ = timeout(TIME_LIMIT, stream.read_to_end(&mut answer)).await.unwrap();
    String::from_utf8(answer).unwrap()
}

fn status(answer: &str) -> &str {
    answer.split(' ').nth(1).unwrap_or_default()
}

#[tokio::test]
async fn hosts_methods_and_probes_are_answered_as_documented() {
    let server = served(Limits::default()).await;
    for (request, expected) in [
        ("GET / HTTP/1.1\r\nHost: h1:8080\r\nConnection: close\r\n\r\n", "200"),
        ("GET / HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n", "200"),
        ("GET / HTTP/1.1\r\nHost: attacker.example\r\n\r\n", "421"),
        ("GET /healthz HTTP/1.1\r\nHost: attacker.example\r\nConnection: close\r\n\r\n", "200"),
        ("GET /healthz HTTP/1.0\r\n\r\n", "200"),
        ("GET /%2e%2e/healthz HTTP/1.1\r\nHost: attacker.example\r\n\r\n", "421"),
        ("GET / HTTP/1.1\r\nConnection: close\r\n\r\n", "400"),
        ("GET /%ff HTTP/1.1\r\nHost: h1\r\n\r\n", "400"),
        ("GET /%c3%bc%zz HTTP/1.1\r\nHost: h1\r\nConnection: close\r\n\r\n", "404"),
        ("DELETE / HTTP/1.1\r\nHost: h1\r\nConnection: close\r\n\r\n", "405"),
        ("GET /length HTTP/1.1\r\nHost: h1\r\nConnection: close\r\n\r\n", "405"),
        // The preface of HTTP/2: its sender could not read an answer in HTTP/1.1, so the connection is closed.
        ("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", ""),
        ("\0\u{1}\u{2}\r\n\r\n", "400"),
    ] {
        let answer = server.ask(request.as_bytes()).await;
        assert_eq!(status(&answer), expected, "{request:?}: {answer}");
    }
    let answer = server.ask(b"GET / HTTP/1.1\r\nHost: attacker.example\r\n\r\n").await;
    assert!(answer.contains("error[denied/host]: ") && answer.contains("--webui-allowed-hosts"), "{answer}");
    server.end().await;
}

#[tokio::test]
async fn a_body_that_is_too_large_is_refused_whether_it_says_so_or_not() {
    let server = served(Limits { body_bytes: 10, ..Limits::default() }).await;
    let head = "POST /length HTTP/1.1\r\nHost: h1\r\nConnection: close\r\n";
    for (rest, expected) in [
        ("Content-Length: 10\r\n\r\n0123456789", "200"),
        ("Transfer-Encoding: chunked\r\n\r\n5\r\n01234\r\n5\r\n56789\r\n0\r\n\r\n", "200"),
        ("Content-Length: 11\r\n\r\n", "413"),
        ("Content-Length: 99999999999999999999\r\n\r\n", "400"),
        ("Content-Length: -1\r\n\r\n", "400"),
        ("Transfer-Encoding: chunked\r\n\r\n5\r\n01234\r\n6\r\n567890\r\n0\r\n\r\n", "413"),
    ] {
        let answer = server.ask(format!("{head}{rest}").as_bytes()).await;
        assert_eq!(status(&answer), expected, "{rest:?}: {answer}");
    }
    server.end().await;
}

#[tokio::test]
async fn heads_and_bodies_that_do_not_come_end_their_connection() {
    let short = Duration::from_millis(100);
    let server = served(Limits { head: short, body: short, ..Limits::default() }).await;
    // Nothing at all, half a line, half a head: closed, with or without a word.
    for request in [&b""[..], b"GET / HT", b"GET / HTTP/1.1\r\nHost: h1\r\nX-Slow: 1"] {
        let answer = server.ask(request).await;
        assert!(matches!(status(&answer), "" | "408"), "{answer}");
    }
    let answer = server.ask(b"POST /length HTTP/1.1\r\nHost: h1\r\nContent-Length: 5\r\n\r\n012").await;
    assert_eq!(status(&answer), "408", "{answer}");
    assert!(answer.contains("error[unavailable/body-timeout]: "), "{answer}");
    // A connection that was used and waits for its next request is closed as well.
    let answer = server.ask(b"GET / HTTP/1.1\r\nHost: h1\r\n\r\n").await;
    assert_eq!(status(&answer), "200", "{answer}");
    server.end().await;
}

#[tokio::test]
async fn a_head_without_end_is_cut_at_a_bound() {
    let server = served(Limits { head: Duration::from_secs(3_600), ..Limits::default() }).await;
    let mut stream = server.open().await;
    let flood = async {
        stream.write_all(b"GET / HTTP/1.1\r\nHost: h1\r\nX-Long: ").await?;
        for _ in 0..256 {
            stream.write_all(&[b'x'; 64 << 10]).await?;
        }
        Ok::<(), io::Error>(())
    };
    // It may be cut before everything is sent.
    let _ = timeout(TIME_LIMIT, flood).await.unwrap();
    let answer = rest(&mut stream).await;
    assert!(matches!(status(&answer), "431" | ""), "{answer}");
    server.end().await;
}

#[tokio::test]
async fn connections_above_the_cap_wait_for_a_place() {
    let server = served(Limits { connections: 2, grace: Duration::MAX, ..Limits::default() }).await;
    let mut open = [server.open().await, server.open().await];
    let mut third = Box::pin(server.ask(b"GET / HTTP/1.1\r\nHost: h1\r\nConnection: close\r\n\r\n"));
    for _ in 0..5 {
        for stream in &mut open {
            stream.write_all(b"GET / HTTP/1.1\r\nHost: h1\r\n\r\n").await.unwrap();
            let mut answer = [0; 4_096];
            tokio::select! {
                biased;
                read = timeout(TIME_LIMIT, stream.read(&mut answer)) => assert!(read.unwrap().unwrap() > 0),
                answer = third.as_mut() => panic!("a third connection was served: {answer}"),
            }
            assert!(answer.starts_with(b"HTTP/1.1 200"));
        }
    }
    drop(open);
    let answer = timeout(TIME_LIMIT, third).await.unwrap();
    assert_eq!(status(&answer), "200", "{answer}");
    server.end().await;
}

#[tokio::test]
async fn a_full_port_closes_a_silent_slow_or_idle_connection_for_a_new_one() {
    let long = Duration::from_secs(3_600);
    let limits =
        Limits { connections: 1, grace: Duration::from_millis(50), head: long, body: long, ..Limits::default() };
    let server = served(limits).await;
    let half_body = "POST /length HTTP/1.1\r\nHost: h1\r\nContent-Length: 5\r\n\r\n012";
    for sent in ["", "GET / HT", half_body, "GET / HTTP/1.1\r\nHost: h1\r\n\r\n"] {
        let mut slow = server.open().await;
        slow.write_all(sent.as_bytes()).await.unwrap();
        let answer = server.ask(b"GET / HTTP/1.1\r\nHost: h1\r\nConnection: close\r\n\r\n").await;
        assert_eq!(status(&answer), "200", "{sent}");
        rest(&mut slow).await;
    }
    server.end().await;
}

#[tokio::test]
async fn a_stop_waits_for_what_is_being_answered_and_for_nobody_else() {
    let server = served(Limits::default()).await;
    let mut busy = server.open().await;
    busy.write_all(b"POST /length HTTP/1.1\r\nHost: h1\r\nContent-Length: 3\r\n\r\n01").await.unwrap();
    let mut idle = server.open().await;
    idle.write_all(b"GET / HTTP/1.1\r\nHost: h1\r\n\r\n").await.unwrap();
    let mut answer = [0; 12];
    timeout(TIME_LIMIT, idle.read_exact(&mut answer)).await.unwrap().unwrap();
    server.stop.cancel();
    rest(&mut idle).await;
    busy.write_all(b"2").await.unwrap();
    let answer = rest(&mut busy).await;
    assert!(status(&answer) == "200" && answer.ends_with("3\n"), "{answer}");
    server.end().await;
}

/// Puts a new certificate for localhost into the folder, and its key.
fn issue(folder: &Path) -> CertificateDer<'static> {
    let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    for (name, text) in [("port.key", issued.signing_key.serialize_pem()), ("port.pem", issued.cert.pem())] {
        let unfinished = folder.join("unfinished");
        fs::write(&unfinished, text).unwrap();
        fs::rename(unfinished, folder.join(name)).unwrap();
    }
    issued.cert.der().clone()
}

#[tokio::test]
async fn a_port_with_a_certificate_takes_tls_and_answers_everything_else_with_a_reason() {
    const ASK: &[u8] = b"GET /private HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    let folder = tempfile::tempdir().unwrap();
    let (file, key) = (folder.path().join("port.pem"), folder.path().join("port.key"));
    let first = issue(folder.path());
    let server = served_with(Some(Certificate::open(&file, &key).unwrap()), Limits::default()).await;
    let answer = server.ask_encrypted(&first, ASK).await.unwrap();
    assert!(status(&answer) == "200" && answer.ends_with("true\n"), "{answer}");
    let answer = server.ask(ASK).await;
    assert!(status(&answer) == "400" && answer.contains("https://"), "{answer}");
    let certificate = Certificate::open(&file, &key).unwrap().for_others();
    let for_others = served_with(Some(certificate), Limits::default()).await;
    assert_eq!(status(&for_others.ask(ASK).await), "200");
    assert_eq!(status(&for_others.ask_encrypted(&first, ASK).await.unwrap()), "200");
    for_others.end().await;

    let second = issue(folder.path());
    assert_eq!(status(&server.ask_encrypted(&second, ASK).await.unwrap()), "200");
    assert!(server.ask_encrypted(&first, ASK).await.is_err(), "the former certificate is still shown");
    // Half of a replacement is not used.
    fs::write(&key, "no key").unwrap();
    assert_eq!(status(&server.ask_encrypted(&second, ASK).await.unwrap()), "200");
    server.end().await;
}

#[tokio::test]
async fn a_port_without_a_certificate_answers_in_clear() {
    let server = served(Limits::default()).await;
    let answer = server.ask(b"GET /private HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").await;
    assert!(status(&answer) == "200" && answer.ends_with("false\n"), "{answer}");
    server.end().await;
}

#[test]
fn files_that_are_no_certificate_with_its_key_are_named() {
    let (one, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (file, key) = (one.path().join("port.pem"), other.path().join("port.key"));
    let refusal = || Certificate::open(&file, &key).unwrap_err().message;
    assert!(refusal().contains("port.pem cannot be read"), "{}", refusal());
    issue(one.path());
    assert!(refusal().contains("port.key cannot be read"), "{}", refusal());
    issue(other.path());
    assert!(refusal().contains("is no certificate for the key"), "{}", refusal());
}

#[test]
fn files_of_windows_are_read_and_swapped_files_and_keys_with_a_password_are_explained() {
    let folder = tempfile::tempdir().unwrap();
    let (file, key) = (folder.path().join("port.pem"), folder.path().join("port.key"));
    issue(folder.path());
    for path in [&file, &key] {
        let text = fs::read_to_string(path).unwrap().replace('\n', "\r\n");
        fs::write(path, format!("\u{feff}{text}")).unwrap();
    }
    Certificate::open(&file, &key).unwrap();
    let says = |file: &Path, key: &Path, words: &str| {
        let message = Certificate::open(file, key).unwrap_err().message;
        assert!(message.contains(words), "{message}");
    };
    says(&key, &file, "port.key cannot be read: expected a certificate");
    says(&file, &file, "port.pem cannot be read: expected a key");
    fs::write(&key, fs::read_to_string(&key).unwrap().replace("PRIVATE", "ENCRYPTED PRIVATE")).unwrap();
    says(&file, &key, "the key has a password");
}

#[tokio::test]
async fn a_port_of_another_protocol_shows_the_certificate_that_has_replaced_the_first() {
    let folder = tempfile::tempdir().unwrap();
    issue(folder.path());
    let certificate = Certificate::open(&folder.path().join("port.pem"), &folder.path().join("port.key")).unwrap();
    let acceptor = certificate.acceptor(b"h2");
    let mut roots = RootCertStore::empty();
    roots.add(issue(folder.path())).unwrap();
    let config = ClientConfig::builder_with_provider(Arc::new(default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap();
    let mut config = config.with_root_certificates(roots).with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let (near, far) = tokio::io::duplex(1 << 16);
    let name = ServerName::try_from("localhost").unwrap();
    let connecting = TlsConnector::from(Arc::new(config)).connect(name, near);
    let (client, _server) = tokio::join!(Box::pin(connecting), Box::pin(acceptor.accept(far)));
    assert_eq!(client.unwrap().get_ref().1.alpn_protocol(), Some(&b"h2"[..]));
}

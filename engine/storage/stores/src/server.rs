//! An HTTP server on loopback for tests of the clients of S3: it gives prepared answers and keeps the requests.

use std::sync::{Arc, Mutex};

use futures::future::BoxFuture;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

/// A request as it came.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Asked {
    pub method: String,
    /// As it stands in the first line: with scheme and host for a proxy.
    pub target: String,
    pub host: String,
    /// The key that signed it.
    pub key_id: String,
    /// The session token that came with it.
    pub token: String,
    pub is_create: bool,
}

/// Status, headers with their line ends, body.
pub(super) type Answer = (u16, &'static str, String);

type Answers = dyn Fn(Asked) -> BoxFuture<'static, Answer> + Send + Sync;

/// Ended when dropped.
pub(super) struct Server {
    pub url: String,
    asked: Arc<Mutex<Vec<Asked>>>,
    _connections: JoinSet<()>,
}

impl Server {
    pub(super) async fn start(answers: impl Fn(Asked) -> BoxFuture<'static, Answer> + Send + Sync + 'static) -> Self {
        Self::start_over(None, answers).await
    }

    /// With TLS, when there is an acceptor.
    pub(super) async fn start_over(
        tls: Option<TlsAcceptor>,
        answers: impl Fn(Asked) -> BoxFuture<'static, Answer> + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let scheme = if tls.is_some() { "https" } else { "http" };
        let url = format!("{scheme}://{}", listener.local_addr().unwrap());
        let asked = Arc::new(Mutex::new(Vec::new()));
        let (answers, seen): (Arc<Answers>, _) = (Arc::new(answers), asked.clone());
        let mut connections = JoinSet::new();
        connections.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((socket, _)) = listener.accept().await {
                let (tls, answers, seen) = (tls.clone(), answers.clone(), seen.clone());
                connections.spawn(async move {
                    match tls {
                        None => serve(socket, answers, seen).await,
                        Some(tls) => {
                            // A client that does not trust it goes away.
                            let Ok(socket) = tls.accept(socket).await else { return };
                            serve(socket, answers, seen).await;
                        }
                    }
                });
            }
        });
        Self { url, asked, _connections: connections }
    }

    /// Always the same answer.
    pub(super) async fn always(status: u16, headers: &'static str, body: &'static str) -> Self {
        Self::start(move |_| Box::pin(async move { (status, headers, body.to_owned()) })).await
    }

    /// What it was asked so far, in order.
    pub(super) fn asked(&self) -> Vec<Asked> {
        self.asked.lock().unwrap().clone()
    }
}

async fn serve(socket: impl AsyncRead + AsyncWrite + Unpin, answers: Arc<Answers>, seen: Arc<Mutex<Vec<Asked>>>) {
    let mut socket = BufReader::new(socket);
    while let Some(asked) = request(&mut socket).await {
        seen.lock().unwrap().push(asked.clone());
        let is_head = asked.method == "HEAD";
        let (status, headers, body) = answers(asked).await;
        let length = body.len();
        let body = if is_head { String::new() } else { body };
        let answer = format!("HTTP/1.1 {status} Said\r\n{headers}Content-Length: {length}\r\n\r\n{body}");
        if socket.write_all(answer.as_bytes()).await.is_err() {
            return;
        }
    }
}

/// The next request of a connection, its body read; `None` at its end.
async fn request(socket: &mut BufReader<impl AsyncRead + Unpin>) -> Option<Asked> {
    let (mut asked, mut length) = (Asked::default(), 0);
    let mut line = String::new();
    socket.read_line(&mut line).await.ok()?;
    let mut first = line.split_whitespace().map(str::to_owned);
    (asked.method, asked.target) = (first.next()?, first.next()?);
    loop {
        line.clear();
        socket.read_line(&mut line).await.ok()?;
        let Some((name, value)) = line.trim_end().split_once(": ") else { break };
        match name.to_ascii_lowercase().as_str() {
            "host" => asked.host = value.to_owned(),
            "content-length" => length = value.parse().unwrap(),
            "x-amz-security-token" => asked.token = value.to_owned(),
            "if-none-match" => asked.is_create = value == "*",
            "authorization" => {
                let key = value.split_once("Credential=").and_then(|(_, rest)| rest.split_once('/'));
                asked.key_id = key.map(|(key, _)| key.to_owned()).unwrap_or_default();
            }
            _ => {}
        }
    }
    let mut body = vec![0; length];
    socket.read_exact(&mut body).await.ok()?;
    Some(asked)
}

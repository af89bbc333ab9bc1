//! Web servers of a test, on loopback. They keep what they were asked.

use std::future::ready;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// A request as it came.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Asked {
    /// Path and query.
    pub target: String,
    /// The header `Authorization`.
    pub secret: Option<String>,
}

/// Ended when dropped.
pub struct Server {
    pub url: String,
    asked: Arc<Mutex<Vec<Asked>>>,
    _serving: JoinSet<()>,
}

impl Server {
    /// `answer` gets path and query of a request, and how many came before.
    pub async fn start(answer: impl Fn(&str, usize) -> Response + Clone + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let asked = Arc::new(Mutex::new(Vec::new()));
        let seen = asked.clone();
        let router = Router::new().fallback(move |request: Request| {
            let target = request.uri().to_string();
            let secret = request.headers().get("authorization").map(|value| value.to_str().unwrap().to_owned());
            let mut seen = seen.lock().unwrap();
            let response = answer(&target, seen.len());
            seen.push(Asked { target, secret });
            ready(response)
        });
        let mut serving = JoinSet::new();
        serving.spawn(async move { axum::serve(listener, router).await.unwrap() });
        Self { url, asked, _serving: serving }
    }

    /// What it was asked so far, in order.
    pub fn asked(&self) -> Vec<Asked> {
        self.asked.lock().unwrap().clone()
    }
}

pub fn json(text: impl Into<String>) -> Response {
    ([("content-type", "application/json")], text.into()).into_response()
}

/// An answer with another status than 200, and a header.
pub fn status(code: u16, header: (&'static str, String), text: &str) -> Response {
    (StatusCode::from_u16(code).unwrap(), [header], text.to_owned()).into_response()
}

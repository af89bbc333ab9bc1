//! Whether the sender of a request may read pages and metrics, where the cluster requires tokens. The masters know the
//! tokens, so this worker asks them. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::{MatchedPath, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use lake_http::{Remote, refusal_in_text, status_of};
use lake_proto::masters::Masters;
use lake_proto::v1::ListRequest;
use lake_proto::v1::submissions_client::SubmissionsClient;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_security::calls::{Rule, rule};
use lake_security::dial::Dialer;
use lake_security::token::Token;
use parking_lot::Mutex;
use tonic::transport::Channel;

use crate::membership::Membership;

/// How long a leader is looked for.
const TIME_LIMIT: Duration = Duration::from_secs(5);
/// For so long the masters are not asked again. A token that is revoked counts here no longer than that.
const REMEMBERED: Duration = Duration::from_secs(30);

/// Cheap to clone; clones remember the same tokens.
#[derive(Clone)]
pub struct Gate {
    membership: Membership,
    master_url: String,
    /// Whether tokens may come without TLS from other hosts.
    takes_plain_requests: bool,
    /// Tokens that may read, by their digest.
    readers: Arc<Mutex<BTreeMap<String, Instant>>>,
}

impl Gate {
    /// Asks these masters, when the cluster wants certificates.
    pub fn new(membership: Membership, master_url: String, takes_plain_requests: bool) -> Self {
        Self { membership, master_url, takes_plain_requests, readers: Arc::default() }
    }

    async fn check(&self, headers: &HeaderMap, remote: Option<Remote>) -> Result<(), Fault> {
        let is_private = remote.is_some_and(Remote::is_private);
        if !is_private && !self.takes_plain_requests {
            let message = "a token would cross the network in clear: read logs through a master, or start the worker with \
                           --webui-cert and --webui-key, or with --webui-plain where another network layer encrypts";
            return Err(Fault::new(ErrorClass::Denied, "plain-token", message));
        }
        let shown = headers.get(header::AUTHORIZATION).and_then(|shown| shown.to_str().ok()).ok_or_else(|| {
            let message = "pages of workers need the header 'Authorization: Bearer TOKEN'; the masters show the same logs \
                           after a sign-in";
            Fault::new(ErrorClass::Denied, ErrorCode::TokenMissing, message)
        })?;
        let token = Token::of_authorization(shown)?;
        let digest = token.digest();
        self.readers.lock().retain(|_, since| since.elapsed() < REMEMBERED);
        if self.readers.lock().contains_key(&digest) {
            return Ok(());
        }
        let masters = Masters::new(&self.master_url, TIME_LIMIT)?.by(Dialer::with_token(token)?.way());
        // What a token with the role view may do, and no weaker one.
        let list =
            |channel: Channel| async move { SubmissionsClient::new(channel).list(ListRequest { limit: 1 }).await };
        masters.call(list).await?;
        self.readers.lock().insert(digest, Instant::now());
        Ok(())
    }
}

/// Lets a request through when its sender may make it.
pub(super) async fn admit(State(gate): State<Gate>, request: Request, next: Next) -> Response {
    let path = request.extensions().get::<MatchedPath>().map_or("/", MatchedPath::as_str);
    let is_for_anyone = rule(&format!("GET {path}")) == Some(Rule::Anyone);
    if is_for_anyone || !gate.membership.is_guarded() {
        return next.run(request).await;
    }
    let (headers, remote) = (request.headers().clone(), request.extensions().get::<Remote>().copied());
    match gate.check(&headers, remote).await {
        Ok(()) => next.run(request).await,
        Err(fault) => {
            let status = match fault.class {
                ErrorClass::Denied => StatusCode::UNAUTHORIZED,
                class => status_of(class),
            };
            refusal_in_text(request.uri(), status, &fault)
        }
    }
}

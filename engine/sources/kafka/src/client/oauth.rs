//! Tokens by OAuth's grant of client credentials (RFC 6749, section 4.4). Edge.

use std::time::{Duration, Instant};

use lake_engine_base::Result;
use lake_engine_stores::http::{client, trust};
use lake_engine_stores::{Login, TokenEndpoint};
use lake_proto::visible::one_line;
use serde_json::Value;
use tokio::sync::Mutex;
use url::Url;

use super::errors::{denied, invalid, unavailable};

/// For a token whose answer names none.
const DEFAULT_LIFETIME: Duration = Duration::from_secs(60);

/// The latest token, and until when it is used. Connections that open together wait for one request.
#[derive(Default)]
pub(super) struct TokenCache(Mutex<Option<(String, Instant)>>);

impl TokenCache {
    pub(super) async fn get(&self, login: &Login, endpoint: &TokenEndpoint) -> Result<String> {
        let mut latest = self.0.lock().await;
        if let Some((token, _)) = latest.as_ref().filter(|(_, until)| Instant::now() < *until) {
            return Ok(token.clone());
        }
        let asked = Instant::now();
        let (token, lifetime) = request_token(login, endpoint).await?;
        *latest = asked.checked_add(lifetime / 2).map(|until| (token.clone(), until));
        Ok(token)
    }
}

async fn request_token(login: &Login, endpoint: &TokenEndpoint) -> Result<(String, Duration)> {
    let url = Url::parse(&endpoint.url).map_err(|error| invalid(format!("the token endpoint is no URL: {error}")))?;
    client::check(&endpoint.access, &url, "name the token endpoint of the provider")?;
    let mut form = vec![("grant_type", "client_credentials")];
    form.extend(endpoint.scope.as_deref().map(|scope| ("scope", scope)));
    let request = client::client(&endpoint.access)?.post(url.clone()).basic_auth(&login.user, Some(&login.password));
    let unanswered = |error: reqwest::Error| client::unanswered(&url, &error);
    let response = request.form(&form).send().await.map_err(unanswered)?;
    let (status, shown) = (response.status(), trust::shown(&url));
    let may_pass = client::is_retryable(status.as_u16(), response.headers());
    let body: Value = serde_json::from_slice(&response.bytes().await.map_err(unanswered)?).unwrap_or_default();
    if may_pass {
        return Err(unavailable(format!("the token endpoint {shown} answers {status}")));
    }
    let Some(token) = body.get("access_token").and_then(Value::as_str).filter(|_| status.is_success()) else {
        let reason = body.get("error").and_then(Value::as_str).unwrap_or(status.as_str());
        return Err(denied(format!(
            "{shown} gives no token: {}; check the client's id, secret and scope",
            one_line(reason)
        )));
    };
    // Some providers send the number as a string.
    let seconds = body.get("expires_in").and_then(|value| value.as_u64().or_else(|| value.as_str()?.parse().ok()));
    Ok((token.to_owned(), seconds.map_or(DEFAULT_LIFETIME, Duration::from_secs)))
}

//! The provider: its addresses and keys, which tokens it has signed, and the two steps of the code flow. Edge.

use std::sync::Arc;
use std::time::{Duration, Instant};

use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, DecodingKey, Validation, decode, decode_header};
use lake_proto::visible::one_line;
use lake_proto::{ErrorClass, Fault};
use oauth2::basic::BasicClient;
use oauth2::{AuthUrl, ClientId, CsrfToken, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, Scope};
use reqwest::StatusCode;
use reqwest::header::ACCEPT;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::Mutex;
use url::{Url, form_urlencoded};

use crate::claims::{are_complete, complete};
use crate::settings::protected_url;
use crate::{Settings, Subject, refused};

const REQUEST_LIMIT: Duration = Duration::from_secs(10);
/// A key that the provider has withdrawn counts for so long.
const KEYS_VALID_FOR: Duration = Duration::from_secs(600);
/// Tokens with unknown keys must not make requests to the provider at the rate of a stranger.
const REFETCH_AFTER: Duration = Duration::from_secs(5);
/// For clocks that differ.
const LEEWAY_S: u64 = 30;

/// Nothing is asked of it before the first token comes, so a daemon starts while it is away.
#[derive(Debug)]
pub struct Provider {
    settings: Settings,
    cache: Mutex<Cache>,
}

#[derive(Debug, Default)]
struct Cache {
    metadata: Option<Arc<Metadata>>,
    last_failure: Option<(Instant, Fault)>,
}

#[derive(Debug)]
struct Metadata {
    fetched: Instant,
    authorization: Url,
    token: Url,
    user_info: Option<Url>,
    keys: Vec<Jwk>,
}

/// Whom a token must be meant for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Audience {
    Ours,
    /// For one that the provider has handed to this daemon itself.
    Any,
}

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    userinfo_endpoint: Option<String>,
    jwks_uri: String,
}

#[derive(Deserialize)]
struct KeySet {
    keys: Vec<Value>,
}

/// Other members are not read, because providers disagree on their types.
#[derive(Default, Deserialize)]
#[serde(default)]
struct TokenResponse {
    id_token: Option<String>,
    access_token: String,
    error: Option<String>,
    error_description: String,
}

/// Whether a text has the form of a signed token, so that it is no password.
pub fn is_token(text: &str) -> bool {
    text.starts_with("eyJ") && text.split('.').count() == 3
}

impl Provider {
    /// The one that the operator has named.
    pub fn new(settings: Settings) -> Self {
        Self { settings, cache: Mutex::default() }
    }

    /// What its tokens mean.
    pub const fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Whom a token stands for.
    ///
    /// # Errors
    /// `denied` (code `sign-on`) for one that is forged, over, or meant for another program; `unavailable` without the keys.
    pub async fn verify(&self, token: &str) -> Result<Subject, Fault> {
        Subject::from_claims(&self.claims(token, Audience::Ours).await?, &self.settings)
    }

    /// Where a browser signs on. The challenge is also the nonce, which ties the token to its verifier at providers without PKCE.
    pub(crate) async fn authorization_url(&self, redirect: Url, state: &str, challenge: &str) -> Result<Url, Fault> {
        let endpoint = AuthUrl::from_url(self.metadata(KEYS_VALID_FOR).await?.authorization.clone());
        let scopes = self.settings.scopes.clone().unwrap_or_else(|| vec!["email".to_owned(), "profile".to_owned()]);
        let client = BasicClient::new(ClientId::new(self.settings.client_id.clone()));
        let client = client.set_redirect_uri(RedirectUrl::from_url(redirect)).set_auth_uri(endpoint);
        let request =
            client.authorize_url(|| CsrfToken::new(state.to_owned())).add_scope(Scope::new("openid".to_owned()));
        let request = request.add_scopes(scopes.into_iter().map(Scope::new)).add_extra_param("nonce", challenge);
        Ok(request
            .add_extra_param("code_challenge", challenge)
            .add_extra_param("code_challenge_method", "S256")
            .url()
            .0)
    }

    /// The ID token for a code, and whom it stands for.
    pub(crate) async fn exchange(
        &self,
        redirect: Url,
        code: String,
        verifier: String,
    ) -> Result<(Subject, String), Fault> {
        // The library panics at another length.
        if !(43..=128).contains(&verifier.len()) {
            return Err(refused("the sign-on has no verifier: begin it again"));
        }
        let nonce = PkceCodeChallenge::from_code_verifier_sha256(&PkceCodeVerifier::new(verifier.clone()));
        let response = self.redeem(&redirect, &code, &verifier).await?;
        if let Some(error) = response.error {
            let why = one_line(format!("{error} {}", response.error_description).trim());
            return Err(refused(format!("the provider refuses the code: {why}")));
        }
        let token = response.id_token.ok_or_else(|| unavailable("it gives no ID token"))?;
        let mut claims = self.claims(&token, Audience::Ours).await?;
        if claims.get("nonce").and_then(Value::as_str) != Some(nonce.as_str()) {
            return Err(refused("the token is that of another sign-on: begin again"));
        }
        self.complete(&mut claims, &response.access_token).await?;
        Ok((Subject::from_claims(&claims, &self.settings)?, token))
    }

    async fn redeem(&self, redirect: &Url, code: &str, verifier: &str) -> Result<TokenResponse, Fault> {
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("code_verifier", verifier),
            ("redirect_uri", redirect.as_str()),
        ];
        let endpoint = self.metadata(KEYS_VALID_FOR).await?.token.clone();
        let mut request = http_client()?.post(endpoint).header(ACCEPT, "application/json");
        // RFC 6749, section 2.3.1.
        let encoded = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
        match self.settings.secret()? {
            Some(secret) => request = request.basic_auth(encoded(&self.settings.client_id), Some(encoded(&secret))),
            None => form.push(("client_id", &self.settings.client_id)),
        }
        let body = async { request.form(&form).send().await?.bytes().await };
        let body = body.await.map_err(|error| unavailable(&error.to_string()))?;
        serde_json::from_slice(&body).map_err(|_| unavailable("its token endpoint does not answer with JSON"))
    }

    /// Keycloak has roles only in its access token, and Okta has groups only at the endpoint UserInfo (OIDC Core, section 5.4).
    async fn complete(&self, claims: &mut Value, access_token: &str) -> Result<(), Fault> {
        if !are_complete(claims, &self.settings)
            && let Ok(others) = self.claims(access_token, Audience::Any).await
        {
            complete(claims, others);
        }
        if !are_complete(claims, &self.settings) {
            complete(claims, self.user_info(access_token).await?);
        }
        Ok(())
    }

    /// Null where the provider tells nothing there. An outage is an error: the user would sign on without any groups.
    async fn user_info(&self, access_token: &str) -> Result<Value, Fault> {
        let Some(endpoint) = self.metadata(KEYS_VALID_FOR).await?.user_info.clone() else { return Ok(Value::Null) };
        let failed = |error: reqwest::Error| unavailable(&error.to_string());
        let response = http_client()?.get(endpoint).bearer_auth(access_token).send().await.map_err(failed)?;
        if response.status().is_client_error() && response.status() != StatusCode::TOO_MANY_REQUESTS {
            return Ok(Value::Null);
        }
        let body = response.error_for_status().map_err(failed)?.bytes().await.map_err(failed)?;
        Ok(serde_json::from_slice(&body).unwrap_or_default())
    }

    async fn claims(&self, token: &str, audience: Audience) -> Result<Value, Fault> {
        let wrong = |why: &dyn std::fmt::Display| refused(format!("the token does not count ({why}): sign on again"));
        let header = decode_header(token).map_err(|error| wrong(&error))?;
        // With these a public key would be taken for a shared secret.
        if matches!(header.alg, Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512) {
            return Err(wrong(&"it is not signed with a key of the provider"));
        }
        let mut validation = Validation::new(header.alg);
        validation.set_issuer(&[&self.settings.issuer]);
        validation.set_audience(&Vec::from_iter(self.settings.audiences.iter().chain([&self.settings.client_id])));
        validation.validate_aud = audience == Audience::Ours;
        validation.set_required_spec_claims(if validation.validate_aud {
            &["exp", "iss", "aud"]
        } else {
            &["exp", "iss"]
        });
        (validation.validate_nbf, validation.leeway) = (true, LEEWAY_S);
        let is_named = |key: &&Jwk| header.kid.is_none() || key.common.key_id == header.kid;
        let mut metadata = self.metadata(KEYS_VALID_FOR).await?;
        if !metadata.keys.iter().any(|key| is_named(&key)) {
            metadata = self.metadata(REFETCH_AFTER).await?;
        }
        let mut refusal = wrong(&"the provider does not have its key");
        for key in metadata.keys.iter().filter(is_named) {
            match DecodingKey::from_jwk(key).and_then(|key| decode::<Value>(token, &key, &validation)) {
                Ok(decoded) => return Ok(decoded.claims),
                Err(error) => refusal = wrong(&error),
            }
        }
        Err(refusal)
    }

    async fn metadata(&self, max_age: Duration) -> Result<Arc<Metadata>, Fault> {
        let mut cache = self.cache.lock().await;
        if let Some(known) = cache.metadata.as_ref().filter(|known| known.fetched.elapsed() < max_age) {
            return Ok(known.clone());
        }
        if let Some((_, fault)) = cache.last_failure.as_ref().filter(|(since, _)| since.elapsed() < REFETCH_AFTER) {
            return Err(fault.clone());
        }
        match self.fetch().await {
            Ok(metadata) => Ok(cache.metadata.insert(Arc::new(metadata)).clone()),
            Err(fault) => Err(cache.last_failure.insert((Instant::now(), fault)).1.clone()),
        }
    }

    async fn fetch(&self) -> Result<Metadata, Fault> {
        let (client, issuer) = (http_client()?, &self.settings.issuer);
        let found: Discovery =
            get(&client, &format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'))).await?;
        if found.issuer != *issuer {
            return Err(unavailable(&format!(
                "it calls itself '{}', so write exactly that as the issuer",
                found.issuer
            )));
        }
        let KeySet { keys } = get(&client, &found.jwks_uri).await?;
        let endpoint = |url: &str| protected_url(url).map_err(|why| unavailable(&why));
        Ok(Metadata {
            fetched: Instant::now(),
            authorization: endpoint(&found.authorization_endpoint)?,
            token: endpoint(&found.token_endpoint)?,
            user_info: found.userinfo_endpoint.and_then(|url| protected_url(&url).ok()),
            // A set may have keys of kinds that sign nothing.
            keys: keys.into_iter().filter_map(|key| serde_json::from_value(key).ok()).collect(),
        })
    }
}

/// It follows no redirect, which could lead a code or a secret elsewhere.
pub(crate) fn http_client() -> Result<reqwest::Client, Fault> {
    let client = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).timeout(REQUEST_LIMIT).build();
    client.map_err(|error| Fault::internal(format!("no HTTP client: {error}")))
}

async fn get<T: DeserializeOwned>(client: &reqwest::Client, url: &str) -> Result<T, Fault> {
    let url = protected_url(url).map_err(|why| unavailable(&why))?;
    let body = async { client.get(url.clone()).send().await?.error_for_status()?.bytes().await };
    let body = body.await.map_err(|error| unavailable(&error.to_string()))?;
    serde_json::from_slice(&body).map_err(|error| unavailable(&format!("{url}: {error}")))
}

fn unavailable(why: &str) -> Fault {
    Fault::new(
        ErrorClass::Unavailable,
        "sign-on-provider",
        format!("the provider of single sign-on cannot be used: {why}"),
    )
}

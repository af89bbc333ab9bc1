//! The provider: its addresses and keys, which tokens it has signed, and the two steps of the code flow. Edge.

use std::sync::Arc;
use std::time::{Duration, Instant};

use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, DecodingKey, Validation, decode, decode_header};
use lake_proto::{ErrorClass, Fault};
use oauth2::basic::{
    BasicErrorResponse, BasicRevocationErrorResponse, BasicTokenIntrospectionResponse, BasicTokenType,
};
use oauth2::{
    AuthUrl, AuthorizationCode, ClientId, ClientSecret, CsrfToken, ExtraTokenFields, PkceCodeChallenge,
    PkceCodeVerifier, RedirectUrl, RequestTokenError, Scope, StandardRevocableToken, StandardTokenResponse, TokenUrl,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::Mutex;
use url::Url;

use crate::settings::protected_url;
use crate::{Settings, Subject, refused};

const REQUEST_LIMIT: Duration = Duration::from_secs(10);
/// A key that the provider has withdrawn counts for so long.
const KEYS_VALID_FOR: Duration = Duration::from_secs(600);
/// Tokens with unknown keys must not make requests to the provider at the rate of a stranger.
const REFETCH_AFTER: Duration = Duration::from_secs(5);
/// For clocks that differ.
const LEEWAY_S: u64 = 30;

type Client = oauth2::Client<
    BasicErrorResponse,
    StandardTokenResponse<IdToken, BasicTokenType>,
    BasicTokenIntrospectionResponse,
    StandardRevocableToken,
    BasicRevocationErrorResponse,
>;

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
    keys: Vec<Jwk>,
}

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
}

#[derive(Deserialize)]
struct KeySet {
    keys: Vec<Value>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct IdToken {
    id_token: String,
}

impl ExtraTokenFields for IdToken {}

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
        Subject::from_claims(&self.claims(token).await?, &self.settings)
    }

    /// Where a browser signs on. The challenge is also the nonce, which ties the token to its verifier at providers without PKCE.
    pub(crate) async fn authorization_url(&self, redirect: Url, state: &str, challenge: &str) -> Result<Url, Fault> {
        let endpoint = AuthUrl::from_url(self.metadata(KEYS_VALID_FOR).await?.authorization.clone());
        let scopes = self.settings.scopes.clone().unwrap_or_else(|| vec!["email".to_owned(), "profile".to_owned()]);
        let client = self.client(redirect).set_auth_uri(endpoint);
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
        let verifier = PkceCodeVerifier::new(verifier);
        let nonce = PkceCodeChallenge::from_code_verifier_sha256(&verifier);
        let mut client = self.client(redirect);
        if let Some(secret) = self.settings.secret()? {
            client = client.set_client_secret(ClientSecret::new(secret));
        }
        let client = client.set_token_uri(TokenUrl::from_url(self.metadata(KEYS_VALID_FOR).await?.token.clone()));
        let request = client.exchange_code(AuthorizationCode::new(code)).set_pkce_verifier(verifier);
        let token = match request.request_async(&http_client()?).await {
            Ok(response) => response.extra_fields().id_token.clone(),
            Err(RequestTokenError::ServerResponse(why)) => {
                return Err(refused(format!("the provider refuses the code: {why}")));
            }
            Err(error) => return Err(unavailable(&error.to_string())),
        };
        let claims = self.claims(&token).await?;
        if claims.get("nonce").and_then(Value::as_str) != Some(nonce.as_str()) {
            return Err(refused("the token is that of another sign-on: begin again"));
        }
        Ok((Subject::from_claims(&claims, &self.settings)?, token))
    }

    fn client(&self, redirect: Url) -> Client {
        Client::new(ClientId::new(self.settings.client_id.clone())).set_redirect_uri(RedirectUrl::from_url(redirect))
    }

    async fn claims(&self, token: &str) -> Result<Value, Fault> {
        let wrong = |why: &dyn std::fmt::Display| refused(format!("the token does not count ({why}): sign on again"));
        let header = decode_header(token).map_err(|error| wrong(&error))?;
        // With these a public key would be taken for a shared secret.
        if matches!(header.alg, Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512) {
            return Err(wrong(&"it is not signed with a key of the provider"));
        }
        let mut validation = Validation::new(header.alg);
        validation.set_issuer(&[&self.settings.issuer]);
        validation.set_audience(&Vec::from_iter(self.settings.audiences.iter().chain([&self.settings.client_id])));
        validation.set_required_spec_claims(&["exp", "iss", "aud"]);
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

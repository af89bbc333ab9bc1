//! Logins by PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628). Edge.

use std::num::NonZeroU32;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kafka_protocol::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest};
use kafka_protocol::protocol::StrBytes;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Login;
use lake_job::Mechanism;
use lake_proto::visible::one_line;
use ring::{digest, hmac, pbkdf2};
use uuid::Uuid;

use super::connection::Connection;
use super::errors::{denied, invalid};
use super::oauth::TokenCache;

/// Kafka allows 4,096 to 16,384. Fewer would make the proof easy to crack, and many more would block a thread.
const SCRAM_ITERATIONS: std::ops::RangeInclusive<u32> = 4096..=100_000;
const SHA_256: ScramHash = (hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256);
const SHA_512: ScramHash = (hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512);

type ScramHash = (hmac::Algorithm, pbkdf2::Algorithm);

pub(super) struct Authenticator {
    login: Login,
    tokens: TokenCache,
}

impl Authenticator {
    pub(super) fn new(login: Login) -> Self {
        Self { login, tokens: TokenCache::default() }
    }

    /// Returns how long the login lasts, if the broker sets a limit.
    pub(super) async fn log_in(&self, connection: &mut Connection) -> Result<Option<Duration>> {
        let Login { user, password, mechanism, .. } = &self.login;
        let name = match mechanism {
            Mechanism::Plain => "PLAIN",
            Mechanism::ScramSha256 => "SCRAM-SHA-256",
            Mechanism::ScramSha512 => "SCRAM-SHA-512",
            Mechanism::OAuthBearer => "OAUTHBEARER",
        };
        let request = SaslHandshakeRequest::default().with_mechanism(StrBytes::from_static_str(name));
        let response = connection.send(&request, 1..=1).await?;
        if response.error_code != 0 {
            let offered: Vec<&str> = response.mechanisms.iter().map(StrBytes::as_str).collect();
            let offered = if offered.is_empty() { "no login".to_owned() } else { offered.join(", ") };
            let address = &connection.address;
            return Err(denied(format!(
                "{address} does not take the mechanism {name}; it takes {}",
                one_line(&offered)
            )));
        }
        let last = match mechanism {
            Mechanism::Plain => authenticate(connection, format!("\0{user}\0{password}")).await?,
            Mechanism::ScramSha256 => self.scram(connection, SHA_256).await?,
            Mechanism::ScramSha512 => self.scram(connection, SHA_512).await?,
            Mechanism::OAuthBearer => self.bearer(connection).await?,
        };
        Ok(u64::try_from(last.session_lifetime_ms).ok().filter(|ms| *ms > 0).map(Duration::from_millis))
    }

    async fn scram(&self, connection: &mut Connection, hash: ScramHash) -> Result<SaslAuthenticateResponse> {
        let user = self.login.user.replace('=', "=3D").replace(',', "=2C");
        let first = format!("n={user},r={}", Uuid::new_v4().simple());
        let challenge = authenticate(connection, format!("n,,{first}")).await?.auth_bytes;
        let proof = scram_proof(hash, &self.login.password, &first, &String::from_utf8_lossy(&challenge));
        let (last, signature) = proof.ok_or_else(|| refusal(connection, "its challenge is not valid"))?;
        let response = authenticate(connection, last).await?;
        if !response.auth_bytes.starts_with(signature.as_bytes()) {
            return Err(refusal(connection, "it has not proved that it knows the password"));
        }
        Ok(response)
    }

    async fn bearer(&self, connection: &mut Connection) -> Result<SaslAuthenticateResponse> {
        let endpoint = self.login.token_endpoint.as_ref();
        let endpoint = endpoint.ok_or_else(|| invalid("OAUTHBEARER needs a token endpoint".to_owned()))?;
        let mut message = format!("n,,\x01auth=Bearer {}\x01", Box::pin(self.tokens.get(&self.login, endpoint)).await?);
        for (name, value) in &endpoint.extensions {
            message.push_str(&format!("{name}={value}\x01"));
        }
        let response = authenticate(connection, message + "\x01").await?;
        // A broker that refuses a token says why as a challenge.
        if !response.auth_bytes.is_empty() {
            let (address, reason) = (&connection.address, String::from_utf8_lossy(&response.auth_bytes));
            let remedy = "check the issuer, audience and scope that the brokers expect";
            return Err(denied(format!("{address} refuses the token: {}; {remedy}", one_line(&reason))));
        }
        Ok(response)
    }
}

async fn authenticate(connection: &mut Connection, message: String) -> Result<SaslAuthenticateResponse> {
    let response = connection.send(&SaslAuthenticateRequest::default().with_auth_bytes(message.into()), 0..=2).await?;
    if response.error_code != 0 {
        return Err(refusal(
            connection,
            response.error_message.as_ref().map_or("it gives no reason", StrBytes::as_str),
        ));
    }
    Ok(response)
}

fn refusal(connection: &Connection, reason: &str) -> EngineError {
    denied(format!(
        "the login at {} has failed: {}; check user, password and mechanism",
        connection.address,
        one_line(reason)
    ))
}

/// The client's last message, and the server's. Like Kafka, it does not normalize the password.
fn scram_proof((mac, derivation): ScramHash, password: &str, first: &str, challenge: &str) -> Option<(String, String)> {
    let attribute = |name: &str| challenge.split(',').find_map(|pair| pair.strip_prefix(name));
    let (_, own_nonce) = first.rsplit_once(",r=")?;
    let nonce = attribute("r=").filter(|nonce| nonce.starts_with(own_nonce))?;
    let iterations = attribute("i=")?.parse().ok().filter(|count| SCRAM_ITERATIONS.contains(count))?;
    let (salt, mut salted) = (STANDARD.decode(attribute("s=")?).ok()?, vec![0; mac.digest_algorithm().output_len()]);
    pbkdf2::derive(derivation, NonZeroU32::new(iterations)?, &salt, password.as_bytes(), &mut salted);

    let sign = |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(mac, key), text.as_bytes());
    let (client_key, server_key) = (sign(&salted, "Client Key"), sign(&salted, "Server Key"));
    let last = format!("c=biws,r={nonce}");
    let transcript = format!("{first},{challenge},{last}");
    let signature = sign(digest::digest(mac.digest_algorithm(), client_key.as_ref()).as_ref(), &transcript);
    let proof: Vec<u8> = client_key.as_ref().iter().zip(signature.as_ref()).map(|(key, byte)| key ^ byte).collect();
    let expected = STANDARD.encode(sign(server_key.as_ref(), &transcript));
    Some((format!("{last},p={}", STANDARD.encode(proof)), format!("v={expected}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_challenge_with_another_nonce_or_few_iterations_gets_no_proof() {
        let proof = |challenge: &str| scram_proof(SHA_256, "secret", "n=ann,r=abc", challenge);
        assert!(proof("r=abcdef,s=c2FsdA==,i=4096").is_some_and(|(last, _)| last.starts_with("c=biws,r=abcdef,p=")));
        for challenge in ["r=xbcdef,s=c2FsdA==,i=4096", "r=abcdef,s=c2FsdA==,i=1", "r=abcdef,i=4096", ""] {
            assert_eq!(proof(challenge), None, "{challenge}");
        }
    }
}

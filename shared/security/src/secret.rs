//! Bytes that are never printed, from the system's source of chance. Edge.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use lake_proto::Fault;
use ring::rand::{SecureRandom, SystemRandom};
use ring::{digest, hmac};

/// 32 bytes that only their owner knows.
#[derive(Clone)]
pub struct Secret([u8; 32]);

impl Secret {
    /// A fresh one.
    ///
    /// # Errors
    /// `internal` when the system gives no random bytes.
    pub fn random() -> Result<Self, Fault> {
        Ok(Self(random()?))
    }

    /// One that was stored or sent.
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// Its bytes, to be stored or sent.
    pub const fn reveal(&self) -> &[u8; 32] {
        &self.0
    }

    /// Stands for the secret where it must not be known. It cannot be guessed back, because the secret is random.
    pub fn digest(&self) -> String {
        encode(digest::digest(&digest::SHA256, &self.0).as_ref())
    }

    /// Whether this is the secret with this digest. The time that it takes says nothing about the digest.
    pub fn has_digest(&self, expected: &str) -> bool {
        // The comparison is that of the codes of both texts under a key that nobody else has.
        let key = hmac::Key::new(hmac::HMAC_SHA256, &self.0);
        let own = hmac::sign(&key, self.digest().as_bytes());
        hmac::verify(&key, expected.as_bytes(), own.as_ref()).is_ok()
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// Bytes that cannot be guessed.
pub(crate) fn random<const N: usize>() -> Result<[u8; N], Fault> {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).map_err(|_| Fault::internal("the system gives no random bytes"))?;
    Ok(bytes)
}

/// Bytes as they stand in tokens, files and the replicated log.
pub(crate) fn encode(bytes: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

/// The bytes of a text of [`encode`].
pub(crate) fn decode_all(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text).ok()
}

/// The bytes of a text of [`encode`], when they are so many.
pub(crate) fn decode<const N: usize>(text: &str) -> Option<[u8; N]> {
    decode_all(text)?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_has_its_own_digest_alone() {
        let (one, other) = (Secret::random().unwrap(), Secret::random().unwrap());
        assert!(one.has_digest(&one.digest()));
        for wrong in [other.digest().as_str(), "", &one.digest()[1..]] {
            assert!(!one.has_digest(wrong), "{wrong}");
        }
    }

    #[test]
    fn a_secret_is_not_in_what_is_logged_of_it() {
        let secret = Secret::from_bytes([7; 32]);
        let logged = format!("{secret:?}");
        assert!(!logged.contains('7') && !logged.contains(&encode(&[7; 32])), "{logged}");
    }
}

//! Secrets of the cluster inside the replicated log, sealed under a key that is in no log, snapshot or backup of it. Edge:
//! each seal has a random number.

use lake_proto::{ErrorClass, Fault};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use crate::secret::{Secret, random};

/// Seals `plain`. `purpose` must be given again to open it, so that one sealed text cannot take the place of another.
///
/// # Errors
/// `internal` when the system gives no random bytes.
pub fn seal(cluster_key: &Secret, purpose: &str, plain: &[u8]) -> Result<Vec<u8>, Fault> {
    let number: [u8; NONCE_LEN] = random()?;
    let mut sealed = plain.to_vec();
    key(cluster_key)?
        .seal_in_place_append_tag(Nonce::assume_unique_for_key(number), Aad::from(purpose.as_bytes()), &mut sealed)
        .map_err(|_| Fault::internal(format!("the {purpose} cannot be sealed")))?;
    Ok([number.as_slice(), &sealed].concat())
}

/// What [`seal`] has sealed under this key, for this purpose.
///
/// # Errors
/// `denied` for another key or purpose, and for damaged bytes.
pub fn open(cluster_key: &Secret, purpose: &str, sealed: &[u8]) -> Result<Vec<u8>, Fault> {
    let damaged = || {
        let message = format!(
            "the {purpose} cannot be opened with the cluster key of this master; give it the file security/cluster.key of a \
             master that leads, or let it join again"
        );
        Fault::new(ErrorClass::Denied, "cluster-key", message)
    };
    let (number, text) = sealed.split_at_checked(NONCE_LEN).ok_or_else(damaged)?;
    let number = Nonce::try_assume_unique_for_key(number).map_err(|_| damaged())?;
    let mut text = text.to_vec();
    let plain = key(cluster_key)?.open_in_place(number, Aad::from(purpose.as_bytes()), &mut text);
    plain.map(|plain| plain.to_vec()).map_err(|_| damaged())
}

fn key(cluster_key: &Secret) -> Result<LessSafeKey, Fault> {
    let key = UnboundKey::new(&AES_256_GCM, cluster_key.reveal());
    key.map(LessSafeKey::new).map_err(|_| Fault::internal("the cluster key has another length"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sealed_text_opens_with_its_key_and_purpose_alone() {
        let (own, other) = (Secret::random().unwrap(), Secret::random().unwrap());
        let sealed = seal(&own, "key", b"plain").unwrap();
        assert_eq!(open(&own, "key", &sealed).unwrap(), b"plain");
        assert!(!sealed.windows(5).any(|part| part == b"plain"));
        assert_ne!(seal(&own, "key", b"plain").unwrap(), sealed, "two seals have two numbers");
        let mut changed = sealed.clone();
        changed[NONCE_LEN] ^= 1;
        for (key, purpose, sealed) in [
            (&other, "key", sealed.as_slice()),
            (&own, "other", sealed.as_slice()),
            (&own, "key", changed.as_slice()),
            (&own, "key", &sealed[..NONCE_LEN + 3]),
            (&own, "key", &sealed[..0]),
        ] {
            assert_eq!(open(key, purpose, sealed).unwrap_err().code, "cluster-key");
        }
    }
}

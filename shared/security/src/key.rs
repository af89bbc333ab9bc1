//! Keys of processes, and the request for a certificate: the public key, signed with the private one. Edge: makes keys.
//!
//! A request has no other field. So it cannot ask for a name, or to be an authority, and nothing of it needs a parser.

use lake_proto::{ErrorClass, Fault};
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PublicKeyData, SignatureAlgorithm, SigningKey};
use ring::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};
use rustls::pki_types::PrivatePkcs8KeyDer;

/// What is signed begins with it, so that no other signature of the key is a request.
const CONTEXT: &[u8] = b"lake request for a certificate 1\0";
/// An uncompressed point of P-256.
const POINT_LENGTH: usize = 65;

/// A private key on P-256, with its public one.
pub struct Key(KeyPair);

/// A public key whose owner has shown that the private one is theirs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProvenKey(Vec<u8>);

/// What a process sends to get a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyRequest {
    /// An uncompressed point of P-256.
    pub public_key: Vec<u8>,
    /// Of the public key, by the private one.
    pub signature: Vec<u8>,
}

impl Key {
    /// A fresh key.
    ///
    /// # Errors
    /// `internal` when the system gives no random bytes.
    pub fn generate() -> Result<Self, Fault> {
        KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
            .map(Self)
            .map_err(|error| Fault::internal(format!("a key cannot be made: {error}")))
    }

    /// A key that [`Self::to_bytes`] has written.
    ///
    /// # Errors
    /// `internal` for other bytes.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, Fault> {
        KeyPair::from_pkcs8_der_and_sign_algo(&PrivatePkcs8KeyDer::from(bytes), &PKCS_ECDSA_P256_SHA256)
            .map(Self)
            .map_err(|error| Fault::internal(format!("a stored private key cannot be read: {error}")))
    }

    /// The private key as PKCS#8: a secret.
    pub fn to_bytes(&self) -> Vec<u8> {
        self.0.serialize_der()
    }

    /// The request for a certificate of this key.
    ///
    /// # Errors
    /// `internal` when it cannot be signed.
    pub fn request(&self) -> Result<KeyRequest, Fault> {
        let public_key = self.0.public_key_raw().to_vec();
        let signature = self.0.sign(&signed(&public_key));
        let signature = signature.map_err(|error| Fault::internal(format!("a request cannot be signed: {error}")))?;
        Ok(KeyRequest { public_key, signature })
    }

    pub(crate) const fn pair(&self) -> &KeyPair {
        &self.0
    }
}

impl KeyRequest {
    /// The key, when its owner has signed the request.
    ///
    /// # Errors
    /// `invalid-job` for another kind of key or signature.
    pub fn verify(self) -> Result<ProvenKey, Fault> {
        let message = signed(&self.public_key);
        let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, &self.public_key);
        if self.public_key.len() != POINT_LENGTH || key.verify(&message, &self.signature).is_err() {
            let message = "the request for a certificate is not signed with its own key on P-256";
            return Err(Fault::new(ErrorClass::InvalidJob, "key-request", message));
        }
        Ok(ProvenKey(self.public_key))
    }
}

impl PublicKeyData for ProvenKey {
    fn der_bytes(&self) -> &[u8] {
        &self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &PKCS_ECDSA_P256_SHA256
    }
}

fn signed(public_key: &[u8]) -> Vec<u8> {
    [CONTEXT, public_key].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_proves_its_own_key_and_no_other() {
        let (own, other) = (Key::generate().unwrap(), Key::generate().unwrap());
        let request = own.request().unwrap();
        assert_eq!(request.clone().verify().unwrap().der_bytes(), request.public_key);
        let stolen = KeyRequest { public_key: other.request().unwrap().public_key, ..request.clone() };
        let cut = KeyRequest { public_key: request.public_key[1..].to_vec(), ..request.clone() };
        let unsigned = KeyRequest { signature: Vec::new(), ..request };
        for wrong in [stolen, cut, unsigned, KeyRequest { public_key: Vec::new(), signature: Vec::new() }] {
            assert_eq!(wrong.verify().unwrap_err().code, "key-request");
        }
    }

    #[test]
    fn a_stored_key_is_the_same_key() {
        let key = Key::generate().unwrap();
        let again = Key::from_bytes(&key.to_bytes()).unwrap();
        assert_eq!(again.request().unwrap().public_key, key.request().unwrap().public_key);
        assert_eq!(Key::from_bytes(b"no key").err().unwrap().code, "internal");
    }
}

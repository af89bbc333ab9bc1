//! An authority as the replicated log has it: the certificate in clear, the key sealed. Edge: a seal has a random number.

use lake_proto::Fault;
use rustls::pki_types::CertificateDer;
use serde::{Deserialize, Serialize};

use crate::authority::{self, Authority};
use crate::key::Key;
use crate::seal::{open, seal};
use crate::secret::{Secret, decode, decode_all, encode};

const PURPOSE: &str = "key of the cluster's authority";

/// Text that is no secret for those who do not have the cluster key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stored {
    /// Id of the cluster.
    pub cluster: String,
    /// X.509 in DER, in base64url.
    pub certificate: String,
    /// PKCS#8 under the cluster key, in base64url.
    pub sealed_key: String,
    /// The one before it, when there was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former: Option<Former>,
}

/// The authority that another one has followed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Former {
    /// X.509 in DER, in base64url, as the next one.
    pub certificate: String,
    /// The present authority's key, signed by the former one.
    pub bridge: String,
    /// Some processes may still have certificates of it.
    pub is_trusted: bool,
    /// Grows with each change of the authorities.
    pub generation: u64,
}

impl Stored {
    /// This authority under this cluster key.
    ///
    /// # Errors
    /// `internal` when the system gives no random bytes.
    pub fn of(authority: &Authority, cluster_key: &Secret) -> Result<Self, Fault> {
        let former = authority.former().map(|former| Former {
            certificate: encode(&former.certificate),
            bridge: encode(&former.bridge),
            is_trusted: former.is_trusted,
            generation: 0,
        });
        Ok(Self {
            cluster: authority.cluster().to_owned(),
            certificate: encode(authority.certificate()),
            sealed_key: encode(&seal(cluster_key, PURPOSE, &authority.key().to_bytes())?),
            former,
        })
    }

    /// How often the authorities have changed, as a number that grows. 0 for the first one.
    pub fn generation(&self) -> u64 {
        self.former.as_ref().map_or(0, |former| former.generation)
    }

    /// The authority again.
    ///
    /// # Errors
    /// `denied` with another cluster key, `internal` for damaged text.
    pub fn open(&self, cluster_key: &Secret) -> Result<Authority, Fault> {
        let damaged = || Fault::internal("the stored authority of the cluster is damaged");
        let certificate = decode_all(&self.certificate).ok_or_else(damaged)?;
        let sealed = decode_all(&self.sealed_key).ok_or_else(damaged)?;
        let key = Key::from_bytes(&open(cluster_key, PURPOSE, &sealed)?)?;
        let former = match &self.former {
            Some(former) => Some(authority::Former {
                certificate: CertificateDer::from(decode_all(&former.certificate).ok_or_else(damaged)?),
                bridge: CertificateDer::from(decode_all(&former.bridge).ok_or_else(damaged)?),
                is_trusted: former.is_trusted,
            }),
            None => None,
        };
        Ok(Authority::restore(&self.cluster, certificate, key)?.after(former))
    }
}

/// A cluster key as its file has it.
pub fn key_to_text(key: &Secret) -> String {
    format!("{}\n", encode(key.reveal()))
}

/// The cluster key in the text of its file.
pub fn key_from_text(text: &str) -> Option<Secret> {
    decode(text.trim()).map(Secret::from_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_authority_comes_back_with_its_cluster_key_alone() {
        let (key, other) = (Secret::random().unwrap(), Secret::random().unwrap());
        let authority = Authority::found("c1", 1_800_000_000).unwrap();
        let stored = Stored::of(&authority, &key).unwrap();
        let read = key_from_text(&key_to_text(&key)).unwrap();
        assert_eq!(stored.open(&read).unwrap().pin(), authority.pin());
        let next = authority.successor(1_800_000_000).unwrap();
        assert_eq!(Stored::of(&next, &key).unwrap().open(&key).unwrap().chain(), next.chain());
        assert_eq!(stored.open(&other).unwrap_err().code, "cluster-key");
        assert!(key_from_text("short").is_none());
    }
}

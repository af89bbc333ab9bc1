//! A certificate with its key, on the way from the masters to a driver. Edge: makes keys.
//!
//! It travels on the encrypted stream of the driver's worker, and through the standard input of the driver's process. So it
//! is in no file, argument or variable. Only a PySpark program gets one in a file, which opens no secret of the cluster.

use lake_proto::Fault;
use lake_proto::channel::Way;
use rustls::pki_types::CertificateDer;
use serde::{Deserialize, Serialize};

use crate::authority::Authority;
use crate::credentials::Credentials;
use crate::dial::Dialer;
use crate::identity::{Identity, Kind};
use crate::key::Key;
use crate::secret::{decode_all, encode};
use crate::trust::Trust;

#[derive(Serialize, Deserialize)]
struct Bundle {
    certificate: String,
    authority: String,
    /// What is shown after the authority.
    #[serde(default)]
    bridges: Vec<String>,
    /// Authorities whose certificates count. Empty: `authority` alone.
    #[serde(default)]
    trusted: Vec<String>,
    key: String,
    /// Workers take calls with a certificate only.
    #[serde(default)]
    wants_certificates: bool,
}

/// How a process opens channels to the rest of its cluster.
#[derive(Debug, Clone, Default)]
pub struct Ways {
    /// To the masters.
    pub to_masters: Way,
    /// To the workers.
    pub to_workers: Way,
}

/// A fresh key for this process, with a certificate of its authority. Workers may want to see that, too.
///
/// # Errors
/// `internal` when the system gives no random bytes.
pub fn pack(authority: &Authority, identity: Identity, now_s: u64, wants_certificates: bool) -> Result<Vec<u8>, Fault> {
    let key = Key::generate()?;
    let certificate = authority.certify(identity, &key.request()?.verify()?, now_s)?;
    let bundle = Bundle {
        certificate: encode(&certificate),
        authority: encode(authority.certificate()),
        bridges: authority.chain().iter().skip(1).map(|bridge| encode(bridge)).collect(),
        trusted: authority.trusted().iter().map(|trusted| encode(trusted)).collect(),
        key: encode(&key.to_bytes()),
        wants_certificates,
    };
    serde_json::to_vec(&bundle).map_err(|error| Fault::internal(format!("a certificate has no JSON form: {error}")))
}

/// The ways of the process that got these bytes of [`pack`].
///
/// # Errors
/// `internal` for other bytes.
pub fn unpack(bytes: &[u8]) -> Result<Ways, Fault> {
    let damaged = || Fault::internal("the certificate that the worker passed on is damaged");
    let bundle: Bundle = serde_json::from_slice(bytes).map_err(|_| damaged())?;
    let part = |text: &str| decode_all(text).ok_or_else(damaged);
    let parts = |texts: &[String]| -> Result<Vec<CertificateDer<'static>>, Fault> {
        texts.iter().map(|text| part(text).map(CertificateDer::from)).collect()
    };
    let certificate = CertificateDer::from(part(&bundle.certificate)?);
    let authority = CertificateDer::from(part(&bundle.authority)?);
    let mut trusted = parts(&bundle.trusted)?;
    if trusted.is_empty() {
        trusted.push(authority.clone());
    }
    let chain = std::iter::once(authority).chain(parts(&bundle.bridges)?).collect();
    let credentials = Credentials::none();
    credentials.renew(certificate, chain, &Key::from_bytes(&part(&bundle.key)?)?)?;
    let trust = Trust::in_authorities(trusted);
    let to_workers = Dialer::new(&credentials, &trust, Kind::Worker)?;
    // They may begin to want certificates while this process runs.
    let to_workers = if bundle.wants_certificates { to_workers.way() } else { to_workers.way_or_clear() };
    Ok(Ways { to_masters: Dialer::new(&credentials, &trust, Kind::Master)?.way(), to_workers })
}

/// The way to the workers alone.
///
/// # Errors
/// As [`unpack`].
pub fn to_workers(bytes: &[u8]) -> Result<Way, Fault> {
    Ok(unpack(bytes)?.to_workers)
}

/// Whether these are bytes of [`pack`] from a cluster that has no channel in clear.
pub fn requires_tls(bytes: &[u8]) -> bool {
    serde_json::from_slice::<Bundle>(bytes).is_ok_and(|bundle| bundle.wants_certificates)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_driver_shows_its_certificate_to_masters_and_workers() {
        let authority = Authority::found("c1", 1_800_000_000).unwrap();
        let driver = Identity::Driver { id: "driver-1".parse().unwrap(), epoch: 7 };
        for wanted in [true, false] {
            let packed = pack(&authority, driver.clone(), 1_800_000_000, wanted).unwrap();
            assert_eq!(requires_tls(&packed), wanted);
            let ways = unpack(&packed).unwrap();
            assert_eq!((ways.to_masters.is_plain(), ways.to_workers.is_plain()), (false, false));
        }
        assert_eq!(unpack(b"{}").unwrap_err().code, "internal");
    }
}

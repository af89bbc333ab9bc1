//! The authority of a cluster: it signs the certificates of masters, workers and drivers. Edge: keys and numbers are random.

use std::fmt;
use std::time::Duration;

use lake_proto::Fault;
use lake_proto::point::certificate_life;
use rcgen::string::Ia5String;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, GeneralSubtree, IsCa,
    Issuer, KeyUsagePurpose, NameConstraints, SanType, SerialNumber,
};
use rustls::pki_types::CertificateDer;

use crate::identity::{Identity, Kind, Name, dns, is_label};
use crate::key::{Key, ProvenKey};
use crate::life::{self, Life};
use crate::pin::Pin;
use crate::secret::random;

/// Signs for one cluster, and for no DNS name but that cluster's.
pub struct Authority {
    cluster: String,
    certificate: CertificateDer<'static>,
    pin: Pin,
    key: Key,
    former: Option<Former>,
}

/// The authority that another one has followed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Former {
    /// Its own certificate.
    pub certificate: CertificateDer<'static>,
    /// The key of the present authority, signed with that of the former one. With it the present authority counts for those
    /// who know only the former one, such as holders of older tokens.
    pub bridge: CertificateDer<'static>,
    /// Some processes may still have certificates of it.
    pub is_trusted: bool,
}

impl Authority {
    /// Makes the authority of a new cluster.
    ///
    /// # Errors
    /// `internal` when the cluster's id is no label of a DNS name, or the system gives no random bytes.
    pub fn found(cluster: &str, now_s: u64) -> Result<Self, Fault> {
        let key = Key::generate()?;
        let mut subject = subject_of(cluster)?;
        set_life(&mut subject, Life::from_now(now_s, life::AUTHORITY))?;
        let certificate = subject.self_signed(key.pair()).map_err(|error| unsigned(&error))?;
        Self::restore(cluster, certificate.der().to_vec(), key)
    }

    /// The authority that was founded with this certificate and key.
    ///
    /// # Errors
    /// `internal` for a certificate that cannot be read.
    pub fn restore(cluster: &str, certificate: Vec<u8>, key: Key) -> Result<Self, Fault> {
        let certificate = CertificateDer::from(certificate);
        let pin = Pin::of(&certificate).ok_or_else(|| Fault::internal("the authority's certificate is damaged"))?;
        Ok(Self { cluster: cluster.to_owned(), certificate, pin, key, former: None })
    }

    /// The same authority, in the place of this former one.
    #[must_use]
    pub fn after(self, former: Option<Former>) -> Self {
        Self { former, ..self }
    }

    /// Makes the authority that is to take the place of this one.
    ///
    /// # Errors
    /// As [`Self::found`].
    pub fn successor(&self, now_s: u64) -> Result<Self, Fault> {
        let next = Self::found(&self.cluster, now_s)?;
        let own = subject_of(&self.cluster)?;
        let mut subject = subject_of(&self.cluster)?;
        set_life(&mut subject, Life::from_now(now_s, life::AUTHORITY))?;
        let issuer = Issuer::from_params(&own, self.key.pair());
        let bridge = subject.signed_by(next.key.pair(), &issuer).map_err(|error| unsigned(&error))?;
        let former = Former { certificate: self.certificate.clone(), bridge: bridge.der().clone(), is_trusted: true };
        Ok(next.after(Some(former)))
    }

    /// The id of its cluster.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Its own certificate, which is no secret.
    pub const fn certificate(&self) -> &CertificateDer<'static> {
        &self.certificate
    }

    /// The authority before this one; `None` for the first one.
    pub const fn former(&self) -> Option<&Former> {
        self.former.as_ref()
    }

    /// What follows the certificate of a process when that is shown, this authority first.
    pub fn chain(&self) -> Vec<CertificateDer<'static>> {
        let former = self.former.iter().flat_map(|former| [former.bridge.clone(), former.certificate.clone()]);
        std::iter::once(self.certificate.clone()).chain(former).collect()
    }

    /// The authorities whose certificates count now, this one first.
    pub fn trusted(&self) -> Vec<CertificateDer<'static>> {
        let former = self.former.iter().filter(|former| former.is_trusted).map(|former| former.certificate.clone());
        std::iter::once(self.certificate.clone()).chain(former).collect()
    }

    /// What tokens recognise it by.
    pub const fn pin(&self) -> Pin {
        self.pin
    }

    /// Its private key: a secret, which is stored sealed.
    pub const fn key(&self) -> &Key {
        &self.key
    }

    /// A certificate for this process and key, valid from now on.
    ///
    /// # Errors
    /// `internal` when it cannot be signed.
    pub fn certify(&self, identity: Identity, key: &ProvenKey, now_s: u64) -> Result<CertificateDer<'static>, Fault> {
        let length = match identity.kind() {
            Kind::Master | Kind::Worker => certificate_life(life::PROCESS),
            // It is not renewed.
            Kind::Driver => life::PROCESS,
        };
        self.certify_for(identity, key, Life::from_now(now_s, length))
    }

    /// A certificate that is valid at other times.
    ///
    /// # Errors
    /// `internal` when it cannot be signed.
    pub fn certify_for(
        &self,
        identity: Identity,
        key: &ProvenKey,
        life: Life,
    ) -> Result<CertificateDer<'static>, Fault> {
        let is_server = identity.kind() != Kind::Driver;
        let name = Name::new(&self.cluster, identity).ok_or_else(|| no_label(&self.cluster))?;
        let mut params = CertificateParams::new(vec![name.dns()]).map_err(|error| unsigned(&error))?;
        let uri = Ia5String::try_from(name.uri()).map_err(|error| unsigned(&error))?;
        params.subject_alt_names.push(SanType::URI(uri));
        params.distinguished_name = common_name(&format!("lake {}", name.identity().kind()));
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if is_server {
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        params.use_authority_key_identifier_extension = true;
        set_life(&mut params, life)?;
        let subject = subject_of(&self.cluster)?;
        let issuer = Issuer::from_params(&subject, self.key.pair());
        let certificate = params.signed_by(key, &issuer).map_err(|error| unsigned(&error))?;
        Ok(certificate.der().clone())
    }
}

impl fmt::Debug for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Authority({} {})", self.cluster, self.pin)
    }
}

/// A fresh id for a cluster.
///
/// # Errors
/// `internal` when the system gives no random bytes.
pub fn new_cluster_id() -> Result<String, Fault> {
    let bytes: [u8; 8] = random()?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}

/// What an authority says of itself. It follows from the cluster's id, so a stored authority needs no parser.
fn subject_of(cluster: &str) -> Result<CertificateParams, Fault> {
    if !is_label(cluster) {
        return Err(no_label(cluster));
    }
    let mut params = CertificateParams::new(Vec::<String>::new()).map_err(|error| unsigned(&error))?;
    params.distinguished_name = common_name(&format!("lake cluster {cluster}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
    params.name_constraints = Some(NameConstraints {
        permitted_subtrees: vec![GeneralSubtree::DnsName(dns(cluster))],
        excluded_subtrees: Vec::new(),
    });
    Ok(params)
}

/// Also gives the certificate a number of its own.
fn set_life(params: &mut CertificateParams, life: Life) -> Result<(), Fault> {
    let at = |seconds| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(seconds);
    params.not_before = at(life.begin_s());
    params.not_after = at(life.end_s());
    let mut number: [u8; 16] = random()?;
    // The first bit would make it negative, and a zero in front has another form.
    number[0] = (number[0] & 0x7f) | 0x40;
    params.serial_number = Some(SerialNumber::from_slice(&number));
    Ok(())
}

fn common_name(name: &str) -> DistinguishedName {
    let mut names = DistinguishedName::new();
    names.push(DnType::CommonName, name);
    names
}

fn no_label(cluster: &str) -> Fault {
    Fault::internal(format!(
        "a cluster cannot have the id '{cluster}': expected up to 63 small letters, digits and hyphens"
    ))
}

fn unsigned(error: &rcgen::Error) -> Fault {
    Fault::internal(format!("a certificate cannot be signed: {error}"))
}

#[cfg(test)]
mod tests {
    use webpki::EndEntityCert;

    use super::*;

    const NOW: u64 = 1_800_000_000;

    #[test]
    fn a_certificate_has_the_names_of_its_process_and_no_others() {
        let authority = Authority::found("c1", NOW).unwrap();
        let key = Key::generate().unwrap().request().unwrap().verify().unwrap();
        let certificate = authority.certify(Identity::Master(2), &key, NOW).unwrap();
        let read = EndEntityCert::try_from(&certificate).unwrap();
        assert_eq!(read.valid_dns_names().collect::<Vec<_>>(), ["c1.lake.internal"]);
        assert_eq!(read.valid_uri_names().collect::<Vec<_>>(), ["lake://c1/master/2"]);
    }

    #[test]
    fn an_authority_goes_on_with_its_stored_certificate_and_key() {
        let authority = Authority::found("c1", NOW).unwrap();
        let key = Key::from_bytes(&authority.key().to_bytes()).unwrap();
        let again = Authority::restore("c1", authority.certificate().to_vec(), key).unwrap();
        assert_eq!(again.pin(), authority.pin());
        assert_ne!(Authority::found("c1", NOW).unwrap().pin(), authority.pin());
        assert_eq!(Authority::restore("c1", vec![1], Key::generate().unwrap()).unwrap_err().code, "internal");
    }

    #[test]
    fn a_cluster_gets_an_id_that_a_certificate_can_have() {
        let (one, other) = (new_cluster_id().unwrap(), new_cluster_id().unwrap());
        assert_ne!(one, other);
        Authority::found(&one, NOW).unwrap();
        assert_eq!(Authority::found("C 1", NOW).unwrap_err().code, "internal");
    }
}

//! The few parts of an X.509 certificate that rustls does not hand out. Pure.
//!
//! rustls reads certificates as browsers do: of version 3, with the host's name as alternative name. Servers of
//! PostgreSQL often have older ones, which `openssl x509 -req` makes as the manual of PostgreSQL shows, and libpq takes
//! them. Layout: RFC 5280, section 4.1.

use sha2::{Digest, Sha256, Sha384, Sha512};

const SEQUENCE: u8 = 0x30;
const OID: u8 = 0x06;
const BIT_STRING: u8 = 0x03;
const OCTET_STRING: u8 = 0x04;
const VERSION: u8 = 0xa0;
const EXTENSIONS: u8 = 0xa3;
const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;

const COMMON_NAME: &[u8] = &[0x55, 0x04, 0x03];
const ALTERNATIVE_NAMES: &[u8] = &[0x55, 0x1d, 0x11];
/// Signatures of RSA (PKCS #1, section A.2.4) and of elliptic curves (RFC 5758).
const RSA: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01];
const ECDSA_SHA2: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x03];
const ECDSA_SHA1: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x01];

/// A certificate, taken apart. Names and algorithms are the contents of their sequences.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Certificate<'a> {
    /// What is signed.
    pub(super) signed: &'a [u8],
    pub(super) signature_algorithm: &'a [u8],
    pub(super) signature: &'a [u8],
    pub(super) issuer: &'a [u8],
    /// First and last second, as `YYYYMMDDHHMMSSZ`.
    not_before: Time<'a>,
    not_after: Time<'a>,
    pub(super) subject: &'a [u8],
    pub(super) key_algorithm: &'a [u8],
    pub(super) key: &'a [u8],
    has_alternative_names: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Time<'a>(u8, &'a [u8]);

impl<'a> Certificate<'a> {
    /// The parts of a DER certificate; `None` when it is none.
    pub(super) fn read(der: &'a [u8]) -> Option<Self> {
        let mut whole = Elements(der).inside(SEQUENCE)?;
        let before = whole.0;
        let mut body = whole.inside(SEQUENCE)?;
        let signed = before.get(..before.len() - whole.0.len())?;
        let signature_algorithm = whole.inside(SEQUENCE)?.0;
        let signature = bits(&mut whole)?;

        if body.0.first() == Some(&VERSION) {
            body.next()?;
        }
        let _serial = body.next()?;
        let _algorithm = body.next()?;
        let issuer = body.inside(SEQUENCE)?.0;
        let mut validity = body.inside(SEQUENCE)?;
        let mut time = || validity.next().map(|(tag, text)| Time(tag, text));
        let (not_before, not_after) = (time()?, time()?);
        let subject = body.inside(SEQUENCE)?.0;
        let mut public_key = body.inside(SEQUENCE)?;
        let key_algorithm = public_key.inside(SEQUENCE)?.0;
        let key = bits(&mut public_key)?;
        Some(Self {
            signed,
            signature_algorithm,
            signature,
            issuer,
            not_before,
            not_after,
            subject,
            key_algorithm,
            key,
            has_alternative_names: has_alternative_names(body),
        })
    }

    /// Whether it holds for this host by its common name, which counts only without alternative names (RFC 6125, section
    /// 6.4.4). `*.example.com` stands for one label.
    pub(super) fn is_for(&self, host: &str) -> bool {
        let Some(name) = self.common_name().filter(|_| !self.has_alternative_names) else { return false };
        let is_address = host.parse::<std::net::IpAddr>().is_ok();
        let in_domain = |domain: &str| {
            host.split_once('.').is_some_and(|(label, rest)| !label.is_empty() && rest.eq_ignore_ascii_case(domain))
        };
        name.eq_ignore_ascii_case(host) || (!is_address && name.strip_prefix("*.").is_some_and(in_domain))
    }

    /// Whether it holds at a moment, written as `YYYYMMDDHHMMSSZ`.
    pub(super) fn holds_at(&self, moment: &str) -> bool {
        let (Some(from), Some(to)) = (self.not_before.text(), self.not_after.text()) else { return false };
        from.as_str() <= moment && moment <= to.as_str()
    }

    /// The hash that binds a log-in to this certificate (RFC 5929, section 4.1); `None` where it is not defined.
    pub(super) fn binding(&self, der: &[u8]) -> Option<Vec<u8>> {
        let algorithm = Elements(self.signature_algorithm).inside(OID)?.0;
        let (&last, family) = algorithm.split_last()?;
        match (family, last) {
            // MD5, SHA-1 and SHA-256: the first two count as the last.
            (RSA, 4 | 5 | 11) | (ECDSA_SHA2, 2) => Some(Sha256::digest(der).to_vec()),
            (RSA, 12) | (ECDSA_SHA2, 3) => Some(Sha384::digest(der).to_vec()),
            (RSA, 13) | (ECDSA_SHA2, 4) => Some(Sha512::digest(der).to_vec()),
            _ if algorithm == ECDSA_SHA1 => Some(Sha256::digest(der).to_vec()),
            _ => None,
        }
    }

    fn common_name(&self) -> Option<&'a str> {
        let mut names = Elements(self.subject);
        while let Some((_, set)) = names.next() {
            let mut attribute = Elements(set).inside(SEQUENCE)?;
            if attribute.next()?.1 == COMMON_NAME {
                return std::str::from_utf8(attribute.next()?.1).ok();
            }
        }
        None
    }
}

impl Time<'_> {
    /// With four digits of the year.
    fn text(self) -> Option<String> {
        let text = std::str::from_utf8(self.1).ok()?;
        match self.0 {
            GENERALIZED_TIME => Some(text.to_owned()),
            UTC_TIME => Some(format!("{}{text}", if text < "50" { "20" } else { "19" })),
            _ => None,
        }
    }
}

/// What follows the key: ids, and the extensions.
fn has_alternative_names(mut rest: Elements<'_>) -> bool {
    while let Some((tag, content)) = rest.next() {
        if tag != EXTENSIONS {
            continue;
        }
        let Some(mut extensions) = Elements(content).inside(SEQUENCE) else { return false };
        while let Some((_, extension)) = extensions.next() {
            let mut extension = Elements(extension);
            let is_it = extension.next().is_some_and(|(_, id)| id == ALTERNATIVE_NAMES);
            if is_it && std::iter::from_fn(|| extension.next()).any(|(tag, _)| tag == OCTET_STRING) {
                return true;
            }
        }
    }
    false
}

/// The bytes of a bit string; their first one counts unused bits, of which there are none.
fn bits<'a>(elements: &mut Elements<'a>) -> Option<&'a [u8]> {
    elements.inside(BIT_STRING)?.0.strip_prefix(&[0])
}

/// DER elements, one after the other.
#[derive(Clone, Copy)]
struct Elements<'a>(&'a [u8]);

impl<'a> Elements<'a> {
    /// Tag and content of the next one.
    fn next(&mut self) -> Option<(u8, &'a [u8])> {
        let (&tag, rest) = self.0.split_first()?;
        let (&length, mut rest) = rest.split_first()?;
        let length = if length < 0x80 {
            usize::from(length)
        } else {
            let (bytes, after) =
                rest.split_at_checked(usize::from(length & 0x7f)).filter(|(bytes, _)| bytes.len() <= 4)?;
            rest = after;
            bytes.iter().fold(0, |length, byte| length << 8 | usize::from(*byte))
        };
        let (content, rest) = rest.split_at_checked(length)?;
        self.0 = rest;
        Some((tag, content))
    }

    /// The content of the next one, which has this tag.
    fn inside(&mut self, tag: u8) -> Option<Self> {
        self.next().filter(|(found, _)| *found == tag).map(|(_, content)| Self(content))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn element(tag: u8, content: &[u8]) -> Vec<u8> {
        let length = u16::try_from(content.len()).unwrap().to_be_bytes();
        [[tag, 0x82].as_slice(), &length, content].concat()
    }

    /// A certificate for `name`, signed by nobody.
    fn certificate(name: &str, algorithm: &[u8], extensions: &[u8]) -> Vec<u8> {
        let algorithm = element(SEQUENCE, &element(OID, algorithm));
        let name =
            element(0x31, &element(SEQUENCE, &[element(OID, COMMON_NAME), element(0x0c, name.as_bytes())].concat()));
        let times = [element(UTC_TIME, b"991231000000Z"), element(GENERALIZED_TIME, b"20500101000000Z")].concat();
        let key = element(SEQUENCE, &[algorithm.clone(), element(BIT_STRING, &[0, 7])].concat());
        let body = [
            element(VERSION, &element(2, &[2])),
            element(2, &[1]),
            algorithm.clone(),
            element(SEQUENCE, b""),
            element(SEQUENCE, &times),
            element(SEQUENCE, &name),
            key,
            extensions.to_vec(),
        ];
        element(SEQUENCE, &[element(SEQUENCE, &body.concat()), algorithm, element(BIT_STRING, &[0, 1, 2])].concat())
    }

    #[test]
    fn a_common_name_counts_when_it_is_the_only_one() {
        let der = certificate("*.Example.com", &[RSA, &[11]].concat(), b"");
        let found = Certificate::read(&der).unwrap();
        assert_eq!((found.key, found.signature), ([7].as_slice(), [1, 2].as_slice()));
        for (host, expected) in
            [("db.example.com", true), ("a.db.example.com", false), ("example.com", false), (".example.com", false)]
        {
            assert_eq!(found.is_for(host), expected, "{host}");
        }
        let names = [element(OID, ALTERNATIVE_NAMES), element(OCTET_STRING, b"")].concat();
        let extensions = element(EXTENSIONS, &element(SEQUENCE, &element(SEQUENCE, &names)));
        let der = certificate("db", &[RSA, &[11]].concat(), &extensions);
        assert!(!Certificate::read(&der).unwrap().is_for("db"));
        let der = certificate("10.0.0.1", &[RSA, &[11]].concat(), b"");
        assert!(Certificate::read(&der).unwrap().is_for("10.0.0.1"));
    }

    #[test]
    fn times_of_both_forms_are_compared() {
        let der = certificate("db", &[RSA, &[11]].concat(), b"");
        let found = Certificate::read(&der).unwrap();
        for (moment, expected) in [
            ("19991230235959Z", false),
            ("19991231000000Z", true),
            ("20491231235959Z", true),
            ("20500101000001Z", false),
        ] {
            assert_eq!(found.holds_at(moment), expected, "{moment}");
        }
    }

    #[test]
    fn the_binding_has_the_hash_of_the_signature() {
        for (algorithm, length) in [
            ([RSA, &[5]].concat(), Some(32)),
            ([RSA, &[12]].concat(), Some(48)),
            ([ECDSA_SHA2, &[4]].concat(), Some(64)),
            // Ed25519 has no hash of its own.
            (vec![0x2b, 0x65, 0x70], None),
        ] {
            let der = certificate("db", &algorithm, b"");
            assert_eq!(Certificate::read(&der).unwrap().binding(&der).map(|hash| hash.len()), length);
        }
    }

    #[test]
    fn what_is_cut_short_is_no_certificate() {
        let der = certificate("db", &[RSA, &[11]].concat(), b"");
        assert!((0..der.len()).all(|length| Certificate::read(&der[..length]).is_none()));
    }
}

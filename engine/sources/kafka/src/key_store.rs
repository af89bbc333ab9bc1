//! Java's key stores and trust stores: JKS, PKCS #12 and PEM. Pure.
//!
//! A file is recognized by its content, as Java does it for the first two.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::{Buf as _, Bytes};
use p12_keystore::Pkcs12Archive;
use pkcs8::EncryptedPrivateKeyInfoRef;
use pkcs8::der::asn1::{AnyRef, OctetStringRef};
use pkcs8::der::{Decode as _, Reader as _, SliceReader};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};

const JKS_MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];
/// What Java hashes between the password and the content of a store.
const JKS_WHITENER: &[u8] = b"Mighty Aphrodite";
const SHA1_BYTES: usize = 20;
const CERTIFICATE: &str = "CERTIFICATE";
const PRIVATE_KEY: &str = "PRIVATE KEY";
const WRONG_PASSWORD: &str = "its password is wrong, or it is damaged";
const WRONG_KEY_PASSWORD: &str = "the password of its key is wrong, or it is encrypted by another scheme than PBES2";

/// What a store holds, as PEM.
#[derive(Default)]
pub struct KeyStore {
    /// With a key, the first one belongs to it.
    pub certificates: String,
    /// The first one, not encrypted.
    pub key: Option<String>,
}

/// `key` is `None` where keys are not wanted, as in a trust store.
#[derive(Clone, Copy)]
pub struct Passwords<'a> {
    pub store: Option<&'a str>,
    pub key: Option<&'a str>,
}

impl KeyStore {
    /// # Errors
    /// What is wrong with the store, without any of its content.
    pub fn parse(content: &[u8], passwords: Passwords<'_>) -> Result<Self, &'static str> {
        match std::str::from_utf8(content) {
            _ if content.starts_with(&JKS_MAGIC) => Self::from_jks(content, passwords),
            Ok(text) if text.contains("-----BEGIN") => Self::from_pem(text, passwords.key),
            _ => Self::from_pkcs12(content, passwords),
        }
    }

    /// Java also takes PEM whose line ends have become blanks.
    fn from_pem(text: &str, key_password: Option<&str>) -> Result<Self, &'static str> {
        const DAMAGED: &str = "its PEM is damaged";
        let mut store = Self::default();
        for section in text.split("-----BEGIN ").skip(1) {
            let (label, rest) = section.split_once("-----").ok_or(DAMAGED)?;
            let (body, _) = rest.split_once("-----END").ok_or(DAMAGED)?;
            let der = STANDARD.decode(body.split_whitespace().collect::<String>()).map_err(|_| DAMAGED)?;
            match (label, key_password.filter(|_| store.key.is_none())) {
                (CERTIFICATE, _) => store.certificates.push_str(&pem(CERTIFICATE, &der)),
                ("ENCRYPTED PRIVATE KEY", Some(password)) => {
                    let key =
                        EncryptedPrivateKeyInfoRef::from_der(&der).ok().and_then(|key| key.decrypt(password).ok());
                    store.key = Some(pem(PRIVATE_KEY, key.ok_or(WRONG_KEY_PASSWORD)?.as_bytes()));
                }
                (label, Some(_)) if label.ends_with(PRIVATE_KEY) => store.key = Some(pem(label, &der)),
                _ => {}
            }
        }
        Ok(store)
    }

    fn from_pkcs12(content: &[u8], passwords: Passwords<'_>) -> Result<Self, &'static str> {
        let archive = Pkcs12Archive::from_pkcs12(content, passwords.store.unwrap_or_default());
        let mut archive = archive.map_err(|_| "its password is wrong, or it is none of JKS, PKCS12 and PEM")?;
        let key = archive.keys.first().filter(|_| passwords.key.is_some());
        if let Some(id) = key.and_then(|key| key.local_key_id.as_ref()) {
            // The certificates of other keys are no part of the chain.
            archive.certs.retain(|bag| bag.local_key_id.as_ref().is_none_or(|own| *own == id.0));
            archive.certs.sort_by_key(|bag| bag.local_key_id.is_none());
            archive.certs.retain(|bag| bag.local_key_id.is_some() || !bag.trusted);
        }
        Ok(Self {
            certificates: archive.certs.iter().map(|bag| pem(CERTIFICATE, bag.cert.as_der())).collect(),
            key: key.map(|bag| pem(PRIVATE_KEY, bag.key.as_der())),
        })
    }

    fn from_jks(content: &[u8], passwords: Passwords<'_>) -> Result<Self, &'static str> {
        let (body, checksum) = content.split_last_chunk::<SHA1_BYTES>().ok_or(WRONG_PASSWORD)?;
        // Like Java, it reads a store without a password, and then does not check it.
        if passwords.store.is_some_and(|password| sha1(&[&utf16(password), JKS_WHITENER, body]) != checksum) {
            return Err(WRONG_PASSWORD);
        }
        let entries = jks_entries(Bytes::copy_from_slice(body)).ok_or(WRONG_PASSWORD)?;
        let chain = |entry: &JksEntry| entry.chain.iter().map(|der| pem(CERTIFICATE, der)).collect::<String>();
        let keyed = entries.iter().find_map(|entry| Some((entry, entry.key.as_ref()?, passwords.key?)));
        let Some((entry, key, password)) = keyed else {
            return Ok(Self { certificates: entries.iter().map(chain).collect(), key: None });
        };
        let key = decrypt_jks_key(key, password).ok_or("the password of its key is wrong")?;
        Ok(Self { certificates: chain(entry), key: Some(pem(PRIVATE_KEY, &key)) })
    }
}

struct JksEntry {
    key: Option<Bytes>,
    chain: Vec<Bytes>,
}

fn jks_entries(mut bytes: Bytes) -> Option<Vec<JksEntry>> {
    // Strings have two bytes of length, and other fields four.
    let field = |bytes: &mut Bytes, width: usize| {
        let length = usize::try_from(bytes.try_get_uint(width).ok()?).ok()?;
        (length <= bytes.len()).then(|| bytes.split_to(length))
    };
    let (_magic, version, mut entries) = (bytes.try_get_u32().ok()?, bytes.try_get_u32().ok()?, Vec::new());
    for _ in 0..bytes.try_get_u32().ok()? {
        let (has_key, _alias) = (bytes.try_get_u32().ok()? == 1, field(&mut bytes, 2)?);
        let _created = bytes.try_get_i64().ok()?;
        let (key, count) = if has_key { (Some(field(&mut bytes, 4)?), bytes.try_get_u32().ok()?) } else { (None, 1) };
        let mut chain = Vec::new();
        for _ in 0..count {
            if version > 1 {
                let _type = field(&mut bytes, 2)?;
            }
            chain.push(field(&mut bytes, 4)?);
        }
        entries.push(JksEntry { key, chain });
    }
    Some(entries)
}

/// Behind its algorithm a key has a salt, its bytes under a stream of SHA-1, and a checksum.
fn decrypt_jks_key(der: &[u8], password: &str) -> Option<Vec<u8>> {
    let mut fields = SliceReader::new(AnyRef::from_der(der).ok()?.value()).ok()?;
    let _algorithm: AnyRef<'_> = fields.decode().ok()?;
    let protected: &OctetStringRef = fields.decode().ok()?;
    let (salt, rest) = protected.as_bytes().split_first_chunk::<SHA1_BYTES>()?;
    let ((encrypted, checksum), password) = (rest.split_last_chunk::<SHA1_BYTES>()?, utf16(password));
    let blocks = std::iter::successors(Some(salt.to_vec()), |block| Some(sha1(&[&password, block])));
    let key: Vec<u8> = encrypted.iter().zip(blocks.skip(1).flatten()).map(|(byte, mask)| byte ^ mask).collect();
    (sha1(&[&password, &key]) == checksum).then_some(key)
}

fn sha1(parts: &[&[u8]]) -> Vec<u8> {
    digest(&SHA1_FOR_LEGACY_USE_ONLY, &parts.concat()).as_ref().to_vec()
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

fn pem(label: &str, der: &[u8]) -> String {
    let lines: Vec<String> = der.chunks(48).map(|line| STANDARD.encode(line)).collect();
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}

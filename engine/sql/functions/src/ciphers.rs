//! `aes_encrypt` and `hmac`, with the bytes that Spark has for them. Pure, but for the chance in what is encrypted.

use std::sync::Arc;

use ::hmac::{Hmac, KeyInit, Mac};
use arrow::array::{Array, ArrayRef};
use arrow::datatypes::DataType;
use aws_lc_rs::aead::{AES_128_GCM, AES_192_GCM, AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::cipher::{
    AES_128, AES_192, AES_256, DecryptionContext, EncryptionContext, PaddedBlockDecryptingKey,
    PaddedBlockEncryptingKey, UnboundCipherKey,
};
use aws_lc_rs::error::Unspecified;
use aws_lc_rs::iv::{FixedLength, IV_LEN_128_BIT};
use aws_lc_rs::{aead, cipher, hmac, rand};
use datafusion::common::{exec_datafusion_err, exec_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::ScalarUDF;
use md5::Md5;

use super::arguments::{Kind, takes};
use super::bytes::bytes;
use super::call::{Call, OnError};
use super::function::{by_chance, function, gives};

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let decrypted = |names, on_error| {
        let kinds = &[Kind::Binary, Kind::Binary, Kind::Text, Kind::Text, Kind::Binary];
        function(names, takes(2, kinds), gives(DataType::Binary), move |call| {
            ciphered(call, on_error, |message, others| {
                decrypt(&Message { aad: others.first().copied().unwrap_or_default(), ..message })
            })
        })
    };
    vec![
        by_chance(
            "aes_encrypt",
            takes(2, &[Kind::Binary, Kind::Binary, Kind::Text, Kind::Text, Kind::Binary, Kind::Binary]),
            gives(DataType::Binary),
            |call| {
                ciphered(call, OnError::Fail, |message, others| {
                    let other = |at: usize| others.get(at).copied().unwrap_or_default();
                    encrypt(&Message { aad: other(1), ..message }, other(0))
                })
            },
        ),
        decrypted("aes_decrypt", OnError::Fail),
        decrypted("try_aes_decrypt", OnError::Null),
        function("hmac", takes(2, &[Kind::Binary, Kind::Binary, Kind::Text]), gives(DataType::Binary), |call| {
            let (keys, messages, names) = (bytes(call, 0)?, bytes(call, 1)?, call.texts_or(2, "SHA-256")?);
            call.write_bytes(|row| match names.get(row) {
                Some(name) if keys.is_valid(row) && messages.is_valid(row) => {
                    sign(name, keys.value(row), messages.value(row)).map(Some)
                }
                _ => Ok(None),
            })
        }),
    ]
}

fn sign(name: &str, key: &[u8], message: &[u8]) -> Result<Vec<u8>> {
    let algorithm = match name.to_ascii_uppercase().as_str() {
        "MD5" => return sign_with_md5(key, message),
        "SHA-1" | "SHA1" => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        "SHA-224" | "SHA224" => hmac::HMAC_SHA224,
        "SHA-256" | "SHA256" => hmac::HMAC_SHA256,
        "SHA-384" | "SHA384" => hmac::HMAC_SHA384,
        "SHA-512" | "SHA512" => hmac::HMAC_SHA512,
        _ => return exec_err!("hmac does not know '{name}': write SHA-224, SHA-256, SHA-384, SHA-512, SHA-1 or MD5"),
    };
    Ok(hmac::sign(&hmac::Key::new(algorithm, key), message).as_ref().to_vec())
}

/// `aws_lc_rs` has no MD5.
fn sign_with_md5(key: &[u8], message: &[u8]) -> Result<Vec<u8>> {
    let Ok(signer) = Hmac::<Md5>::new_from_slice(key) else { return exec_err!("hmac cannot use this key") };
    Ok(signer.chain_update(message).finalize().into_bytes().to_vec())
}

#[derive(Debug, Clone, Copy)]
enum Mode {
    Ecb,
    Cbc,
    Gcm,
}

struct Message<'a> {
    value: &'a [u8],
    key: &'a [u8],
    mode: Mode,
    /// What only counts for whether the message is genuine.
    aad: &'a [u8],
}

/// The results of `cipher`, which gets the message of each row and the arguments after the padding.
fn ciphered(
    call: &Call<'_>,
    on_error: OnError,
    cipher: impl Fn(Message<'_>, &[&[u8]]) -> Result<Vec<u8>>,
) -> Result<ArrayRef> {
    let (values, keys) = (bytes(call, 0)?, bytes(call, 1)?);
    let (modes, paddings) = (call.texts_or(2, "GCM")?, call.texts_or(3, "DEFAULT")?);
    let others = (4..call.len()).map(|at| bytes(call, at)).collect::<Result<Vec<_>>>()?;
    call.write_bytes(|row| {
        let is_there = [&values, &keys].into_iter().chain(&others).all(|column| column.is_valid(row));
        let (Some(name), Some(padding), true) = (modes.get(row), paddings.get(row), is_there) else {
            return Ok(None);
        };
        let others: Vec<&[u8]> = others.iter().map(|column| column.value(row)).collect();
        let message = |mode| Message { value: values.value(row), key: keys.value(row), mode, aad: &[] };
        match mode(name, padding).and_then(|mode| cipher(message(mode), &others)) {
            Err(_) if on_error == OnError::Null => Ok(None),
            result => result.map(Some),
        }
    })
}

fn mode(name: &str, padding: &str) -> Result<Mode> {
    match (name.to_ascii_uppercase().as_str(), padding.to_ascii_uppercase().as_str()) {
        ("GCM", "NONE" | "DEFAULT") => Ok(Mode::Gcm),
        ("CBC", "PKCS" | "DEFAULT") => Ok(Mode::Cbc),
        ("ECB", "PKCS" | "DEFAULT") => Ok(Mode::Ecb),
        _ => exec_err!("AES has no mode '{name}' with the padding '{padding}': write 'GCM', 'CBC' or 'ECB'"),
    }
}

/// The initialization vector, which is random unless one is given, and the encrypted value after it.
fn encrypt(message: &Message<'_>, vector: &[u8]) -> Result<Vec<u8>> {
    let Message { value, key, mode, aad } = *message;
    check_aad(message)?;
    let mut value = value.to_vec();
    let vector = match mode {
        Mode::Gcm => {
            let vector = initial::<NONCE_LEN>(vector)?;
            let nonce = Nonce::assume_unique_for_key(vector);
            sealing_key(key)?.seal_in_place_append_tag(nonce, Aad::from(aad), &mut value).map_err(failed)?;
            vector.to_vec()
        }
        Mode::Cbc => {
            let vector = initial::<IV_LEN_128_BIT>(vector)?;
            let key = PaddedBlockEncryptingKey::cbc_pkcs7(cipher_key(key)?).map_err(failed)?;
            let context = EncryptionContext::Iv128(FixedLength::from(vector));
            key.less_safe_encrypt(&mut value, context).map_err(failed)?;
            vector.to_vec()
        }
        Mode::Ecb if !vector.is_empty() => return exec_err!("AES in mode ECB takes no initialization vector"),
        Mode::Ecb => {
            let key = PaddedBlockEncryptingKey::ecb_pkcs7(cipher_key(key)?).map_err(failed)?;
            key.less_safe_encrypt(&mut value, EncryptionContext::None).map_err(failed)?;
            Vec::new()
        }
    };
    Ok([vector, value].concat())
}

fn decrypt(message: &Message<'_>) -> Result<Vec<u8>> {
    let Message { value, key, mode, aad } = *message;
    check_aad(message)?;
    let too_short = || exec_datafusion_err!("a value is too short to be encrypted; try_aes_decrypt gives NULL for it");
    match mode {
        Mode::Gcm => {
            let (vector, value) = value.split_first_chunk::<NONCE_LEN>().ok_or_else(too_short)?;
            let mut value = value.to_vec();
            let nonce = Nonce::assume_unique_for_key(*vector);
            let opened = sealing_key(key)?.open_in_place(nonce, Aad::from(aad), &mut value).map_err(failed)?;
            Ok(opened.to_vec())
        }
        Mode::Cbc => {
            let (vector, value) = value.split_first_chunk::<IV_LEN_128_BIT>().ok_or_else(too_short)?;
            let key = PaddedBlockDecryptingKey::cbc_pkcs7(cipher_key(key)?).map_err(failed)?;
            let context = DecryptionContext::Iv128(FixedLength::from(*vector));
            Ok(key.decrypt(&mut value.to_vec(), context).map_err(failed)?.to_vec())
        }
        Mode::Ecb => {
            let key = PaddedBlockDecryptingKey::ecb_pkcs7(cipher_key(key)?).map_err(failed)?;
            Ok(key.decrypt(&mut value.to_vec(), DecryptionContext::None).map_err(failed)?.to_vec())
        }
    }
}

fn check_aad(message: &Message<'_>) -> Result<()> {
    if message.aad.is_empty() || matches!(message.mode, Mode::Gcm) {
        return Ok(());
    }
    exec_err!("AES takes additional authenticated data in mode GCM only")
}

/// The given bytes, or random ones.
fn initial<const LENGTH: usize>(given: &[u8]) -> Result<[u8; LENGTH]> {
    if !given.is_empty() {
        let wrong = |_| exec_datafusion_err!("the initialization vector has {} bytes, not {LENGTH}", given.len());
        return given.try_into().map_err(wrong);
    }
    let mut vector = [0; LENGTH];
    rand::fill(&mut vector).map_err(failed)?;
    Ok(vector)
}

fn sealing_key(key: &[u8]) -> Result<LessSafeKey> {
    UnboundKey::new(algorithms(key)?.0, key).map(LessSafeKey::new).map_err(failed)
}

fn cipher_key(key: &[u8]) -> Result<UnboundCipherKey> {
    UnboundCipherKey::new(algorithms(key)?.1, key).map_err(failed)
}

/// Those of GCM and of the other modes for the length of a key.
fn algorithms(key: &[u8]) -> Result<(&'static aead::Algorithm, &'static cipher::Algorithm)> {
    match key.len() {
        16 => Ok((&AES_128_GCM, &AES_128)),
        24 => Ok((&AES_192_GCM, &AES_192)),
        32 => Ok((&AES_256_GCM, &AES_256)),
        length => exec_err!("the key of AES has 16, 24 or 32 bytes, not {length}"),
    }
}

/// The library gives no reason, so that no one learns from it.
fn failed(_: Unspecified) -> DataFusionError {
    exec_datafusion_err!("a value cannot be encrypted or decrypted by this key; try_aes_decrypt gives NULL for it")
}

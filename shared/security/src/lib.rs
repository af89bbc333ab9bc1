//! Who calls, and what they may do: the certificates and tokens of a cluster, and TLS between its processes.
//!
//! Lives here: the cluster's authority ([`authority`]), who a certificate or token stands for ([`identity`], [`token`]),
//! the one decision about every call ([`access`]), and both ends of an encrypted connection ([`listener`], [`dial`]).
//! Never here: where secrets are stored, and what the masters agree on.
//!
//! Pure are [`access`], [`calls`], [`identity`], [`life`] and what [`token`] decides. The rest needs chance, a clock or
//! sockets.
#![warn(missing_docs)]

pub mod access;
pub mod audit;
pub mod authority;
pub mod bundle;
pub mod calls;
pub mod credentials;
pub mod dial;
pub mod identity;
pub mod key;
pub mod life;
pub mod listener;
pub mod pin;
pub mod private;
pub mod seal;
pub mod secret;
pub mod session;
pub mod source;
pub mod stored;
pub mod token;
pub mod trust;

use std::sync::Arc;

use rustls::crypto::CryptoProvider;

/// What both ends of a connection speak inside TLS.
const ALPN: &[u8] = b"h2";
/// The same behind a token, which the client sends first. So it travels once for each connection, and in no header.
const ALPN_WITH_TOKEN: &[u8] = b"lake-token";

/// The tree has two providers, so rustls has no default one.
fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::aws_lc_rs::default_provider())
}

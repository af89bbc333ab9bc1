//! How our daemons serve HTTP to strangers: bounded connections, headers, bodies and times (`serve`, `guard`), TLS for
//! browsers (`tls`), the names that a request may ask for (`hosts`), whether a browser was sent here by another site
//! (`caller`), what a browser may not do with an answer (`headers`), the names of sessions (`cookies`), and pages below a
//! path of a proxy (`prefix`). Edge, but `hosts`, `caller`, `headers` and `cookies`, which are pure.
//!
//! Never here: what is served.
#![warn(missing_docs)]
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

mod caller;
mod cookies;
mod guard;
mod headers;
mod hosts;
mod prefix;
pub mod relayed;
mod serve;
mod stall;
mod tls;

pub use caller::{CSRF_HEADER, Caller, caller, opened_page};
pub use cookies::{cookie_name, cookie_values, is_from_tls};
pub use guard::{Guard, harden, refusal_in_text, status_of};
pub use hosts::{Hosts, host_of, own_host_name};
pub use prefix::prefix;
pub use serve::serve;
pub use tls::Certificate;

use std::net::IpAddr;
use std::time::Duration;

/// The other end of a request's connection; handlers find it in the extensions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Remote {
    /// Its address.
    pub address: IpAddr,
    /// Whether it is on this host.
    pub is_here: bool,
    /// Whether TLS protects the connection.
    pub is_encrypted: bool,
}

impl Remote {
    /// Whether a token or session may come over this connection: it crosses no network in clear.
    pub const fn is_private(self) -> bool {
        self.is_here || self.is_encrypted
    }
}

/// How much of a daemon one server gives away.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Connections at once; more wait until one ends, or has used up its `grace`.
    pub connections: usize,
    /// How long a full port waits for a client before it closes that connection for a new one.
    pub grace: Duration,
    /// For the head of a request to arrive, and so also between two requests of a connection.
    pub head: Duration,
    /// Bytes of a request's body.
    pub body_bytes: usize,
    /// For the body of a request to arrive.
    pub body: Duration,
    /// For a reader to take a part of its answer.
    pub stall: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: 1_024,
            grace: lake_proto::listener::GRACE,
            head: Duration::from_secs(15),
            body_bytes: 1 << 20,
            body: Duration::from_secs(15),
            stall: Duration::from_secs(60),
        }
    }
}

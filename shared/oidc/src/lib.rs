//! Single sign-on by OpenID Connect. Edge.
//!
//! `settings` is the operator's file, `provider` checks tokens with the provider's keys, and `claims` says whom a token stands for.
//! `web` has the routes of the code flow, which masters and gateways share, and `login` is its other end in `lake login`.
//!
//! Never here: what a user may do.

mod claims;
pub mod login;
mod provider;
mod settings;
pub mod web;

use lake_proto::{ErrorClass, Fault};

pub use self::claims::Subject;
pub use self::provider::{Provider, is_token};
pub use self::settings::Settings;

fn refused(message: impl Into<String>) -> Fault {
    Fault::new(ErrorClass::Denied, "sign-on", message)
}

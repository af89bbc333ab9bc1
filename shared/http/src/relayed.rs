//! The path and the headers with which a master passes the request of a visitor on to its gateway. Pure.

use http::HeaderName;

/// What stands before their paths. A gateway that would ignore these headers has nothing there.
pub const PREFIX: &str = "/relayed";
/// Marks such a request. Its value is [`TRUSTED`] for a visitor who may use a gateway without users.
pub const VISITOR: HeaderName = HeaderName::from_static("x-lake-visitor");
/// An administrator of a cluster with tokens, or somebody on the master's host where there are none.
pub const TRUSTED: &str = "trusted";
/// What the masters answer with the visitor's name.
pub const TICKET: HeaderName = HeaderName::from_static("x-lake-ticket");
/// The visitor's address, for the audit.
pub const ADDRESS: HeaderName = HeaderName::from_static("x-lake-address");

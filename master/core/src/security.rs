//! What the masters keep to protect their cluster: its authority, whose key is sealed, and its tokens without their
//! secrets. Pure.
//!
//! Never here: keys, certificates as more than bytes, whether a call is allowed.

use std::collections::BTreeMap;

use lake_proto::places::{Places, Right};
use serde::{Deserialize, Serialize};

/// Tokens that a cluster may have, expired ones included.
pub const MAX_TOKENS: usize = 1_000;
/// Those of single sign-ons, which are counted apart.
pub const MAX_LOGIN_TOKENS: usize = 10_000;
/// Tokens that single sign-ons leave for one name.
pub const MAX_LOGINS: usize = 10;
/// Names of jobs that have an owner.
pub const MAX_JOB_OWNERS: usize = 100_000;
/// Grants that a cluster may have.
pub const MAX_GRANTS: usize = 10_000;
/// The role whose jobs may use every place.
const ADMINISTRATOR: &str = "admin";

/// The authority and the tokens of a cluster; empty until it is protected.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Security {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) authority: Option<Authority>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) former: Option<Former>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) tokens: BTreeMap<String, Token>,
    /// Revoked tokens of which a schedule or an open run is left: it goes on with what their names stand for.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) revoked: BTreeMap<String, Token>,
    /// What jobs may use, by the name of their token and the place. Empty = every job may use every place.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) grants: BTreeMap<String, BTreeMap<String, Right>>,
    /// URL of the warehouse whose grants runs obey.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) warehouse: Option<String>,
    /// Names of tokens by the names of jobs, while there is such a warehouse.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) job_owners: BTreeMap<String, String>,
}

/// What signs the certificates of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authority {
    /// Id of the cluster in certificates.
    pub cluster: String,
    /// X.509 in DER, in base64url.
    pub certificate: String,
    /// The private key under the cluster key, which is not in the log, in base64url.
    pub sealed_key: String,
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
    /// Log index of the last change of the authorities.
    pub generation: u64,
    /// When the present authority took its place. Tokens that are older have its pin.
    pub replaced_at_ms: u64,
}

/// A token without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// By which people name it.
    pub id: String,
    /// What its holder may do.
    pub role: String,
    /// SHA-256 of the secret.
    pub digest: String,
    /// What it is for.
    pub name: String,
    /// When it was made.
    pub created_at_ms: u64,
    /// From when on it does not count; `None` = never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at_ms: Option<u64>,
    /// Whether a single sign-on has made it. Such tokens are removed without a command.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_login: bool,
}

/// For whom a run works.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Owner {
    /// That of its token; empty when there is no token, or that has no name.
    pub name: String,
    /// No grants limit it.
    pub is_administrator: bool,
}

impl Security {
    /// What signs certificates; `None` until it was founded.
    pub const fn authority(&self) -> Option<&Authority> {
        self.authority.as_ref()
    }

    /// The authority before the present one; `None` while the cluster has its first one.
    pub const fn former(&self) -> Option<&Former> {
        self.former.as_ref()
    }

    /// The token with this id.
    pub fn token(&self, id: &str) -> Option<&Token> {
        self.tokens.get(id)
    }

    /// Every token, by id.
    pub fn tokens(&self) -> impl Iterator<Item = &Token> {
        self.tokens.values()
    }

    /// Every grant: the name of the tokens, the place, and what they may do there.
    pub fn grants(&self) -> impl Iterator<Item = (&str, &str, Right)> {
        self.grants
            .iter()
            .flat_map(|(name, places)| places.iter().map(move |(place, right)| (name.as_str(), place.as_str(), *right)))
    }

    /// What the jobs may use that came with this token. With the first grant, all that was not granted is closed, but not to
    /// administrators.
    pub fn places_of(&self, submitter: Option<&str>) -> Places {
        let token = submitter.and_then(|id| self.submitter(id));
        if self.grants.is_empty() || token.is_some_and(|token| self.is_of_administrator(token)) {
            return Places::default();
        }
        let granted = token.and_then(|token| self.grants.get(&token.name));
        Places::named(granted.cloned().unwrap_or_default())
    }

    /// URL of the warehouse whose grants runs obey, if an administrator has joined one.
    pub fn warehouse(&self) -> Option<&str> {
        self.warehouse.as_deref()
    }

    /// Whose the runs are that came with this token.
    pub fn owner(&self, submitter: Option<&str>) -> Owner {
        let owner =
            |token: &Token| Owner { name: token.name.clone(), is_administrator: self.is_of_administrator(token) };
        submitter.and_then(|id| self.submitter(id)).map(owner).unwrap_or_default()
    }

    /// Whether two tokens, by their ids, are of one owner: they have the same name, also when one was revoked. Tokens without
    /// a name have nothing in common.
    pub fn have_one_owner(&self, one: &str, other: &str) -> bool {
        let name = |id: &str| self.submitter(id).map(|token| token.name.as_str()).filter(|name| !name.is_empty());
        one == other || name(one).is_some_and(|owner| name(other) == Some(owner))
    }

    /// The token that something came with, which may have been revoked since.
    pub(crate) fn submitter(&self, id: &str) -> Option<&Token> {
        self.tokens.get(id).or_else(|| self.revoked.get(id))
    }

    /// An administrator whose token was revoked is still one with another token of the same name.
    fn is_of_administrator(&self, token: &Token) -> bool {
        let counts = |other: &Token| other.role == ADMINISTRATOR && self.have_one_owner(&token.id, &other.id);
        token.role == ADMINISTRATOR && self.tokens.values().any(counts)
    }

    /// Nothing is kept: snapshots of such a cluster are as older versions wrote them.
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

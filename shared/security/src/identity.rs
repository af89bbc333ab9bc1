//! Who a certificate stands for. Pure.
//!
//! A certificate has two names. The DNS name is the same in all certificates of a cluster, so addresses never matter. The
//! URI says who it is: `lake://<cluster>/worker/<id>`.

use std::fmt;

use lake_proto::{DriverId, WorkerId};

const SCHEME: &str = "lake://";
const DOMAIN: &str = "lake.internal";
/// The longest label of a DNS name.
const MAX_CLUSTER_LENGTH: usize = 63;

/// A process of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Identity {
    /// A master, by its number.
    Master(u64),
    /// A worker.
    Worker(WorkerId),
    /// One launch of a driver: the next one has another epoch, and so another identity.
    Driver {
        /// Which driver.
        id: DriverId,
        /// Its launch.
        epoch: u64,
    },
}

/// What kind of process an identity belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A master.
    Master,
    /// A worker.
    Worker,
    /// A driver.
    Driver,
}

/// An identity within its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Name {
    cluster: String,
    identity: Identity,
}

impl Identity {
    /// What kind of process it is.
    pub const fn kind(&self) -> Kind {
        match self {
            Self::Master(_) => Kind::Master,
            Self::Worker(_) => Kind::Worker,
            Self::Driver { .. } => Kind::Driver,
        }
    }

    fn from_path(path: &str) -> Option<Self> {
        let mut parts = path.split('/');
        let (kind, id, epoch, rest) = (parts.next()?, parts.next()?, parts.next(), parts.next());
        match (kind, epoch, rest) {
            ("master", None, None) => number(id).map(Self::Master),
            ("worker", None, None) => id.parse().ok().map(Self::Worker),
            ("driver", Some(epoch), None) => Some(Self::Driver { id: id.parse().ok()?, epoch: number(epoch)? }),
            _ => None,
        }
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Master(id) => write!(f, "master/{id}"),
            Self::Worker(id) => write!(f, "worker/{id}"),
            Self::Driver { id, epoch } => write!(f, "driver/{id}/{epoch}"),
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Master => "master",
            Self::Worker => "worker",
            Self::Driver => "driver",
        })
    }
}

impl Name {
    /// `None` when the cluster's id cannot be a label of a DNS name.
    pub fn new(cluster: &str, identity: Identity) -> Option<Self> {
        is_label(cluster).then(|| Self { cluster: cluster.to_owned(), identity })
    }

    /// The cluster's id.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Who it is there.
    pub const fn identity(&self) -> &Identity {
        &self.identity
    }

    /// The name that every certificate of the cluster has.
    pub fn dns(&self) -> String {
        dns(&self.cluster)
    }

    /// The name that only this process has.
    pub fn uri(&self) -> String {
        format!("{SCHEME}{}/{}", self.cluster, self.identity)
    }

    /// The name in a URI that [`Self::uri`] has made, and in no other.
    pub fn from_uri(uri: &str) -> Option<Self> {
        let (cluster, path) = uri.strip_prefix(SCHEME)?.split_once('/')?;
        Self::new(cluster, Identity::from_path(path)?)
    }
}

/// The DNS name of a cluster.
pub(crate) fn dns(cluster: &str) -> String {
    format!("{cluster}.{DOMAIN}")
}

/// Whether a cluster may have this id.
pub(crate) fn is_label(cluster: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    (1..=MAX_CLUSTER_LENGTH).contains(&cluster.len())
        && cluster.chars().all(is_allowed)
        && !cluster.starts_with('-')
        && !cluster.ends_with('-')
}

/// Digits alone: `parse` takes a sign and zeros in front, and a URI would then have two forms.
fn number(text: &str) -> Option<u64> {
    let number: u64 = text.parse().ok()?;
    (number.to_string() == text).then_some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_identity_comes_back_from_its_uri() {
        let worker = "worker-20261121093012-h1-7078".parse().unwrap();
        let driver = "driver-20261121093012-0001".parse().unwrap();
        for (identity, uri) in [
            (Identity::Master(2), "lake://c1/master/2"),
            (Identity::Worker(worker), "lake://c1/worker/worker-20261121093012-h1-7078"),
            (Identity::Driver { id: driver, epoch: 17 }, "lake://c1/driver/driver-20261121093012-0001/17"),
        ] {
            let name = Name::new("c1", identity).unwrap();
            assert_eq!(name.uri(), uri);
            assert_eq!(name.dns(), "c1.lake.internal");
            assert_eq!(Name::from_uri(uri), Some(name));
        }
    }

    #[test]
    fn a_uri_of_another_form_names_nobody() {
        for uri in [
            "",
            "lake://c1",
            "lake://c1/",
            "lake://c1/master",
            "lake://c1/master/",
            "lake://c1/master/+2",
            "lake://c1/master/02",
            "lake://c1/master/2/",
            "lake://c1/master/2/3",
            "lake://c1/worker/..",
            "lake://c1/worker/a/b",
            "lake://c1/driver/d",
            "lake://c1/driver/d/1/2",
            "lake://c1/admin/1",
            "lake:///master/2",
            "lake://C1/master/2",
            "lake://c.1/master/2",
            "https://c1/master/2",
        ] {
            assert_eq!(Name::from_uri(uri), None, "{uri}");
        }
        assert_eq!(Name::new(&"c".repeat(64), Identity::Master(1)), None);
    }
}

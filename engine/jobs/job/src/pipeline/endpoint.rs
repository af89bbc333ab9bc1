//! What an `[[endpoint]]` of a valid job.toml means. Pure.
//!
//! Never here: anything that a submission carries. Gateways read endpoints, runs do not.

use super::{Origin, ParamType};
use crate::language::Language;

/// A query that a gateway answers over HTTP.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// Its path below that of all endpoints.
    pub path: Vec<PathPart>,
    /// The query, with `$1` and so on for [`Self::parameters`].
    pub sql: String,
    /// What its SQL means.
    pub language: Language,
    /// The zone in which times without one are; `None` = UTC.
    pub time_zone: Option<String>,
    /// Whether Spark's SQL is in ANSI mode.
    pub ansi: bool,
    /// Values that a request has, in the order in which the query numbers them.
    pub parameters: Vec<EndpointParameter>,
    /// What it is for.
    pub description: Option<String>,
    /// Rows of one answer at most.
    pub page_size: usize,
    /// Requests of one user in a minute at most.
    pub requests_per_minute: u32,
    /// Its place in job.toml.
    pub origin: Origin,
}

/// What stands between two slashes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PathPart {
    /// Just this.
    Text(String),
    /// Any value of the parameter of this name.
    Parameter(String),
}

/// A value that a request has in its path, or behind `?`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndpointParameter {
    /// Its name.
    pub name: String,
    /// What values it takes.
    pub kind: ParamType,
    /// Its value when a request has none; `None` = each request has one.
    pub default: Option<String>,
    /// What it is for.
    pub description: Option<String>,
}

impl Endpoint {
    /// Its path as job.toml has it.
    pub fn written_path(&self) -> String {
        let parts = self.path.iter().map(|part| match part {
            PathPart::Text(text) => text.clone(),
            PathPart::Parameter(name) => format!("{{{name}}}"),
        });
        parts.collect::<Vec<_>>().join("/")
    }

    /// Whether a request could mean both.
    pub fn has_path_of(&self, other: &Self) -> bool {
        let is_same = |(one, other): (&PathPart, &PathPart)| match (one, other) {
            (PathPart::Text(one), PathPart::Text(other)) => one == other,
            (PathPart::Parameter(_), PathPart::Parameter(_)) => true,
            _ => false,
        };
        self.path.len() == other.path.len() && self.path.iter().zip(&other.path).all(is_same)
    }
}

//! Sources that are read from a web server, as a valid job.toml means them. Pure.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::FilesSource;
use crate::pipeline::{Setting, is_default};

/// A header with one of these in its name has a secret.
const SECRET_HEADERS: [&str; 7] = ["auth", "cookie", "token", "secret", "password", "credential", "key"];

/// The answers of a web server, read as one table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpSource {
    /// Absolute `https://` or `http://` URL of the first answer, without credentials.
    pub url: String,
    /// What an answer is.
    pub format: HttpFormat,
    /// Names of fields with dots between them; `None` = the answer itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub records: Option<String>,
    /// How the next answer is found; `None` = there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paging: Option<Paging>,
    /// Headers of the requests. Those that are references are secrets, and only for the host of the URL.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, Setting>,
    /// How many requests are sent at most; `None` = as soon as there is an answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate_limit: Option<RateLimit>,
    /// With more answers the source is refused.
    pub max_pages: u32,
    /// Whether the records are taken although the answers suggest that there are more.
    #[serde(default, skip_serializing_if = "is_default")]
    pub allow_partial: bool,
    /// How the records are read, as if they were in files. Its path is empty.
    pub rows: FilesSource,
}

impl HttpSource {
    /// The URL without its query, for people.
    pub fn address(&self) -> &str {
        self.url.split(['?', '#']).next().unwrap_or_default()
    }

    /// Whether a header of this name has a secret, which no job.toml may have in words.
    pub fn is_secret_header(name: &str) -> bool {
        let name = name.to_ascii_lowercase();
        SECRET_HEADERS.iter().any(|part| name.contains(part))
    }
}

/// What an answer is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum HttpFormat {
    /// One JSON value, with the records in it.
    Json,
    /// A JSON object in each line.
    Lines,
    /// Separated values.
    Csv,
}

/// How the next answer is found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum Paging {
    /// The answer has its address.
    Link {
        /// The field that has it; `None` = the header `Link`.
        field: Option<String>,
        /// How many records are asked for.
        size: Option<PageSize>,
    },
    /// The answer has a value for the next request.
    Cursor {
        /// The field that has it.
        field: String,
        /// The parameter that it is sent as.
        parameter: String,
        /// How many records are asked for.
        size: Option<PageSize>,
    },
    /// The number of records so far is sent.
    Offset {
        /// The parameter that it is sent as.
        parameter: String,
        /// How many records are asked for.
        size: Option<PageSize>,
    },
    /// The number of the page is sent.
    Page {
        /// The parameter that it is sent as.
        parameter: String,
        /// Number of the first page.
        first: u32,
        /// How many records are asked for.
        size: Option<PageSize>,
    },
}

impl Paging {
    /// How many records are asked for.
    pub const fn size(&self) -> Option<&PageSize> {
        match self {
            Self::Link { size, .. }
            | Self::Cursor { size, .. }
            | Self::Offset { size, .. }
            | Self::Page { size, .. } => size.as_ref(),
        }
    }
}

/// How many records an answer is to have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PageSize {
    /// The parameter that says it.
    pub parameter: String,
    /// Records.
    pub records: u32,
}

/// So many requests in so many milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RateLimit {
    /// At least 1.
    pub requests: u32,
    /// Milliseconds.
    pub per_ms: u64,
}

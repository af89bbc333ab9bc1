//! What a prepared entry says of its publication. Pure.

use serde::{Deserialize, Serialize};
use url::Url;

/// The key in the `commitInfo` of a prepared entry that names the publication.
pub(crate) const MARKER: &str = "lakePublication";

/// Where the record of a publication is, or will be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PublicationId {
    /// The root of the table that has it.
    pub(crate) location: Url,
    pub(crate) name: String,
}

/// What a prepared entry says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Marker {
    pub(crate) publication: PublicationId,
    /// Of the entries that are to follow.
    pub(crate) digest: String,
    /// From this table to the one with the record.
    #[serde(default)]
    pub(crate) record_path: Option<String>,
}

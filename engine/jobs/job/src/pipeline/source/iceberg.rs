//! Iceberg tables of other programs as sources, as a valid job.toml means them. Pure.

use serde::{Deserialize, Serialize};

use crate::as_of::AsOf;

/// A table of Apache Iceberg that Lake only reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IcebergSource {
    /// How its metadata is found.
    pub address: IcebergAddress,
    /// The snapshot that is read, by its id or a timestamp; `None` = the current one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub as_of: Option<AsOf>,
}

/// How the metadata of an Iceberg table is found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum IcebergAddress {
    /// Absolute URL of a metadata file, or of the table's folder in a Hadoop catalogue.
    Path(String),
    /// A table of a REST catalogue.
    Catalog {
        /// Name of the connection profile.
        connection: String,
        /// The levels of its namespace; never empty.
        namespace: Vec<String>,
        /// Its name there.
        table: String,
    },
}

impl IcebergAddress {
    /// The URL, or `connection/namespace.table`.
    pub fn location(&self) -> String {
        match self {
            Self::Path(path) => path.clone(),
            Self::Catalog { connection, namespace, table } => format!("{connection}/{}.{table}", namespace.join(".")),
        }
    }
}

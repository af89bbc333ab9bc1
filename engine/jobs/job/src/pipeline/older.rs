//! Older versions of tables that the query of a step names. Pure.

use serde::{Deserialize, Serialize};

use super::{Origin, TableName, is_default};
use crate::as_of::AsOf;

/// An older version of a table that the query of a step names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Older {
    /// The table, or a source with `format = "delta"`, which has no schema.
    pub name: TableName,
    /// Which version the query asks for.
    pub as_of: AsOf,
    /// The newest version stands in for it: where a step is tested, its tables have only the rows of the test.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_replaced: bool,
    /// The query also reads the newest version, or its new rows.
    #[serde(default, skip_serializing_if = "is_default")]
    pub also_newest: bool,
    /// Where the query names it.
    pub origin: Origin,
}

//! The columns that a table promises to those that read it. Pure.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{ColumnType, Origin};

/// A column that the query must give.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContractColumn {
    /// Its name.
    pub name: String,
    /// Its type.
    #[serde(rename = "type")]
    pub kind: ContractType,
    /// Whether it may be NULL.
    pub nullable: bool,
    /// Where it is written.
    pub origin: Origin,
}

/// The type of a promised column, or of a part of one. It is shown as job.toml has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ContractType {
    /// A list with elements of this type.
    Array(Box<ContractType>),
    /// The types of keys and of values.
    Map(Box<ContractType>, Box<ContractType>),
    /// Fields with their names.
    Struct(Vec<(String, ContractType)>),
    /// One that has no parts.
    #[serde(untagged)]
    Plain(ColumnType),
}

impl ContractType {
    /// Whether the name of a field with this character needs no backticks.
    pub fn is_of_word(character: char) -> bool {
        character.is_alphanumeric() || character == '_'
    }

    /// The type when it has no parts.
    pub const fn plain(&self) -> Option<ColumnType> {
        match self {
            Self::Plain(kind) => Some(*kind),
            Self::Array(_) | Self::Map(..) | Self::Struct(_) => None,
        }
    }
}

impl fmt::Display for ContractType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Array(element) => write!(f, "array<{element}>"),
            Self::Map(key, value) => write!(f, "map<{key}, {value}>"),
            Self::Struct(fields) => {
                let field = |(name, kind): &(String, Self)| match name.chars().all(Self::is_of_word) {
                    true => format!("{name} {kind}"),
                    false => format!("`{name}` {kind}"),
                };
                write!(f, "struct<{}>", fields.iter().map(field).collect::<Vec<_>>().join(", "))
            }
            Self::Plain(ColumnType::Decimal { precision, scale }) => write!(f, "decimal({precision},{scale})"),
            Self::Plain(ColumnType::TimestampNtz) => f.write_str("timestamp_ntz"),
            Self::Plain(kind) => f.write_str(&format!("{kind:?}").to_lowercase()),
        }
    }
}

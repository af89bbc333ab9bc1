//! Live data files of a snapshot: what the log says about them. Pure.

use std::collections::BTreeMap;

use arrow::compute::kernels::cast_utils::parse_decimal;
use arrow::datatypes::{DataType, Decimal128Type};
use datafusion::common::ScalarValue;
use datafusion::error::DataFusionError;
use deltalake_core::kernel::{Add, DeletionVectorDescriptor};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use serde::{Deserialize, Serialize};
use url::Url;

use super::paths::{decoded, encoded, locate};

/// A data file that belongs to a snapshot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveFile {
    /// The path as the log spells it: a URI, relative to the table's root or absolute. A removal has to repeat it, for
    /// most readers compare the texts.
    pub path: String,
    /// Size in bytes.
    pub size: u64,
    /// Creation time in milliseconds since the epoch.
    pub modified_ms: i64,
    /// Partition values by physical column name, as the log spells them.
    pub partition_values: BTreeMap<String, Option<String>>,
    /// Statistics, the JSON text of the log.
    pub stats: Option<String>,
    /// Rows deleted from it.
    pub deletion_vector: Option<DeletionVectorDescriptor>,
    /// Tags of the log.
    pub tags: Option<BTreeMap<String, Option<String>>>,
    /// The number of its first row, in tables with row tracking.
    pub base_row_id: Option<i64>,
    /// The version that brought its rows, in tables with row tracking.
    pub row_version: Option<i64>,
}

/// What makes two log entries speak of one logical file: the path and the deletion vector.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileKey {
    path: String,
    vector: Option<String>,
}

impl FileKey {
    /// The key of a decoded path with a deletion vector's unique id.
    pub fn new(path: impl Into<String>, vector: Option<&DeletionVectorDescriptor>) -> Self {
        Self { path: path.into(), vector: vector.map(vector_id) }
    }
}

fn vector_id(vector: &DeletionVectorDescriptor) -> String {
    let offset = vector.offset.map(|offset| format!("@{offset}")).unwrap_or_default();
    format!("{}{}{offset}", vector.storage_type, vector.path_or_inline_dv)
}

impl LiveFile {
    /// The file that an `add` action brings in. Its path may be spelled otherwise than in the log: delta-rs has decoded
    /// it.
    ///
    /// # Errors
    /// `internal` when its size is negative.
    pub fn of_add(add: &Add) -> Result<Self> {
        let size = u64::try_from(add.size)
            .map_err(|_| EngineError::internal(format!("data file '{}' has a negative size", add.path)))?;
        Ok(Self {
            path: encoded(&add.path),
            size,
            modified_ms: add.modification_time,
            partition_values: add.partition_values.clone().into_iter().collect(),
            stats: add.stats.clone(),
            deletion_vector: add.deletion_vector.clone(),
            tags: add.tags.clone().map(|tags| tags.into_iter().collect()),
            base_row_id: add.base_row_id,
            row_version: add.default_row_commit_version,
        })
    }

    /// Its identity in the log.
    pub fn key(&self) -> FileKey {
        FileKey::new(decoded(&self.path), self.deletion_vector.as_ref())
    }

    /// The action that takes it out of the table.
    pub(crate) fn remove(&self, now_ms: i64) -> Removal {
        Removal {
            path: self.path.clone(),
            data_change: true,
            deletion_timestamp: now_ms,
            extended_file_metadata: true,
            partition_values: self.partition_values.clone(),
            size: self.size,
            tags: self.tags.clone(),
            deletion_vector: self.deletion_vector.clone(),
            base_row_id: self.base_row_id,
            default_row_commit_version: self.row_version,
        }
    }

    /// The action that brings it back, after [`Self::remove`] has taken it out with another deletion vector.
    pub(crate) fn back(&self) -> Return {
        Return {
            path: self.path.clone(),
            partition_values: self.partition_values.clone(),
            size: self.size,
            modification_time: self.modified_ms,
            data_change: true,
            stats: self.stats.clone(),
            tags: self.tags.clone(),
            deletion_vector: self.deletion_vector.clone(),
            base_row_id: self.base_row_id,
            default_row_commit_version: self.row_version,
        }
    }

    /// Where it is, for programs that open it themselves: a URL in which nothing is encoded. `table` is the table's root.
    ///
    /// # Errors
    /// `invalid-job` when its path cannot be an object path.
    pub fn url(&self, table: &Url) -> Result<String> {
        let (store, path) = locate(table, &self.path)?;
        Ok(format!("{}/{path}", lake_proto::store_url::root(store.as_str())))
    }

    /// The value of a partition column, which is named as in files and has this type.
    ///
    /// # Errors
    /// `internal` when it is not of the type.
    pub fn partition_value(&self, column: &str, kind: &DataType) -> Result<ScalarValue> {
        partition_value(self.partition_values.get(column).and_then(Option::as_deref), kind)
    }

    /// Rows that the deletion vector takes away.
    pub fn deleted_rows(&self) -> u64 {
        self.deletion_vector.as_ref().and_then(|vector| u64::try_from(vector.cardinality).ok()).unwrap_or(0)
    }
}

/// The typed value of a partition column; an absent or empty text is NULL, as the protocol says.
///
/// # Errors
/// `internal` when the text is not of the type: the log is damaged.
pub(crate) fn partition_value(text: Option<&str>, kind: &DataType) -> Result<ScalarValue> {
    let Some(text) = text.filter(|text| !text.is_empty()) else {
        return Ok(ScalarValue::try_from(kind)?);
    };
    let damaged = |error| {
        EngineError::internal(format!(
            "partition value '{text}' in the log is not a value of type {}: {error}",
            sql_type(kind)
        ))
    };
    let value = match kind {
        DataType::Utf8View => Ok(ScalarValue::Utf8View(Some(text.to_owned()))),
        DataType::Utf8 => Ok(ScalarValue::Utf8(Some(text.to_owned()))),
        DataType::Binary | DataType::BinaryView => ScalarValue::Binary(Some(text.as_bytes().to_vec())).cast_to(kind),
        // Spark writes small numbers so, and 0 with many digits after the point: `0E-18`.
        DataType::Decimal128(precision, scale) if text.contains('E') => {
            let value = parse_decimal::<Decimal128Type>(text, *precision, *scale);
            value.map(|value| ScalarValue::Decimal128(Some(value), *precision, *scale)).map_err(DataFusionError::from)
        }
        other => ScalarValue::try_from_string(text.to_owned(), other),
    };
    value.map_err(damaged)
}

/// The `remove` action. delta-rs' own would spell the path anew, and a file whose path is spelled otherwise than when it
/// was added stays in the table for most readers.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Removal {
    pub(crate) path: String,
    pub(crate) data_change: bool,
    pub(crate) deletion_timestamp: i64,
    pub(crate) extended_file_metadata: bool,
    pub(crate) partition_values: BTreeMap<String, Option<String>>,
    pub(crate) size: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) tags: Option<BTreeMap<String, Option<String>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) deletion_vector: Option<DeletionVectorDescriptor>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) base_row_id: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) default_row_commit_version: Option<i64>,
}

/// The `add` action of a file that was there before, with its path spelled as in [`Removal`]. Its rows keep their numbers.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Return {
    pub(crate) path: String,
    pub(crate) partition_values: BTreeMap<String, Option<String>>,
    pub(crate) size: u64,
    pub(crate) modification_time: i64,
    pub(crate) data_change: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) stats: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) tags: Option<BTreeMap<String, Option<String>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) deletion_vector: Option<DeletionVectorDescriptor>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) base_row_id: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) default_row_commit_version: Option<i64>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_has_a_url_and_typed_partition_values() {
        let mut file = LiveFile { path: "p=a%2520b/f%20.parquet".to_owned(), ..LiveFile::default() };
        file.partition_values.insert("p".to_owned(), Some("7".to_owned()));
        for (table, expected) in [
            ("s3://bucket/t", "s3://bucket/t/p=a%20b/f .parquet"),
            ("file:///lake/t", "file:///lake/t/p=a%20b/f .parquet"),
        ] {
            assert_eq!(file.url(&Url::parse(table).unwrap()).unwrap(), expected);
        }
        assert_eq!(file.partition_value("p", &DataType::Int32).unwrap(), ScalarValue::Int32(Some(7)));
        assert!(file.partition_value("q", &DataType::Int32).unwrap().is_null());
    }

    #[test]
    fn partition_values_take_the_type_of_their_column() {
        let value = |text, kind: &DataType| partition_value(text, kind).unwrap();
        assert_eq!(value(Some("7"), &DataType::Int32), ScalarValue::Int32(Some(7)));
        assert_eq!(value(Some("1970-01-02"), &DataType::Date32), ScalarValue::Date32(Some(1)));
        assert_eq!(value(Some("a b%"), &DataType::Utf8View), ScalarValue::Utf8View(Some("a b%".into())));
        assert!(value(None, &DataType::Int32).is_null());
        assert!(value(Some(""), &DataType::Utf8View).is_null());
        let micros = DataType::Timestamp(arrow::datatypes::TimeUnit::Microsecond, Some("UTC".into()));
        for text in ["1970-01-01 00:00:01.500000", "1970-01-01T00:00:01.500000Z"] {
            assert_eq!(
                value(Some(text), &micros),
                ScalarValue::TimestampMicrosecond(Some(1_500_000), Some("UTC".into())),
                "{text}"
            );
        }
        for (text, precision, scale, unscaled) in [("0E-18", 38, 18, 0), ("-1.2E-7", 10, 8, -12), ("1.50", 10, 2, 150)]
        {
            let found = value(Some(text), &DataType::Decimal128(precision, scale));
            assert_eq!(found, ScalarValue::Decimal128(Some(unscaled), precision, scale), "{text}");
        }
        assert!(partition_value(Some("x"), &DataType::Int32).is_err());
    }
}

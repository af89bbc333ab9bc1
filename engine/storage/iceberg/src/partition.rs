//! Partition specs, and the hidden partitioning of Delta tables. Pure.
//!
//! Delta Lake has only partition columns. So a table lists its transforms in a property, each file that a writer of ours has split
//! by them has their values in a tag, and any other file belongs to a spec without them.

use std::collections::BTreeMap;
use std::fmt;

use arrow::array::new_empty_array;
use lake_engine_base::{EngineError, Result};
use serde::{Deserialize, Serialize};

use crate::schema::{Primitive, Schema};
use crate::transform::Transform;
use crate::unsupported;

/// The table property with its [`HiddenField`]s, as a JSON array.
pub const HIDDEN_PARTITIONING: &str = "lake.iceberg.partitioning";
/// The tag of a data file with [`HiddenValues`], as a JSON object. A tag that begins with `lake.` would keep OPTIMIZE away.
pub const PARTITION_TAG: &str = "lakeIcebergPartition";

/// By [`HiddenField::key`], in the form of Delta's partition values; but the empty string is not NULL.
pub type HiddenValues = BTreeMap<String, Option<String>>;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct PartitionSpec {
    pub spec_id: i32,
    pub fields: Vec<PartitionField>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct PartitionField {
    pub source_id: i32,
    /// Version 1 may leave it out.
    #[serde(default)]
    pub field_id: i32,
    pub name: String,
    pub transform: Transform,
}

impl PartitionField {
    /// The type of its values; `None` when the schema has no such source.
    pub fn result_type(&self, schema: &Schema) -> Option<Primitive> {
        Some(self.transform.result_type(schema.field(self.source_id)?.data_type.as_primitive()?))
    }
}

/// A transform of a column by which files are split, such as `days(ts)`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HiddenField {
    pub transform: Transform,
    pub column: String,
}

impl HiddenField {
    /// From a call in Spark's SQL, whose arguments are a column and perhaps a number, in any order.
    ///
    /// # Errors
    /// `invalid-job` (code `iceberg`) for any other call.
    pub fn from_call(function: &str, arguments: &[String]) -> Result<Self> {
        let (numbers, columns): (Vec<&String>, Vec<&String>) =
            arguments.iter().partition(|argument| argument.parse::<i64>().is_ok());
        let numbers: Vec<i32> = numbers.iter().map(|number| number.parse().unwrap_or(0)).collect();
        let transform = match (function.to_lowercase().as_str(), numbers.as_slice()) {
            ("identity", []) => Some(Transform::Identity),
            ("year" | "years", []) => Some(Transform::Year),
            ("month" | "months", []) => Some(Transform::Month),
            ("day" | "days" | "date", []) => Some(Transform::Day),
            ("hour" | "hours" | "date_hour", []) => Some(Transform::Hour),
            ("bucket", [count]) if *count > 0 => Some(Transform::Bucket(*count)),
            ("truncate", [width]) if *width > 0 => Some(Transform::Truncate(*width)),
            _ => None,
        };
        match (transform, columns.as_slice()) {
            (Some(transform), [column]) => Ok(Self { transform, column: (*column).clone() }),
            _ => Err(unsupported(format!(
                "{function}({}) is no partition transform: write years, months, days or hours of a column, bucket(16, column) or \
                 truncate(10, column)",
                arguments.join(", ")
            ))),
        }
    }

    /// Those of a table.
    ///
    /// # Errors
    /// `invalid-job` (code `delta-property`) when its property does not parse.
    pub fn from_properties(properties: &BTreeMap<String, String>) -> Result<Vec<Self>> {
        let parsed = properties.get(HIDDEN_PARTITIONING).map_or(Ok(Vec::new()), |json| serde_json::from_str(json));
        parsed.map_err(|error| EngineError::invalid("delta-property", format!("'{HIDDEN_PARTITIONING}': {error}")))
    }

    /// Makes these the ones of a table.
    pub fn store(fields: &[Self], properties: &mut BTreeMap<String, String>) {
        properties.remove(HIDDEN_PARTITIONING);
        let json = serde_json::to_string(fields).ok().filter(|_| !fields.is_empty());
        properties.extend(json.map(|json| (HIDDEN_PARTITIONING.to_owned(), json)));
    }

    /// The position of its column among those of a table.
    ///
    /// # Errors
    /// `invalid-job` (code `iceberg`) when there is none, or the transform does not take its type.
    pub fn resolve(&self, columns: &arrow::datatypes::Schema) -> Result<usize> {
        let mut fields = columns.fields().iter().enumerate();
        let Some((index, field)) = fields.find(|(_, field)| field.name().eq_ignore_ascii_case(&self.column)) else {
            return Err(unsupported(format!(
                "the table is partitioned by {self}, and has no column '{}': name another one, or DROP PARTITION FIELD {self}",
                self.column
            )));
        };
        let applied = self.transform.apply(&new_empty_array(field.data_type()));
        applied.map(|_| index).map_err(|error| error.within(format!("the table cannot be partitioned by {self}")))
    }

    /// What the tag of a file calls a transform of the column with this name in files, which no rename changes.
    pub fn key(transform: &Transform, physical_name: &str) -> String {
        format!("{transform}:{physical_name}")
    }

    pub fn is_same(&self, other: &Self) -> bool {
        self.transform == other.transform && self.column.eq_ignore_ascii_case(&other.column)
    }
}

/// As Spark writes it.
impl fmt::Display for HiddenField {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_plain = self.column.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
        let column = if is_plain { self.column.clone() } else { format!("`{}`", self.column.replace('`', "``")) };
        match &self.transform {
            Transform::Identity => f.write_str(&column),
            Transform::Bucket(count) => write!(f, "bucket({count}, {column})"),
            Transform::Truncate(width) => write!(f, "truncate({width}, {column})"),
            unit => write!(f, "{unit}s({column})"),
        }
    }
}

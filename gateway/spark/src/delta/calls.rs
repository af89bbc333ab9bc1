//! The calls of `DeltaTable` that have a twin in SQL, as these statements. Pure.

use std::collections::BTreeMap;

use bytes::Bytes;
use lake_proto::Fault;
use prost::{Message, Oneof};

use super::builder::Create;
use super::{INSTEAD, Table, name_or_path, named, opened};
use crate::problem::unsupported;
use crate::tables::dotted;
use crate::types::type_name;
use crate::words::literal;

/// `delta.connect.DeltaCommand`
#[derive(Clone, PartialEq, Message)]
struct DeltaCommand {
    #[prost(oneof = "Call", tags = "1, 2, 3, 4, 5, 6, 7")]
    call: Option<Call>,
}

#[derive(Clone, PartialEq, Oneof)]
enum Call {
    #[prost(message, tag = "1")]
    CloneTable(CloneTable),
    #[prost(message, tag = "2")]
    Vacuum(Vacuum),
    #[prost(message, tag = "3")]
    Upgrade(Upgrade),
    #[prost(message, tag = "4")]
    Generate(Generate),
    #[prost(message, tag = "5")]
    Create(Create),
    #[prost(message, tag = "6")]
    AddFeature(Feature),
    #[prost(message, tag = "7")]
    DropFeature(Feature),
}

#[derive(Clone, PartialEq, Message)]
struct CloneTable {
    #[prost(message, optional, tag = "1")]
    table: Option<Table>,
    #[prost(string, tag = "2")]
    target: String,
    #[prost(int64, optional, tag = "3")]
    version: Option<i64>,
    #[prost(string, optional, tag = "4")]
    timestamp: Option<String>,
    #[prost(bool, tag = "5")]
    is_shallow: bool,
    #[prost(bool, tag = "6")]
    replaces: bool,
    #[prost(btree_map = "string, string", tag = "7")]
    properties: BTreeMap<String, String>,
}

#[derive(Clone, PartialEq, Message)]
struct Vacuum {
    #[prost(message, optional, tag = "1")]
    table: Option<Table>,
    #[prost(double, optional, tag = "2")]
    retention_hours: Option<f64>,
}

#[derive(Clone, PartialEq, Message)]
struct Upgrade {
    #[prost(message, optional, tag = "1")]
    table: Option<Table>,
    #[prost(int32, tag = "2")]
    reader: i32,
    #[prost(int32, tag = "3")]
    writer: i32,
}

#[derive(Clone, PartialEq, Message)]
struct Generate {
    #[prost(message, optional, tag = "1")]
    table: Option<Table>,
    #[prost(string, tag = "2")]
    mode: String,
}

/// `DropFeatureSupport`, and `AddFeatureSupport`, which lacks the last field.
#[derive(Clone, PartialEq, Message)]
struct Feature {
    #[prost(message, optional, tag = "1")]
    table: Option<Table>,
    #[prost(string, tag = "2")]
    name: String,
    #[prost(bool, tag = "3")]
    truncates_history: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Convert {
    #[prost(string, tag = "1")]
    identifier: String,
    #[prost(string, optional, tag = "2")]
    partitions_in_sql: Option<String>,
    #[prost(bytes = "bytes", optional, tag = "3")]
    partitions: Option<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Restore {
    #[prost(message, optional, tag = "1")]
    table: Option<Table>,
    #[prost(int64, optional, tag = "2")]
    version: Option<i64>,
    #[prost(string, optional, tag = "3")]
    timestamp: Option<String>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Optimize {
    #[prost(message, optional, tag = "1")]
    table: Option<Table>,
    #[prost(string, repeated, tag = "2")]
    filters: Vec<String>,
    #[prost(string, repeated, tag = "3")]
    z_order: Vec<String>,
}

/// The statement of a command.
///
/// # Errors
/// `invalid-job` for a message that cannot be read, and for what SQL cannot say.
pub(crate) fn command(bytes: &Bytes) -> Result<String, Fault> {
    let call = opened::<DeltaCommand>(bytes, "delta.connect.DeltaCommand")?.call;
    Ok(match call.ok_or_else(|| unsupported("this command of DeltaTable", INSTEAD))? {
        Call::Create(create) => create.statement()?,
        Call::CloneTable(clone) => format!(
            "CREATE {}TABLE {} {} CLONE {}{}{}",
            if clone.replaces { "OR REPLACE " } else { "" },
            name_or_path(&clone.target),
            if clone.is_shallow { "SHALLOW" } else { "DEEP" },
            named(clone.table)?,
            as_of(clone.version, clone.timestamp.as_deref()),
            properties_clause(&clone.properties)
        ),
        Call::Vacuum(Vacuum { table, retention_hours }) => {
            let retain = retention_hours.map(|hours| format!(" RETAIN {hours} HOURS")).unwrap_or_default();
            format!("VACUUM {}{retain}", named(table)?)
        }
        Call::Upgrade(Upgrade { table, reader, writer }) => format!(
            "ALTER TABLE {} SET TBLPROPERTIES ('delta.minReaderVersion' = '{reader}', 'delta.minWriterVersion' = '{writer}')",
            named(table)?
        ),
        Call::Generate(Generate { table, mode }) => format!("GENERATE {} FOR TABLE {}", literal(&mode), named(table)?),
        Call::AddFeature(Feature { table, name, .. }) => {
            let key = literal(&format!("delta.feature.{name}"));
            format!("ALTER TABLE {} SET TBLPROPERTIES ({key} = 'supported')", named(table)?)
        }
        Call::DropFeature(Feature { table, name, truncates_history }) => {
            let truncate = if truncates_history { " TRUNCATE HISTORY" } else { "" };
            format!("ALTER TABLE {} DROP FEATURE {}{truncate}", named(table)?, literal(&name))
        }
    })
}

impl Convert {
    pub(super) fn statement(self) -> Result<String, Fault> {
        let columns = match &self.partitions {
            Some(kind) => {
                let kind = type_name(kind)?;
                kind.strip_prefix("STRUCT<").and_then(|rest| rest.strip_suffix('>')).unwrap_or(&kind).to_owned()
            }
            None => self.partitions_in_sql.unwrap_or_default(),
        };
        let partitions = if columns.is_empty() { columns } else { format!(" PARTITIONED BY ({columns})") };
        Ok(format!("CONVERT TO DELTA {}{partitions}", dotted(&self.identifier)))
    }
}

impl Restore {
    pub(super) fn statement(self) -> Result<String, Fault> {
        Ok(format!("RESTORE TABLE {} TO{}", named(self.table)?, as_of(self.version, self.timestamp.as_deref())))
    }
}

impl Optimize {
    pub(super) fn statement(self) -> Result<String, Fault> {
        let mut text = format!("OPTIMIZE {}", named(self.table)?);
        if !self.filters.is_empty() {
            text.push_str(&format!(" WHERE ({}\n)", self.filters.join("\n) AND (")));
        }
        if !self.z_order.is_empty() {
            let columns: Vec<String> = self.z_order.iter().map(|column| dotted(column)).collect();
            text.push_str(&format!(" ZORDER BY ({})", columns.join(", ")));
        }
        Ok(text)
    }
}

/// ` TBLPROPERTIES (…)`, or nothing without properties.
pub(super) fn properties_clause(properties: &BTreeMap<String, String>) -> String {
    let pairs: Vec<String> =
        properties.iter().map(|(key, value)| format!("{} = {}", literal(key), literal(value))).collect();
    if pairs.is_empty() { String::new() } else { format!(" TBLPROPERTIES ({})", pairs.join(", ")) }
}

fn as_of(version: Option<i64>, timestamp: Option<&str>) -> String {
    match (version, timestamp) {
        (Some(version), _) => format!(" VERSION AS OF {version}"),
        (None, Some(timestamp)) => format!(" TIMESTAMP AS OF {}", literal(timestamp)),
        (None, None) => String::new(),
    }
}

//! `DeltaTable.create(…)`, `createIfNotExists`, `replace` and `createOrReplace` as one statement. Pure.

use bytes::Bytes;
use lake_proto::Fault;
use prost::Message;

use super::calls::properties_clause;
use super::name_or_path;
use crate::columns::unreadable;
use crate::problem::unsupported;
use crate::tables::by_path;
use crate::types::type_name;
use crate::words::{joined, literal, name};

#[derive(Clone, PartialEq, Message)]
pub(super) struct Create {
    #[prost(int32, tag = "1")]
    mode: i32,
    #[prost(string, optional, tag = "2")]
    table: Option<String>,
    #[prost(string, optional, tag = "3")]
    location: Option<String>,
    #[prost(string, optional, tag = "4")]
    comment: Option<String>,
    #[prost(message, repeated, tag = "5")]
    columns: Vec<NewColumn>,
    #[prost(string, repeated, tag = "6")]
    partition_by: Vec<String>,
    #[prost(btree_map = "string, string", tag = "7")]
    properties: std::collections::BTreeMap<String, String>,
    #[prost(string, repeated, tag = "8")]
    cluster_by: Vec<String>,
}

#[derive(Clone, PartialEq, Message)]
struct NewColumn {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(bytes = "bytes", tag = "2")]
    kind: Bytes,
    #[prost(bool, tag = "3")]
    is_nullable: bool,
    #[prost(string, optional, tag = "4")]
    generated: Option<String>,
    #[prost(string, optional, tag = "5")]
    comment: Option<String>,
    #[prost(bytes = "bytes", optional, tag = "6")]
    identity: Option<Bytes>,
    /// A JSON object. Only `lake_spark` sends it.
    #[prost(string, optional, tag = "1000")]
    metadata: Option<String>,
}

impl Create {
    pub(super) fn statement(&self) -> Result<String, Fault> {
        let verb = match self.mode {
            2 => "CREATE TABLE IF NOT EXISTS",
            3 => "REPLACE TABLE",
            4 => "CREATE OR REPLACE TABLE",
            _ => "CREATE TABLE",
        };
        let (table, location) = match (&self.table, &self.location) {
            (Some(table), location) => (name_or_path(table), location.as_deref()),
            (None, Some(path)) => (by_path(path), None),
            (None, None) => {
                return Err(unreadable("the new table has no name: call tableName() or location()".to_owned()));
            }
        };
        let mut text = format!("{verb} {table}");
        if !self.columns.is_empty() {
            let columns = self.columns.iter().map(NewColumn::definition).collect::<Result<Vec<_>, _>>()?;
            text.push_str(&format!(" ({})", columns.join(", ")));
        }
        text.push_str(" USING delta");
        for (clause, columns) in [("PARTITIONED BY", &self.partition_by), ("CLUSTER BY", &self.cluster_by)] {
            if !columns.is_empty() {
                text.push_str(&format!(" {clause} ({})", joined(columns, ", ")));
            }
        }
        text.extend(location.map(|path| format!(" LOCATION {}", literal(path))));
        text.extend(self.comment.as_deref().map(|comment| format!(" COMMENT {}", literal(comment))));
        text.push_str(&properties_clause(&self.properties));
        Ok(text)
    }
}

impl NewColumn {
    fn definition(&self) -> Result<String, Fault> {
        let column = name(&self.name);
        if self.identity.is_some() {
            let instead = "compute the keys in the query, with row_number(), uuid() or a hash";
            return Err(unsupported(&format!("the identity column {column}"), instead));
        }
        let mut text = format!("{column} {}", type_name(&self.kind)?);
        if !self.is_nullable {
            text.push_str(" NOT NULL");
        }
        text.extend(self.metadata.as_deref().map(|json| format!(" METADATA {}", literal(json))));
        text.extend(self.generated.as_deref().map(|formula| format!(" GENERATED ALWAYS AS ({formula})")));
        text.extend(self.comment.as_deref().map(|comment| format!(" COMMENT {}", literal(comment))));
        Ok(text)
    }
}

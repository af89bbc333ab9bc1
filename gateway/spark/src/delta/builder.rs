//! `DeltaTable.create(…)`, `createIfNotExists`, `replace` and `createOrReplace` as one statement. Pure.

use bytes::Bytes;
use lake_proto::Fault;
use lake_syntax::{ColumnDefinition, CreateMode, CreateTable, Statement, path_name};
use prost::Message;

use super::name_or_path;
use crate::columns::unreadable;
use crate::settings::Settings;
use crate::types::{column_definition, create_statement};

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
    #[prost(message, optional, tag = "6")]
    identity: Option<IdentityInfo>,
    /// A JSON object. Only `lake_spark` sends it.
    #[prost(string, optional, tag = "1000")]
    metadata: Option<String>,
}

#[derive(Clone, PartialEq, Message)]
struct IdentityInfo {
    #[prost(int64, tag = "1")]
    start: i64,
    #[prost(int64, tag = "2")]
    step: i64,
    #[prost(bool, tag = "3")]
    allows_explicit: bool,
}

impl Create {
    pub(super) fn statement(self, settings: &Settings) -> Result<Statement, Fault> {
        let Self { mode, table, location, comment, columns, partition_by, properties, cluster_by } = self;
        let mode = match mode {
            2 => CreateMode::IfNotExists,
            3 => CreateMode::Replace,
            4 => CreateMode::OrReplace,
            _ => CreateMode::Create,
        };
        let (name, location) = match (table, location) {
            (Some(table), location) => (name_or_path(&table), location),
            (None, Some(path)) => (path_name(&path), None),
            (None, None) => {
                return Err(unreadable("the new table has no name: call tableName() or location()".to_owned()));
            }
        };
        let columns = columns.into_iter().map(|column| column.definition(settings)).collect::<Result<_, _>>()?;
        let format = Some("delta".to_owned());
        Ok(create_statement(CreateTable {
            mode,
            name,
            columns,
            format,
            partition_by,
            cluster_by,
            location,
            comment,
            properties,
            ..CreateTable::default()
        }))
    }
}

impl NewColumn {
    fn definition(self, settings: &Settings) -> Result<ColumnDefinition, Fault> {
        let Self { name, kind, is_nullable, generated, comment, identity, metadata: annotations } = self;
        let identity = identity.map(|IdentityInfo { start, step, allows_explicit }| lake_syntax::Identity {
            start,
            step,
            allows_explicit,
        });
        let generated = generated.map(|formula| settings.with_plain_strings(formula.trim().into()).into_owned());
        Ok(ColumnDefinition {
            is_required: !is_nullable,
            generated,
            identity,
            comment,
            annotations,
            ..column_definition(name, &kind)?
        })
    }
}

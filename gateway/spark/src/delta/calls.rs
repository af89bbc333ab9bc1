//! The calls of `DeltaTable` that have a twin in SQL, as these statements. Pure.

use std::collections::BTreeMap;

use bytes::Bytes;
use lake_proto::Fault;
use lake_syntax::{
    AlterAction, AlterTable, Alteration, CloneTable, CreateMode, Maintenance, Name, Statement, StatementKind, Tree,
    VersionSpec, parse_columns, quote_parts,
};
use prost::{Message, Oneof};

use super::builder::Create;
use super::{INSTEAD, Table, name_or_path, opened, table_name};
use crate::names::unquoted;
use crate::problem::{syntax_error, unsupported};
use crate::settings::Settings;
use crate::tables::name_parts;
use crate::types::type_name;

/// `delta.connect.DeltaCommand`
#[derive(Clone, PartialEq, Message)]
struct DeltaCommand {
    #[prost(oneof = "Call", tags = "1, 2, 3, 4, 5, 6, 7")]
    call: Option<Call>,
}

#[derive(Clone, PartialEq, Oneof)]
enum Call {
    #[prost(message, tag = "1")]
    CloneTable(CloneCall),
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
struct CloneCall {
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
/// `invalid-job` for a message that cannot be read, and for what is not supported.
pub(crate) fn command(bytes: &Bytes, settings: &Settings) -> Result<Statement, Fault> {
    let call = opened::<DeltaCommand>(bytes, "delta.connect.DeltaCommand")?.call;
    let set = |table, properties: BTreeMap<String, String>| {
        alter(
            table,
            &format!("SET TBLPROPERTIES {properties:?}"),
            AlterAction::Metadata(Alteration::SetProperties(properties)),
        )
    };
    match call.ok_or_else(|| unsupported("this command of DeltaTable", INSTEAD))? {
        Call::Create(create) => create.statement(settings),
        Call::CloneTable(clone) => clone.statement(),
        Call::Vacuum(Vacuum { table, retention_hours }) => {
            let retain = retention_hours.map(|hours| format!(" RETAIN {hours} HOURS")).unwrap_or_default();
            Ok(maintenance(
                "VACUUM",
                table_name(table)?,
                &retain,
                Maintenance::Vacuum { retain_hours: retention_hours, is_dry_run: false },
            ))
        }
        Call::Upgrade(Upgrade { table, reader, writer }) => {
            let versions = [("delta.minReaderVersion", reader), ("delta.minWriterVersion", writer)];
            set(table, versions.map(|(key, version)| (key.to_owned(), version.to_string())).into())
        }
        Call::Generate(Generate { table, mode }) => {
            Ok(maintenance("GENERATE FOR TABLE", table_name(table)?, "", Maintenance::Generate(mode)))
        }
        Call::AddFeature(Feature { table, name, truncates_history: _ }) => {
            set(table, [(format!("delta.feature.{name}"), "supported".to_owned())].into())
        }
        Call::DropFeature(Feature { table, name, truncates_history: false }) => {
            alter(table, &format!("DROP FEATURE {name}"), AlterAction::DropFeature(name))
        }
        Call::DropFeature(_) => Err(unsupported("DROP FEATURE with TRUNCATE HISTORY", "leave out truncateHistory")),
    }
}

impl CloneCall {
    fn statement(self) -> Result<Statement, Fault> {
        let Self { table, target, version, timestamp, is_shallow, replaces, properties } = self;
        let (verb, mode) =
            if replaces { ("CREATE OR REPLACE", CreateMode::OrReplace) } else { ("CREATE", CreateMode::Create) };
        let (clause, version) = as_of(version, timestamp).unzip();
        let clone = CloneTable {
            mode,
            name: name_or_path(&target),
            is_shallow,
            source: table_name(table)?,
            version,
            properties,
            location: None,
        };
        let description = format!(
            "{verb} TABLE {} {} CLONE {}{}",
            quote_parts(&clone.name),
            if is_shallow { "SHALLOW" } else { "DEEP" },
            quote_parts(&clone.source),
            clause.unwrap_or_default()
        );
        Ok(Statement::new(StatementKind::CloneTable(Box::new(clone)), Tree::default(), &description))
    }
}

impl Convert {
    pub(super) fn statement(self) -> Result<Statement, Fault> {
        let Self { identifier, partitions_in_sql, partitions } = self;
        let schema = partitions.as_ref().map(type_name).transpose()?.or(partitions_in_sql).unwrap_or_default();
        let columns = match schema.strip_prefix("STRUCT<").and_then(|rest| rest.strip_suffix('>')).unwrap_or(&schema) {
            "" => Vec::new(),
            columns => parse_columns(columns).map_err(syntax_error)?,
        };
        Ok(maintenance(
            "CONVERT TO DELTA",
            name_parts(&identifier),
            &format!(" {schema}"),
            Maintenance::Convert(columns),
        ))
    }
}

impl Restore {
    pub(super) fn statement(self) -> Result<Statement, Fault> {
        let Self { table, version, timestamp } = self;
        let (clause, version) = as_of(version, timestamp)
            .ok_or_else(|| unsupported("a restore without a version", "name one, or a timestamp"))?;
        Ok(maintenance("RESTORE TABLE", table_name(table)?, &clause, Maintenance::Restore(version)))
    }
}

impl Optimize {
    pub(super) fn statement(self) -> Result<Statement, Fault> {
        let Self { table, filters, z_order } = self;
        // A filter may end in a comment.
        let condition = filters.into_iter().reduce(|all, filter| format!("({all}\n) AND ({filter}\n)"));
        let clause = condition.as_ref().map(|condition| format!(" WHERE {condition}")).unwrap_or_default();
        let z_order = z_order.iter().map(|column| unquoted(column)).collect();
        Ok(maintenance("OPTIMIZE", table_name(table)?, &clause, Maintenance::Optimize { condition, z_order }))
    }
}

/// `verb` and `clauses` describe it in the journal.
pub(crate) fn maintenance(verb: &str, table: Name, clauses: &str, work: Maintenance) -> Statement {
    let description = format!("{verb} {}{clauses}", quote_parts(&table));
    Statement::new(StatementKind::Maintenance(table, work), Tree::default(), &description)
}

fn alter(table: Option<Table>, clauses: &str, action: AlterAction) -> Result<Statement, Fault> {
    Ok(alter_table(table_name(table)?, clauses, action))
}

/// `clauses` describe it in the journal.
pub(crate) fn alter_table(name: Name, clauses: &str, action: AlterAction) -> Statement {
    let description = format!("ALTER TABLE {} {clauses}", quote_parts(&name));
    let alter = AlterTable { is_view: false, name, if_exists: false, action };
    Statement::new(StatementKind::AlterTable(Box::new(alter)), Tree::default(), &description)
}

/// With its description.
fn as_of(version: Option<i64>, timestamp: Option<String>) -> Option<(String, VersionSpec)> {
    let version =
        version.map(|version| (format!(" VERSION AS OF {version}"), VersionSpec::Version(version.to_string())));
    version
        .or(timestamp.map(|timestamp| (format!(" TIMESTAMP AS OF '{timestamp}'"), VersionSpec::Timestamp(timestamp))))
}

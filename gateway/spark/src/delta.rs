//! Delta Lake's own messages, which `DeltaTable` of its Python package sends within those of Spark. Pure.
//!
//! They are few and small, so they are written here. Relations and expressions in them are bytes, as everywhere (`messages`).
//! `calls` and `builder` have those that are statements. `read` has the options of readers.

mod builder;
mod calls;
mod read;

use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::merge_action::{ActionType, Assignment};
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{MergeAction, Relation};
use lake_syntax::{FrameId, Name, Statement, When, path_name, quote_parts};
use prost::{Message, Oneof};
use prost_types::Any;

use self::calls::{Convert, Optimize, Restore};
pub(crate) use self::calls::{alter_table, command, maintenance};
pub(crate) use self::read::read_source;
use super::columns::unreadable;
use super::merges::ChangeRequest;
use super::messages::decode;
use super::part::Asked;
use super::problem::unsupported;
use super::tables::{by_path, name_or_path};

const INSTEAD: &str = "write it in SQL, with spark.sql(…)";

/// `delta.connect.DeltaTable`
#[derive(Clone, PartialEq, Message)]
struct Table {
    #[prost(message, optional, tag = "1")]
    path: Option<Path>,
    #[prost(string, tag = "2")]
    name: String,
}

#[derive(Clone, PartialEq, Message)]
struct Path {
    #[prost(string, tag = "1")]
    path: String,
}

/// `delta.connect.DeltaRelation`
#[derive(Clone, PartialEq, Message)]
struct DeltaRelation {
    #[prost(oneof = "Kind", tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10")]
    kind: Option<Kind>,
}

#[derive(Clone, PartialEq, Oneof)]
enum Kind {
    #[prost(message, tag = "1")]
    Scan(OfTable),
    #[prost(message, tag = "2")]
    History(OfTable),
    #[prost(message, tag = "3")]
    Detail(OfTable),
    #[prost(message, tag = "4")]
    Convert(Convert),
    #[prost(message, tag = "5")]
    Restore(Restore),
    #[prost(message, tag = "6")]
    IsTable(Path),
    #[prost(message, tag = "7")]
    Delete(Update),
    #[prost(message, tag = "8")]
    Update(Update),
    #[prost(message, tag = "9")]
    Merge(Merge),
    #[prost(message, tag = "10")]
    Optimize(Optimize),
}

#[derive(Clone, PartialEq, Message)]
struct OfTable {
    #[prost(message, optional, tag = "1")]
    table: Option<Table>,
}

/// `UpdateTable`, and `DeleteFromTable`, which has no assignments.
#[derive(Clone, PartialEq, Message)]
struct Update {
    #[prost(bytes = "bytes", optional, tag = "1")]
    target: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "2")]
    condition: Option<Bytes>,
    #[prost(message, repeated, tag = "3")]
    assignments: Vec<Assignment>,
}

#[derive(Clone, PartialEq, Message)]
struct Merge {
    #[prost(bytes = "bytes", optional, tag = "1")]
    target: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "2")]
    source: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "3")]
    condition: Option<Bytes>,
    #[prost(message, repeated, tag = "4")]
    matched: Vec<Action>,
    #[prost(message, repeated, tag = "5")]
    not_matched: Vec<Action>,
    #[prost(message, repeated, tag = "6")]
    not_matched_by_source: Vec<Action>,
    #[prost(bool, optional, tag = "7")]
    with_schema_evolution: Option<bool>,
}

#[derive(Clone, PartialEq, Message)]
struct Action {
    #[prost(bytes = "bytes", optional, tag = "1")]
    condition: Option<Bytes>,
    #[prost(oneof = "ActionKind", tags = "2, 3, 4, 5, 6")]
    kind: Option<ActionKind>,
}

#[derive(Clone, PartialEq, Oneof)]
enum ActionKind {
    #[prost(message, tag = "2")]
    Delete(Nothing),
    #[prost(message, tag = "3")]
    Update(Assignments),
    #[prost(message, tag = "4")]
    UpdateAll(Nothing),
    #[prost(message, tag = "5")]
    Insert(Assignments),
    #[prost(message, tag = "6")]
    InsertAll(Nothing),
}

#[derive(Clone, PartialEq, Message)]
struct Assignments {
    #[prost(message, repeated, tag = "1")]
    assignments: Vec<Assignment>,
}

#[derive(Clone, PartialEq, Message)]
struct Nothing {}

/// What a relation of Delta Lake is.
pub(super) enum Extension {
    /// All rows of a table, by its name in SQL.
    Table(String),
    /// What is known of a table.
    Known(Asked),
    /// It changes a table, and gives the number of rows that have changed.
    Change(Box<ChangeRequest>),
    /// It is this statement, and gives its rows.
    Statement(Box<Statement>),
}

/// What such a relation is.
///
/// # Errors
/// `invalid-job` for messages of others, and for what is not supported.
pub(super) fn extension(bytes: &Bytes) -> Result<Extension, Fault> {
    Ok(match opened::<DeltaRelation>(bytes, "delta.connect.DeltaRelation")?.kind {
        Some(Kind::Scan(of)) => Extension::Table(named(of.table)?),
        Some(Kind::History(of)) => Extension::Known(Asked::History { table: named(of.table)?, most: None }),
        Some(Kind::Detail(of)) => Extension::Known(Asked::Detail(named(of.table)?)),
        Some(Kind::IsTable(path)) => Extension::Known(Asked::IsTable(by_path(&path.path))),
        Some(Kind::Convert(call)) => Extension::Statement(Box::new(call.statement()?)),
        Some(Kind::Restore(call)) => Extension::Statement(Box::new(call.statement()?)),
        Some(Kind::Optimize(call)) => Extension::Statement(Box::new(call.statement()?)),
        Some(Kind::Delete(call)) => Extension::Change(Box::new(call.request(ActionType::Delete)?)),
        Some(Kind::Update(call)) => Extension::Change(Box::new(call.request(ActionType::Update)?)),
        Some(Kind::Merge(call)) => Extension::Change(Box::new(call.request()?)),
        None => return Err(unsupported("this call of DeltaTable", INSTEAD)),
    })
}

impl Update {
    fn request(self, kind: ActionType) -> Result<ChangeRequest, Fault> {
        let action = MergeAction { action_type: kind.into(), condition: None, assignments: self.assignments };
        Ok(ChangeRequest {
            condition: self.condition,
            actions: vec![(When::Matched, action)],
            ..change_of(self.target)?
        })
    }
}

impl Merge {
    fn request(self) -> Result<ChangeRequest, Fault> {
        let mut actions = Vec::new();
        for (when, list) in [
            (When::Matched, self.matched),
            (When::NotMatched, self.not_matched),
            (When::NotMatchedBySource, self.not_matched_by_source),
        ] {
            for Action { condition, kind } in list {
                let (kind, assignments) = match kind {
                    Some(ActionKind::Delete(_)) => (ActionType::Delete, Vec::new()),
                    Some(ActionKind::Update(found)) => (ActionType::Update, found.assignments),
                    Some(ActionKind::UpdateAll(_)) => (ActionType::UpdateStar, Vec::new()),
                    Some(ActionKind::Insert(found)) => (ActionType::Insert, found.assignments),
                    Some(ActionKind::InsertAll(_)) => (ActionType::InsertStar, Vec::new()),
                    None => (ActionType::Invalid, Vec::new()),
                };
                actions.push((when, MergeAction { action_type: kind.into(), condition, assignments }));
            }
        }
        let (source, evolves_schema) =
            (Some(self.source.unwrap_or_default()), self.with_schema_evolution == Some(true));
        Ok(ChangeRequest { source, condition: self.condition, actions, evolves_schema, ..change_of(self.target)? })
    }
}

fn opened<M: Message + Default>(bytes: &Bytes, kind: &str) -> Result<M, Fault> {
    let wrong = |error: prost::DecodeError| unreadable(format!("a part of the plan cannot be read: {error}"));
    let any = Any::decode(bytes.clone()).map_err(wrong)?;
    if any.type_url.rsplit('/').next() != Some(kind) {
        return Err(unsupported(&format!("the extension {}", any.type_url), "only Delta Lake has messages here"));
    }
    M::decode(any.value.as_slice()).map_err(wrong)
}

/// The table that a data frame is, which may have an alias.
fn change_of(mut next: Option<Bytes>) -> Result<ChangeRequest, Fault> {
    let (mut alias, mut frames) = (None, Vec::new());
    while let Some(bytes) = next {
        let relation: Relation = decode(&bytes)?;
        frames.extend(relation.common.and_then(|common| common.plan_id).map(FrameId));
        match relation.rel_type {
            Some(RelType::SubqueryAlias(found)) => {
                alias = alias.or(Some(found.alias));
                next = found.input;
            }
            Some(RelType::Extension(bytes)) => {
                let Extension::Table(table) = extension(&bytes)? else { break };
                return Ok(ChangeRequest { table, alias, frames, ..ChangeRequest::default() });
            }
            _ => break,
        }
    }
    Err(unsupported("a change of something else than a table", "begin with DeltaTable.forName(spark, 'schema.table')"))
}

/// In SQL.
fn named(table: Option<Table>) -> Result<String, Fault> {
    table_name(table).map(|name| quote_parts(&name))
}

fn table_name(table: Option<Table>) -> Result<Name, Fault> {
    match table {
        Some(Table { path: Some(path), .. }) => Ok(path_name(&path.path)),
        Some(Table { name, .. }) if !name.is_empty() => Ok(name_or_path(&name)),
        _ => Err(unreadable("a DeltaTable has neither a name nor a path".to_owned())),
    }
}

#[cfg(test)]
mod tests {

    use lake_spark_proto::Command;
    use lake_spark_proto::command::CommandType;
    use lake_spark_proto::plan::OpType;

    use super::*;
    use crate::answers::run;
    use crate::answers::tests::{client, numbers, responses_to};

    fn relation(bytes: &'static [u8]) -> Bytes {
        let Some(RelType::Extension(bytes)) = Relation::decode(bytes).unwrap().rel_type else { panic!("no extension") };
        bytes
    }

    /// `DeltaTable.forName(spark, "gold.t").alias("t").update("t.id = 1", {"b": "b + 1"})`
    const UPDATE: &[u8] = b"\n\x02\x10\x02\xb2>\xad\x01\n/type.googleapis.com/delta.connect.DeltaRelation\x12zBx\nR\n\x02\x10\x01\x82\x01K\nF\n\x02\x10\0\xb2>?\n/type.googleapis.com/delta.connect.DeltaRelation\x12\x0c\n\n\n\x08\x12\x06gold.t\x12\x01t\x12\x0c\"\n\n\x08t.id = 1\x1a\x14\n\x07\x12\x05\n\x01b\x18\0\x12\t\"\x07\n\x05b + 1";
    /// `DeltaTable.forName(spark, "gold.t").alias("t").merge(news.alias("s"), "t.id = s.id").whenMatchedUpdateAll()` with
    /// `.whenNotMatchedInsert(values={"id": "s.id"})`
    const MERGE: &[u8] = b"\n\x02\x10\x05\xb2>\xe8\x01\n/type.googleapis.com/delta.connect.DeltaRelation\x12\xb4\x01J\xb1\x01\nR\n\x02\x10\x01\x82\x01K\nF\n\x02\x10\0\xb2>?\n/type.googleapis.com/delta.connect.DeltaRelation\x12\x0c\n\n\n\x08\x12\x06gold.t\x12\x01t\x12*\n\x02\x10\x04\x82\x01#\n\x1e\n\x02\x10\x03R\x18\n\x16SELECT 1 AS id, 2 AS b\x12\x01s\x1a\x0f\"\r\n\x0bt.id = s.id\"\x02\"\0*\x18*\x16\n\x14\n\x08\x12\x06\n\x02id\x18\0\x12\x08\"\x06\n\x04s.id8\0";
    /// `DeltaTable.forPath(spark, "/lake/gold/t").history()`
    const HISTORY: &[u8] = b"\n\x02\x10\x06\xb2>G\n/type.googleapis.com/delta.connect.DeltaRelation\x12\x14\x12\x12\n\x10\n\x0e\n\x0c/lake/gold/t";
    /// `DeltaTable.createIfNotExists(spark).tableName("gold.t").addColumn("id", "BIGINT", comment="key")` with
    /// `.partitionedBy("id").property("a.b", "c").execute()`
    const CREATE: &[u8] = b"\xba>f\n.type.googleapis.com/delta.connect.DeltaCommand\x124*2\x08\x02\x12\x06gold.t*\x18\n\x02id\x12\x0b\xc2\x01\x08\n\x06BIGINT\x18\x01*\x03key2\x02id:\x08\n\x03a.b\x12\x01c";

    #[tokio::test(flavor = "multi_thread")]
    async fn what_python_sends_for_a_delta_table_changes_it() {
        let (_directory, client) = client().await;
        run(&client, "CREATE TABLE gold.t (id INT, b BIGINT)").await.unwrap();
        for (sent, expected) in [(MERGE, 0), (MERGE, 2), (UPDATE, 3)] {
            responses_to(&client, OpType::Root(Bytes::from_static(sent))).await;
            assert_eq!(numbers(&client, "SELECT coalesce(b, 0) FROM gold.t").await, [expected]);
        }
        let Extension::Known(Asked::History { table, .. }) = extension(&relation(HISTORY)).unwrap() else {
            panic!("no history")
        };
        assert_eq!(table, "`delta`.`/lake/gold/t`");
    }

    #[test]
    fn a_table_is_made_with_its_comments_and_properties() {
        let Some(CommandType::Extension(bytes)) = Command::decode(CREATE).unwrap().command_type else { panic!("none") };
        let expected = "CREATE TABLE IF NOT EXISTS `gold`.`t` (`id` BIGINT COMMENT 'key') USING delta PARTITIONED BY (`id`) \
                        TBLPROPERTIES ('a.b' = 'c')";
        let [made, parsed] =
            [command(&bytes, &Default::default()).unwrap(), lake_syntax::Parser::new(expected).statement().unwrap()];
        assert_eq!(format!("{:?}", made.kind), format!("{:?}", parsed.kind));
    }
}

//! Changes of tables that programs describe with data frames and columns. Edge: translates them.

use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::expression::ExprType;
use lake_spark_proto::merge_action::ActionType;
use lake_spark_proto::{Expression, MergeAction, MergeIntoTableCommand};
use lake_syntax::{ChangeClause, ChangeStatement, Expr, FrameId, Predicate, RowAction, Tree, When};

use super::client::Client;
use super::messages::decode;
use super::part::Query;
use super::problem::unsupported;
use super::tables::dotted;
use super::translator::Translator;

const INSTEAD: &str = "write MERGE INTO in SQL, with spark.sql(…)";

/// A MERGE as the client has sent it. UPDATE and DELETE have no source, and one action.
#[derive(Debug, Default)]
pub(super) struct ChangeRequest {
    /// Its name in SQL.
    pub(super) table: String,
    pub(super) alias: Option<String>,
    /// The data frames that the table is.
    pub(super) frames: Vec<FrameId>,
    pub(super) source: Option<Bytes>,
    pub(super) condition: Option<Bytes>,
    pub(super) actions: Vec<(When, MergeAction)>,
    pub(super) evolves_schema: bool,
}

/// The same for the engine.
#[derive(Debug)]
pub(super) struct Change {
    pub(super) statement: Box<ChangeStatement>,
    pub(super) tree: Tree,
    /// Its description, and what it reads.
    pub(super) query: Query,
}

impl ChangeRequest {
    /// `df.mergeInto(…)`
    pub(super) fn from_command(merge: MergeIntoTableCommand) -> Result<Self, Fault> {
        let mut actions = Vec::new();
        for (when, list) in [
            (When::Matched, &merge.match_actions),
            (When::NotMatched, &merge.not_matched_actions),
            (When::NotMatchedBySource, &merge.not_matched_by_source_actions),
        ] {
            for bytes in list {
                let Some(ExprType::MergeAction(action)) = decode::<Expression>(bytes)?.expr_type else {
                    return Err(unsupported("this part of a merge", INSTEAD));
                };
                actions.push((when, action));
            }
        }
        Ok(Self {
            table: dotted(&merge.target_table_name),
            source: Some(merge.source_table_plan.unwrap_or_default()),
            condition: merge.merge_condition,
            actions,
            evolves_schema: merge.with_schema_evolution,
            ..Self::default()
        })
    }

    /// # Errors
    /// Those of the source and the expressions.
    pub(super) async fn translate(self, client: &Client) -> Result<Change, Fault> {
        let Self { table, alias, frames, source, condition, actions, evolves_schema } = self;
        let mut translator = Translator::new(client);
        let is_delete = actions.iter().all(|(_, action)| action.action_type() == ActionType::Delete);
        let (source, mut text) = match &source {
            Some(source) => {
                let rows = translator.relation(Some(source)).await?;
                (Some(rows.plan), format!("MERGE INTO {table} USING ({}\n)", rows.description))
            }
            None => (None, format!("{} {table}", if is_delete { "DELETE FROM" } else { "UPDATE" })),
        };
        let condition = predicate(&mut translator, condition.as_ref())?;
        let keyword = if source.is_some() { "ON" } else { "WHERE" };
        text.extend(condition.iter().map(|condition| format!(" {keyword} {}", condition.text)));
        let mut clauses = Vec::new();
        for (when, action) in actions {
            clauses.push(clause(&mut translator, when, &action, &mut text)?);
        }
        translator.rename_tables().await?;
        let (table, query) = (client.table_name(&table).await?, translator.statement(text)?);
        let statement = ChangeStatement {
            table,
            alias,
            frames,
            source,
            condition,
            clauses,
            evolves_schema,
            ..ChangeStatement::default()
        };
        Ok(Change { statement: Box::new(statement), tree: translator.tree, query })
    }
}

fn clause(
    translator: &mut Translator<'_>,
    when: When,
    sent: &MergeAction,
    text: &mut String,
) -> Result<ChangeClause, Fault> {
    let (condition, mut assignments) = (predicate(translator, sent.condition.as_ref())?, Vec::new());
    let only_if = condition.as_ref().map(|condition| format!(" AND {}", condition.text)).unwrap_or_default();
    text.push_str(&format!("\nWHEN {when:?}{only_if} THEN {:?}", sent.action_type()));
    for assignment in &sent.assignments {
        let (column, value) =
            (translator.value(assignment.key.as_ref())?, translator.value(assignment.value.as_ref())?);
        let Expr::Column { parts, .. } = &translator.tree[column] else {
            return Err(unsupported("a value for something else than a column", INSTEAD));
        };
        text.push_str(&format!("\n  {} = {}", parts.join("."), translator.describe(value)));
        assignments.push((parts.clone(), value));
    }
    let action = match sent.action_type() {
        ActionType::Delete => RowAction::Delete,
        ActionType::Insert => RowAction::Insert(assignments),
        ActionType::InsertStar => RowAction::InsertAll,
        ActionType::Update => RowAction::Update(assignments),
        ActionType::UpdateStar => RowAction::UpdateAll,
        ActionType::Invalid => return Err(unsupported("this part of a merge", INSTEAD)),
    };
    Ok(ChangeClause { when, condition, action })
}

fn predicate(translator: &mut Translator<'_>, condition: Option<&Bytes>) -> Result<Option<Predicate>, Fault> {
    Ok(translator.optional_value(condition)?.map(|expr| Predicate { expr, text: translator.describe(expr) }))
}

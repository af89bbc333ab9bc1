//! Changes of tables that programs describe with data frames and columns, as statements of SQL. Pure.

use bytes::Bytes;
use lake_job::EVOLVING_MERGE;
use lake_proto::Fault;
use lake_spark_proto::expression::ExprType;
use lake_spark_proto::merge_action::ActionType;
use lake_spark_proto::{Expression, MergeAction, MergeIntoTableCommand};

use super::depth::Depth;
use super::expressions::{dotted, sql};
use super::names::{Column, Scope};
use super::part::Query;
use super::problem::unsupported;
use super::relations::Writer;
use super::statement::parts;
use super::words::joined;

const INSTEAD: &str = "write MERGE INTO in SQL, with spark.sql(…)";

/// The table that changes.
#[derive(Debug)]
pub(super) struct Changed {
    /// Its name in SQL.
    pub(super) table: String,
    /// What programs call it in their expressions.
    pub(super) alias: Option<String>,
    /// The data frames that it is, by the numbers that the client has for them.
    pub(super) plans: Vec<i64>,
}

/// A part of MERGE.
#[derive(Debug)]
pub(super) struct Clause {
    pub(super) when: When,
    pub(super) condition: Option<Bytes>,
    pub(super) deed: Deed,
}

/// The rows that a part of MERGE is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum When {
    Matched,
    /// Rows of the source that match none of the table.
    NotMatched,
    /// Rows of the table that match none of the source.
    NotMatchedBySource,
}

/// What becomes of them. Columns and values are expressions.
#[derive(Debug)]
pub(super) enum Deed {
    Delete,
    UpdateAll,
    InsertAll,
    Update(Vec<(Bytes, Bytes)>),
    Insert(Vec<(Bytes, Bytes)>),
}

impl Changed {
    /// `DELETE`, which all rows fulfil without a condition.
    ///
    /// # Errors
    /// Those of the condition, and when the engine has to be asked for the columns.
    pub(super) fn deleted(
        &self,
        mut writer: Writer<'_>,
        condition: Option<&Bytes>,
        depth: Depth,
    ) -> Result<Query, Fault> {
        let columns = self.columns(&mut writer)?;
        let text = format!("DELETE FROM {} AS t{}", self.table, fulfilled("WHERE", condition, &columns, depth)?);
        Ok(writer.query(text))
    }

    /// `UPDATE`, of all rows without a condition.
    ///
    /// # Errors
    /// As [`Self::deleted`].
    pub(super) fn updated(
        &self,
        mut writer: Writer<'_>,
        condition: Option<&Bytes>,
        assigned: &[(Bytes, Bytes)],
        depth: Depth,
    ) -> Result<Query, Fault> {
        let columns = self.columns(&mut writer)?;
        let condition = fulfilled("WHERE", condition, &columns, depth)?;
        let text = format!("UPDATE {} AS t SET {}{condition}", self.table, assignments(assigned, &columns, depth)?);
        Ok(writer.query(text))
    }

    /// `MERGE` with the rows of a data frame.
    ///
    /// # Errors
    /// As [`Self::deleted`]; those of the data frame.
    pub(super) fn merged(
        &self,
        mut writer: Writer<'_>,
        source: Option<&Bytes>,
        on: Option<&Bytes>,
        clauses: &[Clause],
        depth: Depth,
    ) -> Result<Query, Fault> {
        let target = self.columns(&mut writer)?;
        let rows = writer.known_part(source, depth)?;
        let behind = |column: &Column| Column { sql: format!("s.{}", column.sql), ..column.clone() };
        let source: Vec<Column> = rows.columns().iter().map(behind).collect();
        let both: Vec<Column> = target.iter().chain(&source).cloned().collect();
        let on = fulfilled("ON", on, &both, depth)?;
        let mut text = format!("MERGE INTO {} AS t USING {} AS s{on}", self.table, rows.nested());
        for Clause { when, condition, deed } in clauses {
            let (words, columns) = match when {
                When::Matched => ("MATCHED", &both),
                When::NotMatched => ("NOT MATCHED", &source),
                When::NotMatchedBySource => ("NOT MATCHED BY SOURCE", &target),
            };
            let condition = fulfilled("AND", condition.as_ref(), columns, depth)?;
            let deed = match deed {
                Deed::Delete => "DELETE".to_owned(),
                Deed::UpdateAll => "UPDATE SET *".to_owned(),
                Deed::InsertAll => "INSERT *".to_owned(),
                Deed::Update(assigned) => format!("UPDATE SET {}", assignments(assigned, columns, depth)?),
                Deed::Insert(assigned) => {
                    let (into, values) = each(assigned, columns, depth)?;
                    format!("INSERT ({}) VALUES ({})", into.join(", "), values.join(", "))
                }
            };
            text.push_str(&format!(" WHEN {words}{condition} THEN {deed}"));
        }
        Ok(writer.query(text))
    }

    fn columns(&self, writer: &mut Writer<'_>) -> Result<Vec<Column>, Fault> {
        let mut columns = writer.columns_of(&self.table, "t")?;
        for column in &mut columns {
            column.of.clone_from(&self.alias);
            self.plans.iter().for_each(|plan| column.come_through(Some(*plan)));
        }
        Ok(columns)
    }
}

/// `df.mergeInto(…)`
///
/// # Errors
/// `invalid-job` (code `spark-unsupported`) for what SQL cannot say; as [`Changed::merged`].
pub(super) fn merged_into(
    writer: Writer<'_>,
    merge: &MergeIntoTableCommand,
    depth: Depth,
) -> Result<(String, Query), Fault> {
    let table = dotted(&merge.target_table_name);
    let alias = parts(&merge.target_table_name).and_then(|mut parts| parts.pop());
    let mut clauses = Vec::new();
    for (when, actions) in [
        (When::Matched, &merge.match_actions),
        (When::NotMatched, &merge.not_matched_actions),
        (When::NotMatchedBySource, &merge.not_matched_by_source_actions),
    ] {
        for action in actions {
            let (Expression { expr_type: Some(ExprType::MergeAction(action)), .. }, _) =
                depth.open::<Expression>(action)?
            else {
                return Err(unsupported("this part of mergeInto()", INSTEAD));
            };
            clauses.push(Clause { when, condition: action.condition.clone(), deed: deed(action)? });
        }
    }
    let changed = Changed { table: table.clone(), alias, plans: Vec::new() };
    let (source, on) = (merge.source_table_plan.as_ref(), merge.merge_condition.as_ref());
    let query = changed.merged(writer, source, on, &clauses, depth)?;
    Ok((table, if merge.with_schema_evolution { with_schema_evolution(query) } else { query }))
}

/// The same MERGE, which gives its table the new columns of the source.
pub(super) fn with_schema_evolution(merge: Query) -> Query {
    Query { text: merge.text.replacen("MERGE", EVOLVING_MERGE, 1), ..merge }
}

fn deed(action: MergeAction) -> Result<Deed, Fault> {
    let kind = ActionType::try_from(action.action_type);
    let assigned = action.assignments.into_iter();
    let assigned = assigned.map(|one| (one.key.unwrap_or_default(), one.value.unwrap_or_default())).collect();
    Ok(match kind {
        Ok(ActionType::Delete) => Deed::Delete,
        Ok(ActionType::Insert) => Deed::Insert(assigned),
        Ok(ActionType::InsertStar) => Deed::InsertAll,
        Ok(ActionType::Update) => Deed::Update(assigned),
        Ok(ActionType::UpdateStar) => Deed::UpdateAll,
        _ => return Err(unsupported("this part of mergeInto()", INSTEAD)),
    })
}

/// A condition behind a word; nothing when there is none.
fn fulfilled(word: &str, condition: Option<&Bytes>, columns: &[Column], depth: Depth) -> Result<String, Fault> {
    match condition {
        Some(condition) => Ok(format!(" {word} {}", sql(condition, Scope { columns, depth })?)),
        None => Ok(String::new()),
    }
}

fn assignments(assigned: &[(Bytes, Bytes)], columns: &[Column], depth: Depth) -> Result<String, Fault> {
    let (into, values) = each(assigned, columns, depth)?;
    let pairs: Vec<String> = into.iter().zip(values).map(|(column, value)| format!("{column} = {value}")).collect();
    Ok(pairs.join(", "))
}

/// The columns that get values, and these.
fn each(assigned: &[(Bytes, Bytes)], columns: &[Column], depth: Depth) -> Result<(Vec<String>, Vec<String>), Fault> {
    let (mut into, mut values) = (Vec::new(), Vec::new());
    for (column, value) in assigned {
        let (column, _) = depth.open::<Expression>(column)?;
        // `t.amount` is a column of the table, whatever it is called there.
        let column = match &column.expr_type {
            Some(ExprType::UnresolvedAttribute(column)) => parts(&column.unparsed_identifier),
            Some(ExprType::ExpressionString(text)) => parts(&text.expression),
            _ => None,
        };
        let Some(path) = column else {
            return Err(unsupported("a value for something else than a column", INSTEAD));
        };
        let is_alias = |name: &str| {
            columns.iter().filter_map(|column| column.of.as_deref()).any(|alias| alias.eq_ignore_ascii_case(name))
        };
        let has_alias = matches!(path.as_slice(), [first, _, ..] if is_alias(first));
        into.push(joined(path.iter().skip(usize::from(has_alias)), "."));
        values.push(sql(value, Scope { columns, depth })?);
    }
    Ok((into, values))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use arrow::datatypes::{DataType, Field, Schema};
    use lake_spark_proto::expression::{ExpressionString, UnresolvedAttribute};
    use lake_spark_proto::merge_action::Assignment;
    use lake_spark_proto::relation::RelType;
    use lake_spark_proto::{Relation, Sql, SubqueryAlias};

    use super::super::depth::closed;
    use super::super::part::Known;
    use super::*;

    fn expression(kind: ExprType) -> Bytes {
        closed(&Expression { expr_type: Some(kind), ..Expression::default() })
    }

    fn text(text: &str) -> Bytes {
        expression(ExprType::ExpressionString(ExpressionString { expression: text.to_owned() }))
    }

    fn column(identifier: &str) -> Bytes {
        let column =
            UnresolvedAttribute { unparsed_identifier: identifier.to_owned(), ..UnresolvedAttribute::default() };
        expression(ExprType::UnresolvedAttribute(column))
    }

    fn action(kind: ActionType, condition: Option<Bytes>, assignments: Vec<Assignment>) -> Bytes {
        expression(ExprType::MergeAction(MergeAction { action_type: kind.into(), condition, assignments }))
    }

    /// `news.alias("n").mergeInto("gold.t", expr("t.id = n.id")).whenMatched(…)…merge()`
    #[test]
    fn a_merge_of_a_data_frame_is_one_statement() {
        let query = "SELECT 1 AS id, 2 AS b";
        let rows = Sql { query: query.to_owned(), ..Sql::default() };
        let rows = closed(&Relation { rel_type: Some(RelType::Sql(rows)), ..Relation::default() });
        let alias = SubqueryAlias { input: Some(rows), alias: "n".to_owned(), qualifier: Vec::new() };
        let rows = closed(&Relation { rel_type: Some(RelType::SubqueryAlias(alias)), ..Relation::default() });
        let assignment = Assignment { key: Some(column("t.b")), value: Some(text("n.b + t.b")) };
        let merge = MergeIntoTableCommand {
            target_table_name: "gold.t".to_owned(),
            source_table_plan: Some(rows),
            merge_condition: Some(text("t.id = n.id")),
            match_actions: vec![
                action(ActionType::Delete, Some(text("n.b = 0")), Vec::new()),
                action(ActionType::Update, None, vec![assignment]),
            ],
            not_matched_actions: vec![action(ActionType::InsertStar, None, Vec::new())],
            not_matched_by_source_actions: vec![action(ActionType::Delete, Some(text("id > 9")), Vec::new())],
            with_schema_evolution: false,
        };
        let (kept, mut known) = (BTreeMap::new(), Known::new());
        let columns = ["id", "b"].map(|name| Field::new(name, DataType::Int32, true));
        for text in ["SELECT * FROM `gold`.`t`", query] {
            known.learn(text.to_owned(), Arc::new(Schema::new(columns.to_vec())));
        }
        let (table, found) = merged_into(Writer::new(&kept, "UTC", &mut known), &merge, Depth::default()).unwrap();
        assert_eq!(table, "`gold`.`t`");
        let expected = format!(
            "MERGE INTO `gold`.`t` AS t USING ({query}\n) AS s ON t.`id` = s.`id` WHEN MATCHED AND s.`b` = 0 THEN DELETE \
             WHEN MATCHED THEN UPDATE SET `b` = s.`b` + t.`b` WHEN NOT MATCHED THEN INSERT * \
             WHEN NOT MATCHED BY SOURCE AND t.`id` > 9 THEN DELETE"
        );
        assert_eq!(found.text, expected);
    }
}

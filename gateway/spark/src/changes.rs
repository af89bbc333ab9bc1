//! Columns of a data frame that change: new values, new names, what stands for NULL. Pure.

use arrow::datatypes::DataType;
use bytes::Bytes;
use lake_engine_base::sql_type::sql_type;
use lake_proto::Fault;
use lake_spark_proto::expression::literal::LiteralType;
use lake_spark_proto::expression::{Alias, ExprType, Literal};
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{
    Drop as Dropped, Expression, NaDrop, NaFill, NaReplace, Relation, WithColumns, WithColumnsRenamed,
};

use super::columns::plain;
use super::depth::Depth;
use super::expressions::{sql, value_of};
use super::names::{Column, Items, Scope, same};
use super::part::Part;
use super::problem::unsupported;
use super::relations::{INSTEAD, Writer, chosen};
use super::seeds;
use super::words::{unquoted, words};

impl Writer<'_> {
    /// Programs change one column after the other in loops. Steps become one query as long as none needs what another has made.
    pub(super) fn with_columns(&mut self, changed: &WithColumns, depth: Depth) -> Result<Part, Fault> {
        let (steps, input) = steps(self, changed.aliases.clone(), changed.input.clone(), depth, |kind| match kind {
            RelType::WithColumns(step) => Some((step.aliases, step.input)),
            _ => None,
        })?;
        let mut part = self.known_part(input.as_ref(), depth)?;
        let mut new: Vec<(Column, String)> = Vec::new();
        for (mut aliases, plan) in steps.into_iter().rev() {
            let keeps_seeds = self.keeps_seeds() && !seeds::have_rows(&aliases, part.scope(depth))?;
            if keeps_seeds {
                seeds::keep_in_columns(&mut aliases, part.scope(depth))?;
            }
            let mut values = values_of(&aliases, &part, depth)?;
            // In one query the rows of an `explode` would share one random value.
            let follows_rows =
                |value: &str| seeds::is_random(value) && new.iter().any(|(_, old)| !seeds::is_row_wise(old));
            if values.iter().any(|(_, value)| has_one_of(value, &new) || follows_rows(value)) {
                part = with_values(part, &std::mem::take(&mut new));
                values = values_of(&aliases, &part, depth)?;
            }
            for (column, mut value) in values {
                self.note_spelling(&column.name, part.columns().iter().chain(new.iter().map(|(column, _)| column)));
                if keeps_seeds {
                    value = self.repeatable(&value, plan, &column.name, &part)?;
                }
                match new.iter_mut().find(|(other, _)| same(&other.name, &column.name)) {
                    Some(old) => *old = (column, value),
                    None => new.push((column, value)),
                }
            }
            part = part.called(plan);
            new.iter_mut().for_each(|(column, _)| column.come_through(plan));
        }
        Ok(with_values(part, &new))
    }

    pub(super) fn with_names(&mut self, renamed: &WithColumnsRenamed, depth: Depth) -> Result<Part, Fault> {
        let (steps, input) = steps(self, pairs(renamed), renamed.input.clone(), depth, |kind| match kind {
            RelType::WithColumnsRenamed(step) => Some((pairs(&step), step.input)),
            _ => None,
        })?;
        let input = self.known_part(input.as_ref(), depth)?;
        let mut columns = input.columns().to_vec();
        for (pairs, plan) in steps.into_iter().rev() {
            pairs.iter().for_each(|(old, _)| self.note_spelling(old, &columns));
            for column in &mut columns {
                if let Some((_, new)) = pairs.iter().find(|(old, _)| same(old, &column.name)) {
                    column.name.clone_from(new);
                }
                column.come_through(plan);
            }
        }
        let mut items = Items::default();
        columns.iter().for_each(|column| items.keep(column));
        Ok(input.select(items))
    }

    pub(super) fn without(&mut self, dropped: &Dropped, depth: Depth) -> Result<Part, Fault> {
        let input = self.known_part(dropped.input.as_ref(), depth)?;
        let scope = input.scope(depth);
        dropped.column_names.iter().for_each(|name| self.note_spelling(name, input.columns()));
        let mut gone = Vec::new();
        for column in &dropped.columns {
            if let (Expression { expr_type: Some(ExprType::UnresolvedAttribute(column)), .. }, _) =
                scope.open::<Expression>(column)?
                && let Some((column, _)) = scope.find(&column)?
            {
                gone.push(column.sql.clone());
            }
        }
        let mut items = Items::default();
        for column in input.columns() {
            let is_named = dropped.column_names.iter().any(|name| same(name, &column.name));
            if !is_named && !gone.contains(&column.sql) {
                items.keep(column);
            }
        }
        Ok(input.select(items))
    }

    /// Rows with enough values. NaN is none.
    pub(super) fn complete(&mut self, rows: &NaDrop, depth: Depth) -> Result<Part, Fault> {
        let input = self.known_part(rows.input.as_ref(), depth)?;
        let schema = self.schema(&input)?;
        let named: Vec<&str> = chosen(&rows.cols, &input)?.into_iter().map(|column| column.sql.as_str()).collect();
        let mut there = Vec::new();
        for (column, field) in input.columns().iter().zip(schema.fields()) {
            if named.is_empty() || named.contains(&column.sql.as_str()) {
                there.push(format!("CAST({} IS NOT NULL AS INT)", without_nan(&column.sql, field.data_type())));
            }
        }
        let least = rows.min_non_nulls.map_or_else(|| there.len().to_string(), |least| least.to_string());
        let text = format!("SELECT * FROM {} WHERE {} >= {least}", input.below(), there.join(" + "));
        Ok(input.with(text))
    }

    pub(super) fn filled(&mut self, fill: &NaFill, depth: Depth) -> Result<Part, Fault> {
        let value = |at: usize| fill.values.get(at).or(fill.values.first());
        self.with_values_of(fill.input.as_ref(), depth, |column, kind| {
            let value = match fill.cols.iter().position(|name| same(name, &column.name)) {
                Some(at) => value(at),
                None => value(0).filter(|_| fill.cols.is_empty()),
            };
            let Some(value) = value else { return Ok(None) };
            if !fits(value, kind, depth)? {
                return Ok(None);
            }
            let value = value_of(value, Scope { columns: &[], depth })?;
            let old = without_nan(&column.sql, kind);
            Ok(Some(format!("coalesce({old}, CAST({value} AS {}))", sql_type(kind))))
        })
    }

    pub(super) fn replaced(&mut self, replaced: &NaReplace, depth: Depth) -> Result<Part, Fault> {
        let scope = Scope { columns: &[], depth };
        self.with_values_of(replaced.input.as_ref(), depth, |column, kind| {
            if !replaced.cols.is_empty() && !replaced.cols.iter().any(|name| same(name, &column.name)) {
                return Ok(None);
            }
            let mut branches = String::new();
            for pair in &replaced.replacements {
                let (Some(old), Some(new)) = (&pair.old_value, &pair.new_value) else { continue };
                if fits(old, kind, depth)? {
                    let (old, new) = (value_of(old, scope)?, value_of(new, scope)?);
                    branches.push_str(&format!(" WHEN {} = {old} THEN CAST({new} AS {})", column.sql, sql_type(kind)));
                }
            }
            Ok((!branches.is_empty()).then(|| format!("CASE{branches} ELSE {} END", column.sql)))
        })
    }

    /// The same columns, some with new values: `change` gives those, by the column and its type.
    fn with_values_of(
        &mut self,
        input: Option<&Bytes>,
        depth: Depth,
        change: impl Fn(&Column, &DataType) -> Result<Option<String>, Fault>,
    ) -> Result<Part, Fault> {
        let input = self.known_part(input, depth)?;
        let schema = self.schema(&input)?;
        let mut items = Items::default();
        for (column, field) in input.columns().iter().zip(schema.fields()) {
            match change(column, &plain(field.data_type()))? {
                Some(value) => items.add(&value, column.clone()),
                None => items.keep(column),
            }
        }
        Ok(input.select(items))
    }
}

/// Steps that follow each other, the last one first, each with the number that the client has for it; and what is below them.
type Steps<T> = (Vec<(T, Option<i64>)>, Option<Bytes>);

/// The steps of one kind from `last` on, down to a cached one.
fn steps<T>(
    writer: &Writer<'_>,
    last: T,
    mut input: Option<Bytes>,
    depth: Depth,
    step: fn(RelType) -> Option<(T, Option<Bytes>)>,
) -> Result<Steps<T>, Fault> {
    let mut steps = vec![(last, None)];
    while let Some(bytes) = &input {
        let (relation, _) = depth.open::<Relation>(bytes)?;
        let plan = relation.common.and_then(|common| common.plan_id);
        if plan.is_some_and(|plan| writer.is_cached((plan, bytes.len()))) {
            break;
        }
        let Some((next, below)) = relation.rel_type.and_then(step) else { break };
        steps.push((next, plan));
        input = below;
    }
    Ok((steps, input))
}

/// Old names with new ones. Clients before 4.0 have them in the map.
fn pairs(renamed: &WithColumnsRenamed) -> Vec<(String, String)> {
    let listed = renamed.renames.iter().map(|rename| (rename.col_name.clone(), rename.new_col_name.clone()));
    listed.chain(renamed.rename_columns_map.clone()).collect()
}

/// New columns, with their values as SQL has them.
fn values_of(aliases: &[Alias], input: &Part, depth: Depth) -> Result<Vec<(Column, String)>, Fault> {
    let value = |alias: &Alias| match (alias.name.as_slice(), &alias.expr) {
        ([name], Some(value)) => {
            let value = sql(value, input.scope(depth))?;
            Ok((Column::of_alias(name, alias, &value, input.columns()), value))
        }
        _ => Err(unsupported("a column of several names", INSTEAD)),
    };
    aliases.iter().map(value).collect()
}

/// Whether a text of SQL may name one of these columns.
fn has_one_of(text: &str, columns: &[(Column, String)]) -> bool {
    let words = words(text);
    // `struct(*)` has all columns. Before the star of a product is a value.
    let has_all = words.windows(2).any(|pair| match pair {
        [before, star] => star.is("*") && matches!(before.text, "(" | "," | "."),
        _ => false,
    });
    let is_named = |(column, _): &(Column, String)| words.iter().any(|word| same(&unquoted(word.text), &column.name));
    columns.iter().any(|column| has_all || is_named(column))
}

/// The value of a column, where NaN is NULL: Spark takes both for missing.
fn without_nan(column: &str, kind: &DataType) -> String {
    if kind.is_floating() {
        format!("CASE WHEN isnan({column}) THEN NULL ELSE {column} END")
    } else {
        column.to_owned()
    }
}

fn with_values(input: Part, new: &[(Column, String)]) -> Part {
    let mut items = Items::default();
    for column in input.columns() {
        match new.iter().find(|(new, _)| same(&new.name, &column.name)) {
            Some((new, value)) => items.add(value, new.clone()),
            None => items.keep(column),
        }
    }
    let is_there = |name: &str| input.columns().iter().any(|column| same(name, &column.name));
    for (column, value) in new.iter().filter(|(column, _)| !is_there(&column.name)) {
        items.add(value, column.clone());
    }
    input.select(items)
}

/// Whether a value is of the kind that a column has: others stay as they are.
fn fits(value: &Bytes, kind: &DataType, depth: Depth) -> Result<bool, Fault> {
    let (value, _) = depth.open::<Literal>(value)?;
    Ok(match value.literal_type {
        Some(LiteralType::String(_)) => *kind == DataType::Utf8,
        Some(LiteralType::Boolean(_)) => *kind == DataType::Boolean,
        _ => kind.is_numeric(),
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use arrow::datatypes::{Field, Schema};
    use lake_spark_proto::Sql;
    use lake_spark_proto::expression::ExpressionString;

    use super::super::depth::closed;
    use super::super::part::Known;
    use super::*;

    /// `df.withColumn(…)` for each of the names and values.
    fn written(columns: &[(String, &str)]) -> String {
        let text = "SELECT 1 AS a";
        let query = Sql { query: text.to_owned(), ..Sql::default() };
        let mut relation = closed(&Relation { rel_type: Some(RelType::Sql(query)), ..Relation::default() });
        for (name, value) in columns {
            let value = ExprType::ExpressionString(ExpressionString { expression: (*value).to_owned() });
            let value = closed(&Expression { expr_type: Some(value), ..Expression::default() });
            let aliases = vec![Alias { expr: Some(value), name: vec![name.clone()], metadata: None }];
            let step = WithColumns { input: Some(relation), aliases };
            relation = closed(&Relation { rel_type: Some(RelType::WithColumns(step)), ..Relation::default() });
        }
        let (kept, mut known) = (BTreeMap::new(), Known::new());
        known.learn(text.to_owned(), Arc::new(Schema::new(vec![Field::new("a", DataType::Int32, true)])));
        Writer::new(&kept, "UTC", &mut known).written(&relation, Depth::default()).unwrap().text
    }

    #[test]
    fn columns_that_are_added_in_a_loop_are_one_query_until_one_needs_another() {
        let columns: Vec<(String, &str)> = (0..200).map(|number| (format!("c{number}"), "a + 1")).collect();
        let text = written(&columns);
        assert_eq!((text.matches("SELECT").count(), text.matches("a + 1 AS").count()), (2, 200), "{text}");

        let first = "SELECT a + 1 AS `a` FROM (SELECT 1 AS a\n) AS t";
        for other in ["a * 2", "struct(*)"] {
            let text = written(&[("a".to_owned(), "a + 1"), ("b".to_owned(), other)]);
            assert_eq!(text, format!("SELECT `a`, {other} AS `b` FROM ({first}\n) AS t"));
        }
    }

    /// `df.dropna()`
    #[test]
    fn a_row_with_nan_is_not_complete() {
        let text = "SELECT 1 AS a, 2 AS b";
        let query = Sql { query: text.to_owned(), ..Sql::default() };
        let input = closed(&Relation { rel_type: Some(RelType::Sql(query)), ..Relation::default() });
        let rows = NaDrop { input: Some(input), ..NaDrop::default() };
        let relation = closed(&Relation { rel_type: Some(RelType::DropNa(rows)), ..Relation::default() });
        let (kept, mut known) = (BTreeMap::new(), Known::new());
        let columns =
            [("a", DataType::Int32), ("b", DataType::Float32)].map(|(name, kind)| Field::new(name, kind, true));
        known.learn(text.to_owned(), Arc::new(Schema::new(columns.to_vec())));
        let written = Writer::new(&kept, "UTC", &mut known).written(&relation, Depth::default()).unwrap().text;
        let there =
            "CAST(`a` IS NOT NULL AS INT) + CAST(CASE WHEN isnan(`b`) THEN NULL ELSE `b` END IS NOT NULL AS INT)";
        assert_eq!(written, format!("SELECT * FROM ({text}\n) AS t WHERE {there} >= 2"));
    }
}

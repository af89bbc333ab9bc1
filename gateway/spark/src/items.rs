//! What a data frame selects: the columns that its expressions give, as far as they can be known without the engine. Pure.

use bytes::Bytes;
use lake_engine_files::FILE_METADATA;
use lake_engine_warehouse::ColumnPattern;
use lake_proto::Fault;
use lake_spark_proto::aggregate::Pivot;
use lake_spark_proto::expression::{ExprType, UnresolvedAttribute, UnresolvedStar};
use lake_spark_proto::{Aggregate, Expression};

use super::depth::Depth;
use super::expressions::{dotted, sql, value_of};
use super::names::{Column, Items, Scope, same};
use super::part::Part;
use super::problem::unsupported;
use super::reshaped::is;
use super::statement::parts;
use super::titles::{of_text, title};
use super::words::{name, unquoted, words};

/// Functions that give several columns, whose names only the engine knows.
const SEVERAL: [&str; 6] = ["posexplode", "posexplode_outer", "inline", "inline_outer", "json_tuple", "stack"];

/// What these expressions select from `input`.
///
/// # Errors
/// As [`sql`].
pub(super) fn items(expressions: &[Bytes], input: &Part, depth: Depth) -> Result<Items, Fault> {
    more_items(Items::default(), expressions, input, depth)
}

/// The same after what is selected already.
///
/// # Errors
/// As [`sql`].
pub(super) fn more_items(mut items: Items, expressions: &[Bytes], input: &Part, depth: Depth) -> Result<Items, Fault> {
    for expression in expressions {
        let (opened, below) = input.scope(depth).open::<Expression>(expression)?;
        match &opened.expr_type {
            Some(ExprType::UnresolvedStar(star)) => all(star, input, &mut items),
            Some(ExprType::UnresolvedAttribute(column)) => {
                let asked = last(&column.unparsed_identifier);
                let found = match below.find(column)? {
                    Some((found, fields)) if fields.is_empty() => Column { name: asked, ..found.clone() },
                    Some(_) => Column::new(&asked),
                    None => input.column(&asked),
                };
                items.add(&below.sql(column)?, found);
            }
            Some(ExprType::Alias(alias)) => {
                let Some(value) = &alias.expr else { return Err(unsupported("an alias of nothing", "name a column")) };
                let value = sql(value, below)?;
                match alias.name.as_slice() {
                    [one] => items.add(&value, Column::of_alias(one, alias, &value, input.columns())),
                    several => {
                        let names: Vec<String> = several.iter().map(|one| name(one)).collect();
                        items.texts.push(format!("{value} AS ({})", names.join(", ")));
                        items.is_open = true;
                    }
                }
            }
            Some(ExprType::UnresolvedFunction(function)) if is_one_of(&SEVERAL, &function.function_name) => {
                items.texts.push(sql(expression, input.scope(depth))?);
                items.is_open = true;
            }
            Some(ExprType::UnresolvedFunction(function))
                if is_one_of(&["explode", "explode_outer"], &function.function_name) =>
            {
                items.add(&sql(expression, input.scope(depth))?, Column::new("col"));
            }
            Some(ExprType::ExpressionString(text)) if text.expression.trim() == "*" => {
                all(&UnresolvedStar::default(), input, &mut items);
            }
            Some(ExprType::ExpressionString(text)) => {
                let value = below.text(&text.expression)?;
                // `_metadata` has become a call, which would name the column.
                let hidden = parts(&text.expression).filter(|_| value.starts_with(&format!("{FILE_METADATA}()")));
                match hidden.and_then(|mut path| path.pop()).or_else(|| of_text(&text.expression)) {
                    Some(called) => items.add(&value, Column::new(&called)),
                    // It may have a name of its own, as in `selectExpr("a + 1 AS b")`.
                    None => add_named(&value, &mut items),
                }
            }
            Some(ExprType::UnresolvedRegex(asked)) if input.columns.is_some() => {
                matching(&asked.col_name, input, &mut items)?;
            }
            _ => items.add(&sql(expression, input.scope(depth))?, Column::new(&shown(expression, input.scope(depth))?)),
        }
    }
    Ok(items)
}

/// Adds a text of SQL. The engine refuses a name that is there twice, so such a column gets another one.
fn add_named(text: &str, items: &mut Items) {
    let named = match words(text).as_slice() {
        [only] => Some((text, unquoted(only.text))),
        [.., word, last] if word.is("AS") => {
            text.get(..word.start).map(|value| (value.trim_end(), unquoted(last.text)))
        }
        _ => None,
    };
    match named.filter(|(_, called)| items.columns.iter().any(|column| same(&column.name, called))) {
        Some((value, called)) => items.add(value, Column::new(&called)),
        None => {
            items.texts.push(text.to_owned());
            items.is_open = true;
        }
    }
}

fn all(star: &UnresolvedStar, input: &Part, items: &mut Items) {
    let target = star.unparsed_target.as_deref().map(|target| target.trim_end_matches(".*"));
    if input.columns.is_none() {
        items.texts.push(target.map_or_else(|| "*".to_owned(), |target| format!("{}.*", dotted(target))));
        items.is_open = true;
        return;
    }
    let alias = target.map(unquoted);
    let distance = |column: &Column| match (star.plan_id, &alias) {
        (_, Some(alias)) => column.is_of(alias).then_some(0),
        (Some(plan), None) => column.through.iter().rev().position(|(other, _)| *other == plan),
        (None, None) => Some(0),
    };
    let nearest = input.columns().iter().filter_map(distance).min();
    if let (None, Some(target)) = (nearest, target) {
        // The fields of a column.
        let asked = UnresolvedAttribute { unparsed_identifier: target.to_owned(), ..UnresolvedAttribute::default() };
        let column = input.scope(Depth::default()).sql(&asked).unwrap_or_else(|_| dotted(target));
        items.texts.push(format!("{column}.*"));
        items.is_open = true;
    }
    // `df["*"]` means all columns where none is known to come from `df`, as after a union.
    let has_columns = nearest.is_some() || target.is_none();
    for column in input.columns().iter().filter(|column| has_columns && distance(column) == nearest) {
        items.keep(column);
    }
}

/// `df.colRegex(…)`. Only what stands in backticks is a pattern; before it may be the alias of a data frame.
fn matching(asked: &str, input: &Part, items: &mut Items) -> Result<(), Fault> {
    let Some((before, pattern)) = asked.strip_suffix('`').and_then(|asked| asked.split_once('`')) else {
        let asked = UnresolvedAttribute { unparsed_identifier: asked.to_owned(), ..UnresolvedAttribute::default() };
        items.add(&input.scope(Depth::default()).sql(&asked)?, Column::new(&last(&asked.unparsed_identifier)));
        return Ok(());
    };
    let (alias, pattern) = (before.trim_end_matches('.'), ColumnPattern::new(pattern)?);
    for column in input.columns() {
        if (alias.is_empty() || column.is_of(alias)) && pattern.matches(&column.name) {
            items.keep(column);
        }
    }
    Ok(())
}

/// The name of a column that was given none.
fn shown(expression: &Bytes, scope: Scope<'_>) -> Result<String, Fault> {
    if let (Expression { expr_type: Some(ExprType::Cast(cast)), .. }, below) = scope.open::<Expression>(expression)?
        && let Some(value) = &cast.expr
        && let (Expression { expr_type: Some(ExprType::UnresolvedAttribute(column)), .. }, _) =
            below.open::<Expression>(value)?
    {
        return Ok(last(&column.unparsed_identifier));
    }
    title(expression, scope)
}

/// The last part of a name such as `people.id`.
fn last(identifier: &str) -> String {
    parts(identifier).and_then(|mut parts| parts.pop()).unwrap_or_else(|| identifier.to_owned())
}

/// Columns of groups, and those that each value of the pivot has. It names its values, or they are in `values` as text.
///
/// # Errors
/// `invalid-job` (code `spark-unsupported`) for a pivot of no column.
pub(super) fn pivoted(
    group: &Aggregate,
    pivot: &Pivot,
    values: &[Option<String>],
    input: &Part,
    depth: Depth,
) -> Result<Items, Fault> {
    let mut found = items(&group.grouping_expressions, input, depth)?;
    let scope = input.scope(depth);
    let Some(column) = &pivot.col else { return Err(unsupported("pivot() of no column", "name one")) };
    let column = sql(column, scope)?;
    // The condition for a value, and its name.
    let mut wanted: Vec<(String, String)> = Vec::new();
    for value in &pivot.values {
        let value = value_of(value, scope)?;
        wanted.push((format!("{column} <=> {value}"), unquoted(&value)));
    }
    for value in values.iter().map(Option::as_deref) {
        wanted.push((is(&column, value), value.unwrap_or("null").to_owned()));
    }
    for (condition, value) in &wanted {
        for aggregate in &group.aggregate_expressions {
            let (called, inner) = match scope.open::<Expression>(aggregate)?.0.expr_type {
                Some(ExprType::Alias(alias)) => (alias.name.first().cloned(), alias.expr.unwrap_or_default()),
                _ => (None, aggregate.clone()),
            };
            let (Expression { expr_type: Some(ExprType::UnresolvedFunction(_)), .. }, _) =
                scope.open::<Expression>(&inner)?
            else {
                return Err(unsupported("an expression over aggregates of a pivot", "compute it in a later select()"));
            };
            let of_value = match (group.aggregate_expressions.len(), called) {
                (1, _) => value.clone(),
                (_, Some(called)) => format!("{value}_{called}"),
                (_, None) => format!("{value}_{}", shown(&inner, scope)?),
            };
            // Without a row there is no value, not even a count.
            let rows = format!("FILTER (WHERE {condition})");
            let text = format!("CASE WHEN count(1) {rows} > 0 THEN {} {rows} END", sql(&inner, scope)?);
            found.add(&text, Column::new(&of_value));
        }
    }
    Ok(found)
}

fn is_one_of(functions: &[&str], called: &str) -> bool {
    functions.iter().any(|function| same(function, called))
}

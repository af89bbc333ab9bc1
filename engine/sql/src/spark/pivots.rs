//! `PIVOT` and `UNPIVOT` as queries: aggregates of the rows with one value each, and `stack`. Pure.

use std::ops::ControlFlow;

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, ExceptSelectItem, Expr as Sql, ExprWithAlias, Function, Ident, NullInclusion, PivotValueSource,
    Query, SelectItem, SetExpr, Spanned, TableFactor, TableWithJoins,
};
use lake_job::walk::each_expression;

use super::expressions::{call, choice, name, number, operation, text};
use super::syntax::refused;

/// Aggregates that give something where there are no rows. In a pivoted table there is nothing then.
const COUNTS: [&str; 5] = ["approx_count_distinct", "collect_list", "collect_set", "count", "count_if"];

/// Writes the table as a subquery, if it is one of these; what stands in it is rewritten after that.
///
/// # Errors
/// For what is not supported, with what does the same.
pub(super) fn rewrite(factor: &mut TableFactor) -> Result<()> {
    let (subquery, alias) = match factor {
        TableFactor::Pivot { table, aggregate_functions, value_column, value_source, default_on_null, alias } => {
            let by = value_column.first().map_or_else(|| table.span(), Spanned::span);
            let PivotValueSource::List(values) = value_source else {
                return Err(refused(by, "PIVOT takes the values themselves: write FOR column IN ('a', 'b')"));
            };
            if default_on_null.is_some() {
                return Err(refused(by, "DEFAULT ON NULL is not Spark's SQL: write coalesce in the query around it"));
            }
            let used = columns(aggregate_functions.iter().map(|function| &function.expr).chain(&*value_column));
            let items = pivoted(aggregate_functions, value_column, values)?;
            (query("SELECT * FROM t GROUP BY ALL", table, used, items)?, alias.take())
        }
        TableFactor::Unpivot { table, value, name, columns: from, null_inclusion, alias } => {
            let values = parts(value);
            let mut names = vec![name.clone()];
            names.extend(columns(&values));
            let mut arguments = vec![number(&from.len().to_string())];
            for ExprWithAlias { expr, alias } in &*from {
                let columns = columns([expr]);
                let joined = || columns.iter().map(|column| column.value.as_str()).collect::<Vec<_>>().join("_");
                arguments.push(text(&alias.as_ref().map_or_else(joined, |alias| alias.value.clone())));
                arguments.extend(parts(expr));
            }
            let rows = SelectItem::ExprWithAliases { expr: call("stack", arguments), aliases: names };
            let used = columns(from.iter().map(|column| &column.expr));
            let rows = query("SELECT * FROM t", table, used, vec![rows])?;
            let is_there = values.into_iter().map(|value| Sql::IsNotNull(Box::new(value)));
            let any = is_there.reduce(|one, other| operation(one, BinaryOperator::Or, other));
            let keeps_nulls = *null_inclusion == Some(NullInclusion::IncludeNulls);
            let mut rows = TableFactor::Derived { lateral: false, subquery: rows, alias: None, sample: None };
            let mut kept = query("SELECT * FROM t", &mut rows, Vec::new(), Vec::new())?;
            if let SetExpr::Select(select) = kept.body.as_mut() {
                select.selection = any.filter(|_| !keeps_nulls);
            }
            (kept, alias.take())
        }
        _ => return Ok(()),
    };
    *factor = TableFactor::Derived { lateral: false, subquery, alias, sample: None };
    Ok(())
}

/// A column for each value and aggregate.
fn pivoted(aggregates: &[ExprWithAlias], by: &[Sql], values: &[ExprWithAlias]) -> Result<Vec<SelectItem>> {
    let mut items = Vec::with_capacity(aggregates.len() * values.len());
    for ExprWithAlias { expr: value, alias } in values {
        let value_name = match (alias, value) {
            (Some(alias), _) => alias.value.clone(),
            (None, Sql::Tuple(_)) => {
                return Err(refused(value.span(), "give each group of values a name, as in (1, 'a') AS first"));
            }
            (None, Sql::Value(value)) => value.value.clone().into_string().unwrap_or_else(|| value.to_string()),
            (None, value) => value.to_string(),
        };
        let equal = |(column, value): (&Sql, Sql)| operation(column.clone(), BinaryOperator::Spaceship, value);
        let both = |one, other| operation(one, BinaryOperator::And, other);
        let is_it = by.iter().zip(parts(value)).map(equal).reduce(both);
        for aggregate in aggregates {
            let Sql::Function(function) = &aggregate.expr else { continue };
            let column = match (&aggregate.alias, aggregates.len()) {
                (_, 1) => value_name.clone(),
                (Some(alias), _) => format!("{value_name}_{}", alias.value),
                (None, _) => format!("{value_name}_{function}"),
            };
            let of_value = |function: &Function| {
                // The aggregate may choose its rows itself.
                let chosen = function.filter.as_deref().cloned().into_iter().chain(is_it.clone());
                Sql::Function(Function { filter: chosen.reduce(both).map(Box::new), ..function.clone() })
            };
            let mut expr = of_value(function);
            if COUNTS.contains(&name(function).as_str())
                && let Sql::Function(rows) = call("count", vec![number("1")])
            {
                let are_there = operation(of_value(&rows), BinaryOperator::Gt, number("0"));
                expr = choice(are_there, expr, None);
            }
            items.push(SelectItem::ExprWithAlias { expr, alias: Ident::with_quote('`', column) });
        }
    }
    Ok(items)
}

/// `text`, a query of all columns of one table, for this one: without the columns that were used for others.
pub(super) fn query(
    text: &str,
    table: &mut TableFactor,
    used: Vec<Ident>,
    items: Vec<SelectItem>,
) -> Result<Box<Query>> {
    let mut query = lake_job::spark_query(text)?;
    if let SetExpr::Select(select) = query.body.as_mut() {
        let mut used = used.into_iter();
        if let Some(SelectItem::Wildcard(options)) = select.projection.first_mut() {
            options.opt_except =
                used.next().map(|first| ExceptSelectItem { first_element: first, additional_elements: used.collect() });
        }
        select.projection.extend(items);
        if let Some(from) = select.from.first_mut() {
            *from = TableWithJoins { relation: std::mem::replace(table, from.relation.clone()), joins: Vec::new() };
        }
    }
    Ok(query)
}

/// Those of `(a, b)`, or the one.
fn parts(value: &Sql) -> Vec<Sql> {
    match value {
        Sql::Tuple(values) => values.clone(),
        Sql::Nested(value) => parts(value),
        other => vec![other.clone()],
    }
}

/// The columns that expressions name, each once.
fn columns<'a>(expressions: impl IntoIterator<Item = &'a Sql>) -> Vec<Ident> {
    let mut found: Vec<Ident> = Vec::new();
    for expression in expressions {
        let _ = each_expression(expression, |node| {
            let name = match node {
                Sql::Identifier(name) => Some(name),
                Sql::CompoundIdentifier(names) => names.last(),
                _ => None,
            };
            let is_new = |name: &&Ident| !found.iter().any(|known| known.value.eq_ignore_ascii_case(&name.value));
            let name = name.filter(is_new).cloned();
            found.extend(name);
            ControlFlow::<()>::Continue(())
        });
    }
    found
}

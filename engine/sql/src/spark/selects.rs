//! One SELECT of Spark's SQL, the expressions of which are rewritten already, as DataFusion writes it. Pure.

use std::ops::ControlFlow;

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::{
    DataType, ExactNumberInfo, Expr as Sql, Function, FunctionArg, FunctionArgExpr, FunctionArguments, GroupByExpr,
    GroupByWithModifier, Ident, JoinOperator, ObjectNamePart, Select, SelectItem, SelectItemQualifiedWildcardKind,
    Spanned, TimezoneInfo, TypedString, Value, Values,
};
use lake_job::walk::each_expression_mut;

use super::constants::type_value;
use super::expressions::{arguments, call, cast, name, number, row_to_struct};
use super::intervals;
use super::seeds;
use super::syntax::refused;
use super::views::{self, STACK, stacked};

const MOMENT: DataType = DataType::Timestamp(None, TimezoneInfo::None);

/// Rewrites what belongs to the SELECT itself.
///
/// # Errors
/// For what is not supported, with what does the same.
pub(super) fn rewrite(select: &mut Select) -> Result<()> {
    let place = |expression: Option<&Sql>| expression.map_or(select.select_token.0.span, Spanned::span);
    if let Some(first) = select.sort_by.first() {
        let message = "SORT BY sorts what one process has: write ORDER BY, or leave it out";
        return Err(refused(first.span(), message));
    }
    if !select.cluster_by.is_empty() || !select.distribute_by.is_empty() {
        let first = select.cluster_by.first().or(select.distribute_by.first());
        return Err(refused(place(first), "CLUSTER BY and DISTRIBUTE BY are not supported: leave them out"));
    }
    for join in select.from.iter_mut().flat_map(|from| &mut from.joins) {
        join.join_operator = match std::mem::replace(&mut join.join_operator, JoinOperator::CrossApply) {
            JoinOperator::Semi(constraint) => JoinOperator::LeftSemi(constraint),
            JoinOperator::Anti(constraint) => JoinOperator::LeftAnti(constraint),
            other => other,
        };
    }
    seeds::check(select)?;
    views::lift(select);
    views::join(select)?;
    group(&mut select.group_by)?;
    let mut items = Vec::with_capacity(select.projection.len());
    for item in std::mem::take(&mut select.projection) {
        add(item, &mut items)?;
    }
    select.projection = items;
    Ok(())
}

/// `grouping_id()` without columns means those by which the rows are grouped.
pub(super) fn name_groups(select: &mut Select) {
    let GroupByExpr::Expressions(keys, _) = &select.group_by else { return };
    let mut columns: Vec<FunctionArg> = Vec::new();
    for key in keys {
        let named = match key {
            Sql::Cube(sets) | Sql::GroupingSets(sets) | Sql::Rollup(sets) => sets.concat(),
            column => vec![column.clone()],
        };
        for column in named.into_iter().map(|column| FunctionArg::Unnamed(FunctionArgExpr::Expr(column))) {
            if !columns.contains(&column) {
                columns.push(column);
            }
        }
    }
    let _ = each_expression_mut(&mut select.projection, |node| {
        if let Sql::Function(function) = node
            && name(function) == "grouping_id"
            && let FunctionArguments::List(list) = &mut function.args
            && list.args.is_empty()
        {
            list.args.clone_from(&columns);
        }
        ControlFlow::<()>::Continue(())
    });
}

/// `GROUP BY a, b WITH ROLLUP` and `GROUP BY a, b GROUPING SETS (…)` as expressions.
fn group(by: &mut GroupByExpr) -> Result<()> {
    let (keys, modifiers) = match by {
        GroupByExpr::Expressions(keys, modifiers) => (keys, modifiers),
        GroupByExpr::All(modifiers) if modifiers.is_empty() => return Ok(()),
        GroupByExpr::All(_) => {
            let message = "GROUP BY ALL has no other groups: write the columns, as in GROUP BY ROLLUP (a, b)";
            return Err(refused(datafusion::sql::sqlparser::tokenizer::Span::empty(), message));
        }
    };
    for modifier in std::mem::take(modifiers) {
        let lists = || keys.iter().map(|key| vec![key.clone()]).collect();
        *keys = vec![match modifier {
            GroupByWithModifier::Rollup => Sql::Rollup(lists()),
            GroupByWithModifier::Cube => Sql::Cube(lists()),
            // The sets name all keys.
            GroupByWithModifier::GroupingSets(sets) => sets,
            GroupByWithModifier::Totals => {
                let place = keys.first().map_or_else(datafusion::sql::sqlparser::tokenizer::Span::empty, Spanned::span);
                return Err(refused(place, "WITH TOTALS is not supported: write WITH ROLLUP"));
            }
        }];
    }
    Ok(())
}

/// Adds an item of the SELECT list, which may become two.
fn add(item: SelectItem, items: &mut Vec<SelectItem>) -> Result<()> {
    let (mut expr, aliases) = match item {
        SelectItem::UnnamedExpr(expr) => (expr, Vec::new()),
        SelectItem::ExprWithAlias { expr, alias } => (expr, vec![alias]),
        SelectItem::ExprWithAliases { expr, aliases } => (expr, aliases),
        SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(mut name), options) => {
            for part in &mut name.0 {
                if let ObjectNamePart::Identifier(ident) = part {
                    ident.value = ident.value.to_lowercase();
                }
            }
            let kind = SelectItemQualifiedWildcardKind::ObjectName(name);
            items.push(SelectItem::QualifiedWildcard(kind, options));
            return Ok(());
        }
        other => {
            items.push(other);
            return Ok(());
        }
    };
    if let Sql::Function(function) = &expr
        && let Some(rows) = generated(function, &aliases)?
    {
        items.extend(rows.into_iter().map(|(expr, alias)| SelectItem::ExprWithAlias { expr, alias }));
        return Ok(());
    }
    let place = expr.span();
    row_to_struct(&mut expr);
    type_value(&mut expr);
    intervals::mark(&mut expr);
    let mut aliases = aliases.into_iter();
    match (aliases.next(), aliases.next()) {
        (None, _) => items.push(SelectItem::UnnamedExpr(expr)),
        (Some(alias), None) => items.push(SelectItem::ExprWithAlias { expr, alias }),
        _ => return Err(refused(place, "several names go with explode, posexplode and their like only")),
    }
    Ok(())
}

/// The columns of a function that makes rows of an array or map, with their names; `None` for any other function.
fn generated(function: &Function, aliases: &[Ident]) -> Result<Option<Vec<(Sql, Ident)>>> {
    let name = name(function);
    let place = function.name.span();
    let (function_name, unnest) = match name.strip_suffix("_outer") {
        Some(inner) => (inner, "unnest_outer"),
        None => (name.as_str(), "unnest"),
    };
    if !matches!(function_name, "explode" | "posexplode" | "inline" | "json_tuple" | "stack") {
        return Ok(None);
    }
    let arguments = arguments(function);
    let named = |at: usize, default: &str| aliases.get(at).cloned().unwrap_or_else(|| Ident::new(default));
    let rows = |value: Sql| call(unnest, vec![value]);
    Ok(Some(match (function_name, arguments.as_slice(), aliases.len()) {
        ("explode", [value], 0 | 1) => vec![(rows(value.clone()), named(0, "col"))],
        ("explode", [map], 2) => vec![
            (rows(call("map_keys", vec![map.clone()])), named(0, "key")),
            (rows(call("map_values", vec![map.clone()])), named(1, "value")),
        ],
        ("posexplode", [value], 0 | 2) => {
            let places = call("range", vec![number("0"), call("array_length", vec![value.clone()])]);
            let place = cast(rows(places), DataType::Int(None));
            vec![(place, named(0, "pos")), (rows(value.clone()), named(1, "col"))]
        }
        ("stack", _, _) => {
            let columns = stacked(&arguments).ok_or_else(|| refused(place, STACK))?.into_iter().enumerate();
            columns.map(|(at, column)| (rows(column), named(at, &format!("col{at}")))).collect()
        }
        _ => {
            let message = format!("{name} is not supported here: write FROM … LATERAL VIEW {name}(…) v AS a, b");
            return Err(refused(place, message));
        }
    }))
}

/// Rewrites what is written as `VALUES`.
pub(super) fn rewrite_values(values: &mut Values) {
    values.rows.iter_mut().flat_map(|row| &mut row.content).for_each(type_value);
    let width = values.rows.iter().map(|row| row.content.len()).max().unwrap_or_default();
    for at in 0..width {
        intervals::mark_column(values.rows.iter_mut().filter_map(|row| row.content.get_mut(at)));
        if values.rows.iter().filter_map(|row| row.content.get(at)).any(|value| is_typed(value, &MOMENT)) {
            let column = values.rows.iter_mut().filter_map(|row| row.content.get_mut(at));
            column.filter(|value| is_typed(value, &DataType::Date)).for_each(|day| *day = cast(day.clone(), MOMENT));
        }
        if values.rows.iter().filter_map(|row| row.content.get(at)).any(is_double) {
            let column = values.rows.iter_mut().filter_map(|row| row.content.get_mut(at));
            column.filter(|value| is_decimal(value)).for_each(|value| {
                let decimal = std::mem::replace(value, Sql::Tuple(Vec::new()));
                *value = cast(decimal, DataType::Double(ExactNumberInfo::None));
            });
        }
    }
}

/// Whether a value is written with this type.
fn is_typed(value: &Sql, kind: &DataType) -> bool {
    matches!(value, Sql::TypedString(TypedString { data_type, .. }) | Sql::Cast { data_type, .. } if data_type == kind)
}

/// Whether a value is plainly a double. DataFusion would make a decimal of it beside one.
fn is_double(value: &Sql) -> bool {
    match value {
        Sql::Nested(inner) | Sql::UnaryOp { expr: inner, .. } => is_double(inner),
        Sql::BinaryOp { left, right, .. } => is_double(left) || is_double(right),
        Sql::Cast { data_type, .. } => matches!(data_type, DataType::Double(_) | DataType::Real | DataType::Float(_)),
        Sql::Function(function) => matches!(name(function).as_str(), "double" | "e" | "exp" | "float" | "pi" | "sqrt"),
        _ => false,
    }
}

fn is_decimal(value: &Sql) -> bool {
    match value {
        Sql::Nested(inner) | Sql::UnaryOp { expr: inner, .. } => is_decimal(inner),
        Sql::Value(constant) => matches!(&constant.value, Value::Number(digits, _) if digits.contains('.')),
        _ => false,
    }
}

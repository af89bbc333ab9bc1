//! `ASOF JOIN`: each row with the last row of another table that was there at its time. Spark has none; this is Snowflake's.
//! Pure.
//!
//! Each row of the joined table gets the time of the next one with the same keys. It counts up to there, so a row finds one at
//! most, and what is planned is an ordinary join over the keys. Late rows change nothing: times decide, not arrivals.

use std::ops::ControlFlow;

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, ExceptSelectItem, Expr as Sql, Ident, Join, JoinConstraint, JoinOperator, ObjectName, OrderByExpr,
    OrderByOptions, Select, SelectItem, SelectItemQualifiedWildcardKind, Spanned, TableAlias, TableFactor, WindowSpec,
    WindowType,
};
use lake_job::walk::each_expression;

use super::expressions::{call, operation};
use super::pivots::query;
use super::syntax::refused;

const CONDITION: &str = "MATCH_CONDITION compares a time of each table: write MATCH_CONDITION (a.time >= b.time)";
const KEYS: &str = "the keys of an ASOF JOIN are equal columns: write ON a.id = b.id AND a.kind = b.kind";

/// Writes each ASOF JOIN of the SELECT as a LEFT JOIN.
///
/// # Errors
/// For conditions of another form, with the one that is expected.
pub(super) fn write(select: &mut Select) -> Result<()> {
    let mut hidden: Vec<(Ident, Ident)> = Vec::new();
    for join in select.from.iter_mut().flat_map(|from| &mut from.joins) {
        if let JoinOperator::AsOf { match_condition, constraint } = &join.join_operator {
            let next = Ident::new(format!("_as_of_{}", hidden.len()));
            let (matched, constraint) = (match_condition.clone(), constraint.clone());
            let table = join_until(join, &matched, &constraint, next.clone())?;
            hidden.push((table, next));
        }
    }
    for item in &mut select.projection {
        hide(item, &hidden);
    }
    Ok(())
}

/// Joins the rows up to `next`, a column that the joined table gets. Returns the name of that table.
fn join_until(join: &mut Join, matched: &Sql, constraint: &JoinConstraint, next: Ident) -> Result<Ident> {
    let place = matched.span();
    let Some(table) = named(&join.relation) else {
        return Err(refused(place, "the table after ASOF JOIN needs a name: write ASOF JOIN (SELECT …) AS b"));
    };
    let (ours, compared, theirs) = compared(matched, &table)?;
    // The next row is the one that is closer, and still not beyond.
    let (neighbour, beyond) = match compared {
        BinaryOperator::GtEq => ("lead", BinaryOperator::Lt),
        BinaryOperator::Gt => ("lead", BinaryOperator::LtEq),
        BinaryOperator::LtEq => ("lag", BinaryOperator::Gt),
        BinaryOperator::Lt => ("lag", BinaryOperator::GtEq),
        _ => return Err(refused(place, CONDITION)),
    };
    let keys = match constraint {
        JoinConstraint::On(condition) => keys(condition, &table)?,
        JoinConstraint::None => Vec::new(),
        JoinConstraint::Using(_) | JoinConstraint::Natural => return Err(refused(place, KEYS)),
    };
    let mut closer = call(neighbour, vec![theirs.clone()]);
    if let Sql::Function(function) = &mut closer {
        let options = OrderByOptions { asc: Some(true), nulls_first: Some(true) };
        let order_by = vec![OrderByExpr { expr: theirs.clone(), options, with_fill: None }];
        let window = WindowSpec { window_name: None, partition_by: keys, order_by, window_frame: None };
        function.over = Some(WindowType::WindowSpec(window));
    }
    let column = SelectItem::ExprWithAlias { expr: closer, alias: next.clone() };
    let subquery = query("SELECT * FROM t", &mut join.relation, Vec::new(), vec![column])?;
    let alias = TableAlias { explicit: true, name: table.clone(), columns: Vec::new(), at: None };
    join.relation = TableFactor::Derived { lateral: false, subquery, alias: Some(alias), sample: None };

    let next = Sql::CompoundIdentifier(vec![table.clone(), next]);
    let is_last =
        operation(Sql::IsNull(Box::new(next.clone())), BinaryOperator::Or, operation(ours.clone(), beyond, next));
    let mut condition = operation(operation(ours, compared, theirs), BinaryOperator::And, is_last);
    if let JoinConstraint::On(keys) = constraint {
        condition = operation(keys.clone(), BinaryOperator::And, condition);
    }
    join.join_operator = JoinOperator::LeftOuter(JoinConstraint::On(condition));
    Ok(table)
}

/// What columns of the table are called by.
fn named(relation: &TableFactor) -> Option<Ident> {
    match relation {
        TableFactor::Table { alias: Some(alias), .. } | TableFactor::Derived { alias: Some(alias), .. } => {
            Some(alias.name.clone())
        }
        TableFactor::Table { name: ObjectName(parts), args: None, .. } => parts.last()?.as_ident().cloned(),
        _ => None,
    }
}

/// The time of the left side, how it compares, and the time of `table`.
fn compared(condition: &Sql, table: &Ident) -> Result<(Sql, BinaryOperator, Sql)> {
    match condition {
        Sql::Nested(inner) => compared(inner, table),
        Sql::BinaryOp { left, op, right } => match (is_of(left, table)?, is_of(right, table)?) {
            (false, true) => Ok((left.as_ref().clone(), op.clone(), right.as_ref().clone())),
            (true, false) => {
                let turned = match op {
                    BinaryOperator::GtEq => BinaryOperator::LtEq,
                    BinaryOperator::Gt => BinaryOperator::Lt,
                    BinaryOperator::LtEq => BinaryOperator::GtEq,
                    BinaryOperator::Lt => BinaryOperator::Gt,
                    other => other.clone(),
                };
                Ok((right.as_ref().clone(), turned, left.as_ref().clone()))
            }
            _ => Err(refused(condition.span(), CONDITION)),
        },
        _ => Err(refused(condition.span(), CONDITION)),
    }
}

/// The keys of `table` in `a.x = b.x AND a.y = b.y`. Any other condition would choose among rows after the last one is found.
fn keys(condition: &Sql, table: &Ident) -> Result<Vec<Sql>> {
    match condition {
        Sql::Nested(inner) => keys(inner, table),
        Sql::BinaryOp { left, op: BinaryOperator::And, right } => {
            let mut found = keys(left, table)?;
            found.extend(keys(right, table)?);
            Ok(found)
        }
        Sql::BinaryOp { left, op: BinaryOperator::Eq, right } => match (is_of(left, table)?, is_of(right, table)?) {
            (false, true) => Ok(vec![right.as_ref().clone()]),
            (true, false) => Ok(vec![left.as_ref().clone()]),
            _ => Err(refused(condition.span(), KEYS)),
        },
        _ => Err(refused(condition.span(), KEYS)),
    }
}

/// Whether the columns of an expression are those of `table`; `false` when they are those of other tables.
fn is_of(expression: &Sql, table: &Ident) -> Result<bool> {
    let (mut theirs, mut others) = (0_usize, 0_usize);
    let plain = each_expression(expression, |node| {
        match node {
            Sql::Identifier(name) => return ControlFlow::Break(name.clone()),
            Sql::CompoundIdentifier(names) => {
                let is_it = |name: &Ident| name.value.eq_ignore_ascii_case(&table.value);
                let count = if names.iter().rev().skip(1).any(is_it) { &mut theirs } else { &mut others };
                *count += 1;
            }
            _ => {}
        }
        ControlFlow::Continue(())
    });
    if let ControlFlow::Break(name) = plain {
        let message = format!("the conditions of an ASOF JOIN name the table of each column: write {table}.{name}");
        return Err(refused(name.span, message));
    }
    match (theirs, others) {
        (0, 0) => Err(refused(expression.span(), "the conditions of an ASOF JOIN compare columns, and this has none")),
        (_, 0) => Ok(true),
        (0, _) => Ok(false),
        _ => Err(refused(expression.span(), "each side of this condition has columns of one table only")),
    }
}

/// Leaves the columns that only the joins need out of what a star stands for. Each comes with its table.
fn hide(item: &mut SelectItem, hidden: &[(Ident, Ident)]) {
    let (options, table) = match item {
        SelectItem::Wildcard(options) => (options, None),
        SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(name), options) => {
            let Some(table) = name.0.last().and_then(|part| part.as_ident()) else { return };
            (options, Some(table.value.clone()))
        }
        _ => return,
    };
    let is_meant = |of: &Ident| table.as_ref().is_none_or(|table| table.eq_ignore_ascii_case(&of.value));
    for (_, column) in hidden.iter().filter(|(of, _)| is_meant(of)) {
        match &mut options.opt_except {
            Some(except) => except.additional_elements.push(column.clone()),
            none => {
                *none = Some(ExceptSelectItem { first_element: column.clone(), additional_elements: Vec::new() });
            }
        }
    }
}

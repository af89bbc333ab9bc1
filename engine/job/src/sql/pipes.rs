//! Spark 4's pipes, `FROM orders |> WHERE total > 10 |> SELECT id`, as queries without them. Pure.
//!
//! What follows a SELECT of all columns of its tables becomes a part of it, so that names such as `orders.id` keep their
//! meaning. What cannot be a part of it stands around it.

use std::ops::ControlFlow;

use sqlparser::ast::{
    Assignment, AssignmentTarget, BinaryOperator, ExceptSelectItem, Expr, ExprWithAlias, ExprWithAliasAndOrderBy,
    GroupByExpr, Ident, LimitClause, Offset, OffsetRows, OrderBy, OrderByKind, PipeOperator, Query,
    ReplaceSelectElement, ReplaceSelectItem, Select, SelectFlavor, SelectItem, SetExpr, SetOperator, SetQuantifier,
    Spanned, TableAlias, TableFactor, TableWithJoins, Value, VisitorMut, WildcardAdditionalOptions,
};

use super::walk::{Tree, each_expression, walk_mut};
use super::{Language, Problem, query, statement};

/// How many a text has at most: each may nest a query, and those are walked by recursion.
const MOST_PIPES: usize = 30;

/// Writes the pipes in a statement as queries.
///
/// # Errors
/// For what a pipe cannot do here.
pub(super) fn unfold(sql: &mut dyn Tree) -> Result<(), Problem> {
    match walk_mut(sql, &mut Pipes { count: 0 }) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(problem) => Err(problem),
    }
}

struct Pipes {
    count: usize,
}

impl VisitorMut for Pipes {
    type Break = Problem;

    /// `FROM orders` alone gives all columns.
    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<Problem> {
        if select.flavor == SelectFlavor::FromFirstNoSelect {
            select.flavor = SelectFlavor::Standard;
            select.projection = vec![SelectItem::Wildcard(WildcardAdditionalOptions::default())];
        }
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<Problem> {
        for operator in std::mem::take(&mut query.pipe_operators).into_iter().flat_map(split_set) {
            self.count += 1;
            let added = if self.count > MOST_PIPES {
                Err(statement(
                    &format!("expected at most {MOST_PIPES} pipes: divide the query into several steps"),
                    None,
                ))
            } else {
                add(query, operator)
            };
            if let Err(problem) = added {
                return ControlFlow::Break(problem);
            }
        }
        ControlFlow::Continue(())
    }
}

/// An assignment sees those before it, so one that names their columns begins another SET.
fn split_set(operator: PipeOperator) -> Vec<PipeOperator> {
    let PipeOperator::Set { assignments } = operator else { return vec![operator] };
    let mut steps: Vec<Vec<Assignment>> = Vec::new();
    for assignment in assignments {
        match steps.last_mut() {
            Some(step) if !step.iter().any(|earlier| depends_on(&assignment, earlier)) => step.push(assignment),
            _ => steps.push(vec![assignment]),
        }
    }
    steps.into_iter().map(|assignments| PipeOperator::Set { assignments }).collect()
}

fn depends_on(assignment: &Assignment, earlier: &Assignment) -> bool {
    let column = earlier.target.to_string();
    let is_it = |name: &str| name.trim_matches('`').eq_ignore_ascii_case(column.trim_matches('`'));
    let found = each_expression(&assignment.value, |node| match node {
        Expr::Identifier(name) if is_it(&name.value) => ControlFlow::Break(()),
        Expr::CompoundIdentifier(names) if names.first().is_some_and(|name| is_it(&name.value)) => {
            ControlFlow::Break(())
        }
        _ => ControlFlow::Continue(()),
    });
    found.is_break() || is_it(&assignment.target.to_string())
}

fn add(query: &mut Query, operator: PipeOperator) -> Result<(), Problem> {
    match operator {
        PipeOperator::Select { exprs } => open(query)?.projection = exprs,
        PipeOperator::Extend { exprs } => open(query)?.projection.extend(exprs),
        PipeOperator::Where { expr } => {
            let select = open(query)?;
            select.selection = Some(match select.selection.take() {
                Some(before) => Expr::BinaryOp {
                    left: Box::new(Expr::Nested(Box::new(before))),
                    op: BinaryOperator::And,
                    right: Box::new(Expr::Nested(Box::new(expr))),
                },
                None => expr,
            });
        }
        PipeOperator::Drop { columns } => {
            let mut columns = columns.into_iter();
            if let Some(first_element) = columns.next() {
                let except = ExceptSelectItem { first_element, additional_elements: columns.collect() };
                let options = WildcardAdditionalOptions { opt_except: Some(except), ..Default::default() };
                open(query)?.projection = vec![SelectItem::Wildcard(options)];
            }
        }
        PipeOperator::Set { assignments } => {
            let items = assignments.into_iter().map(replaced).collect::<Result<_, _>>()?;
            let options =
                WildcardAdditionalOptions { opt_replace: Some(ReplaceSelectItem { items }), ..Default::default() };
            open(query)?.projection = vec![SelectItem::Wildcard(options)];
        }
        PipeOperator::Aggregate { full_table_exprs, group_by_expr } => {
            aggregate(open(query)?, full_table_exprs, group_by_expr)?;
        }
        PipeOperator::OrderBy { exprs } => {
            if query.order_by.is_some() || query.limit_clause.is_some() {
                wrap(query)?;
            }
            query.order_by = Some(OrderBy { kind: OrderByKind::Expressions(exprs), interpolate: None });
        }
        PipeOperator::Limit { expr, offset } => {
            if query.limit_clause.is_some() {
                wrap(query)?;
            }
            let offset = offset.map(|value| Offset { value, rows: OffsetRows::None });
            query.limit_clause = Some(LimitClause::LimitOffset { limit: Some(expr), offset, limit_by: Vec::new() });
        }
        PipeOperator::As { alias } => {
            wrap(query)?;
            if let SetExpr::Select(select) = query.body.as_mut()
                && let Some(TableWithJoins { relation: TableFactor::Derived { alias: known, .. }, .. }) =
                    select.from.first_mut()
            {
                *known = Some(named(alias));
            }
        }
        PipeOperator::Join(join) => {
            let select = open(query)?;
            if select.selection.is_some() || select.from.len() > 1 || !select.lateral_views.is_empty() {
                wrap(query)?;
            }
            if let Some(table) = open(query)?.from.first_mut() {
                table.joins.push(join);
            }
        }
        PipeOperator::Union { set_quantifier, queries } => combine(query, SetOperator::Union, set_quantifier, queries)?,
        PipeOperator::Intersect { set_quantifier, queries } => {
            combine(query, SetOperator::Intersect, set_quantifier, queries)?;
        }
        PipeOperator::Except { set_quantifier, queries } => {
            combine(query, SetOperator::Except, set_quantifier, queries)?;
        }
        PipeOperator::Pivot { .. } => return Err(instead("PIVOT", "FROM (…) PIVOT (…)")),
        PipeOperator::Unpivot { .. } => return Err(instead("UNPIVOT", "FROM (…) UNPIVOT (…)")),
        PipeOperator::Rename { .. } => return Err(instead("RENAME", "|> SELECT old AS new")),
        PipeOperator::Call { .. } => return Err(instead("CALL", "FROM function(…)")),
        PipeOperator::TableSample { .. } => return Err(instead("TABLESAMPLE", "|> WHERE rand() < 0.1")),
    }
    Ok(())
}

fn instead(operator: &str, instead: &str) -> Problem {
    statement(&format!("expected no {operator} behind |>, which is not supported: write {instead}"), None)
}

/// `SET total = total * 2`: the column keeps its place.
fn replaced(Assignment { target, value }: Assignment) -> Result<Box<ReplaceSelectElement>, Problem> {
    let place = value.span().start;
    let column = match &target {
        AssignmentTarget::ColumnName(name) if name.0.len() == 1 => name.0.first().and_then(|part| part.as_ident()),
        _ => None,
    };
    match column {
        Some(column) => {
            Ok(Box::new(ReplaceSelectElement { expr: value, column_name: column.clone(), as_keyword: true }))
        }
        None => Err(statement(&format!("expected one column to set, found {target}"), Some(place))),
    }
}

/// The columns of the groups come first.
fn aggregate(
    select: &mut Select,
    aggregates: Vec<ExprWithAliasAndOrderBy>,
    groups: Vec<ExprWithAliasAndOrderBy>,
) -> Result<(), Problem> {
    let mut keys = Vec::with_capacity(groups.len());
    for ExprWithAliasAndOrderBy { expr: ExprWithAlias { expr, .. }, .. } in &groups {
        if matches!(expr, Expr::Value(value) if matches!(value.value, Value::Number(..))) {
            let message = format!("expected the name of a column behind GROUP BY, found {expr}");
            return Err(statement(&message, Some(expr.span().start)));
        }
        keys.push(expr.clone());
    }
    let mut items = Vec::with_capacity(keys.len() + aggregates.len());
    for ExprWithAliasAndOrderBy { expr: ExprWithAlias { expr, alias }, order_by } in
        groups.into_iter().chain(aggregates)
    {
        if order_by.asc.is_some() || order_by.nulls_first.is_some() {
            let message = "expected no order in AGGREGATE: write |> ORDER BY behind it";
            return Err(statement(message, Some(expr.span().start)));
        }
        items.push(match alias {
            Some(alias) => SelectItem::ExprWithAlias { expr, alias },
            None => SelectItem::UnnamedExpr(expr),
        });
    }
    select.projection = items;
    select.group_by = GroupByExpr::Expressions(keys, Vec::new());
    Ok(())
}

fn combine(
    query: &mut Query,
    op: SetOperator,
    set_quantifier: SetQuantifier,
    others: Vec<Query>,
) -> Result<(), Problem> {
    for other in others {
        let mut both = all_of_a_table()?;
        both.with = query.with.take();
        let left = std::mem::replace(query, *both);
        let (left, right) = (side(left), side(other));
        *query.body = SetExpr::SetOperation { op, set_quantifier, left, right };
    }
    Ok(())
}

fn side(query: Query) -> Box<SetExpr> {
    Box::new(SetExpr::Query(Box::new(query)))
}

/// The SELECT that what follows becomes a part of: one of all columns.
fn open(query: &mut Query) -> Result<&mut Select, Problem> {
    if !is_open(query) {
        wrap(query)?;
    }
    match query.body.as_mut() {
        SetExpr::Select(select) => Ok(select.as_mut()),
        _ => Err(statement("expected a SELECT before |>", None)),
    }
}

fn is_open(query: &Query) -> bool {
    let SetExpr::Select(select) = query.body.as_ref() else { return false };
    let mut rest = Select { from: Vec::new(), selection: None, ..(**select).clone() };
    rest.lateral_views.clear();
    rest.to_string() == "SELECT *" && query.order_by.is_none() && query.limit_clause.is_none() && query.fetch.is_none()
}

/// Puts `SELECT *` around the query. Its one table gives it its name.
fn wrap(query: &mut Query) -> Result<(), Problem> {
    let mut outer = all_of_a_table()?;
    outer.with = query.with.take();
    let inner = std::mem::replace(query, *outer);
    let alias = table_name(&inner).map(named);
    if let SetExpr::Select(select) = query.body.as_mut()
        && let Some(from) = select.from.first_mut()
    {
        from.relation = TableFactor::Derived { lateral: false, subquery: Box::new(inner), alias, sample: None };
    }
    Ok(())
}

fn all_of_a_table() -> Result<Box<Query>, Problem> {
    query(Language::Spark, "SELECT * FROM a")
}

fn table_name(query: &Query) -> Option<Ident> {
    let SetExpr::Select(select) = query.body.as_ref() else { return None };
    let [TableWithJoins { relation, joins }] = select.from.as_slice() else { return None };
    match relation {
        _ if !joins.is_empty() => None,
        TableFactor::Table { alias: Some(alias), .. } | TableFactor::Derived { alias: Some(alias), .. } => {
            Some(alias.name.clone())
        }
        TableFactor::Table { name, .. } => {
            let name = name.0.last()?.as_ident()?;
            // With a version, it is no name of a query.
            (!name.value.contains('@')).then(|| name.clone())
        }
        _ => None,
    }
}

fn named(name: Ident) -> TableAlias {
    TableAlias { explicit: true, name, columns: Vec::new(), at: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pipes_become_parts_of_a_query_or_stand_around_it() {
        for (text, written) in [
            (
                "FROM a |> WHERE x > 1 |> WHERE a.y < 5 |> SELECT x AS z",
                "SELECT x AS z FROM a WHERE (x > 1) AND (a.y < 5)",
            ),
            (
                "SELECT * FROM a |> AGGREGATE count(*) AS n GROUP BY b |> WHERE n > 1 |> ORDER BY n |> LIMIT 2",
                "SELECT * FROM (SELECT b, count(*) AS n FROM a GROUP BY b) AS a WHERE n > 1 ORDER BY n LIMIT 2",
            ),
            (
                "FROM a |> LIMIT 5 |> EXTEND x + 1 AS y |> DROP x",
                "SELECT * EXCEPT (x) FROM (SELECT *, x + 1 AS y FROM (SELECT * FROM a LIMIT 5) AS a) AS a",
            ),
            (
                "FROM a |> WHERE b |> AS c |> JOIN d ON c.x = d.x",
                "SELECT * FROM (SELECT * FROM a WHERE b) AS c JOIN d ON c.x = d.x",
            ),
            ("SELECT 1 |> UNION ALL (SELECT 2)", "(SELECT 1) UNION ALL (SELECT 2)"),
        ] {
            assert_eq!(query(Language::Spark, text).unwrap().to_string(), written, "{text}");
        }
    }

    #[test]
    fn what_a_pipe_cannot_do_is_refused() {
        let many = format!("FROM a{}", " |> LIMIT 1".repeat(MOST_PIPES + 1));
        for (text, says) in [
            ("FROM a |> RENAME x AS y", "RENAME"),
            ("FROM a |> AGGREGATE count(*) GROUP BY 1", "the name of a column"),
            (many.as_str(), "several steps"),
        ] {
            let problem = query(Language::Spark, text).unwrap_err();
            assert!(problem.message.contains(says), "{text}: {}", problem.message);
        }
    }
}

//! The columns of a query in Spark's SQL that nobody named, also those that `*` takes from subqueries and CTEs. Pure.

use std::collections::BTreeSet;

use lake_syntax::{Cte, Expr, ExprId, JoinKind, Plan, PlanId, Query, Transform, Tree};

use super::columns::{MAKE_ROWS, Unnamed, shown};

/// The columns without a name of their own, in the order of `text`, which the query was read from. Data frames have none.
pub fn unnamed_columns_of(Query { tree, root }: &Query, text: &str) -> Vec<Unnamed> {
    // A scope is the index of its innermost CTE, which has the scope around it.
    let mut scopes: Vec<(&Cte, Option<usize>)> = Vec::new();
    // Each plan has its scope, and the name of the one relation in it whose columns are taken.
    let mut stack: Vec<(PlanId, Option<usize>, Option<&String>)> = vec![(*root, None, None)];
    let (mut items, mut seen) = (BTreeSet::<ExprId>::new(), BTreeSet::new());
    while let Some((id, mut scope, wanted)) = stack.pop() {
        let is_wanted = |name: &str| wanted.is_none_or(|wanted| wanted.eq_ignore_ascii_case(name));
        if !seen.insert((id, wanted)) {
            continue;
        }
        match &tree[id] {
            // Stored jobs may have unnamed columns after a pipe.
            Plan::Select(select) if !is_piped(tree, id, text) => {
                items.extend(&select.items);
                let stars = select.items.iter().filter_map(|item| match &tree[*item] {
                    Expr::Star(star) if star.except.is_empty() && star.replace.is_empty() => {
                        Some(star.qualifier.last())
                    }
                    _ => None,
                });
                stack.extend(stars.map(|relation| (select.input, scope, relation)));
            }
            Plan::With { ctes, body, .. } => {
                for cte in ctes {
                    scopes.push((cte, scope));
                    scope = Some(scopes.len() - 1);
                }
                stack.push((*body, scope, None));
            }
            Plan::Table { name, .. } if name.len() == 1 && is_wanted(&name.concat()) => {
                let mut visible = std::iter::successors(scope, |at| scopes.get(*at)?.1).filter_map(|at| scopes.get(at));
                let found = visible.find(|(cte, _)| cte.name.eq_ignore_ascii_case(&name.concat()));
                stack.extend(
                    found.filter(|(cte, _)| cte.columns.is_empty()).map(|(cte, outer)| (cte.plan, *outer, None)),
                );
            }
            Plan::Alias { input, name, columns } if columns.is_empty() && is_wanted(name.as_deref().unwrap_or("")) => {
                stack.push((*input, scope, None));
            }
            Plan::Join(join) => {
                let has_right = !matches!(join.kind, JoinKind::LeftSemi | JoinKind::LeftAnti);
                stack.push((join.left, scope, wanted));
                stack.extend(has_right.then_some((join.right, scope, wanted)));
            }
            Plan::Transform { input, transform }
                if !matches!(**transform, Transform::PipeDrop(_) | Transform::ToDf(_)) =>
            {
                stack.push((*input, scope, wanted));
            }
            Plan::Filter { input, .. }
            | Plan::Sort { input, .. }
            | Plan::Limit { input, .. }
            | Plan::Generate { input, .. }
            | Plan::SetOperation { left: input, .. } => stack.push((*input, scope, wanted)),
            _ => {}
        }
    }
    items.into_iter().filter_map(|item| unnamed(tree, item, text)).collect()
}

fn unnamed(tree: &Tree, item: ExprId, text: &str) -> Option<Unnamed> {
    let column = match &tree[item] {
        Expr::Column { parts, .. } if parts.len() > 1 => parts.last().cloned(),
        Expr::Column { .. } | Expr::Ordinal(_) | Expr::Alias { .. } | Expr::Star(_) => return None,
        Expr::Call(call) if MAKE_ROWS.contains(&call.name.as_str()) => return None,
        _ => None,
    };
    let span = tree.span(item)?;
    let expression = shown(text.get(span.start.offset..span.end.offset)?);
    Some(Unnamed { expression, column, line: span.start.line, position: span.start.column })
}

fn is_piped(tree: &Tree, select: PlanId, text: &str) -> bool {
    let before = tree.span(select).and_then(|span| text.get(..span.start.offset));
    before.is_some_and(|before| before.trim_end().ends_with("|>"))
}

//! Items of a SELECT list in the clauses after it: by their names in ORDER BY and HAVING, by their places in ROLLUP. Pure.
//!
//! To DataFusion a name there means a column of the tables, where they have one that is spelt as the name is.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    Expr as Sql, GroupByExpr, Ident, OrderBy, OrderByExpr, OrderByKind, Query, Select, SelectItem, Value, VisitorMut,
};
use lake_job::walk::{Tree, walk_mut};

use super::expressions::number;

/// `SELECT -amount AS Amount … ORDER BY amount` is ordered by the item, and `ORDER BY ALL` by all of them.
pub(super) fn write_order(select: &Select, order: &mut Option<OrderBy>) {
    if let Some(OrderBy { kind, .. }) = order
        && let OrderByKind::Expressions(keys) = kind
        && let [only] = keys.as_slice()
        && matches!(&only.expr, Sql::Identifier(name) if name.quote_style.is_none() && name.value.eq_ignore_ascii_case("all"))
    {
        let options = only.options;
        let is_value = |item| matches!(item, &SelectItem::UnnamedExpr(_) | &SelectItem::ExprWithAlias { .. });
        let key = |place: usize| OrderByExpr { expr: number(&place.to_string()), options, with_fill: None };
        // DataFusion's own ALL takes only columns.
        *kind = if select.projection.iter().all(is_value) {
            OrderByKind::Expressions((1..=select.projection.len()).map(key).collect())
        } else {
            OrderByKind::All(options)
        };
    }
    replace_names(order, |name| {
        let (_, alias) = item(&select.projection, name)?;
        Some(Sql::Identifier(Ident { value: alias.value.clone(), ..name.clone() }))
    });
}

/// `SELECT sum(amount) AS amount … HAVING amount > 0` is about the sum, unless the rows are grouped by `amount`.
pub(super) fn write_groups(select: &mut Select) {
    let Select { projection, group_by, having, .. } = select;
    let mut keys: Vec<&mut Sql> = Vec::new();
    if let GroupByExpr::Expressions(all, _) = group_by {
        for key in all {
            let (Sql::Cube(sets) | Sql::GroupingSets(sets) | Sql::Rollup(sets)) = key else {
                keys.push(key);
                continue;
            };
            for key in sets.iter_mut().flatten() {
                if let Some(value) = at_place(projection, key) {
                    *key = value.clone();
                }
                keys.push(key);
            }
        }
    }
    let is_key = |name: &Ident| {
        keys.iter().any(|key| match &**key {
            Sql::Identifier(column) => is_same(column, name),
            Sql::CompoundIdentifier(names) => names.last().is_some_and(|column| is_same(column, name)),
            _ => false,
        })
    };
    if let Some(condition) = having {
        replace_names(condition, |name| {
            let (value, _) = item(projection, name).filter(|_| !is_key(name))?;
            Some(Sql::Nested(Box::new(value.clone())))
        });
    }
}

/// The item with this name, unless there are several.
fn item<'a>(items: &'a [SelectItem], name: &Ident) -> Option<(&'a Sql, &'a Ident)> {
    let mut named = items.iter().filter_map(|item| match item {
        SelectItem::ExprWithAlias { expr, alias } if is_same(alias, name) => Some((expr, alias)),
        _ => None,
    });
    named.next().filter(|_| named.next().is_none())
}

/// The item that a number stands for. After a `*` its place is not known.
fn at_place<'a>(items: &'a [SelectItem], place: &Sql) -> Option<&'a Sql> {
    let Sql::Value(place) = place else { return None };
    let Value::Number(digits, _) = &place.value else { return None };
    let mut values = items.iter().map_while(|item| match item {
        SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. } => Some(expr),
        _ => None,
    });
    values.nth(digits.parse::<usize>().ok()?.checked_sub(1)?)
}

fn is_same(one: &Ident, other: &Ident) -> bool {
    one.value.eq_ignore_ascii_case(&other.value)
}

/// Replaces the names outside calls and subqueries. Inside an aggregate, a name is that of a column.
fn replace_names(sql: &mut dyn Tree, meaning: impl Fn(&Ident) -> Option<Sql>) {
    let _ = walk_mut(sql, &mut Names { meaning: &meaning, depth: 0 });
}

struct Names<'a> {
    meaning: &'a dyn Fn(&Ident) -> Option<Sql>,
    depth: usize,
}

impl VisitorMut for Names<'_> {
    type Break = ();

    fn pre_visit_query(&mut self, _: &mut Query) -> ControlFlow<()> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<()> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, node: &mut Sql) -> ControlFlow<()> {
        self.depth += usize::from(matches!(node, Sql::Function(_)));
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, node: &mut Sql) -> ControlFlow<()> {
        self.depth -= usize::from(matches!(node, Sql::Function(_)));
        if self.depth == 0
            && let Sql::Identifier(name) = node
            && let Some(meant) = (self.meaning)(name)
        {
            *node = meant;
        }
        ControlFlow::Continue(())
    }
}

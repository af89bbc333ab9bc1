//! `SELECT window.start, count(*) … GROUP BY window(time, '10 minutes')`: the column that such a call makes, or one of
//! `session_window`. Pure.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    AccessExpr, BinaryOperator, Expr as Sql, GroupByExpr, Ident, Query, Select, SelectItem, SetExpr,
};
use lake_job::walk::{Tree, each_expression, each_expression_mut};

use super::expressions::{arguments, name, operation, text};

/// The function by its name in plans.
pub const FUNCTION: &str = "spark_window";

/// A function that makes a column, and how that is called.
#[derive(Clone, Copy)]
struct Window {
    function: &'static str,
    column: &'static str,
}

const WINDOWS: [Window; 2] =
    [Window { function: FUNCTION, column: "window" }, Window { function: "session_window", column: "session_window" }];

/// Writes the calls wherever a SELECT names their columns. Rows without a time are in no window.
pub(super) fn resolve(select: &mut Select) {
    WINDOWS.into_iter().for_each(|window| window.resolve(select));
}

/// The same where a query is sorted by such a column.
pub(super) fn resolve_order(query: &mut Query) {
    for window in WINDOWS {
        if let SetExpr::Select(select) = query.body.as_ref()
            && let Some(call) = window.call(select)
        {
            window.replace(&mut query.order_by, &call);
        }
    }
}

impl Window {
    fn resolve(self, select: &mut Select) {
        let Some(call) = self.call(select) else { return };
        for item in &mut select.projection {
            if let SelectItem::UnnamedExpr(expr) = item
                && let Some(title) = self.title(expr)
            {
                let (expr, alias) = (expr.clone(), Ident::new(title));
                *item = SelectItem::ExprWithAlias { expr, alias };
            }
        }
        self.replace(&mut select.projection, &call);
        self.replace(&mut select.having, &call);
        if let Sql::Function(function) = &call
            && let Some(time) = arguments(function).into_iter().next()
        {
            let is_there = Sql::IsNotNull(Box::new(time));
            select.selection = Some(match select.selection.take() {
                Some(condition) => operation(condition, BinaryOperator::And, is_there),
                None => is_there,
            });
        }
    }

    /// The call by which a SELECT groups its rows, or that is in its list.
    fn call(self, select: &Select) -> Option<Sql> {
        let is_call = |node: &Sql| match node {
            Sql::Function(function) if name(function) == self.function => ControlFlow::Break(node.clone()),
            _ => ControlFlow::Continue(()),
        };
        let grouped = match &select.group_by {
            GroupByExpr::Expressions(keys, _) => each_expression(keys, is_call).break_value(),
            GroupByExpr::All(_) => None,
        };
        grouped.or_else(|| each_expression(&select.projection, is_call).break_value())
    }

    /// What a column without a name is called that is the window, or one of its ends.
    fn title(self, expr: &Sql) -> Option<String> {
        match expr {
            Sql::Function(function) if name(function) == self.function => Some(self.column.to_owned()),
            Sql::Identifier(name) if self.is_column(name) => Some(self.column.to_owned()),
            Sql::CompoundIdentifier(names) => match names.as_slice() {
                [window, end] if self.is_column(window) => Some(end.value.clone()),
                _ => None,
            },
            _ => None,
        }
    }

    fn is_column(self, name: &Ident) -> bool {
        name.value.eq_ignore_ascii_case(self.column)
    }

    fn replace(self, sql: &mut dyn Tree, call: &Sql) {
        let _ = each_expression_mut(sql, |node| {
            let found = match node {
                Sql::Identifier(name) if self.is_column(name) => Some(call.clone()),
                Sql::CompoundIdentifier(names) => match names.as_slice() {
                    [window, end] if self.is_column(window) => {
                        let access_chain = vec![AccessExpr::Dot(text(&end.value.to_lowercase()))];
                        Some(Sql::CompoundFieldAccess { root: Box::new(call.clone()), access_chain })
                    }
                    _ => None,
                },
                _ => None,
            };
            if let Some(found) = found {
                *node = found;
            }
            ControlFlow::<()>::Continue(())
        });
    }
}

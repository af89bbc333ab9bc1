//! The names of a join's keys in expressions, replaced by what they stand for. Pure.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{Expr as Sql, Ident, Query, VisitorMut};
use datafusion::sql::sqlparser::tokenizer::Span;

use super::shown::{Shown, is_called};

/// The name of a key inside a subquery. It means the key only if the subquery has no such column.
pub(super) struct Inner {
    pub(super) place: Span,
    pub(super) value: Sql,
}

/// Puts what keys stand for in the place of their names. Lambda functions have names of their own.
pub(super) struct Meanings<'a> {
    keys: &'a [Shown],
    inner: &'a mut Vec<Inner>,
    depth: usize,
    /// Of the lambda functions around an expression.
    parameters: Vec<Ident>,
}

impl<'a> Meanings<'a> {
    pub(super) const fn of(keys: &'a [Shown], inner: &'a mut Vec<Inner>) -> Self {
        Self { keys, inner, depth: 0, parameters: Vec::new() }
    }
}

impl VisitorMut for Meanings<'_> {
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
        if let Sql::Lambda(lambda) = node {
            self.parameters.extend(lambda.params.iter().map(|parameter| parameter.name.clone()));
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, node: &mut Sql) -> ControlFlow<()> {
        if let Sql::Lambda(lambda) = node {
            self.parameters.truncate(self.parameters.len().saturating_sub(lambda.params.len()));
        }
        if let Sql::Identifier(name) = node
            && !self.parameters.iter().any(|parameter| is_called(parameter, &name.value))
            && let Some(key) = self.keys.iter().find(|key| key.is_key && is_called(name, &key.column.name))
        {
            if self.depth == 0 {
                *node = key.value.clone();
            } else {
                self.inner.push(Inner { place: name.span, value: key.value.clone() });
            }
        }
        ControlFlow::Continue(())
    }
}

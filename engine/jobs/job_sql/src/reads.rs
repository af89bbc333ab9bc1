//! The relations that a query names. Pure.

use std::ops::ControlFlow;

use sqlparser::ast::{Expr, ObjectName, Query, Select, SetExpr, Spanned, Statement, TableFactor, Visitor};

use super::models::predicted;
use super::streams::{is_stream, streamed};
use super::{Problem, Reference, statement};

/// Tables that a query names at most. Each is compared with all others, here and where it is looked for.
const MOST_TABLES: usize = 5_000;

/// Collects relations that are not common table expressions in scope.
#[derive(Default)]
pub(crate) struct Reads {
    pub(crate) found: Vec<Reference>,
    scopes: Vec<Scope>,
    /// Names of table functions, by identity: they look like relations to the walk.
    functions: Vec<*const ObjectName>,
}

/// The common table expressions of a query that is being walked.
#[derive(Default)]
struct Scope {
    /// Name and, to know it again, the address of its query.
    expressions: Vec<(String, *const Query)>,
    /// How many of them can be named: those before the one being walked, all of them in the body.
    visible: usize,
    is_recursive: bool,
}

impl Reads {
    fn is_in_scope(&self, name: &str) -> bool {
        let mut visible = self.scopes.iter().flat_map(|scope| scope.expressions.iter().take(scope.visible));
        visible.any(|(known, _)| known.eq_ignore_ascii_case(name))
    }

    pub(crate) fn add(&mut self, reference: Reference) -> ControlFlow<Problem> {
        let is_known = |known: &Reference| {
            let is_same = known.is_stream == reference.is_stream && known.as_of == reference.as_of;
            is_same && known.parts == reference.parts
        };
        if self.found.iter().any(is_known) {
            return ControlFlow::Continue(());
        }
        if self.found.len() == MOST_TABLES {
            let message = format!("expected at most {MOST_TABLES} tables in one query: divide it into several steps");
            return ControlFlow::Break(statement(&message, None));
        }
        self.found.push(reference);
        ControlFlow::Continue(())
    }
}

impl Visitor for Reads {
    type Break = Problem;

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<Problem> {
        if let SetExpr::Table(_) = query.body.as_ref() {
            return ControlFlow::Break(statement("expected a SELECT, found TABLE", None));
        }
        let with = query.with.as_ref();
        let expressions: Vec<(String, *const Query)> = with
            .iter()
            .flat_map(|with| &with.cte_tables)
            .map(|cte| (cte.alias.name.value.clone(), std::ptr::from_ref(cte.query.as_ref())))
            .collect();
        let is_recursive = with.is_some_and(|with| with.recursive);
        let visible = if is_recursive { expressions.len() } else { 0 };
        self.scopes.push(Scope { expressions, visible, is_recursive });
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, query: &Query) -> ControlFlow<Problem> {
        self.scopes.pop();
        if let Some(scope) = self.scopes.last_mut().filter(|scope| !scope.is_recursive) {
            let index = scope.expressions.iter().position(|(_, known)| std::ptr::eq(*known, query));
            scope.visible = index.map_or(scope.visible, |index| index + 1);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &Select) -> ControlFlow<Problem> {
        match &select.into {
            Some(into) => ControlFlow::Break(statement(
                "expected a SELECT without INTO: the step's table is filled by its rows",
                Some(into.name.span().start),
            )),
            None => ControlFlow::Continue(()),
        }
    }

    fn pre_visit_statement(&mut self, _: &Statement) -> ControlFlow<Problem> {
        ControlFlow::Break(statement("expected a SELECT, found a statement inside it that changes data", None))
    }

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<Problem> {
        if let TableFactor::Table { name, sample: Some(_), .. } = factor {
            let message = "expected a table without TABLESAMPLE, which is not supported: write WHERE random() < 0.1";
            return ControlFlow::Break(statement(message, Some(name.span().start)));
        }
        if let TableFactor::Table { name, args: Some(_), .. } = factor {
            self.functions.push(std::ptr::from_ref(name));
            match streamed(factor) {
                Some(table) => {
                    return self.add(Reference::streamed(table));
                }
                None if is_stream(name) => {
                    let message = "expected stream(table) with the name of a table or source";
                    return ControlFlow::Break(statement(message, Some(name.span().start)));
                }
                None => {}
            }
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expression: &Expr) -> ControlFlow<Problem> {
        match predicted(expression) {
            Ok(None) => ControlFlow::Continue(()),
            Ok(Some(model)) => self.add(model),
            Err(problem) => ControlFlow::Break(problem),
        }
    }

    fn pre_visit_relation(&mut self, name: &ObjectName) -> ControlFlow<Problem> {
        if self.functions.iter().any(|function| std::ptr::eq(*function, name)) {
            return ControlFlow::Continue(());
        }
        let is_expression = match name.0.as_slice() {
            [part] => part.as_ident().is_some_and(|ident| self.is_in_scope(&ident.value)),
            _ => false,
        };
        if is_expression {
            return ControlFlow::Continue(());
        }
        self.add(Reference::new(name))
    }
}

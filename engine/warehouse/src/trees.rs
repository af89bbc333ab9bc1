//! Parts of SQL as the parser has them, for queries that no client has written. Pure.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::helpers::attached_token::AttachedToken;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, CaseWhen, Expr, Ident, Query, Select, SelectItem, SetExpr, Statement, TableAlias, TableFactor,
    TableWithJoins, VisitorMut,
};
use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::parser::Parser;
use lake_engine_base::{EngineError, Result};
use lake_job::walk::walk_mut;

/// The value of the first clause whose condition holds.
pub(super) fn chosen<'a>(values: impl Iterator<Item = (&'a Option<Expr>, &'a Expr)>) -> Expr {
    let mut conditions = Vec::new();
    for (when, value) in values {
        match when {
            Some(condition) => {
                conditions.push(CaseWhen { condition: condition.clone(), result: value.clone() });
            }
            None => return value.clone(),
        }
    }
    let (case_token, end_token) = (AttachedToken::empty(), AttachedToken::empty());
    Expr::Case { case_token, end_token, operand: None, conditions, else_result: None }
}

/// Both conditions.
pub(super) fn both(left: Expr, right: Expr) -> Expr {
    Expr::BinaryOp { left: Box::new(left), op: BinaryOperator::And, right: Box::new(right) }
}

/// A column with exactly this name.
pub(super) fn of(alias: &Ident, column: &str) -> Expr {
    Expr::CompoundIdentifier(vec![alias.clone(), Ident::with_quote('"', column)])
}

/// A column with this name in any spelling.
pub(super) fn spelled(alias: &Ident, column: &str) -> Expr {
    let is_word = |character: char| character.is_ascii_alphanumeric() || character == '_';
    let is_plain = column.chars().all(is_word) && !column.starts_with(|first: char| first.is_ascii_digit());
    let column = if is_plain { Ident::new(column) } else { Ident::with_quote('"', column) };
    Expr::CompoundIdentifier(vec![alias.clone(), column])
}

/// Writes `alias` before each of these columns that stands alone; whether there was one. Subqueries and lambdas have names of
/// their own, and stay as they are.
pub(super) fn qualify(value: &mut Expr, alias: &Ident, columns: &[&str]) -> bool {
    let mut visitor = Qualified { alias, columns, depth: 0, has_changed: false };
    let _ = walk_mut(value, &mut visitor);
    visitor.has_changed
}

struct Qualified<'a> {
    alias: &'a Ident,
    columns: &'a [&'a str],
    /// The subqueries and lambdas around what is visited.
    depth: usize,
    has_changed: bool,
}

impl VisitorMut for Qualified<'_> {
    type Break = ();

    fn pre_visit_query(&mut self, _: &mut Query) -> ControlFlow<()> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<()> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, node: &mut Expr) -> ControlFlow<()> {
        self.depth += usize::from(matches!(node, Expr::Lambda(_)));
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, node: &mut Expr) -> ControlFlow<()> {
        self.depth -= usize::from(matches!(node, Expr::Lambda(_)));
        if let Expr::Identifier(name) = node
            && self.depth == 0
            && self.columns.iter().any(|column| column.eq_ignore_ascii_case(&name.value))
        {
            *node = Expr::CompoundIdentifier(vec![self.alias.clone(), name.clone()]);
            self.has_changed = true;
        }
        ControlFlow::Continue(())
    }
}

/// A column of a SELECT list.
pub(super) fn named(expr: Expr, name: &str) -> SelectItem {
    SelectItem::ExprWithAlias { expr, alias: Ident::with_quote('"', name) }
}

/// The rows of a source, each with a value in a further column.
pub(super) fn given(source: &TableFactor, alias: &Ident, column: &str) -> Result<TableFactor> {
    let (mut query, mut select) = template(&format!("SELECT *, TRUE AS {column} FROM a"))?;
    select.from = vec![TableWithJoins { relation: source.clone(), joins: Vec::new() }];
    query.body = Box::new(SetExpr::Select(select));
    let alias = TableAlias { explicit: true, name: alias.clone(), columns: Vec::new(), at: None };
    Ok(TableFactor::Derived { lateral: false, subquery: query, alias: Some(alias), sample: None })
}

/// A query to put other parts into, and its SELECT.
pub(super) fn template(text: &str) -> Result<(Box<Query>, Box<Select>)> {
    let wrong = || EngineError::internal("a template is no SELECT");
    let parsed = Parser::parse_sql(&GenericDialect {}, text).map_err(|_| wrong())?.pop();
    let Some(Statement::Query(query)) = parsed else { return Err(wrong()) };
    let SetExpr::Select(select) = query.body.as_ref().clone() else { return Err(wrong()) };
    Ok((query, select))
}

/// An expression of SQL.
pub(super) fn expression(text: &str) -> Result<Expr> {
    let parser = Parser::new(&GenericDialect {}).try_with_sql(text);
    let parsed = parser.and_then(|mut parser| parser.parse_expr());
    parsed.map_err(|_| EngineError::internal("a template is no expression"))
}

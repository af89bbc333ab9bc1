//! Nodes of sqlparser for queries that no client has written. Pure.

use datafusion::sql::sqlparser::ast::{Expr, Ident, Query, Select, SelectItem, SetExpr, Statement};
use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::parser::Parser;
use lake_engine_base::{EngineError, Result};

/// A column of a SELECT list.
pub fn named(expr: Expr, name: &str) -> SelectItem {
    SelectItem::ExprWithAlias { expr, alias: Ident::with_quote('"', name) }
}

/// A query to put other parts into, and its SELECT.
///
/// # Errors
/// `internal` for any other text.
pub fn template(text: &str) -> Result<(Box<Query>, Box<Select>)> {
    let wrong = || EngineError::internal("a template is no SELECT");
    let parsed = Parser::parse_sql(&GenericDialect {}, text).map_err(|_| wrong())?.pop();
    let Some(Statement::Query(query)) = parsed else { return Err(wrong()) };
    let SetExpr::Select(select) = query.body.as_ref().clone() else { return Err(wrong()) };
    Ok((query, select))
}

/// An expression of SQL.
///
/// # Errors
/// `internal` for any other text.
pub fn expression(text: &str) -> Result<Expr> {
    let parser = Parser::new(&GenericDialect {}).try_with_sql(text);
    let parsed = parser.and_then(|mut parser| parser.parse_expr());
    parsed.map_err(|_| EngineError::internal("a template is no expression"))
}

//! Nodes for queries that no client has written, in the trees of both parsers. Pure.

use arrow::datatypes::DataType;
use datafusion::sql::sqlparser::ast::{Expr, Ident, Query, Select, SelectItem, SetExpr, Statement};
use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::parser::Parser;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_syntax::{self as ast, ExprId, Tree};

/// The queries of a WITH, and whether it is recursive.
pub type Ctes = (Vec<ast::Cte>, bool);

/// Adds a cast, unless SQL has no name for the type.
pub fn add_cast(tree: &mut Tree, value: ExprId, to: &DataType) -> ExprId {
    let Ok(data_type) = ast::parse_data_type(&sql_type(to)) else { return value };
    tree.new_expr(ast::Expr::Cast { value, data_type, is_try: false })
}

/// Adds the default or the formula of a column, which a table keeps in Spark's SQL.
///
/// # Errors
/// `invalid-job` when it does not parse.
pub fn add_formula(tree: &mut Tree, text: &str) -> Result<ExprId> {
    let Ok(parsed) = ast::parse_expression(text) else {
        let message = format!("the formula '{text}' of a column cannot be computed: give it a value");
        return Err(EngineError::invalid("delta-constraint", message));
    };
    Ok(tree.graft_expr(&parsed.tree, parsed.root))
}

/// Whether it is the word DEFAULT, which the parser reads as a column.
pub fn is_default(value: &ast::Expr) -> bool {
    matches!(value, ast::Expr::Column { parts, frame: None } if parts.join(".").eq_ignore_ascii_case("default"))
}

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

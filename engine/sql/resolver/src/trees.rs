//! Nodes for queries that no client has written. Pure.

use arrow::datatypes::DataType;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_syntax::{self as ast, ExprId, Tree};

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

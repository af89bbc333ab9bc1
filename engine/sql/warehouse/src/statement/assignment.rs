//! Gives the values of INSERT, UPDATE and MERGE the types of their columns, by PostgreSQL's rules. Pure.
//!
//! A constant or parameter without a type gets that of its column in the tree, where the resolver would make it a string. Any other
//! value is cast in the plan.

use arrow::datatypes::{DataType, Field, FieldRef, Fields};
use datafusion::common::ScalarValue;
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::{self, lit};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::Snapshot;
use lake_engine_pg_functions::is_wrapped;
use lake_engine_sql::postgres::{assign, rounding_type_name, type_name};
use lake_engine_sql::trees::is_default;
use lake_engine_tables::schema_merge::find;
use lake_syntax::{self as ast, Expr, ExprId, Literal, Plan, PlanId, Tree};

use super::column_types::table_fields;
use super::query::Query;

/// The query of an INSERT into the columns `into`, or into the first ones of the table.
///
/// # Errors
/// `invalid-job` (code `write-columns`) for DEFAULT in a column that has one.
pub(crate) fn fit_values(query: &ast::Query, into: &[String], table: &Snapshot) -> Result<Query> {
    let (mut tree, fields) = (query.tree.clone(), table_fields(table));
    let columns: Vec<Option<&FieldRef>> = match into {
        [] => fields.iter().map(Some).collect(),
        names => names.iter().map(|name| find(&fields, name)).collect(),
    };
    let width = if into.is_empty() { fields.len() } else { 0 };
    let top = top(&tree, query.root);
    match tree[top].clone() {
        Plan::Values(mut rows) => {
            // Each row is assigned by itself. The resolver would first find one type for a column of all rows.
            let has_several = rows.len() > 1;
            let is_even = rows.windows(2).all(|pair| pair.first().map(Vec::len) == pair.last().map(Vec::len));
            for row in &mut rows {
                if is_even {
                    pad(&mut tree, row, &fields, width, table)?;
                }
                for (value, column) in row.iter().zip(&columns) {
                    let Some(column) = column else { continue };
                    if is_default(&tree[*value]) {
                        tree[*value] = default_value(table, column)?;
                    }
                    if is_untyped(&tree[*value]) || (has_several && !has_fields(column.data_type())) {
                        cast_in_place(&mut tree, *value, column_type(column));
                    }
                }
            }
            tree[top] = Plan::Values(rows);
        }
        Plan::Select(mut select) => {
            let is_star = |item: &ExprId| matches!(query.tree[*item], Expr::Star(_));
            let before_stars = select.items.iter().position(is_star);
            let behind_stars = select.items.iter().rev().position(is_star).unwrap_or(0);
            if before_stars.is_none() {
                pad(&mut tree, &mut select.items, &fields, width, table)?;
            }
            let first = select.items.iter().zip(&columns).take(before_stars.unwrap_or(usize::MAX));
            let last = select.items.iter().rev().zip(columns.iter().rev()).take(behind_stars);
            for (item, column) in first.chain(last) {
                let value = if let Expr::Alias { value, .. } = &tree[*item] { *value } else { *item };
                if let Some(column) = column.filter(|_| is_untyped(&tree[value])) {
                    cast_in_place(&mut tree, value, column_type(column));
                }
            }
            tree[top] = Plan::Select(select);
        }
        _ => {}
    }
    Ok(Query::tree(tree, query.root))
}

/// The value with the type of its column, if it has none of its own.
pub(crate) fn typed(tree: &mut Tree, value: ExprId, column: &Field) -> ExprId {
    match column_type(column).filter(|_| is_untyped(&tree[value])) {
        Some(data_type) => tree.add_expr(Expr::Cast { value, data_type, is_try: false }, tree.origin(value).clone()),
        None => value,
    }
}

/// A value of the type `from` in that of its column, and rounded as it is there. The writer fits structs and maps.
pub(crate) fn cast_to_column(tree: &mut Tree, value: ExprId, from: &DataType, column: &Field) -> ExprId {
    let is_stored = from == column.data_type() && column.metadata().is_empty();
    match rounding_type_name(column)
        .or_else(|| column_type(column))
        .filter(|_| !is_stored && !has_fields(column.data_type()))
    {
        Some(data_type) => tree.new_expr(Expr::Cast { value, data_type, is_try: false }),
        None => value,
    }
}

/// What DEFAULT stands for.
///
/// # Errors
/// `invalid-job` (code `write-columns`) when the column has a default or a formula, which are in Spark's SQL.
pub(crate) fn default_value(table: &Snapshot, column: &Field) -> Result<Expr> {
    let name = column.name();
    if table.computed_columns().any(|computed| computed == name) {
        let message =
            format!("column '{name}' has a default or a formula, which is not computed here: give it a value");
        return Err(EngineError::invalid("write-columns", message));
    }
    Ok(Expr::Literal(Literal::Null))
}

/// A value of the type `from` as `column` stores it. The writer fits structs and maps, by the names of their fields.
///
/// # Errors
/// `invalid-job` when PostgreSQL assigns no such value to such a column.
pub(crate) fn stored(
    value: logical_expr::Expr,
    from: &DataType,
    column: &Field,
    state: &SessionState,
) -> Result<logical_expr::Expr> {
    if from.is_null() {
        return Ok(lit(ScalarValue::try_from(column.data_type())?));
    }
    Ok(assign(value, from, column, state.config_options().execution.time_zone.as_deref().unwrap_or("UTC"))?)
}

/// The VALUES or the SELECT that gives the columns of a query.
fn top(tree: &Tree, mut plan: PlanId) -> PlanId {
    while let Plan::With { body: input, .. } | Plan::Alias { input, .. } | Plan::Limit { input, .. } = &tree[plan] {
        plan = *input;
    }
    plan
}

/// Adds the defaults of the columns that a row of `width` values leaves out at its end.
fn pad(tree: &mut Tree, row: &mut Vec<ExprId>, fields: &Fields, width: usize, table: &Snapshot) -> Result<()> {
    for column in fields.iter().take(width).skip(row.len()) {
        row.push(tree.new_expr(default_value(table, column)?));
    }
    Ok(())
}

fn column_type(column: &Field) -> Option<ast::DataType> {
    type_name(column).or_else(|| ast::parse_data_type(&sql_type(column.data_type())).ok())
}

const fn is_untyped(value: &Expr) -> bool {
    matches!(value, Expr::Literal(Literal::Null | Literal::String(_)) | Expr::Parameter(_))
}

/// Whether it is a struct or a map, or an array of such.
fn has_fields(data_type: &DataType) -> bool {
    match data_type {
        DataType::List(item) | DataType::LargeList(item) => has_fields(item.data_type()),
        other => matches!(other, DataType::Struct(_) | DataType::Map(..)) && !is_wrapped(other),
    }
}

/// Puts a cast around a node, which keeps its id.
pub(crate) fn cast_in_place(tree: &mut Tree, id: ExprId, data_type: Option<ast::DataType>) {
    if let Some(data_type) = data_type {
        let value = tree.add_expr(tree[id].clone(), tree.origin(id).clone());
        tree[id] = Expr::Cast { value, data_type, is_try: false };
    }
}

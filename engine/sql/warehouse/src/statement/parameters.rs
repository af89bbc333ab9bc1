//! Which types the parameters of a statement have. Pure.

use std::collections::BTreeMap;

use arrow::datatypes::{DataType, FieldRef, Schema};
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::logical_expr::expr::{Cast, Placeholder, ScalarFunction};
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan};
use datafusion::sql::sqlparser::ast::{Expr as Sql, SetExpr, Value, ValueWithSpan};
use lake_engine_base::{EngineError, Result};

use super::inserts::written_values;
use super::query::Query;

/// Types of `$1` and so on, in their order; `None` where the statement does not say.
///
/// # Errors
/// `invalid-job` for a parameter that has a name, or two types.
pub(crate) fn types(plan: &LogicalPlan) -> Result<Vec<Option<DataType>>> {
    let stated = stated(plan)?;
    let mut types = Vec::new();
    for (name, kind) in plan.get_parameter_types()? {
        let Some(at) = position(&name) else {
            let message = format!("'{name}' is no parameter: write $1, $2 and so on");
            return Err(EngineError::invalid("parameters", message));
        };
        if types.len() <= at {
            types.resize(at + 1, None);
        }
        if let Some(slot) = types.get_mut(at) {
            *slot = kind.or_else(|| stated.get(&name).cloned());
        }
    }
    Ok(types)
}

/// The position of `$1`, which is 0, and so on.
pub(crate) fn position(name: &str) -> Option<usize> {
    let number = name.strip_prefix('$')?.parse::<u16>().ok()?;
    usize::from(number).checked_sub(1)
}

/// Types that DataFusion leaves open and PostgreSQL does not: `$1::bigint` is one, and so is what follows LIMIT and OFFSET.
/// Drivers send a value in the type that they are given.
fn stated(plan: &LogicalPlan) -> Result<BTreeMap<String, DataType>> {
    let mut found = BTreeMap::new();
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::Limit(limit) = node {
            for rows in [&limit.skip, &limit.fetch].into_iter().flatten() {
                if let Expr::Placeholder(Placeholder { id, .. }) = rows.as_ref() {
                    found.entry(id.clone()).or_insert(DataType::Int64);
                }
            }
        }
        node.apply_expressions(|expr| {
            expr.apply(|expr| {
                if let Expr::Cast(Cast { expr, field }) = expr
                    && let Expr::Placeholder(Placeholder { id, .. }) = expr.as_ref()
                {
                    found.entry(id.clone()).or_insert_with(|| field.data_type().clone());
                }
                // `a = ANY($1)`: a list of what it is compared with.
                if let Expr::ScalarFunction(ScalarFunction { func, args }) = expr
                    && func.name() == "array_has"
                    && let [Expr::Placeholder(Placeholder { id, .. }), item] = args.as_slice()
                    && let Some(item) = node.inputs().iter().find_map(|input| item.get_type(&**input.schema()).ok())
                {
                    let item = if item == DataType::Utf8View { DataType::Utf8 } else { item };
                    found.entry(id.clone()).or_insert_with(|| DataType::new_list(item, true));
                }
                Ok(TreeNodeRecursion::Continue)
            })
        })
    })?;
    Ok(found)
}

/// Gives parameters in the VALUES of an INSERT the types of the columns that they go into: those named in `into`, or all.
pub(crate) fn insert(types: &mut [Option<DataType>], query: &Query, into: &[String], table: &Schema) {
    let column = |at: usize| match into.get(at) {
        Some(name) => table.fields().iter().find(|field| field.name().eq_ignore_ascii_case(name)),
        None => table.fields().get(at).filter(|_| into.is_empty()),
    };
    match query {
        Query::Version1(query) => {
            let SetExpr::Values(values) = &*query.body else { return };
            for (at, value) in values.rows.iter().flat_map(|row| row.content.iter().enumerate()) {
                if let Sql::Value(ValueWithSpan { value: Value::Placeholder(name), .. }) = value {
                    give(types, name, column(at));
                }
            }
        }
        Query::Tree(query) => {
            for (at, value) in written_values(query) {
                if let lake_syntax::Expr::Parameter(name) = &query.tree[value] {
                    give(types, name, column(at));
                }
            }
        }
    }
}

/// Gives parameters that are the new values of columns the types of these.
pub(crate) fn assigned<'a>(
    types: &mut [Option<DataType>],
    values: impl Iterator<Item = (&'a str, &'a str)>,
    table: &Schema,
) {
    for (column, value) in values {
        give(types, value, table.fields().iter().find(|field| field.name().eq_ignore_ascii_case(column)));
    }
}

/// Gives a parameter without a type that of its column.
fn give(types: &mut [Option<DataType>], name: &str, column: Option<&FieldRef>) {
    if let Some(kind) = position(name).and_then(|place| types.get_mut(place))
        && kind.is_none()
    {
        *kind = column.map(|field| field.data_type().clone());
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::Field;
    use datafusion::prelude::SessionContext;
    use datafusion::sql::sqlparser::ast::Statement;

    use super::*;

    #[tokio::test]
    async fn a_parameter_has_the_type_of_its_column_its_cast_or_its_place() {
        let text = "SELECT $4 FROM (SELECT CAST(1 AS SMALLINT) AS a) t WHERE a = $1 AND a <= $2::bigint LIMIT $3";
        let frame = SessionContext::new().sql(text).await.unwrap();
        let expected = [Some(DataType::Int16), Some(DataType::Int64), Some(DataType::Int64), None];
        assert_eq!(types(frame.logical_plan()).unwrap(), expected);
    }

    #[tokio::test]
    async fn a_list_has_the_type_of_what_is_compared_with_its_items() {
        let text = "SELECT a FROM (SELECT CAST(1 AS BIGINT) AS a) t WHERE array_contains($1, a)";
        let frame = SessionContext::new().sql(text).await.unwrap();
        assert_eq!(types(frame.logical_plan()).unwrap(), [Some(DataType::new_list(DataType::Int64, true))]);
    }

    #[test]
    fn a_parameter_that_is_inserted_has_the_type_of_its_column() {
        let parsed = lake_job_sql::parse_statement("VALUES ($1, 7), ($2, $3)").unwrap();
        let Statement::Query(query) = parsed else { panic!("no query") };
        let columns = [("id", DataType::Int64), ("day", DataType::Date32)];
        let table = Schema::new(columns.map(|(name, kind)| Field::new(name, kind, true)).to_vec());
        for (into, expected) in [
            (vec![], [Some(DataType::Int64), Some(DataType::Utf8), Some(DataType::Date32)]),
            (
                vec!["Day".to_owned(), "id".to_owned()],
                [Some(DataType::Date32), Some(DataType::Utf8), Some(DataType::Int64)],
            ),
        ] {
            let mut types = [None, Some(DataType::Utf8), None];
            insert(&mut types, &Query::Version1(query.clone()), &into, &table);
            assert_eq!(types, expected);
        }
    }
}

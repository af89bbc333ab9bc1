//! Whole numbers in an answer that have another type in PostgreSQL than in the engine. Pure.
//!
//! Sums get that type everywhere in a query. Other numbers get it only as columns of the answer.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    CastKind, DataType, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, SelectItem, SetExpr, Statement,
    UnaryOperator, Value,
};
use lake_engine_warehouse::ADDEND;
use lake_job::walk::{each_expression, each_expression_mut};

use super::rewrite::{call, function_name};

/// Functions over windows that the engine counts without a sign, which clients would get as `numeric`.
const RANKS: [&str; 3] = ["dense_rank", "rank", "row_number"];

/// Casts the columns of a query. They have their names already.
pub(crate) fn cast(statement: &mut Statement) {
    let Statement::Query(query) = statement else { return };
    let SetExpr::Select(select) = query.body.as_mut() else { return };
    if select.into.is_some() {
        return;
    }
    for item in &mut select.projection {
        if let SelectItem::ExprWithAlias { expr, .. } = item
            && let Some(data_type) = type_of(expr)
        {
            let value = Box::new(expr.clone());
            *expr = Expr::Cast { kind: CastKind::Cast, expr: value, data_type, array: false, format: None };
        }
    }
}

/// Makes a `numeric` of each sum of a `bigint` in a query. Only the engine knows the types, so its function decides.
pub(crate) fn widen_sums(statement: &mut Statement) {
    if !matches!(statement, Statement::Query(_)) {
        return;
    }
    let _ = each_expression_mut(statement, |node| {
        if let Expr::Function(function) = node
            && function_name(function) == "sum"
            && let FunctionArguments::List(list) = &mut function.args
            && let [FunctionArg::Unnamed(FunctionArgExpr::Expr(value))] = list.args.as_mut_slice()
            && !has_number(value)
        {
            *value = call(ADDEND, vec![value.clone()]);
        }
        ControlFlow::<()>::Continue(())
    });
}

/// To the engine the `1` in `sum(CASE WHEN … THEN 1 END)` is a `bigint`, where PostgreSQL adds up an `integer`.
fn has_number(value: &Expr) -> bool {
    let found = each_expression(value, |node| match node {
        Expr::Value(constant) if matches!(constant.value, Value::Number(..) | Value::Placeholder(_)) => {
            ControlFlow::Break(())
        }
        _ => ControlFlow::Continue(()),
    });
    found.is_break()
}

fn type_of(column: &Expr) -> Option<DataType> {
    match column {
        Expr::Function(function) if function.over.is_some() => match function_name(function).as_str() {
            "ntile" => Some(DataType::Integer(None)),
            name => RANKS.contains(&name).then_some(DataType::BigInt(None)),
        },
        Expr::UnaryOp { op: UnaryOperator::Minus, expr } => is_integer(expr).then_some(DataType::Integer(None)),
        _ => is_integer(column).then_some(DataType::Integer(None)),
    }
}

/// Whether it is a number that is written out and fits into 32 bits.
fn is_integer(expr: &Expr) -> bool {
    let Expr::Value(value) = expr else { return false };
    matches!(&value.value, Value::Number(digits, false) if digits.parse::<i32>().is_ok())
}

#[cfg(test)]
mod tests {
    use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
    use datafusion::sql::sqlparser::parser::Parser;

    use super::*;

    fn with_casts(text: &str) -> String {
        let mut statement = Parser::parse_sql(&PostgreSqlDialect {}, text).unwrap().remove(0);
        cast(&mut statement);
        statement.to_string()
    }

    #[test]
    fn numbers_and_ranks_have_the_types_of_postgresql() {
        for (column, kind) in [
            ("1", "INTEGER"),
            ("-2147483647", "INTEGER"),
            ("row_number() OVER (ORDER BY a)", "BIGINT"),
            ("ntile(4) OVER (ORDER BY a)", "INTEGER"),
        ] {
            let expected = format!("SELECT CAST({column} AS {kind}) AS x FROM t");
            assert_eq!(with_casts(&format!("SELECT {column} AS x FROM t")), expected);
        }
    }

    #[test]
    fn sums_of_a_query_are_widened_unless_they_have_a_number() {
        for (text, expected) in [
            (
                "SELECT sum(a) FROM t HAVING sum(a * b) > 1",
                "SELECT sum(addend(a)) FROM t HAVING sum(addend(a * b)) > 1",
            ),
            ("SELECT sum(a + 1), sum($1) FROM t", "SELECT sum(a + 1), sum($1) FROM t"),
            ("CREATE VIEW v AS SELECT sum(a) AS s FROM t", "CREATE VIEW v AS SELECT sum(a) AS s FROM t"),
        ] {
            let mut statement = Parser::parse_sql(&PostgreSqlDialect {}, text).unwrap().remove(0);
            widen_sums(&mut statement);
            assert_eq!(statement.to_string(), expected);
        }
    }

    #[test]
    fn what_is_computed_or_stored_keeps_its_type() {
        for text in [
            "SELECT 2147483648 AS a, 1.5 AS b, 2000000000 * 2 AS c, lag(a) OVER (ORDER BY a) AS d FROM t",
            "SELECT a FROM (SELECT 1 AS a) AS t",
            "SELECT 1 AS a INTO t",
            "CREATE TABLE t AS SELECT 1 AS a",
        ] {
            assert_eq!(with_casts(text), text);
        }
    }
}

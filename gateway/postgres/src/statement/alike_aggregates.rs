//! Aggregates that differ only in casts, such as `count(DISTINCT ts)` and `count(DISTINCT ts::date)`. Pure.
//!
//! The engine names an aggregate without its casts, and refuses two of one name. `coalesce` of one value changes only the name.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Statement};
use lake_job::walk::each_expression_mut;

use super::rewrite::{call, function_name};

const AGGREGATES: [&str; 5] = ["avg", "count", "max", "min", "sum"];

/// Leaves the first form of an aggregate as it is, and wraps the argument of the nth further one n times.
pub(crate) fn name_apart(statement: &mut Statement) {
    let mut forms: BTreeMap<(String, String), Vec<String>> = BTreeMap::new();
    let _ = each_expression_mut(statement, |node| {
        let Expr::Function(function) = node else { return ControlFlow::<()>::Continue(()) };
        let name = function_name(function);
        if AGGREGATES.contains(&name.as_str())
            && let FunctionArguments::List(list) = &mut function.args
            && let [FunctionArg::Unnamed(FunctionArgExpr::Expr(value))] = list.args.as_mut_slice()
        {
            let (known, form) = (forms.entry((name, without_casts(value))).or_default(), value.to_string());
            let place = known.iter().position(|other| *other == form).unwrap_or(known.len());
            if place == known.len() {
                known.push(form);
            }
            for _ in 0..place {
                *value = call("coalesce", vec![value.clone()]);
            }
        }
        ControlFlow::Continue(())
    });
}

fn without_casts(value: &Expr) -> String {
    let mut bare = value.clone();
    let _ = each_expression_mut(&mut bare, |node| {
        if let Expr::Cast { expr, .. } = node {
            *node = expr.as_ref().clone();
        }
        ControlFlow::<()>::Continue(())
    });
    bare.to_string()
}

#[cfg(test)]
mod tests {
    use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
    use datafusion::sql::sqlparser::parser::Parser;

    use super::*;

    #[test]
    fn each_further_cast_of_an_aggregated_value_gets_another_name() {
        for (text, expected) in [
            (
                "SELECT max(a), max(a::DATE), max(a::TEXT) FROM t HAVING max(a::DATE) > b",
                "SELECT max(a), max(coalesce(a::DATE)), max(coalesce(coalesce(a::TEXT))) FROM t HAVING max(coalesce(a::DATE)) > b",
            ),
            ("SELECT max(a), min(a::DATE), max(b::DATE) FROM t", "SELECT max(a), min(a::DATE), max(b::DATE) FROM t"),
        ] {
            let mut statement = Parser::parse_sql(&PostgreSqlDialect {}, text).unwrap().remove(0);
            name_apart(&mut statement);
            assert_eq!(statement.to_string(), expected);
        }
    }
}

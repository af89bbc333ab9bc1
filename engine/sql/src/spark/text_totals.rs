//! `sum(amount)`, where amounts are texts, and `trim(code)`, where codes are numbers. Pure.
//!
//! Spark casts them. DataFusion does not plan such a query, unless that is written in it.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{DataType, Expr as Sql, FunctionArg, FunctionArgExpr, FunctionArguments, Value};
use lake_job::walk::{Tree, each_expression_mut};

use super::expressions::{call, cast, name};

/// Aggregates of one number.
const TOTALS: [&str; 10] =
    ["avg", "mean", "std", "stddev", "stddev_pop", "stddev_samp", "sum", "var_pop", "var_samp", "variance"];

/// Functions of DataFusion whose first argument is a text.
const OF_TEXTS: [&str; 4] = ["lower", "split_part", "translate", "upper"];

/// Lets aggregates read texts as numbers, and these functions anything as a text. Returns whether there are any.
pub(super) fn read(sql: &mut dyn Tree) -> bool {
    let mut is_changed = false;
    let _ = each_expression_mut(sql, |node| {
        if let Sql::Function(function) = node
            && TOTALS.contains(&name(function).as_str())
            && let FunctionArguments::List(list) = &mut function.args
            && let [FunctionArg::Unnamed(FunctionArgExpr::Expr(value))] = list.args.as_mut_slice()
        {
            let text = std::mem::replace(value, Sql::Value(Value::Null.with_empty_span()));
            *value = call("spark_number", vec![text]);
            is_changed = true;
        }
        if let Some(value) = wanted_as_text(node) {
            *value = cast(value.clone(), DataType::String(None));
            is_changed = true;
        }
        ControlFlow::<()>::Continue(())
    });
    is_changed
}

fn wanted_as_text(node: &mut Sql) -> Option<&mut Sql> {
    match node {
        Sql::Trim { expr, .. } => Some(expr),
        Sql::Function(function) if OF_TEXTS.contains(&name(function).as_str()) => {
            let FunctionArguments::List(list) = &mut function.args else { return None };
            let FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) = list.args.first_mut()? else { return None };
            Some(value)
        }
        _ => None,
    }
}

//! Patterns of dates with Spark's letters, for DataFusion's functions. Pure.

use std::ops::ControlFlow;

use datafusion::common::plan_err;
use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::{Expr as Sql, FunctionArg, FunctionArgExpr, FunctionArguments, Value};
use lake_job::strftime;
use lake_job_sql::walk::{Tree, each_expression_mut};

/// Functions whose arguments after the first are patterns of dates.
const WITH_PATTERNS: [&str; 4] = ["date_format", "to_date", "to_timestamp", "try_to_timestamp"];

/// Writes patterns such as `dd/MM/yyyy` with the letters that DataFusion's functions take.
///
/// # Errors
/// What is wrong with a pattern.
pub(crate) fn use_strftime(sql: &mut dyn Tree) -> Result<()> {
    let visited = each_expression_mut(sql, |node| {
        let Sql::Function(function) = node else { return ControlFlow::Continue(()) };
        let name = function.name.to_string().to_ascii_lowercase();
        let FunctionArguments::List(arguments) = &mut function.args else { return ControlFlow::Continue(()) };
        if !WITH_PATTERNS.contains(&name.as_str()) {
            return ControlFlow::Continue(());
        }
        for argument in arguments.args.iter_mut().skip(1) {
            if let FunctionArg::Unnamed(FunctionArgExpr::Expr(Sql::Value(value))) = argument
                && let Value::SingleQuotedString(pattern) = &mut value.value
                && !pattern.contains('%')
            {
                match strftime(pattern) {
                    Ok(converted) => *pattern = converted,
                    Err(problem) => return ControlFlow::Break(format!("the pattern '{pattern}' of {name}: {problem}")),
                }
            }
        }
        ControlFlow::Continue(())
    });
    match visited {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(problem) => plan_err!("{problem}"),
    }
}

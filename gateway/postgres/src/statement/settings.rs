//! Variables of applications that a statement sets with `SELECT set_config(…)`. Pure.
//!
//! A query may run its functions more than once, or never. So the connection sets the variables before the query runs.

use datafusion::common::ScalarValue;
use datafusion::sql::sqlparser::ast::{
    Expr, FunctionArg, FunctionArgExpr, FunctionArguments, SelectItem, SetExpr, Statement, Value,
};

use super::commands::Assignment;
use super::rewrite::function_name;
use crate::variables::is_custom;

/// A call of `set_config`: name, value, and whether it ends with the transaction.
#[derive(Debug, Clone)]
pub(crate) struct Setting([Argument; 3]);

#[derive(Debug, Clone)]
enum Argument {
    Text(String),
    /// Counted from 0.
    Parameter(usize),
}

impl Setting {
    /// What is set, and whether only for the transaction; `None` unless it is a variable of an application.
    pub(crate) fn assignment(&self, parameters: &[ScalarValue]) -> Option<(Assignment, bool)> {
        let [name, value, is_local] = self.0.each_ref().map(|argument| match argument {
            Argument::Text(text) => Some(text.clone()),
            Argument::Parameter(at) => parameters.get(*at).filter(|value| !value.is_null()).map(ToString::to_string),
        });
        let name = name.filter(|name| is_custom(name))?;
        let is_local =
            is_local.is_some_and(|text| ["true", "t", "on", "yes", "1"].contains(&text.to_lowercase().as_str()));
        // NULL takes the value away.
        Some(((name, vec![value.unwrap_or_default()]), is_local))
    }
}

/// The calls with constants and parameters that a query without tables and conditions selects.
pub(crate) fn settings(statement: &Statement) -> Vec<Setting> {
    let Statement::Query(query) = statement else { return Vec::new() };
    match query.body.as_ref() {
        SetExpr::Select(select) if select.from.is_empty() && select.selection.is_none() => {
            select.projection.iter().filter_map(setting).collect()
        }
        _ => Vec::new(),
    }
}

fn setting(item: &SelectItem) -> Option<Setting> {
    let (SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. }) = item else { return None };
    let Expr::Function(function) = expr else { return None };
    let FunctionArguments::List(list) = &function.args else { return None };
    if function_name(function) != "set_config" {
        return None;
    }
    let arguments = list.args.iter().map(|given| match given {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => argument(expr),
        _ => None,
    });
    let arguments: Vec<Argument> = arguments.collect::<Option<_>>()?;
    <[Argument; 3]>::try_from(arguments).ok().map(Setting)
}

fn argument(expr: &Expr) -> Option<Argument> {
    match expr {
        Expr::Cast { expr, .. } | Expr::Nested(expr) => argument(expr),
        Expr::Value(constant) => match &constant.value {
            Value::SingleQuotedString(text) | Value::Number(text, _) => Some(Argument::Text(text.clone())),
            Value::Boolean(is_true) => Some(Argument::Text(is_true.to_string())),
            Value::Placeholder(name) => {
                let number: usize = name.strip_prefix('$')?.parse().ok()?;
                number.checked_sub(1).map(Argument::Parameter)
            }
            _ => None,
        },
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statement::{query, tokens};

    fn set(text: &str) -> Vec<String> {
        let statement = query::sql(text, tokens(text).unwrap(), &[]).unwrap().statement;
        let found = settings(&statement);
        let assignments = found.iter().filter_map(|setting| setting.assignment(&[ScalarValue::from("8")]));
        assignments.map(|((name, values), is_local)| format!("{name} {} {is_local}", values.concat())).collect()
    }

    #[test]
    fn only_plain_calls_for_variables_of_applications_set_them() {
        let both = "SELECT set_config('app.a', '7', false), pg_catalog.set_config('app.b', $1::text, true)";
        assert_eq!(set(both), ["app.a 7 false", "app.b 8 true"]);
        assert!(set("SELECT set_config('app.a', '7', false) FROM t").is_empty());
        assert!(set("SELECT set_config('search_path', '', false)").is_empty());
    }
}

//! Variables of applications that a statement sets with `SELECT set_config(…)`. Pure.
//!
//! A query may run its functions more than once, or never. So the connection sets the variables before the query runs.

use datafusion::common::ScalarValue;
use lake_syntax::{Assignment, Expr, ExprId, Literal, Plan, Statement, StatementKind, Tree};

use super::catalog_use::parameter_position;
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
pub(crate) fn settings(Statement { kind, tree, .. }: &Statement) -> Vec<Setting> {
    let StatementKind::Query(root) = kind else { return Vec::new() };
    match &tree[*root] {
        Plan::Select(select) if tree[select.input] == Plan::OneRow => {
            select.items.iter().filter_map(|item| setting(tree, *item)).collect()
        }
        _ => Vec::new(),
    }
}

fn setting(tree: &Tree, item: ExprId) -> Option<Setting> {
    let item = if let Expr::Alias { value, .. } = &tree[item] { *value } else { item };
    let Expr::Call(call) = &tree[item] else { return None };
    if call.name != "set_config" {
        return None;
    }
    let arguments: Vec<Argument> = call.arguments.iter().map(|id| argument(tree, *id)).collect::<Option<_>>()?;
    <[Argument; 3]>::try_from(arguments).ok().map(Setting)
}

fn argument(tree: &Tree, mut id: ExprId) -> Option<Argument> {
    while let Expr::Cast { value, .. } = &tree[id] {
        id = *value;
    }
    Some(Argument::Text(match &tree[id] {
        Expr::Literal(Literal::String(text) | Literal::Typed { value: text, .. }) => text.clone(),
        Expr::Literal(Literal::Int(number)) => number.to_string(),
        Expr::Literal(Literal::BigInt(number)) => number.to_string(),
        Expr::Literal(Literal::Boolean(is_true)) => is_true.to_string(),
        other => return parameter_position(other).map(Argument::Parameter),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(text: &str) -> Vec<String> {
        let found = settings(&crate::statement::parse(text).unwrap());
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

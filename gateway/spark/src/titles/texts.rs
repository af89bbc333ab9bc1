//! Names of columns that are texts of SQL, as in `selectExpr("age * 2")`. Pure.

use datafusion::sql::sqlparser::ast::{
    BinaryOperator, CastKind, DuplicateTreatment, Expr as Sql, Function, FunctionArg, FunctionArgExpr,
    FunctionArguments, UnaryOperator,
};
use lake_job::{MAKE_ROWS, spark_expression};

use super::of_call;
use crate::words::words;

/// The name of the column that a text gives. Nothing where the engine knows better: for a text that has a name of its own,
/// is a column or several, or is no expression.
pub(crate) fn of_text(text: &str) -> Option<String> {
    // `t.*` has several columns, and a comment at the end would hide the name that is written behind it.
    let last = words(text).pop()?;
    if last.is("*") || last.end() < text.trim_end().len() {
        return None;
    }
    let mut parsed = &spark_expression(text).ok()?;
    while let Sql::Nested(inner) = parsed {
        parsed = inner;
    }
    match parsed {
        Sql::Identifier(_) | Sql::CompoundIdentifier(_) => None,
        Sql::Function(function) if makes_rows(function) => None,
        // A column keeps its name.
        Sql::Cast { expr, .. } if matches!(expr.as_ref(), Sql::Identifier(_) | Sql::CompoundIdentifier(_)) => {
            Some(title(expr))
        }
        other => Some(title(other)),
    }
}

/// The same text as a part of another name.
pub(super) fn within(text: &str) -> Option<String> {
    spark_expression(text).ok().map(|parsed| title(&parsed))
}

fn makes_rows(function: &Function) -> bool {
    let name = function.name.to_string().to_lowercase();
    MAKE_ROWS.contains(&name.as_str()) || name.starts_with("unnest")
}

/// What has no rule here is named as it is written.
fn title(expression: &Sql) -> String {
    let operation = |operator: &str, values: &[&Sql]| {
        of_call(operator, "", &values.iter().copied().map(title).collect::<Vec<String>>())
    };
    let found = match expression {
        Sql::Identifier(name) => Some(name.value.clone()),
        Sql::CompoundIdentifier(names) => names.last().map(|name| name.value.clone()),
        Sql::Nested(inner) => Some(title(inner)),
        Sql::Value(constant) => constant.value.clone().into_string(),
        Sql::IsNull(value) => Some(operation("isnull", &[value.as_ref()])),
        Sql::IsNotNull(value) => Some(operation("isnotnull", &[value.as_ref()])),
        Sql::UnaryOp { op: UnaryOperator::Not, expr } => Some(operation("not", &[expr.as_ref()])),
        Sql::UnaryOp { op: UnaryOperator::Minus, expr } if !matches!(expr.as_ref(), Sql::Value(_)) => {
            Some(operation("-", &[expr.as_ref()]))
        }
        Sql::BinaryOp { left, op, right } => Some(match op {
            BinaryOperator::NotEq => operation("!=", &[left.as_ref(), right.as_ref()]),
            BinaryOperator::StringConcat => operation("concat", &[left.as_ref(), right.as_ref()]),
            other => format!("({} {other} {})", title(left), title(right)),
        }),
        Sql::Cast { kind, expr, data_type, .. } => {
            let word = if *kind == CastKind::TryCast { "TRY_CAST" } else { "CAST" };
            Some(format!("{word}({} AS {})", title(expr), data_type.to_string().to_uppercase()))
        }
        Sql::Function(function) => of_function(function),
        _ => None,
    };
    found.unwrap_or_else(|| expression.to_string().replace('`', ""))
}

/// Nothing for a call that has more than its arguments.
fn of_function(function: &Function) -> Option<String> {
    let FunctionArguments::List(list) = &function.args else { return None };
    if function.over.is_some() || function.filter.is_some() || !function.within_group.is_empty() {
        return None;
    }
    let argument = |argument: &FunctionArg| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => title(value),
        other => other.to_string(),
    };
    let arguments: Vec<String> = list.args.iter().map(argument).collect();
    let distinct = if list.duplicate_treatment == Some(DuplicateTreatment::Distinct) { "DISTINCT " } else { "" };
    Some(of_call(&function.name.to_string().to_lowercase(), distinct, &arguments))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_named_as_spark_names_its_expression() {
        for (text, expected) in [
            ("age * 2", Some("(age * 2)")),
            ("(a+1) * -b", Some("((a + 1) * (- b))")),
            ("LENGTH(t.`name`)", Some("length(name)")),
            ("sqrt(a) <> 1", Some("(NOT (SQRT(a) = 1))")),
            ("a || 'x'", Some("concat(a, x)")),
            ("count(*)", Some("count(1)")),
            ("count(distinct a)", Some("count(DISTINCT a)")),
            ("CAST(value AS STRING)", Some("value")),
            ("cast(a + 1 as int)", Some("CAST((a + 1) AS INT)")),
            ("a", None),
            ("a + 1 AS b", None),
            ("a + 1 b", None),
            ("a + 1 -- more", None),
            ("t.*", None),
            ("explode(a)", None),
        ] {
            assert_eq!(of_text(text).as_deref(), expected, "{text}");
        }
    }
}

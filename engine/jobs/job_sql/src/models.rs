//! `predict('churn', …)` and `drift('churn', …)`: a query that asks a model reads the table that has its versions. Pure.

use lake_job::{ASK_MODELS, MODELS};
use sqlparser::ast::{Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Spanned, Value};
use sqlparser::tokenizer::Location;

use super::{Problem, Reference, statement};

/// The table of the model that an expression asks; `None` for all other expressions.
///
/// # Errors
/// When the model is no text: which one it is decides what the step waits for.
pub(crate) fn predicted(expression: &Expr) -> Result<Option<Reference>, Problem> {
    let Expr::Function(function) = expression else { return Ok(None) };
    let [name] = function.name.0.as_slice() else { return Ok(None) };
    let asks = |asking: &&str| name.as_ident().is_some_and(|name| name.value.eq_ignore_ascii_case(asking));
    let Some(asking) = ASK_MODELS.into_iter().find(asks) else { return Ok(None) };
    let place = function.name.span().start;
    if let FunctionArguments::List(list) = &function.args
        && let Some(FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Value(model)))) = list.args.first()
        && let Value::SingleQuotedString(model) = &model.value
    {
        return Ok(Some(model_table(model, (place.line, place.column))));
    }
    Err(unnamed_model(asking, place))
}

pub(crate) fn model_table(model: &str, position: (u64, u64)) -> Reference {
    Reference { parts: vec![MODELS.to_owned(), model.to_ascii_lowercase()], position, is_stream: false, as_of: None }
}

pub(crate) fn unnamed_model(function: &str, place: Location) -> Problem {
    statement(&format!("expected the name of a model as a text: {function}('churn', column, …)"), Some(place))
}

#[cfg(test)]
mod tests {
    use super::super::{Language, query_reads};

    #[test]
    fn a_model_is_read_by_the_query_that_asks_it() {
        for language in [Language::DataFusion, Language::Spark] {
            let text = "SELECT id,\n  Predict('Churn', a, b) AS risk FROM customers WHERE predict('churn', a, b) > 0.5";
            let reads = query_reads(language, text).unwrap();
            let names: Vec<String> = reads.iter().map(|read| read.parts.join(".")).collect();
            assert_eq!(names, ["models.churn", "customers"]);
            assert_eq!(reads[0].position, (2, 3));
            let problem = query_reads(language, "SELECT predict(churn, a) AS risk FROM customers").unwrap_err();
            assert!(problem.message.contains("predict('churn'"), "{problem:?}");
            assert_eq!(problem.position, Some((1, 8)));
            let reads = query_reads(language, "SELECT drift('churn', a, b) AS drift FROM customers").unwrap();
            assert_eq!(reads[0].parts, ["models", "churn"]);
        }
    }
}

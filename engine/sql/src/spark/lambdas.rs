//! Lambda functions, and calls of the functions that take them, as DataFusion has them. Pure.

use datafusion::sql::sqlparser::ast::{
    AccessExpr, Expr as Sql, Function, FunctionArg, FunctionArgExpr, FunctionArguments, Ident, LambdaFunction,
    OneOrManyWithParens, Spanned, UnaryOperator,
};
use lake_job::walk::each_expression_mut;

use super::expressions::{call, expressions, text};

/// Gives a function that takes a lambda function its name in plans, or gives the expression that it stands for.
pub(super) fn respell(name: &str, function: &mut Function) -> Option<Sql> {
    let FunctionArguments::List(list) = &function.args else { return None };
    let parameters = list.args.iter().find_map(parameters)?;
    let known = match (name, parameters) {
        ("transform", 1) => "array_transform",
        ("transform", _) => "spark_transform_numbered",
        ("filter", 1) => "array_filter",
        ("filter", _) => "spark_filter_numbered",
        ("exists", _) => "array_any_match",
        ("aggregate" | "reduce", _) => "spark_aggregate",
        ("array_sort", _) => "spark_array_sort_by",
        ("map_filter", _) => "spark_map_filter",
        ("map_zip_with", _) => "spark_map_zip_with",
        ("transform_keys", _) => "spark_transform_keys",
        ("transform_values", _) => "spark_transform_values",
        ("zip_with", _) => "spark_zip_with",
        ("forall", _) => {
            // No item for which it is not so.
            let mut arguments = expressions(&list.args);
            if let Some(Sql::Lambda(lambda)) = arguments.last_mut() {
                *lambda.body = not(lambda.body.as_ref().clone());
            }
            return Some(not(call("array_any_match", arguments)));
        }
        _ => return None,
    };
    function.name = Ident::with_span(function.name.span(), known).into();
    None
}

/// How many parameters a lambda function has; `None` for other arguments.
fn parameters(argument: &FunctionArg) -> Option<usize> {
    let FunctionArg::Unnamed(FunctionArgExpr::Expr(Sql::Lambda(lambda))) = argument else { return None };
    Some(match &lambda.params {
        OneOrManyWithParens::One(_) => 1,
        OneOrManyWithParens::Many(parameters) => parameters.len(),
    })
}

fn not(condition: Sql) -> Sql {
    let expr = Box::new(Sql::Nested(Box::new(condition)));
    Sql::Nested(Box::new(Sql::UnaryOp { op: UnaryOperator::Not, expr }))
}

/// Parameters are known in small letters, and their fields as what is taken out of them.
pub(super) fn name_parameters(lambda: &mut LambdaFunction) {
    let parameters = match &mut lambda.params {
        OneOrManyWithParens::One(parameter) => std::slice::from_mut(parameter),
        OneOrManyWithParens::Many(parameters) => parameters.as_mut_slice(),
    };
    let mut names = Vec::with_capacity(parameters.len());
    for parameter in parameters {
        parameter.name.value = parameter.name.value.to_lowercase();
        names.push(parameter.name.value.clone());
    }
    let is_parameter = |name: &Ident| names.contains(&name.value.to_lowercase());
    let _ = each_expression_mut(&mut *lambda.body, |node| {
        match node {
            Sql::Identifier(name) if is_parameter(name) => name.value = name.value.to_lowercase(),
            Sql::CompoundIdentifier(names) if names.first().is_some_and(is_parameter) => {
                let mut names = std::mem::take(names).into_iter();
                let root = names.next().map(|name| Ident { value: name.value.to_lowercase(), ..name });
                let access_chain = names.map(|name| AccessExpr::Dot(text(&name.value))).collect();
                if let Some(root) = root {
                    *node = Sql::CompoundFieldAccess { root: Box::new(Sql::Identifier(root)), access_chain };
                }
            }
            _ => {}
        }
        std::ops::ControlFlow::<()>::Continue(())
    });
}

//! Higher-order functions and their lambda functions. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef};
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{internal_err, plan_datafusion_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::{HigherOrderFunction, Lambda, LambdaVariable};
use datafusion::logical_expr::type_coercion::functions::value_fields_with_higher_order_udf;
use datafusion::logical_expr::{Expr, HigherOrderUDF, LambdaParametersProgress, ValueOrLambda, lit, not};
use lake_engine_base::sql_type::sql_type;
use lake_engine_functions::interval_units::{Units, units_metadata};
use lake_engine_functions::{map_sides, with_field_names, with_map_sides};
use lake_syntax::{self as ast, ExprId, NodeId};

use crate::resolver::relation::NamedExpr;
use crate::resolver::scope::{Layer, Scope};
use crate::resolver::state::{Resolver, same_name};

impl Resolver<'_> {
    /// `None` for a function that takes no lambda function.
    pub(super) fn higher_order_call(&mut self, at: NodeId, call: &ast::Call, scope: &Scope) -> Result<Option<Expr>> {
        let (tree, name) = (self.tree, call.name.as_str());
        let has_index =
            |id: &ExprId| matches!(&tree[*id], ast::Expr::Lambda { parameters, .. } if parameters.len() > 1);
        let registered = match name {
            "transform" if call.arguments.iter().any(has_index) => "transform_numbered",
            "filter" if call.arguments.iter().any(has_index) => "filter_numbered",
            "array_sort" if call.arguments.len() > 1 => "array_sort_by",
            "forall" => "exists",
            _ if self.session.scalar_functions().contains_key(name) => return Ok(None),
            _ => name,
        };
        let Some(function) = self.session.higher_order_functions().get(registered).cloned() else { return Ok(None) };
        let count = if matches!(name, "aggregate" | "reduce" | "zip_with" | "map_zip_with") { 2 } else { 1 };
        let parts = call.arguments.split_at_checked(count).filter(|_| call.named_arguments.is_empty());
        let Some((values, lambdas @ [_, ..])) = parts else {
            let message =
                format!("{name} takes its arguments by position, and last a lambda function, such as x -> x + 1");
            return Err(self.error(at, "WRONG_NUM_ARGS.WITHOUT_SUGGESTION", message));
        };
        let mut arguments = values.iter().map(|id| self.expression(*id, scope)).collect::<Result<Vec<_>>>()?;
        let parameters = self.coerce_collections(at, name, &function, &mut arguments, lambdas.len())?;
        let mut units = Vec::new();
        for value in &arguments {
            units.push(Units::within_field(self.field(value)?.as_ref()));
        }
        if matches!(name, "aggregate" | "reduce") {
            units.reverse();
        }
        let units = units.concat();
        for (index, (id, fields)) in lambdas.iter().zip(parameters).enumerate() {
            let (names, mut body) = self.lambda_function(*id, &fields, &units, scope)?;
            let given = self.data_type(&body)?;
            match (name, index, fields.first().map(|field| field.data_type())) {
                ("exists" | "filter" | "forall" | "map_filter", ..) if given.is_null() => {
                    body = self.cast(at, body, &DataType::Boolean)?;
                }
                ("aggregate" | "reduce", 0, Some(start))
                    if given.is_null() || sql_type(&with_field_names(&given, start)) == sql_type(start) =>
                {
                    body = self.cast(at, body, start)?;
                }
                _ => {}
            }
            arguments.push(Expr::Lambda(Lambda::new(names, if name == "forall" { not(body) } else { body })));
        }
        let result = self.checked_call(at, Expr::HigherOrderFunction(HigherOrderFunction::new(function, arguments)))?;
        Ok(Some(if name == "forall" { not(result) } else { result }))
    }

    /// A call that computes its first argument once: `get(transform(array(first), x -> name(x, others…)), 0)`.
    pub(super) fn call_with_bound_argument(
        &mut self,
        at: NodeId,
        name: &str,
        first: Expr,
        mut others: Vec<Expr>,
    ) -> Result<Expr> {
        let Some(function) = self.session.higher_order_functions().get("transform").cloned() else {
            return internal_err!("the session has no function transform");
        };
        let mut arguments = vec![self.scalar_call(at, "array", vec![first])?];
        let parameters = self.coerce_collections(at, "transform", &function, &mut arguments, 1)?;
        let Some(field) = parameters.first().and_then(|fields| fields.first()) else {
            return internal_err!("the lambda function of transform has no parameter");
        };
        let parameter = format!("$bound{}_{}", self.walk.expression_depth, others.len());
        let field = Arc::new(field.as_ref().clone().with_name(&parameter));
        others.insert(0, Expr::LambdaVariable(LambdaVariable::new(parameter.clone(), Some(field))));
        let body = self.scalar_function(at, name, others)?;
        arguments.push(Expr::Lambda(Lambda::new(vec![parameter], body)));
        let results =
            self.checked_call(at, Expr::HigherOrderFunction(HigherOrderFunction::new(function, arguments)))?;
        self.scalar_call(at, "get", vec![results, lit(0_i32)])
    }

    /// Casts the values, and gives the parameters of each lambda function.
    fn coerce_collections(
        &mut self,
        at: NodeId,
        name: &str,
        function: &HigherOrderUDF,
        values: &mut [Expr],
        lambdas: usize,
    ) -> Result<Vec<Vec<FieldRef>>> {
        let given = self.argument_types(values)?;
        if let (Some(array), [DataType::Null]) = (values.first_mut(), given.as_slice()) {
            *array = self.cast(at, std::mem::take(array), &DataType::new_list(DataType::Null, true))?;
        }
        if let [left, right] = given.as_slice()
            && let (Ok((one, _)), Ok((other, _)), "map_zip_with") = (map_sides(left), map_sides(right), name)
            && let Some(key) = self.common_type(&[one.clone(), other.clone()])
        {
            for (map, own) in values.iter_mut().zip(&given) {
                *map = self.cast(at, std::mem::take(map), &with_map_sides(own, &key, map_sides(own)?.1)?)?;
            }
        }
        let mut fields: Vec<ValueOrLambda<FieldRef, Option<FieldRef>>> = Vec::new();
        for value in values.iter() {
            fields.push(ValueOrLambda::Value(self.field(value)?));
        }
        fields.extend((0..lambdas).map(|_| ValueOrLambda::Lambda(None)));
        let wrong = |error| self.wrong_arguments(at, name, &given, error);
        let fields = value_fields_with_higher_order_udf(&fields, function).map_err(wrong)?;
        let LambdaParametersProgress::Complete(parameters) = function.lambda_parameters(0, &fields).map_err(wrong)?
        else {
            return internal_err!("the parameters of {name} depend on its lambda functions");
        };
        if parameters.len() != lambdas {
            return Err(wrong(plan_datafusion_err!("number of arguments: too many lambda functions")));
        }
        for (value, field) in values.iter_mut().zip(&fields) {
            if let ValueOrLambda::Value(field) = field {
                *value = self.cast(at, std::mem::take(value), field.data_type())?;
            }
        }
        Ok(parameters)
    }

    /// The parameters and the body. Any other expression is a body that uses no parameter. The intervals in the parameters
    /// take `units` in turn.
    fn lambda_function(
        &mut self,
        id: ExprId,
        fields: &[FieldRef],
        units: &[Units],
        scope: &Scope,
    ) -> Result<(Vec<String>, Expr)> {
        let tree = self.tree;
        let ast::Expr::Lambda { parameters, body } = &tree[id] else {
            return Ok((vec![unused_name("_", scope)?], self.expression(id, scope)?));
        };
        if parameters.len() > fields.len() {
            let message = format!("the lambda function has {} parameters: expected {}", parameters.len(), fields.len());
            return Err(self.error(id, "INVALID_LAMBDA_FUNCTION_CALL.NUM_ARGS_MISMATCH", message));
        }
        let (mut names, mut variables) = (Vec::new(), Vec::<NamedExpr>::new());
        let mut units = units.iter().copied().cycle();
        for (parameter, field) in parameters.iter().zip(fields) {
            if variables.iter().any(|earlier| same_name(&earlier.name, parameter)) {
                let message = format!("the lambda function has the parameter '{parameter}' twice");
                return Err(self.error(id, "INVALID_LAMBDA_FUNCTION_CALL.DUPLICATE_ARG_NAMES", message));
            }
            let name = unused_name(&format!("${}", names.len()), scope)?;
            let field = Arc::new(field.as_ref().clone().with_name(&name));
            let own: Vec<Units> = units.by_ref().take(Units::within_type(field.data_type()).len()).collect();
            let variable = Expr::LambdaVariable(LambdaVariable::new(name.clone(), Some(field)));
            variables.push(NamedExpr::new(self.with_type_metadata(variable, units_metadata(&own))?, parameter));
            names.push(name);
        }
        Ok((names, self.expression(*body, &scope.with_values(&variables))?))
    }
}

/// A name for a parameter that captures no variable of a lambda function around it. It does not depend on the name in SQL, so
/// that a key of GROUP BY is found however its parameters are called.
fn unused_name(stem: &str, scope: &Scope) -> Result<String> {
    let mut taken = Vec::new();
    for layer in scope.layers() {
        let Layer::Values(values) = layer else { continue };
        for value in *values {
            add_free_variables(&value.expr, &mut taken)?;
        }
    }
    let mut name = stem.to_owned();
    while taken.contains(&name) {
        name.push('\'');
    }
    Ok(name)
}

fn add_free_variables(value: &Expr, names: &mut Vec<String>) -> Result<TreeNodeRecursion> {
    value.apply(|node| {
        if let Expr::LambdaVariable(variable) = node {
            names.push(variable.name.clone());
        }
        let Expr::Lambda(lambda) = node else { return Ok(TreeNodeRecursion::Continue) };
        let mut inner = Vec::new();
        add_free_variables(&lambda.body, &mut inner)?;
        names.extend(inner.into_iter().filter(|name| !lambda.params.contains(name)));
        Ok(TreeNodeRecursion::Jump)
    })
}

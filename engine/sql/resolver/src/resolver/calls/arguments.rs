//! The arguments of a call as a list of values: stars, named arguments and the fields of structs. Pure.

use std::sync::Arc;

use arrow::array::StructArray;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, lit};
use lake_engine_functions::{TimeParserPolicy, check_pattern};
use lake_syntax::{self as ast, ExprId, NodeId};

use crate::resolver::scope::Scope;
use crate::resolver::state::{Resolver, same_name};

/// A name, and the value of a parameter that may be left out before another one.
type Parameter = (String, Option<Expr>);

impl Resolver<'_> {
    /// `(a, b + 1, c AS d)`, whose fields are `a`, `col2` and `d`.
    pub(in crate::resolver) fn row(&mut self, at: ExprId, fields: &[ExprId], scope: &Scope) -> Result<Expr> {
        let arguments = self.field_arguments(fields, |index, _| format!("col{}", index + 1), scope)?;
        self.function(at.into(), "named_struct", arguments)
    }

    /// Names and values by turns.
    pub(super) fn field_arguments(
        &mut self,
        ids: &[ExprId],
        unnamed: fn(written: usize, expanded: usize) -> String,
        scope: &Scope,
    ) -> Result<Vec<Expr>> {
        let (tree, mut arguments) = (self.tree, Vec::with_capacity(ids.len() * 2));
        for (written, &id) in ids.iter().enumerate() {
            let name = match &tree[id] {
                ast::Expr::Star(star) => {
                    let fields = self.star(id, star, scope)?;
                    arguments.extend(fields.into_iter().flat_map(|field| [lit(field.name.to_string()), field.expr]));
                    continue;
                }
                ast::Expr::Alias { names, .. } | ast::Expr::Column { parts: names, .. } => names.last().cloned(),
                ast::Expr::Ordinal(position) => Some(self.ordinal(id, *position, scope)?.name.to_string()),
                ast::Expr::Extract { key, .. } => match &tree[*key] {
                    ast::Expr::Literal(ast::Literal::String(name)) => Some(name.clone()),
                    _ => None,
                },
                _ => None,
            };
            let name = name.unwrap_or_else(|| unnamed(written, arguments.len() / 2));
            arguments.extend([lit(name), self.expression(id, scope)?]);
        }
        Ok(arguments)
    }

    /// All arguments by position.
    pub(in crate::resolver) fn call_arguments(
        &mut self,
        at: NodeId,
        call: &ast::Call,
        scope: &Scope,
    ) -> Result<Vec<Expr>> {
        let (tree, mut arguments) = (self.tree, Vec::with_capacity(call.arguments.len()));
        for &id in &call.arguments {
            match &tree[id] {
                ast::Expr::Star(star) => {
                    arguments.extend(self.star(id, star, scope)?.into_iter().map(|item| item.expr))
                }
                ast::Expr::Lambda { .. } if !self.function_names().any(|known| known == call.name) => {
                    return Err(self.unknown_function(at, &call.name));
                }
                _ => arguments.push(self.expression(id, scope)?),
            }
        }
        if call.named_arguments.is_empty() {
            Ok(arguments)
        } else {
            self.with_named_arguments(at, call, arguments, scope)
        }
    }

    fn with_named_arguments(
        &mut self,
        at: NodeId,
        call: &ast::Call,
        positional: Vec<Expr>,
        scope: &Scope,
    ) -> Result<Vec<Expr>> {
        // The Python function of a data frame has got the names with its code.
        if call.name.contains('#') {
            let named = call.named_arguments.iter().map(|(_, id)| self.expression(*id, scope));
            return positional.into_iter().map(Ok).chain(named).collect();
        }
        let (function, parameters) = (&call.name, self.function_parameters(at, &call.name)?);
        let mut values: Vec<Option<Expr>> = positional.into_iter().map(Some).collect();
        for (name, id) in &call.named_arguments {
            let Some(index) = parameters.iter().position(|(known, _)| same_name(known, name)) else {
                let names: Vec<&str> = parameters.iter().map(|(name, _)| name.as_str()).collect();
                let message = format!("{function} has no parameter '{name}': expected one of {}", names.join(", "));
                return Err(self.error(*id, "UNRECOGNIZED_PARAMETER_NAME", message));
            };
            values.resize(values.len().max(index + 1), None);
            let value = self.expression(*id, scope)?;
            if values.get_mut(index).and_then(|slot| slot.replace(value)).is_some() {
                let message = format!("the parameter '{name}' of {function} has two values");
                return Err(self.error(*id, "DUPLICATE_ROUTINE_PARAMETER_ASSIGNMENT", message));
            }
        }
        let missing = |name: String| {
            self.error(at, "REQUIRED_PARAMETER_NOT_FOUND", format!("the parameter '{name}' of {function} has no value"))
        };
        values
            .into_iter()
            .zip(parameters)
            .map(|(value, (name, default))| value.or(default).ok_or_else(|| missing(name)))
            .collect()
    }

    fn function_parameters(&self, at: NodeId, function: &str) -> Result<Vec<Parameter>> {
        if let Some(list) = spark_parameters(function) {
            let parameter = |text: &str| match text.split_once('=') {
                Some((name, default)) => {
                    (name.to_owned(), Some(default.parse::<i32>().map_or_else(|_| lit(default), lit)))
                }
                None => (text.to_owned(), None),
            };
            return Ok(list.split(' ').map(parameter).collect());
        }
        let aggregate = self.session.aggregate_functions().get(function).map(|found| found.signature());
        let window = self.session.window_functions().get(function).map(|found| found.signature());
        let names = match aggregate.or(window) {
            Some(signature) => signature.parameter_names.clone(),
            None => self.scalar_udf(at, function)?.signature().parameter_names.clone(),
        };
        let Some(names) = names else {
            let message = format!("function '{function}' does not support named arguments");
            return Err(self.error(at, "NAMED_PARAMETERS_NOT_SUPPORTED", message));
        };
        Ok(names.into_iter().map(|name| (name, None)).collect())
    }

    /// Refuses a wrong constant pattern before the first row gets to it.
    pub(super) fn check_pattern(&self, at: ExprId, function: &str, pattern: &Expr) -> Result<()> {
        let Some(pattern) = string_literal(pattern) else { return Ok(()) };
        let policy = self.session.config().get_extension::<TimeParserPolicy>().as_deref().copied();
        check_pattern(function, pattern, policy).map_err(|error| self.unsupported(at, error.message()))
    }

    /// The value of an argument that has to be the same for all rows.
    pub(super) fn constant_argument(&self, at: NodeId, what: &str, value: &Expr) -> Result<ScalarValue> {
        let refusal = || self.error(at, "DATATYPE_MISMATCH.NON_FOLDABLE_INPUT", format!("{what} must be a constant"));
        self.evaluate(value)?.ok_or_else(refusal)
    }
}

fn spark_parameters(function: &str) -> Option<&'static str> {
    Some(match function.trim_end_matches("_double").trim_end_matches("_integer") {
        "count_min_sketch" => "column epsilon confidence seed",
        "mask" => "str upperChar=X lowerChar=x digitChar=n otherChar",
        "tuple_sketch_agg" => "key summary lgNomEntries=12 mode",
        "tuple_union_agg" => "child lgNomEntries=12 mode",
        "tuple_union" | "tuple_union_theta" => "first second lgNomEntries=12 mode",
        _ => return None,
    })
}

pub(super) fn string_literal(value: &Expr) -> Option<&str> {
    value.as_literal()?.try_as_str().flatten()
}

pub(super) fn empty_struct() -> Expr {
    lit(ScalarValue::Struct(Arc::new(StructArray::new_empty_fields(1, None))))
}

//! The entry points for calls, and what kind of function a call has. Pure.

use arrow::datatypes::DataType;
use datafusion::common::tree_node::{TreeNode as _, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::binary::binary_numeric_coercion;
use datafusion::logical_expr::{Expr, lit};
use lake_syntax::{self as ast, ExprId, NodeId};

use super::aggregates::{Clauses, UNSUPPORTED_SYNTAX};
use super::random::has_seed;
use super::registry::NILADIC;
use crate::resolver::scope::Scope;
use crate::resolver::state::{Naming, Resolver};

impl Resolver<'_> {
    pub(in crate::resolver) fn call(&mut self, at: ExprId, call: &ast::Call, scope: &Scope) -> Result<Expr> {
        if let Some(body) = self.sql_function(at, call, scope)? {
            return Ok(body);
        }
        let (node, name) = (NodeId::from(at), call.name.as_str());
        if !matches!(call.qualifier.join(".").to_lowercase().as_str(), "" | "builtin" | "system.builtin") {
            return Err(self.unknown_function(node, &format!("{}.{name}", call.qualifier.join("."))));
        }
        if call.qualifier.is_empty() {
            self.refuse_shadowed(node, name)?;
        }
        if self.has_aggregate(name) || self.has_window_function(name) {
            return self.aggregate_call(node, call, scope.for_aggregate());
        }
        if matches!(name, "unnest" | "unnest_outer") {
            return self.unnest_call(node, call, scope);
        }
        let is_seeded = has_seed(name, call.arguments.len());
        let has_clauses = call.is_distinct || call.filter.is_some() || !call.within_group.is_empty();
        if has_clauses || (call.window.is_some() && !is_seeded) {
            if !self.function_names().any(|known| known.eq_ignore_ascii_case(name)) {
                return Err(self.unknown_function(node, name));
            }
            let name = name.split('#').next().unwrap_or(name);
            let message =
                format!("{name} is a function of one row: leave out its OVER, FILTER, WITHIN GROUP or DISTINCT");
            return Err(self.unsupported(at, message));
        }
        let result = self.row_wise_call(at, call, scope)?;
        if (call.ignores_nulls.is_some() || !call.order_by.is_empty()) && self.could_honour_clauses(call, &result)? {
            let message =
                format!("{name} is a function of one row: leave out its ORDER BY, IGNORE NULLS or RESPECT NULLS");
            return Err(self.error(at, UNSUPPORTED_SYNTAX, message));
        }
        Ok(result)
    }

    /// Whether a call has values to sort or to leave out. For any other the clauses mean nothing, and stored queries may have them.
    fn could_honour_clauses(&self, call: &ast::Call, result: &Expr) -> Result<bool> {
        let mut has_values = match call.name.as_str() {
            "coalesce" | "concat_ws" | "greatest" | "hash" | "ifnull" | "least" | "nvl" | "xxhash64" => {
                return Ok(call.ignores_nulls == Some(false) || !call.order_by.is_empty());
            }
            "concat" | "elt" | "format_string" | "printf" => true,
            _ => self.data_type(result)?.is_nested(),
        };
        result.apply_children(|argument| {
            has_values |= self.data_type(argument)?.is_nested();
            Ok(TreeNodeRecursion::Continue)
        })?;
        Ok(has_values)
    }

    fn row_wise_call(&mut self, at: ExprId, call: &ast::Call, scope: &Scope) -> Result<Expr> {
        let (node, name) = (NodeId::from(at), call.name.as_str());
        if let Some(result) = self.higher_order_call(node, call, scope)? {
            return Ok(result);
        }
        if name == "struct" && call.named_arguments.is_empty() {
            return self.row(at, &call.arguments, scope);
        }
        if name == "arrays_zip" && call.named_arguments.is_empty() {
            let arguments = self.field_arguments(&call.arguments, |_, index| index.to_string(), scope)?;
            return self.scalar_call(node, "arrays_zip_named", arguments);
        }
        let mut arguments = self.call_arguments(node, call, scope)?;
        if let Some(window) = &call.window {
            let window = self.window_spec(node, window, scope)?;
            return self.seeded_call(node, name, arguments, window);
        }
        if let ("window", Some(time)) = (name, arguments.first_mut())
            && matches!(self.data_type(time)?, DataType::Struct(_))
        {
            // Windows of windows.
            *time = self.function(node, "window_time", vec![std::mem::take(time)])?;
        }
        if let ("assert_true", [condition]) = (name, call.arguments.as_slice()) {
            arguments.push(lit(format!("'{}' is not true!", self.output_name(*condition, scope))));
        }
        if let (Some(id), Some(pattern)) = (call.arguments.get(1), arguments.get(1)) {
            self.check_pattern(*id, name, pattern)?;
        }
        if self.dialect.naming == Naming::Job
            && let Some(stored) = type_in_jobs(name, &self.argument_types(&arguments)?)
        {
            // A string is cut between its characters.
            for argument in &mut arguments {
                if self.data_type(argument)?.is_binary() {
                    *argument = self.cast(node, std::mem::take(argument), &stored)?;
                }
            }
            let result = self.function(node, name, arguments)?;
            return self.cast(node, result, &stored);
        }
        let arguments = self.with_default_options(node, name, arguments)?;
        match self.operator_call(node, name, &arguments)? {
            Some(result) => Ok(result),
            None => self.function(node, name, arguments),
        }
    }

    /// Adds the options that the session's settings stand for.
    fn with_default_options(&mut self, at: NodeId, name: &str, mut arguments: Vec<Expr>) -> Result<Vec<Expr>> {
        if name == "to_json" && self.dialect.flags.keeps_json_nulls && matches!(arguments.len(), 1 | 2) {
            // A map has no key twice. Of two spellings the first counts, which is the call's own.
            let default = self.function(at, "map", vec![lit("IGNORENULLFIELDS"), lit("false")])?;
            let own = arguments.split_off(1);
            arguments.push(self.function(at, "map_concat", own.into_iter().chain([default]).collect())?);
        }
        Ok(arguments)
    }

    /// The call of a scalar function or an aggregate by its name in SQL.
    pub(in crate::resolver) fn function(&mut self, at: NodeId, name: &str, arguments: Vec<Expr>) -> Result<Expr> {
        if self.is_postgres() && name == "coalesce" {
            return self.postgres_coalesce(at, arguments);
        }
        if self.has_aggregate(name) {
            return self.aggregate_function(at, name, arguments, Clauses::default());
        }
        for replace in
            [Self::conditional_call, Self::composed_call, Self::string_call, Self::datetime_call, Self::random_call]
        {
            if let Some(result) = replace(self, at, name, &arguments)? {
                return Ok(result);
            }
        }
        self.scalar_function(at, name, arguments)
    }

    /// `current_date` and the other functions that need no brackets.
    pub(in crate::resolver) fn niladic_call(&mut self, at: ExprId, name: &str) -> Result<Option<Expr>> {
        let found = NILADIC.into_iter().find(|known| known.eq_ignore_ascii_case(name));
        found.map(|name| self.function(at.into(), name, Vec::new())).transpose()
    }

    /// Whether the call makes one value of a group. Over a window it does not.
    pub(in crate::resolver) fn is_aggregate(&self, call: &ast::Call) -> bool {
        call.window.is_none()
            && (self.has_aggregate(&call.name) || (self.is_postgres() && self.is_postgres_aggregate(&call.name)))
    }
}

/// The type that the tables of jobs have for a call, where such a column could not store Spark's type.
fn type_in_jobs(function: &str, arguments: &[DataType]) -> Option<DataType> {
    use DataType::Float32;
    match (function, arguments) {
        (
            "acos" | "acosh" | "asin" | "asinh" | "atan" | "atanh" | "cbrt" | "cos" | "cosh" | "cot" | "degrees"
            | "exp" | "radians" | "sin" | "sinh" | "tan" | "tanh" | "zeroifnull",
            [Float32],
        )
        | ("atan2", [Float32, Float32]) => Some(Float32),
        ("pmod", [left, right]) if left.is_floating() || right.is_floating() => binary_numeric_coercion(left, right),
        ("elt", [_, value, ..]) | ("left" | "overlay", [value, ..]) if value.is_binary() => Some(DataType::Utf8),
        _ => None,
    }
}

//! Calls of the scalar functions that a session has. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, IntervalUnit};
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::TreeNode as _;
use datafusion::error::Result;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::{Expr, ScalarUDF, cast, lit};
use lake_engine_base::dialect::EvalMode;
use lake_engine_functions::{map_sides, with_map_sides};
use lake_engine_unnest::shared_rows::RandomSources;
use lake_syntax::{BinaryOp, NodeId};

use super::coercion::sql_name;
use crate::resolver::state::Resolver;
use crate::spark::guard::may_fail;

impl Resolver<'_> {
    /// Exactly this function with coerced arguments, in any mode.
    pub(in crate::resolver) fn scalar_call(&mut self, at: NodeId, name: &str, arguments: Vec<Expr>) -> Result<Expr> {
        let function = self.scalar_udf(at, name)?;
        let arguments = self.coerce_arguments::<ScalarUDF>(at, name, &function, arguments)?;
        self.checked_call(at, Expr::ScalarFunction(ScalarFunction::new_udf(function, arguments)))
    }

    pub(super) fn scalar_function(&mut self, at: NodeId, name: &str, mut arguments: Vec<Expr>) -> Result<Expr> {
        let function = self.scalar_udf(at, name)?;
        let (known_as, is_legacy) = (sql_name(function.name()), self.dialect.mode == EvalMode::Legacy);
        for (index, argument) in arguments.iter_mut().enumerate() {
            if decides_type(known_as, index)
                && let Some(constant) = self.evaluate(argument)?
            {
                *argument = lit(constant);
            }
        }
        self.widen_arguments(at, known_as, &mut arguments)?;
        if is_legacy {
            self.cast_legacy_strings(at, known_as, &mut arguments)?;
        }
        let mut arguments = self.coerce_arguments::<ScalarUDF>(at, name, &function, arguments)?;
        // It compares bits, and -0.0 equals 0.0.
        if known_as == "array_contains" {
            arguments = arguments.into_iter().map(|value| self.set_element(value)).collect::<Result<_>>()?;
        }
        if matches!(known_as, "coalesce" | "nanvl" | "nvl")
            && let Some(result) = self.choice_of_random(at, known_as, &arguments)?
        {
            return Ok(result);
        }
        // `array_size` is `size` as it is in ANSI mode.
        let depends_on_mode = is_legacy && name != "array_size" && known_as != function.name();
        if depends_on_mode && let Some(result) = self.legacy_call(at, known_as, &arguments)? {
            return Ok(result);
        }
        self.checked_call(at, Expr::ScalarFunction(ScalarFunction::new_udf(Arc::clone(&function), arguments)))
    }

    /// As a CASE, the function would draw one value to test and another one to give. `None` where it stays one.
    fn choice_of_random(&mut self, at: NodeId, name: &str, arguments: &[Expr]) -> Result<Option<Expr>> {
        let sources = self.session.config().get_extension::<RandomSources>();
        let position = arguments.iter().position(|value| is_random(value, sources.as_deref()));
        let parts = position.and_then(|position| arguments.split_at_checked(position));
        let Some((earlier, [random, later @ ..])) = parts else { return Ok(None) };
        if later.is_empty() {
            return Ok(None);
        }
        if name != "nanvl" && !arguments.iter().skip(1).any(|value| may_fail(value, &self.columns)) {
            let all = self.scalar_call(at, "array", arguments.to_vec())?;
            let known = self.scalar_call(at, "array_compact", vec![all])?;
            return self.scalar_call(at, "get", vec![known, lit(0_i32)]).map(Some);
        }
        if later.iter().any(needs_operator) {
            return Ok(None);
        }
        let rest = self.call_with_bound_argument(at, name, random.clone(), later.to_vec())?;
        if earlier.is_empty() {
            return Ok(Some(rest));
        }
        self.scalar_call(at, name, earlier.iter().cloned().chain([rest]).collect()).map(Some)
    }

    /// Gives the arguments that are compared or chosen from their common type. Without one the function decides.
    fn widen_arguments(&mut self, at: NodeId, function: &str, arguments: &mut [Expr]) -> Result<()> {
        match (function, arguments) {
            ("array" | "coalesce" | "greatest" | "least" | "map_concat" | "nvl", values)
            | ("array_except" | "array_intersect" | "array_union" | "arrays_overlap", values)
            | ("nvl2", [_, values @ ..]) => self.widen_together(at, values),
            ("hash" | "xxhash64", values) => {
                for value in values {
                    let stored = match self.data_type(value)? {
                        DataType::Duration(_) | DataType::Time64(_) => DataType::Int64,
                        DataType::Interval(IntervalUnit::YearMonth) => DataType::Int32,
                        _ => continue,
                    };
                    *value = cast(self.scalar_call(at, "to_ticks", vec![std::mem::take(value)])?, stored);
                }
                Ok(())
            }
            ("concat", values) => {
                let are_arrays = self.argument_types(values)?.iter().any(DataType::is_list);
                if are_arrays { self.widen_together(at, values) } else { Ok(()) }
            }
            ("pmod", values) => {
                if let [left, right] = &*values
                    && !self.argument_types(values)?.iter().all(DataType::is_numeric)
                {
                    let remainder = self.binary(at, left.clone(), BinaryOp::Modulo, right.clone())?;
                    return self.cast_each(at, values, &self.data_type(&remainder)?);
                }
                self.widen_together(at, values)
            }
            (
                "array_append" | "array_contains" | "array_position" | "array_prepend" | "array_remove",
                [array, item],
            )
            | ("array_insert", [array, _, item]) => {
                if let DataType::List(element) = self.data_type(array)?
                    && element.data_type().is_nested()
                    && let Some(common) = self.common_type(&[element.data_type().clone(), self.data_type(item)?])
                {
                    let values = vec![lit(ScalarValue::try_from(&common)?), std::mem::take(item)];
                    *item = self.unify(at, values)?.pop().unwrap_or_default();
                    *array = self.cast(at, std::mem::take(array), &DataType::new_list(common, true))?;
                } else if !self.dialect.is_lenient
                    && self.data_type(item)? == DataType::Float32
                    && matches!(self.data_type(array)?, DataType::List(element) if element.data_type().is_integer())
                {
                    // These functions make floats of integers also in ANSI mode.
                    *array = self.cast(at, std::mem::take(array), &DataType::new_list(DataType::Float32, true))?;
                }
                Ok(())
            }
            // 1.5 must not find the key 1.
            ("element_at" | "map_contains_key" | "try_element_at", [map, key]) => {
                let (map_type, key_type) = (self.data_type(map)?, self.data_type(key)?);
                if let Ok((keys, values)) = map_sides(&map_type)
                    && (keys.is_null() || (keys.is_numeric() && key_type.is_numeric()))
                    && let Some(common) = self.common_type(&[keys.clone(), key_type]).filter(|common| common != keys)
                {
                    *map = self.cast(at, std::mem::take(map), &with_map_sides(&map_type, &common, values)?)?;
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn widen_together(&mut self, at: NodeId, values: &mut [Expr]) -> Result<()> {
        if values.len() > 1 && self.common_type(&self.argument_types(values)?).is_some() {
            let unified = self.unify(at, values.iter_mut().map(std::mem::take).collect())?;
            values.iter_mut().zip(unified).for_each(|(value, unified)| *value = unified);
        }
        Ok(())
    }

    fn cast_each(&mut self, at: NodeId, values: &mut [Expr], to: &DataType) -> Result<()> {
        for value in values {
            *value = self.cast(at, std::mem::take(value), to)?;
        }
        Ok(())
    }
}

/// Functions in Python are volatile, too, but need not be random.
fn is_random(value: &Expr, sources: Option<&RandomSources>) -> bool {
    let is_builtin = |name: &str| matches!(name, "random" | "uuid") || name != sql_name(name);
    let is_declared = |function: &ScalarUDF| sources.is_some_and(|sources| (sources.is_nondeterministic)(function));
    let draws = |node: &Expr| {
        node.is_volatile_node()
            && matches!(node, Expr::ScalarFunction(call) if is_builtin(call.name()) || is_declared(&call.func))
    };
    value.exists(|node| Ok(draws(node))).unwrap_or(false)
}

/// Whether a part of the value is planned outside of its expression.
fn needs_operator(value: &Expr) -> bool {
    let is_planned = |node: &Expr| {
        matches!(
            node,
            Expr::AggregateFunction(_)
                | Expr::WindowFunction(_)
                | Expr::Unnest(_)
                | Expr::OuterReferenceColumn(..)
                | Expr::ScalarSubquery(_)
                | Expr::Exists(_)
                | Expr::InSubquery(_)
                | Expr::SetComparison(_)
        )
    };
    value.exists(|node| Ok(is_planned(node))).unwrap_or(true)
}

/// Whether the type of the result depends on the value of this argument, which DataFusion shows a function only as a literal.
fn decides_type(function: &str, index: usize) -> bool {
    match function {
        "bround" | "ceil_to" | "floor_to" | "from_csv" | "from_json" | "from_xml" | "round" | "to_number"
        | "try_to_number" => index == 1,
        "try_variant_get" | "variant_get" => index == 2,
        "named_struct" => index.is_multiple_of(2),
        _ => false,
    }
}

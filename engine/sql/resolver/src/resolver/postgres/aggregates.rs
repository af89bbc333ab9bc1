//! Aggregates and window functions with PostgreSQL's types. Each is built from DataFusion's, which work on whole arrays and can
//! spill: an average is a sum and a count. Pure.

use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::logical_expr::Expr;
use lake_engine_pg_functions::is_wrapped;
use lake_pg_values::Type;
use lake_syntax::{self as ast, NodeId};

use super::comparisons::has_key;
use super::typed::{Typed, types};
use super::unify::Scales;
use crate::resolver::calls::Clauses;
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;

/// Those that DataFusion has no function for.
const OWN: [&str; 8] =
    ["every", "json_agg", "json_object_agg", "jsonb_agg", "jsonb_object_agg", "mode", "percentile_disc", "variance"];
/// What numerics of different scales are added in.
const WIDE: DataType = DataType::Decimal256(76, 40);

impl Resolver<'_> {
    pub(in crate::resolver) fn is_postgres_aggregate(&self, name: &str) -> bool {
        OWN.contains(&name) || self.has_aggregate(name)
    }

    pub(super) fn postgres_aggregate(&mut self, at: NodeId, call: &ast::Call, scope: &Scope) -> Result<Typed> {
        let (tree, name) = (self.tree, call.name.as_str());
        if !call.named_arguments.is_empty() {
            return Err(self.unsupported(at, format!("{name} takes no named arguments")));
        }
        if !call.within_group.is_empty() && !matches!(name, "mode" | "percentile_cont" | "percentile_disc") {
            let result = self.aggregate_call(at, call, scope)?;
            return self.typed(result);
        }
        let is_star = |id: &ast::ExprId| matches!(&tree[*id], ast::Expr::Star(star) if star.qualifier.is_empty());
        let counts_rows = name == "count" && !call.is_distinct && call.arguments.iter().all(is_star);
        let arguments = if counts_rows { Vec::new() } else { self.typed_expressions(&call.arguments, scope)? };
        let clauses = Clauses {
            is_distinct: call.is_distinct,
            filter: call.filter.map(|condition| self.row_condition(condition, scope)).transpose()?,
            order_by: self.sort_keys(&call.order_by, scope)?,
            ignores_nulls: call.ignores_nulls,
            window: call.window.as_ref().map(|window| self.window_spec(at, window, scope)).transpose()?,
        };
        if let [key] = call.within_group.as_slice() {
            let value = self.typed_expression(key.value, scope)?;
            return self.ordered_set(at, name, (value, key.is_ascending), arguments, clauses);
        }
        match self.typed_aggregate(at, name, &arguments, &clauses)? {
            Some(result) => Ok(result),
            None if OWN.contains(&name) => Err(self.no_function(at, name, &types(&arguments))),
            None => {
                let plain = arguments.into_iter().map(|argument| self.plain_argument(at, argument));
                let result = self.aggregate_function(at, name, plain.collect::<Result<_>>()?, clauses)?;
                let result = self.typed(result)?;
                Ok(if result.arrow == DataType::UInt64 { result.relayout(&DataType::Int64) } else { result })
            }
        }
    }

    /// `None` where DataFusion's function takes the arguments as they are.
    fn typed_aggregate(
        &mut self,
        at: NodeId,
        name: &str,
        arguments: &[Typed],
        clauses: &Clauses,
    ) -> Result<Option<Typed>> {
        Ok(Some(match (name, arguments) {
            ("sum", [value]) => self.sum(at, value.clone(), clauses)?,
            ("avg", [value]) => self.average(at, value.clone(), clauses)?,
            ("min" | "max", [value]) if has_key(value) => {
                let packed = self.builtin(at, "_pack", vec![value.clone()])?;
                let extreme = self.aggregate(at, name, vec![packed], clauses)?;
                self.unpack(at, extreme, &value.arrow)?
            }
            ("variance" | "var_samp" | "var_pop" | "stddev" | "stddev_samp" | "stddev_pop", [value]) => {
                self.spread(at, name, value.clone(), clauses)?
            }
            ("every" | "bool_and" | "bool_or", [value]) => {
                let value = self.convert(at, value.clone(), &Type::Bool)?;
                self.aggregate(at, if name == "every" { "bool_and" } else { name }, vec![value], clauses)?
            }
            ("grouping", _) => self.aggregate(at, name, arguments.to_vec(), clauses)?.relayout(&DataType::Int32),
            ("row_number" | "rank" | "dense_rank", []) => {
                let Typed { expr, arrow } = self.aggregate(at, name, Vec::new(), clauses)?;
                let Expr::Cast(narrowed) = expr else { return Ok(Some(Typed::new(expr, arrow))) };
                Typed::new(*narrowed.expr, DataType::UInt64).relayout(&DataType::Int64)
            }
            ("lag" | "lead", [value, offset, default]) => {
                let mut values = self.unify_types(at, vec![value.clone(), default.clone()], Scales::Widened)?;
                values.insert(1, offset.clone());
                self.aggregate(at, name, values, clauses)?
            }
            ("count" | "first_value" | "last_value" | "nth_value" | "lag" | "lead" | "any_value", _) => {
                self.aggregate(at, name, arguments.to_vec(), clauses)?
            }
            _ => return self.collecting_aggregate(at, name, arguments, clauses),
        }))
    }

    /// DataFusion's function, with the arguments as they are.
    pub(super) fn aggregate(
        &mut self,
        at: NodeId,
        name: &str,
        arguments: Vec<Typed>,
        clauses: &Clauses,
    ) -> Result<Typed> {
        let arguments = arguments.into_iter().map(Typed::into_argument).collect();
        let call = self.aggregate_function(at, name, arguments, clauses.clone())?;
        self.typed(call)
    }

    fn sum(&mut self, at: NodeId, value: Typed, clauses: &Clauses) -> Result<Typed> {
        let own = match value.data_type() {
            Type::Int2 | Type::Int4 => Type::Int8,
            Type::Int8 => Type::Numeric,
            Type::Time => Type::Interval,
            Type::Unknown => Type::Float8,
            own if own.is_number() || own == Type::Interval => own,
            other => return Err(self.no_function(at, "sum", &[other])),
        };
        let value = self.convert(at, value, &own)?;
        match own {
            Type::Interval if clauses.is_distinct => Err(self.unsupported(
                at,
                "DISTINCT is not supported for a total of intervals: make them distinct in a subquery",
            )),
            Type::Interval => {
                let mut parts = Vec::new();
                for part in 0..3_i32 {
                    let again = self.copy(&value)?;
                    let part = self.builtin(at, "_interval_part", vec![again, Typed::constant(part)])?;
                    parts.push(self.aggregate(at, "sum", vec![part], clauses)?);
                }
                self.builtin(at, "_interval_from_parts", parts)
            }
            Type::Numeric if is_wrapped(&value.arrow) => {
                let (finite, scale) = (self.copy(&value)?, self.copy(&value)?);
                let parts = [
                    ("sum", self.builtin_as(at, "_finite", vec![finite], Some(WIDE))?),
                    ("max", self.builtin(at, "scale", vec![scale])?),
                    ("sum", self.convert(at, value, &Type::Float8)?),
                ];
                let parts = parts.into_iter().map(|(name, part)| self.aggregate(at, name, vec![part], clauses));
                let parts = parts.collect::<Result<_>>()?;
                self.builtin(at, "_sum", parts)
            }
            Type::Float4 => {
                let total = self.aggregate(at, "sum", vec![value], clauses)?;
                self.convert(at, total, &own)
            }
            _ => self.aggregate(at, "sum", vec![value], clauses),
        }
    }

    fn average(&mut self, at: NodeId, value: Typed, clauses: &Clauses) -> Result<Typed> {
        let own = value.data_type();
        if matches!(own, Type::Float4 | Type::Float8 | Type::Unknown) {
            let value = self.convert(at, value, &Type::Float8)?;
            return self.aggregate(at, "avg", vec![value], clauses);
        }
        if !own.is_number() && !matches!(own, Type::Interval | Type::Time) {
            return Err(self.no_function(at, "avg", &[own]));
        }
        let again = self.copy(&value)?;
        let total = self.sum(at, value, clauses)?;
        let total = if own.is_integer() { self.convert(at, total, &Type::Numeric)? } else { total };
        let count = self.aggregate(at, "count", vec![again], clauses)?;
        self.operator(at, "/", vec![total, count])
    }

    /// A variance or a standard deviation. That of exact numbers is exact.
    fn spread(&mut self, at: NodeId, name: &str, value: Typed, clauses: &Clauses) -> Result<Typed> {
        let is_exact = value.data_type().is_integer() || value.data_type() == Type::Numeric;
        if !is_exact {
            let value = self.convert(at, value, &Type::Float8)?;
            return self.aggregate(at, if name == "variance" { "var_samp" } else { name }, vec![value], clauses);
        }
        // The square would be the product of two draws.
        if value.expr.is_volatile() {
            let value = self.convert(at, value, &Type::Float8)?;
            let spread = self.spread(at, name, value, clauses)?;
            return self.convert(at, spread, &Type::Numeric);
        }
        let value = self.convert(at, value, &Type::Numeric)?;
        let squares = self.sum_of_squares(at, &value, clauses)?;
        let mut parts =
            vec![self.aggregate(at, "count", vec![value.clone()], clauses)?, self.sum(at, value, clauses)?, squares];
        parts.extend([Typed::constant(!name.ends_with("_pop")), Typed::constant(name.starts_with("stddev"))]);
        self.builtin(at, "_variance", parts)
    }

    fn sum_of_squares(&mut self, at: NodeId, value: &Typed, clauses: &Clauses) -> Result<Typed> {
        let factors = vec![self.copy(value)?, self.copy(value)?];
        let square = self.operator(at, "*", factors)?;
        if !clauses.is_distinct {
            return self.sum(at, square, clauses);
        }
        // Two distinct values have one square, so each sign is summed by itself.
        let mut sums = Vec::new();
        for symbol in [">=", "<"] {
            let operands = vec![self.copy(value)?, Typed::constant(0_i32)];
            let branch = (self.operator(at, symbol, operands)?.expr, self.copy(&square)?.expr);
            let part = self.case(at, vec![branch], Some(Typed::constant(0_i32).expr))?;
            sums.push(self.sum(at, self.typed(part)?, clauses)?);
        }
        self.operator(at, "+", sums)
    }
}

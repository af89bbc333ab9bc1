//! Calls of aggregates with their clauses, for groups and over windows. Pure.

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::functions_aggregate::grouping::grouping_udaf;
use datafusion::functions_aggregate::min_max::{max_udaf, min_udaf};
use datafusion::logical_expr::expr::AggregateFunction;
use datafusion::logical_expr::utils::COUNT_STAR_EXPANSION;
use datafusion::logical_expr::{AggregateUDF, Expr, SortExpr, cast, lit, when};
use lake_engine_base::dialect::EvalMode;
use lake_engine_functions::{try_average, try_sum};
use lake_engine_optimizer::workarounds::ordered_aggregates::is_order_free;
use lake_syntax::{self as ast, NodeId};

use super::composed_aggregates::is_hashed_as_in_spark;
use super::windows::{WindowSpec, null_treatment};
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;
use crate::spark::normalize_aggregate;

/// Digits that the type of a sum has more than its decimals.
const SUM_DIGITS: u8 = 10;

pub(super) const UNSUPPORTED_SYNTAX: &str = "INVALID_SQL_SYNTAX.FUNCTION_WITH_UNSUPPORTED_SYNTAX";

/// What a call says besides its arguments.
#[derive(Clone, Default)]
pub(in crate::resolver) struct Clauses {
    pub(in crate::resolver) is_distinct: bool,
    pub(in crate::resolver) filter: Option<Expr>,
    pub(in crate::resolver) order_by: Vec<SortExpr>,
    pub(in crate::resolver) ignores_nulls: Option<bool>,
    pub(in crate::resolver) window: Option<WindowSpec>,
}

impl Resolver<'_> {
    /// The call of an aggregate or a window function.
    pub(in crate::resolver) fn aggregate_call(&mut self, at: NodeId, call: &ast::Call, scope: &Scope) -> Result<Expr> {
        let name = call.name.as_str();
        let counts_rows = name == "count" && !call.is_distinct && self.counts_rows(&call.arguments, scope)?;
        let mut arguments = if counts_rows { Vec::new() } else { self.call_arguments(at, call, scope)? };
        if !call.order_by.is_empty() && !call.within_group.is_empty() {
            return Err(self.unsupported(at, format!("{name} has two orders: leave out the one in its brackets")));
        }
        let order = if call.within_group.is_empty() { &call.order_by } else { &call.within_group };
        let mut clauses = Clauses {
            is_distinct: call.is_distinct,
            filter: call.filter.map(|condition| self.row_condition(condition, scope)).transpose()?,
            order_by: self.sort_keys(order, scope)?,
            ignores_nulls: call.ignores_nulls,
            window: call.window.as_ref().map(|window| self.window_spec(at, window, scope)).transpose()?,
        };
        let is_ordered_set =
            self.session.aggregate_functions().get(name).is_some_and(|found| found.supports_within_group_clause());
        match (name, arguments.len(), order.as_slice()) {
            ("mode", 0, [key]) | ("percentile_cont" | "percentile_disc", 1, [key]) => {
                arguments.insert(0, self.expression(key.value, scope)?);
                clauses.order_by.clear();
                let name = if key.is_ascending { name.to_owned() } else { format!("{name}_from_above") };
                return self.aggregate_function(at, &name, arguments, clauses);
            }
            ("mode", 0, _) | ("percentile_cont" | "percentile_disc", 1, _) => {
                let message =
                    format!("{name} has an order of one value: write {name}(…) WITHIN GROUP (ORDER BY column)");
                return Err(self.error(at, "INVALID_WITHIN_GROUP_EXPRESSION.WITHIN_GROUP_MISSING", message));
            }
            (_, count, [key]) if is_ordered_set && (count < 2 || call.order_by.is_empty()) => {
                arguments.insert(0, self.expression(key.value, scope)?);
            }
            _ if !call.within_group.is_empty() && !matches!(name, "listagg" | "string_agg") => {
                let message = format!("{name} with these arguments takes no WITHIN GROUP");
                return Err(self.error(at, UNSUPPORTED_SYNTAX, message));
            }
            _ => {}
        }
        self.aggregate_function(at, name, arguments, clauses)
    }

    pub(in crate::resolver) fn aggregate_function(
        &mut self,
        at: NodeId,
        name: &str,
        mut arguments: Vec<Expr>,
        mut clauses: Clauses,
    ) -> Result<Expr> {
        match (name, arguments.as_slice()) {
            ("grouping" | "grouping_id", _) if clauses.filter.is_some() || clauses.window.is_some() => {
                return Err(self.unsupported(at, format!("{name} takes no FILTER and no OVER")));
            }
            ("lag" | "lead" | "nth_value", _) if clauses.is_distinct => {
                return Err(self.error(at, UNSUPPORTED_SYNTAX, format!("{name} takes no DISTINCT")));
            }
            ("max_by" | "min_by", _) if clauses.ignores_nulls == Some(true) => {
                let message = format!("{name} takes no IGNORE NULLS: write FILTER (WHERE value IS NOT NULL)");
                return Err(self.error(at, UNSUPPORTED_SYNTAX, message));
            }
            ("grouping", [_]) => return Ok(cast(grouping_udaf().call(arguments), DataType::Int8)),
            // NULL stands for all keys, because a call without arguments has no type.
            ("grouping_id", []) => return self.aggregate_function(at, name, vec![lit(ScalarValue::Null)], clauses),
            ("grouping" | "grouping_id", _) => return Ok(cast(grouping_udaf().call(arguments), DataType::Int64)),
            ("count", _) => arguments = vec![self.counted_value(at, arguments, &clauses)?],
            ("any_value" | "first" | "first_value" | "last" | "last_value", [_, flag])
            | ("nth_value", [_, _, flag]) => {
                let flag = self.constant_argument(at, "whether NULL is ignored", flag)?;
                if flag.cast_to(&DataType::Boolean)? == ScalarValue::Boolean(Some(true)) {
                    clauses.ignores_nulls = Some(true);
                }
                arguments.pop();
            }
            // Checkpoints of streams hold DataFusion's sketch, so they and jobs keep its estimate, with a deviation of 0.008.
            ("approx_count_distinct", [value] | [value, _])
                if !self.dialect.is_lenient
                    && !self.is_collated(value)?
                    && is_hashed_as_in_spark(&self.data_type(value)?) =>
            {
                return self.spark_distinct_estimate(at, value, arguments.get(1), clauses);
            }
            // Of values that are there as often, `mode` gives the least one anyway. DataFusion's sketch has one accuracy.
            ("mode" | "approx_count_distinct", [_, option]) => {
                self.constant_argument(at, &format!("the second argument of {name}"), option)?;
                arguments.pop();
            }
            ("listagg" | "string_agg", [_]) => arguments.push(lit("")),
            _ => {}
        }
        if !self.is_postgres()
            && let Some(result) = self.composed_aggregate(at, name, &arguments, &clauses)?
        {
            return Ok(result);
        }
        // DataFusion's `any_value` leaves NULL out.
        let name = if name == "any_value" { "first_value" } else { name };
        let first = arguments.first().map(|value| self.type_metadata(value)).transpose()?.flatten();
        let result = match clauses.window.take_if(|_| self.has_window_function(name)) {
            Some(_) if clauses.filter.is_some() || !clauses.order_by.is_empty() => {
                Err(self.unsupported(at, format!("{name} over a window takes no FILTER and no order of its own")))
            }
            Some(window) => self.window_function(at, name, arguments, window, clauses.ignores_nulls),
            None => self.aggregate_udf_call(at, name, arguments, clauses),
        }?;
        // One of the intervals has their fields.
        if first.is_some() && self.data_type(&result)?.is_temporal() {
            self.with_type_metadata(result, first)
        } else {
            Ok(result)
        }
    }

    /// One value that is NULL where one of the arguments is.
    fn counted_value(&mut self, at: NodeId, mut values: Vec<Expr>, clauses: &Clauses) -> Result<Expr> {
        // The optimizer knows a count of rows by this constant.
        if values.iter().all(|value| value.as_literal().is_some_and(|constant| !constant.is_null())) {
            return Ok(lit(COUNT_STAR_EXPANSION));
        }
        if clauses.is_distinct {
            values = values.into_iter().map(|value| self.comparison_key(value)).collect::<Result<_>>()?;
        }
        if values.len() == 1 {
            return Ok(values.pop().unwrap_or_default());
        }
        let are_known = values.iter().cloned().map(Expr::is_not_null).reduce(Expr::and).unwrap_or_default();
        let fields = values.into_iter().enumerate().flat_map(|(index, value)| [lit(format!("col{index}")), value]);
        let row = if clauses.is_distinct { self.scalar_call(at, "named_struct", fields.collect())? } else { lit(true) };
        when(are_known, row).end()
    }

    pub(super) fn aggregate_udf_call(
        &mut self,
        at: NodeId,
        name: &str,
        arguments: Vec<Expr>,
        clauses: Clauses,
    ) -> Result<Expr> {
        let Some(mut function) = self.session.aggregate_functions().get(name).cloned() else {
            let message = format!("{name} is a window function: write {name}(…) OVER (ORDER BY column)");
            return Err(self.error(at, "WINDOW_FUNCTION_WITHOUT_OVER_CLAUSE", message));
        };
        let Clauses { is_distinct, filter, order_by, mut ignores_nulls, window } = clauses;
        if !function.supports_null_handling_clause() && ignores_nulls.take() == Some(false) {
            let message = format!("{name} always ignores NULL: leave out RESPECT NULLS");
            return Err(self.error(at, UNSUPPORTED_SYNTAX, message));
        }
        let mut arguments = self.coerce_arguments::<AggregateUDF>(at, name, &function, arguments)?;
        if name == "collect_set" || (is_distinct && matches!(name, "array_agg" | "collect_list")) {
            arguments = arguments.into_iter().map(|value| self.set_element(value)).collect::<Result<_>>()?;
        }
        if self.dialect.mode == EvalMode::Legacy
            && matches!(function.name(), "sum" | "avg")
            && let [DataType::Decimal128(precision, _)] = self.argument_types(&arguments)?.as_slice()
            && *precision > DECIMAL128_MAX_PRECISION - SUM_DIGITS
        {
            function = if function.name() == "sum" { try_sum() } else { try_average() };
        }
        let (filter, nulls) = (filter.map(Box::new), null_treatment(ignores_nulls));
        let Some(mut window) = window else {
            let call = AggregateFunction::new_udf(function, arguments, is_distinct, filter, order_by, nulls);
            return Ok(normalize_aggregate(self.checked_call(at, Expr::AggregateFunction(call))?, &self.columns));
        };
        if !order_by.is_empty() && !is_order_free(function.name()) {
            if is_distinct || !window.is_whole_partition() || function.supports_within_group_clause() {
                let message =
                    format!("{name} with an order of its own takes only PARTITION BY in its window, and no DISTINCT");
                return Err(self.unsupported(at, message));
            }
            window.order_by = order_by;
        }
        // DataFusion takes no row out of these two again.
        match function.name() {
            "bool_and" if window.is_sliding() => function = min_udaf(),
            "bool_or" if window.is_sliding() => function = max_udaf(),
            _ => {}
        }
        let mut call = window.call(function.into(), arguments, nulls);
        (call.params.filter, call.params.distinct) = (filter, is_distinct);
        Ok(normalize_aggregate(self.checked_call(at, Expr::from(call))?, &self.columns))
    }
}

//! Aggregates that are computed by other ones. Pure.

use arrow::datatypes::{DataType, Field, IntervalUnit};
use datafusion::common::ScalarValue;
use datafusion::common::metadata::FieldMetadata;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, cast, lit, when};
use lake_syntax::{self as ast, NodeId};

use super::aggregates::Clauses;
use crate::resolver::state::{Naming, Resolver};

const DEFAULT_DEVIATION: f64 = 0.05;

impl Resolver<'_> {
    pub(super) fn composed_aggregate(
        &mut self,
        at: NodeId,
        name: &str,
        arguments: &[Expr],
        clauses: &Clauses,
    ) -> Result<Option<Expr>> {
        let aggregate = |resolver: &mut Self, name: &str, arguments: Vec<Expr>| {
            resolver.aggregate_udf_call(at, name, arguments, clauses.clone())
        };
        let result = match (name, arguments) {
            ("max_by" | "min_by", [value, key, count]) => {
                let pair =
                    self.function(at, "named_struct", vec![lit("key"), key.clone(), lit("value"), value.clone()])?;
                let pair = self.case(at, vec![(key.clone().is_not_null(), pair)], None)?;
                let pairs = aggregate(self, "collect_list", vec![pair])?;
                let has_keys = self.scalar_call(at, "size", vec![pairs.clone()])?.gt(lit(0_i32));
                let sorted = self.scalar_call(at, "sort_array", vec![pairs, lit(name == "min_by")])?;
                let first = self.scalar_call(at, "slice", vec![sorted, lit(1_i64), count.clone()])?;
                let values = self.scalar_call(at, "get_fields", vec![first, lit("value")])?;
                self.case(at, vec![(has_keys, values)], None)
            }
            // To DataFusion a NULL in an array is the greatest value, and one in a struct equals any.
            ("max" | "min", [value])
                if self.data_type(value)?.is_list() || matches!(self.data_type(value)?, DataType::Struct(_)) =>
            {
                aggregate(self, &format!("{name}_by"), vec![value.clone(); 2])
            }
            ("array_agg" | "collect_list" | "collect_set", [value])
                if (clauses.is_distinct || name == "collect_set") && !clauses.order_by.is_empty() =>
            {
                self.sorted_set(at, name, value, clauses.clone())
            }
            ("array_agg" | "collect_list" | "collect_set", [value]) if clauses.ignores_nulls == Some(false) => {
                let (row, mut clauses) =
                    (self.function(at, "named_struct", vec![lit("value"), value.clone()])?, clauses.clone());
                clauses.ignores_nulls = None;
                let rows = self.aggregate_udf_call(at, name, vec![row], clauses)?;
                self.scalar_call(at, "get_fields", vec![rows, lit("value")])
            }
            // DataFusion would order distinct values only as the strings that they become.
            ("listagg" | "string_agg", [value, delimiter])
                if clauses.is_distinct && self.data_type(value)?.is_primitive() =>
            {
                let Some(key) = clauses.order_by.first().filter(|key| key.expr == *value) else { return Ok(None) };
                let mut unordered = clauses.clone();
                unordered.order_by.clear();
                let values = self.aggregate_udf_call(at, "collect_set", vec![value.clone()], unordered)?;
                let has_values = self.scalar_call(at, "size", vec![values.clone()])?.gt(lit(0_i32));
                let sorted = self.scalar_call(at, "sort_array", vec![values, lit(key.asc)])?;
                let delimiter = self.function(at, "nvl", vec![delimiter.clone(), lit("")])?;
                when(has_values, self.scalar_call(at, "array_join", vec![sorted, delimiter])?).end()
            }
            // `prod()` of the pandas API. The flag says whether NULL is skipped.
            ("pandas_product", [factor, skips_nulls]) => {
                let product = match self.data_type(factor)?.is_integer() {
                    true => aggregate(self, name, vec![factor.clone()])?,
                    false => aggregate(self, "product", vec![factor.clone()])?,
                };
                let nulls = aggregate(self, "count_if", vec![factor.clone().is_null()])?;
                when(skips_nulls.clone().or(nulls.eq(lit(0_i64))), product).end()
            }
            ("regr_count", _) => Ok(cast(aggregate(self, name, arguments.to_vec())?, DataType::Int64)),
            // The tables of jobs have a double also for decimals.
            ("regr_avgx", [other, value]) | ("regr_avgy", [value, other])
                if !clauses.is_distinct && self.dialect.naming != Naming::Job =>
            {
                aggregate(self, "avg", vec![when(other.clone().is_not_null(), value.clone()).end()?])
            }
            // A horizontal line fits perfectly. DataFusion gives NULL for it.
            ("regr_r2", _) => {
                let [fit, slope] = [name, "regr_slope"].map(|name| aggregate(self, name, arguments.to_vec()));
                self.scalar_call(at, "nvl", vec![fit?, when(slope?.is_not_null(), lit(1.0_f64)).end()?])
            }
            // Only these let values leave a frame.
            ("any" | "bool_or" | "some" | "bool_and" | "every", [value]) if clauses.window.is_some() => {
                let value = self.cast(at, value.clone(), &DataType::Boolean)?;
                aggregate(self, if matches!(name, "bool_and" | "every") { "min" } else { "max" }, vec![value])
            }
            _ => return self.temporal_aggregate(at, name, arguments, clauses),
        };
        result.map(Some)
    }

    /// `approx_count_distinct` with Spark's hash and registers.
    pub(super) fn spark_distinct_estimate(
        &mut self,
        at: NodeId,
        value: &Expr,
        deviation: Option<&Expr>,
        mut clauses: Clauses,
    ) -> Result<Expr> {
        let what = "the second argument of approx_count_distinct";
        let deviation = deviation.map(|given| self.constant_argument(at, what, given)).transpose()?;
        let deviation = match deviation.map(|given| given.cast_to(&DataType::Float64)) {
            Some(Ok(ScalarValue::Float64(Some(deviation)))) => deviation,
            _ => DEFAULT_DEVIATION,
        };
        let hash = self.function(at, "xxhash64", vec![value.clone()])?;
        let hash = when(value.clone().is_not_null(), hash).end()?;
        clauses.is_distinct = false;
        clauses.order_by.clear();
        self.aggregate_udf_call(at, "hll_count", vec![hash, lit(deviation)], clauses)
    }

    /// The aggregates of distinct values keep no order.
    fn sorted_set(&mut self, at: NodeId, name: &str, value: &Expr, mut clauses: Clauses) -> Result<Expr> {
        let (own, order) = (self.comparison_key(value.clone())?, std::mem::take(&mut clauses.order_by));
        let has_nulls = clauses.ignores_nulls == Some(false);
        let Some(key) = order.first().filter(|key| key.expr == own && (key.nulls_first == key.asc || !has_nulls))
        else {
            return Err(
                self.unsupported(at, format!("{name} can order distinct values only by themselves: write array_sort"))
            );
        };
        let values = self.aggregate_function(at, name, vec![value.clone()], clauses)?;
        self.scalar_call(at, "sort_array", vec![values, lit(key.asc)])
    }

    /// An aggregate of numbers over intervals, dates or timestamps.
    fn temporal_aggregate(
        &mut self,
        at: NodeId,
        name: &str,
        arguments: &[Expr],
        clauses: &Clauses,
    ) -> Result<Option<Expr>> {
        let is_total = matches!(name, "avg" | "mean" | "sum" | "try_avg" | "try_sum");
        let is_estimate = matches!(name, "approx_percentile" | "histogram_numeric" | "percentile_approx");
        let takes_numbers = is_total || is_estimate || name == "median" || name.starts_with("percentile");
        let Some((value, others)) = arguments.split_first().filter(|_| takes_numbers) else { return Ok(None) };
        let field = self.field(value)?;
        let (given, is_try) = (field.data_type(), name.starts_with("try_"));
        match given {
            DataType::Duration(_) | DataType::Interval(IntervalUnit::YearMonth) => {}
            DataType::Date32 | DataType::Time64(_) | DataType::Timestamp(..) if is_estimate => {}
            DataType::Timestamp(_, Some(_)) if is_total && others.is_empty() => {
                let seconds = self.cast(at, value.clone(), &DataType::Float64)?;
                return self.aggregate_udf_call(at, name, vec![seconds], clauses.clone()).map(Some);
            }
            _ => return Ok(None),
        }
        let ticks = self.scalar_call(at, "to_ticks", vec![value.clone()])?;
        // A sum of decimals does not wrap around in any mode.
        let (inner, number) =
            if is_total { ("sum", cast(ticks.clone(), DataType::Decimal128(20, 0))) } else { (name, ticks.clone()) };
        let numbers = std::iter::once(number).chain(others.iter().cloned()).collect();
        let result = self.aggregate_udf_call(at, inner, numbers, clauses.clone())?;
        let fields = (is_total || is_estimate).then(|| FieldMetadata::new_from_field(&field));
        let typed = Expr::Literal(ScalarValue::try_from(&with_values_of(&self.data_type(&result)?, given))?, fields);
        let result = self.scalar_call(at, if is_try { "try_from_ticks" } else { "from_ticks" }, vec![result, typed])?;
        if !is_total || name.ends_with("sum") {
            return Ok(Some(result));
        }
        let count = self.aggregate_udf_call(at, "count", vec![ticks], clauses.clone())?;
        self.try_binary(at, result, ast::BinaryOp::Divide, count).map(Some)
    }
}

pub(super) fn is_hashed_as_in_spark(data_type: &DataType) -> bool {
    match data_type {
        DataType::List(item) => is_hashed_as_in_spark(item.data_type()),
        DataType::Struct(fields) => fields.iter().all(|field| is_hashed_as_in_spark(field.data_type())),
        DataType::Boolean | DataType::Date32 | DataType::Decimal128(..) | DataType::Timestamp(..) => true,
        plain => plain.is_signed_integer() || plain.is_floating() || plain.is_string() || plain.is_binary(),
    }
}

/// The type of one number, an array of them or a histogram, with `value` in the place of the numbers.
fn with_values_of(result: &DataType, value: &DataType) -> DataType {
    match result {
        DataType::List(item) => DataType::new_list(with_values_of(item.data_type(), value), true),
        DataType::Struct(_) => DataType::Struct(
            vec![Field::new("x", value.clone(), true), Field::new("y", DataType::Float64, true)].into(),
        ),
        _ => value.clone(),
    }
}

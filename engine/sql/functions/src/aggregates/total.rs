//! Sums, averages and numbers of different values that are counted by DataFusion and finished as in Spark. Pure.
//!
//! A sum of integers is counted with more digits than a `bigint` has, so that one that does not fit is noticed. An average
//! of decimals is rounded: DataFusion cuts it. About how many values there are is a `bigint`.

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray};
use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::{ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::functions_aggregate::approx_distinct::approx_distinct_udaf;
use datafusion::functions_aggregate::average::avg_udaf;
use datafusion::functions_aggregate::sum::sum_udaf;
use datafusion::logical_expr::expr::{AggregateFunctionParams, WindowFunctionParams};
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::utils::AggregateOrderSensitivity;
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, EmitTo, GroupsAccumulator, ReversedUDAF, Signature, Volatility,
    udaf_default_schema_name, udaf_default_window_function_schema_name,
};

use self::finish::{COUNTED, Finish, Measure};
pub use self::wide::is_wide_decimal;
use self::wide::{WideSum, WideSums};
use super::sliding::sliding;
use crate::arguments::{Kind, cast_type};
use crate::call::OnError;

mod finish;
mod moving;
mod wide;

/// `sum` of integers and wide decimals; queries do not call it by a name of its own.
pub fn checked_sum() -> Arc<AggregateUDF> {
    total("spark_sum", &[], Measure::Sum, OnError::Fail)
}

/// `avg` of decimals; queries do not call it by a name of its own.
pub fn rounded_average() -> Arc<AggregateUDF> {
    total("spark_avg", &[], Measure::Average, OnError::Fail)
}

/// `sum` that is NULL when it overflows.
pub fn try_sum() -> Arc<AggregateUDF> {
    total("spark_try_sum", &["try_sum"], Measure::Sum, OnError::Null)
}

/// `avg` that is NULL when it overflows.
pub fn try_average() -> Arc<AggregateUDF> {
    total("spark_try_avg", &["try_avg"], Measure::Average, OnError::Null)
}

/// That of jobs and streams, with a fixed deviation. Other queries get Spark's estimate, from `hyper_log_log.rs`.
pub(super) fn approx_count_distinct() -> Arc<AggregateUDF> {
    total("spark_approx_count_distinct", &["approx_count_distinct"], Measure::Distinct, OnError::Fail)
}

fn total(name: &'static str, aliases: &[&str], measure: Measure, on_error: OnError) -> Arc<AggregateUDF> {
    let aliases = aliases.iter().map(|alias| (*alias).to_owned()).collect();
    let signature = Signature::user_defined(Volatility::Immutable);
    Arc::new(AggregateUDF::from(Total { name, aliases, measure, on_error, signature }))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Total {
    /// In plans.
    name: &'static str,
    aliases: Vec<String>,
    measure: Measure,
    /// What becomes of a result that its type has no room for.
    on_error: OnError,
    signature: Signature,
}

impl Total {
    /// The function of DataFusion that counts.
    fn inner(&self) -> Arc<AggregateUDF> {
        match self.measure {
            Measure::Sum => sum_udaf(),
            Measure::Average => avg_udaf(),
            Measure::Distinct => approx_distinct_udaf(),
        }
    }

    /// What that function takes.
    fn inputs(&self, fields: &[FieldRef]) -> Vec<FieldRef> {
        let is_counted = |field: &FieldRef| self.measure == Measure::Sum && *field.data_type() == DataType::Int64;
        let counted = |field: &FieldRef| {
            if is_counted(field) { Arc::new(Field::new(field.name(), COUNTED, true)) } else { field.clone() }
        };
        fields.iter().map(counted).collect()
    }

    /// How its results become those of this one; `None` where they are.
    fn finish(&self, gives: &DataType) -> Option<Finish> {
        let Self { measure, on_error, .. } = *self;
        (!gives.is_floating()).then(|| Finish { measure, on_error, gives: gives.clone() })
    }

    fn is_wide_sum(&self, inputs: &[FieldRef]) -> bool {
        self.measure == Measure::Sum && inputs.iter().any(|field| is_wide_decimal(field.data_type()))
    }

    /// A counter of one group, made by `make`.
    fn one(
        &self,
        arguments: AccumulatorArgs<'_>,
        make: impl FnOnce(&AggregateUDF, AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>>,
    ) -> Result<Box<dyn Accumulator>> {
        let (function, finish) = (self.inner(), self.finish(arguments.return_type()));
        let inputs = self.inputs(arguments.expr_fields);
        let return_field = function.return_field(&inputs)?;
        let (is_wide, is_distinct) = (self.is_wide_sum(&inputs), arguments.is_distinct);
        let inner: Box<dyn Accumulator> = if is_wide && !is_distinct {
            Box::new(WideSum::new(return_field.data_type().clone()))
        } else {
            make(&function, AccumulatorArgs { return_field, expr_fields: &inputs, ..arguments })?
        };
        let finishes_state = is_wide || self.measure == Measure::Average;
        Ok(match finish {
            Some(finish) => Box::new(One { inner, finish, finishes_state }),
            None => inner,
        })
    }
}

impl AggregateUDFImpl for Total {
    fn name(&self) -> &str {
        self.name
    }

    fn aliases(&self) -> &[String] {
        &self.aliases
    }

    /// As SQL names it.
    fn schema_name(&self, parameters: &AggregateFunctionParams) -> Result<String> {
        Ok(udaf_default_schema_name(self, parameters)?.trim_start_matches("spark_").to_owned())
    }

    fn window_function_schema_name(&self, parameters: &WindowFunctionParams) -> Result<String> {
        Ok(udaf_default_window_function_schema_name(self, parameters)?.trim_start_matches("spark_").to_owned())
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        let [kind] = types else { return plan_err!("number of arguments: expected 1, found {}", types.len()) };
        if self.measure == Measure::Distinct {
            // DataFusion counts no floating-point numbers. Their texts differ where they do.
            return Ok(vec![if kind.is_floating() { DataType::Utf8 } else { kind.clone() }]);
        }
        Ok(vec![match cast_type(kind, Kind::Number)? {
            kind if kind.is_decimal() => kind,
            kind if kind.is_integer() && self.measure == Measure::Sum => DataType::Int64,
            _ => DataType::Float64,
        }])
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        if self.measure == Measure::Distinct { Ok(DataType::Int64) } else { self.inner().return_type(types) }
    }

    fn accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        self.one(arguments, |function, arguments| function.accumulator(arguments))
    }

    fn create_sliding_accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        if self.measure == Measure::Distinct {
            return sliding(
                Arc::new(|arguments: AccumulatorArgs<'_>| approx_count_distinct().accumulator(arguments)),
                arguments,
            );
        }
        if *arguments.return_type() == DataType::Float64 && !arguments.is_distinct {
            return Ok(moving::accumulator(self.measure));
        }
        self.one(arguments, |function, arguments| function.create_sliding_accumulator(arguments))
    }

    fn state_fields(&self, arguments: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        let (function, inputs) = (self.inner(), self.inputs(arguments.input_fields));
        let return_field = function.return_field(&inputs)?;
        function.state_fields(StateFieldsArgs { return_field, input_fields: &inputs, ..arguments })
    }

    fn groups_accumulator_supported(&self, arguments: AccumulatorArgs<'_>) -> bool {
        match self.measure {
            Measure::Sum | Measure::Average => !arguments.is_distinct,
            Measure::Distinct => self.inner().groups_accumulator_supported(arguments),
        }
    }

    fn create_groups_accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn GroupsAccumulator>> {
        let (function, finish) = (self.inner(), self.finish(arguments.return_type()));
        let inputs = self.inputs(arguments.expr_fields);
        let return_field = function.return_field(&inputs)?;
        let inner: Box<dyn GroupsAccumulator> = if self.is_wide_sum(&inputs) {
            Box::new(WideSums::new(return_field.data_type().clone()))
        } else {
            function.create_groups_accumulator(AccumulatorArgs { return_field, expr_fields: &inputs, ..arguments })?
        };
        Ok(match finish {
            Some(finish) => Box::new(Many { inner, finish }),
            None => inner,
        })
    }

    fn default_value(&self, kind: &DataType) -> Result<ScalarValue> {
        if self.measure == Measure::Distinct {
            Ok(ScalarValue::Int64(Some(0)))
        } else {
            ScalarValue::try_new_null(kind)
        }
    }

    fn reverse_expr(&self) -> ReversedUDAF {
        ReversedUDAF::Identical
    }

    fn order_sensitivity(&self) -> AggregateOrderSensitivity {
        AggregateOrderSensitivity::Insensitive
    }
}

/// Counts one group.
#[derive(Debug)]
struct One {
    inner: Box<dyn Accumulator>,
    finish: Finish,
    /// Whether the result comes from the state of `inner`, whose own result would be cut or wrap around.
    finishes_state: bool,
}

impl Accumulator for One {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        self.inner.update_batch(&self.finish.taken(values)?)
    }

    fn retract_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        self.inner.retract_batch(&self.finish.taken(values)?)
    }

    fn supports_retract_batch(&self) -> bool {
        self.inner.supports_retract_batch()
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.inner.merge_batch(states)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        self.inner.state()
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let parts = if self.finishes_state { self.inner.state()? } else { vec![self.inner.evaluate()?] };
        if let Some(result) = self.finish.result(&parts) {
            return Ok(result);
        }
        let parts: Vec<ArrayRef> = parts.iter().map(ScalarValue::to_array).collect::<Result<_>>()?;
        ScalarValue::try_from_array(&self.finish.results(&parts)?, 0)
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.inner.size()
    }
}

/// Counts many groups.
struct Many {
    inner: Box<dyn GroupsAccumulator>,
    finish: Finish,
}

impl GroupsAccumulator for Many {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.inner.update_batch(&self.finish.taken(values)?, groups, filter, count)
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        self.inner.merge_batch(states, groups, count)
    }

    fn state(&mut self, emitted: EmitTo) -> Result<Vec<ArrayRef>> {
        self.inner.state(emitted)
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        self.inner.convert_to_state(&self.finish.taken(values)?, filter)
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        let parts = match self.finish.measure {
            Measure::Sum | Measure::Distinct => vec![self.inner.evaluate(emitted)?],
            Measure::Average => self.inner.state(emitted)?,
        };
        self.finish.results(&parts)
    }

    fn size(&self) -> usize {
        self.inner.size()
    }
}

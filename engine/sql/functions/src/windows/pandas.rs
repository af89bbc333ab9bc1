//! Window functions that only the pandas API on Spark calls. As in Spark, their frame is all rows up to the current one. Pure.

use std::ops::Range;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef};
use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::cast::{as_boolean_array, as_float64_array};
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::{PartitionEvaluatorArgs, WindowUDFFieldArgs};
use datafusion::logical_expr::{PartitionEvaluator, Signature, Volatility, WindowUDF, WindowUDFImpl};

use crate::arguments::{Kind, takes};
use crate::function::{Names, known_by_name};

/// `ewm().mean()`, of a value, alpha, and whether NULL is skipped. Each row has 1 - alpha times the weight of the next.
pub(super) fn weighted_mean() -> Arc<WindowUDF> {
    let arguments = &[Kind::Double, Kind::Double, Kind::Flag];
    running("pandas_ewm", arguments, DataType::Float64, || Box::new(WeightedMean::default()))
}

/// For `interpolate()`: with how many NULLs the frame ends.
pub(super) fn null_index() -> Arc<WindowUDF> {
    running("pandas_null_index", &[Kind::Any], DataType::Int32, || Box::new(NullIndex(0)))
}

type Start = fn() -> Box<dyn PartitionEvaluator>;

fn running(name: &str, arguments: &'static [Kind], result: DataType, start: Start) -> Arc<WindowUDF> {
    let signature = Signature::user_defined(Volatility::Immutable);
    Arc::new(WindowUDF::from(RunningFunction { names: Names::new(name), signature, arguments, result, start }))
}

struct RunningFunction {
    names: Names,
    signature: Signature,
    arguments: &'static [Kind],
    result: DataType,
    start: Start,
}

known_by_name!(RunningFunction);

impl WindowUDFImpl for RunningFunction {
    fn name(&self) -> &str {
        self.names.plan()
    }

    fn aliases(&self) -> &[String] {
        self.names.sql()
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        takes(self.arguments.len(), self.arguments)(types)
    }

    fn field(&self, arguments: WindowUDFFieldArgs<'_>) -> Result<FieldRef> {
        Ok(Arc::new(Field::new(arguments.name(), self.result.clone(), true)))
    }

    fn partition_evaluator(&self, _: PartitionEvaluatorArgs<'_>) -> Result<Box<dyn PartitionEvaluator>> {
        Ok((self.start)())
    }
}

#[derive(Debug, Default)]
struct WeightedMean {
    sum: f64,
    weight: f64,
}

impl PartitionEvaluator for WeightedMean {
    fn is_causal(&self) -> bool {
        true
    }

    fn supports_bounded_execution(&self) -> bool {
        true
    }

    fn evaluate(&mut self, values: &[ArrayRef], row: &Range<usize>) -> Result<ScalarValue> {
        let [values, alphas, skips_nulls] = values else { return internal_err!("it takes a value, alpha and a flag") };
        let (values, decay) = (as_float64_array(values)?, 1.0 - as_float64_array(alphas)?.value(row.start));
        if values.is_valid(row.start) {
            (self.sum, self.weight) = (self.sum * decay + values.value(row.start), self.weight * decay + 1.0);
        } else if !as_boolean_array(skips_nulls)?.value(row.start) {
            (self.sum, self.weight) = (self.sum * decay, self.weight * decay);
        }
        Ok(ScalarValue::Float64((self.weight > 0.0).then(|| self.sum / self.weight)))
    }
}

#[derive(Debug)]
struct NullIndex(i32);

impl PartitionEvaluator for NullIndex {
    fn is_causal(&self) -> bool {
        true
    }

    fn supports_bounded_execution(&self) -> bool {
        true
    }

    fn evaluate(&mut self, values: &[ArrayRef], row: &Range<usize>) -> Result<ScalarValue> {
        let [values] = values else { return internal_err!("it takes one value") };
        let is_null = values.data_type().is_null() || values.is_null(row.start);
        self.0 = if is_null { self.0.saturating_add(1) } else { 0 };
        Ok(self.0.into())
    }
}

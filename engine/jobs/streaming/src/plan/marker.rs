//! What a data frame says about a stream and a resolved plan has no node for. Pure.
//!
//! Each is a filter that keeps all rows, so it passes the resolver as it is, and means nothing to a query that is no stream.

use std::sync::Arc;
use std::time::Duration;

use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Expr, LogicalPlan, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use datafusion::scalar::ScalarValue;

/// The meaning of such a filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Marker {
    /// `withWatermark` with this delay. The argument is the event time.
    Watermark(Duration),
    /// The deduplication above it is `dropDuplicatesWithinWatermark`. The argument is any constant.
    WithinWatermark,
    /// `observe`. The argument is the name of the metrics.
    Observation,
}

impl Marker {
    /// The function that the filter calls.
    pub fn function(self, name: &str) -> ScalarUDF {
        ScalarUDF::from(MarkerCall {
            name: name.to_owned(),
            marker: self,
            signature: Signature::any(1, Volatility::Volatile),
        })
    }

    /// The marker that a condition is, with its argument.
    pub(super) fn find(condition: &Expr) -> Option<(Self, &Expr)> {
        let Expr::ScalarFunction(call) = condition else { return None };
        let function: &Arc<dyn ScalarUDFImpl> = call.func.inner();
        Some((function.downcast_ref::<MarkerCall>()?.marker, call.args.first()?))
    }

    /// The name of the metrics, if the node marks observed rows.
    pub(crate) fn observation(plan: &LogicalPlan) -> Option<&str> {
        let LogicalPlan::Filter(filter) = plan else { return None };
        let (Self::Observation, name) = Self::find(&filter.predicate)? else { return None };
        name.as_literal()?.try_as_str().flatten()
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct MarkerCall {
    name: String,
    marker: Marker,
    signature: Signature,
}

impl ScalarUDFImpl for MarkerCall {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Boolean)
    }

    fn invoke_with_args(&self, _: ScalarFunctionArgs) -> Result<ColumnarValue> {
        Ok(ColumnarValue::Scalar(ScalarValue::Boolean(Some(true))))
    }
}

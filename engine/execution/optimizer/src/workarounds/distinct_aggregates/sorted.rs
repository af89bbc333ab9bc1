//! Aggregates with `DISTINCT` and `ORDER BY` that DataFusion must not reverse. Pure.
//!
//! It reverses a call to fit the order of another call or of the input. The accumulator for distinct values then sorts by the reversed
//! keys, and does not turn its result around.

use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef};
use datafusion::error::Result;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::utils::AggregateOrderSensitivity;
use datafusion::logical_expr::{Accumulator, AggregateUDF, AggregateUDFImpl, Signature};

/// The functions with that accumulator.
pub(super) const SORTING: [&str; 2] = ["array_agg", "string_agg"];

#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) struct SortedDistinct {
    pub(super) name: String,
    pub(super) inner: Arc<AggregateUDF>,
}

impl AggregateUDFImpl for SortedDistinct {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        self.inner.signature()
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.inner.return_type(types)
    }

    fn return_field(&self, fields: &[FieldRef]) -> Result<FieldRef> {
        self.inner.return_field(fields)
    }

    fn supports_null_handling_clause(&self) -> bool {
        self.inner.supports_null_handling_clause()
    }

    fn state_fields(&self, arguments: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        self.inner.state_fields(arguments)
    }

    fn accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        self.inner.accumulator(arguments)
    }

    /// It needs no sorted input. An insensitive call would lose its keys in an encoded plan.
    fn order_sensitivity(&self) -> AggregateOrderSensitivity {
        AggregateOrderSensitivity::Beneficial
    }

    fn with_beneficial_ordering(self: Arc<Self>, _: bool) -> Result<Option<Arc<dyn AggregateUDFImpl>>> {
        Ok(Some(self))
    }
}

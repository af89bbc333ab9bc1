//! `schema_of_variant_agg`: the schema that the variants of many rows have together. Pure.

use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::cast::as_string_array;
use datafusion::common::{ScalarValue, exec_datafusion_err, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use super::aggregate::{Aggregate, gives};
use crate::variant::schema::{self, Schema};
use crate::variant::{Variants, takes_variant};

pub(super) fn schema_of_variants() -> Arc<AggregateUDF> {
    let start = |_: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> { Ok(Box::new(Together(Schema::Void))) };
    Aggregate::new("schema_of_variant_agg", takes_variant, gives(DataType::Utf8), |_| vec![DataType::Utf8], start)
        .with_empty(|_| Ok(ScalarValue::Utf8(Some(Schema::Void.to_string()))))
        .build()
}

#[derive(Debug)]
struct Together(Schema);

impl Together {
    fn add(&mut self, other: Schema) {
        self.0 = std::mem::replace(&mut self.0, Schema::Void).with(other);
    }
}

impl Accumulator for Together {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let [values] = columns else { return internal_err!("it takes one variant") };
        let variants = Variants::new(values)?;
        for row in 0..values.len() {
            if let Some(value) = variants.value(row, &mut Vec::new())? {
                self.add(schema::of(value));
            }
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [schemas] = states else { return internal_err!("its state is one text") };
        for text in as_string_array(&cast(schemas, &DataType::Utf8)?)?.iter().flatten() {
            let other = serde_json::from_str(text);
            self.add(other.map_err(|error| exec_datafusion_err!("the schema of a variant is damaged: {error}"))?);
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let text = serde_json::to_string(&self.0);
        let text = text.map_err(|error| exec_datafusion_err!("the schema of a variant cannot be sent: {error}"))?;
        Ok(vec![ScalarValue::Utf8(Some(text))])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::Utf8(Some(self.0.to_string())))
    }

    fn size(&self) -> usize {
        size_of_val(self)
    }
}

//! `drift('churn', feature, …)` and `drift_by_feature('churn', feature, …)`: how far rows are from those that a model knows. Pure.
//!
//! Tasks count their rows by the parts of each feature's [`super::spread::Spread`], and of that of the scores. The counts are few,
//! whatever the number of rows is.

use std::sync::{Arc, LazyLock};

use arrow::array::{Array, ArrayRef};
use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::cast::as_large_binary_array;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::utils::AggregateOrderSensitivity;
use datafusion::logical_expr::{Accumulator, AggregateUDF, AggregateUDFImpl, Signature, Volatility};
use datafusion::physical_expr::expressions::Literal;
use lake_engine_base::EngineError;
use lake_job::{DRIFT, DRIFT_BY_FEATURE, PREDICT};

use super::document::Scorer;
use super::predict::{scorer, taken, unasked};

static FUNCTIONS: LazyLock<[Arc<AggregateUDF>; 2]> = LazyLock::new(|| {
    [(DRIFT, Shown::Greatest), (DRIFT_BY_FEATURE, Shown::Each)].map(|(name, shown)| {
        Arc::new(AggregateUDF::from(Drift { name, shown, signature: Signature::variadic_any(Volatility::Immutable) }))
    })
});

/// Both functions; every process that decodes plans must know them.
pub fn functions() -> [Arc<AggregateUDF>; 2] {
    FUNCTIONS.clone()
}

/// What a function gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Shown {
    /// The greatest distance, as a number.
    Greatest,
    /// All of them, as JSON. That of the scores is `predict`, because features are often called `score`; beside a feature
    /// of that name it is `predict()`.
    Each,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Drift {
    name: &'static str,
    shown: Shown,
    signature: Signature,
}

impl AggregateUDFImpl for Drift {
    fn name(&self) -> &str {
        self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(match self.shown {
            Shown::Greatest => DataType::Float64,
            Shown::Each => DataType::Utf8,
        })
    }

    fn accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        let model = arguments.exprs.first().and_then(|model| model.downcast_ref::<Literal>());
        let Some(ScalarValue::Dictionary(_, model)) = model.map(Literal::value) else { return Err(unasked().into()) };
        let ScalarValue::Binary(Some(model)) = &**model else {
            return internal_err!("{} takes a model first", self.name);
        };
        let scorer = scorer(model)?;
        let counts = scorer.spreads()?.into_iter().map(|spread| spread.counts()).collect();
        Ok(Box::new(Counted { shown: self.shown, scorer, counts }))
    }

    fn state_fields(&self, arguments: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        Ok(vec![Arc::new(Field::new(format!("{}[counts]", arguments.name), DataType::LargeBinary, true))])
    }

    fn order_sensitivity(&self) -> AggregateOrderSensitivity {
        AggregateOrderSensitivity::Insensitive
    }
}

#[derive(Debug)]
struct Counted {
    shown: Shown,
    scorer: Arc<Scorer>,
    /// Rows in each part of each feature, and of the scores.
    counts: Vec<Vec<u64>>,
}

impl Accumulator for Counted {
    fn update_batch(&mut self, arguments: &[ArrayRef]) -> Result<()> {
        let Some((model, features)) = arguments.split_first() else { return internal_err!("drift is about columns") };
        let mut columns = Vec::with_capacity(self.counts.len());
        for (column, feature) in features.iter().zip(&self.scorer.document.features) {
            columns.push(taken(column, feature)?);
        }
        let known: Vec<&[f64]> = columns.iter().map(Vec::as_slice).collect();
        let scores = self.scorer.scores(&known, model.len());
        columns.push(scores);
        for ((values, spread), counts) in columns.iter().zip(self.scorer.spreads()?).zip(&mut self.counts) {
            spread.count(values, counts);
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let counts = self.counts.iter().flatten().copied();
        Ok(vec![ScalarValue::LargeBinary(Some(counts.flat_map(u64::to_le_bytes).collect()))])
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let Some(states) = states.first() else { return internal_err!("a state has a column") };
        for bytes in as_large_binary_array(states)?.iter().flatten() {
            let counts = bytes.as_chunks::<8>().0.iter().map(|count| u64::from_le_bytes(*count));
            self.counts.iter_mut().flatten().zip(counts).for_each(|(sum, count)| *sum += count);
        }
        Ok(())
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let has_rows = self.counts.iter().flatten().any(|count| *count > 0);
        let spreads = self.scorer.spreads()?;
        let distances = spreads.iter().zip(&self.counts).map(|(spread, counts)| spread.distance(counts));
        if self.shown == Shown::Greatest {
            return Ok(ScalarValue::Float64(has_rows.then(|| distances.fold(0.0, f64::max))));
        }
        let features = self.scorer.document.features.iter().map(|feature| feature.name.clone());
        let is_taken = features.clone().any(|name| name == PREDICT);
        let of_scores = if is_taken { format!("{PREDICT}()") } else { PREDICT.to_owned() };
        let named: serde_json::Map<String, serde_json::Value> =
            features.chain([of_scores]).zip(distances.map(Into::into)).collect();
        let text = serde_json::to_string(&named).map_err(|error| EngineError::internal(error.to_string()))?;
        Ok(ScalarValue::Utf8(has_rows.then_some(text)))
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.counts.iter().map(|counts| counts.capacity() * size_of::<u64>()).sum::<usize>()
    }
}

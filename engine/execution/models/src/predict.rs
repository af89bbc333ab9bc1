//! The functions that ask a model. `predict('churn', feature, …)` is what queries have; a step puts `lake_predict(model, feature,
//! …)` in its place, which carries the version that the run has found. Pure.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::sync::{Arc, LazyLock};

use arrow::array::{ArrayRef, Float64Array};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::cast::as_string_array;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility, lit,
};
use flate2::Compression;
use flate2::read::ZlibDecoder;
use flate2::write::ZlibEncoder;
use lake_engine_base::{EngineError, ErrorCode};
use lake_job::PREDICT;
use parking_lot::Mutex;

use super::document::{Document, Feature, Scorer};
use super::values::{Kind, numbers};

/// Models that this process keeps ready between batches.
const MOST_KNOWN: usize = 8;

static UNANSWERED: LazyLock<Arc<ScalarUDF>> = LazyLock::new(|| {
    Arc::new(ScalarUDF::from(Unanswered { signature: Signature::variadic_any(Volatility::Immutable) }))
});
static ANSWERED: LazyLock<Arc<ScalarUDF>> =
    LazyLock::new(|| Arc::new(ScalarUDF::from(Answered { signature: Signature::variadic_any(Volatility::Immutable) })));

/// The function that queries have.
pub fn unanswered() -> Arc<ScalarUDF> {
    UNANSWERED.clone()
}

/// Both functions; every process that decodes plans must know them.
pub fn functions() -> [Arc<ScalarUDF>; 2] {
    [UNANSWERED.clone(), ANSWERED.clone()]
}

/// One version of a model.
#[derive(Debug)]
pub(crate) struct Version {
    /// As plans carry it.
    packed: Vec<u8>,
    pub(super) features: Vec<String>,
}

impl Version {
    /// # Errors
    /// `invalid-job` for a text that is no model, or one of a later release.
    pub(crate) fn of(text: &str) -> Result<Self> {
        let Scorer { document, .. } = Scorer::new(Document::read(text.as_bytes())?)?;
        let mut packed = ZlibEncoder::new(Vec::new(), Compression::fast());
        packed.write_all(text.as_bytes())?;
        let features = document.features.into_iter().map(|feature| feature.name).collect();
        Ok(Self { packed: packed.finish()?, features })
    }

    /// What this version says of `features`.
    pub(super) fn ask(&self, features: Vec<Expr>) -> Expr {
        let model = lit(ScalarValue::Binary(Some(self.packed.clone())));
        ANSWERED.call(std::iter::once(model).chain(features).collect())
    }

    /// This version as an argument of an aggregate, which gets a value for each row: as a dictionary they all are one.
    pub(super) fn shared(&self) -> Expr {
        let model = ScalarValue::Binary(Some(self.packed.clone()));
        lit(ScalarValue::Dictionary(Box::new(DataType::Int32), Box::new(model)))
    }
}

/// A function that asks a model was called without one.
pub(super) fn unasked() -> EngineError {
    let message = "only queries ask models: write predict in the SELECT of one, and the condition over its column";
    EngineError::invalid(ErrorCode::SqlUnsupported, message)
}

/// The model in a plan, which is read once for many batches.
pub(super) fn scorer(packed: &[u8]) -> Result<Arc<Scorer>> {
    static KNOWN: Mutex<Vec<(Vec<u8>, Arc<Scorer>)>> = Mutex::new(Vec::new());
    let mut known = KNOWN.lock();
    if let Some((_, scorer)) = known.iter().find(|(known, _)| known == packed) {
        return Ok(scorer.clone());
    }
    let mut text = Vec::new();
    ZlibDecoder::new(packed).read_to_end(&mut text)?;
    let scorer = Arc::new(Scorer::new(Document::read(&text)?)?);
    if known.len() == MOST_KNOWN {
        known.remove(0);
    }
    known.push((packed.to_vec(), scorer.clone()));
    Ok(scorer)
}

/// A column as the model takes it: texts by their places among the categories.
pub(super) fn taken(column: &ArrayRef, feature: &Feature) -> Result<Vec<f64>> {
    let Some(categories) = &feature.categories else {
        if Kind::of(column.data_type()) == Some(Kind::Text) {
            let message = format!("'{}' is a text, and was a number when the model learned", feature.name);
            return Err(EngineError::invalid("model-columns", message).into());
        }
        return numbers(column);
    };
    let places: BTreeMap<&str, f64> = categories.iter().map(String::as_str).zip((0_u32..).map(f64::from)).collect();
    let texts = cast(column, &DataType::Utf8)?;
    let place = |text: Option<&str>| text.and_then(|text| places.get(text).copied()).unwrap_or(f64::NAN);
    Ok(as_string_array(&texts)?.iter().map(place).collect())
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Answered {
    signature: Signature,
}

impl ScalarUDFImpl for Answered {
    fn name(&self) -> &str {
        "lake_predict"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Float64)
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let Some((ColumnarValue::Scalar(ScalarValue::Binary(Some(model))), features)) = arguments.args.split_first()
        else {
            return internal_err!("{} takes a model first", self.name());
        };
        let scorer = scorer(model)?;
        let column =
            |(column, feature): (&ColumnarValue, &Feature)| taken(&column.to_array(arguments.number_rows)?, feature);
        let columns = features.iter().zip(&scorer.document.features).map(column).collect::<Result<Vec<Vec<f64>>>>()?;
        let columns: Vec<&[f64]> = columns.iter().map(Vec::as_slice).collect();
        let scores = scorer.scores(&columns, arguments.number_rows);
        Ok(ColumnarValue::Array(Arc::new(Float64Array::from(scores))))
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Unanswered {
    signature: Signature,
}

impl ScalarUDFImpl for Unanswered {
    fn name(&self) -> &str {
        PREDICT
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Float64)
    }

    fn invoke_with_args(&self, _: ScalarFunctionArgs) -> Result<ColumnarValue> {
        Err(unasked().into())
    }
}

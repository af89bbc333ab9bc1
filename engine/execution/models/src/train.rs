//! `lake_train(model, target, time, feature, …)`: the aggregate that learns a model from all rows. Pure.
//!
//! Tasks gather their rows as numbers. The last one puts them together and learns, in memory that is bounded and accounted for.

use std::sync::{Arc, LazyLock};

use arrow::array::ArrayRef;
use arrow::datatypes::{DataType, Field, FieldRef, Fields};
use datafusion::common::cast::as_large_binary_array;
use datafusion::common::scalar::ScalarStructBuilder;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::utils::AggregateOrderSensitivity;
use datafusion::logical_expr::{Accumulator, AggregateUDF, AggregateUDFImpl, Signature, Volatility};
use datafusion::physical_expr::expressions::Literal;
use lake_engine_base::EngineError;
use lake_job::Model;
use lake_proto::ErrorClass;
use lake_proto::quantity::bytes;

use super::examples::Rows;
use super::learn::{Learned, learn};
use super::values::{Kind, Texts, numbers, numbers_of_texts};
use super::{ONNX, onnx};

/// Numbers of all rows together: 256 MiB. What a task has gathered is one row of its shuffle, and a message takes no more.
const MOST_NUMBERS: usize = 32 << 20;
/// Of a model as text. Each task that asks it gets all of it.
const MOST_BYTES: usize = 64 << 20;
/// Different texts of one feature. A feature with more is an id, of which a model learns nothing.
const MOST_TEXTS: usize = 100_000;

static FUNCTION: LazyLock<Arc<AggregateUDF>> =
    LazyLock::new(|| Arc::new(AggregateUDF::from(Train { signature: Signature::variadic_any(Volatility::Immutable) })));

/// The function; every process that decodes plans must know it.
pub fn function() -> Arc<AggregateUDF> {
    FUNCTION.clone()
}

/// What is known of a model, as columns.
pub(super) fn columns() -> Fields {
    let counts = ["learned_rows", "held_out_rows"].map(|name| (name, DataType::Int64));
    let measures = Model::MEASURES.map(|name| (name, DataType::Float64));
    let texts = ["importance", "model"].map(|name| (name, DataType::Utf8));
    let columns = counts.into_iter().chain(measures).chain(texts).chain([(ONNX, DataType::Binary)]);
    columns.map(|(name, kind)| Field::new(name, kind, true)).collect()
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Train {
    signature: Signature,
}

impl AggregateUDFImpl for Train {
    fn name(&self) -> &str {
        "lake_train"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Struct(columns()))
    }

    fn accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        let model = arguments.exprs.first().and_then(|model| model.downcast_ref::<Literal>());
        let Some(model) = model.and_then(|model| model.value().try_as_str().flatten()) else {
            return internal_err!("{} takes a model first", self.name());
        };
        let Ok(model) = serde_json::from_str::<Model>(model) else {
            return internal_err!("{} takes a model of this release first", self.name());
        };
        let columns = arguments.expr_fields.iter().skip(1);
        let texts = columns.map(|field| (Kind::of(field.data_type()) == Some(Kind::Text)).then(Texts::new));
        let texts: Vec<Option<Texts>> = texts.collect();
        Ok(Box::new(Gathered { model, rows: Rows { columns: vec![Vec::new(); texts.len()], texts } }))
    }

    fn state_fields(&self, arguments: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        // One for each column, and one for their texts: as many as there are arguments.
        let name = |at: usize| format!("{}[{at}]", arguments.name);
        let field = |at| Arc::new(Field::new(name(at), DataType::LargeBinary, true));
        Ok((0..arguments.input_fields.len()).map(field).collect())
    }

    fn order_sensitivity(&self) -> AggregateOrderSensitivity {
        AggregateOrderSensitivity::Insensitive
    }
}

/// # Errors
/// `invalid-job` for a model that is too large to be asked.
pub(super) fn checked(document: String) -> Result<String> {
    if document.len() <= MOST_BYTES {
        return Ok(document);
    }
    let (found, most) = (bytes(document.len() as u64), bytes(MOST_BYTES as u64));
    let message = format!("the model has {found} as text, and at most {most} can be asked: lower 'trees' or 'depth'");
    Err(EngineError::invalid("model-size", message).into())
}

#[derive(Debug)]
struct Gathered {
    model: Model,
    rows: Rows,
}

impl Gathered {
    /// # Errors
    /// `invalid-job` when there are more rows than a model takes; `data-quality` for a feature that is an id.
    fn check(&self) -> Result<()> {
        let rows = self.rows.columns.first().map_or(0, Vec::len);
        let most = MOST_NUMBERS / self.rows.columns.len().max(1);
        if rows > most {
            let message = format!(
                "a model with {} features learns from at most {most} rows: choose some, as in WHERE pmod(hash(id), 10) = 0",
                self.model.features.len()
            );
            return Err(EngineError::invalid("model-size", message).into());
        }
        let mut texts = self.rows.texts.iter().skip(2).zip(&self.model.features);
        let has_many = |texts: &Option<Texts>| texts.as_ref().is_some_and(|texts| texts.len() > MOST_TEXTS);
        if let Some((_, feature)) = texts.find(|(texts, _)| has_many(texts)) {
            let message =
                format!("'{feature}' has more than {MOST_TEXTS} different texts: a model learns nothing from ids");
            return Err(EngineError::new(ErrorClass::DataQuality, "model-rows", message).into());
        }
        Ok(())
    }
}

impl Accumulator for Gathered {
    fn update_batch(&mut self, arguments: &[ArrayRef]) -> Result<()> {
        let columns = arguments.iter().skip(1);
        let mut added = Vec::with_capacity(self.rows.columns.len());
        for (column, texts) in columns.zip(&mut self.rows.texts) {
            added.push(match texts {
                Some(texts) => numbers_of_texts(column, texts)?,
                None => numbers(column)?,
            });
        }
        // Rows without a target are those to ask the model about.
        let known: Vec<bool> = added.first().into_iter().flatten().map(|target| !target.is_nan()).collect();
        for (column, added) in self.rows.columns.iter_mut().zip(added) {
            column.extend(added.into_iter().zip(&known).filter(|(_, is_known)| **is_known).map(|(value, _)| value));
        }
        self.check()
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let rows = std::mem::take(&mut self.rows);
        let bytes = |column: Vec<f64>| column.into_iter().flat_map(f64::to_le_bytes).collect::<Vec<u8>>();
        let texts = serde_json::to_vec(&rows.texts).map_err(|error| EngineError::internal(error.to_string()))?;
        let parts = rows.columns.into_iter().map(bytes).chain([texts]);
        Ok(parts.map(|part| ScalarValue::LargeBinary(Some(part))).collect())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let Some((texts, columns)) = states.split_last() else { return internal_err!("a state has columns") };
        for (to, column) in self.rows.columns.iter_mut().zip(columns) {
            for bytes in as_large_binary_array(column)?.iter().flatten() {
                to.extend(bytes.as_chunks::<8>().0.iter().map(|number| f64::from_le_bytes(*number)));
            }
        }
        for texts in as_large_binary_array(texts)?.iter().flatten() {
            let texts: Vec<Option<Texts>> =
                serde_json::from_slice(texts).map_err(|error| EngineError::internal(error.to_string()))?;
            for (known, texts) in self.rows.texts.iter_mut().zip(texts) {
                if let Some(texts) = texts {
                    known.get_or_insert_default().extend(texts);
                }
            }
        }
        self.check()
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let Learned { document, learned_rows, held_out_rows, measures, importance } =
            learn(std::mem::take(&mut self.rows), &self.model)?;
        let internal = |error: serde_json::Error| EngineError::internal(error.to_string());
        let importance: serde_json::Map<String, serde_json::Value> =
            self.model.features.iter().cloned().zip(importance.into_iter().map(Into::into)).collect();
        let importance = serde_json::to_string(&importance).map_err(internal)?;
        let text = checked(serde_json::to_string(&document).map_err(internal)?)?;
        let file = ScalarValue::Binary(Some(onnx::file(&document)));
        let count = |rows: usize| ScalarValue::Int64(i64::try_from(rows).ok());
        let counts = [count(learned_rows), count(held_out_rows)];
        let measures = Model::MEASURES.map(|name| ScalarValue::Float64(measures.get(name).copied()));
        let texts = [importance, text].map(|text| ScalarValue::Utf8(Some(text)));
        let values = counts.into_iter().chain(measures).chain(texts).chain([file]);
        let pairs = columns().iter().cloned().zip(values).collect::<Vec<_>>();
        let row =
            pairs.into_iter().fold(ScalarStructBuilder::new(), |row, (field, value)| row.with_scalar(field, value));
        row.build()
    }

    fn size(&self) -> usize {
        let numbers: usize = self.rows.columns.iter().map(|column| column.capacity() * size_of::<f64>()).sum();
        let texts = self.rows.texts.iter().flatten().flat_map(Texts::values);
        size_of_val(self) + numbers + texts.map(|text| text.len() + 64).sum::<usize>()
    }
}

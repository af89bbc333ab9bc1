//! Sketches in the formats of Apache DataSketches, as Spark stores them. Pure, but that KLL sketches draw by chance.
//!
//! Each kind is a [`Sketch`], which takes values and other sketches. An aggregate has one for each group, and a
//! function of two sketches has one for each row.

use std::fmt::Debug;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::datatypes::DataType;
use datafusion::common::{ScalarValue, exec_datafusion_err, exec_err, internal_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF, Volatility};
use datasketches::error::Error;

pub(super) use self::inputs::{Input, Settings, takes};
use super::arguments::Kind;
use super::call::Call;
use super::function::{by_chance, function};

mod hll;
mod inputs;
mod kll;
mod sets;
mod summaries;

/// A sketch that is being made.
pub(super) trait Sketch: Debug + Send + Sync {
    /// Takes the values of rows, with the other arguments of the aggregate.
    fn add(&mut self, _values: &ArrayRef, _others: &[ArrayRef]) -> Result<()> {
        internal_err!("this sketch is made of other sketches")
    }

    /// Takes a stored sketch.
    fn merge(&mut self, bytes: &[u8]) -> Result<()>;

    /// What it has so far, as it is stored; it may take more after that. `None` is NULL.
    fn bytes(&mut self) -> Result<Option<Vec<u8>>>;

    /// The bytes that it has on the heap.
    fn size(&self) -> usize;
}

pub(super) type Start = fn(Settings) -> Result<Box<dyn Sketch>>;
/// Of a sketch and the arguments after it, of which none is NULL.
type Compute = Box<dyn Fn(&[u8], &[ScalarValue]) -> Result<ScalarValue> + Send + Sync>;

/// What a function is called and takes.
pub(super) struct Form {
    pub(super) name: String,
    pub(super) inputs: Vec<Input>,
    /// What may follow the inputs.
    pub(super) settings: &'static [Kind],
    /// `Volatile` where the same rows may give other bytes.
    pub(super) volatility: Volatility,
}

impl Form {
    fn new(name: impl Into<String>, inputs: &[Input], settings: &'static [Kind]) -> Self {
        Self { name: name.into(), inputs: inputs.to_vec(), settings, volatility: Volatility::Immutable }
    }

    fn by_chance(self) -> Self {
        Self { volatility: Volatility::Volatile, ..self }
    }

    /// A function of one row. It gives a `kind`, or an array of them when its second argument is an array.
    fn scalar(self, kind: DataType, compute: Compute) -> Arc<ScalarUDF> {
        let (takes, gives) = (takes(self.inputs, self.settings), gives(kind));
        let compute = move |call: &Call<'_>| by_row(call, &compute);
        match self.volatility {
            Volatility::Volatile => by_chance(&self.name, takes, gives, compute),
            _ => function(&self.name, takes, gives, compute),
        }
    }
}

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    [hll::scalar(), kll::scalar(), sets::scalar()].into_iter().flatten().collect()
}

/// The aggregates, each with what makes the sketch of a group.
pub(super) fn aggregates() -> Vec<(Form, Start)> {
    [hll::aggregates(), kll::aggregates(), sets::aggregates()].into_iter().flatten().collect()
}

/// Does work on sketches. The library checks the form of what it reads, but takes some figures in it on trust, and
/// asserts later what follows from them.
pub(super) fn guarded<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|_| exec_err!("a sketch is damaged: make it again"))
}

fn gives(kind: DataType) -> impl Fn(&ReturnFieldArgs<'_>) -> Result<DataType> + Send + Sync + 'static {
    move |arguments: &ReturnFieldArgs<'_>| {
        let is_of_many = arguments.arg_fields.get(1).is_some_and(|field| field.data_type().is_nested());
        Ok(if is_of_many { DataType::new_list(kind.clone(), true) } else { kind.clone() })
    }
}

fn by_row(call: &Call<'_>, compute: &Compute) -> Result<ArrayRef> {
    let mut results = Vec::with_capacity(call.rows);
    for row in 0..call.rows {
        let values = (0..call.len()).map(|at| call.value(at, row)).collect::<Result<Vec<_>>>()?;
        results.push(match values.split_first() {
            Some((sketch, others)) if !values.iter().any(ScalarValue::is_null) => {
                guarded(|| compute(stored(sketch)?, others))?
            }
            _ => ScalarValue::try_new_null(call.gives())?,
        });
    }
    ScalarValue::iter_to_array(results)
}

/// Makes one sketch of two. Settings follow them.
fn joined(start: Start) -> Compute {
    Box::new(move |first: &[u8], others: &[ScalarValue]| {
        let (second, settings) = second_sketch(others)?;
        join(start(settings)?, first, second)
    })
}

fn second_sketch(arguments: &[ScalarValue]) -> Result<(&[u8], Settings)> {
    let [second, settings @ ..] = arguments else { return internal_err!("a call has no second sketch") };
    Ok((stored(second)?, Settings::of(settings)?))
}

fn join(mut sketch: Box<dyn Sketch>, first: &[u8], second: &[u8]) -> Result<ScalarValue> {
    sketch.merge(first)?;
    sketch.merge(second)?;
    sketch.bytes().map(ScalarValue::Binary)
}

fn stored(sketch: &ScalarValue) -> Result<&[u8]> {
    match sketch {
        ScalarValue::Binary(Some(bytes)) | ScalarValue::BinaryView(Some(bytes)) => Ok(bytes.as_slice()),
        other => internal_err!("a sketch is binary, not {}", other.data_type()),
    }
}

/// The nearest `bigint`.
fn rounded(number: f64) -> Result<ScalarValue> {
    ScalarValue::from(number.round()).cast_to(&DataType::Int64)
}

fn unreadable(error: Error) -> DataFusionError {
    exec_datafusion_err!("the bytes are no sketch of the kind that the function takes: {}", error.message())
}

fn refused(error: Error) -> DataFusionError {
    exec_datafusion_err!("{}", error.message())
}

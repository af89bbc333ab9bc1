//! Functions whose results can be far larger than their arguments, such as `repeat` and `sequence`. They ask for the memory before
//! they compute, wherever they are called. Edge: the memory limit, and a count for each thread.

mod growth;
mod sizes;

use std::cell::Cell;
use std::sync::Arc;

use arrow::array::Array;
use arrow::datatypes::{DataType, FieldRef};
use datafusion::common::{ScalarValue, resources_err};
use datafusion::error::Result;
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::{
    ColumnarValue, Documentation, Expr, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
    Volatility,
};

pub use self::growth::Growth;
pub use self::sizes::{batch_bytes, logical_bytes};
use crate::memory::ensure_room;

/// What an operator that multiplies bytes makes at once, unless one row has more.
pub const MAX_BATCH_BYTES: usize = 4 << 20;
/// A result is built in a buffer, and then copied.
const COPIES: usize = 2;

thread_local! {
    /// Within [`measure`], what calls have asked for so far.
    static MEASURED_BYTES: Cell<Option<usize>> = const { Cell::new(None) };
}

/// The same function. If it can make large values, it first asks for their memory.
pub fn reserving(function: Arc<ScalarUDF>) -> Arc<ScalarUDF> {
    match Growth::from_name(function.name()).filter(|_| !function.inner().is::<Reserving>()) {
        Some(growth) => {
            let subject = format!("the result of {}", function.name().trim_start_matches("spark_"));
            Arc::new(ScalarUDF::from(Reserving { function, growth, subject }))
        }
        None => function,
    }
}

/// The outcome of `trial`, and the bytes that its calls of [`reserving`] functions ask for. These calls fail once that sum passes
/// [`MAX_BATCH_BYTES`].
pub fn measure<T>(trial: impl FnOnce() -> T) -> (T, usize) {
    /// The thread outlives a panic of the trial.
    struct Restore(Option<usize>);
    impl Drop for Restore {
        fn drop(&mut self) {
            MEASURED_BYTES.set(self.0);
        }
    }
    let _restore = Restore(MEASURED_BYTES.replace(Some(0)));
    let outcome = trial();
    (outcome, MEASURED_BYTES.get().unwrap_or(0))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Reserving {
    function: Arc<ScalarUDF>,
    growth: Growth,
    subject: String,
}

impl Reserving {
    fn reserve(&self, call: &ScalarFunctionArgs) -> Result<()> {
        let (arguments, rows) = (call.args.as_slice(), call.number_rows);
        if rows == 0 || self.growth.is_modest(|at| arguments.get(at).and_then(constant)) {
            return Ok(());
        }
        let bytes = self.growth.bytes(arguments, rows)?;
        if let Some(total) = MEASURED_BYTES.get().map(|before| before.saturating_add(bytes)) {
            MEASURED_BYTES.set(Some(total));
            return if total > MAX_BATCH_BYTES { resources_err!("{} exceeds a batch", self.subject) } else { Ok(()) };
        }
        let is_computed_once = self.signature().volatility != Volatility::Volatile
            && arguments.iter().all(|argument| constant(argument).is_some());
        let mut bytes = if is_computed_once { bytes / rows } else { bytes };
        if self.growth == Growth::RegexpReplace && bytes > MAX_BATCH_BYTES {
            bytes = self.replacement_bytes(call)?;
        }
        ensure_room(bytes.saturating_mul(COPIES), &self.subject)
    }

    /// What `regexp_replace` inserts. Only the function knows its syntax of patterns, so it counts the matches itself: a
    /// replacement of one byte adds a byte for each.
    fn replacement_bytes(&self, call: &ScalarFunctionArgs) -> Result<usize> {
        let Some(replacements) = call.args.get(2) else { return Ok(0) };
        let replaced = |replacement: &str| {
            let mut trial = call.clone();
            if let Some(argument) = trial.args.get_mut(2) {
                *argument = ColumnarValue::Scalar(ScalarValue::from(replacement).cast_to(&argument.data_type())?);
            }
            self.function.invoke_with_args(trial)?.into_array(1)
        };
        let (marked, removed, replacements) = (replaced("x")?, replaced("")?, replacements.to_array(1)?);
        // A constant has one value for all rows.
        let length =
            |values: &dyn Array, row: usize| logical_bytes(values, if values.len() == 1 { 0..1 } else { row..row + 1 });
        let inserted = (0..marked.len().max(replacements.len())).map(|row| {
            let matches = length(marked.as_ref(), row).saturating_sub(length(removed.as_ref(), row));
            matches.saturating_mul(length(replacements.as_ref(), row))
        });
        Ok(inserted.fold(0, usize::saturating_add))
    }
}

impl ScalarUDFImpl for Reserving {
    fn name(&self) -> &str {
        self.function.name()
    }

    fn aliases(&self) -> &[String] {
        self.function.aliases()
    }

    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        self.function.schema_name(arguments)
    }

    fn signature(&self) -> &Signature {
        self.function.signature()
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        self.function.coerce_types(types)
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.function.return_type(types)
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        self.function.return_field_from_args(arguments)
    }

    fn is_strict(&self) -> bool {
        self.function.is_strict()
    }

    fn simplify(&self, arguments: Vec<Expr>, context: &SimplifyContext) -> Result<ExprSimplifyResult> {
        self.function.simplify(arguments, context)
    }

    fn documentation(&self) -> Option<&Documentation> {
        self.function.documentation()
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        self.reserve(&arguments)?;
        self.function.invoke_with_args(arguments)
    }
}

fn constant(argument: &ColumnarValue) -> Option<&ScalarValue> {
    match argument {
        ColumnarValue::Scalar(value) => Some(value),
        ColumnarValue::Array(_) => None,
    }
}

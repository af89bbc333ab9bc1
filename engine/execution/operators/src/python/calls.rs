//! Functions of columns as those of SQL: batches of their arguments go to a process, and values come back. Edge.
//!
//! DataFusion calls functions where they stand, and takes no other call meanwhile. So the thread waits, and its runtime goes on with
//! another one. What ends a query early ends the call, too: the functions of a query are taken away with it.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, new_empty_array, new_null_array};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, Schema};
use datafusion::error::Result as DataFusionResult;
use datafusion::logical_expr::{
    ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, TypeSignature, Volatility,
};
use lake_engine_base::batches::{plain, stream};
use lake_engine_base::{EngineError, Result};
use lake_proto::ErrorClass;
use prost::Message as _;
use tokio::runtime::Handle;
use tokio::task::block_in_place;
use tokio_util::sync::CancellationToken;

use super::Task;
use super::ready::{Ready, Wire, columns_of, damaged};

/// A [`Called`] in a plan.
#[derive(Clone, PartialEq, prost::Message)]
struct WireCall {
    #[prost(message, optional, tag = "1")]
    function: Option<Wire>,
    /// A stream of Arrow without rows, whose only column has the type.
    #[prost(bytes = "vec", tag = "2")]
    returns: Vec<u8>,
}

/// A function as SQL calls it.
#[derive(Debug, Clone)]
pub struct Called {
    name: String,
    signature: Signature,
    returns: DataType,
    pub(super) function: Ready,
    /// Only the resolver asks, so the bytes of a plan do not have it.
    is_deterministic: bool,
    /// Only the gateway chains functions, so the bytes of a plan do not have it either.
    chaining: Option<Chaining>,
    /// When its query has ended, or its task.
    ended: CancellationToken,
}

/// What decides whether a function of rows gets the result of another without a conversion.
#[derive(Debug, Clone, Copy)]
pub struct Chaining {
    /// Spark's number for the kind of the function. Both must have the same.
    pub eval_type: i32,
    /// False if an argument has a name, because Spark converts those, or if it takes pairs already.
    pub may_take_pairs: bool,
}

impl Called {
    /// The field of a pair with the result in its declared type.
    pub const VALUE: &str = "value";
    /// The field of a pair with the pickled object. It is NULL where the value gives the same.
    pub const OBJECT: &str = "object";

    /// It takes any arguments, and gives `returns`.
    pub fn new(name: &str, returns: DataType, function: Ready, ended: CancellationToken) -> Self {
        // Volatile functions are neither called while a plan is made nor remembered, and each call stays one.
        let any = vec![TypeSignature::Nullary, TypeSignature::VariadicAny];
        let signature = Signature::one_of(any, Volatility::Volatile);
        Self { name: name.to_owned(), signature, returns, function, is_deterministic: true, chaining: None, ended }
    }

    /// With what its author has declared: PySpark's `asNondeterministic()` makes it false.
    #[must_use]
    pub fn with_determinism(self, is_deterministic: bool) -> Self {
        Self { is_deterministic, ..self }
    }

    /// With what [`Self::are_chained`] needs to know.
    #[must_use]
    pub fn with_chaining(self, chaining: Option<Chaining>) -> Self {
        Self { chaining, ..self }
    }

    /// Whether it can be the outer function of a chain.
    pub fn may_take_pairs(function: &ScalarUDF) -> bool {
        chaining_of(function).is_some_and(|chaining| chaining.may_take_pairs)
    }

    /// Whether Spark gives `outer` the object that `inner` returns, where that is its only argument.
    pub fn are_chained(outer: &ScalarUDF, inner: &ScalarUDF) -> bool {
        chaining_of(outer).zip(chaining_of(inner)).is_some_and(|(outer, inner)| outer.eval_type == inner.eval_type)
    }

    /// The same function with a pair as its result, which is a struct of [`Self::VALUE`] and [`Self::OBJECT`].
    ///
    /// `None` for a function that is not in Python.
    pub fn giving_pairs(function: &ScalarUDF) -> Option<ScalarUDF> {
        let called = function.inner().downcast_ref::<Self>()?;
        let (value, object) =
            (Field::new(Self::VALUE, called.returns.clone(), true), Field::new(Self::OBJECT, DataType::Binary, true));
        let returns = DataType::Struct(vec![value, object].into());
        let mut function = called.function.with_flag("gives_pairs");
        function.columns = Arc::new(Schema::new(vec![Field::new(Self::VALUE, plain(&returns), true)]));
        Some(Self { returns, function, ..called.clone() }.into())
    }

    /// The same function of what [`Self::giving_pairs`] gives.
    pub fn taking_pairs(function: &ScalarUDF) -> Option<ScalarUDF> {
        let called = function.inner().downcast_ref::<Self>()?;
        let chaining = called.chaining.map(|chaining| Chaining { may_take_pairs: false, ..chaining });
        Some(Self { function: called.function.with_flag("takes_pairs"), chaining, ..called.clone() }.into())
    }

    /// Whether it is a function in Python that was declared nondeterministic.
    pub fn is_nondeterministic(function: &ScalarUDF) -> bool {
        function.inner().downcast_ref::<Self>().is_some_and(|called| !called.is_deterministic)
    }

    /// # Errors
    /// `internal` when its types cannot be written.
    pub fn to_bytes(&self) -> Result<Vec<u8>> {
        let returns = stream(&Schema::new(vec![Field::new("value", self.returns.clone(), true)]), &[])?;
        Ok(WireCall { function: Some(self.function.to_wire()?), returns: returns.to_vec() }.encode_to_vec())
    }

    /// The function again. Without a `task` it can only be planned.
    ///
    /// # Errors
    /// `internal` when the bytes are not of [`Self::to_bytes`].
    pub fn from_bytes(name: &str, bytes: &[u8], task: Option<&Task>) -> Result<Self> {
        let wire = WireCall::decode(bytes).map_err(damaged)?;
        let columns = columns_of(&wire.returns)?;
        let returns = columns.fields().first().ok_or_else(|| damaged("it has no type"))?.data_type().clone();
        let function = Ready::from_wire(wire.function, task)?;
        Ok(Self::new(name, returns, function, task.map(|task| task.ended.clone()).unwrap_or_default()))
    }
}

impl PartialEq for Called {
    fn eq(&self, other: &Self) -> bool {
        self.function.id == other.function.id
    }
}

impl Eq for Called {}

impl Hash for Called {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.function.id.hash(state);
    }
}

impl ScalarUDFImpl for Called {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> DataFusionResult<DataType> {
        Ok(self.returns.clone())
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> DataFusionResult<ColumnarValue> {
        let ScalarFunctionArgs { args, number_rows, .. } = arguments;
        if number_rows == 0 {
            return Ok(ColumnarValue::Array(new_empty_array(&self.returns)));
        }
        let rows = given(&args, number_rows)?;
        let runtime = Handle::try_current().map_err(|error| EngineError::internal(error.to_string()))?;
        let call = async {
            tokio::select! {
                biased;
                () = self.ended.cancelled() => {
                    Err(EngineError::new(ErrorClass::Cancelled, "query-cancelled", "the query has ended"))
                }
                values = self.function.values(&rows) => values,
            }
        };
        let values = block_in_place(|| runtime.block_on(call))?;
        Ok(ColumnarValue::Array(cast(&values, &self.returns)?))
    }
}

fn chaining_of(function: &ScalarUDF) -> Option<Chaining> {
    function.inner().downcast_ref::<Called>()?.chaining
}

/// Arguments as rows in the types of Spark. Without any there is a column that only counts them.
fn given(arguments: &[ColumnarValue], rows: usize) -> DataFusionResult<RecordBatch> {
    let mut columns = Vec::with_capacity(arguments.len());
    for argument in arguments {
        let values = argument.to_array(rows)?;
        columns.push(cast(&values, &plain(values.data_type()))?);
    }
    if columns.is_empty() {
        let only_counts = Field::new("rows", DataType::Boolean, true);
        let columns = vec![new_null_array(&DataType::Boolean, rows)];
        return Ok(RecordBatch::try_new(Arc::new(Schema::new(vec![only_counts])), columns)?);
    }
    let field = |(at, column): (usize, &ArrayRef)| Field::new(format!("_{at}"), column.data_type().clone(), true);
    let fields: Vec<Field> = columns.iter().enumerate().map(field).collect();
    Ok(RecordBatch::try_new(Arc::new(Schema::new(fields)), columns)?)
}

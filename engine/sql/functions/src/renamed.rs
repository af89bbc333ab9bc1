//! Functions of DataFusion's crates that are right for Spark, under names of ours and with Spark's arguments. Pure.

use std::sync::Arc;

use arrow::array::{AsArray, ListArray, make_array};
use arrow::datatypes::{DataType, FieldRef};
use datafusion::common::scalar::copy_array_data;
use datafusion::error::Result;
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
};

use super::function::{Names, called_by_its_names, known_by_name};

/// DataFusion's own function, which plans know by its name, with another one for SQL.
pub(super) fn also(function: &Arc<ScalarUDF>, name: &'static str) -> Arc<ScalarUDF> {
    Arc::new(function.as_ref().clone().with_aliases([name]))
}

/// The function with arguments as it takes them itself.
pub(super) fn renamed(names: &str, inner: &Arc<ScalarUDF>) -> Arc<ScalarUDF> {
    let takes = inner.clone();
    let signature = inner.signature().clone();
    new(names, signature, inner, move |types| takes.coerce_types(types))
}

/// The function with arguments that are cast first.
pub(super) fn renamed_with(
    names: &str,
    takes: impl Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync + 'static,
    inner: &Arc<ScalarUDF>,
) -> Arc<ScalarUDF> {
    new(names, Signature::user_defined(inner.signature().volatility), inner, takes)
}

fn new(
    names: &str,
    signature: Signature,
    inner: &Arc<ScalarUDF>,
    takes: impl Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync + 'static,
) -> Arc<ScalarUDF> {
    let (names, takes) = (Names::new(names), Box::new(takes));
    Arc::new(ScalarUDF::from(Renamed { names, signature, takes, inner: inner.clone() }))
}

/// The types that arguments are coerced to, from those that they have.
type Takes = Box<dyn Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync>;

struct Renamed {
    names: Names,
    signature: Signature,
    takes: Takes,
    inner: Arc<ScalarUDF>,
}

known_by_name!(Renamed);

impl ScalarUDFImpl for Renamed {
    called_by_its_names!(Signature);

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        (self.takes)(types)
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.inner.return_type(types)
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        self.inner.return_field_from_args(arguments)
    }

    fn simplify(&self, arguments: Vec<Expr>, context: &SimplifyContext) -> Result<ExprSimplifyResult> {
        self.inner.simplify(arguments, context)
    }

    fn short_circuits(&self) -> bool {
        self.inner.short_circuits()
    }

    fn conditional_arguments<'a>(&self, arguments: &'a [Expr]) -> Option<(Vec<&'a Expr>, Vec<&'a Expr>)> {
        self.inner.conditional_arguments(arguments)
    }

    fn invoke_with_args(&self, mut arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        // Some read the items of a sliced list from the start of its buffer.
        for argument in &mut arguments.args {
            if let ColumnarValue::Array(array) = argument
                && array.as_list_opt::<i32>().is_some_and(is_sliced)
            {
                *array = make_array(copy_array_data(&array.to_data()));
            }
        }
        self.inner.invoke_with_args(arguments)
    }
}

fn is_sliced(lists: &ListArray) -> bool {
    lists.offsets().lengths().sum::<usize>() != lists.values().len()
}
